//! The calls that users, service accounts and groups share as typed resources.

use std::collections::BTreeSet;

use prost_types::Struct;
use quorid_api::{AccountName, Reason, proto::ReadOptions};
use quorid_directory::{
    AttributeNumber, DISABLED, GROUP_NAME, LOGIN_NAME, ObjectKind, ObjectSelector, REAL_NAME,
    Rejection,
};
use quorid_service::{
    ChangeRequest, CreateRequest, DeleteRequest, ObjectWithParentGroups, PasswordChange,
    ReadConsistency, Reader, ServiceError, VisibleObject,
};
use tonic::Status;

use super::{attributes::to_struct, patch::Patch};
use crate::{
    Error, ErrorKind,
    call::{Call, CallResult},
    convert,
    status::{CallError, RequestError, to_status},
};

impl Call<'_> {
    pub(crate) async fn get_resource(
        self,
        kind: ObjectKind,
        name: &str,
        read: Option<ReadOptions>,
    ) -> CallResult<ObjectWithParentGroups> {
        let object = selector(kind, name)?;
        let consistency = convert::consistency(read)?;
        let objects = self.service.objects();
        let with_groups = true;
        let found = objects
            .get(self.caller, &object, with_groups, consistency)
            .await?;
        if found.value.shown.object.kind != kind {
            let missing = Rejection::NotFound { object };
            return Err(ServiceError::rejected(missing, found.revision).into());
        }
        Ok(found)
    }

    pub(crate) async fn create_resource(
        self,
        kind: ObjectKind,
        mut patch: Patch,
        members: Vec<ObjectSelector>,
        request_id: &str,
    ) -> CallResult<VisibleObject> {
        let request = convert::request_id(request_id)?;
        check_same_groups(patch.groups.as_deref().unwrap_or_default(), &[])?;
        let (password, verifier) = match patch.take_password()? {
            PasswordChange::Set(password) => (Some(password), None),
            PasswordChange::SetVerifier(hash) => (None, Some(hash)),
            PasswordChange::Keep | PasswordChange::Remove => (None, None),
        };
        let schema = self
            .schema_with(patch.attribute_names().into_iter())
            .await?;
        let new = CreateRequest {
            kind,
            edits: patch.edits(&schema, None)?,
            members,
            password,
            verifier,
            request,
        };
        Ok(self.service.objects().create(self.caller, new).await?)
    }

    pub(crate) async fn update_resource(
        self,
        kind: ObjectKind,
        name: &str,
        mut patch: Patch,
        request_id: &str,
    ) -> CallResult<VisibleObject> {
        let target = selector(kind, name)?;
        let request = convert::request_id(request_id)?;
        let expected_version = convert::expected_version(&patch.etag)?;
        let password = patch.take_password()?;
        let objects = self.service.objects();
        let before = objects
            .before_request(self.caller, kind, &target, request)
            .await?;
        // A retry gets its first result, although the memberships may have changed since.
        if let Some(groups) = &patch.groups
            && !self.service.has_outcome(self.caller, request).await?
        {
            let id = ObjectSelector::from_id(kind, before.object.id);
            let with_groups = true;
            let stored = objects
                .get(self.caller, &id, with_groups, ReadConsistency::Linearizable)
                .await?;
            check_same_groups(groups, &stored.value.groups)?;
        }
        // A change without edits is still proposed, to check the permissions and the etag.
        let edits = patch.edits(&before.schema, Some(&before.object))?;
        let change = ChangeRequest {
            expected_version,
            password,
            request,
            ..ChangeRequest::new(target, edits)
        };
        Ok(objects.modify(self.caller, change).await?)
    }

    pub(crate) async fn delete_resource(
        self,
        kind: ObjectKind,
        name: &str,
        etag: &str,
        request_id: &str,
    ) -> CallResult<()> {
        let deletion = DeleteRequest {
            target: selector(kind, name)?,
            expected_version: convert::expected_version(etag)?,
            current_password: None,
            request: convert::request_id(request_id)?,
        };
        let objects = self.service.objects();
        // This fails for an account of the other kind.
        objects
            .before_request(self.caller, kind, &deletion.target, deletion.request)
            .await?;
        Ok(objects.delete(self.caller, deletion).await?.map(drop))
    }

    /// Fails with `ACCOUNT_NOT_FOUND` if the account with this name or ID is not of this kind. A
    /// missing account is left to the call.
    pub async fn check_account_kind(
        self,
        kind: ObjectKind,
        account: &str,
        consistency: ReadConsistency,
    ) -> Result<(), Status> {
        let Ok(account) = convert::account_name(&AccountName::meant_by(account).to_string()) else {
            return Ok(());
        };
        let objects = self.service.objects();
        let reader = objects.reader(self.caller, consistency);
        let reader = reader.await.map_err(to_status)?;
        let Some(why) = wrong_kind(&reader, kind, &account).map_err(to_status)? else {
            return Ok(());
        };
        let error = Error::new(ErrorKind::NotFound(Reason::AccountNotFound), why);
        Err(CallError::from(error).into())
    }

    /// In a dry run, clears the etag and the ID of a new object. The real call would return others.
    pub(crate) fn clear_provisional(self, etag: &mut String, new_id: Option<&mut String>) {
        if self.caller.dry_run {
            etag.clear();
            new_id.into_iter().for_each(String::clear);
        }
    }
}

/// The error message if the reader sees this account, and it is not of this kind.
pub(crate) fn wrong_kind(
    reader: &Reader,
    kind: ObjectKind,
    account: &ObjectSelector,
) -> Result<Option<String>, ServiceError> {
    let other = reader.find(account)?.filter(|found| found.kind != kind);
    Ok(other.map(|other| {
        let name = other.username();
        if kind == ObjectKind::User {
            format!("`{name}` is a service account, not a user")
        } else {
            format!("`{name}` is a user, not a service account")
        }
    }))
}

/// Rejects a change of `groups`. If it were ignored, an admin would believe that a membership was
/// added or removed.
fn check_same_groups(given: &[String], stored: &[String]) -> Result<(), RequestError> {
    if given.iter().collect::<BTreeSet<_>>() == stored.iter().collect::<BTreeSet<_>>() {
        return Ok(());
    }
    Err(RequestError::Field {
        field: "groups",
        message: "`groups` is read-only; omit it, and change memberships at /groups/GROUP/members"
            .to_owned(),
    })
}

fn selector(kind: ObjectKind, name: &str) -> Result<ObjectSelector, RequestError> {
    if kind.is_account() {
        convert::account_name(name)
    } else {
        convert::group_name(name)
    }
}

/// The attributes that are fields of a resource, and so are not among its `attributes`.
pub(super) const FIELDS: [AttributeNumber; 4] = [LOGIN_NAME, REAL_NAME, GROUP_NAME, DISABLED];

/// The attributes of an object that have no field of their own.
pub(crate) fn attributes(shown: &VisibleObject) -> Struct {
    let attributes = shown.object.attributes.iter();
    to_struct(
        &shown.schema,
        attributes
            .filter(|(number, _)| !FIELDS.contains(number))
            .filter_map(|(number, values)| Some((shown.schema.by_number(*number)?, &values[..]))),
    )
}
