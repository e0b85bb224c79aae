//! Finds the users whom a login requirement affects, and builds the warnings about them.
//!
//! A *login requirement* demands MFA or re-authentication. It is set for a group, for an app, for
//! the users with a role, or for everyone.

use std::collections::BTreeSet;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{
    Account, AccountKinds, AccountName, AttributeEdit, Client, Error as ApiError, Group, GroupName,
    MemberChanges, MemberName, Read, Reason, SettingChange, proto::attribute_edit::Action,
};
use quorid_directory::{
    AttributeSyntax, DirectorySetting, LoginRequirement, OPEN_TO, OPENS_APP, ROLE, SECOND_FACTORS,
    access::OpenTo, is_true,
};
use quorid_formats::SERVICE;

use crate::{
    Result,
    model::names::{Names, default_name},
};

/// Maximum number of usernames in one warning.
const NAMES_IN_WARNING_MAX: usize = 20;
/// Number of accounts that are requested at the same time.
const CONCURRENT_READS: usize = 16;

/// Users for whom a login requirement is set.
#[derive(Clone, Debug)]
pub enum Scope {
    /// The members of a group, after the changes of members that the same command makes. The name
    /// is `None` for a group that the command creates.
    Group(Option<GroupName>, MemberChanges),
    /// The users who have access to an app.
    App(AccountName),
    /// The users who have a role.
    Roles,
    /// All users.
    Everybody,
}

/// User whose logins a requirement changes.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AffectedUser {
    /// Name of the account.
    pub login_name: String,
    /// Whether the user has an MFA method.
    pub has_second_factor: bool,
}

/// All users whose logins one requirement changes.
pub struct Impact {
    requirement: LoginRequirement,
    /// Whether the requirement is set for one app, and so applies only to opening that app.
    is_for_app: bool,
    /// The affected users, in the order of their usernames.
    pub users: Vec<AffectedUser>,
}

impl Impact {
    /// Reads from the directory whom a requirement affects.
    pub(super) async fn read(
        client: &Client,
        requirement: LoginRequirement,
        scope: &Scope,
    ) -> Result<Self, ApiError> {
        let names = &Names::read(client, Read::Linearizable).await?;
        let users = match scope {
            Scope::Group(group, changes) => {
                let members = members_after(client, group.as_ref(), changes).await?;
                users_among(client, names, members).await?
            }
            Scope::App(app) => users_of_app(client, names, app).await?,
            Scope::Everybody => all_users(client, names).await?,
            Scope::Roles => {
                let has_role = |group: &Group| !names.values(&group.attributes, ROLE).is_empty();
                users_among(client, names, groups_where(client, has_role).await?).await?
            }
        };
        let is_for_app = matches!(scope, Scope::App(_));
        Ok(Self::among(users, requirement, is_for_app))
    }

    /// The impact of a requirement on the users for whom it is set.
    #[must_use]
    pub fn among(
        mut users: Vec<AffectedUser>,
        requirement: LoginRequirement,
        is_for_app: bool,
    ) -> Self {
        // An app's requirement affects only browser logins, which already ask for MFA if the user
        // has set it up.
        if is_for_app && requirement == LoginRequirement::SecondFactor {
            users.retain(|user| !user.has_second_factor);
        }
        users.sort();
        users.dedup();
        Self {
            requirement,
            is_for_app,
            users,
        }
    }

    /// Whether LDAP, SCIM and the API reject the passwords of the affected users.
    pub fn need_tokens(&self) -> bool {
        self.requirement == LoginRequirement::SecondFactor && !self.is_for_app
    }

    /// One warning for each consequence of the requirement that concerns somebody.
    pub fn warnings(&self) -> Vec<String> {
        let all: Vec<_> = self.users.iter().collect();
        let mut users = all.clone();
        // Only the users without an MFA method have to set one up.
        if self.requirement == LoginRequirement::SecondFactor {
            users.retain(|user| !user.has_second_factor);
        }
        let consequence = match (self.requirement, self.is_for_app) {
            (LoginRequirement::SecondFactor, false) => "must set up MFA at the next browser login",
            (LoginRequirement::SecondFactor, true) => "must set up MFA before opening the app",
            (LoginRequirement::FreshLogin, false) => {
                "must log in again to open an app, unless the last login was recent"
            }
            (LoginRequirement::FreshLogin, true) => {
                "must log in again to open the app, unless the last login was recent"
            }
        };
        let mut warnings: Vec<_> = warning(consequence, &users).into_iter().collect();
        if self.need_tokens() {
            let tokens = "must use a token for LDAP, SCIM and the API, which reject a password alone, and tokens that were created with one";
            warnings.extend(warning(tokens, &all));
        }
        warnings
    }
}

/// Builds the warning that a consequence applies to these users. `None` if there are none.
fn warning(consequence: &str, users: &[&AffectedUser]) -> Option<String> {
    let named = users.iter().take(NAMES_IN_WARNING_MAX);
    let names: Vec<_> = named.map(|user| user.login_name.as_str()).collect();
    let omitted = users.len() - names.len();
    let names = names.join(", ");
    Some(match (users.len(), omitted) {
        (0, _) => return None,
        (1, _) => format!("1 user {consequence}: {names}"),
        (count, 0) => format!("{count} users {consequence}: {names}"),
        (count, omitted) => format!(
            "{count} users {consequence}: {names} and {omitted} more; `quorid mfa require --dry-run` lists all"
        ),
    })
}

/// Warnings for a generic command, such as `quorid group modify`, that sets login requirements.
///
/// They are prepared before the change, which may lock out the client itself, and printed only
/// after it has succeeded.
#[derive(Debug, Default)]
#[must_use]
pub struct Warnings(pub Vec<String>);

impl Warnings {
    /// Prepares the warnings for edits of a group or an app. There are none unless an edit sets a
    /// requirement.
    pub async fn for_edits(client: &Client, edits: &[AttributeEdit], scope: Scope) -> Self {
        let enables = |text: &String| {
            let value = AttributeSyntax::Flag.parse(text);
            value.is_ok_and(|value| value.as_text().is_some_and(is_true))
        };
        // Most edits concern no requirement, so check that before requesting the schema. If a
        // custom attribute has taken a default name, the built-in one's name still ends with it.
        let suffixes =
            LoginRequirement::ALL.map(|requirement| default_name(requirement.attribute()));
        let may_be_requirement =
            |edit: &AttributeEdit| suffixes.iter().any(|name| edit.attribute.ends_with(name));
        if !edits.iter().any(may_be_requirement) {
            return Self::default();
        }
        let names = match Names::read(client, Read::Linearizable).await {
            Ok(names) => names,
            Err(error) => return Self(vec![format!("cannot list the affected users: {error}")]),
        };
        // If several edits concern the same requirement, the last one decides.
        let is_set = |requirement: LoginRequirement| {
            let name = names.by_number(requirement.attribute());
            let last = edits.iter().rfind(|edit| edit.attribute == name);
            last.is_some_and(|edit| {
                edit.action() != Action::Remove && edit.values.iter().any(enables)
            })
        };
        Self::read(client, is_set, &scope).await
    }

    /// Prepares the warnings for changes of the directory's settings. There are none unless a
    /// change sets a requirement.
    pub async fn for_settings(client: &Client, changes: &[SettingChange]) -> Self {
        // The last change of a setting decides, and the value 1 turns it on.
        let is_set = |setting: DirectorySetting| {
            let last = changes
                .iter()
                .rfind(|change| change.name == setting.as_str());
            last.is_some_and(|change| change.value == Some(1))
        };
        let for_everybody =
            |requirement: LoginRequirement| requirement.setting_for_everybody().is_some_and(is_set);
        // The warnings for everybody already cover the users with a role.
        let for_roles = |requirement: LoginRequirement| {
            !for_everybody(requirement) && is_set(requirement.setting_for_roles())
        };
        let mut warnings = Self::read(client, for_everybody, &Scope::Everybody).await;
        let role_warnings = Self::read(client, for_roles, &Scope::Roles).await;
        warnings.0.extend(role_warnings.0);
        warnings
    }

    /// Collects the warnings for each requirement that `is_set` accepts.
    async fn read(
        client: &Client,
        is_set: impl Fn(LoginRequirement) -> bool,
        scope: &Scope,
    ) -> Self {
        let mut warnings = Vec::new();
        for requirement in LoginRequirement::ALL
            .into_iter()
            .filter(|requirement| is_set(*requirement))
        {
            match Impact::read(client, requirement, scope).await {
                Ok(affected) => warnings.extend(affected.warnings()),
                // The change reports its own error, such as a missing group, and then no warning is
                // printed.
                Err(error) => warnings.push(format!("cannot list the affected users: {error}")),
            }
        }
        if is_set(LoginRequirement::SecondFactor)
            && client.sso().await.is_ok_and(|sso| sso.issuer.is_empty())
        {
            warnings.push(format!("{WITHOUT_SSO}; set it up with `quorid sso init`"));
        }
        Self(warnings)
    }
}

/// Message for a directory in which login requirements cannot be met.
pub(super) const WITHOUT_SSO: &str =
    "single sign-on is not set up, so no one can set up MFA or open an app";

/// Returns the direct members that a group has after a change of its members.
async fn members_after(
    client: &Client,
    group: Option<&GroupName>,
    changes: &MemberChanges,
) -> Result<Vec<MemberName>, ApiError> {
    let mut members = match group {
        Some(group) => direct_members(client, group.clone()).await?,
        None => Vec::new(),
    };
    for removed in &changes.remove {
        // `members` are named by id, so look up the id for the comparison.
        let removed = match removed {
            MemberName::Account(name) => {
                let account = client.get_account(name, Read::Linearizable).await?;
                MemberName::Account(AccountName::meant_by(&account.id))
            }
            MemberName::Group(name) => {
                let group = client.get_group(name, Read::Linearizable).await?;
                MemberName::Group(GroupName::meant_by(&group.id))
            }
        };
        members.retain(|member| *member != removed);
    }
    members.extend(changes.add.iter().cloned());
    Ok(members)
}

/// Returns the direct members of a group, named by their ids.
async fn direct_members(client: &Client, group: GroupName) -> Result<Vec<MemberName>, ApiError> {
    let members = client.members(group, Read::Linearizable);
    let named = members.map_ok(|member| {
        if member.group_name.is_empty() {
            MemberName::Account(AccountName::meant_by(&member.id))
        } else {
            MemberName::Group(GroupName::meant_by(&member.id))
        }
    });
    named.try_collect().await
}

/// Returns the groups that meet a condition. Reads all groups, because the API cannot search them.
async fn groups_where(
    client: &Client,
    condition: impl Fn(&Group) -> bool,
) -> Result<Vec<MemberName>, ApiError> {
    let groups: Vec<_> = client.groups(Read::Linearizable).try_collect().await?;
    let matching = groups.iter().filter(|group| condition(group));
    let named = matching.map(|group| MemberName::Group(GroupName::meant_by(&group.id)));
    Ok(named.collect())
}

/// Returns the users who have access to an app.
async fn users_of_app(
    client: &Client,
    names: &Names,
    app: &AccountName,
) -> Result<Vec<AffectedUser>, ApiError> {
    let app = client.get_account(app, Read::Linearizable).await?;
    let opens_app = |group: &Group| names.values(&group.attributes, OPENS_APP).contains(&app.id);
    let groups = groups_where(client, opens_app).await?;
    // `open_to` has at most one value, so this is that value, or empty.
    let open_to = names.values(&app.attributes, OPEN_TO).concat();
    match OpenTo::new(&open_to, groups) {
        OpenTo::Everybody => all_users(client, names).await,
        OpenTo::Groups(groups) => users_among(client, names, groups).await,
    }
}

async fn all_users(client: &Client, names: &Names) -> Result<Vec<AffectedUser>, ApiError> {
    let all = client.accounts_of(AccountKinds::Persons, "", Read::Linearizable);
    all.map_ok(|account| AffectedUser::new(account, names))
        .try_collect()
        .await
}

/// Returns the users among these accounts, and among the members of these groups and of their
/// nested groups.
async fn users_among(
    client: &Client,
    names: &Names,
    mut pending: Vec<MemberName>,
) -> Result<Vec<AffectedUser>, ApiError> {
    let mut seen = BTreeSet::new();
    let mut accounts = Vec::new();
    while let Some(member) = pending.pop() {
        if !seen.insert(member.to_string()) {
            continue;
        }
        match member {
            MemberName::Account(account) => accounts.push(account),
            MemberName::Group(group) => pending.extend(direct_members(client, group).await?),
        }
    }
    let reads = accounts
        .iter()
        .map(|name| client.get_account(name, Read::Session));
    let mut reads = stream::iter(reads)
        .buffer_unordered(CONCURRENT_READS)
        .boxed();
    let mut users = Vec::new();
    while let Some(read) = reads.next().await {
        match read {
            Ok(account) if account.kind == SERVICE => {}
            Ok(account) => users.push(AffectedUser::new(account, names)),
            // The account was deleted after its group was read.
            Err(ApiError::Rejected(why)) if why.reason == Reason::AccountNotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(users)
}

impl AffectedUser {
    fn new(account: Account, names: &Names) -> Self {
        Self {
            has_second_factor: !names.values(&account.attributes, SECOND_FACTORS).is_empty(),
            login_name: account.login_name,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_names_twenty_users_and_counts_the_others() {
        let user = |number| AffectedUser {
            login_name: format!("p{number}"),
            has_second_factor: false,
        };
        let users: Vec<_> = (1..=23).map(user).collect();
        let users: Vec<_> = users.iter().collect();
        assert_eq!(warning("must", &[]), None);
        let text = warning("must", &users).expect("a warning");
        assert!(text.starts_with("23 users must: p1, p2, "), "{text}");
        assert!(text.contains("p20 and 3 more; "), "{text}");
    }
}
