//! Deletes persons who are in the directory but not on the LDAP server that is migrated.

use std::{collections::HashSet, pin::pin};

use futures_util::StreamExt as _;
use quorid_api::{AccountKinds, AccountName, Client, DeleteAccount, Read};

use super::report::ImportProgressReporter;
use crate::shared::errors::CommandFailure;

/// Deletes all persons except those with these login names.
pub(super) async fn delete(
    client: &Client,
    stay: &HashSet<String>,
    report: &mut ImportProgressReporter,
) -> Result<(), CommandFailure> {
    let mut leavers = Vec::new();
    let mut persons = pin!(client.accounts_of(AccountKinds::Persons, "", Read::Linearizable));
    while let Some(account) = persons.next().await {
        let account = account?;
        if !stay.contains(&account.login_name) {
            leavers.push(account);
        }
    }
    for account in leavers {
        let removal = DeleteAccount {
            etag: Some(account.etag),
            ..DeleteAccount::of(AccountName::Login(account.login_name.clone()))
        };
        client.delete_account(removal).await?;
        report.deleted(&account.login_name)?;
    }
    Ok(())
}
