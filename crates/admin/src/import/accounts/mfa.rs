//! Keeps MFA in force while the credentials of a user are imported.
//!
//! A user has *lost a factor* if the source has an MFA method that cannot be imported. Such a user
//! joins a group that requires MFA, so that the password alone is not enough.

use quorid_api::{Account, AccountName, AttributeEdit, MemberName};
use quorid_directory::{MIGRATED_STATE, NEEDS_SECOND_FACTOR};
use quorid_formats::account::ParsedAccount;
use tokio::sync::Mutex;

use super::{AccountImportResult, AccountImporter};
use crate::{
    Error, ErrorKind, Result,
    groups::members::add_members,
    import::report::Effect,
    model::{names::single_value, requests::find_group},
    reconcile::Write,
};

const SHARED_GROUP: &str = "imported: needs a second factor";

/// The group that requires MFA of users whose MFA methods could not be imported.
pub(in crate::import) enum MfaGroup {
    /// The group that all imports share, and whether it is known to exist.
    Shared(Mutex<bool>),
    /// The group of a Keycloak realm; `None` if it could not be created.
    Realm(Option<String>),
}

impl AccountImporter {
    /// Writes the account of a line, and requires MFA if the user has lost a method.
    pub(super) async fn write_with_mfa(
        &self,
        line: &mut ParsedAccount,
    ) -> Result<AccountImportResult> {
        if self.client.is_dry_run() {
            return self.write(line).await;
        }
        match &self.mfa_group {
            MfaGroup::Realm(group) => self.write_realm_user(line, group.as_deref()).await,
            MfaGroup::Shared(exists) => {
                let (effect, fields, account) = self.write(line).await?;
                // Join even without a password: a later file may set one.
                if line.has_lost_factor {
                    self.create_shared_group(exists).await?;
                    self.join(SHARED_GROUP, &account.id).await?;
                }
                Ok((effect, fields, account))
            }
        }
    }

    /// Writes a user of a Keycloak realm. The requests are ordered so that, even if the import is
    /// interrupted or a request is rejected, nobody can log in here whom the realm would deny.
    async fn write_realm_user(
        &self,
        line: &mut ParsedAccount,
        group: Option<&str>,
    ) -> Result<AccountImportResult> {
        // Remove the old password first. A password must never work, even briefly, without the MFA
        // methods that belong to it.
        if line.replaces_password && line.credentials.is_some() {
            self.write(&mut without_password(line)).await?;
        }
        // Join the group before the password is set.
        if line.has_lost_factor {
            let group = group.ok_or_else(|| {
                let why = "the group for users who require MFA is left out";
                Error::new(ErrorKind::InvalidLine, why)
            })?;
            // A realm is imported as a sync, so a line without an id has no account yet.
            let Some(id) = line.id else {
                return self.create_in_group(line, group).await;
            };
            self.join(group, &id.to_string()).await?;
        }
        let result = self.write(line).await;
        // The old password must stop working even if the update is rejected. The update's error is
        // returned, unless the removal fails in a way that stops the whole import.
        if line.replaces_password
            && result.is_err()
            && let Err(error) = self.write(&mut without_password(line)).await
            && !error.rejects_one_line(self.skips_denied)
        {
            return Err(error);
        }
        result
    }

    /// Creates an account without credentials, and completes it once it is in the group. Until
    /// then it has no `migrated_state`, so the next run would complete it too.
    async fn create_in_group(
        &self,
        line: &mut ParsedAccount,
        group: &str,
    ) -> Result<AccountImportResult> {
        let state = self.schema.name(MIGRATED_STATE).name;
        let mut without_credentials = ParsedAccount {
            password: None,
            password_hash: None,
            credentials: None,
            ..line.clone()
        };
        without_credentials
            .attributes
            .retain(|attribute| attribute.name != state);
        let (_, fields, Account { id, .. }) = self.write(&mut without_credentials).await?;
        self.join(group, &id).await?;
        line.id = id.parse().ok();
        let (_, _, account) = self.write(line).await?;
        Ok((Effect::Created, fields, account))
    }

    /// Creates the shared group unless it exists. Fails if an existing one does not require MFA.
    /// The lock on `exists` keeps concurrent lines from creating it twice.
    async fn create_shared_group(&self, exists: &Mutex<bool>) -> Result {
        let mut exists = exists.lock().await;
        if *exists {
            return Ok(());
        }
        let attribute = self.schema.name(NEEDS_SECOND_FACTOR).name;
        let flag = single_value(&attribute, "true");
        let group = match find_group(&self.client, SHARED_GROUP).await? {
            Some(group) => group,
            None => {
                let edit = AttributeEdit::replace(&attribute, flag.values.clone());
                let write = Write::new(SHARED_GROUP, None, vec![edit]);
                write.send_group(&self.client).await?.unwrap_or_default()
            }
        };
        if !group.attributes.contains(&flag) {
            let why = format!("the group `{SHARED_GROUP}` does not require MFA");
            let hint = format!("quorid group modify '{SHARED_GROUP}' --set {attribute}=true");
            return Err(Error::input(why).hint(hint));
        }
        *exists = true;
        Ok(())
    }

    async fn join(&self, group: &str, account_id: &str) -> Result {
        let member = MemberName::Account(AccountName::meant_by(account_id));
        Ok(add_members(&self.client, group, vec![member]).await?)
    }
}

/// An update that only removes the password.
fn without_password(line: &ParsedAccount) -> ParsedAccount {
    ParsedAccount {
        id: line.id,
        cleared: vec!["password".to_owned()],
        replaces_password: true,
        ..ParsedAccount::default()
    }
}
