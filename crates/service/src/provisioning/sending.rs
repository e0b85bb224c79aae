//! The reads and writes that the leader's SCIM and webhook senders need.
//!
//! A *target* is an app's SCIM server or webhook endpoint. The leader runs a *sender* for each,
//! which reads the history after the target's *cursor*. A *copy* is the stored record of what a
//! SCIM target has of a user, group or membership. Three types describe a target:
//!
//! - [`ProvisioningTarget`] is its stored row, with the cursor and the encrypted secrets.
//! - [`TargetView`] adds its app and a read transaction.
//! - [`DecryptedTarget`] has what a request needs: the URL and the decrypted secrets.

use std::{collections::BTreeSet, time::Duration};

use quorid_directory::{
    ChangeRecord, DirectoryObject, HistoryRecord, LOGIN_NAME, MAIL, ObjectId, ObjectKind,
    ObjectView as _, Operation, Revision, StateView as _, Time,
    events::EventId,
    provisioning::{
        Consequences, Item, Options, Plan, ProvisioningTarget, RemoteCopy, Report, Scope, TargetId,
        expired_members, is_urgent,
    },
};
use quorid_node::IfNotLeader;
use quorid_state::ReadView;
use quorid_storage::Fault;
use tokio::time::timeout;
use zeroize::Zeroizing;

use super::{Deliveries, decrypt};
use crate::{ServiceError, SsoAvailability, VisibleChange, model::objects::object_or_deleted};

/// Maximum size of the changes that are read at once, in bytes as stored.
const PAGE_BYTES_MAX: u64 = 256 * 1024;
/// Maximum number of changes that [`Deliveries::sender_work`] searches for urgent ones.
const URGENT_SCAN_MAX: usize = 512;
/// Maximum number of changes that are searched for expired memberships of nested groups.
const EXPIRY_SCAN_MAX: usize = 10_000;
/// Number of members that are read at once.
const MEMBERS_STEP: usize = 1_000;
/// Time for which a replaced secret still signs webhooks, in ms.
const SECRET_OVERLAP_MS: u64 = 24 * 60 * 60 * 1_000;

/// A target and its app, in one state of the directory. Drop it before a request is sent.
pub struct TargetView {
    pub(super) view: ReadView,
    /// The app's service account.
    pub app: DirectoryObject,
    /// The stored target.
    pub target: ProvisioningTarget,
    /// Time at which the state was read.
    pub now: Time,
}

/// The URL of a target, with its decrypted secrets.
pub struct DecryptedTarget {
    /// App and protocol.
    pub id: TargetId,
    /// The options of a SCIM target.
    pub options: Options,
    /// A header of each webhook, as `name: value`; empty for none.
    pub header: Zeroizing<String>,
    /// The URL.
    pub address: String,
    /// The secrets, each with the time until which it is used. The first is the current one, which
    /// is always present and never expires. After a rotation, the previous one follows.
    pub secrets: Vec<(Zeroizing<String>, Time)>,
    /// Id of this cluster. A restored one has another.
    pub cluster: String,
}

/// The next changes after a cursor.
pub enum Backlog {
    /// The history no longer has the changes up to this revision.
    Lost(Revision),
    /// Some changes in order; none if the cursor is at the end.
    Changes(Vec<(Revision, HistoryRecord)>),
}

/// The targets that the leader sends to, and the changes since it last checked.
pub struct SenderWork {
    /// The leader's term.
    pub term: u64,
    /// Each target that is not stopped, with the revision of the last change of its settings.
    pub targets: Vec<(TargetId, Revision)>,
    /// Revision up to which the history was read.
    pub seen: Revision,
    /// Number of changes that this call has read from the history, urgent or not.
    pub change_count: usize,
    /// Those of these changes that may have revoked access. They are sent ahead of the backlog.
    pub urgent: Vec<(Revision, ChangeRecord)>,
    /// Revision of the last request to query a target for a deprovisioning status.
    pub last_query: Revision,
    /// Id of the newest event; `None` unless a running webhook has subscribed to events.
    pub last_event: Option<EventId>,
}

impl Deliveries<'_> {
    /// Reads the running targets, and the changes after the revision `seen`, at which the previous
    /// call stopped. `seen` is `None` for a new leader. Fails unless this server is the leader.
    pub fn sender_work(self, seen: Option<Revision>) -> Result<SenderWork, ServiceError> {
        let node = &self.service.node;
        node.check_leader()?;
        let view = node.read()?;
        let term = node.cluster().borrow().term;
        let revision = view.revision()?;
        let mut work = SenderWork {
            term,
            targets: Vec::new(),
            seen: revision,
            change_count: 0,
            urgent: Vec::new(),
            last_query: Revision(0),
            last_event: None,
        };
        for target_view in self.views(&view)? {
            if target_view.stopped().is_none() {
                let TargetView { app, target, .. } = target_view;
                work.targets
                    .push((target.id, target.admin_revision.max(app.version)));
                work.last_query = work.last_query.max(target.recheck_revision);
                if !target.progress.subscriptions.is_empty() {
                    let (_, last) = view.event_ids()?;
                    work.last_event = Some(last);
                }
            }
        }
        if work.targets.is_empty() {
            return Ok(work);
        }
        // A new leader also checks its predecessor's last changes for urgent ones.
        let after = seen.unwrap_or(Revision(revision.0.saturating_sub(URGENT_SCAN_MAX as u64)));
        view.changes(after, |change_revision, record| {
            work.change_count += 1;
            if let Some(change) = record.into_object().filter(is_urgent) {
                work.urgent.push((change_revision, change));
            }
            let reads_on = work.change_count < URGENT_SCAN_MAX;
            if !reads_on {
                // The next call continues here, instead of at the newest revision.
                work.seen = change_revision;
            }
            Ok(reads_on)
        })?;
        Ok(work)
    }

    /// Waits until this server has applied a later revision, at most for `longest`.
    pub async fn wait_beyond(
        self,
        revision: Revision,
        longest: Duration,
    ) -> Result<(), ServiceError> {
        Ok(timeout(longest, self.service.node.wait_beyond(revision))
            .await
            .unwrap_or(Ok(()))?)
    }

    /// Reads a target in this server's state; `None` if it does not exist.
    pub fn view(self, id: TargetId) -> Result<Option<TargetView>, Fault> {
        let view = self.service.node.read()?;
        view.provisioning_target(&id)?
            .map_or(Ok(None), |target| self.with_app(&view, target))
    }

    pub(super) fn views(self, view: &ReadView) -> Result<Vec<TargetView>, Fault> {
        let all = view.provisioning_targets()?.into_iter();
        all.filter_map(|target| self.with_app(view, target).transpose())
            .collect()
    }

    fn with_app(
        self,
        view: &ReadView,
        target: ProvisioningTarget,
    ) -> Result<Option<TargetView>, Fault> {
        let app = view.object(&target.id.app)?;
        Ok(app.map(|app| TargetView {
            view: view.clone(),
            app,
            target,
            now: self.service.clock.now(),
        }))
    }

    /// Decrypts the secrets of a target. The inner error tells the admin why that is impossible.
    pub fn decrypt_target(
        self,
        view: &TargetView,
    ) -> Result<Result<DecryptedTarget, &'static str>, ServiceError> {
        let stored = &view.target;
        if stored.secrets.is_empty() {
            return Ok(Err("the SCIM target or webhook has no secret; set one"));
        }
        let SsoAvailability::Ready(issuer) = self.service.sso().availability()? else {
            return Ok(Err(
                "this server does not have the cluster secret, which decrypts the SCIM or webhook secret",
            ));
        };
        // The current secret is first, and the one that it has replaced follows.
        let expiries = [Time::NEVER, stored.secret_time.after(SECRET_OVERLAP_MS)];
        let secrets = stored.secrets.iter().zip(expiries);
        // Stop at the first that cannot be decrypted, so that the old secret never passes for the
        // current one.
        let secrets = secrets.map_while(|(bytes, until)| Some((decrypt(&issuer, bytes)?, until)));
        let header = if stored.header.is_empty() {
            Some(Zeroizing::default())
        } else {
            decrypt(&issuer, &stored.header)
        };
        let Some(header) = header else {
            return Ok(Err("the header cannot be decrypted; set it again"));
        };
        let target = DecryptedTarget {
            id: stored.id,
            options: Options::for_app(&view.app),
            header,
            address: view.app.text(stored.id.protocol.url_attribute()).to_owned(),
            secrets: secrets.collect(),
            cluster: self.service.node.cluster().borrow().cluster_id.clone(),
        };
        if target.secrets.is_empty() {
            return Ok(Err("the secret cannot be decrypted; set it again"));
        }
        Ok(Ok(target))
    }

    /// Fails if this server knows that it no longer leads.
    pub fn check_leader(self) -> Result<(), ServiceError> {
        Ok(self.service.node.check_leader()?)
    }

    /// Fails unless a majority confirms that this server is the leader. Afterwards, an app that is
    /// told of a change can read it at any server.
    pub async fn confirm_leader(self) -> Result<(), ServiceError> {
        Ok(self
            .service
            .node
            .read_barrier_anywhere(IfNotLeader::Refuse, crate::Freshness::Settled)
            .await?)
    }

    /// Stores a sender's progress. Returns the target's new `revision`, or `None` if somebody else
    /// has changed the target first.
    pub async fn report(self, report: Report) -> Result<Option<Revision>, ServiceError> {
        let service = self.service;
        let id = report.target;
        let command = service.own_command(Operation::ReportDeliveries(Box::new(report)));
        let accepted = service
            .propose_command(IfNotLeader::Refuse, command)
            .await?;
        let target = service.node.read()?.provisioning_target(&id)?;
        // The report was stored if the target's last change is this command.
        let revision = target.map(|target| target.revision);
        Ok(revision.filter(|revision| *revision == accepted.revision))
    }
}

impl TargetView {
    pub(super) fn scope(&self) -> Result<Scope<'_, ReadView>, Fault> {
        Scope::read(&self.view, &self.app, &self.target, self.now)
    }

    /// Revision of this state.
    pub fn revision(&self) -> Result<Revision, Fault> {
        self.view.revision()
    }

    /// Up to `limit` changes after a revision.
    pub fn backlog(&self, after: Revision, limit: usize) -> Result<Backlog, Fault> {
        let floor = self.view.changes_floor()?;
        if after < floor {
            return Ok(Backlog::Lost(floor));
        }
        let mut changes = Vec::new();
        let mut bytes = 0;
        self.view.changes(after, |revision, record| {
            bytes += record.bytes();
            changes.push((revision, record));
            Ok(changes.len() < limit && bytes < PAGE_BYTES_MAX)
        })?;
        Ok(Backlog::Changes(changes))
    }

    /// Adds the names to a change.
    pub fn with_names(
        &self,
        revision: Revision,
        record: HistoryRecord,
    ) -> Result<VisibleChange, Fault> {
        VisibleChange::unrestricted(&self.view, revision, record)
    }

    /// The work that each of these changes causes for a SCIM target.
    ///
    /// `after` is the revision before the changes if they are next in the backlog, and `None` for
    /// urgent changes, which are sent out of order. A nested group whose membership has expired
    /// since `after` still counts as one of the app's groups for these changes.
    pub fn consequences<'r>(
        &self,
        records: impl Iterator<Item = &'r ChangeRecord> + Clone,
        after: Option<Revision>,
    ) -> Result<Vec<Consequences>, Fault> {
        let scope = self.scope()?;
        let has_expired_members = records
            .clone()
            .any(|record| expired_members(record).next().is_some());
        let expired = match after {
            Some(after) if has_expired_members => self.expired_subgroups(after)?,
            _ => Vec::new(),
        };
        let groups = scope.groups_at_any_depth(&expired)?;
        Ok(records
            .map(|record| scope.consequences(&groups, record))
            .collect())
    }

    /// The memberships of nested groups that expired after a revision, as pairs of group and
    /// member. They matter because a membership inside such a group may have expired at the same
    /// time, and the target must still be told of that.
    fn expired_subgroups(&self, after: Revision) -> Result<Vec<(ObjectId, ObjectId)>, Fault> {
        let mut expired = Vec::new();
        let mut searched = 0;
        self.view.changes(after, |_, record| {
            if let Some(record) = record.object() {
                let groups =
                    expired_members(record).filter(|member| member.kind == ObjectKind::Group);
                expired.extend(groups.map(|member| (record.id, member.member)));
            }
            searched += 1;
            Ok(searched < EXPIRY_SCAN_MAX)
        })?;
        Ok(expired)
    }

    /// The users in a group, at any depth.
    pub fn users_in(&self, group: ObjectId) -> Result<BTreeSet<ObjectId>, Fault> {
        let mut users = BTreeSet::new();
        let mut seen_groups = BTreeSet::from([group]);
        // The groups that remain to be read, each with the membership after which to continue.
        let mut pending = vec![(group, None)];
        while let Some((group, after)) = pending.pop() {
            let step = self
                .view
                .members_step(&group, after.as_ref(), MEMBERS_STEP)?;
            pending.extend(step.next.map(|last| (group, Some(last))));
            for membership in step.members {
                match membership.kind {
                    ObjectKind::User => {
                        users.insert(membership.member);
                    }
                    ObjectKind::Group if seen_groups.insert(membership.member) => {
                        pending.push((membership.member, None))
                    }
                    ObjectKind::Group | ObjectKind::Service => {}
                }
            }
        }
        Ok(users)
    }

    /// The users with this username or email address.
    pub fn find_users(&self, name: &str) -> Result<Vec<DirectoryObject>, Fault> {
        let mut users = Vec::new();
        for attribute in [LOGIN_NAME, MAIL] {
            let holder = self.view.holder_of(attribute, &name.to_lowercase())?;
            users.extend(holder.filter(|holder| holder.kind == ObjectKind::User));
        }
        Ok(users)
    }

    /// Compares the state that each object should have at the target with its stored copies.
    /// Returns a plan for each object.
    pub fn plans(&self, ids: &[ObjectId]) -> Result<Vec<Plan>, Fault> {
        let scope = self.scope()?;
        ids.iter().map(|id| scope.plan(id)).collect()
    }

    /// The groups that the target gets.
    pub fn groups(&self) -> Result<Vec<ObjectId>, Fault> {
        Ok(self.scope()?.groups().to_vec())
    }

    /// The copy of a user or a group.
    pub fn copy(&self, id: &ObjectId) -> Result<Option<RemoteCopy>, Fault> {
        Ok(self
            .view
            .copies_of(self.target.added_revision, id)?
            .remove(&Item::from(*id)))
    }

    /// Whether this is the id of a user, or of a deleted one that can be restored.
    pub fn is_user(&self, id: &ObjectId) -> Result<bool, Fault> {
        let object = object_or_deleted(&self.view, id)?;
        Ok(object.is_some_and(|object| object.kind == ObjectKind::User))
    }

    /// Up to `limit` items that are scheduled for a retry, each with its retry time, the earliest
    /// first. The time may be in the future.
    pub fn due(&self, limit: usize) -> Result<Vec<(Time, Item)>, Fault> {
        self.view.due_copies(self.target.added_revision, limit)
    }

    /// Returns the ids after `after` of the objects that have copies. With `includes_uncopied`,
    /// also returns those of all other existing objects. An empty list marks the end.
    pub fn objects(
        &self,
        includes_uncopied: bool,
        after: Option<ObjectId>,
        limit: usize,
    ) -> Result<Vec<ObjectId>, Fault> {
        self.view
            .compared_objects(self.target.added_revision, includes_uncopied, after, limit)
    }
}
