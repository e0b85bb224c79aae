//! Rules for making, using and removing links.
//!
//! A *link* connects a user to their account at an upstream identity provider. It is unrelated to a
//! password reset link, which is a token.
//!
//! A user who is *bound* to a provider has to log in through it.
//!
//! A provider is stored as a service account, and the directory's client secret at the provider as
//! a token of that account. When a server acts on the provider's answer, this token is the
//! command's principal. [`check_provider`] verifies that, in place of a check of roles.

use super::{
    Link, Permission, Refusal, Step, bound_to, check_binding, followed_claims, has_usable_link,
    is_provider, links,
};
use crate::{
    accounts::name_confirmation::confirmation,
    authentication::{
        factor::{
            FactorCredential, LoginMethod, ProviderLogin, check_own_change, has_credential,
            has_passkey, has_second_factor,
        },
        remedies::Remedy,
        token::{
            AccountToken, NewTokenSpec, TokenEffect, TokenId, TokenPurpose, TokenSecretDigest,
            end_tokens,
        },
    },
    engine::{
        command::{GroupMemberEdits, ObjectSelector, Principal},
        event::StateChangeEvent,
        execute::{
            Execution, ExecutionError, ObjectEdits, OperationExecution, RuleResult, create, find,
            find_account, reject, reject_violation,
        },
        level::FeatureLevel,
        rejection::Rejection,
        view::{ObjectView, StateView},
    },
    history::change_record::ChangeRecord,
    model::{
        Time,
        edit::{AttributeEdit, EditAction},
        id::ObjectId,
        object::{DirectoryObject, ObjectKind, SchemaViolation, UniqueValueKey},
        schema::{
            EXTERNAL_ID, FAMILY_NAME, FOLLOWS_CLAIM, GIVEN_NAME, LOGIN_NAME, MAIL, PROVIDER_ADMITS,
            PROVIDER_CREATES, PROVIDER_ISSUER, PROVIDER_LINK, PROVIDER_LINKS_BY,
            PROVIDER_TRUSTED_AMR, REAL_NAME, ROLE, SSH_PUBLIC_KEY,
        },
        value::AttributeValue,
    },
    permissions::{Action, PasswordAction, is_privileged},
};

impl<V: StateView> OperationExecution<'_, V> {
    pub(crate) fn provider_step(self, step: &Step) -> RuleResult<V> {
        match step {
            Step::SetSecret {
                provider,
                token,
                secret,
                issuer,
            } => self.set_provider_secret(*provider, *token, secret, issuer.as_deref()),
            Step::Link(link) => self.link_own(link),
            Step::Adopt { link, external_id } => self.adopt(link, external_id),
            Step::Create { link, id, edits } => self.create_linked(link, *id, edits),
            Step::Follow {
                link,
                group,
                is_member,
            } => self.follow_claim(link, *group, *is_member),
            Step::LogIn {
                link,
                account,
                session,
                login,
            } => self.log_in_by_link(link, *account, session, *login),
            Step::Unlink { account, provider } => self.unlink(account, *provider),
            Step::Revoke(link) => self.revoke_access(link),
        }
    }

    /// Stores the client secret as a token of the provider's account, in place of the previous one.
    fn set_provider_secret(
        self,
        provider: ObjectId,
        id: TokenId,
        secret: &[u8],
        issuer: Option<&str>,
    ) -> RuleResult<V> {
        self.check_permissions(Action::Operate)?;
        let provider = find_account(self.view, provider)?;
        require(is_provider(&provider), Refusal::NotAllowed)?;
        if issuer.is_some_and(|issuer| issuer != provider.text(PROVIDER_ISSUER)) {
            return reject(Rejection::DestinationChanged {
                account: provider.id,
            });
        }
        let is_secret = |token: &AccountToken| token.purpose == TokenPurpose::ProviderSecret;
        let mut events = end_tokens(self.view, self.stamp.time, &provider.id, is_secret)?;
        // No text has this digest, so nobody can present the token.
        let digest = TokenSecretDigest::from_bytes([0; 32]);
        let purpose = TokenPurpose::ProviderSecret;
        let mut token = AccountToken::new(id, digest, purpose, provider.id, self.stamp.clone());
        token.credential = Some(FactorCredential {
            verifier: secret.to_vec(),
            ..FactorCredential::default()
        });
        let effects = vec![TokenEffect::creation(&token)];
        events.push(token.into_event());
        Ok(self.token_result(provider, effects, events))
    }

    /// Links the caller's own account. A password reset link can add only the account's first
    /// credential, so that it cannot bypass MFA. The change consumes the reset link.
    fn link_own(self, link: &Link) -> RuleResult<V> {
        let view = self.view;
        let now = self.stamp.time;
        let Principal::Token { id, account } = self.principal else {
            return reject(Rejection::OutOfScope { needed: None });
        };
        let account = find_account(view, *account)?;
        let uses_reset_link = view
            .token(id)?
            .is_some_and(|token| token.purpose == TokenPurpose::PasswordLink);
        if uses_reset_link {
            self.check_permissions(Action::Change(&account, &[], PasswordAction::Set))?;
            require(!has_credential(&account), Refusal::NotAllowed)?;
        } else {
            check_own_change(view, now, self.principal, &account)?;
            // `check_own_change` accepts a session without the required MFA. Asking for permission
            // to make an empty change rejects such a session.
            self.check_permissions(Action::Change(&account, &[], PasswordAction::Keep))?;
        }
        let provider = link
            .active_provider(view, now)?
            .ok_or(refused(Refusal::ProviderInactive))?;
        self.add_link(account, link, &provider)
    }

    /// Links the user that a SCIM client has created with this external id. The provider's
    /// `provider_links_by` names that client, as `claim=client`.
    fn adopt(self, link: &Link, external_id: &str) -> RuleResult<V> {
        let view = self.view;
        let provider = check_provider(view, self.stamp.time, self.principal, link)?;
        let links_by = provider.text(PROVIDER_LINKS_BY).split_once('=');
        let (_claim, client) = links_by.ok_or(refused(Refusal::NotAllowed))?;
        // A stored external id begins with the name of the SCIM client that set it.
        let external_id = format!("{client}:{external_id}");
        let key = UniqueValueKey {
            attribute: EXTERNAL_ID,
            key: external_id.to_ascii_lowercase().into_bytes(),
        };
        let owner = view
            .unique_value_owner(&key)?
            .ok_or(refused(Refusal::NotLinked))?;
        let account = view
            .object(&owner)?
            .ok_or(refused(Refusal::AccountInactive))?;
        // The index ignores case, but the value from the provider must match exactly.
        let is_exact = account.texts(EXTERNAL_ID).any(|id| id == external_id);
        require(is_exact, Refusal::NotLinked)?;
        require(account.kind == ObjectKind::User, Refusal::NotLinked)?;
        require(
            account.may_log_in(self.stamp.time),
            Refusal::AccountInactive,
        )?;
        require(!is_privileged(view, &account.id)?, Refusal::Privileged)?;
        self.add_link(account, link, &provider)
    }

    /// Adds a link, replacing any to a former issuer of its provider. Revokes password reset links,
    /// which were created for an account without this sign-in method.
    fn add_link(
        self,
        account: DirectoryObject,
        link: &Link,
        provider: &DirectoryObject,
    ) -> RuleResult<V> {
        check_binding(self.view, &account, Some(provider.id))?;
        let existing = links(&account).find(|link| link.is_to(provider));
        if let Some(existing) = existing {
            require(existing.key() == link.key(), Refusal::AlreadyLinked)?;
            return Ok(Execution::unchanged(account));
        }
        let kept = links(&account).filter(|link| link.provider != provider.id);
        let edits = [replace_links(kept.chain([link.clone()]))];
        let is_reset_link = |token: &AccountToken| token.purpose == TokenPurpose::PasswordLink;
        let revocations = end_tokens(self.view, self.stamp.time, &account.id, is_reset_link)?;
        self.change_links(account, &edits, revocations)
    }

    /// Creates a user at their first login. The provider must be allowed to create users, and must
    /// limit who can log in (`provider_admits`). It can set only names and email addresses.
    fn create_linked(self, link: &Link, id: ObjectId, edits: &[AttributeEdit]) -> RuleResult<V> {
        let provider = check_provider(self.view, self.stamp.time, self.principal, link)?;
        let is_name_or_email = |edit: &AttributeEdit| {
            [LOGIN_NAME, REAL_NAME, GIVEN_NAME, FAMILY_NAME, MAIL].contains(&edit.attribute)
        };
        let may_create = provider.is_set(PROVIDER_CREATES) && provider.has(PROVIDER_ADMITS);
        require(
            may_create && edits.iter().all(is_name_or_email),
            Refusal::NotAllowed,
        )?;
        let mut edits = [edits, &[replace_links([link.clone()])]].concat();
        if Permission::Names.is_set_on(&provider) {
            // This provider is trusted to choose usernames, so the new one counts as confirmed.
            edits.extend(confirmation(&edits));
        }
        let user = self.new_object(id, ObjectKind::User);
        create(self.view, user, &edits, None, &[])
    }

    /// Adds the linked user to a group whose members follow the provider's claims, or removes them.
    fn follow_claim(self, link: &Link, group: ObjectId, is_member: bool) -> RuleResult<V> {
        let view = self.view;
        // From `BOUND_ACCOUNTS` on, a removal also applies to a user who may not log in. Otherwise,
        // enabling the account would bring the membership back.
        let must_be_active = is_member || view.level()? < FeatureLevel::BOUND_ACCOUNTS;
        let (provider, account) = if must_be_active {
            check_linked(view, self.stamp.time, self.principal, link)?
        } else {
            find_linked(view, self.stamp.time, self.principal, link)?
        };
        let group = find(view, &ObjectSelector::GroupId(group))?;
        let follows_provider = followed_claims(&group, &provider).next().is_some();
        require(follows_provider, Refusal::NotAllowed)?;
        let mut members = GroupMemberEdits::default();
        let member = ObjectSelector::AccountId(account.id);
        if is_member {
            require(!is_privileged(view, &group.id)?, Refusal::Privileged)?;
            members.add.push(member);
        } else {
            members.remove.push(member);
        }
        let changes = ObjectEdits {
            members: Some(&members),
            origin: &crate::Origin::Provider(provider.username().to_owned()),
            ..ObjectEdits::attributes(&[])
        };
        self.change(group, &changes)
    }

    /// Begins a session for the linked user, whose account must be `id`.
    fn log_in_by_link(
        self,
        link: &Link,
        id: ObjectId,
        session: &NewTokenSpec,
        mut login: ProviderLogin,
    ) -> RuleResult<V> {
        let (provider, account) = check_linked(self.view, self.stamp.time, self.principal, link)?;
        require(account.id == id, Refusal::NotLinked)?;
        let is_session = session.purpose == TokenPurpose::Session;
        require(is_session, Refusal::NotAllowed)?;
        // `is_trusted` says that the MFA at the provider replaces the user's own second factor.
        // That holds only while the provider has the attribute `provider_trusted_amr`.
        login.is_trusted &= provider.has(PROVIDER_TRUSTED_AMR);
        if has_second_factor(&account) && !login.is_trusted {
            return reject(Rejection::SecondFactorNeeded { account: id });
        }
        let method = LoginMethod::Provider(login);
        let events = self.new_token_events(&account, session, method)?;
        Ok(self.without_record(events))
    }

    /// Removes an account's links to a provider, and revokes its logins.
    fn unlink(self, account: &ObjectSelector, provider: ObjectId) -> RuleResult<V> {
        let view = self.view;
        let now = self.stamp.time;
        let account = find(view, account)?;
        let (removed, kept): (Vec<_>, Vec<_>) =
            links(&account).partition(|link| link.provider == provider);
        // Users who unlink themselves keep their current session. They can remove neither the
        // provider to which they are bound nor their last way to log in.
        let mut own_session = None;
        if self.principal.account() == Some(account.id) {
            own_session = Some(check_own_change(view, now, self.principal, &account)?);
            require(bound_to(view, &account)? != Some(provider), Refusal::Bound)?;
            let has_other_method = account.password_version.is_some()
                || has_passkey(&account)
                || has_usable_link(view, now, kept.clone())?;
            let removes_last_method =
                !has_other_method && has_usable_link(view, now, removed.clone())?;
            require(!removes_last_method, Refusal::LastLoginMethod)?;
        } else {
            self.check_permissions(Action::ChangeFactors(&account))?;
        }
        if removed.is_empty() {
            return Ok(Execution::unchanged(account));
        }
        let revocations = Remedy::ProviderUnlinked.apply(view, now, &account.id, own_session)?;
        self.change_links(account, &[replace_links(kept)], revocations)
    }

    /// Revokes the logins and tokens of a user whom the provider no longer admits, and the SSH keys
    /// of one who is bound to it. The account always gets a new version, which invalidates the
    /// logins that wait for a second factor.
    fn revoke_access(self, link: &Link) -> RuleResult<V> {
        let view = self.view;
        let (provider, before) = find_linked(view, self.stamp.time, self.principal, link)?;
        let mut events = Remedy::ProviderDenied.apply(view, self.stamp.time, &before.id, None)?;
        let tokens = view.tokens_of(&before.id)?;
        let is_bound = bound_to(view, &before)? == Some(provider.id);
        let mut after = before.clone();
        let mut api_tokens = Vec::new();
        if is_bound {
            after.attributes.remove(&SSH_PUBLIC_KEY);
            api_tokens = tokens;
            api_tokens.retain(|token| token.purpose == TokenPurpose::Program);
        }
        after.set_version(self.revision, self.stamp);
        events.push(StateChangeEvent::ObjectStored(after.clone()));
        let mut record = ChangeRecord::between(Some(&before), &after);
        // Without a changed attribute, only the reason tells the history what has happened.
        if record.attributes.is_empty() {
            "the provider has refused the person".clone_into(&mut record.reason);
        }
        // The record lists the revoked API tokens of a bound user at every feature level. From
        // `SAFE_DEFAULTS` on, `Remedy::ProviderDenied` removes them; below it, this loop does.
        for token in &api_tokens {
            if view.level()? < FeatureLevel::SAFE_DEFAULTS {
                events.push(token.removal());
            }
            record.tokens.push(TokenEffect::revocation(token));
        }
        Ok(Execution::object(after, record, events))
    }

    /// Applies `edits` to the account's links, and adds the events that revoke its tokens.
    fn change_links(
        self,
        account: DirectoryObject,
        edits: &[AttributeEdit],
        revocations: Vec<StateChangeEvent>,
    ) -> RuleResult<V> {
        // For an account that may not log in, `change` itself revokes all logins, so `revocations`
        // are not needed.
        let is_active = account.may_log_in(self.stamp.time);
        let mut executed = self.change(account, &ObjectEdits::attributes(edits))?;
        if is_active {
            executed.events.extend(revocations);
        }
        Ok(executed)
    }
}

/// Returns the link's provider, if it is active and `principal` is the token that stores its
/// current client secret.
fn check_provider<V: ObjectView>(
    view: &V,
    now: Time,
    principal: &Principal,
    link: &Link,
) -> RuleResult<V, DirectoryObject> {
    let Principal::Token { id, .. } = principal else {
        return reject(Rejection::OutOfScope { needed: None });
    };
    let is_secret = view.token(id)?.is_some_and(|token| {
        token.purpose == TokenPurpose::ProviderSecret && token.account == link.provider
    });
    match link.active_provider(view, now)? {
        Some(provider) if is_secret => Ok(provider),
        _ => Err(refused(Refusal::ProviderInactive)),
    }
}

/// Returns the link's provider, as [`check_provider`] does, and the user who has the link. Rejects
/// a user who may not log in, or whose binding to another provider forbids this one.
pub(crate) fn check_linked<V: ObjectView>(
    view: &V,
    now: Time,
    principal: &Principal,
    link: &Link,
) -> RuleResult<V, (DirectoryObject, DirectoryObject)> {
    let (provider, account) = find_linked(view, now, principal, link)?;
    require(account.may_log_in(now), Refusal::AccountInactive)?;
    check_binding(view, &account, Some(provider.id))?;
    Ok((provider, account))
}

/// Like [`check_linked`], but without the checks of the user.
fn find_linked<V: ObjectView>(
    view: &V,
    now: Time,
    principal: &Principal,
    link: &Link,
) -> RuleResult<V, (DirectoryObject, DirectoryObject)> {
    let provider = check_provider(view, now, principal, link)?;
    let owner = link.owner(view)?.ok_or(refused(Refusal::NotLinked))?;
    let account = view.object(&owner)?;
    Ok((provider, account.ok_or(refused(Refusal::AccountInactive))?))
}

/// Rejects edits that let a privileged group follow a claim, or that rename a provider.
/// `former_name` is empty for a new object.
pub(crate) fn check_edits<V: ObjectView>(
    view: &V,
    former_name: &str,
    object: &DirectoryObject,
    edits: &[AttributeEdit],
) -> RuleResult<V, ()> {
    let sets_followed_claim =
        edits.iter().any(|edit| edit.attribute == FOLLOWS_CLAIM) && object.has(FOLLOWS_CLAIM);
    if sets_followed_claim && (object.has(ROLE) || is_privileged(view, &object.id)?) {
        return reject_violation(
            view.schema(),
            FOLLOWS_CLAIM,
            SchemaViolation::PrivilegedGroup,
        );
    }
    let is_renamed = !former_name.is_empty() && former_name != object.username();
    if is_provider(object) && is_renamed {
        return reject_violation(view.schema(), LOGIN_NAME, SchemaViolation::ProviderRenamed);
    }
    Ok(())
}

fn replace_links(links: impl IntoIterator<Item = Link>) -> AttributeEdit {
    let values: Vec<AttributeValue> = links.into_iter().map(|link| link.value()).collect();
    AttributeEdit {
        attribute: PROVIDER_LINK,
        action: if values.is_empty() {
            EditAction::Clear
        } else {
            EditAction::Replace(values)
        },
    }
}

fn require<E>(condition: bool, otherwise: Refusal) -> Result<(), ExecutionError<E>> {
    if condition {
        Ok(())
    } else {
        Err(refused(otherwise))
    }
}

fn refused<E>(why: Refusal) -> ExecutionError<E> {
    ExecutionError::Rejected(Rejection::Provider(why))
}
