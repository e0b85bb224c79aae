//! Dry run of an import, for its preview.

use quorid_service::{AccountImportDryRunOutcome, AccountImportOutcome, ServiceError};
use tokio::time::Instant;

use super::{
    PendingImportLine, WebConsoleImportProgress, links::LinkState, name_of,
    rejections::RejectedImportLine,
};
use crate::console::visit::Visit;

/// Checks all accounts of an import in a dry run. Afterwards, `left` has only the accounts that the import would
/// create, and existing ones with links.
pub(super) async fn plan(
    visit: &Visit,
    mut state: WebConsoleImportProgress,
) -> Result<WebConsoleImportProgress, ServiceError> {
    let accounts = state.left.iter().map(|it| it.account.clone());
    let planned = visit
        .service()
        .plan_accounts(&visit.caller, accounts.collect())
        .await?;
    let lines: Vec<u64> = state.left.iter().map(|it| it.line).collect();
    let mut accepted = Vec::new();
    for (mut pending, planned) in std::mem::take(&mut state.left).into_iter().zip(planned) {
        let PendingImportLine { line, account, .. } = &pending;
        match planned {
            AccountImportDryRunOutcome::Accepted(outcome) => {
                pending.exists = outcome == AccountImportOutcome::Unchanged;
                state.unchanged += usize::from(pending.exists);
                accepted.push(pending);
            }
            AccountImportDryRunOutcome::Refused(error) => {
                state
                    .rejected
                    .push(RejectedImportLine::of(*line, account, &error));
            }
            AccountImportDryRunOutcome::Duplicate(other, value) => {
                state.rejected.push(RejectedImportLine {
                    line: *line,
                    name: name_of(account),
                    why: format!("{value} is also in line {}.", lines[other]),
                })
            }
        }
    }
    let names = accepted.iter().map(|it| name_of(&it.account)).collect();
    let (reading, mut since) = (visit.reading().await?, Instant::now());
    for mut pending in accepted {
        for link in std::mem::take(&mut pending.links) {
            match link.check(&reading, &names)? {
                LinkState::Exists => {}
                LinkState::Missing => pending.links.push(link),
                LinkState::WithoutGroup => {
                    if let Some(name) = link.group() {
                        state.new_groups.add_member(name, pending.line);
                    }
                    pending.links.push(link);
                }
                LinkState::WithoutAccount => state.remark(
                    pending.line,
                    &name_of(&pending.account),
                    &link.left_out("there is no such account"),
                ),
            }
        }
        if !pending.exists || !pending.links.is_empty() {
            state.left.push(pending);
        }
        reading.yield_after_long_work(&mut since).await;
    }
    Ok(state)
}
