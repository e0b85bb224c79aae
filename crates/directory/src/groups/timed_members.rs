//! Expiring memberships, and groups that users may join temporarily.
//!
//! **Invariant:** only [`TimedMembers`] without an expiry makes an expiring membership permanent.
//! Adding the member again keeps the expiry. So does deleting the group or the member: once it has
//! expired, a restore no longer brings the membership back.
//!
//! In names, the *end* of a membership is the time at which it expires.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    apps::access::Memberships,
    authentication::{
        factor::{LoginMethod, has_confirmed_factor},
        token::TokenPurpose,
    },
    engine::{
        command::{GroupMemberEdits, ObjectSelector, Principal},
        event::StateChangeEvent,
        execute::{
            Execution, ObjectEdits, OperationExecution, RuleResult, check_version, find, reject,
        },
        level::FeatureLevel,
        rejection::Rejection,
        view::{ObjectView, StateView},
    },
    groups::{
        delegation::Term,
        members::{GroupMembership, all_groups_of},
    },
    model::{
        Revision, Time,
        id::ObjectId,
        object::DirectoryObject,
        schema::{LONGEST_MEMBERSHIP, MAY_JOIN},
        syntax::{AttributeSyntax, ValueError, token_lifetime_ms},
    },
    permissions::{Action, Role, role_needed},
    site::settings::DirectorySetting,
};

/// Maximum length of the reason for a membership, in bytes.
pub(crate) const REASON_BYTES_MAX: usize = 256;
/// Longest membership that users can give themselves in a group without `longest_membership`, in
/// ms.
const DEFAULT_LONGEST_MS: u64 = 60 * 60 * 1_000;

/// Members to add to a group temporarily. Existing members get the new expiry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimedMembers {
    /// The group to change.
    pub group: ObjectSelector,
    /// Reject the change unless the group has this version; `None` accepts any version.
    pub expected_version: Option<Revision>,
    /// Accounts and groups.
    pub members: Vec<ObjectSelector>,
    /// Time from the command until expiry, in ms. Without it and without `expires`, the memberships
    /// become permanent.
    pub duration_ms: Option<u64>,
    /// Time of the expiry, instead of `duration_ms`. It needs feature level 16.
    pub expires: Option<Time>,
    /// Text for the history. It may be empty.
    pub reason: String,
}

/// A user's request to be a member of a group for a while.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TemporaryJoin {
    /// A group whose `may_join` names one of the user's groups.
    pub group: ObjectId,
    /// Time from the command until expiry, in ms. It is capped by [`latest_end`]. With 0, the user
    /// leaves early.
    pub duration_ms: u64,
    /// Text for the history.
    pub reason: String,
}

/// The expiry of a membership before and after a change. It is `None` for a permanent member and
/// for a non-member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EndChange {
    /// The account or group whose membership it is.
    pub member: ObjectId,
    /// The expiry before the change.
    pub before: Option<Time>,
    /// The expiry after the change.
    pub after: Option<Time>,
}

/// Parses the reason for a membership: one line, which may be empty.
pub fn parse_reason(text: &str) -> Result<String, ValueError> {
    if text.trim().is_empty() {
        return Ok(String::new());
    }
    let line = AttributeSyntax::Line {
        bytes_max: REASON_BYTES_MAX,
    };
    Ok(line.parse(text)?.to_string())
}

/// A group that contains an object, by the path that lasts longest.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReachedGroup {
    pub(crate) group: ObjectId,
    /// The direct member of the group on that path: the object, or another group.
    pub(crate) member: ObjectId,
    /// The earliest expiry on that path; [`Time::NEVER`] if all its memberships are permanent.
    pub(crate) until: Time,
}

/// All groups that contain an object at this time, the nearest first. Below feature level 14, a
/// membership counts until the leader has removed it.
pub(crate) fn reached_groups<V: Memberships>(
    view: &V,
    object: &ObjectId,
    now: Time,
) -> Result<Vec<ReachedGroup>, V::Error> {
    let has_ends = view.has_ends()?;
    // Collect every unexpired direct membership on the paths from the object outwards, each
    // with its own expiry.
    let mut memberships = Vec::new();
    let nearest_first = all_groups_of(object, |&member| {
        let mut groups = Vec::new();
        for group in view.groups_of(&member)? {
            let end = if has_ends {
                view.end(&group, &member)?
            } else {
                None
            };
            let until = end.unwrap_or(Time::NEVER);
            if now < until || view.level()? < FeatureLevel::STATED_ACCESS {
                groups.push(group);
                memberships.push(ReachedGroup {
                    group,
                    member,
                    until,
                });
            }
        }
        Ok(groups)
    })?;
    let best_paths = longest_lasting_paths(&memberships);
    Ok(nearest_first
        .iter()
        .map(|group| best_paths[group])
        .collect())
}

/// The longest-lasting path to each group, given the direct memberships on the way, nearest first.
/// A path lasts until its first membership expires.
fn longest_lasting_paths(memberships: &[ReachedGroup]) -> BTreeMap<ObjectId, ReachedGroup> {
    // A path to a member comes before that member's groups, so one round finds a path to every
    // group. But a longer-lasting path to a member may come later, so repeat until no round
    // replaces a path.
    let mut best_paths = BTreeMap::<ObjectId, ReachedGroup>::new();
    let mut has_replaced_path = true;
    while has_replaced_path {
        has_replaced_path = false;
        for mut path in memberships.iter().copied() {
            if let Some(path_to_member) = best_paths.get(&path.member) {
                path.until = path.until.min(path_to_member.until);
            }
            let known = best_paths.get(&path.group);
            if known.is_none_or(|known| known.until < path.until) {
                has_replaced_path |= known.is_some();
                best_paths.insert(path.group, path);
            }
        }
    }
    best_paths
}

/// The latest expiry of a membership that a user may give themselves now; `None` if they may not
/// join the group. It is no later than the expiry of the membership that lets them join.
pub fn latest_end<V: StateView>(
    view: &V,
    group: &DirectoryObject,
    user: &ObjectId,
    now: Time,
) -> Result<Option<Time>, V::Error> {
    // Members of the groups in `may_join` are eligible, for as long as they are members.
    let eligible: Vec<_> = group.referenced_ids(MAY_JOIN).collect();
    let mut groups = reached_groups(view, user, now)?;
    groups.retain(|path| eligible.contains(&path.group));
    let eligible_until = groups.iter().map(|path| path.until).max();
    let longest_ms =
        token_lifetime_ms(group.text(LONGEST_MEMBERSHIP)).unwrap_or(DEFAULT_LONGEST_MS);
    Ok(eligible_until
        .filter(|eligible_until| *eligible_until > now)
        .map(|eligible_until| eligible_until.min(now.after(longest_ms))))
}

/// Whether a login at the time `logged_in` has used MFA, and is recent enough to need no
/// re-authentication.
pub fn has_fresh_factor<O: ObjectView>(
    objects: &O,
    (logged_in, method): (Time, LoginMethod),
    now: Time,
) -> Result<bool, O::Error> {
    Ok(method.used_factor()
        && now < logged_in.after(objects.setting(DirectorySetting::FreshLogin)?))
}

impl<V: StateView> OperationExecution<'_, V> {
    pub(crate) fn add_timed_members(self, timed: &TimedMembers) -> RuleResult<V> {
        let group = find(self.view, &timed.group)?;
        let members = GroupMemberEdits {
            add: timed.members.clone(),
            remove: Vec::new(),
        };
        let duration_ms = match timed.expires {
            Some(expires) => Some(expires.0.saturating_sub(self.stamp.time.0)),
            None => timed.duration_ms,
        };
        if self.acts_as_owner(&group)? {
            check_version(&group, timed.expected_version)?;
            let term = duration_ms.map_or(Term::Permanent, Term::Milliseconds);
            return self.change_as_owner(group, &members, term, &timed.reason);
        }
        self.check_permissions(Action::ChangeMembers(&group))?;
        check_version(&group, timed.expected_version)?;
        let end = duration_ms.map(|ms| self.stamp.time.after(ms));
        let mut ends = BTreeMap::new();
        for member in &timed.members {
            ends.insert(find(self.view, member)?.id, end);
        }
        self.change_timed(group, &members, &ends, &timed.reason)
    }

    /// Adds the client to a group for a limited time, or with a duration of 0 removes it. A
    /// permanent membership stays permanent, and a longer one keeps its expiry. The client needs a
    /// session, and to join also a recent login with MFA.
    pub(crate) fn join(self, joining: &TemporaryJoin) -> RuleResult<V> {
        let view = self.view;
        let now = self.stamp.time;
        let Principal::Token { id, account } = self.principal else {
            return reject(Rejection::OutOfScope { needed: None });
        };
        let selector = ObjectSelector::AccountId(*account);
        // No token is revoked here. Every valid session has this permission on its own account, so
        // the check only ensures that the session is valid.
        self.check_permissions(Action::RevokeTokens(&find(view, &selector)?))?;
        let Some(session) = view
            .token(id)?
            .filter(|token| token.purpose == TokenPurpose::Session)
        else {
            return reject(Rejection::OutOfScope { needed: None });
        };
        // A missing group and one that the user may not join get the same error.
        let Some(group) = view.object(&joining.group)? else {
            return Err(role_needed(Role::UserManager));
        };
        let Some(latest_expiry) = latest_end(view, &group, account, now)? else {
            return Err(role_needed(Role::UserManager));
        };
        let current_expiry = view.membership_end(&group.id, account)?;
        // A permanent member neither gets an expiry nor leaves this way.
        if current_expiry.is_none() && view.groups_of(account)?.contains(&group.id) {
            return Ok(Execution::unchanged(group));
        }
        let mut members = GroupMemberEdits::default();
        if joining.duration_ms == 0 {
            members.remove.push(selector);
            return self.change_timed(group, &members, &BTreeMap::new(), &joining.reason);
        }
        // The login must just have used MFA, and the user must have a factor that cannot have been
        // added with only a stolen password.
        if !has_fresh_factor(view, (session.created.time, session.login), now)?
            || !has_confirmed_factor(&view.tokens_at(account, None)?)
        {
            return reject(Rejection::SecondFactorNeeded { account: *account });
        }
        members.add.push(selector);
        let requested_expiry = latest_expiry.min(now.after(joining.duration_ms));
        let expiry =
            current_expiry.map_or(requested_expiry, |current| current.max(requested_expiry));
        let ends = BTreeMap::from([(*account, Some(expiry))]);
        self.change_timed(group, &members, &ends, &joining.reason)
    }

    /// Removes expired memberships of a group. The group or a member may be deleted.
    pub(crate) fn end_memberships(
        self,
        group: ObjectId,
        expired: &[GroupMembership],
    ) -> RuleResult<V> {
        let view = self.view;
        let existing = view.object(&group)?;
        let former_of_group: BTreeSet<_> = view.former_memberships(&group)?.into_iter().collect();
        let mut events = Vec::new();
        let mut members = GroupMemberEdits::default();
        for &membership in expired {
            let GroupMembership { kind, member, .. } = membership;
            events.push(membership.clear_end());
            // Where the membership is stored depends on which side is deleted. If both exist, it is
            // an ordinary one. Otherwise a deleted side keeps it as a *former membership*, which a
            // restore would bring back.
            if existing.is_some() && view.object(&member)?.is_some() {
                members.remove.push(ObjectSelector::from_id(kind, member));
            } else if former_of_group.contains(&membership) {
                events.push(StateChangeEvent::FormerMembershipRemoved {
                    deleted_id: group,
                    membership,
                });
            } else if view.former_memberships(&member)?.contains(&membership) {
                events.push(StateChangeEvent::FormerMembershipRemoved {
                    deleted_id: member,
                    membership,
                });
            } else if view.is_member(&membership)? {
                // The group is deleted but large, so its memberships are still stored
                // (`suspended.rs`).
                events.push(StateChangeEvent::MemberRemoved(membership));
            }
        }
        let mut executed = match existing {
            Some(group) => {
                self.change_timed(group, &members, &BTreeMap::new(), "the time is over")?
            }
            None => self.no_change(),
        };
        executed.events.extend(events);
        Ok(executed)
    }

    /// Changes members, sets the expiries in `ends` (`None` for permanent), and puts `reason` into
    /// the history record. The caller must have checked the client's permissions.
    pub(crate) fn change_timed(
        self,
        group: DirectoryObject,
        members: &GroupMemberEdits,
        ends: &BTreeMap<ObjectId, Option<Time>>,
        reason: &str,
    ) -> RuleResult<V> {
        let changes = ObjectEdits {
            members: Some(members),
            ends,
            ..ObjectEdits::attributes(&[])
        };
        let mut executed = self.change(group, &changes)?;
        if let Some(record) = executed.record_mut() {
            let truncated = &reason[..reason.floor_char_boundary(REASON_BYTES_MAX)];
            truncated.clone_into(&mut record.reason);
        }
        Ok(executed)
    }
}
