//! Copies schedules, so that each action is taken once: by the source, or after the release here.
//!
//! The note of a schedule that the import pauses holds the time of its next action, and its old note.
//! So any later pass knows that the copy is not paused, and where it continues.

mod waiting;

use crate::executions::{CALLS_AT_ONCE, Named};
use crate::pass::{MOVED_ON, Mode, Pass, all_pages};
use crate::queue;
use crate::server::{Error, Server, found};
use futures::{StreamExt, TryStreamExt, stream};
use prost::Message;
use std::collections::BTreeSet;
use steadfast_engine::Timestamp;
use steadfast_engine::id::uuid_text;
use steadfast_engine::time::Span;
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{ImportKind, ImportSchedule};
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::schedule::v1::{BackfillRequest, SchedulePatch, ScheduleState};
use steadfast_proto::temporal::workflowservice::v1::{
    self as wire, DescribeScheduleResponse as Description,
};
use xxhash_rust::xxh3::xxh3_128;

const PAUSED_BY_IMPORT: &str = "Paused by steadfast import before ";
const OLD_NOTE: &str = " ns since 1970. Its note was: ";
/// An unpause needs a note.
const UNPAUSED: &str = "Unpaused by steadfast import";

async fn ids(server: &Server) -> Result<Vec<String>, Error> {
    all_pages(async |next_page_token| {
        let request = wire::ListSchedulesRequest {
            namespace: server.namespace(),
            maximum_page_size: 100,
            next_page_token,
            query: String::new(),
        };
        let page: wire::ListSchedulesResponse = server.call(request).await?;
        Ok((
            page.schedules
                .into_iter()
                .map(|it| it.schedule_id)
                .collect(),
            page.next_page_token,
        ))
    })
    .await
}

async fn describe(server: &Server, id: &str) -> Result<Option<Description>, Error> {
    found(
        server
            .call(wire::DescribeScheduleRequest {
                namespace: server.namespace(),
                schedule_id: id.to_owned(),
            })
            .await,
    )
}

/// Temporal's future times begin with the first that it has not taken. Those of Steadfast begin now.
async fn describe_original(pass: &Pass<'_>, id: &str) -> Result<Option<Description>, Error> {
    let mut described = describe(pass.source, id).await?;
    let info = described.as_mut().and_then(|it| it.info.as_mut());
    if let Some(next) = info.and_then(|it| it.future_action_times.first_mut())
        && let Some(exported) = waiting::export(pass, id).await?
    {
        *next = Timestamp(exported.taken_until.saturating_add(1)).to_proto();
    }
    Ok(described)
}

async fn patch(
    source: &Server,
    id: &str,
    described: &Description,
    patch: SchedulePatch,
) -> Result<(), Error> {
    let unique = [&described.conflict_token[..], &patch.encode_to_vec()].concat();
    let request = wire::PatchScheduleRequest {
        namespace: source.namespace(),
        schedule_id: id.to_owned(),
        patch: Some(patch),
        identity: "steadfast import".to_owned(),
        request_id: uuid_text(&xxh3_128(&unique).to_be_bytes()),
    };
    found(source.call::<_, wire::PatchScheduleResponse>(request).await).map(drop)
}

fn state_of(described: &Description) -> ScheduleState {
    described
        .schedule
        .as_ref()
        .and_then(|it| it.state.clone())
        .unwrap_or_default()
}

fn next_action_at(described: &Description) -> Option<Timestamp> {
    described
        .info
        .as_ref()?
        .future_action_times
        .first()
        .map(Timestamp::from_proto)
}

/// Returns the time of the next action and the old note of a schedule that an import has paused.
fn paused_by_import(state: &ScheduleState) -> Option<(Timestamp, String)> {
    let (at, note) = state
        .notes
        .strip_prefix(PAUSED_BY_IMPORT)?
        .split_once(OLD_NOTE)?;
    state
        .paused
        .then_some((Timestamp(at.parse().ok()?), note.to_owned()))
}

async fn pause(
    source: &Server,
    id: &str,
    running: &Description,
    next: Timestamp,
) -> Result<(), Error> {
    let pause = format!(
        "{PAUSED_BY_IMPORT}{}{OLD_NOTE}{}",
        next.0,
        state_of(running).notes
    );
    patch(
        source,
        id,
        running,
        SchedulePatch {
            pause,
            ..Default::default()
        },
    )
    .await
}

/// Returns the workflows that the schedules wait for.
pub(crate) async fn copy_all(pass: &Pass<'_>) -> Result<Vec<Named>, Error> {
    let mut all = BTreeSet::from_iter(ids(pass.source).await?);
    if pass.mode != Mode::Check {
        all.extend(ids(pass.target).await?);
    }
    let copies = stream::iter(&all).map(async |id| {
        let awaited = pass.settle(("schedule", id, ""), copy(pass, id).await)?;
        Ok::<_, Error>(awaited.unwrap_or_default())
    });
    copies.buffered(CALLS_AT_ONCE).try_concat().await
}

async fn copy(pass: &Pass<'_>, id: &str) -> Result<Vec<Named>, Error> {
    let mut original = describe_original(pass, id).await?;
    if let Some(running) = original.as_ref().filter(|it| !state_of(it).paused)
        && let Some(next) = next_action_at(running)
    {
        if pass.options.pause_schedules && pass.mode == Mode::Copy {
            pause(pass.source, id, running, next).await?;
            original = describe_original(pass, id).await?;
        } else {
            pass.note(match pass.mode {
                Mode::Check | Mode::Copy => "Schedules still act in the source, and a worker there would repeat their work. Import with --pause-schedules before the release.",
                Mode::Compare => "Schedules still act in the source, and a worker there would repeat their work. After the release, pause them there with `temporal schedule toggle`, or shut the source down.",
            });
        }
    }
    let changes = |described: &Description| {
        (
            described.conflict_token.clone(),
            described.info.as_ref().map(|it| it.action_count),
        )
    };
    if pass.mode == Mode::Compare
        && original.as_ref().map(changes) != describe(pass.target, id).await?.as_ref().map(changes)
    {
        return Err(Error::Refused(format!("{MOVED_ON} with --pause-schedules")));
    }
    let Some(mut original) = original else {
        return pass
            .write(id, Step::Remove(ImportKind::Schedule.into()))
            .await
            .map(|()| Vec::new());
    };
    pass.report().found.schedules += 1;
    let action = original
        .schedule
        .as_ref()
        .and_then(|it| it.action.as_ref()?.action.as_ref());
    if let Some(queue) = action.and_then(|Action::StartWorkflow(start)| start.task_queue.as_ref()) {
        queue::copy_both(pass, &queue.name).await?;
    }
    let taken_until = continue_after(&mut original, (pass.options.now)()).0;
    pass.write(
        id,
        Step::Schedule(ImportSchedule {
            described: original.encode_to_vec().into(),
            taken_until,
            ..waiting::read(
                pass,
                id,
                original.info.as_ref().map_or(0, |it| it.buffer_size),
            )
            .await?
        }),
    )
    .await?;
    Ok(original
        .info
        .unwrap_or_default()
        .running_workflows
        .into_iter()
        .map(Named::workflow)
        .collect())
}

/// Takes back the import's own pause, and returns the time up to which the source has acted. Only
/// the source's own times count, because clocks differ.
fn continue_after(described: &mut Description, now: Timestamp) -> Timestamp {
    let state = state_of(described);
    let next = match paused_by_import(&state) {
        Some((next, notes)) => {
            described.schedule.get_or_insert_default().state = Some(ScheduleState {
                paused: false,
                notes,
                ..state
            });
            Some(next)
        }
        None => next_action_at(described),
    };
    // The schedule can have acted between its description and its pause. A backfill can name a
    // time of the future.
    let actions = described.info.iter().flat_map(|info| &info.recent_actions);
    let times = actions.filter_map(|it| {
        Some([it.schedule_time?, it.actual_time?].map(|at| Timestamp::from_proto(&at)))
    });
    let taken = times
        .filter(|[planned, started]| planned <= started)
        .map(|[planned, _]| planned);
    taken.fold(
        next.map_or(now, |next| Timestamp(next.0.saturating_sub(1))),
        Timestamp::max,
    )
}

pub(crate) async fn unpause_all(source: &Server, catch_up: bool) -> Result<u64, Error> {
    let mut count = 0;
    for id in ids(source).await? {
        if let Some(described) = describe(source, &id).await?
            && let Some((_, note)) = paused_by_import(&state_of(&described))
        {
            let unpause = if note.is_empty() {
                UNPAUSED.to_owned()
            } else {
                note
            };
            patch(
                source,
                &id,
                &described,
                SchedulePatch {
                    unpause,
                    ..Default::default()
                },
            )
            .await?;
            if catch_up
                && let Some(running) = describe(source, &id).await?
                && let Some(missed) = missed_times(described, &running)
            {
                patch(
                    source,
                    &id,
                    &running,
                    SchedulePatch {
                        backfill_request: vec![missed],
                        ..Default::default()
                    },
                )
                .await?;
            }
            count += 1;
        }
    }
    Ok(count)
}

/// A paused schedule skips its times. Returns those of the import's pause that are inside the
/// catch-up window.
fn missed_times(mut paused: Description, running: &Description) -> Option<BackfillRequest> {
    // A backfill would be added to the limited actions, of which none was spent.
    if state_of(&paused).limited_actions {
        return None;
    }
    let after = continue_after(&mut paused, Timestamp(i64::MAX));
    let info = running.info.as_ref()?;
    let taken = info
        .recent_actions
        .iter()
        .filter_map(|it| it.schedule_time.as_ref());
    let times = taken
        .chain(&info.future_action_times)
        .map(Timestamp::from_proto);
    let resumed_at = times.filter(|at| *at > after).min()?;
    let window = Span::from_proto(running.schedule.as_ref()?.policies?.catchup_window.as_ref());
    let from = Timestamp((after.0 + 1).max(resumed_at.0.saturating_sub(window.0)));
    (from < resumed_at).then(|| BackfillRequest {
        start_time: Some(from.to_proto()),
        end_time: Some(Timestamp(resumed_at.0 - 1).to_proto()),
        overlap_policy: 0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use steadfast_proto::temporal::schedule::v1::{Schedule, ScheduleActionResult, ScheduleInfo};

    fn described(notes: &str, paused: bool, actions: &[(i64, i64)]) -> Description {
        let action = |(planned, started): &(i64, i64)| ScheduleActionResult {
            schedule_time: Some(Timestamp(*planned).to_proto()),
            actual_time: Some(Timestamp(*started).to_proto()),
            ..Default::default()
        };
        let state = Some(ScheduleState {
            notes: notes.to_owned(),
            paused,
            ..Default::default()
        });
        Description {
            schedule: Some(Schedule {
                state,
                ..Default::default()
            }),
            info: Some(ScheduleInfo {
                recent_actions: actions.iter().map(action).collect(),
                future_action_times: vec![Timestamp(900).to_proto()],
                ..Default::default()
            }),
            ..Default::default()
        }
    }

    #[test]
    fn a_copy_continues_with_the_first_action_that_the_source_has_not_taken() {
        let note = format!("{PAUSED_BY_IMPORT}200{OLD_NOTE}nightly");
        for (actions, taken_until) in [
            (&[(100, 101)][..], 199),
            (&[(100, 101), (200, 201)], 200),
            (&[(5_000, 150)], 199),
        ] {
            let mut paused = described(&note, true, actions);
            assert_eq!(
                continue_after(&mut paused, Timestamp(850)),
                Timestamp(taken_until)
            );
            assert_eq!(
                (state_of(&paused).paused, &*state_of(&paused).notes),
                (false, "nightly")
            );
        }
    }

    #[test]
    fn the_pause_of_an_operator_stays() {
        let mut paused = described("by hand", true, &[]);
        assert_eq!(continue_after(&mut paused, Timestamp(850)), Timestamp(899));
        assert!(state_of(&paused).paused);
    }
}
