//! Checks of the names by which entries refer to each other and to the directory.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{AccountName, Client, Error as ApiError, Read, Reason};
use quorid_directory::{AttributeSyntax, FOLLOWS_CLAIM, Schema};

use super::entries::Wanted;
use crate::{
    Error, Result,
    document::{
        difference::Difference,
        directory::{Directory, Kind, key},
        file::Document,
        members::find_cycle,
    },
};

/// Number of users that are looked up at the same time.
const IN_FLIGHT: usize = 32;

/// Rejects a name that will not exist, and groups that would contain themselves. Returns the listed
/// users who do not exist, if the file is whole: a departed user's deleted account must not stop
/// the pipeline.
pub(super) async fn references(
    document: &Document,
    wanted: &[Wanted],
    pruned: &[(Kind, Difference)],
    directory: &Directory,
    schema: &Schema,
    client: &Client,
) -> Result<BTreeSet<String>> {
    let mut names: BTreeSet<_> = directory.objects.keys().cloned().collect();
    names.extend(
        wanted
            .iter()
            .map(|wanted| (wanted.object.kind, key(&wanted.object.name))),
    );
    for (kind, difference) in pruned {
        names.remove(&(*kind, key(&difference.name)));
    }
    let exists = |kind, name: &str| names.contains(&(kind, key(name)));
    let require = |kind, name: &String, place: &str| {
        let what = if kind == Kind::Group {
            "group"
        } else {
            "service or app"
        };
        if exists(kind, name) {
            Ok(())
        } else {
            Err(Error::input(format!("there is no {what} `{name}`")).after(place))
        }
    };
    for entry in &document.receiver {
        require(Kind::Service, &entry.value.app, &entry.place)?;
    }
    // Any other unknown group of an app is found by its own plan, which also takes ids.
    for entry in &document.app {
        let mut existing = entry
            .value
            .group_names()
            .filter(|name| directory.get(Kind::Group, name).is_some());
        existing.try_for_each(|name| require(Kind::Group, name, &entry.place))?;
    }
    let mut users = BTreeMap::new();
    for Wanted { object, .. } in wanted {
        let members = &object.members;
        let place = object.place.as_str();
        let values_with_syntax = |syntax| {
            object
                .attributes
                .iter()
                .filter(move |(name, _)| schema.by_name(name).is_ok_and(|row| row.syntax == syntax))
                .flat_map(|attribute| attribute.1)
        };
        members
            .groups
            .iter()
            .flatten()
            .chain(values_with_syntax(AttributeSyntax::GroupReference))
            .try_for_each(|name| require(Kind::Group, name, place))?;
        let followed = object
            .attributes
            .get(directory.names.by_number(FOLLOWS_CLAIM))
            .into_iter()
            .flatten();
        for (provider, _) in followed.filter_map(|value| value.split_once(':')) {
            let is_stored = directory
                .get(Kind::Group, &object.name)
                .is_some_and(|stored| {
                    directory
                        .values(stored, FOLLOWS_CLAIM)
                        .iter()
                        .any(|value| value.starts_with(&format!("{provider}:")))
                });
            if !is_stored && !exists(Kind::Service, provider) {
                return Err(
                    Error::input(format!("there is no identity provider `{provider}`"))
                        .after(place),
                );
            }
        }
        members
            .services
            .iter()
            .flatten()
            .try_for_each(|name| require(Kind::Service, name, place))?;
        if let Some(name) = members
            .users
            .iter()
            .flatten()
            .find(|name| exists(Kind::Service, name))
        {
            return Err(Error::input(format!(
                "`{name}` is not a user; list it in member_services"
            ))
            .after(place));
        }
        let referenced = values_with_syntax(AttributeSyntax::Reference)
            .filter(|name| !exists(Kind::Service, name));
        users.extend(
            members
                .users
                .iter()
                .flatten()
                .chain(referenced)
                .map(|name| (name, place)),
        );
    }
    let lookups = stream::iter(users).map(async |(name, place)| {
        let found = client
            .get_account(&AccountName::Login(name.clone()), Read::Linearizable)
            .await;
        match found {
            Ok(_) => Ok(None),
            Err(ApiError::Rejected(why))
                if why.reason == Reason::AccountNotFound && document.declares_whole() =>
            {
                Ok(Some(name.clone()))
            }
            Err(error) => Err(Error::from(error).after(place)),
        }
    });
    let absent: Vec<_> = lookups.buffered(IN_FLIGHT).try_collect().await?;
    cycles(wanted, directory, client).await?;
    Ok(absent.into_iter().flatten().collect())
}

async fn cycles(wanted: &[Wanted], directory: &Directory, client: &Client) -> Result {
    let nesting = wanted
        .iter()
        .filter_map(|wanted| Some((&wanted.object, wanted.object.members.groups.as_ref()?)));
    let mut member_groups: BTreeMap<_, _> = nesting
        .clone()
        .map(|(object, groups)| (key(&object.name), groups.clone()))
        .collect();
    for (object, _) in nesting {
        if let Some(path) =
            find_cycle(client, directory, &mut member_groups, &key(&object.name)).await?
        {
            return Err(
                Error::input(format!("it would contain itself: {}", path.join(" > ")))
                    .after(&object.place),
            );
        }
    }
    Ok(())
}
