//! Prints providers and links.

use clap::Args;
use futures_util::stream;
use quorid_api::{AccountName, Provider, Read};
use serde::Serialize;

use super::{NameArgs, PersonArgs, find};
use crate::{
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
}

/// A link, with the names of the API.
#[derive(Serialize)]
struct Link {
    provider: String,
    provider_id: String,
    label: String,
    usable: bool,
}

impl From<Provider> for Output {
    fn from(provider: Provider) -> Self {
        let it = provider.settings.unwrap_or_default();
        Self {
            name: it.name,
            id: provider.id,
            label: it.label,
            preset: it.preset,
            issuer: it.issuer,
            client_id: it.client_id,
            redirect_uri: provider.redirect_uri,
            scopes: it.scopes,
            admits: it.admits,
            creates: it.creates,
            links_by: it.links_by,
            trusted_amr: it.trusted_amr,
            keys: it.keys,
            state: provider.state,
            explanation: provider.explanation,
            links: provider.links,
        }
    }
}

impl Output {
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
        rows.push("links by", &self.links_by);
        rows.all("trusted amr", &self.trusted_amr);
        rows.push("linked accounts", &self.links.to_string());
        rows.to_text()
    }
}

pub(super) async fn list(_: ListArgs, context: &Context) -> CommandResult {
    let providers = context.client.providers(None).await?;
    let printed = context.out.table(
        stream::iter(providers.into_iter().map(|it| Ok(Output::from(it)))),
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
    let output = Output::from(find(&args.name, context).await?);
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
