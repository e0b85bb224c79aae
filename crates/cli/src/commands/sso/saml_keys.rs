//! `quorid sso saml-key`: rotates the SAML key by adding a new one and removing the old one.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_api::{
    Error, Reason,
    proto::{CreateSamlKeysRequest, DeleteSamlKeyRequest},
};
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
    let request = CreateSamlKeysRequest {
        count: if count == 0 { 1 } else { 2 },
    };
    show(&context.client.call(request).await?, context)
}

async fn remove(RemoveArgs { id }: RemoveArgs, context: &Context) -> CommandResult {
    let request = DeleteSamlKeyRequest {
        id,
        request_id: String::new(),
    };
    match context.client.call(request).await {
        Ok(()) => show(&context.client.sso().await?, context),
        Err(Error::Rejected(why))
            if matches!(why.reason, Reason::InvalidValue | Reason::KeyNotFound) =>
        {
            Err(CommandFailure::usage(why.message)
                .hint("quorid sso show, which lists the keys")
                .hint("quorid app modify NAME --saml-key ID, which switches an app to another key"))
        }
        Err(error) => Err(error.into()),
    }
}
