//! The content of a log entry: mutations with their stamps, or a mark.

use serde::{Deserialize, Serialize};
use steadfast_engine::Mutation;
use steadfast_engine::Timestamp;
use steadfast_engine::id::Reservation;
use steadfast_engine::mutation::{Entropy, ProposalId, Proposed};
use steadfast_raft::MAX_PROPOSAL_BYTES;
use steadfast_storage::codec::{self, DecodeError, EncodeError};

/// Limit of mutations in an entry.
pub(super) const ENTRY_MUTATIONS: usize = 64;
/// Approximate limit of an entry's bytes. A larger mutation gets an entry of its own.
pub(super) const ENTRY_BYTES: usize = 1 << 20;
/// Limit of an encoded mutation in bytes. An entry must hold it with its stamp and reservations.
const MUTATION_BYTES: u64 = 8 << 20;
const ITEM_BYTES: u64 = MAX_PROPOSAL_BYTES as u64 - 1;

/// The content of a log entry.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum LogItem {
    /// Mutations, applied one after another.
    Batch(Vec<Proposed>),
    /// Makes all replicas freeze their overlay at this entry.
    Mark,
}

/// Encodes a mutation as an entry stores it. Callers do this themselves, so that the single proposer
/// only has to join the parts.
pub(super) fn encode_mutation(mutation: &Mutation) -> Result<Vec<u8>, EncodeError> {
    codec::encode(mutation, MUTATION_BYTES)
}

/// Builds an entry from stamps and encoded mutations.
#[derive(Debug, Default)]
pub(super) struct BatchWriter {
    count: u64,
    items: Vec<u8>,
}

impl BatchWriter {
    pub(super) fn push(
        &mut self,
        proposal: ProposalId,
        now: Timestamp,
        entropy: Entropy,
        reservations: &[Reservation],
        mutation: &[u8],
    ) -> Result<(), EncodeError> {
        // The fields of `Proposed` in their order, without the version byte that begins each
        // encoding.
        let head = codec::encode(&(proposal, now, entropy, reservations), ITEM_BYTES)?;
        self.items.extend_from_slice(&head[1..]);
        self.items.extend_from_slice(&mutation[1..]);
        self.count += 1;
        Ok(())
    }

    /// Returns the entry's content.
    pub(super) fn done(self) -> Result<Vec<u8>, EncodeError> {
        let mut bytes = codec::encode(&LogItem::Batch(Vec::new()), ITEM_BYTES)?;
        let count_at = bytes.len() - 8;
        bytes[count_at..].copy_from_slice(&self.count.to_le_bytes());
        bytes.extend_from_slice(&self.items);
        Ok(bytes)
    }
}

pub(super) fn encode_mark() -> Result<Vec<u8>, EncodeError> {
    codec::encode(&LogItem::Mark, ITEM_BYTES)
}

/// Returns the stamp of an entry's first mutation, without decoding a mutation.
pub(crate) fn first_stamp(bytes: &[u8]) -> Option<Timestamp> {
    // The version, the variant, the count, the proposal and the stamp. A mark is shorter.
    let head = bytes.get(..1 + 4 + 8 + 16 + 8)?;
    let (_, _, _, now): (u32, u64, ProposalId, Timestamp) = codec::decode(head, ITEM_BYTES).ok()?;
    Some(now)
}

pub fn decode(bytes: &[u8]) -> Result<LogItem, DecodeError> {
    codec::decode(bytes, ITEM_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use steadfast_engine::id::{NamespaceNumber, PollId, QueueKey, TaskKind, WorkerVersion};

    #[test]
    fn an_entry_put_together_is_the_encoded_batch() {
        let queue = QueueKey {
            namespace: NamespaceNumber(1),
            kind: TaskKind::Activity,
            name: "q".into(),
        };
        let reservation = Reservation {
            queue: queue.clone(),
            poll: PollId {
                boot: 1,
                sequence: 2,
            },
            identity: "me".into(),
            worker: WorkerVersion::default(),
        };
        let proposed = |sequence, reservations: Vec<_>, mutation| Proposed {
            proposal: ProposalId { boot: 9, sequence },
            now: Timestamp(77),
            entropy: [3; 16],
            reservations,
            mutation: Box::new(mutation),
        };
        let batch = vec![
            proposed(1, vec![reservation], Mutation::AbandonStickyQueue(queue)),
            proposed(2, vec![], Mutation::RaiseEngineVersion(2)),
        ];
        let mut writer = BatchWriter::default();
        for one in &batch {
            let mutation = encode_mutation(&one.mutation).unwrap();
            writer
                .push(
                    one.proposal,
                    one.now,
                    one.entropy,
                    &one.reservations,
                    &mutation,
                )
                .unwrap();
        }
        let entry = writer.done().unwrap();
        assert_eq!(decode(&entry).unwrap(), LogItem::Batch(batch));
        assert_eq!(first_stamp(&entry), Some(Timestamp(77)));
        assert_eq!(first_stamp(&encode_mark().unwrap()), None);
        assert_eq!(decode(&encode_mark().unwrap()).unwrap(), LogItem::Mark);
        assert!(decode(b"").is_err());
    }
}
