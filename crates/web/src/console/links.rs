//! Password links: one-time links with which the owner of an account sets a new password without a login.
//!
//! Opening a password link does not use it up, because mail scanners open links too. Only sending the form does. If the
//! response is lost, the form can be sent again: the link is invalid then, but the password in the form is the current
//! one.

use std::sync::Arc;

use http::{HeaderMap, StatusCode};
use quorid_directory::{
    AttributeEdit, ClearTextPassword, DirectoryObject, LOCALE, LoginName, MAIL, ObjectSelector,
    PresentedToken, REAL_NAME, RealName, TokenPurpose,
};
use quorid_frontend::links::WELCOME;
use quorid_languages::Language;
use quorid_outbound::mail::{MailClient, MailError};
use quorid_service::{
    Caller, ChangeRequest, DirectoryService, LoginCredentials, NewTokenWithSecret, PasswordChange,
    PasswordResetLinkAccount, PasswordResetLinkMail, SecondFactorError, ServiceError,
    TokenCreationRequest,
};

use super::{Reply, new_password, objects::path, own, password_reset, visit::Visit};
use crate::{
    Web,
    html::{
        forms::FormValues,
        page::{FormInputType, HtmlFormField, Page, PageForm, PageSection},
        problem,
    },
    login::{LoginForms, session},
    url::Url,
};

/// Value of the form field `way` that selects delivery of a password link by mail.
const BY_MAIL: &str = "mail";

/// Creates the section on an account's page in which a visitor can create a password link.
pub(super) fn section(visit: &Visit, account: &DirectoryObject) -> PageSection {
    let lead = "With this link, the owner can set a new password. It works once, within a day. Older links of the \
                account become invalid.";
    let address = account.text(MAIL);
    let may_mail = visit.web.mail.is_some() && !address.is_empty();
    let ways = may_mail.then(|| HtmlFormField {
        help: Some(format!("Mails are sent to {address}.")),
        input: FormInputType::choice(vec![("page", "show it here"), (BY_MAIL, "send it by mail")]),
        ..HtmlFormField::new("way", "Delivery", "")
    });
    PageSection::new("Link for a new password")
        .lead(lead)
        .form(PageForm {
            to: Url::PasswordLink(account.id).into(),
            fields: ways.into_iter().collect(),
            submit: "Create link",
            ..PageForm::default()
        })
}

/// Creates a password link for an account, and shows the link once or sends it by mail.
pub(super) async fn create(visit: &Visit, named: &ObjectSelector) -> Result<Reply, ServiceError> {
    let new = TokenCreationRequest::password_link(named.clone(), None, None, None);
    let created = visit.service().create_token(&visit.caller, new).await?;
    let shown = &created.value.shown;
    let mut unsent = None;
    if let Some(mail) = &visit.web.mail
        && visit.form.get("way") == BY_MAIL
    {
        match send(visit, mail, named, &created.value).await? {
            Ok(page) => return Ok(Reply::Page(page)),
            Err(why) => unsent = Some(why),
        }
    }
    let link = visit.web.password_link(&created.value.text, false);
    let mut section = PageSection::default().setting("Link", link);
    if let Some(expires) = shown.token.expires {
        section = section.fact("Valid until", visit.time(expires));
    }
    let lead = format!(
        "Give this link to {} and to nobody else: whoever uses it first can log in to the account. It is shown only \
         once.",
        shown.login_name
    );
    let page = Page {
        lead: Some(lead),
        ..Page::new("Link for a new password")
    };
    let to = path(named.kind(), shown.token.account);
    let page = page.section(section).link("Back to the account", to);
    Ok(Reply::Page(match unsent {
        None => page,
        Some(why) => {
            let text =
                format!("The mail was not sent: {why}. Give the link to its owner in another way.");
            page.error(StatusCode::SERVICE_UNAVAILABLE, text)
        }
    }))
}

/// Sends a password link to the mail address of the account. Returns the page that confirms the sending.
async fn send(
    visit: &Visit,
    mail: &MailClient,
    named: &ObjectSelector,
    created: &NewTokenWithSecret,
) -> Result<Result<Page, MailError>, ServiceError> {
    let token = &created.shown.token;
    let account = visit.reading().await?.find(named)?;
    let text = |attribute| {
        account
            .as_ref()
            .map_or("", |it| it.text(attribute))
            .to_owned()
    };
    let link = PasswordResetLinkMail {
        address: text(MAIL),
        locale: text(LOCALE),
        login_name: created.shown.login_name.clone(),
        code: created.text.clone(),
        expires: token.expires.unwrap_or(token.created.time),
    };
    let sent = password_reset::post(&visit.web, mail, &link).await;
    Ok(sent.map(|()| {
        let text = format!("The link is on its way to {}.", link.address);
        let to = path(named.kind(), token.account);
        let page = Page::new("Link for a new password").with_success(&text);
        page.link("Back to the account", to)
    }))
}

/// Responds to a request with a password link. The response is the form for a new password, or the result of sending
/// that form.
pub(super) async fn follow(
    web: &Arc<Web>,
    caller: Caller,
    headers: &HeaderMap,
    path: &str,
    form: Option<FormValues>,
) -> Result<Reply, ServiceError> {
    let (kind, in_path) = path.split_once('/').unwrap_or((path, ""));
    let with_names = kind == WELCOME;
    let code = form.as_ref().map_or(in_path, |form| form.get("code"));
    let holder = match PresentedToken::parse(code) {
        Some(given) => {
            let holder = web.service.link_holder(&caller, &given).await?;
            holder.map(|holder| (given, holder))
        }
        None => None,
    };
    let Some(form) = &form else {
        return Ok(Reply::Page(match holder {
            Some((_, holder)) => form_page(
                &web.service,
                &holder,
                code,
                with_names,
                &FormValues::default(),
            )?,
            None => invalid_link_page(),
        }));
    };
    let Some((given, holder)) = holder else {
        return log_in_after_link(web, caller, headers, form, false).await;
    };
    let again = |status, text: String| {
        let page = form_page(&web.service, &holder, code, with_names, form)?;
        Ok(Reply::Page(page.error(status, text)))
    };
    let password =
        new_password::parse(&web.service, Language::ENGLISH, Some(&holder.account), form)?;
    let (password, edits) = match filled_in(&holder, with_names, form, password) {
        Ok(filled_in) => filled_in,
        Err(why) => return again(StatusCode::UNPROCESSABLE_ENTITY, why),
    };
    let change = ChangeRequest {
        password: PasswordChange::Set(password),
        ..ChangeRequest::new(ObjectSelector::AccountId(holder.account.id), edits)
    };
    let by_link = caller.clone().with_login(Some(LoginCredentials::Token {
        login_name: None,
        token: given,
        purpose: TokenPurpose::PasswordLink,
    }));
    match web.service.modify(&by_link, change).await {
        Ok(changed) => {
            let receipt = web
                .service
                .factors()
                .link_receipt(&holder, changed.revision);
            let response = log_in_after_link(web, caller, headers, form, true).await?;
            Ok(response.with_cookies(receipt.as_deref().map(session::receipt_cookie)))
        }
        // The password link is no longer valid, because an earlier form has already used it.
        Err(error) if problem::is_session_ended(&error) => {
            log_in_after_link(web, caller, headers, form, false).await
        }
        Err(ServiceError::Unavailable(why)) => again(
            StatusCode::SERVICE_UNAVAILABLE,
            format!("The request timed out: {why}. You can safely send the form again."),
        ),
        Err(error) => again(problem::status(&error), problem::text(&error)),
    }
}

/// Returns the new password and the names that were entered in the form of a password link, or an error message.
fn filled_in(
    holder: &PasswordResetLinkAccount,
    with_names: bool,
    form: &FormValues,
    password: Result<ClearTextPassword, String>,
) -> Result<(ClearTextPassword, Vec<AttributeEdit>), String> {
    if form.get("new-password") != form.get("again") {
        return Err("Nothing was changed: the two passwords are not the same.".to_owned());
    }
    let password = password?;
    let mut edits = Vec::new();
    if with_names && holder.renames_itself {
        let name = LoginName::parse(form.get("login_name"));
        let name = name.map_err(|why| format!("This is not a valid login name: {why}."))?;
        edits.push(AttributeEdit::login_name(&name));
    }
    if with_names {
        let name = RealName::parse(form.get("real_name"));
        let name = name.map_err(|why| format!("This is not a valid real name: {why}."))?;
        edits.push(AttributeEdit::real_name(&name));
    }
    Ok((password, edits))
}

/// Starts a web console session with the new password after a password link was used. `is_set` tells whether this
/// request has set the password. If not, an earlier request may have set it, and a wrong password means that the link
/// was already used or has expired.
async fn log_in_after_link(
    web: &Arc<Web>,
    caller: Caller,
    headers: &HeaderMap,
    form: &FormValues,
    is_set: bool,
) -> Result<Reply, ServiceError> {
    let name = form.find("login_name").unwrap_or(form.get("name"));
    let back = session::return_path(headers);
    let forms = LoginForms::of_console(
        web,
        Language::ENGLISH,
        back.unwrap_or(&own::password_changed()),
    );
    let begun = forms.with_password(&caller, headers, name, form.get("new-password"));
    Ok(match begun.await {
        Ok(outcome) => outcome
            .console_response(forms.language, &forms.next)
            .with_cookies(back.map(|_| session::return_cookie(None))),
        Err(_) if is_set => {
            let page = forms.first_page(name);
            Reply::Page(page.with_success("The password is set. Log in with it."))
        }
        Err(SecondFactorError::Failed(error)) if !matches!(error, ServiceError::Denied(_)) => {
            return Err(error);
        }
        Err(_) => Reply::Page(invalid_link_page()),
    })
}

fn form_page(
    service: &DirectoryService,
    holder: &PasswordResetLinkAccount,
    code: &str,
    with_names: bool,
    form: &FormValues,
) -> Result<Page, ServiceError> {
    let account = &holder.account;
    let named = |name: &str, label: &str, now: &str, autocomplete| HtmlFormField {
        autocomplete: Some(autocomplete),
        is_required: true,
        ..HtmlFormField::new(name, label, form.find(name).unwrap_or(now))
    };
    let mut fields = Vec::new();
    let mut username = Some(account.login_name().to_owned());
    if with_names && holder.renames_itself {
        username = None;
        let help =
            "The name with which you log in. It can have letters, digits, and signs such as . - _";
        fields.push(HtmlFormField {
            help: Some(help.to_owned()),
            ..named("login_name", "Login name", "", "username")
        });
    }
    if with_names {
        fields.push(named("real_name", "Real name", "", "name"));
    }
    fields.push(new_password::field(
        service,
        Language::ENGLISH,
        Some(&account.id),
    )?);
    fields.push(HtmlFormField {
        input: FormInputType::Password,
        autocomplete: Some("new-password"),
        password_length_min: Some(new_password::length_min(service, Some(&account.id))?),
        is_required: true,
        ..HtmlFormField::new("again", "The same password again", "")
    });
    let (title, url) = match with_names {
        true => ("Welcome", Url::Welcome),
        false => ("Set a new password", Url::NewPassword),
    };
    let mut section = PageSection::default();
    if !with_names {
        section = section.fact("Login name", account.login_name());
        section = section.fact("Real name", account.text(REAL_NAME));
    }
    Ok(Page::new(title).section(section.form(PageForm {
        to: url.into(),
        hidden: vec![
            ("code", code.to_owned()),
            ("name", account.login_name().to_owned()),
        ],
        username,
        fields,
        submit: "Set password and log in",
        ..PageForm::default()
    })))
}

fn invalid_link_page() -> Page {
    let text = "This link is no longer valid: it was used, it has expired, or there is a newer one. If you have used \
                it, log in with the password that you set. Otherwise ask for another link.";
    Page::new("Invalid link")
        .error(StatusCode::GONE, text)
        .link("Log in", Url::ConsoleLogin)
}
