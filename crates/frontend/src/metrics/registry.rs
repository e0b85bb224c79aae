//! Creates Prometheus metrics, and keeps their descriptions for the reference page.

use prometheus::{
    HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts,
    TextEncoder, core::Collector, proto::MetricType,
};

use super::LATENCIES;

/// Name, labels and type of a metric.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetricDescription {
    /// Name of the metric, such as `quorid_requests_total`.
    pub name: String,
    /// Names of the metric's labels.
    pub labels: Vec<String>,
    /// Type of the metric: counter, gauge or histogram.
    pub kind: MetricType,
    /// The text of the metric's `HELP` line.
    pub help: String,
}

/// All metrics of a server.
#[derive(Debug, Default)]
pub(super) struct Registry {
    collectors: prometheus::Registry,
    /// Kept separately, because `collectors` shows a metric with labels only after its first value.
    pub(super) descriptions: Vec<MetricDescription>,
}

impl Registry {
    /// Creates and registers a metric. Only vector types take labels.
    pub(super) fn add<M: Metric>(&mut self, name: &str, help: &str, labels: &[&str]) -> M {
        let metric = M::create(Opts::new(name, help), labels)
            .expect("names and labels are constants, and valid");
        self.descriptions.push(MetricDescription {
            name: name.to_owned(),
            labels: labels.iter().map(ToString::to_string).collect(),
            kind: metric.collect()[0].get_field_type(),
            help: help.to_owned(),
        });
        self.collectors
            .register(Box::new(metric.clone()))
            .expect("each name is registered once");
        metric
    }

    /// Returns the current values in the text format of Prometheus.
    pub(super) fn text(&self) -> String {
        TextEncoder::new()
            .encode_to_string(&self.collectors.gather())
            .expect("writing to memory, with metrics of valid names")
    }
}

/// Common constructor for the metric types of `prometheus`.
pub(super) trait Metric: Collector + Clone + 'static {
    fn create(options: Opts, labels: &[&str]) -> prometheus::Result<Self>;
}

impl Metric for IntCounter {
    fn create(options: Opts, _: &[&str]) -> prometheus::Result<Self> {
        Self::with_opts(options)
    }
}

impl Metric for IntGauge {
    fn create(options: Opts, _: &[&str]) -> prometheus::Result<Self> {
        Self::with_opts(options)
    }
}

impl Metric for IntCounterVec {
    fn create(options: Opts, labels: &[&str]) -> prometheus::Result<Self> {
        Self::new(options, labels)
    }
}

impl Metric for IntGaugeVec {
    fn create(options: Opts, labels: &[&str]) -> prometheus::Result<Self> {
        Self::new(options, labels)
    }
}

/// Histograms measure request durations, so they have the buckets [`LATENCIES`].
impl Metric for HistogramVec {
    fn create(options: Opts, labels: &[&str]) -> prometheus::Result<Self> {
        let options = HistogramOpts::from(options).buckets(LATENCIES.to_vec());
        Self::new(options, labels)
    }
}

/// A metric that mirrors a number kept elsewhere in the server.
pub(super) trait Sampled<V> {
    /// Sets a gauge to `value`, or raises a counter to it.
    fn update(&self, value: V);
}

impl<V: TryInto<i64>> Sampled<V> for IntGauge {
    fn update(&self, value: V) {
        self.set(value.try_into().unwrap_or(i64::MAX));
    }
}

impl Sampled<u64> for IntCounter {
    fn update(&self, total: u64) {
        self.inc_by(total.saturating_sub(self.get()));
    }
}
