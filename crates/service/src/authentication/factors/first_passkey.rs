//! Lets a new user register a passkey instead of a first password, via a password reset link.
//!
//! A *newcomer* is a user who has no sign-in method yet.

use quorid_directory::{
    AttributeEdit, FirstPasskey, LOGIN_NAME, Operation, Principal, TokenPurpose,
};
use quorid_runtime::access::AccessDenied;

use super::{
    BrowserStateAtLogin, Factors, NewBrowserSession, PasskeyPrompt, SecondFactorError,
    sealed::SecondFactorStep,
};
use crate::{Caller, LoginWay, PasswordResetLinkAccount, ServiceError};

impl Factors<'_> {
    /// Creates the request for a newcomer's passkey. Returns none for other accounts, and if this
    /// cluster cannot use passkeys.
    #[must_use]
    pub fn first_passkey_prompt(self, link: &PasswordResetLinkAccount) -> Option<PasskeyPrompt> {
        if !link.is_newcomer {
            return None;
        }
        let is_passwordless = true;
        let mut challenge = self
            .begin_registration(&link.account, is_passwordless)
            .ok()?;
        // Prefix the state with the link's id, so that the challenge works with this link only.
        challenge.state.splice(..0, *link.id.as_bytes());
        let step = SecondFactorStep::FirstPasskey;
        self.sealed_prompt(step, Some(link.account.id), challenge)
            .ok()
    }

    /// Uses up a newcomer's link: stores the passkey that the browser has made, applies `edits`,
    /// and begins a session.
    pub async fn add_first_passkey(
        self,
        caller: &Caller,
        link: &PasswordResetLinkAccount,
        (challenge, response): (&str, &str),
        edits: Vec<AttributeEdit>,
        browser: &BrowserStateAtLogin,
    ) -> Result<NewBrowserSession, SecondFactorError> {
        if !link.may_rename_itself && edits.iter().any(|edit| edit.attribute == LOGIN_NAME) {
            let what = "changing your own username";
            return Err(ServiceError::from(AccessDenied::AdminNeeded { what }).into());
        }
        let state = self.open_step(SecondFactorStep::FirstPasskey, challenge)?;
        let state = state.data.strip_prefix(link.id.as_bytes());
        let state = state.ok_or(SecondFactorError::Expired)?;
        let label = browser.label.clone();
        // A link that the account made itself proves no more than its password.
        let is_unconfirmed = link.is_self_made;
        let passkey = self.finish_registration(state, response, label, is_unconfirmed)?;
        let lifetime_ms = self.service.sessions().time_limits()?.lifetime_ms;
        let (session, token) =
            self.new_browser_token(None, TokenPurpose::Session, browser, lifetime_ms);
        let session_id = session.id;
        let id = link.id;
        let account = link.account.id;
        let operation = Operation::AddFirstPasskey(Box::new(FirstPasskey {
            edits,
            passkey,
            session,
        }));
        let principal = Principal::Token { id, account };
        self.service.submit(caller, principal, operation).await?;
        Ok(self.record_session_start(caller, account, LoginWay::Passkey, session_id, token))
    }
}
