//! Removes the secrets that Quorid sends to other systems when their destination changes.
//!
//! **Invariant:** a stored secret goes only where it went when an admin supplied it, whichever
//! command changes the URL. Otherwise an admin could have it sent to a server of their own.
//!
//! One command stores a URL, and a later one its secret. The later one names the URL, and is
//! rejected if another admin has changed it in between.

use crate::{
    authentication::token::TokenPurpose,
    engine::{
        event::{ObjectChangeKind, StateChangeEvent},
        level::FeatureLevel,
        view::StateView,
    },
    history::change_record::ChangeRecord,
    model::{
        Revision,
        schema::{
            AttributeNumber, PROVIDER_ISSUER, SCIM_ADDRESS, SCIM_TOKEN_ADDRESS, WEBHOOK_ADDRESS,
        },
        value::AttributeValue,
    },
    provisioning::{Protocol, TargetId, secret_path::secret_path},
};

/// Whether two URLs have the same scheme, host and port. An empty text stands for no URL.
pub fn is_same_origin(one: &str, other: &str) -> bool {
    origin(one).eq_ignore_ascii_case(origin(other))
}

/// Scheme, host and port of a URL.
pub(crate) fn origin(url: &str) -> &str {
    let path_bytes = secret_path(url).map_or(0, str::len);
    url[..url.len() - path_bytes].trim_end_matches('/')
}

/// Adds the events that remove the secrets whose destination the change in `record` has replaced.
/// `events` must already have the change's own events for the targets.
pub(crate) fn follow_destinations<V: StateView>(
    view: &V,
    revision: Revision,
    record: &ChangeRecord,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    if record.change_kind != ObjectChangeKind::Changed
        || view.level()? < FeatureLevel::SAFE_DEFAULTS
    {
        return Ok(());
    }
    // The origin is not enough here: each tenant of one host can name its own token endpoint.
    if record.attributes.contains_key(&PROVIDER_ISSUER) {
        for token in view.tokens_of(&record.id)? {
            let removal = token.removal();
            if token.purpose == TokenPurpose::ProviderSecret && !events.contains(&removal) {
                events.push(removal);
            }
        }
    }
    if has_moved(record, SCIM_ADDRESS) || has_moved(record, SCIM_TOKEN_ADDRESS) {
        remove_credential(view, revision, record, Protocol::Scim, events)?;
    }
    if has_moved(record, WEBHOOK_ADDRESS) {
        remove_credential(view, revision, record, Protocol::Webhook, events)?;
    }
    Ok(())
}

/// Whether a change gives a URL another origin, sets it or removes it.
fn has_moved(record: &ChangeRecord, attribute: AttributeNumber) -> bool {
    fn url(values: &[AttributeValue]) -> &str {
        values
            .first()
            .and_then(AttributeValue::as_text)
            .unwrap_or_default()
    }
    let change = record.attributes.get(&attribute);
    change.is_some_and(|change| !is_same_origin(url(&change.before), url(&change.after)))
}

/// Removes a SCIM target's token, or a webhook's header. A signing secret is never sent, and stays.
fn remove_credential<V: StateView>(
    view: &V,
    revision: Revision,
    record: &ChangeRecord,
    protocol: Protocol,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    let id = TargetId {
        app: record.id,
        protocol,
    };
    let mut current = view.provisioning_target(&id)?.map(Box::new);
    for event in &*events {
        if let StateChangeEvent::TargetStored(target) = event
            && target.id == id
        {
            current = Some(target.clone());
        } else if *event == StateChangeEvent::TargetRemoved(id) {
            current = None;
        }
    }
    let Some(mut target) = current else {
        return Ok(());
    };
    match protocol {
        Protocol::Scim => target.secrets.clear(),
        Protocol::Webhook => target.header.clear(),
    }
    // New revisions stop the sender that has the old credential.
    target.admin_revision = revision;
    target.revision = revision;
    events.push(StateChangeEvent::TargetStored(target));
    Ok(())
}
