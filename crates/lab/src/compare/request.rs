//! Requests of a benchmark that compares two kinds of requests, and the checks of their responses.

use std::sync::Arc;

use futures_util::StreamExt as _;
use quorid_api::{
    AccountName, Attribute, AttributeEdit, ChangeMembers, Client, GroupName, MemberName, NewGroup,
    Read, UpdateAccount,
};

use crate::{
    error::{LabError, LabResult},
    load::AccountSeries,
};

/// A request that a comparison measures, or that prepares its test data.
pub(super) enum BenchmarkedRequest {
    /// Creates the account with this number. It is built when it is sent, because millions of
    /// requests may wait.
    Create {
        accounts: Arc<AccountSeries>,
        number: u64,
        title: Option<String>,
    },
    /// Creates a group with this name.
    CreateGroup(String),
    /// Adds accounts to a group and removes others from it.
    Members {
        group: String,
        add: Vec<MemberName>,
        remove: Vec<MemberName>,
    },
    /// Sets an attribute of an account to a single value.
    Set {
        username: String,
        attribute: &'static str,
        value: String,
    },
    /// Looks up an account by username.
    Get { username: String, read: Read },
    /// Looks up an account with its groups, and checks the number of groups.
    GetWithGroups {
        username: String,
        groups: usize,
        read: Read,
    },
    /// Searches for an account by the value of an attribute.
    Find {
        attribute: &'static str,
        value: String,
        read: Read,
    },
}

impl BenchmarkedRequest {
    pub(super) async fn send(&self, client: &Client) -> LabResult {
        match self {
            Self::Create {
                accounts,
                number,
                title,
            } => {
                let mut new = accounts.account(*number).to_request();
                new.attributes.extend(title.iter().map(|title| Attribute {
                    name: "title".to_owned(),
                    values: vec![title.clone()],
                }));
                client.create_account(new).await?;
            }
            Self::CreateGroup(name) => {
                let new = NewGroup {
                    group_name: name.clone(),
                    ..NewGroup::default()
                };
                client.create_group(new).await?;
            }
            Self::Members { group, add, remove } => {
                let change = ChangeMembers {
                    group: GroupName::Name(group.clone()),
                    etag: None,
                    add: add.clone(),
                    remove: remove.clone(),
                    request_id: None,
                };
                client.change_members(change).await?;
            }
            Self::Set {
                username,
                attribute,
                value,
            } => {
                let edit = AttributeEdit::replace(attribute, [value.clone()]);
                let change = UpdateAccount {
                    edits: vec![edit],
                    ..UpdateAccount::of(login(username))
                };
                client.update_account(change).await?;
            }
            Self::Get { username, read } => {
                client.get_account(&login(username), *read).await?;
            }
            Self::GetWithGroups {
                username,
                groups,
                read,
            } => {
                let name = login(username);
                let account = client.get_account_with_groups(&name, *read).await?;
                let found = account.groups.len();
                if found != *groups {
                    let what = format!("{username} is in {found} groups, not in {groups}");
                    return Err(LabError::fault(what));
                }
            }
            Self::Find {
                attribute,
                value,
                read,
            } => {
                let filter = format!("{attribute}={value}");
                let mut found = Box::pin(client.accounts_where(&filter, *read));
                if found.next().await.transpose()?.is_none() {
                    let what = format!("no account has the {attribute} {value}");
                    return Err(LabError::fault(what));
                }
            }
        }
        Ok(())
    }
}

pub(super) fn login(name: &str) -> AccountName {
    AccountName::Login(name.to_owned())
}
