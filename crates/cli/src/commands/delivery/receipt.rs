//! Receipts: which apps have confirmed the present state of an account.

use std::time::Duration;

use clap::Args;
use quorid_api::AccountName;
use serde::Serialize;

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    terminal::escape,
};

/// Time for which a command waits for confirmations, unless `--timeout` is given.
const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Args, Debug)]
pub(crate) struct ReceiptArgs {
    /// Login name or UUID of the account, which may be deleted
    login_name: String,
    /// Wait until every app has confirmed, for 30 s or --timeout
    #[arg(long)]
    wait: bool,
}

/// The answers of the receivers.
#[derive(Serialize)]
pub(crate) struct Receipt(Vec<Confirmation>);

#[derive(Serialize)]
struct Confirmation {
    app: String,
    protocol: String,
    confirmed: bool,
    reason: String,
}

impl Receipt {
    pub(crate) async fn read(
        account: &AccountName,
        waits: bool,
        context: &Context,
    ) -> CommandResult<Self> {
        let wait = if waits {
            context.timeout.unwrap_or(PATIENCE)
        } else {
            Duration::ZERO
        };
        let all = context
            .client
            .receipt(account, wait)
            .await?
            .confirmations
            .into_iter();
        Ok(Self(
            all.map(|it| Confirmation {
                app: it.app,
                protocol: it.protocol,
                confirmed: it.confirmed,
                reason: it.reason,
            })
            .collect(),
        ))
    }

    pub(crate) fn to_text(&self) -> String {
        let line = |it: &Confirmation| {
            let answer = if it.confirmed {
                "has confirmed".to_owned()
            } else {
                format!("has NOT confirmed: {}", it.reason)
            };
            escape(&format!("  {} ({}): {answer}", it.app, it.protocol)).into_owned()
        };
        if self.0.is_empty() {
            return "no app gets deliveries about this account".to_owned();
        }
        Vec::from_iter(self.0.iter().map(line)).join("\n")
    }

    /// Fails unless every app has confirmed.
    pub(crate) fn check(&self) -> CommandResult {
        let mut missing = Vec::from_iter(
            self.0
                .iter()
                .filter(|it| !it.confirmed)
                .map(|it| it.app.as_str()),
        );
        missing.dedup();
        let Some(first) = missing.first() else {
            return Ok(());
        };
        let message = format!("not confirmed by {}", missing.join(", "));
        Err(CommandFailure::partly_done(Cause::NotDelivered, message)
            .hint(format!("quorid delivery show {first}")))
    }
}

pub(super) async fn show(args: ReceiptArgs, context: &Context) -> CommandResult {
    let receipt =
        Receipt::read(&AccountName::meant_by(&args.login_name), args.wait, context).await?;
    context.show(&serde_json::json!({"receipt": receipt}), receipt.to_text())?;
    receipt.check()
}
