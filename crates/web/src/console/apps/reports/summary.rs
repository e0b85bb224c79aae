//! The start of the access report: one row for each application.

use std::collections::BTreeSet;

use quorid_directory::{DirectoryObject, ObjectKind, access::OpenTo, app::App, is_api, is_app};
use quorid_service::{Reader, ServiceError};

use super::url;
use crate::{
    console::{apps, self_service::own_apps::APPS_MAX, visit::Visit},
    html::page::{HtmlTable, HtmlTableCell, PageSection},
};

/// Number of memberships that the page reads. The applications share them equally.
const MEMBERSHIPS_MAX: usize = 5_000;
/// Least number of memberships that a read is charged for, so that many small groups are bounded too.
const STEP_MIN: usize = 5;

pub(super) async fn section(visit: &Visit) -> Result<PageSection, ServiceError> {
    let reading = visit.reading().await?;
    let mut clients = apps::clients(&reading).await?;
    let lead = if clients.len() == APPS_MAX {
        format!("Showing the first {APPS_MAX} applications. Use the filter to find others.")
    } else {
        String::new()
    };
    clients.retain(|(_, app)| is_app(app) || is_api(app));
    let share = MEMBERSHIPS_MAX / clients.len().max(1);
    let mut rows = Vec::new();
    for (_, app) in &clients {
        let (groups, users) = match reading.open_to(app).await? {
            OpenTo::Everybody if App::parse(app).needs_scope() => {
                ("Users with a scope".to_owned(), String::new())
            }
            OpenTo::Everybody => (
                "All users".to_owned(),
                reading.count_users(None).await?.to_string(),
            ),
            OpenTo::Groups(groups) if groups.is_empty() => ("Nobody".to_owned(), "0".to_owned()),
            OpenTo::Groups(groups) => (
                Vec::from_iter(groups.iter().map(DirectoryObject::name)).join(", "),
                count_users(&reading, &groups, share)?,
            ),
        };
        let report = url([("app", app.name())]);
        rows.push(vec![
            HtmlTableCell::link(apps::display_name(app), report)
                .with_avatar(apps::avatar(visit, app)),
            HtmlTableCell::text(groups),
            HtmlTableCell::text(users),
        ]);
    }
    let head = ["Application", "Assigned to", "Assigned users"];
    let table = HtmlTable::new(&head, "There are no applications yet.", rows.into_iter());
    Ok(PageSection::default().lead(lead).table(table))
}

/// Counts the users in these groups, including disabled users and nested groups. The result ends with `+` if `budget`
/// memberships were not enough.
fn count_users(
    reading: &Reader,
    groups: &[DirectoryObject],
    mut budget: usize,
) -> Result<String, ServiceError> {
    let mut users = BTreeSet::new();
    for group in groups {
        let mut cursor = reading.accounts_in(&group.id)?;
        while !cursor.have_ended() {
            if budget == 0 {
                return Ok(format!("{}+", users.len()));
            }
            let members = reading.next_members(&mut cursor, budget.min(100))?;
            budget = budget.saturating_sub(members.len().max(STEP_MIN));
            let named = members
                .into_iter()
                .filter(|(kind, _)| *kind == ObjectKind::Person);
            users.extend(named.map(|(_, name)| name));
        }
    }
    Ok(users.len().to_string())
}
