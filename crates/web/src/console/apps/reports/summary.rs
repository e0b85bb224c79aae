//! The start of the access report: one row for each application.

use quorid_directory::{DirectoryObject, access::OpenTo, app::App, is_api, is_app};
use quorid_service::ServiceError;

use super::url;
use crate::{
    console::{apps, self_service::own_apps::APPS_MAX, visit::Visit},
    html::page::{HtmlTable, HtmlTableCell, PageSection},
};

pub(super) async fn section(visit: &Visit) -> Result<PageSection, ServiceError> {
    let reader = visit.reader().await?;
    let mut clients = apps::clients(&reader).await?;
    let lead = if clients.len() == APPS_MAX {
        format!("Showing the first {APPS_MAX} applications. Use the filter to find others.")
    } else {
        String::new()
    };
    clients.retain(|(_, app)| is_app(app) || is_api(app));
    let ids = clients.iter().map(|(_, app)| app.id).collect();
    let reports = visit.service().reports(&*visit.web.threads);
    let counts = reports.counts(&visit.caller, ids).await?;
    let mut rows = Vec::new();
    for ((_, app), count) in clients.iter().zip(counts) {
        let assigned_to = match reader.open_to(app).await? {
            OpenTo::Everybody if App::parse(app).needs_scope() => "Users with a scope".to_owned(),
            OpenTo::Everybody => "All users".to_owned(),
            OpenTo::Groups(groups) if groups.is_empty() => "Nobody".to_owned(),
            OpenTo::Groups(groups) => groups
                .iter()
                .map(DirectoryObject::name)
                .collect::<Vec<_>>()
                .join(", "),
        };
        let partial_mark = if count.is_partial { "+" } else { "" };
        let report = url([("app", app.name())]);
        rows.push(vec![
            HtmlTableCell::link(apps::display_name(app), report)
                .with_avatar(apps::avatar(visit, app)),
            HtmlTableCell::text(assigned_to),
            HtmlTableCell::text(format!("{}{partial_mark}", count.accounts)),
        ]);
    }
    let head = ["Application", "Assigned to", "Accounts with access"];
    let table = HtmlTable::new(&head, "There are no applications yet.", rows);
    Ok(PageSection::default().lead(lead).table(table))
}
