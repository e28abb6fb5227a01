//! Gives the callbacks of an imported execution the states that its description shows.

use super::{BYTES_MAX, COUNT_MAX, Callbacks, all, call_of};
use crate::import::{invalid, time};
use crate::outgoing::{self, CallKind};
use crate::reply::{Fault, Stop};
use crate::tables::keys::update_key;
use crate::tables::{Callback, CallbackState, DueKind, KEY_BYTES_MAX};
use prost::Message;
use std::collections::BTreeMap;
use steadfast_proto::temporal::callback::v1::CallbackInfo;
use steadfast_proto::temporal::enums::v1::CallbackState as Shown;

/// The update that a callback waits for, and the callback's description.
pub(crate) type Described = (Option<String>, CallbackInfo);

/// How far the execution has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Open,
    /// It is closed, and a later run may have its callbacks.
    PassedOn,
    Closed,
}

impl Callbacks<'_, '_> {
    /// The stored callbacks come from the events. One that is not described is not called again.
    pub(crate) fn take_states(&mut self, described: Vec<Described>, end: End) -> Result<(), Stop> {
        let may_wait = end != End::Closed;
        // Descriptions do not agree on the links of a callback, so these do not name it.
        let name =
            |update_id: Option<String>,
             callback: Option<&steadfast_proto::temporal::common::v1::Callback>| {
                let mut variant = callback.cloned().unwrap_or_default();
                variant.links.clear();
                (update_id, variant.encode_to_vec())
            };
        let mut shown: BTreeMap<_, Vec<CallbackInfo>> = BTreeMap::new();
        for (update_id, info) in described.into_iter().rev() {
            shown
                .entry(name(update_id, info.callback.as_ref()))
                .or_default()
                .push(info);
        }
        // A run that closes drops its buffered events, but keeps the callbacks that came with them.
        let mut unknown = shown.clone();
        for callback in all(self.set, self.run)? {
            unknown
                .get_mut(&name(callback.update_id, Some(&callback.target)))
                .and_then(Vec::pop);
        }
        for ((update_id, _), infos) in &unknown {
            for info in infos {
                self.add_unrecorded(update_id.as_deref(), info, end)?;
            }
        }
        if self.totals.count > COUNT_MAX || self.totals.bytes > BYTES_MAX {
            return Err(invalid("it has more callbacks than an execution can have"));
        }
        for mut callback in all(self.set, self.run)? {
            let has_ended = callback.state == CallbackState::Scheduled;
            if has_ended {
                self.totals.untried -= 1;
                outgoing::withdraw(
                    self.set,
                    &call_of(self.run, callback.number),
                    callback.url(),
                );
            }
            let own = name(callback.update_id.clone(), Some(&callback.target));
            match shown.get_mut(&own).and_then(Vec::pop) {
                Some(info)
                    if info.state() != Shown::Standby
                        || !may_wait
                        || has_ended && end == End::Open =>
                {
                    if callback.update_id.is_some() && !has_ended
                        || callback.update_id.is_none() && end == End::Open
                    {
                        return Err(invalid("a callback is due although its end has not come"));
                    }
                    self.take_attempts(&mut callback, &info);
                    self.put(callback);
                }
                Some(info) => {
                    // After a reset, the new run calls those of the open updates.
                    callback.state = CallbackState::Standby;
                    callback.registered_at =
                        time(info.registration_time.as_ref()).unwrap_or(callback.registered_at);
                    self.put(callback);
                }
                None => self.remove(&callback),
            }
        }
        Ok(())
    }

    /// Adds a described callback that no event has.
    fn add_unrecorded(
        &mut self,
        update_id: Option<&str>,
        info: &CallbackInfo,
        end: End,
    ) -> Result<(), Fault> {
        let Some(update_id) = update_id else {
            self.add(&info.request_id, info.callback.as_slice());
            return Ok(());
        };
        // Without a record of the update, the call would have no outcome to report.
        if let Some(target) = info.callback.as_ref().filter(|_| end != End::Open)
            && update_id.len() <= KEY_BYTES_MAX
            && self.set.get(&update_key(self.run, update_id))?.is_some()
        {
            let mut callback = self.create(&info.request_id, target);
            callback.update_id = Some(update_id.to_owned());
            self.schedule(callback);
        }
        Ok(())
    }

    fn take_attempts(&mut self, callback: &mut Callback, info: &CallbackInfo) {
        let call = call_of(self.run, callback.number);
        callback.registered_at =
            time(info.registration_time.as_ref()).unwrap_or(callback.registered_at);
        callback.triggered_at = self.set.now;
        callback.attempt = info.attempt.max(0);
        callback.last_attempt_at =
            time(info.last_attempt_complete_time.as_ref()).unwrap_or_default();
        callback.last_failure = info.last_attempt_failure.as_ref().map(super::call::text_of);
        callback.state = match (info.state(), time(info.next_attempt_schedule_time.as_ref())) {
            (Shown::Succeeded, _) => CallbackState::Succeeded,
            (Shown::Failed, _) => CallbackState::Failed,
            (Shown::BackingOff, Some(until)) => {
                let (kind, subject, attempt) =
                    (CallKind::Callback, callback.number, callback.attempt);
                self.set.add_due(
                    until,
                    self.run.clone(),
                    DueKind::CallRetry {
                        kind,
                        subject,
                        attempt,
                    },
                );
                CallbackState::BackingOff { until }
            }
            (
                Shown::Unspecified
                | Shown::Standby
                | Shown::Scheduled
                | Shown::BackingOff
                | Shown::Blocked,
                _,
            ) => {
                self.totals.untried += u64::from(callback.attempt == 0);
                outgoing::make_ready(self.set, &call, callback.url());
                CallbackState::Scheduled
            }
        };
    }
}
