//! A page of metrics in Prometheus' text format. OpenMetrics would refuse Temporal's counters,
//! whose names do not end in `_total`.

use super::catalog::{self, Kind};
use prometheus::core::Collector;
use prometheus::{GaugeVec, TextEncoder};

/// A page of metrics.
#[derive(Debug, Default)]
pub struct Page(String);

impl Page {
    /// Begins a family of samples. Names get the prefix `steadfast_`.
    pub fn family(&mut self, name: &str, kind: &str) {
        self.heading(&format!("steadfast_{name}"), kind);
    }

    /// Adds one sample with labels.
    pub fn sample(&mut self, name: &str, labels: &str, value: u64) {
        self.0 += &format!("steadfast_{name}{{{labels}}} {value}\n");
    }

    /// Adds a number that only grows.
    pub fn counter(&mut self, name: &str, value: u64) {
        self.family(name, Kind::Counter.name());
        self.0 += &format!("steadfast_{name} {value}\n");
    }

    /// Adds a number that can also fall.
    pub fn gauge(&mut self, name: &str, value: u64) {
        self.family(name, Kind::Gauge.name());
        self.0 += &format!("steadfast_{name} {value}\n");
    }

    /// Adds a gauge of the catalog, by its whole name, with a value for each set of labels.
    pub(crate) fn gauges<const N: usize, S: AsRef<str>>(
        &mut self,
        name: &str,
        rows: impl IntoIterator<Item = ([S; N], f64)>,
    ) {
        let metric = catalog::metric(name);
        let gauges = GaugeVec::new(metric.options(), metric.labels).expect(catalog::VALID);
        for (labels, value) in rows {
            let labels = labels.each_ref().map(AsRef::as_ref);
            gauges.with_label_values(&labels).set(value);
        }
        self.collect(&[&gauges]);
    }

    pub(crate) fn collect(&mut self, collectors: &[&dyn Collector]) {
        for mut family in collectors.iter().flat_map(|one| one.collect()) {
            let Some(known) = catalog::find(family.name()) else {
                continue;
            };
            // Scripts may match whole lines, so the labels keep the order of the catalog.
            for sample in family.mut_metric() {
                let mut labels = sample.take_label();
                let place = |name: &str| known.labels.iter().position(|it| *it == name);
                labels.sort_by_key(|label| place(label.name()));
                sample.set_label(labels);
            }
            // The encoder refuses only a family without samples.
            if TextEncoder.encode_utf8(&[family], &mut self.0).is_err() {
                self.heading(known.name, known.kind.name());
            }
        }
    }

    #[must_use]
    pub fn done(self) -> String {
        self.0
    }

    fn heading(&mut self, name: &str, kind: &str) {
        if let Some(metric) = catalog::find(name) {
            self.0 += &format!("# HELP {name} {}\n", metric.help);
        }
        self.0 += &format!("# TYPE {name} {kind}\n");
    }
}
