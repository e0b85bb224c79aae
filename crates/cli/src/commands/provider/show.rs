//! Prints providers and links.

use std::pin::pin;

use clap::Args;
use futures_util::{TryStreamExt as _, stream};
use quorid_api::{AccountName, Provider, Read};
use quorid_directory::{CONFIRMED_LOGIN_NAME, SSH_PUBLIC_KEY, provider::Permission};
use quorid_plans::{names::Names, provider::find};
use serde::Serialize;

use super::{NameArgs, PersonArgs};
use crate::shared::{
    context::Context,
    errors::CommandResult,
    record::{Fields, if_empty},
};

#[derive(Args, Debug)]
pub(crate) struct ListArgs {}

/// A provider, with the names of the API.
#[derive(Serialize)]
pub(super) struct Output {
    pub(super) name: String,
    id: String,
    label: String,
    preset: String,
    pub(super) issuer: String,
    client_id: String,
    redirect_uri: String,
    scopes: Vec<String>,
    admits: Vec<String>,
    creates: bool,
    links_by: String,
    trusted_amr: Vec<String>,
    keys: String,
    state: String,
    explanation: String,
    links: u64,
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

/// Login names of the accounts that a provider has created, and that an operator should look at.
#[derive(Default, Serialize)]
struct Exceptions {
    accounts_with_password: Vec<String>,
    unconfirmed_names_with_ssh_keys: Vec<String>,
}

impl Exceptions {
    /// Reads all accounts: no index has their creators, and a person with a password may have removed the link.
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

/// A link, with the names of the API.
#[derive(Serialize)]
struct Link {
    provider: String,
    provider_id: String,
    label: String,
    usable: bool,
}

impl Output {
    /// Completes a provider with the flags of its service account.
    pub(super) async fn read(
        provider: Provider,
        names: &Names,
        context: &Context,
    ) -> CommandResult<Self> {
        let account = context
            .client
            .get_account(&AccountName::meant_by(&provider.id), Read::Linearizable)
            .await?;
        let has = |permission: Permission| {
            names.values(&account.attributes, permission.attribute()) == ["true"]
        };
        let settings = provider.settings.unwrap_or_default();
        Ok(Self {
            name: settings.name,
            id: provider.id,
            label: settings.label,
            preset: settings.preset,
            issuer: settings.issuer,
            client_id: settings.client_id,
            redirect_uri: provider.redirect_uri,
            scopes: settings.scopes,
            admits: settings.admits,
            creates: settings.creates,
            links_by: settings.links_by,
            trusted_amr: settings.trusted_amr,
            keys: settings.keys,
            state: provider.state,
            explanation: provider.explanation,
            links: provider.links,
            permissions: Permissions {
                allows_local_logins: has(Permission::LocalLogins),
                allows_guests: has(Permission::Guests),
                confirms_names: has(Permission::Names),
            },
            exceptions: None,
        })
    }

    pub(super) fn to_text(&self) -> String {
        let mut rows = Fields::default();
        rows.push("name", &self.name);
        rows.push("state", &format!("{}: {}", self.state, self.explanation));
        rows.push("preset", &self.preset);
        rows.push("issuer", &self.issuer);
        rows.push(
            "keys",
            if self.keys.is_empty() {
                ""
            } else {
                "stored, not fetched"
            },
        );
        if self.client_id.is_empty() {
            return rows.to_text();
        }
        rows.push("display name", &self.label);
        rows.push("client id", &self.client_id);
        rows.push("redirect URI", &self.redirect_uri);
        rows.all("scope", &self.scopes);
        rows.all("admits", &self.admits);
        rows.push(
            "new people",
            if self.creates {
                "get an account"
            } else {
                "link their account in My account, or by an invitation"
            },
        );
        for (label, is_set, text) in [
            (
                "local logins",
                self.permissions.allows_local_logins,
                "allowed",
            ),
            ("guests", self.permissions.allows_guests, "allowed"),
            ("new names", self.permissions.confirms_names, "confirmed"),
        ] {
            if is_set {
                rows.push(label, text);
            }
        }
        rows.push("links by", &self.links_by);
        rows.all("trusted amr", &self.trusted_amr);
        rows.push("linked accounts", &self.links.to_string());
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

pub(super) async fn list(_: ListArgs, context: &Context) -> CommandResult {
    let providers = context.client.providers(None).await?;
    let names = Names::read(&context.client, Read::Linearizable).await?;
    let mut outputs = Vec::new();
    for provider in providers {
        outputs.push(Output::read(provider, &names, context).await?);
    }
    let printed = context.out.table(
        stream::iter(outputs.into_iter().map(Ok)),
        &[
            ("name", |it| it.name.clone()),
            ("state", |it| it.state.clone()),
            ("links", |it| it.links.to_string()),
            ("issuer", |it| it.issuer.clone()),
        ],
    );
    printed.await
}

pub(super) async fn show(args: NameArgs, context: &Context) -> CommandResult {
    let provider = find(&args.name, &context.client).await?;
    let names = Names::read(&context.client, Read::Linearizable).await?;
    let mut output = Output::read(provider, &names, context).await?;
    if !output.client_id.is_empty() {
        output.exceptions = Some(Exceptions::read(&output.id, &names, context).await?);
    }
    context.show(&output, output.to_text())
}

pub(super) async fn links(args: PersonArgs, context: &Context) -> CommandResult {
    let links = context
        .client
        .provider_links(&AccountName::meant_by(&args.login_name), Read::Linearizable)
        .await?;
    let links = links.into_iter().map(|it| {
        Ok(Link {
            provider: it.provider,
            provider_id: it.provider_id,
            label: it.label,
            usable: it.usable,
        })
    });
    let printed = context.out.table(
        stream::iter(links),
        &[
            ("provider", |it| {
                if_empty(&it.provider, &it.provider_id).to_owned()
            }),
            ("account", |it| it.label.clone()),
            ("usable", |it| {
                if it.usable { "yes" } else { "no" }.to_owned()
            }),
        ],
    );
    printed.await
}
