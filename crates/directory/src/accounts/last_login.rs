//! The day of each account's last login. It is stored apart from the account: a login is not a
//! change, so it has neither a record in the history nor an effect on the account's version.

use crate::{
    engine::{
        event::StateChangeEvent,
        execute::{OperationExecution, RuleResult, find_account},
        level::FeatureLevel,
        view::StateView,
    },
    model::{Time, id::ObjectId},
};

/// Whether a login at this time must be stored: it is the account's first one on that day (UTC).
pub fn should_store_login<V: StateView>(
    view: &V,
    account: &ObjectId,
    now: Time,
) -> Result<bool, V::Error> {
    Ok(view.level()? >= FeatureLevel::LAST_LOGINS && view.last_login(account)? != Some(now.day()))
}

/// The event that stores a login, if it must be stored.
pub(crate) fn login_event<V: StateView>(
    view: &V,
    account: ObjectId,
    now: Time,
) -> Result<Option<StateChangeEvent>, V::Error> {
    let day = now.day();
    Ok(should_store_login(view, &account, now)?
        .then_some(StateChangeEvent::LastLoginStored { account, day }))
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Stores that an account has logged in with its password.
    pub(crate) fn store_login(self, account: ObjectId) -> RuleResult<V> {
        find_account(self.view, account)?;
        let event = login_event(self.view, account, self.stamp.time)?;
        Ok(self.without_record(event.into_iter().collect()))
    }
}
