//! API keys in the state.

use crate::workflows::world::World;
use steadfast_engine::read::api_key::{by_id, page};
use steadfast_engine::time::Span;
use steadfast_engine::{Effect, Mutation, Refusal, Reply, restore};

fn create_with(
    id: &str,
    hash: u8,
    owner: usize,
    roles: &[usize],
    seconds: Option<i64>,
) -> Mutation {
    Mutation::CreateApiKey {
        id: id.into(),
        secret_hash: [hash; 32],
        owner: "o".repeat(owner),
        roles: roles.iter().map(|bytes| "r".repeat(*bytes)).collect(),
        lifetime: seconds.map(Span::seconds),
    }
}

fn create(id: &str) -> Mutation {
    create_with(id, 1, 1, &[1], None)
}

fn revoke(id: &str) -> Mutation {
    Mutation::RevokeApiKey { id: id.into() }
}

#[test]
fn repeated_calls_change_nothing() {
    let mut world = World::new();
    world.call(create("a")).unwrap();
    world.call(create_with("a", 2, 1, &[1], None)).unwrap_err();
    assert_eq!(
        world.apply(revoke("a"), Vec::new()).1,
        [Effect::ApiKeyRevoked]
    );
    let revoked_at = Some(world.now);
    assert_eq!(
        world.apply(revoke("a"), Vec::new()),
        (Ok(Reply::Done), Vec::new())
    );
    world.call(create("a")).unwrap();
    assert_eq!(
        by_id(&world.memory, "a").unwrap().unwrap().revoked_at,
        revoked_at
    );
    assert!(matches!(world.call(revoke("b")), Err(Refusal::NotFound(_))));
}

#[test]
fn keys_need_their_rule() {
    let mut world = World::of_engine_version(2);
    for mutation in [create("a"), revoke("a")] {
        assert!(matches!(
            world.call(mutation),
            Err(Refusal::FailedPrecondition(_))
        ));
    }
}

#[test]
fn pages_go_by_id_and_survive_a_restore() {
    let mut world = World::new();
    for id in ["b", "aa", "c"] {
        world.call(create(id)).unwrap();
    }
    let changes = restore::new_cluster(&world.memory, "new").unwrap();
    world.memory.merge(changes);
    let ids = |after: &str| -> Vec<String> {
        let found = page(&world.memory, after, 2).unwrap();
        found.iter().map(|key| key.id.clone()).collect()
    };
    assert_eq!(ids(""), ["aa", "b"]);
    assert_eq!(ids("b"), ["c"]);
    let long = format!("b{}", "é".repeat(70_000));
    assert_eq!(ids(&long), ["c"]);
    assert!(by_id(&world.memory, &long).unwrap().is_none());
}

#[test]
fn each_size_can_be_reached_and_none_exceeded() {
    let mut world = World::new();
    for more in [0, 1] {
        for mutation in [
            create(&"i".repeat(64 + more)),
            create_with("owner", 1, 256 + more, &[1], None),
            create_with("roles", 1, 1, &vec![1; 100 + more], None),
            create_with("no role", 1, 1, &vec![1; 1 - more], None),
            create_with("role", 1, 1, &[1_100 + more], None),
            create_with(
                "all",
                1,
                1,
                &[vec![1_024; 7], vec![1_024 + more]].concat(),
                None,
            ),
        ] {
            assert_eq!(world.call(mutation).is_ok(), more == 0);
        }
    }
}

#[test]
fn at_the_limit_the_oldest_invalid_key_makes_room() {
    let mut world = World::without_checks();
    world
        .call(create_with("expires", 1, 1, &[1], Some(60)))
        .unwrap();
    world.call(create("0")).unwrap();
    // Each further mutation would read all keys.
    let record = world.memory.0[&steadfast_engine::tables::keys::api_key_key(b"0")].clone();
    for number in 1..9_998 {
        let key = steadfast_engine::tables::keys::api_key_key(number.to_string().as_bytes());
        world.memory.0.insert(key, record.clone());
    }
    world.call(create("a")).unwrap();
    assert!(
        world
            .call(create("x"))
            .unwrap_err()
            .to_string()
            .contains("10000")
    );
    world.call(revoke("a")).unwrap();
    world.pass(60);
    for (new, gone) in [("x", "expires"), ("y", "a")] {
        world.call(create(new)).unwrap();
        assert!(by_id(&world.memory, gone).unwrap().is_none());
    }
    world.call(create("z")).unwrap_err();
}
