//! Reports about access as tables, and the effects of a plan as sentences.
//!
//! A *lost period* is a time whose changes a restore from a backup has discarded. A *path* is a
//! chain of groups through which an account has access.

use std::{collections::BTreeMap, pin::pin};

use futures_util::TryStreamExt as _;
use quorid_api::{
    Client, Draft,
    proto::{
        AccessChange, AccessEffects, AccessEntry, AccessPage, AccessPath, ListAccessChangesRequest,
        ListAccessRequest, LostPeriod,
    },
};

use crate::{Error, Result, document::authors::author};

/// Number of accounts whose effects are spelled out.
const ACCOUNTS_MAX: usize = 20;

/// Columns, each with its name in CSV and its heading. One without a heading is in CSV only.
type Columns = [(&'static str, Option<&'static str>)];

const ENTRY_COLUMNS: &Columns = &[
    ("login_name", Some("Account")),
    ("real_name", Some("Name")),
    ("kind", Some("Kind")),
    ("resource", Some("Access to")),
    ("refusal", Some("Denied")),
    ("groups", Some("Through")),
    ("roles", Some("Roles")),
    ("scopes", Some("Scopes")),
    ("clients", Some("Clients")),
    ("end_time", Some("Until")),
    ("second_factor", Some("MFA")),
    ("last_opened_day", Some("Last opened")),
    ("account_kind", None),
    ("account_id", None),
    ("resource_id", None),
    ("report_time", None),
    ("owners", Some("Owners")),
];

const CHANGE_COLUMNS: &Columns = &[
    ("time", Some("Time")),
    ("login_name", Some("Account")),
    ("real_name", None),
    ("change", Some("Change")),
    ("kind", Some("Kind")),
    ("resource", Some("Access to")),
    ("groups", Some("Through")),
    ("gained", Some("Permissions gained")),
    ("lost", Some("Permissions lost")),
    ("author", Some("By")),
    ("reason", Some("Reason")),
    ("revision", Some("Revision")),
    ("account_id", None),
    ("resource_id", None),
    ("end_time", Some("Until")),
];

/// The request for a report.
#[derive(Debug, Clone)]
pub enum Query {
    /// The access at one time.
    Entries(ListAccessRequest),
    /// The gains and losses in a period.
    Changes(ListAccessChangesRequest),
}

/// A report, sorted by account or by time.
#[derive(Debug)]
pub struct Table {
    columns: &'static Columns,
    rows: Vec<Vec<String>>,
    /// The first page's details: the report's time and revision, purged accounts and lost periods.
    pub state: AccessPage,
    /// Whether the table has the rows of all accounts.
    pub is_complete: bool,
    /// Page token of the rows that follow. Empty if there are none.
    pub next_page_token: String,
}

impl Table {
    /// Reads pages until there are no more, or the table has `rows_max` rows.
    pub async fn read(client: &Client, query: Query, rows_max: usize) -> Result<Self> {
        let mut pages = Vec::new();
        let (columns, rows) = match query {
            Query::Entries(request) => {
                let mut rows = Vec::new();
                let mut responses = pin!(client.access(request));
                while rows.len() < rows_max
                    && let Some(response) = responses.try_next().await?
                {
                    let page = response.page.unwrap_or_default();
                    rows.extend(
                        response
                            .entries
                            .into_iter()
                            .map(|entry| entry_cells(entry, &page)),
                    );
                    pages.push(page);
                }
                rows.sort();
                (ENTRY_COLUMNS, rows)
            }
            Query::Changes(request) => {
                let mut changes = Vec::new();
                let mut responses = pin!(client.access_changes(request));
                while changes.len() < rows_max
                    && let Some(response) = responses.try_next().await?
                {
                    changes.extend(response.changes);
                    pages.extend(response.page);
                }
                changes.sort_by_key(|change| change.time.map(|time| (time.seconds, time.nanos)));
                let rows = changes.into_iter().map(change_cells).collect();
                (CHANGE_COLUMNS, rows)
            }
        };
        // The last page of a report has an empty token. `None` means that no page was read.
        let last_token = pages.last().map(|page| page.next_page_token.clone());
        Ok(Self {
            columns,
            rows,
            is_complete: last_token.as_deref() == Some(""),
            next_page_token: last_token.unwrap_or_default(),
            state: pages.into_iter().next().unwrap_or_default(),
        })
    }

    /// Headings and rows for display, without the columns that are empty.
    pub fn display_rows(&self) -> (Vec<&'static str>, Vec<Vec<&str>>) {
        let mut headings = Vec::new();
        let mut rows = vec![Vec::new(); self.rows.len()];
        for (index, (_, heading)) in self.columns.iter().enumerate() {
            if let Some(heading) = heading
                && self.rows.iter().any(|row| !row[index].is_empty())
            {
                headings.push(*heading);
                for (cells, row) in rows.iter_mut().zip(&self.rows) {
                    cells.push(row[index].as_str());
                }
            }
        }
        (headings, rows)
    }

    /// The header and the records of a CSV file. Purged accounts and lost periods have records of
    /// their own, so that the file shows what is missing.
    pub fn records(&self) -> impl Iterator<Item = Vec<String>> {
        let header = self.columns.iter().map(|(name, _)| (*name).to_owned());
        let purged = self.state.purged.iter();
        let periods = self.state.lost_periods.iter().map(lost_period_text);
        std::iter::once(header.collect())
            .chain(self.rows.iter().cloned())
            .chain(purged.map(move |id| self.gap_record("purged", "account_id", id)))
            .chain(periods.map(move |text| self.gap_record("lost_period", "real_name", &text)))
    }

    /// A record that is empty except for its kind and one other column.
    fn gap_record(&self, kind: &str, column: &str, value: &str) -> Vec<String> {
        let cells = self.columns.iter().map(|(name, _)| match *name {
            "kind" => kind,
            name if name == column => value,
            _ => "",
        });
        cells.map(str::to_owned).collect()
    }
}

/// The warnings for a report that may be missing rows.
pub fn gaps(page: &AccessPage) -> Vec<String> {
    let count = page.purged.len();
    let purged = (count > 0).then(|| {
        format!(
            "the report is missing {} from that time, because of a later purge",
            accounts(count as u64)
        )
    });
    purged
        .into_iter()
        .chain(page.lost_periods.iter().map(lost_period_text))
        .collect()
}

fn lost_period_text(period: &LostPeriod) -> String {
    format!(
        "a restore from a backup lost the changes between {} and {}, so access during that time is not known",
        text(period.start),
        text(period.end)
    )
}

/// The cells of a row, in the order of [`ENTRY_COLUMNS`].
fn entry_cells(entry: AccessEntry, page: &AccessPage) -> Vec<String> {
    let account = entry.account.unwrap_or_default();
    let resource = entry.resource.unwrap_or_default();
    // No paths normally means open to everybody, but not for denied access or for a role.
    let is_denied = !entry.refusal.is_empty();
    let access_paths = if entry.paths.is_empty() && (is_denied || resource.kind == "role") {
        String::new()
    } else {
        paths_text(&entry.paths)
    };
    let factor = match (entry.needs_second_factor, account.has_second_factor) {
        _ if account.kind != quorid_formats::USER => "",
        (true, true) => "required",
        (true, false) => "required, none yet",
        (false, true) => "yes",
        (false, false) => "no",
    };
    // Keep only the date of the timestamp.
    let mut last_opened = text(entry.last_opened_day);
    last_opened.truncate("2026-01-01".len());
    vec![
        account.login_name,
        account.real_name,
        resource.kind,
        resource.name,
        entry.refusal_text,
        access_paths,
        entry.roles.join(", "),
        entry.scopes.join(", "),
        entry.clients.join(", "),
        text(entry.end_time),
        factor.to_owned(),
        last_opened,
        account.kind,
        account.id,
        resource.id,
        text(page.time),
        entry.owners.join("; "),
    ]
}

/// The cells of a row, in the order of [`CHANGE_COLUMNS`].
fn change_cells(change: AccessChange) -> Vec<String> {
    let account = change.account.unwrap_or_default();
    let resource = change.resource.unwrap_or_default();
    vec![
        text(change.time),
        account.login_name,
        account.real_name,
        change.change,
        resource.kind,
        resource.name,
        paths_text(&change.paths),
        change.gained.join(", "),
        change.lost.join(", "),
        author(&change.actor, &change.actor_login_name),
        change.reason,
        text((change.revision > 0).then_some(change.revision)),
        account.id,
        resource.id,
        text(change.end_time),
    ]
}

fn paths_text(paths: &[AccessPath]) -> String {
    if paths.is_empty() {
        return "(open to everybody)".to_owned();
    }
    paths
        .iter()
        .map(|path| path.groups.join(" > "))
        .collect::<Vec<_>>()
        .join("; ")
}

/// The cell for an optional value; empty for `None`.
fn text(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

/// Describes who would gain or lose which access if the draft were applied. Empty if nobody would.
pub async fn effects(client: &Client, draft: &Draft) -> Result<Vec<String>> {
    if draft.is_empty() {
        return Ok(Vec::new());
    }
    Ok(sentences(preview(client, draft).await?))
}

/// Returns who would gain or lose which access if the draft were applied.
pub(crate) async fn preview(client: &Client, draft: &Draft) -> Result<AccessEffects> {
    if draft.is_too_large() {
        return Err(Error::invalid("there are too many changes for one preview"));
    }
    Ok(client.preview_access(draft).await?)
}

/// One sentence for each account that loses something, then the same for gains. A total follows
/// where not all accounts are listed.
pub fn sentences(effects: AccessEffects) -> Vec<String> {
    // What each account loses and gains, by username.
    let mut losses = BTreeMap::<String, Vec<String>>::new();
    let mut gains = BTreeMap::<String, Vec<String>>::new();
    for change in effects.changes {
        let account = change.account.unwrap_or_default().login_name;
        let resource = change.resource.unwrap_or_default();
        let name = match resource.kind.as_str() {
            "role" => format!("the role {}", resource.name),
            "api" => format!("the API {}", resource.name),
            _ => resource.name,
        };
        for (by_account, change_kind, permissions) in [
            (&mut losses, "lost", change.lost),
            (&mut gains, "gained", change.gained),
        ] {
            // Either the whole resource is gained or lost, or only some permissions in it.
            let is_whole_resource = change.change == change_kind;
            let item = match (is_whole_resource, permissions.join(" and ").as_str()) {
                (false, "") => continue,
                (false, permissions) => format!("{permissions} in {name}"),
                (true, "") => name.clone(),
                (true, permissions) => format!("{name} ({permissions})"),
            };
            by_account.entry(account.clone()).or_default().push(item);
        }
    }
    let mut sentences = Vec::new();
    for (verb, by_account, count) in [
        ("lose", losses, effects.losing),
        ("gain", gains, effects.gaining),
    ] {
        let shown = by_account.iter().take(ACCOUNTS_MAX);
        let has_more = (shown.len() as u64) < count;
        sentences.extend(
            shown.map(|(account, items)| format!("{account} would {verb} {}", items.join(", "))),
        );
        if has_more {
            let total = if effects.partial {
                format!("at least {}", accounts(count))
            } else {
                format!("{} in total", accounts(count))
            };
            sentences.push(format!("{total} would {verb} access"));
        }
    }
    if effects.partial {
        sentences.push("there may be more: the server has not examined all accounts".to_owned());
    }
    sentences
}

fn accounts(count: u64) -> String {
    format!("{count} account{}", if count == 1 { "" } else { "s" })
}
