//! Checks direct edits of a service account's attributes, which no plan covers.

use quorid_api::{
    Account, AccountName, Attribute, AttributeEdit, Client, Read, proto::attribute_edit::Action,
};
use quorid_directory::{access::GROUPS, app::App};
use quorid_formats::SERVICE;

use super::{
    attribute::{API_ADDRESS, API_SCOPE, OPEN_TO, REDIRECT_URI},
    groups::AppGroups,
    stored::{self, to_service, values},
};
use crate::{Error, Result, names::Names};

/// Rejects edits that would open an app or an API to everyone, or make an open one of a service
/// account, unless they say so. `service` is `None` for a new one.
pub async fn check_access(
    service: Option<&AccountName>,
    edits: &[AttributeEdit],
    client: &Client,
) -> Result {
    // A built-in attribute has a prefix if a custom one has taken its name.
    let may_open = |edit: &AttributeEdit| {
        [REDIRECT_URI, API_ADDRESS, API_SCOPE, OPEN_TO]
            .iter()
            .any(|name| edit.attribute.ends_with(name))
    };
    if !edits.iter().any(may_open) {
        return Ok(());
    }
    let read = Read::Linearizable;
    let names = Names::read(client, read).await?;
    let before = match service {
        Some(name) => match stored::get(name, read, &names, client).await? {
            Some(account) if account.kind == SERVICE => account,
            Some(_) | None => return Ok(()),
        },
        None => Account::default(),
    };
    let mut after = before.clone();
    for edit in edits {
        let mut edited = vec![Attribute {
            name: edit.attribute.clone(),
            values: edit.values.clone(),
        }];
        names.normalize(&mut edited);
        for mut attribute in edited {
            if edit.action() == Action::Remove {
                attribute.values = values(&after, &attribute.name).to_vec();
                attribute
                    .values
                    .retain(|value| !edit.values.contains(value));
            }
            after
                .attributes
                .retain(|stored| stored.name != attribute.name);
            after.attributes.push(attribute);
        }
    }
    let (old, new) = (to_service(&before), to_service(&after));
    let (old, new) = (App::parse(&old), App::parse(&new));
    let loses_restriction = needs_no_grant(&new) && !needs_no_grant(&old)
        || new.is_audience() && values(&before, OPEN_TO) == [GROUPS];
    if !loses_restriction || !values(&after, OPEN_TO).is_empty() {
        return Ok(());
    }
    let groups = AppGroups::read(client, read).await?;
    if groups.groups_of(&before.id).next().is_some() {
        return Ok(());
    }
    Err(
        Error::invalid("specify who has access to the app: groups, or everyone")
            .hint("--set open_to=groups, or --set open_to=everybody"),
    )
}

/// Whether groups alone restrict a service. An API with scopes admits only those who are granted one.
pub(super) fn needs_no_grant(app: &App<'_>) -> bool {
    app.is_audience() && !app.needs_scope()
}
