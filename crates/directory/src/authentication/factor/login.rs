//! Rules for logins with a second factor.
//!
//! Second factors and remembered devices are stored as tokens of the user. A factor is
//! *unconfirmed* if it was added with only the password, which may have been stolen.

use super::{
    FactorCredential, LoginMethod, SecondFactorKind, SecondFactorLogin, SecondFactorProof,
};
use crate::{
    authentication::token::{AccountToken, TokenId, TokenPurpose},
    engine::{
        command::Principal,
        event::StateChangeEvent,
        execute::{ExecutionError, OperationExecution, RuleResult, find_account, reject},
        planted::{PlantedBug, is_planted},
        rejection::Rejection,
        view::StateView,
    },
    model::{Revision, Time, object::DirectoryObject},
    permissions::Action,
    providers::{check_binding, check_linked},
    site::settings::DirectorySetting,
};

/// Longest lock of one-time codes, in ms: ten days.
const LOCK_MAX_MS: u64 = 10 * 24 * 60 * 60 * 1_000;

impl<V: StateView> OperationExecution<'_, V> {
    /// Begins a session, unless the login's code or signature was used before.
    ///
    /// The command's principal is what the user proved first: the password, the identity provider
    /// of `login.link`, or the passkey itself if the user used nothing else.
    pub(crate) fn log_in(self, login: &SecondFactorLogin) -> RuleResult<V> {
        let view = self.view;
        let now = self.stamp.time;
        let id = login.proof.token;
        let account = find_account(view, login.account)?;
        let factor = view.token(&id)?;
        let factor =
            factor.filter(|factor| factor.account == account.id && !factor.is_expired(now));
        let mut factor = factor.ok_or_else(|| factor_rejection(id))?;
        let method = self.login_method(login, &account, factor.purpose)?;
        self.check_first_step(login, &account, method)?;

        let mut events = Vec::new();
        // `confirms` means that the user has also used a password reset link. Together with a
        // factor, that confirms all their factors.
        if login.confirms && method.used_factor() {
            confirm(&mut factor);
            // `tokens_at(.., None)` reads all tokens except those of logins to apps.
            for mut other in view.tokens_at(&account.id, None)? {
                if other.id != id && confirm(&mut other) {
                    events.push(other.into_event());
                }
            }
        }
        events.push(use_factor(self.revision, now, factor, &login.proof)?);
        // A login with a remembered device cannot extend how long the device is remembered. The
        // device's token is not a session, so it stores the default `LoginMethod::Password`.
        let device = match &login.device {
            Some(device) if method.used_factor() => Some((device, LoginMethod::Password)),
            _ => None,
        };
        for (new, method) in [(&login.session, method)].into_iter().chain(device) {
            // Both tokens yield events that remove the account's expired tokens, and a token must
            // not be removed twice.
            for event in self.new_token_events(&account, new, method)? {
                if !events.contains(&event) {
                    events.push(event);
                }
            }
        }
        Ok(self.without_record(events))
    }

    /// Derives the login method from what the user proved first and from the `purpose` of the token
    /// in `login.proof`. Rejects combinations that are not a way to log in.
    fn login_method(
        &self,
        login: &SecondFactorLogin,
        account: &DirectoryObject,
        purpose: TokenPurpose,
    ) -> RuleResult<V, LoginMethod> {
        let id = login.proof.token;
        let passwordless_principal = Principal::Token {
            id,
            account: account.id,
        };
        if *self.principal == passwordless_principal {
            let is_passkey = purpose == TokenPurpose::SecondFactor(SecondFactorKind::Passkey);
            if !is_passkey || !account.may_log_in(self.stamp.time) {
                return Err(factor_rejection(id));
            }
            // A passkey must not bypass a provider through which the user has to log in.
            check_binding(self.view, account, None)?;
            return Ok(LoginMethod::Passkey);
        }
        Ok(match (&login.link, purpose) {
            (Some(_), TokenPurpose::SecondFactor(kind)) => LoginMethod::ProviderAnd(kind),
            (Some(_), TokenPurpose::RememberedDevice) => LoginMethod::ProviderOnRememberedDevice,
            (None, TokenPurpose::SecondFactor(kind)) => LoginMethod::PasswordAnd(kind),
            (None, TokenPurpose::RememberedDevice) => LoginMethod::RememberedDevice,
            _ => return Err(factor_rejection(id)),
        })
    }

    /// Checks the step before the factor: the login at the identity provider, or the password. A
    /// login with only a passkey has no such step.
    fn check_first_step(
        &self,
        login: &SecondFactorLogin,
        account: &DirectoryObject,
        method: LoginMethod,
    ) -> RuleResult<V, ()> {
        if let Some(link) = &login.link {
            let (_, linked_user) = check_linked(self.view, self.stamp.time, self.principal, link)?;
            if linked_user.id != account.id {
                return Err(factor_rejection(login.proof.token));
            }
        } else if method != LoginMethod::Passkey {
            self.check_permissions(Action::CreateToken(account, TokenPurpose::Session))?;
        }
        Ok(())
    }

    /// Counts a wrong one-time code. Each time the count reaches the limit again, codes are locked
    /// twice as long as before.
    pub(crate) fn count_wrong_code(self, id: &TokenId) -> RuleResult<V> {
        let view = self.view;
        let totp = TokenPurpose::SecondFactor(SecondFactorKind::Totp);
        let factor = view.token(id)?.filter(|factor| factor.purpose == totp);
        let mut factor = factor.ok_or_else(|| factor_rejection(*id))?;
        let credential = factor
            .credential
            .as_mut()
            .ok_or_else(|| factor_rejection(*id))?;
        check_unlocked(credential, self.stamp.time)?;
        credential.wrong_codes = credential.wrong_codes.saturating_add(1);
        // Six digits are too easy to guess without a limit, so codes have one even if passwords
        // have none.
        let failure_limit = match view.setting(DirectorySetting::LockoutFailures)? {
            0 => DirectorySetting::LockoutFailures.default_value(),
            failure_limit => failure_limit,
        };
        let wrong = u64::from(credential.wrong_codes);
        if wrong.is_multiple_of(failure_limit) {
            let doublings = u32::try_from(wrong / failure_limit - 1).unwrap_or(u32::MAX);
            let first_ms = view.setting(DirectorySetting::Lockout)?;
            let lock_ms = first_ms
                .saturating_mul(2_u64.saturating_pow(doublings))
                .min(LOCK_MAX_MS);
            credential.locked_until = Some(self.stamp.time.after(lock_ms));
        }
        Ok(self.without_record(vec![factor.into_event()]))
    }
}

/// Clears a factor's mark that it was added with only the password. Returns whether it was set.
fn confirm(token: &mut AccountToken) -> bool {
    token
        .credential
        .as_mut()
        .is_some_and(|credential| std::mem::take(&mut credential.is_unconfirmed))
}

/// Returns the event that records the use of a factor, so that the same code or signature is
/// refused from now on.
fn use_factor<E>(
    revision: Revision,
    now: Time,
    mut factor: AccountToken,
    proof: &SecondFactorProof,
) -> Result<StateChangeEvent, ExecutionError<E>> {
    factor.used_at = Some(factor.rounded_use_time(now));
    let (TokenPurpose::SecondFactor(kind), Some(credential)) =
        (factor.purpose, &mut factor.credential)
    else {
        // A remembered device has no protection against replay: it is meant to be used again.
        return Ok(factor.into_event());
    };
    check_unlocked(credential, now)?;
    // Reject a replay. `step` is the time step of a one-time code, or the revision at which a
    // passkey's challenge was issued. Each use of these factors raises `next_step` below.
    if proof.step < credential.next_step && !is_planted(PlantedBug::CodeAcceptedTwice) {
        return Err(factor_rejection(factor.id));
    }
    match kind {
        SecondFactorKind::RecoveryCode => {
            return Ok(factor.removal());
        }
        SecondFactorKind::Totp => {
            credential.next_step = proof.step.saturating_add(1);
            credential.wrong_codes = 0;
            credential.locked_until = None;
        }
        SecondFactorKind::Passkey => {
            // If the signature counter of a passkey does not rise, a copy of the key exists
            // (WebAuthn, section 6.1.1). Keys that do not count always report 0. A synced passkey
            // is meant to have copies.
            let has_stalled =
                credential.sign_count > 0 && proof.sign_count <= credential.sign_count;
            if has_stalled && !credential.is_synced {
                return Err(factor_rejection(factor.id));
            }
            // A passkey's `step` is the revision at which its challenge was issued, so this
            // invalidates every challenge from before this login.
            credential.next_step = revision.0;
            credential.sign_count = proof.sign_count;
        }
    }
    Ok(factor.into_event())
}

fn check_unlocked<E>(credential: &FactorCredential, now: Time) -> Result<(), ExecutionError<E>> {
    match credential.active_lock(now) {
        Some(until) => reject(Rejection::CodesLocked { until }),
        None => Ok(()),
    }
}

fn factor_rejection<E>(token: TokenId) -> ExecutionError<E> {
    ExecutionError::Rejected(Rejection::FactorRefused { token })
}
