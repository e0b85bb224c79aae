//! Dry run of commands: computes the result of a command on a read transaction, and stores nothing.

use std::collections::BTreeMap;

use quorid_directory::{
    AccountToken, Command, CommandOutcome, Decision, Expiry, GroupMemberChange, GroupMembership,
    HistoryRecordSummary, HolderName, ObjectId, ObjectKind, RequestId, Revision, RuleSet,
    SsoConfiguration, StagedChange, StagedChangeId, StateView, StoredHash, Time, TokenId,
    UniqueValueKey, UsernameReservation, decide,
    provisioning::{Item, ProvisioningTarget, RemoteCopy, TargetId},
};
use quorid_storage::{Fault, StateTableReader as _};

use super::{
    lookups::uncached_lookups,
    outcome,
    read_view::ReadView,
    single_values::{CHANGES_BYTES, CLOCK, NEXT_NUMBER, TIMED_REQUESTS_FLOOR},
};
use crate::{
    apps::sso,
    authentication::{revocation, token, verifier},
    groups::{member, staged},
    history::{change, expirations},
};

impl ReadView {
    /// Computes the result that a command would have if it were the next one in the log. Stores
    /// nothing.
    pub fn dry_run(&self, command: &Command) -> Result<Decision, Fault> {
        decide(self, Revision(self.revision()?.0 + 1), command)
    }
}

impl StateView for ReadView {
    uncached_lookups!();

    fn rules(&self) -> Result<RuleSet, Fault> {
        let row_sum = self.rows().row_sum()?;
        if let Some(rules) = self.rule_cache.get(row_sum) {
            return Ok(rules);
        }
        let rules = RuleSet::read(self)?;
        self.rule_cache.set(row_sum, rules.clone());
        Ok(rules)
    }

    fn next_number(&self) -> Result<u64, Fault> {
        self.rows().number(NEXT_NUMBER)
    }

    fn next_expirations(&self, limit: usize) -> Result<Vec<Expiry>, Fault> {
        expirations::first(self.rows(), limit)
    }

    fn oldest_outcomes(&self, limit: usize) -> Result<Vec<RequestId>, Fault> {
        outcome::oldest(self.rows(), limit)
    }

    fn outcome_count(&self) -> Result<u64, Fault> {
        self.rows().count(&outcome::TABLE.raw)
    }

    fn changes_bytes(&self) -> Result<u64, Fault> {
        self.rows().number(CHANGES_BYTES)
    }

    fn oldest_changes(&self, limit: usize) -> Result<Vec<HistoryRecordSummary>, Fault> {
        change::oldest(self.rows(), limit)
    }

    fn clock(&self) -> Result<Time, Fault> {
        Ok(Time(self.rows().number(CLOCK)?))
    }
}
