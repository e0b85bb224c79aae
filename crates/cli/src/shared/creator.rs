//! Which credential created an API token or a client secret.

use std::future::ready;

use futures_util::{StreamExt as _, TryStreamExt as _};
use quorid_api::{Code, Error as ApiError, Read, Token, TokenName, proto::TokenCreator};

use super::{context::Context, terminal::escape};

/// Describes the credential that created a token.
pub(crate) fn describe(creator: &TokenCreator) -> String {
    let id = &creator.id;
    match creator.kind.as_str() {
        "password" => format!("password of {id}"),
        "api_token" => format!("API token {id}"),
        "access_token" => format!("access token {id} of app {}", creator.app_id),
        kind => format!("{kind} {id}"),
    }
}

/// Lists the API tokens and client secrets that were created with tokens which are now revoked.
/// A failure is only noted, because the revocation has succeeded.
pub(crate) async fn list_created(revoked: &TokenName, context: &Context) {
    let created = match find_created(revoked, context).await {
        Ok(created) => created,
        // Users may revoke their own tokens without being allowed to list those of others.
        Err(ApiError::Rejected(why))
            if matches!(why.code, Code::PermissionDenied | Code::Unauthenticated) =>
        {
            return;
        }
        Err(error) => {
            let note = format!("could not list the credentials created with it: {error}");
            context.out.note(&note);
            return;
        }
    };
    for Token {
        id,
        login_name,
        purpose,
        ..
    } in created
    {
        let kind = if purpose == "client_secret" {
            "client secret"
        } else {
            "API token"
        };
        context.out.note(&format!(
            "the {kind} {id} of {} was created with a revoked token and is not revoked; \
             `quorid token revoke {id}` revokes it",
            escape(&login_name)
        ));
    }
}

async fn find_created(revoked: &TokenName, context: &Context) -> Result<Vec<Token>, ApiError> {
    let client = &context.client;
    let read = Read::Linearizable;
    let tokens = client.tokens(None, read);
    let all = tokens.chain(client.client_secrets(None, read));
    match revoked {
        TokenName::Id(id) => {
            let created = all.try_filter(|token| ready(is_created_with(token, id)));
            created.try_collect().await
        }
        TokenName::Of(account) => {
            let actor = format!("account {}", client.get_account(account, read).await?.id);
            let created =
                all.try_filter(|token| ready(token.create_actor == actor && is_by_token(token)));
            created.try_collect().await
        }
    }
}

/// Whether the token with this id created `token`, itself or through an access token.
fn is_created_with(token: &Token, id: &str) -> bool {
    let Some(creator) = &token.creator else {
        return false;
    };
    is_by_token(token)
        && (creator.id.eq_ignore_ascii_case(id) || creator.origin_id.eq_ignore_ascii_case(id))
}

/// Whether a session or a token created `token`, not a password or a certificate.
fn is_by_token(token: &Token) -> bool {
    let kind = token.creator.as_ref().map(|creator| creator.kind.as_str());
    matches!(kind, Some("session" | "api_token" | "access_token"))
}
