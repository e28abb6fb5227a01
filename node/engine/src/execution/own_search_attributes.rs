//! Search attributes that the server itself sets: the builds of the workers of a run, repeated
//! failures of its workflow tasks, its pause, and the types of its paused activities.

use super::Execution;
use crate::proto::{Proto, keyword_list_payload};
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{Record, Records, keys, wrong_record};
use std::collections::BTreeMap;

pub(super) const BUILD_IDS: &str = "BuildIds";
const BINARY_CHECKSUMS: &str = "BinaryChecksums";
pub(super) const UNVERSIONED: &str = "unversioned";
/// Limits the listed builds. The oldest build makes room for a new one.
const BUILDS_MAX: usize = 20;

const PAUSE_INFO: &str = "TemporalPauseInfo";
const PAUSED_TYPE: &str = "property:activityType=";
pub(crate) const REPORTED_PROBLEMS: &str = "TemporalReportedProblems";
/// From this number of consecutive failures or time-outs on, a run is reported as a problem.
const PROBLEM_ATTEMPTS: i32 = 5;

/// Returns whether the server sets this search attribute.
pub(crate) fn is_set_by_server(name: &str) -> bool {
    [BUILD_IDS, BINARY_CHECKSUMS, PAUSE_INFO, REPORTED_PROBLEMS].contains(&name)
}

impl Execution<'_, '_> {
    /// Adds the build of a worker that completed a workflow task without versioning.
    pub(crate) fn note_build_id(&mut self, build_id: Option<&str>) {
        let mut builds = self.keyword_list(BUILD_IDS);
        let before = builds.len();
        let keeps_newest = self.set.follows(Rule::NewestBuildIds);
        let mut note = |build: String| {
            if !builds.contains(&build) && (keeps_newest || builds.len() < BUILDS_MAX) {
                builds.push(build);
            }
        };
        note(UNVERSIONED.to_owned());
        if let Some(build_id) = build_id.filter(|build_id| !build_id.is_empty()) {
            note(format!("{UNVERSIONED}:{build_id}"));
        }
        if builds.len() != before {
            // As in Temporal, the entry `unversioned` keeps the first place.
            let oldest = usize::from(builds.first().is_some_and(|first| first == UNVERSIONED));
            let excess = builds.len().saturating_sub(BUILDS_MAX);
            builds.drain(oldest..oldest + excess);
            self.set_keyword_list(BUILD_IDS, &builds);
        }
    }

    pub(super) fn keyword_list(&self, name: &str) -> Vec<String> {
        let known = self.run.search_attributes.get(name);
        known
            .and_then(|payload| serde_json::from_slice(&payload.data).ok())
            .unwrap_or_default()
    }

    /// Sets the list of builds that older workers identify by a checksum.
    pub(super) fn set_binary_checksums(&mut self, checksums: &[String]) {
        self.set_keyword_list(BINARY_CHECKSUMS, checksums);
    }

    /// Reports a failed or timed-out workflow task, from [`PROBLEM_ATTEMPTS`] on.
    pub(crate) fn note_problem(&mut self, attempt: i32, category: &str, cause: &str) {
        let mut problem = vec![
            format!("category={category}"),
            format!("cause={category}Cause{cause}"),
        ];
        if self.set.follows(Rule::ProblemsSinceSuccess) {
            let added = &mut self.run.added;
            // Later attempts write no event, so the history would not show their cause.
            if attempt == 1 || added.problem.is_empty() {
                added.problem = problem;
            }
            problem = added.problem.clone();
        }
        if attempt.max(self.run.added.failed_tasks) >= PROBLEM_ATTEMPTS {
            self.set_keyword_list(REPORTED_PROBLEMS, &problem);
        }
    }

    /// Counts a workflow task that a worker did not complete. The attempt cannot serve as this count,
    /// because new events set it back to 1. A task of a sticky queue does not count.
    pub(crate) fn count_failed_task(&mut self) {
        if self.set.follows(Rule::ProblemsSinceSuccess) && self.run.sticky.is_none() {
            self.run.added.failed_tasks = self.run.added.failed_tasks.saturating_add(1);
        }
    }

    /// Removes the reported problems after a workflow task succeeded.
    pub(crate) fn clear_problems(&mut self) {
        self.run.search_attributes.remove(REPORTED_PROBLEMS);
        self.run.added.failed_tasks = 0;
        self.run.added.problem.clear();
    }

    /// Updates the search attribute that lists the pause of the workflow and the types of paused
    /// activities. `changes` has the type of each activity whose pause has just begun (true) or ended.
    pub(crate) fn note_pauses(&mut self, changes: Vec<(String, bool)>) -> Result<(), Fault> {
        let types = match self.take_paused_types() {
            Some(mut types) => {
                for (name, is_paused) in changes {
                    let count = types.entry(name).or_default();
                    *count = count.saturating_add_signed(if is_paused { 1 } else { -1 });
                }
                types.retain(|_, count| *count > 0);
                types
            }
            None => self.count_paused_types()?,
        };
        self.set_pause_info(&types);
        match self.set.follows(Rule::PausesAreCounted) {
            true => self.run.added.paused_types = types,
            false => self.paused_types = Some(types),
        }
        Ok(())
    }

    /// Returns the counts from before this change; `None` if they are unknown.
    fn take_paused_types(&mut self) -> Option<BTreeMap<String, u32>> {
        if !self.set.follows(Rule::PausesAreCounted) {
            return self.paused_types.take();
        }
        let types = std::mem::take(&mut self.run.added.paused_types);
        let is_paused_type = |entry: &String| entry.starts_with(PAUSED_TYPE);
        // Older rules paused activities and kept no count.
        let is_unknown =
            types.is_empty() && self.keyword_list(PAUSE_INFO).iter().any(is_paused_type);
        (!is_unknown).then_some(types)
    }

    fn count_paused_types(&self) -> Result<BTreeMap<String, u32>, Fault> {
        let prefix = keys::activity_prefix(&self.run.run);
        let mut types = BTreeMap::new();
        for found in Records::under(&*self.set, &prefix) {
            let (_, record) = found?;
            let Record::Activity(activity) = &*record else {
                return Err(wrong_record(&record));
            };
            if let Some(name) = activity.paused_type() {
                *types.entry(name).or_default() += 1;
            }
        }
        Ok(types)
    }

    fn set_pause_info(&mut self, types: &BTreeMap<String, u32>) {
        let mut entries = Vec::new();
        if let Some(pause) = &self.run.added.pause {
            entries.push(format!("Workflow:{}", self.run.run.id));
            entries.extend((!pause.reason.is_empty()).then(|| format!("Reason:{}", pause.reason)));
        }
        entries.extend(types.keys().map(|name| format!("{PAUSED_TYPE}{name}")));
        if entries.is_empty() {
            self.run.search_attributes.remove(PAUSE_INFO);
        } else {
            self.set_keyword_list(PAUSE_INFO, &entries);
        }
    }

    fn set_keyword_list(&mut self, name: &str, values: &[String]) {
        let payload = keyword_list_payload(values);
        self.run
            .search_attributes
            .insert(name.to_owned(), Proto(payload));
    }
}
