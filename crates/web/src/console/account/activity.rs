//! The sections of an account's page about its logins: the ways to log in, recent logins, sessions and connected apps.

use quorid_api::AccountName;
use quorid_directory::{
    AccountToken, DirectoryObject, ObjectKind, ObjectSelector, SecondFactorKind,
};
use quorid_languages::Language;
use quorid_plans::logout;
use quorid_service::{LoginEntry, ReadConsistency, RecentLogins, ServiceError};

use crate::{
    console::{
        Reply, invitations, providers,
        subject::{Subject, path_of},
        visit::Visit,
    },
    html::{
        page::{ButtonForm, HtmlTable, HtmlTableCell, Page, PageSection, Tone},
        problem,
    },
    url::Url,
};

/// Maximum number of rows in each table.
const ROWS_MAX: usize = 20;

/// Adds the sections that the visitor may see, and the button that ends all sessions.
pub(super) async fn add(
    page: &mut Page,
    visit: &Visit,
    subject: &Subject,
) -> Result<(), ServiceError> {
    let (account, allowed) = (&subject.object, &subject.allowed);
    let is_person = account.kind == ObjectKind::Person;
    if is_person && (allowed.logins || !visit.visitor.roles.is_empty()) {
        let details = page.sections.pop();
        page.sections.extend(details.map(PageSection::half));
        page.sections
            .push(credentials(visit, account).await?.half());
        page.sections
            .extend(providers::links_section(visit, subject).await?);
    }
    if !allowed.logins {
        return Ok(());
    }
    page.sections.push(logins(visit, account).await?);
    if !is_person {
        return Ok(());
    }
    let (service, caller) = (visit.service(), &visit.caller);
    let sessions = service.sessions_of(caller, &account.id).await?;
    let apps = service.sso().connected_apps_of(caller, &account.id).await?;
    if allowed.sessions && !(sessions.is_empty() && apps.is_empty()) {
        page.buttons.push(ButtonForm {
            name: "End all sessions",
            about: String::new(),
            to: Url::SessionsOf(account.id).into(),
            hidden: Vec::new(),
        });
    }
    let rows = sessions.iter().map(|it| session_row(visit, it));
    let head = &["Browser", "Since", "Last use"];
    page.sections.push(
        first_rows(
            "Sessions",
            head,
            "It is not logged in in any browser.",
            rows,
        )
        .half(),
    );
    if apps.is_empty() {
        page.sections
            .push(former_apps(visit, account).await?.half());
        return Ok(());
    }
    let rows = apps.iter().map(|(app, grants)| {
        let latest = grants.iter().map(|it| it.token.created.time).max();
        vec![
            HtmlTableCell::text(&app.registration.name),
            HtmlTableCell::text(latest.map_or_else(String::new, |it| visit.time(it))),
        ]
    });
    let head = &["App", "Last login"];
    page.sections
        .push(first_rows("Connected apps", head, "", rows).half());
    Ok(())
}

/// Lists the apps whose access has ended, but that may still treat the account as logged in, as `quorid disable` does.
async fn former_apps(
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let name = AccountName::meant_by(&account.id.to_string());
    let client = visit.client(visit.caller.clone());
    let apps = match logout::connected_apps(&name, &client).await {
        Ok(apps) => apps,
        // The help desk may not read the history.
        Err(error) if error.is_denied() => {
            let lead = "No app has access to its data. User managers also see those that may keep a session of their own.";
            return Ok(PageSection::new("Connected apps").lead(lead));
        }
        Err(error) => {
            return Ok(PageSection::new("Connected apps").lead(problem::of_plan(&error)?.1));
        }
    };
    let rows = apps.iter().map(|app| {
        vec![
            HtmlTableCell::text(&app.client_id),
            HtmlTableCell::text(app.consequence()),
        ]
    });
    let head = &["App", "Its access has ended, and it"];
    Ok(first_rows(
        "Connected apps",
        head,
        "No app has access to its data.",
        rows,
    ))
}

fn first_rows(
    title: &str,
    head: &[&'static str],
    empty: &'static str,
    rows: impl ExactSizeIterator<Item = Vec<HtmlTableCell>>,
) -> PageSection {
    let count = rows.len();
    let section = PageSection::new(title).table(HtmlTable::new(head, empty, rows.take(ROWS_MAX)));
    if count > ROWS_MAX {
        return section.lead(format!("The first {ROWS_MAX} of {count}."));
    }
    section
}

fn session_row(visit: &Visit, session: &AccountToken) -> Vec<HtmlTableCell> {
    let began = session.created.time;
    let mut browser = vec![
        session.label.as_str().to_owned(),
        session.created.client.without_port(),
    ];
    browser.retain(|it| !["", "-"].contains(&it.as_str()));
    vec![
        HtmlTableCell::lines(browser),
        HtmlTableCell::text(visit.time(began)),
        HtmlTableCell::text(visit.time(session.used.unwrap_or(began).max(began))),
    ]
}

async fn credentials(
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let named = ObjectSelector::AccountId(account.id);
    let factors = visit.service().factors();
    let listed = factors
        .list(&visit.caller, &named, ReadConsistency::Stale)
        .await?
        .value;
    let of_kind = |kind| {
        listed
            .factors
            .iter()
            .filter(move |it| it.second_factor() == Some(kind))
    };
    let describe = |kind| {
        let lines = of_kind(kind).map(|factor| {
            let used = factor.used.map_or("not used yet".to_owned(), |it| {
                format!("last used {}", visit.time(it))
            });
            match factor.label.as_str() {
                "" => used,
                label => format!("{label}, {used}"),
            }
        });
        let lines: Vec<_> = lines.collect();
        if lines.is_empty() {
            "none".to_owned()
        } else {
            lines.join("\n")
        }
    };
    let password = match account.password_version {
        Some(_) => Tone::Good.badge("set"),
        None => Tone::Plain.badge("none"),
    };
    let mut section = PageSection::new("Ways to log in")
        .state("Password", password)
        .fact("Passkeys", describe(SecondFactorKind::Passkey))
        .fact("Authenticator app", describe(SecondFactorKind::Totp));
    if !listed.factors.is_empty() {
        section = section.fact(
            "Recovery codes",
            format!("{} left", of_kind(SecondFactorKind::RecoveryCode).count()),
        );
    }
    if let Some(until) = listed.codes_locked_until {
        section = section.state(
            "Codes",
            Tone::Bad.badge(format!("locked until {}", visit.time(until))),
        );
    }
    let requirement = match (listed.is_required, listed.factors.is_empty()) {
        (true, true) => Tone::Warning.badge("required, and missing"),
        (true, false) => Tone::Good.badge("required"),
        (false, _) => Tone::Plain.badge("optional"),
    };
    section = section.state("Second factor", requirement);
    Ok(match invitations::status(visit, account).await? {
        Some(status) => section.fact("Invitation", status),
        None => section,
    })
}

async fn logins(visit: &Visit, account: &DirectoryObject) -> Result<PageSection, ServiceError> {
    let named = ObjectSelector::AccountId(account.id);
    let logins = visit.service().logins();
    let recent = logins
        .recent(&visit.caller, &named, ReadConsistency::Stale)
        .await?
        .value;
    let mut lead = format!(
        "Each server keeps the last {} successful and as many failed ones for {}, or until it restarts.",
        RecentLogins::OF_ACCOUNT_MAX,
        Language::ENGLISH.duration(RecentLogins::KEPT_MS),
    );
    if !recent.missing_servers.is_empty() {
        lead += &format!(
            " Those of {} are missing.",
            recent.missing_servers.join(", ")
        );
    }
    let has_addresses = recent.entries.iter().any(|it| it.address.is_some());
    let head = &["Time", "Result", "Way", "To", "Address"][..4 + usize::from(has_addresses)];
    // Both kinds get their rows, so that a guesser cannot hide the logins that succeeded.
    let (mut succeeded, mut failed) = (0..ROWS_MAX, 0..ROWS_MAX);
    let shown = recent.entries.iter().filter(|it| match it.failure {
        None => succeeded.next().is_some(),
        Some(_) => failed.next().is_some(),
    });
    let table = HtmlTable::new(
        head,
        "There are none.",
        shown.map(|it| login_row(visit, it)),
    );
    Ok(PageSection::new("Recent logins").lead(lead).table(table))
}

fn login_row(visit: &Visit, entry: &LoginEntry) -> Vec<HtmlTableCell> {
    let badge = match entry.failure {
        Some(failure) => Tone::Bad.badge(failure.label()),
        None => Tone::Good.badge("logged in"),
    };
    let repeats = (entry.count > 1).then(|| {
        format!(
            "{} times since {}",
            entry.count,
            visit.time(entry.first_time)
        )
    });
    vec![
        HtmlTableCell::text(visit.time(entry.time)),
        HtmlTableCell {
            badge: Some(badge),
            ..HtmlTableCell::lines(Vec::from_iter(repeats))
        },
        HtmlTableCell::text(entry.way.label()),
        HtmlTableCell::text(entry.app.as_deref().unwrap_or(entry.interface.label())),
        HtmlTableCell::text(entry.address.map_or_else(String::new, |it| it.to_string())),
    ]
}

/// Ends all sessions of an account, and the access of all apps to it.
pub(in crate::console) async fn end_sessions(
    visit: &Visit,
    named: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let account = Subject::read(visit, named).await?.object;
    visit
        .service()
        .end_sessions_of(&visit.caller, &account.id)
        .await?;
    Ok(Reply::To(path_of(named).done("sessions")))
}
