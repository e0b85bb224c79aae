//! The sections of an account's page about its logins: sign-in methods, sessions and connected
//! apps.

use quorid_api::AccountName;
use quorid_directory::{
    AccountToken, DirectoryObject, ObjectKind, ObjectSelector, SecondFactorKind,
};
use quorid_languages::Language;
use quorid_plans::logout;
use quorid_service::{ReadConsistency, ServiceError};

use crate::{
    console::{
        Reply,
        accounts::invitations,
        model::subject::{Subject, path_of},
        providers,
        visit::Visit,
    },
    html::{
        page::{ButtonForm, HtmlTable, HtmlTableCell, Page, PageSection, Tone},
        problem,
    },
    login::browsers,
    url::Url,
};

/// Maximum number of rows in each table.
pub(super) const ROWS_MAX: usize = 20;

/// The sections that the visitor may see.
#[derive(Default)]
pub(super) struct Activity {
    pub(super) methods: Option<PageSection>,
    pub(super) security: Vec<PageSection>,
    pub(super) apps: Option<PageSection>,
}

/// Reads the sections. Adds the button that ends all sessions to the page, and a warning if the
/// last login failed.
pub(super) async fn read(
    page: &mut Page,
    visit: &Visit,
    subject: &Subject,
) -> Result<Activity, ServiceError> {
    let (account, allowed) = (&subject.object, &subject.allowed);
    let is_user = account.kind == ObjectKind::User;
    let mut activity = Activity::default();
    if is_user && (allowed.logins || !visit.visitor.roles.is_empty()) {
        activity.methods = Some(credentials(visit, account).await?);
        activity
            .security
            .extend(providers::links_section(visit, subject).await?);
    }
    if !allowed.logins {
        return Ok(activity);
    }
    activity
        .security
        .insert(0, super::logins::section(page, visit, account).await?);
    if !is_user {
        return Ok(activity);
    }
    let (service, caller) = (visit.service(), &visit.caller);
    let sessions = service.sessions().list(caller, &account.id).await?;
    let apps = service.sso().connected_apps_of(caller, &account.id).await?;
    if allowed.sessions {
        page.buttons.push(ButtonForm::new(
            Url::SessionsOf(account.id),
            visit.language.text("sessions-end-all"),
        ));
    }
    let rows = sessions.iter().map(|session| session_row(visit, session));
    let head = &[
        visit.language.text("sessions-browser"),
        visit.language.text("sessions-since"),
        visit.language.text("sessions-last-use"),
    ];
    activity.security.push(table_section(
        visit.language,
        visit.language.text("sessions-title"),
        head,
        visit.language.text("desk-no-sessions"),
        rows,
    ));
    if apps.is_empty() {
        activity.apps = Some(former_apps(visit, account).await?);
        return Ok(activity);
    }
    let rows = apps.iter().map(|(app, grants)| {
        let latest = grants.iter().map(|grant| grant.token.created.time).max();
        vec![
            HtmlTableCell::text(&app.registration.name),
            HtmlTableCell::text(
                latest.map_or_else(String::new, |time| visit.translated_time(time)),
            ),
        ]
    });
    let head = &[
        visit.language.text("desk-app"),
        visit.language.text("desk-last-login"),
    ];
    let title = visit.language.text("desk-apps");
    activity.apps = Some(table_section(visit.language, title, head, "", rows));
    Ok(activity)
}

/// Lists the apps whose access has ended, but that may still treat the account as logged in, as
/// `quorid disable` does.
async fn former_apps(
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let name = AccountName::meant_by(&account.id.to_string());
    let client = visit.client();
    let apps = match logout::connected_apps(&name, &client).await {
        Ok(apps) => apps,
        // The help desk may not read the history.
        Err(error) if error.is_denied() => {
            let lead = visit.language.text("desk-no-apps-known");
            return Ok(PageSection::new(visit.language.text("desk-apps")).lead(lead));
        }
        Err(error) => {
            return Ok(PageSection::new(visit.language.text("desk-apps"))
                .lead(problem::of_plan(&error)?.1));
        }
    };
    let rows = apps.iter().map(|app| {
        vec![
            HtmlTableCell::text(&app.client_id),
            HtmlTableCell::text(visit.language.text(if app.told {
                "desk-app-told"
            } else {
                "desk-app-not-told"
            })),
        ]
    });
    let head = &[
        visit.language.text("desk-app"),
        visit.language.text("desk-access-ended"),
    ];
    Ok(table_section(
        visit.language,
        visit.language.text("desk-apps"),
        head,
        visit.language.text("desk-no-apps"),
        rows,
    ))
}

fn table_section(
    language: Language,
    title: &str,
    head: &[&'static str],
    empty: &'static str,
    rows: impl ExactSizeIterator<Item = Vec<HtmlTableCell>>,
) -> PageSection {
    let count = rows.len();
    let section = PageSection::new(title).table(HtmlTable::new(head, empty, rows.take(ROWS_MAX)));
    if count > ROWS_MAX {
        return section.lead(language.plural(
            "desk-first-rows",
            count as u64,
            &[("shown", &ROWS_MAX.to_string())],
        ));
    }
    section
}

fn session_row(visit: &Visit, session: &AccountToken) -> Vec<HtmlTableCell> {
    let began = session.created.time;
    let mut browser = vec![
        browsers::translate(visit.language, session.label.as_str()),
        session.created.client.without_port(),
    ];
    browser.retain(|part| !["", "-"].contains(&part.as_str()));
    vec![
        HtmlTableCell::lines(browser),
        HtmlTableCell::text(visit.translated_time(began)),
        HtmlTableCell::text(visit.translated_time(session.used.unwrap_or(began).max(began))),
    ]
}

async fn credentials(
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let selector = ObjectSelector::AccountId(account.id);
    let factors = visit.service().factors();
    let listed = factors
        .list(&visit.caller, &selector, ReadConsistency::Stale)
        .await?
        .value;
    let of_kind = |kind| {
        listed
            .factors
            .iter()
            .filter(move |factor| factor.second_factor() == Some(kind))
    };
    let describe = |kind| {
        let lines = of_kind(kind).map(|factor| {
            let used =
                factor
                    .used
                    .map_or(visit.language.text("desk-not-used").to_owned(), |time| {
                        visit
                            .language
                            .format("desk-last-used", &[("time", &visit.translated_time(time))])
                    });
            match factor.label.as_str() {
                "" => used,
                label => format!("{label}, {used}"),
            }
        });
        let lines: Vec<_> = lines.collect();
        if lines.is_empty() {
            visit.language.text("desk-none").to_owned()
        } else {
            lines.join("\n")
        }
    };
    let source = visit.service().sources().password_source(account)?;
    let password = match account.password_version {
        _ if source.is_some() => Tone::Good.badge(visit.language.text("desk-at-source")),
        Some(_) => Tone::Good.badge(visit.language.text("desk-set")),
        None => Tone::Plain.badge(visit.language.text("desk-none")),
    };
    let mut section = PageSection::new(visit.language.text("desk-ways"))
        .state(visit.language.text("desk-password"), password)
        .fact(
            visit.language.text("factors-passkeys"),
            describe(SecondFactorKind::Passkey),
        )
        .fact(
            visit.language.text("factors-app"),
            describe(SecondFactorKind::Totp),
        );
    if !listed.factors.is_empty() {
        section = section.fact(
            visit.language.text("factors-codes"),
            visit.language.plural(
                "desk-codes-left",
                of_kind(SecondFactorKind::RecoveryCode).count() as u64,
                &[],
            ),
        );
    }
    if let Some(until) = listed.codes_locked_until {
        section = section.state(
            visit.language.text("desk-codes"),
            Tone::Bad.badge(visit.language.format(
                "desk-codes-locked",
                &[("time", &visit.translated_time(until))],
            )),
        );
    }
    let requirement = match (listed.is_required, listed.factors.is_empty()) {
        (true, true) => Tone::Warning.badge(visit.language.text("desk-required-missing")),
        (true, false) => Tone::Good.badge(visit.language.text("desk-required")),
        (false, _) => Tone::Plain.badge(visit.language.text("desk-optional")),
    };
    section = section.state(visit.language.text("desk-second-factor"), requirement);
    Ok(match invitations::status(visit, account).await? {
        Some(status) => section.fact(visit.language.text("desk-invitation"), status),
        None => section,
    })
}

/// Ends all sessions of an account, and the access of all apps to it.
pub(crate) async fn end_sessions(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let account = Subject::read(visit, selector).await?.object;
    visit
        .service()
        .sessions()
        .revoke_all(&visit.caller, &account.id)
        .await?;
    Ok(Reply::To(path_of(selector).done("sessions")))
}
