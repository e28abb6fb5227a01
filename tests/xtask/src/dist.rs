//! Makes what people install: one static program with its checksum, a Debian package, and the files for
//! containers. Their sources are in `deploy/`.

pub(crate) mod check;
mod debian;
mod notices;
mod pgo;
#[cfg(test)]
mod tests;

use crate::program::{run_build, run_in};
use crate::{root, say, target_dir};
use debian::Compression;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

/// Limit of the program's size in bytes. A larger program costs users time and disk space.
const BYTES_MAX: u64 = 40 << 20;
/// The limit for a program whose relocations are not packed.
const UNPACKED_BYTES_MAX: u64 = 42 << 20;

/// The files that are copied as they are: the path in the repository, and the name in the output.
const COPIED: [(&str, &str); 3] = [
    ("LICENSE", "LICENSE"),
    ("deploy/container/Containerfile", "Containerfile"),
    ("deploy/container/compose.yaml", "compose.yaml"),
];

/// The name of the file with the licences of all that the program contains.
const NOTICES: &str = "THIRD-PARTY-LICENSES";

/// Builds and packs the program below `packages` in the build directory.
pub(crate) fn run(is_guided: bool) -> Result<(), String> {
    let program = if is_guided {
        pgo::build()?
    } else {
        build(None)?
    };
    let bytes = fs::metadata(&program).map_err(failed(&program))?.len();
    let most = if can_pack_relocations() {
        BYTES_MAX
    } else {
        UNPACKED_BYTES_MAX
    };
    if bytes > most {
        return Err(format!("the program has {bytes} bytes, more than {most}"));
    }
    let out = target_dir().join("packages");
    let version = gather(&out, &program)?;
    let package = debian::pack(&out, &version, Compression::Usual)?;
    let sums = run_in(&out, "sha256sum", &["steadfast", &package])?;
    fs::write(out.join("SHA256SUMS"), sums).map_err(failed(&out))?;
    let mib = bytes >> 20;
    say(&format!(
        "{}: steadfast {version} ({mib} MiB), {package}, Containerfile, compose.yaml, SHA256SUMS",
        out.display()
    ));
    Ok(())
}

/// Replaces a folder with the program, its licences and the container files. Returns the version.
fn gather(out: &Path, program: &Path) -> Result<String, String> {
    if out.exists() {
        fs::remove_dir_all(out).map_err(failed(out))?;
    }
    // The image has no shell, so it copies this folder to make its own.
    fs::create_dir_all(out.join("empty")).map_err(failed(out))?;
    let copy = out.join("steadfast");
    fs::copy(program, &copy).map_err(failed(program))?;
    // The image's user does not own the program.
    fs::set_permissions(&copy, fs::Permissions::from_mode(0o755)).map_err(failed(&copy))?;
    for (source, name) in COPIED {
        fs::copy(root().join(source), out.join(name)).map_err(failed(Path::new(source)))?;
    }
    fs::write(out.join(NOTICES), notices::collect()?).map_err(failed(out))?;
    version(&copy)
}

/// Returns a function that adds a path to an error.
fn failed(path: &Path) -> impl Fn(std::io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}

/// Builds a program that needs no library of the machine, and returns its path. `flag` goes to rustc.
fn build(flag: Option<String>) -> Result<std::path::PathBuf, String> {
    let host = run_in(&root(), "rustc", &["--print", "host-tuple"])?;
    let host = host.trim();
    // These flags replace those of `.cargo/config.toml`, so they repeat its flag (decision 0004).
    let mut flags = vec!["--cfg=tokio_unstable".to_owned()];
    flags.extend(static_flags().into_iter().chain(flag));
    let mut command = Command::new("cargo");
    command
        .args(["build", "--profile", "dist", "--locked", "-p", "steadfast"])
        // With `--target`, macros and build scripts are built without these flags.
        .args(["--target", host])
        .env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"))
        .current_dir(root());
    run_build(command)?;
    Ok(target_dir().join(host).join("dist/steadfast"))
}

/// Returns rustc's flags for a static program. The linker is a C compiler, so it takes a source file.
fn static_flags() -> Vec<String> {
    let resolver = root().join("tests/xtask/src/dist/resolver.c");
    let mut flags = vec![
        "-Ctarget-feature=+crt-static".to_owned(),
        format!("-Clink-arg={}", resolver.display()),
    ];
    if can_pack_relocations() {
        flags.push("-Clink-arg=-Wl,-z,pack-relative-relocs".to_owned());
    }
    flags
}

/// Packed relocations save 1.6 MiB, but only glibc 2.36 and later can start such a program.
fn can_pack_relocations() -> bool {
    let said = run_in(&root(), "getconf", &["GNU_LIBC_VERSION"]);
    said.is_ok_and(|said| glibc_minor(&said) >= Some(36))
}

fn glibc_minor(said: &str) -> Option<u32> {
    let rest = said.trim().strip_prefix("glibc 2.")?;
    rest.split('.').next()?.parse().ok()
}

fn version(program: &Path) -> Result<String, String> {
    let program = program.display().to_string();
    let said = run_in(&root(), &program, &["--version"])?;
    let version = said.split_whitespace().nth(1);
    version
        .map(str::to_owned)
        .ok_or_else(|| "the program does not say its version".to_owned())
}
