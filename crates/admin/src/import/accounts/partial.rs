//! Writes a sync record, dropping the values that the server rejects. The plan already drops the
//! conflicts that it can see, but only the server knows reserved usernames and deleted objects.
//!
//! A *record* is a sync's line: one user, as the source has it. The *holder* of a unique value is
//! the account or group that has it now.

use quorid_formats::{
    account::{ParsedAccount, left_out},
    entries::stored_username,
};

use super::{AccountImportResult, AccountImporter};
use crate::{
    Error, Result,
    import::{refusal::RefusedValue, report::Effect, sync::Writer},
};

const USERNAME: &str = "login_name";
const ALIAS: &str = "login_alias";

impl AccountImporter {
    /// Writes a line, and retries without each value that the server rejects. Fails if the line
    /// cannot do without that value.
    pub(super) async fn update_partially(
        &self,
        writer: &Writer,
        line: &mut ParsedAccount,
    ) -> Result<AccountImportResult> {
        let username = stored_username(&line.login_name);
        // Fields that are reported as changed without validation. A dry run does not take a value
        // from its holder, so the server rejects one that moves to this account.
        let mut unverified_fields = Vec::new();
        let (mut effect, mut fields, mut account) = loop {
            let error = match self.update(line).await {
                Ok(result) => break result,
                Err(error) => error,
            };
            let Some(mut refused) = RefusedValue::from_error(&error) else {
                return Err(error);
            };
            if self.is_username_taken_as_alias(line, &refused) {
                refused.attribute = USERNAME.to_owned();
            }
            let why = refused.explain(&self.client, &writer.deleted).await;
            let Some(value) = self.leave_out(writer, line, &refused).await? else {
                return Err(with_holder_name(error, &refused, &username, &why));
            };
            if refused.is_dry_run_artifact(&self.client, &self.released) {
                line.deferred.push(refused.attribute.clone());
                unverified_fields.push(refused.attribute);
            } else {
                line.left_out
                    .push(left_out(&refused.attribute, &value, why));
                writer.retry_next_time(line);
            }
        };
        if unverified_fields.iter().any(|field| field == USERNAME) {
            account.login_name = username;
        }
        if effect == Effect::Unchanged && !unverified_fields.is_empty() {
            effect = Effect::Updated;
        }
        unverified_fields.retain(|field| !fields.contains(field));
        unverified_fields.dedup();
        fields.extend(unverified_fields);
        Ok((effect, fields, account))
    }

    /// Whether the line's username is another user's alias. The server then rejects an alias that
    /// is not among the line's own.
    fn is_username_taken_as_alias(&self, line: &ParsedAccount, refused: &RefusedValue) -> bool {
        if refused.attribute != ALIAS {
            return false;
        }
        let mut scratch = line.attributes.clone();
        refused.remove_from(&self.schema, &mut scratch).is_none()
    }

    /// Removes a value from a record, and returns it. `None` if the record requires the value. A
    /// rejected username is replaced with the account's current one.
    async fn leave_out(
        &self,
        writer: &Writer,
        line: &mut ParsedAccount,
        refused: &RefusedValue,
    ) -> Result<Option<String>> {
        if refused.attribute == USERNAME {
            return Ok(match self.find(line).await? {
                Some(account) if account.login_name != stored_username(&line.login_name) => {
                    Some(std::mem::replace(&mut line.login_name, account.login_name))
                }
                // A new account, or one that is not being renamed, has no other username.
                Some(_) | None => None,
            });
        }
        if !writer.is_optional(&refused.attribute) {
            return Ok(None);
        }
        Ok(refused.remove_from(&self.schema, &mut line.attributes))
    }
}

/// Rewrites the error for a taken username. The server's message gives only the holder's id, and
/// suggests choosing another name, which a sync cannot do.
fn with_holder_name(mut error: Error, refused: &RefusedValue, username: &str, why: &str) -> Error {
    if refused.attribute == USERNAME && refused.holder.is_some() {
        error.message = format!("the username `{username}` is taken: {why}");
    }
    error
}
