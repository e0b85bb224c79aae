//! Reads the members of many groups at once, or only some members of one.

use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use uuid::Uuid;

use crate::{
    Client, Code, Error, GroupName, MemberName, Read,
    client::pages,
    proto::{ListMembersRequest, ListMembershipsRequest, Member, MemberRun},
};

/// Number of groups in one request. Their members are in memory together.
const BATCH_SIZE: usize = 500;

impl MemberRun {
    /// The IDs of the members.
    pub fn members(&self) -> impl Iterator<Item = Uuid> {
        let (ids, _) = self.ids.as_chunks();
        ids.iter().copied().map(Uuid::from_bytes)
    }
}

impl Client {
    /// Streams the direct members of these groups: one item for each group, in their order. It is
    /// much faster than [`members`](Self::members), but has only IDs. The stream ends at the first
    /// error, such as a group that does not exist.
    pub fn memberships(
        &self,
        groups: Vec<GroupName>,
        read: Read,
    ) -> impl Stream<Item = Result<Vec<MemberRun>, Error>> + Send + use<> {
        let state = (self.clone(), groups.into_iter());
        let batches = stream::try_unfold(state, move |(client, mut groups)| async move {
            let batch: Vec<_> = groups.by_ref().take(BATCH_SIZE).collect();
            if batch.is_empty() {
                return Ok::<_, Error>(None);
            }
            let runs = match client.list_memberships(&batch, read).await {
                Err(Error::Rejected(rejected)) if rejected.code == Code::Unimplemented => {
                    client.list_each_group(batch, read).await?
                }
                result => result?,
            };
            Ok(Some((stream::iter(runs).map(Ok), (client, groups))))
        });
        batches.try_flatten()
    }

    /// Streams those of `candidates` that are direct members of a group. Their names must fit into
    /// one request. Without candidates, or from a server before 0.6, it streams all members.
    pub fn members_among(
        &self,
        group: &GroupName,
        candidates: &[MemberName],
        read: Read,
    ) -> impl Stream<Item = Result<Member, Error>> + Send + use<> {
        let request = ListMembersRequest {
            name: group.to_string(),
            only: super::names(candidates),
            ..ListMembersRequest::default()
        };
        pages(self.clone(), move |client, page_token| {
            let request = ListMembersRequest {
                page_token,
                read: Some(client.read_options(read)),
                ..request.clone()
            };
            async move {
                let page = client.read(read, request).await?;
                Ok((page.members, page.next_page_token))
            }
        })
    }

    async fn list_memberships(
        &self,
        groups: &[GroupName],
        read: Read,
    ) -> Result<Vec<Vec<MemberRun>>, Error> {
        let mut runs = vec![Vec::new(); groups.len()];
        let mut page_token = String::new();
        loop {
            let request = ListMembershipsRequest {
                groups: groups.iter().map(ToString::to_string).collect(),
                page_token,
                read: Some(self.read_options(read)),
            };
            let page = self.read(read, request).await?;
            for run in page.runs {
                if let Some(group_runs) = runs.get_mut(run.group as usize) {
                    group_runs.push(run);
                }
            }
            page_token = page.next_page_token;
            if page_token.is_empty() {
                return Ok(runs);
            }
        }
    }

    /// Gets the same result from a server of version 0.5, which does not have `ListMemberships`.
    async fn list_each_group(
        &self,
        groups: Vec<GroupName>,
        read: Read,
    ) -> Result<Vec<Vec<MemberRun>>, Error> {
        let mut runs = Vec::new();
        for (index, group) in (0..).zip(groups) {
            let to_run = move |member: Member| MemberRun {
                group: index,
                ids: Uuid::try_parse(&member.id)
                    .map(Vec::from)
                    .unwrap_or_default(),
                are_groups: !member.group_name.is_empty(),
                end_time: member.end_time,
                origins: member.origins,
            };
            runs.push(
                self.members(group, read)
                    .map_ok(to_run)
                    .try_collect()
                    .await?,
            );
        }
        Ok(runs)
    }
}
