//! `steadfast certs`: makes the CAs, the certificates and an admin key for a cluster.

use crate::cli::{Failure, say};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose as Usage, IsCa, Issuer, KeyPair, KeyUsagePurpose,
};
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use steadfast_server::access::api_key;

const DAY: Duration = Duration::from_secs(24 * 3_600);
const CA_DAYS: u32 = 3_650;
/// The file that keeps the values of `--name`.
const NAMES: &str = "shared-names";
/// Commands on a node's own machine use these names.
const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// Options of `steadfast certs`.
#[derive(Debug, Clone, clap::Args)]
pub struct CertsArgs {
    /// Write the files into this folder. CAs and an admin key that are there stay; the rest is renewed
    #[arg(
        long,
        env = "STEADFAST_CERTS_DIR",
        default_value = "certs",
        value_name = "DIR"
    )]
    pub(crate) certs_dir: PathBuf,
    /// Make a folder for the node with this host name or IP address; join several names of one node
    /// with +; repeatable
    #[arg(long, env = "STEADFAST_HOST", value_delimiter = ',', value_name = "HOST",
          required_unless_present = "client", value_parser = hosts)]
    pub(crate) host: Vec<String>,
    /// Add this name to each server certificate, such as that of a load balancer; repeatable. A run
    /// without it keeps the earlier names
    #[arg(long, env = "STEADFAST_NAME", value_delimiter = ',', value_parser = host)]
    pub(crate) name: Vec<String>,
    /// Make one more client certificate, with this name; repeatable
    #[arg(long, env = "STEADFAST_CLIENT", value_delimiter = ',', value_name = "NAME",
          value_parser = host)]
    pub(crate) client: Vec<String>,
    /// Let the certificates expire after this many days; the CAs last ten years
    #[arg(long, env = "STEADFAST_DAYS", default_value_t = 365,
          value_parser = clap::value_parser!(u32).range(1..=i64::from(CA_DAYS)))]
    pub(crate) days: u32,
}

fn host(text: &str) -> Result<String, String> {
    let is_label = |label: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        (1..64).contains(&label.len()) && label.bytes().all(is_allowed)
    };
    let is_name = text
        .strip_prefix("*.")
        .unwrap_or(text)
        .split('.')
        .all(is_label);
    if text.parse::<std::net::IpAddr>().is_ok() || is_name && text.len() < 240 {
        return Ok(text.to_owned());
    }
    Err("write a name in ASCII or an IP address, without a port".to_owned())
}

fn hosts(text: &str) -> Result<String, String> {
    text.split('+').try_for_each(|one| host(one).map(drop))?;
    Ok(text.to_owned())
}

/// Writes the files, and says what to do with them.
pub fn run(args: &CertsArgs) -> Result<(), Failure> {
    let had_ca = args.certs_dir.join("ca.pem").exists();
    let names = write(args)?;
    let dir = args.certs_dir.display();
    say(&match had_ca {
        true => format!("kept the CAs and the admin key in {dir}"),
        false => {
            format!("made new CAs and a new admin key in {dir}; no running cluster trusts them")
        }
    });
    if !names.is_empty() && !args.host.is_empty() {
        say(&format!(
            "the server certificates also have the names {}",
            names.join(", ")
        ));
    }
    for hosts in &args.host {
        let first = hosts.split('+').next().unwrap_or_default();
        say(&format!(
            "{dir}/{first}: copy it to the node, for --tls-dir"
        ));
    }
    for name in &args.client {
        say(&format!(
            "{dir}/client-{name}.pem and .key: a client certificate"
        ));
    }
    say(&format!(
        "{dir}/ca.pem: the CA that clients trust\n\
         {dir}/client.pem and .key: a client certificate\n\
         {dir}/admin-key: the first API key, for --admin-key-file\n\
         {dir}/ca.key and peer-ca.key: keep them secret, and away from the nodes"
    ));
    Ok(())
}

/// Returns the names of `--name`, or without any those of an earlier run. Clients check these
/// names, so the certificate of a new node needs them too.
fn shared_names(args: &CertsArgs) -> Result<Vec<String>, Failure> {
    let path = args.certs_dir.join(NAMES);
    if !args.name.is_empty() {
        save(&args.certs_dir, NAMES, &(args.name.join("\n") + "\n"))?;
    } else if path.exists() {
        let text = steadfast_server::config::read_text(&path)?;
        let names: Result<_, _> = text.split_whitespace().map(host).collect();
        return names.map_err(|why| Failure::Usage(format!("{}: {why}", path.display())));
    }
    Ok(args.name.clone())
}

/// Returns the names that all server certificates share.
pub(crate) fn write(args: &CertsArgs) -> Result<Vec<String>, Failure> {
    let dir = &args.certs_dir;
    let (ca, peer_ca) = (Ca::open(dir, "ca")?, Ca::open(dir, "peer-ca")?);
    let names = shared_names(args)?;
    if !dir.join("admin-key").exists() {
        let (_, key) = api_key::from_random(rand::random());
        save(dir, "admin-key", &(key + "\n"))?;
    }
    let client = |file: &str, name: &str| {
        let params = leaf(name, Vec::new(), &[Usage::ClientAuth], args.days)?;
        ca.issue(dir, file, &params)
    };
    if !args.host.is_empty() {
        client("client", "client")?;
    }
    for name in &args.client {
        client(&format!("client-{name}"), name)?;
    }
    for hosts in &args.host {
        let own: Vec<String> = hosts.split('+').map(str::to_owned).collect();
        let folder = dir.join(&own[0]);
        let mut all = [&own[..], &names, &LOOPBACK.map(str::to_owned)].concat();
        all.sort();
        all.dedup();
        ca.issue(
            &folder,
            "server",
            &leaf(&own[0], all, &[Usage::ServerAuth], args.days)?,
        )?;
        let both = [Usage::ServerAuth, Usage::ClientAuth];
        peer_ca.issue(
            &folder,
            "peer",
            &leaf(&own[0], own.clone(), &both, args.days)?,
        )?;
        save(&folder, "ca.pem", &ca.pem)?;
        save(&folder, "peer-ca.pem", &peer_ca.pem)?;
    }
    Ok(names)
}

struct Ca {
    pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Ca {
    /// Reads a CA, or makes it.
    fn open(dir: &Path, name: &str) -> Result<Self, Failure> {
        let [certificate, key] = ["pem", "key"].map(|end| format!("{name}.{end}"));
        if !dir.join(&certificate).exists() {
            // An old and a new CA must differ in their names, while both are trusted.
            let subject = format!("Steadfast {name} {:08x}", rand::random::<u32>());
            let mut params = leaf(&subject, Vec::new(), &[], CA_DAYS)?;
            params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
            params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
            let pair = KeyPair::generate().map_err(Failure::failed)?;
            let signed = params.self_signed(&pair).map_err(Failure::failed)?;
            if dir.join(&key).exists() {
                let path = dir.join(&certificate);
                let text = format!("{} is missing; restore it, or remove {key}", path.display());
                return Err(Failure::Failed(text));
            }
            save(dir, &key, &pair.serialize_pem())?;
            save(dir, &certificate, &signed.pem())?;
        }
        let read = |file: &str| steadfast_server::config::read_text(&dir.join(file));
        if !dir.join(&key).exists() {
            let text = format!("{key} is missing; a renewal needs the key of the CA");
            return Err(Failure::Usage(text));
        }
        let (pem, key) = (read(&certificate)?, read(&key)?);
        let issuer = KeyPair::from_pem(&key).and_then(|key| Issuer::from_ca_cert_pem(&pem, key));
        let issuer = issuer.map_err(|error| {
            Failure::failed(format!(
                "cannot use the CA {}: {error}",
                dir.join(name).display()
            ))
        })?;
        Ok(Self { pem, issuer })
    }

    fn issue(&self, dir: &Path, name: &str, params: &CertificateParams) -> Result<(), Failure> {
        let key = KeyPair::generate().map_err(Failure::failed)?;
        let signed = params
            .signed_by(&key, &self.issuer)
            .map_err(Failure::failed)?;
        save(dir, &format!("{name}.key"), &key.serialize_pem())?;
        save(dir, &format!("{name}.pem"), &signed.pem())
    }
}

fn leaf(
    subject: &str,
    names: Vec<String>,
    usages: &[Usage],
    days: u32,
) -> Result<CertificateParams, Failure> {
    let mut params = CertificateParams::new(names).map_err(Failure::failed)?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, subject);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = usages.to_vec();
    params.use_authority_key_identifier_extension = true;
    // The clock of a node may be behind.
    params.not_before = (SystemTime::now() - DAY).into();
    params.not_after = (SystemTime::now() + DAY * days).into();
    Ok(params)
}

/// Replaces a file at once, because a running node may read it. Only the owner reads a key.
fn save(dir: &Path, name: &str, text: &str) -> Result<(), Failure> {
    let (new, path) = (dir.join(format!(".{name}.new")), dir.join(name));
    let mode = if name.ends_with(".pem") { 0o644 } else { 0o600 };
    let replace = || -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o755).create(dir)?;
        fs::remove_file(&new).ok();
        let mut file = File::options()
            .write(true)
            .create_new(true)
            .mode(mode)
            .open(&new)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&new, &path)
    };
    replace().map_err(|error| Failure::failed(format!("cannot write {}: {error}", path.display())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::seq::IndexedRandom;
    use rand::{Rng, SeedableRng};

    #[test]
    fn a_later_run_keeps_the_shared_names_until_it_gives_others() {
        let folder = tempfile::tempdir().unwrap();
        for (given, used) in [("", ""), ("a b", "a b"), ("", "a b"), ("c", "c")] {
            let args = CertsArgs {
                certs_dir: folder.path().to_owned(),
                host: vec!["node".to_owned()],
                name: given.split_whitespace().map(str::to_owned).collect(),
                client: Vec::new(),
                days: 1,
            };
            assert_eq!(write(&args).unwrap().join(" "), used);
        }
    }

    #[test]
    fn a_random_host_is_refused_or_names_one_folder_and_fits_a_certificate() {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        let parts = ["a", "1", ".", "..", "/", "*", ":", "::", "é", " ", "-"];
        let mut accepted = 0;
        for _ in 0..20_000 {
            let text: String = (0..random.random_range(0..6))
                .map(|_| *parts.choose(&mut random).unwrap())
                .collect();
            if let Ok(name) = host(&text) {
                assert_eq!(Path::new(&name).file_name(), Some(name.as_ref()));
                leaf(&text, vec![name], &[], 1).unwrap();
                accepted += 1;
            }
        }
        assert!(accepted > 500, "{accepted}");
    }
}
