//! Sets references such as `manager` after all accounts of an import exist, so that lines may refer to each other in any
//! order, also in a circle.

use std::pin::pin;

use futures_util::{StreamExt as _, stream};
use quorid_api::{AccountName, Attribute, AttributeEdit, UpdateAccount};
use quorid_formats::{FilePosition, account::left_out};

use super::{
    accounts::{AccountImporter, already_exists},
    difference::has,
    report::{Imported, Recorder, Rejection, Report},
    turns::Turns,
};
use crate::Result;

/// References of an imported account that are not set yet.
pub(super) struct DeferredReferences {
    pub(super) position: FilePosition,
    pub(super) login_name: String,
    pub(super) references: Vec<Attribute>,
    /// Result of the line if its account existed before. A new account has been reported already.
    pub(super) unreported: Option<Imported>,
}

/// Sets the references, for each account in the order of its lines. Reports those to accounts that do not exist.
pub(super) async fn set_all<R: Report>(
    importer: &AccountImporter,
    turns: &Turns,
    deferred: Vec<DeferredReferences>,
    in_flight: usize,
    report: &mut Recorder<R>,
) -> Result<(), R::Error> {
    let planned = |line: &DeferredReferences| -> Vec<String> {
        let values = line
            .references
            .iter()
            .flat_map(|reference| &reference.values);
        values
            .filter(|name| report.would_create(name))
            .cloned()
            .collect()
    };
    let deferred: Vec<_> = deferred
        .into_iter()
        .map(|line| (planned(&line), line))
        .collect();
    let results = stream::iter(deferred).map(async |(planned, mut line)| {
        let _turn = turns.get(&line.login_name).lock().await;
        let result = line.set(importer, &planned).await;
        (line, result)
    });
    let mut results = pin!(results.buffered(in_flight));
    while let Some((line, result)) = results.next().await {
        match result {
            Ok(messages) => {
                for message in messages {
                    report.left_out(line.position, &line.login_name, message)?;
                }
                if let Some(object) = line.unreported {
                    report.record(line.position, object)?;
                }
            }
            Err(failure) => {
                let rejected =
                    Rejection::of_failure(line.login_name, failure, importer.rejects_denied)?;
                report.rejected(line.position, rejected)?;
            }
        }
    }
    Ok(())
}

impl DeferredReferences {
    /// Sets the references of one account. `planned` are the accounts that a dry run would have created. Returns a
    /// message for each value that is left out.
    async fn set(&mut self, importer: &AccountImporter, planned: &[String]) -> Result<Vec<String>> {
        let name = AccountName::Login(self.login_name.clone());
        let mut references = std::mem::take(&mut self.references);
        if self.unreported.is_some()
            && let Some(account) = importer.account(&name).await?
        {
            references.retain(|reference| !has(&importer.schema, &account, reference));
            let has_other = |asked: &Attribute| {
                account
                    .attributes
                    .iter()
                    .any(|attribute| attribute.name == asked.name)
            };
            if !importer.update && references.iter().any(has_other) {
                return Err(already_exists(&account));
            }
        }
        let mut edits = Vec::new();
        let mut messages = Vec::new();
        for Attribute { name, values } in references {
            let mut known = Vec::new();
            for value in values {
                if planned.contains(&value) || importer.exists(&value).await? {
                    known.push(value)
                } else {
                    messages.push(left_out(&name, &value, "there is no such account"))
                }
            }
            if !known.is_empty() {
                self.unreported
                    .iter_mut()
                    .for_each(|object| object.adds(&name));
                edits.push(AttributeEdit::replace(&name, known));
            }
        }
        // A dry run cannot validate a change that needs accounts which it has not created.
        let is_unverifiable =
            importer.client.is_dry_run() && (self.unreported.is_none() || !planned.is_empty());
        if !edits.is_empty() {
            let change = UpdateAccount {
                edits,
                ..UpdateAccount::of(name)
            };
            let client = if is_unverifiable {
                &importer.client.unvalidated()
            } else {
                &importer.client
            };
            let change = importer
                .closed_rules
                .check(client, &importer.schema, change)
                .await?;
            client.update_account(change).await?;
        }
        Ok(messages)
    }
}
