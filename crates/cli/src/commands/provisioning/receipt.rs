//! Deprovisioning status: which apps have confirmed an account's current state, and which manual
//! steps remain.

use std::time::Duration;

use clap::Args;
use quorid_admin::{json::Json, provisioning::task_status};
use quorid_api::{
    AccountName,
    proto::{Confirmation, Receipt, confirmation::Status},
};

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

/// An account's status in provisioned apps, and in all other apps.
pub(crate) struct Checklist(pub(crate) Receipt);

fn describe(task: &Confirmation) -> String {
    let answer = match task_status(task) {
        Status::Confirmed => with_remark("has confirmed", &task.remark),
        Status::NoAccountFound => with_remark("no account found", &task.remark),
        Status::MarkedDone => {
            let done_note = format!(
                "marked as done by {} at {}",
                task.ticked_by,
                time(task.tick_time)
            );
            // A provisioned app has still not confirmed, so show its reason too.
            if task.protocol.is_empty() {
                done_note
            } else {
                format!("{done_note}, though not confirmed: {}", task.reason)
            }
        }
        Status::ManualStep => format!("manual step: {}", task.reason),
        Status::Pending | Status::NotConfirmed | Status::Unspecified => {
            format!("has NOT confirmed: {}", task.reason)
        }
    };
    let app = with_remark(&task.app, &task.protocol);
    escape(&format!("  {app}: {answer}")).into_owned()
}

impl Checklist {
    /// Waits for the confirmations. Checks the apps again, unless the account `was_just_disabled`.
    pub(crate) async fn wait(
        account: &AccountName,
        was_just_disabled: bool,
        context: &Context,
    ) -> CommandResult<Self> {
        let wait = context.timeout.unwrap_or(DEFAULT_WAIT);
        Ok(Self(if was_just_disabled {
            context.client.receipt(account, wait).await?
        } else {
            context.client.fresh_receipt(account, wait).await?
        }))
    }

    pub(crate) fn to_text(&self, username: &str) -> String {
        let mut lines: Vec<_> = self.0.confirmations.iter().map(describe).collect();
        if lines.is_empty() {
            lines.push("this account is not provisioned to any app".to_owned());
        }
        lines.extend(self.0.by_hand.iter().map(describe));
        if !self.apps_with(&[Status::ManualStep]).is_empty() {
            lines.push(format!(
                "after you complete an app's manual step, run: quorid provisioning mark-done {} \
                 APP",
                escape(username)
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
        let tasks = self.0.confirmations.iter().chain(&self.0.by_hand);
        let mut apps: Vec<_> = tasks
            .filter(|task| statuses.contains(&task_status(task)))
            .map(|task| task.app.as_str())
            .collect();
        apps.dedup();
        apps
    }
}

pub(super) async fn show(args: StatusArgs, context: &Context) -> CommandResult {
    let account = context.user(&args.login_name).await?;
    let checklist = if args.wait {
        let was_just_disabled = false;
        Checklist::wait(&account, was_just_disabled, context).await?
    } else {
        Checklist(context.client.receipt(&account, Duration::ZERO).await?)
    };
    context.show(&Json(&checklist.0), checklist.to_text(&args.login_name))?;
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
    let mut receipt = Receipt::default();
    for app in &args.apps {
        let app = AccountName::meant_by(app);
        receipt = context.client.tick_off(&account, &app, !args.undo).await?;
    }
    let checklist = Checklist(receipt);
    context.show(&Json(&checklist.0), checklist.to_text(&args.login_name))
}
