//! The optional columns of an export: groups, MFA methods and last logins.

use std::collections::BTreeSet;

use clap::ValueEnum;
use quorid_api::{Account, Client, Read};
use quorid_directory::{SECOND_FACTORS, Schema};
use quorid_formats::{EXPIRING_GROUPS, LAST_LOGIN_DAY};
use serde::Serialize;

use super::{Sink, groups, record::time, report::Memberships};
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
    is_csv: bool,
    /// Empty unless a column with groups is requested.
    memberships: Memberships,
    /// Name of the attribute that lists the MFA methods.
    factors_attribute: &'a str,
}

impl<'a> Extras<'a> {
    pub(super) async fn read(
        requested: Vec<Extra>,
        is_csv: bool,
        schema: &'a Schema,
        read: Read,
        client: &Client,
        sink: &mut impl Sink,
    ) -> Result<Self> {
        let mut all = Vec::new();
        if requested.contains(&Extra::Groups) || requested.contains(&Extra::ExpiringGroups) {
            all = groups::read_all(read, client).await?;
        }
        if requested.contains(&Extra::Groups) {
            for members in &all {
                members.warn_of_expiring(sink);
                let name = &members.group.group_name;
                if is_csv && is_ambiguous_in_csv(name) {
                    sink.warn(&format!(
                        "{name}: left out, because `;` separates groups in CSV; use the jsonl format"
                    ));
                }
            }
        }
        let factors_attribute = schema
            .by_number(SECOND_FACTORS)
            .map_or("second_factors", |row| &row.name);
        Ok(Self {
            requested: requested.into_iter().collect(),
            is_csv,
            memberships: Memberships::new(schema, all),
            factors_attribute,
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
    pub(super) fn cells(&self, account: &Account) -> Vec<Cell> {
        let cells = self.requested.iter().map(|extra| match extra {
            Extra::Groups => {
                let mut groups = self.memberships.permanent(&account.id);
                if self.is_csv {
                    groups.retain(|name| !is_ambiguous_in_csv(name));
                }
                Cell::Many(groups)
            }
            Extra::Factors => {
                Cell::Many(values(&account.attributes, self.factors_attribute).to_vec())
            }
            Extra::LastLogin => Cell::One(time(account.last_login_day)),
            Extra::ExpiringGroups => Cell::Many(self.memberships.expiring(&account.id)),
        });
        cells.collect()
    }
}

/// Whether an import would split a group's name, and add its members to the wrong groups.
fn is_ambiguous_in_csv(group: &str) -> bool {
    group.contains(';')
}
