//! Web console pages for the visitor's own account: logout, password and sessions.

use http::HeaderMap;
use quorid_directory::{ClearTextPassword, ObjectSelector, Role, TokenId, TokenSelector};
use quorid_runtime::access::AccessDenied;
use quorid_service::{Caller, ChangeRequest, PasswordChange, SamlLogout, ServiceError};

use crate::{
    Web,
    console::{Reply, authentication::new_password, visit::Visit},
    html::page::{
        ButtonForm, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageSection,
    },
    login::{LoginForms, browsers, session},
    url::Url,
};

/// URL path at which the browser continues after its visitor has set a password, or a first
/// passkey.
pub(crate) fn password_set_url(is_first: bool) -> String {
    Url::Console.done(if is_first { "welcome" } else { "password" })
}

/// Revokes the browser's session or, if `everywhere`, all sessions and tokens of its user. The
/// browser then visits the session's SAML apps to log out there.
pub(crate) async fn log_out(
    web: &Web,
    caller: &Caller,
    headers: &HeaderMap,
    everywhere: bool,
) -> Result<Reply, ServiceError> {
    let service = &web.service;
    let browser_session = session::stored(service, headers)?;
    // The service adds the SAML apps that the browser must visit to `logout`.
    let mut logout = SamlLogout::default();
    logout.next = Some(Url::ConsoleLogin.into());
    logout.is_from_console = true;
    let sso = service.sso();
    match browser_session.as_ref() {
        Some(session) if everywhere => sso.log_out_everywhere(caller, session, &mut logout).await?,
        session => sso.log_out(caller, session, &[], &mut logout).await?,
    }
    Ok(match web.issuer() {
        Some(issuer) if logout.has_apps() => {
            let steps = session::logout_cookie(&service.sso().seal_logout(&issuer, &logout));
            Reply::To(Url::SamlLogout.into()).with_cookies([session::expired_cookie(), steps])
        }
        Some(_) | None => Reply::LoggedOut,
    })
}

/// Whether the visitor may have a password. Users who are bound to an identity provider may not,
/// unless they are admins.
pub(crate) fn may_set_password(visit: &Visit) -> Result<bool, ServiceError> {
    let provider = visit
        .service()
        .providers()
        .sole_login_provider(&visit.visitor.account)?;
    Ok(provider.is_none() || visit.has(Role::Operator))
}

/// Whether an LDAP source checks the visitor's password.
pub(crate) fn has_password_at_source(visit: &Visit) -> Result<bool, ServiceError> {
    let sources = visit.service().sources();
    Ok(sources.password_source(&visit.visitor.account)?.is_some())
}

pub(crate) fn password_page(visit: &Visit) -> Result<Page, ServiceError> {
    let language = visit.language;
    if has_password_at_source(visit)? {
        return Ok(Page::translated(language, "password-change")
            .forbidden("password-at-source")
            .link(language.text("providers-back"), Url::Profile));
    }
    if !may_set_password(visit)? {
        return Ok(Page::translated(language, "password-first")
            .forbidden("providers-bound")
            .link(language.text("providers-back"), Url::Profile));
    }
    let current = visit.has_password().then(|| {
        let label = language.text("password-current");
        HtmlFormField::password("password", label, "current-password").required()
    });
    let (title, lead) = if visit.has_password() {
        ("password-change", "password-lead")
    } else {
        ("password-first", "password-first-lead")
    };
    let new = new_password::field(visit.service(), language, Some(&visit.visitor.account));
    let form = PageForm {
        username: Some(visit.visitor.account.username().to_owned()),
        fields: current.into_iter().chain([new]).collect(),
        ..PageForm::new(Url::OwnPassword, language.text(title))
    };
    let section = PageSection::default().lead(language.text(lead)).form(form);
    Ok(Page::translated(language, title).section(section))
}

/// Changes the visitor's own password. The form must contain the current password, so that nobody
/// else can take over the account at an unattended browser. For a first password, the service
/// requires a recent login instead.
pub(crate) async fn change_password(
    visit: &Visit,
    headers: &HeaderMap,
) -> Result<Reply, ServiceError> {
    if has_password_at_source(visit)? {
        return password_page(visit).map(Reply::Page);
    }
    let form = &visit.form;
    let language = visit.language;
    let new = match new_password::parse(language, form) {
        Ok(new) => new,
        Err(why) => return Ok(password_page(visit)?.invalid_input(why.to_string()).into()),
    };
    let account = &visit.visitor.account;
    let current_password = if visit.has_password() {
        ClearTextPassword::parse_login(form.get("password")).ok()
    } else {
        None
    };
    let change = ChangeRequest {
        password: PasswordChange::Set(new.clone()),
        current_password,
        ..ChangeRequest::new(ObjectSelector::AccountId(account.id), Vec::new())
    };
    let changed = if !visit.has_password() {
        visit.modify(change).await
    } else if change.current_password.is_some() {
        // The current password authorizes the change, in place of the session.
        let objects = visit.service().objects();
        objects
            .modify(&visit.caller_with_login(None), change)
            .await
            .map(drop)
    } else {
        Err(AccessDenied::WrongPassword.into())
    };
    if let Err(error) = changed {
        return Ok(password_page(visit)?.service_error(&error).into());
    }
    let next = password_set_url(!visit.has_password());
    if !visit.has_password() {
        return Ok(Reply::To(next));
    }
    // The old session does not survive the change, so log the visitor in with the new password.
    let forms = LoginForms::for_console(&visit.web, language, &next);
    let login_result =
        forms.with_password(&visit.caller, headers, account.username(), new.expose());
    Ok(match login_result.await {
        Ok(outcome) => outcome.console_response(language, &next),
        // The password was changed, but no new session could be started, so the visitor has to log
        // in.
        Err(_) => Reply::LoggedOut,
    })
}

pub(crate) async fn sessions(visit: &Visit, headers: &HeaderMap) -> Result<Reply, ServiceError> {
    let language = visit.language;
    let sessions = visit.service().sessions().list_own(&visit.caller).await?;
    let current_id = session::token(headers).map(|(token, _)| token.id);
    let rows = sessions.into_iter().map(|session| {
        let label = browsers::translate(language, session.label.as_str());
        let mut lines = vec![label.clone()];
        lines.extend(
            (Some(session.id) == current_id).then(|| language.text("sessions-this-one").to_owned()),
        );
        let began = session.created.time;
        let end = ButtonForm::new(Url::Sessions, language.text("sessions-end"))
            .about(language.format(
                "sessions-row",
                &[("name", &label), ("time", &visit.translated_time(began))],
            ))
            .hidden("session", session.id);
        vec![
            HtmlTableCell::lines(lines),
            HtmlTableCell::text(session.created.client.without_port()),
            HtmlTableCell::text(visit.translated_time(began)),
            HtmlTableCell::text(visit.translated_time(session.used_at.unwrap_or(began).max(began))),
            HtmlTableCell::button(Some(end)),
        ]
    });
    let head = [
        "sessions-browser",
        "sessions-address",
        "sessions-since",
        "sessions-last-use",
        "sessions-action",
    ];
    let head = &head.map(|id| language.text(id));
    let table = HtmlTable::new(head, language.text("sessions-none"), rows);
    let limits = visit.service().sessions().time_limits()?;
    let [idle, lifetime] = [limits.idle_ms, limits.lifetime_ms].map(|ms| language.duration(ms));
    let lead = language.format("sessions-lead", &[("idle", &idle), ("lifetime", &lifetime)]);
    let all = PageForm::new(Url::Sessions, language.text("sessions-end-all-submit")).danger();
    let page = Page::translated(language, "sessions-title")
        .section(PageSection::default().lead(lead).table(table));
    Ok(Reply::Page(page.section(
        PageSection::new(language.text("sessions-end-all")).form(all),
    )))
}

/// Revokes the web console session that the form names. Naming the current session is a logout. A
/// form without a valid session id logs the visitor out everywhere.
pub(crate) async fn end_sessions(
    visit: &Visit,
    headers: &HeaderMap,
) -> Result<Reply, ServiceError> {
    let service = visit.service();
    let everywhere = match visit.form.get("session").parse::<TokenId>() {
        Ok(id) if id == visit.visitor.session => false,
        Ok(id) => {
            let session = TokenSelector::Id(id);
            service
                .tokens()
                .revoke(&visit.caller, session, None)
                .await?;
            return Ok(Reply::To(Url::Sessions.into()));
        }
        Err(_) => true,
    };
    log_out(&visit.web, &visit.caller, headers, everywhere).await
}
