//! gRPC service `quorid.v1.Changes`.

use std::sync::Arc;

use futures_util::stream;
use quorid_api::proto::{
    self, GetChangeRequest, ListChangesRequest, ListChangesResponse, ListGroupHistoryRequest,
    ListHistoryRequest, ListHistoryResponse, RevertChangeRequest, WatchChangesRequest,
    WatchChangesResponse,
};
use quorid_directory::Revision;
use quorid_frontend::Frontend;
use quorid_net::ports::ShutdownPhase;
use quorid_service::{ChangePageLimits, ChangeSubscription, ChangeSubscriptionStart};
use tokio::sync::watch;
use tonic::{Request, Response, Status};

use crate::{
    call::{Call, CallResult, ResponseStream, caller},
    convert::{self, pages},
    status,
};

/// Streams the changes from a revision on.
pub async fn watch_changes(
    frontend: &Arc<Frontend>,
    request: Request<WatchChangesRequest>,
) -> Result<Response<ResponseStream<WatchChangesResponse>>, Status> {
    let caller = caller(&request)?;
    let request = request.into_inner();
    let since = match (request.since_revision, request.from_the_oldest) {
        (0, false) => ChangeSubscriptionStart::Now,
        (0, true) => ChangeSubscriptionStart::Oldest,
        (revision, _) => ChangeSubscriptionStart::Revision(Revision(revision)),
    };
    let history = frontend.service.history();
    let watch = history.watch_changes(&caller, since).await;
    let state = WatchChangesStreamState {
        frontend: Arc::clone(frontend),
        phase: frontend.phase.clone(),
        watch: watch.map_err(status::to_status)?,
    };
    let changes = stream::unfold(Some(state), next_changes);
    Ok(Response::new(Box::pin(changes)))
}

impl Call<'_> {
    pub(crate) async fn list_changes(
        self,
        request: ListChangesRequest,
    ) -> CallResult<ListChangesResponse> {
        let size = convert::page_size(request.page_size)?;
        let consistency = convert::consistency(request.read)?;
        let since = Revision(request.since_revision);
        let history = self.service.history();
        let page = history
            .changes(self.caller, since, size, consistency)
            .await?;
        Ok(page.map(|page| ListChangesResponse {
            changes: page.changes.iter().map(convert::change).collect(),
            revision: page.revision.0,
            more: page.more,
        }))
    }

    pub(crate) async fn get_change(self, request: GetChangeRequest) -> CallResult<proto::Change> {
        let consistency = convert::consistency(request.read)?;
        let revision = Revision(request.revision);
        let found = self
            .service
            .history()
            .change(self.caller, revision, consistency);
        Ok(found.await?.map(|change| convert::change(&change)))
    }

    pub(crate) async fn list_history(
        self,
        request: ListHistoryRequest,
    ) -> CallResult<ListHistoryResponse> {
        let object = convert::object_name(&request.name)?;
        let size = convert::page_size(request.page_size)?;
        let from = pages::HISTORY.start(&request.page_token)?;
        let consistency = convert::consistency(request.read)?;
        let history = self.service.history();
        let limits = ChangePageLimits {
            changes: size,
            member_names: usize::MAX,
        };
        let page = history.of_object(self.caller, &object, from, limits, consistency);
        Ok(page.await?.map(|page| ListHistoryResponse {
            changes: page.changes.iter().map(convert::change).collect(),
            next_page_token: pages::HISTORY.token(page.next),
            older_are_gone: page.is_truncated,
        }))
    }

    pub(crate) async fn list_group_history(
        self,
        request: ListGroupHistoryRequest,
    ) -> CallResult<ListHistoryResponse> {
        convert::group_name(&request.name)?;
        self.list_history(ListHistoryRequest {
            name: request.name,
            page_size: request.page_size,
            page_token: request.page_token,
            read: request.read,
        })
        .await
    }

    pub(crate) async fn revert_change(
        self,
        request: RevertChangeRequest,
    ) -> CallResult<proto::Change> {
        let id = convert::request_id(&request.request_id)?;
        let revision = Revision(request.revision);
        let reverted = self
            .service
            .history()
            .revert(self.caller, revision, id)
            .await?;
        Ok(reverted.map(|change| convert::change(&change)))
    }
}

/// State of a `WatchChanges` gRPC stream.
struct WatchChangesStreamState {
    frontend: Arc<Frontend>,
    phase: watch::Receiver<ShutdownPhase>,
    watch: ChangeSubscription,
}

/// Returns the next message of a `WatchChanges` gRPC stream. Changes are read only when the client
/// can receive them. When the server shuts down, the stream ends with an error that makes the
/// client use another server.
async fn next_changes(
    state: Option<WatchChangesStreamState>,
) -> Option<(
    Result<WatchChangesResponse, Status>,
    Option<WatchChangesStreamState>,
)> {
    let mut state = state?;
    let next = tokio::select! {
        next = state.frontend.service.history().next_changes(&mut state.watch) => next,
        () = ShutdownPhase::Closing.reached(&mut state.phase) => {
            return Some((Err(status::shutting_down()), None));
        }
    };
    Some(match next {
        Ok(page) => {
            let response = WatchChangesResponse {
                changes: page.changes.iter().map(convert::change).collect(),
                revision: page.revision.0,
            };
            (Ok(response), Some(state))
        }
        Err(error) => (Err(status::to_status(error)), None),
    })
}
