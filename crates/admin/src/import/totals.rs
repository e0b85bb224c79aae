//! The numbers in the summary of an import.

use std::fmt;

use quorid_api::proto::SourceRun;
use serde::Serialize;

use super::report::Effect;

/// The numbers of an import so far. They are displayed as one line.
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    /// Counts of the accounts, or of the groups if the file has only groups.
    pub accounts: Counts,
    /// `None` while accounts are imported, and for sources without groups.
    pub groups: Option<Counts>,
    /// Number of leavers without an account who did not get one.
    pub skipped: usize,
    /// Number of users who were disabled or left a group.
    pub losses: u32,
    /// Number of users whom a migration has deleted.
    pub deleted: u64,
    /// Number of invalid values that were left out.
    pub left_out: u64,
    /// Highest line number that has been processed; 0 if none has.
    pub last_line: u64,
}

/// Numbers of accounts or groups, by their result.
#[derive(Clone, Copy, Debug, Default, Serialize)]
#[allow(missing_docs, reason = "each is named after its result")]
pub struct Counts {
    pub created: u64,
    pub updated: u64,
    pub unchanged: u64,
    pub rejected: u64,
}

impl Totals {
    /// Counts an imported account or group.
    pub fn count(&mut self, line: u64, effect: Effect) {
        let counts = self.advance(line);
        match effect {
            Effect::Created => counts.created += 1,
            Effect::Updated => counts.updated += 1,
            Effect::Unchanged => counts.unchanged += 1,
        }
    }

    /// Counts a rejection.
    pub fn reject(&mut self, line: u64) {
        self.advance(line).rejected += 1;
    }

    /// Number of all rejections, of accounts and groups.
    #[must_use]
    pub fn rejected(&self) -> u64 {
        self.accounts.rejected + self.groups.map_or(0, |groups| groups.rejected)
    }

    /// The result of a sync, as the servers record it for its source.
    #[must_use]
    pub fn source_run(&self, error: Option<String>) -> SourceRun {
        SourceRun {
            error: error.unwrap_or_default(),
            summary: self.to_string(),
            losses: self.losses,
            rejected: self.accounts.rejected.try_into().unwrap_or(u32::MAX),
            ..SourceRun::default()
        }
    }

    /// Notes a line, and returns the counts of the current phase.
    fn advance(&mut self, line: u64) -> &mut Counts {
        self.last_line = self.last_line.max(line);
        self.groups.as_mut().unwrap_or(&mut self.accounts)
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.accounts)?;
        if self.skipped > 0 {
            write!(f, ", {} skipped", self.skipped)?;
        }
        if self.losses > 0 {
            write!(f, ", {} losing access", self.losses)?;
        }
        if self.deleted > 0 {
            write!(f, ", {} deleted", self.deleted)?;
        }
        if let Some(groups) = self.groups {
            write!(f, "; groups: {groups}")?;
        }
        Ok(())
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} created, {} updated, {} unchanged, {} rejected",
            self.created, self.updated, self.unchanged, self.rejected
        )
    }
}
