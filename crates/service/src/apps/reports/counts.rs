//! Counts the accounts that the report about each service (an app or an API) lists.

use quorid_directory::{
    ObjectId, ObjectSelector, ObjectView as _, Time,
    access::{
        OpenTo, open_to,
        report::{Query, Report},
        timeline::{Index, Setup, Timeline},
    },
};
use quorid_state::ReadView;
use quorid_storage::Fault;

/// Maximum number of accounts to examine, shared among all services.
const EXAMINED_MAX: usize = 20_000;

/// The number of accounts with access to an app or an API.
#[derive(Debug, Clone, Copy, Default)]
pub struct Count {
    /// The accounts that have a row in the report.
    pub accounts: usize,
    /// Whether the count has stopped early, so that there may be more.
    pub is_partial: bool,
}

/// Returns a count for each service, in their order.
pub(super) fn read(
    view: &ReadView,
    setup: Setup,
    now: Time,
    services: &[ObjectId],
) -> Result<Vec<Count>, Fault> {
    let revision = view.revision()?;
    let timeline = Timeline::new(view, setup, revision, Index::default())?;
    let mut budget = EXAMINED_MAX;
    // Cache the candidates, the accounts that may have access, by who is assigned to the service:
    // many apps are assigned to the same large group, or to everybody.
    let mut audiences: Vec<(OpenTo, Vec<ObjectId>)> = Vec::new();
    let mut counts = vec![Count::default(); services.len()];
    for (index, id) in services.iter().enumerate() {
        let query = Query {
            resource: Some(ObjectSelector::AccountId(*id)),
            ..Query::default()
        };
        // The report is about one moment, so its period begins and ends at the present.
        let present = || timeline.at(revision, now);
        let report = Report::new(query, present(), present())?;
        // The count stays 0 for an id that names no service.
        let (Ok(report), Some(service)) = (report, view.object(id)?) else {
            continue;
        };
        let audience = open_to(view, &service)?;
        let position = match audiences.iter().position(|(other, _)| *other == audience) {
            Some(position) => position,
            None => {
                // Keep one more than can be examined, so that a cut list counts as partial.
                let accounts = report.candidates()?.accounts.into_iter();
                audiences.push((audience, accounts.take(EXAMINED_MAX + 1).collect()));
                audiences.len() - 1
            }
        };
        let (_, candidates) = &audiences[position];
        // Each remaining service gets an equal share of the remaining budget.
        let examined = candidates.len().min(budget / (services.len() - index));
        budget -= examined;
        counts[index].is_partial = examined < candidates.len();
        for account in &candidates[..examined] {
            if !report.entries(account)?.is_empty() {
                counts[index].accounts += 1;
            }
        }
    }
    Ok(counts)
}
