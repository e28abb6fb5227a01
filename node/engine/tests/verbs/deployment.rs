//! Verbs for worker deployments.

use super::{Args, Script, kind_text, payload};
use bytes::Bytes;
use steadfast_engine::deployment::{self, Choice, DeploymentChange as Change, VersionId};
use steadfast_engine::id::TaskKind;
use steadfast_engine::{Mutation, Reply};
use steadfast_proto::temporal::compute::v1 as compute;
use steadfast_proto::temporal::deployment::v1::VersionMetadata;
use steadfast_proto::temporal::workflowservice::v1 as wire;

fn list(args: &Args, key: &str) -> Vec<String> {
    let text = args.get_or(key, "");
    text.split_terminator(',').map(str::to_owned).collect()
}

/// `deployment ACTION [BUILD] name= by= polled=BUILD,… namespace=`. `polled` names the versions that
/// have pollers. The actions are in [`change`].
pub(super) fn apply(script: &mut Script, args: &Args) {
    let (namespace, name) = (
        args.get_or("namespace", "default"),
        args.get_or("name", "d"),
    );
    let number = script.queue(TaskKind::Workflow, "", &namespace).namespace;
    let stored = deployment::find(&script.world.memory, number, &name).unwrap();
    let stored = stored.unwrap_or_default();
    let token = match args.get("token").as_deref() {
        None => Bytes::new(),
        Some("newest") => stored.conflict_token(),
        Some(other) => other.to_owned().into(),
    };
    let polled = list(args, "polled");
    let unpolled = stored
        .build_ids
        .into_iter()
        .filter(|it| !polled.contains(it));
    let reply = script.apply(Mutation::ChangeDeployment {
        namespace,
        name,
        identity: args.get_or("by", "me"),
        unpolled: unpolled.collect(),
        change: change(args, token),
    });
    if let Some(Reply::Deployment(changed)) = reply
        && let Some(metadata) = changed.metadata
    {
        script.say(format!(
            "metadata {:?}",
            Vec::from_iter(metadata.entries.keys())
        ));
    }
}

fn change(args: &Args, conflict_token: Bytes) -> Change {
    let build_id = args.word(1).unwrap_or_default();
    let choice = || Choice {
        build_id: args.word(1),
        conflict_token: conflict_token.clone(),
        allow_no_pollers: args.has("allow_no_pollers"),
        active_queues: list(args, "active")
            .into_iter()
            .map(|name| (name, TaskKind::Workflow))
            .collect(),
    };
    match args.name_or("").as_str() {
        "poll" => Change::Register {
            build_id,
            queue: args.get_or("queue", "q"),
            kind: if args.has("activities") {
                TaskKind::Activity
            } else {
                TaskKind::Workflow
            },
        },
        "create" => Change::Create {
            request_id: args.get_or("request", "r"),
        },
        "delete" => Change::Delete,
        "manager" => Change::SetManager {
            manager: build_id,
            conflict_token,
        },
        "current" => Change::SetCurrent(choice()),
        "ramp" => Change::SetRamping {
            choice: choice(),
            percentage: args.number("percent"),
        },
        "create_version" => Change::CreateVersion {
            build_id,
            request_id: args.get_or("request", "r"),
            compute_config: None,
        },
        "delete_version" => Change::DeleteVersion {
            build_id,
            skip_drainage: args.has("skip_drainage"),
        },
        "metadata" => {
            let value = payload(&args.get_or("value", "1"));
            let entries = list(args, "set")
                .into_iter()
                .map(|key| (key, value.clone()));
            Change::UpdateMetadata {
                build_id,
                upserts: VersionMetadata {
                    entries: entries.collect(),
                }
                .into(),
                removals: list(args, "remove"),
            }
        }
        "compute" => Change::UpdateComputeConfig {
            build_id,
            request: compute_update(args).into(),
        },
        other => panic!("unknown action {other}"),
    }
}

/// `group= provider= types=NUMBER,… mask=PATH,… remove=GROUP,…`
fn compute_update(args: &Args) -> wire::UpdateWorkerDeploymentVersionComputeConfigRequest {
    let group = compute::ComputeConfigScalingGroup {
        task_queue_types: list(args, "types")
            .iter()
            .map(|it| it.parse().unwrap())
            .collect(),
        provider: Some(compute::ComputeProvider {
            r#type: args.get_or("provider", ""),
            ..Default::default()
        }),
        ..Default::default()
    };
    let update = compute::ComputeConfigScalingGroupUpdate {
        scaling_group: Some(group),
        update_mask: Some(prost_types::FieldMask {
            paths: list(args, "mask"),
        }),
    };
    wire::UpdateWorkerDeploymentVersionComputeConfigRequest {
        compute_config_scaling_groups: args
            .get("group")
            .map(|name| (name, update))
            .into_iter()
            .collect(),
        remove_compute_config_scaling_groups: list(args, "remove"),
        ..Default::default()
    }
}

/// `show_deployment [NAME] namespace=`: its versions, oldest first.
pub(super) fn show(script: &mut Script, args: &Args) {
    let namespace = args.get_or("namespace", "default");
    let namespace = script.queue(TaskKind::Workflow, "", &namespace).namespace;
    let name = args.name_or("d");
    let Some(found) = deployment::find(&script.world.memory, namespace, &name).unwrap() else {
        return script.say("no such deployment");
    };
    let (revision, modifier) = (found.routing.revision, &found.last_modifier);
    script.say(format!(
        "revision {revision}, by {modifier:?}, manager {:?}",
        found.manager
    ));
    for build_id in &found.build_ids {
        let id = VersionId::new(&name, build_id);
        let version = deployment::find_version(&script.world.memory, namespace, &id);
        let version = version.unwrap().unwrap();
        let mut words = vec![format!("{build_id} {:?}", version.status(&found.routing))];
        words.extend(
            version
                .queues
                .iter()
                .map(|(name, kind)| format!("{} {name}", kind_text(*kind))),
        );
        for (name, group) in version.compute_config.unwrap_or_default().0.scaling_groups {
            let provider = group.provider.unwrap_or_default().r#type;
            words.push(format!(
                "group {name} {provider} {:?}",
                group.task_queue_types
            ));
        }
        script.say(words.join(", "));
    }
}

/// `show_routing QUEUE`: where its workflow tasks go.
pub(super) fn show_routing(script: &mut Script, args: &Args) {
    let queue = script.queue(TaskKind::Workflow, &args.name_or("q"), "default");
    let routing = deployment::queue_routing(&script.world.memory, &queue).unwrap();
    let text = VersionId::dotted_or_unversioned;
    script.say(format!("current {}", text(routing.current.as_ref())));
    if let Some(ramp) = &routing.ramp {
        script.say(format!(
            "{} % to {}",
            ramp.percentage,
            text(ramp.version.as_ref())
        ));
    }
}
