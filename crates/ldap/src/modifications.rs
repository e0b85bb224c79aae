//! Conversion of the attributes of an LDAP change request to edits of the directory.
//!
//! The modifications of a request are applied in their order to a draft of the entry (RFC 4511,
//! 4.6). Then the differences from the stored object become edits.
//!
//! A `row` is the definition of an attribute in the schema. An account stores one *POSIX number*,
//! which LDAP shows as both `uidNumber` and `gidNumber`.
//!
//! A *descriptive* attribute only describes a user, as a phone number does. It neither identifies
//! an account nor limits its logins.

use std::collections::BTreeMap;

use ldap3_proto::proto::{LdapModifyType, LdapPartialAttribute, LdapResultCode};
use quorid_directory::{
    AttributeEdit, AttributeNumber, AttributeSyntax, AttributeValue, ClearTextPassword,
    DirectoryObject, EditAction, FAMILY_NAME, GIVEN_NAME, LOGIN_NAME, ObjectKind, ObjectSelector,
    POSIX_NUMBER, REAL_NAME, Schema, SchemaAttribute, StoredHash,
};
use quorid_passwords::{has_hash_scheme, import_hash};
use quorid_service::{ChangeRequest, PasswordChange, Reader};

use super::{
    classes,
    entry::default_value,
    member_changes::is_member_attribute,
    results::LdapError,
    subschema::resolve,
    tree::{LdapTreeLayout, OrgUnit},
    values,
};

/// Maximum number of values that an attribute has in the course of a request.
const VALUES_MAX: usize = 512;
const INVALID: LdapResultCode = LdapResultCode::InvalidAttributeSyntax;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LdapModificationKind {
    Add,
    Delete,
    Replace,
}

impl TryFrom<LdapModifyType> for LdapModificationKind {
    type Error = LdapError;

    fn try_from(kind: LdapModifyType) -> Result<Self, LdapError> {
        match kind {
            LdapModifyType::Add => Ok(Self::Add),
            LdapModifyType::Delete => Ok(Self::Delete),
            LdapModifyType::Replace => Ok(Self::Replace),
            LdapModifyType::Increment => {
                let why = "increment is not supported: replace the value instead";
                Err(LdapError::new(LdapResultCode::UnwillingToPerform, why))
            }
        }
    }
}

/// Requested change to one attribute of an LDAP entry.
#[derive(Clone)]
pub(super) struct LdapAttributeModification {
    /// Canonical LDAP name of the attribute, with aliases resolved, in lower case.
    pub(super) name: String,
    pub(super) action: LdapModificationKind,
    pub(super) values: Vec<String>,
}

/// LDAP change request, split into the parts of a `ChangeRequest`.
#[derive(Default)]
pub(super) struct LdapEntryChanges {
    pub(super) edits: Vec<AttributeEdit>,
    pub(super) password: Option<PasswordChange>,
    pub(super) current_password: Option<ClearTextPassword>,
    /// Modifications of a group's members.
    pub(super) members: Vec<LdapAttributeModification>,
    /// The `gidNumber` of an account that gets its POSIX number now, if it is the number of another
    /// group.
    pub(super) primary_group: Option<AttributeValue>,
    /// Descriptions of the invalid or surplus values that are not stored for a new entry. The
    /// client gets them as a warning.
    pub(super) left_out: Vec<String>,
    /// Whether the edits are valid only while the object has the version that was read.
    pub(super) depends_on_version: bool,
}

/// Entry that an LDAP request adds or modifies.
pub(super) struct LdapEntryDraft<'a> {
    reader: &'a Reader,
    tree: &'a LdapTreeLayout,
    kind: ObjectKind,
    /// Stored object. `None` for a new entry.
    before: Option<&'a DirectoryObject>,
    /// Whether adding an existing value or deleting a missing one is allowed.
    is_permissive: bool,
    /// The changed attributes, in the order of their last change. Two LDAP names of one stored
    /// attribute, such as `cn` and `displayName`, are two attributes for a client, and so have an
    /// item each.
    attributes: Vec<DraftAttribute<'a>>,
    /// Modifications of `objectClass`. Classes are not stored, so these are evaluated at the end.
    classes: Vec<LdapAttributeModification>,
    changes: LdapEntryChanges,
}

/// One LDAP attribute of the draft, with its values after the modifications so far.
struct DraftAttribute<'a> {
    name: String,
    row: &'a SchemaAttribute,
    values: Vec<AttributeValue>,
    /// Value that the entry shows because none is stored. A client can delete it, or add another
    /// one.
    default: Option<AttributeValue>,
}

/// Values of the changed attributes after the request. An empty list clears the attribute.
type NewValues = BTreeMap<AttributeNumber, Vec<AttributeValue>>;

impl<'a> LdapEntryDraft<'a> {
    /// Starts the draft of a new entry.
    pub(super) fn new(reader: &'a Reader, tree: &'a LdapTreeLayout, kind: ObjectKind) -> Self {
        Self {
            reader,
            tree,
            kind,
            before: None,
            is_permissive: true,
            attributes: Vec::new(),
            classes: Vec::new(),
            changes: LdapEntryChanges::default(),
        }
    }

    /// Starts the draft of an existing entry.
    pub(super) fn for_existing(
        reader: &'a Reader,
        tree: &'a LdapTreeLayout,
        before: &'a DirectoryObject,
        is_permissive: bool,
    ) -> Self {
        Self {
            before: Some(before),
            is_permissive,
            ..Self::new(reader, tree, before.kind)
        }
    }

    /// Applies the modifications of a request, and returns the changes of the object.
    pub(super) fn apply_all(
        mut self,
        modifications: &[LdapAttributeModification],
    ) -> Result<LdapEntryChanges, LdapError> {
        for change in modifications {
            match change.name.as_str() {
                "objectclass" => self.classes.push(change.clone()),
                "userpassword" => self.changes.add_password_change(change)?,
                name if self.kind == ObjectKind::Group && is_member_attribute(name) => {
                    self.changes.members.push(change.clone());
                }
                _ => self.apply(change)?,
            }
        }
        if self.changes.current_password.is_some() && self.changes.password.is_none() {
            let why = "to remove a password, delete userPassword without a value";
            return Err(LdapError::new(LdapResultCode::UnwillingToPerform, why));
        }
        self.finish()
    }

    /// Applies a modification of a stored attribute to the draft.
    fn apply(&mut self, change: &LdapAttributeModification) -> Result<(), LdapError> {
        let LdapAttributeModification {
            name,
            action,
            values: texts,
        } = change;
        let mut attribute = self.take_attribute(name)?;
        let row = attribute.row;
        let mut requested = self.parse_all(row, texts)?;
        // The client sent values, but each was blank or left out.
        let has_only_blanks = requested.is_empty() && !texts.is_empty();
        // For a new entry, surplus values of a descriptive or required attribute are left out too.
        if requested.len() > row.values_max
            && self.before.is_none()
            && (row.is_descriptive() || row.required)
        {
            requested.truncate(row.values_max);
            self.changes
                .left_out
                .push(format!("further values of {name}"));
        }
        // The limit is checked first, because each value is then compared with all others.
        if requested.len().max(attribute.values.len()) > VALUES_MAX {
            return Err(too_many(name, row));
        }
        // An addition or deletion builds on the values that were read; a replacement does not.
        self.changes.depends_on_version |= *action != LdapModificationKind::Replace;
        match action {
            // A required attribute keeps its value if the client sends only blank ones.
            LdapModificationKind::Replace if has_only_blanks && row.required => {}
            LdapModificationKind::Replace => {
                attribute.values = requested;
                attribute.default = None;
            }
            LdapModificationKind::Add => {
                for value in requested {
                    match position(row, &attribute.values, &value) {
                        None => attribute.values.push(value),
                        Some(_) if self.is_permissive => {}
                        Some(_) => return Err(LdapError::value_exists(name)),
                    }
                }
            }
            LdapModificationKind::Delete if texts.is_empty() => {
                let had_default = attribute.default.take().is_some();
                if attribute.values.is_empty() && !had_default && !self.is_permissive {
                    return Err(LdapError::no_such_value(name));
                }
                attribute.values.clear();
            }
            LdapModificationKind::Delete => {
                for value in requested {
                    match position(row, &attribute.values, &value) {
                        Some(at) => drop(attribute.values.remove(at)),
                        // Deleting the computed default value succeeds, although nothing is stored.
                        // `take` makes sure that it succeeds only once.
                        None if position(row, attribute.default.take().as_slice(), &value)
                            .is_some() => {}
                        None if self.is_permissive => {}
                        None => return Err(LdapError::no_such_value(name)),
                    }
                }
            }
        }
        self.attributes.push(attribute);
        Ok(())
    }

    /// Parses the values of a modification, and skips the blank ones.
    fn parse_all(
        &mut self,
        row: &SchemaAttribute,
        texts: &[String],
    ) -> Result<Vec<AttributeValue>, LdapError> {
        let mut parsed = Vec::new();
        // Keycloak sends a space for an attribute that has no value.
        for text in texts.iter().filter(|text| !text.trim().is_empty()) {
            match self.parse(row, text) {
                Ok(value) => parsed.push(value),
                // A new entry is not rejected for an invalid value that only describes the user,
                // such as a phone number. The value is left out.
                Err(why)
                    if self.before.is_none() && row.is_descriptive() && why.code == INVALID =>
                {
                    self.changes.left_out.push(why.message);
                }
                Err(why) => return Err(why),
            }
        }
        Ok(parsed)
    }

    /// Takes an attribute out of the draft in order to change it. On first use, it has the stored
    /// values.
    fn take_attribute(&mut self, name: &str) -> Result<DraftAttribute<'a>, LdapError> {
        let has_name = |attribute: &DraftAttribute<'_>| attribute.name == name;
        if let Some(at) = self.attributes.iter().position(has_name) {
            return Ok(self.attributes.remove(at));
        }
        let mut rows = self.reader.schema().by_ldap_name(name);
        let row = rows
            .find(|row| row.kinds.contains(&self.kind))
            .ok_or_else(|| {
                let why = format!("entries of this kind have no writable attribute {name}");
                LdapError::new(LdapResultCode::UndefinedAttributeType, why)
            })?;
        if row.is_read_only() {
            let why = format!("{name} is read-only, because the servers maintain it");
            return Err(LdapError::new(LdapResultCode::ConstraintViolation, why));
        }
        let default = self.before.and_then(|object| default_value(object, name));
        Ok(DraftAttribute {
            name: name.to_owned(),
            row,
            values: self.stored_values(row.number).to_vec(),
            default: default.map(AttributeValue::Text),
        })
    }

    fn stored_values(&self, attribute: AttributeNumber) -> &'a [AttributeValue] {
        self.before.map_or(&[], |object| object.values(attribute))
    }

    /// Parses a value. A reference to an existing account becomes its id, as it is stored.
    fn parse(&self, row: &SchemaAttribute, text: &str) -> Result<AttributeValue, LdapError> {
        let name = row.ldap_names().next().unwrap_or_default();
        let value = values::parse_value(self.tree, row, text);
        // A stored value is accepted even if it no longer parses, so that clients can delete it.
        let value =
            value.or_else(|error| error.or_stored_value(self.stored_values(row.number), text));
        let value = value.map_err(|error| invalid(&name, &error))?;
        if row.syntax != AttributeSyntax::Reference {
            return Ok(value);
        }
        // An unknown account is an invalid value for a new entry, which `apply` may leave out. For
        // an existing entry, the value is passed on unresolved.
        match (self.reader.resolve_reference(&value)?, self.before) {
            (Some(id), _) => Ok(id),
            (None, None) => Err(invalid(&name, &format!("there is no account `{value}`"))),
            (None, Some(_)) => Ok(value),
        }
    }

    /// Checks the rules for the whole entry, and computes the edits.
    fn finish(mut self) -> Result<LdapEntryChanges, LdapError> {
        self.check_name()?;
        for attribute in &self.attributes {
            if attribute.values.len() > attribute.row.values_max {
                return Err(too_many(&attribute.name, attribute.row));
            }
        }
        // An account's `gidNumber` is set aside: it is checked below, and never becomes an edit.
        let is_account_gid = |attribute: &DraftAttribute<'_>| {
            self.kind.is_account() && attribute.name == "gidnumber"
        };
        let gid_position = self.attributes.iter().position(is_account_gid);
        let requested_gid = gid_position.map(|at| self.attributes.remove(at).values);
        let mut values = self.new_values();
        self.complete_names(&mut values);
        let posix_number = values
            .get(&POSIX_NUMBER)
            .map_or(self.stored_values(POSIX_NUMBER), Vec::as_slice);
        let had_number = !self.stored_values(POSIX_NUMBER).is_empty();
        // The server assigns a number if the request adds a POSIX class without giving one.
        let assigns_number = !had_number
            && posix_number.is_empty()
            && classes::asks_for_number(self.kind, &self.classes);
        // A `gidNumber` other than the account's own number is allowed only in the request that
        // gives the account its number. It then names a group that the account joins.
        if let Some(mut gid_number) = requested_gid
            && gid_number != posix_number
        {
            let gets_number = !had_number && (!posix_number.is_empty() || assigns_number);
            if !gets_number || gid_number.is_empty() {
                let why = "an account's gidNumber always equals its uidNumber; add the account \
                           to the group instead";
                return Err(LdapError::new(LdapResultCode::ConstraintViolation, why));
            }
            self.changes.primary_group = gid_number.pop();
        }
        // Object classes follow from the attributes, so changes of `objectClass` are checked
        // against the object as it will be after the request.
        if let Some(before) = self.before
            && !self.classes.is_empty()
        {
            let mut after = before.clone();
            after.attributes.extend(values.clone());
            let schema = self.reader.schema();
            classes::check_changes(schema, before, &after, &self.classes, self.is_permissive)?;
        }
        // Each changed attribute becomes one edit. A new entry has nothing to clear.
        let edits = values.into_iter().map(|(attribute, values)| AttributeEdit {
            attribute,
            action: if values.is_empty() {
                EditAction::Clear
            } else {
                EditAction::Replace(values)
            },
        });
        let is_new = self.before.is_none();
        let edits = edits.filter(|edit| !is_new || edit.action != EditAction::Clear);
        self.changes.edits = edits
            .chain(assigns_number.then(AttributeEdit::assign_posix_number))
            .collect();
        Ok(self.changes)
    }

    /// Merges the draft's LDAP attributes into stored attributes. If a request uses two names of an
    /// attribute, the later change counts, unless it is empty or changes nothing.
    fn new_values(&self) -> NewValues {
        let mut values = NewValues::new();
        for attribute in &self.attributes {
            let is_empty_or_unchanged = attribute.values.is_empty()
                || attribute.values == self.stored_values(attribute.row.number);
            if !is_empty_or_unchanged || !values.contains_key(&attribute.row.number) {
                values.insert(attribute.row.number, attribute.values.clone());
            }
        }
        values
    }

    /// Rejects modifications that remove the value in the entry's DN (RFC 4511, 4.6).
    fn check_name(&self) -> Result<(), LdapError> {
        let naming_attribute = OrgUnit::for_kind(self.kind).naming_attribute();
        let Some(DraftAttribute { row, values, .. }) = self
            .attributes
            .iter()
            .find(|attribute| attribute.name == naming_attribute)
        else {
            return Ok(());
        };
        let is_kept = |name| {
            values
                .iter()
                .any(|value| row.syntax.key(value) == row.syntax.key(name))
        };
        if self.stored_values(row.number).iter().all(is_kept) {
            return Ok(());
        }
        let why = format!(
            "{naming_attribute} is the entry's naming attribute: rename the entry with a Modify DN operation, such as `ldapmodrdn`"
        );
        Err(LdapError::new(LdapResultCode::NotALlowedOnRDN, why))
    }

    /// Fills in names that the request leaves open.
    fn complete_names(&self, values: &mut NewValues) {
        let text = |attribute| Some(values.get(&attribute)?.first()?.to_string());
        let (attribute, name) = match self.before {
            // A new user whose `cn` is blank gets the given and family name as the full name, or
            // else the username.
            None if values.get(&REAL_NAME).is_some_and(Vec::is_empty) => {
                let parts: Vec<_> = [GIVEN_NAME, FAMILY_NAME]
                    .into_iter()
                    .filter_map(text)
                    .collect();
                let joined = (!parts.is_empty()).then(|| parts.join(" "));
                (REAL_NAME, joined.or_else(|| text(LOGIN_NAME)))
            }
            // An entry shows a computed `givenName` only while no family name is stored. So if a
            // request stores a family name and keeps the full name, that given name is stored too.
            Some(before) if text(FAMILY_NAME).is_some() && !values.contains_key(&GIVEN_NAME) => {
                let keeps_name =
                    text(REAL_NAME).is_none_or(|full_name| full_name == before.text(REAL_NAME));
                if !keeps_name {
                    return;
                }
                (GIVEN_NAME, default_value(before, "givenName"))
            }
            Some(_) | None => return,
        };
        if let Some(row) = self.reader.schema().by_number(attribute)
            && let Some(name) = name
            && let Ok(value) = row.syntax.parse(&name)
        {
            values.insert(attribute, vec![value]);
        }
    }
}

/// Finds a value among those of the attribute `row`. Case is ignored, except in paths and SSH keys.
fn position(
    row: &SchemaAttribute,
    values: &[AttributeValue],
    value: &AttributeValue,
) -> Option<usize> {
    let is_exact = [AttributeSyntax::Path, AttributeSyntax::SshKey].contains(&row.syntax);
    let lowercase = |value: &AttributeValue| value.to_string().to_lowercase();
    values
        .iter()
        .position(|other| other == value || (!is_exact && lowercase(other) == lowercase(value)))
}

fn too_many(name: &str, row: &SchemaAttribute) -> LdapError {
    let why = match row.values_max {
        1 => format!(
            "{name} is single-valued: replace the value, or delete the old one in the same request"
        ),
        max => format!("{name} can have at most {max} values"),
    };
    LdapError::new(LdapResultCode::ConstraintViolation, why)
}

impl LdapEntryChanges {
    /// Creates the request that changes the attributes and the password of an object.
    pub(super) fn into_request(self, target: ObjectSelector) -> ChangeRequest {
        ChangeRequest {
            password: self.password.unwrap_or(PasswordChange::Keep),
            current_password: self.current_password,
            ..ChangeRequest::new(target, self.edits)
        }
    }

    /// Converts a change of the LDAP attribute `userPassword`. Clients send either the new password
    /// alone, or the removal of the old password and then the new one.
    fn add_password_change(&mut self, change: &LdapAttributeModification) -> Result<(), LdapError> {
        let requested = change.values.first();
        match (change.action, requested) {
            (LdapModificationKind::Delete, Some(old)) => {
                self.current_password = Some(password(old)?)
            }
            (LdapModificationKind::Delete | LdapModificationKind::Replace, None) => {
                self.password = Some(PasswordChange::Remove);
            }
            (LdapModificationKind::Add | LdapModificationKind::Replace, Some(new)) => {
                self.password = Some(match hash(new)? {
                    Some(verifier) => PasswordChange::SetVerifier(verifier),
                    None => PasswordChange::Set(password(new)?),
                });
            }
            (LdapModificationKind::Add, None) => {}
        }
        Ok(())
    }
}

/// Parses a password hash that another program computed, such as `{SSHA}…`. `None` if the text is a
/// clear-text password.
pub(super) fn hash(text: &str) -> Result<Option<StoredHash>, LdapError> {
    let hash = has_hash_scheme(text).then(|| import_hash(text)).transpose();
    hash.map_err(|error| invalid("userPassword", &error))
}

pub(super) fn password(text: impl AsRef<str>) -> Result<ClearTextPassword, LdapError> {
    ClearTextPassword::parse(text.as_ref()).map_err(|error| invalid("userPassword", &error))
}

pub(super) fn invalid(name: &str, why: &impl std::fmt::Display) -> LdapError {
    LdapError::new(INVALID, format!("{name}: {why}"))
}

/// Converts an attribute of an LDAP add request to a modification with text values. Fails if a
/// value is not UTF-8.
pub(super) fn parse_attribute(
    schema: &Schema,
    attribute: LdapPartialAttribute,
) -> Result<LdapAttributeModification, LdapError> {
    let name = resolve(schema, &attribute.atype).to_ascii_lowercase();
    let values = attribute.vals.into_iter().map(String::from_utf8);
    let values = values.collect::<Result<Vec<_>, _>>();
    let values = values.map_err(|_| invalid(&name, &"a value is not UTF-8"))?;
    Ok(LdapAttributeModification {
        name,
        action: LdapModificationKind::Add,
        values,
    })
}
