//! Sends membership changes. A rejected member does not block the others.

use std::collections::HashSet;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{
    AccountName, AttributeEdit, Client, GroupName, MemberChanges, MemberName, UpdateGroup,
};
use quorid_formats::FilePosition;

use super::{GroupChange, Joiner};
use crate::{
    Error, Result,
    import::{
        Import,
        report::{Recorder, Report},
        sync::Plan,
    },
    members::change_members_as,
};

/// Members per request. If a request is rejected, its members are retried one by one.
const BATCH_SIZE: usize = 800;

/// Members who join or leave one group.
struct Request {
    /// Index of the group.
    group: usize,
    is_added: bool,
    /// Whether a removal deletes the whole membership, regardless of its origins.
    removes_all_origins: bool,
    /// Each member with its name. A dry run cannot refer to a member that it did not create.
    members: Vec<(Option<MemberName>, String)>,
}

impl Plan {
    /// Adds the movers to their groups. Rejections are ignored here and reported by later steps.
    pub(in crate::import::sync) async fn add_movers(&self, import: &Import) -> Result {
        let is_early = |joiner: &Joiner| matches!(joiner, Joiner::Row(row) if self.members.movers.contains(row) && self.rows[*row].is_accepted());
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
        let is_account = |joiner: &Joiner| match joiner {
            Joiner::Row(row) => !rejected.contains(&self.rows[*row].position),
            Joiner::Account(_) => true,
            Joiner::Group(_) => false,
        };
        let mut refusal = None;
        for change in &self.members.changes {
            let group = &self.groups.list[change.group];
            if let (Some(mark), Some(id)) = (&change.mark, &group.id) {
                match client
                    .update_group(update_request(id, mark.clone()))
                    .await
                    .map_err(Error::from)
                {
                    Err(error) if !error.rejects_one_line(true) => return Err(error),
                    result => refusal = refusal.or(result.err()),
                }
            }
        }
        let is_group = |joiner: &Joiner| matches!(joiner, Joiner::Group(inner) if self.groups.list[*inner].is_saved());
        // Order: add users, remove groups, add groups, remove users. Users leave last, so that one
        // who changes groups keeps an app that both grant. Groups leave before they join, or a
        // reversed nesting would form a cycle.
        let mut steps: [Vec<_>; 4] = Default::default();
        for change in &self.members.changes {
            let group = &self.groups.list[change.group];
            if group.entry.is_some() && group.is_saved() {
                steps[0].push(self.additions(change, is_account, client));
                steps[2].push(self.additions(change, is_group, client));
            }
            steps[1].push(removals(change, false, self.deletes_missing));
            steps[3].push(removals(change, true, self.deletes_missing));
        }
        for (requests, is_nesting) in steps.into_iter().zip([false, true, true, false]) {
            let results = self.send_requests(import, &requests).await?;
            for (request, mut refused) in requests.into_iter().zip(results) {
                let group = &mut self.groups.list[request.group];
                let done = request.members.iter().enumerate();
                let mut done = done
                    .filter(|(index, _)| refused.iter().all(|(other, _)| other != index))
                    .peekable();
                if let (Some(_), Some(result)) = (
                    done.peek(),
                    group.entry.as_mut().and_then(|entry| entry.result.as_mut()),
                ) {
                    result.adds("members");
                }
                if is_nesting {
                    for (_, (_, inner)) in done {
                        report.nests(inner, &group.name, request.is_added);
                    }
                }
                for (index, error) in refused.drain(..) {
                    let name = &request.members[index].1;
                    if request.is_added {
                        group.refuse(error.after(&format!("cannot add `{name}`")));
                        continue;
                    }
                    refusal.get_or_insert(
                        error.after(&format!("cannot remove `{name}` from {}", group.name)),
                    );
                    if !is_nesting && let Some(loss) = self.losses.get_mut(name) {
                        loss.groups.remove(&group.name);
                    }
                }
            }
        }
        Ok(refusal)
    }

    fn additions(
        &self,
        change: &GroupChange,
        should_add: impl Fn(&Joiner) -> bool,
        client: &Client,
    ) -> Request {
        let is_real_run = !client.is_dry_run();
        let members = change.joiners.iter().filter(|joiner| should_add(joiner));
        let members = members.map(|joiner| match *joiner {
            Joiner::Row(row) => {
                let row = &self.rows[row];
                let new = is_real_run.then(|| AccountName::Login(row.name.clone()));
                (
                    row.id.map(AccountName::Id).or(new).map(MemberName::Account),
                    row.name.clone(),
                )
            }
            Joiner::Account(id) => (
                Some(MemberName::Account(AccountName::Id(id))),
                id.to_string(),
            ),
            Joiner::Group(inner) => {
                let inner = &self.groups.list[inner];
                let id = if is_real_run {
                    inner.id.as_deref()
                } else {
                    None
                };
                (
                    id.map(|id| MemberName::Group(GroupName::meant_by(id))),
                    inner.name.clone(),
                )
            }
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
    ) -> Result<Vec<Vec<(usize, Error)>>> {
        let results = stream::iter(0..requests.len())
            .map(|index| self.send_request(&import.client, &requests[index]));
        results.buffered(import.in_flight).try_collect().await
    }

    async fn send_request(
        &self,
        client: &Client,
        request: &Request,
    ) -> Result<Vec<(usize, Error)>> {
        let mut refused = Vec::new();
        let Some(group) = &self.groups.list[request.group].id else {
            return Ok(refused);
        };
        let origin = if request.removes_all_origins {
            ""
        } else {
            self.writer.mark.as_str()
        };
        let mut batches: Vec<_> = (0..request.members.len())
            .step_by(BATCH_SIZE)
            .map(|start| start..request.members.len().min(start + BATCH_SIZE))
            .collect();
        while let Some(batch) = batches.pop() {
            let names = request.members[batch.clone()]
                .iter()
                .filter_map(|(name, _)| name.clone())
                .collect();
            let changes = if request.is_added {
                MemberChanges {
                    add: names,
                    remove: Vec::new(),
                }
            } else {
                MemberChanges {
                    add: Vec::new(),
                    remove: names,
                }
            };
            match change_members_as(client, origin, group, changes)
                .await
                .map_err(Error::from)
            {
                Ok(()) => {}
                Err(error) if !error.rejects_one_line(true) => return Err(error),
                Err(error) if batch.len() == 1 => refused.push((batch.start, error)),
                Err(_) => batches.extend(batch.rev().map(|index| index..index + 1)),
            }
        }
        Ok(refused)
    }
}

/// The request that removes either the accounts or the nested groups that leave a group.
fn removals(change: &GroupChange, for_accounts: bool, is_mirrored: bool) -> Request {
    let leavers = change
        .leavers
        .iter()
        .filter(|leaver| leaver.account.is_some() == for_accounts);
    Request {
        group: change.group,
        is_added: false,
        removes_all_origins: change.removes_all_origins && (for_accounts || is_mirrored),
        members: leavers
            .map(|leaver| (Some(leaver.member.clone()), leaver.name.clone()))
            .collect(),
    }
}

fn update_request(group: &str, edit: AttributeEdit) -> UpdateGroup {
    UpdateGroup {
        group: GroupName::meant_by(group),
        etag: None,
        edits: vec![edit],
        request_id: None,
    }
}
