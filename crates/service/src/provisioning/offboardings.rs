//! The offboardings that still have open tasks.
//!
//! A *departure* is the moment at which a user was disabled, expired or deleted. Their
//! *checklist* stores it, with the apps that they had access to. An open *task* is an app that has
//! not confirmed the deprovisioning, and that nobody has marked as done.
//!
//! No stored index lists the tasks, because they depend on the apps and on their answers. So each
//! server keeps the departures in memory, and marks those that it has found to be complete.
//!
//! **Invariant:** a departure is skipped only while nothing that its tasks depend on has changed.

use std::collections::{BTreeMap, BTreeSet};

use quorid_directory::{DirectoryObject, ObjectId, ObjectSelector, Revision, StateView as _, Time};
use quorid_runtime::turns::{SEARCHES, turn};
use tokio::sync::Mutex;

use super::{
    Answer, Deliveries, DeprovisioningStatus,
    receipt::{apps, apps_open_to_everybody},
};
use crate::{Caller, ServiceError};

/// Maximum number of departures that one request examines.
const EXAMINED_MAX: usize = 2_000;
/// Number of departures that are examined before other searches get a turn.
const STEP_DEPARTURES: usize = 20;
/// Number of checklists that are read before other searches get a turn.
const STEP_ROWS: usize = 1_000;

/// A position in the list: the time at which a user left, and the user.
pub type OffboardingCursor = (Time, ObjectId);

/// A page of the offboardings with open tasks.
#[derive(Debug, Default)]
pub struct Offboardings {
    /// The users and their status, the latest departure first.
    pub open: Vec<(ObjectId, DeprovisioningStatus)>,
    /// The position after this page; `None` if no earlier offboarding has open tasks.
    pub next: Option<OffboardingCursor>,
}

/// The users who had left when the list was last read.
#[derive(Default)]
pub(crate) struct KnownDepartures(Mutex<Departures>);

#[derive(Default)]
struct Departures {
    /// Revision up to which `times` is current; `None` until the checklists have been read.
    revision: Option<Revision>,
    /// The versions of the services and targets against which the departures were examined.
    versions: Vec<(ObjectId, Revision)>,
    /// The time at which each user left.
    times: BTreeMap<ObjectId, Time>,
    /// The departures that are not known to be complete.
    candidates: BTreeSet<OffboardingCursor>,
}

impl Departures {
    /// Marks a user for re-examination. `left_at` is `None` if the user has not left.
    fn update(&mut self, user: ObjectId, left_at: Option<Time>) {
        if let Some(time) = self.times.remove(&user) {
            self.candidates.remove(&(time, user));
        }
        if let Some(time) = left_at {
            self.times.insert(user, time);
            self.candidates.insert((time, user));
        }
    }

    /// Marks all users for re-examination if the apps have changed.
    fn set_versions(&mut self, versions: Vec<(ObjectId, Revision)>) {
        if self.versions != versions {
            self.versions = versions;
            self.candidates = self.times.iter().map(|(id, time)| (*time, *id)).collect();
        }
    }

    /// The latest candidate that precedes a cursor.
    fn before(&self, cursor: Option<OffboardingCursor>) -> Option<OffboardingCursor> {
        match cursor {
            Some(cursor) => self.candidates.range(..cursor).next_back().copied(),
            None => self.candidates.last().copied(),
        }
    }
}

impl Deliveries<'_> {
    /// Returns up to `limit` offboardings with open tasks, going back in time from `cursor`. No app
    /// is contacted. A page may be short even if more follow.
    pub async fn open_offboardings(
        self,
        caller: &Caller,
        mut cursor: Option<OffboardingCursor>,
        limit: usize,
    ) -> Result<Offboardings, ServiceError> {
        self.authorize_status(caller).await?;
        let mut cache = self.service.departures.0.lock().await;
        self.catch_up(caller, &mut cache).await?;
        // Read the versions before the apps and statuses. If an app changes in between, the stored
        // versions are outdated, and the next request examines all departures again.
        cache.set_versions(self.versions()?);
        let apps_for_everybody = apps_open_to_everybody(&self.service.node.read()?)?;
        let mut page = Offboardings::default();
        let mut examined = 0;
        while let Some(departure) = cache.before(cursor) {
            if page.open.len() == limit || examined == EXAMINED_MAX {
                page.next = cursor;
                break;
            }
            let (_, user) = departure;
            match self.status_with_open_tasks(user, &apps_for_everybody)? {
                Some(status) => page.open.push((user, status)),
                None => {
                    // Complete: skip it until the user or an app changes.
                    cache.candidates.remove(&departure);
                }
            }
            cursor = Some(departure);
            examined += 1;
            if examined % STEP_DEPARTURES == 0 {
                turn(&SEARCHES, caller.source()).await;
            }
        }
        Ok(page)
    }

    /// The status of a user; `None` if it has no open task.
    fn status_with_open_tasks(
        self,
        user: ObjectId,
        apps_for_everybody: &[DirectoryObject],
    ) -> Result<Option<DeprovisioningStatus>, ServiceError> {
        let (_, status, checklist) =
            match self.read_deprovisioning_status(&ObjectSelector::AccountId(user)) {
                // The user was purged.
                Err(ServiceError::Rejected { .. }) => return Ok(None),
                read => read?,
            };
        let mut status = status.value;
        // Ignore targets that never concerned the user. Otherwise a new SCIM target would reopen
        // the offboarding of everyone who ever left.
        let unrelated = Answer::Unasked { is_unrelated: true };
        status.confirmations.retain(|line| line.answer != unrelated);
        status.manual_tasks = self.manual_tasks(apps_for_everybody, checklist)?;
        Ok((status.open_tasks() > 0).then_some(status))
    }

    /// The versions of everything whose change can give tasks to many users at once: the apps and
    /// the targets. The list is only compared with an earlier one, so an id may repeat.
    fn versions(self) -> Result<Vec<(ObjectId, Revision)>, ServiceError> {
        let view = self.service.node.read()?;
        let mut versions: Vec<_> = apps(&view)?
            .iter()
            .map(|app| (app.id, app.version))
            .collect();
        for target in self.views(&view)? {
            versions.push((target.app.id, target.app.version));
            versions.push((target.app.id, target.target.admin_revision));
        }
        Ok(versions)
    }

    /// Brings the cached departures up to date. Reads only the users who have changed since the
    /// last request, or all checklists on the first request and after too many changes.
    async fn catch_up(self, caller: &Caller, cache: &mut Departures) -> Result<(), ServiceError> {
        // Take the revision before the checklists are read, so that the next request covers the
        // changes that are made meanwhile.
        let view = self.service.node.read()?;
        let revision = view.revision()?;
        let touched = cache.revision.and_then(|last| view.touched_after(last));
        drop(view);
        match touched {
            Some(users) => self.update_departures(caller, users, cache).await?,
            None => *cache = self.read_all_departures(caller).await?,
        }
        cache.revision = Some(revision);
        Ok(())
    }

    async fn update_departures(
        self,
        caller: &Caller,
        users: BTreeSet<ObjectId>,
        cache: &mut Departures,
    ) -> Result<(), ServiceError> {
        for (count, user) in (1..).zip(users) {
            let checklist = self.service.node.read()?.checklist(&user)?;
            cache.update(user, checklist.and_then(|list| Some(list.departure?.time)));
            if count % STEP_ROWS == 0 {
                turn(&SEARCHES, caller.source()).await;
            }
        }
        Ok(())
    }

    async fn read_all_departures(self, caller: &Caller) -> Result<Departures, ServiceError> {
        let mut departures = Departures::default();
        let mut after = None;
        loop {
            let (left, next) = self.service.node.read()?.departures(after, STEP_ROWS)?;
            for (time, user) in left {
                departures.update(user, Some(time));
            }
            after = next;
            if after.is_none() {
                return Ok(departures);
            }
            turn(&SEARCHES, caller.source()).await;
        }
    }
}
