//! An operator changes a cluster of three nodes while the official Python SDK runs workflows through
//! `steadfast proxy`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use steadfast_test_nodes::proxy;
use steadfast_tests::cluster::{Cluster, Signal, binary};
use steadfast_tests::front_door::FrontDoor;
use steadfast_tests::program::Program;
use steadfast_tests::sdk_settings::{API_KEY, SERVER_CA, Settings, create_certificates};
use steadfast_tests::{Error, sdk, wait_for};

const LIMIT: Duration = Duration::from_secs(60);
const NODES: [u64; 3] = [1, 2, 3];
/// The folder that `steadfast certs` writes for the nodes, which share one host.
const HOST: &str = "127.0.0.1";

/// A worker, and clients that start one workflow after the other.
struct Load(Program);

impl Load {
    /// Starts the load, and waits until it works.
    async fn start(settings: &Settings) -> Result<Self, Error> {
        let mut program = settings.start(sdk::python("steady_load.py")?)?;
        program.wait_for_line("COMPLETED", LIMIT).await?;
        Ok(Self(program))
    }

    /// Waits until twenty more workflows have completed.
    async fn wait_for_progress(&self) -> Result<(), Error> {
        let completed = || self.0.lines_with("COMPLETED").len();
        let goal = completed() + 20;
        wait_for(LIMIT, async || match completed() >= goal {
            true => Ok(()),
            false => Err(self.0.late("the load stands still").into()),
        })
        .await
    }

    /// Ends the load. Checks that all workflows have completed, and that the SDK gave up no call.
    /// Returns the attempts that failed.
    async fn end(mut self) -> Result<Vec<String>, Error> {
        self.wait_for_progress().await?;
        self.0.signal(Signal::TERM)?;
        self.0.wait_for_line("DONE", LIMIT).await?;
        let wrong = self.0.lines_with("WRONG");
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
        Ok(self.0.lines_with("RETRIED"))
    }
}

/// Starts a proxy that probes by HTTPS. Returns it with its address.
async fn start_proxy(cluster: &Cluster, ca: &Path) -> Result<(Program, String), Error> {
    let mut command = Command::new(binary()?);
    let address = proxy(&mut command, cluster.nodes().map(|(_, node)| node))?;
    let mut program = Program::start("proxy", command.arg("--tls-ca-path").arg(ca))?;
    program.wait_for_line("steadfast proxy:", LIMIT).await?;
    Ok((program, address))
}

/// Sets the options of all nodes for their next start.
fn set_tls(cluster: &mut Cluster, tls_dir: &Path, more: &[&str]) {
    let tls_dir = tls_dir.to_string_lossy();
    let options = [&["--tls-dir", &*tls_dir][..], more].concat();
    for id in NODES {
        cluster.set_options(id, &options);
    }
}

/// Stops a node with SIGTERM, and starts it again.
async fn stop_and_start(cluster: &mut Cluster, id: u64) -> Result<(), Error> {
    let status = cluster.stop(id).await?;
    assert!(status.success(), "{status}: {}", cluster.output(id));
    cluster.restart(id)
}

/// Repeats a Python program until its output contains a text.
async fn wait_for_output(
    settings: &Settings,
    script: &str,
    args: &[&str],
    text: &str,
) -> Result<(), Error> {
    wait_for(LIMIT, async || {
        let mut command = sdk::python(script)?;
        command.args(args);
        let output = settings.run(command).await?.text;
        match output.contains(text) {
            true => Ok(()),
            false => Err(Error::TimedOut(format!("no {text:?} in {output}"))),
        }
    })
    .await
}

/// Waits until a workflow completes on a new connection.
async fn wait_until_served(settings: &Settings) -> Result<(), Error> {
    wait_for_output(settings, "connect.py", &[], "RESULT Hello, Ada!").await
}

/// Waits until a node is ready, and shows a certificate of the CA in `certs` on its HTTP port.
async fn wait_ready_by_https(cluster: &Cluster, id: u64, certs: &Path) -> Result<(), Error> {
    let (address, ca) = (&cluster.addresses(id).http, certs.join("ca.pem"));
    let ca = ca.to_string_lossy();
    let args = [address.as_str(), &*ca];
    let unused = Settings::plaintext(address);
    wait_for_output(&unused, "ready_by_https.py", &args, "STATUS 200").await
}

/// Two generations of certificates, and the folder that the nodes read.
struct Rotation {
    old: PathBuf,
    new: PathBuf,
    live: PathBuf,
}

impl Rotation {
    async fn prepare(folder: &Path) -> Result<Self, Error> {
        let [old, new, live] = ["old", "new", "live"].map(|name| folder.join(name));
        create_certificates(&old).await?;
        create_certificates(&new).await?;
        fs::create_dir(&live)?;
        let rotation = Self { old, new, live };
        rotation.trust(&[&rotation.old])?;
        rotation.issue_by(&rotation.old)?;
        Ok(rotation)
    }

    fn trust(&self, generations: &[&Path]) -> Result<(), Error> {
        self.replace("ca.pem", generations)?;
        self.replace("peer-ca.pem", generations)
    }

    fn issue_by(&self, generation: &Path) -> Result<(), Error> {
        ["server.pem", "server.key", "peer.pem", "peer.key"]
            .into_iter()
            .try_for_each(|name| self.replace(name, &[generation]))
    }

    /// Replaces a live file at once by the joined files of these generations.
    fn replace(&self, name: &str, generations: &[&Path]) -> Result<(), Error> {
        let mut bytes = Vec::new();
        for generation in generations {
            bytes.extend(fs::read(generation.join(HOST).join(name))?);
        }
        let next = self.live.join("next");
        fs::write(&next, bytes)?;
        Ok(fs::rename(next, self.live.join(name))?)
    }
}

fn reload(cluster: &mut Cluster) -> Result<(), Error> {
    NODES
        .into_iter()
        .try_for_each(|id| cluster.signal(id, Signal::HUP))
}

#[tokio::test]
async fn certificates_and_cas_are_replaced_and_no_call_fails() -> Result<(), Error> {
    let mut cluster = Cluster::new(3, &[])?;
    let files = Rotation::prepare(cluster.folder()).await?;
    let (old, new, live_ca) = (&files.old, &files.new, files.live.join("ca.pem"));
    set_tls(
        &mut cluster,
        &files.live,
        &["--tls-client-auth", "required"],
    );
    NODES.into_iter().try_for_each(|id| cluster.restart(id))?;
    for id in NODES {
        wait_ready_by_https(&cluster, id, old).await?;
    }
    let (_proxy, door) = start_proxy(&cluster, &live_ca).await?;
    let direct = NODES.map(|id| cluster.addresses(id).grpc.clone());
    let old_load = Load::start(&Settings::tls(&door, old)).await?;

    // Step 1: the nodes and the proxy trust both CAs.
    files.trust(&[old, new])?;
    reload(&mut cluster)?;
    for address in &direct {
        wait_until_served(&Settings::tls(address, old).with_client_certificate(new)).await?;
    }
    old_load.wait_for_progress().await?;

    // Step 2: the new CAs issue all certificates. Clients restart with theirs.
    files.issue_by(new)?;
    reload(&mut cluster)?;
    for id in NODES {
        wait_ready_by_https(&cluster, id, new).await?;
    }
    let new_load = Load::start(&Settings::tls(&door, new)).await?;
    assert_eq!(old_load.end().await?, [""; 0]);

    // Step 3: nobody trusts the old CAs.
    files.trust(&[new])?;
    reload(&mut cluster)?;
    for address in &direct {
        let stale = Settings::tls(address, old).with(SERVER_CA, &live_ca);
        let refusal = "the client certificate is not accepted";
        wait_for_output(&stale, "connect.py", &[], refusal).await?;
        wait_until_served(&Settings::tls(address, new)).await?;
    }
    assert_eq!(new_load.end().await?, [""; 0]);

    // A restart ends the node's old connections to its peers and to the proxy.
    let load = Load::start(&Settings::tls(&door, new)).await?;
    for id in NODES {
        stop_and_start(&mut cluster, id).await?;
        wait_ready_by_https(&cluster, id, new).await?;
    }
    load.end().await.map(drop)
}

#[tokio::test]
async fn thirty_rolling_restarts_wait_only_for_readiness_and_no_call_is_given_up()
-> Result<(), Error> {
    let mut cluster = Cluster::new(3, &[])?;
    let certs = cluster.folder().join("certs");
    create_certificates(&certs).await?;
    let admin_key = certs.join("admin-key").display().to_string();
    let options = [
        "--access-control",
        "--admin-key-file",
        &admin_key,
        // `wait_ready` asks in plaintext.
        "--allow-plaintext",
        "clients",
    ];
    set_tls(&mut cluster, &certs.join(HOST), &options);
    NODES.into_iter().try_for_each(|id| cluster.restart(id))?;
    for id in NODES {
        cluster.wait_ready(id).await?;
    }
    let (_proxy, door) = start_proxy(&cluster, &certs.join("ca.pem")).await?;
    let settings = Settings::tls(&door, &certs);
    let key = settings.create_key(&certs).await?;
    let load = Load::start(&settings.with(API_KEY, key)).await?;
    // A leader hands over to the next id. So this order stops leaders and followers in turn.
    for id in NODES.into_iter().rev().cycle().take(30) {
        stop_and_start(&mut cluster, id).await?;
        cluster.wait_ready(id).await?;
    }
    load.end().await.map(drop)
}

#[tokio::test]
async fn a_plaintext_cluster_moves_to_tls_node_by_node_and_no_call_is_given_up() -> Result<(), Error>
{
    let mut cluster = Cluster::start(3).await?;
    let certs = cluster.folder().join("certs");
    create_certificates(&certs).await?;
    let door = FrontDoor::open(&cluster).await?;
    let load = Load::start(&Settings::plaintext(&door.address)).await?;
    for allowed in ["all", "clients"] {
        let options = ["--allow-plaintext", allowed];
        set_tls(&mut cluster, &certs.join(HOST), &options);
        for id in NODES {
            stop_and_start(&mut cluster, id).await?;
            cluster.wait_ready(id).await?;
            load.wait_for_progress().await?;
        }
    }
    for (_, node) in cluster.nodes() {
        wait_until_served(&Settings::tls(&node.grpc, &certs)).await?;
    }
    load.end().await.map(drop)
}
