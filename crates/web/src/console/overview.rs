//! The dashboard: the start page of the help desk, user managers and admins.

mod attention;

use quorid_directory::{Role, SECOND_FACTORS};
use quorid_languages::Language;
use quorid_service::ServiceError;

use super::{
    cluster, events,
    self_service::{own_apps::APPS_MAX, profile},
    visit::Visit,
};
use crate::{
    html::{
        chart,
        page::{Figure, Page, PageSection},
    },
    url::Url,
};

const WEEK_HOURS: u64 = 7 * 24;

pub(super) async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    // The chart and the checks, which the help desk does not get, are not translated.
    let language = if visit.has(Role::UserManager) {
        Language::ENGLISH
    } else {
        visit.language
    };
    let mut page =
        Page::translated(language, "frame-dashboard").with_success(profile::success_message(visit));
    if visit.has(Role::UserManager) {
        page = page
            .button("New user", Url::NewAccount)
            .link("Import a file", Url::Import);
    }
    // Run these concurrently, because each may wait for an unresponsive server.
    let (logins, servers, checks) = tokio::join!(
        logins(visit),
        visit.web.all_servers(),
        attention::checks(visit)
    );
    let lost_servers: Vec<_> = servers
        .iter()
        .flat_map(|servers| &servers.members)
        .filter(|server| server.status_report.is_err())
        .map(|server| server.member.server.name.clone())
        .collect();
    let sections = attention::sections(visit, language, checks?, &lost_servers);
    let (attention, setup) = Box::pin(sections).await?;
    page.sections.push(attention);
    page.sections.push(figures(visit, language).await?);
    if visit.has(Role::Operator) {
        page = page.link("Add application", Url::NewApp);
        page.sections.push(cluster::summary(&*servers?).half());
        page.sections.extend(logins?.map(PageSection::half));
    } else {
        page.sections.extend(logins?);
    }
    page.sections.extend(setup);
    Ok(page)
}

async fn figures(visit: &Visit, language: Language) -> Result<PageSection, ServiceError> {
    let figure = |name, value: &dyn ToString, to: String| Figure {
        name: language.text(name),
        value: value.to_string(),
        to,
    };
    let reader = visit.reader().await?;
    let users = reader.count_users(None).await?;
    let groups = visit.service().cluster().status()?.groups;
    let mut figures = vec![
        figure("frame-users", &users, Url::Accounts.into()),
        figure("frame-groups", &groups, Url::Groups.into()),
    ];
    if visit.has(Role::Auditor) {
        let count = reader.clients(APPS_MAX + 1).await?.len();
        let apps = if count > APPS_MAX {
            format!("{APPS_MAX}+")
        } else {
            count.to_string()
        };
        figures.push(figure("frame-applications", &apps, Url::AllApps.into()));
    }
    let percent = reader.count_users(Some(SECOND_FACTORS)).await? * 100 / users.max(1);
    let by_mfa = Url::Accounts.with_query("sort=mfa");
    figures.push(figure("desk-mfa-coverage", &format!("{percent}%"), by_mfa));
    Ok(PageSection {
        class: Some("bare"),
        figures,
        ..PageSection::default()
    })
}

/// Creates the chart of the last week's logins. `None` for the help desk, which may not see them.
async fn logins(visit: &Visit) -> Result<Option<PageSection>, ServiceError> {
    if !visit.has(Role::UserManager) {
        return Ok(None);
    }
    let hourly = visit
        .service()
        .logins()
        .hourly(&visit.caller, WEEK_HOURS)
        .await?
        .value;
    let mut section = PageSection::new("Logins").quiet_action("Show events", events::logins_url());
    if !hourly.missing_servers.is_empty() {
        section = section.lead(format!(
            "Logins from {} are missing.",
            hourly.missing_servers.join(", ")
        ));
    }
    section.charts = vec![chart::login_chart(&hourly.hours, &visit.zone)];
    Ok(Some(section))
}
