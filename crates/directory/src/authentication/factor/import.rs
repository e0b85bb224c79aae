//! Second factors and links to identity providers that a user had at another identity server.
//! Only admins import them.
//!
//! A new user gets them in the command that creates the account, so the password never works
//! without them.
//!
//! Each factor is stored as a token of the user. Passkeys and authenticator apps are *reusable*
//! factors; recovery codes are not.

use super::{
    NewSecondFactor, SecondFactorKind,
    enrolment::{
        check_passkey_limit, factor_result, factor_token, reusable_kinds, set_factor_kinds,
    },
};
use crate::{
    authentication::{remedies::Remedy, token::AccountToken},
    engine::{
        command::ObjectSelector,
        event::StateChangeEvent,
        execute::{
            Execution, ExecutionError, OperationExecution, RuleResult, create, find, reject_kind,
            unique_value_events,
        },
        view::StateView,
    },
    groups::members::{DirectoryLimit, check_limit},
    model::{
        ChangeAuthor, StoredHash,
        edit::AttributeEdit,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::PROVIDER_LINK,
    },
    permissions::Action,
    providers::{Link, links},
};

/// An import of one user's credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Import {
    /// The user.
    pub account: ImportedAccount,
    /// The credentials.
    pub credentials: ImportedCredentials,
}

/// The account that gets imported credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ImportedAccount {
    /// A user whom the command creates.
    New {
        /// Random id of the account.
        id: ObjectId,
        /// Its attributes.
        edits: Vec<AttributeEdit>,
        /// Hash of its password.
        verifier: Option<StoredHash>,
    },
    /// A user who exists.
    Existing(ObjectSelector),
}

/// The ways to log in that an import brings, besides a password.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ImportedCredentials {
    /// Passkeys and an authenticator app. They replace those of earlier imports; the user's own
    /// ones stay.
    pub factors: Vec<NewSecondFactor>,
    /// Links that replace those to the same providers.
    pub links: Vec<Link>,
    /// Ids of the providers whose links are removed.
    pub unlinked: Vec<ObjectId>,
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Creates a user with imported credentials, or replaces those of an existing user.
    pub(crate) fn import(self, import: &Import) -> RuleResult<V> {
        let credentials = &import.credentials;
        self.check_permissions(Action::Operate)?;
        match &import.account {
            ImportedAccount::New {
                id,
                edits,
                verifier,
            } => {
                let mut user = self.new_object(*id, ObjectKind::User);
                user.password_version = verifier.as_ref().map(|_| self.revision);
                let added: Vec<_> = credentials
                    .factors
                    .iter()
                    .map(|factor| factor_token(factor, *id, &self.stamp))
                    .collect();
                set_credential_attributes(&mut user, &added, credentials);
                check_limits(&user, &added)?;
                let mut created = create(self.view, user, edits, verifier.clone(), &[])?;
                let stored = added.into_iter().map(AccountToken::into_event);
                created.events.extend(stored);
                Ok(created)
            }
            ImportedAccount::Existing(selector) => {
                let user = find(self.view, selector)?;
                self.replace_imported(user, credentials)
            }
        }
    }

    /// Replaces the factors and provider links that an existing user got from earlier imports.
    fn replace_imported(
        self,
        before: DirectoryObject,
        credentials: &ImportedCredentials,
    ) -> RuleResult<V> {
        let view = self.view;
        let id = before.id;
        if before.kind != ObjectKind::User {
            return reject_kind(&before, ObjectKind::User);
        }
        let mut tokens = view.tokens_of(&id)?;
        tokens.retain(|token| token.second_factor().is_some());
        // Keep the factors that the user has added here. Also keep the stored token of an unchanged
        // imported factor, so that used codes cannot be replayed.
        let is_kept = |token: &AccountToken| {
            let is_added_by_user = token.created.actor == ChangeAuthor::Account(id);
            let mut imported = credentials.factors.iter();
            is_added_by_user || imported.any(|factor| factor.digest == token.digest)
        };
        let (kept, mut removed): (Vec<_>, Vec<_>) = tokens.into_iter().partition(is_kept);
        // A user has at most one authenticator app, so one that is kept wins over an imported one.
        let has_totp = reusable_kinds(&kept).contains(&SecondFactorKind::Totp);
        let should_add = |new: &&NewSecondFactor| {
            let is_stored = kept.iter().any(|factor| factor.digest == new.digest);
            let is_second_totp = has_totp && new.kind == SecondFactorKind::Totp;
            !is_stored && !is_second_totp
        };
        let added: Vec<_> = credentials
            .factors
            .iter()
            .filter(should_add)
            .map(|factor| factor_token(factor, id, &self.stamp))
            .collect();
        let mut factors_after = kept;
        factors_after.extend(added.iter().cloned());
        // If no passkey or authenticator app is left, the recovery codes are removed too.
        if reusable_kinds(&factors_after).is_empty() {
            removed.append(&mut factors_after);
        }
        let mut after = before.clone();
        set_credential_attributes(&mut after, &factors_after, credentials);
        if after == before && added.is_empty() && removed.is_empty() {
            return Ok(Execution::unchanged(before));
        }
        check_limits(&after, &factors_after)?;
        let loses_link = links(&before).any(|old| links(&after).all(|new| new.key() != old.key()));
        // Every change revokes logins. The remedy names the event, and so selects what is revoked.
        // A new link alone counts as `MfaAdded` too.
        let remedy = if !removed.is_empty() {
            Remedy::MfaRemoved
        } else if loses_link {
            Remedy::ProviderUnlinked
        } else {
            Remedy::MfaAdded
        };
        let mut events = remedy.apply(view, self.stamp.time, &id, None)?;
        after.set_version(self.revision, self.stamp);
        events.push(StateChangeEvent::ObjectStored(after.clone()));
        events.extend(unique_value_events(view, Some(&before), &after)?);
        Ok(factor_result(&before, after, &removed, added, events))
    }
}

/// Sets the attributes `second_factors` and `provider_link` of a user who has these factors.
fn set_credential_attributes(
    user: &mut DirectoryObject,
    factors: &[AccountToken],
    imported: &ImportedCredentials,
) {
    // A link that the user already has stays as it is. An old link is dropped if its provider is in
    // `unlinked`, or if the import has a new link to that provider.
    let is_linked = |new: &Link| links(user).any(|link| link.key() == new.key());
    let is_replaced = |old: &Link| {
        imported.unlinked.contains(&old.provider)
            || imported
                .links
                .iter()
                .any(|link| link.provider == old.provider && !is_linked(link))
    };
    let kept = links(user).filter(|link| !is_replaced(link));
    let new = imported.links.iter().filter(|link| !is_linked(link));
    let all = kept.chain(new.cloned()).map(|link| link.value()).collect();
    user.set_values(PROVIDER_LINK, all);
    set_factor_kinds(user, factors);
}

fn check_limits<E>(
    user: &DirectoryObject,
    factors: &[AccountToken],
) -> Result<(), ExecutionError<E>> {
    check_passkey_limit(factors.iter())?;
    check_limit(DirectoryLimit::ObjectBytes, user.attribute_bytes())
}
