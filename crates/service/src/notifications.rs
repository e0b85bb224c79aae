//! The leader's reads and writes for notifications. No client calls these, so they authorize
//! nothing.

mod admins;
mod digest;

use quorid_directory::{
    FeatureLevel, ObjectId, ObjectKind, Operation, StateView as _,
    notifications::{State, Update},
};
use quorid_node::IfNotLeader;

pub use self::{
    admins::AdminCursor,
    digest::{Digest, Listing},
};
use crate::{DirectoryService, ServiceError, model::objects::object_or_deleted};

/// The service's operations for notifications.
#[derive(Clone, Copy)]
pub struct Notifications<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for notifications.
    #[must_use]
    pub fn notifications(&self) -> Notifications<'_> {
        Notifications { service: self }
    }
}

impl Notifications<'_> {
    /// Whether this server reports news now: it leads, the feature level allows it, and the cluster
    /// is not a restore drill.
    #[must_use]
    pub fn is_in_charge(self) -> bool {
        let node = &self.service.node;
        if node.check_leader().is_err() || self.service.cluster().is_drill() {
            return false;
        }
        let level = node.read().and_then(|view| view.level());
        level.is_ok_and(|level| level >= FeatureLevel::EVENTS)
    }

    /// Returns the state as this server knows it.
    pub fn stored(self) -> Result<State, ServiceError> {
        Ok(self.service.node.read()?.notifications()?)
    }

    /// Returns the state once a majority has confirmed that this server leads.
    pub async fn current(self) -> Result<State, ServiceError> {
        self.service.await_committed(IfNotLeader::Refuse).await?;
        self.stored()
    }

    /// Proposes an update. It has no effect if another one came first, so the caller's next round
    /// must come to the same conclusion unless the state shows it.
    pub async fn update(self, update: Update) -> Result<(), ServiceError> {
        let operation = Operation::Notify(Box::new(update));
        self.service.propose_own(operation).await
    }

    /// The kind and the username of an account for an email, such as `user ana`.
    pub fn describe(self, account: &ObjectId) -> Result<String, ServiceError> {
        let view = self.service.node.read()?;
        Ok(match object_or_deleted(&view, account)? {
            Some(found) if found.kind == ObjectKind::User => {
                format!("user {}", found.username())
            }
            Some(found) => format!("service account {}", found.username()),
            None => format!("deleted account {account}"),
        })
    }
}
