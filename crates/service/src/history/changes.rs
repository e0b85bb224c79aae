//! Reading of the directory's change history, as far as the history is kept. Every server can
//! answer.
//!
//! Admins and user managers can read all changes, accounts can read changes of themselves, and
//! other clients can read none, even if unauthenticated clients may read the directory. The rule is
//! stricter than for reading objects, because a change also contains old values.
//!
//! Old changes are deleted from the history. Its *floor* is the revision up to which that has
//! happened.

mod filter;
mod search;

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use quorid_directory::{
    Action, ChangeAuthor, ChangeRecord, Command, DirectoryHistoryReader as _, HistoryRecord,
    LOGIN_NAME, ObjectId, ObjectSelector, ObjectView as _, Operation, PlantedBug, Principal,
    Rejection, RequestId, Revision, Role, Schema, StateChangeEvent, is_planted,
    last_record_of_deleted,
};
use quorid_runtime::{
    access::AccessDenied,
    source::SourceAddress,
    turns::{SEARCHES, turn},
};
use quorid_state::ReadView;
use quorid_storage::Fault;

pub(crate) use self::search::last_before;
pub use self::{
    filter::{ChangeCategory, ChangeFilter, ChangeSubject},
    search::{ChangeSearch, ChangeSearchPage},
};
use crate::{
    AtRevision, Caller, History, ReadConsistency, ServiceError,
    authentication::{bare_password::usable_roles, by_token},
    model::objects::or_rejected,
};
/// Position at which the next page of an object's change history starts.
pub use quorid_state::ObjectHistoryCursor;

/// Maximum size of the changes in one page or message, in bytes as stored. A larger single change
/// is still returned. The response is larger than this limit, because it also has names.
const PAGE_BYTES_MAX: u64 = 512 * 1024;

/// Number of changed members above which a change counts as long work, so that other requests run
/// before it is read.
const MEMBERS_AT_ONCE_MAX: usize = 64;

/// Maximum total number of changed members for which [`History::revertible`] runs dry runs.
const REVERT_CHECK_MEMBERS_MAX: usize = 500;

/// Maximum number of clients that subscribe to changes of the directory at one server. Each of
/// these clients reads every change.
const WATCHERS_MAX: usize = 256;

const WHAT: &str = "reading changes";

/// Change of the directory, reduced to the parts that the client may see.
#[derive(Debug)]
pub struct VisibleChange {
    /// Revision at which the change was made.
    pub revision: Revision,
    /// Content of the change, without the parts that the client may not see.
    pub record: HistoryRecord,
    /// Whether the change was made from a network address, and the client may see it.
    pub address: bool,
    /// Usernames or group names for the ids in `record.members`, in the same order. The name of a
    /// deleted object is empty. [`ChangePageLimits::member_names`] may shorten the list.
    pub members: Vec<String>,
    /// Like `members`, for the ids in `record.ends`: the members whose expiry has changed.
    pub ends: Vec<String>,
    /// Like `members`, for the groups that the object itself joined or left.
    pub groups: Vec<String>,
    /// Username of the account that made the change. Empty if the change was not made by an
    /// account.
    pub actor: String,
    /// Attribute definitions, to convert attribute numbers to names.
    pub schema: Schema,
}

impl VisibleChange {
    /// A change with all its parts, for somebody who can read the server's disk.
    pub fn unrestricted(
        view: &ReadView,
        revision: Revision,
        record: HistoryRecord,
    ) -> Result<Self, Fault> {
        client_view(view, ChangeHistoryVisibility::ALL, revision, record)
    }
}

/// Size of a page of changes that a client asks for.
#[derive(Debug, Clone, Copy)]
pub struct ChangePageLimits {
    /// Maximum number of changes.
    pub changes: usize,
    /// Maximum number of members whose names are read for each change.
    pub member_names: usize,
}

/// Page of the changes of the whole directory.
#[derive(Debug)]
pub struct DirectoryChangesPage {
    /// Changes on this page of results, sorted by revision.
    pub changes: Vec<VisibleChange>,
    /// Revision up to which this page of results and the earlier pages contain every change.
    pub revision: Revision,
    /// Whether more changes follow after this page of results.
    pub more: bool,
}

/// Page of the changes of one object.
#[derive(Debug)]
pub struct ObjectChangesPage {
    /// Changes on this page of results, the newest first.
    pub changes: Vec<VisibleChange>,
    /// Position in the object's history at which the next page starts. None on the last page.
    pub next: Option<ObjectHistoryCursor>,
    /// Whether the object had older changes that were deleted from the history.
    pub is_truncated: bool,
}

/// Starting point of a subscription to changes of the directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeSubscriptionStart {
    /// The subscription has only changes after this revision.
    Revision(Revision),
    /// The subscription starts with the oldest change that the history still has.
    Oldest,
    /// The subscription has only changes that are made from now on.
    Now,
}

/// Parts of the change history that a client may see.
#[derive(Debug, Clone, Copy)]
struct ChangeHistoryVisibility {
    /// Whether the client may see the network addresses from which changes were made.
    addresses: bool,
    /// Whether the client may see the path and query of webhook URLs.
    secret_paths: bool,
    /// The client's own account, if the client may read only the history of this account. Details
    /// of other objects are hidden then. `None` if the client may read all changes.
    own: Option<ObjectId>,
    /// Maximum number of members whose names are read for each change.
    member_names: usize,
}

impl ChangeHistoryVisibility {
    const ALL: Self = Self {
        addresses: true,
        secret_paths: true,
        own: None,
        member_names: usize::MAX,
    };
}

/// State of a client's subscription to changes of the directory.
pub struct ChangeSubscription {
    principal: Principal,
    /// The subscriber, without its credentials.
    caller: Caller,
    /// Revision up to which the client has received all changes.
    last: Revision,
    /// Whether the client has not received a message of the subscription yet. The first message is
    /// sent immediately and contains the starting revision.
    is_new: bool,
    _counted: SubscriptionCountGuard,
}

/// Counts a subscription to changes of the directory until this value is dropped.
struct SubscriptionCountGuard(Arc<AtomicUsize>);

impl Drop for SubscriptionCountGuard {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl History<'_> {
    /// Checks that the client may read the changes of an object, or all changes if none is given.
    async fn authorize_changes(
        self,
        caller: &Caller,
        object: Option<ObjectId>,
    ) -> Result<Principal, ServiceError> {
        let action = Action::ReadHistory(object);
        let permissions = self.service.permissions();
        permissions.authorize(caller, action, WHAT).await
    }

    /// Returns up to `limit` changes of the directory after the revision `since`, sorted by
    /// revision. If `since` is 0, starts with the oldest change that is kept.
    pub async fn changes(
        self,
        caller: &Caller,
        since: Revision,
        limit: usize,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<DirectoryChangesPage>, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        self.service.wait_for_revision(since, consistency).await?;
        let principal = self.authorize_changes(caller, None).await?;
        let view = self.service.node.read()?;
        let since = match since {
            Revision(0) => view.changes_floor()?,
            since => since,
        };
        let page = self.page(&view, &principal, caller, since, limit);
        AtRevision::read_from(&view, page.await?)
    }

    /// Returns the change that was made at this revision.
    pub async fn change(
        self,
        caller: &Caller,
        revision: Revision,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<VisibleChange>, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        let (record, principal) = self.authorized_record(caller, revision).await?;
        let view = self.service.node.read()?;
        let visibility = self.change_visibility(caller, &view, &principal)?;
        let floor = view.changes_floor()?;
        let record = match record {
            Some(record) => record,
            None if revision <= floor => {
                // The error is about the changes after `since`, which must include this one.
                let since = Revision(revision.0.saturating_sub(1));
                return Err(ServiceError::ChangesGone { since, floor });
            }
            None => return Err(ServiceError::NoChange { revision }),
        };
        AtRevision::read_from(&view, client_view(&view, visibility, revision, record)?)
    }

    /// Returns the change that was made at this revision, if there is one, after checking that the
    /// client may read the change.
    async fn authorized_record(
        self,
        caller: &Caller,
        revision: Revision,
    ) -> Result<(Option<HistoryRecord>, Principal), ServiceError> {
        let view = self.service.node.read()?;
        let record = view.recorded(revision)?;
        // Authorize for the client's own account if the change concerns it, and otherwise for the
        // whole history. Naming the changed object instead would reveal it in the error to a client
        // that may read only its own history.
        let concerned_own_id = if caller.admin.is_none()
            && let Some(login) = &caller.login
            && let Some(own_id) = by_token::claimed_account(&view, login)?
            && let Some(change) = record.as_ref().and_then(HistoryRecord::object)
            && concerns(change, &own_id)
        {
            Some(own_id)
        } else {
            None
        };
        drop(view);
        let principal = self.authorize_changes(caller, concerned_own_id).await?;
        Ok((record, principal))
    }

    /// Undoes a change of the directory by making the opposite change. The client needs the
    /// permissions to read the old change and to make the new one. Returns the new change.
    pub async fn revert(
        self,
        caller: &Caller,
        revision: Revision,
        request: Option<RequestId>,
    ) -> Result<AtRevision<VisibleChange>, ServiceError> {
        self.service.refresh_permissions(caller).await?;
        let (record, principal) = self.authorized_record(caller, revision).await?;
        if let Some(record) = record.as_ref().and_then(HistoryRecord::object)
            && self.is_forbidden_rename(&self.service.node.read()?, &principal, record)?
        {
            let what = "changing your own username";
            return Err(AccessDenied::AdminNeeded { what }.into());
        }
        let operation = Operation::Revert { revision };
        let proposed = self
            .service
            .propose_any(caller, principal.clone(), request, operation)
            .await?;
        let view = self.service.node.read()?;
        let mut new_revision = proposed.revision;
        let record = if caller.dry_run {
            // Nothing was stored, so the new change has no revision.
            new_revision = Revision(0);
            let command = self.revert_command(caller, &view, &principal, revision)?;
            let mut events = view.dry_run(&command)?.events.into_iter();
            events.find_map(|event| {
                let StateChangeEvent::ChangeRecorded { record, .. } = event else {
                    return None;
                };
                Some(*record)
            })
        } else {
            view.recorded(new_revision)?
        };
        let Some(record) = record else {
            let floor = view.changes_floor()?;
            return Err(ServiceError::ChangesGone {
                since: proposed.revision,
                floor,
            });
        };
        let visibility = self.change_visibility(caller, &view, &principal)?;
        Ok(proposed.answer(client_view(&view, visibility, new_revision, record)?))
    }

    /// Returns the revisions of those changes that the client could undo now. Large membership
    /// changes are checked only up to a total size, because each check costs as much as the change
    /// itself.
    pub async fn revertible(
        self,
        caller: &Caller,
        changes: &[VisibleChange],
    ) -> Result<BTreeSet<Revision>, ServiceError> {
        let principal = self.service.authenticator().authenticate(caller).await?;
        let view = self.service.node.read()?;
        let mut revertible = BTreeSet::new();
        let mut members_left = REVERT_CHECK_MEMBERS_MAX;
        for change in changes {
            let revision = change.revision;
            let record = change.record.object();
            let Some(record) = record.filter(|record| record.may_be_reverted()) else {
                continue;
            };
            let Some(left) = members_left.checked_sub(record.members.len()) else {
                continue;
            };
            members_left = left;
            turn(&SEARCHES, caller.source()).await;
            let command = self.revert_command(caller, &view, &principal, revision)?;
            if !self.is_forbidden_rename(&view, &principal, record)?
                && view.dry_run(&command)?.outcome.result.is_ok()
            {
                revertible.insert(revision);
            }
        }
        Ok(revertible)
    }

    /// Creates the command that undoes a change, for a dry run on `view`.
    fn revert_command(
        self,
        caller: &Caller,
        view: &ReadView,
        principal: &Principal,
        revision: Revision,
    ) -> Result<Command, Fault> {
        // Make the request id from the view's revision. `new_request_id` may use a later one, which
        // the dry run on this view would reject.
        let random = u64::from_be_bytes(self.service.random_bytes());
        let request = RequestId::new(view.revision()?, random);
        let operation = Operation::Revert { revision };
        Ok(self
            .service
            .command(&caller.address, principal.clone(), Some(request), operation))
    }

    /// Whether undoing a change would give the client's own account another username, which it may
    /// not choose.
    fn is_forbidden_rename(
        self,
        view: &ReadView,
        principal: &Principal,
        record: &ChangeRecord,
    ) -> Result<bool, ServiceError> {
        let is_itself = principal.actor() == ChangeAuthor::Account(record.id);
        let renames = record.attributes.contains_key(&LOGIN_NAME);
        let permissions = self.service.permissions();
        Ok(is_itself && renames && !permissions.may_rename_itself(view, &record.id)?)
    }

    /// Returns changes of an account or group, the newest first, and no more than fit into one
    /// message. `from` is the end of the previous page.
    pub async fn of_object(
        self,
        caller: &Caller,
        selector: &ObjectSelector,
        from: Option<ObjectHistoryCursor>,
        limits: ChangePageLimits,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<ObjectChangesPage>, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        let resolved = self.resolve_id(selector)?;
        // Authorize before reporting a missing object, so that only a client that may read the
        // whole history learns that it is missing.
        let id_if_found = resolved.as_ref().ok().copied();
        let principal = self.authorize_changes(caller, id_if_found).await?;
        let view = self.service.node.read()?;
        let id = or_rejected(&view, resolved)?;
        let history = view.history(&id, from, limits.changes, PAGE_BYTES_MAX)?;
        let visibility = ChangeHistoryVisibility {
            member_names: limits.member_names,
            ..self.change_visibility(caller, &view, &principal)?
        };
        let mut changes = Vec::new();
        for (revision, record) in history.changes {
            let record = HistoryRecord::Object(record);
            yield_if_large(&record, caller.source()).await;
            changes.push(client_view(&view, visibility, revision, record)?);
        }
        let page = ObjectChangesPage {
            changes,
            next: history.next,
            is_truncated: history.is_truncated,
        };
        AtRevision::read_from(&view, page)
    }

    /// Starts a subscription to changes of the directory for a client.
    pub async fn watch_changes(
        self,
        caller: &Caller,
        since: ChangeSubscriptionStart,
    ) -> Result<ChangeSubscription, ServiceError> {
        if let ChangeSubscriptionStart::Revision(since) = since {
            self.service.node.wait_applied(since).await?;
        }
        let principal = self.authorize_changes(caller, None).await?;
        // A subscription is counted after the client was authorized, so that refused clients use up
        // no slots.
        let counted = self.count_watcher()?;
        let view = self.service.node.read()?;
        let floor = view.changes_floor()?;
        let last = match since {
            ChangeSubscriptionStart::Revision(since) if is_planted(PlantedBug::ChangeTwice) => {
                Revision(since.0.saturating_sub(1))
            }
            ChangeSubscriptionStart::Revision(since) => since,
            ChangeSubscriptionStart::Oldest => floor,
            ChangeSubscriptionStart::Now => view.revision()?,
        };
        check_since(&view, last, floor)?;
        Ok(ChangeSubscription {
            principal,
            caller: Caller {
                login: None,
                ..caller.clone()
            },
            last,
            is_new: true,
            _counted: counted,
        })
    }

    /// Waits for the next changes of a subscription and returns them. The first call returns
    /// immediately. Changes are read only when the client is ready for them, so a slow client needs
    /// no queue.
    pub async fn next_changes(
        self,
        watch: &mut ChangeSubscription,
    ) -> Result<DirectoryChangesPage, ServiceError> {
        if !watch.is_new {
            self.service.node.wait_beyond(watch.last).await?;
        }
        let view = self.service.node.read()?;
        if !watch.is_new && view.revision()? <= watch.last {
            // The server reported newer changes as applied, but they are missing in the state that
            // was read. Another wait would return immediately, so the subscription would loop
            // forever.
            let why = "the applied change is missing from the state";
            return Err(Fault::new("reading the changes", why).into());
        }
        // Check the permission for each message, so that the subscription ends when the client
        // loses it.
        let ChangeSubscription {
            caller, principal, ..
        } = &*watch;
        self.service.permissions().check_permission(
            caller,
            &view,
            principal,
            Action::ReadHistory(None),
        )?;
        let page = self
            .page(&view, principal, caller, watch.last, usize::MAX)
            .await?;
        watch.is_new = false;
        watch.last = page.revision;
        Ok(page)
    }

    /// Number of clients that subscribe to changes of the directory at this server.
    #[must_use]
    pub fn watchers(self) -> usize {
        self.state.watchers.load(Ordering::Relaxed)
    }

    fn count_watcher(self) -> Result<SubscriptionCountGuard, ServiceError> {
        let before = self.state.watchers.fetch_add(1, Ordering::Relaxed);
        // Over the limit, dropping this guard takes the increment back.
        let counted = SubscriptionCountGuard(Arc::clone(&self.state.watchers));
        if before < WATCHERS_MAX {
            Ok(counted)
        } else {
            Err(ServiceError::TooManyWatchers { most: WATCHERS_MAX })
        }
    }

    /// Returns changes after a revision: at most `limit` changes, and no more than fit into one
    /// message.
    async fn page(
        self,
        view: &ReadView,
        principal: &Principal,
        caller: &Caller,
        since: Revision,
        limit: usize,
    ) -> Result<DirectoryChangesPage, ServiceError> {
        let floor = view.changes_floor()?;
        check_since(view, since, floor)?;
        let visibility = self.change_visibility(caller, view, principal)?;
        let (records, more) = records_after(view, since, limit)?;
        // The last page covers everything up to the revision of the view, even if no change was
        // made at that revision.
        let revision = match records.last() {
            Some((last, _)) if more => *last,
            Some(_) | None => view.revision()?.max(since),
        };
        let mut changes = Vec::new();
        for (revision, record) in records {
            yield_if_large(&record, caller.source()).await;
            changes.push(client_view(view, visibility, revision, record)?);
        }
        Ok(DirectoryChangesPage {
            changes,
            revision,
            more,
        })
    }

    /// Finds the id of an object by its name or id. Also finds deleted objects whose history is
    /// kept. The outer error is a failed read; the inner one means that there is no such object.
    fn resolve_id(
        self,
        selector: &ObjectSelector,
    ) -> Result<Result<ObjectId, Rejection>, ServiceError> {
        let view = self.service.node.read()?;
        let missing = match view.find(selector)? {
            Ok(object) => return Ok(Ok(object.id)),
            Err(missing) => missing,
        };
        if let Ok(tombstone) = view.find_deleted(selector)? {
            return Ok(Ok(tombstone.object.id));
        }
        let (ObjectSelector::AccountId(id) | ObjectSelector::GroupId(id)) = selector else {
            return Ok(Err(missing));
        };
        // The object can no longer be restored, but the history may still have records with its id.
        let last = last_record_of_deleted(&view, id)?;
        let existed = last.is_some_and(|(_, record)| record.kind == selector.kind());
        Ok(existed.then_some(*id).ok_or(missing))
    }

    fn change_visibility(
        self,
        caller: &Caller,
        view: &ReadView,
        principal: &Principal,
    ) -> Result<ChangeHistoryVisibility, ServiceError> {
        if matches!(principal, Principal::Admin(_)) {
            return Ok(ChangeHistoryVisibility::ALL);
        }
        let roles = usable_roles(caller, view, principal)?;
        let reads_all = roles.iter().any(|role| role.includes(Role::Auditor));
        let is_admin = roles.contains(&Role::Operator);
        let own = if reads_all { None } else { principal.account() };
        Ok(ChangeHistoryVisibility {
            // `client_view` limits a client with `own` to the addresses in changes of its own
            // account.
            addresses: is_admin || own.is_some(),
            secret_paths: is_admin
                && self
                    .service
                    .permissions()
                    .may_operate(caller, view, principal),
            own,
            member_names: usize::MAX,
        })
    }
}

type Records = Vec<(Revision, HistoryRecord)>;

/// Reads one page of the records after the revision `since`, and returns whether more follow.
fn records_after(view: &ReadView, since: Revision, limit: usize) -> Result<(Records, bool), Fault> {
    let mut records = Vec::new();
    let mut bytes = 0;
    let mut more = false;
    // The callback returns whether to continue.
    view.changes(since, |revision, record| {
        if is_planted(PlantedBug::ChangeMissing) && revision.0.is_multiple_of(16) {
            return Ok(true);
        }
        if records.len() >= limit || bytes > PAGE_BYTES_MAX {
            more = true;
            return Ok(false);
        }
        bytes += record.bytes();
        records.push((revision, record));
        Ok(true)
    })?;
    // Restores from a backup are stored apart from the changes, so merge them in by revision.
    for restore in view.restores()? {
        let index = records.partition_point(|(revision, _)| *revision < restore.revision);
        let is_on_later_page = more && index == records.len();
        if restore.revision > since && !is_on_later_page {
            records.insert(index, (restore.revision, restore.record()));
        }
    }
    more |= records.len() > limit;
    records.truncate(limit);
    Ok((records, more))
}

/// Returns an error if changes after the revision `since` are missing. This happens if they were
/// deleted from the history, or if `since` is a revision of another directory, from whose backup
/// this directory was restored.
pub(crate) fn check_since(
    view: &ReadView,
    since: Revision,
    floor: Revision,
) -> Result<(), ServiceError> {
    match view.first_after_skipped(since)? {
        Some(first_after_restore) => Err(ServiceError::ChangesGone {
            since,
            floor: first_after_restore,
        }),
        None if since < floor => Err(ServiceError::ChangesGone { since, floor }),
        None => Ok(()),
    }
}

/// Whether the change belongs to the history of the object with this id: it changed the object, or
/// mentions it without giving it a new version.
fn concerns(record: &ChangeRecord, id: &ObjectId) -> bool {
    record.changed(id) || record.mentions().any(|mentioned| mentioned == *id)
}

/// Lets other requests run if a change has many members, because reading their names takes
/// milliseconds.
async fn yield_if_large(record: &HistoryRecord, from: Option<SourceAddress>) {
    if record
        .object()
        .is_some_and(|change| change.members.len() > MEMBERS_AT_ONCE_MAX)
    {
        turn(&SEARCHES, from).await;
    }
}

/// Reduces a change to the parts that the client may see, and adds the names for its ids.
fn client_view(
    view: &ReadView,
    visibility: ChangeHistoryVisibility,
    revision: Revision,
    mut record: HistoryRecord,
) -> Result<VisibleChange, Fault> {
    if let (Some(own), HistoryRecord::Object(record)) = (visibility.own, &mut record) {
        // A change of a group is also in the history of each account that the change added or
        // removed. That account may see nothing else of the change.
        record.members.retain(|change| change.member == own);
        record.ends.retain(|change| change.member == own);
        if record.id != own {
            record.attributes.clear();
        }
    }
    if !visibility.secret_paths {
        record.hide_secret_path();
    }
    let name = |id: &ObjectId| -> Result<String, Fault> {
        let object = view.object(id)?;
        Ok(object.map_or_else(String::new, |object| object.name().to_owned()))
    };
    let object_change = record.object();
    let mut members = Vec::new();
    let mut ends = Vec::new();
    let mut groups = Vec::new();
    if let Some(record) = object_change {
        for change in record.members.iter().take(visibility.member_names) {
            members.push(name(&change.member)?);
        }
        for change in record.ends.iter().take(visibility.member_names) {
            ends.push(name(&change.member)?);
        }
        for (group, _) in record.own_memberships().take(visibility.member_names) {
            groups.push(name(&group)?);
        }
    }
    let actor = match &record.stamp().actor {
        ChangeAuthor::Account(id) => name(id)?,
        ChangeAuthor::Unauthenticated | ChangeAuthor::Admin(_) => String::new(),
    };
    let object_id = object_change.map(|record| record.id);
    let may_see_address =
        visibility.addresses && visibility.own.is_none_or(|own| Some(own) == object_id);
    let shows_address = may_see_address && !record.stamp().is_by_server();
    Ok(VisibleChange {
        revision,
        record,
        address: shows_address,
        members,
        ends,
        groups,
        actor,
        schema: view.schema().clone(),
    })
}
