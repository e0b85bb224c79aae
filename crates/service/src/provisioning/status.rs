//! The state of targets, as admins and monitors read it. It is replicated, so every server can
//! answer.
//!
//! A *target* is an app's SCIM server or webhook endpoint, and its *cursor* is the revision up to
//! which the changes were delivered. An *item* is a user, a group or a membership at a SCIM target.

use quorid_directory::{
    Action, DirectoryObject, ObjectId, ObjectSelector, StateView as _, Time,
    provisioning::{Features, Options, Pause, Progress, TargetId},
};
use quorid_storage::Fault;
use strum::IntoStaticStr;

use super::{Deliveries, TargetView, decrypt};
use crate::{
    AtRevision, Caller, ServiceError, SsoAvailability, hide_fingerprint,
    model::objects::{object_or_deleted, or_rejected},
    secret_fingerprint,
};

/// Maximum number of failed items in the status of one app.
const FAILED_MAX: usize = 100;
/// Maximum number of items that are read to find the failed ones.
const SCANNED_MAX: usize = 2_000;
/// Lag in ms from which a target counts as behind. Its cursor is stored once a second.
const BEHIND_MS: u64 = 3_000;

/// A target without its secrets.
#[derive(Debug)]
pub struct Status {
    /// App and protocol.
    pub id: TargetId,
    /// Username of the app.
    pub app: String,
    /// The app's service account, whose attributes hold the target's options.
    pub account: DirectoryObject,
    /// The target's URL.
    pub address: String,
    /// Fingerprint of its secret. Only [`Deliveries::list`] sets it.
    pub secret_fingerprint: String,
    /// Fingerprint of its header; empty for none. Only [`Deliveries::list`] sets it.
    pub header_fingerprint: String,
    /// Whether webhooks are sent with an authentication header.
    pub has_header: bool,
    /// The features that the target does not support, as configured by the admin or as detected.
    pub lacks: Features,
    /// Number of local users who have an active account at the target that Quorid does not manage.
    pub namesakes: u64,
    /// Summary of the target's state.
    pub state: State,
    /// Age of the oldest pending change or event, or how long requests have been failing, in ms.
    pub lag_ms: u64,
    /// Cursor, counts of changes that await approval, and last error.
    pub progress: Progress,
    /// Number of active accounts there.
    pub accounts: u64,
    /// Number of items with an error.
    pub failed: u64,
    /// Some of the failed items. Only [`Deliveries::list`] sets it, if asked for one app.
    pub failed_items: Vec<FailedItem>,
}

/// Summary of a target's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum State {
    /// Nothing is sent until an admin resumes the target.
    Paused(Pause),
    /// Nothing is sent, because the app is disabled.
    Disabled,
    /// Nothing is sent until the target has a secret.
    NoSecret,
    /// The last request has failed.
    Failing,
    /// Deactivations or creations exceed the threshold for mass changes, and wait for approval by
    /// an admin.
    Held,
    /// All objects are being compared.
    Comparing,
    /// Changes are pending.
    Behind,
    /// The target is up to date, except for its failed items.
    Current,
}

/// An item that a SCIM target has not confirmed.
#[derive(Debug)]
pub struct FailedItem {
    /// Id of the user or group.
    pub id: ObjectId,
    /// Its name, or its id after a purge.
    pub name: String,
    /// Name of the group, if the item is a membership.
    pub group: String,
    /// The last error.
    pub error: String,
    /// Time of the next attempt.
    pub retry: Time,
}

impl State {
    /// Name in the API.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Whether nothing is sent until an admin acts.
    #[must_use]
    pub fn is_stopped(self) -> bool {
        matches!(self, Self::Paused(_) | Self::Disabled | Self::NoSecret)
    }
}

impl Status {
    /// Removes what is a secret or lets a reader guess one, for a read-only token.
    fn hide_secrets(&mut self) {
        hide_fingerprint(&mut self.secret_fingerprint);
        hide_fingerprint(&mut self.header_fingerprint);
        self.account.hide_secret_path();
        let url = self.account.text(self.id.protocol.url_attribute());
        url.clone_into(&mut self.address);
    }

    /// Explains the state to an admin.
    #[must_use]
    pub fn explanation(&self) -> String {
        match self.state {
            State::Paused(Pause::Operator) => "paused by an admin".to_owned(),
            State::Paused(Pause::Restored) => "paused because the cluster was restored".to_owned(),
            State::Paused(Pause::Gone) => {
                "paused because the endpoint returned 410 Gone".to_owned()
            }
            State::Disabled => "the app is disabled".to_owned(),
            State::NoSecret => "no secret is set yet".to_owned(),
            State::Failing => self.progress.error.clone(),
            State::Held if self.progress.pending_creations > 0 => format!(
                "{} creations and {} deactivations are awaiting admin approval",
                self.progress.pending_creations, self.progress.pending_deactivations
            ),
            State::Held => format!(
                "{} deactivations are awaiting admin approval",
                self.progress.pending_deactivations
            ),
            State::Comparing => "all users and groups are being compared".to_owned(),
            State::Behind => format!(
                "changes from {} s ago are still pending",
                self.lag_ms / 1_000
            ),
            State::Current if self.failed > 0 => {
                format!("up to date, except for {} failed changes", self.failed)
            }
            State::Current => "up to date".to_owned(),
        }
    }
}

impl Deliveries<'_> {
    /// Lists all targets, or those of one app with their failed items. Without a leader, the answer
    /// may be stale.
    pub async fn list(
        self,
        caller: &Caller,
        app: Option<&ObjectSelector>,
    ) -> Result<AtRevision<Vec<Status>>, ServiceError> {
        self.service.read_barrier_if_leader_answers(caller).await?;
        let what = "reading the provisioning status";
        self.service
            .permissions()
            .authorize(caller, Action::ReadConfiguration, what)
            .await?;
        let is_read_only = self.service.permissions().is_read_only(caller).await?;
        let view = self.service.node.read()?;
        let app = match app {
            Some(selector) => Some(or_rejected(&view, view.find(selector)?)?.id),
            None => None,
        };
        let mut all = Vec::new();
        for target_view in self.views(&view)? {
            if app.is_some_and(|app| app != target_view.app.id) {
                continue;
            }
            let mut status = target_view.status()?;
            if app.is_some() {
                status.failed_items = target_view.failed_items(FAILED_MAX)?;
            }
            // After a restore, an admin sets the secret and the header again, one at a time.
            if let SsoAvailability::Ready(issuer) = self.service.sso().availability()? {
                let stored = &target_view.target;
                let secret = stored.secrets.first();
                if let Some(secret) = secret.and_then(|bytes| decrypt(&issuer, bytes)) {
                    status.secret_fingerprint = secret_fingerprint(secret.as_bytes());
                }
                if status.has_header
                    && let Some(header) = decrypt(&issuer, &stored.header)
                {
                    status.header_fingerprint = secret_fingerprint(header.as_bytes());
                }
            }
            if is_read_only {
                status.hide_secrets();
            }
            all.push(status);
        }
        all.sort_by(|a, b| a.app.cmp(&b.app));
        AtRevision::read_from(&view, all)
    }

    /// Lists all targets in this server's state, for its metrics.
    pub fn statuses(self) -> Result<Vec<Status>, ServiceError> {
        let views = self.views(&self.service.node.read()?)?;
        let statuses = views.iter().map(TargetView::status);
        Ok(statuses.collect::<Result<_, _>>()?)
    }
}

impl TargetView {
    /// The reason why nothing is sent to the target; `None` if it is running.
    pub(super) fn stopped(&self) -> Option<State> {
        match self.target.pause {
            Some(pause) => Some(State::Paused(pause)),
            None if !self.app.may_log_in(self.now) => Some(State::Disabled),
            None if self.target.secrets.is_empty() => Some(State::NoSecret),
            None => None,
        }
    }

    /// Returns the target's status, without the fingerprints and the failed items.
    pub(super) fn status(&self) -> Result<Status, Fault> {
        let target = &self.target;
        let progress = &target.progress;
        let mut lag_start = progress.failing_since.unwrap_or(self.now);
        // The lag begins with the failures or with the oldest pending change, whichever is earlier.
        // That change is the first after the cursor, so `false` ends the scan there.
        self.view.changes(progress.cursor, |_, record| {
            lag_start = lag_start.min(record.stamp().time);
            Ok(false)
        })?;
        if let Some(time) = self.next_event_time()? {
            lag_start = lag_start.min(time);
        }
        let lag_ms = self.now.0.saturating_sub(lag_start.0);
        let is_held = progress.pending_deactivations > progress.approved_deactivations
            || progress.pending_creations > progress.approved_creations;
        let state = match self.stopped() {
            Some(state) => state,
            None if progress.failing_since.is_some() => State::Failing,
            None if is_held => State::Held,
            None if progress.is_comparing => State::Comparing,
            None if lag_ms >= BEHIND_MS => State::Behind,
            None => State::Current,
        };
        Ok(Status {
            id: target.id,
            app: self.app.username().to_owned(),
            account: self.app.clone(),
            address: self.app.text(target.id.protocol.url_attribute()).to_owned(),
            secret_fingerprint: String::new(),
            header_fingerprint: String::new(),
            has_header: !target.header.is_empty(),
            lacks: Options::for_app(&self.app)
                .missing_features
                .union(progress.missing_features),
            namesakes: target.namesakes,
            state,
            lag_ms,
            progress: progress.clone(),
            accounts: target.active_users,
            failed: target.failed_copies,
            failed_items: Vec::new(),
        })
    }

    /// Up to `limit` items with an error, those that are tried next first.
    pub fn failed_items(&self, limit: usize) -> Result<Vec<FailedItem>, Fault> {
        let mut items = Vec::new();
        if limit == 0 || self.target.failed_copies == 0 {
            return Ok(items);
        }
        // An item can be scheduled for a retry without having failed, so check for an error.
        for (retry, item) in self.due(SCANNED_MAX)? {
            let mut copies = self
                .view
                .copies_of(self.target.added_revision, &item.object)?;
            if let Some(copy) = copies.remove(&item)
                && !copy.error.is_empty()
            {
                let group = item.group.map(|group| self.name(&group)).transpose()?;
                items.push(FailedItem {
                    id: item.object,
                    name: self.name(&item.object)?,
                    group: group.unwrap_or_default(),
                    error: copy.error,
                    retry,
                });
            }
            if items.len() == limit {
                break;
            }
        }
        Ok(items)
    }

    /// The name of a user or a group, or its id after a purge.
    pub(super) fn name(&self, id: &ObjectId) -> Result<String, Fault> {
        let object = object_or_deleted(&self.view, id)?;
        Ok(object.map_or_else(|| id.to_string(), |object| object.name().to_owned()))
    }
}
