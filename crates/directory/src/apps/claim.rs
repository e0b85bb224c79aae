//! The data of an account that an app or an API gets in its tokens, by its attributes `subject`,
//! `claim` and `group_filter`.
//!
//! Apps and APIs are both stored as service accounts, so a parameter `service` is either.

use crate::{
    engine::{
        execute::{ExecutionError, reject},
        level::FeatureLevel,
        rejection::Rejection,
        view::ObjectView,
    },
    history::deleted::OwnershipReason,
    model::{
        edit::{AttributeEdit, EditAction},
        filter::WildcardTextPattern,
        object::{DirectoryObject, ObjectKind, SchemaViolation, UniqueValueKey},
        schema::{
            AttributeNumber, CLAIM, FORMER_SUBJECT, GROUP_FILTER, MACHINE_SUBJECT, MAIL,
            MAPPED_CLAIM, ReadAccess, STAFF_CLAIM, SUBJECT, Schema, SchemaAttribute,
        },
        syntax::referenced,
        value::AttributeValue,
    },
};

/// Source of the claim `sub`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Subject {
    /// The id of the account, which never changes.
    #[default]
    Id,
    /// The first email address.
    Email,
    /// The username.
    Username,
    /// The `sub` at an earlier identity server (`former_subject` for a user, `machine_subject` for
    /// a service), or else the id.
    Former,
}

impl Subject {
    pub(crate) fn parse(name: &str) -> Option<Self> {
        match name {
            "id" => Some(Self::Id),
            "mail" => Some(Self::Email),
            "login_name" => Some(Self::Username),
            "former_subject" => Some(Self::Former),
            _ => None,
        }
    }

    /// The source that an app or an API has chosen in its attribute `subject`.
    pub fn chosen_by(service: &DirectoryObject) -> Self {
        Self::parse(service.text(SUBJECT)).unwrap_or_default()
    }

    /// The value for an account; `None` if the attribute is missing. A service is never identified
    /// by username or email address, so that it cannot pass for a user (RFC 9700, section 4.15).
    pub fn value_for(self, account: &DirectoryObject) -> Option<String> {
        match self {
            Self::Email if account.kind == ObjectKind::User => {
                account.texts(MAIL).next().map(str::to_owned)
            }
            Self::Username if account.kind == ObjectKind::User => {
                Some(account.username().to_owned())
            }
            Self::Former if account.has(FORMER_SUBJECT) => {
                Some(account.text(FORMER_SUBJECT).to_owned())
            }
            Self::Former if account.has(MACHINE_SUBJECT) => {
                Some(account.text(MACHINE_SUBJECT).to_owned())
            }
            Self::Id | Self::Email | Self::Username | Self::Former => Some(account.id.to_string()),
        }
    }
}

/// The claim `sub` that an app gets for an account, unless it is the id, which cannot change.
pub(crate) fn changeable_subject(
    app: &DirectoryObject,
    account: &DirectoryObject,
) -> Option<String> {
    let chosen = Subject::chosen_by(app);
    if chosen == Subject::Id {
        return None;
    }
    chosen.value_for(account)
}

/// Rejects a new `former_subject` or `machine_subject` that is the `sub` of another account.
pub(crate) fn check_former_subject<O: ObjectView>(
    view: &O,
    account: &DirectoryObject,
    edits: &[AttributeEdit],
) -> Result<(), ExecutionError<O::Error>> {
    let (own_attribute, other_attribute) = if account.kind == ObjectKind::User {
        (FORMER_SUBJECT, MACHINE_SUBJECT)
    } else {
        (MACHINE_SUBJECT, FORMER_SUBJECT)
    };
    let is_edited = edits.iter().any(|edit| edit.attribute == own_attribute);
    let [value] = account.values(own_attribute) else {
        return Ok(());
    };
    if !is_edited || view.level()? < FeatureLevel::STATED_ACCESS {
        return Ok(());
    }
    // Each attribute is already unique by itself. That leaves two collisions: another account has
    // the value in the other attribute, or the value is an object's id, which is its default `sub`.
    let syntax = view
        .schema()
        .by_number(other_attribute)
        .expect("it is built in")
        .syntax;
    let holder_by_attribute = view.unique_value_owner(&UniqueValueKey {
        attribute: other_attribute,
        key: syntax.key(value),
    })?;
    let holder_by_id = referenced(value);
    let holder = holder_by_attribute.or(holder_by_id);
    let Some(holder) = holder.filter(|id| *id != account.id) else {
        return Ok(());
    };
    let (kind, ownership) = match (view.object(&holder)?, view.tombstone(&holder)?) {
        (Some(object), _) => (object.kind, OwnershipReason::Current),
        (None, Some(tombstone)) => (tombstone.object.kind, OwnershipReason::Deleted),
        // No object has this id.
        (None, None) => return Ok(()),
    };
    reject(Rejection::ValueTaken {
        attribute: view.schema().name(own_attribute),
        value: value.clone(),
        kind,
        holder,
        ownership,
    })
}

/// Data that a placeholder in braces can name in a template (see [`fill_template`]), in addition to
/// the service's own claims. Each is read from the account for which a token is issued.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source<'a> {
    /// Keycloak's realm roles: those that are not specific to a client.
    RealmRoles,
    /// Keycloak's client roles: those of the client with this id, or of all clients.
    ClientRoles(Option<&'a str>),
    /// An object with a member `{"roles": […]}` for each client.
    ResourceAccess,
    /// The paths of the direct groups.
    GroupPaths,
    /// The last segment of each of these paths.
    DirectGroups,
    /// The client id of an M2M app.
    Machine,
    /// The first value of an attribute.
    First(&'a str),
    /// All values of an attribute.
    All(&'a str),
    /// The first value of an attribute, read as JSON.
    Json(&'a str),
}

impl<'a> Source<'a> {
    /// Parses the text between the braces: `NAME`, or `NAME:ARGUMENT` as in `first:mail`.
    pub fn parse(text: &'a str) -> Option<Self> {
        Some(match text.split_once(':').unwrap_or((text, "")) {
            ("realm_roles", "") => Self::RealmRoles,
            ("client_roles", id) => Self::ClientRoles(Some(id).filter(|id| !id.is_empty())),
            ("resource_access", "") => Self::ResourceAccess,
            ("group_paths", "") => Self::GroupPaths,
            ("direct_groups", "") => Self::DirectGroups,
            ("machine", "") => Self::Machine,
            // The remaining sources need an argument.
            (_, "") => return None,
            ("first", attribute) => Self::First(attribute),
            ("all", attribute) => Self::All(attribute),
            ("json", attribute) => Self::Json(attribute),
            _ => return None,
        })
    }
}

/// The name of the attribute that a value of `list` copies. `None` if it copies none, or if `list`
/// is not `claim`, `staff_claim` or `mapped_claim`.
pub fn claim_source(list: AttributeNumber, text: &str) -> Option<&str> {
    if [CLAIM, STAFF_CLAIM].contains(&list) {
        return text.split_once('=').map(|(_, name)| name.trim_end());
    }
    if list != MAPPED_CLAIM {
        return None;
    }
    let (_, placeholder) = text.rsplit_once('{')?;
    let (placeholder, _) = placeholder.split_once('}')?;
    if let Source::First(name) | Source::All(name) | Source::Json(name) =
        Source::parse(placeholder)?
    {
        Some(name)
    } else {
        None
    }
}

/// A value of `list` as it is stored: a [source](claim_source) such as `email` gets its stored
/// name. Servers must call it before they propose a command, because the log is replayed as it is.
pub fn stored_claim(schema: &Schema, list: AttributeNumber, text: &str) -> String {
    let Some(name) = claim_source(list, text) else {
        return text.to_owned();
    };
    // The name is at the end, or before the only closing brace.
    let end = match text.rfind('}') {
        Some(brace) if list == MAPPED_CLAIM => brace,
        Some(_) | None => text.trim_end().len(),
    };
    match text[..end].strip_suffix(name) {
        Some(before) => [before, schema.stored_name(name), &text[end..]].concat(),
        None => text.to_owned(),
    }
}

/// The claims that an app or an API has chosen, each with the attribute that it copies.
pub fn attribute_claims<'a>(
    schema: &'a Schema,
    service: &'a DirectoryObject,
) -> impl Iterator<Item = (&'a str, &'a SchemaAttribute)> {
    [CLAIM, STAFF_CLAIM].into_iter().flat_map(move |list| {
        let values = service.values(list).iter();
        values.filter_map(move |value| parse_claim(schema, list, value).ok())
    })
}

/// Splits the name of a nested claim at each dot that does not follow a backslash. A URI is not
/// split.
pub fn claim_path(name: &str) -> Vec<String> {
    if name.contains("://") || name.starts_with("urn:") {
        return vec![name.to_owned()];
    }
    // Hide the escaped dots as NUL characters while splitting.
    let escaped = name.replace("\\.", "\0");
    escaped
        .split('.')
        .map(|part| part.replace('\0', "."))
        .collect()
}

/// Fills in a template with at most one claim in braces, once for each value that `values` returns
/// for that claim. A template without a claim is returned as it is.
pub fn fill_template(template: &str, values: impl FnOnce(&str) -> Vec<String>) -> Vec<String> {
    match template.split(['{', '}']).collect::<Vec<_>>()[..] {
        [before, claim, after] => {
            let values = values(claim).into_iter();
            values
                .map(|value| format!("{before}{value}{after}"))
                .collect()
        }
        _ => vec![template.to_owned()],
    }
}

/// Removes the group names that do not match the `group_filter` of an app or an API.
pub fn filter_groups(service: &DirectoryObject, names: &mut Vec<String>) {
    let patterns: Vec<_> = service.texts(GROUP_FILTER).map(parse_glob).collect();
    if !patterns.is_empty() {
        names.retain(|name| patterns.iter().any(|pattern| pattern.matches(name)));
    }
}

/// Parses a pattern in which `*` matches any text.
fn parse_glob(text: &str) -> WildcardTextPattern {
    match text.split('*').collect::<Vec<_>>()[..] {
        [prefix, ref middle @ .., suffix] => WildcardTextPattern::new(prefix, middle, suffix),
        _ => WildcardTextPattern::exactly(text),
    }
}

/// Rejects an edit that adds an invalid claim, which would silently be left out of tokens.
pub(crate) fn check_claims(schema: &Schema, edit: &AttributeEdit) -> Result<(), SchemaViolation> {
    if ![CLAIM, STAFF_CLAIM].contains(&edit.attribute)
        || matches!(edit.action, EditAction::Remove(_))
    {
        return Ok(());
    }
    let mut added = edit.action.values().iter();
    added.try_for_each(|value| parse_claim(schema, edit.attribute, value).map(drop))
}

/// Parses `NAME=ATTRIBUTE`, a value of `list`, which is `claim` or `staff_claim`. The attribute
/// must exist for accounts. One that is not readable by everyone (`ReadAccess::Staff`) is allowed
/// only in `staff_claim`.
fn parse_claim<'a>(
    schema: &'a Schema,
    list: AttributeNumber,
    value: &'a AttributeValue,
) -> Result<(&'a str, &'a SchemaAttribute), SchemaViolation> {
    let parts = value.as_text().and_then(|text| text.split_once('='));
    let (name, attribute_name) = parts.ok_or(SchemaViolation::Value)?;
    let attribute = schema
        .by_name(attribute_name)
        .ok()
        .filter(|attribute| attribute.kinds.iter().any(|kind| kind.is_account()))
        .ok_or(SchemaViolation::ClaimWithoutSource)?;
    if attribute.read_by == ReadAccess::Staff && list != STAFF_CLAIM {
        return Err(SchemaViolation::ClaimForStaff);
    }
    Ok((name, attribute))
}
