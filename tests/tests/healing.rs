//! Real nodes heal damaged files without an operator.

use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use steadfast_tests::Error;
use steadfast_tests::client::Client;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::steadfast;

const HEALED: &str = "this node has healed its files";

fn files(dir: &Path, part: &str) -> Vec<PathBuf> {
    let all = std::fs::read_dir(dir).unwrap().map(|it| it.unwrap().path());
    all.filter(|path| path.file_name().unwrap().to_string_lossy().contains(part))
        .collect()
}

fn flip(path: &Path) {
    let file = std::fs::File::options().read(true).write(true).open(path);
    let (file, mut byte) = (file.unwrap(), [0]);
    // The delta of a mark without changes is shorter.
    let at = 45.min(file.metadata().unwrap().len() / 2);
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ 4], at).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_running_leader_and_a_stopped_follower_heal_by_themselves() -> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    let leader = cluster.leader().await?;
    let addresses: Vec<String> = cluster.nodes().map(|(_, it)| it.grpc.clone()).collect();
    let client = Client::new(&addresses.iter().map(String::as_str).collect::<Vec<_>>());
    let run_id = client.start("any", "kept", "nobody", &[]).await?;
    let history = client.history("kept", &run_id).await?;

    // A backup reads all files of its node.
    let (address, pids) = (cluster.addresses(leader).grpc.clone(), cluster.pids());
    let backup = async |name: &str| {
        let out = cluster.folder().join(name).display().to_string();
        steadfast(&["backup", "--address", &address, "--out", &out]).await
    };
    backup("before").await?.succeeded()?;
    for file in files(&cluster.data_dir(leader).join("state"), "delta-") {
        flip(&file);
    }
    backup("damaged").await?;
    cluster.wait_for_log(leader, HEALED).await?;
    cluster.wait_ready(leader).await?;
    assert_eq!(cluster.pids(), pids);
    backup("after").await?.succeeded()?;

    let follower = leader % 3 + 1;
    cluster.kill(follower)?;
    flip(&cluster.data_dir(follower).join("IDENTITY"));
    flip(&files(&cluster.data_dir(follower).join("log"), ".log")[0]);
    cluster.restart(follower)?;
    cluster.wait_for_log(follower, HEALED).await?;
    cluster.wait_ready(follower).await?;

    // The two healed nodes are the majority now.
    cluster.kill(follower % 3 + 1)?;
    client.start("any", "later", "nobody", &[]).await?;
    assert_eq!(client.history("kept", &run_id).await?, history);
    Ok(())
}
