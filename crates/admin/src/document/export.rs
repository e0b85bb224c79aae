//! `quorid export --format toml`: the current configuration as a file for `quorid apply`.

use std::{collections::BTreeSet, mem::take};

use quorid_api::{Attribute, Client, Read, Setting};
use quorid_directory::{
    AttributeNumber, AttributeSyntax, MAY_JOIN, MEMBER_RULE, OWNED_BY_GROUP, ROLE, SCIM_ADOPTS,
    SCIM_BRAKES_CREATION, SCIM_CLIENT_ID, SCIM_DELETES, SCIM_LACKS, SCIM_SCOPE, SCIM_TOKEN_ADDRESS,
    SCIM_USER_NAME, Schema, SiteText, WEBHOOK_EVENTS, is_true, provisioning::Protocol,
};

use super::{
    directory::{Directory, Kind, StoredObject, builtin_name, is_allowed_in_attributes_table},
    file::{Document, GroupEntry, ReceiverEntry, ServiceEntry, SsoEntry, Whole},
    members::{CurrentMembers, Expiries, permanent_members},
    providers::has_provider_key,
    resource::Resource,
    secrets::Secrets,
};
use crate::{
    Error, ErrorKind, Result,
    apps::{attribute::KEYED_ATTRIBUTES, export::Exporter},
    model::{
        entry::{Attributes, Values, non_default},
        schema::AttributeSpec,
    },
    site::settings,
};

const HEADER: &str = "\
# Configuration for `quorid apply`. It omits secrets and images, and lists users only as members of groups with a role.
# For another cluster, add a secret_file to each app, provider, receiver and source that has a secret.
# To let this file own its objects, and for --prune:
# managed_by = \"git\"

";

/// Returns the configuration of the directory as TOML.
pub async fn export(client: &Client) -> Result<String> {
    let directory = Directory::read(client).await?;
    let mut document = Document {
        whole: Some(Whole::Directory),
        exported_from: Some(client.cluster().await?.cluster_id),
        ..Document::default()
    };
    for stored in client.settings().await? {
        if stored.value != stored.default_value {
            let entry = setting_value(&stored).into();
            document.settings.insert(stored.name, entry);
        }
    }
    let sso = client.sso().await?;
    document.sso = non_default(sso.issuer).map(|issuer| {
        let mut entry = SsoEntry {
            issuer: Some(issuer),
            name: non_default(sso.name),
            accent: non_default(sso.color),
            ..SsoEntry::default()
        };
        for stored in sso.texts {
            if let Some(text) = SiteText::from_name(&stored.name) {
                *entry.text(text) = Some(stored.value);
            }
        }
        entry.into()
    });
    super::site::export(&mut document, client).await?;
    super::site::Sources::export(&mut document, client).await?;
    let rows = client
        .list_attributes(Read::Linearizable)
        .await?
        .into_iter()
        .filter(|row| AttributeNumber(row.number).is_custom());
    document.attribute = rows.map(|row| AttributeSpec::from(row).into()).collect();
    let privileged = privileged_groups(client, &directory).await?;
    let groups = directory
        .objects
        .keys()
        .filter(|(kind, _)| *kind == Kind::Group)
        .map(|(_, key)| key.clone())
        .collect();
    let mut members = CurrentMembers::without_users(client, &directory, groups).await?;
    let apps = Exporter::new(client).await?;
    let providers = client.providers(None).await?;
    // Each object becomes one entry: a group, an identity provider, an app or a plain service.
    for ((kind, key), stored) in &directory.objects {
        let provider = providers.iter().find(|provider| provider.id == stored.id);
        let account = directory.service(&stored.id);
        if *kind == Kind::Group {
            // Users are listed only for privileged groups that have no membership rule.
            let lists_users =
                privileged.contains(key) && directory.values(stored, MEMBER_RULE).is_empty();
            let current = if lists_users {
                CurrentMembers::read(client, &directory, &stored.id).await?
            } else {
                members.remove(key).unwrap_or_default()
            };
            let entry = group_entry(&directory, stored, &current, lists_users);
            document.group.push(entry.into());
        } else if let Some(provider) = provider {
            let entry = Resource {
                name: stored.name.clone(),
                message: provider.clone(),
                attributes: attributes(&directory, stored, &has_provider_key),
                ..Resource::default()
            };
            document.provider.push(entry.into());
        } else if let Some((mut app, has_address)) =
            account.and_then(|account| apps.entry(account, &directory.services, &directory.names))
        {
            // `has_address`: the entry's `url` already stands for `app_address`.
            app.attributes = attributes(&directory, stored, &|name| {
                KEYED_ATTRIBUTES.contains(&name) || (has_address && name == "app_address")
            });
            let secrets = Secrets::read(client, Some(stored), None).await?;
            let count = secrets.generated.len() + secrets.outdated.len();
            let default_count = usize::from(directory.needs_secret(stored));
            app.secret_count = (count > default_count).then_some(count);
            document.app.push(app.into());
        } else {
            let entry = ServiceEntry {
                name: stored.name.clone(),
                attributes: attributes(&directory, stored, &|_| false),
            };
            document.service.push(entry.into());
        }
        document
            .receiver
            .extend(targets(&directory, stored).map(Into::into));
    }
    let text = toml::to_string(&document);
    let text =
        text.map_err(|why| Error::new(ErrorKind::Fault, format!("cannot write TOML: {why}")))?;
    Ok(format!("{HEADER}{text}"))
}

/// The entry of a group. Without `lists_users`, it leaves the group's users unchanged.
fn group_entry(
    directory: &Directory,
    stored: &StoredObject,
    current: &CurrentMembers,
    lists_users: bool,
) -> GroupEntry {
    let groups = permanent_members(&current.groups)
        .filter_map(|name| directory.get(Kind::Group, name))
        .map(|group| group.name.clone());
    GroupEntry {
        name: stored.name.clone(),
        former_names: Vec::new(),
        members: lists_users.then(|| permanent_members(&current.users).cloned().collect()),
        member_services: Some(permanent_members(&current.services).cloned().collect()),
        member_groups: Some(groups.collect()),
        temporary_members: [&current.users, &current.services, &current.groups]
            .into_iter()
            .flat_map(temporary)
            .collect(),
        attributes: attributes(directory, stored, &|_| false),
    }
}

/// The ids of the [`privileged_groups`].
pub(crate) async fn read_privileged_groups(client: &Client) -> Result<BTreeSet<String>> {
    let directory = Directory::read(client).await?;
    let keys = privileged_groups(client, &directory).await?;
    Ok(keys
        .iter()
        .filter_map(|key| Some(directory.get(Kind::Group, key)?.id.clone()))
        .collect())
}

/// The lowercase names of the groups that have a role, and, transitively, of the groups that are
/// members of such a group, may join it or own it.
async fn privileged_groups(client: &Client, directory: &Directory) -> Result<BTreeSet<String>> {
    let with_role = directory
        .objects
        .iter()
        .filter(|(_, stored)| !directory.values(stored, ROLE).is_empty());
    let mut pending: BTreeSet<_> = with_role.map(|((_, key), _)| key.clone()).collect();
    let mut privileged = BTreeSet::new();
    while !pending.is_empty() {
        let level = CurrentMembers::without_users(client, directory, take(&mut pending)).await?;
        for (key, members) in level {
            let Some(group) = directory.get(Kind::Group, &key) else {
                continue;
            };
            privileged.insert(key);
            pending.extend(members.groups.into_keys());
            for attribute in [MAY_JOIN, OWNED_BY_GROUP] {
                let names = directory.values(group, attribute).iter();
                pending.extend(names.map(|name| directory.group_key(name)));
            }
        }
        pending.retain(|key| !privileged.contains(key));
    }
    Ok(privileged)
}

/// The temporary members, each with its expiry in RFC 3339 format.
fn temporary(members: &Expiries) -> impl Iterator<Item = (String, String)> {
    members.iter().filter_map(|(name, expiry)| {
        let expiry = humantime::format_rfc3339((*expiry)?);
        Some((name.clone(), expiry.to_string()))
    })
}

/// A setting as a TOML number if its formatted value is one, otherwise as text.
fn setting_value(setting: &Setting) -> Values {
    let text = settings::format_value(setting, setting.value);
    text.parse().map_or(Values::Text(text), Values::Number)
}

/// The table `attributes` of an entry. `has_key` takes an attribute's built-in name, and returns
/// whether the entry has a dedicated key for it.
fn attributes(
    directory: &Directory,
    stored: &StoredObject,
    has_key: &dyn Fn(&str) -> bool,
) -> Attributes {
    attributes_table(&directory.schema, &stored.attributes, has_key)
}

/// Like [`attributes`], for any list of attributes.
pub(super) fn attributes_table(
    schema: &Schema,
    stored: &[Attribute],
    has_key: &dyn Fn(&str) -> bool,
) -> Attributes {
    let listed = stored.iter().filter_map(|Attribute { name, values }| {
        let row = schema
            .by_name(name)
            .ok()
            .filter(|row| is_allowed_in_attributes_table(row) && !has_key(builtin_name(row)))?;
        let values = match values.as_slice() {
            [text] if row.syntax == AttributeSyntax::Flag => Values::Flag(is_true(text)),
            [text] if row.values_max == 1 => Values::Text(text.clone()),
            _ => Values::List(values.clone()),
        };
        Some((name.clone(), values))
    });
    listed.collect()
}

/// The entries for an app's SCIM target and webhook.
fn targets(directory: &Directory, app: &StoredObject) -> impl Iterator<Item = ReceiverEntry> {
    let address =
        |protocol: Protocol| non_default(directory.text(app, protocol.url_attribute()).to_owned());
    let flag = |number| directory.is_set(app, number).then_some(true);
    let values = |number| directory.values(app, number).to_vec();
    let entry = || ReceiverEntry {
        app: app.name.clone(),
        ..ReceiverEntry::default()
    };
    let scim = address(Protocol::Scim).map(|address| ReceiverEntry {
        scim: Some(address),
        adopt: flag(SCIM_ADOPTS),
        delete: flag(SCIM_DELETES),
        user_name: values(SCIM_USER_NAME).pop(),
        lacks: values(SCIM_LACKS),
        brake_creation: flag(SCIM_BRAKES_CREATION),
        token_address: values(SCIM_TOKEN_ADDRESS).pop(),
        client_id: values(SCIM_CLIENT_ID).pop(),
        scopes: values(SCIM_SCOPE),
        ..entry()
    });
    scim.into_iter()
        .chain(address(Protocol::Webhook).map(|address| ReceiverEntry {
            webhook: Some(address),
            events: values(WEBHOOK_EVENTS),
            ..entry()
        }))
}
