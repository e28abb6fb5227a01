//! The dynamic configuration, and the settings of this node that clients notice.

use crate::frame::View;
use crate::visit::Visit;
use crate::{parts, payload, text};
use axum::response::Response;
use maud::html;
use steadfast_proto::internal::admin::v1 as admin;

pub(crate) async fn show(visit: Visit) -> Response {
    let config = visit.api.get_config(admin::GetConfigRequest {}).await;
    let options = &visit.site.options;
    let switch = |is_on| html! { @if is_on { "On" } @else { "Off" } };
    let body = html! {
        h1 { "Configuration" }
        (parts::facts(&[
            ("Address for clients", text::whole(&options.client_address)),
            ("TLS", switch(options.has_tls)),
            ("Access control", switch(options.has_login)),
        ]))
        h2 { "Dynamic configuration" }
        @match &config {
            Ok(config) if config.values.is_empty() => p.nothing { "All keys have their defaults." },
            Ok(config) => (parts::table("Dynamic configuration", &["Key", "Value"], &html! {
                @for (index, (key, value)) in config.values.iter().enumerate() {
                    tr {
                        th scope="row" { (text::whole(key)) }
                        td.prose {
                            (text::block(&visit, &format!("value-{index}"), &payload::indent(value)))
                        }
                    }
                }
            })),
            Err(status) => (parts::problem(status)),
        }
        p.hint {
            "A key that is not listed has its default. "
            code { "steadfast cluster config set KEY VALUE" } " changes a key on all nodes."
        }
    };
    visit.show(View::new("Configuration", body).with_problem(config.as_ref().err()))
}
