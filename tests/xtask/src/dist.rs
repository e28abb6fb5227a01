//! Makes what people install: one static program with its checksum, a Debian package, and a container
//! file.

#[cfg(test)]
mod tests;

use crate::program::{run_build, run_in};
use crate::{root, say, target_dir};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

/// Limit of the program's size in bytes. A larger program costs users time and disk space.
const BYTES_MAX: u64 = 30 << 20;

const CONTAINER: &str = "\
FROM scratch
COPY steadfast /steadfast
EXPOSE 7233 7234 8233
VOLUME /data
ENTRYPOINT [\"/steadfast\"]
";

const UNIT: &str = "\
[Unit]
Description=Steadfast node
After=network-online.target
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
ExecStart=/usr/bin/steadfast server --config /etc/steadfast/steadfast.toml
DynamicUser=yes
StateDirectory=steadfast
Restart=always
RestartSec=2
LimitNOFILE=524288
TimeoutStopSec=90

[Install]
WantedBy=multi-user.target
";

const CONFIG: &str = "\
# Each option of `steadfast server --help` is a key here.
data-dir = \"/var/lib/steadfast\"
# Set these two before the first start. Each node has another id.
# node-id = 1
# initial-members = \"1=a:7234,2=b:7234,3=c:7234\"
";

/// Builds and packs the program below `dist` in the build directory.
pub(crate) fn run() -> Result<(), String> {
    let out = target_dir().join("packages");
    let words = |error: std::io::Error| format!("{}: {error}", out.display());
    if out.exists() {
        fs::remove_dir_all(&out).map_err(words)?;
    }
    fs::create_dir_all(&out).map_err(words)?;
    let program = out.join("steadfast");
    let bytes = fs::copy(build()?, &program).map_err(words)?;
    if bytes > BYTES_MAX {
        return Err(format!(
            "the program has {bytes} bytes, more than {BYTES_MAX}"
        ));
    }
    fs::write(out.join("Containerfile"), CONTAINER).map_err(words)?;
    let version = version(&program)?;
    let package = pack(&out, &program, &version)?;
    let sums = run_in(&out, "sha256sum", &["steadfast", &package])?;
    fs::write(out.join("SHA256SUMS"), sums).map_err(words)?;
    let mib = bytes >> 20;
    say(&format!(
        "{}: steadfast {version} ({mib} MiB), {package}, Containerfile, SHA256SUMS",
        out.display()
    ));
    Ok(())
}

/// Builds a program that needs no library of the machine, and returns its path.
fn build() -> Result<std::path::PathBuf, String> {
    let host = run_in(&root(), "rustc", &["--print", "host-tuple"])?;
    let host = host.trim();
    let mut command = Command::new("cargo");
    command
        .args(["build", "--profile", "dist", "--locked", "-p", "steadfast"])
        // With `--target`, macros and build scripts are built without these flags.
        .args(["--target", host])
        .env("CARGO_ENCODED_RUSTFLAGS", static_flags().join("\x1f"))
        .current_dir(root());
    run_build(command)?;
    Ok(target_dir().join(host).join("dist/steadfast"))
}

/// Returns rustc's flags for a static program. The linker is a C compiler, so it takes a source file.
fn static_flags() -> [String; 2] {
    let resolver = root().join("tests/xtask/src/dist/resolver.c");
    [
        "-Ctarget-feature=+crt-static".to_owned(),
        format!("-Clink-arg={}", resolver.display()),
    ]
}

fn version(program: &Path) -> Result<String, String> {
    let program = program.display().to_string();
    let said = run_in(&root(), &program, &["--version"])?;
    let version = said.split_whitespace().nth(1);
    version
        .map(str::to_owned)
        .ok_or_else(|| "the program does not say its version".to_owned())
}

/// Makes the Debian package, and returns its name.
fn pack(out: &Path, program: &Path, version: &str) -> Result<String, String> {
    let words = |error: std::io::Error| format!("the Debian package: {error}");
    let architecture = run_in(out, "dpkg", &["--print-architecture"])?;
    let architecture = architecture.trim();
    let name = format!("steadfast_{version}_{architecture}");
    let tree = out.join(&name);
    let control = format!(
        "Package: steadfast\nVersion: {version}\nArchitecture: {architecture}\nSection: admin\n\
         Priority: optional\nMaintainer: The Steadfast developers <steadfast@localhost>\n\
         Description: Durable workflows on a cluster of three or five nodes\n \
         One program, no database. It speaks Temporal's API.\n"
    );
    let files: [(&str, &[u8], u32); 5] = [
        ("DEBIAN/control", control.as_bytes(), 0o644),
        (
            "DEBIAN/conffiles",
            b"/etc/steadfast/steadfast.toml\n",
            0o644,
        ),
        ("etc/steadfast/steadfast.toml", CONFIG.as_bytes(), 0o644),
        (
            "lib/systemd/system/steadfast.service",
            UNIT.as_bytes(),
            0o644,
        ),
        (
            "usr/bin/steadfast",
            &fs::read(program).map_err(words)?,
            0o755,
        ),
    ];
    for (path, content, mode) in files {
        let path = tree.join(path);
        let folder = path.parent().unwrap_or(&tree);
        fs::create_dir_all(folder).map_err(words)?;
        fs::write(&path, content).map_err(words)?;
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).map_err(words)?;
    }
    let package = format!("{name}.deb");
    let build = ["--build", "--root-owner-group", &name, &package];
    run_in(out, "dpkg-deb", &build)?;
    fs::remove_dir_all(&tree).map_err(words)?;
    Ok(package)
}
