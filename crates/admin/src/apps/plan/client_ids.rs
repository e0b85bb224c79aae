//! Checks that client IDs are free. The directory checks this too, but its error gives only the
//! other account's ID, not the app's name.

use std::pin::pin;

use futures_util::TryStreamExt as _;
use quorid_api::{Account, AccountKinds, AccountName, Client, Read};

use crate::{
    Error, Result,
    apps::{
        attribute::CLIENT_ALIAS,
        spec::{CheckedSpec, username},
        stored,
        stored::{is_client, values},
    },
    model::names::Names,
};

/// Rejects a new alias or a new client whose client id belongs to another client. `account` is the
/// stored account.
pub(super) async fn check(
    spec: &CheckedSpec,
    account: &Account,
    names: &Names,
    client: &Client,
) -> Result {
    let taken_error = |id: &str, other: &Account, field: &'static str| {
        let why = format!("`{id}` is a client ID of the app `{}`", other.login_name);
        Err(Error::invalid(why)
            .with_field(field)
            .hint(format!("quorid app show {}", other.login_name)))
    };
    for alias in spec.values(CLIENT_ALIAS) {
        // An alias can conflict with another app's name only if it is itself a valid name.
        let is_other_name = *alias != spec.name && username(alias).is_ok_and(|name| name == *alias);
        if !is_other_name || values(account, CLIENT_ALIAS).contains(alias) {
            continue;
        }
        let name = AccountName::meant_by(alias);
        let other = stored::get(&name, Read::Linearizable, names, client).await?;
        if let Some(other) = other.filter(|other| is_client(other) && other.login_name == *alias) {
            return taken_error(alias, &other, "client_ids");
        }
    }
    // The name of a new client becomes a client ID, so it must not be another app's alias.
    if is_client(account) {
        return Ok(());
    }
    let filter = format!("{}={}", names.actual(CLIENT_ALIAS), spec.name);
    let holders = client.accounts_of(AccountKinds::Services, &filter, Read::Linearizable);
    match pin!(holders).try_next().await? {
        Some(other) if other.id != account.id => taken_error(&spec.name, &other, "name"),
        _ => Ok(()),
    }
}
