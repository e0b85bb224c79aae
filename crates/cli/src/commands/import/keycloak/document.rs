//! The groups, clients and providers of a realm as a document for the plan of `quorid apply`.

use futures_util::TryStreamExt as _;
use quorid_api::{AccountName, Code, Error, GroupName, Password, Read};
use quorid_formats::keycloak::{Client, PersonRules};
use quorid_plans::{
    document::{
        SUPPLIED,
        file::{Document, GroupEntry, ProviderEntry, ServiceEntry},
    },
    entry::{Attributes, Entry, Values},
    names::{Names, values},
};

use super::{census::Census, files::Export};
use crate::shared::{context::Context, errors::CommandResult};

/// Name of the group of those who have lost their second factors. They add one at their next login.
pub(super) fn factor_group(export: &Export) -> String {
    format!("{}: needs a second factor", export.realm.name)
}

pub(super) async fn of(
    export: &Export,
    rules: &PersonRules,
    census: &Census,
    names: &Names,
    context: &Context,
) -> CommandResult<Document> {
    let mut document = Document {
        managed_by: Some(rules.owner.clone()),
        ..Document::default()
    };
    let place = |what: &str, name: &str| format!("{}: {what} `{name}`", export.name);
    let attributes = |all: Vec<(&str, Vec<String>)>| {
        Attributes::from_iter(
            all.into_iter()
                .map(|(name, texts)| (names.actual(name).to_owned(), Values::List(texts))),
        )
    };
    for group in rules.site.groups() {
        let description = Some(("description", vec![group.description.clone()]))
            .filter(|_| !group.description.is_empty());
        let own = description
            .into_iter()
            .chain(group.grants.clone().map(|it| ("grants", it)));
        let value = GroupEntry {
            name: group.name.clone(),
            member_groups: Some(group.member_groups.clone()),
            attributes: attributes(own.collect()),
            ..GroupEntry::default()
        };
        document.group.push(Entry {
            place: place("group", &group.name),
            value,
        });
    }
    let name = factor_group(export);
    if census.lacks_factors
        || found(
            context
                .client
                .get_group(&GroupName::Name(name.clone()), Read::Linearizable)
                .await,
        )?
        .is_some()
    {
        let attributes = attributes(vec![("needs_second_factor", vec!["true".to_owned()])]);
        document.group.push(Entry {
            place: place("group", &name),
            value: GroupEntry {
                name,
                attributes,
                ..GroupEntry::default()
            },
        });
    }
    for client in &rules.site.clients {
        let attributes = attributes(client_attributes(client, names, context).await?);
        let value = ServiceEntry {
            name: client.name.clone(),
            attributes,
            secret: secret(client, context).await?,
        };
        document.service.push(Entry {
            place: place("client", &client.id),
            value,
        });
    }
    for provider in &rules.site.providers {
        // Operators decide later whom it admits, and whether it creates accounts.
        let stored = context
            .client
            .providers(Some(&provider.settings.name))
            .await?
            .pop()
            .and_then(|it| it.settings);
        let settings = stored
            .filter(|it| it.client_id == provider.settings.client_id)
            .unwrap_or_else(|| provider.settings.clone());
        let value = ProviderEntry {
            secret: Some(Password::from(provider.secret.as_str())),
            ..settings.into()
        };
        document.provider.push(Entry {
            place: place("provider", &provider.alias),
            value,
        });
    }
    Ok(document)
}

/// The secret of the export, unless an operator has replaced it by one that the servers have generated.
async fn secret(client: &Client, context: &Context) -> CommandResult<Option<Password>> {
    let name = AccountName::Login(client.name.clone());
    let stored = context
        .client
        .client_secrets(Some(&name), Read::Linearizable);
    let stored: Vec<_> = found(stored.try_collect().await)?.unwrap_or_default();
    let is_wanted = stored.is_empty() || stored.iter().any(|it| it.label == SUPPLIED);
    Ok(client
        .secret
        .as_deref()
        .filter(|_| is_wanted)
        .map(Password::from))
}

/// Keeps what an operator has done after an earlier run: exact addresses for wildcards, and enabling or disabling.
async fn client_attributes(
    client: &Client,
    names: &Names,
    context: &Context,
) -> CommandResult<Vec<(&'static str, Vec<String>)>> {
    let mut attributes = client.attributes.clone();
    let Some(stored) = found(
        context
            .client
            .get_account(&AccountName::Login(client.name.clone()), Read::Linearizable)
            .await,
    )?
    else {
        attributes.extend(
            client
                .has_flow
                .then(|| ("disabled", vec!["true".to_owned()])),
        );
        return Ok(attributes.into_iter().collect());
    };
    let exact = values(&stored.attributes, names.actual("redirect_uri")).iter();
    attributes.entry("redirect_uri").or_default().extend(
        exact
            .filter(|uri| client.wildcards.iter().any(|it| uri.starts_with(it)))
            .cloned(),
    );
    let is_decided = |name: &str| ["redirect_uri", "public_client", "asks_consent"].contains(&name);
    Ok(attributes
        .into_iter()
        .filter(|(name, values)| !values.is_empty() || is_decided(name))
        .collect())
}

fn found<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(Error::Rejected(why)) if why.code == Code::NotFound => Ok(None),
        result => result.map(Some),
    }
}
