//! The metrics of clients' calls, under our names and under Temporal's.

use super::catalog::{counters, gauges, histograms};
use super::labels::Admitted;
use super::{Latencies, Page};
use prometheus::{HistogramVec, IntCounterVec, IntGaugeVec};
use std::time::Duration;
use tonic::Code;

/// Stands for methods that are not served, because callers must not choose the names on the page.
pub(crate) const OTHER_METHOD: &str = "other";
/// Temporal's word for a namespace that does not exist.
const UNKNOWN_NAMESPACE: &str = "_unknown_";
const FRONTEND: &str = "frontend";

/// A finished call.
#[derive(Debug)]
pub(crate) struct Answered<'a> {
    pub(crate) method: &'static str,
    pub(crate) is_operator: bool,
    pub(crate) namespace: &'a str,
    pub(crate) code: Code,
    /// Whether the server has no fault, whatever the code says.
    pub(crate) is_callers_fault: bool,
    pub(crate) took: Duration,
}

#[derive(Debug)]
pub(crate) struct Calls {
    namespaces: Admitted<String, ()>,
    rpcs: IntCounterVec,
    micros: IntCounterVec,
    durations: HistogramVec,
    by_namespace: IntCounterVec,
    requests: IntCounterVec,
    errors: IntCounterVec,
    errors_with_type: IntCounterVec,
    exhausted: IntCounterVec,
    unauthorized: IntCounterVec,
    latency: HistogramVec,
    pending: IntGaugeVec,
}

impl Default for Calls {
    fn default() -> Self {
        Self {
            namespaces: Admitted::default(),
            rpcs: counters("steadfast_rpcs_total"),
            micros: counters("steadfast_rpc_microseconds_total"),
            durations: histograms("steadfast_rpc_duration_seconds"),
            by_namespace: counters("steadfast_namespace_rpcs_total"),
            requests: counters("service_requests"),
            errors: counters("service_errors"),
            errors_with_type: counters("service_error_with_type"),
            exhausted: counters("service_errors_resource_exhausted"),
            unauthorized: counters("service_errors_unauthorized"),
            latency: histograms("service_latency"),
            pending: gauges("service_pending_requests"),
        }
    }
}

impl Calls {
    pub(crate) fn change_pending(&self, method: &'static str, change: i64) {
        self.pending
            .with_label_values(&[method, FRONTEND])
            .add(change);
    }

    /// `exists` is asked about a namespace that is new here.
    pub(crate) fn count(&self, call: &Answered<'_>, exists: impl FnOnce(&str) -> bool) {
        let is_served = call.code != Code::Unimplemented;
        let method = if is_served { call.method } else { OTHER_METHOD };
        self.rpc(method, call.code.into(), call.took);
        let namespace = self.namespace_rpc(call.namespace, call.code.into(), exists);
        let prefixed = call.is_operator.then(|| format!("Operator{}", call.method));
        let operation = prefixed.as_deref().unwrap_or(call.method);
        let labels = [namespace.unwrap_or(UNKNOWN_NAMESPACE), operation, FRONTEND];
        self.requests.with_label_values(&labels).inc();
        let latency = self.latency.with_label_values(&labels);
        latency.observe(call.took.as_secs_f64());
        let is_own_fault = !call.is_callers_fault
            && matches!(
                call.code,
                Code::Unknown | Code::Internal | Code::Unavailable | Code::DataLoss
            );
        // Also adds 0, so that a share of errors has a value before the first error.
        let errors = self.errors.with_label_values(&labels);
        errors.inc_by(is_own_fault.into());
        match call.code {
            Code::Ok => return,
            Code::ResourceExhausted => self.exhausted.with_label_values(&labels).inc(),
            Code::PermissionDenied | Code::Unauthenticated => {
                self.unauthorized.with_label_values(&labels).inc();
            }
            _ => {}
        }
        let error_type = format!("serviceerror_{:?}", call.code).replace("Cancelled", "Canceled");
        let labels = [labels[0], operation, FRONTEND, &error_type];
        self.errors_with_type.with_label_values(&labels).inc();
    }

    /// Returns the durations of all calls so far, except those that wait.
    pub(crate) fn latencies(&self) -> Latencies {
        Latencies::of(&self.durations)
    }

    pub(super) fn rpc(&self, method: &str, code: i32, took: Duration) {
        let labels = [method, &code.to_string()];
        self.rpcs.with_label_values(&labels).inc();
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.micros.with_label_values(&labels).inc_by(micros);
        let durations = self.durations.with_label_values(&[method]);
        durations.observe(took.as_secs_f64());
    }

    /// Returns the label of a namespace that exists. It is empty beyond the limit of labels.
    pub(super) fn namespace_rpc<'a>(
        &self,
        name: &'a str,
        code: i32,
        exists: impl FnOnce(&str) -> bool,
    ) -> Option<&'a str> {
        let label = match self.namespaces.get(name) {
            Some(()) => name,
            None if name.is_empty() || !exists(name) => return None,
            None => self.namespaces.admit(name, || ()).map_or("", |()| name),
        };
        let labels = [label, &code.to_string()];
        self.by_namespace.with_label_values(&labels).inc();
        Some(label)
    }

    pub(super) fn render(&self, page: &mut Page) {
        page.collect(&[
            &self.rpcs,
            &self.micros,
            &self.durations,
            &self.by_namespace,
            &self.requests,
            &self.errors,
            &self.errors_with_type,
            &self.exhausted,
            &self.unauthorized,
            &self.latency,
            &self.pending,
        ]);
    }
}

#[cfg(test)]
mod tests {
    use super::super::labels::LABELS_MAX;
    use super::*;

    fn page_after(calls: impl IntoIterator<Item = (String, Code)>) -> String {
        let metrics = Calls::default();
        for (namespace, code) in calls {
            let call = Answered {
                method: "Start",
                is_operator: false,
                namespace: &namespace,
                code,
                is_callers_fault: false,
                took: Duration::from_millis(2),
            };
            metrics.count(&call, |name| name != "none");
        }
        let mut page = Page::default();
        metrics.render(&mut page);
        page.done()
    }

    #[test]
    fn calls_are_counted_under_names_that_callers_cannot_choose() {
        let calls = [
            ("a", Code::Ok),
            ("a", Code::Unavailable),
            ("a\"\\\n", Code::Unimplemented),
            ("none", Code::NotFound),
        ];
        let page = page_after(calls.map(|(name, code)| (name.to_owned(), code)));
        let of = |name| format!(r#"namespace="{name}",operation="Start",service_name="frontend""#);
        for line in [
            r#"steadfast_rpcs_total{method="Start",code="14"} 1"#,
            r#"steadfast_rpcs_total{method="other",code="12"} 1"#,
            r#"steadfast_rpc_microseconds_total{method="Start",code="0"} 2000"#,
            r#"steadfast_rpc_duration_seconds_bucket{method="Start",le="0.001"} 0"#,
            r#"steadfast_rpc_duration_seconds_bucket{method="Start",le="0.0025"} 3"#,
            r#"steadfast_namespace_rpcs_total{namespace="a\"\\\n",code="12"} 1"#,
            &format!("service_requests{{{}}} 2", of("a")),
            &format!("service_errors{{{}}} 1", of("a")),
            &format!("service_errors{{{}}} 0", of("_unknown_")),
        ] {
            assert!(page.lines().any(|found| found == line), "{line} in\n{page}");
        }
        assert!(page.contains("serviceerror_NotFound") && !page.contains("none"));
        assert_eq!(
            page.matches("# HELP").count(),
            page.matches("# TYPE").count()
        );
    }

    #[test]
    fn namespaces_beyond_the_limit_are_counted_together() {
        let page = page_after((0..LABELS_MAX + 2).map(|number| (number.to_string(), Code::Ok)));
        assert!(page.contains(r#"steadfast_namespace_rpcs_total{namespace="",code="0"} 2"#));
        assert_eq!(page.matches("\nservice_requests{").count(), LABELS_MAX + 1);
    }
}
