//! How to connect to the cluster with each SDK, and how to monitor it.

use crate::frame::View;
use crate::visit::Visit;
use crate::{Options, text};
use axum::response::Response;
use maud::{Markup, html};

/// For each client: how it connects to `HOST:PORT`, and how it reads the environment instead.
const CLIENTS: [(&str, &str, &str); 6] = [
    (
        "Python",
        "client = await temporalio.client.Client.connect(\"HOST:PORT\")",
        "config = temporalio.envconfig.ClientConfig.load_client_connect_config()\n\
         client = await temporalio.client.Client.connect(**config)",
    ),
    (
        "TypeScript",
        "const connection = await Connection.connect({ address: 'HOST:PORT' });",
        "const connection = await Connection.connect(loadClientConnectConfig().connectionOptions);",
    ),
    (
        "Go",
        "c, err := client.Dial(client.Options{HostPort: \"HOST:PORT\"})",
        "c, err := client.Dial(envconfig.MustLoadDefaultClientOptions())",
    ),
    (
        "Java",
        "var service = WorkflowServiceStubs.newServiceStubs(\n    \
         WorkflowServiceStubsOptions.newBuilder().setTarget(\"HOST:PORT\").build());",
        "var service = WorkflowServiceStubs.newServiceStubs(\n    \
         ClientConfigProfile.load().toWorkflowServiceStubsOptions());",
    ),
    (
        "Rust",
        "let client = Client::connect(&[\"HOST:PORT\"], \"default\").await?;",
        "let client = Client::from_env(ClientOptions::default()).await?;",
    ),
    (
        "Command line",
        "temporal workflow list --address HOST:PORT",
        "temporal workflow list",
    ),
];

const PROBES: [(&str, &str); 4] = [
    ("/health/live", "answers while the process runs"),
    (
        "/health/ready",
        "answers 200 while this node can serve calls",
    ),
    ("/leader", "names the leader, as JSON"),
    ("/metrics", "has the metrics for Prometheus"),
];

pub(crate) async fn show(visit: Visit) -> Response {
    let body = html! {
        h1 { "Connect" }
        (clients(&visit))
        h2 { "Monitor" }
        (probes())
    };
    visit.show(View::new("Connect", body))
}

pub(crate) fn clients(visit: &Visit) -> Markup {
    let options = &visit.site.options;
    html! {
        p {
            "Clients and workers connect to " b { (text::whole(&options.client_address)) }
            @if options.has_tls { " with TLS" }
            @if options.has_login { ", and need an API key or a JWT" }
            "."
        }
        dl.snippets {
            @for (client, code) in snippets(options) {
                div { dt { (client) } dd { (text::lines(&code)) } }
            }
        }
        @if options.has_login {
            p.hint {
                "Temporal's web UI cannot log in with an API key. It needs a provider of JWTs."
            }
        }
    }
}

fn snippets(options: &Options) -> Vec<(&'static str, String)> {
    let address = &options.client_address;
    let is_plain = !options.has_tls && !options.has_login;
    let mut snippets = Vec::new();
    if !is_plain {
        let mut variables = format!("export TEMPORAL_ADDRESS={address}\n");
        variables += match options.has_tls {
            true => "export TEMPORAL_TLS_SERVER_CA_CERT_PATH=certs/ca.pem",
            // A key switches TLS on by default.
            false => "export TEMPORAL_TLS=false",
        };
        if options.has_login {
            variables += "\nexport TEMPORAL_API_KEY=YOUR_KEY";
        }
        snippets.push(("Environment", variables));
    }
    for (client, direct, from_environment) in CLIENTS {
        let code = if is_plain { direct } else { from_environment };
        snippets.push((client, code.replace("HOST:PORT", address)));
    }
    let tls = match options.has_tls {
        true => "--volume ./certs/ca.pem:/ca.pem:ro --env TEMPORAL_TLS_CA=/ca.pem ",
        false => "",
    };
    let docker = format!(
        "docker run --network host --env TEMPORAL_ADDRESS={address} {tls}\
         --env TEMPORAL_CSRF_COOKIE_INSECURE=true temporalio/ui"
    );
    snippets.push(("Temporal's web UI, on port 8080", docker));
    snippets
}

pub(crate) fn probes() -> Markup {
    html! {
        ul.probes { @for (path, what) in PROBES { li { a href=(path) { (path) } " " (what) } } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(has_tls: bool, has_login: bool) -> String {
        let options = Options {
            client_address: "a:7233".to_owned(),
            has_login,
            has_tls,
            now_ms: std::sync::Arc::new(|| 0),
        };
        snippets(&options)
            .into_iter()
            .map(|(_, code)| code + "\n")
            .collect()
    }

    #[test]
    fn the_lines_fit_the_security_of_the_node() {
        let (plain, secure) = (text(false, false), text(true, true));
        assert!(
            plain.contains("setTarget(\"a:7233\")") && !plain.contains("export"),
            "{plain}"
        );
        assert!(plain.contains("--env TEMPORAL_ADDRESS=a:7233 "), "{plain}");
        assert!(
            secure.contains("CA_CERT_PATH") && secure.contains("API_KEY"),
            "{secure}"
        );
        assert!(text(false, true).contains("TEMPORAL_TLS=false"));
    }
}
