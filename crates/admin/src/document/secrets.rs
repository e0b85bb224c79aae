//! The client secrets of an app, compared with the one that a file or a migration supplies.

use futures_util::TryStreamExt as _;
use quorid_api::{
    AccountName, Client, Password, Read, Token, TokenName, proto::ImportClientSecretRequest,
};
use quorid_directory::PresentedToken;

use super::directory::StoredObject;
use crate::Result;

/// Label of the client secrets that a file or a migration has supplied. A newly supplied secret
/// replaces them.
const SUPPLIED: &str = "from a file";

/// The stored secrets of an app, by their ids.
#[derive(Default)]
pub(super) struct Secrets {
    /// Whether the supplied secret is not stored.
    pub(super) is_missing: bool,
    /// The id of the supplied secret, if it is stored.
    pub(super) current: Option<String>,
    /// Whether the supplied secret is stored with an expiry.
    pub(super) has_expiry: bool,
    /// The secrets to revoke. `read` puts those here that were supplied earlier.
    pub(super) outdated: Vec<String>,
    /// Those that the servers have generated.
    pub(super) generated: Vec<String>,
}

impl Secrets {
    pub(super) async fn read(
        client: &Client,
        app: Option<&StoredObject>,
        supplied: Option<&Password>,
    ) -> Result<Self> {
        let mut secrets = Self::default();
        if let Some(app) = app {
            // Stored secrets are recognized by their token id. The supplied one is either an
            // arbitrary text, whose id is derived from it and the app, or a Quorid token, which
            // contains its id.
            let chosen = supplied.zip(app.id.parse().ok());
            let chosen = chosen
                .and_then(|(secret, id)| PresentedToken::from_chosen_secret(&id, secret.reveal()));
            let parsed = supplied.and_then(|secret| PresentedToken::parse(secret.reveal()));
            let supplied_ids: Vec<_> = chosen
                .into_iter()
                .chain(parsed)
                .map(|token| token.id.to_string())
                .collect();
            let stored =
                client.client_secrets(Some(&AccountName::meant_by(&app.id)), Read::Linearizable);
            for Token {
                id,
                label,
                expire_time,
                ..
            } in stored.try_collect::<Vec<_>>().await?
            {
                if supplied_ids.contains(&id) {
                    secrets.current = Some(id);
                    secrets.has_expiry = expire_time.is_some();
                } else if label == SUPPLIED {
                    secrets.outdated.push(id);
                } else {
                    secrets.generated.push(id);
                }
            }
        }
        secrets.is_missing = supplied.is_some() && secrets.current.is_none();
        Ok(secrets)
    }

    /// Whether nothing is to be added or revoked.
    pub(super) fn is_up_to_date(&self) -> bool {
        !self.is_missing && self.outdated.is_empty()
    }

    /// The request that stores the supplied secret, if it is missing.
    pub(super) fn addition(
        &self,
        app: &str,
        supplied: Option<&Password>,
    ) -> Option<ImportClientSecretRequest> {
        if !self.is_missing {
            return None;
        }
        Some(ImportClientSecretRequest {
            account: AccountName::meant_by(app).to_string(),
            secret: supplied?.reveal().to_owned(),
            label: SUPPLIED.to_owned(),
            ..ImportClientSecretRequest::default()
        })
    }

    pub(super) async fn revoke_outdated(&self, client: &Client) -> Result {
        for id in &self.outdated {
            client
                .revoke_tokens(&TokenName::Id(id.clone()), None)
                .await?;
        }
        Ok(())
    }
}
