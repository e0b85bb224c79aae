//! Deleted objects and reserved usernames: listing them, restoring objects, and removing both
//! permanently.

use quorid_directory::{
    Action, ChangeMetadata, Effect, ObjectId, ObjectKind, ObjectSelector, ObjectView as _,
    Operation, Principal, RequestId, Revision, Time, Username, UsernameReservation,
};
use tracing::info;

use crate::{
    AtRevision, Caller, History, ListPage, PAGE_BYTES_MAX, ReadConsistency, ServiceError,
    VisibleObject,
};

const READING: &str = "reading deleted objects";

/// Deleted account or group, reduced to the parts that the client may see.
#[derive(Debug)]
pub struct VisibleTombstone {
    /// Last version of the deleted object.
    pub shown: VisibleObject,
    /// Time and author of the object's deletion.
    pub deleted: ChangeMetadata,
    /// Username of the account that deleted the object, if it exists.
    pub actor: Option<String>,
    /// Revision at which the object was deleted.
    pub revision: Revision,
    /// Time until which the deleted object can be restored.
    pub until: Time,
}

/// Username that is reserved for its last owner.
#[derive(Debug)]
pub struct ReservedUsername {
    /// Reserved username, and the id of its last owner.
    pub reserved: UsernameReservation,
    /// Current username of the reserved name's last owner. Empty if that account no longer
    /// exists.
    pub owner: String,
    /// Time at which the reservation of the username ends.
    pub until: Time,
}

impl History<'_> {
    /// Returns up to `limit` deleted objects whose id is greater than `after`.
    pub async fn deleted(
        self,
        caller: &Caller,
        after: Option<ObjectId>,
        limit: usize,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<ListPage<VisibleTombstone, ObjectId>>, ServiceError> {
        let principal = self.authorize_read(caller, consistency).await?;
        let view = self.service.node.read()?;
        let visibility = self
            .service
            .permissions()
            .visibility(caller, &view, &principal)?;
        let (tombstones, more) = view.deleted(after.as_ref(), limit, PAGE_BYTES_MAX)?;
        let mut objects = Vec::with_capacity(tombstones.len());
        for tombstone in tombstones {
            let shown = visibility.show(tombstone.object);
            objects.push(VisibleTombstone {
                actor: shown.actor_name(&view, &tombstone.deletion)?,
                shown,
                deleted: tombstone.deletion,
                revision: tombstone.revision,
                until: tombstone.until,
            });
        }
        let page = ListPage::new(objects, more, |last| last.shown.object.id);
        AtRevision::read_from(&view, page)
    }

    /// Restores a deleted account or group and returns it.
    pub async fn restore(
        self,
        caller: &Caller,
        target: ObjectSelector,
        request: Option<RequestId>,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        self.service.check_before_proposal(caller, request).await?;
        self.service.refresh_permissions(caller).await?;
        let found = self.service.node.read()?.find_deleted(&target)?;
        // An earlier attempt of the request may have restored the object.
        let mut restored = None;
        if let Some(key) = request.filter(RequestId::is_key)
            && found.is_err()
            && self.service.stored_outcome(caller, key).await?.is_some()
        {
            restored = self.service.node.read()?.find(&target)?.ok();
        }
        let action = match (&found, &restored) {
            (Ok(tombstone), _) => Action::Restore(&tombstone.object),
            (Err(_), Some(object)) => Action::Restore(object),
            // Only clients that may read the history learn that there is no such deleted object.
            (Err(_), None) => Action::ReadHistory(None),
        };
        let is_open = self.service.access.anonymous_can_write();
        let what = "restoring a deleted object";
        let principal = self
            .service
            .permissions()
            .authorize_or_anonymous(caller, action, what, is_open)
            .await?;
        let by = principal.actor();
        let operation = Operation::Restore { target };
        let restored = self
            .service
            .propose(caller, principal, request, operation)
            .await?;
        let id = restored.value.object.id;
        if !caller.dry_run {
            info!(event = "restored", %id, %by, revision = restored.revision.0, "{by} restored the deleted object {id}");
        }
        Ok(restored)
    }

    /// Removes a deleted account or group permanently. Returns the kind of the object.
    pub async fn purge(
        self,
        caller: &Caller,
        target: ObjectSelector,
        request: Option<RequestId>,
    ) -> Result<AtRevision<Option<ObjectKind>>, ServiceError> {
        let what = "purging a deleted object";
        let operation = Operation::Purge { target };
        let (purged, by) = self
            .service
            .propose_as_admin(caller, what, request, operation)
            .await?;
        let Effect::Object(change) = purged.effect else {
            return Ok(purged.answer(None));
        };
        let id = change.id;
        let revision = purged.revision.0;
        if !caller.dry_run {
            info!(event = "purged", %id, %by, revision, "{by} permanently deleted the object {id}");
        }
        Ok(purged.answer(Some(change.kind)))
    }

    /// Returns up to `limit` reserved usernames that follow the reservation `after`, sorted by the
    /// ids of their last owners.
    pub async fn reserved_names(
        self,
        caller: &Caller,
        after: Option<UsernameReservation>,
        limit: usize,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<ListPage<ReservedUsername, UsernameReservation>>, ServiceError> {
        self.authorize_read(caller, consistency).await?;
        let view = self.service.node.read()?;
        let (reserved, more) = view.reserved(after.as_ref(), limit)?;
        let mut names = Vec::with_capacity(reserved.len());
        for (reserved, until) in reserved {
            let owner = view.object(&reserved.owner)?;
            names.push(ReservedUsername {
                owner: owner.map_or_else(String::new, |owner| owner.username().to_owned()),
                reserved,
                until,
            });
        }
        let page = ListPage::new(names, more, |last| last.reserved.clone());
        AtRevision::read_from(&view, page)
    }

    /// Ends the reservation of a username before its time.
    pub async fn free_name(
        self,
        caller: &Caller,
        name: Username,
        request: Option<RequestId>,
    ) -> Result<AtRevision<()>, ServiceError> {
        let what = "freeing a reserved name";
        let operation = Operation::FreeName { name: name.clone() };
        let (freed, by) = self
            .service
            .propose_as_admin(caller, what, request, operation)
            .await?;
        let revision = freed.revision;
        if !caller.dry_run {
            info!(event = "name_freed", login_name = %name, %by, revision = revision.0, "{by} released \
                the reserved username {name}");
        }
        Ok(freed.answer(()))
    }

    async fn authorize_read(
        self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<Principal, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        self.service.authorize_auditor(caller, READING).await
    }
}
