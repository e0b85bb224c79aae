//! Inactive accounts: users who have not logged in for the time in the setting `dormant_after`.
//!
//! A warning stores `dormancy_deadline`, and the account is disabled at that time. Disabling it
//! removes the deadline, so an account that somebody enables again gets a new warning first.
//!
//! **Invariant:** the leader only proposes accounts that may be inactive, and proposes none if
//! there are too many. The state machine decides on each one. No account is disabled without a
//! stored warning, and no admin unless another active admin remains.

use crate::{
    accounts::holds::Hold,
    engine::{
        execute::{Execution, ObjectEdits, OperationExecution, RuleResult, find_account},
        level::FeatureLevel,
        view::StateView,
    },
    model::{
        DAY_MS, Time,
        edit::{AttributeEdit, EditAction},
        id::ObjectId,
        object::{DirectoryObject, ObjectKind, time_value, unix_ms},
        schema::{DISABLED, DORMANCY_DEADLINE, NEVER_DORMANT, VALID_FROM},
        value::AttributeValue,
    },
    permissions::{Role, has_permanent_admin, roles_of},
    site::settings::DirectorySetting,
};

/// Time from the warning to the deadline.
const GRACE_MS: u64 = 14 * DAY_MS;
/// Reason in the record of the change that disables an account. Stored records depend on the text.
pub(crate) const REASON: &str = "the account is dormant";

/// The state of an account with respect to inactivity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InactivityState {
    /// The account is in use, is exempt, or cannot log in anyway.
    Unaffected,
    /// The account is inactive and needs a warning.
    NeedsWarning,
    /// The account was warned, and its deadline has not passed.
    Warned,
    /// The deadline has passed, so the account is to be disabled.
    Due,
    /// The account has a warning that no longer applies.
    StaleWarning,
}

impl InactivityState {
    /// Determines the state of an account. `after_ms` is the value of `dormant_after`.
    pub fn evaluate<V: StateView>(
        view: &V,
        account: &DirectoryObject,
        after_ms: u64,
        now: Time,
    ) -> Result<Self, V::Error> {
        // An admin (`Role::Operator`) is exempt unless an active admin without an expiry remains.
        let is_active = |admin: &DirectoryObject| Ok(!is_unused(view, admin, after_ms, now)?);
        let mut is_inactive = is_unused(view, account, after_ms, now)?;
        if is_inactive && roles_of(view, &account.id)?.contains(&Role::Operator) {
            is_inactive = has_permanent_admin(view, now, is_active)?;
        }
        let deadline = match account.inactivity_deadline() {
            Some(deadline) => deadline,
            None if is_inactive => return Ok(Self::NeedsWarning),
            None => return Ok(Self::Unaffected),
        };
        // A login since the warning cancels it. This needs its own check: with a short
        // `dormant_after`, the user can be inactive again before the deadline.
        let warned_at = Time(deadline.0.saturating_sub(GRACE_MS));
        if !is_inactive || view.last_login(&account.id)? >= Some(warned_at.day()) {
            Ok(Self::StaleWarning)
        } else if now < deadline {
            Ok(Self::Warned)
        } else {
            Ok(Self::Due)
        }
    }
}

impl DirectoryObject {
    /// The time at which an inactive account is disabled; `None` without a warning.
    pub fn inactivity_deadline(&self) -> Option<Time> {
        self.texts(DORMANCY_DEADLINE).find_map(unix_ms).map(Time)
    }
}

/// Whether a user has not logged in for `after_ms`, counted at the earliest from their creation and
/// their `valid_from`. False for exempt accounts, and if `after_ms` is 0, which turns the feature
/// off.
fn is_unused<V: StateView>(
    view: &V,
    account: &DirectoryObject,
    after_ms: u64,
    now: Time,
) -> Result<bool, V::Error> {
    if after_ms == 0
        || account.kind != ObjectKind::User
        || !account.may_log_in(now)
        || account.is_set(NEVER_DORMANT)
    {
        return Ok(false);
    }
    let valid_from = account.texts(VALID_FROM).find_map(unix_ms).map(Time);
    // The latest of the last login, `valid_from` and the creation. The first two may be missing.
    let last_use = view
        .last_login(&account.id)?
        .max(valid_from)
        .unwrap_or_default()
        .max(account.created.time);
    // Only the day of a login is stored, so count from the end of that day.
    Ok(last_use.day().after(DAY_MS).after(after_ms) <= now)
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Warns or disables an inactive account, or clears an obsolete warning. The state is evaluated
    /// again, because the user may have logged in since the leader's scan.
    pub(crate) fn follow_inactivity(self, account: ObjectId) -> RuleResult<V> {
        let view = self.view;
        let now = self.stamp.time;
        let account = find_account(view, account)?;
        let after_ms = view.setting(DirectorySetting::DormantAfter)?;
        let clear_warning = AttributeEdit {
            attribute: DORMANCY_DEADLINE,
            action: EditAction::Clear,
        };
        let inactivity = InactivityState::evaluate(view, &account, after_ms, now)?;
        let edits = match inactivity {
            InactivityState::Unaffected | InactivityState::Warned => {
                return Ok(Execution::unchanged(account));
            }
            InactivityState::NeedsWarning => {
                // Round down to seconds, so that the day of the warning can be derived from the
                // deadline.
                let deadline = Time(now.0 - now.0 % 1_000).after(GRACE_MS);
                vec![AttributeEdit::set(DORMANCY_DEADLINE, time_value(deadline))]
            }
            InactivityState::Due if view.level()? >= FeatureLevel::HOLDS => {
                vec![clear_warning, Hold::Inactivity.add()]
            }
            // Older feature levels have no holds, and set `disabled` directly.
            InactivityState::Due => vec![
                clear_warning,
                AttributeEdit::set(DISABLED, AttributeValue::Text("true".to_owned())),
            ],
            InactivityState::StaleWarning => vec![clear_warning],
        };
        let mut execution = self.change(account, &ObjectEdits::attributes(&edits))?;
        if inactivity == InactivityState::Due
            && let Some(record) = execution.record_mut()
        {
            REASON.clone_into(&mut record.reason);
        }
        Ok(execution)
    }
}
