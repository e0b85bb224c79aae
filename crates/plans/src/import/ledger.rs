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
        let taken_error = |reason: Reason, subject: String, holder: &str, other_line: u64| {
            let kind = if holder.starts_with(GROUP) {
                "group"
            } else {
                "account"
            };
            let why = format!("{subject} would belong to the {kind} on line {other_line}");
            Rejection {
                login_name: object.name.clone(),
                error: Error::refused(reason, why),
            }
        };
        // Group names are case-insensitive, so compare them in lower case.
        let key_name = if object.name.starts_with(GROUP) {
            object.name.to_ascii_lowercase()
        } else {
            object.name.clone()
        };
        let mut effect = object.effect;
        if effect == Effect::Created {
            match self.created.get(&key_name) {
                Some(earlier) if earlier.content_hash == object.content => {
                    effect = Effect::Unchanged;
                }
                Some(_) if self.update || object.name.starts_with(GROUP) => {
                    effect = Effect::Updated
                }
                Some(earlier) => {
                    let subject = format!("username `{}`", object.name);
                    let reason = Reason::LoginNameTaken;
                    return Err(taken_error(reason, subject, &object.name, earlier.line));
                }
                None => {}
            }
        }
        // Check all unique values before recording any, so that a rejected line takes none.
        let mut keys = Vec::new();
        for Attribute { name, values } in &object.attributes {
            let Ok(row) = self.schema.by_name(name) else {
                continue;
            };
            // Check only changed attributes. The server has already validated the others, and two
            // existing accounts may hold different spellings of one value.
            let is_new = row.unique && object.fields.contains(name);
            if !is_new {
                continue;
            }
            for value in values.iter().filter_map(|text| row.syntax.parse(text).ok()) {
                let key = UniqueValueKey {
                    attribute: row.number,
                    key: row.syntax.folded_key(&value),
                };
                if let Some((holder, other_line)) = self.values.get(&key)
                    && *holder != key_name
                {
                    let reason = match row.number {
                        LOGIN_NAME => Reason::LoginNameTaken,
                        _ => Reason::ValueTaken,
                    };
                    let subject = format!("{} `{value}`", self.schema.name(row.number));
                    return Err(taken_error(reason, subject, holder, *other_line));
                }
                keys.push(key);
            }
        }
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
}

/// Hash that identifies repeated lines of an import file.
pub(super) fn content_hash(content: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    content.hash(&mut hasher);
    hasher.finish()
}
