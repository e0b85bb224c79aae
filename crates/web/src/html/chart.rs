//! Bar charts for the web console. The server draws them as SVG, so they need no script.

use std::fmt::Write as _;

use quorid_frontend::metrics::{MINUTES, OneMinuteServerStatistics};
use quorid_service::LoginCounts;

use super::local_time::VisitorTimeZone;

/// Number of bars in a chart of the last hour: the completed minutes and the current one.
const MINUTE_BARS: usize = MINUTES + 1;
/// Width of every chart in SVG units: five for each minute's bar with its margins.
const WIDTH: usize = MINUTE_BARS * 5;
const HEIGHT: f64 = 60.0;
const DAYS: usize = 7;

/// Bar chart of a metric over time.
#[derive(Debug)]
pub(crate) struct BarChart {
    pub(crate) name: &'static str,
    /// Text summary of the chart, also for screen readers.
    pub(crate) summary: String,
    /// SVG path data of the bars.
    pub(crate) bars: String,
    /// SVG path data of the parts of the bars that count failures.
    pub(crate) failures: String,
    /// Labels of the vertical axis, from the top.
    pub(crate) scale: [String; 3],
    /// Labels of the time axis: its two ends, or one for each bar.
    pub(crate) labels: Vec<String>,
}

impl BarChart {
    /// Draws a bar chart with one value for each minute. The last value is that of the current
    /// minute.
    fn new(name: &'static str, unit: &str, values: &[f64]) -> Self {
        let max = maximum(values);
        let now = values.last().copied().unwrap_or(0.0);
        let minutes_ago = values
            .iter()
            .rev()
            .position(|value| *value >= max)
            .unwrap_or(0);
        let maximum_remark = match minutes_ago {
            _ if max <= 0.0 => "; none in the last hour".to_owned(),
            0 => ", the maximum in the last hour".to_owned(),
            1 => format!("; maximum {}, a minute ago", rounded(max)),
            minutes_ago => format!("; maximum {}, {minutes_ago} minutes ago", rounded(max)),
        };
        let top = top_of_scale(max);
        Self {
            name,
            summary: format!("{} {unit}{maximum_remark}", rounded(now)),
            bars: bars(values, MINUTE_BARS, top),
            failures: String::new(),
            scale: scale(top),
            labels: vec!["an hour ago".to_owned(), "now".to_owned()],
        }
    }
}

fn maximum(values: &[f64]) -> f64 {
    values.iter().copied().fold(0.0, f64::max)
}

/// The top of the vertical axis: a number of the series 2, 4, 6, 8, 10, 20, 40, ... that is at
/// least `max`. The label in the middle is then a whole number too.
fn top_of_scale(max: f64) -> f64 {
    let power = 10_f64.powf(max.max(1.0).log10().floor());
    let mut tops = [2.0, 4.0, 6.0, 8.0].into_iter().map(|step| step * power);
    tops.find(|top| *top >= max).unwrap_or(10.0 * power)
}

fn scale(top: f64) -> [String; 3] {
    [top, top / 2.0, 0.0].map(rounded)
}

/// Returns the SVG path of a bar for each value. The chart has room for `slots` bars, and fewer are
/// aligned to the right. A bar with the value `top` has the full height.
fn bars(values: &[f64], slots: usize, top: f64) -> String {
    let mut bars = String::new();
    let first_slot = slots.saturating_sub(values.len());
    // A fifth of each slot stays empty on either side of its bar.
    let margin = WIDTH / slots / 5;
    for (slot, value) in (first_slot..).zip(values) {
        if *value > 0.0 {
            // In the chart, every value above zero gets a visible bar.
            let height = (HEIGHT * value / top).max(0.5);
            let left = slot * WIDTH / slots + margin;
            let width = WIDTH / slots - 2 * margin;
            // Draw a rectangle from its bottom left corner: up, right, down, and close it.
            let drawn = write!(bars, "M{left} {HEIGHT}v-{height:.1}h{width}V{HEIGHT}z");
            drawn.expect("writing to memory");
        }
    }
    bars
}

/// Creates the chart of today's logins and those of the six days before. Each bar counts all
/// attempts, and the failed ones are drawn as a part of it.
pub(crate) fn login_chart(hours: &[LoginCounts], zone: &VisitorTimeZone) -> BarChart {
    let weekday = |hour: &LoginCounts| zone.weekday(hour.start);
    let days: Vec<_> = hours
        .chunk_by(|one, other| weekday(one) == weekday(other))
        .collect();
    let days = &days[days.len().saturating_sub(DAYS)..];
    let daily_totals = |count: fn(&LoginCounts) -> u64| {
        let sums = days.iter().map(|day| day.iter().map(count).sum::<u64>());
        sums.map(|sum| f64::from(u32::try_from(sum).unwrap_or(u32::MAX)))
            .collect::<Vec<_>>()
    };
    let all = daily_totals(|hour| hour.succeeded + hour.failed);
    let failed = daily_totals(|hour| hour.failed);
    let top = top_of_scale(maximum(&all));
    let failed_total: f64 = failed.iter().sum();
    let succeeded_total = all.iter().sum::<f64>() - failed_total;
    BarChart {
        name: "Last 7 days",
        summary: format!("{succeeded_total} successful, {failed_total} failed"),
        bars: bars(&all, DAYS, top),
        failures: bars(&failed, DAYS, top),
        scale: scale(top),
        labels: days.iter().map(|day| weekday(&day[0])).collect(),
    }
}

/// Width and height of all charts, for the SVG attribute `viewBox`.
pub(crate) fn size() -> String {
    format!("{WIDTH} {HEIGHT}")
}

/// Creates the charts of this server's metrics in the last hour.
pub(crate) fn last_hour_charts(minutes: &[OneMinuteServerStatistics]) -> Vec<BarChart> {
    let values = |value: fn(&OneMinuteServerStatistics) -> f64| {
        minutes.iter().map(value).collect::<Vec<_>>()
    };
    let elections = values(|minute| f64::from(u32::try_from(minute.elections).unwrap_or(u32::MAX)));
    vec![
        BarChart::new("Changes", "per second", &values(|minute| minute.changes)),
        BarChart::new("Look-ups", "per second", &values(|minute| minute.look_ups)),
        BarChart::new(
            "Lookup time, 99th percentile",
            "ms",
            &values(|minute| minute.look_up_ms.unwrap_or(0.0)),
        ),
        BarChart::new("Elections", "this minute", &elections),
    ]
}

/// Formats a chart value with two decimals below 1, and one below 10. Larger values and whole
/// numbers get none.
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
        for (values, summary) in [
            (&[][..], "0 per second; none in the last hour"),
            (&[0.0, 0.0], "0 per second; none in the last hour"),
            (&[1.0, 2.5], "2.5 per second, the maximum in the last hour"),
            (&[12.34, 0.123], "0.12 per second; maximum 12, a minute ago"),
            (
                &[7.0, 3.0, 1.0, 0.0],
                "0 per second; maximum 7, 3 minutes ago",
            ),
        ] {
            let chart = BarChart::new("Changes", "per second", values);
            assert_eq!(chart.summary, summary);
            let bars = values.iter().filter(|value| **value > 0.0).count();
            assert_eq!(chart.bars.matches('M').count(), bars, "{}", chart.bars);
        }
    }

    #[test]
    fn failed_logins_share_the_scale_of_their_day() {
        const HOUR_MS: u64 = 3_600_000;
        let hours: Vec<_> = (12..180)
            .map(|hour| LoginCounts {
                start: quorid_directory::Time(hour * HOUR_MS),
                succeeded: if hour == 179 { 5 } else { 0 },
                failed: u64::from(hour == 170 || hour == 12),
            })
            .collect();
        let chart = login_chart(&hours, &VisitorTimeZone::UTC);
        assert_eq!(chart.summary, "5 successful, 1 failed");
        assert_eq!(
            chart.labels,
            ["Fri", "Sat", "Sun", "Mon", "Tue", "Wed", "Thu"]
        );
        assert_eq!(chart.scale, ["6", "3", "0"]);
        assert!(chart.bars.contains("v-60.0") && chart.failures.contains("v-10.0"));
    }

    #[test]
    fn bar_of_the_current_minute_is_at_the_right_edge() {
        let hour = vec![1.0; MINUTES + 1];
        for values in [&hour[..], &hour[..1]] {
            let bars = BarChart::new("Changes", "per second", values).bars;
            assert!(bars.ends_with("M296 60v-30.0h3V60z"), "{bars}");
        }
    }
}
