//! `quorid sso saml-key`: rotates the SAML key by adding a new one and removing the old one.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_admin::site::saml_keys::check_removal;
use quorid_api::ChangeSsoRequest;
use quorid_directory::SsoConfiguration;

use super::show;
use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    options::ConnectionOptions,
    run::{ClientArgs, NoArgs, client},
};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorid sso saml-key add                    the metadata now has both certificates
  quorid app modify crm --saml-key 5e0c7a1b93d2f648    for each app, once it has the new certificate
  quorid sso saml-key remove 3f9c2a7b1d0e4c55";

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Creates a SAML key; apps use the old key until you switch them
    #[command(after_help = EXAMPLES)]
    Add(ClientArgs<NoArgs>),
    /// Removes a SAML key that no app uses anymore
    #[command(after_help = EXAMPLES)]
    Remove(ClientArgs<RemoveArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct RemoveArgs {
    /// ID of the key, as shown by `quorid sso show`
    id: String,
}

impl Command {
    pub(super) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Add(c) => client(outer, c, add),
            Self::Remove(c) => client(outer, c, remove),
        }
    }
}

async fn add(_: NoArgs, context: &Context) -> CommandResult {
    let count = context.client.sso().await?.saml_keys.len();
    if count == SsoConfiguration::SAML_KEYS_MAX {
        return Err(
            CommandFailure::usage("a second SAML key already exists").hint("quorid sso show")
        );
    }
    let change = ChangeSsoRequest {
        // Ask for one more key than there is; the servers generate the missing one.
        saml_keys_min: if count == 0 { 1 } else { 2 },
        ..ChangeSsoRequest::default()
    };
    show(&context.client.change_sso(change).await?, context)
}

async fn remove(RemoveArgs { id }: RemoveArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    check_removal(&id, client).await?;
    let change = ChangeSsoRequest {
        remove_saml_key: id,
        ..ChangeSsoRequest::default()
    };
    show(&client.change_sso(change).await?, context)
}
