//! Deletes the users for whom a migration has no record.

use std::{collections::HashSet, pin::pin};

use futures_util::TryStreamExt as _;
use quorid_api::{AccountKinds, AccountName, Client, DeleteAccount, Read};

use crate::{
    Error, Result,
    import::report::{Recorder, Report},
};

/// The ids and usernames of the users to delete.
#[derive(Default)]
pub(super) struct Deletions(Vec<(String, String)>);

impl Deletions {
    /// Selects all users except those with the `listed` usernames. Call it before a run renames or
    /// creates any.
    pub(super) async fn find(client: &Client, listed: &HashSet<String>) -> Result<Self> {
        let mut unlisted = Vec::new();
        let mut users = pin!(client.accounts_of(AccountKinds::Persons, "", Read::Linearizable));
        while let Some(user) = users.try_next().await? {
            if !listed.contains(&user.login_name) {
                unlisted.push((user.id, user.login_name));
            }
        }
        Ok(Self(unlisted))
    }

    pub(super) async fn run<R: Report>(
        self,
        client: &Client,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        for (id, username) in self.0 {
            let deletion = DeleteAccount::of(AccountName::meant_by(&id));
            client.delete_account(deletion).await.map_err(Error::from)?;
            report.deleted(&username)?;
        }
        Ok(())
    }
}
