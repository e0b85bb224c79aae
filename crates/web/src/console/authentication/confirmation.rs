//! Confirmation of changes that outlive a session, so that nobody else can make them at an
//! unattended browser. A visitor enters their password again. A visitor without a password must log
//! in again.

use quorid_directory::{ClearTextPassword, Username, check_factor_change};
use quorid_runtime::access::AccessDenied;
use quorid_service::{Caller, LoginCredentials, ServiceError};

use crate::{
    console::visit::Visit,
    html::page::HtmlFormField,
    login,
    url::{CONSOLE, Path},
};

/// Creates the form field for the visitor's own password, if they have one.
pub(crate) fn field(visit: &Visit) -> Option<HtmlFormField> {
    visit.has_password().then(|| {
        HtmlFormField::password("password", "Your own password", "current-password")
            .with_help("Protects your account if somebody else uses your browser.")
            .required()
    })
}

/// Returns the caller for a form that needs confirmation. It is authenticated by the password in
/// the form, or by a recent login if the visitor has no password.
pub(crate) fn caller(visit: &Visit) -> Result<Caller, ServiceError> {
    let service = visit.service();
    let user = &visit.visitor;
    if !visit.has_password() {
        // The login must be as recent as for a change of MFA methods.
        check_factor_change(&user.account, (user.logged_in, user.login), service.time())
            .map_err(|why| ServiceError::rejected(why, service.revision()))?;
        return Ok(visit.caller.clone());
    }
    let username = Username::parse(user.account.username()).ok();
    let password = ClearTextPassword::parse_login(visit.form.get("password")).ok();
    let (username, password) = username.zip(password).ok_or(AccessDenied::WrongPassword)?;
    Ok(visit.caller_with_login(Some(LoginCredentials::new(username, password))))
}

/// Returns the re-authentication URL if the route needs confirmation and the visitor has neither a
/// password nor a recent login. To open a form, the login must be recent enough to leave time to
/// fill it in.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "few routes need a confirmation"
)]
pub(crate) fn reauthentication_url(visit: &Visit, route: Path) -> Option<String> {
    // A visitor with a password confirms in the form itself. Revoking a token needs no
    // confirmation.
    if visit.has_password() || visit.form.find("revoke").is_some() {
        return None;
    }
    let path = visit.path.as_str();
    // The page at which the visitor continues after the login.
    let return_path = match route {
        Path::OwnPassword
        | Path::NewApp
        | Path::NewApi
        | Path::NewMachine
        | Path::Provider
        | Path::SmtpServer
        | Path::BackupSettings
        | Path::NewSource
        | Path::EditSource
        | Path::RemoveSource
        | Path::Domain
        | Path::LeadServer
        | Path::RemoveServer => path,
        Path::Tokens if visit.is_form_submission() => path,
        Path::NewProvider => Path::Providers.pattern(),
        Path::NewTarget => Path::Provisioning.pattern(),
        Path::Secrets | Path::TargetSecret => path.rsplit_once('/')?.0,
        _ => return None,
    };
    let is_recent = if visit.is_form_submission() {
        caller(visit).is_ok()
    } else {
        visit
            .service()
            .factors()
            .may_begin_factor_change(&visit.visitor)
    };
    (!is_recent).then(|| login::path(&format!("{CONSOLE}/{return_path}"), true))
}
