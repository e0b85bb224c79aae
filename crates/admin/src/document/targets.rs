//! The provisioning targets of a file. Each consists of a few attributes of its app and a secret.
//!
//! A target is a SCIM server or a webhook endpoint. The file and the API call it a *receiver*.

use quorid_api::{
    AccountName, Client, Password, Receiver, proto::control_receiver_request::Control,
};
use quorid_directory::{Schema, WEBHOOK_ADDRESS, WEBHOOK_EVENTS, provisioning::Protocol};
use quorid_service::{
    provisioning::{check_secret, normalize_header},
    secret_fingerprint,
};

use super::{
    difference::{Action, Difference},
    directory::{Directory, Kind},
    file::ReceiverEntry,
    object::Object,
};
use crate::{
    Change, Error, Result,
    model::names::builtin_row,
    provisioning::{ScimOptions, event_types, keeps_credential},
};

/// A target that is added, changed or removed.
pub(super) struct Step {
    pub(super) difference: Difference,
    /// The app, with only those attributes that store the target.
    app: Object,
    protocol: Protocol,
    /// The URL that the secret and the header are for; empty for a removal.
    url: String,
    /// The OAuth token URL that the secret is for; empty if there is none.
    token_url: String,
    /// The secret to send. `None` keeps the stored one.
    secret: Option<Password>,
    /// A webhook's HTTP header to send. `None` keeps the stored one.
    header: Option<Password>,
}

impl Step {
    /// Checks an entry, and compares it. `None` if the stored target equals it.
    pub(super) fn new(
        entry: &ReceiverEntry,
        place: &str,
        directory: &Directory,
        targets: &[Receiver],
    ) -> Result<Option<Self>> {
        let options = ScimOptions {
            preset: entry.preset.clone(),
            adopt: entry.adopt == Some(true),
            delete: entry.delete == Some(true),
            user_name: entry.user_name.clone(),
            no_groups: false,
            lacks: entry.lacks.clone(),
            brake_creation: entry.brake_creation == Some(true),
            token_address: entry.token_address.clone(),
            client_id: entry.client_id.clone(),
            scope: entry.scopes.clone(),
        };
        let (protocol, address) = endpoint(entry, &options)?;
        let schema = &directory.schema;
        let mut app = object(schema, &entry.app, place, protocol, Some(address), &options)?;
        if protocol == Protocol::Webhook {
            let types = event_types(&entry.events).map_err(|error| Error::input(error.message))?;
            app.set(builtin_row(schema, WEBHOOK_EVENTS), &types)?;
        }
        let stored = targets.iter().find(|target| {
            target.app.eq_ignore_ascii_case(&entry.app) && target.protocol == protocol.as_str()
        });
        // At a new destination, a SCIM token or a header counts as not stored.
        let token_url = entry.token_address.as_deref().unwrap_or_default();
        let unmoved = stored.filter(|target| keeps_credential(target, address, token_url));
        let secret = match protocol {
            Protocol::Scim => changed_secret(entry, protocol, unmoved)?,
            Protocol::Webhook => changed_secret(entry, protocol, stored)?,
        };
        let has_header = stored.is_some_and(|target| !target.header_fingerprint.is_empty());
        if has_header && unmoved.is_none() && entry.header.is_none() {
            return Err(Error::input(
                "it needs a header_file, because its host changes",
            ));
        }
        let header = changed_header(entry, unmoved)?;
        // A webhook URL often contains a secret, so hide its value.
        let mut changes = app.describe(schema, app.stored(directory));
        for change in &mut changes {
            if change.name == directory.names.by_number(WEBHOOK_ADDRESS) {
                *change = Change::without_values(&change.name);
            }
        }
        changes.extend(secret.as_ref().map(|_| Change::without_values("secret")));
        changes.extend(header.as_ref().map(|_| Change::without_values("header")));
        let difference = Difference::new("receiver", &entry.app, stored.is_none(), changes);
        Ok(difference.map(|difference| Self {
            difference: difference.with_history(Kind::Service.history(&entry.app)),
            app,
            protocol,
            url: address.clone(),
            token_url: token_url.to_owned(),
            secret,
            header,
        }))
    }

    pub(super) fn removal(target: &Receiver, protocol: Protocol, schema: &Schema) -> Result<Self> {
        let name = &target.app;
        let no_options = ScimOptions::default();
        Ok(Self {
            app: object(schema, name, name, protocol, None, &no_options)?,
            difference: Difference::one_sided(Action::Delete, "receiver", name)
                .with_history(Kind::Service.history(name)),
            protocol,
            url: String::new(),
            token_url: String::new(),
            secret: None,
            header: None,
        })
    }

    pub(super) async fn execute(&self, client: &Client) -> Result {
        let result = async {
            // An app may have two targets, so read it again: the other's step may have changed
            // its etag.
            let directory = Directory::read(client).await?;
            let stored = self.app.stored(&directory);
            let stored = stored.ok_or_else(|| Error::input("its app no longer exists"))?;
            let schema = &directory.schema;
            self.app.apply(client, schema, Some(stored)).await?;
            // Set the header first: a new target starts receiving requests as soon as it has its
            // secret.
            let app = AccountName::meant_by(&stored.id);
            let protocol = self.protocol.as_str();
            let send = |credential| {
                client.set_target_credential(&app, protocol, credential, &self.url, &self.token_url)
            };
            if let Some(header) = &self.header {
                send(Control::Header(header.reveal().to_owned())).await?;
            }
            if let Some(secret) = &self.secret {
                send(Control::Secret(secret.reveal().to_owned())).await?;
            }
            Ok(())
        };
        result
            .await
            .map_err(|error: Error| error.context(&self.app.place))
    }
}

/// The protocol and URL of an entry. Fails if the entry has keys of the other protocol.
fn endpoint<'a>(entry: &'a ReceiverEntry, options: &ScimOptions) -> Result<(Protocol, &'a String)> {
    // `options` does not show these two keys if the file sets them to false.
    let has_adopt_or_delete = entry.adopt.is_some() || entry.delete.is_some();
    match (&entry.scim, &entry.webhook) {
        (Some(address), None) => {
            if entry.header_file.is_some() {
                return Err(Error::input("header_file applies only to webhooks"));
            }
            if !entry.events.is_empty() {
                return Err(Error::input("events applies only to webhooks"));
            }
            Ok((Protocol::Scim, address))
        }
        (None, Some(address)) if !has_adopt_or_delete => {
            if *options != ScimOptions::default() {
                let why = "a webhook takes only secret_file, header_file and events";
                return Err(Error::input(why));
            }
            Ok((Protocol::Webhook, address))
        }
        _ => Err(Error::input(
            "it needs either scim or webhook; adopt and delete apply only to scim",
        )),
    }
}

/// Validates the entry's secret, and returns it unless it is already stored. A new target must
/// have one.
fn changed_secret(
    entry: &ReceiverEntry,
    protocol: Protocol,
    stored: Option<&Receiver>,
) -> Result<Option<Password>> {
    let Some(secret) = &entry.secret else {
        if stored.is_none() {
            return Err(Error::input("it needs a secret_file"));
        }
        return Ok(None);
    };
    check_secret(protocol, secret.reveal()).map_err(|why| Error::input(why.to_string()))?;
    let fingerprint = secret_fingerprint(secret.reveal().as_bytes());
    let is_stored = stored.is_some_and(|target| target.secret_fingerprint == fingerprint);
    Ok((!is_stored).then(|| secret.clone()))
}

/// Validates the entry's HTTP header, and returns it unless it is already stored.
fn changed_header(entry: &ReceiverEntry, stored: Option<&Receiver>) -> Result<Option<Password>> {
    let Some(header) = &entry.header else {
        return Ok(None);
    };
    let normal = normalize_header(header.reveal()).map_err(|why| Error::input(why.to_string()))?;
    let fingerprint = secret_fingerprint(normal.as_bytes());
    let is_stored = stored.is_some_and(|target| target.header_fingerprint == fingerprint);
    Ok((!is_stored).then(|| header.clone()))
}

/// The attributes in which an app stores a target. Without an `address`, the target is removed.
fn object(
    schema: &Schema,
    name: &str,
    place: &str,
    protocol: Protocol,
    address: Option<&String>,
    options: &ScimOptions,
) -> Result<Object> {
    let row = |number| builtin_row(schema, number);
    let mut app = Object::new(Kind::Service, name, place);
    app.set(row(protocol.url_attribute()), address.cloned().as_slice())?;
    if protocol == Protocol::Scim {
        let attributes = options.attributes();
        for (number, values) in attributes.map_err(|error| Error::input(error.message))? {
            app.set(row(number), &values)?;
        }
    }
    Ok(app)
}
