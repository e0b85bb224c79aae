//! Creates, changes, deletes and reads one account or group.
//!
//! A *verifier* is a password hash. A request has either a password, which is hashed here, or a
//! verifier that was computed elsewhere.

use quorid_directory::{
    Action, AttributeEdit, DirectoryHistoryReader as _, DirectoryObject, Effect, FeatureLevel,
    HashChange, LOGIN_NAME, ObjectChangeKind, ObjectChangeSummary, ObjectId, ObjectKind,
    ObjectSelector, ObjectView as _, Operation, Principal, Rejection, RequestId, Schema,
    SchemaViolation, StateView as _, TOKEN_FORMAT, app::App, is_oauth_client,
};
use quorid_runtime::{access::AccessDenied, seams::BoxFuture};
use quorid_state::ReadView;
use quorid_storage::Fault;

use crate::{
    AtRevision, Caller, ChangeRequest, CreateRequest, DeleteRequest, ObjectWithParentGroups,
    Objects, PasswordChange, ReadConsistency, ServiceError, VisibleObject,
    engine::{
        audit::Attempt,
        keys::{PasswordComparison, RequestedPassword},
    },
    permissions::{
        account_authorization::{AccountChange, Authorization},
        visibility::Visibility,
    },
};

// Changes return boxed futures. As `async fn`, each interface would compile the write path again.
impl<'a> Objects<'a> {
    /// Creates an account, or a group with its members.
    pub fn create(
        self,
        caller: &'a Caller,
        mut new: CreateRequest,
    ) -> BoxFuture<'a, Result<AtRevision<VisibleObject>, ServiceError>> {
        Box::pin(async move {
            let action = Action::Create(new.kind, &new.edits);
            let is_group = new.kind == ObjectKind::Group;
            let what = if is_group {
                "creating a group"
            } else {
                "creating an account"
            };
            let allows_anonymous = self.service.access.anonymous_can_write() && !is_group;
            self.service.refresh_permissions(caller).await?;
            let authorized = self.service.permissions().authorize_or_anonymous(
                caller,
                action,
                what,
                allows_anonymous,
            );
            let principal = authorized.await?;
            if new.verifier.is_some() {
                self.service
                    .passwords()
                    .check_may_supply_hashes(caller, &principal)?;
            }
            let sets_app_option = edits_app_option(&new.edits);
            let mut operation = Operation::Create {
                id: self.new_object_id(),
                kind: new.kind,
                edits: new.edits,
                verifier: new.verifier.clone(),
                members: new.members,
            };
            // Hashing is expensive, so a request that cannot succeed is refused before it.
            self.service
                .check_before_proposal(caller, new.request)
                .await?;
            self.service
                .check_growth(caller, new.request, &operation)
                .await?;
            if sets_app_option {
                self.check_app_options(caller, &principal, operation.clone())
                    .await?;
            }
            // The operation is always a `Create`. It was built before the hash, for `check_growth`.
            if let Some(password) = &new.password
                && let Operation::Create {
                    verifier, edits, ..
                } = &mut operation
            {
                let hash = self
                    .service
                    .passwords()
                    .hash_new_password(caller, password.clone(), None, edits)
                    .await?;
                new.verifier = Some(hash.clone());
                *verifier = Some(hash);
            }
            if is_group {
                return self
                    .service
                    .groups()
                    .propose_with_members(caller, principal, new.request, operation)
                    .await;
            }
            let created = self
                .service
                .propose(caller, principal, new.request, operation)
                .await?;
            if let Some(key) = new.request.filter(RequestId::is_key)
                && let Some(hash) = &new.verifier
                && !caller.dry_run
            {
                let requested = RequestedPassword {
                    account: created.value.object.id,
                    revision: created.revision,
                    hash,
                    text: new.password.as_ref(),
                };
                // The user may have replaced the initial password, which leaves the creation valid.
                let comparison = self.service.compare_password(caller, requested).await?;
                if comparison == PasswordComparison::Different {
                    return Err(self.service.reused(key));
                }
            }
            Ok(created)
        })
    }

    /// Changes the attributes, the password or the members of an object.
    pub fn modify(
        self,
        caller: &'a Caller,
        change: ChangeRequest,
    ) -> BoxFuture<'a, Result<AtRevision<VisibleObject>, ServiceError>> {
        Box::pin(async move {
            self.service
                .check_before_proposal(caller, change.request)
                .await?;
            if change.target.kind() == ObjectKind::Group {
                return self.service.groups().modify(caller, change).await;
            }
            let account_change = AccountChange {
                account: &change.target,
                current_password: change.current_password.as_ref(),
                edits: Some(&change.edits),
                password: &change.password,
                request: change.request,
            };
            let authorization = self
                .service
                .permissions()
                .authorize_account_change(caller, &account_change)
                .await?;
            self.check_own_rename(caller, &account_change, &authorization)?;
            if matches!(change.password, PasswordChange::SetVerifier(_)) {
                self.service
                    .passwords()
                    .check_may_supply_hashes(caller, &authorization.principal)?;
            }
            // The password is hashed only after the client's right to change the account was
            // checked, because hashing is expensive.
            let verifier = match &change.password {
                PasswordChange::Keep => HashChange::Keep,
                PasswordChange::Remove => HashChange::Remove,
                PasswordChange::SetVerifier(verifier) => HashChange::Set(verifier.clone()),
                PasswordChange::Set(password) => {
                    let current = self.current_account(caller, &change.target).await?;
                    let hash = self.service.passwords().hash_new_password(
                        caller,
                        password.clone(),
                        current.as_ref(),
                        &change.edits,
                    );
                    HashChange::Set(hash.await?)
                }
            };
            // A closure, because `propose_account_change` may propose the change twice.
            let operation = || Operation::Change {
                target: change.target.clone(),
                expected_version: change.expected_version,
                edits: change.edits.clone(),
                verifier: verifier.clone(),
                members: None,
            };
            if edits_app_option(&change.edits) {
                self.check_app_options(caller, &authorization.principal, operation())
                    .await?;
            }
            let changed = self
                .service
                .permissions()
                .propose_account_change(caller, &account_change, authorization.principal, operation)
                .await?;
            if let Some(key) = change.request.filter(RequestId::is_key)
                && let HashChange::Set(hash) = &verifier
                && !caller.dry_run
            {
                let requested = RequestedPassword {
                    account: changed.value.object.id,
                    revision: changed.revision,
                    hash,
                    text: match &change.password {
                        PasswordChange::Set(text) => Some(text),
                        PasswordChange::SetVerifier(_)
                        | PasswordChange::Keep
                        | PasswordChange::Remove => None,
                    },
                };
                let comparison = self.service.compare_password(caller, requested).await?;
                if comparison != PasswordComparison::Same {
                    return Err(self.service.reused(key));
                }
            }
            Ok(changed)
        })
    }

    /// Denies a change by which an account renames itself although it may not, and writes the
    /// denial to the audit log.
    fn check_own_rename(
        self,
        caller: &Caller,
        change: &AccountChange<'_>,
        authorization: &Authorization,
    ) -> Result<(), ServiceError> {
        let permissions = self.service.permissions();
        if let Some(edits) = change.edits
            && edits.iter().any(|edit| edit.attribute == LOGIN_NAME)
            && authorization.is_itself
            && let Some(id) = authorization.principal.account()
            && !permissions.may_rename_itself(&self.service.node.read()?, &id)?
        {
            let what = "changing your own username";
            let denied = Err(AccessDenied::AdminNeeded { what }.into());
            let audit = self.service.audit();
            let attempt = || Attempt::account_change(change);
            return audit.record_refusal(caller, Some(&authorization.principal), attempt, denied);
        }
        Ok(())
    }

    /// Rejects a creation or change that adds a contradiction to the options of an app. It compares
    /// the app with the result of a dry run, so contradictions that it already has are tolerated.
    async fn check_app_options(
        self,
        caller: &Caller,
        principal: &Principal,
        change: Operation,
    ) -> Result<(), ServiceError> {
        self.service.read_barrier(caller).await?;
        let view = self.service.node.read()?;
        let command = self
            .service
            .command(&caller.address, principal.clone(), None, change);
        // There is nothing to check if the account is no app, or if the dry run is rejected and so
        // has no object. The actual proposal reports such a rejection.
        let Some(after) = view.dry_run(&command)?.object.filter(is_oauth_client) else {
            return Ok(());
        };
        let added = match view.object(&after.id)? {
            Some(before) => App::parse(&after).added_violations(&App::parse(&before)),
            // Servers of earlier versions accept such an app, and all must answer alike.
            None if view.level()? < FeatureLevel::SAFE_DEFAULTS => return Ok(()),
            // A migration copies a client with whatever Keycloak has allowed.
            None if !after.text(TOKEN_FORMAT).is_empty() => return Ok(()),
            None => App::parse(&after).violations(),
        };
        let Some(violation) = added.first() else {
            return Ok(());
        };
        let rejection = Rejection::SchemaViolation {
            attribute: view.schema().name(violation.option()),
            violation: SchemaViolation::ConflictingOption {
                reason: violation.describe(after.username()),
            },
        };
        Err(ServiceError::rejected(rejection, view.revision()?))
    }

    /// Deletes an account or a group. Returns its last version.
    pub fn delete(
        self,
        caller: &'a Caller,
        deletion: DeleteRequest,
    ) -> BoxFuture<'a, Result<AtRevision<VisibleObject>, ServiceError>> {
        Box::pin(async move {
            self.service
                .check_before_proposal(caller, deletion.request)
                .await?;
            if deletion.target.kind() == ObjectKind::Group {
                return self.service.groups().delete(caller, deletion).await;
            }
            let account_change = AccountChange {
                account: &deletion.target,
                current_password: deletion.current_password.as_ref(),
                edits: None,
                password: &PasswordChange::Keep,
                request: deletion.request,
            };
            let authorization = self
                .service
                .permissions()
                .authorize_account_change(caller, &account_change)
                .await?;
            self.service
                .permissions()
                .propose_account_change(caller, &account_change, authorization.principal, || {
                    Operation::Delete {
                        target: deletion.target.clone(),
                        expected_version: deletion.expected_version,
                    }
                })
                .await
        })
    }

    /// Returns an account or group. With `with_groups`, also returns its last login, and the names
    /// of all groups that contain it, directly or through other groups, the nearest group first.
    pub async fn get(
        self,
        caller: &Caller,
        selector: &ObjectSelector,
        with_groups: bool,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<ObjectWithParentGroups>, ServiceError> {
        let (view, visibility) = self.service.authorize_reader(caller, consistency).await?;
        let object = find_existing(&view, &visibility, selector)?;
        let mut result = ObjectWithParentGroups {
            shown: visibility.show(object).with_references(&view)?,
            groups: Vec::new(),
            last_login: None,
        };
        if with_groups {
            let id = &result.shown.object.id;
            let groups = visibility.groups_of(&view, id)?;
            result.groups = groups.into_iter().map(|(_, name)| name).collect();
            result.last_login = visibility.last_login(&view, id)?;
        }
        AtRevision::read_from(&view, result)
    }

    /// Returns the object that a request is about to change or delete. An account of another kind is
    /// not found.
    ///
    /// A retry gets the object as its first attempt found it. Edits that are derived from the object
    /// are thus the same again, which they must be for the request to count as a retry.
    pub async fn before_request(
        self,
        caller: &Caller,
        kind: ObjectKind,
        selector: &ObjectSelector,
        request: Option<RequestId>,
    ) -> Result<VisibleObject, ServiceError> {
        let consistency = ReadConsistency::Linearizable;
        let (view, visibility) = self.service.authorize_reader(caller, consistency).await?;
        if let Some(request) = request
            && let id = self.service.outcome_id(caller, request).await?
            && let Some(outcome) = view.outcome(&id)?
            && let Ok(Effect::Object(change)) = outcome.result
            && change.change_kind != ObjectChangeKind::Created
            && change.kind == kind
        {
            // A request that changed nothing has no record.
            let record = view.change(outcome.revision)?;
            let previous = record.and_then(|record| record.previous);
            let version = previous.unwrap_or(change.version);
            let object = view.object_after_change(&ObjectChangeSummary { version, ..change })?;
            if visibility.shows_object(kind, &object.id) {
                return Ok(visibility.show(object));
            }
        }
        let object = find_existing(&view, &visibility, selector)?;
        if object.kind != kind {
            let object = selector.clone();
            return or_rejected(&view, Err(Rejection::NotFound { object }));
        }
        Ok(visibility.show(object))
    }

    /// Returns the account whose password is changed; `None` if there is no such account.
    async fn current_account(
        self,
        caller: &Caller,
        account: &ObjectSelector,
    ) -> Result<Option<DirectoryObject>, ServiceError> {
        // A follower may not have applied the creation or the renaming of the account yet.
        self.service.read_barrier(caller).await?;
        Ok(self.service.node.read()?.find(account)?.ok())
    }

    /// Returns a version 7 UUID. Ids of the same millisecond also ascend (RFC 9562, section 6.2,
    /// method 1), because the storage keeps its pages full only if rows are appended in order.
    pub(crate) fn new_object_id(self) -> ObjectId {
        let mut random = self.service.random_bytes();
        let now = self.service.clock.now().0;
        let (last_ms, counter) = &mut *self.state.last_object_id.lock();
        *counter = if *last_ms == now {
            counter.wrapping_add(1)
        } else {
            0
        };
        *last_ms = now;
        // The UUID has the first random bytes right after its timestamp, so the counter goes there.
        random[..2].copy_from_slice(&counter.to_be_bytes());
        ObjectId::new(uuid::Builder::from_unix_timestamp_millis(now, &random).into_uuid())
    }
}

/// Finds the account or group that a request names, or returns the error for the client.
pub(crate) fn find_existing(
    view: &ReadView,
    visibility: &Visibility,
    selector: &ObjectSelector,
) -> Result<DirectoryObject, ServiceError> {
    or_rejected(view, visibility.find(view, selector)?)
}

/// Converts a rejection by the state in `view` to the error for the client.
pub(crate) fn or_rejected<T>(
    view: &ReadView,
    result: Result<T, Rejection>,
) -> Result<T, ServiceError> {
    match result {
        Ok(value) => Ok(value),
        Err(rejection) => Err(ServiceError::rejected(rejection, view.revision()?)),
    }
}

/// The object with this id, or its last version if it is deleted and can be restored.
pub(crate) fn object_or_deleted(
    view: &ReadView,
    id: &ObjectId,
) -> Result<Option<DirectoryObject>, Fault> {
    match view.object(id)? {
        None => Ok(view.tombstone(id)?.map(|tombstone| tombstone.object)),
        object => Ok(object),
    }
}

/// Whether an edit concerns a built-in attribute that only service accounts have, as the options of
/// apps do.
fn edits_app_option(edits: &[AttributeEdit]) -> bool {
    edits
        .iter()
        .filter_map(|edit| Schema::builtin().by_number(edit.attribute))
        .any(|row| row.kinds == ObjectKind::SERVICES)
}
