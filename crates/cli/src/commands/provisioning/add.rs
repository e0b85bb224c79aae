//! Adds a target, and replaces its secret or its header.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use quorid_admin::provisioning::{ScimOptions, TargetSpec, generate_webhook_secret};
use quorid_api::{Receiver, proto::control_receiver_request::Control};
use quorid_directory::provisioning::Protocol;
use quorid_service::provisioning::{check_secret, normalize_header};
use serde_json::json;

use super::{AppArgs, Selection, show};
use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    password,
    terminal::escape,
};

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("address").required(true).args(["scim", "webhook"])))]
pub(crate) struct AddArgs {
    #[command(flatten)]
    app: AppArgs,
    /// Base URL of the app's SCIM server, without /Users
    #[arg(long, value_name = "URL", requires = "secret_file")]
    scim: Option<String>,
    /// Webhook URL that receives every change. If the app does not exist, a service account is
    /// created for the webhook
    #[arg(long, value_name = "URL")]
    webhook: Option<String>,
    /// File with the app's SCIM token or client secret, or with a webhook secret. If omitted, a
    /// webhook secret is generated
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// File with the webhook's authentication header, as `Name: value`
    #[arg(long, value_name = "FILE", conflicts_with = "scim")]
    header_file: Option<PathBuf>,
    #[command(flatten)]
    options: ScimOptions,
    /// Send nothing until you run `quorid provisioning resume`
    #[arg(long)]
    paused: bool,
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

/// A target's secret, from a file or generated.
struct Secret {
    text: String,
    is_generated: bool,
}

impl Secret {
    fn read(protocol: Protocol, file: Option<&Path>) -> CommandResult<Self> {
        let text = match (file, protocol) {
            (Some(file), _) => password::from_file(file)?.reveal().to_owned(),
            (None, Protocol::Scim) => {
                return Err(CommandFailure::usage("the app's SCIM token is missing")
                    .hint("--secret-file FILE"));
            }
            (None, Protocol::Webhook) => generate_webhook_secret().to_string(),
        };
        check_secret(protocol, &text).map_err(|why| CommandFailure::usage(why.to_string()))?;
        Ok(Self {
            text,
            is_generated: file.is_none(),
        })
    }

    /// Prints the secret if it was generated, and otherwise the updated target.
    fn show(self, target: Receiver, context: &Context) -> CommandResult {
        if !self.is_generated {
            return show::summary(target, context);
        }
        let Receiver { app, protocol, .. } = &target;
        context.out.note(&format!(
            "configure {} to verify webhooks with this secret, which is shown only once:",
            escape(app)
        ));
        let json = json!({"app": app, "protocol": protocol, "secret": self.text});
        context.show(&json, self.text)
    }
}

pub(super) async fn add(args: AddArgs, context: &Context) -> CommandResult {
    let (protocol, address) = match (args.scim, args.webhook) {
        (Some(address), _) => (Protocol::Scim, address),
        (None, address) => (Protocol::Webhook, address.unwrap_or_default()),
    };
    let spec = TargetSpec {
        app: args.app.app,
        protocol,
        address,
        scim: args.options,
        paused: args.paused,
    };
    spec.checked_address(&format!("--{protocol}"))?;
    let secret = Secret::read(protocol, args.secret_file.as_deref())?;
    let header = read_header(args.header_file.as_deref())?;
    let target = spec.add(&secret.text, &header, &context.client).await?;
    secret.show(target, context)?;
    context.out.warn_all(spec.warnings(&context.client).await?);
    Ok(())
}

pub(super) async fn replace_secret(args: SecretArgs, context: &Context) -> CommandResult {
    let targets = args.selection.targets(context).await?;
    let protocol = match targets.as_slice() {
        [target] => Protocol::parse(&target.protocol),
        _ => None,
    };
    let protocol = protocol.ok_or_else(|| {
        CommandFailure::usage("the app has both a SCIM target and a webhook")
            .hint("--protocol scim, or --protocol webhook")
    })?;
    let secret = Secret::read(protocol, args.secret_file.as_deref())?;
    let app = args.selection.app.name();
    let control = Control::Secret(secret.text.clone());
    let target = context
        .client
        .control_receiver(&app, protocol.as_str(), control);
    secret.show(target.await?, context)
}

pub(super) async fn replace_header(args: HeaderArgs, context: &Context) -> CommandResult {
    let header = read_header(args.header_file.as_deref())?;
    let selection = args.app.into_selection(Protocol::Webhook);
    super::control(selection, Control::Header(header), context).await
}

/// Without a file, the header is empty.
fn read_header(file: Option<&Path>) -> CommandResult<String> {
    let header = password::from_optional_file(file)?;
    let header = normalize_header(header.as_ref().map_or("", |header| header.reveal()));
    Ok(header
        .map_err(|why| CommandFailure::usage(why.to_string()))?
        .to_string())
}
