//! Makes the Debian package.

use super::{NOTICES, failed};
use crate::program::run_in;
use crate::root;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// Files of `deploy/`, their paths in the package, and their modes.
const FILES: [(&str, &str, u32); 10] = [
    ("debian/conffiles", "DEBIAN/conffiles", 0o644),
    ("debian/postinst", "DEBIAN/postinst", 0o755),
    ("systemd/backup.toml", "etc/steadfast/backup.toml", 0o644),
    ("systemd/follow.toml", "etc/steadfast/follow.toml", 0o644),
    (
        "systemd/steadfast.toml",
        "etc/steadfast/steadfast.toml",
        0o644,
    ),
    (
        "systemd/steadfast.service",
        "lib/systemd/system/steadfast.service",
        0o644,
    ),
    (
        "systemd/steadfast-backup.service",
        "lib/systemd/system/steadfast-backup.service",
        0o644,
    ),
    (
        "systemd/steadfast-backup.timer",
        "lib/systemd/system/steadfast-backup.timer",
        0o644,
    ),
    (
        "systemd/steadfast-follow.service",
        "lib/systemd/system/steadfast-follow.service",
        0o644,
    ),
    (
        "systemd/sysusers.conf",
        "usr/lib/sysusers.d/steadfast.conf",
        0o644,
    ),
];

/// Shells, and where they look for completions.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "usr/share/bash-completion/completions/steadfast"),
    ("fish", "usr/share/fish/vendor_completions.d/steadfast.fish"),
    ("zsh", "usr/share/zsh/vendor-completions/_steadfast"),
];

/// How the package is compressed.
#[derive(Debug, Clone, Copy)]
pub(super) enum Compression {
    Usual,
    /// For checks: compressing a debug build takes a minute.
    None,
}

/// Packs the program and the licences that a folder holds, and returns the package's name.
pub(super) fn pack(out: &Path, version: &str, compression: Compression) -> Result<String, String> {
    let architecture = run_in(out, "dpkg", &["--print-architecture"])?;
    let architecture = architecture.trim();
    let name = format!("steadfast_{version}_{architecture}");
    let tree = out.join(&name);
    let put = |path: &str, content: &[u8], mode| write(&tree.join(path), content, mode);
    let read = |path: &Path| fs::read(path).map_err(failed(path));

    let deploy = root().join("deploy");
    let control = String::from_utf8_lossy(&read(&deploy.join("debian/control"))?)
        .replace("@VERSION@", version)
        .replace("@ARCHITECTURE@", architecture);
    put("DEBIAN/control", control.as_bytes(), 0o644)?;
    for (source, path, mode) in FILES {
        put(path, &read(&deploy.join(source))?, mode)?;
    }
    let program = out.join("steadfast");
    put("usr/bin/steadfast", &read(&program)?, 0o755)?;
    for (source, file) in [("LICENSE", "copyright"), (NOTICES, NOTICES)] {
        let path = format!("usr/share/doc/steadfast/{file}");
        put(&path, &read(&out.join(source))?, 0o644)?;
    }
    for (shell, path) in COMPLETIONS {
        let script = run_in(out, &program.to_string_lossy(), &["completions", shell])?;
        put(path, script.as_bytes(), 0o644)?;
    }
    fs::create_dir(tree.join("etc/steadfast/keys")).map_err(failed(&tree))?;
    // The modes of folders must not depend on the umask.
    run_in(out, "chmod", &["--recursive", "u=rwX,go=rX", &name])?;

    let package = format!("{name}.deb");
    let options: &[&str] = match compression {
        Compression::Usual => &[],
        Compression::None => &["-Znone"],
    };
    let build = ["--root-owner-group", "--build", &name, &package];
    run_in(out, "dpkg-deb", &[options, &build].concat())?;
    fs::remove_dir_all(&tree).map_err(failed(&tree))?;
    Ok(package)
}

fn write(path: &Path, content: &[u8], mode: u32) -> Result<(), String> {
    fs::create_dir_all(path.parent().unwrap_or(path))
        .and_then(|()| fs::write(path, content))
        .and_then(|()| fs::set_permissions(path, fs::Permissions::from_mode(mode)))
        .map_err(failed(path))
}
