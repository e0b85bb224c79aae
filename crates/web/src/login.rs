//! Login pages of the web console and of single sign-on: password or passkey first, then the second
//! factor.
//!
//! The server stores nothing between the two pages. The second page's hidden field `verified`
//! carries the service's proof that the first step has succeeded.

pub(crate) mod browsers;
pub(crate) mod enrolment;
pub(crate) mod help;
pub(crate) mod providers;
pub(crate) mod session;

use http::{HeaderMap, StatusCode};
use quorid_directory::{
    AttributeEdit, ClearTextPassword, ObjectId, Rejection, WorkingMethods, events::LoginFailure,
};
use quorid_factors::{PasskeyError, is_totp_code};
use quorid_languages::Language;
use quorid_runtime::access::AccessDenied;
use quorid_service::{
    BrowserStateAtLogin, Caller, Freshness, LoginCredentials, NewBrowserSession,
    PasswordLoginOutcome, PasswordResetLinkAccount, SecondFactorAnswer, SecondFactorError,
    ServiceError,
};

use crate::{
    Web,
    html::{
        forms::FormValues,
        local_time::VisitorTimeZone,
        page::{Avatar, HtmlFormField, Page, PageForm, PageSection, PasskeyFormAction},
        problem,
    },
    url::{CONSOLE, Url},
};

/// Query parameter and form field that forces re-authentication, even if the browser has a session.
pub(crate) const AGAIN: &str = "again";
/// Form field with which a user keeps the session when the browser is closed.
const STAY: &str = "stay";

impl Web {
    /// Whether users can request a password reset email at this server. The console has the form.
    pub(crate) fn sends_reset_email(&self) -> bool {
        self.console && self.email().is_some()
    }

    pub(crate) fn working_methods(&self, user: &ObjectId) -> Result<WorkingMethods, ServiceError> {
        self.service
            .factors()
            .working_methods(user, self.sends_reset_email())
    }
}

/// The forms of one login in a browser.
pub(crate) struct LoginForms<'a> {
    pub(crate) web: &'a Web,
    pub(crate) language: Language,
    /// URL path to which the browser sends the forms.
    pub(crate) to: Url<'static>,
    /// Hidden fields of each form, which say where the browser continues after the login.
    pub(crate) hidden: Vec<(&'static str, String)>,
    /// URL path at which the browser continues after the login.
    pub(crate) next: String,
    /// Sentence below the title, such as `to continue to Gitea`. May be empty.
    pub(crate) lead: String,
    /// Icon of the app that the user is logging in to.
    pub(crate) app: Option<Avatar>,
    /// Whether the user must use a second factor even in a remembered browser.
    pub(crate) ignores_devices: bool,
    /// Whether this is a re-authentication: an upstream identity provider must then authenticate
    /// the user again, even if they have a session there.
    pub(crate) is_fresh: bool,
}

/// Result of a login form that a browser has sent.
pub(crate) enum LoginFormOutcome {
    /// The login continues on this page, which shows an error or asks for the second factor.
    Page(Box<Page>),
    LoggedIn(NewBrowserSession),
}

impl<'a> LoginForms<'a> {
    /// Creates the login of the web console, after which the browser continues at `next`.
    pub(crate) fn for_console(web: &'a Web, language: Language, next: &str) -> Self {
        Self {
            web,
            language,
            to: Url::ConsoleLogin,
            hidden: vec![("next", safe_next_path(next).to_owned())],
            next: safe_next_path(next).to_owned(),
            lead: String::new(),
            app: None,
            ignores_devices: false,
            is_fresh: false,
        }
    }

    /// Creates the login of the web console that a query or a form describes.
    pub(crate) fn from_parameters(
        web: &'a Web,
        language: Language,
        parameters: &FormValues,
    ) -> Self {
        let mut forms = Self::for_console(web, language, parameters.get("next"));
        if parameters.find(AGAIN).is_some() {
            forms = forms.again();
        }
        forms
    }

    /// Forces re-authentication: neither a session nor a remembered device counts.
    pub(crate) fn again(mut self) -> Self {
        self.hidden.push((AGAIN, String::new()));
        self.lead = self.language.text("login-again").to_owned();
        self.ignores_devices = true;
        self.is_fresh = true;
        self
    }

    /// Creates the page that asks for username and password, and offers passkeys and providers.
    pub(crate) fn first_page(&self, name: &str) -> Page {
        self.password_page(name, /* stays_logged_in */ false)
    }

    fn password_page(&self, name: &str, stays_logged_in: bool) -> Page {
        let language = self.language;
        let factors = self.web.service.factors();
        let passkey = factors.passkey_login_prompt();
        let autocomplete = match passkey {
            Some(_) => "username webauthn",
            None => "username",
        };
        let mut username = HtmlFormField::new("name", language.text("login-name"), name)
            .with_autocomplete(autocomplete)
            .required();
        username.has_focus = name.is_empty();
        let label = language.text("login-password");
        let mut password = HtmlFormField::password("password", label, "current-password");
        password.has_focus = !name.is_empty();
        let mut form = self
            .form(language.text("login-submit"))
            .fields(vec![username, password.required()]);
        form.passkey = passkey.map(|prompt| (PasskeyFormAction::LogIn, prompt));
        if factors.persistent_cookie_lifetime_ms().is_some() {
            let label = language.text("login-stay");
            form = form.field(HtmlFormField::checkbox(STAY, label, stays_logged_in));
        }
        let mut page = self.page("login-title");
        page.sections.extend(providers::for_login(self));
        page.form(form)
    }

    /// Creates the parts that both login pages share: the app's icon and the help link.
    fn page(&self, title: &'static str) -> Page {
        let help = help::url(&self.next, self.is_fresh);
        Page {
            avatar: self.app.clone(),
            ..Page::translated(self.language, title)
                .lead(&self.lead)
                .link(self.language.text("login-help"), help)
        }
    }

    /// Creates the page that asks for the second factor. `verified` proves that the password was
    /// right.
    fn second_page(
        &self,
        verified: &str,
        browser: &BrowserStateAtLogin,
    ) -> Result<Page, SecondFactorError> {
        let language = self.language;
        let prompt = self.web.service.factors().second_factor_prompt(verified)?;
        // Message ids of the label and the help text, if the user can enter a code.
        let code_texts = match (prompt.has_totp, prompt.has_recovery_codes) {
            (true, true) => Some(("login-code", "login-code-help")),
            (true, false) => Some(("login-code", "login-app-code-help")),
            (false, true) => Some(("login-recovery-code", "login-recovery-code-help")),
            (false, false) => None,
        };
        let (action, submit) = match code_texts {
            Some(_) => (PasskeyFormAction::Confirm, "login-continue"),
            None => (PasskeyFormAction::ConfirmAlone, "script-passkey-confirm"),
        };
        let code_field = code_texts.map(|(label, help)| HtmlFormField {
            help: Some(language.text(help).to_owned()),
            autocomplete: Some("one-time-code"),
            is_required: true,
            has_focus: prompt.has_totp,
            ..HtmlFormField::new("code", language.text(label), "")
        });
        let mut form = self
            .form(language.text(submit))
            .field(code_field)
            .hidden("verified", verified);
        form.passkey = prompt.passkey.map(|passkey| (action, passkey));
        if browser.stays_logged_in {
            form = form.hidden(STAY, "yes");
        }
        if prompt.remembered_ms > 0 && !self.ignores_devices {
            let duration = language.duration(prompt.remembered_ms);
            let label = language.format("login-remember", &[("duration", &duration)]);
            let remember = HtmlFormField::checkbox("remember", &label, browser.remembers_device);
            form.fields.push(remember);
        }
        let page = self.page("login-confirm");
        // The link back to the first page passes the hidden fields in its query, so that the login
        // still continues at the same place.
        let mut query = form_urlencoded::Serializer::new(String::new());
        let first_page = self
            .to
            .with_query(query.extend_pairs(&self.hidden).finish());
        let page = page.link(language.text("login-other-account"), first_page);
        let lost_factor_advice = PageSection {
            class: Some("aside"),
            ..PageSection::default().lead(language.text("login-lost"))
        };
        Ok(page.form(form).section(lost_factor_advice))
    }

    fn form(&self, submit: &'static str) -> PageForm {
        PageForm {
            hidden: self.hidden.clone(),
            ..PageForm::new(self.to, submit)
        }
    }

    /// Handles a form of the first or the second page. Every login gets a new session secret, so
    /// that an attacker cannot choose it.
    pub(crate) async fn submit(
        &self,
        caller: &Caller,
        headers: &HeaderMap,
        form: &FormValues,
    ) -> LoginFormOutcome {
        let mut caller = caller.clone();
        // A login may continue the browser's existing session. A leased read can miss a session
        // that was just created, so ask for a stronger read.
        if session::token(headers).is_some() {
            caller.freshness = Freshness::Committed;
        }
        let caller = &caller;
        let browser = BrowserStateAtLogin {
            remembers_device: form.find("remember").is_some(),
            stays_logged_in: form.find(STAY).is_some(),
            ..self.browser(headers)
        };
        let is_password_step = form.get("verified").is_empty() && form.get("passkey").is_empty();
        let outcome = if is_password_step {
            self.check_password(caller, &browser, form.get("name"), form.get("password"))
                .await
        } else {
            self.check_passkey_or_code(caller, &browser, form).await
        };
        outcome.unwrap_or_else(|error| {
            LoginFormOutcome::Page(Box::new(self.error_page(&error, &browser, form)))
        })
    }

    /// Creates the page on which the user tries again after `form` has failed: the second page
    /// while the form's `verified` is valid, and otherwise the first.
    fn error_page(
        &self,
        error: &SecondFactorError,
        browser: &BrowserStateAtLogin,
        form: &FormValues,
    ) -> Page {
        let page = self
            .second_page(form.get("verified"), browser)
            .unwrap_or_else(|_| self.password_page(form.get("name"), browser.stays_logged_in));
        // The usual text for a wrong code advises to check the authenticator app's clock, which
        // does not help a user who has entered a recovery code.
        if matches!(error, SecondFactorError::WrongCode) && !is_totp_code(form.get("code")) {
            return page.forbidden("login-wrong-recovery-code");
        }
        with_error(page, error)
    }

    /// Reads what the request's cookies and headers say about the browser. The choices that the
    /// user makes in a form are left unset.
    pub(crate) fn browser(&self, headers: &HeaderMap) -> BrowserStateAtLogin {
        BrowserStateAtLogin {
            label: browsers::name(headers),
            session: session::token(headers).map(|(token, _)| token),
            devices: if self.ignores_devices {
                Vec::new()
            } else {
                session::remembered_devices(headers)
            },
            receipt: session::receipt(headers).to_owned(),
            remembers_device: false,
            stays_logged_in: false,
        }
    }

    /// Logs a user in with the password that they have just set.
    pub(crate) async fn with_password(
        &self,
        caller: &Caller,
        headers: &HeaderMap,
        name: &str,
        password: &str,
    ) -> Result<LoginFormOutcome, SecondFactorError> {
        self.check_password(caller, &self.browser(headers), name, password)
            .await
    }

    /// Logs a new user in with the passkey that they have just registered via a password reset
    /// link.
    pub(crate) async fn with_first_passkey(
        &self,
        caller: &Caller,
        headers: &HeaderMap,
        link: &PasswordResetLinkAccount,
        form: &FormValues,
        edits: Vec<AttributeEdit>,
    ) -> Result<LoginFormOutcome, SecondFactorError> {
        let factors = self.web.service.factors();
        let browser = self.browser(headers);
        let response = (form.get("challenge"), form.get("passkey"));
        let session = factors
            .add_first_passkey(caller, link, response, edits, &browser)
            .await?;
        Ok(self.logged_in(caller, &browser, session).await)
    }

    /// Checks a username or email address and a password. Begins a session, or returns the page for
    /// the second factor.
    async fn check_password(
        &self,
        caller: &Caller,
        browser: &BrowserStateAtLogin,
        name: &str,
        password: &str,
    ) -> Result<LoginFormOutcome, SecondFactorError> {
        let service = &self.web.service;
        // Phones add a space after a word that they have completed.
        let username = service
            .authenticator()
            .resolve_username(caller, name.trim())
            .await?;
        let password = ClearTextPassword::parse_login(password).ok();
        let failure = match username {
            Some(_) => LoginFailure::WrongPassword,
            None => LoginFailure::UnknownUser,
        };
        // An invalid username or password cannot belong to an account, so the visitor gets the same
        // error as for a wrong password.
        let (Some(username), Some(password)) = (username, password) else {
            service.logins().record_malformed(caller, failure);
            return Err(ServiceError::from(AccessDenied::WrongPassword).into());
        };
        let by_password = caller
            .clone()
            .with_login(Some(LoginCredentials::new(username, password)));
        let outcome = service
            .factors()
            .begin_session(&by_password, browser)
            .await?;
        self.after_first_step(caller, browser, outcome).await
    }

    /// Continues after the password or an identity provider has authenticated the user: completes
    /// the login, or returns the page for the second factor.
    pub(crate) async fn after_first_step(
        &self,
        caller: &Caller,
        browser: &BrowserStateAtLogin,
        outcome: PasswordLoginOutcome,
    ) -> Result<LoginFormOutcome, SecondFactorError> {
        match outcome {
            PasswordLoginOutcome::LoggedIn(session) => {
                Ok(self.logged_in(caller, browser, session).await)
            }
            PasswordLoginOutcome::SecondFactorNeeded(verified) => {
                let page = self.second_page(&verified, browser)?;
                Ok(LoginFormOutcome::Page(Box::new(page)))
            }
        }
    }

    /// Begins a session by a passkey alone, or by the second factor after a correct password.
    async fn check_passkey_or_code(
        &self,
        caller: &Caller,
        browser: &BrowserStateAtLogin,
        form: &FormValues,
    ) -> Result<LoginFormOutcome, SecondFactorError> {
        let factors = self.web.service.factors();
        let challenge = form.get("challenge");
        let response = form.get("passkey");
        let answer = match response {
            "" => SecondFactorAnswer::Code(form.get("code")),
            response => SecondFactorAnswer::Passkey {
                challenge,
                response,
            },
        };
        let verified = form.get("verified");
        let session = if verified.is_empty() {
            let login = factors.log_in_by_passkey(caller, challenge, response, browser);
            login.await
        } else {
            let login = factors.finish_login(caller, verified, answer, browser);
            login.await
        };
        Ok(self.logged_in(caller, browser, session?).await)
    }

    /// Completes a login with `session`, and revokes the browser's previous session: its cookie is
    /// about to be replaced, so a later logout could not revoke it or its app grants. If the login
    /// has continued that session, it is not revoked.
    ///
    /// Errors are ignored so as not to lose the new session, which may have used up a recovery
    /// code.
    async fn logged_in(
        &self,
        caller: &Caller,
        browser: &BrowserStateAtLogin,
        session: NewBrowserSession,
    ) -> LoginFormOutcome {
        let service = &self.web.service;
        if let Some(old_cookie) = browser.session
            && let Ok(Some(old_session)) = service.sessions().cookie_session(&old_cookie)
        {
            let _ = service.sso().end_login(caller, &old_session).await;
        }
        LoginFormOutcome::LoggedIn(session)
    }
}

/// Adds to a page why a login or an enrolment failed, and what the visitor can do. The text does
/// not tell whether the account exists.
pub(crate) fn with_error(page: Page, error: &SecondFactorError) -> Page {
    let language = page.language;
    let untranslated = || problem::untranslated(language, error);
    match error {
        SecondFactorError::WrongCode => page.forbidden("login-wrong-code"),
        SecondFactorError::SeedLost => page.forbidden("login-seed-lost"),
        SecondFactorError::Expired => page.forbidden("login-page-expired"),
        SecondFactorError::UnknownPasskey => page.forbidden("login-unknown-passkey"),
        SecondFactorError::Passkey(PasskeyError::UserNotVerified) => {
            page.forbidden("login-unverified-passkey")
        }
        SecondFactorError::Passkey(_) | SecondFactorError::NotSetUp => {
            page.error(StatusCode::FORBIDDEN, untranslated())
        }
        SecondFactorError::SecretMissing => {
            page.error(StatusCode::SERVICE_UNAVAILABLE, untranslated())
        }
        SecondFactorError::Failed(error) => {
            page.error(problem::status(error), error_text(language, error))
        }
    }
}

fn error_text(language: Language, error: &ServiceError) -> String {
    if let ServiceError::Denied(AccessDenied::WrongPassword) = error {
        language.text("login-wrong-password").to_owned()
    } else if let ServiceError::TooManyFailures { wait } = error {
        problem::throttled(language, *wait)
    } else if let ServiceError::Rejected {
        rejection: Rejection::CodesLocked { until },
        ..
    } = error
    {
        let until = VisitorTimeZone::UTC.format_in(language, *until);
        language.format("login-codes-locked", &[("time", &until)])
    } else {
        problem::text_in(language, error)
    }
}

/// Returns the URL path of the console's login page, with the parameters of [`query`].
pub(crate) fn path(next: &str, again: bool) -> String {
    Url::ConsoleLogin.with_query(query(next, again))
}

/// Returns the query of a login page after which the browser continues at `next`. With `again`, a
/// browser that has a session must log in too.
pub(crate) fn query(next: &str, again: bool) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.append_pair("next", next);
    if again {
        query.append_pair(AGAIN, "");
    }
    query.finish()
}

/// Returns the URL path at which the browser continues after a login. Only pages of the web console
/// and of single sign-on are allowed, so that a link cannot lead to another web site.
pub(crate) fn safe_next_path(next: &str) -> &str {
    let is_console_page = next
        .strip_prefix(CONSOLE)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '?']));
    let is_sso_page = next.starts_with(&Url::Device.with_query(""))
        || next.starts_with(&Url::Resume.with_query(""));
    // Browsers read a backslash as a slash, and drop tabs and line breaks from a URL.
    let is_plain = next
        .bytes()
        .all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if (is_console_page || is_sso_page) && is_plain {
        next
    } else {
        CONSOLE
    }
}

#[cfg(test)]
mod tests {
    use super::safe_next_path;

    #[test]
    fn login_redirects_only_to_console_pages() {
        for next in [
            "/console",
            "/console/accounts?q=ana",
            "/console?done=saved",
            "/device?user_code=BCDF-GHJK",
        ] {
            assert_eq!(safe_next_path(next), next);
        }
        for next in [
            "",
            "/",
            "//evil.example",
            "https://evil.example/console",
            "/console.evil.example",
            "/console/\\evil",
            "/console/\r\nSet-Cookie: a=b",
            "\\\\evil.example",
        ] {
            assert_eq!(safe_next_path(next), "/console", "{next}");
        }
    }
}
