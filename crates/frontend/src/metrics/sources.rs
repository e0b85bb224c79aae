//! Metrics of the sources: the HR files and LDAP servers that users are synced from.

use prometheus::IntGaugeVec;
use quorid_directory::{SyncSource, Time};

use super::registry::{Registry, Sampled as _};

/// Name and help text of a gauge, and a function that computes its value at a given time.
type Gauge = (&'static str, &'static str, fn(&SyncSource, Time) -> u64);

const GAUGES: [Gauge; 3] = [
    (
        "quorid_source_last_success_timestamp_seconds",
        "When a source last finished a successful sync (Unix time); 0 if it never has",
        |source, _| source.last_success.unwrap_or_default().0 / 1_000,
    ),
    (
        "quorid_source_overdue",
        "1 if a source is not paused and has not synced successfully for two sync intervals plus \
         five minutes",
        |source, now| source.is_overdue(now).into(),
    ),
    (
        "quorid_source_failing",
        "1 if the last sync of a source failed",
        |source, _| source.failure().is_some().into(),
    ),
];

#[derive(Debug)]
pub(super) struct Sources([IntGaugeVec; GAUGES.len()]);

impl Sources {
    pub(super) fn new(registry: &mut Registry) -> Self {
        Self(GAUGES.map(|(name, help, _)| registry.add(name, help, &["source"])))
    }

    /// Replaces all values, so that a removed source has none.
    pub(super) fn set(&self, sources: &[SyncSource], now: Time) {
        for (gauge, (_, _, value)) in self.0.iter().zip(GAUGES) {
            gauge.reset();
            for source in sources {
                let labels = [source.settings.name.as_str()];
                gauge.with_label_values(&labels).update(value(source, now));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Metrics;

    #[test]
    fn a_source_has_series_until_it_is_removed() {
        let metrics = Metrics::new();
        let text = || metrics.registry.text();
        let mut source = SyncSource::default();
        source.settings.name = "hr".to_owned();
        source.last_success = Some(Time(7_000));
        let now = Time(3 * 86_400_000);

        metrics.show_sources(&[source], now);
        for sample in [
            "quorid_source_last_success_timestamp_seconds{source=\"hr\"} 7\n",
            "quorid_source_overdue{source=\"hr\"} 1\n",
            "quorid_source_failing{source=\"hr\"} 0\n",
        ] {
            assert!(text().contains(sample), "{sample}");
        }
        metrics.show_sources(&[], now);
        assert!(!text().contains("quorid_source_"));
    }
}
