//! Shows the result of a benchmark that compares two kinds of requests, as text or JSON.
//!
//! Each kind of request is a *side* of the comparison. The *bound* is the limit on how much slower
//! the second side may be than the first.

use quorid_lab::{
    compare::{ComparisonBenchmarkOptions, ComparisonBenchmarkResult, ComparisonKind, CostLimit},
    load::latency_us,
    table::TextTable,
};
use serde_json::{Value, json};

use super::report::ms;
use crate::shared::{errors::CommandResult, terminal::CliOutputWriter};

pub(super) fn show(
    kind: &str,
    options: &ComparisonBenchmarkOptions,
    compared: &ComparisonBenchmarkResult,
    out: CliOutputWriter,
) -> CommandResult {
    if out.is_json() {
        let mut json = to_json(options.pair, compared);
        json["kind"] = json!(kind);
        json["clients"] = json!(options.clients);
        json["requests_per_round"] = json!(options.requests);
        return out.json(&json);
    }
    out.line(format!(
        "{}, {} rounds of {} requests of each kind",
        compared.description,
        compared.ratios.len(),
        options.requests
    ))?;
    out.line(to_text(options.pair, compared))
}

fn to_json(pair: ComparisonKind, compared: &ComparisonBenchmarkResult) -> Value {
    let sides = pair
        .sides()
        .into_iter()
        .zip(&compared.sides)
        .map(|(what, side)| {
            json!({
                "what": what,
                "succeeded": side.latency.len(),
                "per_second": side.per_second(),
                "latency_us": latency_us(&side.latency),
            })
        });
    json!({
        "setting": compared.description,
        "sides": sides.collect::<Vec<_>>(),
        "ratios": compared.ratios,
        "ratio": compared.ratio(),
        "extra_ms": compared.extra_ms(),
        "bound": bound_text(pair.bound()),
        "within_bound": compared.is_within(pair.bound()),
    })
}

fn to_text(pair: ComparisonKind, compared: &ComparisonBenchmarkResult) -> String {
    let mut table = TextTable::new(&["REQUEST", "PER SECOND", "P50 MS", "P99 MS"]);
    for (what, side) in pair.sides().into_iter().zip(&compared.sides) {
        table.row([
            what,
            &format!("{:.0}", side.per_second()),
            &ms(side.latency.value_at_quantile(0.5)),
            &ms(side.latency.value_at_quantile(0.99)),
        ]);
    }
    // `ratios` has one value for each round, in ascending order.
    let min = compared.ratios.first().copied().unwrap_or(f64::NAN);
    let max = compared.ratios.last().copied().unwrap_or(f64::NAN);
    let verdict = if compared.is_within(pair.bound()) {
        "held"
    } else {
        "NOT HELD"
    };
    format!(
        "{table}\n\
         ratio   {:.2} (median; {min:.2} to {max:.2})\n\
         longer  {:.2} ms (median)\n\
         bound   {}: {verdict}",
        compared.ratio(),
        compared.extra_ms(),
        bound_text(pair.bound())
    )
}

fn bound_text(bound: CostLimit) -> String {
    match bound {
        CostLimit::Ratio(max) => format!("a ratio of at most {max:.1}"),
        CostLimit::Extra(max) => {
            format!("at most {} ms longer", max.as_millis())
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests {
    use std::time::Duration;

    use quorid_lab::load::LoadTestResult;

    use super::*;

    fn compared() -> ComparisonBenchmarkResult {
        let sides = [4_000, 6_000].map(|us| {
            let mut side = LoadTestResult::new().unwrap();
            for _ in 0..1_000 {
                side.latency.record(us).unwrap();
            }
            side.elapsed = Duration::from_micros(us * 500);
            side
        });
        ComparisonBenchmarkResult {
            sides,
            ratios: vec![1.4, 1.5, 1.8],
            description: "a group of 10 members".to_owned(),
        }
    }

    #[test]
    fn text_has_both_kinds_their_ratio_and_whether_it_is_within_its_bound() {
        assert_eq!(
            to_text(ComparisonKind::Member, &compared()),
            "REQUEST            PER SECOND  P50 MS  P99 MS\n\
             change an account  500         4.00    4.00\n\
             add a member       333         6.00    6.00\n\
             ratio   1.50 (median; 1.40 to 1.80)\n\
             longer  2.00 ms (median)\n\
             bound   a ratio of at most 2.0: held"
        );
        assert!(
            to_text(ComparisonKind::Groups, &compared()).ends_with("at most 1 ms longer: NOT HELD")
        );
    }

    #[test]
    fn json_has_the_same_values_as_text() {
        let json = to_json(ComparisonKind::Email, &compared());
        assert_eq!(json["sides"][1]["what"], "lookup by mail");
        assert_eq!(json["sides"][0]["succeeded"], 1_000);
        assert_eq!(json["ratio"], 1.5);
        assert_eq!(json["within_bound"], false);
    }
}
