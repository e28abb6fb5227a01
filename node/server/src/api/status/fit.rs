//! Cuts a worker's error for a failed query to the size of a status. A status travels in headers,
//! and many clients accept 16 KiB of them: a longer answer would arrive as a broken call.

use prost::Message;
use steadfast_proto::temporal::failure::v1::Failure;

/// Limit of a message in its header, in bytes. Most punctuation takes three bytes there.
const MESSAGE_BYTES_MAX: usize = 3_000;
/// Limit of a failure in bytes. Its header holds it in base64, with a second copy of the message.
const FAILURE_BYTES_MAX: usize = 6_000;
/// Lengths to which the texts of a long failure are cut, tried one after the other.
const TEXT_BYTES: [usize; 4] = [2_000, 500, 100, 0];
/// Limit of causes that are kept, because workers may nest many.
const CAUSES_MAX: usize = 8;

/// Returns the beginning of a message that fits.
pub(super) fn message(text: &str) -> String {
    let mut room = MESSAGE_BYTES_MAX;
    let fits = text.char_indices().find(|(_, next)| {
        let bytes = if next.is_ascii_alphanumeric() {
            1
        } else {
            3 * next.len_utf8()
        };
        let is_full = bytes > room;
        room = room.saturating_sub(bytes);
        is_full
    });
    fits.map_or(text, |(end, _)| &text[..end]).to_owned()
}

/// Cuts a failure until it fits: first its stack traces, then everything else.
pub(super) fn failure(mut failure: Failure) -> Failure {
    if failure.encoded_len() <= FAILURE_BYTES_MAX {
        return failure;
    }
    drop_causes(&mut failure, CAUSES_MAX);
    for room in TEXT_BYTES {
        each(&mut failure, |failure| cut(&mut failure.stack_trace, room));
        if failure.encoded_len() <= FAILURE_BYTES_MAX {
            return failure;
        }
    }
    for room in TEXT_BYTES {
        each(&mut failure, |failure| {
            cut(&mut failure.message, room);
            cut(&mut failure.source, room);
            // Payloads and details cannot be read in part, so they are removed.
            failure.encoded_attributes = None;
            failure.failure_info = None;
        });
        if failure.encoded_len() <= FAILURE_BYTES_MAX {
            return failure;
        }
    }
    failure
}

/// Keeps this many causes.
fn drop_causes(failure: &mut Failure, keep: usize) {
    match keep.checked_sub(1) {
        Some(keep) => {
            if let Some(cause) = &mut failure.cause {
                drop_causes(cause, keep);
            }
        }
        None => failure.cause = None,
    }
}

fn each(failure: &mut Failure, change: impl Fn(&mut Failure)) {
    let mut next = Some(failure);
    while let Some(failure) = next {
        change(failure);
        next = failure.cause.as_deref_mut();
    }
}

fn cut(text: &mut String, room: usize) {
    text.truncate(text.floor_char_boundary(room));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_texts_stay_and_long_ones_end_at_a_character() {
        let short = "activity failed: no such order";
        assert_eq!(message(short), short);
        assert_eq!(message(&"x".repeat(9_000)), "x".repeat(3_000));
        assert_eq!(message(&"é".repeat(9_000)), "é".repeat(500));
    }

    #[test]
    fn a_failure_keeps_its_messages_when_its_stack_traces_are_long() {
        let cause = Failure {
            message: "the cause".to_owned(),
            stack_trace: "at main\n".repeat(10_000),
            ..Failure::default()
        };
        let long = Failure {
            message: "the query failed".to_owned(),
            stack_trace: "at query\n".repeat(10_000),
            cause: Some(Box::new(cause)),
            ..Failure::default()
        };
        let cut = failure(long);
        assert!(cut.encoded_len() <= FAILURE_BYTES_MAX);
        assert_eq!(cut.message, "the query failed");
        assert!(cut.stack_trace.starts_with("at query\n"));
        assert_eq!(cut.cause.map(|cause| cause.message).unwrap(), "the cause");
    }

    #[test]
    fn whatever_a_worker_says_fits() {
        let mut nested = Failure::default();
        for _ in 0..500 {
            nested = Failure {
                message: "é".repeat(5_000),
                source: "x".repeat(5_000),
                stack_trace: "y".repeat(5_000),
                cause: Some(Box::new(nested)),
                ..Failure::default()
            };
        }
        assert!(failure(nested).encoded_len() <= FAILURE_BYTES_MAX);
    }
}
