//! Reports about access. `directory` computes them; this module authorizes the reader, and cuts
//! them into pages.
//!
//! **Invariant:** reports run in the pool, and long ones one at a time, so they do not delay
//! logins.
//!
//! A page token names a revision, so later pages are computed from the history, and no server has
//! to keep a view open between pages.
//!
//! A *service* is an app or an API. A *preview* is a report about the [`Effects`] of planned
//! changes.

mod counts;
mod last_use;
mod pages;

use std::{
    collections::BTreeMap, collections::BTreeSet, num::NonZeroU32, ops::ControlFlow, time::Duration,
};

use quorid_directory::{
    API_ADDRESS, Action, ChangeAuthor, Draft, HashChange, ObjectId, ObjectSelector, Operation,
    REDIRECT_URI, RequestId, Restore, Revision, SourceMembers, Time, TimedMembers,
    access::{
        report::{self, Change, Entry, Query, Report},
        timeline::Setup,
    },
    is_source,
};
use quorid_runtime::{seams::Executor, turns::FairSemaphore};
use quorid_state::ReadView;
use quorid_storage::Fault;
use tokio::time::Instant;

pub use self::counts::Count;
use crate::{
    AtRevision, Caller, ChangeRequest, CreateRequest, DirectoryService, ReadConsistency,
    ServiceError, model::objects::or_rejected,
};

/// Time limit for computing one page or preview. No more accounts are examined after it.
const TIME_LIMIT: Duration = Duration::from_secs(8);
/// Maximum number of changes that a preview lists.
const EFFECTS_MAX: usize = 1_000;
/// Number of changes whose authors are searched for admin certificates.
const CERTIFICATE_CHANGES_MAX: u64 = 200_000;
/// Describes the action in authorization errors.
const WHAT: &str = "reading access";

/// Reason why there is no report.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The history does not have the answer.
    #[error("{0}")]
    Unknown(String),
    /// Any other reason.
    #[error(transparent)]
    Failed(#[from] ServiceError),
}

impl From<Fault> for Error {
    fn from(fault: Fault) -> Self {
        Self::Failed(fault.into())
    }
}

/// A request for one page of a report.
#[derive(Debug)]
pub struct Request {
    /// The subject of the report.
    pub query: Query,
    /// The time of the report, or the end of its period; `None` for the present.
    pub time: Option<Time>,
    /// The revision that belongs to `time`, if the client knows it.
    pub revision: Option<Revision>,
    /// The end of the previous page.
    pub cursor: Option<Cursor>,
    /// Soft limit of rows: once it is reached, no more accounts are added to the page.
    pub rows: usize,
    /// Freshness of the first page.
    pub consistency: ReadConsistency,
}

/// A state of the directory, and the time at which it is judged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Point {
    /// The last revision that counts.
    pub revision: Revision,
    /// The time against which the expiry of memberships and accounts is checked.
    pub time: Time,
}

/// The position after a page. Any server can continue there, with the same state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cursor {
    /// The state of the report.
    pub point: Point,
    /// The last account of the page.
    pub after: ObjectId,
}

/// The rows of some accounts, in the order of their ids.
#[derive(Debug)]
pub struct Page<T> {
    /// The rows. May be empty even if more pages follow.
    pub rows: Vec<T>,
    /// Purged accounts and services whose rows may be missing. Only the first page has them.
    pub purged: Vec<ObjectId>,
    /// Restores that lost changes of the report's time or period. Only the first page has them.
    pub restores: Vec<Restore>,
    /// The state of the report.
    pub point: Point,
    /// `None` on the last page.
    pub next: Option<Cursor>,
}

/// A planned change. Its passwords and its expected version are ignored.
pub enum Step {
    /// Creates an account or a group.
    Create(CreateRequest),
    /// Changes attributes or members.
    Change(ChangeRequest),
    /// Changes members on behalf of a source.
    ChangeSourceMembers(SourceMembers),
    /// Adds temporary members.
    AddTimed(TimedMembers),
    /// Deletes an account or a group.
    Delete(ObjectSelector),
}

/// The gains and losses of access that planned changes would cause.
#[derive(Debug, Default)]
pub struct Effects {
    /// The first changes of access, up to a limit.
    pub changes: Vec<Change>,
    /// Number of accounts that would gain anything.
    pub gaining: u64,
    /// Number of accounts that would lose anything.
    pub losing: u64,
    /// Whether the count has stopped early, at the time limit or at the limit of accounts.
    pub is_partial: bool,
}

/// The service's operations for reports about access.
#[derive(Clone, Copy)]
pub struct Reports<'a> {
    service: &'a DirectoryService,
    threads: &'a dyn Executor,
}

impl DirectoryService {
    /// Returns the operations for reports, which run in the pool of `threads`.
    #[must_use]
    pub fn reports<'a>(&'a self, threads: &'a dyn Executor) -> Reports<'a> {
        Reports {
            service: self,
            threads,
        }
    }
}

/// The queues in which reports wait for their turn.
pub(crate) struct State {
    /// For reports about the present access of one account.
    short: FairSemaphore,
    /// For all other reports.
    long: FairSemaphore,
}

impl Default for State {
    fn default() -> Self {
        Self {
            short: FairSemaphore::new(1),
            long: FairSemaphore::new(1),
        }
    }
}

impl Reports<'_> {
    /// Lists who has access to what.
    pub async fn entries(
        self,
        caller: &Caller,
        request: Request,
    ) -> Result<AtRevision<Page<Entry>>, Error> {
        if request.query.unused_since.is_some() && request.time.is_some() {
            let why = "unused access cannot be reported for a past time, because Quorid stores \
                only the last day on which an app was used";
            return Err(Error::Invalid(why.to_owned()));
        }
        self.page(caller, request, None, |report, account| {
            report.entries(account)
        })
        .await
    }

    /// Counts the accounts that [`entries`](Self::entries) lists for each of these apps and APIs.
    pub async fn counts(
        self,
        caller: &Caller,
        services: Vec<ObjectId>,
    ) -> Result<Vec<Count>, ServiceError> {
        self.service.authorize_auditor(caller, WHAT).await?;
        let queue = &self.service.reports.long;
        let counts = self.run(caller, queue, move |view, setup, now| {
            Ok::<_, ServiceError>(counts::read(view, setup, now, &services)?)
        });
        Ok(counts.await?.value)
    }

    /// Lists who has gained and lost access since a time.
    pub async fn changes(
        self,
        caller: &Caller,
        request: Request,
        since: Time,
    ) -> Result<AtRevision<Page<Change>>, Error> {
        self.page(caller, request, Some(since), |report, account| {
            report.changes(account)
        })
        .await
    }

    /// Returns the admin certificates that have made recent changes, each with the time of its last
    /// change. Other certificates cannot be listed, because any holder of the CA key can issue one.
    pub async fn admin_certificates(
        self,
        caller: &Caller,
    ) -> Result<BTreeMap<String, Time>, ServiceError> {
        self.service.authorize_auditor(caller, WHAT).await?;
        let view = self.service.node.read()?;
        let read = move || {
            let mut certificates = BTreeMap::new();
            let after = Revision(view.revision()?.0.saturating_sub(CERTIFICATE_CHANGES_MAX));
            view.changes(after.max(view.changes_floor()?), |_, record| {
                let stamp = record.stamp();
                // The sync of a source also appears as an admin, but has no certificate.
                if let ChangeAuthor::Admin(name) = &stamp.actor
                    && !stamp.is_by_server()
                    && !is_source(name)
                {
                    certificates.insert(name.to_string(), stamp.time);
                }
                Ok(true)
            })?;
            Ok::<_, Fault>(certificates)
        };
        Ok(self.threads.run_in_pool(read).await??)
    }

    /// Authorizes the caller and computes one page. `since` begins the period of a report about
    /// changes, and `rows` computes the rows of one account.
    async fn page<T: pages::Row>(
        self,
        caller: &Caller,
        request: Request,
        since: Option<Time>,
        rows: fn(&Report<'_, ReadView>, &ObjectId) -> Result<Vec<T>, Fault>,
    ) -> Result<AtRevision<Page<T>>, Error> {
        let service = self.service;
        service
            .wait_until_fresh(caller, request.consistency)
            .await?;
        // A report about the present access of one account is short: it has its own queue, and
        // needs no permission to read the history. A cursor can name any past revision.
        let may_read_past = request.time.is_some() || since.is_some() || request.cursor.is_some();
        let is_short = request.query.account.is_some() && !may_read_past;
        let (action, queue) = if is_short {
            (Action::ExplainAccess, &service.reports.short)
        } else {
            (Action::ReadHistory(None), &service.reports.long)
        };
        service
            .permissions()
            .authorize(caller, action, WHAT)
            .await?;
        // The client may have its revision from a server that is ahead of this one.
        let cursor_revision = request.cursor.map(|cursor| cursor.point.revision);
        if let Some(revision) = cursor_revision.or(request.revision) {
            service
                .wait_for_revision(revision, request.consistency)
                .await?;
        }
        self.run(caller, queue, move |view, setup, now| {
            pages::read(view, setup, now, request, since, rows)
        })
        .await
    }

    /// Computes who would gain and lose access if the client made these changes now, in their
    /// order. It stops counting once more than `accounts_max` gain or lose anything.
    pub async fn effects(
        self,
        caller: &Caller,
        steps: Vec<Step>,
        accounts_max: Option<NonZeroU32>,
    ) -> Result<AtRevision<Effects>, Error> {
        let service = self.service;
        service.read_barrier(caller).await?;
        let principal = service.authorize_auditor(caller, WHAT).await?;
        let current_revision = service.node.read()?.revision()?;
        let mut commands = Vec::new();
        for step in steps {
            let random = u64::from_be_bytes(service.random_bytes());
            let request = Some(RequestId::new(current_revision, random));
            let operation = self.operation(step);
            commands.push(service.command(&caller.address, principal.clone(), request, operation));
        }
        self.run(caller, &service.reports.long, move |view, setup, now| {
            let started = Instant::now();
            let revision = view.revision()?;
            // Apply the commands to a draft, which stores nothing, and then compare the access.
            let mut draft = Draft::new(view);
            for command in &commands {
                if started.elapsed() > TIME_LIMIT {
                    return Err(Error::Invalid(
                        "there are too many changes for one preview".to_owned(),
                    ));
                }
                or_rejected(view, draft.execute(Revision(revision.0 + 1), command)?)?;
            }
            let mut effects = Effects::default();
            // The closure gets the changes of one account at a time.
            report::effects(&draft, setup, now, |changes| {
                effects.add(changes);
                let accounts = effects.gaining.max(effects.losing);
                effects.is_partial = started.elapsed() > TIME_LIMIT
                    || accounts_max.is_some_and(|max| accounts > max.get().into());
                if effects.is_partial {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            })?;
            Ok(effects)
        })
        .await
    }

    /// Converts a planned change to an operation, without its password and expected version.
    fn operation(self, step: Step) -> Operation {
        match step {
            Step::Create(new) => Operation::Create {
                id: self.service.objects().new_object_id(),
                kind: new.kind,
                edits: new.edits,
                verifier: None,
                members: new.members,
            },
            Step::Change(change) => Operation::Change {
                target: change.target,
                expected_version: None,
                edits: change.edits,
                verifier: HashChange::Keep,
                members: change.members,
            },
            Step::ChangeSourceMembers(members) => Operation::ChangeSourceMembers(SourceMembers {
                expected_version: None,
                ..members
            }),
            Step::AddTimed(timed) => Operation::AddTimedMembers(TimedMembers {
                expected_version: None,
                ..timed
            }),
            Step::Delete(target) => Operation::Delete {
                target,
                expected_version: None,
            },
        }
    }

    /// Waits for a turn in `queue`, and runs `work` in the pool. `work` gets a view of the present
    /// state, the facts that reports need besides it, and the current time.
    async fn run<T: Send + 'static, E: From<ServiceError> + From<Fault> + Send + 'static>(
        self,
        caller: &Caller,
        queue: &FairSemaphore,
        work: impl FnOnce(&ReadView, Setup, Time) -> Result<T, E> + Send + 'static,
    ) -> Result<AtRevision<T>, E> {
        let service = self.service;
        let turn = queue.turn(caller.source()).await;
        let view = service.node.read()?;
        let now = service.clock.now();
        // Whether clients without a login may create accounts.
        let is_open = service.access.anonymous_can_write();
        let task = move || {
            // Hold the turn until the work ends, even if the client cancels the request.
            let _turn = turn;
            // Every app has a redirect URI, and every API has an address. The empty prefix matches
            // all values.
            let mut services = BTreeSet::new();
            for attribute in [REDIRECT_URI, API_ADDRESS] {
                services.extend(view.holders_with_prefix(attribute, "", usize::MAX)?);
            }
            let value = work(&view, Setup { services, is_open }, now)?;
            Ok(AtRevision::read_from(&view, value)?)
        };
        self.threads.run_in_pool(task).await?
    }
}

impl Effects {
    /// Adds the changes of one account.
    fn add(&mut self, changes: Vec<Change>) {
        self.gaining += u64::from(changes.iter().any(Change::is_gain));
        self.losing += u64::from(changes.iter().any(Change::is_loss));
        let capacity_left = EFFECTS_MAX - self.changes.len();
        self.changes.extend(changes.into_iter().take(capacity_left));
    }
}
