//! Password reset links: one-time links with which the owner of an account sets a new password
//! without a login. A user who has no sign-in method yet may choose a passkey or a provider
//! instead. If an LDAP source checks the password, the link only confirms MFA methods.
//!
//! Opening a password link does not use it up, because email scanners open links too. Only sending
//! the form does. If the response is lost, the form can be sent again: the link is invalid then,
//! but the password in the form is the current one.
//!
//! A *receipt* is a cookie which proves that a browser has used a link. It lets the user confirm
//! their MFA methods afterwards.

use std::{fmt::Display, sync::Arc};

use http::{HeaderMap, StatusCode, request::Parts};
use quorid_directory::{
    AttributeEdit, DirectoryObject, FullName, MAIL, ObjectSelector, PresentedToken, REAL_NAME,
    TokenPurpose, Username, has_credential,
};
use quorid_factors::PasskeyError;
use quorid_frontend::links::WELCOME;
use quorid_languages::Language;
use quorid_outbound::email::{EmailClient, EmailError};
use quorid_service::{
    Caller, ChangeRequest, LoginCredentials, NewTokenWithSecret, PasswordChange,
    PasswordResetLinkAccount, PasswordResetLinkEmail, Recipient, SecondFactorError, ServiceError,
    TokenCreationRequest, providers::Intent,
};

use super::{new_password, password_reset};
use crate::{
    Web,
    console::{Reply, model::subject::path, self_service::own, visit::Visit},
    html::{
        forms::{FormValues, is_same_origin},
        page::{HtmlFormField, Page, PageForm, PageSection, PasskeyFormAction},
        problem::{self, InvalidInput},
    },
    login::{self, LoginFormOutcome, LoginForms, providers, session},
    url::Url,
};

/// Value of the form field `way` that selects delivery of a password link by email.
const BY_EMAIL: &str = "mail";
/// Hidden field that marks the form for an account's first password. If the form is sent again, its
/// link is used up, so the server can no longer look this up.
const FIRST_PASSWORD: &str = "first";
/// Query parameter with the provider that a new user has chosen.
const PROVIDER: &str = "provider";

/// Creates the section on an account's page in which a visitor can create a password link.
pub(crate) fn section(visit: &Visit, account: &DirectoryObject) -> PageSection {
    let lead = visit.language.text(if has_credential(account) {
        "desk-link-lead"
    } else {
        "desk-link-lead-first"
    });
    PageSection::new(visit.language.text("desk-link-title"))
        .lead(lead)
        .form(form(visit, account))
}

/// Creates the form that creates a link.
pub(crate) fn form(visit: &Visit, account: &DirectoryObject) -> PageForm {
    let language = visit.language;
    let address = account.text(MAIL);
    let may_email = visit.web.email().is_some() && !address.is_empty();
    let delivery_field = may_email.then(|| {
        HtmlFormField::new("way", language.text("desk-link-delivery"), "")
            .with_help(language.format("desk-link-address", &[("address", address)]))
            .with_choices(vec![
                ("page", language.text("desk-link-here")),
                (BY_EMAIL, language.text("desk-link-by-mail")),
            ])
    });
    PageForm::new(
        Url::PasswordLink(account.id),
        language.text("desk-link-create"),
    )
    .field(delivery_field)
}

/// Returns the message id of the title for the page about a new link.
fn title(link: &NewTokenWithSecret) -> &'static str {
    if link.only_confirms {
        "desk-confirm-title"
    } else {
        "desk-link-title"
    }
}

/// Creates a password link for an account, and shows the link once or sends it by email.
pub(crate) async fn create(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let language = visit.language;
    let new = TokenCreationRequest::password_link(selector.clone(), None, None, None);
    let created = visit.service().tokens().create(&visit.caller, new).await?;
    let shown = &created.value.shown;
    let mut send_error = None;
    if let Some(email) = &visit.web.email()
        && visit.form.get("way") == BY_EMAIL
    {
        match send(visit, email, selector, &created.value).await? {
            Ok(page) => return Ok(Reply::Page(page)),
            Err(why) => send_error = Some(why),
        }
    }
    let link = visit.web.password_link(&created.value.text, false);
    let mut section = PageSection::default().setting(language.text("desk-link"), link);
    if let Some(expires) = shown.token.expires {
        section = section.fact(
            language.text("desk-link-valid"),
            visit.translated_time(expires),
        );
    }
    let lead = if created.value.only_confirms {
        "desk-confirm-give"
    } else {
        "desk-link-give"
    };
    let lead = language.format(lead, &[("name", &shown.login_name)]);
    let page = Page::translated(language, title(&created.value)).lead(lead);
    let to = path(selector.kind(), shown.token.account);
    let page = page.section(section).link(language.text("desk-back"), to);
    Ok(Reply::Page(match send_error {
        None => page,
        Some(why) => {
            let text = language.format("desk-link-not-sent", &[("why", &why.to_string())]);
            page.error(StatusCode::SERVICE_UNAVAILABLE, text)
        }
    }))
}

/// Sends a password link to the email address of the account. Returns the page that confirms the
/// sending. After the inner `Err`, the link is still valid, and the caller shows it instead.
async fn send(
    visit: &Visit,
    email: &EmailClient,
    selector: &ObjectSelector,
    created: &NewTokenWithSecret,
) -> Result<Result<Page, EmailError>, ServiceError> {
    let language = visit.language;
    let token = &created.shown.token;
    let account = visit.reader().await?.find(selector)?;
    let link = PasswordResetLinkEmail {
        recipient: account.as_ref().map(Recipient::new).unwrap_or_default(),
        code: created.text.clone(),
        expires: token.expires.unwrap_or(token.created.time),
        only_confirms: created.only_confirms,
    };
    let sent = password_reset::send_link(&visit.web, email, &link).await;
    Ok(sent.map(|()| {
        let text = language.format("desk-link-sent", &[("address", &link.recipient.address)]);
        let to = path(selector.kind(), token.account);
        let page = Page::translated(language, title(created)).with_success(&text);
        page.link(language.text("desk-back"), to)
    }))
}

/// Responds to a request with a password link. The response is the link's form, or the result of
/// sending that form.
///
/// `path` is `PAGE/CODE`, where the code is the link's token. A submitted form has the code in a
/// field instead.
pub(crate) async fn follow(
    web: &Arc<Web>,
    caller: Caller,
    parts: &Parts,
    (path, query): (&str, &FormValues),
    form: Option<FormValues>,
) -> Result<Reply, ServiceError> {
    let headers = &parts.headers;
    let (page_name, code_in_path) = path.split_once('/').unwrap_or((path, ""));
    let code = form.as_ref().map_or(code_in_path, |form| form.get("code"));
    let token_from_link = PresentedToken::parse(code);
    let holder = match &token_from_link {
        Some(token) => web.service.passwords().link_holder(&caller, token).await?,
        None => None,
    };
    let (Some(token_from_link), Some(holder)) = (token_from_link, holder) else {
        let language = web.language(headers);
        // The link is invalid. An earlier submission of the same password form may have used it up,
        // so try to log in with that password.
        return match form.as_ref().filter(|form| !has_passkey(form)) {
            Some(form) => {
                log_in(
                    web,
                    language,
                    caller,
                    headers,
                    form,
                    PasswordSet::MaybeEarlier,
                )
                .await
            }
            None => Ok(Reply::Page(invalid_link_page(language))),
        };
    };
    let link = OpenLink {
        web,
        language: web.language_of(&holder.account, headers),
        holder,
        code,
        asks_for_names: page_name == WELCOME,
    };
    match &form {
        None => link.show(&caller, parts, query.find(PROVIDER)).await,
        Some(_) if link.holder.only_confirms => link.confirm(&caller, headers).await,
        Some(form) if has_passkey(form) => link.add_passkey(&caller, headers, form).await,
        Some(form) => {
            link.set_password(caller, token_from_link, headers, form)
                .await
        }
    }
}

fn has_passkey(form: &FormValues) -> bool {
    !form.get("passkey").is_empty()
}

/// A valid password link in a browser.
struct OpenLink<'a> {
    web: &'a Web,
    language: Language,
    /// The account that the link belongs to, and what the link allows.
    holder: PasswordResetLinkAccount,
    /// The link's token, as the browser sent it.
    code: &'a str,
    /// Whether the form also asks for the owner's full name and, if they may change it, username.
    asks_for_names: bool,
}

impl OpenLink<'_> {
    /// Responds to a request without a form. `provider` is set if the user has clicked the button
    /// of an identity provider.
    async fn show(
        &self,
        caller: &Caller,
        parts: &Parts,
        provider: Option<&str>,
    ) -> Result<Reply, ServiceError> {
        if self.holder.only_confirms {
            return Ok(Reply::Page(self.confirmation_page()));
        }
        if let Some(provider) = provider {
            // Require the same origin. Otherwise another site could link a visitor's provider
            // account to the owner of an attacker's reset link.
            if is_same_origin(&parts.headers, &parts.uri) {
                return Ok(self.go_to_provider(caller, &parts.headers, provider).await);
            }
            // A provider button on another host has led here, so offer the providers again.
            if !has_credential(&self.holder.account) {
                return Ok(Reply::Page(self.with_providers(self.empty_page())));
            }
        }
        self.page(&FormValues::default()).map(Reply::Page)
    }

    /// Creates the page of a link that only confirms MFA methods.
    fn confirmation_page(&self) -> Page {
        let language = self.language;
        let section = PageSection::default()
            .fact(
                language.text("link-login-name"),
                self.holder.account.username(),
            )
            .form(
                PageForm::new(Url::NewPassword, language.text("login-continue"))
                    .hidden("code", self.code),
            );
        Page::translated(language, "factors-confirm")
            .lead(language.text("link-confirm-lead"))
            .section(section)
    }

    /// Exchanges the link for a receipt cookie, and asks for a new login, during which the receipt
    /// confirms the user's MFA methods.
    async fn confirm(&self, caller: &Caller, headers: &HeaderMap) -> Result<Reply, ServiceError> {
        let factors = self.web.service.factors();
        let Some(receipt) = factors.redeem_link(caller, &self.holder).await? else {
            return Ok(Reply::Page(invalid_link_page(self.language)));
        };
        let own_methods = Url::Factors.to_string();
        let next = session::return_path(headers).unwrap_or(&own_methods);
        let forms = LoginForms::for_console(self.web, self.language, next).again();
        let page = forms.first_page(self.holder.account.username());
        let cookies = [
            session::receipt_cookie(&receipt),
            session::return_cookie(None),
        ];
        Ok(Reply::Page(page).with_cookies(cookies))
    }

    /// Sets the new password with the link's token as the credential, then logs the user in.
    async fn set_password(
        &self,
        caller: Caller,
        token_from_link: PresentedToken,
        headers: &HeaderMap,
        form: &FormValues,
    ) -> Result<Reply, ServiceError> {
        let Self { web, language, .. } = *self;
        let account = &self.holder.account;
        let password = if form.get("new-password") == form.get("again") {
            new_password::parse(language, form)
        } else {
            Err(InvalidInput(
                language.text("link-passwords-differ").to_owned(),
            ))
        };
        let parsed = password.and_then(|password| Ok((password, self.name_edits(form)?)));
        let (password, edits) = match parsed {
            Ok(parsed) => parsed,
            Err(InvalidInput(why)) => return Ok(self.page(form)?.invalid_input(why).into()),
        };
        let change = ChangeRequest {
            password: PasswordChange::Set(password),
            ..ChangeRequest::new(ObjectSelector::AccountId(account.id), edits)
        };
        let by_link = caller.clone().with_login(Some(LoginCredentials::Token {
            login_name: None,
            token: token_from_link,
            purpose: TokenPurpose::PasswordLink,
        }));
        match web.service.objects().modify(&by_link, change).await {
            Ok(changed) => {
                let receipt = web
                    .service
                    .factors()
                    .link_receipt(&self.holder, changed.revision);
                let response =
                    log_in(web, language, caller, headers, form, PasswordSet::Now).await?;
                Ok(response.with_cookies(receipt.as_deref().map(session::receipt_cookie)))
            }
            // The password link is no longer valid, because an earlier form has already used it.
            Err(error) if problem::is_session_ended(&error) => {
                log_in(
                    web,
                    language,
                    caller,
                    headers,
                    form,
                    PasswordSet::MaybeEarlier,
                )
                .await
            }
            Err(ServiceError::Unavailable(_)) => {
                let text = language.text("link-timed-out");
                let page = self.page(form)?;
                Ok(page.error(StatusCode::SERVICE_UNAVAILABLE, text).into())
            }
            Err(error) => Ok(self.page(form)?.service_error(&error).into()),
        }
    }

    /// Adds the passkey in the form as the user's first sign-in method, then logs the user in.
    async fn add_passkey(
        &self,
        caller: &Caller,
        headers: &HeaderMap,
        form: &FormValues,
    ) -> Result<Reply, ServiceError> {
        let edits = match self.name_edits(form) {
            Ok(edits) => edits,
            Err(InvalidInput(why)) => return Ok(self.page(form)?.invalid_input(why).into()),
        };
        let forms = self.first_login_forms(headers);
        let login_result = forms.with_first_passkey(caller, headers, &self.holder, form, edits);
        match login_result.await {
            Ok(outcome) => Ok(login_reply(outcome, &forms, headers)),
            Err(SecondFactorError::Failed(error)) if problem::is_session_ended(&error) => {
                Ok(Reply::Page(invalid_link_page(self.language)))
            }
            Err(SecondFactorError::Passkey(PasskeyError::UserNotVerified)) => {
                Ok(self.page(form)?.forbidden("link-unverified-passkey").into())
            }
            Err(error) => Ok(Reply::Page(login::with_error(self.page(form)?, &error))),
        }
    }

    /// Redirects to the identity provider `name`, which the new user has chosen as their sign-in
    /// method.
    async fn go_to_provider(&self, caller: &Caller, headers: &HeaderMap, name: &str) -> Reply {
        let next = self.first_login_forms(headers).next;
        let intent = Intent::Accept(&self.holder);
        match providers::depart(self.web, caller, headers, name, intent, &next).await {
            Ok((url, cookies)) => Reply::To(url).with_cookies(cookies),
            Err(error) => Reply::Page(providers::failure(self.language, &error, &self.path())),
        }
    }

    /// Creates the login forms for a user who is choosing their first sign-in method.
    fn first_login_forms(&self, headers: &HeaderMap) -> LoginForms<'_> {
        let is_first_password = true;
        login_forms(self.web, self.language, headers, is_first_password)
    }

    fn path(&self) -> String {
        format!("{}/{}", Url::NewPassword, self.code)
    }

    /// Returns the edits for the names in the form, or an error message.
    fn name_edits(&self, form: &FormValues) -> Result<Vec<AttributeEdit>, InvalidInput> {
        let invalid = |id, why: &dyn Display| {
            InvalidInput(self.language.format(id, &[("reason", &why.to_string())]))
        };
        let mut edits = Vec::new();
        if self.asks_for_names && self.holder.may_rename_itself {
            let name = Username::parse(form.get("login_name"));
            let name = name.map_err(|why| invalid("link-invalid-login-name", &why))?;
            edits.push(AttributeEdit::username(&name));
        }
        if self.asks_for_names {
            let name = FullName::parse(form.get("real_name"));
            let name = name.map_err(|why| invalid("link-invalid-real-name", &why))?;
            edits.push(AttributeEdit::full_name(&name));
        }
        Ok(edits)
    }

    /// Creates the link's page with the password form, to which the page's JavaScript adds the
    /// button for a passkey. `form` has the values of a rejected submission.
    fn page(&self, form: &FormValues) -> Result<Page, ServiceError> {
        let service = &self.web.service;
        let language = self.language;
        let account = &self.holder.account;
        let username_label = language.text("link-login-name");
        let full_name_label = language.text("link-real-name");
        let name_field = |name: &str, label: &str, autocomplete| {
            HtmlFormField::new(name, label, form.get(name))
                .with_autocomplete(autocomplete)
                .required()
        };
        let mut section = PageSection::default();
        let mut fields = Vec::new();
        // A username that cannot be edited is still part of the form, for password managers.
        let mut username = None;
        if self.asks_for_names && self.holder.may_rename_itself {
            fields.push(
                name_field("login_name", username_label, "username")
                    .with_help(language.text("link-login-name-help")),
            );
        } else {
            username = Some(account.username().to_owned());
            section = section.fact(username_label, account.username());
        }
        if self.asks_for_names {
            fields.push(name_field("real_name", full_name_label, "name"));
        } else {
            section = section.fact(full_name_label, account.text(REAL_NAME));
        }
        fields.push(new_password::field(service, language, Some(account)));
        fields.push(HtmlFormField {
            password_length_min: Some(service.passwords().length_min(Some(account))),
            is_required: true,
            ..HtmlFormField::password(
                "again",
                language.text("link-password-again"),
                "new-password",
            )
        });
        let mut hidden = vec![
            ("code", self.code.to_owned()),
            ("name", account.username().to_owned()),
        ];
        if self.holder.is_newcomer || account.password_version.is_none() {
            hidden.push((FIRST_PASSWORD, "yes".to_owned()));
        }
        let passkey = service.factors().first_passkey_prompt(&self.holder);
        let url = if self.asks_for_names {
            Url::Welcome
        } else {
            Url::NewPassword
        };
        let mut page = self.empty_page();
        if !has_credential(account) && !self.asks_for_names {
            page = self.with_providers(page);
        }
        Ok(page.section(section.form(PageForm {
            hidden,
            username,
            fields,
            passkey: passkey.map(|prompt| (PasskeyFormAction::Welcome, prompt)),
            ..PageForm::new(url, language.text("link-set-password"))
        })))
    }

    /// Adds the buttons of providers. They lead to the issuer's host, because the provider's answer
    /// arrives there.
    fn with_providers(&self, mut page: Page) -> Page {
        if let Some(sso) = self.web.issuer() {
            let url = |name: &str| format!("{}?{PROVIDER}={name}", sso.url.url(&self.path()));
            page.sections
                .extend(providers::buttons(self.web, self.language, url));
        }
        page
    }

    /// Creates the link's page with its title, but without a form.
    fn empty_page(&self) -> Page {
        let language = self.language;
        if !self.holder.is_newcomer && !self.asks_for_names {
            return Page::translated(language, "link-new-password");
        }
        let title = match self.web.issuer() {
            Some(sso) => language.format("link-welcome-to", &[("site", sso.organisation())]),
            None => language.text("link-welcome").to_owned(),
        };
        Page::new(title)
            .language(language)
            .lead(language.text("link-welcome-lead"))
    }
}

/// Whether the password in a form has become the account's password.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PasswordSet {
    /// This request has set it.
    Now,
    /// The link is invalid, perhaps because an earlier submission of the form has set it. If the
    /// password is wrong, the link was used for something else or has expired.
    MaybeEarlier,
}

/// Starts a web console session with the password in a link's form.
async fn log_in(
    web: &Web,
    language: Language,
    caller: Caller,
    headers: &HeaderMap,
    form: &FormValues,
    password_set: PasswordSet,
) -> Result<Reply, ServiceError> {
    // `login_name` is a username that the user has just chosen; `name` is the previous one.
    let name = form.find("login_name").unwrap_or(form.get("name"));
    let forms = login_forms(web, language, headers, form.find(FIRST_PASSWORD).is_some());
    let login_result = forms.with_password(&caller, headers, name, form.get("new-password"));
    Ok(match login_result.await {
        Ok(outcome) => login_reply(outcome, &forms, headers),
        // The password has been changed although the login failed, so say that on the login page.
        Err(_) if password_set == PasswordSet::Now => {
            let page = forms.first_page(name);
            Reply::Page(page.with_success(language.text("link-password-set")))
        }
        Err(SecondFactorError::Failed(error)) if !matches!(error, ServiceError::Denied(_)) => {
            return Err(error);
        }
        Err(_) => Reply::Page(invalid_link_page(language)),
    })
}

/// Creates the login forms that follow a link. They lead to the app from which the user came, or
/// else to the console, which welcomes the user if `is_first_password`.
fn login_forms<'a>(
    web: &'a Web,
    language: Language,
    headers: &HeaderMap,
    is_first_password: bool,
) -> LoginForms<'a> {
    let console = own::password_set_url(is_first_password);
    let next = session::return_path(headers).unwrap_or(&console);
    LoginForms::for_console(web, language, next)
}

/// Turns the outcome of a login into a reply, and deletes the cookie with the return path.
fn login_reply(outcome: LoginFormOutcome, forms: &LoginForms<'_>, headers: &HeaderMap) -> Reply {
    let cookie_deletion = session::return_path(headers).map(|_| session::return_cookie(None));
    outcome
        .console_response(forms.language, &forms.next)
        .with_cookies(cookie_deletion)
}

fn invalid_link_page(language: Language) -> Page {
    Page::translated(language, "link-invalid")
        .error(StatusCode::GONE, language.text("link-invalid-text"))
        .link(language.text("link-log-in"), Url::ConsoleLogin)
}
