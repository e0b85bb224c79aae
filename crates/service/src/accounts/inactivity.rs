//! Finds inactive accounts: for a report, and for the leader, which warns and disables them.
//!
//! A user is inactive after the time in the setting `dormant_after` without a login; 0 turns the
//! feature off. The setting `dormant_limit` guards against disabling too many users at once.

use futures_util::future::join_all;
use quorid_directory::{
    DORMANCY_DEADLINE, DirectorySetting, InactivityState, MAIL, ObjectId, ObjectView as _,
    Operation, StateView as _, Time,
};
use quorid_runtime::turns::{SEARCHES, turn};
use tracing::warn;

use crate::{Accounts, AtRevision, Caller, ServiceError};

const HOUR_MS: u64 = 60 * 60 * 1_000;
/// Number of objects that are read in one view.
const OBJECTS_PER_VIEW: usize = 256;
/// Maximum number of accounts in a report.
const LISTED_MAX: usize = 10_000;
/// Number of accounts that one round of housekeeping changes. Their emails are sent before the next
/// round, so a new leader misses few.
const ACCOUNTS_PER_ROUND: usize = 64;

/// A user who has not logged in for a long time.
#[derive(Debug)]
pub struct InactiveAccount {
    /// Id of the account.
    pub id: ObjectId,
    /// Username of the account.
    pub login_name: String,
    /// Day of the last login, if one is recorded.
    pub last_login: Option<Time>,
    /// Time at which the account will be disabled; `None` until the user is warned.
    pub deadline: Option<Time>,
    /// Whether the account has an email address for the warning.
    pub has_email: bool,
}

/// The inactive accounts for one value of `dormant_after`.
#[derive(Debug, Default)]
pub struct InactivityReport {
    /// The value of `dormant_after`, in ms.
    pub after_ms: u64,
    /// The setting `dormant_limit`.
    pub limit: u64,
    /// Number of inactive accounts.
    pub total: u64,
    /// Up to 10,000 inactive accounts, sorted by username.
    pub accounts: Vec<InactiveAccount>,
    /// Accounts to warn or disable now, or whose warning no longer applies.
    to_update: Vec<ObjectId>,
}

impl InactivityReport {
    /// Whether the total exceeds `dormant_limit`, in which case no account is warned or disabled.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.total > self.limit
    }
}

/// The leader's last scan for inactive accounts. It is repeated hourly and when a setting changes.
#[derive(Default)]
pub(crate) struct Sweep {
    /// Time of the scan, in hours since the Unix epoch.
    hour: u64,
    /// The setting `dormant_after` at that time.
    after_ms: u64,
    /// The setting `dormant_limit` at that time.
    limit: u64,
    /// Accounts that the scan has found, and that no round has handled yet.
    to_update: Vec<ObjectId>,
}

impl Accounts<'_> {
    /// Lists the accounts that are inactive, or would be with `after_ms` as the setting.
    pub async fn inactive_accounts(
        self,
        caller: &Caller,
        after_ms: Option<u64>,
    ) -> Result<AtRevision<InactivityReport>, ServiceError> {
        self.service.refresh_permissions(caller).await?;
        let what = "listing inactive users";
        self.service.authorize_auditor(caller, what).await?;
        let setting = self.service.setting(DirectorySetting::DormantAfter)?;
        let revision = self.service.revision();
        let value = self
            .find_inactive(Some(caller), after_ms.unwrap_or(setting))
            .await?;
        Ok(AtRevision { value, revision })
    }

    /// Warns, disables or clears the warning of the next batch of accounts. The state machine
    /// checks each account again when it applies the command.
    pub(crate) async fn follow_inactivity(self, sweep: &mut Sweep) -> Result<(), ServiceError> {
        let hour = self.service.clock.now().0 / HOUR_MS;
        let after_ms = self.service.setting(DirectorySetting::DormantAfter)?;
        let limit = self.service.setting(DirectorySetting::DormantLimit)?;
        let is_outdated = sweep.hour != hour || sweep.after_ms != after_ms || sweep.limit != limit;
        if is_outdated {
            let report = self.find_inactive(None, after_ms).await?;
            if report.is_held() {
                let total = report.total;
                warn!(
                    event = "dormancy_held",
                    total,
                    "{total} accounts are inactive, which exceeds dormant_limit, so no account \
                     will be warned or disabled; review the accounts, then raise dormant_limit"
                );
            }
            *sweep = Sweep {
                hour,
                after_ms,
                limit,
                to_update: report.to_update,
            };
        }
        let left_for_later = sweep.to_update.len().saturating_sub(ACCOUNTS_PER_ROUND);
        let round = sweep.to_update.split_off(left_for_later);
        let proposals: Vec<_> = round
            .into_iter()
            .map(|account| Operation::HandleInactivity { account })
            .map(|operation| self.service.propose_audited(operation))
            .collect();
        // Wait for all proposals, and return the first error.
        join_all(proposals).await.into_iter().collect()
    }

    /// Scans all objects in batches, each of which waits for its turn among the searches. `caller`
    /// only decides whose turn that is; it is `None` for the leader's own scan.
    async fn find_inactive(
        self,
        caller: Option<&Caller>,
        after_ms: u64,
    ) -> Result<InactivityReport, ServiceError> {
        let limit = self.service.setting(DirectorySetting::DormantLimit)?;
        let mut report = InactivityReport {
            after_ms,
            limit,
            ..InactivityReport::default()
        };
        // Skip the scan if the feature is off and no warning is left to clear.
        if after_ms == 0 {
            let view = self.service.node.read()?;
            // The empty prefix matches every deadline.
            let warned = view.holders_with_prefix(DORMANCY_DEADLINE, "", 1)?;
            if warned.is_empty() {
                return Ok(report);
            }
        }
        let now = self.service.clock.now();
        let mut warnings_to_clear = Vec::new();
        // Begin at the lowest id. An empty batch ends the scan.
        let mut next = Some(ObjectId::from_bytes([0; 16]));
        while let Some(after) = next {
            turn(&SEARCHES, caller.and_then(Caller::source)).await;
            let view = self.service.node.read()?;
            let objects = view.objects_after(&after, OBJECTS_PER_VIEW)?;
            next = objects.last().map(|last| last.id);
            for account in objects {
                match InactivityState::evaluate(&view, &account, after_ms, now)? {
                    InactivityState::Unaffected => continue,
                    InactivityState::StaleWarning => {
                        warnings_to_clear.push(account.id);
                        continue;
                    }
                    InactivityState::NeedsWarning | InactivityState::Due => {
                        report.to_update.push(account.id)
                    }
                    InactivityState::Warned => {}
                }
                // The account is inactive, whether it has been warned or not.
                report.total += 1;
                if report.accounts.len() < LISTED_MAX {
                    report.accounts.push(InactiveAccount {
                        id: account.id,
                        login_name: account.username().to_owned(),
                        last_login: view.last_login(&account.id)?,
                        deadline: account.inactivity_deadline(),
                        has_email: !account.values(MAIL).is_empty(),
                    });
                }
            }
        }
        // Above the limit, nobody is warned or disabled, but obsolete warnings are still cleared.
        if report.is_held() {
            report.to_update.clear();
        }
        report.to_update.extend(warnings_to_clear);
        report
            .accounts
            .sort_by(|a, b| a.login_name.cmp(&b.login_name));
        Ok(report)
    }
}
