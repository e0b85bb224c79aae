//! `quorid doctor`: says what would break if a host were lost.

use quorid_admin::json::Json;
use quorid_api::proto::RunChecksResponse;

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    run::NoArgs,
    terminal::escape,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid doctor
  quorid doctor --output json | jq -r '.checks[] | select(.status != \"ok\") | .fix'

The exit code is 1 if a check has the status `warning` or `failed`. docs/operations/doctor.md describes the checks.";

pub(crate) async fn run(_: NoArgs, context: &Context) -> CommandResult {
    let checks = context.client.run_checks().await?;
    let problems = checks.iter().filter(|check| check.is_problem()).count();
    let mut lines = Vec::new();
    for check in &checks {
        lines.push(format!(
            "{:<8} {:<18} {}",
            escape(&check.status),
            escape(&check.title),
            escape(&check.summary)
        ));
        for detail in &check.details {
            lines.push(format!("{:<27} - {}", "", escape(detail)));
        }
        if !check.fix.is_empty() {
            lines.push(format!("{:<27} fix: {}", "", escape(&check.fix)));
        }
    }
    let count = checks.len();
    let response = RunChecksResponse {
        checks,
        healthy: problems == 0,
    };
    context.out.result(&Json(&response), lines.join("\n"))?;
    if problems > 0 {
        let why = format!("{problems} of {count} checks found a problem");
        return Err(CommandFailure::check_failed(Cause::CheckFailed, why));
    }
    Ok(())
}
