//! Index of tokens by account and app, so that a login does not read the grants of other apps.
//!
//! **Invariant:** the index has all tokens of an account, or none. From feature level 14, all
//! tokens of an account are indexed when its next token is stored.

use quorid_directory::{AccountToken, ObjectId};
use quorid_storage::{Fault, StateReadView, StateTable, StateTableReader, TableWriteBatch};

use super::token;
use crate::{
    field::{ensure_valid, inconsistent, missing},
    scan::{first_rows, rows_with_prefix},
    table,
};

/// Key: account id and app id (16 bytes each; zeros if the token is no grant), and token id (8
/// bytes). Value: empty.
pub(crate) const TABLE: StateTable = StateTable {
    check_whole,
    ..table(40, "tokens_by_app", check_row)
};

/// The tokens of an account for `app`, or with `None` its tokens that are not OAuth grants.
pub(crate) fn find(
    rows: &impl StateTableReader,
    account: &ObjectId,
    app: Option<&ObjectId>,
) -> Result<Vec<AccountToken>, Fault> {
    let mut tokens = rows_with_prefix(rows, &TABLE, &prefix(account, app), |key, _| {
        token_in_row(rows, key)
    })?;
    // An account that is not indexed yet may still have tokens.
    if tokens.is_empty() && !is_indexed(rows, account)? {
        tokens = token::of_account(rows, account)?;
        tokens.retain(|token| token.app() == app);
    }
    Ok(tokens)
}

/// Adds a token that has just been stored.
pub(crate) fn put(batch: &mut TableWriteBatch<'_>, token: &AccountToken) -> Result<(), Fault> {
    if contains(batch, token)? {
        return Ok(());
    }
    if is_indexed(batch, &token.account)? {
        return batch.insert(&TABLE, &key(token), &[]);
    }
    // This is the account's first row in the index, so its earlier tokens are added too.
    let all = token::of_account(batch, &token.account)?;
    all.iter()
        .try_for_each(|token| batch.insert(&TABLE, &key(token), &[]))
}

pub(crate) fn remove(batch: &mut TableWriteBatch<'_>, token: &AccountToken) -> Result<(), Fault> {
    batch.remove(&TABLE, &key(token))
}

fn contains(rows: &impl StateTableReader, token: &AccountToken) -> Result<bool, Fault> {
    Ok(rows.get(&TABLE, &key(token), |_| Ok(()))?.is_some())
}

/// Whether the tokens of this account are in the index.
fn is_indexed(rows: &impl StateTableReader, account: &ObjectId) -> Result<bool, Fault> {
    let account = account.as_bytes();
    // The account's id sorts right before its rows, so the next row is its first, if it has any.
    let is_own_row = |key: &[u8], _: &[u8]| Ok(key.starts_with(account));
    let next_row_is_own = first_rows(rows, &TABLE, Some(account), 1, is_own_row)?.pop();
    Ok(next_row_is_own.unwrap_or(false))
}

fn prefix(account: &ObjectId, app: Option<&ObjectId>) -> Vec<u8> {
    let app = app.map_or([0; 16], |app| *app.as_bytes());
    [*account.as_bytes(), app].concat()
}

fn key(token: &AccountToken) -> Vec<u8> {
    let prefix = prefix(&token.account, token.app());
    [prefix.as_slice(), token.id.as_bytes()].concat()
}

fn token_in_row(rows: &impl StateTableReader, key: &[u8]) -> Result<AccountToken, Fault> {
    // The token id follows the ids of the account and the app, 16 bytes each.
    let id = token::token_id(key.get(32..).unwrap_or_default())?;
    let token = token::TABLE.get(rows, &id)?;
    token.ok_or_else(|| missing("token"))
}

/// Checks that a row has the key of the token that it lists. A snapshot loads the tokens first.
fn check_row(batch: &TableWriteBatch<'_>, row_key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let is_valid = key(&token_in_row(batch, row_key)?) == row_key && value.is_empty();
    ensure_valid(is_valid, "a token is listed for another account or app")
}

/// Checks that the index has either all tokens of an account, or none.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    token::scan(view, None, |token| {
        if !contains(view, &token)? && is_indexed(view, &token.account)? {
            inconsistent(format!("the token {} is not listed for its app", token.id))?;
        }
        Ok(true)
    })
}
