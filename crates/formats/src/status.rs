//! Words of a status column, such as `Employed` or `Terminated`.

use std::collections::HashMap;

use super::{column_names::loose_name, values::flag};

/// Users on leave are still employed. Okta users who only need a new password can log in.
const ACTIVE: &[&str] = &[
    "active",
    "aktiv",
    "employed",
    "enabled",
    "leave",
    "leaveofabsence",
    "onleave",
    "parentalleave",
    "passwordexpired",
    "passwordreset",
    "pendinguseraction",
    "provisioned",
    "recovery",
];
const PRE_HIRE: &[&str] = &["hired", "onboarding", "prehire"];
/// Garden leave begins after the last day of work.
const INACTIVE: &[&str] = &[
    "archived",
    "banned",
    "blocked",
    "closed",
    "deactivated",
    "deleted",
    "deprovisioned",
    "disabled",
    "expired",
    "gardenleave",
    "inactive",
    "inaktiv",
    "locked",
    "lockedout",
    "resigned",
    "retired",
    "staged",
    "suspended",
    "terminated",
];

/// What a status says about logins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    Active,
    /// Hired, but not started yet.
    PreHire,
    Inactive,
}

/// A site's own status words, which take precedence over the built-in ones.
#[derive(Clone, Debug, Default)]
pub(crate) struct StatusWords(HashMap<String, Status>);

impl StatusWords {
    /// Gives words a meaning, in place of an earlier one.
    pub(crate) fn define(&mut self, words: &[String], status: Status) {
        let words = words.iter().map(|word| (loose_name(word), status));
        self.0.extend(words);
    }

    /// Parses a value of a column such as `active` or `Status`.
    pub(crate) fn parse(&self, text: &str) -> Result<Status, String> {
        let word = loose_name(text);
        let is_in = |words: &[&str]| words.contains(&word.as_str());
        match self.0.get(&word) {
            Some(status) => Ok(*status),
            None if is_in(ACTIVE) || flag(text) == Some(true) => Ok(Status::Active),
            None if is_in(INACTIVE) || flag(text) == Some(false) => Ok(Status::Inactive),
            None if is_in(PRE_HIRE) => Ok(Status::PreHire),
            None => {
                let text = text.trim();
                Err(format!(
                    "`{text}` does not say whether the account is active; use true or false, or \
                     add --active-status '{text}' or --inactive-status '{text}' to `quorid import`"
                ))
            }
        }
    }
}
