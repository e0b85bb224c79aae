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

/// Whether a user has no way to log in yet. The random password of an account for a new admin does
/// not count.
pub fn is_newcomer<O: ObjectView>(
    objects: &O,
    account: &DirectoryObject,
) -> Result<bool, O::Error> {
    Ok(account.kind == ObjectKind::User
        && !has_second_factor(account)
        && !has_link(account)
        && (account.password_version.is_none()
            || (has_placeholder_names(account) && objects.last_login(&account.id)?.is_none())))
}

/// Whether a session can replace a password confirmation: its account has no password, and it began
/// recently with a passkey or via an identity provider.
pub(crate) fn is_passwordless_session<O: ObjectView>(
    objects: &O,
    session: &AccountToken,
    now: Time,
) -> Result<bool, O::Error> {
    let login = (session.created.time, session.login);
    Ok(
        (session.login == LoginMethod::Passkey || session.login.is_by_provider())
            && objects.level()? >= FeatureLevel::PASSKEY_ACCOUNTS
            && objects.object(&session.account)?.is_some_and(|account| {
                account.password_version.is_none()
                    && check_factor_change(&account, login, now).is_ok()
            }),
    )
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Gives a newcomer a passkey and a session, and uses up the password link that is the client's
    /// principal.
    pub(crate) fn add_first_passkey(self, first: &FirstPasskey) -> RuleResult<V> {
        let view = self.view;
        let Principal::Token { id, account } = self.principal else {
            return reject(Rejection::OutOfScope { needed: None });
        };
        let account = find_account(view, *account)?;
        self.check_permissions(Action::Change(&account, &first.edits, PasswordAction::Set))?;
        let is_link = view
            .token(id)?
            .is_some_and(|token| token.purpose == TokenPurpose::PasswordLink);
        if !is_link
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
        check_binding(view, &account, None)?;
        let method = LoginMethod::Passkey;
        let mut added = self.new_token_events(&account, &first.session, method)?;
        let passkey = factor_token(&first.passkey, account.id, &self.stamp);
        let effect = TokenEffect::creation(&passkey);
        added.push(passkey.into_event());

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
            record.tokens.push(effect);
        }
        // The change and the new session both remove expired links.
        added.retain(|event| !executed.events.contains(event));
        executed.events.extend(added);
        Ok(executed)
    }
}
