//! gRPC service `quorid.v1.Tokens`: access tokens, client secrets and password links.

use quorid_api::proto::{
    CreatePasswordLinkRequest, CreatePasswordLinkResponse, CreateTokenRequest, CreateTokenResponse,
    ListTokensRequest, ListTokensResponse, RevokeTokensRequest, tokens_server::Tokens,
};

use super::{
    call::{UnaryGrpcResult, grpc_service},
    convert::{self, pages},
};
use crate::{frontend::SharedFrontendServices, service::RequestingClient};

grpc_service!(Tokens {
    create_token(CreateTokenRequest) -> CreateTokenResponse;
    create_password_link(CreatePasswordLinkRequest) -> CreatePasswordLinkResponse;
    list_tokens(ListTokensRequest) -> ListTokensResponse;
    revoke_tokens(RevokeTokensRequest) -> ();
});

async fn create_token(
    request: CreateTokenRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<CreateTokenResponse> {
    let new = convert::new_token(request)?;
    let created = frontend.service.create_token(caller, new).await?;
    Ok(created.map(|created| CreateTokenResponse {
        token: Some(convert::token(&created.shown)),
        text: created.text.to_string(),
    }))
}

async fn create_password_link(
    request: CreatePasswordLinkRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<CreatePasswordLinkResponse> {
    let with_names = request.with_names;
    let new = convert::new_password_link(request)?;
    let created = frontend.service.create_token(caller, new).await?;
    Ok(created.map(|created| {
        let url = frontend.password_link(&created.text, with_names);
        convert::password_link(url, &created.shown)
    }))
}

async fn list_tokens(
    request: ListTokensRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<ListTokensResponse> {
    let size = convert::page_size(request.page_size)?;
    let after = pages::TOKENS.start(&request.page_token)?;
    let consistency = convert::consistency(request.read)?;
    let purpose = convert::token_purpose(&request.purpose, convert::LISTED)?;
    let of = match request.account.as_str() {
        "" => None,
        name => Some(convert::account_name(name)?),
    };
    let service = &frontend.service;
    let page = service.tokens(caller, purpose, of.as_ref(), after, size, consistency);
    Ok(page.await?.map(|page| ListTokensResponse {
        tokens: page.items.iter().map(convert::token).collect(),
        next_page_token: pages::TOKENS.token(page.next),
    }))
}

async fn revoke_tokens(
    request: RevokeTokensRequest,
    frontend: &SharedFrontendServices,
    caller: &RequestingClient,
) -> UnaryGrpcResult<()> {
    let tokens = convert::revoked_tokens(request.tokens)?;
    let id = convert::request_id(&request.request_id)?;
    Ok(frontend.service.revoke_tokens(caller, tokens, id).await?)
}
