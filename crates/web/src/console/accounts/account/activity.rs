//! The sections of an account's page about its logins: sign-in methods, sessions and connected
//! apps.

use quorid_admin::apps::logout;
use quorid_api::AccountName;
use quorid_directory::{
    AccountToken, DirectoryObject, ObjectKind, ObjectSelector, Rejection, SecondFactorKind, TokenId,
};
use quorid_languages::Language;
use quorid_service::{ReadConsistency, ServiceError};

use super::SECURITY_TAB;
use crate::{
    console::{
        Reply,
        accounts::invitations,
        model::subject::{Subject, path_of},
        providers,
        visit::Visit,
    },
    html::{
        page::{ButtonForm, HtmlTable, HtmlTableCell, Page, PageSection, TAB, Tone},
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
    /// The sign-in methods, for the tab *Profile*.
    pub(super) methods: Option<PageSection>,
    /// Logins, linked identity providers and sessions, in this order, for the tab *Security*.
    pub(super) security: Vec<PageSection>,
    /// The apps that the user has logged in to, for the tab *Applications*.
    pub(super) apps: Option<PageSection>,
}

/// Reads the sections. Adds the button that ends all sessions to the page, and a warning if the
/// last login failed.
pub(super) async fn read(
    page: &mut Page,
    visit: &Visit,
    subject: &Subject,
) -> Result<Activity, ServiceError> {
    let language = visit.language;
    let account = &subject.object;
    let allowed = &subject.allowed;
    let is_user = account.kind == ObjectKind::User;
    let mut activity = Activity::default();
    let may_see_methods = allowed.logins || !visit.visitor.roles.is_empty();
    if is_user && may_see_methods {
        activity.methods = Some(sign_in_methods(visit, account).await?);
        let links = providers::links_section(visit, subject).await?;
        activity.security.extend(links);
    }
    if !allowed.logins {
        return Ok(activity);
    }
    let logins = super::logins::section(page, visit, account).await?;
    activity.security.insert(0, logins);
    if !is_user {
        return Ok(activity);
    }
    let sessions = visit.service().sessions();
    let sessions = sessions.list(&visit.caller, &account.id).await?;
    if allowed.sessions {
        page.buttons.push(ButtonForm::new(
            Url::SessionsOf(account.id),
            language.text("sessions-end-all"),
        ));
    }
    let rows = sessions.iter().map(|session| {
        let mut row = session_row(visit, session);
        if allowed.sessions {
            row.push(HtmlTableCell::button(Some(revoke_button(visit, session))));
        }
        row
    });
    let mut head = vec!["sessions-browser", "sessions-since", "sessions-last-use"];
    if allowed.sessions {
        head.push("sessions-action");
    }
    let head: Vec<_> = head.into_iter().map(|id| language.text(id)).collect();
    let empty = language.text("desk-no-sessions");
    let section = table_section(language, "sessions-title", &head, empty, rows);
    activity.security.push(section);
    activity.apps = Some(connected_apps(visit, account).await?);
    Ok(activity)
}

/// Lists the apps that have access to the account now or, if there are none, the former ones.
async fn connected_apps(
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let language = visit.language;
    let sso = visit.service().sso();
    let apps = sso.connected_apps_of(&visit.caller, &account.id).await?;
    if apps.is_empty() {
        return former_apps(visit, account).await;
    }
    let rows = apps.iter().map(|(app, grants)| {
        let latest = grants.iter().map(|grant| grant.token.created.time).max();
        let latest = latest.map(|time| visit.translated_time(time));
        vec![
            HtmlTableCell::text(&app.registration.name),
            HtmlTableCell::text(latest.unwrap_or_default()),
        ]
    });
    let head = ["desk-app", "desk-last-login"].map(|id| language.text(id));
    Ok(table_section(language, "desk-apps", &head, "", rows))
}

/// Lists the apps whose access has ended, but that may still treat the account as logged in, as
/// `quorid disable` does.
async fn former_apps(
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let language = visit.language;
    let name = AccountName::meant_by(&account.id.to_string());
    let client = visit.client();
    let section = PageSection::new(language.text("desk-apps"));
    let apps = match logout::connected_apps(&name, &client).await {
        Ok(apps) => apps,
        // The help desk may not read the history.
        Err(error) if error.is_denied() => {
            return Ok(section.lead(language.text("desk-no-apps-known")));
        }
        Err(error) => {
            let (_, text) = problem::plan_failure(&error)?;
            return Ok(section.lead(text));
        }
    };
    let rows = apps.iter().map(|app| {
        // `told` means that the app gets a back-channel logout.
        let status = if app.told {
            "desk-app-told"
        } else {
            "desk-app-not-told"
        };
        vec![
            HtmlTableCell::text(&app.client_id),
            HtmlTableCell::text(language.text(status)),
        ]
    });
    let head = ["desk-app", "desk-access-ended"].map(|id| language.text(id));
    let empty = language.text("desk-no-apps");
    Ok(table_section(language, "desk-apps", &head, empty, rows))
}

/// Creates a section with the first `ROWS_MAX` rows of a table; later rows are never formatted.
/// `title` is the id of a message, and `empty` the text for a table without rows.
fn table_section(
    language: Language,
    title: &'static str,
    head: &[&'static str],
    empty: &'static str,
    rows: impl ExactSizeIterator<Item = Vec<HtmlTableCell>>,
) -> PageSection {
    let count = rows.len();
    let table = HtmlTable::new(head, empty, rows.take(ROWS_MAX));
    let section = PageSection::new(language.text(title)).table(table);
    if count <= ROWS_MAX {
        return section;
    }
    let shown = ROWS_MAX.to_string();
    section.lead(language.plural("desk-first-rows", count as u64, &[("shown", &shown)]))
}

fn session_row(visit: &Visit, session: &AccountToken) -> Vec<HtmlTableCell> {
    let began = session.created.time;
    let last_used = session.used_at.unwrap_or(began).max(began);
    let mut browser = vec![
        browsers::translate(visit.language, session.label.as_str()),
        session.created.client.without_port(),
    ];
    // Omit a browser name or an IP address that is unknown.
    browser.retain(|part| !["", "-"].contains(&part.as_str()));
    vec![
        HtmlTableCell::lines(browser),
        HtmlTableCell::text(visit.translated_time(began)),
        HtmlTableCell::text(visit.translated_time(last_used)),
    ]
}

fn revoke_button(visit: &Visit, session: &AccountToken) -> ButtonForm {
    let language = visit.language;
    let browser = browsers::translate(language, session.label.as_str());
    let began = visit.translated_time(session.created.time);
    ButtonForm::new(
        Url::SessionsOf(session.account),
        language.text("sessions-end"),
    )
    .about(language.format("sessions-row", &[("name", &browser), ("time", &began)]))
    .hidden("session", session.id)
}

/// Creates the section with a user's password, MFA methods and pending invitation.
async fn sign_in_methods(
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let language = visit.language;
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
    // One line for each MFA method of a kind: its label, if any, and its last use.
    let describe = |kind| {
        let lines = of_kind(kind).map(|factor| {
            let used = match factor.used_at {
                Some(time) => {
                    language.format("desk-last-used", &[("time", &visit.translated_time(time))])
                }
                None => language.text("desk-not-used").to_owned(),
            };
            match factor.label.as_str() {
                "" => used,
                label => format!("{label}, {used}"),
            }
        });
        let lines: Vec<_> = lines.collect();
        if lines.is_empty() {
            language.text("desk-none").to_owned()
        } else {
            lines.join("\n")
        }
    };
    // An LDAP source may check the password instead of this directory.
    let source = visit.service().sources().password_source(account)?;
    let password = match (source, &account.password_version) {
        (Some(_), _) => Tone::Good.badge(language.text("desk-at-source")),
        (None, Some(_)) => Tone::Good.badge(language.text("desk-set")),
        (None, None) => Tone::Plain.badge(language.text("desk-none")),
    };
    let mut section = PageSection::new(language.text("desk-ways"))
        .state(language.text("desk-password"), password)
        .fact(
            language.text("factors-passkeys"),
            describe(SecondFactorKind::Passkey),
        )
        .fact(
            language.text("factors-app"),
            describe(SecondFactorKind::Totp),
        );
    let has_mfa = !listed.factors.is_empty();
    if has_mfa {
        let count = of_kind(SecondFactorKind::RecoveryCode).count() as u64;
        let left = language.plural("desk-codes-left", count, &[]);
        section = section.fact(language.text("factors-codes"), left);
    }
    if let Some(until) = listed.codes_locked_until {
        let time = visit.translated_time(until);
        let text = language.format("desk-codes-locked", &[("time", &time)]);
        section = section.state(language.text("desk-codes"), Tone::Bad.badge(text));
    }
    let requirement = match (listed.is_required, has_mfa) {
        (true, false) => Tone::Warning.badge(language.text("desk-required-missing")),
        (true, true) => Tone::Good.badge(language.text("desk-required")),
        (false, _) => Tone::Plain.badge(language.text("desk-optional")),
    };
    section = section.state(language.text("desk-second-factor"), requirement);
    Ok(match invitations::status(visit, account).await? {
        Some(status) => section.fact(language.text("desk-invitation"), status),
        None => section,
    })
}

/// Revokes the session that the form names. Without one, revokes all sessions and tokens of the
/// account, and the access of all apps to it.
pub(crate) async fn end_sessions(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let account = Subject::read(visit, selector).await?.object;
    let sessions = visit.service().sessions();
    let Some(session) = visit.form.find("session") else {
        sessions.revoke_all(&visit.caller, &account.id).await?;
        return Ok(Reply::To(path_of(selector).done("sessions")));
    };
    if let Ok(id) = session.parse::<TokenId>() {
        match sessions
            .revoke_login(&visit.caller, selector, id, None)
            .await
        {
            // The session may have ended since the page was shown.
            Ok(_)
            | Err(ServiceError::Rejected {
                rejection: Rejection::TokenNotFound { .. },
                ..
            }) => {}
            Err(error) => return Err(error),
        }
    }
    let tab = Url::Account(account.id).with_query(format_args!("{TAB}={SECURITY_TAB}"));
    Ok(Reply::To(tab))
}
