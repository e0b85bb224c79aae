//! Sends membership changes. A rejected member does not block the others.
//!
//! A *row* is a user of the source, and a *dynamic group* gets its members from a rule. The
//! *origins* of a membership say who has added it; a source is one of them.

use std::collections::{BTreeMap, HashSet};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{AccountName, Client, GroupName, MemberChanges, MemberName};
use quorid_formats::FilePosition;

use super::{GroupChange, Joiner};
use crate::{
    Error, Result,
    import::{
        Import,
        report::{Recorder, Report},
        sync::Plan,
    },
    reconcile::Write,
};

/// A step of the membership changes, for all groups at once.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    AddUsers,
    RemoveGroups,
    AddGroups,
    RemoveUsers,
}

/// Users leave last, so that one who changes groups keeps an app that both grant. Groups leave
/// before they join, or a reversed nesting would form a cycle.
const STEPS: [Step; 4] = [
    Step::AddUsers,
    Step::RemoveGroups,
    Step::AddGroups,
    Step::RemoveUsers,
];

/// Members who join or leave one group.
struct Request {
    /// Index of the group.
    group: usize,
    is_added: bool,
    /// Whether a removal deletes the whole membership, regardless of its origins.
    removes_all_origins: bool,
    members: Vec<RequestMember>,
}

struct RequestMember {
    /// How the request refers to the member. `None` if a dry run cannot, and so does not send it.
    target: Option<MemberName>,
    /// The member's name in messages.
    name: String,
}

impl Plan {
    /// Adds the users who are about to leave a dynamic group to their new groups. Rejections are
    /// ignored here and reported by later steps.
    pub(in crate::import::sync) async fn add_movers(&self, import: &Import) -> Result {
        let is_mover =
            |row: usize| self.members.movers.contains(&row) && self.rows[row].is_accepted();
        let is_early = |joiner: &Joiner| matches!(joiner, Joiner::Row(row) if is_mover(*row));
        let changes = self.members.changes.iter();
        let requests: Vec<_> = changes
            .map(|change| self.additions(change, is_early, &import.client))
            .collect();
        self.send_requests(import, &requests).await.map(drop)
    }

    /// Makes the remaining changes. `rejected` has the rows that were not written. Returns the
    /// server's first refusal to remove a member.
    pub(in crate::import::sync) async fn change_members<R: Report>(
        &mut self,
        import: &Import,
        rejected: &HashSet<FilePosition>,
        report: &mut Recorder<R>,
    ) -> Result<Option<Error>> {
        let client = &import.client;
        let mut refusal = self.set_markers(client).await?;
        for step in STEPS {
            let mut requests = Vec::new();
            for change in &self.members.changes {
                requests.extend(self.request(step, change, rejected, client));
            }
            let results = self.send_requests(import, &requests).await?;
            for (request, errors) in requests.into_iter().zip(results) {
                let failed_removal = self.record_results(step, &request, errors, report);
                refusal = refusal.or(failed_removal);
            }
        }
        Ok(refusal)
    }

    /// Records what a request has changed. `errors` has the rejected members, by their indexes. A
    /// failed addition is reported with its group, and the first failed removal is returned.
    fn record_results<R: Report>(
        &mut self,
        step: Step,
        request: &Request,
        errors: BTreeMap<usize, Error>,
        report: &mut Recorder<R>,
    ) -> Option<Error> {
        let is_nesting = matches!(step, Step::AddGroups | Step::RemoveGroups);
        let mut refusal = None;
        let group = &mut self.groups.list[request.group];
        let mut result = group.entry.as_mut().and_then(|entry| entry.result.as_mut());
        let members = request.members.iter().enumerate();
        let accepted = members.filter(|(index, _)| !errors.contains_key(index));
        for (_, RequestMember { name, .. }) in accepted {
            match &mut result {
                Some(result) if request.is_added => result.add_member(name),
                Some(result) => result.add_field("members"),
                None => {}
            }
            if is_nesting {
                report.nests(name, &group.name, request.is_added);
            }
        }
        for (index, error) in errors {
            let name = &request.members[index].name;
            if request.is_added {
                group.add_error(error.context(&format!("cannot add `{name}`")));
                continue;
            }
            let context = format!("cannot remove `{name}` from {}", group.name);
            refusal.get_or_insert(error.context(&context));
            // The user is still a member, so do not report the group as lost.
            if !is_nesting && let Some(loss) = self.losses.get_mut(name) {
                loss.groups.remove(&group.name);
            }
        }
        refusal
    }

    /// Stores in each group the marker that keeps a lagging LDAP replica from adding a removed
    /// nested group again (see `replicas`). Returns the server's first refusal.
    async fn set_markers(&self, client: &Client) -> Result<Option<Error>> {
        let mut refusal = None;
        for change in &self.members.changes {
            let group = &self.groups.list[change.group];
            if let (Some(edit), Some(id)) = (&change.marker_edit, &group.id) {
                let update = Write::update(id, vec![edit.clone()]);
                match update.send_group(client).await {
                    Err(error) if error.stops_sync() => return Err(error),
                    result => refusal = refusal.or(result.err()),
                }
            }
        }
        Ok(refusal)
    }

    /// The request of one step for one group. `None` if the group cannot get members.
    fn request(
        &self,
        step: Step,
        change: &GroupChange,
        rejected: &HashSet<FilePosition>,
        client: &Client,
    ) -> Option<Request> {
        if matches!(step, Step::RemoveUsers | Step::RemoveGroups) {
            return Some(self.removals(change, step));
        }
        let joins_in_step = |joiner: &Joiner| match *joiner {
            Joiner::Row(row) => {
                step == Step::AddUsers && !rejected.contains(&self.rows[row].position)
            }
            Joiner::Account(_) => step == Step::AddUsers,
            Joiner::Group(inner) => step == Step::AddGroups && self.groups.list[inner].is_saved(),
        };
        let group = &self.groups.list[change.group];
        (group.entry.is_some() && group.is_saved())
            .then(|| self.additions(change, joins_in_step, client))
    }

    fn removals(&self, change: &GroupChange, step: Step) -> Request {
        let for_users = step == Step::RemoveUsers;
        let leavers = change.leavers.iter();
        let leavers = leavers.filter(|leaver| leaver.account.is_some() == for_users);
        Request {
            group: change.group,
            is_added: false,
            // A nested group loses other origins too only in a migration that deletes missing
            // users. Otherwise a nesting that an admin has also made stays.
            removes_all_origins: change.removes_all_origins && (for_users || self.deletes_missing),
            members: leavers
                .map(|leaver| RequestMember {
                    target: Some(leaver.member.clone()),
                    name: leaver.name.clone(),
                })
                .collect(),
        }
    }

    fn additions(
        &self,
        change: &GroupChange,
        should_add: impl Fn(&Joiner) -> bool,
        client: &Client,
    ) -> Request {
        let is_real_run = !client.is_dry_run();
        let members = change.joiners.iter().filter(|joiner| should_add(joiner));
        let members = members.map(|joiner| {
            let (target, name) = match *joiner {
                Joiner::Row(row) => {
                    let row = &self.rows[row];
                    // A new account has no id in the plan, and a dry run has not created it.
                    let new = is_real_run.then(|| AccountName::Login(row.name.clone()));
                    let account = row.id.map(AccountName::Id).or(new);
                    (account.map(MemberName::Account), row.name.clone())
                }
                Joiner::Account(id) => {
                    let member = MemberName::Account(AccountName::Id(id));
                    (Some(member), id.to_string())
                }
                Joiner::Group(inner) => {
                    let inner = &self.groups.list[inner];
                    let member = match &inner.id {
                        Some(id) if is_real_run => Some(MemberName::Group(GroupName::meant_by(id))),
                        Some(_) | None => None,
                    };
                    (member, inner.name.clone())
                }
            };
            RequestMember { target, name }
        });
        Request {
            group: change.group,
            is_added: true,
            removes_all_origins: false,
            members: members.collect(),
        }
    }

    /// Returns the rejected members of each request, by their indexes.
    async fn send_requests(
        &self,
        import: &Import,
        requests: &[Request],
    ) -> Result<Vec<BTreeMap<usize, Error>>> {
        let results = stream::iter(0..requests.len())
            .map(|index| self.send_request(&import.client, &requests[index]));
        results.buffered(import.in_flight).try_collect().await
    }

    /// Sends a request in batches. Sends nothing for a group that a dry run has not created.
    async fn send_request(
        &self,
        client: &Client,
        request: &Request,
    ) -> Result<BTreeMap<usize, Error>> {
        let Some(group) = &self.groups.list[request.group].id else {
            return Ok(BTreeMap::new());
        };
        let mut write = Write::update(group, Vec::new());
        // An empty origin removes the whole membership.
        if !request.removes_all_origins {
            write.origin = &self.writer.origin;
        }
        let members = request.members.iter().enumerate();
        let (indexes, names): (Vec<_>, Vec<_>) = members
            .filter_map(|(index, member)| Some((index, member.target.clone()?)))
            .unzip();
        let mut changes = MemberChanges::default();
        if request.is_added {
            changes.add = names;
        } else {
            changes.remove = names;
        }
        let saved = write.send_with_members(client, changes, true).await?;
        let rejected = saved.rejected.into_iter();
        Ok(rejected
            .map(|(sent, error)| (indexes[sent], error))
            .collect())
    }
}
