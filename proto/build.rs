//! Generates the code for Temporal's messages and services from their descriptors, and for our own
//! from the protos in `internal/`.

use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{FileDescriptorProto, FileDescriptorSet};
use std::error::Error;
use std::path::PathBuf;
use std::{env, fs};

/// Temporal's API. `proto/update` writes this file.
const TEMPORAL: &str = "temporal.binpb";

/// Fields that keep their encoded form, so that stored bytes can be served as they are. A required
/// field is sent even if it is empty.
const AS_BYTES: &[(&str, &str, Label)] = &[
    // An answer without a task must be empty, because SDKs compare it with the default.
    ("PollWorkflowTaskQueueResponse", "history", Label::Optional),
    (
        "GetWorkflowExecutionHistoryResponse",
        "history",
        Label::Required,
    ),
    (
        "GetWorkflowExecutionHistoryReverseResponse",
        "history",
        Label::Required,
    ),
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=internal");
    println!("cargo:rerun-if-changed=build.rs");
    println!("cargo:rerun-if-changed={TEMPORAL}");
    let services = env::var_os("CARGO_FEATURE_SERVICES").is_some();
    temporal(services)?;
    internal(services)?;
    if services {
        share_calls()?;
    }
    Ok(())
}

/// Makes all unary calls of the generated clients and servers use `src/calls.rs`.
fn share_calls() -> Result<(), Box<dyn Error>> {
    const CODEC: &str = "tonic_prost::ProstCodec::default()";
    const CALLS: [(&str, &str); 2] = [
        ("self.inner.unary(", "crate::calls::unary(&mut self.inner, "),
        (
            "grpc.unary(method,",
            "grpc.unary(crate::calls::Method::new(method),",
        ),
    ];
    let mut shared = 0;
    for file in fs::read_dir(env::var("OUT_DIR")?)? {
        let path = file?.path();
        if path.extension().is_none_or(|extension| extension != "rs") {
            continue;
        }
        let generated = fs::read_to_string(&path)?;
        // The generated code makes a codec just before each call.
        let mut parts = generated.split(CODEC);
        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            match CALLS.iter().find(|(call, _)| part.contains(call)) {
                Some((call, instead)) => {
                    shared += 1;
                    text.push_str("crate::calls::Codec");
                    text.push_str(&part.replacen(call, instead, 1));
                }
                None => {
                    text.push_str(CODEC);
                    text.push_str(part);
                }
            }
        }
        fs::write(path, text)?;
    }
    // Temporal has 135 calls. Each of them, and each of our own, has a client and a server side.
    assert!(shared > 270, "tonic generates other code: {shared} calls");
    Ok(())
}

fn temporal(services: bool) -> Result<(), Box<dyn Error>> {
    let mut set = FileDescriptorSet::decode(&*fs::read(TEMPORAL)?)?;
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("temporal_rpcs.rs"), rpcs(&set))?;
    set.file.iter_mut().for_each(pass_through);
    configure(services)
        .include_file("temporal.rs")
        .compile_fds_with_config(set, config())?;
    Ok(())
}

/// The methods of Temporal's services, for the macro in `src/services.rs`.
fn rpcs(set: &FileDescriptorSet) -> String {
    let mut text = String::new();
    for (service, module) in [("Workflow", "workflow"), ("Operator", "operator")] {
        let name = format!("{service}Service");
        let mut found = set.file.iter().flat_map(|file| &file.service);
        let Some(described) = found.find(|described| described.name() == name) else {
            continue;
        };
        text.push_str(&format!(
            "serve! {{ {service}Server = {module}::{name}, {name}Server in {module}service;\n"
        ));
        for method in &described.method {
            let last = |path: &str| path.rsplit('.').next().unwrap_or_default().to_owned();
            text.push_str(&format!(
                "{}({}) -> {};\n",
                snake_case(method.name()),
                last(method.input_type()),
                last(method.output_type())
            ));
        }
        text.push_str("}\n");
    }
    text
}

fn snake_case(name: &str) -> String {
    let mut text = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !text.is_empty() {
            text.push('_');
        }
        text.push(letter.to_ascii_lowercase());
    }
    text
}

fn pass_through(file: &mut FileDescriptorProto) {
    for message in &mut file.message_type {
        for (name, field_name, label) in AS_BYTES {
            if message.name() != *name {
                continue;
            }
            for field in &mut message.field {
                if field.name() == *field_name {
                    field.set_type(Type::Bytes);
                    field.set_label(*label);
                    field.type_name = None;
                    field.proto3_optional = None;
                }
            }
        }
    }
}

fn internal(services: bool) -> Result<(), Box<dyn Error>> {
    let mut files: Vec<PathBuf> = fs::read_dir("internal")?
        .map(|entry| entry.map(|e| e.path()))
        .collect::<Result<_, _>>()?;
    files.retain(|path| {
        path.extension()
            .is_some_and(|extension| extension == "proto")
    });
    files.sort();
    let set = protox::compile(&files, ["internal"])?;
    let mut admin = set.clone();
    admin
        .file
        .retain(|file| file.package() == "steadfast.admin.v1");
    for file in &mut admin.file {
        file.source_code_info = None;
    }
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("admin.binpb"), admin.encode_to_vec())?;
    configure(services)
        .include_file("internal.rs")
        .compile_fds_with_config(set, config())?;
    Ok(())
}

fn configure(services: bool) -> tonic_prost_build::Builder {
    tonic_prost_build::configure()
        .build_client(services)
        .build_server(services)
        .generate_default_stubs(true)
        .emit_rerun_if_changed(false)
}

/// Bytes are shared and not copied. Maps are ordered, because all replicas must encode them alike.
fn config() -> tonic_prost_build::Config {
    let mut config = tonic_prost_build::Config::new();
    config.bytes(["."]);
    config.btree_map(["."]);
    config.enable_type_names();
    config
}
