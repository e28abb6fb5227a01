//! Forms that change something. A refused form comes back with what the visitor typed.

use crate::address::Address;
use crate::frame::View;
use crate::visit::Visit;
use crate::{parts, payload};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use steadfast_proto::temporal::common::v1::Payloads;
use tonic::{Code, Status};

/// Histories name this as the sender of an action.
pub(crate) const IDENTITY: &str = "steadfast-page";

/// Why a form was refused.
#[derive(Debug)]
pub(crate) struct Refusal {
    /// The field at fault, if the page knows it.
    field: Option<&'static str>,
    pub(crate) status: Status,
}

impl From<Status> for Refusal {
    fn from(status: Status) -> Self {
        let field = None;
        Self { field, status }
    }
}

impl Refusal {
    pub(crate) fn of(field: &'static str, message: impl Into<String>) -> Self {
        Self {
            field: Some(field),
            status: Status::invalid_argument(message),
        }
    }
}

pub(crate) fn required(visit: &Visit, field: &'static str) -> Result<String, Refusal> {
    // A pasted name often brings a space along, which nobody would see.
    match visit.field(field).trim() {
        "" => Err(Refusal::of(field, "Fill in this field.")),
        value => Ok(value.to_owned()),
    }
}

pub(crate) fn input(visit: &Visit) -> Result<Option<Payloads>, Refusal> {
    payload::parse(visit.field("input")).map_err(|message| Refusal::of("input", message))
}

/// Returns the id that a form was sent with, or a new one. The server acts once for each id.
pub(crate) fn request_id(visit: &Visit) -> String {
    match visit.form.get("request_id") {
        "" => uuid::Uuid::new_v4().to_string(),
        id => id.to_owned(),
    }
}

/// Leads from a POST to the page that shows its effect.
pub(crate) fn done(address: Address, action: &str) -> Response {
    Redirect::to(&address.with("done", action).to_string()).into_response()
}

pub(crate) struct Form<'a> {
    pub(crate) visit: &'a Visit,
    pub(crate) refusal: Option<&'a Refusal>,
}

impl Form<'_> {
    /// Shows the form around its fields and buttons.
    pub(crate) fn around(&self, action: &Address, content: &Markup) -> Markup {
        let general = self.refusal.filter(|refusal| refusal.field.is_none());
        html! {
            form.fields method="post" action=(action) {
                @if let Some(Refusal { status, .. }) = general {
                    (parts::alert(status))
                    @if matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded) {
                        p {
                            "The request may have arrived. You can send it again: it acts once."
                        }
                    }
                }
                input type="hidden" name="request_id" value=(request_id(self.visit));
                (content)
            }
        }
    }

    pub(crate) fn view(&self, title: &str, body: Markup) -> View {
        View::new(title, body).with_problem(self.refusal.map(|refusal| &refusal.status))
    }

    /// Shows a field of one line. A label that ends with "(optional)" allows an empty field.
    pub(crate) fn line(&self, name: &str, label: &str, hint: &str, choices: &[&str]) -> Markup {
        let list = (!choices.is_empty()).then(|| format!("{name}-choices"));
        let control = html! {
            input id=(name) name=(name) type="text" value=(self.visit.field(name))
                required[!label.ends_with("(optional)")] list=[&list]
                autocapitalize="off" spellcheck="false"
                aria-describedby={ (name) "-hint" } aria-invalid=[self.fault(name).map(|_| "true")];
            @if let Some(list) = &list {
                datalist id=(list) { @for choice in choices { option value=(choice) {} } }
            }
        };
        self.field(name, label, hint, &control)
    }

    /// Shows the field that [`input`] reads.
    pub(crate) fn input(&self) -> Markup {
        let control = html! {
            textarea #input name="input" rows="6" autocapitalize="off" spellcheck="false"
                aria-describedby="input-hint" aria-invalid=[self.fault("input").map(|_| "true")] {
                // A browser drops the first line break.
                "\n" (self.visit.field("input"))
            }
        };
        let hint = "JSON, such as {\"amount\": 5}. Write several arguments one below the other.";
        self.field("input", "Input (optional)", hint, &control)
    }

    pub(crate) fn field(&self, name: &str, label: &str, hint: &str, control: &Markup) -> Markup {
        html! {
            .field {
                label for=(name) { (label) }
                (control)
                div id={ (name) "-hint" } {
                    @if let Some(status) = self.fault(name) { (parts::alert(status)) }
                    @if !hint.is_empty() { p.hint { (hint) } }
                }
            }
        }
    }

    fn fault(&self, name: &str) -> Option<&Status> {
        let refusal = self.refusal.filter(|refusal| refusal.field == Some(name))?;
        Some(&refusal.status)
    }
}
