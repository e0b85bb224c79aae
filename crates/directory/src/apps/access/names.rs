//! Keeps unconfirmed usernames out of apps that identify users by name. Such a name could match one
//! of the app's local accounts.
//!
//! A username is *unconfirmed* if its user chose it and no user manager has confirmed it.

use crate::{
    accounts::name_confirmation::{has_unconfirmed_name, is_named_by_domain},
    apps::{app::PROXY_CALLBACK, claim::Subject},
    engine::{level::FeatureLevel, view::ObjectView},
    model::{
        object::DirectoryObject,
        schema::{NEEDS_CONFIRMED_NAME, REDIRECT_URI, SAML_SCOPE},
    },
};

/// How an app treats a user's username.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameCheck {
    /// The username is confirmed, or the app does not rely on it.
    Passed,
    /// It is unconfirmed, but the user keeps access: they first logged in to the app before feature
    /// level 16 introduced this rule, and have not been renamed since.
    Kept,
    /// It is unconfirmed, so the user is denied access.
    Denied,
}

/// Whether an app or API gets the username as the user's identity: from a reverse proxy, as the
/// subject, or in eduPersonPrincipalName.
pub fn identifies_by_name(app: &DirectoryObject) -> bool {
    app.texts(REDIRECT_URI)
        .any(|uri| uri.ends_with(PROXY_CALLBACK))
        || Subject::chosen_by(app) == Subject::Username
        || app.has(SAML_SCOPE)
}

/// Decides how an app treats a user's username from feature level 16 on. At a lower level, the
/// result previews the effect of raising the level.
pub fn check_name<O: ObjectView>(
    view: &O,
    app: &DirectoryObject,
    user: &DirectoryObject,
) -> Result<NameCheck, O::Error> {
    if !identifies_by_name(app)
        || !has_unconfirmed_name(view, user)?
        || is_named_by_domain(view, user)?
    {
        return Ok(NameCheck::Passed);
    }
    // The user's offboarding checklist has a line for each app, which records whether they have
    // logged in to it, and whether that was under this rule (`checks_name`).
    let line = view.checklist_line(&user.id, &app.id)?;
    if line.is_some_and(|line| line.has_login && !line.checks_name) {
        Ok(NameCheck::Kept)
    } else {
        Ok(NameCheck::Denied)
    }
}

/// Whether an account is denied access because its username is unconfirmed. `may_adopt` means that
/// the app's SCIM target would take over an account of that name.
///
/// The first rule that applies decides, from the strictest to the most lenient:
///
/// 1. An app that explicitly requires confirmed names allows no exception.
/// 2. A takeover allows only a name that matches the user's email address in the organization's
///    domain.
/// 3. Otherwise [`check_name`] decides, which also exempts users with an earlier login.
///
/// The last two apply from feature level 16 (`SAFE_DEFAULTS`) on.
pub(super) fn is_denied<O: ObjectView>(
    view: &O,
    app: &DirectoryObject,
    account: &DirectoryObject,
    may_adopt: bool,
) -> Result<bool, O::Error> {
    if app.is_set(NEEDS_CONFIRMED_NAME) {
        return has_unconfirmed_name(view, account);
    }
    if may_adopt && view.level()? >= FeatureLevel::SAFE_DEFAULTS {
        return Ok(has_unconfirmed_name(view, account)? && !is_named_by_domain(view, account)?);
    }
    Ok(check_name(view, app, account)? == NameCheck::Denied
        && view.level()? >= FeatureLevel::SAFE_DEFAULTS)
}
