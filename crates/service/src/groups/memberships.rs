//! Reads the direct members of many groups at once, for syncs and exports.

use quorid_directory::{
    DirectoryObject, GroupMembership, MEMBER_RULE, ObjectId, ObjectKind, ObjectSelector,
    ObjectView as _, Origin, StateView as _, Time, origins_of,
};

use super::Groups;
use crate::{
    AtRevision, Caller, ListPage, ReadConsistency, Reader, ServiceError,
    model::objects::find_existing,
};

/// Approximate size of a page, in bytes. That is about 30,000 members.
const PAGE_BYTES: usize = 512 * 1024;
/// Number of members that are read before other searches get a turn.
const STEP_SIZE: usize = 256;
/// Reading a group takes about as long as reading this many members.
const GROUP_COST: usize = 8;

/// Consecutive members of one group that differ only in their IDs.
#[derive(Debug)]
pub struct MemberRun {
    /// Index of the group in the request.
    pub group: u32,
    /// Kind of the members.
    pub kind: ObjectKind,
    /// IDs of the members, in ascending order.
    pub ids: Vec<ObjectId>,
    /// Expiry of the memberships; `None` if they are permanent.
    pub end: Option<Time>,
    /// Why the members are in the group; empty unless the client has a role.
    pub origins: Vec<Origin>,
}

/// The last member of a page.
#[derive(Clone, Copy, Debug)]
pub struct MembershipCursor {
    /// Index of the group in the request.
    pub group: u32,
    /// Kind and ID of the member.
    pub member: (ObjectKind, ObjectId),
}

impl Groups<'_> {
    /// Returns a page of the direct members of `groups`. The client sees the same as with
    /// [`members`](Self::members).
    pub async fn memberships(
        self,
        caller: &Caller,
        groups: &[ObjectSelector],
        cursor: Option<MembershipCursor>,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<ListPage<MemberRun, MembershipCursor>>, ServiceError> {
        let reader = self.service.objects().reader(caller, consistency).await?;
        let first = cursor.map_or(0, |cursor| cursor.group);
        let mut last_member = cursor.map(|cursor| cursor.member);
        let mut page = Page::default();
        let mut work = 0;
        for (index, selector) in (0..).zip(groups).skip(first as usize) {
            let group = find_existing(&reader.view, &reader.visibility, selector)?;
            let mut after = last_member.take().map(|(kind, member)| GroupMembership {
                group: group.id,
                kind,
                member,
            });
            loop {
                let step = reader.members_step(&group.id, after.as_ref(), STEP_SIZE)?;
                page.extend(&reader, index, &group, &step.members)?;
                if page.bytes >= PAGE_BYTES {
                    // The cursor is the last visible member, because `step.next` may be hidden.
                    let next = step.members.last().map(|last| MembershipCursor {
                        group: index,
                        member: (last.kind, last.member),
                    });
                    let items = page.runs;
                    return AtRevision::read_from(&reader.view, ListPage { items, next });
                }
                work += step.members.len() + GROUP_COST;
                after = step.next;
                if work >= STEP_SIZE || after.is_some() {
                    work = 0;
                    reader.wait_for_turn().await;
                }
                if after.is_none() {
                    break;
                }
            }
        }
        let items = page.runs;
        AtRevision::read_from(&reader.view, ListPage { items, next: None })
    }

    /// Returns those of `candidates` that are direct members of a group, sorted by kind and ID.
    pub(super) async fn members_among(
        reader: &Reader,
        group: &ObjectId,
        candidates: &[ObjectSelector],
    ) -> Result<Vec<GroupMembership>, ServiceError> {
        let mut memberships = Vec::new();
        for step in candidates.chunks(STEP_SIZE / GROUP_COST) {
            reader.wait_for_turn().await;
            for selector in step {
                if let Some(member) = reader.find(selector)?
                    && reader.view.groups_of(&member.id)?.contains(group)
                {
                    memberships.push(GroupMembership {
                        group: *group,
                        kind: member.kind,
                        member: member.id,
                    });
                }
            }
        }
        memberships.sort();
        memberships.dedup();
        Ok(memberships)
    }
}

#[derive(Default)]
struct Page {
    runs: Vec<MemberRun>,
    /// Size of the response, as an estimate.
    bytes: usize,
}

impl Page {
    fn extend(
        &mut self,
        reader: &Reader,
        index: u32,
        group: &DirectoryObject,
        memberships: &[GroupMembership],
    ) -> Result<(), ServiceError> {
        // As in `Reader::origins`, which reads the group again for each member.
        let shows_origins = reader.shows(group, MEMBER_RULE);
        for same_kind in memberships.chunk_by(|one, other| one.kind == other.kind) {
            if !shows_origins {
                self.add(reader, index, same_kind, &[])?;
                continue;
            }
            let ids = same_kind[0].member..=same_kind[same_kind.len() - 1].member;
            let stored = reader.view.stored_origins_in(&group.id, ids)?;
            let is_alike = |one: &GroupMembership, other: &GroupMembership| {
                stored.get(&one.member) == stored.get(&other.member)
            };
            for alike in same_kind.chunk_by(is_alike) {
                let origins = origins_of(&reader.view, group, alike[0].kind, &alike[0].member)?;
                self.add(reader, index, alike, &origins)?;
            }
        }
        Ok(())
    }

    /// Adds members who all have these origins.
    fn add(
        &mut self,
        reader: &Reader,
        index: u32,
        memberships: &[GroupMembership],
        origins: &[Origin],
    ) -> Result<(), ServiceError> {
        let has_ends = reader.view.has_membership_ends()?;
        for &GroupMembership {
            group,
            kind,
            member,
        } in memberships
        {
            let end = if has_ends {
                reader.membership_end(&group, &member)?
            } else {
                None
            };
            self.bytes += size_of::<ObjectId>();
            if let Some(run) = self.runs.last_mut()
                && (run.group, run.kind, run.end) == (index, kind, end)
                && run.origins == origins
            {
                run.ids.push(member);
                continue;
            }
            let names = origins.iter().map(|origin| origin.to_string().len());
            self.bytes += size_of::<MemberRun>() + names.sum::<usize>();
            self.runs.push(MemberRun {
                group: index,
                kind,
                ids: vec![member],
                end,
                origins: origins.to_vec(),
            });
        }
        Ok(())
    }
}
