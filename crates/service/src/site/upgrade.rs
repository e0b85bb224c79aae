//! Lists who is affected when the feature level rises, so that an admin can prepare.
//!
//! The *feature level* of the directory decides which rules the servers apply. Each function below
//! returns the sentences for one rule that the highest level changes.

use std::collections::BTreeSet;

use quorid_directory::{
    AttributeValue, DirectoryObject, FeatureLevel, LoginRequirement, ObjectId, ObjectKind,
    ObjectView as _, ROLE, Role, SearchKey, StateView as _, Time, TokenPurpose,
    access::{self, Applicant, NameCheck, Target},
    client::{Flow, narrowings},
    has_second_factor, has_unconfirmed_name, roles_of,
};
use quorid_state::ReadView;
use quorid_storage::Fault;

use crate::{DirectoryService, ServiceError};

/// Number of tokens that are read at a time.
const PAGE_TOKENS: usize = 1024;
/// Number of objects that are read at a time.
const PAGE_OBJECTS: usize = 1024;

impl DirectoryService {
    /// Returns a sentence for each effect of the highest feature level on this directory, or `None`
    /// if the directory has that level. The caller must authorize.
    pub fn upgrade_effects(&self) -> Result<Option<Vec<String>>, ServiceError> {
        let view = self.node.read()?;
        if view.level()? >= FeatureLevel::SUPPORTED {
            return Ok(None);
        }
        let now = self.clock.now();
        let mut effects = Vec::new();
        if view.has_sso()? {
            effects.extend(mfa_for_roles(&view, now)?);
        }
        effects.extend(password_only_tokens(&view, now)?);
        effects.extend(narrowed_flows(&view)?);
        effects.extend(unconfirmed_names(&view, now)?);
        Ok(Some(effects))
    }
}

/// The users with a role who do not need MFA yet, but will after the upgrade.
fn mfa_for_roles(view: &ReadView, now: Time) -> Result<Vec<String>, Fault> {
    let mut effects = BTreeSet::new();
    for user in users_with_roles(view)? {
        if !user.may_log_in(now) || LoginRequirement::SecondFactor.applies_to(view, &user.id)? {
            continue;
        }
        let enrollment = if has_second_factor(&user) {
            ""
        } else {
            "must set up MFA at the next login, and "
        };
        effects.insert(format!(
            "{} has a role, so {enrollment}needs a token instead of the password for LDAP, SCIM and the API",
            user.name()
        ));
    }
    Ok(effects.into_iter().collect())
}

/// The members, at any depth, of the groups that grant a role. A user can appear several times.
fn users_with_roles(view: &ReadView) -> Result<Vec<DirectoryObject>, Fault> {
    let mut groups = Vec::new();
    for role in Role::ALL {
        let value = AttributeValue::Text(role.as_str().to_owned());
        groups.extend(view.indexed(&SearchKey::new(ROLE, &value))?);
    }
    let mut seen = BTreeSet::new();
    let mut users = Vec::new();
    while let Some(group) = groups.pop() {
        if !seen.insert(group) {
            continue;
        }
        groups.extend(view.nested_groups(&group)?);
        for id in view.members(&group, ObjectKind::User, usize::MAX)? {
            users.extend(view.object(&id)?);
        }
    }
    Ok(users)
}

/// The API tokens that will be denied, or will lose a role.
fn password_only_tokens(view: &ReadView, now: Time) -> Result<Vec<String>, Fault> {
    let mut effects = Vec::new();
    let mut cursor = None;
    loop {
        // The same limit applies to the tokens that are returned and to those that are scanned.
        let (tokens, next) = view.tokens(cursor, PAGE_TOKENS, PAGE_TOKENS, |token| {
            token.purpose == TokenPurpose::Program && !token.is_expired(now)
        })?;
        for token in tokens {
            // `upgraded` is the token as the upgrade would store it; `None` if it stays as it is.
            // Only those that were created with a password alone are affected.
            let upgraded = token.upgraded(view, now)?;
            if !upgraded.is_some_and(|token| token.is_password_only()) {
                continue;
            }
            let has_role = !roles_of(view, &token.account)?.is_empty();
            // With single sign-on, the upgrade makes MFA a requirement for every user with a role.
            let needs_mfa = (has_role && view.has_sso()?)
                || LoginRequirement::SecondFactor.applies_to(view, &token.account)?;
            let effect = if needs_mfa {
                "stops working"
            } else if has_role {
                "loses the user's role"
            } else {
                continue;
            };
            if let Some(user) = view.object(&token.account)? {
                effects.push(format!(
                    "token {} of {} was created with a password alone, and {effect}; replace it",
                    token.id,
                    user.name()
                ));
            }
        }
        if next.is_none() {
            return Ok(effects);
        }
        cursor = next;
    }
}

/// The apps whose default flows shrink. Nearly all lose the device flow, so they share a sentence.
fn narrowed_flows(view: &ReadView) -> Result<Vec<String>, Fault> {
    let narrowings = narrowings(view)?;
    let mut effects = Vec::new();
    for flow in Flow::ALL {
        let mut losing = Vec::new();
        for narrowing in &narrowings {
            let name = narrowing.app.name();
            if narrowing.lost_flows.contains(&flow) {
                losing.push(name);
            } else if narrowing.kept_flows.contains(&flow) {
                effects.push(format!(
                    "{name} keeps the {flow} flow; list it in `flows` if a file defines the app"
                ));
            }
        }
        if !losing.is_empty() {
            losing.sort_unstable();
            effects.push(format!(
                "these apps lose the {flow} flow unless you allow it with --flow: {}",
                losing.join(", ")
            ));
        }
    }
    Ok(effects)
}

/// The users with an unconfirmed username who have access to an app that identifies them by it. A
/// username is unconfirmed if a stranger may have chosen it, and no manager has confirmed it.
fn unconfirmed_names(view: &ReadView, now: Time) -> Result<Vec<String>, Fault> {
    let mut apps = Vec::new();
    let mut users = Vec::new();
    let mut after = ObjectId::from_bytes([0; 16]);
    loop {
        let objects = view.objects_after(&after, PAGE_OBJECTS)?;
        let Some(last) = objects.last() else { break };
        after = last.id;
        for object in objects {
            if access::identifies_by_name(&object) {
                apps.push(object);
            } else if has_unconfirmed_name(view, &object)? {
                users.push(object);
            }
        }
    }
    let mut effects = BTreeSet::new();
    for user in users {
        let applicant = Applicant::read(view, user, now)?;
        for app in &apps {
            let effect = match access::check_name(view, app, &applicant.account)? {
                NameCheck::Passed => continue,
                NameCheck::Kept => "keeps",
                NameCheck::Denied => "loses",
            };
            // Report only users who have access to the app before the upgrade.
            if access::decide(view, &applicant, Target::Provisioning(app), now)?.is_ok() {
                effects.insert(format!(
                    "{} has an unconfirmed username, and {effect} access to {}",
                    applicant.account.name(),
                    app.name()
                ));
            }
        }
    }
    Ok(effects.into_iter().collect())
}
