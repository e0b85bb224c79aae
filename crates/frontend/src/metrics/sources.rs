//! Metrics of the sources of users.

use prometheus::{IntGaugeVec, Opts};
use quorid_directory::{SyncSource, Time};

#[derive(Debug)]
pub(super) struct Sources {
    last_success: IntGaugeVec,
    overdue: IntGaugeVec,
    failing: IntGaugeVec,
}

impl Sources {
    pub(super) fn new(
        register: impl Fn(Result<IntGaugeVec, prometheus::Error>) -> IntGaugeVec,
    ) -> Self {
        let gauge = |name, help| register(IntGaugeVec::new(Opts::new(name, help), &["source"]));
        Self {
            last_success: gauge(
                "quorid_source_last_success_timestamp_seconds",
                "When a source last finished a successful sync (Unix time); 0 if it never has",
            ),
            overdue: gauge(
                "quorid_source_overdue",
                "1 if a source is not paused and has not synced successfully for two sync \
                 intervals plus five minutes",
            ),
            failing: gauge(
                "quorid_source_failing",
                "1 if the last sync of a source failed",
            ),
        }
    }

    /// Replaces all values, so that a removed source has none.
    pub(super) fn set(&self, sources: &[SyncSource], now: Time) {
        for gauge in [&self.last_success, &self.overdue, &self.failing] {
            gauge.reset();
        }
        for source in sources {
            let set = |gauge: &IntGaugeVec, value: i64| {
                gauge
                    .with_label_values(&[source.settings.name.as_str()])
                    .set(value);
            };
            let seconds = source.last_success.unwrap_or_default().0 / 1_000;
            set(
                &self.last_success,
                i64::try_from(seconds).unwrap_or(i64::MAX),
            );
            set(&self.overdue, source.is_overdue(now).into());
            set(&self.failing, source.failure().is_some().into());
        }
    }
}

#[cfg(test)]
mod tests {
    use prometheus::TextEncoder;

    use super::*;
    use crate::metrics::Metrics;

    #[test]
    fn a_source_has_series_until_it_is_removed() {
        let metrics = Metrics::new();
        let text = || {
            TextEncoder::new()
                .encode_to_string(&metrics.registry.gather())
                .unwrap()
        };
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
