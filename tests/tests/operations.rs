//! What operators do with a running cluster: configure it by a file, limit rates, restart and move
//! nodes, keep a series of backups, and look at members and task queues.

mod callbacks;
mod config_file;
mod deployments;
mod overview;
mod task_queues;

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::Duration;
use steadfast_net::http_get::get;
use steadfast_proto::internal::admin::v1::StatusRequest;
use steadfast_test_nodes::{Addresses, server};
use steadfast_tests::client::Client;
use steadfast_tests::cluster::{Cluster, binary};
use steadfast_tests::command::{steadfast, steadfast_until_done};
use steadfast_tests::program::Program;
use steadfast_tests::{Error, wait_for};

const LIMIT: Duration = Duration::from_secs(40);

async fn applied(cluster: &Cluster, id: u64) -> Result<u64, Error> {
    let status = cluster.admin(id).await?.status(StatusRequest {}).await?;
    let mut nodes = status.into_inner().nodes.into_iter();
    let own = nodes.find(|node| node.member.as_ref().is_some_and(|member| member.id == id));
    Ok(own.unwrap().applied)
}

#[tokio::test]
async fn a_restarted_node_is_ready_only_when_it_has_caught_up() -> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    let leader = cluster.leader().await?;
    let (follower, address) = (leader % 3 + 1, cluster.addresses(leader).grpc.clone());
    cluster.kill(follower)?;
    let load = [
        "bench",
        "--terminated=1500",
        "--payload-bytes=20000",
        "--address",
        &address,
    ];
    steadfast(&load).await?.succeeded()?;
    let goal = applied(&cluster, leader).await?;
    cluster.restart(follower)?;
    cluster.wait_ready(follower).await?;
    let (_, page) = get(&cluster.addresses(follower).http, "/metrics", LIMIT).await?;
    let page = String::from_utf8_lossy(&page);
    let own = page
        .lines()
        .find_map(|line| line.strip_prefix("steadfast_applied_index "));
    assert!(
        own.unwrap().parse::<u64>().unwrap() >= goal,
        "{own:?} of {goal}"
    );
    Ok(())
}

#[tokio::test]
async fn the_bench_names_a_namespace_that_does_not_exist() -> Result<(), Error> {
    let cluster = Cluster::start(1).await?;
    let address = &cluster.addresses(cluster.leader().await?).grpc;
    let ended = steadfast(&["bench", "--namespace=nope", "--address", address]).await?;
    let error = ended.refused()?;
    assert!(error.contains("correct --namespace"), "{error}");
    Ok(())
}

#[tokio::test]
async fn a_member_moves_to_new_addresses_with_its_data() -> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    let leader = cluster.leader().await?;
    let (moved, third) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let at_leader = format!("--address={}", cluster.addresses(leader).grpc);
    cluster.stop(moved).await?;
    let new = Addresses::on_loopback(1)?.remove(0);
    let member = format!("--member={moved}");
    let update = [
        "cluster",
        "update-member",
        &member,
        "--member-raft-address",
        &new.raft,
        &at_leader,
    ];
    let start = |data_dir: PathBuf, more: &[&str]| {
        let mut command = std::process::Command::new(binary()?);
        server(&mut command, "test", moved, &new, &data_dir).args(more);
        Program::start("the moved node", &mut command)
    };
    let refused_with = async |text: &str| {
        let is_refused = async || match steadfast(&update).await?.refused()? {
            why if why.contains(text) => Ok(()),
            why => Err(Error::TimedOut(why)),
        };
        wait_for(LIMIT, is_refused).await
    };
    refused_with("unreachable").await?;
    // A node with this id but without its data must not take the member's place.
    let silent = Addresses::on_loopback(1)?.remove(0).raft;
    let impostor = start(cluster.folder().join("empty"), &["--join", &silent])?;
    refused_with("another data directory").await?;
    drop(impostor);
    let copy = cluster.folder().join("copy");
    let mut command = std::process::Command::new("cp");
    let copied = command.arg("-r").args([&cluster.data_dir(moved), &copy]);
    assert!(copied.status()?.success());
    cluster.restart(moved)?;
    cluster.wait_ready(moved).await?;
    let copy = start(copy, &[])?;
    refused_with("a copy would vote twice").await?;
    drop(copy);
    cluster.stop(moved).await?;
    let _node = start(cluster.data_dir(moved), &[])?;
    steadfast_until_done(&update, LIMIT).await?;
    // Now the moved node is part of each majority.
    cluster.kill(third)?;
    Client::new(&[&new.grpc])
        .start("Order", "after", "orders", &[])
        .await?;
    let members = steadfast(&["cluster", "members", &at_leader]).await?.out;
    assert!(
        [&new.raft, &new.grpc, &new.http]
            .iter()
            .all(|it| members.contains(*it)),
        "{members}"
    );
    Ok(())
}

#[tokio::test]
async fn a_series_shares_files_keeps_the_newest_backups_and_finds_damage() -> Result<(), Error> {
    let cluster = Cluster::start(1).await?;
    let (address, series) = (&cluster.addresses(1).grpc, cluster.folder().join("series"));
    let into = format!("--into={}", series.display());
    let backup = ["backup", "--keep-last=2", &into, "--address", address];
    let backups = || {
        let all = std::fs::read_dir(&series)
            .unwrap()
            .map(|entry| entry.unwrap().path());
        let mut all: Vec<_> = all.filter(|path| path.join("MANIFEST").exists()).collect();
        all.sort();
        all
    };
    let (client, mut run_id) = (Client::new(&[address]), String::new());
    for number in 0..3 {
        run_id = client
            .start("Order", &format!("order-{number}"), "orders", &[])
            .await?;
        steadfast(&backup).await?.succeeded()?;
        std::fs::create_dir_all(series.join("2020-01-01T00-00-00Z"))?;
    }
    let [older, newest] = &backups()[..] else {
        panic!("{:?}", backups())
    };
    assert!(
        series.join("2020-01-01T00-00-00Z").exists(),
        "it is no backup of this cluster"
    );
    assert_eq!(newest.metadata()?.mode() & 0o077, 0);
    let mut files = std::fs::read_dir(older)?.map(|entry| entry.unwrap().path());
    let shared = files
        .find(|file| file.metadata().unwrap().nlink() == 2)
        .unwrap();
    let verify = async |dir: &PathBuf| steadfast(&["verify-backup", dir.to_str().unwrap()]).await;
    verify(older).await?.succeeded()?;
    let mut bytes = std::fs::read(&shared)?;
    bytes[0] ^= 1;
    std::fs::write(&shared, bytes)?;
    assert!(
        verify(newest)
            .await?
            .refused()?
            .contains("cannot be restored")
    );
    // The next backup fetches the damaged file again.
    steadfast(&backup).await?.succeeded()?;
    let (mut restored, last) = (Cluster::new(1, &[])?, backups().pop().unwrap());
    let out = restored.folder().join("restored");
    restored.restore(&last, &out).await?;
    restored.move_data_dir(1, out.join("node-1"));
    restored.restart(1)?;
    let client = Client::new(&[&restored.addresses(1).grpc]);
    assert_eq!(client.history("order-2", &run_id).await?.len(), 2);
    Ok(())
}

#[tokio::test]
async fn bash_completes_commands() -> Result<(), Error> {
    let script = steadfast(&["completions", "bash"]).await?.succeeded()?.out;
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, script)?;
    let typed = r#"source "$0"; COMP_WORDS=(steadfast cluster upd); COMP_CWORD=2
                   _steadfast steadfast upd cluster; echo "${COMPREPLY[@]}""#;
    let output = std::process::Command::new("bash")
        .args(["-c", typed])
        .arg(file.path())
        .output()?;
    assert_eq!(String::from_utf8_lossy(&output.stdout), "update-member\n");
    Ok(())
}
