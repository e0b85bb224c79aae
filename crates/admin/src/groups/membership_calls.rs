//! `Bulk.ListMemberships`: the members of many groups at once.

use quorid_api::proto::{self, ListMembershipsRequest, ListMembershipsResponse};
use quorid_directory::{ObjectKind, Origin};
use quorid_service::MemberRun;

use crate::{
    call::{Call, CallResult},
    convert::{self, pages},
    status::RequestError,
};

const GROUPS_MAX: usize = 1000;

impl Call<'_> {
    pub(crate) async fn list_memberships(
        self,
        request: ListMembershipsRequest,
    ) -> CallResult<ListMembershipsResponse> {
        let count = request.groups.len();
        if count > GROUPS_MAX {
            let why = format!("the request lists {count} groups; the maximum is {GROUPS_MAX}");
            return Err(RequestError::Message(why).into());
        }
        let groups = request.groups.iter().map(|name| convert::group_name(name));
        let groups = groups.collect::<Result<Vec<_>, _>>()?;
        let cursor = pages::MEMBERSHIPS.start(&request.page_token)?;
        let consistency = convert::consistency(request.read)?;
        let page = self
            .service
            .groups()
            .memberships(self.caller, &groups, cursor, consistency)
            .await?;
        Ok(page.map(|page| ListMembershipsResponse {
            runs: page.items.iter().map(member_run).collect(),
            next_page_token: pages::MEMBERSHIPS.token(page.next),
        }))
    }
}

fn member_run(run: &MemberRun) -> proto::MemberRun {
    proto::MemberRun {
        group: run.group,
        ids: run.ids.iter().flat_map(|id| *id.as_bytes()).collect(),
        are_groups: run.kind == ObjectKind::Group,
        end_time: run.end.map(convert::timestamp),
        origins: run.origins.iter().map(Origin::to_string).collect(),
    }
}
