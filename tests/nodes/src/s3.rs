//! A real S3 server on loopback: SeaweedFS, which `cargo xtask sdks` installs.

use crate::{Process, Signal, free_ports};
use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

/// A start takes under three seconds on an idle machine.
const START_LIMIT: Duration = Duration::from_secs(60);
/// The options of the ports. The first is that of S3, the second that of the filer.
const PORTS: [&str; 8] = [
    "s3.port",
    "filer.port",
    "master.port",
    "volume.port",
    "s3.port.grpc",
    "filer.port.grpc",
    "master.port.grpc",
    "volume.port.grpc",
];
const OPTIONS: &str = "-logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 \
    -master.telemetry=false -master.peers=none -volume.max=100 -volume.minFreeSpace=0 \
    -filer -filer.localSocket=filer.sock -s3 -s3.localSocket=s3.sock -s3.config=s3.json \
    -s3.iam=false -s3.port.iceberg=0";

/// A server with one bucket and one key. It checks signatures, and is killed when it is dropped.
#[derive(Debug)]
pub struct S3Server {
    dir: PathBuf,
    ports: Vec<u16>,
    process: Process,
}

impl S3Server {
    pub const BUCKET: &str = "bucket";
    pub const KEY_ID: &str = "key-id-of-the-tests";
    pub const SECRET: &str = "secret-of-the-tests";
    /// Why a test is skipped.
    pub const MISSING: &str = "the S3 server comes with `cargo xtask sdks` and micromamba";

    #[must_use]
    pub fn is_installed() -> bool {
        program().is_ok()
    }

    /// Starts a server that keeps its files below a folder.
    pub fn start(dir: &Path) -> io::Result<Self> {
        let dir = dir.join("s3-server");
        std::fs::create_dir_all(&dir)?;
        // An administrator's first write would create a mistyped bucket, which S3 never does.
        let (id, secret) = (Self::KEY_ID, Self::SECRET);
        let identities = format!(
            r#"{{"identities": [{{"name": "tests", "actions": ["Read", "Write", "List"],
            "credentials": [{{"accessKey": "{id}", "secretKey": "{secret}"}}]}}]}}"#
        );
        std::fs::write(dir.join("s3.json"), identities)?;
        let ports = free_ports(PORTS.len())?;
        let process = run(&dir, &ports)?;
        let bucket = format!("POST /buckets/{}/", Self::BUCKET);
        let answer = ask(ports[1], &bucket)?;
        if !answer.contains(" 201 ") {
            return Err(io::Error::other(format!("create the bucket: {answer}")));
        }
        Ok(Self {
            dir,
            ports,
            process,
        })
    }

    /// Returns the URL of a prefix in the bucket.
    #[must_use]
    pub fn url(&self, prefix: &str) -> String {
        format!("s3://{}/{prefix}", Self::BUCKET)
    }

    /// Returns the variables with which a program reaches this server, and no other.
    #[must_use]
    pub fn variables(&self) -> Vec<(String, String)> {
        let endpoint = format!("http://127.0.0.1:{}", self.port());
        let variables = [
            ("AWS_ENDPOINT_URL", endpoint.as_str()),
            ("AWS_ENDPOINT_URL_S3", ""),
            ("AWS_REGION", "us-east-1"),
            ("AWS_ACCESS_KEY_ID", Self::KEY_ID),
            ("AWS_SECRET_ACCESS_KEY", Self::SECRET),
            ("AWS_SESSION_TOKEN", ""),
            ("NO_PROXY", "127.0.0.1"),
        ];
        let owned = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        owned.into()
    }

    #[must_use]
    pub fn port(&self) -> u16 {
        self.ports[0]
    }

    #[must_use]
    pub fn pid(&self) -> u32 {
        self.process.pid()
    }

    /// Kills the server with SIGKILL.
    pub fn kill(&mut self) -> io::Result<()> {
        self.process.kill()
    }

    /// Kills the server if it runs, and starts it with the same port and objects.
    pub fn restart(&mut self) -> io::Result<()> {
        self.kill()?;
        self.process = run(&self.dir, &self.ports)?;
        Ok(())
    }

    /// Sends a signal. SIGSTOP makes a store that never answers.
    pub fn signal(&mut self, signal: Signal) -> io::Result<()> {
        self.process.signal(signal)
    }
}

/// Looks in the build directory, above this program or in the repository.
fn program() -> io::Result<PathBuf> {
    let (own, usual) = (
        std::env::current_exe()?,
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target"),
    );
    let places = own.ancestors().take(5).chain([usual.as_path()]);
    let mut programs = places.map(|place| place.join("sdk/weed/bin/weed"));
    let found = programs.find(|program| program.exists());
    found.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, S3Server::MISSING))
}

fn run(dir: &Path, ports: &[u16]) -> io::Result<Process> {
    let mut command = Command::new(program()?);
    // Without the variable, the server makes seven volumes before it answers the first write.
    command
        .current_dir(dir)
        .env_clear()
        .env("WEED_MASTER_VOLUME_GROWTH_COPY_1", "1")
        .args(OPTIONS.split_whitespace());
    for (option, port) in PORTS.iter().zip(ports) {
        command.arg(format!("-{option}={port}"));
    }
    let mut process = Process::start("the S3 server", &mut command)?;
    let deadline = Instant::now() + START_LIMIT;
    // Its parts start in any order.
    loop {
        let lines = process.lines();
        let has_volumes = lines
            .iter()
            .any(|line| line.contains("added volume server"));
        if has_volumes && ask(ports[0], "GET /status").is_ok() {
            return Ok(process);
        }
        if process.ended()?.is_some() || Instant::now() > deadline {
            return Err(process.late("it did not start"));
        }
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Returns the first line of the answer. The server does not always close the connection.
fn ask(port: u16, request: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(START_LIMIT))?;
    let request = format!("{request} HTTP/1.0\r\nContent-Length: 0\r\n\r\n");
    stream.write_all(request.as_bytes())?;
    let mut answer = String::new();
    BufReader::new(stream)
        .read_line(&mut answer)
        .map(|_| answer)
}
