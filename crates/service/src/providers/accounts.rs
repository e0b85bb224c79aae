//! Finds or creates the account of a user whom a provider has verified, and lets its groups follow
//! the claims.
//!
//! A *link* connects a user to their account at the provider. A group *follows* a claim if its
//! attribute `follows_claim` names it: users then join and leave the group at each login, depending
//! on whether they have the claim.

use std::collections::{BTreeMap, BTreeSet};

use quorid_directory::{
    AttributeEdit, AttributeNumber, AttributeSyntax, AttributeValue, DirectoryObject, FAMILY_NAME,
    FOLLOWS_CLAIM, GIVEN_NAME, LOGIN_NAME, MAIL, OauthSyntax, ObjectId, ObjectView as _,
    PROVIDER_LINK, Principal, REAL_NAME, Rejection, Schema, SearchKey, Username, is_privileged,
    providers::{Link, Permission, Refusal, Step, followed_claims},
};
use quorid_oidc::provider::Identity;
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::{Error, ProtocolError, Provider, Providers, Settings, invalid};
use crate::{Caller, LoginFailure, LoginWay, ServiceError};

/// Names that hosts and apps take for their own privileged accounts.
const SYSTEM_NAMES: [&str; 8] = [
    "admin",
    "administrator",
    "daemon",
    "git",
    "nobody",
    "postgres",
    "root",
    "system",
];

impl Providers<'_> {
    /// Denies guests of the provider's tenant, unless they are allowed, and users whose claims do
    /// not satisfy the provider's attribute `provider_admits`. A linked user who is excluded also
    /// loses their existing access.
    pub(super) async fn admit(
        self,
        caller: &Caller,
        provider: &Provider,
        identity: &Identity,
        link: &Link,
    ) -> Result<(), Error> {
        let is_refused_guest = identity.is_guest(&provider.settings)
            && !Permission::Guests.is_set_on(&provider.account);
        let refusal = match identity.check_admitted(&provider.settings) {
            Err(refusal) => refusal,
            Ok(()) if is_refused_guest => ProtocolError::NotAdmitted(
                "the user is a guest of the tenant, and provider_allows_guests is not set"
                    .to_owned(),
            ),
            Ok(()) => return Ok(()),
        };
        let owner = link.owner(&self.service.node.read()?)?;
        self.service.logins().record_failure(
            caller,
            owner,
            LoginWay::Provider,
            LoginFailure::NotAdmitted,
        );
        // Revoke only if the claims prove that the user is not admitted. A claim that the provider
        // has withheld denies this login, but proves nothing.
        if let Some(owner) = owner
            && (is_refused_guest || identity.is_excluded(&provider.settings))
        {
            let steps =
                revocation_steps(&self.service.node.read()?, &provider.account, link, &owner)?;
            for step in steps {
                self.propose(caller, provider.principal()?, step).await?;
            }
        }
        Err(refusal.into())
    }

    /// Returns the active account with this link. Links or creates one if there is none, and the
    /// provider is allowed to.
    pub(super) async fn account(
        self,
        caller: &Caller,
        provider: &Provider,
        identity: &Identity,
        link: &Link,
    ) -> Result<DirectoryObject, Error> {
        if link.owner(&self.service.node.read()?)?.is_none() {
            let linked = self.link_existing_account(caller, provider, identity, link);
            match linked.await {
                // No existing account matches, so create one.
                Err(Error::Refused(Refusal::NotLinked)) if provider.settings.creates => {
                    let step = Step::Create {
                        link: link.clone(),
                        id: self.service.objects().new_object_id(),
                        edits: new_user(&provider.settings, identity)?,
                    };
                    self.propose_link(caller, provider.principal()?, step)
                        .await?;
                }
                result => result?,
            }
        }
        let view = self.service.node.read()?;
        let owner = link
            .owner(&view)?
            .ok_or(Error::Refused(Refusal::NotLinked))?;
        let account = view
            .object(&owner)?
            .ok_or(Error::Refused(Refusal::AccountInactive))?;
        if let Some(block) = account.login_block(self.service.clock.now()) {
            self.service.logins().record_failure(
                caller,
                Some(owner),
                LoginWay::Provider,
                block.into(),
            );
            return Err(Error::Refused(Refusal::AccountInactive));
        }
        Ok(account)
    }

    /// Links the existing account that `provider_links_by` matches. Fails with
    /// [`Refusal::NotLinked`] if that setting is empty, or no account matches.
    ///
    /// The setting has the form `CLAIM=CLIENT`. It matches the user whose external id, as set by
    /// that SCIM client, equals the claim.
    async fn link_existing_account(
        self,
        caller: &Caller,
        provider: &Provider,
        identity: &Identity,
        link: &Link,
    ) -> Result<(), Error> {
        let Some((claim, _)) = provider.settings.links_by.split_once('=') else {
            return Err(Error::Refused(Refusal::NotLinked));
        };
        let external_id = identity.text(claim);
        if external_id.is_empty() {
            return invalid(format!(
                "the identity provider did not send the claim `{claim}`, which provider_links_by \
                 requires"
            ));
        }
        let step = Step::Adopt {
            link: link.clone(),
            external_id: external_id.to_owned(),
        };
        self.propose_link(caller, provider.principal()?, step).await
    }

    /// Proposes a step that makes a link. The error does not say which account already has a
    /// conflicting value.
    pub(super) async fn propose_link(
        self,
        caller: &Caller,
        principal: Principal,
        step: Step,
    ) -> Result<(), Error> {
        match self.propose(caller, principal, step).await {
            Err(ServiceError::Rejected {
                rejection:
                    Rejection::ValueTaken {
                        attribute, value, ..
                    },
                ..
            }) => Err(if attribute.number == PROVIDER_LINK {
                Error::LinkTaken
            } else {
                Error::NameTaken(format!("{attribute} `{value}`"))
            }),
            other => Ok(other?),
        }
    }

    /// Updates the user's groups from the claims before the session begins. The history records the
    /// provider as the author of each change.
    pub(super) async fn follow_claims(
        self,
        caller: &Caller,
        provider: &Provider,
        identity: &Identity,
        link: &Link,
        account: &DirectoryObject,
    ) -> Result<(), Error> {
        let view = self.service.node.read()?;
        let changes = membership_changes(&view, &provider.account, identity, &account.id)?;
        drop(view);
        for (group, is_member) in changes {
            let step = Step::Follow {
                link: link.clone(),
                group,
                is_member,
            };
            self.propose(caller, provider.principal()?, step).await?;
        }
        Ok(())
    }
}

/// The steps that end a user's logins, and their memberships in the groups that follow the
/// provider.
fn revocation_steps(
    view: &ReadView,
    provider: &DirectoryObject,
    link: &Link,
    user: &ObjectId,
) -> Result<Vec<Step>, Fault> {
    if view.object(user)?.is_none() {
        return Ok(Vec::new());
    }
    let mut steps = vec![Step::Revoke(link.clone())];
    for id in view.groups_of(user)? {
        if let Some(group) = view.object(&id)?
            && followed_claims(&group, provider).next().is_some()
        {
            steps.push(Step::Follow {
                link: link.clone(),
                group: id,
                is_member: false,
            });
        }
    }
    Ok(steps)
}

/// The groups that a user must join (`true`) or leave (`false`). A missing claim counts as empty,
/// because Keycloak omits empty claims.
fn membership_changes(
    view: &ReadView,
    provider: &DirectoryObject,
    identity: &Identity,
    user: &ObjectId,
) -> Result<BTreeMap<ObjectId, bool>, Fault> {
    let current_groups: BTreeSet<_> = view.groups_of(user)?.into_iter().collect();
    // Only the groups that the user is in, and those that follow one of their claims, can change.
    let mut candidates = current_groups.clone();
    for (claim, value) in identity.pairs() {
        let followed = AttributeValue::Text(format!("{}:{claim}={value}", provider.username()));
        // `followed` is the value of `follows_claim` that names this claim. No group can have an
        // invalid one.
        if AttributeSyntax::Oauth(OauthSyntax::ProviderClaim).accepts(&followed) {
            candidates.extend(view.indexed(&SearchKey::new(FOLLOWS_CLAIM, &followed))?);
        }
    }
    let mut changes = BTreeMap::new();
    for id in candidates {
        let Some(group) = view.object(&id)? else {
            continue;
        };
        // Empty if the group does not follow this provider.
        let followed: Vec<_> = followed_claims(&group, provider).collect();
        let should_be_member = followed
            .iter()
            .any(|(claim, value)| identity.has(claim, value));
        let is_member = current_groups.contains(&id);
        if should_be_member {
            // A provider can remove users from a privileged group, but never add them.
            if !is_member && !is_privileged(view, &id)? {
                changes.insert(id, true);
            }
        } else if is_member && !followed.is_empty() {
            // A claim that was withheld for being too long, as Entra ID does with many groups, does
            // not prove that the user must leave.
            let is_withheld = followed.iter().any(|(claim, _)| identity.withholds(claim));
            if !is_withheld {
                changes.insert(id, false);
            }
        }
    }
    Ok(changes)
}

/// The attributes of a new account. Invalid values are left out, so that they do not block the
/// login.
fn new_user(settings: &Settings, identity: &Identity) -> Result<Vec<AttributeEdit>, Error> {
    if identity.has_unverified_email {
        return Err(Error::Unverified);
    }
    let email = identity.mail.as_deref().unwrap_or_default();
    let names = name_candidates(settings, identity, email);
    let is_reserved =
        |name: &str| Username::parse(name).is_ok_and(|name| SYSTEM_NAMES.contains(&name.as_str()));
    let mut usernames = names.to_vec();
    usernames.retain(|name| !is_reserved(name));
    let Some(username) = set_first_valid(LOGIN_NAME, &usernames) else {
        return invalid(
            "the identity provider sent neither a preferred_username nor a verified email address \
             from which a valid username can be derived",
        );
    };
    let given = identity.text("given_name");
    let family = identity.text("family_name");
    let full_name = format!("{given} {family}");
    let mut full_names = vec![identity.text("name"), &full_name];
    full_names.extend(names);
    let mut edits = vec![username];
    edits.extend(set_first_valid(REAL_NAME, &full_names));
    edits.extend(set_first_valid(GIVEN_NAME, &[given]));
    edits.extend(set_first_valid(FAMILY_NAME, &[family]));
    edits.extend(set_first_valid(MAIL, &[email]));
    Ok(edits)
}

/// The names that a new user could get, the best first. Those that are missing are empty. Of an
/// email address, only the part before the `@` is used.
fn name_candidates<'a>(
    settings: &Settings,
    identity: &'a Identity,
    email: &'a str,
) -> [&'a str; 4] {
    // Prefer the email address if the provider is restricted to a domain: the organization assigns
    // those addresses, while users often choose their own usernames. `hd` is Google's claim for the
    // domain.
    let has_domain = settings
        .admits
        .iter()
        .any(|rule| rule.starts_with("hd=") || rule.starts_with("email_domain="));
    let names = [
        if has_domain { email } else { "" },
        identity.text("preferred_username"),
        identity.text("nickname"),
        email,
    ];
    names.map(|name| name.split('@').next().unwrap_or_default())
}

/// The edit that sets an attribute to the first of `texts` that is valid for it.
fn set_first_valid(attribute: AttributeNumber, texts: &[&str]) -> Option<AttributeEdit> {
    let syntax = Schema::builtin().by_number(attribute)?.syntax;
    let value = texts.iter().find_map(|text| syntax.parse(text).ok())?;
    Some(AttributeEdit::set(attribute, value))
}
