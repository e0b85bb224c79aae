//! Web console page that lists inactive accounts, and on which admins have them disabled.

use quorid_admin::site::settings::format_duration;
use quorid_api::SettingChange;
use quorid_directory::{DirectorySetting, Role};
use quorid_service::{InactivityReport, ServiceError};

use crate::{
    console::{Reply, visit::Visit},
    html::page::{HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageSection, day},
    url::Url,
};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
const ROWS_MAX: usize = 500;

/// Lists the inactive users under the current setting, or under the one that the query parameter
/// `days` previews. A submitted form saves the setting.
pub(crate) async fn answer(visit: &Visit) -> Result<Reply, ServiceError> {
    let mut page = Page::new("Inactive users");
    if visit.is_form_submission() {
        let Err(error) = save(visit).await else {
            return Ok(Reply::To(Url::Inactive.into()));
        };
        page = page.plan_error(&error)?;
    }
    let days = visit.query.get("days").trim();
    let preview_ms = days
        .parse::<u16>()
        .ok()
        .map(|days| u64::from(days) * DAY_MS);
    if preview_ms.is_none() && !days.is_empty() {
        page = page.invalid_input("Enter a number of days, such as 90.");
    }
    let report = visit
        .service()
        .accounts()
        .inactive_accounts(&visit.caller, preview_ms)
        .await?
        .value;
    let rule = describe_rule(report.after_ms);
    let lead = if preview_ms.is_some() {
        format!("Nothing has been changed yet. With this setting, {rule}.")
    } else {
        format!("Currently, {rule}.")
    };
    let preview_form = PageForm::query(Url::Inactive, "Preview changes")
        .field(
            HtmlFormField::new("days", "Days without a login", days)
                .with_help("0 turns it off.")
                .required(),
        )
        .quiet();
    let mut list = list(visit, &report);
    // An admin can save the previewed setting. `is_held` means that the inactive users exceed the
    // limit, which stops all warnings and disabling; the same form then raises the limit.
    if visit.has(Role::Operator) && (preview_ms.is_some() || report.is_held()) {
        list = list.form(save_form(&report));
    }
    Ok(page.lead(lead).form(preview_form).section(list).into())
}

/// Describes what happens to users after `after_ms` without a login. 0 turns the rule off.
fn describe_rule(after_ms: u64) -> String {
    match after_ms {
        0 => "inactive users are not disabled".to_owned(),
        ms => format!(
            "users who have not logged in for {} are warned by email, and disabled 14 days later",
            format_duration(ms)
        ),
    }
}

fn list(visit: &Visit, report: &InactivityReport) -> PageSection {
    let rows = report.accounts.iter().take(ROWS_MAX).map(|account| {
        let deadline = account.deadline.map(|time| visit.time(time));
        let email = if account.has_email {
            "yes"
        } else {
            "no email address"
        };
        vec![
            HtmlTableCell::link(&account.login_name, Url::Account(account.id)),
            HtmlTableCell::text(account.last_login.map_or("none".to_owned(), day)),
            HtmlTableCell::text(deadline.as_deref().unwrap_or("not warned")),
            HtmlTableCell::text(email),
        ]
    });
    let head = ["Username", "Last login", "Disabled at", "Email"];
    let table = HtmlTable::new(&head, "No inactive users.", rows);
    let mut section = PageSection::new(&format!("Users: {}", report.total)).table(table);
    if report.is_held() {
        section = section.item(format!(
            "The number of inactive users exceeds the limit of {}, so no user is warned or \
            disabled until an admin raises the limit.",
            report.limit
        ));
    }
    if report.accounts.len() > ROWS_MAX {
        section = section.item(format!(
            "Showing the first {ROWS_MAX}. To list more, run quorid user inactive."
        ));
    }
    section
}

/// Creates the form that saves the setting. It suggests a limit that covers all inactive users.
fn save_form(report: &InactivityReport) -> PageForm {
    let limit = report.limit.max(report.total).to_string();
    let field = HtmlFormField::new(DirectorySetting::DormantLimit.as_str(), "Limit", limit)
        .with_help("Above this number of inactive users, nobody is warned or disabled.");
    let mut form = PageForm::new(Url::Inactive, "Save")
        .hidden(DirectorySetting::DormantAfter.as_str(), report.after_ms)
        .field(field.required());
    form.is_danger = report.is_held();
    form
}

/// Saves the settings of [`save_form`]: the time without a login, in ms, and the limit.
async fn save(visit: &Visit) -> quorid_admin::Result {
    let mut changes = Vec::new();
    for setting in [
        DirectorySetting::DormantAfter,
        DirectorySetting::DormantLimit,
    ] {
        let Ok(value) = visit.form.get(setting.as_str()).trim().parse() else {
            return Err(quorid_admin::Error::invalid(format!(
                "{setting} must be a whole number"
            )));
        };
        changes.push(SettingChange {
            name: setting.to_string(),
            value: Some(value),
        });
    }
    visit.client().change_settings(changes, None).await?;
    Ok(())
}
