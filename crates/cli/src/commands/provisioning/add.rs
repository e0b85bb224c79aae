//! Adds a target, and changes its settings, its secret or its header.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use prost_types::FieldMask;
use quorid_admin::{
    json::Json,
    provisioning::{generate_webhook_secret, test_new_target},
};
use quorid_api::{
    Error, Reason, Receiver,
    proto::{CreateTargetRequest, SetTargetSecretRequest, TargetWithSecret, UpdateTargetRequest},
};
use quorid_directory::provisioning::{Feature, Protocol};

use super::{AppArgs, Selection, show};
use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    flags::Flags,
    password,
    terminal::escape,
};

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("address").required(true).args(["scim", "webhook"])))]
pub(crate) struct AddArgs {
    #[command(flatten)]
    app: AppArgs,
    /// Base URL of the app's SCIM server, without /Users
    #[arg(long, value_name = "URL")]
    scim: Option<String>,
    /// Webhook URL that receives every change. If the app does not exist, a service account is
    /// created for the webhook
    #[arg(long, value_name = "URL")]
    webhook: Option<String>,
    /// Send only users, not groups
    #[arg(long, conflicts_with = "webhook")]
    no_groups: bool,
    #[command(flatten)]
    flags: Flags<CreateTargetRequest>,
}

#[derive(Args, Debug)]
pub(crate) struct ModifyArgs {
    #[command(flatten)]
    selection: Selection,
    /// Base URL of the SCIM server, or URL of the webhook
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    #[command(flatten)]
    flags: Flags<UpdateTargetRequest>,
}

#[derive(Args, Debug)]
pub(crate) struct SecretArgs {
    #[command(flatten)]
    selection: Selection,
    /// File with the new secret. If omitted, a webhook secret is generated
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
}

#[derive(Args, Debug)]
pub(crate) struct HeaderArgs {
    #[command(flatten)]
    app: AppArgs,
    /// File with the header, as `Name: value`
    #[arg(long, value_name = "FILE", required_unless_present = "remove")]
    header_file: Option<PathBuf>,
    /// Remove the header
    #[arg(long, conflicts_with = "header_file")]
    remove: bool,
}

pub(super) async fn add(args: AddArgs, context: &Context) -> CommandResult {
    let (mut request, _) = args.flags.read()?;
    let protocol = if args.scim.is_some() {
        Protocol::Scim
    } else {
        Protocol::Webhook
    };
    let generated = complete_secret(protocol.as_str(), &mut request.secret)?;
    let target = request.target.get_or_insert_default();
    target.app.clone_from(&args.app.app);
    target.protocol = protocol.to_string();
    target.address = args.scim.or(args.webhook).unwrap_or_default();
    let options = target.options.get_or_insert_default();
    if args.no_groups {
        options
            .unused_features
            .push(Feature::Groups.as_str().to_owned());
    }
    let adopts = options.adopt;
    let added = context.client.call(request).await.map_err(failure)?;
    report(added, generated, context)?;
    if protocol == Protocol::Scim {
        let warnings = test_new_target(&args.app.name(), adopts, &context.client).await?;
        context.out.warn_all(warnings);
    }
    Ok(())
}

pub(super) async fn modify(args: ModifyArgs, context: &Context) -> CommandResult {
    let (mut request, mut given) = args.flags.read()?;
    let stored = args.selection.target(context).await?;
    let target = request.target.get_or_insert_default();
    target.app = stored.app;
    target.protocol = stored.protocol;
    if let Some(url) = args.url {
        target.address = url;
        given.paths.push("address".to_owned());
    }
    request.update_mask = Some(given);
    request.etag = stored.etag;
    let changed = context.client.call(request).await.map_err(failure)?;
    let text = format!("updated {} ({})", changed.app, changed.protocol);
    context.show(&Json(&changed), escape(&text).into_owned())
}

pub(super) async fn replace_secret(args: SecretArgs, context: &Context) -> CommandResult {
    let target = args.selection.target(context).await?;
    let mut request = SetTargetSecretRequest {
        app: args.selection.app.name().to_string(),
        protocol: target.protocol,
        secret: read_secret(args.secret_file.as_deref())?,
        etag: target.etag,
        ..SetTargetSecretRequest::default()
    };
    let generated = complete_secret(&request.protocol, &mut request.secret)?;
    let changed = context.client.call(request).await.map_err(failure)?;
    report(changed, generated, context)
}

pub(super) async fn replace_header(args: HeaderArgs, context: &Context) -> CommandResult {
    let header = read_secret(args.header_file.as_deref())?;
    let selection = args.app.into_selection(Protocol::Webhook);
    let stored = selection.targets(context).await?.remove(0);
    let request = UpdateTargetRequest {
        target: Some(Receiver {
            app: stored.app,
            protocol: stored.protocol,
            ..Receiver::default()
        }),
        header,
        update_mask: Some(FieldMask {
            paths: vec!["header".to_owned()],
        }),
        etag: stored.etag,
        ..UpdateTargetRequest::default()
    };
    let changed = context.client.call(request).await.map_err(failure)?;
    show::summary(&changed, context)
}

/// Reads a secret or a header; empty without a file.
fn read_secret(file: Option<&Path>) -> CommandResult<String> {
    let secret = password::from_optional_file(file)?;
    Ok(secret.map_or_else(String::new, |secret| secret.reveal().to_owned()))
}

/// Generates a missing webhook secret, and returns a copy. The server could do that, but would not
/// reveal the secret to a retry.
fn complete_secret(protocol: &str, secret: &mut String) -> CommandResult<Option<String>> {
    if !secret.is_empty() {
        return Ok(None);
    }
    if protocol == Protocol::Scim.as_str() {
        let failure = CommandFailure::usage("the app's SCIM token is missing");
        return Err(failure.hint("--secret-file FILE"));
    }
    secret.push_str(&generate_webhook_secret());
    Ok(Some(secret.clone()))
}

/// Prints the secret if it was generated, and otherwise the target.
fn report(
    mut saved: TargetWithSecret,
    generated: Option<String>,
    context: &Context,
) -> CommandResult {
    let target = saved.target.clone().unwrap_or_default();
    let Some(secret) = generated else {
        return show::summary(&target, context);
    };
    saved.secret.clone_from(&secret);
    context.out.note(&format!(
        "configure {} to verify webhooks with this secret, which is shown only once:",
        escape(&target.app)
    ));
    context.show(&Json(&saved), secret)
}

/// Reports a rejected flag as wrong usage. An error with an `attribute` comes from the rules of the
/// directory instead.
fn failure(error: Error) -> CommandFailure {
    let Error::Rejected(rejected) = &error else {
        return error.into();
    };
    let setting = rejected.metadata.get("setting").map_or("", String::as_str);
    let is_invalid_value =
        rejected.reason == Reason::InvalidValue && !rejected.metadata.contains_key("attribute");
    if rejected.reason == Reason::TargetExists {
        CommandFailure::usage(&rejected.message).hint("quorid provisioning list")
    } else if is_invalid_value || ["secret", "header", "protocol"].contains(&setting) {
        CommandFailure::usage(&rejected.message)
    } else {
        error.into()
    }
}
