//! Adds users to a group at a target, and removes them.
//!
//! A removal has three forms: a `PATCH` with a filter in its path, a `PATCH` that lists the members
//! as values, and a `PUT` of the whole group. The last two can remove other members too, so they
//! are fallbacks. A feature is `proven` once a request that needs it has worked.

use http::{Method, StatusCode};
use quorid_directory::provisioning::Feature;
use serde_json::{Value, json};

use super::{
    remote::{Kind, Remote},
    resource::{Resource, entries, text},
    search::Lookup,
};
use crate::provisioning::failure::{Blame, Failure};

/// Maximum number of members in one request. AWS accepts no more.
pub(super) const MEMBERS_MAX: usize = 100;

/// The result of the first attempt to remove members, by a `PATCH` with a filter.
enum FilterRemoval {
    /// It was not sent, because an admin has declared the filter unsupported.
    Skipped,
    /// The target has accepted it or matched no member. The result is not confirmed yet.
    Accepted,
    /// The target has rejected it in a way that may mean that it does not support the filter.
    Rejected(Failure),
}

impl Remote {
    /// Reads a group, and notes if it shows members.
    pub(super) async fn group(&mut self, id: &str) -> Result<Lookup, Failure> {
        let group = self.lookup(Kind::Group, id, &[]).await?;
        if matches!(&group, Lookup::Found(group) if !group.members().is_empty()) {
            self.prove(Feature::MemberList);
        }
        Ok(group)
    }

    /// Adds members; those already in the group cause no error. `is_adopted` means that the group
    /// may have members that Quorid did not add.
    pub(super) async fn add_members(
        &mut self,
        group: &str,
        users: &[&str],
        is_adopted: bool,
    ) -> Result<(), Failure> {
        let addition = vec![by_value("add", users)];
        let mut failure = match self.patch_members(group, addition).await {
            Ok(_) => return self.note_shown_members(group).await,
            Err(failure) if failure.is(StatusCode::CONFLICT) && users.len() == 1 => return Ok(()),
            Err(failure) if failure.is_refusal() && failure.blame != Blame::Target => failure,
            Err(failure) => return Err(failure),
        };
        // The `PATCH` was rejected. The group shows whether the users are members already, or
        // whether a `PUT` is needed.
        match self.group(group).await? {
            Lookup::Found(resource) if count_members(&resource, users) == users.len() => Ok(()),
            Lookup::Found(resource) if self.lacks_patch(&failure) => {
                self.check_put(&resource, is_adopted)?;
                self.put_members(resource, users, /* adds */ true).await
            }
            Lookup::Absent => Err(Failure::object(
                "the group no longer exists in the app; the next comparison recreates it",
            )),
            Lookup::Found(_) if failure.is(StatusCode::NOT_FOUND) => {
                failure.text +=
                    "; if the app does not support PATCH for groups, add patch to scim_lacks";
                Err(failure)
            }
            Lookup::Found(_) | Lookup::Unreadable => Err(failure),
        }
    }

    /// Removes members; those not in the group cause no error. Each removal is verified if the
    /// target returns members, because some targets accept it without effect.
    pub(super) async fn remove_members(
        &mut self,
        group: &str,
        users: &[&str],
    ) -> Result<(), Failure> {
        let configured_missing = self.options.missing_features;
        // First try the removal by filter.
        let attempt = if configured_missing.contains(Feature::MemberFilter) {
            FilterRemoval::Skipped
        } else {
            match self.patch_members(group, by_filter(users)).await {
                Ok(answer) => {
                    // A response that shows other members, but none of the users, is a
                    // confirmation.
                    let is_shown = |group: &Resource| !group.members().is_empty();
                    let group = Resource::new(answer).filter(is_shown);
                    if group.is_some_and(|group| count_members(&group, users) == 0) {
                        self.prove(Feature::MemberFilter);
                        return Ok(());
                    }
                    FilterRemoval::Accepted
                }
                // `noTarget` means that the filter has matched no member (RFC 7644, section 3.12).
                Err(rejection) if rejection.scim_type == "noTarget" && users.len() == 1 => {
                    FilterRemoval::Accepted
                }
                // Only these may mean that the filter is unsupported. With several users, one of
                // them may be the cause of a 400, and other server errors may be transient.
                Err(rejection)
                    if matches!(rejection.status.map(u16::from), Some(404 | 405 | 501))
                        || (rejection.is(StatusCode::BAD_REQUEST) && users.len() == 1) =>
                {
                    FilterRemoval::Rejected(rejection)
                }
                Err(other) => return Err(other),
            }
        };
        // Then read the group to see whether the users are gone.
        let resource = match self.group(group).await? {
            Lookup::Absent => return Ok(()),
            Lookup::Found(resource) => Some(resource),
            Lookup::Unreadable => None,
        };
        let shows_none_of_users = resource
            .as_ref()
            .is_none_or(|resource| count_members(resource, users) == 0);
        if shows_none_of_users && matches!(attempt, FilterRemoval::Accepted) {
            self.prove(Feature::MemberFilter);
            return Ok(());
        }
        // The target is known to show members, so the users are not in the group.
        if shows_none_of_users && resource.is_some() && self.proven.contains(Feature::MemberList) {
            return Ok(());
        }
        // The removal is not confirmed: retry it, fall back to another form, or fail.
        match (attempt, resource) {
            // The filter has worked before, so the target may only be slow to show the result. The
            // riskier removal by value waits for the next attempt.
            (FilterRemoval::Accepted, _) if self.proven.contains(Feature::MemberFilter) => {
                self.proven.remove(Feature::MemberFilter);
                Err(still_member_error())
            }
            (FilterRemoval::Rejected(failure), Some(resource)) if self.lacks_patch(&failure) => {
                self.check_put(&resource, /* may_have_members */ false)?;
                if shows_none_of_users {
                    return Ok(());
                }
                self.put_members(resource, users, /* adds */ false).await
            }
            (FilterRemoval::Rejected(failure), _) if failure.is(StatusCode::NOT_FOUND) => {
                self.repeat_removal(group, users, shows_none_of_users).await
            }
            (FilterRemoval::Skipped, resource) => {
                self.remove_by_value(group, resource.as_ref(), users).await
            }
            // The filter has worked before, so another form would not help.
            (FilterRemoval::Rejected(failure), _)
                if self.proven.contains(Feature::MemberFilter) =>
            {
                Err(failure)
            }
            // A removal by value may remove all members. It is tried only if the target shows them,
            // so that they can be added again.
            (_, Some(resource)) if !shows_none_of_users && !self.misreads_values => {
                self.remove_by_value(group, Some(&resource), users).await
            }
            (FilterRemoval::Rejected(mut failure), _) if shows_none_of_users => {
                failure.text += "; if the app expects removed members to be listed as values, add member_filter to \
                    scim_lacks";
                Err(failure)
            }
            (FilterRemoval::Rejected(failure), _) => Err(failure),
            (FilterRemoval::Accepted, _) => Err(still_member_error()),
        }
    }

    /// Sends a removal by filter again after a 404. A second 404 for a single user whom the group
    /// does not show means that the user is no member, provided that the target still works.
    async fn repeat_removal(
        &mut self,
        group: &str,
        users: &[&str],
        shows_none_of_users: bool,
    ) -> Result<(), Failure> {
        match self.patch_members(group, by_filter(users)).await {
            Err(again)
                if again.is(StatusCode::NOT_FOUND) && shows_none_of_users && users.len() == 1 =>
            {
                self.probe(Kind::Group).await
            }
            Err(again) => Err(again),
            Ok(_) => match self.group(group).await? {
                Lookup::Found(after) if count_members(&after, users) > 0 => {
                    Err(still_member_error())
                }
                Lookup::Found(_) | Lookup::Absent | Lookup::Unreadable => Ok(()),
            },
        }
    }

    /// Removes members by listing them as values. A server that follows the RFC ignores the values
    /// and removes all members, so the others that it returned `before` are added again.
    async fn remove_by_value(
        &mut self,
        group: &str,
        before: Option<&Resource>,
        users: &[&str],
    ) -> Result<(), Failure> {
        self.patch_members(group, vec![by_value("remove", users)])
            .await?;
        let (Some(before), Lookup::Found(after)) = (before, self.group(group).await?) else {
            return Ok(());
        };
        let old_members = before.members();
        let new_members = after.members();
        let lost = old_members.difference(&new_members).map(String::as_str);
        let lost: Vec<_> = lost.filter(|member| !users.contains(member)).collect();
        if !lost.is_empty() {
            self.misreads_values = true;
            for members in lost.chunks(MEMBERS_MAX) {
                self.patch_members(group, vec![by_value("add", members)])
                    .await?;
            }
            return Ok(());
        }
        if count_members(&after, users) > 0 {
            return Err(still_member_error());
        }
        self.lacks.insert(Feature::MemberFilter);
        Ok(())
    }

    /// Refuses a `PUT` of a group whose members may be hidden, because it would remove them.
    pub(super) fn check_put(
        &self,
        group: &Resource,
        may_have_members: bool,
    ) -> Result<(), Failure> {
        let may_hide = may_have_members
            && group.members().is_empty()
            && !self.proven.contains(Feature::MemberList);
        if may_hide
            || self.is_lacking(Feature::MemberList)
            || self.options.missing_features.contains(Feature::Put)
        {
            return Err(unsafe_put_error());
        }
        Ok(())
    }

    /// Replaces the whole group with `PUT`. Adds `users` if `adds`, and removes them otherwise.
    async fn put_members(
        &mut self,
        group: Resource,
        users: &[&str],
        adds: bool,
    ) -> Result<(), Failure> {
        let mut body = group.edited(Kind::Group, &[]);
        let mut members = entries(&body["members"]).to_vec();
        members.retain(|member| !users.contains(&text(&member["value"]).as_str()));
        if adds {
            members.extend(users.iter().map(|id| json!({"value": id})));
        }
        body["members"] = members.into();
        self.request(Method::PUT, &Kind::Group.location(&group.id), Some(body))
            .await?;
        self.note_refused(Feature::Patch);
        match self.group(&group.id).await? {
            Lookup::Found(after) if adds && count_members(&after, users) < users.len() => {
                if after.members().is_empty() {
                    self.lacks.insert(Feature::MemberList);
                }
                Err(Failure::object(
                    "it accepts the member, but does not show that member in the group",
                ))
            }
            Lookup::Found(after) if !adds && count_members(&after, users) > 0 => {
                Err(still_member_error())
            }
            Lookup::Found(_) | Lookup::Absent | Lookup::Unreadable => Ok(()),
        }
    }

    /// Finds out, after the first addition, whether the target shows members.
    async fn note_shown_members(&mut self, group: &str) -> Result<(), Failure> {
        if !self.proven.contains(Feature::MemberList)
            && !self.is_lacking(Feature::MemberList)
            && matches!(self.group(group).await?, Lookup::Found(resource) if resource.members().is_empty())
        {
            self.lacks.insert(Feature::MemberList);
        }
        Ok(())
    }

    /// Sends a `PATCH` of a group. If an admin has declared `PATCH` unsupported, fails with a 405
    /// without a request, so that callers take the same fallback as after a real one.
    async fn patch_members(
        &mut self,
        group: &str,
        operations: Vec<Value>,
    ) -> Result<Value, Failure> {
        if self.options.missing_features.contains(Feature::Patch) {
            let why = "scim_lacks includes patch, and the group cannot be read";
            return Err(Failure::object(why).with_status(StatusCode::METHOD_NOT_ALLOWED));
        }
        let answer = self.patch(&Kind::Group.location(group), operations).await?;
        self.prove(Feature::Patch);
        Ok(answer)
    }

    /// Whether a refused `PATCH` of a group that exists means that there is no such method.
    fn lacks_patch(&self, failure: &Failure) -> bool {
        self.is_lacking(Feature::Patch)
            || (failure.is(StatusCode::METHOD_NOT_ALLOWED) && !self.proven.contains(Feature::Patch))
    }
}

/// Number of the users that a group shows as members.
fn count_members(group: &Resource, users: &[&str]) -> usize {
    let members = group.members();
    users.iter().filter(|user| members.contains(**user)).count()
}

fn by_value(op: &str, users: &[&str]) -> Value {
    let members: Vec<_> = users.iter().map(|id| json!({"value": id})).collect();
    json!({"op": op, "path": "members", "value": members})
}

fn by_filter(users: &[&str]) -> Vec<Value> {
    let removal = |id| json!({"op": "remove", "path": format!("members[value eq {}]", json!(id))});
    users.iter().map(removal).collect()
}

fn still_member_error() -> Failure {
    Failure::object("it accepts the removal, but shows the user as a member")
}

pub(super) fn unsafe_put_error() -> Failure {
    let why = "it does not accept PATCH for this change, and a PUT of the group could remove members that it does \
        not show";
    Failure::object(why).with_status(StatusCode::METHOD_NOT_ALLOWED)
}
