//! The privileged groups that a file could change.
//!
//! **Invariant:** a run never gives a role to an existing account. While the account was
//! unprivileged, the help desk could have set its password, and a user manager could have set the
//! username or employee number by which a line matches it. A new account joins its line's groups
//! only later, so only a rule can give it a role, in the command that creates it.
//!
//! A *privileged group* is one whose members have a role, can get one by joining a group, or own
//! such a group. A *line* is one user's record in the file.

use std::{
    collections::{BTreeSet, HashMap},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{Client, Group, GroupName, Read, Reason, UpdateAccount, proto::MemberRun};
use quorid_directory::{MemberRule, Schema};
use uuid::Uuid;

use super::{error::RecordError, plan::Rules};
use crate::{
    Error, Result, document::export::read_privileged_groups, groups::rule, import::report::Loss,
    model::names::name_key,
};

/// The usernames of the direct members of each privileged group, by the `name_key` of the group.
#[derive(Default)]
pub(super) struct Privileges(HashMap<String, BTreeSet<String>>);

impl Privileges {
    /// Reads the privileged ones among `groups`. Only members that `username` knows are kept.
    pub(super) async fn read(
        client: &Client,
        groups: &[Group],
        username: impl Fn(Uuid) -> Option<String>,
    ) -> Result<Self> {
        let ids = read_privileged_groups(client).await?;
        let groups: Vec<_> = groups
            .iter()
            .filter(|group| ids.contains(&group.id))
            .collect();
        let names = groups
            .iter()
            .map(|group| GroupName::meant_by(&group.id))
            .collect();
        let mut all = pin!(client.memberships(names, Read::Linearizable));
        let mut members = HashMap::new();
        for group in groups {
            let runs = all.try_next().await?;
            let runs = runs.expect("each group has an item");
            let usernames = runs
                .iter()
                .flat_map(MemberRun::members)
                .filter_map(&username);
            members.insert(name_key(&group.group_name), usernames.collect());
        }
        Ok(Self(members))
    }

    /// Rejects a line that would add the existing account with this username to a privileged group.
    /// Any other group passes, and so does an account that is a direct member already.
    pub(super) fn check_joining(&self, account: &str, group: &str) -> Result<(), RecordError> {
        let members = self.0.get(&name_key(group));
        if members.is_none_or(|members| members.contains(account)) {
            return Ok(());
        }
        Err(RecordError::Promotion {
            name: account.to_owned(),
            group: group.to_owned(),
        })
    }

    /// Selects the rules of privileged groups.
    pub(super) fn rules(&self, all: &Rules) -> PrivilegedRules {
        let named = all.0.iter().cloned();
        PrivilegedRules(
            named
                .filter(|(group, _)| self.is_privileged(group))
                .collect(),
        )
    }

    /// Whether the group with this name is privileged.
    pub(super) fn is_privileged(&self, group: &str) -> bool {
        self.0.contains_key(&name_key(group))
    }

    /// Whether the account with this username is a direct member of a privileged group.
    pub(super) fn has_role(&self, account: &str) -> bool {
        self.0.values().any(|members| members.contains(account))
    }

    /// Whether a loss takes a privilege from an account.
    pub(super) fn is_affected(&self, account: &str, loss: &Loss) -> bool {
        (loss.is_disabled && self.has_role(account))
            || loss.groups.iter().any(|group| self.is_privileged(group))
    }
}

/// The rules of privileged groups, each with the name of its group.
#[derive(Default)]
pub(in crate::import) struct PrivilegedRules(Vec<(String, MemberRule)>);

impl PrivilegedRules {
    /// Rejects a change that would make an account match a privileged rule that it does not match
    /// yet. Returns any other change with an etag, so that it fails if the account changes after
    /// this check. A dry run is not checked.
    ///
    /// The plan cannot decide this in advance: a value may be dropped, and user managers keep
    /// editing during a run.
    pub(in crate::import) async fn check(
        &self,
        client: &Client,
        schema: &Schema,
        mut change: UpdateAccount,
    ) -> Result<UpdateAccount> {
        if self.0.is_empty() || client.is_dry_run() {
            return Ok(change);
        }
        let account = client
            .get_account(&change.account, Read::Linearizable)
            .await?;
        change.etag.get_or_insert(account.etag);
        let preview = client.dry_run().update_account(change.clone()).await?;
        let before = rule::numbered(schema, &account.attributes);
        let after = rule::numbered(schema, &preview.attributes);
        for (group, rule) in &self.0 {
            if !rule.matches(&before) && rule.matches(&after) {
                let why = promotion_message(&account.login_name, group);
                return Err(Error::refused(Reason::NotPermitted, why));
            }
        }
        Ok(change)
    }
}

/// The message for a change that would add an existing account to a privileged group.
pub(super) fn promotion_message(account: &str, group: &str) -> String {
    format!("the existing account `{account}` would join the privileged group `{group}`")
}
