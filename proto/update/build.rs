//! Writes `proto/temporal.binpb`: the packages of Temporal's API that a server needs, without
//! comments. Writes their HTTP routes to `proto/temporal.routes`.
//!
//! Run it with `cargo build --manifest-path proto/update/Cargo.toml` after a change of the version
//! in `Cargo.toml`, and give the new fields an engine version (docs/operate/upgrade.md).

#[path = "routes.rs"]
mod routes;

use prost::Message;
use prost_types::FileDescriptorSet;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

/// Packages of the crate that a server does not serve.
const DROPPED: &[&str] = &[
    "coresdk",
    "temporal.api.cloud",
    "temporal.api.testservice",
    "grpc.health",
    "temporal.api.nexusservices",
];

fn main() -> Result<(), Box<dyn Error>> {
    let path = env::var("DEP_TEMPORALIO_PROTOS_DESCRIPTOR_PATH")?;
    let mut set = FileDescriptorSet::decode(&*fs::read(path)?)?;
    set.file.retain(|file| {
        !DROPPED
            .iter()
            .any(|dropped| file.package().starts_with(dropped))
    });
    for file in &mut set.file {
        file.source_code_info = None;
    }
    fs::write("../temporal.binpb", set.encode_to_vec())?;
    fs::write("../temporal.routes", routes::table(&protos()?)?)?;
    Ok(())
}

/// Asks Cargo where the crate's `.proto` files are.
fn protos() -> Result<PathBuf, Box<dyn Error>> {
    let output = Command::new(env::var("CARGO")?)
        .args(["metadata", "--format-version", "1"])
        .output()?;
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout)?;
    let mut packages = metadata["packages"].as_array().into_iter().flatten();
    let package = packages.find(|package| package["name"] == "temporalio-protos");
    let manifest = package.and_then(|package| package["manifest_path"].as_str());
    let manifest = manifest.ok_or("Cargo does not list temporalio-protos")?;
    Ok(Path::new(manifest).with_file_name("protos"))
}
