//! Provisioning: sends changes to apps via SCIM and webhooks.
//!
//! An app with a `scim_address` or a `webhook_address` has a [`ProvisioningTarget`] for each. There
//! is no queue: the leader reads the history after the target's cursor. For SCIM, it compares the
//! directory with the [`RemoteCopy`] of each object: the record of what the target has of it.
//!
//! **Invariant:** a copy is stored as [`CopyState::Unknown`] before a request can change it at the
//! target. So a new leader finds all interrupted requests, and a copy in any other state has been
//! confirmed by the target.
//!
//! A leader that finds an unknown copy sends the object at once and again after a minute, because
//! a request of the previous leader may still arrive and overwrite the first one.
//!
//! **Invariant:** a user counts as deprovisioned only if the target has confirmed that after their
//! departure and after the last restore. [`Deprovisioning`] has the conditions. The status follows
//! from the copies and the user's checklist alone, so every server can compute it.
//!
//! A *comparison* checks all objects against their copies, not only those of recent changes. The
//! *threshold* makes mass deactivations and creations wait for an admin's approval.

mod checklist;
mod consequences;
mod evidence;
mod options;
mod rules;
mod scim;
pub(crate) mod secret_path;
mod subscription;

use strum::{Display, IntoStaticStr};

use crate::{
    engine::{
        command::ObjectSelector,
        destinations::{is_same_origin, origin},
    },
    model::{
        Revision, Time,
        id::ObjectId,
        object::DirectoryObject,
        schema::{AttributeNumber, SCIM_ADDRESS, SCIM_TOKEN_ADDRESS, WEBHOOK_ADDRESS},
    },
};

pub use checklist::{Checklist, Departure, DoneMark, Line, has_left};
pub(crate) use checklist::{
    follow_departure, follow_rename, forget as forget_checklist, note_login,
};
pub use consequences::{Consequences, exceeds_threshold, expired_members, is_urgent};
pub use evidence::{Deprovisioning, Observation, SentNames};
pub use options::{Feature, Features, OauthClient, Options, UserName};
pub(crate) use rules::follow_addresses;
pub use scim::{DesiredState, Plan, ScimUser, Scope, Step};
pub use subscription::Subscription;

/// The protocol over which an app gets changes.
///
/// The `strum` names are part of stored keys, so they must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Display, IntoStaticStr)]
pub enum Protocol {
    /// The present state of the users and groups with access to the app (RFC 7644).
    #[strum(serialize = "scim")]
    Scim,
    /// Every change of the directory, in order (Standard Webhooks).
    #[strum(serialize = "webhook")]
    Webhook,
}

impl Protocol {
    /// Both protocols.
    pub const ALL: [Self; 2] = [Self::Scim, Self::Webhook];

    /// Name in stored keys, in the API, in metrics and on the command line.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The protocol with this name.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|protocol| protocol.as_str() == name)
    }

    /// The attribute of apps with the target's URL.
    pub const fn url_attribute(self) -> AttributeNumber {
        match self {
            Self::Scim => SCIM_ADDRESS,
            Self::Webhook => WEBHOOK_ADDRESS,
        }
    }
}

/// Whether a service has a SCIM target or a webhook endpoint.
pub(crate) fn has_provisioning_target(service: &DirectoryObject) -> bool {
    let has_address = |protocol: &Protocol| service.has(protocol.url_attribute());
    Protocol::ALL.iter().any(has_address)
}

/// Identifies a target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TargetId {
    /// The service account that has the address.
    pub app: ObjectId,
    /// The protocol of that address.
    pub protocol: Protocol,
}

/// The provisioning state of one SCIM target or webhook endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProvisioningTarget {
    /// App and protocol.
    pub id: TargetId,
    /// Revision that added the target. Its copies are stored under it, so another SCIM address
    /// begins without any.
    pub added_revision: Revision,
    /// Revision of the last change by an admin. The leader restarts its work after one.
    pub admin_revision: Revision,
    /// Revision of the last change of any kind.
    pub revision: Revision,
    /// Reason why nothing is sent; `None` unless the target is paused.
    pub pause: Option<Pause>,
    /// The bearer token or signing key, encrypted with the cluster secret. The current one comes
    /// first. For a webhook, the one that it has replaced may follow.
    pub secrets: Vec<Vec<u8>>,
    /// Time at which the current secret was set.
    pub secret_time: Time,
    /// The progress that the leader has reported.
    pub progress: Progress,
    /// Number of users whose copy is active.
    pub active_users: u64,
    /// Number of copies with an error.
    pub failed_copies: u64,
    /// Number of users with a [namesake](RemoteCopy::namesake).
    pub namesakes: u64,
    /// A header of each webhook, as `name: value` and encrypted like the secrets; empty for none.
    pub header: Vec<u8>,
    /// Revision of the last request to recheck a user. A change of it wakes the leader's sender.
    pub recheck_revision: Revision,
}

/// Reason why a target gets nothing until an admin resumes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pause {
    /// An admin has paused it.
    Operator,
    /// The cluster was restored from a backup, perhaps as a test.
    Restored,
    /// It has answered a webhook with `410 Gone`.
    Gone,
}

/// The progress of provisioning to a target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    /// Last change that the target has confirmed. For SCIM, objects of earlier changes may still
    /// have failed copies.
    pub cursor: Revision,
    /// Start (exclusive) of the range of revisions in which webhooks were skipped.
    pub lost_after: Revision,
    /// End (inclusive) of that range. Nothing was skipped unless it is above `lost_after`.
    pub lost_until: Revision,
    /// Whether all objects have to be compared with their copies.
    pub is_comparing: bool,
    /// Time at which all users and groups were last listed at the target; `None` if that is due.
    pub last_listing: Option<Time>,
    /// Number of deactivations that exceed the threshold and wait for an admin's approval.
    pub pending_deactivations: u64,
    /// Number of deactivations that an admin has approved for the next comparison.
    pub approved_deactivations: u64,
    /// Time of the first request that has failed since the last success.
    pub failing_since: Option<Time>,
    /// The last error that concerned the target as a whole.
    pub error: String,
    /// Time of that error.
    pub error_time: Time,
    /// Features that the target does not support, and whose fallback has worked.
    pub missing_features: Features,
    /// Whether a comparison has completed. Until then, the threshold does not apply to creations.
    pub is_synchronized: bool,
    /// Number of creations that exceed the threshold and wait for an admin's approval.
    pub pending_creations: u64,
    /// Number of creations that an admin has approved for the next comparison.
    pub approved_creations: u64,
    /// Revision of the backup from which the cluster was restored. The former cluster may have sent
    /// more afterwards.
    pub restore_revision: Revision,
    /// Whether the target has ever returned a user by id. Only then does a 404 prove that a user is
    /// gone.
    pub shows_by_id: bool,
    /// Whether the target has ever shown a user in a list.
    pub shows_in_lists: bool,
    /// A webhook's position in the event log, for each value of `webhook_events`.
    pub subscriptions: Vec<Subscription>,
}

impl Progress {
    /// Moves the cursor of webhooks over changes that are not sent, and adds them to the skipped
    /// range. If nothing was skipped before, the range starts at the old cursor.
    pub fn skip_to(&mut self, revision: Revision) {
        if self.lost_until <= self.lost_after {
            self.lost_after = self.cursor;
        }
        self.lost_until = self.lost_until.max(revision);
        self.cursor = revision;
    }
}

/// A user, a group, or a user's membership of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Item {
    /// The user or the group.
    pub object: ObjectId,
    /// The group of a membership.
    pub group: Option<ObjectId>,
}

impl From<ObjectId> for Item {
    fn from(object: ObjectId) -> Self {
        Self {
            object,
            group: None,
        }
    }
}

/// Known state of an [`Item`] at a SCIM target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RemoteCopy {
    /// Whether the item is a group.
    pub is_group: bool,
    /// The target's id of the user or group; empty if it has none.
    pub id: String,
    /// The target's id of a membership's group.
    pub group: String,
    /// Whether the target has confirmed the item, and with which content.
    pub state: CopyState,
    /// Time at which the item is sent again, even without a change.
    pub retry_at: Option<Time>,
    /// Number of consecutive failures.
    pub failures: u32,
    /// The last of these failures.
    pub error: String,
    /// Revision after which the target confirmed that the user has no active account there; 0 if it
    /// has not.
    pub check_revision: Revision,
    /// The target's id of an active user with the local user's name or address that is not managed
    /// from here, or empty.
    pub namesake: String,
    /// Whether the target has rejected a creation with 409, and has not shown the account since.
    pub has_conflict: bool,
    /// A name that was free at the target when a creation with an unknown outcome was sent, or
    /// empty. It identifies the result where `externalId` is not kept.
    pub claimed_name: String,
    /// A bit for each attribute whose value at the target is not managed by Quorid: none was sent,
    /// or the target ignores it.
    pub unmanaged_bits: u32,
    /// The target's ids of all other accounts that were ever found for the user.
    pub other_ids: Vec<String>,
    /// The names in the creations that the target has rejected with 409.
    pub conflicts: Vec<SentNames>,
    /// A digest of the last value that was sent for each attribute, in the order of their bits.
    pub sent_digests: Vec<u64>,
}

impl RemoteCopy {
    /// The copy of a user who was never sent to the target.
    pub fn absent() -> Self {
        Self {
            state: CopyState::Inactive,
            ..Self::default()
        }
    }

    /// Whether the copy only records what was read: the user was not provisioned to the target, and
    /// no request is pending.
    fn is_only_observed(&self) -> bool {
        self.id.is_empty() && self.state == CopyState::Inactive && self.retry_at.is_none()
    }
}

/// The content of a [`RemoteCopy`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum CopyState {
    /// A request may be in flight, or has failed.
    #[default]
    Unknown,
    /// The target has the item, with the content of this digest.
    Active(u64),
    /// The user is deactivated, or the target does not have the item.
    Inactive,
}

impl CopyState {
    /// The target's lists show the item with a content that was not sent. No real digest is 0, so
    /// this never equals the desired state.
    pub const DIFFERENT: Self = Self::Active(0);
}

/// An admin's change of a target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Control {
    /// Pauses provisioning.
    Pause,
    /// Resumes provisioning, and retries failed objects at once.
    Resume,
    /// Reads a SCIM target's lists now, and repairs the differences.
    Compare,
    /// Approves the deactivations and creations that exceed the threshold, if there are at most
    /// this many.
    Approve(u64),
    /// Sets the cursor of webhooks. Changes after it are sent again, or those before it skipped.
    Rewind(Revision),
    /// Sets the secret, which is encrypted with the cluster secret.
    SetSecret(Vec<u8>),
    /// Sets the [header](ProvisioningTarget::header) of webhooks.
    SetHeader(Vec<u8>),
}

/// The leader's work for a target since its last report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// The target.
    pub target: TargetId,
    /// The report has no effect unless this is the target's `revision`.
    pub base_revision: Revision,
    /// Replaces the stored progress.
    pub progress: Progress,
    /// Whether the target has answered `410 Gone`.
    pub is_gone: bool,
    /// Copies to store or to remove.
    pub copies: Vec<CopyChange>,
}

/// Makes the leader check again whether a user is deprovisioned at SCIM targets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recheck {
    /// The user, who may be deleted.
    pub account: ObjectId,
    /// The apps of the targets.
    pub apps: Vec<ObjectId>,
}

/// A new value of a copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyChange {
    /// The item that the copy is of.
    pub item: Item,
    /// `None` removes the copy.
    pub copy: Option<RemoteCopy>,
}

/// An admin's request to change a target. It changes nothing if the app has no address for the
/// protocol.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControlRequest {
    /// The app's service account.
    pub app: ObjectSelector,
    /// The protocol of the target.
    pub protocol: Protocol,
    /// The change.
    pub control: Control,
    /// If set, the request is rejected unless the target still has this destination.
    pub destination: Option<Destination>,
}

/// The URLs to which a target's SCIM token or header is sent. Only their origins count.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Destination {
    /// Base URL of the SCIM server, or URL of the webhook.
    pub url: String,
    /// OAuth token URL of a SCIM target; empty if there is none.
    pub token_url: String,
}

impl Destination {
    /// The origins of the URLs of an app's target.
    pub fn for_app(app: &DirectoryObject, protocol: Protocol) -> Self {
        let token_url = match protocol {
            Protocol::Scim => app.text(SCIM_TOKEN_ADDRESS),
            Protocol::Webhook => "",
        };
        Self {
            url: origin(app.text(protocol.url_attribute())).to_owned(),
            token_url: origin(token_url).to_owned(),
        }
    }

    /// Whether the app's target for this protocol has this destination.
    fn matches(&self, app: &DirectoryObject, protocol: Protocol) -> bool {
        let current = Self::for_app(app, protocol);
        is_same_origin(&self.url, &current.url)
            && is_same_origin(&self.token_url, &current.token_url)
    }
}
