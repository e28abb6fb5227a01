//! Every RPC with every role, in the right and in wrong namespaces, direct and forwarded. The rules
//! here are those of `docs/operate/secure.md`, written without a look at the server's table.

use crate::security::as_bytes::AsBytes;
use crate::security::secured::{LIMIT, Secured, denial};
use bytes::Bytes;
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, Value};
use steadfast_proto::{ADMIN_DESCRIPTORS, TEMPORAL_DESCRIPTORS};
use steadfast_sdk::client::Measured;
use tonic::{Request, Status};

const ROLES: [&str; 4] = ["read", "worker", "write", "admin"];
const WRITERS: &[&str] = &["write", "admin"];
const READERS: &[&str] = &["read", "write", "admin"];

/// The roles that may call an RPC, and where they must hold.
enum Needs {
    Nothing,
    AnyRole,
    System(&'static [&'static str]),
    Namespace(&'static [&'static str]),
}

fn needs(service: &str, name: &str) -> Needs {
    let begins = |words: &str| words.split(' ').any(|word| name.starts_with(word));
    let is = |words: &str| words.split(' ').any(|word| name == word);
    if service.ends_with("AdminService") && !is("ListTaskQueues Export DescribeLimits") {
        return Needs::System(match name {
            "GetApiKey" => &[],
            "Status" | "Health" | "Digest" | "GetConfig" | "Overview" => READERS,
            _ => &["admin"],
        });
    }
    match () {
        () if is("GetSystemInfo") => Needs::Nothing,
        () if is("ListNamespaces GetClusterInfo GetSearchAttributes") => Needs::AnyRole,
        () if is("GetNexusEndpoint ListNexusEndpoints") => Needs::System(READERS),
        () if name.contains("Cluster") || name.contains("Endpoint") => Needs::System(&["admin"]),
        () if is("DescribeNamespace GetWorkflowExecutionHistory") => Needs::Namespace(&ROLES),
        () if name.ends_with("Namespace")
            || begins("AddSearch RemoveSearch DescribeNamespaceRestore") =>
        {
            Needs::Namespace(&["admin"])
        }
        () if name.starts_with("Poll") && name.ends_with("TaskQueue")
            || begins("Respond Record ResetSticky ShutdownWorker") =>
        {
            Needs::Namespace(&["worker", "write", "admin"])
        }
        () if begins("Get List Describe Count Scan Query Poll Fetch Validate Export") => {
            Needs::Namespace(READERS)
        }
        () => Needs::Namespace(WRITERS),
    }
}

impl Needs {
    fn allows(&self, grant: Option<(&str, &str)>, namespace: &str) -> bool {
        match (self, grant) {
            (Self::Nothing, _) | (Self::AnyRole, Some(_)) => true,
            (_, None) => false,
            (Self::System(roles), Some((at, role))) => {
                at == "temporal-system" && roles.contains(&role)
            }
            (Self::Namespace(roles), Some((at, role))) => {
                [namespace, "temporal-system"].contains(&at) && roles.contains(&role)
            }
        }
    }
}

/// Returns service and name of each RPC, and the type of its request.
fn rpcs() -> Vec<(String, String, MessageDescriptor)> {
    let both = [TEMPORAL_DESCRIPTORS, ADMIN_DESCRIPTORS].concat();
    let pool = DescriptorPool::decode(&*both).unwrap();
    let mut all = Vec::new();
    for service in pool.services() {
        let row = |it: prost_reflect::MethodDescriptor| {
            (service.full_name().into(), it.name().into(), it.input())
        };
        all.extend(service.methods().map(row));
    }
    all
}

/// Returns a request that names the namespace. Where it is allowed, it does no harm.
fn request(name: &str, input: &MessageDescriptor, namespace: &str) -> Bytes {
    if name == "TransferLeader" {
        // Names a node that does not exist.
        return Bytes::from_static(b"\x08\x63");
    }
    let mut message = DynamicMessage::new(input.clone());
    // FollowLog for another cluster ends at once. Its stream would last for minutes.
    for field in ["namespace", "namespace_id", "cluster_id"] {
        let value = Value::String(namespace.to_owned());
        message.try_set_field_by_name(field, value).ok();
    }
    message.encode_to_vec().into()
}

pub(crate) async fn call(
    connection: &Measured,
    path: &str,
    message: Bytes,
) -> Result<Bytes, Status> {
    let mut client = tonic::client::Grpc::new(connection.clone());
    client.ready().await.unwrap();
    let mut request = Request::new(message);
    request.set_timeout(LIMIT);
    let answer = client.unary(request, path.parse().unwrap(), AsBytes).await;
    answer.map(tonic::Response::into_inner)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_rpc_is_allowed_for_exactly_its_roles() {
    let secured = Secured::start(3, &[]).await;
    let revoked = secured.key(1, "temporal-system:admin").await;
    secured.run(1, &["key", "revoke", &revoked]).await;
    let mut callers = vec![
        (String::new(), None),
        ("k".repeat(40), None),
        (revoked, None),
    ];
    for at in ["own", "temporal-system"] {
        for role in ROLES {
            let key = secured.key(2, &format!("{at}:{role}")).await;
            callers.push((key, Some((at, role))));
        }
    }
    let (rpcs, nodes) = (rpcs(), secured.roles().await);
    assert!(rpcs.len() >= 161, "{}", rpcs.len());
    for (node, (key, grant)) in nodes
        .iter()
        .flat_map(|node| callers.iter().map(move |it| (node, it)))
    {
        let connection = secured.connection(*node, key);
        for (service, name, input) in &rpcs {
            let (path, needs) = (format!("/{service}/{name}"), needs(service, name));
            let mut refusals = Vec::new();
            for namespace in ["own", "other", "missing"] {
                let answer = call(&connection, &path, request(name, input, namespace)).await;
                let is_allowed = denial(&answer).is_none();
                let expected = needs.allows(*grant, namespace);
                assert_eq!(
                    is_allowed, expected,
                    "{name}, {grant:?}, {namespace}: {answer:?}"
                );
                let refusal = answer.err().filter(|_| !is_allowed);
                refusals.extend(refusal.map(|it| (it.message().to_owned(), it.details().to_vec())));
            }
            refusals.dedup();
            assert!(
                refusals.len() <= 1,
                "{name} tells namespaces apart: {refusals:?}"
            );
        }
    }
}
