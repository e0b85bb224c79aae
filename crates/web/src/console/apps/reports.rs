//! The page *Access report*, and the effects of a change on access.

mod summary;

use std::time::{Duration, UNIX_EPOCH};

use quorid_admin::apps::{
    access,
    access::{Query, Table},
};
use quorid_api::{
    AccountName, AttributeEdit, Client, DeleteAccount, DeleteGroup, Draft, GroupName,
    UpdateAccount,
    proto::{AccessQuery, ListAccessChangesRequest, ListAccessRequest},
};
use quorid_directory::{DirectoryObject, ObjectKind, Role, Time, is_api, is_app};
use quorid_service::ServiceError;

use crate::{
    console::{Reply, visit::Visit},
    html::{
        page::{
            FormInputType, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageLink,
            PageSection, SuggestionKind,
        },
        problem,
    },
    url::{Url, encode_query},
};

/// Number of rows on a page.
const PAGE_ROWS: usize = 50;
/// Number of rows that are read and sorted together. The server lists accounts by id, not by name.
const BATCH_ROWS: u32 = 500;
/// Parameter with the position of a page. A URL without it and without filters shows the summary.
const OFFSET: &str = "offset";
/// Maximum number of rows in a CSV download, which the server holds in memory. Larger reports need
/// the command line.
const DOWNLOADED_MAX: usize = 50_000;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// The query parameters of the report's form. `since` is the start of a period, `at` the time that
/// the report describes, and `show` one of [`SHOW_CHOICES`].
const FIELDS: [&str; 6] = ["account", "app", "group", "show", "since", "at"];
/// Value and label of each choice of the field `show`. A number is a count of days without use.
const SHOW_CHOICES: [(&str, &str); 7] = [
    ("", "all access"),
    ("refused", "including denied access"),
    ("renewals", "including renewals"),
    ("privileged", "privileged accounts"),
    ("30", "unused for 30 days"),
    ("90", "unused for 90 days"),
    ("365", "unused for a year"),
];

/// Shows a summary, a page of the report, or with the parameter `csv` the whole report as a file.
pub(crate) async fn page(visit: &Visit) -> Result<Reply, ServiceError> {
    let page = Page::new("Access report")
        .lead("Who has access to what, and why. Enter a period to see who gained or lost access.")
        .section(form(visit));
    let is_download = visit.query.find("csv").is_some();
    let download_url = url_with(visit, &[("csv", "yes")]);
    let has_filter = FIELDS
        .iter()
        .any(|name| !visit.query.get(name).trim().is_empty());
    if !is_download && !has_filter && visit.query.find(OFFSET).is_none() {
        return Ok(page
            .button("Download CSV", download_url)
            .link("View all rows", url([(OFFSET, "0")]))
            .section(summary::section(visit).await?)
            .into());
    }
    let (page_size, rows_max) = if is_download {
        // A page size of 0 asks for as many rows as fit one API response.
        (0, DOWNLOADED_MAX)
    } else {
        (BATCH_ROWS, BATCH_ROWS as usize)
    };
    let query = match parse_query(visit, page_size) {
        Ok(query) => query,
        Err(why) => return Ok(page.invalid_input(why).into()),
    };
    let table = match Table::read(&visit.client(), query, rows_max).await {
        Ok(table) => table,
        Err(error) => return Ok(page.plan_error(&error)?.into()),
    };
    if !is_download {
        let page = page.button("Download CSV", download_url);
        return Ok(page.section(section(visit, &table)).into());
    }
    if !table.is_complete {
        let why =
            "The report is too large to download. Choose an app, or use the command quorid access.";
        return Ok(page.invalid_input(why).into());
    }
    Ok(Reply::csv("access.csv", table.records()))
}

/// Turns the URL's parameters into an API request: for the changes of access if `since` is given,
/// and otherwise for the access at one time. The error is a message for the visitor.
fn parse_query(visit: &Visit, page_size: u32) -> Result<Query, &'static str> {
    // `field` and `time` return `None` for a parameter that is missing or empty.
    let field = |name| Some(visit.query.get(name).trim()).filter(|text| !text.is_empty());
    let timestamp = |time: Time| (UNIX_EPOCH + Duration::from_millis(time.0)).into();
    let time = |name| {
        let parsed = field(name).map(|text| visit.zone.picker_to_time(text).map(timestamp));
        parsed
            .map(|time| time.ok_or("Enter a time such as 2026-03-31T23:59."))
            .transpose()
    };
    let resource = match (field("app"), field("group")) {
        (Some(_), Some(_)) => return Err("Enter an app or a group, not both."),
        (Some(app), None) => AccountName::meant_by(app).to_string(),
        (None, Some(group)) => GroupName::meant_by(group).to_string(),
        (None, None) => String::new(),
    };
    let query = Some(AccessQuery {
        account: field("account")
            .map(|name| AccountName::meant_by(name).to_string())
            .unwrap_or_default(),
        resource,
        time: time("at")?,
        page_size,
        // The links that `section` creates put the page token in `from`.
        page_token: field("from").unwrap_or_default().to_owned(),
        ..AccessQuery::default()
    });
    let show = field("show");
    let only_privileged = show == Some("privileged");
    let with_renewals = show == Some("renewals");
    if let Some(since) = time("since")? {
        if show.is_some() && !only_privileged && !with_renewals {
            return Err(
                "This filter does not apply to a period: choose all access, renewals or privileged accounts.",
            );
        }
        return Ok(Query::Changes(ListAccessChangesRequest {
            query,
            since: Some(since),
            with_renewals,
            only_privileged,
        }));
    }
    if with_renewals {
        return Err("Renewals need a period: enter a time under Changes since.");
    }
    let unused_days = show.and_then(|days| days.parse::<u16>().ok());
    let now_ms = visit.service().time().0;
    let ago = |days| Time(now_ms.saturating_sub(u64::from(days) * DAY_MS));
    let is_unfiltered = ["account", "app", "group", "at"]
        .into_iter()
        .all(|name| field(name).is_none());
    Ok(Query::Entries(ListAccessRequest {
        // Admin certificates are privileged too, although they are not accounts.
        with_certificates: only_privileged && is_unfiltered,
        query,
        with_refused: show == Some("refused"),
        only_privileged,
        unused_since: unused_days.map(ago).map(timestamp),
    }))
}

fn form(visit: &Visit) -> PageSection {
    let field = |name, label| HtmlFormField::new(name, label, visit.query.get(name));
    let picker = |name, label, kind| field(name, label).with_suggestions(kind);
    let time = |name, label| field(name, label).with_input(FormInputType::DateTime);
    PageSection::default().form(
        PageForm::search(Url::Report, "Show")
            .field(picker("account", "Account", SuggestionKind::Accounts))
            .field(picker("app", "App or API", SuggestionKind::Accounts))
            .field(picker("group", "Group", SuggestionKind::Groups))
            .field(field("show", "Include").with_choices(SHOW_CHOICES))
            .field(time("since", "Changes since"))
            .field(time("at", "As of")),
    )
}

/// The URL of the current report with additional parameters.
fn url_with(visit: &Visit, more: &[(&str, &str)]) -> String {
    let filters = FIELDS.into_iter().map(|name| (name, visit.query.get(name)));
    url(filters.chain(more.iter().copied()))
}

fn url<'a>(fields: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let given = fields.into_iter().filter(|(_, value)| !value.is_empty());
    Url::Report.with_query(encode_query(&given.collect::<Vec<_>>()))
}

/// Creates the table for one page of a batch of rows.
///
/// Three query parameters give the page's position: `from` is the batch's page token, `skipped` the
/// number of rows before the batch, and `offset` the position in the batch.
fn section(visit: &Visit, batch: &Table) -> PageSection {
    let number = |name| visit.query.get(name).parse::<u32>().unwrap_or(0) as usize;
    let (head, rows) = batch.display_rows();
    let skipped = number("skipped");
    let start = number(OFFSET).min(rows.len());
    let end = rows.len().min(start + PAGE_ROWS);
    let cells = rows[start..end]
        .iter()
        .map(|row| row.iter().copied().map(HtmlTableCell::text).collect());
    let mut table = HtmlTable::new(&head, "Nothing matches.", cells);
    let range = format!("{}\u{2013}{}", skipped + start + 1, skipped + end);
    table.range = (start < end).then(|| {
        if batch.is_complete {
            format!("{range} of {}", skipped + rows.len())
        } else {
            range
        }
    });
    let link = |name, from: &str, skipped: usize, offset: usize| {
        let position = [
            ("from", from),
            ("skipped", &skipped.to_string()),
            (OFFSET, &offset.to_string()),
        ];
        PageLink::new(name, url_with(visit, &position))
    };
    table.first = (skipped + start > 0).then(|| link("First page", "", 0, 0));
    // The next page is in the same batch, or else at the start of the next batch.
    table.more = if end < rows.len() {
        Some(link("Next page", visit.query.get("from"), skipped, end))
    } else {
        (!batch.is_complete).then(|| link("Next page", &batch.next_page_token, skipped + end, 0))
    };
    PageSection::default()
        .lead("Times are in UTC.")
        .table(table)
        .items(problem::sentences(&access::gaps(&batch.state)))
}

/// The link to the report about an account, an app or a group, for a visitor who may read it.
pub(crate) fn link(visit: &Visit, page: &Page, object: &DirectoryObject) -> Option<PageLink> {
    let field = match object.kind {
        ObjectKind::Group => "group",
        ObjectKind::Service if is_app(object) || is_api(object) => "app",
        ObjectKind::Service | ObjectKind::User => "account",
    };
    visit.has(Role::Auditor).then(|| {
        PageLink::new(
            page.language.text("desk-access-report"),
            url([(field, object.name())]),
        )
    })
}

/// Creates the section that says who would gain and lose access by a draft: changes that a client
/// has collected instead of making them. `draft_result` tells whether collecting them succeeded.
pub(crate) async fn effects(
    client: &Client,
    draft: &Draft,
    draft_result: quorid_admin::Result,
) -> PageSection {
    let sentences = match draft_result {
        Ok(()) => access::effects(client, draft).await,
        Err(error) => Err(error),
    };
    let section = PageSection::new("Effects on access");
    match sentences {
        Ok(items) if items.is_empty() => {
            section.lead("Nobody would gain or lose a role, or access to an app or an API.")
        }
        Ok(items) => section.items(items),
        Err(error) => section.lead(format!(
            "The effects could not be determined: {}.",
            error.message
        )),
    }
}

/// Adds disabling or enabling an account to a client's draft.
pub(crate) async fn draft_disabling(
    drafting: &Client,
    account: &DirectoryObject,
    is_disabled: bool,
) -> quorid_admin::Result {
    let update = UpdateAccount {
        edits: vec![AttributeEdit::replace(
            "disabled",
            [is_disabled.to_string()],
        )],
        ..UpdateAccount::of(AccountName::Id(account.id.uuid()))
    };
    drafting.update_account(update).await?;
    Ok(())
}

/// Adds the deletion of an object to the draft of a client.
pub(crate) async fn draft_deletion(
    drafting: &Client,
    object: &DirectoryObject,
) -> quorid_admin::Result {
    let id = object.id.uuid();
    if object.kind.is_account() {
        let request = DeleteAccount::of(AccountName::Id(id));
        drafting.delete_account(request).await?;
    } else {
        let request = DeleteGroup {
            group: GroupName::Id(id),
            etag: None,
            request_id: None,
        };
        drafting.delete_group(request).await?;
    }
    Ok(())
}
