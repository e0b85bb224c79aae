//! The test of a SCIM target. It sends only requests that cannot change anything.
//!
//! A *namesake* is an active account at the target that has a local user's name or email address,
//! but that Quorid does not manage.

use http::StatusCode;
use quorid_directory::{
    ObjectId,
    provisioning::{Feature, Progress, UserName},
};
use quorid_runtime::http_client::Client;
use quorid_service::{DirectoryService, provisioning::DecryptedTarget};
use serde_json::Value;

use super::{
    lists::namesake_of,
    remote::{Kind, Remote},
    resource::{Attribute, Resource},
    search::{Filter, Listing, NOBODY},
};
use crate::provisioning::{
    Findings,
    failure::{Blame, Failure},
};

/// No further page is read once this many users are listed.
const USERS_MAX: usize = 500;

/// Finds out which features the target is missing, which options it needs, and which of its users
/// have the name of a local user.
pub(in crate::provisioning) async fn examine(
    service: &DirectoryService,
    client: &Client,
    target: DecryptedTarget,
) -> Result<Findings, Failure> {
    let id = target.id;
    let mut remote = Remote::new(client, target, &Progress::default());
    remote.probe(Kind::User).await?;
    remote.read_configuration().await?;
    let mut listing = Listing::new(Kind::User);
    let mut users = Vec::new();
    while !listing.is_done && users.len() < USERS_MAX {
        match listing.next(&mut remote).await {
            Ok(page) => users.extend(page),
            // A target that refuses to list its users can still be tested.
            Err(failure) if failure.is_refusal() && failure.blame != Blame::Target => break,
            Err(failure) => return Err(failure),
        }
    }
    try_searches(&mut remote, &users).await?;
    if !remote.is_lacking(Feature::Groups) && remote.has_no_groups().await.unwrap_or(false) {
        remote.lacks.insert(Feature::Groups);
    }
    if refuses_user_patch(&mut remote).await {
        remote.lacks.insert(Feature::Patch);
    }

    // Turn what was learned into findings: missing features, options to set, and namesakes.
    let local_fault = |fault: quorid_service::Fault| Failure::new(Blame::Target, fault.to_string());
    let mut findings = Findings {
        lacks: remote.lacks.union(remote.options.missing_features),
        namesakes: Vec::new(),
        is_complete: listing.is_whole,
        advice: Vec::new(),
    };
    let refuses_group_patch = refuses_group_patch(&mut remote).await;
    if let Some(view) = service.deliveries().view(id).map_err(local_fault)? {
        let configured = &remote.options;
        let is_named_by_address =
            !users.is_empty() && users.iter().all(Resource::is_named_by_address);
        let hides_users = users.is_empty() && listing.is_whole && view.target.active_users > 0;
        for (applies, why, option) in [
            (
                is_named_by_address && configured.user_name == UserName::LoginName,
                "its usernames are email addresses",
                "--set scim_user_name=mail",
            ),
            (
                refuses_group_patch,
                "it does not support PATCH for groups",
                "--add scim_lacks=patch",
            ),
            (
                hides_users && !configured.missing_features.contains(Feature::Read),
                "it returns none of the users that were provisioned to it",
                "--add scim_lacks=read --add scim_lacks=patch",
            ),
        ] {
            if applies {
                let app = view.app.username();
                let advice = format!("{why}; run: quorid service modify {app} {option}");
                findings.advice.push(advice);
            }
        }
        for user in &users {
            if let Some(local_user) = namesake_of(&view, user).map_err(local_fault)? {
                findings.namesakes.push(local_user.username().to_owned());
            }
        }
    }
    findings.namesakes.sort();
    findings.namesakes.dedup();
    Ok(findings)
}

/// Whether the target answers 405 to a `PATCH` of the id [`NOBODY`], which no user has. `PUT`
/// cannot be tested this way, because some servers would create the user.
async fn refuses_user_patch(remote: &mut Remote) -> bool {
    if remote.is_lacking(Feature::Patch) {
        return false;
    }
    let deactivation = Attribute::Active.to(false).operation(&Value::Null);
    let path = Kind::User.location(NOBODY);
    let patched = remote.patch(&path, vec![deactivation]).await;
    patched.is_err_and(|failure| failure.is(StatusCode::METHOD_NOT_ALLOWED))
}

/// Whether the target answers 404 to a `PATCH` that gives an existing group its own name. During
/// provisioning, such a 404 looks like a missing member, so an admin has to set `scim_lacks`.
async fn refuses_group_patch(remote: &mut Remote) -> bool {
    if remote.is_lacking(Feature::Groups) || remote.is_lacking(Feature::Patch) {
        return false;
    }
    let groups = Listing::new(Kind::Group).next(remote).await;
    let Some(group) = groups.iter().flatten().next() else {
        return false;
    };
    let name = Attribute::DisplayName.to(group.get(Attribute::DisplayName));
    let path = Kind::Group.location(&group.id);
    let patched = remote
        .patch(&path, vec![name.operation(&group.value)])
        .await;
    patched.is_err_and(|failure| failure.is(StatusCode::NOT_FOUND))
}

/// Finds out which filters work. It searches for values of the listed `users`, because some servers
/// return an empty list for a filter that they do not support.
async fn try_searches(remote: &mut Remote, users: &[Resource]) -> Result<(), Failure> {
    let name = users
        .iter()
        .map(|user| user.get(Attribute::UserName))
        .find(|name| !name.is_empty());
    let address = users.iter().find_map(|user| user.addresses().next());
    let object = users
        .iter()
        .find_map(|user| user.get(Attribute::ExternalId).parse().ok());
    // Where no listed user has a value, search for one that nobody has.
    let nobody = format!("{NOBODY}@example.org");
    let by_name = Filter::Name(name.as_deref().unwrap_or(NOBODY));
    let by_address = Filter::Address(address.as_deref().unwrap_or(&nobody));
    let by_external_id = Filter::ExternalId(object.unwrap_or(ObjectId::from_bytes([0; 16])));
    for (filter, exists) in [
        (by_name, name.is_some()),
        (by_address, address.is_some()),
        (by_external_id, object.is_some()),
    ] {
        let found = remote.search(Kind::User, filter).await?;
        // A filter that misses a value from the list does not work.
        if exists && found.is_some_and(|found| found.is_empty()) {
            remote.lacks.insert(filter.feature());
        }
    }
    // The result is not needed: `remote` learns from it whether the target supports reads by id.
    if let (Some(user), Some(name)) = (users.first(), &name) {
        remote
            .lookup(Kind::User, &user.id, &[Filter::Name(name)])
            .await?;
    }
    Ok(())
}
