//! Receipts: which apps have confirmed the present state of an account, and what is left to do by hand.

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
const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Args, Debug)]
pub(crate) struct ReceiptArgs {
    /// Username, email address or UUID of the account; deleted accounts are also accepted
    #[arg(value_name = "USERNAME")]
    login_name: String,
    /// Check the apps again and wait until each has confirmed, for up to 30 s or the time set by
    /// --timeout
    #[arg(long)]
    wait: bool,
    /// Also fail if an app without a SCIM target or webhook is not yet marked as done
    #[arg(long)]
    strict: bool,
}

#[derive(Args, Debug)]
pub(crate) struct TickArgs {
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

/// The lines of the receivers, and those of the other apps.
#[derive(Serialize)]
pub(crate) struct Receipt {
    pub(crate) receipt: Vec<Confirmation>,
    pub(crate) by_hand: Vec<Confirmation>,
    #[serde(skip)]
    login_name: String,
}

fn is_open(line: &Confirmation) -> bool {
    !line.confirmed && line.ticked_by.is_empty()
}

fn describe(line: &Confirmation) -> String {
    let answer = if line.no_account_found {
        with_remark("no account found", &line.remark)
    } else if line.confirmed {
        with_remark("has confirmed", &line.remark)
    } else if !is_open(line) {
        let tick = format!(
            "marked as done by {} at {}",
            line.ticked_by,
            time(line.tick_time)
        );
        // A receiver may say otherwise by now.
        if line.protocol.is_empty() {
            tick
        } else {
            format!("{tick}, though not confirmed: {}", line.reason)
        }
    } else if line.protocol.is_empty() {
        format!("manual step: {}", line.reason)
    } else {
        format!("has NOT confirmed: {}", line.reason)
    };
    escape(&format!(
        "  {}: {answer}",
        with_remark(&line.app, &line.protocol)
    ))
    .into_owned()
}

impl Receipt {
    fn new(receipt: proto::Receipt, login_name: &str) -> Self {
        Self {
            receipt: receipt.confirmations,
            by_hand: receipt.by_hand,
            login_name: login_name.to_owned(),
        }
    }

    /// Waits for the confirmations. Unless the account `has_just_left`, the apps are asked anew.
    pub(crate) async fn wait(
        account: &AccountName,
        login_name: &str,
        has_just_left: bool,
        context: &Context,
    ) -> CommandResult<Self> {
        let wait = context.timeout.unwrap_or(PATIENCE);
        let receipt = if has_just_left {
            context.client.receipt(account, wait).await?
        } else {
            context.client.fresh_receipt(account, wait).await?
        };
        Ok(Self::new(receipt, login_name))
    }

    pub(crate) fn to_text(&self) -> String {
        let mut lines = Vec::from_iter(self.receipt.iter().map(describe));
        if lines.is_empty() {
            lines.push("this account is not provisioned to any app".to_owned());
        }
        lines.extend(self.by_hand.iter().map(describe));
        if self.by_hand.iter().any(is_open) {
            lines.push(format!(
                "after you complete an app's manual step, run: quorid provisioning mark-done {} \
                 APP",
                escape(&self.login_name)
            ));
        }
        lines.join("\n")
    }

    /// Fails unless every receiver has confirmed, or is ticked off.
    pub(crate) fn check(&self) -> CommandResult {
        let missing = open_apps(&self.receipt);
        let Some(first) = missing.first() else {
            return Ok(());
        };
        let message = format!("not confirmed by {}", missing.join(", "));
        Err(CommandFailure::partly_done(Cause::NotDelivered, message)
            .hint(format!("quorid provisioning show {first}")))
    }
}

fn open_apps(lines: &[Confirmation]) -> Vec<&str> {
    let mut apps = Vec::from_iter(
        lines
            .iter()
            .filter(|line| is_open(line))
            .map(|line| line.app.as_str()),
    );
    apps.dedup();
    apps
}

pub(super) async fn show(args: ReceiptArgs, context: &Context) -> CommandResult {
    let account = context.user(&args.login_name).await?;
    let receipt = if args.wait {
        Receipt::wait(&account, &args.login_name, false, context).await?
    } else {
        Receipt::new(
            context.client.receipt(&account, Duration::ZERO).await?,
            &args.login_name,
        )
    };
    context.show(&receipt, receipt.to_text())?;
    receipt.check()?;
    let left = open_apps(&receipt.by_hand);
    if args.strict && !left.is_empty() {
        return Err(CommandFailure::partly_done(
            Cause::NotDelivered,
            format!("not marked as done: {}", left.join(", ")),
        ));
    }
    Ok(())
}

pub(super) async fn tick(args: TickArgs, context: &Context) -> CommandResult {
    let account = context.user(&args.login_name).await?;
    let mut receipt = proto::Receipt::default();
    for app in &args.apps {
        receipt = context
            .client
            .tick_off(&account, &AccountName::meant_by(app), !args.undo)
            .await?;
    }
    let receipt = Receipt::new(receipt, &args.login_name);
    context.show(&receipt, receipt.to_text())
}
