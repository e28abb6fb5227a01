//! Verbs for packs. Each of them checks that all frames read as their runs did.

use super::{Args, Script};
use crate::workflows::object_store::{all_packs, set_archival, work};
use crate::workflows::restore::restore;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::packs::{self, PackStep};
use steadfast_engine::time::Span;
use steadfast_engine::{Mutation, read};

const DEFAULT: NamespaceNumber = NamespaceNumber(2);

pub(super) fn step(script: &mut Script, args: &Args) {
    match args.verb.as_str() {
        "archival" => drop(script.apply(set_archival(args.has("on")))),
        "pack" => lead(script),
        "packs" => show(script),
        "recall" => recall(script, args),
        "delete_archived" => delete_archived(script, args),
        "keep_packs" => keep(script, args),
        "restore" => drop(restore(&mut script.world.memory, &args.name_or("new"))),
        "store_down" => {
            while work(&script.world.memory, DEFAULT, script.world.now).tidies {
                script.apply(Mutation::Packs(PackStep::Tidy(DEFAULT)));
            }
        }
        _ => return super::nexus::step(script, args),
    }
    script.store.check(&script.world.memory);
}

/// `pack`: does the leader's work until there is none.
fn lead(script: &mut Script) {
    loop {
        let (memory, now) = (&script.world.memory, script.world.now);
        let steps = script.store.next_steps(memory, DEFAULT, now);
        if steps.is_empty() {
            return;
        }
        for step in steps {
            match &step {
                PackStep::Record { pack, frames } => {
                    let ids: Vec<_> = frames.iter().map(|it| it.run.id.as_str()).collect();
                    script.say(format!("writes {}: {}", pack.file.object, ids.join(", ")));
                }
                PackStep::Switch { from, to, .. } => {
                    script.say(format!("rewrites {from} as {}", to.object));
                }
                PackStep::Deleted(names) => script.say(format!("forgets {}", names.join(", "))),
                _ => {}
            }
            assert!(script.apply(Mutation::Packs(step)).is_some());
        }
    }
}

/// `packs`: prints the stage of each run, and the frames of each object.
fn show(script: &mut Script) {
    for run in script.world.runs() {
        let packing = run.added.packing.as_deref().copied().unwrap_or_default();
        let stage = match (run.close.is_some(), packing.pack) {
            (false, _) => "open",
            (true, 0) if packing.is_overdue => "overdue",
            (true, 0) => "unpacked",
            (true, _) if run.is_moved() => "moved",
            (true, _) => "local",
        };
        script.say(format!("{}: {stage}", run.run.id));
    }
    let (packs, mut lines) = (all_packs(&script.world.memory), Vec::new());
    for (name, frames) in &script.store.objects {
        let pack = packs.iter().find(|pack| pack.file.object == *name);
        let frames = frames.iter().map(|(index, frame)| {
            let state = match pack {
                Some(pack) if pack.is_archived(*index) => " (archived)",
                Some(pack) if pack.is_live(*index) => "",
                Some(_) | None => " (dead)",
            };
            format!("{}{state}", frame.run().run.id)
        });
        lines.push(format!("{name}: {}", frames.collect::<Vec<_>>().join(", ")));
    }
    script.say(lines.join("\n"));
}

/// `recall ID`: recalls all moved runs of a workflow.
fn recall(script: &mut Script, args: &Args) {
    let runs = script.world.runs().into_iter();
    for run in runs.filter(|run| run.run.id == args.name_or("wf") && run.is_moved()) {
        for step in script.store.recall_steps(&script.world.memory, &run.run) {
            script.apply(Mutation::Packs(step));
        }
    }
}

/// `delete_archived pack= frame=`
fn delete_archived(script: &mut Script, args: &Args) {
    script.apply(Mutation::Packs(PackStep::DeleteArchived {
        namespace: DEFAULT,
        number: args.number("pack"),
        frame: args.number("frame"),
    }));
}

/// `keep_packs NAME for=`: keeps the objects that are in use now.
fn keep(script: &mut Script, args: &Args) {
    script.apply(Mutation::Packs(PackStep::Keep {
        name: args.name_or("series"),
        since: read::namespace::meta(&script.world.memory)
            .unwrap()
            .applied_at,
        lifetime: Span::from_proto(args.span("for").as_ref()),
    }));
    let holds = packs::holds(&script.world.memory).unwrap();
    script.say(format!("{} holds", holds.len()));
}
