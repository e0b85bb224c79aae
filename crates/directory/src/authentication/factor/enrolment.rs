//! Rules for adding and removing second factors.
//!
//! Each factor is stored as a token of the account. Passkeys and authenticator apps are *reusable*
//! factors, unlike recovery codes. A factor is *unconfirmed* if a stolen password would have been
//! enough to add it.
//!
//! A change of factors may revoke some of the user's sessions and tokens. The rules here only name
//! the event, as a [`Remedy`], which selects what to revoke.

use std::collections::BTreeSet;

use super::{FactorCredential, LoginMethod, NewSecondFactor, SecondFactorKind, has_second_factor};
use crate::{
    authentication::{
        remedies::Remedy,
        token::{AccountToken, TokenEffect, TokenId, TokenPurpose},
    },
    engine::{
        command::{ObjectSelector, Principal},
        event::StateChangeEvent,
        execute::{
            Execution, ExecutionError, OperationExecution, RuleResult, find, find_account, reject,
            reject_kind,
        },
        level::FeatureLevel,
        rejection::Rejection,
        view::StateView,
    },
    groups::members::{DirectoryLimit, check_limit},
    history::change_record::ChangeRecord,
    model::{
        ChangeMetadata, Time,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::SECOND_FACTORS,
        value::AttributeValue,
    },
    permissions::{Action, check_permissions},
    providers::{has_usable_link, links},
};

/// Time after a login in which a user may change their own second factors, in ms.
const CHANGE_WITHIN_MS: u64 = 30 * 60 * 1_000;

/// Checks that a session may change the second factors of its account at this time: its login is
/// recent, and used a second factor if the account has one. Otherwise a stolen cookie or an
/// unattended browser would be enough.
pub fn check_factor_change(
    account: &DirectoryObject,
    (logged_in, method): (Time, LoginMethod),
    now: Time,
) -> Result<(), Rejection> {
    // A *silent* login is one for which an identity provider may just have remembered the user.
    let is_recent = now < logged_in.after(CHANGE_WITHIN_MS) && !method.is_silent();
    if is_recent && (method.used_factor() || !has_second_factor(account)) {
        Ok(())
    } else {
        Err(Rejection::FreshLoginNeeded {
            account: account.id,
        })
    }
}

/// Whether an account's tokens include a passkey or an authenticator app that cannot have been
/// added with only a stolen password.
pub fn has_confirmed_factor(tokens: &[AccountToken]) -> bool {
    tokens.iter().any(|token| {
        token.second_factor().is_some_and(is_reusable)
            && token
                .credential
                .as_ref()
                .is_some_and(|credential| !credential.is_unconfirmed)
    })
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Adds second factors to the account of the client's session. An authenticator app replaces
    /// the earlier one, and recovery codes replace the earlier ones.
    pub(crate) fn add_factors(self, factors: &[NewSecondFactor]) -> RuleResult<V> {
        let view = self.view;
        let Principal::Token { id, account } = self.principal else {
            return reject(Rejection::OutOfScope { needed: None });
        };
        let session = *id;
        let account = find_account(view, *account)?;
        check_own_change(view, self.stamp.time, self.principal, &account)?;
        let tokens = view.tokens_of(&account.id)?;
        let is_duplicate =
            |new: &NewSecondFactor| tokens.iter().any(|known| known.digest == new.digest);
        let first_reusable = factors.iter().find(|factor| is_reusable(factor.kind));
        let enables_mfa = !has_second_factor(&account);
        // A form that is sent twice adds nothing, and recovery codes alone cannot enable MFA.
        if factors.iter().any(is_duplicate) || (enables_mfa && first_reusable.is_none()) {
            return Ok(Execution::unchanged(account));
        }
        // Passkeys accumulate. A new factor of another kind replaces the existing ones of its kind.
        let is_replaced_kind =
            |kind| kind != SecondFactorKind::Passkey && factors.iter().any(|new| new.kind == kind);
        let is_replaced_token =
            |token: &AccountToken| token.second_factor().is_some_and(is_replaced_kind);
        let is_totp = |token: &AccountToken| token.second_factor() == Some(SecondFactorKind::Totp);
        let replaces_totp = is_replaced_kind(SecondFactorKind::Totp) && tokens.iter().any(is_totp);
        // A first factor or a replaced authenticator app revokes the user's other logins.
        let mut events = if enables_mfa {
            Remedy::MfaAdded.apply(view, self.stamp.time, &account.id, Some(session))?
        } else if replaces_totp {
            Remedy::MfaRemoved.apply(view, self.stamp.time, &account.id, Some(session))?
        } else {
            Vec::new()
        };
        // The session in which the first factor is added has just proved that factor.
        if enables_mfa
            && let Some(own_session) = tokens.iter().find(|token| token.id == session)
            && let Some(first_reusable) = first_reusable
        {
            let mut own_session = own_session.clone();
            own_session.login = if own_session.login.is_by_provider() {
                LoginMethod::ProviderAnd(first_reusable.kind)
            } else {
                LoginMethod::PasswordAnd(first_reusable.kind)
            };
            events.push(own_session.into_event());
        }
        // Adding another factor needs a login with an existing one. So if the account has a
        // confirmed factor, a stolen password cannot have added the new ones.
        let is_confirmed = has_confirmed_factor(&tokens);
        let added = factors.iter().map(|new| AccountToken {
            credential: Some(FactorCredential {
                is_unconfirmed: new.credential.is_unconfirmed && !is_confirmed,
                ..new.credential.clone()
            }),
            ..factor_token(new, account.id, &self.stamp)
        });
        let added: Vec<_> = added.collect();
        let (removed, kept): (Vec<_>, Vec<_>) = tokens.into_iter().partition(is_replaced_token);
        check_passkey_limit(kept.iter().chain(&added))?;
        Ok(self.replace_factors(account, &kept, &removed, added, events))
    }

    /// Removes one second factor of an account, or all of them if `factor_id` is `None`, and
    /// revokes the account's other logins. Recovery codes are removed with the last other factor.
    pub(crate) fn remove_factors(
        self,
        account: &ObjectSelector,
        factor_id: Option<TokenId>,
    ) -> RuleResult<V> {
        let view = self.view;
        let account = find(view, account)?;
        let is_own_account = self.principal.account() == Some(account.id);
        if is_own_account {
            check_own_change(view, self.stamp.time, self.principal, &account)?;
        } else {
            self.check_permissions(Action::ChangeFactors(&account))?;
        }
        let mut factors = view.tokens_of(&account.id)?;
        factors.retain(|token| token.second_factor().is_some());
        let is_selected = |token: &AccountToken| factor_id.is_none_or(|id| id == token.id);
        let (mut removed, mut kept): (Vec<_>, Vec<_>) = factors.into_iter().partition(is_selected);
        if removed.is_empty() {
            return match factor_id {
                Some(token) => reject(Rejection::TokenNotFound { token }),
                None => Ok(Execution::unchanged(account)),
            };
        }
        // Users must not lock themselves out: without a password and a usable identity provider,
        // they cannot remove their last passkey.
        if is_own_account
            && account.password_version.is_none()
            && !reusable_kinds(&kept).contains(&SecondFactorKind::Passkey)
            && view.level()? >= FeatureLevel::PASSKEY_ACCOUNTS
            && !has_usable_link(view, self.stamp.time, links(&account))?
        {
            return reject(Rejection::PasswordNeeded {
                account: account.id,
            });
        }
        // If only recovery codes are left, remove them too: they are no MFA by themselves.
        if reusable_kinds(&kept).is_empty() {
            removed.append(&mut kept);
        }
        // Removing one factor keeps the caller's own session. A reset of all factors keeps none.
        let kept_session = match self.principal {
            Principal::Token { id, .. } => factor_id.is_some().then_some(*id),
            Principal::Unauthenticated | Principal::Admin(_) | Principal::Account { .. } => None,
        };
        let events = Remedy::MfaRemoved.apply(view, self.stamp.time, &account.id, kept_session)?;
        Ok(self.replace_factors(account, &kept, &removed, Vec::new(), events))
    }

    /// Stores the account with its `kept` and `added` factors. `events` has the changes of its
    /// sessions and other tokens, which are applied first.
    fn replace_factors(
        self,
        before: DirectoryObject,
        kept: &[AccountToken],
        removed: &[AccountToken],
        added: Vec<AccountToken>,
        mut events: Vec<StateChangeEvent>,
    ) -> Execution {
        let mut after = before.clone();
        after.set_version(self.revision, self.stamp);
        set_factor_kinds(&mut after, kept.iter().chain(&added));
        events.push(StateChangeEvent::ObjectStored(after.clone()));
        factor_result(&before, after, removed, added, events)
    }
}

/// The token that stores a new factor.
pub(super) fn factor_token(
    new: &NewSecondFactor,
    account: ObjectId,
    stamp: &ChangeMetadata,
) -> AccountToken {
    let purpose = TokenPurpose::SecondFactor(new.kind);
    AccountToken {
        label: new.label.clone(),
        credential: Some(new.credential.clone()),
        ..AccountToken::new(new.id, new.digest, purpose, account, stamp.clone())
    }
}

/// Checks that a user changes their own second factors or provider links in a browser, shortly
/// after a login. Returns the id of that session.
pub(crate) fn check_own_change<V: StateView>(
    view: &V,
    now: Time,
    principal: &Principal,
    account: &DirectoryObject,
) -> Result<TokenId, ExecutionError<V::Error>> {
    let action = Action::ChangeFactors(account);
    check_permissions(view, now, principal, action)?;
    if account.kind != ObjectKind::User {
        return reject_kind(account, ObjectKind::User);
    }
    let session = principal.token(view)?;
    let Some(session) = session.filter(|token| token.purpose == TokenPurpose::Session) else {
        return reject(Rejection::FreshLoginNeeded {
            account: account.id,
        });
    };
    let login = (session.created.time, session.login);
    check_factor_change(account, login, now).map_err(ExecutionError::Rejected)?;
    Ok(session.id)
}

/// Whether a factor of this kind serves many logins. Recovery codes do not.
fn is_reusable(kind: SecondFactorKind) -> bool {
    kind != SecondFactorKind::RecoveryCode
}

pub(super) fn reusable_kinds<'a>(
    tokens: impl IntoIterator<Item = &'a AccountToken>,
) -> BTreeSet<SecondFactorKind> {
    let kinds = tokens.into_iter().filter_map(AccountToken::second_factor);
    kinds.filter(|kind| is_reusable(*kind)).collect()
}

/// Lists the kinds of these factors in the account's attribute `second_factors`.
pub(super) fn set_factor_kinds<'a>(
    account: &mut DirectoryObject,
    factors: impl IntoIterator<Item = &'a AccountToken>,
) {
    let kinds = reusable_kinds(factors).into_iter();
    let values = kinds.map(|kind| AttributeValue::Text(kind.as_str().to_owned()));
    account.set_values(SECOND_FACTORS, values.collect());
}

pub(super) fn check_passkey_limit<'a, E>(
    factors: impl Iterator<Item = &'a AccountToken>,
) -> Result<(), ExecutionError<E>> {
    let passkeys = factors.filter(|token| token.second_factor() == Some(SecondFactorKind::Passkey));
    check_limit(DirectoryLimit::Passkeys, passkeys.count())
}

/// Completes the change of an account: appends the events for the `removed` and `added` factors to
/// `events`, and lists them in the history record. `events` must already store `after`.
pub(super) fn factor_result(
    before: &DirectoryObject,
    after: DirectoryObject,
    removed: &[AccountToken],
    added: Vec<AccountToken>,
    mut events: Vec<StateChangeEvent>,
) -> Execution {
    let mut record = ChangeRecord::between(Some(before), &after);
    let revocations = recorded_factors(removed).map(TokenEffect::revocation);
    let creations = recorded_factors(&added).map(TokenEffect::creation);
    record.tokens = revocations.chain(creations).collect();
    events.extend(removed.iter().map(AccountToken::removal));
    events.extend(added.into_iter().map(AccountToken::into_event));
    Execution::object(after, record, events)
}

/// The factors that the history lists. One recovery code stands for all of them.
fn recorded_factors(factors: &[AccountToken]) -> impl Iterator<Item = &AccountToken> {
    let is_reusable_token = |token: &&AccountToken| token.second_factor().is_some_and(is_reusable);
    let recovery_code = factors.iter().find(|token| !is_reusable_token(token));
    let reusable = factors.iter().filter(is_reusable_token);
    reusable.chain(recovery_code)
}
