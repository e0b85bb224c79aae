//! Rules that keep client ids unique, keep a client from being an identity provider too, and
//! require TLS for its URLs.
//!
//! They reject only violations that a change adds, so a service that broke them below feature level
//! 14 can still be edited.

use core::net::IpAddr;

use crate::{
    apps::app::is_oauth_client,
    engine::{
        execute::{ExecutionError, reject, reject_violation},
        level::FeatureLevel,
        rejection::Rejection,
        view::ObjectView,
    },
    history::deleted::OwnershipReason,
    model::{
        edit::{AttributeEdit, EditAction},
        object::{DirectoryObject, ObjectKind, SchemaViolation, UniqueValueKey},
        schema::{
            ALLOWS_PLAIN_HTTP, AttributeNumber, CLIENT_ALIAS, CLIENT_FLOW, LOGIN_NAME,
            PROVIDER_ISSUER, REDIRECT_URI, SCIM_ADDRESS, SCIM_TOKEN_ADDRESS, WEBHOOK_ADDRESS,
        },
        value::AttributeValue,
    },
    providers::is_provider,
};

/// Checks the kind, the URLs and the client ids of a service. `before` is `None` if it is restored.
pub(crate) fn check_change<O: ObjectView>(
    view: &O,
    before: Option<&DirectoryObject>,
    after: &DirectoryObject,
) -> Result<(), ExecutionError<O::Error>> {
    if after.kind != ObjectKind::Service || view.level()? < FeatureLevel::STATED_ACCESS {
        return Ok(());
    }
    let is_provider_and_client = |service| is_provider(service) && is_oauth_client(service);
    if is_provider_and_client(after) && before.is_some_and(|before| !is_provider_and_client(before))
    {
        return reject_violation(
            view.schema(),
            PROVIDER_ISSUER,
            SchemaViolation::ProviderAndClient,
        );
    }
    if let Some(before) = before {
        check_transport(view, before, after)?;
    }
    // A client id is the username of a client, or one of its aliases. A new one must not identify
    // another client.
    let former_ids: Vec<_> = before.into_iter().flat_map(client_ids).collect();
    for (attribute, id) in client_ids(after).filter(|id| !former_ids.contains(id)) {
        // Each attribute is already unique by itself, so check only the other one.
        let other = if attribute == LOGIN_NAME {
            CLIENT_ALIAS
        } else {
            LOGIN_NAME
        };
        let key = UniqueValueKey {
            attribute: other,
            key: id.into(),
        };
        // The owner of the value conflicts only if it uses the value as a client ID: the username
        // of an account that is not a client does not count.
        if let Some(holder) = view.unique_value_owner(&key)?
            && holder != after.id
            && let Some(holder) = view.object(&holder)?
            && client_ids(&holder).any(|client_id| client_id == (other, id))
        {
            return reject(Rejection::ValueTaken {
                attribute: view.schema().name(CLIENT_ALIAS),
                value: AttributeValue::Text(id.to_owned()),
                kind: holder.kind,
                holder: holder.id,
                ownership: OwnershipReason::Current,
            });
        }
    }
    Ok(())
}

/// Rejects a new URL that would receive codes, tokens or user data in the clear (RFC 9700, section
/// 2.6).
fn check_transport<O: ObjectView>(
    view: &O,
    before: &DirectoryObject,
    after: &DirectoryObject,
) -> Result<(), ExecutionError<O::Error>> {
    if view.level()? < FeatureLevel::SAFE_DEFAULTS || after.is_set(ALLOWS_PLAIN_HTTP) {
        return Ok(());
    }
    for attribute in [
        REDIRECT_URI,
        SCIM_ADDRESS,
        SCIM_TOKEN_ADDRESS,
        WEBHOOK_ADDRESS,
    ] {
        let is_new = |url: &str| before.texts(attribute).all(|old| old != url);
        if after
            .texts(attribute)
            .any(|url| is_plain_http(url) && is_new(url))
        {
            return reject_violation(view.schema(), attribute, SchemaViolation::PlainHttp);
        }
    }
    Ok(())
}

/// Whether requests to a URL would leave the host without TLS.
pub fn is_plain_http(url: &str) -> bool {
    let url = url.to_ascii_lowercase();
    let Some(rest) = url.strip_prefix("http://") else {
        return false;
    };
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    let host = match authority.strip_prefix('[') {
        Some(bracketed) => bracketed.split(']').next(),
        None => authority.split(':').next(),
    };
    let is_loopback = |host: &str| {
        host == "localhost"
            || host
                .parse()
                .is_ok_and(|address: IpAddr| address.is_loopback())
    };
    // With user information, as in `localhost:x@example.org`, `host` is not the real host.
    authority.contains('@') || !host.is_some_and(is_loopback)
}

/// The aliases of a service, and the username of a client.
fn client_ids(service: &DirectoryObject) -> impl Iterator<Item = (AttributeNumber, &str)> {
    let name = is_oauth_client(service).then(|| (LOGIN_NAME, service.username()));
    service
        .texts(CLIENT_ALIAS)
        .map(|alias| (CLIENT_ALIAS, alias))
        .chain(name)
}

/// Rejects the removal of the last listed flow, which would bring back the default flows.
pub(crate) fn check_removed_flows(
    after: &DirectoryObject,
    edits: &[AttributeEdit],
) -> Result<(), (AttributeNumber, SchemaViolation)> {
    let removes = |edit: &AttributeEdit| {
        edit.attribute == CLIENT_FLOW && matches!(edit.action, EditAction::Remove(_))
    };
    if edits.iter().any(removes) && !after.has(CLIENT_FLOW) {
        return Err((CLIENT_FLOW, SchemaViolation::NoFlowLeft));
    }
    Ok(())
}
