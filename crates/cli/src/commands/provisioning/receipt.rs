//! Deprovisioning status: which apps have confirmed an account's current state, and which manual
//! steps remain.

use std::time::Duration;

use clap::Args;
use quorid_api::{
    AccountName,
    proto::{self, Confirmation},
};
use serde::Serialize;

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    record::{time, with_remark},
    terminal::escape,
};

/// Time for which a command waits for confirmations, unless `--timeout` is given.
const DEFAULT_WAIT: Duration = Duration::from_secs(30);

#[derive(Args, Debug)]
pub(crate) struct StatusArgs {
    /// Username, email address or UUID of the account; deleted accounts are also accepted
    #[arg(value_name = "USERNAME")]
    login_name: String,
    /// Check the apps again and wait until each has confirmed, for up to 30 s or the time set by
    /// --timeout
    #[arg(long)]
    wait: bool,
    /// Also fail if a manual step is not yet marked as done
    #[arg(long)]
    strict: bool,
}

#[derive(Args, Debug)]
pub(crate) struct MarkDoneArgs {
    /// Username, email address or UUID of the disabled, expired or deleted user
    #[arg(value_name = "USERNAME")]
    login_name: String,
    /// Apps in which the user no longer has an active account or a session
    #[arg(required = true)]
    apps: Vec<String>,
    /// Mark these apps as not done
    #[arg(long)]
    undo: bool,
}

/// An account's status in provisioned apps (`receipt`) and in all other apps (`by_hand`).
#[derive(Serialize)]
pub(crate) struct Checklist {
    pub(crate) receipt: Vec<Line>,
    pub(crate) by_hand: Vec<Line>,
    #[serde(skip)]
    login_name: String,
}

/// The state of the account in one app.
#[derive(Serialize)]
pub(crate) struct Line {
    app: String,
    /// `scim` or `webhook`. Empty for an app that is not provisioned.
    protocol: String,
    status: Status,
    /// Why the app has not confirmed, or what an admin has to do.
    reason: String,
    remark: String,
    /// Who marked the app as done. Empty if nobody has.
    ticked_by: String,
    tick_time: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    Confirmed,
    /// No account was found in the app, and the user had no access to it. This does not prove that
    /// there is none.
    NoAccountFound,
    MarkedDone,
    /// An admin has to deprovision the user in the app, and then mark the app as done.
    ManualStep,
    /// The app may still confirm without intervention.
    Pending,
    NotConfirmed,
}

impl From<Confirmation> for Line {
    fn from(line: Confirmation) -> Self {
        // If no account was found but the user had access to the app, `reason` says what to do, and
        // the app counts as a manual step.
        let status = if line.no_account_found && line.reason.is_empty() {
            Status::NoAccountFound
        } else if line.confirmed {
            Status::Confirmed
        } else if !line.ticked_by.is_empty() {
            Status::MarkedDone
        } else if line.no_account_found || line.protocol.is_empty() {
            Status::ManualStep
        } else if line.pending {
            Status::Pending
        } else {
            Status::NotConfirmed
        };
        Self {
            app: line.app,
            protocol: line.protocol,
            status,
            reason: line.reason,
            remark: line.remark,
            ticked_by: line.ticked_by,
            tick_time: time(line.tick_time),
        }
    }
}

impl Line {
    fn describe(&self) -> String {
        let answer = match self.status {
            Status::Confirmed => with_remark("has confirmed", &self.remark),
            Status::NoAccountFound => with_remark("no account found", &self.remark),
            Status::MarkedDone => {
                let done_note =
                    format!("marked as done by {} at {}", self.ticked_by, self.tick_time);
                // A provisioned app has still not confirmed, so show its reason too.
                if self.protocol.is_empty() {
                    done_note
                } else {
                    format!("{done_note}, though not confirmed: {}", self.reason)
                }
            }
            Status::ManualStep => format!("manual step: {}", self.reason),
            Status::Pending | Status::NotConfirmed => format!("has NOT confirmed: {}", self.reason),
        };
        let app = with_remark(&self.app, &self.protocol);
        escape(&format!("  {app}: {answer}")).into_owned()
    }
}

impl Checklist {
    fn new(receipt: proto::Receipt, username: &str) -> Self {
        Self {
            receipt: receipt.confirmations.into_iter().map(Line::from).collect(),
            by_hand: receipt.by_hand.into_iter().map(Line::from).collect(),
            login_name: username.to_owned(),
        }
    }

    /// Waits for the confirmations. Checks the apps again, unless the account `was_just_disabled`.
    pub(crate) async fn wait(
        account: &AccountName,
        username: &str,
        was_just_disabled: bool,
        context: &Context,
    ) -> CommandResult<Self> {
        let wait = context.timeout.unwrap_or(DEFAULT_WAIT);
        let receipt = if was_just_disabled {
            context.client.receipt(account, wait).await?
        } else {
            context.client.fresh_receipt(account, wait).await?
        };
        Ok(Self::new(receipt, username))
    }

    pub(crate) fn to_text(&self) -> String {
        let mut lines: Vec<_> = self.receipt.iter().map(Line::describe).collect();
        if lines.is_empty() {
            lines.push("this account is not provisioned to any app".to_owned());
        }
        lines.extend(self.by_hand.iter().map(Line::describe));
        if !self.apps_with(&[Status::ManualStep]).is_empty() {
            lines.push(format!(
                "after you complete an app's manual step, run: quorid provisioning mark-done {} \
                 APP",
                escape(&self.login_name)
            ));
        }
        lines.join("\n")
    }

    /// Fails if a target has not confirmed, unless that is a manual step or is marked as done.
    pub(crate) fn check(&self) -> CommandResult {
        let missing = self.apps_with(&[Status::Pending, Status::NotConfirmed]);
        let Some(first) = missing.first() else {
            return Ok(());
        };
        let message = format!("not confirmed by {}", missing.join(", "));
        Err(CommandFailure::partly_done(Cause::NotDelivered, message)
            .hint(format!("quorid provisioning show {first}")))
    }

    fn apps_with(&self, statuses: &[Status]) -> Vec<&str> {
        let lines = self.receipt.iter().chain(&self.by_hand);
        let mut apps: Vec<_> = lines
            .filter(|line| statuses.contains(&line.status))
            .map(|line| line.app.as_str())
            .collect();
        apps.dedup();
        apps
    }
}

pub(super) async fn show(args: StatusArgs, context: &Context) -> CommandResult {
    let account = context.user(&args.login_name).await?;
    let checklist = if args.wait {
        let was_just_disabled = false;
        Checklist::wait(&account, &args.login_name, was_just_disabled, context).await?
    } else {
        let status = context.client.receipt(&account, Duration::ZERO).await?;
        Checklist::new(status, &args.login_name)
    };
    context.show(&checklist, checklist.to_text())?;
    checklist.check()?;
    let manual_steps = checklist.apps_with(&[Status::ManualStep]);
    if args.strict && !manual_steps.is_empty() {
        let why = format!("not marked as done: {}", manual_steps.join(", "));
        return Err(CommandFailure::partly_done(Cause::NotDelivered, why));
    }
    Ok(())
}

pub(super) async fn mark_done(args: MarkDoneArgs, context: &Context) -> CommandResult {
    let account = context.user(&args.login_name).await?;
    let mut receipt = proto::Receipt::default();
    for app in &args.apps {
        let app = AccountName::meant_by(app);
        receipt = context.client.tick_off(&account, &app, !args.undo).await?;
    }
    let checklist = Checklist::new(receipt, &args.login_name);
    context.show(&checklist, checklist.to_text())
}
