//! An account with its groups, read once for several decisions.

use std::iter::successors;

use crate::{
    engine::view::{ObjectView, StateView},
    groups::timed_members::{ReachedGroup, reached_groups},
    model::{Time, id::ObjectId, object::DirectoryObject},
};

/// The part of a [`StateView`] that an [`Applicant`] needs, and that is known for the past too.
pub trait Memberships: ObjectView {
    /// Whether any membership may have an expiry; if not, [`end`](Self::end) need not be called.
    /// See [`StateView::has_membership_ends`].
    fn has_ends(&self) -> Result<bool, Self::Error>;

    /// The expiry of a membership, if it has one. See [`StateView::membership_end`].
    fn end(&self, group: &ObjectId, member: &ObjectId) -> Result<Option<Time>, Self::Error>;

    /// A group's values of its name, `grants`, `shared_role` and `group_path`, in this order. See
    /// [`StateView::claimed_texts`].
    fn claims(&self, group: &ObjectId) -> Result<[Vec<String>; 4], Self::Error>;
}

impl<V: StateView> Memberships for V {
    fn has_ends(&self) -> Result<bool, V::Error> {
        self.has_membership_ends()
    }

    fn end(&self, group: &ObjectId, member: &ObjectId) -> Result<Option<Time>, V::Error> {
        self.membership_end(group, member)
    }

    fn claims(&self, group: &ObjectId) -> Result<[Vec<String>; 4], V::Error> {
        self.claimed_texts(group)
    }
}

/// A user or an M2M app that requests access.
#[derive(Debug, Clone)]
pub struct Applicant {
    /// The account.
    pub account: DirectoryObject,
    /// Whether an unauthenticated client may control the account, because it created the account or
    /// set its password. [`read`](Self::read) uses only `is_vouched`. In a directory where anyone
    /// may create accounts, callers also set this from the history.
    pub is_stranger: bool,
    /// The direct and indirect groups. Each names the `member` through which the account is in it:
    /// the account itself, or a nested group.
    groups: Vec<ReachedGroup>,
    /// Names of the groups, each with the expiry of the membership.
    names: Vec<(String, Time)>,
    /// Values of `grants` of the groups, `SERVICE:ROLE` or `SERVICE:SCOPE`, each with the expiry of
    /// the membership.
    grants: Vec<(String, Time)>,
    /// Values of `shared_role` of the groups.
    shared_roles: Vec<String>,
    /// Values of `group_path` of the direct groups.
    group_paths: Vec<String>,
}

impl Applicant {
    /// Reads the groups that the account has at this time, also the indirect ones.
    pub fn read<V: Memberships>(
        view: &V,
        account: DirectoryObject,
        now: Time,
    ) -> Result<Self, V::Error> {
        let mut applicant = Self::without_grants(view, account, now)?;
        for reach in &applicant.groups {
            let [name, grants, shared_role, path] = view.claims(&reach.group)?;
            let with_end = |text| (text, reach.until);
            applicant.names.extend(name.into_iter().map(with_end));
            applicant.grants.extend(grants.into_iter().map(with_end));
            applicant.shared_roles.extend(shared_role);
            if reach.member == applicant.account.id {
                applicant.group_paths.extend(path);
            }
        }
        Ok(applicant)
    }

    /// Reads the memberships alone, for a decision that needs no roles or scopes.
    pub(crate) fn without_grants<V: Memberships>(
        view: &V,
        account: DirectoryObject,
        now: Time,
    ) -> Result<Self, V::Error> {
        Ok(Self {
            groups: reached_groups(view, &account.id, now)?,
            is_stranger: account.is_vouched == Some(false),
            account,
            names: Vec::new(),
            grants: Vec::new(),
            shared_roles: Vec::new(),
            group_paths: Vec::new(),
        })
    }

    /// The names of the groups, the nearest first, each with the end of the membership.
    pub fn group_names(&self) -> &[(String, Time)] {
        &self.names
    }

    pub(super) fn group_ids(&self) -> impl Iterator<Item = ObjectId> {
        self.groups.iter().map(|reach| reach.group)
    }

    pub(super) fn shared_roles(&self) -> &[String] {
        &self.shared_roles
    }

    /// The paths of the groups that the account is in directly, with
    /// [escaped](super::entitlements::escape) names.
    pub fn group_paths(&self) -> &[String] {
        &self.group_paths
    }

    /// The time at which the account loses the first of its groups, or [`Time::NEVER`].
    pub fn earliest_membership_expiry(&self) -> Time {
        let ends = self.groups.iter().map(|reach| reach.until);
        ends.fold(Time::NEVER, Time::min)
    }

    /// The account's memberships in `groups`, which must be sorted.
    pub(crate) fn memberships_in(
        &self,
        groups: &[ObjectId],
    ) -> impl Iterator<Item = &ReachedGroup> + Clone {
        self.groups
            .iter()
            .filter(|reach| groups.binary_search(&reach.group).is_ok())
    }

    /// The chain of nested groups through which the account is in `last`, from a direct group to
    /// `last`.
    pub(super) fn path(&self, last: &ReachedGroup) -> Vec<ObjectId> {
        let inner =
            |outer: &&ReachedGroup| self.groups.iter().find(|reach| reach.group == outer.member);
        let mut path: Vec<_> = successors(Some(last), inner)
            .map(|reach| reach.group)
            .collect();
        path.reverse();
        path
    }

    /// The scopes or roles that the groups grant at a service, each with its expiry. May contain
    /// duplicates.
    pub(super) fn grants_at(
        &self,
        service: &DirectoryObject,
    ) -> impl Iterator<Item = (&str, Time)> {
        let name = service.username();
        self.grants.iter().filter_map(move |(grant, until)| {
            Some((grant.strip_prefix(name)?.strip_prefix(':')?, *until))
        })
    }
}
