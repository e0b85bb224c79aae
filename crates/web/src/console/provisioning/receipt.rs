//! The deprovisioning status of an account: which apps have confirmed its current state, and what
//! is left to do manually.
//!
//! The status is a list of lines: one for each provisioning target, and one for each manual task.
//! The type of a line is `Confirmation`, whether or not the app has confirmed. Once the user has
//! left (is disabled, expired or deleted), an unconfirmed line can be marked as done.
//! `Confirmation::tick` records who did so.

use std::time::Duration;

use quorid_directory::{DirectoryObject, ObjectId, ObjectKind, ObjectSelector, Role};
use quorid_languages::Language;
use quorid_service::{
    ServiceError,
    provisioning::{Answer, Confirmation, DeprovisioningStatus},
};
use strum::{Display, EnumString};

use super::{actions::refuse, label};
use crate::{
    console::{Reply, accounts::account::apps_url, apps, model::subject, visit::Visit},
    html::{
        forms::ACTION,
        page::{ButtonForm, HtmlTable, HtmlTableCell, Page, PageForm, PageLink, PageSection, Tone},
        problem,
    },
    url::Url,
};

/// Time for which a page waits for confirmations after a change.
const WAIT: Duration = Duration::from_secs(1);

/// The forms of a deprovisioning status.
#[derive(Clone, Copy, PartialEq, Eq, Display, EnumString)]
#[strum(serialize_all = "lowercase")]
enum Action {
    /// Checks the apps again.
    Ask,
    /// Marks a task as done.
    Tick,
    /// Reopens a task.
    Undo,
}

/// Creates the section of an account's page, for a visitor who may read it. Adds a warning about
/// open tasks to the page.
pub(crate) async fn account_section(
    page: &mut Page,
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<Option<PageSection>, ServiceError> {
    if !visit.has(Role::UserManager) {
        return Ok(None);
    }
    let status = read_status(visit, account.id).await?;
    if status.open_tasks() > 0 {
        let link = PageLink::new(visit.language.text("desk-show-tasks"), apps_url(account.id));
        page.problems
            .push((open_tasks(visit.language, &status), link));
    }
    let has_lines = !status.confirmations.is_empty() || !status.manual_tasks.is_empty();
    let lead = format!(
        "The user was last changed at {}.",
        visit.time(account.changed.time)
    );
    let section = section(visit, account.id, &status).await?;
    Ok(has_lines.then(|| section.lead(lead)))
}

/// Says how many tasks are open, as a translated text.
pub(crate) fn open_tasks(language: Language, status: &DeprovisioningStatus) -> String {
    language.plural("desk-open-tasks", status.open_tasks() as u64, &[])
}

/// Shows the deprovisioning status on its own page, which a deleted account needs. Also handles the
/// status forms on the page of an existing account.
pub(crate) async fn page(visit: &Visit, account: ObjectId) -> Result<Reply, ServiceError> {
    let deliveries = visit.service().deliveries();
    let selector = ObjectSelector::AccountId(account);
    let exists = visit
        .reader()
        .await?
        .name_of(ObjectKind::User, &account)?
        .is_some();
    // A form that succeeds ends in a redirect. A GET request or a failure gets the page below.
    let mut failure = None;
    if let Ok(action) = visit.form.get(ACTION).parse::<Action>() {
        if action == Action::Ask {
            // With `asks_anew`, reading the status queries the SCIM targets again. The page after
            // the redirect waits for their answers.
            let asks_anew = true;
            deliveries
                .deprovisioning_status(&visit.caller, &selector, Duration::ZERO, asks_anew)
                .await?;
        } else if let Ok(app) = visit.form.get("app").parse() {
            let line = (&selector, &ObjectSelector::AccountId(app));
            let is_done = action == Action::Tick;
            failure = deliveries
                .mark_done(&visit.caller, line, is_done, None)
                .await
                .err();
        }
        if failure.is_none() {
            let next = if exists {
                subject::path(ObjectKind::User, account)
            } else {
                Url::Deprovisioning(account)
            };
            return Ok(Reply::To(next.done("saved")));
        }
    }
    let status = read_status(visit, account).await?;
    let page = Page::new(format!("Offboarding of {}", status.login_name))
        .section(section(visit, account, &status).await?);
    Ok(match failure {
        Some(error) => refuse(page, &error),
        None => Reply::Page(page),
    })
}

/// Reads the status. Right after a change, when the query has `done`, waits briefly for the apps
/// that have not answered yet.
async fn read_status(
    visit: &Visit,
    account: ObjectId,
) -> Result<DeprovisioningStatus, ServiceError> {
    let wait = visit.query.find("done").map_or(Duration::ZERO, |_| WAIT);
    let selector = ObjectSelector::AccountId(account);
    let asks_anew = false;
    Ok(visit
        .service()
        .deliveries()
        .deprovisioning_status(&visit.caller, &selector, wait, asks_anew)
        .await?
        .value)
}

async fn section(
    visit: &Visit,
    account: ObjectId,
    status: &DeprovisioningStatus,
) -> Result<PageSection, ServiceError> {
    let has_actions = status.has_left && visit.has(Role::UserManager);
    let reader = visit.reader().await?;
    let mut rows = Vec::new();
    for line in status.confirmations.iter().chain(&status.manual_tasks) {
        let app = reader.find(&ObjectSelector::AccountId(line.app_id))?;
        let name = app.as_ref().map_or(line.app.as_str(), apps::display_name);
        let mut row = row(visit, name, line);
        row.extend(has_actions.then(|| HtmlTableCell::button(button(account, name, line))));
        rows.push(row);
    }
    let head: &[_] = if has_actions {
        &["App", "Method", "Status", "Details", "Action"]
    } else {
        &["App", "Method", "Status", "Details"]
    };
    let section = PageSection::new(if status.has_left {
        "Offboarding checklist"
    } else {
        "Provisioning status"
    })
    .table(HtmlTable::new(head, "No application is affected.", rows));
    if !has_actions || status.confirmations.is_empty() {
        return Ok(section);
    }
    Ok(section.form(
        PageForm::new(Url::Deprovisioning(account), "Check the apps again")
            .hidden(ACTION, Action::Ask)
            .quiet(),
    ))
}

fn row(visit: &Visit, app: &str, line: &Confirmation) -> Vec<HtmlTableCell> {
    // The obstacle is the reason why the line is still open. Manual tasks have no `protocol`.
    let obstacle = line.answer.obstacle().unwrap_or_default().to_owned();
    let (badge, details) = match (&line.answer, &line.tick) {
        (Answer::Confirmed(remark), _) => (Tone::Good.badge("confirmed"), remark.clone()),
        // With `is_task`, somebody must check the app manually, and the arms below apply.
        (Answer::NoAccountFound { remark, is_task }, _) if !is_task => {
            (Tone::Plain.badge("no account found"), remark.clone())
        }
        (_, Some(tick)) if line.protocol.is_some() => (
            Tone::Warning.badge("marked as done"),
            format!(
                "by {} at {}, though not confirmed: {obstacle}",
                tick.by,
                visit.time(tick.time)
            ),
        ),
        (_, Some(tick)) => (
            Tone::Plain.badge("marked as done"),
            format!("by {} at {}", tick.by, visit.time(tick.time)),
        ),
        _ if line.is_pending() => (Tone::Warning.badge("waiting"), obstacle),
        _ if line.is_manual() => (Tone::Warning.badge("to do"), obstacle),
        _ => (Tone::Bad.badge("not confirmed"), obstacle),
    };
    vec![
        HtmlTableCell::text(app),
        HtmlTableCell::text(line.protocol.map_or("Manual", label)),
        HtmlTableCell::badge(badge),
        HtmlTableCell::text(if details.is_empty() {
            details
        } else {
            problem::sentence(&details)
        }),
    ]
}

/// Creates the button that marks a line as done or reopens it. `None` if the app's answer leaves
/// nothing to do.
fn button(account: ObjectId, app: &str, line: &Confirmation) -> Option<ButtonForm> {
    let (name, action) = if line.tick.is_some() {
        ("Reopen", Action::Undo)
    } else {
        ("Mark as done", Action::Tick)
    };
    line.answer.obstacle().map(|_| {
        ButtonForm::new(Url::Deprovisioning(account), name)
            .about(app)
            .hidden(ACTION, action)
            .hidden("app", line.app_id)
    })
}
