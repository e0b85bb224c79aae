//! `quorid app secret`: adds and revokes client secrets, with which an app proves its identity.

use std::time::Duration;

use clap::Args;
use quorid_admin::json::Json;
use quorid_api::{
    Read, Reason, Token, TokenName,
    proto::{App, CreateClientSecretRequest, RevokeClientSecretRequest},
};
use serde::Serialize;

use super::api;
use crate::{
    commands::token::{lifetime, parse_id},
    shared::{
        context::Context,
        creator,
        errors::{CommandFailure, CommandResult},
        terminal::escape,
    },
};

#[derive(Args, Debug)]
pub(crate) struct SecretArgs {
    /// Name (client ID) of the app
    name: String,
    /// Label for the new client secret, such as the host that uses it
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    label: String,
    /// Lifetime of the new client secret, such as 90d [default: never expires]
    #[arg(long, value_name = "TIME", value_parser = lifetime)]
    expires: Option<Duration>,
    /// Revoke the client secret with this ID instead of adding one; `quorid app show` lists the IDs
    #[arg(long, value_name = "ID", conflicts_with_all = ["label", "expires"])]
    revoke: Option<String>,
}

/// JSON output for a new client secret.
#[derive(Serialize)]
struct NewClientSecretJson<'a> {
    client_id: &'a str,
    client_secret: &'a str,
    #[serde(flatten)]
    token: Json<'a, Token>,
}

pub(super) async fn run(args: SecretArgs, context: &Context) -> CommandResult {
    let app = api::get(&args.name, Read::Linearizable, context).await?;
    if let Some(id) = args.revoke {
        return revoke(&app, parse_id(&id), context).await;
    }
    let name = &app.name;
    if app.public() {
        let failure = CommandFailure::usage(format!(
            "the app `{name}` is public and has no client secret"
        ));
        return Err(failure.hint(format!("quorid app modify {name} --public=false")));
    }
    let lifetime = args
        .expires
        .map(prost_types::Duration::try_from)
        .transpose();
    let request = CreateClientSecretRequest {
        app: api::reference(&app),
        label: args.label,
        lifetime: lifetime.map_err(|_| CommandFailure::usage("--expires is too long"))?,
        ..CreateClientSecretRequest::default()
    };
    let created = context.client.call(request).await?;
    let token = created.token.unwrap_or_default();
    context.out.note(&format!(
        "this client secret is shown only once; `quorid app secret {name} --revoke {}` revokes it",
        token.id
    ));
    let json = NewClientSecretJson {
        client_id: &app.client_id,
        client_secret: &created.secret,
        token: Json(&token),
    };
    context.show(&json, escape(&created.secret).into_owned())
}

async fn revoke(app: &App, id: String, context: &Context) -> CommandResult {
    let secrets = api::secrets(app, Read::Linearizable, context).await?;
    if !secrets.iter().any(|secret| secret.id == id) {
        let name = &app.name;
        let why = format!("the app `{name}` has no client secret {id}");
        let failure = CommandFailure::not_found(Reason::TokenNotFound, why);
        return Err(failure.hint(format!("quorid app show {name}")));
    }
    let request = RevokeClientSecretRequest {
        app: api::reference(app),
        id: id.clone(),
        ..RevokeClientSecretRequest::default()
    };
    context.client.call(request).await?;
    context.report("revoked", &id, format!("revoked {id}"))?;
    creator::list_created(&TokenName::Id(id), context).await;
    Ok(())
}
