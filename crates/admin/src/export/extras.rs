//! The optional columns of an export: groups, MFA methods and last logins.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
};

use clap::ValueEnum;
use futures_util::TryStreamExt as _;
use quorid_api::{Account, AccountName, Client, Error as ApiError, Read, Reason};
use quorid_directory::{SECOND_FACTORS, Schema};
use quorid_formats::{EXPIRING_GROUPS, LAST_LOGIN_DAY};
use serde::Serialize;

use super::{Sink, groups::with_members, record::time, report::Memberships};
use crate::{Result, model::names::values};

/// Data that an export has only on request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Extra {
    /// The account's direct, permanent group memberships, which are added on import
    Groups,
    /// The types of MFA methods that the account has
    Factors,
    /// The date of the account's last login
    LastLogin,
    /// The account's temporary group memberships and their expiry dates
    ExpiringGroups,
}

/// The value of an extra column.
#[derive(Serialize)]
#[serde(untagged)]
pub(super) enum Cell {
    One(String),
    Many(Vec<String>),
}

impl Cell {
    pub(super) fn into_text(self) -> String {
        match self {
            Self::One(text) => text,
            Self::Many(texts) => texts.join("\n"),
        }
    }
}

/// The source of the extra columns.
pub(super) struct Extras<'a> {
    requested: BTreeSet<Extra>,
    /// Names of groups, by username.
    groups: BTreeMap<String, Vec<String>>,
    /// Memberships with their expiry times. Empty unless `Extra::ExpiringGroups` is requested.
    memberships: Memberships,
    /// Name of the attribute that lists the MFA methods.
    factors_attribute: &'a str,
    read: Read,
    client: &'a Client,
}

impl<'a> Extras<'a> {
    pub(super) async fn read(
        requested: Vec<Extra>,
        is_csv: bool,
        schema: &'a Schema,
        read: Read,
        client: &'a Client,
        sink: &mut impl Sink,
    ) -> Result<Self> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        if requested.contains(&Extra::Groups) {
            let mut all = pin!(client.groups(read));
            while let Some(group) = all.try_next().await? {
                let group = with_members(group, read, client, sink)
                    .await?
                    .unwrap_or_default();
                // An import would split the name at `;` and add the members to the wrong groups.
                if is_csv && group.group_name.contains(';') {
                    let name = &group.group_name;
                    sink.warn(&format!(
                        "{name}: left out, because `;` separates groups in CSV; use --format jsonl"
                    ));
                    continue;
                }
                for member in group.members {
                    let names = groups.entry(member).or_default();
                    names.push(group.group_name.clone());
                }
            }
        }
        let mut memberships = Memberships::default();
        if requested.contains(&Extra::ExpiringGroups) {
            memberships = Memberships::read(schema, read, client).await?;
        }
        let factors_attribute = schema
            .by_number(SECOND_FACTORS)
            .map_or("second_factors", |row| &row.name);
        Ok(Self {
            requested: requested.into_iter().collect(),
            groups,
            memberships,
            factors_attribute,
            read,
            client,
        })
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = &str> {
        self.requested.iter().map(|extra| match extra {
            Extra::Groups => "groups",
            Extra::Factors => self.factors_attribute,
            Extra::LastLogin => LAST_LOGIN_DAY,
            Extra::ExpiringGroups => EXPIRING_GROUPS,
        })
    }

    /// Returns an account's extra values, in the order of `columns`.
    pub(super) async fn cells(&self, account: &Account) -> Result<Vec<Cell>, ApiError> {
        let mut cells = Vec::new();
        for extra in &self.requested {
            cells.push(match extra {
                Extra::Groups => {
                    let groups = self.groups.get(&account.login_name);
                    Cell::Many(groups.cloned().unwrap_or_default())
                }
                Extra::Factors => {
                    Cell::Many(values(&account.attributes, self.factors_attribute).to_vec())
                }
                Extra::LastLogin => Cell::One(last_login(account, self.read, self.client).await?),
                Extra::ExpiringGroups => Cell::Many(self.memberships.expiring(&account.id)),
            });
        }
        Ok(cells)
    }
}

/// The day of an account's last login; empty if it has none.
pub(super) async fn last_login(
    account: &Account,
    read: Read,
    client: &Client,
) -> Result<String, ApiError> {
    let name = AccountName::meant_by(&account.id);
    match client.get_account_with_groups(&name, read).await {
        Err(ApiError::Rejected(why)) if why.reason == Reason::AccountNotFound => Ok(String::new()),
        found => Ok(time(found?.last_login_day)),
    }
}
