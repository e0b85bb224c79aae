//! Rules for adding and removing second factors.

use std::collections::BTreeSet;

use super::{FactorCredential, LoginMethod, NewSecondFactor, SecondFactorKind, has_second_factor};
use crate::{
    authentication::{
        remedies::Remedy,
        token::{AccountToken, TokenEffect, TokenId, TokenPurpose, TokenScope},
    },
    engine::{
        command::{ObjectSelector, Principal},
        event::StateChangeEvent,
        execute::{
            Execution, ExecutionError, OperationExecution, RuleResult, find, find_account, reject,
        },
        level::FeatureLevel,
        rejection::Rejection,
        view::StateView,
    },
    groups::members::{DirectoryLimit, check_limit},
    history::change_record::ChangeRecord,
    model::{
        ChangeMetadata, Revision, Time,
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
        let Principal::Token {
            id: session,
            account,
        } = self.principal
        else {
            return reject(Rejection::OutOfScope { needed: None });
        };
        let account = find_account(view, *account)?;
        check_own_change(view, self.stamp.time, self.principal, &account)?;
        let tokens = view.tokens_of(&account.id)?;
        let is_known =
            |new: &NewSecondFactor| tokens.iter().any(|known| known.digest == new.digest);
        let first_reusable = factors.iter().find(|factor| is_reusable(factor.kind));
        // A form that is sent twice adds nothing, and recovery codes alone do not count as MFA.
        if factors.iter().any(is_known)
            || (first_reusable.is_none() && !has_second_factor(&account))
        {
            return Ok(Execution::unchanged(account));
        }
        let is_replaced =
            |kind| kind != SecondFactorKind::Passkey && factors.iter().any(|new| new.kind == kind);
        let replaced = |token: &AccountToken| token.second_factor().is_some_and(is_replaced);
        let is_first = !has_second_factor(&account);
        let replaces_app = tokens
            .iter()
            .any(|token| replaced(token) && token.second_factor().is_some_and(is_reusable));
        let mut events = if is_first {
            Remedy::MfaAdded.apply(view, self.stamp.time, &account.id, Some(*session))?
        } else if replaces_app {
            Remedy::MfaRemoved.apply(view, self.stamp.time, &account.id, Some(*session))?
        } else {
            Vec::new()
        };
        // The session in which the first factor is added has just proved that factor.
        let own_session = tokens.iter().find(|token| token.id == *session);
        if is_first && let Some((own_session, first_reusable)) = own_session.zip(first_reusable) {
            events.push(StateChangeEvent::TokenStored(Box::new(AccountToken {
                login: if own_session.login.is_by_provider() {
                    LoginMethod::ProviderAnd(first_reusable.kind)
                } else {
                    LoginMethod::PasswordAnd(first_reusable.kind)
                },
                ..own_session.clone()
            })));
        }
        // Additional factors need a login with an earlier one, so they inherit its confirmation.
        let is_confirmed = has_confirmed_factor(&tokens);
        let added = factors.iter().map(|new| AccountToken {
            credential: Some(FactorCredential {
                is_unconfirmed: new.credential.is_unconfirmed && !is_confirmed,
                ..new.credential.clone()
            }),
            ..factor_token(new, account.id, &self.stamp)
        });
        let added: Vec<_> = added.collect();
        let (removed, kept): (Vec<_>, Vec<_>) = tokens.into_iter().partition(replaced);
        let passkeys = kept.iter().chain(&added);
        let passkeys =
            passkeys.filter(|factor| factor.second_factor() == Some(SecondFactorKind::Passkey));
        check_limit(DirectoryLimit::Passkeys, passkeys.count())?;
        let change = SecondFactorChanges {
            added,
            removed,
            kept,
        };
        Ok(change.result(self.revision, self.stamp, account, events))
    }

    /// Removes one second factor of an account, or resets all of them, and ends the account's other
    /// logins. Recovery codes end with the last other factor.
    pub(crate) fn remove_factors(
        self,
        account: &ObjectSelector,
        only: Option<TokenId>,
    ) -> RuleResult<V> {
        let view = self.view;
        let account = find(view, account)?;
        if self.principal.account() == Some(account.id) {
            check_own_change(view, self.stamp.time, self.principal, &account)?;
        } else {
            let action = Action::ChangeFactors(&account);
            self.check_permissions(action)?;
        }
        let mut factors = view.tokens_of(&account.id)?;
        factors.retain(|token| token.second_factor().is_some());
        let is_selected = |token: &AccountToken| only.is_none_or(|id| id == token.id);
        let (mut removed, mut kept): (Vec<_>, Vec<_>) = factors.into_iter().partition(is_selected);
        if removed.is_empty() {
            return match only {
                Some(token) => reject(Rejection::TokenNotFound { token }),
                None => Ok(Execution::unchanged(account)),
            };
        }
        // Without a password and a provider, a passkey is the only sign-in method.
        if self.principal.account() == Some(account.id)
            && account.password_version.is_none()
            && !lasting_kinds(&kept).contains(&SecondFactorKind::Passkey)
            && view.level()? >= FeatureLevel::PASSKEY_ACCOUNTS
            && !has_usable_link(view, self.stamp.time, links(&account))?
        {
            return reject(Rejection::PasswordNeeded {
                account: account.id,
            });
        }
        if lasting_kinds(&kept).is_empty() {
            removed.append(&mut kept);
        }
        let kept_session = match self.principal {
            Principal::Token { id, .. } => only.and(Some(*id)),
            Principal::Unauthenticated | Principal::Admin(_) | Principal::Account { .. } => None,
        };
        let events = Remedy::MfaRemoved.apply(view, self.stamp.time, &account.id, kept_session)?;
        let change = SecondFactorChanges {
            added: Vec::new(),
            removed,
            kept,
        };
        Ok(change.result(self.revision, self.stamp, account, events))
    }
}

/// The token that stores a new factor.
pub(super) fn factor_token(
    new: &NewSecondFactor,
    account: ObjectId,
    stamp: &ChangeMetadata,
) -> AccountToken {
    AccountToken {
        id: new.id,
        account,
        purpose: TokenPurpose::SecondFactor(new.kind),
        scope: TokenScope::Read,
        label: new.label.clone(),
        digest: new.digest,
        created: stamp.clone(),
        expires: None,
        used: None,
        idle_max_ms: None,
        grant: None,
        api: None,
        login: LoginMethod::Password,
        credential: Some(new.credential.clone()),
        epoch: Revision(0),
        is_trusted: None,
        provider: None,
    }
}

/// Checks that a user changes their own second factors or links in a browser, shortly after a
/// login. Returns the session.
pub(crate) fn check_own_change<V: StateView>(
    view: &V,
    now: Time,
    principal: &Principal,
    account: &DirectoryObject,
) -> Result<TokenId, ExecutionError<V::Error>> {
    let action = Action::ChangeFactors(account);
    check_permissions(view, now, principal, action)?;
    let session = match principal {
        Principal::Token { id, .. } => view.token(id)?,
        Principal::Unauthenticated | Principal::Admin(_) | Principal::Account { .. } => None,
    };
    let checked = match session.filter(|token| token.purpose == TokenPurpose::Session) {
        _ if account.kind != ObjectKind::User => Err(Rejection::WrongKind {
            id: account.id,
            expected: ObjectKind::User,
            actual: account.kind,
        }),
        Some(session) => check_factor_change(account, (session.created.time, session.login), now)
            .map(|()| session.id),
        None => Err(Rejection::FreshLoginNeeded {
            account: account.id,
        }),
    };
    checked.map_err(ExecutionError::Rejected)
}

/// Whether a factor of this kind serves many logins. Recovery codes do not.
fn is_reusable(kind: SecondFactorKind) -> bool {
    kind != SecondFactorKind::RecoveryCode
}

pub(super) fn lasting_kinds<'a>(
    tokens: impl IntoIterator<Item = &'a AccountToken>,
) -> BTreeSet<SecondFactorKind> {
    let kinds = tokens.into_iter().filter_map(AccountToken::second_factor);
    kinds.filter(|kind| is_reusable(*kind)).collect()
}

/// Second factors that one command adds to an account and removes from it.
struct SecondFactorChanges {
    added: Vec<AccountToken>,
    removed: Vec<AccountToken>,
    /// Tokens of the account that the command keeps.
    kept: Vec<AccountToken>,
}

impl SecondFactorChanges {
    /// Stores the changed factors after `events`, and lists their kinds in the account's attribute
    /// `second_factors`.
    fn result(
        self,
        revision: Revision,
        stamp: ChangeMetadata,
        mut account: DirectoryObject,
        mut events: Vec<StateChangeEvent>,
    ) -> Execution {
        let before = account.clone();
        account.set_version(revision, stamp);
        let kinds = lasting_kinds(self.kept.iter().chain(&self.added)).into_iter();
        let kinds = kinds.map(|kind| AttributeValue::Text(kind.as_str().to_owned()));
        match kinds.collect::<Vec<_>>() {
            kinds if kinds.is_empty() => account.attributes.remove(&SECOND_FACTORS),
            kinds => account.attributes.insert(SECOND_FACTORS, kinds),
        };
        let record = ChangeRecord {
            tokens: [history(&self.removed, false), history(&self.added, true)].concat(),
            ..ChangeRecord::between(Some(&before), &account)
        };
        events.push(StateChangeEvent::ObjectStored(account.clone()));
        let removed = self.removed.iter();
        events.extend(removed.map(|token| StateChangeEvent::TokenRemoved { id: token.id }));
        let added = self.added.into_iter().map(Box::new);
        events.extend(added.map(StateChangeEvent::TokenStored));
        Execution::object(account, record, events)
    }
}

/// Describes added or removed factors for the history. One entry stands for all recovery codes.
pub(super) fn history(factors: &[AccountToken], created: bool) -> Vec<TokenEffect> {
    let is_reusable_token = |token: &&AccountToken| token.second_factor().is_some_and(is_reusable);
    let recovery_code = factors.iter().find(|token| !is_reusable_token(token));
    let listed = factors
        .iter()
        .filter(is_reusable_token)
        .chain(recovery_code);
    listed
        .map(|factor| TokenEffect::new(factor, created))
        .collect()
}
