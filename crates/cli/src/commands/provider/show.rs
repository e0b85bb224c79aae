//! Prints providers and links.

use std::pin::pin;

use futures_util::TryStreamExt as _;
use quorid_admin::{json::Json, model::names::Names, providers::find};
use quorid_api::{Provider, Read, proto::ListProviderLinksRequest};
use quorid_directory::{CONFIRMED_LOGIN_NAME, SSH_PUBLIC_KEY};

use super::{NameArgs, UserArgs};
use crate::shared::{context::Context, errors::CommandResult, record::Fields, run::NoArgs};

/// Usernames of the accounts that a provider has created, and that an admin should look at.
#[derive(Default)]
struct Exceptions {
    /// Users who have a password besides their login at the provider.
    accounts_with_password: Vec<String>,
    /// Users who have SSH keys, although no manager has confirmed their current username.
    unconfirmed_names_with_ssh_keys: Vec<String>,
}

impl Exceptions {
    /// Scans all accounts: creators are not indexed, and a user with a password may have removed
    /// their link to the provider.
    async fn read(provider_id: &str, context: &Context) -> CommandResult<Self> {
        let names = Names::read(&context.client, Read::Linearizable).await?;
        let creator = format!("account {provider_id}");
        let mut exceptions = Self::default();
        let mut accounts = pin!(context.client.accounts(Read::Linearizable));
        while let Some(account) = accounts.try_next().await? {
            if account.create_actor != creator {
                continue;
            }
            let values = |number| names.values(&account.attributes, number);
            if !values(SSH_PUBLIC_KEY).is_empty()
                && !values(CONFIRMED_LOGIN_NAME).contains(&account.login_name)
            {
                exceptions
                    .unconfirmed_names_with_ssh_keys
                    .push(account.login_name.clone());
            }
            if account.has_password {
                exceptions.accounts_with_password.push(account.login_name);
            }
        }
        Ok(exceptions)
    }
}

pub(super) fn rows(provider: &Provider) -> Fields {
    Fields::from_message(provider, &["id", "keys"])
}

pub(super) async fn list(_: NoArgs, context: &Context) -> CommandResult {
    let providers = context.client.providers(None).await?;
    context
        .out
        .messages(&providers, &["name", "state", "links", "issuer"])
}

pub(super) async fn show(args: NameArgs, context: &Context) -> CommandResult {
    let provider = find(&args.name, &context.client).await?;
    let mut rows = rows(&provider);
    let settings = provider.settings.clone().unwrap_or_default();
    rows.push_if(!settings.keys.is_empty(), "keys", "stored, not fetched");
    // Without a client ID, the provider has no users.
    if !settings.client_id.is_empty() && !context.out.is_json() {
        let exceptions = Exceptions::read(&provider.id, context).await?;
        rows.all("has a password", &exceptions.accounts_with_password);
        rows.all(
            "unconfirmed, has keys",
            &exceptions.unconfirmed_names_with_ssh_keys,
        );
    }
    context.show(&Json(&provider), rows.to_text())
}

pub(super) async fn links(args: UserArgs, context: &Context) -> CommandResult {
    let request = ListProviderLinksRequest {
        account: context.user(&args.login_name).await?.to_string(),
        read: Some(context.client.read_options(Read::Linearizable)),
    };
    let links = context.client.call(request).await?.links;
    context
        .out
        .messages(&links, &["provider", "label", "usable", "provider_id"])
}
