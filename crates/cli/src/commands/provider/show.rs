//! Prints providers and links.

use std::pin::pin;

use futures_util::TryStreamExt as _;
use quorid_admin::{model::names::Names, providers::find};
use quorid_api::{AccountName, Provider, ProviderLink, ProviderSettings, Read};
use quorid_directory::{
    CONFIRMED_LOGIN_NAME, PROVIDER_QUIRK, SSH_PUBLIC_KEY, providers::Permission,
};
use quorid_lab::table::TextColumn;
use serde::Serialize;

use super::{NameArgs, UserArgs};
use crate::shared::{
    context::Context,
    errors::CommandResult,
    record::{Fields, if_empty, yes_or_no},
    run::NoArgs,
};

/// A provider as it is printed. The JSON field names are those of the API.
#[derive(Serialize)]
pub(super) struct Output {
    #[serde(flatten)]
    pub(super) provider: Provider,
    quirks: Vec<String>,
    #[serde(flatten)]
    permissions: Permissions,
    #[serde(flatten)]
    exceptions: Option<Exceptions>,
}

#[derive(Serialize)]
struct Permissions {
    allows_local_logins: bool,
    allows_guests: bool,
    confirms_names: bool,
}

/// Usernames of the accounts that a provider has created, and that an admin should look at.
#[derive(Default, Serialize)]
struct Exceptions {
    /// Users who have a password besides their login at the provider.
    accounts_with_password: Vec<String>,
    /// Users who have SSH keys, although no manager has confirmed their current username.
    unconfirmed_names_with_ssh_keys: Vec<String>,
}

impl Exceptions {
    /// Scans all accounts: creators are not indexed, and a user with a password may have removed
    /// their link to the provider.
    async fn read(provider_id: &str, names: &Names, context: &Context) -> CommandResult<Self> {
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

impl Output {
    /// Completes a provider with the flags of its service account.
    pub(super) async fn read(
        provider: Provider,
        names: &Names,
        context: &Context,
    ) -> CommandResult<Self> {
        let id = AccountName::meant_by(&provider.id);
        let account = context.client.get_account(&id, Read::Linearizable).await?;
        let has =
            |permission: Permission| names.is_set(&account.attributes, permission.attribute());
        Ok(Self {
            provider,
            quirks: names.values(&account.attributes, PROVIDER_QUIRK).to_vec(),
            permissions: Permissions {
                allows_local_logins: has(Permission::LocalLogins),
                allows_guests: has(Permission::Guests),
                confirms_names: has(Permission::Names),
            },
            exceptions: None,
        })
    }

    pub(super) fn settings(&self) -> ProviderSettings {
        self.provider.settings.clone().unwrap_or_default()
    }

    pub(super) fn to_text(&self) -> String {
        let provider = &self.provider;
        let settings = self.settings();
        let mut rows = Fields::default();
        rows.push("name", &settings.name);
        let state = format!("{}: {}", provider.state, provider.explanation);
        rows.push("state", &state);
        rows.push("preset", &settings.preset);
        rows.push("issuer", &settings.issuer);
        rows.push_if(!settings.keys.is_empty(), "keys", "stored, not fetched");
        // A provider without a client ID is only for workloads, so the login settings do not apply.
        if settings.client_id.is_empty() {
            return rows.to_text();
        }
        rows.push("display name", &settings.label);
        rows.push("client id", &settings.client_id);
        rows.push("redirect URI", &provider.redirect_uri);
        rows.all("scope", &settings.scopes);
        rows.all("quirk", &self.quirks);
        rows.all("admits", &settings.admits);
        let new_users = if settings.creates {
            "get an account"
        } else {
            "link their account on the My account page, or via an invitation"
        };
        rows.push("new users", new_users);
        let permissions = &self.permissions;
        rows.push_if(permissions.allows_local_logins, "local logins", "allowed");
        rows.push_if(permissions.allows_guests, "guests", "allowed");
        rows.push_if(permissions.confirms_names, "new usernames", "confirmed");
        rows.push("links by", &settings.links_by);
        rows.all("trusted amr", &settings.trusted_amr);
        rows.push("linked accounts", &provider.links.to_string());
        if let Some(exceptions) = &self.exceptions {
            rows.all("has a password", &exceptions.accounts_with_password);
            rows.all(
                "unconfirmed, has keys",
                &exceptions.unconfirmed_names_with_ssh_keys,
            );
        }
        rows.to_text()
    }
}

pub(super) async fn list(_: NoArgs, context: &Context) -> CommandResult {
    let providers = context.client.providers(None).await?;
    let names = Names::read(&context.client, Read::Linearizable).await?;
    let mut outputs = Vec::new();
    for provider in providers {
        outputs.push(Output::read(provider, &names, context).await?);
    }
    let columns: &[TextColumn<Output>] = &[
        ("name", |row| row.settings().name),
        ("state", |row| row.provider.state.clone()),
        ("links", |row| row.provider.links.to_string()),
        ("issuer", |row| row.settings().issuer),
    ];
    context.out.rows(&outputs, columns)
}

pub(super) async fn show(args: NameArgs, context: &Context) -> CommandResult {
    let provider = find(&args.name, &context.client).await?;
    let names = Names::read(&context.client, Read::Linearizable).await?;
    let mut output = Output::read(provider, &names, context).await?;
    if !output.settings().client_id.is_empty() {
        output.exceptions = Some(Exceptions::read(&output.provider.id, &names, context).await?);
    }
    context.show(&output, output.to_text())
}

pub(super) async fn links(args: UserArgs, context: &Context) -> CommandResult {
    let user = context.user(&args.login_name).await?;
    let links = context.client.provider_links(&user, Read::Linearizable);
    let columns: &[TextColumn<ProviderLink>] = &[
        ("provider", |link| {
            if_empty(&link.provider, &link.provider_id).to_owned()
        }),
        ("account", |link| link.label.clone()),
        ("usable", |link| yes_or_no(link.usable).to_owned()),
    ];
    context.out.rows(&links.await?, columns)
}
