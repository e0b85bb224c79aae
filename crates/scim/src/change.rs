//! SCIM requests that create, change and delete resources (RFC 7644, 3.3, 3.5 and 3.6).
//!
//! A client deactivates a user by adding its own *hold*, which is one reason why an account is
//! disabled. An invalid value of a descriptive attribute, such as a phone number, can be *left
//! out*: the rest of the request is applied, and the response names the value in a warning.

use std::collections::BTreeSet;

use axum::response::Response;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use quorid_directory::{
    AttributeEdit, DISABLED, DirectoryObject, GroupMemberEdits, HOLDS, Hold, ObjectId,
    ObjectSelector, Revision,
};
use quorid_passwords::PasswordHashingError;
use quorid_service::{
    ChangeRequest, CreateRequest, DeleteRequest, PasswordChange, ReadConsistency, Reader,
    ServiceError, VisibleObject,
};
use serde_json::{Map, Value as Json};
use tracing::warn;

use super::{
    ScimRequest,
    attribute_paths::ScimResourceType,
    draft::{PatchKind, PathOrigin, ScimDraftChanges, ScimResourceDraft},
    entry::{part, text},
    errors::ScimError,
    filter,
    members::ScimMemberChanges,
    resource::{has_version, type_of},
};

/// Number of attempts at a SCIM change if other changes of the same resource intervene. Each failed
/// attempt means that another change succeeded.
const ATTEMPTS_MAX: usize = 64;
/// Largest number of members in the response to a SCIM PATCH of a group. For a larger group, the
/// response has no body, unless the request has the parameter `attributes`.
const RESPONSE_MEMBERS_MAX: usize = 1_000;
/// Number of group members that a SCIM request reads or looks up before it yields to other tasks.
const MEMBERS_PER_YIELD: usize = 250;
/// Maximum number of left-out values that a response names.
const WARNINGS_MAX: usize = 8;
/// Warning for a request that activates a user who has another hold.
const STILL_DISABLED: &str = "the user stays disabled, because this client did not disable them";

/// Content of a SCIM PUT or PATCH request for a resource.
pub(super) enum UpdateBody {
    /// Content of a SCIM PUT request: the new resource.
    Whole(Map<String, Json>),
    /// Content of a SCIM PATCH request: operations that are applied in their order.
    Operations(Vec<Json>),
}

impl UpdateBody {
    /// Parses the body of a SCIM PATCH request.
    pub(super) fn operations(mut body: Map<String, Json>) -> Result<Self, ScimError> {
        let name = body
            .keys()
            .find(|key| key.eq_ignore_ascii_case("operations"));
        let operations = name.cloned().and_then(|name| body.remove(&name));
        match operations {
            Some(Json::Array(operations)) if !operations.is_empty() => {
                Ok(Self::Operations(operations))
            }
            _ => Err(ScimError::invalid_syntax(
                "a change needs Operations, such as [{\"op\": \"replace\", \"path\": \"title\", \"value\": \"Boss\"}]",
            )),
        }
    }

    /// Applies the requested change to the draft of a SCIM resource.
    pub(super) fn apply(&self, draft: &mut ScimResourceDraft<'_>) -> Result<(), ScimError> {
        match self {
            Self::Whole(resource) => {
                draft.apply_resource(PatchKind::Replace, resource)?;
                draft.check_required()
            }
            Self::Operations(operations) => operations
                .iter()
                .try_for_each(|operation| apply_operation(draft, operation)),
        }
    }

    /// Fails for a PATCH from which a value was left out, because a PATCH is atomic. The exception
    /// is one that deactivates or reactivates a user, which an invalid value must not prevent.
    fn check_left_out(
        &self,
        left_out: &[String],
        edits: &[AttributeEdit],
    ) -> Result<(), ScimError> {
        let changes_active = |edit: &AttributeEdit| [DISABLED, HOLDS].contains(&edit.attribute);
        match (self, left_out.first()) {
            (Self::Operations(_), Some(why)) if !edits.iter().any(changes_active) => {
                Err(ScimError::invalid_value(why.clone()))
            }
            _ => Ok(()),
        }
    }
}

fn apply_operation(draft: &mut ScimResourceDraft<'_>, operation: &Json) -> Result<(), ScimError> {
    let Json::Object(operation) = operation else {
        return Err(ScimError::invalid_syntax(
            "each element of Operations must be an object",
        ));
    };
    let action = part(operation, "op").map(text).unwrap_or_default();
    // Entra ID capitalizes the names of PATCH operations, as in `Add`.
    let action = match action.to_ascii_lowercase().as_str() {
        "add" => PatchKind::Add,
        "replace" => PatchKind::Replace,
        "remove" => PatchKind::Remove,
        _ => {
            let why = format!("unknown op {action:?}; use add, replace or remove");
            return Err(ScimError::invalid_syntax(why));
        }
    };
    let value = part(operation, "value");
    let path = part(operation, "path").map(text).unwrap_or_default();
    if !path.is_empty() {
        return draft.apply(action, &filter::path(&path)?, value, PathOrigin::Operation);
    }
    match (action, value) {
        (PatchKind::Remove, _) => {
            let why = "the remove operation requires a path";
            Err(ScimError::no_target(why.to_owned()))
        }
        (_, Some(Json::Object(resource))) => draft.apply_resource(action, resource),
        (_, _) => Err(ScimError::invalid_value(
            "without a path, the value must be an object with attributes",
        )),
    }
}

impl ScimRequest {
    /// Creates a SCIM user or group.
    pub(super) async fn create(
        &self,
        resource_type: ScimResourceType,
        resource: Map<String, Json>,
    ) -> Result<Response, ScimError> {
        let reader = self.reading(ReadConsistency::Linearizable).await?;
        let client = self.client(&reader)?;
        let mut draft = ScimResourceDraft::new(reader.schema(), resource_type, &client, None);
        draft.apply_resource(PatchKind::Replace, &resource)?;
        let changes = draft
            .changes()?
            .without_unknown_references(&reader, resource_type)?;
        let changes = changes.with_hold(&client, None);
        let members = &changes.members.add;
        let new = CreateRequest {
            members: selectors(&reader, members, UnknownMembers::Rejected).await?,
            password: match changes.password {
                PasswordChange::Set(password) => Some(password),
                PasswordChange::Keep | PasswordChange::Remove | PasswordChange::SetVerifier(_) => {
                    None
                }
            },
            ..CreateRequest::new(resource_type.kinds()[0], changes.edits)
        };
        let mut left_out = changes.left_out;
        let anonymous_can_write = self.frontend.shared.access.anonymous_can_write();
        let objects = self.frontend.service.objects();
        let created = match objects.create(&self.caller, new.clone()).await {
            // Okta sends a short placeholder password for each new user, so create the user without
            // a password. That is unsafe if anonymous clients can write, because anybody could then
            // take over the account.
            Err(ServiceError::Password(PasswordHashingError::Weak(why)))
                if !anonymous_can_write =>
            {
                left_out.push(format!("password: {why}"));
                let new = CreateRequest {
                    password: None,
                    ..new
                };
                objects.create(&self.caller, new).await?
            }
            created => created?,
        };
        let reader = match resource_type {
            ScimResourceType::User => reader,
            // The response to the creation of a group lists its members, so they are read after the
            // creation.
            ScimResourceType::Group => {
                let newest = ReadConsistency::AtLeast(created.revision);
                self.reading(newest).await?
            }
        };
        let created = &created.value.object;
        let response = self
            .respond(StatusCode::CREATED, resource_type, &reader, created)
            .await?;
        Ok(with_warnings(response, created, &left_out))
    }

    /// Changes a SCIM user or group for a PUT or PATCH request.
    ///
    /// A deactivation takes effect even if the rest of the request has an invalid descriptive
    /// value, a weak password or an attribute that the client has no permission to change.
    pub(super) async fn change(
        &self,
        resource_type: ScimResourceType,
        id: ObjectId,
        change: &UpdateBody,
    ) -> Result<Response, ScimError> {
        // Each attempt reads the resource, computes the edits, and submits them with the version
        // that it read.
        let mut attempt = 1;
        loop {
            let reader = self.reading(ReadConsistency::Linearizable).await?;
            let object = find_resource(&reader, resource_type, id)?;
            check_if_match(&self.headers, &object)?;
            let client = self.client(&reader)?;
            let mut draft =
                ScimResourceDraft::new(reader.schema(), resource_type, &client, Some(&object));
            change.apply(&mut draft)?;
            let changes = draft
                .changes()?
                .without_unknown_references(&reader, resource_type)?;
            let mut changes = changes.with_hold(&client, Some(&object));
            let mut left_out = std::mem::take(&mut changes.left_out);
            let is_active = changes.is_active;
            change.check_left_out(&left_out, &changes.edits)?;
            let has_password = matches!(changes.password, PasswordChange::Set(_));
            let mut changed = self
                .apply_changes(&reader, resource_type, &object, changes)
                .await;
            // If a deactivation failed over a forbidden attribute (403) or possibly over a weak
            // password (400), repeat it without the rest of the request.
            if let Err(error) = &changed
                && is_active == Some(false)
                && (error.status == StatusCode::FORBIDDEN
                    || (has_password && error.status == StatusCode::BAD_REQUEST))
            {
                left_out.push(format!("all attributes except active: {}", error.detail));
                changed = self.deactivate(id, &client).await.map(Some);
            }
            let (object, reader) = match changed {
                // The request changes nothing.
                Ok(None) => (object, reader),
                // A group's response lists its members, so it needs a reader that sees the change.
                Ok(Some((changed, revision))) if resource_type == ScimResourceType::Group => {
                    let newest = ReadConsistency::AtLeast(revision);
                    (changed.object, self.reading(newest).await?)
                }
                // The changed user is not read again: clients who just changed their own password
                // would be refused with the old one.
                Ok(Some((changed, _))) => (changed.object, reader),
                // Another change of the resource intervened, so the edits are computed again from
                // the current state. If the request has an `If-Match` header, the client has to
                // decide whether to repeat it.
                Err(error)
                    if error.status == StatusCode::PRECONDITION_FAILED
                        && !self.is_conditional()
                        && attempt < ATTEMPTS_MAX =>
                {
                    attempt += 1;
                    continue;
                }
                Err(error) => return Err(error),
            };
            // The response to a PATCH of a large group is empty: see `RESPONSE_MEMBERS_MAX`.
            let may_omit_body = resource_type == ScimResourceType::Group
                && matches!(change, UpdateBody::Operations(_))
                && !self.parameters.selection(resource_type).lists_attributes();
            let response = if may_omit_body && is_large_group(&reader, &id).await? {
                super::empty()
            } else {
                self.respond(StatusCode::OK, resource_type, &reader, &object)
                    .await?
            };
            let mut response = with_warnings(response, &object, &left_out);
            if is_active == Some(true) && object.is_set(DISABLED) {
                add_warning(&mut response, STILL_DISABLED);
            }
            return Ok(response);
        }
    }

    /// Whether the request has an `If-Match` header.
    fn is_conditional(&self) -> bool {
        self.headers.contains_key(header::IF_MATCH)
    }

    /// Adds the client's hold to a user, and changes nothing else.
    async fn deactivate(
        &self,
        id: ObjectId,
        client: &str,
    ) -> Result<(VisibleObject, Revision), ScimError> {
        let hold = Hold::Scim(client.to_owned());
        let change = ChangeRequest::new(ScimResourceType::User.selector(id), vec![hold.add()]);
        let objects = self.frontend.service.objects();
        let changed = objects.modify(&self.caller, change).await?;
        Ok((changed.value, changed.revision))
    }

    /// Changes a user or a group with its members. `None` if nothing differs from the stored
    /// object.
    async fn apply_changes(
        &self,
        reader: &Reader,
        resource_type: ScimResourceType,
        object: &DirectoryObject,
        changes: ScimDraftChanges,
    ) -> Result<Option<(VisibleObject, Revision)>, ScimError> {
        let members = member_edits(reader, object, &changes.members).await?;
        let keeps_attributes =
            changes.edits.is_empty() && matches!(changes.password, PasswordChange::Keep);
        if keeps_attributes && members.is_none() {
            return Ok(None);
        }
        // A SCIM request that only adds or removes members skips the check of the group's version,
        // so that concurrent requests do not conflict.
        let needs_version = !keeps_attributes || changes.members.replace || self.is_conditional();
        let change = ChangeRequest {
            expected_version: needs_version.then_some(object.version),
            members,
            password: changes.password,
            ..ChangeRequest::new(resource_type.selector(object.id), changes.edits)
        };
        let service = &self.frontend.service;
        let changed = service.objects().modify(&self.caller, change).await?;
        Ok(Some((changed.value, changed.revision)))
    }

    /// Deletes a SCIM resource. The deleted object can be restored for the retention time of the
    /// directory.
    pub(super) async fn delete(
        &self,
        resource_type: ScimResourceType,
        id: ObjectId,
    ) -> Result<Response, ScimError> {
        let reader = self.reading(ReadConsistency::Linearizable).await?;
        let object = find_resource(&reader, resource_type, id)?;
        check_if_match(&self.headers, &object)?;
        let removal = DeleteRequest {
            target: resource_type.selector(id),
            expected_version: self.is_conditional().then_some(object.version),
            current_password: None,
            request: None,
        };
        let objects = self.frontend.service.objects();
        let Err(error) = objects.delete(&self.caller, removal).await else {
            return Ok(super::empty());
        };
        let mut error = ScimError::from(error);
        // Only admins can delete a user with a role. Disable the user instead, so that they lose
        // access now.
        if error.status == StatusCode::FORBIDDEN
            && resource_type == ScimResourceType::User
            && self.deactivate(id, &self.client(&reader)?).await.is_ok()
        {
            warn!("SCIM: account {id} has a role, so it was disabled instead of deleted");
            error.detail = format!("the user was disabled, but not deleted: {}", error.detail);
        }
        Err(error)
    }
}

/// Whether a group has more than [`RESPONSE_MEMBERS_MAX`] members.
async fn is_large_group(reader: &Reader, id: &ObjectId) -> Result<bool, ScimError> {
    let (_, has_more) = reader.members_page(id, None, RESPONSE_MEMBERS_MAX).await?;
    Ok(has_more)
}

/// Names the values that were left out, in `Warning` headers. Identity providers do not show these,
/// so the log has the values too.
fn with_warnings(
    mut response: Response,
    object: &DirectoryObject,
    left_out: &[String],
) -> Response {
    for why in left_out.iter().take(WARNINGS_MAX) {
        warn!(
            "SCIM: saved {} {}, but skipped a value of {why}",
            object.kind, object.id
        );
        add_warning(&mut response, &format!("left out: {why}"));
    }
    response
}

/// Adds a `Warning` header with the code 299, "Miscellaneous Persistent Warning" (RFC 7234, 5.5).
fn add_warning(response: &mut Response, warning: &str) {
    let text = format!("299 - \"{}\"", warning.replace(['"', '\\'], "'"));
    if let Ok(value) = HeaderValue::try_from(text.into_bytes()) {
        response.headers_mut().append(header::WARNING, value);
    }
}

/// Returns the user or group with this id. Fails with HTTP status 404 if it does not exist.
pub(super) fn find_resource(
    reader: &Reader,
    resource_type: ScimResourceType,
    id: ObjectId,
) -> Result<DirectoryObject, ScimError> {
    let found = reader.find(&resource_type.selector(id))?;
    let found = found.filter(|object| resource_type.kinds().contains(&object.kind));
    found.ok_or_else(|| {
        ScimError::not_found(&format!("{} {id}", resource_type.name().to_lowercase()))
    })
}

/// Checks the `If-Match` header of a SCIM request. Fails if the object has another version.
fn check_if_match(headers: &HeaderMap, object: &DirectoryObject) -> Result<(), ScimError> {
    match headers.get(header::IF_MATCH) {
        Some(tags) if !has_version(tags.to_str().unwrap_or_default(), object.version) => {
            Err(ScimError::version_mismatch())
        }
        _ => Ok(()),
    }
}

/// Creates the edit for the members of a group. `None` if the SCIM request does not change them.
async fn member_edits(
    reader: &Reader,
    group: &DirectoryObject,
    changes: &ScimMemberChanges,
) -> Result<Option<GroupMemberEdits>, ScimError> {
    if changes.is_empty() {
        return Ok(None);
    }
    let listed = changes.add.clone();
    let (add, remove) = if changes.replace {
        diff_members(reader, &group.id, listed).await?
    } else {
        let remove = selectors(reader, &changes.remove, UnknownMembers::Ignored).await?;
        (listed, remove)
    };
    let add = selectors(reader, &add, UnknownMembers::Rejected).await?;
    let is_same = add.is_empty() && remove.is_empty();
    Ok((!is_same).then_some(GroupMemberEdits { add, remove }))
}

/// Compares a group with `listed`, the client's complete list of its members. Returns the ids to
/// add, which are not members yet, and the members to remove, which are not listed.
async fn diff_members(
    reader: &Reader,
    group: &ObjectId,
    mut listed: BTreeSet<ObjectId>,
) -> Result<(BTreeSet<ObjectId>, Vec<ObjectSelector>), ScimError> {
    let mut not_listed = Vec::new();
    let mut after = None;
    loop {
        let step = reader.members_step(group, after.as_ref(), MEMBERS_PER_YIELD)?;
        for membership in &step.members {
            // SCIM does not show service accounts, so a client's list of all members does not
            // include them. They stay in the group.
            if let Some(resource_type) = type_of(membership.kind)
                && !listed.remove(&membership.member)
            {
                not_listed.push(resource_type.selector(membership.member));
            }
        }
        after = step.next;
        if after.is_none() {
            return Ok((listed, not_listed));
        }
        reader.wait_for_turn().await;
    }
}

/// Whether a SCIM member id that belongs to no user or group is an error or is ignored.
#[derive(Clone, Copy, PartialEq, Eq)]
enum UnknownMembers {
    Rejected,
    Ignored,
}

/// Creates selectors for users and groups from their ids. An id does not show whether it belongs to
/// a user or a group, so both are looked up.
async fn selectors(
    reader: &Reader,
    ids: &BTreeSet<ObjectId>,
    unknown_members: UnknownMembers,
) -> Result<Vec<ObjectSelector>, ScimError> {
    let mut selectors = Vec::with_capacity(ids.len());
    for (index, id) in ids.iter().enumerate() {
        if index % MEMBERS_PER_YIELD == MEMBERS_PER_YIELD - 1 {
            reader.wait_for_turn().await;
        }
        let mut found = None;
        for selector in ScimResourceType::ALL.map(|resource_type| resource_type.selector(*id)) {
            if reader.find(&selector)?.is_some() {
                found = Some(selector);
                break;
            }
        }
        if found.is_none() && unknown_members == UnknownMembers::Rejected {
            let why = format!("members: there is no user or group {id}");
            return Err(ScimError::invalid_value(why));
        }
        selectors.extend(found);
    }
    Ok(selectors)
}
