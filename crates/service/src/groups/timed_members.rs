//! Expiring memberships: those that managers assign, and those that users take temporarily.

use std::collections::BTreeSet;

use quorid_directory::{
    AttributeValue, MAY_JOIN, ObjectId, ObjectView as _, Operation, RequestId, SearchKey,
    StateView as _, TemporaryJoin, Time, TimedMembers, has_confirmed_factor, has_fresh_factor,
    latest_end,
};

use crate::{AtRevision, Caller, Groups, ServiceError, SessionUser, VisibleObject};

/// A group that a user may join.
#[derive(Debug)]
pub struct JoinableGroup {
    /// Id of the group.
    pub id: ObjectId,
    /// Name of the group.
    pub name: String,
    /// Longest membership that the user can get now, in ms.
    pub longest_ms: u64,
    /// Expiry of the user's current membership, if they have one.
    pub end: Option<Time>,
}

/// Reason why a session may not join a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinObstacle {
    /// The user has no confirmed second factor.
    NoConfirmedFactor,
    /// The login is too old, or used no second factor.
    StaleLogin,
}

impl Groups<'_> {
    /// Adds members to a group until a time, or makes their memberships permanent.
    pub async fn add_timed_members(
        self,
        caller: &Caller,
        timed: TimedMembers,
        request: Option<RequestId>,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        let group = timed.group.clone();
        self.propose_for_group(caller, &group, request, Operation::AddTimedMembers(timed))
            .await
    }

    /// Adds the user of a session to a group temporarily, or ends such a membership early.
    pub async fn join(self, caller: &Caller, joining: TemporaryJoin) -> Result<(), ServiceError> {
        let principal = self.service.authenticator().authenticate(caller).await?;
        self.service
            .submit(caller, principal, Operation::Join(joining))
            .await
            .map(drop)
    }

    /// The groups that a user may join and is not a permanent member of, sorted by name.
    pub fn joinable_groups(self, user: &SessionUser) -> Result<Vec<JoinableGroup>, ServiceError> {
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        let user_id = &user.account.id;
        let mut candidates = BTreeSet::new();
        let mut joinable = Vec::new();
        // A group's attribute `may_join` names the groups whose members may join it. So search that
        // attribute for each of the user's groups.
        for group in view.all_groups_of(user_id)? {
            let value = AttributeValue::Text(group.to_string());
            candidates.extend(view.indexed(&SearchKey::new(MAY_JOIN, &value))?);
        }
        let own_groups = view.groups_of(user_id)?;
        for id in candidates {
            let end = view.membership_end(&id, user_id)?;
            let is_permanent_member = end.is_none() && own_groups.contains(&id);
            if let Some(group) = view.object(&id)?
                && !is_permanent_member
                // There is no latest expiry if the user may not join the group.
                && let Some(latest_expiry) = latest_end(&view, &group, user_id, now)?
            {
                joinable.push(JoinableGroup {
                    id,
                    name: group.group_name().to_owned(),
                    longest_ms: latest_expiry.0 - now.0,
                    end,
                });
            }
        }
        joinable.sort_by_cached_key(|group| group.name.to_lowercase());
        Ok(joinable)
    }

    /// The reason why a session cannot join groups now, if there is one.
    pub fn join_obstacle(self, user: &SessionUser) -> Result<Option<JoinObstacle>, ServiceError> {
        let view = self.service.node.read()?;
        if !has_confirmed_factor(&view.tokens_at(&user.account.id, None)?) {
            return Ok(Some(JoinObstacle::NoConfirmedFactor));
        }
        let now = self.service.clock.now();
        let is_fresh = has_fresh_factor(&view, (user.logged_in, user.login), now)?;
        Ok((!is_fresh).then_some(JoinObstacle::StaleLogin))
    }
}
