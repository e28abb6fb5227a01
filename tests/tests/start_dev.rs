//! `steadfast server start-dev` and time skipping, as the test environments of the official SDKs and
//! people use them.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::test_service::GetCurrentTimeRequest;
use steadfast_proto::test_service::test_service_client::TestServiceClient;
use steadfast_test_nodes::{Signal, free_ports, steadfast};
use steadfast_tests::program::Program;
use steadfast_tests::{Error, sdk};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tonic::transport::Channel;
use tonic::{Code, Status};
use wire::workflow_service_client::WorkflowServiceClient;

const LIMIT: Duration = Duration::from_secs(180);

/// Runs a program of an SDK, which must succeed and leave no file.
async fn passes(mut command: Command) -> Result<(), Error> {
    let folder = tempfile::tempdir()?;
    command.env("STEADFAST_BIN", steadfast()?.canonicalize()?);
    let mut program = Program::start("the SDK", command.current_dir(&folder))?;
    let status = program.wait(LIMIT).await?;
    assert!(status.success(), "{}", program.lines().join("\n"));
    assert_eq!(folder.path().read_dir()?.count(), 0);
    Ok(())
}

#[tokio::test]
async fn python_starts_the_server_and_skips_time() -> Result<(), Error> {
    passes(sdk::python("environments.py")?).await
}

#[tokio::test]
async fn typescript_starts_the_server_and_skips_time() -> Result<(), Error> {
    passes(sdk::typescript("environments/out/main.js")?).await
}

#[tokio::test]
async fn go_starts_and_stops_the_server() -> Result<(), Error> {
    let mut command = sdk::go("everything")?;
    command.arg("dev-server");
    passes(command).await
}

#[tokio::test]
async fn java_starts_and_stops_the_server() -> Result<(), Error> {
    match sdk::java("DevServer")? {
        Some(command) => passes(command).await,
        None => Ok(()),
    }
}

/// Starts the program in a folder that is also its place for temporary files, and with the variables of a
/// real server.
fn run(folder: &Path, line: &str) -> Result<Program, Error> {
    let mut command = Command::new(steadfast()?.canonicalize()?);
    command
        .args(line.split_whitespace())
        .current_dir(folder)
        .envs([("TMPDIR", folder), ("HOME", folder)])
        .env("STEADFAST_CONFIG", "missing.toml")
        .env("STEADFAST_LOG_FORMAT", "wrong")
        .env("STEADFAST_DATA_DIR", "real-data")
        .env("STEADFAST_PORT", "1")
        .env("STEADFAST_ACCESS_CONTROL", "true");
    Program::start("steadfast", &mut command)
}

struct Server {
    program: Program,
    address: String,
    channel: Channel,
}

impl Server {
    /// Connects as soon as the port is open, which is before the server is set up.
    async fn start(folder: &Path, flags: &str) -> Result<Self, Error> {
        let port = free_ports(1)?[0];
        let line = format!("server start-dev --headless -p {port} {flags}");
        let mut program = run(folder, &line)?;
        let address = format!("127.0.0.1:{port}");
        let endpoint = Channel::from_shared(format!("http://{address}")).unwrap();
        let began = Instant::now();
        while began.elapsed() < LIMIT {
            if let Ok(channel) = endpoint.connect().await {
                return Ok(Self {
                    program,
                    address,
                    channel,
                });
            }
            assert_eq!(program.ended()?, None, "{:?}", program.lines());
            tokio::task::yield_now().await;
        }
        Err(program.late("it did not open its port").into())
    }

    async fn start_workflow(&self, namespace: &str, id: &str) -> Result<(), Status> {
        let mut request = wire::StartWorkflowExecutionRequest {
            namespace: namespace.into(),
            workflow_id: id.into(),
            ..Default::default()
        };
        request.workflow_type.get_or_insert_default().name = "w".into();
        request.task_queue.get_or_insert_default().name = "q".into();
        let mut client = WorkflowServiceClient::new(self.channel.clone());
        client.start_workflow_execution(request).await.map(drop)
    }

    async fn end(mut self, signal: Signal) -> Result<Option<i32>, Error> {
        self.program.signal(signal)?;
        Ok(self.program.wait(LIMIT).await?.code())
    }
}

#[tokio::test]
async fn servers_run_side_by_side_and_leave_nothing() -> Result<(), Error> {
    let (folder, mut servers) = (tempfile::tempdir()?, Vec::new());
    for end in [
        (Signal::KILL, None),
        (Signal::INT, Some(0)),
        (Signal::TERM, Some(0)),
    ] {
        let server = Server::start(folder.path(), "").await?;
        server.start_workflow("default", "same").await?;
        servers.push((server, end));
    }
    for (server, (signal, code)) in servers {
        for thread in Path::new(&format!("/proc/{}/task", server.program.pid())).read_dir()? {
            let children = std::fs::read_to_string(thread?.path().join("children"));
            assert_eq!(children.unwrap_or_default(), "");
        }
        assert_eq!(server.end(signal).await?, code);
    }
    assert_eq!(folder.path().read_dir()?.count(), 0);
    Ok(())
}

#[tokio::test]
async fn kept_data_survives_and_each_start_applies_its_flags() -> Result<(), Error> {
    let (folder, long_id) = (tempfile::tempdir()?, "x".repeat(101));
    let flags = "-f data.db --dynamic-config-value limit.maxIDLength=100";
    let server = Server::start(folder.path(), flags).await?;
    let refused = server.start_workflow("default", &long_id).await;
    assert_eq!(refused.unwrap_err().code(), Code::InvalidArgument);
    server.start_workflow("default", "kept").await?;
    server.end(Signal::KILL).await?;

    for (signal, id) in [(Signal::INT, long_id.as_str()), (Signal::KILL, "other")] {
        let server = Server::start(folder.path(), "-f data.db -n later").await?;
        server.start_workflow("later", id).await?;
        let again = server.start_workflow("default", "kept").await;
        assert_eq!(again.unwrap_err().code(), Code::AlreadyExists);
        // The ports differ from those of the last start.
        let status = ["cluster", "status", "--address", &server.address];
        let status = Command::new(steadfast()?).args(status).output()?.stdout;
        let status = String::from_utf8_lossy(&status);
        assert!(status.contains(" healthy"), "{status}");
        server.end(signal).await?;
    }
    Ok(())
}

#[tokio::test]
async fn each_http_port_serves_but_time_is_not_skipped() -> Result<(), Error> {
    let (folder, ports) = (tempfile::tempdir()?, free_ports(3)?);
    let flags = format!(
        "--headless=false --ui-port {} --http-port {} --metrics-port {} --sqlite-pragma a=b",
        ports[0], ports[1], ports[2]
    );
    let server = Server::start(folder.path(), &flags).await?;
    let mut client = TestServiceClient::new(server.channel.clone());
    let refused = client.get_current_time(GetCurrentTimeRequest {}).await;
    let refused = refused.unwrap_err();
    assert_eq!(refused.code(), Code::Unimplemented);
    assert!(refused.message().contains("`steadfast PORT`"), "{refused}");
    for (port, path) in ports.iter().zip(["/", "/api/v1/namespaces", "/metrics"]) {
        let mut stream = TcpStream::connect(("127.0.0.1", *port)).await?;
        let request =
            format!("GET {path} HTTP/1.1\r\nhost: localhost:{port}\r\nconnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        assert!(answer.starts_with("HTTP/1.1 200"), "{path}: {answer}");
    }
    let mut program = server.program;
    program.kill()?;
    let lines = program.lines_to_end().join("\n");
    assert!(lines.contains("--sqlite-pragma has no effect"), "{lines}");
    Ok(())
}

#[tokio::test]
async fn a_wrong_start_ends_with_a_message() -> Result<(), Error> {
    let folder = tempfile::tempdir()?;
    let (sqlite, bytes) = (folder.path().join("temporal.db"), "SQLite format 3\0data");
    std::fs::write(&sqlite, bytes)?;
    let taken = std::net::TcpListener::bind("127.0.0.1:0")?;
    let port = taken.local_addr()?.port();
    let start = |flags: &str| format!("server start-dev -p 0 {flags}");
    for (line, code, text) in [
        (start("-f temporal.db"), 2, "SQLite"),
        (start("--search-attribute WorkflowId=Int"), 2, "reserved"),
        (start("--dynamic-config-value a={"), 2, "not JSON"),
        (
            start(&format!("-n {}", "n".repeat(1_001))),
            2,
            "--namespace",
        ),
        (start(&format!("--http-port {port}")), 1, "cannot listen"),
        (port.to_string(), 1, "cannot listen"),
        ("0 -f data".to_owned(), 2, "in memory"),
    ] {
        let mut program = run(folder.path(), &line)?;
        let status = program.wait(LIMIT).await?;
        let lines = program.lines_to_end().join("\n");
        assert_eq!(status.code(), Some(code), "{line}: {lines}");
        assert!(lines.contains(text), "{line}: {lines}");
    }
    assert_eq!(std::fs::read_to_string(sqlite)?, bytes);
    Ok(())
}
