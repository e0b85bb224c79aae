//! The provisioning targets of a file. Each consists of a few attributes of its app and a secret.

use quorid_api::{
    AccountName, Client, Password, Receiver, proto::control_receiver_request::Control,
};
use quorid_directory::{Schema, WEBHOOK_ADDRESS, provisioning::Protocol};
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
use crate::{Change, Error, Result, names::builtin_row, provisioning::ScimOptions};

/// A target that is added, changed or removed.
pub(super) struct Step {
    pub(super) difference: Difference,
    app: Object,
    protocol: Protocol,
    secret: Option<Password>,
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
        let has_adopt_or_delete = entry.adopt.is_some() || entry.delete.is_some();
        let (protocol, address) = match (&entry.scim, &entry.webhook) {
            (Some(_), None) if entry.header_file.is_some() => {
                return Err(Error::input("header_file applies only to webhooks"));
            }
            (Some(address), None) => (Protocol::Scim, address),
            (None, Some(_)) if !has_adopt_or_delete && options != ScimOptions::default() => {
                return Err(Error::input(
                    "a webhook takes only secret_file and header_file",
                ));
            }
            (None, Some(address)) if !has_adopt_or_delete => (Protocol::Webhook, address),
            _ => {
                return Err(Error::input(
                    "it needs either scim or webhook; adopt and delete apply only to scim",
                ));
            }
        };
        let schema = &directory.schema;
        let app = object(schema, &entry.app, place, protocol, Some(address), &options)?;
        let stored = targets.iter().find(|target| {
            target.app.eq_ignore_ascii_case(&entry.app) && target.protocol == protocol.as_str()
        });
        // The secret and the header are sent only if their fingerprints differ from the stored
        // ones.
        let fingerprint = stored.map_or("", |target| &target.secret_fingerprint);
        let secret = entry.secret.clone();
        match &secret {
            Some(secret) => check_secret(protocol, secret.reveal())
                .map_err(|why| Error::input(why.to_string()))?,
            None if stored.is_none() => {
                return Err(Error::input("it needs a secret_file"));
            }
            None => {}
        }
        let secret =
            secret.filter(|secret| secret_fingerprint(secret.reveal().as_bytes()) != fingerprint);
        let mut header = entry.header.clone();
        if let Some(text) = &header {
            let normal =
                normalize_header(text.reveal()).map_err(|why| Error::input(why.to_string()))?;
            let fingerprint = secret_fingerprint(normal.as_bytes());
            if stored.is_some_and(|target| target.header_fingerprint == fingerprint) {
                header = None;
            }
        }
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
            secret: None,
            header: None,
        })
    }

    pub(super) async fn execute(&self, client: &Client) -> Result {
        let result = async {
            // An app may have two targets, so each needs the newest etag.
            let directory = Directory::read(client).await?;
            let stored = self.app.stored(&directory);
            let stored = stored.ok_or_else(|| Error::input("its app no longer exists"))?;
            let schema = &directory.schema;
            self.app.apply(client, schema, Some(stored)).await?;
            // Set the header first: a new target starts receiving requests as soon as it has its
            // secret.
            let app = AccountName::meant_by(&stored.id);
            let send = |control| client.control_receiver(&app, self.protocol.as_str(), control);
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
    app.set(row(protocol.address()), address.cloned().as_slice())?;
    if protocol == Protocol::Scim {
        let attributes = options.attributes();
        for (number, values) in attributes.map_err(|error| Error::input(error.message))? {
            app.set(row(number), &values)?;
        }
    }
    Ok(app)
}
