//! The offboardings that still have open tasks.
//!
//! Each user who has opened an app has a checklist, and no index lists those who have left. So the server reads all
//! checklists once, and then follows the history of changes.

use std::collections::BTreeMap;

use quorid_directory::{
    Action, ObjectId, ObjectKind, ObjectSelector, Revision, StateView as _, Time,
};
use quorid_runtime::turns::{SEARCHES, turn};
use quorid_state::ReadView;
use quorid_storage::Fault;
use tokio::sync::Mutex;

use super::{Deliveries, Receipt};
use crate::{Caller, ServiceError};

/// Number of the latest departures that are searched for open tasks.
const DEPARTURES_MAX: usize = 100;
/// Number of checklists or changes that one step reads.
const STEP_ROWS: usize = 1_000;

/// The users who had left when the list was last read.
#[derive(Default)]
pub(crate) struct KnownDepartures(Mutex<Option<Departures>>);

struct Departures {
    revision: Revision,
    times: BTreeMap<ObjectId, Time>,
}

impl Departures {
    /// Applies the changes up to the revision of a view. Returns false if they are too many, or no longer stored.
    fn advance(&mut self, view: &ReadView) -> Result<bool, Fault> {
        let revision = view.revision()?;
        if view.changes_floor()? > self.revision || revision < self.revision {
            return Ok(false);
        }
        let (mut users, mut changes) = (Vec::new(), 0);
        view.changes(self.revision, |_, record| {
            let user = record.object().filter(|it| it.kind == ObjectKind::Person);
            users.extend(user.map(|it| it.id));
            changes += 1;
            Ok(changes <= STEP_ROWS)
        })?;
        if changes > STEP_ROWS {
            return Ok(false);
        }
        for id in users {
            match view.checklist(&id)?.and_then(|list| list.departure) {
                Some(departure) => self.times.insert(id, departure.time),
                None => self.times.remove(&id),
            };
        }
        self.revision = revision;
        Ok(true)
    }
}

impl Deliveries<'_> {
    /// Returns up to `limit` receipts with open tasks among the last users who have left, the latest first. It asks no app.
    pub async fn open_offboardings(
        self,
        caller: &Caller,
        limit: usize,
    ) -> Result<Vec<(ObjectId, Receipt)>, ServiceError> {
        let permissions = self.service.permissions();
        permissions
            .authorize(
                caller,
                Action::ReadHistory(None),
                "reading the deprovisioning status",
            )
            .await?;
        let mut open = Vec::new();
        for (_, id) in self.latest_departures(caller).await? {
            if open.len() == limit {
                break;
            }
            let named = ObjectSelector::AccountId(id);
            let (account, receipt, checklist) = match self.read_receipt(&named) {
                // The user was purged.
                Err(ServiceError::Rejected { .. }) => continue,
                read => read?,
            };
            let mut receipt = receipt.value;
            receipt.by_hand = self.by_hand(caller, &account, checklist).await?;
            if receipt.open_tasks() > 0 {
                open.push((id, receipt));
            }
        }
        Ok(open)
    }

    async fn latest_departures(
        self,
        caller: &Caller,
    ) -> Result<Vec<(Time, ObjectId)>, ServiceError> {
        let mut known = self.service.departures.0.lock().await;
        let is_current = match &mut *known {
            Some(known) => known.advance(&self.service.node.read()?)?,
            None => false,
        };
        if !is_current {
            *known = Some(self.read_departures(caller).await?);
        }
        let all = known.iter().flat_map(|known| &known.times);
        let mut latest: Vec<_> = all.map(|(id, time)| (*time, *id)).collect();
        latest.sort_unstable_by(|one, other| other.cmp(one));
        latest.truncate(DEPARTURES_MAX);
        Ok(latest)
    }

    async fn read_departures(self, caller: &Caller) -> Result<Departures, ServiceError> {
        // Changes during the scan are applied again by the next call.
        let revision = self.service.node.read()?.revision()?;
        let (mut times, mut after) = (BTreeMap::new(), None);
        loop {
            let (left, next) = self.service.node.read()?.departures(after, STEP_ROWS)?;
            times.extend(left.into_iter().map(|(time, id)| (id, time)));
            after = next;
            if after.is_none() {
                return Ok(Departures { revision, times });
            }
            turn(&SEARCHES, caller.source()).await;
        }
    }
}
