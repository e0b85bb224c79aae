//! Finds the account of a row whose username was derived, in an update that is not a sync.
//!
//! A username is *derived* if the file does not state it, and the reader has built it from other
//! values. It may belong to another user, so it must not select the account.

use quorid_api::{AccountName, Reason};
use quorid_formats::account::ParsedAccount;

use super::accounts::AccountImporter;
use crate::{
    Error, Result,
    model::{names::values, requests::first_account_where},
};

/// Points a row to the account with its employee number or, if it has none, its email address.
/// Fails if there is no such account and the derived username belongs to somebody else.
pub(super) async fn identify(importer: &AccountImporter, row: &mut ParsedAccount) -> Result {
    let key = ["employee_number", "mail"]
        .into_iter()
        .find_map(|name| Some((name, values(&row.attributes, name).first()?)));
    if let Some((name, value)) = key {
        let filter = format!("{name}={}", serde_json::Value::from(value.as_str()));
        if let Some(account) = first_account_where(&importer.client, &filter).await? {
            row.id = account.id.parse().ok();
            row.login_name = account.login_name;
            return Ok(());
        }
    }
    let name = AccountName::Login(row.login_name.clone());
    if importer.account(&name).await?.is_none() {
        return Ok(());
    }
    let why = format!(
        "the derived username `{}` is taken; if this is the same user, give that account the row's employee number; \
         otherwise give the row a username",
        row.login_name
    );
    Err(Error::refused(Reason::LoginNameTaken, why))
}
