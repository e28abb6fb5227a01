//! Models the state: the result of all committed entries, up to a mark or to the last entry.

use super::report::FoundState;
use super::story;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::Xxh3;

/// The state after the entry `index`.
#[derive(Debug, Clone, Default)]
struct ExpectedState {
    index: u64,
    records: BTreeMap<Vec<u8>, Vec<u8>>,
    digest: u128,
}

#[derive(Debug, Default)]
pub(super) struct StateModel {
    story: u64,
    /// The terms of all committed entries, starting with index 1.
    terms: Vec<u64>,
    /// The state that was found at the last start.
    found: ExpectedState,
    /// The state at the last reported digest.
    rolling: ExpectedState,
    /// The newest durable mark.
    durable: u64,
    told: Option<FoundState>,
    records: Vec<(Vec<u8>, u64)>,
}

/// Computes the hash of a record as the storage code defines it, but independently.
fn record_hash(key: &[u8], value: &[u8]) -> u128 {
    let mut hasher = Xxh3::new();
    hasher.update(&(key.len() as u64).to_le_bytes());
    hasher.update(key);
    hasher.update(value);
    hasher.digest128()
}

impl ExpectedState {
    /// Applies the entries up to `index`.
    fn apply_entries(&mut self, data_seed: u64, terms: &[u64], index: u64) {
        let from = usize::try_from(self.index).unwrap_or(usize::MAX);
        let to = usize::try_from(index).unwrap_or(usize::MAX);
        for term in terms.get(from..to).unwrap_or_default() {
            self.index += 1;
            for (key, value) in story::changes(data_seed, *term, self.index) {
                let added = value.as_ref().map_or(0, |value| record_hash(&key, value));
                let key = key.to_vec();
                let old = match value {
                    Some(value) => self.records.insert(key.clone(), value),
                    None => self.records.remove(&key),
                };
                let removed = old.map_or(0, |old| record_hash(&key, &old));
                self.digest = self.digest.wrapping_add(added).wrapping_sub(removed);
            }
        }
    }

    fn compare(&self, reported: &[(Vec<u8>, u64)]) -> Result<(), String> {
        let made = self.records.iter();
        let made: Vec<(Vec<u8>, u64)> = made
            .map(|(key, value)| (key.clone(), story::hash(value)))
            .collect();
        if made == reported {
            return Ok(());
        }
        let differ = made
            .iter()
            .zip(reported)
            .find(|(made, reported)| made != reported);
        Err(format!(
            "the state at entry {} has {} records and not the {} it should; first {differ:?}",
            self.index,
            reported.len(),
            made.len()
        ))
    }
}

impl StateModel {
    pub(super) fn new(data_seed: u64) -> StateModel {
        StateModel {
            story: data_seed,
            ..StateModel::default()
        }
    }

    /// Returns the index of the last committed entry.
    pub(super) fn committed(&self) -> u64 {
        self.terms.len() as u64
    }

    pub(super) fn commit(&mut self, term: u64, index: u64) -> Result<(), String> {
        if index != self.committed() + 1 {
            return Err(format!("{index} was committed after {}", self.committed()));
        }
        self.terms.push(term);
        Ok(())
    }

    /// Checks that a mark belongs to this entry and that the entry is committed.
    fn check_mark(&self, mark: u64, index: u64) -> Result<(), String> {
        if mark * story::ENTRIES_PER_MARK != index || index > self.committed() {
            return Err(format!(
                "mark {mark} is at entry {index}, {} are committed",
                self.committed()
            ));
        }
        Ok(())
    }

    pub(super) fn durable(&mut self, mark: u64, index: u64) -> Result<(), String> {
        self.check_mark(mark, index)?;
        if mark <= self.durable {
            return Err(format!("mark {mark} became durable after {}", self.durable));
        }
        self.durable = mark;
        Ok(())
    }

    pub(super) fn digest(&mut self, mark: u64, index: u64, digest: u128) -> Result<(), String> {
        self.check_mark(mark, index)?;
        self.rolling.apply_entries(self.story, &self.terms, index);
        if self.rolling.index == index && self.rolling.digest == digest {
            return Ok(());
        }
        Err(format!(
            "the digest at mark {mark} is not that of the entries"
        ))
    }

    pub(super) fn found(&mut self, reported: FoundState) {
        self.told = Some(reported);
        self.records.clear();
    }

    pub(super) fn found_record(&mut self, key: Vec<u8>, hash: u64) {
        self.records.push((key, hash));
    }

    /// Drops an incomplete report of the state, left by a life that ended early.
    pub(super) fn drop_incomplete_report(&mut self) {
        self.told = None;
        self.records.clear();
    }

    /// Compares the state that was found at a start with the model.
    pub(super) fn compare_found(&mut self) -> Result<(), String> {
        let Some(reported) = self.told.take() else {
            return Err("the state's end was told without its beginning".into());
        };
        self.check_mark(reported.mark, reported.index)?;
        if reported.mark < self.durable {
            return Err(format!(
                "mark {} is the newest, but {} was durable",
                reported.mark, self.durable
            ));
        }
        self.found
            .apply_entries(self.story, &self.terms, reported.index);
        self.found.compare(&std::mem::take(&mut self.records))?;
        for (digest, whose) in [
            (reported.digest, "the manifest"),
            (reported.recomputed, "the files"),
        ] {
            if digest != self.found.digest {
                return Err(format!(
                    "the digest of {whose} at mark {} is wrong",
                    reported.mark
                ));
            }
        }
        if let Some(term) = self.terms.get((reported.index as usize).wrapping_sub(1))
            && story::hash(&story::meta(*term, reported.index)) != reported.meta
        {
            return Err(format!("mark {} brings back something else", reported.mark));
        }
        self.durable = reported.mark;
        self.rolling = self.found.clone();
        Ok(())
    }

    /// Compares the current state, with all committed entries, with the model.
    pub(super) fn compare_whole(&mut self, index: u64) -> Result<(), String> {
        if index != self.committed() {
            return Err(format!(
                "the state is at entry {index}, {} are committed",
                self.committed()
            ));
        }
        let mut whole = self.found.clone();
        whole.apply_entries(self.story, &self.terms, index);
        whole.compare(&std::mem::take(&mut self.records))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Commits twenty entries, makes mark 1 durable, and compares a state that is found at `mark`.
    fn found(mark: u64, spoil: impl FnOnce(&mut Vec<(Vec<u8>, u64)>)) -> Result<(), String> {
        let mut model = StateModel::new(3);
        for index in 1..=20 {
            model.commit(1, index)?;
        }
        model.durable(1, 8)?;
        let mut made = ExpectedState::default();
        made.apply_entries(3, &model.terms, mark * 8);
        model.found(FoundState {
            mark,
            index: mark * 8,
            digest: made.digest,
            recomputed: made.digest,
            meta: story::hash(&story::meta(1, mark * 8)),
            ..FoundState::default()
        });
        let records = made.records.into_iter();
        let mut records = records
            .map(|(key, value)| (key, story::hash(&value)))
            .collect();
        spoil(&mut records);
        for (key, hash) in records {
            model.found_record(key, hash);
        }
        model.compare_found()
    }

    #[test]
    fn the_durable_mark_or_a_later_one_must_be_whole() {
        assert_eq!(found(1, |_| {}), Ok(()));
        assert_eq!(found(2, |_| {}), Ok(()));
        assert!(found(0, |_| {}).is_err(), "the durable mark is lost");
        assert!(found(1, |records| drop(records.pop())).is_err());
        assert!(found(1, |records| records[0].1 += 1).is_err(), "stale");
    }
}
