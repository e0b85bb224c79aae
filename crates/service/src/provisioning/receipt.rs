//! Deprovisioning status: which apps have confirmed the current state of an account, and what must
//! still be done manually.
//!
//! A deprovisioning status follows from the replicated state alone, so a client that waits for one
//! can continue at any server.
//!
//! The status has a *line* for each target (an app's SCIM server or webhook endpoint), and for each
//! app that needs manual work. A user has *left* if they are disabled, expired or deleted. Their
//! stored *checklist* has that departure, the apps that they had access to, and the lines that were
//! marked as done. A *copy* is the stored record of what a SCIM target has of an object.

use std::{collections::BTreeSet, time::Duration};

use quorid_directory::{
    Action, ChangeAuthor, DirectoryHistoryReader as _, DirectoryObject, LOGIN_NAME,
    LOGOUT_NOTICE_ADDRESS, ObjectId, ObjectKind, ObjectSelector, ObjectView as _, Operation,
    Principal, REDIRECT_URI, RequestId, Revision, StateView as _, Time,
    access::{OpenTo, open_to},
    app::is_behind_proxy,
    is_app,
    provisioning::{
        Checklist, CopyState, Deprovisioning, DoneMark, Line, Pause, Plan, Protocol, Recheck, Step,
        has_left,
    },
};
use quorid_node::IfNotLeader;
use quorid_state::ReadView;
use quorid_storage::Fault;
use tokio::time::{Instant, sleep};

use super::{Deliveries, Error, State, TargetView, invalid};
use crate::{AtRevision, Caller, ServiceError, model::objects::or_rejected};

/// Longest time for which one request waits.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// Minimum time between two reads of the status, because each read makes a busy server commit its
/// batch.
const POLL_PAUSE: Duration = Duration::from_millis(1);
const NO_ANSWER: &str = "it has not responded yet";
const HIDDEN: &str = "it has reported an existing account for this user, but does not return that \
    account; deactivate the account in the app, and mark the app as done";
const NOT_FOUND: &str = "the user had access, but searches find no account; some apps hide local \
    accounts, so deactivate the account in the app, if one exists";

/// The state of an account in all apps that it concerns.
#[derive(Debug)]
pub struct DeprovisioningStatus {
    /// Username of the account.
    pub login_name: String,
    /// Revision of the last change of the account or of its memberships.
    pub revision: Revision,
    /// Whether the account is a user who is disabled, expired or deleted. Only then can lines be
    /// marked as done.
    pub has_left: bool,
    /// A line for each target, in the order of the apps' names.
    pub confirmations: Vec<Confirmation>,
    /// If the user has left: a line for each app without a SCIM target in which they may have an
    /// account, in the same order.
    pub manual_tasks: Vec<Confirmation>,
}

/// One line of a deprovisioning status.
#[derive(Debug)]
pub struct Confirmation {
    /// Id of the app.
    pub app_id: ObjectId,
    /// Username of the app.
    pub app: String,
    /// Protocol of the target; `None` in [`DeprovisioningStatus::manual_tasks`].
    pub protocol: Option<Protocol>,
    /// The app's answer.
    pub answer: Answer,
    /// Set if somebody has marked the line as done although the app has not confirmed.
    pub tick: Option<MarkedDone>,
}

/// An app's answer, with a human-readable text.
#[derive(Debug, PartialEq, Eq)]
pub enum Answer {
    /// The app has confirmed. The text is a remark, or empty.
    Confirmed(String),
    /// The user has no known account in the app, and searches find none. This does not count as a
    /// confirmation.
    NoAccountFound {
        /// A remark, or empty.
        remark: String,
        /// Whether the user has left and had access to the app, so that somebody must check the app
        /// manually.
        is_task: bool,
    },
    /// The app has not confirmed yet, but may still do so without manual action.
    Pending(String),
    /// The app has not been queried since the account changed.
    /// [`Deliveries::deprovisioning_status`] queries it.
    Unasked {
        /// Whether the user neither had access to the app, nor was ever sent to it.
        is_unrelated: bool,
    },
    /// The app will not confirm without manual action.
    Open(String),
}

/// Records who marked a line as done, and when.
#[derive(Debug)]
pub struct MarkedDone {
    /// Display name of the author.
    pub by: String,
    /// Time at which the line was marked as done.
    pub time: Time,
}

impl Answer {
    /// The reason why the line is open; `None` if it is not.
    #[must_use]
    pub fn obstacle(&self) -> Option<&str> {
        match self {
            Self::Confirmed(_) => None,
            Self::NoAccountFound { is_task, .. } => is_task.then_some(NOT_FOUND),
            Self::Pending(why) | Self::Open(why) => Some(why),
            Self::Unasked { .. } => Some(NO_ANSWER),
        }
    }
}

impl DeprovisioningStatus {
    /// Number of apps that have not confirmed the deprovisioning of a user who has left, and that
    /// nobody has marked as done.
    #[must_use]
    pub fn open_tasks(&self) -> usize {
        if !self.has_left {
            return 0;
        }
        let lines = self.confirmations.iter().chain(&self.manual_tasks);
        let open = lines.filter(|line| line.tick.is_none() && line.answer.obstacle().is_some());
        open.count()
    }

    /// The apps with a SCIM target whose answer is selected.
    fn scim_apps(&self, is_selected: impl Fn(&Answer) -> bool) -> Vec<ObjectId> {
        self.confirmations
            .iter()
            .filter(|line| line.protocol == Some(Protocol::Scim) && is_selected(&line.answer))
            .map(|line| line.app_id)
            .collect()
    }
}

impl Confirmation {
    /// Whether waiting may close the line.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        self.tick.is_none() && matches!(self.answer, Answer::Pending(_) | Answer::Unasked { .. })
    }

    /// Whether no answer of the app can close the line.
    #[must_use]
    pub fn is_manual(&self) -> bool {
        self.protocol.is_none() || matches!(self.answer, Answer::NoAccountFound { .. })
    }
}

impl Deliveries<'_> {
    /// Checks that the client may read the deprovisioning status of all users.
    pub(super) async fn authorize_status(self, caller: &Caller) -> Result<Principal, ServiceError> {
        let what = "reading the deprovisioning status";
        self.service.authorize_auditor(caller, what).await
    }

    /// Whether the client has a token without the write scope, whatever its role.
    fn has_read_only_token(self, caller: &Caller, principal: &Principal) -> Result<bool, Fault> {
        let view = self.service.node.read()?;
        let permissions = self.service.permissions();
        let checked = permissions.check_permission(caller, &view, principal, Action::Operate);
        Ok(checked.is_err_and(|error| error.is_out_of_scope()))
    }

    /// Returns the deprovisioning status of an account, which may be deleted. Waits up to `wait`
    /// while an answer is pending. With `asks_anew`, earlier answers are ignored, and the SCIM
    /// targets are queried again. A dry run queries no target.
    pub async fn deprovisioning_status(
        self,
        caller: &Caller,
        account: &ObjectSelector,
        wait: Duration,
        asks_anew: bool,
    ) -> Result<AtRevision<DeprovisioningStatus>, ServiceError> {
        self.service.read_barrier_if_leader_answers(caller).await?;
        let principal = self.authorize_status(caller).await?;
        if asks_anew && !caller.dry_run {
            let (account, status, _) = self.read_deprovisioning_status(account)?;
            let apps = status.value.scim_apps(|_| true);
            if !apps.is_empty() && self.has_read_only_token(caller, &principal)? {
                self.service.rechecks.wait_for_turn().await;
            }
            self.query_targets(account.id, apps).await?;
        }
        let deadline = Instant::now() + wait.min(WAIT_MAX);
        // Query the SCIM targets that have not been asked, and poll until no answer is pending or
        // the deadline passes.
        let (mut status, checklist) = loop {
            let (account, status, checklist) = self.read_deprovisioning_status(account)?;
            let is_unasked = |answer: &Answer| matches!(answer, Answer::Unasked { .. });
            if !caller.dry_run {
                let apps = status.value.scim_apps(is_unasked);
                // Ignore a failure: without a leader, the line just stays pending.
                let _ = self.query_targets(account.id, apps).await;
            }
            let may_answer = |line: &Confirmation| {
                line.is_pending() && !(caller.dry_run && is_unasked(&line.answer))
            };
            let remaining = deadline.saturating_duration_since(Instant::now());
            let lines = &status.value.confirmations;
            if remaining.is_zero() || !lines.iter().any(may_answer) {
                break (status, checklist);
            }
            sleep(POLL_PAUSE).await;
            self.wait_beyond(status.revision, remaining).await?;
        };
        if status.value.has_left {
            let apps_for_everybody = apps_open_to_everybody(&self.service.node.read()?)?;
            status.value.manual_tasks = self.manual_tasks(&apps_for_everybody, checklist)?;
        }
        Ok(status)
    }

    /// Marks the offboarding task of a user at an app as done, or reopens it.
    pub async fn mark_done(
        self,
        caller: &Caller,
        (account, app): (&ObjectSelector, &ObjectSelector),
        is_done: bool,
        request: Option<RequestId>,
    ) -> Result<AtRevision<DeprovisioningStatus>, Error> {
        self.service.read_barrier(caller).await?;
        let what = "marking offboarding tasks as done";
        let principal = self.service.authorize_auditor(caller, what).await?;
        let wait = Duration::ZERO;
        let asks_anew = false;
        let status = self
            .deprovisioning_status(caller, account, wait, asks_anew)
            .await?
            .value;
        let view = self.service.node.read()?;
        let (user, _) = find_account(&view, account)?;
        let app = or_rejected(&view, view.find(app)?)?;
        drop(view);
        let username = user.username();
        if !status.has_left {
            return invalid(format!(
                "{username} is not a disabled, expired or deleted user"
            ));
        }
        let mut lines = status.confirmations.iter().chain(&status.manual_tasks);
        if !lines.any(|line| line.app_id == app.id) {
            return invalid(format!(
                "the deprovisioning status of {username} has no entry for {}",
                app.username()
            ));
        }
        let mark = DoneMark {
            account: user.id,
            app: app.id,
            is_done,
        };
        self.service
            .propose_any(caller, principal, request, Operation::MarkDone(mark))
            .await?;
        Ok(self
            .deprovisioning_status(caller, account, wait, asks_anew)
            .await?)
    }

    /// Makes the leader query these apps about a user.
    async fn query_targets(
        self,
        account: ObjectId,
        apps: Vec<ObjectId>,
    ) -> Result<(), ServiceError> {
        let service = self.service;
        if !apps.is_empty() {
            let command = service.own_command(Operation::RecheckTargets(Recheck { account, apps }));
            service
                .propose_command(IfNotLeader::Forward, command)
                .await?;
        }
        Ok(())
    }

    /// Reads the account, its status and its checklist from this server's state. The status has no
    /// `manual_tasks` yet.
    pub(super) fn read_deprovisioning_status(
        self,
        account: &ObjectSelector,
    ) -> Result<(DirectoryObject, AtRevision<DeprovisioningStatus>, Checklist), ServiceError> {
        let view = self.service.node.read()?;
        let (account, deleted_at) = find_account(&view, account)?;
        // At most one: the latest change of a group that the account joined or left, or its
        // deletion.
        let last_mention = view.mentions(&account.id, None, 1)?;
        // The revision that the apps must confirm: the deletion or last change of the account, or
        // the last change of its memberships if that is later.
        let revision = last_mention
            .into_iter()
            .fold(deleted_at.unwrap_or(account.version), Revision::max);
        let has_left = account.kind == ObjectKind::User
            && (deleted_at.is_some() || has_left(&account, self.service.clock.now()));
        let mut checklist = view.checklist(&account.id)?.unwrap_or_default();
        // The user may have left before there were checklists.
        if has_left && checklist.departure.is_none() {
            checklist.add_current_apps(&view, &account.id, self.service.clock.now())?;
        }
        let mut confirmations = Vec::new();
        for target in self.views(&view)? {
            let protocol = target.target.id.protocol;
            let answer = match protocol {
                Protocol::Scim => {
                    let had_access = has_left && had_access(&view, &checklist, &target.app)?;
                    target.scim_answer(&account, &checklist, had_access)?
                }
                Protocol::Webhook => target.webhook_answer(revision)?,
            };
            if let Some(answer) = answer {
                let app = &target.app;
                // Only the line of a user who has left can be marked as done.
                let line = if has_left {
                    checklist.line(&app.id)
                } else {
                    None
                };
                confirmations.push(confirmation(&view, app, Some(protocol), answer, line)?);
            }
        }
        confirmations.sort_by(|a, b| a.app.cmp(&b.app));
        let status = DeprovisioningStatus {
            login_name: account.username().to_owned(),
            revision,
            has_left,
            confirmations,
            manual_tasks: Vec::new(),
        };
        Ok((account, AtRevision::read_from(&view, status)?, checklist))
    }

    /// The lines for apps without a SCIM target: those on the user's checklist, and those among
    /// `apps_for_everybody` that existed when the user left.
    pub(super) fn manual_tasks(
        self,
        apps_for_everybody: &[DirectoryObject],
        mut checklist: Checklist,
    ) -> Result<Vec<Confirmation>, ServiceError> {
        let view = &self.service.node.read()?;
        for app in apps_for_everybody {
            if existed_at_departure(&checklist, app) {
                checklist.add(app.id);
            }
        }
        let mut lines = Vec::new();
        for line in &checklist.lines {
            let Some(app) = view.object(&line.app)? else {
                continue;
            };
            if !app.text(Protocol::Scim.url_attribute()).is_empty() || !is_app(&app) {
                continue;
            }
            let Some(advice) = manual_step(&app, line) else {
                continue;
            };
            let answer = Answer::Open(advice.to_owned());
            lines.push(confirmation(view, &app, None, answer, Some(line))?);
        }
        lines.sort_by(|a, b| a.app.cmp(&b.app));
        Ok(lines)
    }
}

/// All objects with a redirect URI, in the order of their ids.
pub(super) fn apps(view: &ReadView) -> Result<Vec<DirectoryObject>, Fault> {
    let holders = view.holders_with_prefix(REDIRECT_URI, "", usize::MAX)?;
    let ids: BTreeSet<_> = holders.into_iter().collect();
    ids.iter()
        .filter_map(|id| view.object(id).transpose())
        .collect()
}

pub(super) fn apps_open_to_everybody(view: &ReadView) -> Result<Vec<DirectoryObject>, Fault> {
    let mut open = Vec::new();
    for app in apps(view)? {
        if open_to(view, &app)? == OpenTo::Everybody {
            open.push(app);
        }
    }
    Ok(open)
}

/// Whether a user who has left had access to an app, or has logged in there.
fn had_access(
    view: &ReadView,
    checklist: &Checklist,
    app: &DirectoryObject,
) -> Result<bool, Fault> {
    Ok(checklist.line(&app.id).is_some()
        || (existed_at_departure(checklist, app) && open_to(view, app)? == OpenTo::Everybody))
}

/// Whether the app was created before the user left. True if no departure is recorded.
fn existed_at_departure(checklist: &Checklist, app: &DirectoryObject) -> bool {
    let departure = checklist.departure;
    departure.is_none_or(|departure| app.created.time <= departure.time)
}

/// What an admin must do in an app without a SCIM target; `None` if there is nothing to do.
fn manual_step(app: &DirectoryObject, line: &Line) -> Option<&'static str> {
    if is_behind_proxy(app) {
        // Nobody reaches such an app without a recorded login.
        return line.has_login.then_some(
            "the user has logged in there, and the proxy now denies access; if the app has \
             accounts that work without the proxy, such as over SSH, deactivate the account",
        );
    }
    Some(if !line.has_login {
        "the user had access, but no login is recorded; deactivate the account in the app, if one \
         exists"
    } else if app.text(LOGOUT_NOTICE_ADDRESS).is_empty() {
        "the user has logged in there; deactivate the account in the app, and revoke its sessions \
         and tokens"
    } else {
        "the user has logged in there, and the app receives a back-channel logout; deactivate the \
         account in the app"
    })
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

/// Builds a line of the status. `line` is the app's entry in the stored checklist. Its mark as done
/// is shown only while the answer leaves the task open.
fn confirmation(
    view: &ReadView,
    app: &DirectoryObject,
    protocol: Option<Protocol>,
    answer: Answer,
    line: Option<&Line>,
) -> Result<Confirmation, Fault> {
    let mut tick = None;
    if let Some(stamp) = line.and_then(|line| line.done_mark.as_ref())
        && answer.obstacle().is_some()
    {
        let name = match &stamp.actor {
            ChangeAuthor::Account(id) => view.text_of(id, LOGIN_NAME)?,
            ChangeAuthor::Unauthenticated | ChangeAuthor::Admin(_) => None,
        };
        tick = Some(MarkedDone {
            by: name.unwrap_or_else(|| stamp.author()),
            time: stamp.time,
        });
    }
    Ok(Confirmation {
        app_id: app.id,
        app: app.username().to_owned(),
        protocol,
        answer,
        tick,
    })
}

/// The error of the last request for a step; `None` if there was none.
fn step_error(step: &Step) -> Option<String> {
    let error = &step.copy.as_ref()?.error;
    (!error.is_empty()).then(|| error.clone())
}

impl TargetView {
    /// Whether the change at `revision` was delivered to this webhook endpoint. `None` if the
    /// target was added after that change.
    fn webhook_answer(&self, revision: Revision) -> Result<Option<Answer>, Fault> {
        let progress = &self.target.progress;
        if revision <= self.target.added_revision {
            return Ok(None);
        }
        // The changes after `lost_after`, up to `lost_until`, were never delivered, although the
        // cursor has passed them.
        let answer = if progress.lost_after < revision && revision <= progress.lost_until {
            Answer::Open(
                "changes from that time were skipped, or were no longer in the history".to_owned(),
            )
        } else if revision <= progress.cursor {
            Answer::Confirmed(String::new())
        } else {
            self.unconfirmed_answer(None)?
        };
        Ok(Some(answer))
    }

    /// The answer of this SCIM target about an account. `None` if the target has nothing to do with
    /// the account. `had_access` is whether the user has left, and had access to the app.
    fn scim_answer(
        &self,
        account: &DirectoryObject,
        checklist: &Checklist,
        had_access: bool,
    ) -> Result<Option<Answer>, Fault> {
        let plan = self.scope()?.plan(&account.id)?;
        // A plan has a step for the account, and one for each of its memberships. If the user has
        // left and was never sent to the target, the plan matters only if the target must give
        // *evidence*: a response after `evidence_after` that shows no active account there.
        let was_never_sent = plan.is_for_checklist;
        let is_needless = was_never_sent && plan.evidence_after.is_none();
        let account_step = if is_needless { None } else { plan.own_step() };
        let Some(account_step) = account_step else {
            // Until the target's accounts have been listed, it may have an account for any user.
            let may_have_unknown_account =
                self.target.progress.last_listing.is_none() && account.kind == ObjectKind::User;
            return may_have_unknown_account
                .then(|| self.unconfirmed_answer(None))
                .transpose();
        };
        // Before the restore, the cluster may have sent changes that the backup does not record.
        if self.target.pause == Some(Pause::Restored) {
            return self.unconfirmed_answer(None).map(Some);
        }
        if plan.lacks_evidence() && self.needs_query(account_step, checklist)? {
            let is_unrelated = was_never_sent && !had_access;
            return Ok(Some(Answer::Unasked { is_unrelated }));
        }
        let answer = if plan.lacks_evidence() || !account_step.is_confirmed() {
            self.unconfirmed_answer(plan.steps.iter().find_map(step_error))?
        } else {
            self.confirmed_account_answer(&plan, account_step, had_access)?
        };
        Ok(Some(answer))
    }

    /// Whether this SCIM target must be queried for the evidence that is missing. It need not be if
    /// it is stopped, or if its sender is about to contact it about this user anyway.
    fn needs_query(&self, account_step: &Step, checklist: &Checklist) -> Result<bool, Fault> {
        if self.stopped().is_some() {
            return Ok(false);
        }
        let has_request_due = account_step.copy.as_ref().is_some_and(|copy| {
            copy.state != CopyState::Inactive || copy.retry_at.is_some_and(|due| due <= self.now)
        });
        if has_request_due {
            return Ok(false);
        }
        // The sender queries the target itself once its cursor reaches the user's departure. That
        // is soon only if the target is up to date.
        let is_departure_unsent = checklist
            .departure
            .is_some_and(|departure| departure.revision > self.target.progress.cursor);
        let is_sent_soon = is_departure_unsent && self.status()?.state == State::Current;
        Ok(!is_sent_soon)
    }

    /// The answer of this SCIM target once it has confirmed the step of the account itself. The
    /// memberships, or other accounts of the user at the target, can still keep the line open.
    fn confirmed_account_answer(
        &self,
        plan: &Plan,
        account_step: &Step,
        had_access: bool,
    ) -> Result<Answer, Fault> {
        let is_deactivated = account_step.desired_state.copy_state() == CopyState::Inactive;
        let mut remark = String::new();
        for membership in plan.steps.iter().filter(|step| !step.is_confirmed()) {
            match step_error(membership) {
                // A remaining membership gives a deactivated user no access.
                Some(error) if is_deactivated => {
                    remark = format!("the user is inactive, but still in a group: {error}")
                }
                error => return self.unconfirmed_answer(error),
            }
        }
        let copy = account_step
            .copy
            .as_ref()
            .expect("a confirmed step has a copy");
        if copy.retry_at.is_some() {
            "an earlier request may still reach the app, so the status is checked again within a minute"
                .clone_into(&mut remark);
        } else if is_deactivated && copy.id.is_empty() {
            "it has no active user with this name or email address".clone_into(&mut remark);
        }
        if !is_deactivated {
            return Ok(Answer::Confirmed(remark));
        }
        Ok(match copy.deprovisioning(plan.evidence_after) {
            Deprovisioning::Confirmed => Answer::Confirmed(remark),
            Deprovisioning::NoAccountFound => Answer::NoAccountFound {
                remark,
                is_task: had_access,
            },
            Deprovisioning::Hidden => Answer::Open(HIDDEN.to_owned()),
            Deprovisioning::Pending => self.unconfirmed_answer(None)?,
        })
    }

    /// Explains why the target has not confirmed. `error` is the last error of a step for the
    /// account or one of its memberships.
    fn unconfirmed_answer(&self, error: Option<String>) -> Result<Answer, Fault> {
        let status = self.status()?;
        Ok(match (status.state, error) {
            (state, _) if state.is_stopped() => Answer::Open(status.explanation()),
            (_, Some(error)) => Answer::Pending(error),
            (State::Current | State::Comparing, None) => Answer::Pending(NO_ANSWER.to_owned()),
            (_, None) => Answer::Pending(status.explanation()),
        })
    }
}
