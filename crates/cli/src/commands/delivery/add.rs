//! Adds a receiver, and replaces its secret.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use quorid_api::{
    AccountName, AttributeEdit, Error, NewAccount, Read, Reason, Receiver, UpdateAccount,
    proto::control_receiver_request::Control,
};
use quorid_directory::{AttributeSyntax, SCIM_ADOPTS, SCIM_DELETES, delivery::Protocol};
use quorid_runtime::seams::{RandomByteSource as _, ThreadRandom};
use quorid_service::deliveries::{check_secret, webhook_secret};
use serde_json::json;

use super::{AppArgs, Selection, show};
use crate::shared::{
    builtin::Names,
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
    /// URL that gets every change. A service account is created for it if there is none
    #[arg(long, value_name = "URL")]
    webhook: Option<String>,
    /// File with the app's SCIM token, or with a secret for webhooks; without one, a secret is generated
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Take over the app's active users and its groups that have equal names
    #[arg(long, conflicts_with = "webhook")]
    adopt: bool,
    /// Delete a user or group at the app once it can no longer be restored here
    #[arg(long, conflicts_with = "webhook")]
    delete: bool,
    /// Send nothing before `quorid delivery resume`
    #[arg(long)]
    paused: bool,
}

#[derive(Args, Debug)]
pub(crate) struct SecretArgs {
    #[command(flatten)]
    receiver: Selection,
    /// File with the new secret; without one, a secret for webhooks is generated
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
}

/// A receiver's secret, from a file or generated.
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
            (None, Protocol::Webhook) => {
                let mut key = [0; 32];
                ThreadRandom.fill(&mut key);
                webhook_secret(&key).to_string()
            }
        };
        check_secret(protocol, &text).map_err(|why| CommandFailure::usage(why.to_string()))?;
        Ok(Self {
            text,
            is_generated: file.is_none(),
        })
    }

    /// Stores the secret, and prints the receiver.
    async fn set(self, app: &AccountName, protocol: Protocol, context: &Context) -> CommandResult {
        let control = Control::Secret(self.text.clone());
        let receiver = context
            .client
            .control_receiver(app, protocol.as_str(), control)
            .await?;
        if !self.is_generated {
            return show::summary(receiver, context);
        }
        let Receiver { app, protocol, .. } = &receiver;
        context.out.note(&format!(
            "{} verifies the webhooks with this secret, which is shown only now:",
            escape(app)
        ));
        context.show(
            &json!({"app": app, "protocol": protocol, "secret": self.text}),
            self.text.clone(),
        )
    }
}

pub(super) async fn add(args: AddArgs, context: &Context) -> CommandResult {
    let (protocol, address) = match (args.scim, args.webhook) {
        (Some(address), _) => (Protocol::Scim, address),
        (None, address) => (Protocol::Webhook, address.unwrap_or_default()),
    };
    let parsed = AttributeSyntax::WebAddress.parse(&address);
    let address = parsed
        .map_err(|why| CommandFailure::usage(format!("--{protocol}: {why}")))?
        .to_string();
    let (secret, app) = (
        Secret::read(protocol, args.secret_file.as_deref())?,
        args.app.name(),
    );
    if context.client.sso().await?.issuer.is_empty() {
        let why = "secrets of receivers are encrypted with the keys of single sign-on, which is not set up";
        return Err(CommandFailure::usage(why).hint("quorid sso init --help"));
    }
    match context.client.receivers(Some(&app)).await {
        // An earlier run may have ended before it set the secret.
        Ok(all)
            if all
                .iter()
                .any(|it| it.protocol == protocol.as_str() && it.state != "no_secret") =>
        {
            let (name, why) = (
                &args.app.app,
                format!("{} has a {protocol} receiver already", args.app.app),
            );
            let hints = [
                format!("quorid delivery secret {name}"),
                format!("quorid modify {name} --set {protocol}_address=URL"),
            ];
            return Err(CommandFailure::usage(why).hints(hints));
        }
        Ok(_) => {}
        // A misspelled app for SCIM would be open to everybody, and so get all persons.
        Err(Error::Rejected(why))
            if why.reason == Reason::AccountNotFound && protocol == Protocol::Webhook =>
        {
            let service = NewAccount {
                login_name: args.app.app.clone(),
                service: true,
                ..NewAccount::default()
            };
            context.client.create_account(service).await?;
        }
        Err(error) => return Err(error.into()),
    }
    let names = Names::read(&context.client, Read::Stale).await?;
    let mut change = UpdateAccount::of(app.clone());
    change.edits.push(AttributeEdit::replace(
        names.of(protocol.address()),
        [address.clone()],
    ));
    if protocol == Protocol::Scim {
        for (flag, is_set) in [
            (names.of(SCIM_ADOPTS), args.adopt),
            (names.of(SCIM_DELETES), args.delete),
        ] {
            change.edits.push(if is_set {
                AttributeEdit::replace(flag, ["true".to_owned()])
            } else {
                AttributeEdit::clear(flag)
            });
        }
    }
    context.client.update_account(change).await?;
    // Nothing is sent before the secret is set.
    if args.paused {
        context
            .client
            .control_receiver(&app, protocol.as_str(), Control::Pause(()))
            .await?;
    }
    secret.set(&app, protocol, context).await?;
    if is_exposed(&address) {
        context
            .out
            .warn("the address has no TLS, so others on the network can read what is sent");
    }
    if protocol == Protocol::Scim
        && let Err(why) = context
            .client
            .test_receiver(&app, protocol.as_str())
            .await?
    {
        context.out.warn(&format!(
            "the receiver is added, but a test has failed: {}",
            escape(&why)
        ));
    }
    Ok(())
}

fn is_exposed(address: &str) -> bool {
    let is_local = |rest: &str| {
        ["localhost", "127.", "[::1]"]
            .iter()
            .any(|it| rest.starts_with(it))
    };
    address
        .strip_prefix("http://")
        .is_some_and(|rest| !is_local(rest))
}

pub(super) async fn replace_secret(args: SecretArgs, context: &Context) -> CommandResult {
    let receivers = args.receiver.receivers(context).await?;
    let protocol = receivers
        .first()
        .filter(|_| receivers.len() == 1)
        .and_then(|it| Protocol::parse(&it.protocol));
    let protocol = protocol.ok_or_else(|| {
        CommandFailure::usage("the app has two receivers")
            .hint("--protocol scim, or --protocol webhook")
    })?;
    Secret::read(protocol, args.secret_file.as_deref())?
        .set(&args.receiver.app.name(), protocol, context)
        .await
}
