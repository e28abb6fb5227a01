//! The place of a run under a rule of `steadfast.workflowLimits`.
//!
//! A run asks for its place when it would get its first workflow task. Without a place it has no task.
//! Several runs can share one place: a child and its ancestor, or a run and the next one of its chain.

use super::{Closing, Execution};
use crate::event::Attributes;
use crate::places::{Lane, WAITS_FOR};
use crate::proto::{Proto, keyword_payload};
use crate::reply::{Fault, Refusal, Stop};
use crate::rules::Rule;
use crate::tables::{Place, Record, Run, WriteSet, keys, wrong_record};
use crate::{priority, read, task_queue, visibility};
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::enums::v1::{
    ResourceExhaustedCause, ResourceExhaustedScope, WorkflowExecutionStatus as Status,
};
use steadfast_proto::temporal::history::v1::WorkflowExecutionCanceledEventAttributes;

/// Limits the ancestors in which a child looks for a place to share.
const ANCESTORS_MAX: usize = 100;

impl Run {
    /// Returns the place for which the run waits.
    #[must_use]
    pub fn awaited_place(&self) -> Option<&Place> {
        let place = self.added.place.as_deref();
        place.filter(|place| place.number == 0 && self.close.is_none())
    }

    /// Returns the place that the run holds, or held until it closed.
    pub(crate) fn taken_place(&self) -> Option<&Place> {
        self.added.place.as_deref().filter(|it| it.number != 0)
    }

    /// Returns whether a waiting run can be admitted. The others are passed over, and keep their turn.
    pub(crate) fn is_in_line(&self) -> bool {
        self.awaited_place().is_some() && !self.is_paused() && self.quarantined.is_empty()
    }

    /// Refuses a call that needs a worker's answer from a run that waits for a place.
    pub fn check_not_waiting(&self) -> Result<(), Refusal> {
        self.awaited_place().map_or(Ok(()), |it| Err(waits(it)))
    }

    /// Moves a waiting run to its turn among the runs of its new priority.
    pub(crate) fn follow_priority(&mut self, set: &mut WriteSet<'_>) {
        let Some(mut place) = self.awaited_place().cloned() else {
            return;
        };
        let lane = place.lane(self.run.namespace);
        set.delete(keys::waiting_run_key(&lane, place.turn));
        place.turn = self.turn(task_queue::parts_of_number(place.turn).1);
        self.added.place = Some(Box::new(place));
        self.follow_in_line(set);
    }

    /// Orders waiting runs as a queue orders its tasks.
    fn turn(&self, sequence: u64) -> u64 {
        let priority = priority::key(self.priority.as_deref());
        task_queue::first_number(priority.unsigned_abs().into()) | sequence
    }

    /// Puts a waiting run into its line, or takes it out, as its state requires.
    pub(crate) fn follow_in_line(&self, set: &mut WriteSet<'_>) {
        let Some(place) = self.awaited_place() else {
            return;
        };
        let lane = place.lane(self.run.namespace);
        let key = keys::waiting_run_key(&lane, place.turn);
        if self.is_in_line() {
            set.put(key, Record::WaitingRun(self.run.clone()));
            set.changed_lanes.insert(lane);
        } else {
            set.delete(key);
        }
    }
}

fn waits(place: &Place) -> Refusal {
    Refusal::FailedPrecondition(format!(
        "Workflow waits for a place of the rule {}, so its code has not started. Send a signal, or \
         try again later.",
        place.rule
    ))
}

impl Execution<'_, '_> {
    /// Returns whether the run may get a workflow task. Asks for a place before the first one.
    pub(super) fn obtain_place(&mut self) -> Result<bool, Fault> {
        match self.next_place()? {
            Some(place) if place.number == 0 => self.wait_for(place)?,
            Some(place) => self.take(place)?,
            None => {}
        }
        if self.run.awaited_place().is_none() {
            // An imported run can have the attribute without the rule.
            return self.show_wait(None).map(|()| true);
        }
        if self.run.cancel_requested {
            // No code has run, so nothing needs a clean-up.
            let attributes = WorkflowExecutionCanceledEventAttributes::default();
            self.close(Closing {
                status: Status::Canceled,
                event: Attributes::WorkflowExecutionCanceledEventAttributes(attributes).into(),
                new_execution_run_id: String::new(),
            })?;
        }
        Ok(false)
    }

    /// Refuses an update of a run that waits for a place, or would have to.
    pub(crate) fn check_has_place(&self) -> Result<(), Stop> {
        match self.next_place()? {
            Some(place) if place.number == 0 => Err(waits(&place).into()),
            Some(_) | None => Ok(self.run.check_not_waiting()?),
        }
    }

    /// Refuses the start of a new run if too many wait with it.
    pub(crate) fn check_line_length(&self) -> Result<(), Stop> {
        let Some(place) = self.run.awaited_place() else {
            return Ok(());
        };
        let rule = self.limits.features.workflow_limits.named(&place.rule);
        let most = rule.map_or(u64::MAX, |rule| rule.waiting);
        if self.lane(place).counts(self.set)?.waiting <= most {
            return Ok(());
        }
        Err(Stop::Refused(Refusal::ResourceExhausted {
            cause: ResourceExhaustedCause::ConcurrentLimit.into(),
            scope: ResourceExhaustedScope::Namespace.into(),
            message: format!(
                "The rule {} lets {most} workflows wait for the key {:?}. Try again later, or raise \
                 its field waiting.",
                place.rule, place.key
            ),
        }))
    }

    /// Returns the place that the run gets if it asks now; `None` if it has asked, needs none,
    /// or is paused.
    fn next_place(&self) -> Result<Option<Place>, Fault> {
        let run = &self.run;
        // A run from before its rule does not count.
        let has_had_task = run.next_workflow_task > 1 || run.last_completed_started_event_id > 0;
        if has_had_task || run.added.place.is_some() || !self.is_open() || run.is_paused() {
            return Ok(None);
        }
        let Some(mut place) = self.place_by_rule() else {
            return Ok(None);
        };
        place.number = match self.place_of_ancestor(&place)? {
            Some(number) => number,
            None if self.lane(&place).admits_at_once(self.set)? => run.run.number,
            None => 0,
        };
        Ok(Some(place))
    }

    fn place_by_rule(&self) -> Option<Place> {
        let rule = self.limits.features.workflow_limits.of_run(&self.run);
        let rule = rule.filter(|_| self.set.follows(Rule::WorkflowLimits))?;
        Some(Place {
            rule: rule.name.clone(),
            key: rule.key_of(&self.run),
            ..Place::default()
        })
    }

    /// An ancestor may wait for this run. If the run waited for that ancestor's place, both would
    /// wait forever.
    fn place_of_ancestor(&self, wanted: &Place) -> Result<Option<u64>, Fault> {
        let mut parent = self.run.parent.as_ref().map(|parent| parent.run.clone());
        for _ in 0..ANCESTORS_MAX {
            let Some(named) = parent else { break };
            // After a reset or an import, another run of the id waits for the child.
            let current = read::resolve(self.set, named.namespace, &named.id, "")?;
            let Some(ancestor) = current.ok().filter(|run| run.close.is_none()) else {
                break;
            };
            let is_same_lane = |place: &&Place| {
                let own = (self.run.run.namespace, &wanted.rule, &wanted.key);
                (named.namespace, &place.rule, &place.key) == own
            };
            let is_same_chain = read::run(self.set, &named)?
                .is_none_or(|run| run.first_execution_run_id == ancestor.first_execution_run_id);
            if !is_same_chain {
                break;
            }
            if let Some(place) = ancestor.taken_place().filter(is_same_lane) {
                return Ok(Some(place.number));
            }
            parent = ancestor.parent.as_ref().map(|parent| parent.run.clone());
        }
        Ok(None)
    }

    /// Lets a new run keep the place of the run before it, if the same rule selects both.
    pub(super) fn keep_place(&mut self, before: Option<&Place>) -> Result<(), Fault> {
        let is_same_rule =
            |it: &&Place| self.place_by_rule().is_some_and(|own| own.rule == it.rule);
        match before.filter(is_same_rule) {
            Some(place) => self.take(place.clone()),
            None => Ok(()),
        }
    }

    /// Counts a run of a reset or an import. It does not wait, because its history has a workflow task.
    pub(super) fn take_place_at_once(&mut self) -> Result<(), Fault> {
        match self
            .place_by_rule()
            .filter(|_| self.run.added.place.is_none())
        {
            Some(mut place) => {
                place.number = self.run.run.number;
                self.take(place)
            }
            None => Ok(()),
        }
    }

    /// Gives a waiting run its place and its first workflow task, and writes the run back.
    pub(crate) fn admit(mut self) -> Result<(), Fault> {
        assert!(self.run.is_in_line(), "only runs in a line are admitted");
        let mut place = *self.run.added.place.take().expect("the run is in a line");
        self.stop_waiting(&place)?;
        place.number = self.run.run.number;
        self.take(place)?;
        self.schedule_workflow_task()?;
        self.finish()
    }

    /// Frees the place of a run that closes with this status, or ends its wait.
    pub(super) fn leave_place(&mut self, status: Status) -> Result<(), Fault> {
        self.show_wait(None)?;
        let Some(place) = self.run.added.place.clone() else {
            return Ok(());
        };
        if place.number == 0 {
            return self.stop_waiting(&place);
        }
        let is_stopped = matches!(status, Status::Terminated | Status::Canceled);
        if !(is_stopped && planted(Bug::FreedPlaceStaysEmpty)) {
            self.set.changed_lanes.insert(self.lane(&place));
        }
        self.count_holders(&place, -1)
    }

    /// Frees the place of a held copy that is deleted without a close.
    pub(crate) fn discard_place(mut self) -> Result<(), Fault> {
        if let Some(place) = self.run.taken_place().cloned() {
            self.count_holders(&place, -1)?;
        }
        Ok(())
    }

    fn take(&mut self, place: Place) -> Result<(), Fault> {
        self.count_holders(&place, 1)?;
        self.run.added.place = Some(Box::new(place));
        Ok(())
    }

    /// A place is taken from its first holder on, and until its last one closes.
    fn count_holders(&mut self, place: &Place, by: i64) -> Result<(), Fault> {
        let key = keys::place_holders_key(place.number);
        let before = match self.set.get(&key)?.as_deref() {
            Some(Record::PlaceHolders(count)) => *count,
            Some(other) => return Err(wrong_record(other)),
            None => 0,
        };
        let after = before.checked_add_signed(by);
        let after = after.expect("each holder is counted");
        match after {
            0 => self.set.delete(key),
            _ => self.set.put(key, Record::PlaceHolders(after)),
        }
        if before == 0 || after == 0 {
            self.lane(place).count(self.set, by, 0)?;
        }
        Ok(())
    }

    fn wait_for(&mut self, mut place: Place) -> Result<(), Fault> {
        place.turn = self.run.turn(self.set.meta.next_task);
        self.set.meta.next_task += 1;
        self.lane(&place).count(self.set, 0, 1)?;
        self.show_wait(Some(&place.rule))?;
        self.run.added.place = Some(Box::new(place));
        self.run.follow_in_line(self.set);
        let first = self.batch.first_mut().and_then(|it| it.attributes.as_mut());
        if let Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) = first {
            started.eager_execution_accepted = false;
        }
        Ok(())
    }

    fn stop_waiting(&mut self, place: &Place) -> Result<(), Fault> {
        let lane = self.lane(place);
        self.set.delete(keys::waiting_run_key(&lane, place.turn));
        lane.count(self.set, 0, -1)
    }

    /// Sets or removes the search attribute of a waiting run.
    fn show_wait(&mut self, rule: Option<&str>) -> Result<(), Fault> {
        let attributes = &mut self.run.search_attributes;
        let is_unchanged = rule.is_none() && !attributes.contains_key(WAITS_FOR);
        if is_unchanged || !self.set.follows(Rule::WorkflowLimits) {
            return Ok(());
        }
        let before = attributes.clone();
        match rule {
            Some(rule) => attributes.insert(WAITS_FOR.to_owned(), Proto(keyword_payload(rule))),
            None => attributes.remove(WAITS_FOR),
        };
        if self.is_new {
            return Ok(());
        }
        let row = keys::visibility_key(&self.run.run, self.run.times.started_at, None);
        visibility::change_attributes(self.set, &row, &before, &self.run.search_attributes)
    }

    fn lane(&self, place: &Place) -> Lane {
        place.lane(self.run.run.namespace)
    }
}
