//! Conversion between gRPC messages and types of the directory. This module detects all errors in
//! the content of messages.
//!
//! A `VisibleObject`, called `shown` here, is an account or group reduced to what the caller may
//! see.

mod changes;
mod deleted;
mod factors;
pub(crate) mod free_json;
mod groups;
pub(crate) mod pages;
mod schema;
mod sso;
mod tokens;

use prost_types::{FieldMask, Timestamp};
use quorid_api::proto;
use quorid_directory::{
    AttributeEdit, AttributeValue, ChangeAuthor, ChangeMetadata, ClearTextPassword, EditAction,
    GROUP_NAME, LOGIN_NAME, MalformedPasswordReason, ObjectKind, ObjectSelector, REAL_NAME,
    RequestId, Revision, Schema, SchemaAttribute, SearchFilter, StoredHash, Time, Username,
    ValueError, stored_claim,
};
use quorid_passwords::import_hash;
use quorid_service::{
    ChangeRequest, CreateRequest, DeleteRequest, PasswordChange, ReadConsistency, VisibleObject,
};
use zeroize::Zeroizing;

pub use self::changes::change;
pub(crate) use self::{
    deleted::{deleted_object, reserved_name, restored},
    factors::{factor_list, factor_reset},
    groups::{
        group, group_change, group_name, member, members, new_group, object_name, reason,
        source_members, timed_members,
    },
    pages::page_size,
    schema::{attribute_row, definition},
    sso::{claims_preview, preview_request, sso_change, sso_configuration},
    tokens::{
        listed_purpose, new_client_secret, new_password_link, new_token, password_link,
        revoked_tokens, session, token,
    },
};
use crate::status::RequestError;

/// Values of the gRPC field `kind` of accounts.
const USER: &str = "person";
const SERVICE: &str = "service";

/// Returns the kinds of accounts that a gRPC list request selects.
pub(crate) fn kinds(requested: i32) -> Result<&'static [ObjectKind], RequestError> {
    use proto::AccountKinds as Kinds;
    match Kinds::try_from(requested) {
        Ok(Kinds::Unspecified) => Ok(ObjectKind::ACCOUNTS),
        Ok(Kinds::Persons) => Ok(ObjectKind::USERS),
        Ok(Kinds::Services) => Ok(&[ObjectKind::Service]),
        Err(_) => Err(RequestError::Message(format!(
            "kinds is {requested}; use ACCOUNT_KINDS_PERSONS (1), ACCOUNT_KINDS_SERVICES (2), or omit it"
        ))),
    }
}

/// Converts a gRPC request to create an account.
pub(crate) fn new_account(
    schema: &Schema,
    mut request: proto::CreateAccountRequest,
) -> Result<CreateRequest, RequestError> {
    let requested = request.account.unwrap_or_default();
    let kind = match requested.kind.as_str() {
        "" | USER => ObjectKind::User,
        SERVICE => ObjectKind::Service,
        other => {
            let kind = escaped(other);
            return Err(RequestError::Field {
                field: "kind",
                message: format!("account.kind is `{kind}`; use {USER} or {SERVICE}"),
            });
        }
    };
    let mut name_edits = vec![set(schema, "login_name", &requested.login_name)?];
    // A user needs a full name, so an empty one is parsed too, and rejected. For a service account
    // it is optional.
    if kind == ObjectKind::User || !requested.real_name.is_empty() {
        name_edits.push(set(schema, "real_name", &requested.real_name)?);
    }
    let edits = [
        name_edits,
        initial_edits(schema, &requested.attributes)?,
        posix_number_edit(request.assign_posix_number),
    ];
    Ok(CreateRequest {
        // The order matters: `password_hash` checks that the request has no clear-text password
        // too, and `password` then takes that out of the request.
        verifier: password_hash(&request.password, &mut request.password_hash)?,
        password: password(&mut request.password)?,
        request: request_id(&request.request_id)?,
        ..CreateRequest::new(kind, edits.into_iter().flatten().collect())
    })
}

/// Creates the edit that assigns the next free POSIX number, if the gRPC request asks for it.
fn posix_number_edit(posix_number: bool) -> Vec<AttributeEdit> {
    let edit = posix_number.then(AttributeEdit::assign_posix_number);
    edit.into_iter().collect()
}

/// Creates the edits that set the attributes of a new account or group.
fn initial_edits(
    schema: &Schema,
    attributes: &[proto::Attribute],
) -> Result<Vec<AttributeEdit>, RequestError> {
    let edits = attributes.iter().map(|given| {
        let (attribute, values) = named_values(schema, &given.name, &given.values)?;
        if values.is_empty() {
            Err(without_values(&attribute.name))
        } else {
            Ok(AttributeEdit {
                attribute: attribute.number,
                action: EditAction::Add(values),
            })
        }
    });
    edits.collect()
}

/// Looks up an attribute by its name, and parses its values.
fn named_values<'s>(
    schema: &'s Schema,
    name: &str,
    values: &[String],
) -> Result<(&'s SchemaAttribute, Vec<AttributeValue>), RequestError> {
    let attribute = schema.by_name_or_alias(name)?;
    let values = values.iter().map(|text| value(schema, attribute, text));
    Ok((attribute, values.collect::<Result<_, _>>()?))
}

fn without_values(attribute: &str) -> RequestError {
    RequestError::Edit(format!(
        "the edit to {attribute} has no values; provide at least one, or clear the attribute"
    ))
}

/// Converts a gRPC request to update an account.
pub(crate) fn account_change(
    schema: &Schema,
    mut request: proto::UpdateAccountRequest,
) -> Result<ChangeRequest, RequestError> {
    let requested = request.account.unwrap_or_default();
    let account = account_name(&requested.name)?;
    let new_hash = password_hash(&request.new_password, &mut request.new_password_hash)?;
    let (edits, password) = update(
        schema,
        &requested,
        &mut request.new_password,
        new_hash,
        request.update_mask,
        &request.edits,
    )?;
    Ok(ChangeRequest {
        target: account,
        expected_version: expected_version(&requested.etag)?,
        edits,
        members: None,
        password,
        current_password: presented_password(&mut request.current_password)?,
        request: request_id(&request.request_id)?,
    })
}

/// Converts a gRPC request to delete an account.
pub(crate) fn account_removal(
    mut request: proto::DeleteAccountRequest,
) -> Result<DeleteRequest, RequestError> {
    Ok(DeleteRequest {
        target: account_name(&request.name)?,
        expected_version: expected_version(&request.etag)?,
        current_password: presented_password(&mut request.current_password)?,
        request: request_id(&request.request_id)?,
    })
}

/// Parses the resource name of an account: `accounts/{id}` or `accounts/login:{login_name}`.
pub(crate) fn account_name(name: &str) -> Result<ObjectSelector, RequestError> {
    let malformed = || {
        RequestError::AccountName(format!(
            "`{}` does not name an account; use its ID or username (in gRPC, \
             accounts/{{id}} or accounts/login:{{login_name}})",
            escaped(name)
        ))
    };
    let rest = name.strip_prefix("accounts/").ok_or_else(malformed)?;
    if let Some(text) = rest.strip_prefix("login:") {
        return Ok(ObjectSelector::Username(username(text)?));
    }
    let id = rest
        .parse()
        .map_err(|error| RequestError::AccountName(format!("{error}")))?;
    Ok(ObjectSelector::AccountId(id))
}

/// Escapes and shortens a text from a client, so that an error message can quote it.
fn escaped(text: &str) -> String {
    const CHARS_MAX: usize = 80;
    let mut escaped: String = text
        .chars()
        .take(CHARS_MAX)
        .flat_map(char::escape_debug)
        .collect();
    if text.chars().nth(CHARS_MAX).is_some() {
        escaped.push('…');
    }
    escaped
}

pub(crate) fn username(text: &str) -> Result<Username, RequestError> {
    Ok(Username::parse(text)?)
}

/// Converts an attribute edit of a gRPC request.
fn edit(schema: &Schema, requested: &proto::AttributeEdit) -> Result<AttributeEdit, RequestError> {
    use proto::attribute_edit::Action;
    let (attribute, values) = named_values(schema, &requested.attribute, &requested.values)?;
    let action = Action::try_from(requested.action).unwrap_or_default();
    let name = &attribute.name;
    let action = match action {
        Action::Unspecified => {
            return Err(RequestError::Edit(format!(
                "the edit to {name} has the action {}; use ACTION_ADD (1), ACTION_REMOVE (2), \
                 ACTION_REPLACE (3), ACTION_CLEAR (4) or ACTION_ASSIGN (5)",
                requested.action
            )));
        }
        Action::Clear if values.is_empty() => EditAction::Clear,
        Action::Assign if values.is_empty() => EditAction::Assign,
        Action::Clear | Action::Assign => {
            return Err(RequestError::Edit(format!(
                "the edit to {name} clears or assigns the attribute, but also has values; omit the \
                 values, or use the remove action"
            )));
        }
        Action::Add | Action::Remove | Action::Replace if values.is_empty() => {
            return Err(without_values(name));
        }
        Action::Add => EditAction::Add(values),
        Action::Remove => EditAction::Remove(values),
        Action::Replace => EditAction::Replace(values),
    };
    Ok(AttributeEdit {
        attribute: attribute.number,
        action,
    })
}

/// Creates the edit that replaces all values of an attribute by one value.
fn set(schema: &Schema, name: &str, text: &str) -> Result<AttributeEdit, RequestError> {
    let attribute = schema.by_name(name)?;
    Ok(AttributeEdit::set(
        attribute.number,
        value(schema, attribute, text)?,
    ))
}

pub(crate) fn value(
    schema: &Schema,
    attribute: &SchemaAttribute,
    text: &str,
) -> Result<AttributeValue, RequestError> {
    let text = stored_claim(schema, attribute.number, text);
    attribute.syntax.parse(&text).map_err(|why| match why {
        ValueError::Name(why) if attribute.number == LOGIN_NAME => RequestError::Username(why),
        ValueError::Name(why) => RequestError::FullName(why),
        ValueError::Empty
        | ValueError::TooLong { .. }
        | ValueError::Character { .. }
        | ValueError::Invisible { .. }
        | ValueError::Damaged { .. }
        | ValueError::Shape { .. } => RequestError::Value {
            attribute: attribute.name.to_string(),
            why,
        },
    })
}

/// Removes the password from a gRPC message, so that the message keeps no copy. `None` if the field
/// is empty.
pub(crate) fn password(field: &mut String) -> Result<Option<ClearTextPassword>, RequestError> {
    take_password(field, ClearTextPassword::parse)
}

/// Like [`password`], for a password that is checked against a stored hash.
fn presented_password(field: &mut String) -> Result<Option<ClearTextPassword>, RequestError> {
    take_password(field, ClearTextPassword::parse_login)
}

fn take_password(
    field: &mut String,
    parse: fn(&str) -> Result<ClearTextPassword, MalformedPasswordReason>,
) -> Result<Option<ClearTextPassword>, RequestError> {
    let text = Zeroizing::new(std::mem::take(field));
    if text.is_empty() {
        return Ok(None);
    }
    parse(&text)
        .map(Some)
        .map_err(|error| RequestError::Password(error.to_string()))
}

/// Parses a password hash that another system computed. `None` if the gRPC request has no hash.
/// Fails if the request also has a clear-text password.
pub(crate) fn password_hash(
    clear_text: &str,
    field: &mut String,
) -> Result<Option<StoredHash>, RequestError> {
    let hash = std::mem::take(field);
    if hash.is_empty() {
        return Ok(None);
    }
    if !clear_text.is_empty() {
        let why = "specify either password or password_hash, not both";
        return Err(RequestError::Password(why.to_owned()));
    }
    Ok(Some(import_hash(&hash)?))
}

/// Removes a required password from a gRPC message. Fails if the field is empty.
pub(crate) fn required_password(field: &mut String) -> Result<ClearTextPassword, RequestError> {
    presented_password(field)?
        .ok_or_else(|| RequestError::Password("the password is missing".to_owned()))
}

/// Parses a request id, by which the server recognizes a repeated request. `None` if the client
/// sent none. It is a UUID, or `key:` followed by an idempotency key.
pub(crate) fn request_id(field: &str) -> Result<Option<RequestId>, RequestError> {
    if field.is_empty() {
        return Ok(None);
    }
    if let Some(key) = field.strip_prefix("key:") {
        return Ok(Some(RequestId::from_key(key)?));
    }
    Ok(Some(field.parse()?))
}

/// Parses an etag to the version that the object must have. `None` if the etag is empty. The etag
/// may have quotes, as in HTTP headers.
pub(crate) fn expected_version(etag: &str) -> Result<Option<Revision>, RequestError> {
    if etag.is_empty() {
        return Ok(None);
    }
    let digits = etag
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'))
        .unwrap_or(etag);
    // `from_str_radix` alone would also accept a leading `+`.
    let is_hex = digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    match u64::from_str_radix(digits, 16) {
        // Object versions start at 1. In a command, version 0 stands for any version.
        Ok(version) if is_hex && version != 0 => Ok(Some(Revision(version))),
        Ok(_) | Err(_) => Err(RequestError::Etag(format!(
            "`{}` is not a valid etag for this directory; send the etag exactly as it was \
             returned",
            escaped(etag)
        ))),
    }
}

/// Parses the read consistency that a gRPC request asks for. The default is linearizable.
pub(crate) fn consistency(
    read: Option<proto::ReadOptions>,
) -> Result<ReadConsistency, RequestError> {
    let read = read.unwrap_or_default();
    let requested = proto::Consistency::try_from(read.consistency)
        .map_err(|_| RequestError::ReadOptions(read.consistency))?;
    Ok(match requested {
        proto::Consistency::Unspecified | proto::Consistency::Linearizable => {
            ReadConsistency::Linearizable
        }
        proto::Consistency::AtLeastRevision => {
            ReadConsistency::AtLeast(Revision(read.min_revision))
        }
        proto::Consistency::Leased => ReadConsistency::Leased,
        proto::Consistency::Stale => ReadConsistency::Stale,
    })
}

/// Parses a search filter. `None` if the text is empty.
pub(crate) fn filter(schema: &Schema, text: &str) -> Result<Option<SearchFilter>, RequestError> {
    match text.trim() {
        "" => Ok(None),
        text => Ok(Some(SearchFilter::parse(schema, text)?)),
    }
}

/// Converts an update request to attribute edits and a password change. `mask` selects the fields
/// of `account` to change; without one, all fields that are not empty are selected (AIP-134). The
/// explicit `edits` are appended.
fn update(
    schema: &Schema,
    account: &proto::Account,
    new_password: &mut String,
    new_hash: Option<StoredHash>,
    mask: Option<FieldMask>,
    edits: &[proto::AttributeEdit],
) -> Result<(Vec<AttributeEdit>, PasswordChange), RequestError> {
    let new_password = password(new_password)?;
    let has_new_password = new_password.is_some() || new_hash.is_some();
    let mut paths = mask.unwrap_or_default().paths;
    if paths.is_empty() {
        paths = implied_mask(account, has_new_password);
    }
    if paths.is_empty() && edits.is_empty() {
        return Err(RequestError::FieldMask(
            "nothing to change: update_mask, the fields and the edits are all empty; specify login_name, real_name \
             or password, or add edits"
                .to_owned(),
        ));
    }
    let mut changes = Vec::new();
    let mut password_change = PasswordChange::Keep;
    for path in &paths {
        match path.as_str() {
            "login_name" => changes.push(set(schema, "login_name", &account.login_name)?),
            "real_name" => changes.push(set(schema, "real_name", &account.real_name)?),
            "password" => {
                // A mask that lists `password` without a new value removes the password.
                password_change = match (&new_password, &new_hash) {
                    (Some(new), _) => PasswordChange::Set(new.clone()),
                    (None, Some(hash)) => PasswordChange::SetVerifier(hash.clone()),
                    (None, None) => PasswordChange::Remove,
                }
            }
            unknown => {
                return Err(RequestError::FieldMask(format!(
                    "update_mask contains `{}`; only login_name, real_name and password can be \
                     changed, and each must be listed by name",
                    escaped(unknown)
                )));
            }
        }
    }
    if has_new_password && matches!(password_change, PasswordChange::Keep) {
        return Err(RequestError::FieldMask(
            "new_password or its hash is set, but update_mask does not include `password`"
                .to_owned(),
        ));
    }
    for requested in edits {
        changes.push(edit(schema, requested)?);
    }
    Ok((changes, password_change))
}

/// The field mask of an update request that has none: the paths of all fields that are not empty.
fn implied_mask(account: &proto::Account, has_new_password: bool) -> Vec<String> {
    let fields = [
        ("login_name", !account.login_name.is_empty()),
        ("real_name", !account.real_name.is_empty()),
        ("password", has_new_password),
    ];
    let filled = fields.into_iter().filter(|(_, is_filled)| *is_filled);
    filled.map(|(path, _)| path.to_owned()).collect()
}

/// Converts an account to a gRPC message, without the password hash.
pub(crate) fn account(shown: &VisibleObject) -> proto::Account {
    let account = &shown.object;
    proto::Account {
        name: format!("accounts/{}", account.id),
        id: account.id.to_string(),
        login_name: account.username().to_owned(),
        real_name: account.text(REAL_NAME).to_owned(),
        create_time: Some(timestamp(account.created.time)),
        create_address: address(shown, &account.created),
        create_actor: account.created.author(),
        update_time: Some(timestamp(account.changed.time)),
        update_address: address(shown, &account.changed),
        update_actor: account.changed.author(),
        actors: actors(shown),
        has_password: account.password_version.is_some(),
        etag: account.version.etag(),
        attributes: other_attributes(shown),
        groups: Vec::new(),
        last_login_day: None,
        kind: match account.kind {
            ObjectKind::Service => SERVICE,
            ObjectKind::User | ObjectKind::Group => USER,
        }
        .to_owned(),
        referenced: referenced(shown),
    }
}

fn object_kind(kind: ObjectKind) -> proto::ObjectKind {
    match kind {
        ObjectKind::User => proto::ObjectKind::User,
        ObjectKind::Service => proto::ObjectKind::ServiceAccount,
        ObjectKind::Group => proto::ObjectKind::Group,
    }
}

/// Returns the accounts that created an object and last changed it.
fn actors(shown: &VisibleObject) -> Vec<proto::ReferencedAccount> {
    let stamps = [
        ("create_actor", &shown.object.created),
        ("update_actor", &shown.object.changed),
    ];
    // `shown.actors` has the usernames in the same order: the creator, then the last editor.
    let named = stamps
        .into_iter()
        .zip(&shown.actors)
        .filter_map(|((field, stamp), name)| {
            let ChangeAuthor::Account(id) = stamp.actor else {
                return None;
            };
            Some(proto::ReferencedAccount {
                attribute: field.to_owned(),
                id: id.to_string(),
                login_name: name.clone()?,
            })
        });
    named.collect()
}

/// Returns the accounts to which attributes of an object refer, with their usernames. Accounts that
/// no longer exist are left out.
fn referenced(shown: &VisibleObject) -> Vec<proto::ReferencedAccount> {
    let accounts = shown.referenced.iter();
    accounts
        .map(|account| proto::ReferencedAccount {
            attribute: shown.schema.name(account.attribute).name.into_owned(),
            id: account.id.to_string(),
            login_name: account.login_name.clone(),
        })
        .collect()
}

/// Returns the attributes of an object that have no separate field in the gRPC message.
fn other_attributes(shown: &VisibleObject) -> Vec<proto::Attribute> {
    let attributes = shown.object.attributes.iter();
    attributes
        .filter(|(number, values)| {
            !values.is_empty() && ![LOGIN_NAME, REAL_NAME, GROUP_NAME].contains(number)
        })
        .filter_map(|(number, values)| {
            Some(proto::Attribute {
                name: shown.schema.by_number(*number)?.name.to_string(),
                values: values.iter().map(ToString::to_string).collect(),
            })
        })
        .collect()
}

/// Client address from which an object was created or changed. Empty if there is none, or if the
/// caller may not see addresses, which the flag `shown.addresses` says.
fn address(shown: &VisibleObject, stamp: &ChangeMetadata) -> String {
    match stamp.address() {
        Some(address) if shown.addresses => address.to_string(),
        Some(_) | None => String::new(),
    }
}

/// Converts a timestamp, to the millisecond. `None` if it is malformed or before 1970.
pub(crate) fn parse_time(timestamp: Timestamp) -> Option<Time> {
    let ms = u64::try_from(timestamp.nanos).ok()? / 1_000_000;
    let whole_ms = u64::try_from(timestamp.seconds).ok()?.checked_mul(1_000)?;
    (ms < 1_000).then(|| Time(whole_ms).after(ms))
}

pub(crate) fn timestamp(time: Time) -> Timestamp {
    let nanos = u32::try_from(time.0 % 1000).expect("less than 1000") * 1_000_000;
    Timestamp {
        seconds: i64::try_from(time.0 / 1000).unwrap_or(i64::MAX),
        nanos: i32::try_from(nanos).expect("less than a second"),
    }
}

#[cfg(test)]
mod tests;
