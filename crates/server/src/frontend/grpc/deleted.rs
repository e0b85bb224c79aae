//! gRPC service `quorid.v1.Deleted`: deleted accounts and groups, and reserved login names.

use quorid_api::proto::{
    FreeNameRequest, ListDeletedRequest, ListDeletedResponse, ListReservedNamesRequest,
    ListReservedNamesResponse, PurgeRequest, RestoreRequest, RestoreResponse,
    deleted_server::Deleted,
};

use super::{
    call::{UnaryGrpcResult, grpc_service},
    convert::{self, pages},
};
use crate::{frontend::SharedFrontendServices, service::{RequestingClient}};

grpc_service!(Deleted {
    list_deleted(ListDeletedRequest) -> ListDeletedResponse;
    restore(RestoreRequest) -> RestoreResponse;
    purge(PurgeRequest) -> ();
    list_reserved_names(ListReservedNamesRequest) -> ListReservedNamesResponse;
    free_name(FreeNameRequest) -> ();
});

async fn list_deleted(
    request: ListDeletedRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<ListDeletedResponse> {
    let size = convert::page_size(request.page_size)?;
    let after = pages::DELETED.start(&request.page_token)?;
    let consistency = convert::consistency(request.read)?;
    let service = &frontend.service;
    let page = service.deleted(caller, after, size, consistency).await?;
    Ok(page.map(|page| ListDeletedResponse { objects: page.items.iter().map(convert::deleted_object).collect(), next_page_token: pages::DELETED.token(page.next), }))
}

async fn restore(
    request: RestoreRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<RestoreResponse> {
    let target = convert::object_name(&request.name)?;
    let id = convert::request_id(&request.request_id)?;
    let restored = frontend.service.restore(caller, target, id).await?;
    Ok(restored.map(|shown| convert::restored(&shown)))
}

async fn purge(
    request: PurgeRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<()> {
    let target = convert::object_name(&request.name)?;
    let id = convert::request_id(&request.request_id)?;
    Ok(frontend.service.purge(caller, target, id).await?.map(drop))
}

async fn list_reserved_names(
    request: ListReservedNamesRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<ListReservedNamesResponse> {
    let size = convert::page_size(request.page_size)?;
    let after = pages::RESERVED_NAMES.start(&request.page_token)?;
    let consistency = convert::consistency(request.read)?;
    let service = &frontend.service;
    let page = service.reserved_names(caller, after, size, consistency);
    Ok(page.await?.map(|page| ListReservedNamesResponse { names: page.items.iter().map(convert::reserved_name).collect(), next_page_token: pages::RESERVED_NAMES.token(page.next), }))
}

async fn free_name(
    request: FreeNameRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<()> {
    let name = convert::login_name(&request.login_name)?;
    let id = convert::request_id(&request.request_id)?;
    Ok(frontend.service.free_name(caller, name, id).await?)
}
