//! Checks of the names by which entries refer to each other and to the directory.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{AccountName, Client, Error as ApiError, Read, Reason};
use quorid_directory::{AttributeSyntax, FOLLOWS_CLAIM, Schema};

use super::entries::Spec;
use crate::{
    Error, Result,
    document::{
        difference::Difference,
        directory::{Directory, Kind},
        file::Document,
        members::{add_stored_nesting, find_cycle},
    },
    model::names::name_key,
};

/// Number of users that are looked up at the same time.
const IN_FLIGHT: usize = 32;

/// Rejects a name that will not exist, and groups that would contain themselves.
///
/// If the file sets `whole`, users who do not exist are returned instead of rejected: deleting a
/// departed user's account must not make every later run of the file fail.
pub(super) async fn references(
    document: &Document,
    specs: &[Spec],
    pruned: &[(Kind, Difference)],
    directory: &Directory,
    schema: &Schema,
    client: &Client,
) -> Result<BTreeSet<String>> {
    // The groups and services that exist after the run.
    let mut names: BTreeSet<_> = directory.objects.keys().cloned().collect();
    for Spec { object, .. } in specs {
        names.insert((object.kind, name_key(&object.name)));
    }
    for (kind, difference) in pruned {
        names.remove(&(*kind, name_key(&difference.name)));
    }
    let exists = |kind, name: &str| names.contains(&(kind, name_key(name)));
    let require = |kind, name: &String, place: &str| {
        if exists(kind, name) {
            return Ok(());
        }
        let what = match kind {
            Kind::Group => "group",
            Kind::Service => "service or app",
        };
        Err(Error::input(format!("there is no {what} `{name}`")).context(place))
    };
    for entry in &document.receiver {
        require(Kind::Service, &entry.value.app, &entry.place)?;
    }
    // Reject only an app's groups that this run prunes. The app's own plan checks the others,
    // because they may be given by id.
    for entry in &document.app {
        for name in entry.value.group_names() {
            if directory.get(Kind::Group, name).is_some() {
                require(Kind::Group, name, &entry.place)?;
            }
        }
    }
    // `directory` has no users, so collect their names, each with the place of an entry that uses
    // it, and look them up afterwards.
    let mut users = BTreeMap::new();
    for Spec { object, .. } in specs {
        let members = &object.members;
        let place = object.place.as_str();
        let values_with_syntax = |syntax| {
            object
                .attributes
                .iter()
                .filter(move |(name, _)| schema.by_name(name).is_ok_and(|row| row.syntax == syntax))
                .flat_map(|(_, values)| values)
        };
        let referenced_groups = values_with_syntax(AttributeSyntax::GroupReference);
        for name in members.groups.iter().flatten().chain(referenced_groups) {
            require(Kind::Group, name, place)?;
        }
        let claims = object
            .attributes
            .get(directory.names.by_number(FOLLOWS_CLAIM));
        for claim in claims.into_iter().flatten() {
            // The value starts with the provider's name and a colon.
            let Some((provider, _)) = claim.split_once(':') else {
                continue;
            };
            // A group may keep following a provider that no longer exists.
            let already_follows = directory
                .get(Kind::Group, &object.name)
                .is_some_and(|group| {
                    let mut claims = directory.values(group, FOLLOWS_CLAIM).iter();
                    claims.any(|claim| claim.starts_with(&format!("{provider}:")))
                });
            if !already_follows && !exists(Kind::Service, provider) {
                let why = format!("there is no identity provider `{provider}`");
                return Err(Error::input(why).context(place));
            }
        }
        for name in members.services.iter().flatten() {
            require(Kind::Service, name, place)?;
        }
        for name in members.users.iter().flatten() {
            if exists(Kind::Service, name) {
                let why = format!("`{name}` is not a user; list it in member_services");
                return Err(Error::input(why).context(place));
            }
            users.insert(name, place);
        }
        // A `Reference` names an account. If that is not a service, it must be a user.
        for name in values_with_syntax(AttributeSyntax::Reference) {
            if !exists(Kind::Service, name) {
                users.insert(name, place);
            }
        }
    }
    // Each lookup yields the name if the user does not exist and the file sets `whole`.
    let lookups = stream::iter(users).map(|(name, place)| async move {
        let result = client
            .get_account(&AccountName::Login(name.clone()), Read::Linearizable)
            .await;
        match result {
            Ok(_) => Ok(None),
            Err(ApiError::Rejected(why))
                if why.reason == Reason::AccountNotFound && document.declares_whole() =>
            {
                Ok(Some(name.clone()))
            }
            Err(error) => Err(Error::from(error).context(place)),
        }
    });
    // Without the box, the compiler cannot prove that the future is `Send`.
    let absent: Vec<_> = lookups.buffered(IN_FLIGHT).boxed().try_collect().await?;
    check_cycles(specs, directory, client).await?;
    Ok(absent.into_iter().flatten().collect())
}

async fn check_cycles(specs: &[Spec], directory: &Directory, client: &Client) -> Result {
    let nesting: Vec<_> = specs
        .iter()
        .filter_map(|spec| Some((&spec.object, spec.object.members.groups.as_ref()?)))
        .collect();
    let mut member_groups: BTreeMap<_, _> = nesting
        .iter()
        .map(|&(object, groups)| (name_key(&object.name), groups.clone()))
        .collect();
    add_stored_nesting(client, directory, &mut member_groups).await?;
    for (object, _) in nesting {
        let start = name_key(&object.name);
        if let Some(path) = find_cycle(&member_groups, &start) {
            let why = format!("it would contain itself: {}", path.join(" > "));
            return Err(Error::input(why).context(&object.place));
        }
    }
    Ok(())
}
