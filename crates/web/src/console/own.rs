//! Web console pages for the visitor's own account: logout, password and sessions.

use http::{HeaderMap, StatusCode};
use quorid_directory::{ClearTextPassword, ObjectSelector, TokenId, TokenSelector};
use quorid_runtime::access::AccessDenied;
use quorid_service::{ChangeRequest, LoginCredentials, PasswordChange, ServiceError};

use super::{Reply, new_password, visit::Visit};
use crate::{
    html::{
        page::{
            ButtonForm, FormInputType, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm,
            PageSection, duration,
        },
        problem,
    },
    login::{LoginForms, session},
    url::Url,
};

/// URL path at which the browser continues after its visitor has set a new password.
pub(super) fn password_changed() -> String {
    Url::Console.done("password")
}

pub(super) async fn log_out(visit: &Visit) -> Result<Reply, ServiceError> {
    if let Some(LoginCredentials::Token { token, .. }) = visit.caller.login() {
        visit.service().end_session(&visit.caller, token.id).await?;
    }
    Ok(Reply::LoggedOut)
}

pub(super) fn password_page(visit: &Visit) -> Result<Page, ServiceError> {
    let form = PageForm {
        to: Url::OwnPassword.into(),
        username: Some(visit.visitor.account.login_name().to_owned()),
        fields: vec![
            HtmlFormField {
                input: FormInputType::Password,
                autocomplete: Some("current-password"),
                is_required: true,
                ..HtmlFormField::new("password", "Current password", "")
            },
            new_password::field(visit.service(), Some(&visit.visitor.account.id))?,
        ],
        submit: "Change password",
        ..PageForm::default()
    };
    let lead = "This ends all your other sessions.";
    Ok(Page::new("Change password").section(PageSection::default().lead(lead).form(form)))
}

/// Changes the visitor's own password. The form must contain the current password, so that nobody else can take over
/// the account at an unattended browser.
pub(super) async fn change_password(
    visit: &Visit,
    headers: &HeaderMap,
) -> Result<Reply, ServiceError> {
    let form = &visit.form;
    let new = match new_password::parse(visit.service(), Some(&visit.visitor.account), form)? {
        Ok(new) => new,
        Err(text) => {
            let page = password_page(visit)?;
            return Ok(Reply::Page(
                page.error(StatusCode::UNPROCESSABLE_ENTITY, text),
            ));
        }
    };
    let account = &visit.visitor.account;
    let changed = match ClearTextPassword::parse(form.get("password")) {
        Ok(current) => {
            let change = ChangeRequest {
                password: PasswordChange::Set(new.clone()),
                current_password: Some(current),
                ..ChangeRequest::new(ObjectSelector::AccountId(account.id), Vec::new())
            };
            visit.service().modify(&visit.with(None), change).await
        }
        Err(_) => Err(AccessDenied::WrongPassword.into()),
    };
    if let Err(error) = changed {
        let page = password_page(visit)?;
        return Ok(Reply::Page(
            page.error(problem::status(&error), problem::text(&error)),
        ));
    }
    let forms = LoginForms::of_console(&visit.web, &password_changed());
    let begun = forms.with_password(&visit.caller, headers, account.login_name(), new.expose());
    Ok(match begun.await {
        Ok(outcome) => outcome.console_response(&password_changed()),
        // The password was changed, but no new session could be started, so the visitor has to log in.
        Err(_) => Reply::LoggedOut,
    })
}

pub(super) async fn sessions(visit: &Visit, headers: &HeaderMap) -> Result<Reply, ServiceError> {
    let sessions = visit.service().sessions(&visit.caller).await?;
    let own = session::token(headers).map(|(token, _)| token.id);
    let rows = sessions.into_iter().map(|session| {
        let label = match session.label.as_str() {
            "" => "a browser",
            label => label,
        };
        let mut lines = vec![label.to_owned()];
        lines.extend((Some(session.id) == own).then(|| "this one".to_owned()));
        let began = session.created.time;
        let end = ButtonForm {
            name: "End",
            about: format!("{label}, since {}", visit.time(began)),
            to: Url::Sessions.into(),
            hidden: vec![("session", session.id.to_string())],
        };
        vec![
            HtmlTableCell::lines(lines),
            HtmlTableCell::text(session.created.client.to_string()),
            HtmlTableCell::text(visit.time(began)),
            HtmlTableCell::text(visit.time(session.used.unwrap_or(began).max(began))),
            HtmlTableCell::button(Some(end)),
        ]
    });
    let head = &["Browser", "Address", "Since", "Last use", "Action"];
    let table = HtmlTable::new(head, "There are no sessions.", rows);
    let limits = visit.service().session_time_limits()?;
    let lead = format!(
        "A session ends after {} without use, and after {} at the latest.",
        duration(limits.idle_ms),
        duration(limits.lifetime_ms)
    );
    let all = PageForm {
        to: Url::Sessions.into(),
        submit: "End all sessions, including this one",
        is_danger: true,
        ..PageForm::default()
    };
    let page = Page::new("Sessions").section(PageSection::default().lead(lead).table(table));
    Ok(Reply::Page(
        page.section(PageSection::new("End all sessions").form(all)),
    ))
}

/// Ends one web console session of the visitor, or all of them.
pub(super) async fn end_sessions(visit: &Visit) -> Result<Reply, ServiceError> {
    match visit.form.get("session").parse::<TokenId>() {
        Ok(id) => {
            let which = TokenSelector::Id(id);
            visit
                .service()
                .revoke_tokens(&visit.caller, which, None)
                .await?;
            Ok(Reply::To(Url::Sessions.into()))
        }
        Err(_) => {
            visit.service().end_sessions(&visit.caller).await?;
            Ok(Reply::LoggedOut)
        }
    }
}
