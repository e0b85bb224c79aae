//! Users and groups as a target shows them, and the edits that give them the attributes which the
//! directory owns.
//!
//! A parameter `unowned` is a `RemoteCopy::unmanaged_bits`: it has a bit for each [`Attribute`]
//! whose value at the target Quorid does not manage. An address is an email address.

use std::collections::BTreeSet;

use quorid_directory::{
    ObjectId,
    provisioning::{Observation, RemoteCopy, ScimUser},
};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::remote::Kind;

/// Maximum length of an id of the target, in bytes. Ids are stored.
const ID_BYTES_MAX: usize = 256;

/// The bit of a group's `RemoteCopy::unmanaged_bits` that means that it may have members that
/// Quorid did not add.
pub(super) const FOREIGN_MEMBERS: u32 = 1 << 11;

/// A user or a group at the target.
#[derive(Debug, Clone)]
pub(super) struct Resource {
    pub(super) id: String,
    pub(super) value: Value,
}

/// An attribute that provisioning sets. The numbers are those of the bits in
/// `RemoteCopy::unmanaged_bits`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Attribute {
    UserName = 0,
    DisplayName = 1,
    FormattedName = 2,
    GivenName = 3,
    FamilyName = 4,
    Email = 5,
    Title = 6,
    Language = 7,
    Zone = 8,
    ExternalId = 9,
    Active = 10,
}

/// A new value of an attribute. An empty one removes it. `Active` is the text `true` or `false`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Edit {
    pub(super) attribute: Attribute,
    pub(super) value: String,
}

impl Resource {
    /// `None` if the value has no usable id.
    pub(super) fn new(value: Value) -> Option<Self> {
        let id = Some(text(&value["id"])).filter(|id| (1..=ID_BYTES_MAX).contains(&id.len()))?;
        Some(Self { id, value })
    }

    /// The value of an attribute; empty if it is not shown.
    pub(super) fn get(&self, attribute: Attribute) -> String {
        match (attribute, attribute.path().split_once('.')) {
            (Attribute::Email, _) => managed_address_index(&self.value)
                .map_or_else(String::new, |at| text(&self.value["emails"][at]["value"])),
            (_, Some((outer, inner))) => text(&self.value[outer][inner]),
            (_, None) => text(&self.value[attribute.path()]),
        }
    }

    /// A user counts as active unless it says otherwise.
    pub(super) fn is_active(&self) -> bool {
        !self.get(Attribute::Active).eq_ignore_ascii_case("false")
    }

    /// Whether its `externalId` is this object's id. GitLab uses the `externalId` as the resource's
    /// id and does not return it separately, so the id is compared too.
    pub(super) fn belongs_to(&self, object: ObjectId) -> bool {
        let object = object.to_string();
        self.get(Attribute::ExternalId) == object || self.id == object
    }

    pub(super) fn addresses(&self) -> impl Iterator<Item = String> {
        entries(&self.value["emails"])
            .iter()
            .map(|entry| text(&entry["value"]))
    }

    /// The username and the addresses of a user.
    pub(super) fn names(&self) -> Vec<String> {
        let user_name = self.get(Attribute::UserName);
        [user_name].into_iter().chain(self.addresses()).collect()
    }

    /// The username, safe and short enough for a message.
    pub(super) fn label(&self) -> String {
        let name = crate::one_line(&self.get(Attribute::UserName));
        name.chars().take(64).collect()
    }

    /// Whether this user, whom Quorid does not manage, is active, as evidence for a deprovisioning
    /// status.
    pub(super) fn observation(&self) -> Observation<'_> {
        if self.is_active() {
            Observation::Active(&self.id)
        } else {
            Observation::Closed(&self.id)
        }
    }

    /// Whether the username is one of the user's addresses. Some targets store both in one field.
    pub(super) fn is_named_by_address(&self) -> bool {
        self.has_address(&self.get(Attribute::UserName))
    }

    pub(super) fn has_name(&self, kind: Kind, name: &str) -> bool {
        eq_ignore_case(&text(&self.value[kind.name_attribute()]), name)
    }

    pub(super) fn has_address(&self, address: &str) -> bool {
        self.addresses()
            .any(|shown| eq_ignore_case(&shown, address))
    }

    /// Ids of a group's members. Some servers never show them.
    pub(super) fn members(&self) -> BTreeSet<String> {
        entries(&self.value["members"])
            .iter()
            .map(|member| text(&member["value"]))
            .collect()
    }

    /// Whether the resource already has the edit's value, ignoring case. An email address may be
    /// any of the user's.
    pub(super) fn shows(&self, edit: &Edit) -> bool {
        if edit.attribute == Attribute::Email && !edit.value.is_empty() {
            self.has_address(&edit.value)
        } else if edit.attribute == Attribute::Active {
            self.is_active().to_string() == edit.value
        } else {
            eq_ignore_case(&self.get(edit.attribute), &edit.value)
        }
    }

    /// Whether the resource shows a value other than the edit's. A missing value does not count,
    /// because the target may not store that attribute at all.
    pub(super) fn contradicts(&self, edit: &Edit) -> bool {
        !self.shows(edit) && !self.get(edit.attribute).is_empty()
    }

    /// Whether somebody at the target has changed a value that Quorid owns.
    pub(super) fn differs_from(&self, local_user: &ScimUser, unowned: u32) -> bool {
        // Targets derive or normalize these attributes themselves.
        let mut unowned = unowned
            | Attribute::FormattedName.bit()
            | Attribute::Language.bit()
            | Attribute::Zone.bit();
        // The target may have taken the username from the email address.
        if self.has_name(Kind::User, &local_user.mail) {
            unowned |= Attribute::UserName.bit();
        }
        let differs = |edit: &Edit| {
            !edit.value.is_empty() && !edit.attribute.is_in(unowned) && self.contradicts(edit)
        };
        !self.is_active() || directory_values(local_user).iter().any(differs)
    }

    /// The body of a `PUT`: all that was read, with the edits.
    pub(super) fn edited(&self, kind: Kind, edits: &[Edit]) -> Value {
        let mut body = self.value.clone();
        if let Some(fields) = body.as_object_mut() {
            // Some servers refuse what is read-only.
            fields.retain(|name, value| {
                !value.is_null() && !["meta", "groups"].contains(&name.as_str())
            });
            fields
                .entry("schemas")
                .or_insert_with(|| json!([kind.schema()]));
        }
        edits.iter().for_each(|edit| edit.apply(&mut body));
        body
    }
}

impl Attribute {
    fn path(self) -> &'static str {
        match self {
            Self::UserName => "userName",
            Self::DisplayName => "displayName",
            Self::FormattedName => "name.formatted",
            Self::GivenName => "name.givenName",
            Self::FamilyName => "name.familyName",
            Self::Email => "emails",
            Self::Title => "title",
            Self::Language => "preferredLanguage",
            Self::Zone => "timezone",
            Self::ExternalId => "externalId",
            Self::Active => "active",
        }
    }

    pub(super) fn bit(self) -> u32 {
        1 << self as u32
    }

    fn is_in(self, bits: u32) -> bool {
        bits & self.bit() != 0
    }

    /// The edit that sets this attribute to `value`.
    pub(super) fn to(self, value: impl ToString) -> Edit {
        Edit {
            attribute: self,
            value: value.to_string(),
        }
    }
}

impl Edit {
    /// The operation of a `PATCH` with a path. `current` is the resource as it was read.
    pub(super) fn operation(&self, current: &Value) -> Value {
        let mut path = self.attribute.path();
        let mut value = self.json();
        if self.attribute == Attribute::Email {
            // Replace a single work address in place. Otherwise send the whole edited list.
            let addresses = entries(&current["emails"]);
            let work = addresses.iter().filter(|entry| entry["type"] == "work");
            if work.count() == 1 && !self.value.is_empty() {
                path = r#"emails[type eq "work"].value"#;
            } else {
                let mut edited = json!({"emails": addresses});
                self.apply(&mut edited);
                value = edited["emails"].take();
            }
        }
        if value.is_null() {
            json!({"op": "remove", "path": path})
        } else {
            json!({"op": "replace", "path": path, "value": value})
        }
    }

    /// The attribute at the top of a resource that the edit changes.
    pub(super) fn outer_name(&self) -> &'static str {
        let path = self.attribute.path();
        path.split_once('.').map_or(path, |(outer, _)| outer)
    }

    fn json(&self) -> Value {
        if self.attribute == Attribute::Active {
            (self.value == "true").into()
        } else if self.value.is_empty() {
            Value::Null
        } else {
            self.value.as_str().into()
        }
    }

    pub(super) fn apply(&self, resource: &mut Value) {
        if self.attribute == Attribute::Email {
            let addresses = self.edited_emails(resource);
            return set(resource, "emails", addresses);
        }
        match self.attribute.path().split_once('.') {
            Some((outer, inner)) => set(&mut resource[outer], inner, self.json()),
            None => set(resource, self.attribute.path(), self.json()),
        }
    }

    /// A user's `emails` after this edit of `Email`; null if none is left. Addresses added at the
    /// target are kept.
    fn edited_emails(&self, user: &Value) -> Value {
        let mut addresses = entries(&user["emails"]).to_vec();
        match managed_address_index(user) {
            Some(at) if self.value.is_empty() => drop(addresses.remove(at)),
            Some(at) => addresses[at]["value"] = self.json(),
            None if self.value.is_empty() => {}
            None => {
                let is_primary = !addresses.iter().any(|entry| entry["primary"] == true);
                addresses.push(json!({"value": self.value, "type": "work", "primary": is_primary}));
            }
        }
        if addresses.is_empty() {
            Value::Null
        } else {
            addresses.into()
        }
    }
}

/// The values that the directory has for a user. Missing values are empty.
fn directory_values(local_user: &ScimUser) -> [Edit; 9] {
    [
        Attribute::UserName.to(&local_user.user_name),
        Attribute::DisplayName.to(&local_user.display_name),
        Attribute::FormattedName.to(&local_user.display_name),
        Attribute::GivenName.to(&local_user.given_name),
        Attribute::FamilyName.to(&local_user.family_name),
        Attribute::Email.to(&local_user.mail),
        Attribute::Title.to(&local_user.title),
        Attribute::Language.to(&local_user.language),
        Attribute::Zone.to(&local_user.zone),
    ]
}

/// The values to send for a user. If the directory has no given or family name, the target's are
/// kept if together they make up the full name. Otherwise the full name is split.
pub(super) fn user_values(local_user: &ScimUser, current: Option<&Resource>) -> Vec<Edit> {
    let (given, family) = current
        .and_then(|user| name_parts_at_target(user, &local_user.display_name))
        .unwrap_or_else(|| name_parts(local_user));
    let mut values = directory_values(local_user).to_vec();
    for edit in values.iter_mut().filter(|edit| edit.value.is_empty()) {
        if edit.attribute == Attribute::GivenName {
            edit.value.clone_from(&given);
        } else if edit.attribute == Attribute::FamilyName {
            edit.value.clone_from(&family);
        }
    }
    values.push(Attribute::Active.to(true));
    values
}

/// The target's `(given, family)`, if they make up the full name in either order, or both equal it.
fn name_parts_at_target(user: &Resource, full_name: &str) -> Option<(String, String)> {
    let given = user.get(Attribute::GivenName);
    let family = user.get(Attribute::FamilyName);
    let is_match = full_name == format!("{given} {family}")
        || full_name == format!("{family} {given}")
        || (full_name == given && full_name == family);
    is_match.then_some((given, family))
}

/// Splits the full name and returns `(given, family)`. Splits at a part that the directory has,
/// else at a comma, else before the last word.
fn name_parts(local_user: &ScimUser) -> (String, String) {
    let full_name = local_user.display_name.as_str();
    let given = local_user.given_name.as_str();
    let family = local_user.family_name.as_str();
    let (given, family) = if let Some(rest) = full_name.strip_prefix(&format!("{given} ")) {
        (given, rest)
    } else if let Some(rest) = full_name.strip_suffix(&format!(" {family}")) {
        (rest, family)
    } else if let Some((family, given)) = full_name.split_once(", ") {
        (given, family)
    } else {
        full_name.rsplit_once(' ').unwrap_or((full_name, ""))
    };
    (given.to_owned(), family.to_owned())
}

/// The values that a resource does not have yet. An attribute that is empty in the directory is
/// removed only if Quorid set it. Without `current` to compare with, every value counts as new.
pub(super) fn edits(values: &[Edit], current: Option<&Resource>, unowned: u32) -> Vec<Edit> {
    let is_needed = |edit: &&Edit| {
        if edit.value.is_empty() && edit.attribute.is_in(unowned) {
            return false;
        }
        // A change of case is sent too, except in an address.
        let is_case_sensitive = ![Attribute::Active, Attribute::Email].contains(&edit.attribute);
        current.is_none_or(|current| {
            !current.shows(edit) || (is_case_sensitive && current.get(edit.attribute) != edit.value)
        })
    };
    values.iter().filter(is_needed).cloned().collect()
}

/// The values of `RemoteCopy::sent_digests` after these values of a user were sent.
pub(super) fn digests(values: &[Edit]) -> Vec<u64> {
    // One slot for each attribute that precedes `ExternalId`.
    let mut digests = vec![0; Attribute::ExternalId as usize];
    for edit in values {
        if let Some(slot) = digests.get_mut(edit.attribute as usize) {
            *slot = digest(&edit.value);
        }
    }
    digests
}

/// A digest of a value that ignores case; 0 for an empty one.
pub(super) fn digest(value: &str) -> u64 {
    if value.is_empty() {
        return 0;
    }
    let hash = Sha256::digest(value.to_lowercase());
    u64::from_be_bytes(std::array::from_fn(|at| hash[at]))
}

/// Whether the target has its own value for the attribute, which should be left alone. That holds
/// until the directory's value changes. A username that the target derives from the email address
/// is never replaced, because that could also replace the address.
pub(super) fn is_targets_choice(edit: &Edit, current: &Resource, copy: &RemoteCopy) -> bool {
    if !edit.attribute.is_in(copy.unmanaged_bits) || !current.contradicts(edit) {
        return false;
    }
    let was_sent = copy.sent_digests.get(edit.attribute as usize) == Some(&digest(&edit.value));
    let is_derived_username = edit.attribute == Attribute::UserName
        && current.is_named_by_address()
        && !edit.value.contains('@');
    was_sent || is_derived_username
}

/// A resource with these values alone.
pub(super) fn compose(kind: Kind, values: &[Edit]) -> Value {
    let mut resource = json!({"schemas": [kind.schema()]});
    let non_empty = values.iter().filter(|edit| !edit.value.is_empty());
    non_empty.for_each(|edit| edit.apply(&mut resource));
    resource
}

/// Index of the email address that Quorid manages: the one of type `work`, or else one without a
/// type.
fn managed_address_index(user: &Value) -> Option<usize> {
    let addresses = entries(&user["emails"]);
    let is_plain = |entry: &Value| entry.is_object() && text(&entry["type"]).is_empty();
    let is_primary = |entry: &Value| is_plain(entry) && entry["primary"] == true;
    let work = addresses.iter().position(|entry| entry["type"] == "work");
    work.or_else(|| addresses.iter().position(is_primary))
        .or_else(|| addresses.iter().position(is_plain))
}

/// Sets a field, or removes it if `value` is null. Anything but an object is first replaced by an
/// empty one.
fn set(object: &mut Value, name: &str, value: Value) {
    if !object.is_object() {
        *object = json!({});
    }
    if !value.is_null() {
        object[name] = value;
    } else if let Some(fields) = object.as_object_mut() {
        fields.remove(name);
    }
}

/// The items of a JSON array; empty for any other value.
pub(super) fn entries(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// A JSON string, boolean or number as text; empty for any other value.
pub(super) fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::Null | Value::Array(_) | Value::Object(_) => String::new(),
    }
}

fn eq_ignore_case(one: &str, other: &str) -> bool {
    one.to_lowercase() == other.to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scim_user(full_name: &str, given_name: &str, family_name: &str) -> ScimUser {
        ScimUser {
            user_name: "ana".to_owned(),
            display_name: full_name.to_owned(),
            given_name: given_name.to_owned(),
            family_name: family_name.to_owned(),
            ..ScimUser::default()
        }
    }

    #[test]
    fn missing_parts_of_the_name_come_from_the_full_name() {
        for (stated, given, family) in [
            (scim_user("Ana Lima", "", ""), "Ana", json!("Lima")),
            (
                scim_user("Ana Maria Lima", "", ""),
                "Ana Maria",
                json!("Lima"),
            ),
            (scim_user("Lima, Ana", "", ""), "Ana", json!("Lima")),
            (
                scim_user("Ana de Souza", "Ana", ""),
                "Ana",
                json!("de Souza"),
            ),
            (
                scim_user("Ana de Souza", "", "de Souza"),
                "Ana",
                json!("de Souza"),
            ),
            (
                scim_user("Ana Lima", "Anabela", "Costa"),
                "Anabela",
                json!("Costa"),
            ),
            (scim_user("Ana", "", ""), "Ana", Value::Null),
        ] {
            let user = compose(Kind::User, &user_values(&stated, None));
            assert_eq!(
                (&user["name"]["givenName"], &user["name"]["familyName"]),
                (&json!(given), &family),
                "{stated:?}"
            );
        }
    }

    #[test]
    fn only_what_differs_and_is_owned_is_edited() {
        let shown = Resource::new(json!({
            "id": "1", "userName": "ana", "displayName": "Ana de Souza", "title": "Cook", "timezone": "UTC",
            "name": {"formatted": "Ana de Souza", "givenName": "Ana", "familyName": "de Souza"},
            "emails": [{"value": "ana@home.example", "type": "home", "primary": true}],
            "roles": [{"value": "admin"}], "meta": {},
        }))
        .unwrap();
        let stated = ScimUser {
            mail: "ana@example.org".to_owned(),
            ..scim_user("Ana de Souza", "", "")
        };

        let edits = edits(
            &user_values(&stated, Some(&shown)),
            Some(&shown),
            Attribute::Title.bit(),
        );

        assert_eq!(
            edits,
            [
                Attribute::Email.to("ana@example.org"),
                Attribute::Zone.to("")
            ]
        );
        let body = shown.edited(Kind::User, &edits);
        assert_eq!(
            (&body["title"], &body["roles"]),
            (&shown.value["title"], &shown.value["roles"])
        );
        assert_eq!((body.get("timezone"), body.get("meta")), (None, None));
        let work = json!({"value": "ana@example.org", "type": "work", "primary": false});
        assert_eq!(body["emails"], json!([shown.value["emails"][0], work]));
    }
}
