//! gRPC service `quorid.v1.Accounts`.

use quorid_api::proto::{
    self, CheckPasswordRequest, CreateAccountRequest, DeleteAccountRequest, GetAccountRequest,
    ListAccountsRequest, ListAccountsResponse, UpdateAccountRequest, accounts_server::Accounts,
};
use quorid_directory::InvalidSearchFilter;

use super::{
    InvalidGrpcRequestReason,
    call::{UnaryGrpcResult, grpc_service},
    convert::{self, pages}, schema_with,
};
use crate::{
    frontend::SharedFrontendServices,
    service::{ReadConsistency, RequestingClient},
};

grpc_service!(Accounts {
    get_account(GetAccountRequest) -> proto::Account;
    list_accounts(ListAccountsRequest) -> ListAccountsResponse;
    create_account(CreateAccountRequest) -> proto::Account;
    update_account(UpdateAccountRequest) -> proto::Account;
    delete_account(DeleteAccountRequest) -> ();
    check_password(CheckPasswordRequest) -> proto::Account;
});

pub(super) async fn get_account(
    request: GetAccountRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<proto::Account> {
    let account = convert::account_name(&request.name)?;
    let consistency = convert::consistency(request.read)?;
    let service = &frontend.service;
    let found = service
        .get(caller, &account, request.with_groups, consistency)
        .await?;
    Ok(found.map(|found| proto::Account {
        groups: found.groups,
        ..convert::account(&found.shown)
    }))
}

pub(super) async fn list_accounts(
    request: ListAccountsRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<ListAccountsResponse> {
    let size = convert::page_size(request.page_size)?;
    let after = pages::ACCOUNTS.start(&request.page_token)?;
    let consistency = convert::consistency(request.read)?;
    let kinds = convert::kinds(request.kinds)?;
    let service = &frontend.service;
    let filter = match convert::filter(&service.schema(), &request.filter) {
        Err(InvalidGrpcRequestReason::Filter(InvalidSearchFilter::Attribute(_))) => {
            let schema = service.fresh_schema(caller, consistency).await?;
            convert::filter(&schema, &request.filter)?
        }
        read => read?,
    };
    let page = service
        .list(
            caller,
            (after, size),
            kinds,
            filter,
            consistency,
            convert::account,
        )
        .await?;
    Ok(page.map(|page| ListAccountsResponse {
        accounts: page.items,
        next_page_token: pages::ACCOUNTS.token(page.next),
    }))
}

pub(super) async fn create_account(
    request: CreateAccountRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<proto::Account> {
    let given = request.account.iter().flat_map(|it| &it.attributes);
    let names = given.map(|it| it.name.as_str());
    let newest = ReadConsistency::Linearizable;
    let schema = schema_with(&frontend.service, caller, names, newest).await?;
    let new = convert::new_account(&schema, request)?;
    let created = frontend.service.create(caller, new).await?;
    Ok(created.map(|shown| convert::account(&shown)))
}

pub(super) async fn update_account(
    request: UpdateAccountRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<proto::Account> {
    let names = request.edits.iter().map(|it| it.attribute.as_str());
    let newest = ReadConsistency::Linearizable;
    let schema = schema_with(&frontend.service, caller, names, newest).await?;
    let change = convert::account_change(&schema, request)?;
    let changed = frontend.service.modify(caller, change).await?;
    Ok(changed.map(|shown| convert::account(&shown)))
}

pub(super) async fn delete_account(
    request: DeleteAccountRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<()> {
    let removal = convert::account_removal(request)?;
    let deleted = frontend.service.delete(caller, removal).await?;
    Ok(deleted.map(drop))
}

pub(super) async fn check_password(
    mut request: CheckPasswordRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<proto::Account> {
    let account = convert::account_name(&request.name)?;
    let password = convert::needed_password(&mut request.password)?;
    let consistency = convert::consistency(request.read)?;
    let service = &frontend.service;
    let fitted = service
        .check_password(caller, &account, password, consistency)
        .await?;
    Ok(fitted.map(|shown| convert::account(&shown)))
}
