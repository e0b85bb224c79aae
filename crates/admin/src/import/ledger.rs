//! Dry run of an import. The server validates each line of the import file as if no other line
//! existed. This module records what each line would create, to find conflicts between lines too.

use std::{
    collections::{HashMap, HashSet},
    hash::{DefaultHasher, Hash, Hasher as _},
};

use quorid_api::{Attribute, Reason};
use quorid_directory::{LOGIN_NAME, Schema, UniqueValueKey};
use quorid_formats::entries::stored_username;

use super::report::{Effect, GROUP, ImportResult, Rejection};
use crate::{Error, Result};

/// The first line that would create an account or a group.
struct Creation {
    line: u64,
    content_hash: u64,
}

/// Accounts, groups and unique values that an import would create, recorded during its dry run.
/// Grows with the import file.
pub(super) struct Ledger {
    schema: Schema,
    /// Whether a second import line for the same account updates it. Otherwise a line with other
    /// values is rejected.
    update: bool,
    /// Accounts and groups that the import would create, by name.
    created: HashMap<String, Creation>,
    /// New usernames of existing accounts.
    renamed: HashSet<String>,
    /// For each unique attribute value in the import file, the name of the account or group that
    /// would get it, and the line number.
    values: HashMap<UniqueValueKey, (String, u64)>,
}

impl Ledger {
    pub(super) fn new(schema: Schema, update: bool) -> Self {
        Self {
            schema,
            update,
            created: HashMap::new(),
            renamed: HashSet::new(),
            values: HashMap::new(),
        }
    }

    /// Whether a line of the import file would create the account with this username, or rename one
    /// to it.
    pub(super) fn creates(&self, username: &str) -> bool {
        let name = stored_username(username);
        self.created.contains_key(&name) || self.renamed.contains(&name)
    }

    /// Name of the account that a line would give a unique value.
    pub(super) fn holder(&self, key: &UniqueValueKey) -> Option<&str> {
        self.values.get(key).map(|(name, _)| name.as_str())
    }

    /// Records the dry-run result of an import line, and corrects the result if an earlier line
    /// would create the same account or group. Rejects the line if an earlier line would get its
    /// username or one of its unique values.
    pub(super) fn record(
        &mut self,
        line: u64,
        mut object: ImportResult,
    ) -> Result<ImportResult, Rejection> {
        // Group names are case-insensitive, so compare them in lower case.
        let key_name = if is_group(&object.name) {
            object.name.to_ascii_lowercase()
        } else {
            object.name.clone()
        };
        let effect = self.corrected_effect(&object, &key_name)?;
        // Check all unique values before recording any, so that a rejected line takes none.
        let keys = self.check_unique_values(&object, &key_name)?;
        let holder = |key| (key, (key_name.clone(), line));
        self.values.extend(keys.into_iter().map(holder));
        if effect == Effect::Created {
            let creation = Creation {
                line,
                content_hash: object.content,
            };
            self.created.insert(key_name, creation);
        } else if object.fields.iter().any(|field| field == "login_name") {
            self.renamed.insert(key_name);
        }
        object.effect = effect;
        if effect == Effect::Unchanged {
            object.fields.clear();
        }
        Ok(object)
    }

    /// The effect that a line would have after the earlier lines. The server reports a creation
    /// for each line of a new account or group, but only the first one would create it.
    fn corrected_effect(&self, object: &ImportResult, key_name: &str) -> Result<Effect, Rejection> {
        if object.effect != Effect::Created {
            return Ok(object.effect);
        }
        match self.created.get(key_name) {
            None => Ok(Effect::Created),
            Some(earlier) if earlier.content_hash == object.content => Ok(Effect::Unchanged),
            Some(_) if self.update || is_group(&object.name) => Ok(Effect::Updated),
            Some(earlier) => {
                let subject = format!("username `{}`", object.name);
                let why = taken_message(&subject, &object.name, earlier.line);
                Err(rejection(object, Reason::LoginNameTaken, why))
            }
        }
    }

    /// Returns the unique values that a line sets. Fails if an earlier line would give one of them
    /// to another account or group.
    fn check_unique_values(
        &self,
        object: &ImportResult,
        key_name: &str,
    ) -> Result<Vec<UniqueValueKey>, Rejection> {
        let mut keys = Vec::new();
        for Attribute { name, values } in &object.attributes {
            let Ok(row) = self.schema.by_name(name) else {
                continue;
            };
            // Check only changed attributes. The server has already validated the others, and two
            // existing accounts may hold different spellings of one value.
            if !row.unique || !object.fields.contains(name) {
                continue;
            }
            for value in values.iter().filter_map(|text| row.syntax.parse(text).ok()) {
                let key = UniqueValueKey {
                    attribute: row.number,
                    key: row.syntax.folded_key(&value),
                };
                if let Some((holder, other_line)) = self.values.get(&key)
                    && holder != key_name
                {
                    let reason = match row.number {
                        LOGIN_NAME => Reason::LoginNameTaken,
                        _ => Reason::ValueTaken,
                    };
                    let subject = format!("{} `{value}`", self.schema.name(row.number));
                    let why = taken_message(&subject, holder, *other_line);
                    return Err(rejection(object, reason, why));
                }
                keys.push(key);
            }
        }
        Ok(keys)
    }
}

/// Whether the name in an [`ImportResult`] is a group's. Otherwise it is a username.
fn is_group(name: &str) -> bool {
    name.starts_with(GROUP)
}

fn taken_message(subject: &str, holder: &str, line: u64) -> String {
    let kind = if is_group(holder) { "group" } else { "account" };
    format!("{subject} would belong to the {kind} on line {line}")
}

fn rejection(object: &ImportResult, reason: Reason, why: String) -> Rejection {
    Rejection {
        login_name: object.name.clone(),
        error: Error::refused(reason, why),
    }
}

/// Hash that identifies repeated lines of an import file.
pub(super) fn content_hash(content: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    content.hash(&mut hasher);
    hasher.finish()
}
