//! Bar charts of the last hour or day for the web console. The server draws them as SVG, so they need no script.

use std::fmt::Write as _;

use quorid_frontend::metrics::{MINUTES, OneMinuteServerStatistics};
use quorid_service::LoginCounts;

/// Width of a chart's bar including the gap after it, and width of the gap, in SVG units.
const STEP: usize = 5;
const GAP: usize = 1;
const HEIGHT: f64 = 60.0;

/// Bar chart of a metric over time.
#[derive(Debug)]
pub(crate) struct LastHourMetricChart {
    pub(crate) name: &'static str,
    /// Current value and maximum of the chart as text, which screen readers can read too.
    pub(crate) said: String,
    /// SVG path data that draws the bars of the chart.
    pub(crate) bars: String,
    /// Label of the left end of the time axis.
    pub(crate) since: &'static str,
    /// Whether the bars count failures.
    pub(crate) is_bad: bool,
}

impl LastHourMetricChart {
    /// Draws a bar chart with one value for each minute. The last value is that of the current minute.
    fn new(name: &'static str, unit: &str, values: &[f64]) -> Self {
        let most = values.iter().copied().fold(0.0, f64::max);
        let now = values.last().copied().unwrap_or(0.0);
        let ago = values.iter().rev().position(|it| *it >= most).unwrap_or(0);
        let when = match ago {
            _ if most <= 0.0 => " during the whole hour".to_owned(),
            0 => ", the maximum of the last hour".to_owned(),
            1 => format!("; maximum {}, a minute ago", rounded(most)),
            ago => format!("; maximum {}, {ago} minutes ago", rounded(most)),
        };
        Self {
            name,
            said: format!("{} {unit}{when}", rounded(now)),
            bars: bars(values, MINUTES + 1),
            since: "an hour ago",
            is_bad: false,
        }
    }
}

/// Draws the last values of a chart that has room for `places` bars.
fn bars(values: &[f64], places: usize) -> String {
    let most = values.iter().copied().fold(0.0, f64::max);
    let (mut bars, whole) = (String::new(), (MINUTES + 1) * STEP);
    for (place, value) in (places.saturating_sub(values.len())..).zip(values) {
        if *value > 0.0 {
            // In the chart, every value above zero gets a visible bar.
            let height = (HEIGHT * value / most).max(1.0);
            let (left, width) = (place * whole / places, whole / places - GAP);
            let drawn = write!(bars, "M{left} {HEIGHT}v-{height:.1}h{width}V{HEIGHT}z");
            drawn.expect("writing to memory");
        }
    }
    bars
}

/// Creates the charts of logins and failed logins, with one bar for each hour.
pub(crate) fn of_logins(hours: &[LoginCounts]) -> Vec<LastHourMetricChart> {
    let chart = |name, is_bad, count: fn(&LoginCounts) -> u64| {
        let counts: Vec<_> = hours.iter().map(count).collect();
        let values = counts
            .iter()
            .map(|it| f64::from(u32::try_from(*it).unwrap_or(u32::MAX)));
        let (total, most) = (
            counts.iter().sum::<u64>(),
            counts.iter().max().unwrap_or(&0),
        );
        LastHourMetricChart {
            name,
            said: if total == 0 {
                "none".to_owned()
            } else {
                format!("{total}, up to {most} in an hour")
            },
            bars: bars(&values.collect::<Vec<_>>(), hours.len().max(1)),
            since: "24 hours ago",
            is_bad,
        }
    };
    vec![
        chart("Logins", false, |it| it.succeeded),
        chart("Failed logins", true, |it| it.failed),
    ]
}

/// Width and height of all charts, for the SVG attribute `viewBox`.
pub(crate) fn size() -> String {
    format!("{} {HEIGHT}", (MINUTES + 1) * STEP)
}

/// Creates the charts of this server's metrics in the last hour.
pub(crate) fn of_last_hour(minutes: &[OneMinuteServerStatistics]) -> Vec<LastHourMetricChart> {
    let values = |value: fn(&OneMinuteServerStatistics) -> f64| {
        minutes.iter().map(value).collect::<Vec<_>>()
    };
    let elections = values(|it| f64::from(u32::try_from(it.elections).unwrap_or(u32::MAX)));
    vec![
        LastHourMetricChart::new("Changes", "per second", &values(|it| it.changes)),
        LastHourMetricChart::new("Look-ups", "per second", &values(|it| it.look_ups)),
        LastHourMetricChart::new(
            "Look-up time, 99th percentile",
            "ms",
            &values(|it| it.look_up_ms.unwrap_or(0.0)),
        ),
        LastHourMetricChart::new("Elections", "in the current minute", &elections),
    ]
}

/// Rounds a chart value to two or three significant digits.
fn rounded(value: f64) -> String {
    let digits = match value {
        value if value >= 10.0 || value.fract() == 0.0 => 0,
        value if value >= 1.0 => 1,
        _ => 2,
    };
    format!("{value:.digits$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chart_text_has_current_value_and_maximum() {
        for (values, said) in [
            (&[][..], "0 per second during the whole hour"),
            (&[0.0, 0.0], "0 per second during the whole hour"),
            (&[1.0, 2.5], "2.5 per second, the maximum of the last hour"),
            (&[12.34, 0.123], "0.12 per second; maximum 12, a minute ago"),
            (
                &[7.0, 3.0, 1.0, 0.0],
                "0 per second; maximum 7, 3 minutes ago",
            ),
        ] {
            let chart = LastHourMetricChart::new("Changes", "per second", values);
            assert_eq!(chart.said, said);
            let bars = values.iter().filter(|it| **it > 0.0).count();
            assert_eq!(chart.bars.matches('M').count(), bars, "{}", chart.bars);
        }
    }

    #[test]
    fn bar_of_the_current_minute_is_at_the_right_edge() {
        let hour = vec![1.0; MINUTES + 1];
        for values in [&hour[..], &hour[..1]] {
            let bars = LastHourMetricChart::new("Changes", "per second", values).bars;
            assert!(bars.ends_with("M295 60v-60.0h4V60z"), "{bars}");
        }
    }
}
