//! Takes one cluster from its first start to its restore, with the commands of the manual.

use crate::manual::plan::{Scene, commands};
use crate::manual::terminal::{LIMIT, Terminal};
use std::net::TcpListener;
use steadfast_net::http_get::get;
use steadfast_test_nodes::Process;
use steadfast_tests::client::Client;
use steadfast_tests::skipped::report_skipped;
use steadfast_tests::{Error, wait_for};

#[tokio::test]
async fn an_operator_founds_uses_changes_and_restores_a_cluster() -> Result<(), Error> {
    let terminal = Terminal::open();
    let nodes = start(&terminal, &commands(Scene::Found));
    // Commands without an address reach the cluster through this proxy.
    let serve = |command: &String| terminal.serve(command, "steadfast proxy");
    let _proxies: Vec<_> = commands(Scene::Proxy).iter().map(serve).collect();
    let client = || Client::new(&[&terminal.hosts[1].grpc]);
    let run_id = client().start("Order", "kept", "orders", &[]).await?;
    client().start("Order", "order-17", "orders", &[]).await?;

    get_pages(&terminal.hosts[1].http).await?;
    for command in commands(Scene::HttpApi) {
        terminal.run(&command);
    }
    operate(&terminal);
    change_members(&terminal);
    drop(nodes);
    for command in commands(Scene::Stopped) {
        terminal.run(&command);
    }
    for command in commands(Scene::Restore) {
        let output = terminal.run(&command);
        let printed = output
            .lines()
            .filter(|line| line.starts_with("  steadfast"));
        let nodes = start(&terminal, &printed.map(str::to_owned).collect::<Vec<_>>());
        let history = client().history("kept", &run_id).await?;
        assert_eq!(history.len(), 2, "{command}");
        drop(nodes);
        terminal.run("rm -r restored");
    }
    Ok(())
}

#[test]
fn an_operator_founds_a_secure_cluster_and_manages_its_keys() {
    let terminal = Terminal::open();
    for command in commands(Scene::Certificates) {
        // All hosts are on loopback here.
        let hosts = ["--host a", "--host b", "--host c"];
        let on_loopback = |line: String, host| line.replace(host, &format!("{host}+127.0.0.1"));
        terminal.run(&hosts.into_iter().fold(command, on_loopback));
    }
    let servers = commands(Scene::Secure);
    let _nodes: Vec<_> = servers.iter().map(|line| terminal.start(line)).collect();
    let settings = "STEADFAST_ADDRESS=a:7233 TEMPORAL_TLS_SERVER_CA_CERT_PATH=certs/ca.pem";
    let admin = format!("{settings} TEMPORAL_API_KEY=$(cat certs/admin-key) steadfast");
    terminal.run_until_done(&format!("{admin} cluster health --strict"));
    let create = format!("{admin} key create --owner me --role default:read --output json");
    let key: serde_json::Value = serde_json::from_str(&terminal.run_until_done(&create)).unwrap();
    for command in commands(Scene::Keys) {
        let command = command.replace(" ID", &format!(" {}", key["id"]));
        let (code, output) = terminal.answer(&format!("{settings} {command}"));
        assert!(code == Some(1) && output.contains("no API key"), "{output}");
        terminal.run(&command.replacen("steadfast", &admin, 1));
    }
}

/// Starts nodes, and waits until the whole cluster is healthy.
fn start(terminal: &Terminal, commands: &[String]) -> Vec<Process> {
    let mut nodes: Vec<_> = commands.iter().map(|line| terminal.start(line)).collect();
    terminal.run_until_done("steadfast cluster health --strict --address a:7233");
    for node in &mut nodes {
        assert_eq!(node.ended().unwrap(), None, "{:?}", node.lines());
    }
    nodes
}

async fn get_pages(address: &str) -> Result<(), Error> {
    for command in commands(Scene::Http) {
        let path = command.trim_start_matches("GET ");
        wait_for(LIMIT, async || match get(address, path, LIMIT).await? {
            (200, _) => Ok(()),
            (status, _) => Err(Error::TimedOut(format!("{command}: {status}"))),
        })
        .await?;
    }
    Ok(())
}

fn operate(terminal: &Terminal) {
    for command in commands(Scene::Operate) {
        terminal.run_until_done(&command);
    }
    // Only a bug quarantines an execution, so the cluster can only say that it has no such one.
    for command in commands(Scene::Release) {
        let (_, output) = terminal.answer(&command);
        assert!(output.contains("no quarantined execution"), "{output}");
    }
    if !terminal.has_temporal() {
        return report_skipped(
            "Temporal's command line: it comes with micromamba, which is missing",
        );
    }
    let mut typed = commands(Scene::Temporal);
    typed.sort_by_key(|command| command.contains(" delete "));
    for command in typed {
        terminal.run(&command);
    }
}

fn change_members(terminal: &Terminal) {
    let joined = start(terminal, &commands(Scene::Join));
    for command in commands(Scene::Change) {
        terminal.run_until_done(&command);
    }
    for mut removed in joined {
        removed.wait(LIMIT).unwrap();
    }
    // The manual adds a node whose `--join` reaches no member.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = silent.local_addr().unwrap();
    let _node = terminal.start(&format!("steadfast server --node-id 5 --join {silent}"));
    for command in commands(Scene::Add) {
        terminal.run_until_done(&command);
    }
    terminal.run_until_done("steadfast cluster health --strict --address e:7233");
    // Node 1 is the survivor later. As the leader, it surely has the removal in its log.
    terminal.run_until_done("steadfast cluster transfer-leader --to 1");
    terminal.run_until_done("steadfast cluster remove --member 5");
}
