//! Sets references such as `manager` after all accounts of an import exist, so that lines may refer
//! to each other in any order, even in a cycle.
//!
//! An *alias* here is an employee number or an email address by which a reference names an account.

use std::{collections::HashMap, pin::pin};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{AccountName, Attribute};
use quorid_directory::{Schema, UniqueValueKey};
use quorid_formats::{
    FilePosition,
    account::{BY_EMPLOYEE_NUMBER, left_out},
};

use super::{
    accounts::{AccountImporter, already_exists},
    difference::{account_has, value_key},
    report::{ImportResult, Recorder, Rejection, Report},
    turns::UsernameLocks,
};
use crate::{
    Result,
    model::{
        names::has_attribute,
        requests::{account_update, first_account_where, replace_or_clear},
    },
};

/// References of an imported account that are not set yet.
pub(super) struct DeferredReferences {
    pub(super) position: FilePosition,
    pub(super) login_name: String,
    pub(super) references: Vec<Attribute>,
    /// The line's result, if the account already existed. A new account has already been reported.
    pub(super) unreported: Option<ImportResult>,
}

/// Sets the references, for each account in the order of its lines. Reports references to accounts
/// that do not exist.
pub(super) async fn set_all<R: Report>(
    importer: &AccountImporter,
    locks: &UsernameLocks,
    mut deferred: Vec<DeferredReferences>,
    in_flight: usize,
    report: &mut Recorder<R>,
) -> Result<(), R::Error> {
    let usernames = resolve_aliases(importer, &deferred, in_flight, report).await?;
    let references = deferred.iter_mut().flat_map(|line| &mut line.references);
    for value in references.flat_map(|reference| &mut reference.values) {
        if let Some(username) = usernames.get(value) {
            value.clone_from(username);
        }
    }
    // A dry run creates nothing, so find the referenced accounts that it would have created. Do so
    // up front, because `report` is written to while the requests run.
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
        let _guard = locks.get(&line.login_name).lock().await;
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
                    Rejection::from_error(line.login_name, failure, importer.skips_denied)?;
                report.rejected(line.position, rejected)?;
            }
        }
    }
    Ok(())
}

/// Maps each alias among the references to the username of its account, if there is one.
async fn resolve_aliases<R: Report>(
    importer: &AccountImporter,
    deferred: &[DeferredReferences],
    in_flight: usize,
    report: &Recorder<R>,
) -> Result<HashMap<String, String>> {
    let schema = &importer.schema;
    // The results of existing accounts are not reported yet, so `report` does not know their new
    // unique values. In a dry run, the server does not know them either.
    let mut unreported_holders = HashMap::new();
    for object in deferred.iter().filter_map(|line| line.unreported.as_ref()) {
        for Attribute { name, values } in &object.attributes {
            let keys = values
                .iter()
                .filter_map(|value| unique_key(schema, name, value));
            unreported_holders.extend(keys.map(|key| (key, object.name.as_str())));
        }
    }
    // For each alias: the search filter that finds its account, and the username of the account to
    // which this import gives the value, if there is one.
    let mut aliases = HashMap::new();
    let references = deferred.iter().flat_map(|line| &line.references);
    for text in references.flat_map(|reference| &reference.values) {
        if !aliases.contains_key(text)
            && !report.would_create(text)
            && let Some((attribute, value)) = parse_alias(text)
            && let Some(key) = unique_key(schema, attribute, value)
        {
            let planned = report
                .would_hold(&key)
                .or(unreported_holders.get(&key).copied());
            let filter = format!("{attribute}={}", serde_json::Value::from(value));
            aliases.insert(text.clone(), (filter, planned.map(str::to_owned)));
        }
    }
    let lookups = stream::iter(aliases).map(async |(text, (filter, planned))| -> Result<_> {
        // A username takes precedence over another user's email address.
        if importer.exists(&text).await? {
            return Ok(None);
        }
        if let Some(username) = planned {
            return Ok(Some((text, username)));
        }
        let account = first_account_where(&importer.client, &filter).await?;
        Ok(account.map(|account| (text, account.login_name)))
    });
    let usernames: Vec<_> = lookups.buffer_unordered(in_flight).try_collect().await?;
    Ok(usernames.into_iter().flatten().collect())
}

/// Returns the unique attribute and its value by which a reference may name an account.
fn parse_alias(text: &str) -> Option<(&'static str, &str)> {
    match text.strip_prefix(BY_EMPLOYEE_NUMBER) {
        Some(number) => Some(("employee_number", number)),
        None => text.contains('@').then_some(("mail", text)),
    }
}

fn unique_key(schema: &Schema, attribute: &str, value: &str) -> Option<UniqueValueKey> {
    let row = schema.by_name(attribute).ok().filter(|row| row.unique)?;
    Some(UniqueValueKey {
        attribute: row.number,
        key: value_key(row, value)?,
    })
}

impl DeferredReferences {
    /// Sets the references of one account. `planned` are the accounts that a dry run would have
    /// created. Returns a message for each value that is left out.
    async fn set(&mut self, importer: &AccountImporter, planned: &[String]) -> Result<Vec<String>> {
        // Prefer the id: a dry run has not renamed the account, so `login_name` may not find it.
        let name = match &self.unreported {
            Some(existing) if !existing.id.is_empty() => AccountName::meant_by(&existing.id),
            Some(_) | None => AccountName::Login(self.login_name.clone()),
        };
        let mut references = std::mem::take(&mut self.references);
        let existed_before = self.unreported.is_some();
        let mut stored = Vec::new();
        if existed_before && let Some(account) = importer.account(&name).await? {
            references.retain(|reference| !account_has(&importer.schema, &account, reference));
            // Equal references were just dropped, so any stored value is a different one.
            let has_different_value =
                |requested: &Attribute| has_attribute(&account.attributes, &requested.name);
            if !importer.update && references.iter().any(has_different_value) {
                return Err(already_exists(&account));
            }
            stored = account.attributes;
        }
        let mut edits = Vec::new();
        let mut messages = Vec::new();
        for Attribute { name, values } in references {
            let mut valid_values = Vec::new();
            for value in values {
                if planned.contains(&value) || importer.exists(&value).await? {
                    valid_values.push(value)
                } else {
                    messages.push(left_out(&name, &value, "there is no such account"))
                }
            }
            // A sync removes the stored reference even if the new one is invalid, because the
            // source has replaced it.
            let is_outdated = importer.is_sync() && has_attribute(&stored, &name);
            if !valid_values.is_empty() || is_outdated {
                if let Some(object) = &mut self.unreported {
                    object.add_field(&name);
                }
                edits.push(replace_or_clear(&name, valid_values));
            }
        }
        // A dry run cannot validate a change that needs accounts which it has not created.
        let is_unverifiable =
            importer.client.is_dry_run() && (!existed_before || !planned.is_empty());
        if !edits.is_empty() {
            let change = account_update(name, edits);
            let client = if is_unverifiable {
                &importer.client.unvalidated()
            } else {
                &importer.client
            };
            let change = importer
                .privileged_rules
                .check(client, &importer.schema, change)
                .await?;
            client.update_account(change).await?;
        }
        Ok(messages)
    }
}
