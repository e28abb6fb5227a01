//! The hold of a restored cluster. `tests/tests/backup/hold.rs` shows that the leader keeps it.

use crate::workflows::export::{ABORT, RELEASE, mutation, request};
use crate::workflows::requests::activity;
use crate::workflows::restore::restore;
use crate::workflows::story::{poll, start_request, timer};
use crate::workflows::world::World;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::proto::Proto;
use steadfast_engine::read::namespace;
use steadfast_engine::tables::{Hold, keys};
use steadfast_engine::{Mutation, Reply, hold};

/// Returns a run that waits for a timer and an activity.
fn waiting() -> World {
    let mut world = World::new();
    world.start();
    world.decide("q", vec![timer("t", 10), activity(1)]);
    world
}

fn restore_held(world: &mut World) {
    let changes = hold::begin(&world.memory).unwrap().unwrap();
    world.memory.merge(changes);
    restore(&mut world.memory, "new");
}

fn is_importing(world: &World) -> bool {
    let found = namespace::by_name(&world.memory, "default").unwrap();
    found.unwrap().is_importing()
}

#[test]
fn a_hold_is_one_record_and_its_release_leaves_the_state_of_a_plain_restore() {
    let (mut held, mut plain) = (waiting(), waiting());
    let changes = hold::begin(&held.memory).unwrap().unwrap();
    let mut changed = changes.keys();
    assert!(changed.all(|key| [keys::hold_key(), keys::meta_key()].contains(key)));
    restore_held(&mut held);
    restore(&mut plain.memory, "new");
    let expected = Hold {
        from_cluster_id: "c".into(),
        time: held.now,
    };
    assert_eq!(hold::find(&held.memory), Ok(Some(expected)));
    assert_eq!(hold::find(&plain.memory), Ok(None));
    for world in [&mut held, &mut plain] {
        for _ in 0..2 {
            assert_eq!(world.call(Mutation::ReleaseHold), Ok(Reply::Done));
        }
    }
    assert!(held.memory.0 == plain.memory.0);
}

#[test]
fn the_backup_of_a_held_cluster_stays_held() {
    let mut world = waiting();
    restore_held(&mut world);
    restore(&mut world.memory, "third");
    assert!(hold::find(&world.memory).unwrap().is_some());
}

#[test]
fn an_import_that_was_held_in_the_backup_waits_for_its_own_release() {
    let mut world = World::copy_of(&waiting());
    restore_held(&mut world);
    world.call(Mutation::ReleaseHold).unwrap();
    assert!(is_importing(&world));
    assert_eq!(world.next_due(), None);
    world.import(request("", "", RELEASE)).unwrap();
    world.fire();
    assert!(!is_importing(&world));
    assert!(world.next_due().is_some(), "the timer is back");
}

#[test]
fn the_end_of_an_import_neither_deletes_nor_releases_a_restored_namespace() {
    let mut world = waiting();
    restore_held(&mut world);
    for step in [ABORT, RELEASE] {
        let refusal = world.import(request("", "", step)).unwrap_err();
        assert!(refusal.contains("is not being imported"), "{refusal}");
    }
    assert!(hold::find(&world.memory).unwrap().is_some());
    assert!(world.newest("main").close.is_none());
}

#[test]
fn an_older_engine_version_has_no_hold() {
    let mut world = World::of_engine_version(3);
    let refusal = hold::begin(&world.memory).unwrap().unwrap_err().to_string();
    let text = "--hold needs engine version 4, and the old cluster had 3; restore without --hold";
    assert!(refusal.contains(text), "{refusal}");
    world.call(Mutation::ReleaseHold).unwrap_err();
}

#[test]
fn administration_passes_the_hold_and_work_does_not() {
    let (key, value) = ("limit.maxIDLength".into(), None);
    assert!(Mutation::SetConfig { key, value }.passes_hold());
    assert!(Mutation::ReleaseHold.passes_hold());
    for work in [
        Mutation::StartWorkflowExecution(Proto(start_request())),
        Mutation::ClaimTask(poll("q")),
        Mutation::FireDue(waiting().next_due().unwrap().0),
        Mutation::PurgeNamespace(NamespaceNumber(2)),
        mutation(request("", "", ABORT)),
    ] {
        assert!(!work.passes_hold(), "{}", work.name());
    }
}
