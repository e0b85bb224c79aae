//! gRPC service `quorid.v1.Tokens`: API tokens and password reset links.

use quorid_api::proto::{
    CreatePasswordLinkRequest, CreatePasswordLinkResponse, CreateTokenRequest, CreateTokenResponse,
    ListTokensRequest, ListTokensResponse, RevokeTokensRequest, Token,
};
use quorid_service::TokenWithUsername;

use crate::{
    call::{Call, CallResult},
    convert::{self, pages},
};

impl Call<'_> {
    pub(crate) async fn create_token(
        self,
        request: CreateTokenRequest,
    ) -> CallResult<CreateTokenResponse> {
        let new = convert::new_token(request)?;
        let created = self.service.tokens().create(self.caller, new).await?;
        Ok(created.map(|created| CreateTokenResponse {
            token: Some(self.created_token(&created.shown)),
            text: created.text.to_string(),
        }))
    }

    /// Describes a new API token or client secret, which has no ID in a dry run.
    pub(super) fn created_token(self, shown: &TokenWithUsername) -> Token {
        let mut token = convert::token(shown);
        if self.caller.dry_run {
            token.id.clear();
        }
        token
    }

    pub(crate) async fn create_password_link(
        self,
        request: CreatePasswordLinkRequest,
    ) -> CallResult<CreatePasswordLinkResponse> {
        let with_names = request.with_names;
        let new = convert::new_password_link(request)?;
        let created = self.service.tokens().create(self.caller, new).await?;
        Ok(created.map(|created| {
            let url = if self.caller.dry_run {
                String::new()
            } else {
                self.frontend.password_link(&created.text, with_names)
            };
            convert::password_link(url, &created)
        }))
    }

    pub(crate) async fn list_tokens(
        self,
        request: ListTokensRequest,
    ) -> CallResult<ListTokensResponse> {
        let size = convert::page_size(request.page_size)?;
        let after = pages::TOKENS.start(&request.page_token)?;
        let consistency = convert::consistency(request.read)?;
        let (purpose, wants_ended_grants) = convert::listed_purpose(&request.purpose)?;
        let account = match request.account.as_str() {
            "" => None,
            name => Some(convert::account_name(name)?),
        };
        let tokens = self.service.tokens();
        let page = tokens.list(
            self.caller,
            purpose,
            account.as_ref(),
            after,
            size,
            consistency,
        );
        Ok(page.await?.map(|mut page| {
            // Valid and ended grants are stored with the same purpose, so separate them here.
            page.items
                .retain(|item| item.token.is_ended_grant() == wants_ended_grants);
            ListTokensResponse {
                tokens: page.items.iter().map(convert::token).collect(),
                next_page_token: pages::TOKENS.token(page.next),
            }
        }))
    }

    pub(crate) async fn revoke_tokens(self, request: RevokeTokensRequest) -> CallResult<()> {
        let tokens = convert::revoked_tokens(request.tokens)?;
        let id = convert::request_id(&request.request_id)?;
        Ok(self
            .service
            .tokens()
            .revoke(self.caller, tokens, id)
            .await?)
    }
}
