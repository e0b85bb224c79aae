//! Rules for users who have a passkey instead of a password.

use super::{
    FirstPasskey, LoginMethod, SecondFactorKind, check_factor_change, enrolment::factor_token,
    has_second_factor,
};
use crate::{
    accounts::invitation::has_placeholder_names,
    authentication::token::{AccountToken, TokenEffect, TokenPurpose},
    engine::{
        command::{HashChange, Principal},
        execute::{ObjectEdits, OperationExecution, RuleResult, find_account, reject},
        level::FeatureLevel,
        rejection::Rejection,
        view::{ObjectView, StateView},
    },
    model::{
        Time,
        edit::AttributeEdit,
        object::{DirectoryObject, ObjectKind},
        schema::SECOND_FACTORS,
        value::AttributeValue,
    },
    permissions::{Action, PasswordAction},
    providers::{check_binding, has_link},
};

/// Whether an account has a password, a second factor or a link to a provider.
pub fn has_credential(account: &DirectoryObject) -> bool {
    account.password_version.is_some() || has_second_factor(account) || has_link(account)
}

pub(crate) fn has_passkey(account: &DirectoryObject) -> bool {
    account
        .texts(SECOND_FACTORS)
        .any(|kind| kind == SecondFactorKind::Passkey.as_str())
}

/// Whether a user has no way to log in yet: no password, second factor or identity provider.
///
/// The account that is created for a new admin has placeholder names and a random password. That
/// password does not count until the account has been renamed or has logged in.
pub fn is_newcomer<O: ObjectView>(
    objects: &O,
    account: &DirectoryObject,
) -> Result<bool, O::Error> {
    if account.kind != ObjectKind::User || has_second_factor(account) || has_link(account) {
        return Ok(false);
    }
    if account.password_version.is_none() {
        return Ok(true);
    }
    Ok(has_placeholder_names(account) && objects.last_login(&account.id)?.is_none())
}

/// Whether a session can replace a password confirmation: its account has no password, and it began
/// recently with a passkey or via an identity provider.
pub(crate) fn is_passwordless_session<O: ObjectView>(
    objects: &O,
    session: &AccountToken,
    now: Time,
) -> Result<bool, O::Error> {
    let began_without_password =
        session.login == LoginMethod::Passkey || session.login.is_by_provider();
    if !began_without_password || objects.level()? < FeatureLevel::PASSKEY_ACCOUNTS {
        return Ok(false);
    }
    let Some(account) = objects.object(&session.account)? else {
        return Ok(false);
    };
    if account.password_version.is_some() {
        return Ok(false);
    }
    // The login must be as recent and as strong as for a change of the user's second factors.
    let login = (session.created.time, session.login);
    Ok(check_factor_change(&account, login, now).is_ok())
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Gives a [newcomer](is_newcomer) a passkey and a session, and removes the password if there
    /// is one. The client must have authenticated with a password reset link or an invitation,
    /// which this uses up.
    pub(crate) fn add_first_passkey(self, first: &FirstPasskey) -> RuleResult<V> {
        let view = self.view;
        let Principal::Token { id, account } = self.principal else {
            return reject(Rejection::OutOfScope { needed: None });
        };
        let account = find_account(view, *account)?;
        self.check_permissions(Action::Change(&account, &first.edits, PasswordAction::Set))?;
        let is_password_link = view
            .token(id)?
            .is_some_and(|token| token.purpose == TokenPurpose::PasswordLink);
        // The link must not be used to add another kind of factor, or to get another kind of token.
        if !is_password_link
            || first.passkey.kind != SecondFactorKind::Passkey
            || first.session.purpose != TokenPurpose::Session
        {
            return reject(Rejection::OutOfScope { needed: None });
        }
        if !is_newcomer(view, &account)? {
            return reject(Rejection::FreshLoginNeeded {
                account: account.id,
            });
        }
        // A passkey must not bypass an identity provider through which the user has to log in.
        // `None` says that this login uses no provider.
        check_binding(view, &account, None)?;
        let method = LoginMethod::Passkey;
        let mut token_events = self.new_token_events(&account, &first.session, method)?;
        let passkey = factor_token(&first.passkey, account.id, &self.stamp);
        let passkey_creation = TokenEffect::creation(&passkey);
        token_events.push(passkey.into_event());

        // One change of the account applies the user's edits, lists the passkey, and removes the
        // password hash (the `verifier`).
        let kind = AttributeValue::Text(SecondFactorKind::Passkey.as_str().to_owned());
        let mut edits = first.edits.clone();
        edits.push(AttributeEdit::set(SECOND_FACTORS, kind));
        let changes = ObjectEdits {
            verifier: &HashChange::Remove,
            password_by: Some(self.principal),
            ..ObjectEdits::attributes(&edits)
        };
        let mut executed = self.change(account, &changes)?;
        if let Some(record) = executed.record_mut() {
            record.tokens.push(passkey_creation);
        }
        // `change` and `new_token_events` both remove expired password links, so drop the duplicate
        // events: a token can be removed only once.
        token_events.retain(|event| !executed.events.contains(event));
        executed.events.extend(token_events);
        Ok(executed)
    }
}
