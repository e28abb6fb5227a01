//! The durations of the calls that do not wait, from the histograms of all methods.

use super::catalog::BUCKETS;
use crate::api::rpc::Rpc;
use prometheus::HistogramVec;
use prometheus::core::Collector;

/// A histogram of calls.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Latencies {
    pub(crate) calls: u64,
    /// The number of calls that took at most as long as each of [`BUCKETS`].
    within: [u64; BUCKETS.len()],
}

impl Latencies {
    /// Adds up histograms whose label is the method.
    pub(super) fn of(durations: &HistogramVec) -> Self {
        let waits = |name: &str| Rpc::named(name).is_some_and(|rpc| rpc.kind.may_wait());
        let (families, mut sum) = (durations.collect(), Self::default());
        for method in families.iter().flat_map(|family| family.get_metric()) {
            if method.get_label().iter().any(|label| waits(label.value())) {
                continue;
            }
            let histogram = method.get_histogram();
            sum.calls += histogram.get_sample_count();
            for (within, bucket) in sum.within.iter_mut().zip(histogram.get_bucket()) {
                *within += bucket.cumulative_count();
            }
        }
        sum
    }

    /// Returns the calls that came after an earlier histogram.
    pub(crate) fn since(&self, earlier: &Self) -> Self {
        Self {
            calls: self.calls.saturating_sub(earlier.calls),
            within: std::array::from_fn(|at| self.within[at].saturating_sub(earlier.within[at])),
        }
    }

    /// Estimates a quantile as Prometheus does: the calls of a bucket are spread evenly over it.
    /// Returns 0 without calls.
    pub(crate) fn quantile_ms(&self, share: f64) -> f64 {
        if self.calls == 0 {
            return 0.0;
        }
        let rank = share * self.calls as f64;
        let (mut lower, mut faster) = (0.0, 0.0);
        for (upper, within) in BUCKETS.into_iter().zip(self.within.map(|it| it as f64)) {
            if within >= rank {
                return 1e3 * (lower + (upper - lower) * (rank - faster) / (within - faster));
            }
            (lower, faster) = (upper, within);
        }
        1e3 * lower
    }
}

#[cfg(test)]
mod tests {
    use super::super::catalog::histograms;
    use super::*;

    #[test]
    fn quantiles_cover_the_new_calls_that_do_not_wait() {
        let durations = histograms("steadfast_rpc_duration_seconds");
        let observe = |method, seconds| durations.with_label_values(&[method]).observe(seconds);
        observe("Start", 2.0);
        let earlier = Latencies::of(&durations);
        assert!(earlier.since(&earlier).quantile_ms(0.5).abs() < 1e-9);
        for method in ["Start", "Signal", "PollActivityTaskQueue", "QueryWorkflow"] {
            observe(method, 0.007);
            observe(method, 60.0);
        }
        let new = Latencies::of(&durations).since(&earlier);
        assert_eq!(new.calls, 4);
        assert!((new.quantile_ms(0.25) - 7.5).abs() < 1e-9);
        assert!((new.quantile_ms(0.99) - 10_000.0).abs() < 1e-9);
    }
}
