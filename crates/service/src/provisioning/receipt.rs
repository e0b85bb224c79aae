//! Receipts: which apps have confirmed the present state of an account, and what is left to do by hand.
//!
//! A receipt follows from the replicated state alone, so a client that waits for one can go on at any server.

use std::time::Duration;

use quorid_directory::{
    Action, ChangeAuthor, DirectoryHistoryReader as _, DirectoryObject, FeatureLevel, LOGIN_NAME,
    LOGOUT_NOTICE_ADDRESS, ObjectId, ObjectKind, ObjectSelector, ObjectView as _, Operation,
    RequestId, Revision, StateView as _, Time,
    access::{OpenTo, open_to},
    is_app,
    provisioning::{
        Checklist, CopyState, Deprovisioning, Line, Pause, Protocol, Question, Step, Tick, has_left,
    },
};
use quorid_node::IfNotLeader;
use quorid_state::ReadView;
use quorid_storage::Fault;
use tokio::time::{Instant, sleep};

use super::{Deliveries, Error, ReceiverView, State};
use crate::{AtRevision, Caller, ReadConsistency, ServiceError};

/// Longest time for which one request waits.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// Shortest time between two readings. Each makes a busy server commit its batch.
const PAUSE: Duration = Duration::from_millis(1);
/// Maximum number of apps that are searched for those that are open to everybody.
const APPS_MAX: usize = 1_000;
const NO_ANSWER: &str = "it has not responded yet";
const HIDDEN: &str = "it has reported an existing account for this user, but does not return that \
    account; deactivate the account in the app, and mark the app as done";

/// The state of an account in all apps that it concerns.
#[derive(Debug)]
pub struct Receipt {
    /// Login name of the account.
    pub login_name: String,
    /// Revision of the last change of the account or of its memberships.
    pub revision: Revision,
    /// Whether the account is a person who is disabled, expired or deleted. Only then can lines be ticked off.
    pub has_left: bool,
    /// A line for each receiver, in the order of the apps' names.
    pub confirmations: Vec<Confirmation>,
    /// If she has left: a line for each app without a SCIM receiver in which she may have an account, in the same order.
    pub by_hand: Vec<Confirmation>,
}

/// One line of a receipt.
#[derive(Debug)]
pub struct Confirmation {
    /// Id of the app.
    pub app_id: ObjectId,
    /// Login name of the app.
    pub app: String,
    /// Protocol of the receiver; `None` in [`Receipt::by_hand`].
    pub protocol: Option<Protocol>,
    /// The app's answer.
    pub answer: Answer,
    /// Somebody's statement that the person is out, where the app has not confirmed it.
    pub tick: Option<TickedOff>,
}

/// An app's answer, with a text for people.
#[derive(Debug, PartialEq, Eq)]
pub enum Answer {
    /// It has confirmed. The text is a remark, or empty.
    Confirmed(String),
    /// It was never known to have an account, and searches find none. The text is a remark.
    NoAccountFound(String),
    /// It has not confirmed, but may still do so without anybody's help.
    Pending(String),
    /// It has not been asked since the account changed. [`Deliveries::receipt`] asks it.
    Unasked,
    /// It does not confirm until somebody acts.
    Open(String),
}

/// The tick of a line.
#[derive(Debug)]
pub struct TickedOff {
    /// The author, for people.
    pub by: String,
    /// Its time.
    pub time: Time,
}

impl Answer {
    /// The reason why the line is open; `None` if it is not.
    #[must_use]
    pub fn obstacle(&self) -> Option<&str> {
        match self {
            Self::Confirmed(_) | Self::NoAccountFound(_) => None,
            Self::Pending(why) | Self::Open(why) => Some(why),
            Self::Unasked => Some(NO_ANSWER),
        }
    }
}

impl Receipt {
    /// Number of apps that have not confirmed that a user who has left is out, and that nobody has marked as done.
    #[must_use]
    pub fn open_tasks(&self) -> usize {
        let lines = self.confirmations.iter().chain(&self.by_hand);
        let open = lines.filter(|line| line.tick.is_none() && line.answer.obstacle().is_some());
        open.filter(|_| self.has_left).count()
    }
}

impl Confirmation {
    /// Whether waiting may close the line.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        self.tick.is_none() && matches!(self.answer, Answer::Pending(_) | Answer::Unasked)
    }
}

impl Deliveries<'_> {
    /// Returns the receipt of an account, which may be deleted. Waits up to `wait` while an answer is pending. With `asks_anew`,
    /// no earlier answer counts as evidence that a person is out.
    pub async fn receipt(
        self,
        caller: &Caller,
        account: &ObjectSelector,
        wait: Duration,
        mut asks_anew: bool,
    ) -> Result<AtRevision<Receipt>, ServiceError> {
        self.service.read_barrier_if_leader_answers(caller).await?;
        self.service
            .permissions()
            .authorize(
                caller,
                Action::ReadHistory(None),
                "reading the deprovisioning status",
            )
            .await?;
        let until = Instant::now() + wait.min(WAIT_MAX);
        let (account, mut receipt, checklist) = loop {
            let (account, receipt, checklist) = self.read_receipt(account)?;
            let lines = receipt.value.confirmations.iter();
            let unasked = lines.filter(|line| {
                line.protocol == Some(Protocol::Scim)
                    && (asks_anew || line.answer == Answer::Unasked)
            });
            let apps = Vec::from_iter(unasked.map(|line| line.app_id));
            let asked = self.ask(account.id, apps).await;
            if std::mem::take(&mut asks_anew) {
                asked?;
                continue;
            }
            // Without a leader, the line stays pending.
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero()
                || !receipt
                    .value
                    .confirmations
                    .iter()
                    .any(Confirmation::is_pending)
            {
                break (account, receipt, checklist);
            }
            sleep(PAUSE).await;
            self.wait_beyond(receipt.revision, left).await?;
        };
        if receipt.value.has_left {
            receipt.value.by_hand = self.by_hand(caller, &account, checklist).await?;
        }
        Ok(receipt)
    }

    /// States that a person who has left is out of an app, or takes that back.
    pub async fn tick_off(
        self,
        caller: &Caller,
        (account, app): (&ObjectSelector, &ObjectSelector),
        is_done: bool,
        request: Option<RequestId>,
    ) -> Result<AtRevision<Receipt>, Error> {
        self.service.read_barrier(caller).await?;
        let principal = self
            .service
            .permissions()
            .authorize(
                caller,
                Action::ReadHistory(None),
                "marking offboarding tasks as done",
            )
            .await?;
        let receipt = self
            .receipt(caller, account, Duration::ZERO, false)
            .await?
            .value;
        let view = self.service.node.read()?;
        let (person, _) = find_account(&view, account)?;
        let app = view
            .find(app)?
            .map_err(|why| ServiceError::rejected(why, self.service.revision()))?;
        drop(view);
        if !receipt.has_left {
            return Err(Error::Invalid(format!(
                "{} is not a disabled, expired or deleted user",
                person.login_name()
            )));
        }
        let mut lines = receipt.confirmations.iter().chain(&receipt.by_hand);
        if !lines.any(|line| line.app_id == app.id) {
            return Err(Error::Invalid(format!(
                "the deprovisioning status of {} has no entry for {}",
                person.login_name(),
                app.login_name()
            )));
        }
        let tick = Tick {
            account: person.id,
            app: app.id,
            is_done,
        };
        self.service
            .propose_any(caller, principal, request, Operation::TickOff(tick))
            .await?;
        Ok(self.receipt(caller, account, Duration::ZERO, false).await?)
    }

    /// Lets the leader ask these apps about a person.
    async fn ask(self, account: ObjectId, apps: Vec<ObjectId>) -> Result<(), ServiceError> {
        let service = self.service;
        if !apps.is_empty() && service.node.read()?.level()? >= FeatureLevel::EVIDENCE {
            let command = service.own_command(Operation::AskReceivers(Question { account, apps }));
            service
                .propose_command(IfNotLeader::Forward, command)
                .await?;
        }
        Ok(())
    }

    pub(super) fn read_receipt(
        self,
        account: &ObjectSelector,
    ) -> Result<(DirectoryObject, AtRevision<Receipt>, Checklist), ServiceError> {
        let view = self.service.node.read()?;
        let (account, deleted) = find_account(&view, account)?;
        let of_groups = view.mentions(&account.id, None, 1)?;
        let revision = of_groups
            .into_iter()
            .fold(deleted.unwrap_or(account.version), Revision::max);
        let has_left = account.kind == ObjectKind::Person
            && (deleted.is_some() || has_left(&account, self.service.clock.now()));
        let checklist = view.checklist(&account.id)?.unwrap_or_default();
        let mut confirmations = Vec::new();
        for receiver in self.views(&view)? {
            let protocol = receiver.receiver.id.protocol;
            let answer = match protocol {
                Protocol::Scim => receiver.scim_answer(&account, &checklist)?,
                Protocol::Webhook => receiver.webhook_answer(revision)?,
            };
            if let Some(answer) = answer {
                let line = checklist.line(&receiver.app.id).filter(|_| has_left);
                confirmations.push(confirmation(
                    &view,
                    &receiver.app,
                    Some(protocol),
                    answer,
                    line,
                )?);
            }
        }
        confirmations.sort_by(|a, b| a.app.cmp(&b.app));
        let receipt = Receipt {
            login_name: account.login_name().to_owned(),
            revision,
            has_left,
            confirmations,
            by_hand: Vec::new(),
        };
        Ok((account, AtRevision::read_from(&view, receipt)?, checklist))
    }

    /// The apps that no receiver speaks for: those on the person's list, and those that were open to everybody when she left.
    pub(super) async fn by_hand(
        self,
        caller: &Caller,
        person: &DirectoryObject,
        mut checklist: Checklist,
    ) -> Result<Vec<Confirmation>, ServiceError> {
        let reading = self
            .service
            .objects()
            .reading(caller, ReadConsistency::Stale)
            .await?;
        let apps = reading.apps(APPS_MAX).await?;
        let view = &reading.view;
        let now = self.service.clock.now();
        // She may have left before there were checklists.
        if checklist.departure.is_none() {
            checklist.add_present(view, &person.id, now)?;
        }
        let left = checklist.departure.map_or(now, |departure| departure.time);
        for listed in apps {
            if let Some(app) = view.object(&listed.app.id)?
                && app.created.time <= left
                && open_to(view, &app)? == OpenTo::Everybody
            {
                checklist.add(app.id);
            }
        }
        let mut lines = Vec::new();
        for line in &checklist.lines {
            let Some(app) = view.object(&line.app)? else {
                continue;
            };
            if !app.text(Protocol::Scim.address()).is_empty() || !is_app(&app) {
                continue;
            }
            let advice = match (line.has_login, app.text(LOGOUT_NOTICE_ADDRESS).is_empty()) {
                (true, true) => {
                    "the user has logged in there; deactivate the account in the app, and revoke its sessions and \
                     tokens"
                }
                (true, false) => {
                    "the user has logged in there, and the app receives a back-channel logout; deactivate the account in the app"
                }
                (false, _) => {
                    "the user had access, but no login is recorded; deactivate the account in the app, if one exists"
                }
            };
            lines.push(confirmation(
                view,
                &app,
                None,
                Answer::Open(advice.to_owned()),
                Some(line),
            )?);
        }
        lines.sort_by(|a, b| a.app.cmp(&b.app));
        Ok(lines)
    }
}

/// An account, and the revision of its deletion if it is deleted.
fn find_account(
    view: &ReadView,
    account: &ObjectSelector,
) -> Result<(DirectoryObject, Option<Revision>), ServiceError> {
    match (view.find(account)?, view.find_deleted(account)?) {
        (Ok(account), _) => Ok((account, None)),
        (_, Ok(deleted)) => Ok((deleted.object, Some(deleted.revision))),
        (Err(missing), _) => Err(ServiceError::rejected(missing, view.revision()?)),
    }
}

fn confirmation(
    view: &ReadView,
    app: &DirectoryObject,
    protocol: Option<Protocol>,
    answer: Answer,
    line: Option<&Line>,
) -> Result<Confirmation, Fault> {
    let mut tick = None;
    if let Some(stamp) = line
        .and_then(|line| line.tick.as_ref())
        .filter(|_| answer.obstacle().is_some())
    {
        let name = match &stamp.actor {
            ChangeAuthor::Account(id) => view.text_of(id, LOGIN_NAME)?,
            ChangeAuthor::Unauthenticated | ChangeAuthor::Operator(_) => None,
        };
        tick = Some(TickedOff {
            by: name.unwrap_or_else(|| stamp.author()),
            time: stamp.time,
        });
    }
    Ok(Confirmation {
        app_id: app.id,
        app: app.login_name().to_owned(),
        protocol,
        answer,
        tick,
    })
}

impl ReceiverView {
    /// `None` if the receiver was added after the change at `revision`.
    fn webhook_answer(&self, revision: Revision) -> Result<Option<Answer>, Fault> {
        let progress = &self.receiver.progress;
        Ok(Some(if revision <= self.receiver.since {
            return Ok(None);
        } else if progress.lost_after < revision && revision <= progress.lost_until {
            Answer::Open(
                "changes from that time were skipped, or were no longer in the history".to_owned(),
            )
        } else if revision <= progress.cursor {
            Answer::Confirmed(String::new())
        } else {
            self.delay(None)?
        }))
    }

    /// `None` if the receiver has nothing to do with the account.
    fn scim_answer(
        &self,
        account: &DirectoryObject,
        checklist: &Checklist,
    ) -> Result<Option<Answer>, Fault> {
        let (plan, progress) = (self.scope()?.plan(&account.id)?, &self.receiver.progress);
        // Below the level of evidence, nobody can ask about her.
        let Some(own) = plan
            .own()
            .filter(|_| !plan.is_for_receipt || plan.evidence_after.is_some())
        else {
            // Until its lists are read, the receiver may have anybody.
            let is_unread = progress.read.is_none() && account.kind == ObjectKind::Person;
            return is_unread.then(|| self.delay(None)).transpose();
        };
        // The former cluster may have sent more than the backup knows.
        if self.receiver.pause == Some(Pause::Restored) {
            return self.delay(None).map(Some);
        }
        let error_of =
            |step: &Step| Some(step.copy.as_ref()?.error.clone()).filter(|error| !error.is_empty());
        if plan.lacks_evidence() && self.stopped().is_none() {
            let is_idle = own.copy.as_ref().is_none_or(|copy| {
                copy.state == CopyState::Inactive && copy.due.is_none_or(|due| due > self.now)
            });
            // The sender asks by itself when it comes to her departure.
            let is_ahead = checklist
                .departure
                .is_some_and(|departure| departure.revision > progress.cursor);
            if is_idle && !(is_ahead && self.status(0)?.state == State::Current) {
                return Ok(Some(Answer::Unasked));
            }
        }
        if plan.lacks_evidence() || !own.is_confirmed() {
            return self.delay(plan.steps.iter().find_map(error_of)).map(Some);
        }
        let is_out = own.wanted.state() == CopyState::Inactive;
        let mut remark = String::new();
        for step in plan.steps.iter().filter(|step| !step.is_confirmed()) {
            match error_of(step) {
                // A group gives an inactive user nothing.
                Some(error) if is_out => {
                    remark = format!("the user is inactive, but still in a group: {error}")
                }
                error => return self.delay(error).map(Some),
            }
        }
        let copy = own.copy.as_ref().expect("a confirmed step has a copy");
        let status = is_out.then(|| copy.deprovisioning(plan.evidence_after));
        if copy.due.is_some() {
            "an earlier request may still reach the app, so the status is checked again within a minute"
                .clone_into(&mut remark);
        } else if is_out && copy.id.is_empty() {
            "it has no active user with this name or email address".clone_into(&mut remark);
        }
        Ok(Some(match status {
            None | Some(Deprovisioning::Confirmed) => Answer::Confirmed(remark),
            Some(Deprovisioning::NoAccountFound) => Answer::NoAccountFound(remark),
            Some(Deprovisioning::Hidden) => Answer::Open(HIDDEN.to_owned()),
            Some(Deprovisioning::Pending) => self.delay(None)?,
        }))
    }

    /// Explains why the receiver has not confirmed. `error` is that of the account itself.
    fn delay(&self, error: Option<String>) -> Result<Answer, Fault> {
        let status = self.status(0)?;
        Ok(match (status.state, error) {
            (state, _) if state.is_stopped() => Answer::Open(status.explanation()),
            (_, Some(error)) => Answer::Pending(error),
            (State::Current | State::Comparing, None) => Answer::Pending(NO_ANSWER.to_owned()),
            (_, None) => Answer::Pending(status.explanation()),
        })
    }
}
