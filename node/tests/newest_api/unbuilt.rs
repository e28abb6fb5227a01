//! `docs/reference/api.md` says what the server does with each new request field. These tests hold
//! the page to the descriptors and to the server.

use super::start_node;
use crate::parts::as_bytes::AsBytes;
use bytes::Bytes;
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};
use prost_types::field_descriptor_proto::Type;
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};
use std::collections::{BTreeMap, BTreeSet};
use steadfast_proto::{TEMPORAL_DESCRIPTORS, TEMPORAL_DESCRIPTORS_1};
use tonic::transport::Channel;
use tonic::{Code, Request};

const PAGE: &str = include_str!("../../../docs/reference/api.md");

/// The messages by their full names.
type Types = BTreeMap<String, DescriptorProto>;

fn types(set: &FileDescriptorSet) -> Types {
    let mut open = Vec::new();
    for file in &set.file {
        let package = format!(".{}", file.package());
        open.extend(file.message_type.iter().map(|it| (package.clone(), it)));
    }
    let mut found = Types::new();
    while let Some((outer, message)) = open.pop() {
        let name = format!("{outer}.{}", message.name());
        open.extend(message.nested_type.iter().map(|it| (name.clone(), it)));
        found.insert(name, message.clone());
    }
    found
}

/// A field in a request of an RPC.
struct Site {
    /// The path of the RPC.
    rpc: String,
    /// As the page names it: `Message.field`.
    name: String,
    is_new: bool,
    /// A request that has only this field.
    request: Vec<u8>,
}

/// Encodes the last field inside those that lead to it.
fn only(path: &[&FieldDescriptorProto]) -> Vec<u8> {
    path.iter().rev().fold(Vec::new(), |inner, field| {
        let content = if field.r#type() == Type::String {
            b"x".to_vec()
        } else {
            inner
        };
        let mut bytes = Vec::new();
        let tag = field.number().try_into().unwrap();
        encode_key(tag, WireType::LengthDelimited, &mut bytes);
        encode_varint(content.len() as u64, &mut bytes);
        [bytes, content].concat()
    })
}

/// Returns the fields of each older message that a request can contain. A new message counts as one
/// field.
fn sites() -> Vec<Site> {
    let [older, newest] = [TEMPORAL_DESCRIPTORS_1, TEMPORAL_DESCRIPTORS]
        .map(|bytes| FileDescriptorSet::decode(bytes).unwrap());
    let (older, all, mut sites) = (types(&older), types(&newest), Vec::new());
    let services = newest.file.iter().flat_map(|file| {
        let services = file.service.iter();
        services.map(|it| (format!("/{}.{}", file.package(), it.name()), it))
    });
    for (prefix, service) in services {
        for method in &service.method {
            let (mut open, mut seen) = (vec![(method.input_type(), Vec::new())], BTreeSet::new());
            while let Some((name, path)) = open.pop() {
                let Some(known) = older.get(name).filter(|_| seen.insert(name)) else {
                    continue;
                };
                for field in &all[name].field {
                    let path = [&path[..], &[field]].concat();
                    let is_new = known.field.iter().all(|it| it.number != field.number);
                    sites.push(Site {
                        rpc: format!("{prefix}/{}", method.name()),
                        name: format!("`{}.{}`", known.name(), field.name()),
                        is_new,
                        request: only(&path),
                    });
                    open.push((field.type_name(), path));
                }
            }
        }
    }
    sites
}

#[test]
fn the_page_names_each_new_field_of_a_request() {
    let new: BTreeSet<_> = sites()
        .into_iter()
        .filter(|it| it.is_new)
        .map(|it| it.name)
        .collect();
    assert!(new.len() > 20, "{new:?}");
    let missing: Vec<_> = new.iter().filter(|name| !PAGE.contains(*name)).collect();
    assert!(
        missing.is_empty(),
        "serve, refuse or ignore these, and list them: {missing:?}"
    );
}

#[tokio::test]
async fn each_field_that_the_page_lists_as_refused_is_refused_in_every_call() {
    let (_, refused) = PAGE.split_once("### Refused fields").unwrap();
    let table: Vec<_> = refused
        .lines()
        .take_while(|it| !it.starts_with('#'))
        .collect();
    let table: String = table.into_iter().filter(|it| it.starts_with('|')).collect();
    let (_dir, node, _) = start_node().await;
    let address = format!("http://{}", node.addresses().grpc);
    let channel = Channel::from_shared(address)
        .unwrap()
        .connect()
        .await
        .unwrap();
    let (mut client, mut tried) = (tonic::client::Grpc::new(channel), BTreeSet::new());
    for site in sites().into_iter().filter(|it| table.contains(&it.name)) {
        // This call refuses the field after its own checks, as Temporal does.
        if site.rpc.ends_with("/UpdateWorkflowExecutionOptions") {
            continue;
        }
        client.ready().await.unwrap();
        let request = Request::new(Bytes::from(site.request));
        let answer = client.unary(request, site.rpc.parse().unwrap(), AsBytes);
        let status = answer.await.unwrap_err();
        let is_refused =
            status.code() == Code::Unimplemented && status.message().contains("asks for");
        assert!(is_refused, "{} in {}: {status:?}", site.name, site.rpc);
        tried.insert(site.name);
    }
    assert_eq!(tried.len(), table.matches('`').count() / 2);
    node.stop().await;
}
