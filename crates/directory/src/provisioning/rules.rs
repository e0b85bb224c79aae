//! The commands that change provisioning targets. They leave no record in the history: targets are
//! sent the history's changes, so such a record would itself have to be delivered.
//!
//! A *target* is an app's SCIM server or webhook endpoint. A *copy* ([`RemoteCopy`]) records what a
//! SCIM target has of one user, group or membership.
//!
//! A *comparison* checks all objects against their copies. A *namesake* is an active account at the
//! target that has a user's name or email address, but is not managed from here.

use std::collections::BTreeMap;

use super::{
    Control, ControlRequest, CopyState, DesiredState, Feature, Item, Pause, Progress, Protocol,
    ProvisioningTarget, Recheck, RemoteCopy, Report, Scope, TargetId,
};
use crate::{
    engine::{
        deadline::DueTask,
        event::StateChangeEvent,
        execute::{OperationExecution, RuleResult, find, reject},
        level::FeatureLevel,
        rejection::Rejection,
        view::StateView,
    },
    events::EventId,
    history::change_record::ChangeRecord,
    model::{Revision, Time, object::DirectoryObject, schema::WEBHOOK_EVENTS},
    permissions::Action,
};

/// The events that add, restart or remove the targets of an app if the change in `record` has set,
/// replaced or removed its SCIM or webhook URL, or its webhook's subscriptions. `app` is the object
/// after the change.
pub(crate) fn follow_addresses<V: StateView>(
    view: &V,
    revision: Revision,
    record: &ChangeRecord,
    app: &DirectoryObject,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let mut events = Vec::new();
    for protocol in Protocol::ALL {
        let url_change = record.attributes.get(&protocol.url_attribute());
        let changes_subscriptions = protocol == Protocol::Webhook
            && record.attributes.contains_key(&WEBHOOK_EVENTS)
            && app.has(protocol.url_attribute());
        if url_change.is_none() && !changes_subscriptions {
            continue;
        }
        let id = TargetId {
            app: record.id,
            protocol,
        };
        let stored = view.provisioning_target(&id)?;
        // The copies describe the old SCIM server. A background task removes them.
        if let (Protocol::Scim, Some(stored)) = (protocol, &stored) {
            let forget = DueTask::ForgetCopies(stored.added_revision).at(record.stamp.time);
            events.push(StateChangeEvent::DeadlineStored(forget));
        }
        if url_change.is_some_and(|url| url.after.is_empty()) {
            events.push(StateChangeEvent::TargetRemoved(id));
            continue;
        }
        let new = ProvisioningTarget::new(id, revision);
        let mut target = match (protocol, stored) {
            (_, None) => new,
            // Webhooks continue at the new URL, from the same cursor.
            (Protocol::Webhook, Some(stored)) => ProvisioningTarget {
                admin_revision: revision,
                revision,
                ..stored
            },
            // Start without copies: the same ids may belong to other users at the new server.
            (Protocol::Scim, Some(stored)) => ProvisioningTarget {
                pause: stored.pause,
                secrets: stored.secrets,
                secret_time: stored.secret_time,
                ..new
            },
        };
        if protocol == Protocol::Webhook {
            target.progress.subscribe(app, revision);
        }
        events.push(StateChangeEvent::TargetStored(Box::new(target)));
    }
    Ok(events)
}

impl ProvisioningTarget {
    fn new(id: TargetId, revision: Revision) -> Self {
        Self {
            id,
            added_revision: revision,
            admin_revision: revision,
            revision,
            pause: None,
            secrets: Vec::new(),
            secret_time: Time(0),
            progress: Progress {
                cursor: revision,
                is_comparing: id.protocol == Protocol::Scim,
                ..Progress::default()
            },
            active_users: 0,
            failed_copies: 0,
            namesakes: 0,
            header: Vec::new(),
            recheck_revision: Revision(0),
        }
    }

    /// Pauses a target of a restored cluster. `revision` and `level` are those of the backup. The
    /// former cluster may have sent more since then, so the target must be listed again, and its
    /// earlier responses no longer prove that a user is deprovisioned.
    pub fn pause_after_restore(&mut self, revision: Revision, level: FeatureLevel) {
        self.pause.get_or_insert(Pause::Restored);
        self.progress.last_listing = None;
        if level >= FeatureLevel::EVIDENCE {
            self.progress.restore_revision = revision;
        }
    }

    /// Keeps the counters in step with a change of a copy.
    fn update_counters(
        &mut self,
        item: Item,
        before: Option<&RemoteCopy>,
        after: Option<&RemoteCopy>,
    ) {
        // Adds 1 if the new copy counts, and subtracts 1 if the old one did.
        let adjust = |counter: &mut u64, counts: &dyn Fn(&RemoteCopy) -> bool| {
            *counter += u64::from(after.is_some_and(counts));
            *counter = counter.saturating_sub(before.is_some_and(counts).into());
        };
        adjust(&mut self.active_users, &|copy| {
            item.group.is_none() && !copy.is_group && matches!(copy.state, CopyState::Active(_))
        });
        adjust(&mut self.failed_copies, &|copy| !copy.error.is_empty());
        adjust(&mut self.namesakes, &|copy| !copy.namesake.is_empty());
    }
}

/// Starts a comparison that may make `count` changes which the threshold has held back. They cover
/// the pending deactivations first; if creations are pending too, these get the rest.
fn approve(progress: &mut Progress, count: u64) {
    progress.is_comparing = true;
    progress.approved_deactivations = count;
    if progress.pending_creations > 0 {
        progress.approved_deactivations = count.min(progress.pending_deactivations);
        progress.approved_creations = count - progress.approved_deactivations;
    }
}

/// Makes webhooks continue after the revision `to`, which may also be ahead of the cursor. Updates
/// the range of skipped changes: those after `lost_after`, up to `lost_until`.
fn rewind(progress: &mut Progress, to: Revision) {
    if to > progress.cursor {
        progress.skip_to(to);
    } else if to <= progress.lost_after {
        // All skipped changes will be sent after all, so the range becomes empty.
        progress.lost_until = progress.lost_after;
    }
    progress.cursor = to;
    for subscription in &mut progress.subscriptions {
        subscription.cursor = EventId::end_of(to);
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Applies an admin's request to a target. A request that is meant for the other protocol still
    /// advances the target's revisions, but changes nothing else.
    pub(crate) fn control_target(self, request: &ControlRequest) -> RuleResult<V> {
        self.check_permissions(Action::Operate)?;
        let app = find(self.view, &request.app)?;
        let protocol = request.protocol;
        if let Some(destination) = &request.destination
            && !destination.matches(&app, protocol)
        {
            return reject(Rejection::DestinationChanged { account: app.id });
        }
        let id = TargetId {
            app: app.id,
            protocol,
        };
        let Some(mut target) = self.view.provisioning_target(&id)? else {
            return Ok(self.no_change());
        };
        let progress = &mut target.progress;
        match (&request.control, protocol) {
            (Control::Pause, _) => target.pause = Some(Pause::Operator),
            (Control::Resume, _) => target.pause = None,
            (Control::Compare, Protocol::Scim) => {
                progress.last_listing = None;
                progress.is_comparing = true;
                // Try all features again, as the app may have been upgraded. Only `MemberList`
                // stays missing: if the target still hid the members of groups, they would all seem
                // to be absent. Reading a group detects when they become visible.
                let missing = progress.missing_features.iter();
                progress.missing_features = missing
                    .filter(|feature| *feature == Feature::MemberList)
                    .collect();
            }
            (Control::Approve(count), Protocol::Scim) => approve(progress, *count),
            (Control::Rewind(to), Protocol::Webhook) => rewind(progress, self.revision.min(*to)),
            (Control::SetSecret(secret), _) => {
                target.secrets.insert(0, secret.clone());
                // A webhook endpoint keeps the replaced key too, for the time of a rotation.
                let secrets_max = if protocol == Protocol::Webhook { 2 } else { 1 };
                target.secrets.truncate(secrets_max);
                target.secret_time = self.stamp.time;
            }
            (Control::SetHeader(header), Protocol::Webhook) => target.header.clone_from(header),
            (Control::Compare | Control::Approve(_), Protocol::Webhook)
            | (Control::Rewind(_) | Control::SetHeader(_), Protocol::Scim) => {}
        }
        target.admin_revision = self.revision;
        target.revision = self.revision;
        Ok(self.without_record(vec![StateChangeEvent::TargetStored(Box::new(target))]))
    }

    /// Stores the progress and the copies that the leader reports. A report is ignored if the
    /// target has changed since the leader read it.
    pub(crate) fn report_deliveries(self, report: &Report) -> RuleResult<V> {
        let stored = self.view.provisioning_target(&report.target)?;
        let Some(mut target) = stored.filter(|target| target.revision == report.base_revision)
        else {
            return Ok(self.no_change());
        };
        // Copies are stored under the revision that added their target.
        let target_revision = target.added_revision;
        let mut events = Vec::new();
        // If the report has several changes of one item, the last one wins.
        let mut copies = BTreeMap::new();
        if target.id.protocol == Protocol::Scim {
            for change in &report.copies {
                copies.insert(change.item, change.copy.clone());
            }
        }
        for (item, copy) in copies {
            let before = self
                .view
                .copies_of(target_revision, &item.object)?
                .remove(&item);
            target.update_counters(item, before.as_ref(), copy.as_ref());
            events.push(StateChangeEvent::CopySet {
                target_revision,
                item,
                copy,
            });
        }
        target.progress = report.progress.clone();
        if report.is_gone {
            target.pause.get_or_insert(Pause::Gone);
        }
        target.revision = self.revision;
        events.push(StateChangeEvent::TargetStored(Box::new(target)));
        Ok(self.without_record(events))
    }

    /// Schedules a new check of a user who must be deprovisioned, and discards the last result.
    /// The targets keep their `revision`, so their senders keep working.
    pub(crate) fn recheck_targets(self, recheck: &Recheck) -> RuleResult<V> {
        let now = self.stamp.time;
        let mut events = Vec::new();
        for &app in &recheck.apps {
            let id = TargetId {
                app,
                protocol: Protocol::Scim,
            };
            let (Some(mut target), Some(app)) =
                (self.view.provisioning_target(&id)?, self.view.object(&app)?)
            else {
                continue;
            };
            let plan = Scope::read(self.view, &app, &target, now)?.plan(&recheck.account)?;
            let Some(step) = plan
                .own_step()
                .filter(|step| matches!(step.desired_state, DesiredState::Inactive { .. }))
            else {
                continue;
            };
            let mut copy = step.copy.clone().unwrap_or_else(RemoteCopy::absent);
            // Leave an active user to the comparison: making the copy due would deactivate the user
            // without the check of the deletion threshold.
            if matches!(copy.state, CopyState::Active(_)) {
                continue;
            }
            // A retry is pending. Mark the copy as unknown, so that it is sent twice and the retry
            // is not lost.
            if copy.retry_at.is_some_and(|due| due > now) {
                copy.state = CopyState::Unknown;
            }
            copy.retry_at = Some(now);
            // 0 means that the target has not confirmed the deprovisioning.
            copy.check_revision = Revision(0);
            target.recheck_revision = self.revision;
            events.push(StateChangeEvent::CopySet {
                target_revision: target.added_revision,
                item: step.item,
                copy: Some(copy),
            });
            events.push(StateChangeEvent::TargetStored(Box::new(target)));
        }
        Ok(self.without_record(events))
    }
}
