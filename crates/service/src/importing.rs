//! Import of many accounts: a dry run, and an import that can be repeated without creating
//! duplicates.

use std::{collections::HashMap, pin::pin};

use futures_util::{StreamExt as _, stream};
use quorid_directory::{
    DirectoryObject, EditAction, FeatureLevel, ObjectSelector, Rejection, UniqueValueKey,
};

use super::{Caller, ChangeRequest, CreateRequest, DirectoryService, ServiceError};

/// Number of accounts that the dry run of an import validates at the same time.
const IN_FLIGHT: usize = 20;

/// Result of importing one account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccountImportOutcome {
    /// The import created the account.
    Created,
    /// The account already exists with all requested values.
    Unchanged,
}

/// Result for one account in the dry run of an import.
#[derive(Debug)]
pub enum AccountImportDryRunOutcome {
    /// The import would accept the account.
    Accepted(AccountImportOutcome),
    /// An earlier account in the imported list has the same unique value. The fields are the
    /// position of the earlier account and the value.
    Duplicate(usize, String),
    /// The import would refuse the account with this error.
    Refused(ServiceError),
}

impl DirectoryService {
    /// Dry run of an import: returns for each account what would happen if all accounts were
    /// created together. Changes nothing and hashes no passwords.
    pub async fn plan_accounts(
        &self,
        caller: &Caller,
        accounts: Vec<CreateRequest>,
    ) -> Result<Vec<AccountImportDryRunOutcome>, ServiceError> {
        let caller = Caller {
            dry_run: true,
            ..caller.clone()
        };
        let accounts = stream::iter(accounts);
        let plans = accounts.map(|account| self.plan(&caller, account));
        let mut plans = pin!(plans.buffered(IN_FLIGHT));
        let mut planned = Vec::new();
        // Unique values of the accounts that would be created, with the positions of these accounts.
        let mut claimed: HashMap<UniqueValueKey, usize> = HashMap::new();
        while let Some(plan) = plans.next().await {
            let place = planned.len();
            if place % IN_FLIGHT == 0 {
                tokio::task::yield_now().await;
            }
            planned.push(match plan {
                Ok((outcome, values)) => {
                    let mut others = values.iter();
                    let twice = others.find_map(|(key, value)| Some((*claimed.get(key)?, value)));
                    match twice {
                        Some((other, value)) => {
                            AccountImportDryRunOutcome::Duplicate(other, value.clone())
                        }
                        None => {
                            claimed.extend(values.into_iter().map(|(key, _)| (key, place)));
                            AccountImportDryRunOutcome::Accepted(outcome)
                        }
                    }
                }
                Err(
                    error @ (ServiceError::Rejected { .. }
                    | ServiceError::Denied(_)
                    | ServiceError::Password(_)),
                ) => AccountImportDryRunOutcome::Refused(error),
                Err(error) => return Err(error),
            });
        }
        Ok(planned)
    }

    /// Validates the import of an account. Returns the unique values of a new account, each with its text.
    async fn plan(
        &self,
        caller: &Caller,
        account: CreateRequest,
    ) -> Result<(AccountImportOutcome, Vec<(UniqueValueKey, String)>), ServiceError> {
        let (outcome, object) = self.import(caller, account.clone()).await?;
        // Every new account would get the same next POSIX number. So numbers that the server assigns
        // are not compared.
        let is_assigned = |key: &UniqueValueKey| {
            let mut edits = account.edits.iter();
            edits.any(|it| it.attribute == key.attribute && it.action == EditAction::Assign)
        };
        let schema = self.schema();
        let values = object.iter().flat_map(|object| object.unique_keys(&schema));
        let values = values.filter(|(key, _)| !is_assigned(key));
        let folds = self.node.read()?.level()? >= FeatureLevel::SPELLINGS;
        let values = values.map(|(mut key, value)| {
            if let Some(row) = schema.by_number(key.attribute).filter(|_| folds) {
                key.key = row.syntax.folded_key(value);
            }
            (key, value.to_string())
        });
        Ok((outcome, values.collect()))
    }

    /// Creates an account, unless it already exists with all requested values, so that an import
    /// can be repeated.
    pub async fn import_account(
        &self,
        caller: &Caller,
        account: CreateRequest,
    ) -> Result<AccountImportOutcome, ServiceError> {
        let imported = self.import(caller, account).await;
        imported.map(|(outcome, _)| outcome)
    }

    async fn import(
        &self,
        caller: &Caller,
        account: CreateRequest,
    ) -> Result<(AccountImportOutcome, Option<DirectoryObject>), ServiceError> {
        let asked = account.clone();
        let rejected = match self.create(caller, account).await {
            Ok(created) => return Ok((AccountImportOutcome::Created, Some(created.value.object))),
            Err(error) => error,
        };
        if let ServiceError::Rejected { rejection, .. } = &rejected
            && self.is_there(caller, asked, rejection).await?
        {
            return Ok((AccountImportOutcome::Unchanged, None));
        }
        Err(rejected)
    }

    /// Whether the account was refused only because it already exists with all requested values:
    /// setting them would not change it. The password is not compared, because the server does not
    /// know the stored one.
    async fn is_there(
        &self,
        caller: &Caller,
        account: CreateRequest,
        rejection: &Rejection,
    ) -> Result<bool, ServiceError> {
        let Rejection::ValueTaken { holder, kind, .. } = rejection else {
            return Ok(false);
        };
        let target = ObjectSelector::AccountId(*holder);
        let (true, Ok(there)) = (*kind == account.kind, self.node.read()?.find(&target)?) else {
            return Ok(false);
        };
        let caller = Caller {
            dry_run: true,
            ..caller.clone()
        };
        let change = ChangeRequest::new(target, account.edits);
        match self.modify(&caller, change).await {
            Ok(changed) => Ok(changed.value.object == there),
            Err(ServiceError::Rejected { .. } | ServiceError::Denied(_)) => Ok(false),
            Err(error) => Err(error),
        }
    }
}
