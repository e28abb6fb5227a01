//! Tests what would harm the shop's customers: money that is collected twice, or after a cancellation.

use crate::{HOUR, done, replays};
use steadfast_examples::other_team::contract::ENDPOINT;
use steadfast_examples::other_team::service::{Bank, CLEARING, serve};
use steadfast_examples::other_team::workflows::Checkout;
use steadfast_sdk::client::WorkflowError;
use steadfast_sdk::client::endpoint::EndpointTarget;
use steadfast_sdk::{StartOptions, WorkflowHandle};
use steadfast_testing::{RunningWorker, TestCluster};

struct Teams {
    cluster: TestCluster,
    bank: Bank,
    _shop: RunningWorker,
    _folder: tempfile::TempDir,
}

impl Teams {
    /// Starts a cluster with the endpoint and the shop's worker.
    async fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let cluster = TestCluster::start_virtual().await.unwrap();
        let target = EndpointTarget::worker("default", "payments");
        let created = cluster.client().create_nexus_endpoint(ENDPOINT, target);
        created.await.unwrap();
        let shop = cluster.worker("shop").workflow::<Checkout>();
        Self {
            _shop: cluster.run(shop.build().unwrap()),
            bank: Bank::open(folder.path()).unwrap(),
            cluster,
            _folder: folder,
        }
    }

    fn run_payments(&self) -> RunningWorker {
        let worker = serve(self.cluster.worker("payments"), self.bank.clone());
        self.cluster.run(worker.build().unwrap())
    }

    async fn checkout(&self, price: u64) -> WorkflowHandle<Checkout, String> {
        let options = StartOptions::new(format!("order-{price}"), "shop");
        let started = self.cluster.client().start(Checkout::RUN, price, options);
        started.await.unwrap()
    }
}

#[tokio::test]
async fn money_is_collected_once_although_the_other_team_is_down_and_the_leader_changes() {
    let teams = Teams::start().await;
    let checkout = teams.checkout(2_000).await;
    teams.cluster.advance(HOUR).await.unwrap();
    assert!(done(&teams.bank.ledger).is_empty());
    let _payments = teams.run_payments();
    teams.cluster.lose_answer_of(Bank::BOOK);
    teams.cluster.change_leader().await.unwrap();
    assert_eq!(checkout.result().await.unwrap(), "transferred 2020");
    assert_eq!(
        done(&teams.bank.ledger),
        ["reserved 2020", "transferred 2020"]
    );
    replays(&checkout, "other_team", "paid").await;
}

#[tokio::test]
async fn a_failure_of_the_other_team_reaches_the_shop() {
    let teams = Teams::start().await;
    let _payments = teams.run_payments();
    let declined = teams.checkout(500_000).await;
    assert_eq!(declined.result().await.unwrap(), "declined");
    let refused = teams.checkout(0).await.result().await.unwrap_err();
    assert!(refused.to_string().contains("nothing to pay"), "{refused}");
    assert!(done(&teams.bank.ledger).is_empty());
    replays(&declined, "other_team", "declined").await;
}

#[tokio::test]
async fn a_cancelled_checkout_ends_after_the_money_is_released() {
    let teams = Teams::start().await;
    let _payments = teams.run_payments();
    let checkout = teams.checkout(2_000).await;
    teams.cluster.advance(CLEARING / 2).await.unwrap();
    checkout.cancel().await.unwrap();
    let ended = checkout.result().await;
    assert!(
        matches!(ended, Err(WorkflowError::Canceled { .. })),
        "{ended:?}"
    );
    assert_eq!(done(&teams.bank.ledger), ["reserved 2020", "released 2020"]);
    replays(&checkout, "other_team", "canceled").await;
}
