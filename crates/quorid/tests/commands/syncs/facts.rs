//! The copy of a domain in a cluster, without ids, so that two clusters can be compared.

use std::collections::{BTreeSet, HashMap};

use futures_util::TryStreamExt as _;
use quorid_admin::model::names::values;
use quorid_api::{Client, GroupName, Read};
use uuid::Uuid;

use super::domain::ATTRIBUTES;

/// Stands for the dynamic group `sales` among the numbers of groups.
pub(super) const SALES: u32 = 0;

/// A value of the user or group with this number in the domain.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fact {
    pub(super) subject: u32,
    /// An attribute, `name`, `enabled`, or `member_of` with the number of a group.
    pub(super) key: &'static str,
    pub(super) value: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Facts(pub(super) BTreeSet<Fact>);

impl Facts {
    pub(super) async fn read(client: &Client) -> Self {
        let accounts: Vec<_> = client
            .accounts(Read::Linearizable)
            .try_collect()
            .await
            .expect("accounts");
        let groups: Vec<_> = client
            .groups(Read::Linearizable)
            .try_collect()
            .await
            .expect("groups");
        let mut numbers = HashMap::new();
        for account in &accounts {
            let number = values(&account.attributes, "employee_number").concat();
            numbers.insert(
                &account.id,
                number.parse::<u32>().expect("an employee number"),
            );
        }
        for group in &groups {
            let link = ["source_id", "external_id"]
                .map(|name| values(&group.attributes, name).concat())
                .concat();
            let linked = link
                .rsplit(':')
                .next()
                .and_then(|guid| Uuid::try_parse(guid).ok());
            let linked = linked.and_then(|guid| guid.as_u128().try_into().ok());
            let named = group
                .group_name
                .strip_prefix("unit")
                .and_then(|number| number.parse().ok());
            numbers.insert(&group.id, linked.or(named).unwrap_or(SALES));
        }
        let mut facts = Self::default();
        for account in &accounts {
            let (user, attributes) = (numbers[&account.id], &account.attributes);
            facts.add(user, "name", [account.login_name.clone()]);
            facts.add(user, "real_name", [account.real_name.clone()]);
            facts.add(
                user,
                "enabled",
                values(attributes, "disabled").is_empty().then(String::new),
            );
            facts.add(
                user,
                "manager",
                values(attributes, "manager")
                    .iter()
                    .map(|id| numbers[id].to_string()),
            );
            for (name, _) in ATTRIBUTES {
                facts.add(user, name, values(attributes, name).to_vec());
            }
        }
        for group in &groups {
            let number = numbers[&group.id];
            facts.add(number, "name", [group.group_name.clone()]);
            for name in ["description", "posix_number"] {
                facts.add(number, name, values(&group.attributes, name).to_vec());
            }
            let members = client.members(GroupName::meant_by(&group.id), Read::Linearizable);
            for member in members.try_collect::<Vec<_>>().await.expect("members") {
                facts.add(numbers[&member.id], "member_of", [number.to_string()]);
            }
        }
        facts
    }

    fn add(&mut self, subject: u32, key: &'static str, values: impl IntoIterator<Item = String>) {
        self.0.extend(values.into_iter().map(|value| Fact {
            subject,
            key,
            value,
        }));
    }

    pub(super) fn get(&self, subject: u32, key: &str) -> Vec<&str> {
        let facts = self
            .0
            .iter()
            .filter(|fact| fact.subject == subject && fact.key == key);
        facts.map(|fact| fact.value.as_str()).collect()
    }

    pub(super) fn is_enabled(&self, user: u32) -> bool {
        !self.get(user, "enabled").is_empty()
    }

    pub(super) fn is_member(&self, member: u32, group: u32) -> bool {
        self.get(member, "member_of")
            .contains(&group.to_string().as_str())
    }

    /// The facts that let somebody in.
    pub(super) fn access(&self) -> BTreeSet<Fact> {
        let keys = ["enabled", "member_of", "ssh_public_key", "mail"];
        self.0
            .iter()
            .filter(|fact| keys.contains(&fact.key))
            .cloned()
            .collect()
    }
}
