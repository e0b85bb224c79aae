//! Options that select the accounts of `quorid invitation send` and `cancel`.

use std::collections::BTreeSet;

use clap::Args;
use futures_util::TryStreamExt as _;
use quorid_api::{AccountKinds, AccountName, Client, Error, GroupName, Read};

use crate::shared::{context::Context, errors::CommandResult};

#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
pub(super) struct Selection {
    /// Usernames, email addresses or UUIDs of the users
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Select the users who match this condition, such as department=Sales
    #[arg(long = "where", value_name = "CONDITION", value_parser = condition)]
    filter: Option<String>,
    /// Select the members of this group, including those of nested groups
    #[arg(long)]
    group: Option<String>,
    /// Select all users
    #[arg(long)]
    all: bool,
    /// Select all users who have not accepted their invitation
    #[arg(long = "pending")]
    pub(super) unanswered: bool,
}

/// Rejects an empty condition, as from an unset shell variable, because it would select all users.
fn condition(text: &str) -> Result<String, &'static str> {
    if text.trim().is_empty() {
        return Err("the condition is empty; --all selects all users");
    }
    Ok(text.to_owned())
}

impl Selection {
    /// Whether the user has named each account, and so expects none to be skipped.
    pub(super) fn is_named(&self) -> bool {
        !self.names.is_empty()
    }

    pub(super) async fn accounts(self, context: &Context) -> CommandResult<Vec<AccountName>> {
        let client = &context.client;
        let read = Read::Linearizable;
        let names: BTreeSet<String> = if let Some(group) = &self.group {
            members(client, group).await?
        } else if self.unanswered {
            // An empty state selects all invitations that have not been accepted.
            let invitations = client.invitations("", read);
            invitations
                .map_ok(|invitation| invitation.account_id)
                .try_collect()
                .await?
        } else if self.all || self.filter.is_some() {
            let filter = self.filter.unwrap_or_default();
            let users = client.accounts_of(AccountKinds::Persons, &filter, read);
            users.map_ok(|user| user.id).try_collect().await?
        } else {
            self.names.into_iter().collect()
        };
        let mut accounts = Vec::new();
        for name in &names {
            accounts.push(context.user(name).await?);
        }
        Ok(accounts)
    }
}

/// Ids of the accounts in a group, at any depth.
async fn members(client: &Client, group: &str) -> Result<BTreeSet<String>, Error> {
    let mut accounts = BTreeSet::new();
    let mut seen = BTreeSet::new();
    let mut groups = vec![group.to_owned()];
    while let Some(group) = groups.pop() {
        let members = client.members(GroupName::meant_by(&group), Read::Linearizable);
        for member in members.try_collect::<Vec<_>>().await? {
            // Only nested groups have a `group_name`.
            if member.group_name.is_empty() {
                accounts.insert(member.id);
            } else if seen.insert(member.id.clone()) {
                groups.push(member.id);
            }
        }
    }
    Ok(accounts)
}
