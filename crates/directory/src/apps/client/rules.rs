//! Rules that keep client ids unique, keep a client from being an identity provider too, and
//! require TLS for its URLs.
//!
//! They reject only violations that a change adds, so a service that broke them before they
//! applied can still be edited.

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

/// Checks the kind, the URLs and the client ids of a service.
///
/// `before` is `None` if a deleted service is restored. Then only its client ids are checked,
/// because another client may have taken one meanwhile.
pub(crate) fn check_change<O: ObjectView>(
    view: &O,
    before: Option<&DirectoryObject>,
    after: &DirectoryObject,
) -> Result<(), ExecutionError<O::Error>> {
    if after.kind != ObjectKind::Service || view.level()? < FeatureLevel::STATED_ACCESS {
        return Ok(());
    }
    if let Some(before) = before {
        let is_provider_and_client = |service| is_provider(service) && is_oauth_client(service);
        if is_provider_and_client(after) && !is_provider_and_client(before) {
            let violation = SchemaViolation::ProviderAndClient;
            return reject_violation(view.schema(), PROVIDER_ISSUER, violation);
        }
        check_transport(view, before, after)?;
    }
    check_client_ids(view, before, after)
}

/// Rejects a new client id (a username or an alias) that already identifies another client.
fn check_client_ids<O: ObjectView>(
    view: &O,
    before: Option<&DirectoryObject>,
    after: &DirectoryObject,
) -> Result<(), ExecutionError<O::Error>> {
    let former_ids: Vec<_> = before.into_iter().flat_map(client_ids).collect();
    for (attribute, id) in client_ids(after).filter(|id| !former_ids.contains(id)) {
        // Usernames are already unique, and so are aliases. Only an alias and a username can clash.
        let other_attribute = if attribute == LOGIN_NAME {
            CLIENT_ALIAS
        } else {
            LOGIN_NAME
        };
        let key = UniqueValueKey {
            attribute: other_attribute,
            key: id.into(),
        };
        // The holder of the value conflicts only if it uses the value as a client id: the username
        // of an account that is not a client does not count.
        if let Some(holder_id) = view.unique_value_owner(&key)?
            && holder_id != after.id
            && let Some(holder) = view.object(&holder_id)?
            && client_ids(&holder).any(|client_id| client_id == (other_attribute, id))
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

/// The client ids of a service, each with the attribute that holds it: its aliases and, if it is an
/// OAuth client, its username.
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
