//! The privileged groups that a file could change.
//!
//! **Invariant:** a run gives no existing account a role. While the account was ordinary, the help desk could set its
//! password, and a user manager the name or the number by which a line finds it.

use std::collections::{BTreeSet, HashMap};

use futures_util::TryStreamExt as _;
use quorid_api::{Client, Group, GroupName, Read};

use super::{Loss, bad_line, group_key};
use crate::{Result, document::export::read_privileged_groups};

/// The login names of the direct members of each privileged group, by its key.
pub(super) struct Privileges(HashMap<String, BTreeSet<String>>);

impl Privileges {
    pub(super) async fn read(client: &Client, groups: &[Group]) -> Result<Self> {
        let ids = read_privileged_groups(client).await?;
        let mut members = HashMap::new();
        for group in groups.iter().filter(|group| ids.contains(&group.id)) {
            let all = client.members(GroupName::meant_by(&group.id), Read::Linearizable);
            members.insert(
                group_key(&group.group_name),
                all.map_ok(|member| member.login_name).try_collect().await?,
            );
        }
        Ok(Self(members))
    }

    /// Refuses a line that would add an existing account to a privileged group.
    pub(super) fn check_joining(&self, line: u64, account: &str, group: &str) -> Result {
        if self
            .0
            .get(&group_key(group))
            .is_none_or(|members| members.contains(account))
        {
            return Ok(());
        }
        let why =
            format!("the existing account `{account}` would join the privileged group `{group}`");
        Err(bad_line(line, &why)
            .hint("read its history to see who holds it, then make this change by hand"))
    }

    /// Whether a loss takes a privilege from an account.
    pub(super) fn is_affected(&self, account: &str, loss: &Loss) -> bool {
        loss.is_disabled && self.0.values().any(|members| members.contains(account))
            || loss
                .groups
                .iter()
                .any(|group| self.0.contains_key(&group_key(group)))
    }
}
