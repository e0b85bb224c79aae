//! The rule for removing a SAML signing key.

use futures_util::TryStreamExt as _;
use quorid_api::{Account, AccountKinds, Client, Read};
use quorid_directory::{SAML_ENTITY, SAML_KEY};

use crate::{
    Error, Result,
    model::names::{Names, values},
};

/// Fails unless the key with this ID exists, is not the only one, and is used by no app.
pub(super) async fn check_removal(id: &str, client: &Client) -> Result {
    let read = Read::Linearizable;
    let keys = client.sso().await?.saml_keys;
    let ids: Vec<_> = keys.into_iter().map(|key| key.id).collect();
    if !ids.iter().any(|known| known == id) || ids.len() == 1 {
        let why = format!("`{id}` is not a SAML key, or is the only SAML key");
        return Err(Error::invalid(why));
    }
    let names = Names::read(client, read).await?;
    let filter = format!("{}=*", names.by_number(SAML_ENTITY));
    let apps = client.accounts_of(AccountKinds::Services, &filter, read);
    let apps: Vec<_> = apps.try_collect().await?;
    // An app uses the key that it names, or the first key if it names no existing one.
    let uses_key = |app: &&Account| {
        let chosen = values(&app.attributes, names.by_number(SAML_KEY))
            .iter()
            .find(|value| ids.contains(value));
        *chosen.unwrap_or(&ids[0]) == id
    };
    let app_names: Vec<_> = apps
        .iter()
        .filter(uses_key)
        .map(|app| app.login_name.as_str())
        .collect();
    if !app_names.is_empty() {
        let why = format!("the key is still used by {}", app_names.join(", "));
        return Err(Error::invalid(why));
    }
    Ok(())
}
