//! Deletes persons who are in the directory but not on the LDAP server that is migrated.

use std::{collections::HashSet, pin::pin};

use futures_util::StreamExt as _;
use quorid_api::{AccountKinds, AccountName, Client, DeleteAccount, Read};

use super::report::{Recorder, Report};
use crate::{Error, Result};

/// Deletes all persons except those with these login names.
pub(super) async fn delete<R: Report>(
    client: &Client,
    stay: &HashSet<String>,
    report: &mut Recorder<R>,
) -> Result<(), R::Error> {
    let mut leavers = Vec::new();
    let mut persons = pin!(client.accounts_of(AccountKinds::Persons, "", Read::Linearizable));
    while let Some(account) = persons.next().await {
        let account = account.map_err(Error::from)?;
        if !stay.contains(&account.login_name) {
            leavers.push(account);
        }
    }
    for account in leavers {
        let removal = DeleteAccount {
            etag: Some(account.etag),
            ..DeleteAccount::of(AccountName::Login(account.login_name.clone()))
        };
        client.delete_account(removal).await.map_err(Error::from)?;
        report.deleted(&account.login_name)?;
    }
    Ok(())
}
