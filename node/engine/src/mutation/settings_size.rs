//! Limits the size of a namespace and of the configuration. Nearly every mutation reads them, and
//! many small calls can make them grow.

use super::handler::Handler;
use crate::reply::{Refusal, Stop};
use crate::tables::{Tables, WriteSet};
use crate::time::Timestamp;

const SETTINGS_BYTES_MAX: u64 = 1024 * 1024;

/// Tries a mutation, and refuses it if a record grows beyond the limit. A record of an older
/// release may be larger already. It can shrink or keep its size.
pub(super) fn check(tables: &dyn Tables, handler: &impl Handler, what: &str) -> Result<(), Stop> {
    let mut trial = WriteSet::new(tables, Timestamp(0), [0; 16], Vec::new())?;
    // `apply` reports other refusals, by the state that it finds.
    if handler.apply(&mut trial).is_err() {
        return Ok(());
    }
    for (key, record) in trial.changes() {
        let bytes = record.as_ref().map_or(0, |record| record.encoded_bytes());
        if bytes > SETTINGS_BYTES_MAX
            && tables
                .get(key)?
                .is_none_or(|before| before.encoded_bytes() < bytes)
        {
            let text = format!(
                "{what} would have {bytes} bytes, which exceeds the limit of {SETTINGS_BYTES_MAX}"
            );
            return Err(Refusal::InvalidArgument(text).into());
        }
    }
    Ok(())
}
