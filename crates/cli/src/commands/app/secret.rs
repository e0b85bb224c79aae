//! `quorid app secret`: adds and revokes client secrets, with which an app proves its identity.

use std::time::Duration;

use clap::Args;
use quorid_admin::apps::stored::{account_name, client_id, find, to_service};
use quorid_api::{Account, NewToken, Read, TokenName};
use quorid_directory::app::App;
use serde::Serialize;

use crate::{
    commands::token::{lifetime, parse_id},
    shared::{
        app::secrets::{self, SecretRecord},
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
    record: SecretRecord,
}

pub(super) async fn run(args: SecretArgs, context: &Context) -> CommandResult {
    let app = find(&args.name, Read::Linearizable, &context.client).await?;
    if let Some(id) = args.revoke {
        return revoke(&app, &id, context).await;
    }
    if App::parse(&to_service(&app)).is_public {
        let name = &app.login_name;
        let failure = CommandFailure::usage(format!(
            "the app `{name}` is public and has no client secret"
        ));
        return Err(failure.hint(format!(
            "quorid service modify {name} --clear public_client"
        )));
    }
    let new = NewToken {
        label: args.label,
        lifetime: args.expires,
        ..NewToken::of(account_name(&app))
    };
    let created = context.client.create_client_secret(new).await?;
    let record = SecretRecord::from(created.token.unwrap_or_default());
    context.out.note(&format!(
        "this client secret is shown only once; `quorid app secret {} --revoke {}` revokes it",
        app.login_name, record.id
    ));
    let json = NewClientSecretJson {
        client_id: client_id(&app),
        client_secret: &created.text,
        record,
    };
    context.show(&json, escape(&created.text).into_owned())
}

async fn revoke(app: &Account, id: &str, context: &Context) -> CommandResult {
    let id = parse_id(id);
    let secrets = secrets::list(app, Read::Linearizable, context).await?;
    if !secrets.iter().any(|secret| secret.id == id) {
        let name = &app.login_name;
        let failure = CommandFailure::not_found(
            quorid_api::Reason::TokenNotFound,
            format!("the app `{name}` has no client secret {id}"),
        );
        return Err(failure.hint(format!("quorid app show {name}")));
    }
    let token = TokenName::Id(id.clone());
    context.client.revoke_tokens(&token, None).await?;
    context.report("revoked", &id, format!("revoked {id}"))?;
    creator::list_created(&token, context).await;
    Ok(())
}
