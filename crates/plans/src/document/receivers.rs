//! The receivers of a file. Each is a few attributes of its app, and a secret.

use quorid_api::{
    AccountName, Client, Password, Receiver, proto::control_receiver_request::Control,
};
use quorid_directory::{SCIM_ADOPTS, SCIM_DELETES, Schema, delivery::Protocol};
use quorid_service::{deliveries::check_secret, secret_fingerprint};

use super::{
    difference::{Action, Difference},
    directory::{Directory, Kind},
    file::ReceiverEntry,
    object::Object,
};
use crate::{Change, Error, Result};

/// A receiver that is added, changed or removed.
pub(super) struct Step {
    pub(super) difference: Difference,
    app: Object,
    protocol: Protocol,
    secret: Option<Password>,
}

impl Step {
    /// Checks an entry, and compares it. `None` if the stored receiver equals it.
    pub(super) fn new(
        entry: &ReceiverEntry,
        place: &str,
        directory: &Directory,
        receivers: &[Receiver],
    ) -> Result<Option<Self>> {
        let (protocol, address) = match (&entry.scim, &entry.webhook) {
            (Some(address), None) => (Protocol::Scim, address),
            (None, Some(address)) if entry.adopt.or(entry.delete).is_none() => {
                (Protocol::Webhook, address)
            }
            _ => {
                return Err(Error::input(
                    "it has either scim or webhook; adopt and delete are for scim",
                ));
            }
        };
        let app = object(
            &directory.schema,
            &entry.app,
            place,
            protocol,
            Some(address),
            [entry.adopt, entry.delete],
        )?;
        let stored = receivers.iter().find(|receiver| {
            receiver.app.eq_ignore_ascii_case(&entry.app) && receiver.protocol == protocol.as_str()
        });
        let fingerprint = stored.map_or("", |receiver| &receiver.secret_fingerprint);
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
        // The address of a webhook often contains its secret.
        let fields = app
            .changes(&directory.schema, app.stored(directory))
            .into_iter()
            .map(|attribute| Change::without_values(&attribute.name));
        let fields = fields
            .chain(secret.as_ref().map(|_| Change::without_values("secret")))
            .collect();
        let difference = Difference::new("receiver", &entry.app, stored.is_none(), fields);
        let sources = vec![Kind::Service.history(&entry.app)];
        Ok(difference.map(|difference| Self {
            difference: Difference {
                sources,
                ..difference
            },
            app,
            protocol,
            secret,
        }))
    }

    pub(super) fn removal(
        receiver: &Receiver,
        protocol: Protocol,
        schema: &Schema,
    ) -> Result<Self> {
        let name = receiver.app.clone();
        let sources = vec![Kind::Service.history(&receiver.app)];
        Ok(Self {
            app: object(schema, &name, &name, protocol, None, [None; 2])?,
            difference: Difference {
                kind: "receiver",
                name,
                action: Action::Delete,
                changes: Vec::new(),
                sources,
            },
            protocol,
            secret: None,
        })
    }

    pub(super) async fn execute(&self, client: &Client) -> Result {
        let done = async {
            // An app may have two receivers, so each needs the newest etag.
            let directory = Directory::read(client).await?;
            let stored = self
                .app
                .stored(&directory)
                .ok_or_else(|| Error::input("its app is gone"))?;
            self.app
                .send(
                    client,
                    Some(stored),
                    self.app.changes(&directory.schema, Some(stored)),
                )
                .await?;
            if let Some(secret) = &self.secret {
                let control = Control::Secret(secret.reveal().to_owned());
                client
                    .control_receiver(
                        &AccountName::meant_by(&stored.id),
                        self.protocol.as_str(),
                        control,
                    )
                    .await?;
            }
            Ok(())
        };
        done.await
            .map_err(|error: Error| error.after(&self.app.place))
    }
}

/// The attributes of a receiver's app.
fn object(
    schema: &Schema,
    name: &str,
    place: &str,
    protocol: Protocol,
    address: Option<&String>,
    flags: [Option<bool>; 2],
) -> Result<Object> {
    let row = |number| schema.by_number(number).expect("the attribute is built in");
    let mut app = Object::new(Kind::Service, name, place);
    app.set(row(protocol.address()), &Vec::from_iter(address.cloned()))?;
    for (number, flag) in [SCIM_ADOPTS, SCIM_DELETES]
        .into_iter()
        .zip(flags)
        .filter(|_| protocol == Protocol::Scim)
    {
        app.set(
            row(number),
            &Vec::from_iter((flag == Some(true)).then(|| "true".to_owned())),
        )?;
    }
    Ok(app)
}
