//! The section of an account's page with its recent logins.

use quorid_directory::{DirectoryObject, ObjectSelector, Role};
use quorid_service::{
    Interface, LoginEntry, LoginFailure, LoginWay, ReadConsistency, ServiceError,
};

use super::{SECURITY_TAB, activity::ROWS_MAX};
use crate::{
    console::{events, visit::Visit},
    html::page::{HtmlTable, HtmlTableCell, Page, PageLink, PageSection, TAB, Tone},
    url::Url,
};

/// Creates the section, and adds a warning to the page if the last login failed.
pub(super) async fn section(
    page: &mut Page,
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let selector = ObjectSelector::AccountId(account.id);
    let logins = visit.service().logins();
    let recent = logins
        .recent(&visit.caller, &selector, ReadConsistency::Stale)
        .await?
        .value;
    let language = visit.language;
    if let Some(last) = recent.entries.iter().max_by_key(|entry| entry.time)
        && let Some(failure) = last.failure
    {
        let time = visit.translated_time(last.time);
        let values = [
            ("time", &*time),
            ("why", language.text(failure_message(failure))),
        ];
        let to = Url::Account(account.id).with_query(format_args!("{TAB}={SECURITY_TAB}"));
        let link = PageLink::new(language.text("desk-show-logins"), to);
        page.problems
            .push((language.format("desk-last-login-failed", &values), link));
    }
    let mut section = PageSection::new(language.text("desk-logins"));
    if !recent.missing_servers.is_empty() {
        let servers = recent.missing_servers.join(", ");
        section = section.lead(language.format("desk-logins-missing", &[("servers", &servers)]));
    }
    if visit.has(Role::Auditor) {
        let url = events::account_url(account);
        section = section.quiet_action(language.text("desk-search-events"), url);
    }
    let has_addresses = recent.entries.iter().any(|entry| entry.address.is_some());
    // The last column, the IP address, is left out if no entry has one.
    let columns = if has_addresses { 5 } else { 4 };
    let head = &[
        language.text("desk-time"),
        language.text("desk-result"),
        language.text("desk-way"),
        language.text("desk-to"),
        language.text("sessions-address"),
    ][..columns];
    // Limit successes and failures separately, so that a brute-force attack cannot push the
    // successful logins out of the table.
    let mut success_slots = 0..ROWS_MAX;
    let mut failure_slots = 0..ROWS_MAX;
    let entries = recent.entries.iter().filter(|entry| match entry.failure {
        None => success_slots.next().is_some(),
        Some(_) => failure_slots.next().is_some(),
    });
    let table = HtmlTable::new(
        head,
        language.text("desk-there-are-none"),
        entries.map(|entry| login_row(visit, entry)),
    );
    Ok(section.table(table))
}

fn login_row(visit: &Visit, entry: &LoginEntry) -> Vec<HtmlTableCell> {
    let language = visit.language;
    let badge = match entry.failure {
        Some(failure) => Tone::Bad.badge(language.text(failure_message(failure))),
        None => Tone::Good.badge(language.text("desk-logged-in")),
    };
    let repeats = (entry.count > 1).then(|| {
        language.plural(
            "desk-repeats",
            entry.count,
            &[("time", &visit.zone.format_in(language, entry.first_time))],
        )
    });
    let interface = if entry.interface == Interface::Web {
        language.text("desk-by-web")
    } else {
        entry.interface.label()
    };
    vec![
        HtmlTableCell::text(visit.zone.format_in(language, entry.time)),
        HtmlTableCell {
            badge: Some(badge),
            ..HtmlTableCell::lines(repeats.into_iter().collect::<Vec<_>>())
        },
        HtmlTableCell::text(language.text(method_message(entry.way))),
        HtmlTableCell::text(entry.app.as_deref().unwrap_or(interface)),
        HtmlTableCell::text(
            entry
                .address
                .map_or_else(String::new, |address| address.to_string()),
        ),
    ]
}

/// Id of the message that names a sign-in method.
fn method_message(way: LoginWay) -> &'static str {
    match way {
        LoginWay::Password => "desk-by-password",
        LoginWay::Passkey => "desk-by-passkey",
        LoginWay::PasswordAndPasskey => "desk-by-password-and-passkey",
        LoginWay::PasswordAndCode => "desk-by-password-and-code",
        LoginWay::PasswordAndRecoveryCode => "desk-by-password-and-recovery-code",
        LoginWay::RememberedDevice => "desk-by-remembered-device",
        LoginWay::Provider => "desk-by-provider",
        LoginWay::ProviderAndFactor => "desk-by-provider-and-factor",
        LoginWay::Token => "desk-by-token",
        LoginWay::ClientSecret => "desk-by-client-secret",
        LoginWay::Session => "desk-by-session",
    }
}

/// Id of the message that says why a login failed.
fn failure_message(failure: LoginFailure) -> &'static str {
    match failure {
        // No account has a login with an unknown username.
        LoginFailure::WrongPassword | LoginFailure::UnknownUser => "desk-failed-wrong-password",
        LoginFailure::PasswordExpired => "desk-failed-password-expired",
        LoginFailure::NoPassword => "desk-failed-no-password",
        LoginFailure::Disabled => "desk-failed-disabled",
        LoginFailure::Expired => "desk-failed-expired",
        LoginFailure::NotYetValid => "desk-failed-not-yet-valid",
        LoginFailure::Locked => "desk-failed-locked",
        LoginFailure::Throttled => "desk-failed-throttled",
        LoginFailure::SecondFactorNeeded => "desk-failed-second-factor-needed",
        LoginFailure::WrongCode => "desk-failed-wrong-code",
        LoginFailure::CodesLocked => "desk-failed-codes-locked",
        LoginFailure::FactorReused => "desk-failed-factor-reused",
        LoginFailure::UnknownPasskey => "desk-failed-unknown-passkey",
        LoginFailure::PasskeyRefused => "desk-failed-passkey-refused",
        LoginFailure::WrongToken => "desk-failed-wrong-token",
        LoginFailure::TokenExpired => "desk-failed-token-expired",
        LoginFailure::NotAdmitted => "desk-failed-not-admitted",
        LoginFailure::NotInGroup => "desk-failed-not-in-group",
        LoginFailure::NoMailAddress => "desk-failed-no-mail-address",
        LoginFailure::NotVouched => "desk-failed-not-vouched",
        LoginFailure::NoApiAccess => "desk-failed-no-api-access",
        LoginFailure::NameUnconfirmed => "desk-failed-name-unconfirmed",
        LoginFailure::AppClosed => "desk-failed-app-closed",
    }
}
