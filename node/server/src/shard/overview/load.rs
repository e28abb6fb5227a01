//! The load of the cluster in the last hour.
//!
//! A call is counted only by the node that has the client's connection. So each node samples its own
//! calls, in intervals that end at the same times on all nodes, and adds up the samples of all
//! members. All nodes then have the same history, whichever node leads.

use crate::telemetry::Latencies;
use std::collections::BTreeMap;
use steadfast_proto::internal::admin::v1::LoadSample;
use tokio::time::Instant;

pub(super) const SAMPLE_SECONDS: u32 = 10;
const SAMPLE_MS: i64 = SAMPLE_SECONDS as i64 * 1_000;
const HISTORY_MS: i64 = 3_600_000;
/// The samples of all members have arrived this long after the end of their interval: a member
/// needs up to a second to take its sample, and another to send it.
const ARRIVAL_MS: i64 = 2_500;

/// Takes the samples of this node.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Sampler {
    /// The start of the current interval, when its measurement began, and the calls before it.
    begun: Option<(i64, Instant, Latencies)>,
}

impl Sampler {
    /// Returns a sample if an interval has ended since the last call.
    pub(super) fn sample(
        &mut self,
        now_ms: i64,
        calls: impl FnOnce() -> Latencies,
    ) -> Option<LoadSample> {
        let end_ms = now_ms - now_ms.rem_euclid(SAMPLE_MS);
        if self.begun.is_some_and(|(start_ms, ..)| start_ms == end_ms) {
            return None;
        }
        let (now, calls) = (Instant::now(), calls());
        let (_, began, earlier) = self.begun.replace((end_ms, now, calls))?;
        let (calls, seconds) = (calls.since(&earlier), (now - began).as_secs_f64());
        (seconds > 0.0).then(|| LoadSample {
            end_ms,
            calls_per_second: calls.calls as f64 / seconds,
            latency_p50_ms: calls.quantile_ms(0.5),
            latency_p99_ms: calls.quantile_ms(0.99),
        })
    }
}

/// The samples of the last hour, by their end and their member.
#[derive(Debug, Default)]
pub(super) struct LoadHistory(BTreeMap<i64, BTreeMap<u64, LoadSample>>);

impl LoadHistory {
    /// Adds a member's sample, which may arrive many times. Keeps only the samples of the last hour,
    /// also if a clock has jumped.
    pub(super) fn add(&mut self, member: u64, sample: LoadSample, now_ms: i64) {
        let of_members = self.0.entry(sample.end_ms).or_default();
        if of_members.insert(member, sample).is_none() {
            let kept = now_ms - HISTORY_MS..=now_ms + SAMPLE_MS;
            self.0.retain(|end_ms, _| kept.contains(end_ms));
        }
    }

    /// Returns the complete samples of the whole cluster, the oldest first.
    pub(super) fn samples(&self, now_ms: i64) -> Vec<LoadSample> {
        let complete = self.0.range(now_ms - HISTORY_MS..=now_ms - ARRIVAL_MS);
        complete.map(|(end_ms, all)| sum(*end_ms, all)).collect()
    }
}

/// Quantiles cannot be added. The medians are weighted by their calls. The highest 99th percentile
/// counts, so that a slow node shows. Both are exact if the clients use one node.
fn sum(end_ms: i64, of_members: &BTreeMap<u64, LoadSample>) -> LoadSample {
    let busy = || of_members.values().filter(|it| it.calls_per_second > 0.0);
    let total = busy().fold(0.0, |total, it| total + it.calls_per_second);
    let weighted = busy().map(|it| it.latency_p50_ms * it.calls_per_second / total);
    LoadSample {
        end_ms,
        calls_per_second: total,
        latency_p50_ms: weighted.fold(0.0, |sum, part| sum + part),
        latency_p99_ms: busy().map(|it| it.latency_p99_ms).fold(0.0, f64::max),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(end_ms: i64, calls_per_second: f64, p50: f64, p99: f64) -> LoadSample {
        LoadSample {
            end_ms,
            calls_per_second,
            latency_p50_ms: p50,
            latency_p99_ms: p99,
        }
    }

    #[test]
    fn each_member_counts_once_when_all_samples_have_arrived() {
        let mut history = LoadHistory::default();
        for _ in 0..2 {
            history.add(1, sample(0, 30.0, 2.0, 5.0), 0);
            history.add(2, sample(0, 10.0, 6.0, 9.0), 0);
            history.add(3, sample(0, 0.0, 0.0, 0.0), 0);
        }
        assert_eq!(history.samples(ARRIVAL_MS - 1), []);
        assert_eq!(history.samples(ARRIVAL_MS), [sample(0, 40.0, 3.0, 9.0)]);
    }

    #[test]
    fn only_the_last_hour_is_kept_whatever_the_clocks_of_the_members_show() {
        let mut history = LoadHistory::default();
        let ends = (0..1_000).map(|number| number * SAMPLE_MS);
        for end_ms in ends {
            for (member, offset_ms) in [(1, 0), (2, 2 * HISTORY_MS), (3, -2 * HISTORY_MS)] {
                history.add(
                    member,
                    sample(end_ms + offset_ms, 1.0, 1.0, 1.0),
                    end_ms + 1,
                );
            }
        }
        assert_eq!(history.0.len(), 360);
        assert!(history.0.values().all(|members| members.len() == 1));
    }
}
