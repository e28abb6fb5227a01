//! Finds the RPC of a request in the table that `proto/update` writes.

use crate::schema::pool;
use http::Method;
use prost_reflect::MethodDescriptor;
use std::sync::LazyLock;
use tonic::Status;

const TABLE: &str = include_str!("../../../proto/temporal.routes");

static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(|| {
    let lines = TABLE.lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(Route::parse).collect()
});

#[derive(Debug)]
pub(crate) struct Route {
    /// The segments of the path. A variable stands in braces.
    segments: Vec<&'static str>,
    verb: &'static str,
    /// Whether the body holds the request. If not, the query does.
    pub(crate) has_body: bool,
    service: &'static str,
    rpc: &'static str,
}

impl Route {
    fn parse(line: &'static str) -> Option<Self> {
        let [path, verb, body @ ("*" | "-"), rpc] = line.split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let (service, rpc) = rpc.rsplit_once('.')?;
        Some(Self {
            segments: path.split('/').collect(),
            verb,
            has_body: body == "*",
            service,
            rpc,
        })
    }

    /// Returns Temporal's errors for an unknown path and for a wrong verb.
    pub(crate) fn find(verb: &Method, path: &str) -> Result<&'static Self, Status> {
        let mut routes = ROUTES.iter().filter(|it| it.matches(path)).peekable();
        if routes.peek().is_none() {
            return Err(Status::not_found("Not Found"));
        }
        let route = routes.find(|route| route.verb == verb.as_str());
        route.ok_or_else(|| Status::unimplemented("Method Not Allowed"))
    }

    fn matches(&self, path: &str) -> bool {
        let mut given = path.split('/');
        let fits = |own: &&str| {
            given
                .next()
                .is_some_and(|it| it == *own || name(own).is_some())
        };
        self.segments.iter().all(fits) && given.next().is_none()
    }

    /// Returns the name of each variable, and its segment of the path as it was sent.
    pub(crate) fn variables<'a>(&self, path: &'a str) -> impl Iterator<Item = (&str, &'a str)> {
        let pairs = self.segments.iter().zip(path.split('/'));
        pairs.filter_map(|(own, given)| Some((name(own)?, given)))
    }

    pub(crate) fn grpc_path(&self) -> String {
        format!("/{}/{}", self.service, self.rpc)
    }

    /// Loads the descriptors.
    pub(crate) fn method(&self) -> MethodDescriptor {
        let service = pool().get_service_by_name(self.service);
        let method = service.and_then(|it| it.methods().find(|it| it.name() == self.rpc));
        method.expect("a test compares the table with the descriptors")
    }
}

fn name(segment: &str) -> Option<&str> {
    segment.strip_prefix('{')?.strip_suffix('}')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parameters;
    use prost_reflect::DynamicMessage;

    #[test]
    fn each_line_is_a_reachable_route_to_a_method_of_the_descriptors() {
        assert_eq!(ROUTES.len(), TABLE.lines().count() - 1);
        assert!(TABLE.lines().is_sorted() && ROUTES.len() > 100);
        for route in ROUTES.iter() {
            let path = route.segments.join("/");
            let found = Route::find(&route.verb.parse().unwrap(), &path).unwrap();
            assert!(std::ptr::eq(found, route), "{path}");
            assert_eq!(route.has_body, route.verb == "POST", "{path}");
            let request = route.method().input();
            for (name, _) in route.variables(&path) {
                let encoded = parameters::variable(&request, name, "id").unwrap();
                let message = DynamicMessage::decode(request.clone(), &encoded[..]).unwrap();
                let json = serde_json::to_string(&message).unwrap();
                assert!(json.contains(r#":"id"}"#), "{name} of {path} is no string");
            }
        }
    }

    /// Any web page can make a browser send a GET.
    #[test]
    fn a_get_only_reads() {
        for route in ROUTES.iter().filter(|route| route.verb == "GET") {
            let reads = ["Count", "Describe", "Get", "List", "Poll"];
            assert!(reads.iter().any(|verb| route.rpc.starts_with(verb)));
            assert!(!route.rpc.starts_with("Poll") || !route.rpc.ends_with("TaskQueue"));
        }
    }
}
