//! Properties of arithmetic and keys.

use proptest::prelude::*;
use steadfast_engine::deployment::VersionId;
use steadfast_engine::id::{NamespaceNumber, QueueKey, TaskKind};
use steadfast_engine::retry;
use steadfast_engine::tables::keys;
use steadfast_engine::time::Span;
use steadfast_proto::temporal::common::v1::RetryPolicy;

proptest! {
    /// Both spellings of a valid version read back, and no text breaks the parser.
    #[test]
    fn versions_are_read_back(deployment in "[a_.:é]{0,4}", build_id in "[a_.:é]{0,4}") {
        let version = VersionId::new(&deployment, &build_id);
        for text in [version.dotted(), version.to_string()] {
            let read = VersionId::parse(&text);
            prop_assert!(version.check().is_err() || read.as_ref() == Some(&version));
            prop_assert!(read.is_none_or(|read| read.dotted().len() == text.len()));
        }
    }

    /// The wait never shrinks, never exceeds the cap, and never overflows.
    #[test]
    fn retry_intervals_grow_to_their_cap(
        first in 1_i64..1_000_000_000_000,
        coefficient in 1.0_f64..100.0,
        cap_factor in 1_i64..10_000,
        attempt in 1_i32..i32::MAX - 1,
    ) {
        let cap = Span(first.saturating_mul(cap_factor));
        let policy = RetryPolicy {
            initial_interval: Some(Span(first).to_proto()),
            backoff_coefficient: coefficient,
            maximum_interval: Some(cap.to_proto()),
            ..RetryPolicy::default()
        };
        let (one, two) = (retry::interval(&policy, attempt), retry::interval(&policy, attempt + 1));
        prop_assert!(one <= two);
        prop_assert!(two <= cap);
        prop_assert!(one >= Span(first).min(cap));
    }

    /// The queue and the sequence number can be read back from the key, whatever the queue's name.
    #[test]
    fn queue_keys_are_read_back(
        namespace in 1_u32..,
        activity in any::<bool>(),
        name in ".{0,40}",
        sequence in any::<u64>(),
    ) {
        let kind = if activity { TaskKind::Activity } else { TaskKind::Workflow };
        let queue = QueueKey { namespace: NamespaceNumber(namespace), kind, name };
        let key = keys::queue_task_key(&queue, sequence);
        prop_assert_eq!(keys::queue_of_key(&key), Some((queue, sequence)));
    }

    /// Bytes that are not a key are refused without a panic.
    #[test]
    fn foreign_bytes_are_no_queue_key(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
        if let Some((queue, sequence)) = keys::queue_of_key(&bytes) {
            // Kinds above 1 are read as activities.
            prop_assert_eq!(keys::queue_task_key(&queue, sequence).len(), bytes.len());
        }
    }
}
