//! Tests of the stores. Each request goes to a server that the test has started on loopback.

#![cfg(test)]

mod calls;
mod credentials;
mod encryption;
mod mock;
mod refusals;

use rand::Rng;
use rand::rngs::StdRng;
use steadfast_objects::{Options, StoreError};

fn options(variables: &[(&str, &str)]) -> Options {
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    Options {
        instance_credentials: false,
        variables: variables.iter().map(owned).collect(),
    }
}

#[track_caller]
fn refusal<T: std::fmt::Debug>(result: Result<T, StoreError>) -> String {
    match result {
        Err(StoreError::Refused(text)) => text,
        other => panic!("not refused: {other:?}"),
    }
}

/// Replaces up to three places of a text.
fn changed(text: &str, random: &mut StdRng) -> String {
    const SIGNS: [char; 16] = [
        '/', ':', '@', '%', '.', '?', '#', ';', '[', ']', '=', ' ', '\n', '\0', 'é', '\u{2003}',
    ];
    let mut chars: Vec<char> = text.chars().collect();
    for _ in 0..random.random_range(1..=3) {
        let from = random.random_range(0..=chars.len());
        let to = chars.len().min(from + random.random_range(0..3));
        let new = match random.random_bool(0.5) {
            true => SIGNS[random.random_range(0..SIGNS.len())],
            false => random.random_range(' '..='~'),
        };
        chars.splice(from..to, [new]);
    }
    chars.into_iter().collect()
}
