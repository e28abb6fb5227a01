//! A reader's shell. It types commands as they are printed, but each address of the manual and each
//! default becomes a free port on loopback, and each folder a temporary one.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use steadfast_test_nodes::{Addresses, Process, members, steadfast};
use steadfast_tests::sdk;
use tokio::net::TcpSocket;

pub(crate) const LIMIT: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(200);
/// The reader's own machine, then those of the nodes 1 to 5.
const HOSTS: [&str; 6] = ["127.0.0.1", "a", "b", "c", "d", "e"];

pub(crate) struct Terminal {
    folder: tempfile::TempDir,
    /// The ports 7233, 7234 and 8233 of each host.
    pub(crate) hosts: Vec<Addresses>,
    /// Bound sockets that do not listen. Our programs can use their ports, but no other test gets them.
    _reserved: Vec<TcpSocket>,
}

impl Terminal {
    pub(crate) fn open() -> Self {
        let mut reserved = Vec::new();
        let mut reserve = || {
            let socket = TcpSocket::new_v4().unwrap();
            socket.set_reuseaddr(true).unwrap();
            socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
            let address = socket.local_addr().unwrap().to_string();
            reserved.push(socket);
            address
        };
        let hosts = HOSTS.map(|_| Addresses {
            grpc: reserve(),
            raft: reserve(),
            http: reserve(),
        });
        let terminal = Self {
            folder: tempfile::tempdir().unwrap(),
            hosts: hosts.into(),
            _reserved: reserved,
        };
        terminal.link("steadfast", &steadfast().unwrap());
        terminal.link(
            "temporal",
            &sdk::folder().unwrap().join("temporal/bin/temporal"),
        );
        terminal
    }

    pub(crate) fn has_temporal(&self) -> bool {
        self.folder.path().join("temporal").exists()
    }

    /// Puts something that is installed into the working directory, which is on the path.
    pub(crate) fn link(&self, name: &str, target: &Path) {
        let link = self.folder.path().join(name);
        if !link.exists() {
            std::os::unix::fs::symlink(std::path::absolute(target).unwrap(), link).unwrap();
        }
    }

    pub(crate) fn save(&self, name: &str, text: &str) {
        fs::write(self.folder.path().join(name), self.with_free_ports(text)).unwrap();
    }

    fn with_free_ports(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for (host, free) in HOSTS.iter().zip(&self.hosts) {
            for (port, address) in [(7233, &free.grpc), (7234, &free.raft), (8233, &free.http)] {
                text = text.replace(&format!("{host}:{port}"), address);
            }
        }
        text
    }

    /// Returns a shell on the machine of the node that the line names, or on that of node 1.
    fn shell(&self, line: &str) -> Command {
        let id = line
            .split(' ')
            .skip_while(|word| *word != "--node-id")
            .nth(1);
        let node = id.map_or(1, |id| id.parse().unwrap());
        let line = self
            .with_free_ports(line)
            .replace("/var/lib/steadfast", &format!("data-{node}"))
            .replace("/backups/", "backup-");
        let (own, folder) = (&self.hosts[0], self.folder.path());
        let path = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap());
        let founders = || (1..=3).zip(&self.hosts[1..]);
        let mut shell = Command::new("sh");
        shell
            .args(["-c", &line])
            .current_dir(folder)
            .env_clear()
            .env("PATH", path)
            .envs([("HOME", folder), ("TMPDIR", folder)])
            .env("TEMPORAL_ADDRESS", &own.grpc)
            .env("BANK_URL", format!("http://{}", own.http))
            .env("STEADFAST_ADDRESS", &own.grpc)
            .env("STEADFAST_PORT", "0")
            .env("STEADFAST_HTTP_PORT", "0")
            .env("STEADFAST_GRPC_ADDRESS", &self.hosts[node].grpc)
            .env("STEADFAST_RAFT_ADDRESS", &self.hosts[node].raft)
            .env("STEADFAST_HTTP_ADDRESS", &self.hosts[node].http)
            .env(
                "STEADFAST_MEMBER_GRPC_ADDRESSES",
                members(founders(), |at| &at.grpc),
            )
            .env(
                "STEADFAST_MEMBER_HTTP_ADDRESSES",
                members(founders(), |at| &at.http),
            );
        shell
    }

    pub(crate) fn start(&self, line: &str) -> Process {
        // A program replaces the shell, so that it gets the signals. `ulimit` is part of the shell.
        let exec = if line.starts_with("ulimit") {
            ""
        } else {
            "exec env"
        };
        Process::start(line, &mut self.shell(&format!("{exec} {line}"))).unwrap()
    }

    /// Starts a program, and waits for a line that begins with `ready`.
    pub(crate) fn serve(&self, line: &str, ready: &str) -> Process {
        let mut process = self.start(line);
        process.wait_for_line(ready, LIMIT).unwrap();
        process
    }

    /// Starts `steadfast dev`, which chooses its own ports. Later commands connect to it.
    pub(crate) fn develop(&mut self, line: &str) -> Process {
        let dev = self.serve(line, "  data in");
        let banner = dev.lines_with("steadfast dev:").join(" ");
        let address = banner.split(' ').find(|word| word.starts_with(HOSTS[0]));
        self.hosts[0].grpc = address.unwrap().to_owned();
        dev
    }

    /// Returns the exit code and the output of a command.
    pub(crate) fn answer(&self, line: &str) -> (Option<i32>, String) {
        let mut process = self.start(line);
        let code = process.wait(LIMIT).unwrap().code();
        (code, process.lines_to_end().join("\n"))
    }

    /// Returns the output of a command that must succeed.
    pub(crate) fn run(&self, line: &str) -> String {
        let (code, output) = self.answer(line);
        assert_eq!(code, Some(0), "{line}: {output}");
        output
    }

    /// Repeats a command that fails while the cluster elects a leader, or a node catches up.
    pub(crate) fn run_until_done(&self, line: &str) -> String {
        let until = Instant::now() + LIMIT;
        loop {
            match self.answer(line) {
                (Some(0), output) => return output,
                (Some(1), _) if Instant::now() < until => std::thread::sleep(PAUSE),
                (_, output) => panic!("{line}: {output}"),
            }
        }
    }
}
