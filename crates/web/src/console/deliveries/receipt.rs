//! The receipt on an account's page: which apps have confirmed its present state.

use std::time::Duration;

use quorid_directory::{DirectoryObject, ObjectSelector, Role};
use quorid_service::ServiceError;

use super::label;
use crate::{
    console::visit::Visit,
    html::{
        page::{HtmlTable, HtmlTableCell, Page, PageSection, Tone},
        problem,
    },
};

/// Time for which the page waits for confirmations after a change.
const WAIT: Duration = Duration::from_secs(1);

/// Adds the receipt for a visitor who may read it.
pub(crate) async fn add(
    page: &mut Page,
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<(), ServiceError> {
    if !visit.has(Role::UserManager) {
        return Ok(());
    }
    let named = ObjectSelector::AccountId(account.id);
    let wait = visit.query.find("done").map_or(Duration::ZERO, |_| WAIT);
    let receipt = visit
        .service()
        .deliveries()
        .receipt(&visit.caller, &named, wait)
        .await?
        .value;
    if receipt.confirmations.is_empty() {
        return Ok(());
    }
    let rows = receipt.confirmations.iter().map(|it| {
        let badge = match (&it.obstacle, it.is_pending) {
            (None, _) => Tone::Good.badge("confirmed"),
            (Some(_), true) => Tone::Warning.badge("waiting"),
            (Some(_), false) => Tone::Bad.badge("not confirmed"),
        };
        vec![
            HtmlTableCell::text(&it.app),
            HtmlTableCell::text(label(it.id.protocol)),
            HtmlTableCell::badge(badge),
            HtmlTableCell::text(
                it.obstacle
                    .as_deref()
                    .map(problem::sentence)
                    .unwrap_or_default(),
            ),
        ]
    });
    let lead = format!(
        "Which apps have the account as it is since {}.",
        visit.time(account.changed.time)
    );
    let table = HtmlTable::new(&["App", "By", "State", "Details"], "", rows);
    page.sections
        .push(PageSection::new("Deliveries").lead(lead).table(table));
    Ok(())
}
