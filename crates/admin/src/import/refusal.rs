//! Individual values that the server rejects. A sync drops such a value and writes the rest.

use std::collections::{HashMap, HashSet};

use quorid_api::{AccountName, Attribute, Client, GroupName, Read, Reason};
use quorid_directory::Schema;

use super::difference::value_key;
use crate::Error;

/// The unique attributes from which a sync *releases* (removes) a value so that another object can
/// get it, as (attribute name, id of the old holder).
pub(super) type ReleasedValues = HashSet<(String, String)>;

/// The value to which a rejection refers.
pub(super) struct RefusedValue {
    /// Name of the attribute; `login_name` for a username.
    pub(super) attribute: String,
    /// `None` if the attribute is rejected as a whole.
    value: Option<String>,
    /// Id of the account or group that has the value.
    pub(super) holder: Option<String>,
    /// Whether the holder no longer uses the value, which is still reserved for it.
    is_reserved: bool,
    message: String,
}

impl RefusedValue {
    /// Returns `None` if the error is not about one value.
    pub(super) fn from_error(error: &Error) -> Option<Self> {
        let rejected = error.rejection()?;
        let detail = |key: &str| rejected.metadata.get(key).cloned();
        let value_reasons = [
            Reason::ValueTaken,
            Reason::SchemaViolation,
            Reason::ReferenceInvalid,
        ];
        let (attribute, value) = if rejected.reason == Reason::LoginNameTaken {
            ("login_name".to_owned(), detail("login_name"))
        } else if value_reasons.contains(&rejected.reason) {
            (detail("attribute")?, detail("value"))
        } else {
            return None;
        };
        Some(Self {
            attribute,
            value,
            holder: detail("account_id").or_else(|| detail("group_id")),
            is_reserved: detail("held").is_some_and(|held| held == "reserved"),
            message: rejected.message.clone(),
        })
    }

    /// Whether the value is rejected only because a dry run has not released it.
    pub(super) fn is_dry_run_artifact(&self, client: &Client, released: &ReleasedValues) -> bool {
        // A value without a holder gets an empty id, which matches no release.
        let holder = self.holder.clone().unwrap_or_default();
        client.is_dry_run() && released.contains(&(self.attribute.clone(), holder))
    }

    /// Removes the value from the attributes of a request, and returns it if it was among them.
    /// If the rejection names no value, or one that cannot be parsed, removes all values of the
    /// attribute, and returns them separated by commas.
    pub(super) fn remove_from(
        &self,
        schema: &Schema,
        attributes: &mut Vec<Attribute>,
    ) -> Option<String> {
        let row = schema.by_name(&self.attribute).ok()?;
        let key = self.value.as_ref().and_then(|value| value_key(row, value));
        let removed = remove_values(attributes, &self.attribute, |value| {
            key.is_none() || value_key(row, value) == key
        });
        (!removed.is_empty()).then(|| removed.join(", "))
    }

    /// Why the value is rejected, with the name of its holder. `deleted` has usernames by id.
    pub(super) async fn explain(
        &self,
        client: &Client,
        deleted: &HashMap<String, String>,
    ) -> String {
        let Some(id) = &self.holder else {
            return self.message.clone();
        };
        if let Some(name) = deleted.get(id) {
            return format!("it belongs to the deleted account `{name}`, until you purge that");
        }
        // The id is an account's or a group's.
        let account = AccountName::meant_by(id);
        if let Ok(account) = client.get_account(&account, Read::Linearizable).await {
            let name = account.login_name;
            return match &self.value {
                Some(value) if self.is_reserved => format!(
                    "it is reserved for `{name}`, who last used it, until you run `quorid free-name {value}`"
                ),
                Some(_) | None => belongs_to(&name),
            };
        }
        let group = GroupName::meant_by(id);
        match client.get_group(&group, Read::Linearizable).await {
            Ok(group) => belongs_to_group(&group.group_name),
            Err(_) => "it belongs to an account or a group that was deleted".to_owned(),
        }
    }
}

/// Removes and returns some values of an attribute. Also removes attributes that are left empty.
pub(super) fn remove_values(
    attributes: &mut Vec<Attribute>,
    name: &str,
    is_removed: impl Fn(&str) -> bool,
) -> Vec<String> {
    let mut removed = Vec::new();
    for attribute in attributes.iter_mut().filter(|other| other.name == name) {
        removed.extend(attribute.values.extract_if(.., |value| is_removed(value)));
    }
    attributes.retain(|attribute| !attribute.values.is_empty());
    removed
}

pub(super) fn belongs_to(username: &str) -> String {
    format!("it belongs to `{username}`")
}

pub(super) fn belongs_to_group(name: &str) -> String {
    format!("it belongs to the group `{name}`")
}
