//! The apps that an account is logged in to, and whether they are notified when it loses its
//! access.

use std::{collections::BTreeSet, pin::pin};

use futures_util::StreamExt as _;
use quorid_api::{Account, AccountName, Client, Read};
use quorid_directory::{DEFAULT_ID_TOKEN_LIFETIME_MS, token_lifetime_ms};
use serde::Serialize;

use crate::{
    Result,
    model::names::{Names, values},
};

/// An app to which the account was logged in.
#[derive(Debug, Serialize)]
pub struct ConnectedApp {
    /// Name of the app.
    pub client_id: String,
    /// Whether the servers send this app a back-channel logout when the account's session ends.
    pub told: bool,
    /// Lifetime of the app's ID tokens in ms. An app that does not ask the server may accept one
    /// for that long.
    #[serde(skip)]
    id_token_lifetime_ms: Option<u64>,
}

impl ConnectedApp {
    /// Describes what happens at the app when the account loses access.
    #[must_use]
    pub fn consequence(&self) -> &'static str {
        if self.told {
            "is notified that the session has ended"
        } else {
            "is not notified, and may keep its own session"
        }
    }

    /// `account` is the app's service account. An app that was deleted meanwhile has none, and
    /// cannot be notified.
    fn new(client_id: String, account: Option<&Account>) -> Self {
        let value = |name| values(&account?.attributes, name).first();
        Self {
            client_id,
            told: value("logout_notice_address").is_some(),
            id_token_lifetime_ms: value("id_token_lifetime")
                .and_then(|text| token_lifetime_ms(text)),
        }
    }
}

/// Time in ms after which all tokens of these apps have expired. The default lifetime of ID tokens
/// also covers access tokens.
pub fn longest_token_lifetime_ms(apps: &[ConnectedApp]) -> u64 {
    let lifetimes = apps.iter().filter_map(|app| app.id_token_lifetime_ms);
    lifetimes.fold(DEFAULT_ID_TOKEN_LIFETIME_MS, u64::max)
}

/// Returns the apps to which an account is logged in by single sign-on, or may still be.
pub async fn connected_apps(name: &AccountName, client: &Client) -> Result<Vec<ConnectedApp>> {
    let mut client_ids = BTreeSet::new();
    let mut grants = pin!(client.app_grants(Some(name), Read::Linearizable));
    while let Some(grant) = grants.next().await {
        client_ids.insert(grant?.label);
    }
    // An app may keep its own session after its grant has ended here.
    let mut ended = pin!(client.ended_app_grants(Some(name), Read::Linearizable));
    while let Some(grant) = ended.next().await {
        client_ids.insert(grant?.label);
    }
    if client_ids.is_empty() {
        return Ok(Vec::new());
    }
    let names = Names::read(client, Read::Stale).await?;
    let mut apps = Vec::new();
    for client_id in client_ids {
        let app = AccountName::meant_by(&client_id);
        let mut account = client.get_account(&app, Read::Stale).await.ok();
        if let Some(account) = &mut account {
            names.normalize(&mut account.attributes);
        }
        apps.push(ConnectedApp::new(client_id, account.as_ref()));
    }
    Ok(apps)
}

#[cfg(test)]
mod tests {
    use quorid_api::Attribute;

    use super::*;

    fn app(name: &str, value: &str) -> ConnectedApp {
        let mut account = Account::default();
        account.attributes.push(Attribute {
            name: name.to_owned(),
            values: vec![value.to_owned()],
        });
        ConnectedApp::new("app".to_owned(), Some(&account))
    }

    #[test]
    fn the_receipt_names_the_apps_that_are_told_and_covers_the_longest_lifetime() {
        let apps = [
            app("id_token_lifetime", "5m"),
            app("logout_notice_address", "https://app.example.org/logout"),
            ConnectedApp::new("deleted".to_owned(), None),
            app("id_token_lifetime", "8h"),
        ];
        assert_eq!(
            apps.each_ref().map(|app| app.told),
            [false, true, false, false]
        );
        let hours = |apps| longest_token_lifetime_ms(apps) / 3_600_000;
        assert_eq!(
            [hours(&apps[..1]), hours(&apps[..3]), hours(&apps)],
            [1, 1, 8]
        );
    }
}
