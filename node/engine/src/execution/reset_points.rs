//! Auto reset points: where each build of a workflow's workers first completed a workflow task.

use super::Execution;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{ResetPoint, Run};
use crate::time::Timestamp;
use steadfast_proto::temporal::workflow::v1::{ResetPointInfo, ResetPoints};

/// Limits the points of a run. A new point replaces the oldest one.
const POINTS_MAX: usize = 20;
/// Limits the name of a build, because the run's record holds the points. Longer names get no point.
const BUILD_BYTES_MAX: usize = 1_000;

impl Execution<'_, '_> {
    /// Adds a point when this build has none in the chain yet.
    pub(crate) fn note_reset_point(
        &mut self,
        binary_checksum: &str,
        build_id: &str,
        completed_event_id: i64,
    ) {
        let points = &mut self.run.reset_points;
        let known = points
            .iter()
            .any(|point| point.binary_checksum == binary_checksum && point.build_id == build_id);
        if known || binary_checksum.len().max(build_id.len()) > BUILD_BYTES_MAX {
            return;
        }
        if points.len() >= POINTS_MAX {
            points.remove(0);
        }
        points.push(ResetPoint {
            binary_checksum: binary_checksum.to_owned(),
            build_id: build_id.to_owned(),
            run_id: String::new(),
            completed_event_id,
            created_at: self.set.now,
            expires_at: Timestamp(0),
        });
        if !binary_checksum.is_empty() && self.set.follows(Rule::BinaryChecksums) {
            let points = self.run.reset_points.iter();
            let checksums: Vec<String> = points
                .map(|point| point.binary_checksum.clone())
                .filter(|checksum| !checksum.is_empty())
                .collect();
            self.set_binary_checksums(&checksums);
        }
    }

    /// Returns the points for the next run. This run's own points expire when its retention ends.
    pub(crate) fn reset_points_for_next_run(&mut self) -> Result<Option<ResetPoints>, Fault> {
        let expires_here = self.set.follows(Rule::ResetPointsExpire);
        if self.run.reset_points.is_empty() {
            return Ok(expires_here.then(ResetPoints::default));
        }
        let expires_at = self
            .set
            .now
            .after(crate::retention::of(self.set, self.run.run.namespace)?);
        let mut carried = reset_points(&self.run);
        for (point, own) in carried.points.iter_mut().zip(&mut self.run.reset_points) {
            if own.run_id.is_empty() {
                point.expire_time = Some(expires_at.to_proto());
                if expires_here {
                    own.expires_at = expires_at;
                }
            }
        }
        Ok(Some(carried))
    }
}

/// Returns the points that a started event contains.
pub(super) fn carried_reset_points(carried: Option<&ResetPoints>) -> Vec<ResetPoint> {
    let points = carried.map_or(&[][..], |carried| &carried.points);
    let at =
        |time: Option<&prost_types::Timestamp>| time.map_or(Timestamp(0), Timestamp::from_proto);
    #[expect(deprecated, reason = "older workers name their build by a checksum")]
    let stored = |point: &ResetPointInfo| ResetPoint {
        binary_checksum: point.binary_checksum.clone(),
        build_id: point.build_id.clone(),
        run_id: point.run_id.clone(),
        completed_event_id: point.first_workflow_task_completed_id,
        created_at: at(point.create_time.as_ref()),
        expires_at: at(point.expire_time.as_ref()),
    };
    points.iter().take(POINTS_MAX).map(stored).collect()
}

/// A run's points as the API shows them.
#[must_use]
pub fn reset_points(run: &Run) -> ResetPoints {
    #[expect(deprecated, reason = "older workers name their build by a checksum")]
    let shown = |point: &ResetPoint| ResetPointInfo {
        build_id: point.build_id.clone(),
        binary_checksum: point.binary_checksum.clone(),
        run_id: if point.run_id.is_empty() {
            run.run_id.clone()
        } else {
            point.run_id.clone()
        },
        first_workflow_task_completed_id: point.completed_event_id,
        create_time: Some(point.created_at.to_proto()),
        expire_time: (point.expires_at != Timestamp(0)).then(|| point.expires_at.to_proto()),
        // A reset takes over pending children and external requests, so every point is usable.
        resettable: true,
    };
    ResetPoints {
        points: run.reset_points.iter().map(shown).collect(),
    }
}
