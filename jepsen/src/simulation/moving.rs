//! Begins a seed on another cluster, and moves its namespace while both clusters suffer faults.
//!
//! Clients and workers keep their journal and their tokens, so the usual checkers judge the move.

use super::cluster::WALL;
use super::{Cluster, Nemesis, NodeDirectory, Swarm, Trace};
use crate::evidence::Violation;
use crate::workload::NAMESPACE;
use bytes::Bytes;
use futures::future::LocalBoxFuture;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::cell::{Cell, RefCell};
use std::time::Duration;
use steadfast_engine::time::Span;
use steadfast_import::{self as import, Connection, Error, Grpc, Options, Report, Server};
use steadfast_proto::internal::admin::v1::ImportState;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

const THE_MOVE_ENDS: &str = "the_move_ends";
/// Limits the time from the first pass to the release.
const PATIENCE: Duration = Duration::from_secs(600);
/// The nemeses look this often whether the move has ended.
const SLICE: Duration = Duration::from_secs(4);
/// The interval at which the front learns of started nodes.
const FOLLOW_EVERY: Duration = Duration::from_millis(20);

/// The importer's way to the leader of a cluster. It loses some answers.
#[derive(Debug)]
struct Door {
    nodes: NodeDirectory,
    answer_lost: f64,
    chance: RefCell<ChaCha8Rng>,
}

impl Connection for Door {
    fn call(&self, path: String, request: Bytes) -> LocalBoxFuture<'_, Result<Bytes, Status>> {
        Box::pin(async move {
            let mut leaders = self.nodes.all();
            leaders.retain(|node| node.shard.is_leader());
            let node = leaders.choose(&mut *self.chance.borrow_mut()).cloned();
            let node = node.ok_or_else(|| Status::unavailable("no leader"))?;
            let is_lost = self.chance.borrow_mut().random_bool(self.answer_lost);
            let services =
                steadfast_server::api::encoded_services(node.shard.clone(), node.raft.clone());
            let call = async {
                sleep(Duration::from_millis(1)).await;
                node.wait_until_unpaused().await;
                Grpc::new(vec![services]).call(path, request).await
            };
            let answer = node
                .life
                .run_until_cancelled(call)
                .await
                .filter(|_| !is_lost);
            answer.unwrap_or_else(|| Err(Status::unavailable("the answer is lost")))
        })
    }
}

/// The address that clients and workers use.
#[derive(Debug)]
struct Front {
    nodes: NodeDirectory,
    following: Option<tokio::task::JoinHandle<()>>,
}

impl Front {
    fn open(&mut self, cluster: NodeDirectory) {
        let nodes = self.nodes.clone();
        self.following = Some(tokio::spawn(async move {
            loop {
                nodes.follow(&cluster);
                sleep(FOLLOW_EVERY).await;
            }
        }));
    }

    /// Also ends the calls that are under way.
    fn close(&mut self) {
        self.following.take().inspect(|task| task.abort());
        self.nodes.close_all();
    }
}

/// Does what the manual tells an operator. It is killed now and then, and begins its step again.
#[derive(Debug)]
struct Operator<'a> {
    source: Server,
    target: Server,
    chance: ChaCha8Rng,
    trace: &'a Trace,
    /// Why the last step did not succeed.
    obstacle: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    FirstPass,
    LastPass,
    Compare,
}

impl Operator<'_> {
    async fn pass(&mut self, step: Step) -> bool {
        let now = || {
            WALL.after(Span::millis(
                i64::try_from(self.trace.elapsed().as_millis()).unwrap_or(0),
            ))
        };
        let options = Options {
            rate: None,
            public_api: false,
            pause_schedules: step != Step::FirstPass,
            task_queues: &[],
            now: &now,
            progress: &|_| {},
        };
        let lives = match self.chance.random_bool(0.4) {
            true => Duration::from_millis(self.chance.random_range(0..2_000)),
            false => PATIENCE,
        };
        let result = match step {
            Step::Compare => {
                timeout(lives, import::compare(&self.source, &self.target, &options)).await
            }
            Step::FirstPass | Step::LastPass => {
                timeout(lives, import::copy(&self.source, &self.target, &options)).await
            }
        };
        self.trace.line(|| format!("{step:?}: {result:?}"));
        match result {
            Ok(Ok(Report {
                problem_count: 0, ..
            })) => return true,
            Ok(Ok(report)) => self.obstacle = format!("{step:?}: {:?}", report.problems),
            Ok(Err(error)) => self.obstacle = format!("{step:?}: {error}"),
            Err(_killed) => {}
        }
        false
    }

    async fn release(&self) -> Result<(), Error> {
        import::release(&self.target).await?;
        assert_eq!(
            import::describe(&self.target).await?.state(),
            ImportState::Released
        );
        Ok(())
    }

    async fn move_namespace(&mut self, front: &mut Front) {
        while !self.pass(Step::FirstPass).await {}
        if self.chance.random_bool(0.2) {
            while import::abort(&self.target).await.is_err() {}
        }
        front.close();
        while !(self.pass(Step::LastPass).await && self.pass(Step::Compare).await) {}
        while self.release().await.is_err() {}
    }
}

async fn break_until(nemesis: &mut Nemesis, is_over: &Cell<bool>) -> Result<(), Violation> {
    while !is_over.get() {
        nemesis.run(Instant::now() + SLICE).await?;
    }
    Ok(())
}

/// Serves `front` from a new cluster until `moves_at`, and then from the cluster of `target`.
pub(super) async fn run(
    seed: u64,
    swarm: &Swarm,
    (front, target): (&NodeDirectory, &mut Nemesis),
    moves_at: Instant,
    trace: &Trace,
) -> Result<(), Violation> {
    let mut chance = ChaCha8Rng::seed_from_u64(!seed);
    // Both clusters get the same settings.
    let started = Cluster::start_sized(seed + 6_000_000_000, swarm.nodes, swarm.sizes, trace).await;
    let cluster = started.map_err(|error| Violation::new("nodes_start", error.to_string()))?;
    cluster.network().set_conditions(swarm.conditions);
    let (old, new) = (cluster.nodes().clone(), target.cluster().nodes().clone());
    let mut source = Nemesis::new(
        cluster,
        swarm.clone(),
        ChaCha8Rng::seed_from_u64(chance.random()),
        trace,
    );
    let mut server = |nodes: &NodeDirectory, address| {
        let chance = RefCell::new(ChaCha8Rng::seed_from_u64(chance.random()));
        let door = Door {
            nodes: nodes.clone(),
            answer_lost: swarm.habits.answer_lost,
            chance,
        };
        Server::new(Box::new(door), address, NAMESPACE)
    };
    let mut operator = Operator {
        source: server(&old, "source"),
        target: server(&new, "target"),
        chance,
        trace,
        obstacle: String::new(),
    };
    let mut front = Front {
        nodes: front.clone(),
        following: None,
    };
    front.open(old);
    let is_over = Cell::new(false);
    let moved = async {
        tokio::time::sleep_until(moves_at).await;
        let moved = timeout(PATIENCE, operator.move_namespace(&mut front)).await;
        is_over.set(true);
        moved.map_err(|_| Violation::new(THE_MOVE_ENDS, operator.obstacle.clone()))?;
        front.open(new);
        Ok(())
    };
    tokio::try_join!(
        moved,
        break_until(&mut source, &is_over),
        break_until(target, &is_over)
    )?;
    source.end().await;
    Ok(())
}
