//! The limits and switches of callbacks.

use crate::reply::Refusal;
use crate::tables::CallbackTotals;
use prost::Message;
use steadfast_proto::temporal::common::v1::Callback;

/// Limits the callbacks of a run, whatever the configuration says. The mutation that closes the run
/// schedules them all, and this many fit into its budget.
pub(crate) const COUNT_MAX: u64 = 2_000;
/// Limits their encoded bytes. The started event of the next run holds them all, and a worker must
/// be able to receive it.
pub(crate) const BYTES_MAX: u64 = 2 * 1024 * 1024;

/// The values of the dynamic configuration in one namespace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallbackLimits {
    /// `callback.maxPerExecution`; the callbacks of a workflow's updates count, too.
    pub count_max: u64,
    /// `system.maxCallbacksPerUpdateID`.
    pub per_update_max: u64,
    /// `frontend.callbackURLMaxLength`.
    pub url_bytes_max: u64,
    /// `frontend.callbackHeaderMaxLength`.
    pub header_bytes_max: u64,
    /// `history.enableUpdateCallbacks`.
    pub on_updates: bool,
    /// `activity.enableCallbacks`.
    pub on_activities: bool,
}

impl Default for CallbackLimits {
    fn default() -> Self {
        Self {
            count_max: COUNT_MAX,
            per_update_max: 32,
            url_bytes_max: 1_000,
            header_bytes_max: 8 * 1024,
            on_updates: false,
            on_activities: false,
        }
    }
}

impl CallbackLimits {
    /// Refuses callbacks that a run cannot take. `owner` is "a workflow" or "an activity".
    pub(crate) fn check(
        &self,
        totals: Option<CallbackTotals>,
        targets: &[Callback],
        owner: &str,
    ) -> Result<(), Refusal> {
        super::check_variants(targets)?;
        let CallbackTotals { count, bytes, .. } = totals.unwrap_or_default();
        let more_bytes: usize = targets.iter().map(Message::encoded_len).sum();
        let most = self.count_max;
        let text = if targets.is_empty() {
            return Ok(());
        } else if count + targets.len() as u64 > most {
            format!(
                "cannot attach more than {most} callbacks to {owner} ({count} callbacks already attached)"
            )
        } else if bytes + more_bytes as u64 > BYTES_MAX {
            format!(
                "cannot attach more than {BYTES_MAX} bytes of callbacks to {owner} ({bytes} bytes already attached)"
            )
        } else {
            return Ok(());
        };
        Err(Refusal::FailedPrecondition(text))
    }
}
