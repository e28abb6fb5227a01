//! Random changes of worker deployments.

use crate::model::walk::Walk;
use bytes::Bytes;
use steadfast_engine::Mutation;
use steadfast_engine::deployment::{Choice, DeploymentChange as Change};
use steadfast_proto::temporal::deployment::v1::VersionMetadata;

impl Walk {
    fn some_build_id(&mut self) -> String {
        format!("build-{}", self.draw(3))
    }

    pub(crate) fn deployment_change(&mut self) -> Mutation {
        let (build_id, request_id) = (self.some_build_id(), format!("request-{}", self.draw(3)));
        let queue = self.poller().queue;
        let conflict_token = Bytes::from(if self.chance(5) { "stale" } else { "" });
        let choice = Choice {
            // Mostly unversioned, because few pollers of a walk have a version.
            build_id: self.chance(35).then(|| build_id.clone()),
            conflict_token: conflict_token.clone(),
            allow_no_pollers: self.chance(20),
            active_queues: self
                .chance(30)
                .then(|| (queue.name.clone(), queue.kind))
                .into_iter()
                .collect(),
        };
        let change = match self.draw(20) {
            0..=4 => Change::Register {
                build_id,
                queue: queue.name,
                kind: queue.kind,
            },
            5..=6 => Change::Create { request_id },
            7 => Change::Delete,
            8 => {
                let manager = if self.chance(20) { "boss" } else { "" }.to_owned();
                Change::SetManager {
                    manager,
                    conflict_token,
                }
            }
            9..=12 => Change::SetCurrent(choice),
            13..=14 => {
                let percentage = if self.chance(50) { 0.0 } else { 30.0 };
                Change::SetRamping { choice, percentage }
            }
            15 => Change::CreateVersion {
                build_id,
                request_id,
                compute_config: None,
            },
            16 => {
                let entries = [(request_id, Default::default())].into();
                let (upserts, removals) = (
                    VersionMetadata { entries }.into(),
                    vec!["request-0".to_owned()],
                );
                Change::UpdateMetadata {
                    build_id,
                    upserts,
                    removals,
                }
            }
            _ => Change::DeleteVersion {
                build_id,
                skip_drainage: self.chance(50),
            },
        };
        Mutation::ChangeDeployment {
            namespace: "default".into(),
            name: if self.chance(85) { "shop" } else { "bank" }.into(),
            identity: if self.chance(30) { "boss" } else { "operator" }.into(),
            unpolled: [self.some_build_id(), self.some_build_id()].into(),
            change,
        }
    }
}
