//! Prints receivers, and what they would get.

use std::{collections::BTreeMap, pin::pin};

use clap::Args;
use futures_util::{TryStreamExt as _, stream};
use quorid_api::{PlannedDelivery, Receiver, proto::FailedDelivery};
use serde::Serialize;
use serde_json::json;

use super::{AppArgs, Selection};
use crate::shared::{
    context::Context,
    errors::CommandResult,
    record::{Fields, time, with_remark},
    terminal::escape,
};

#[derive(Args, Debug)]
pub(crate) struct ListArgs {}

/// A receiver, with the names of the API.
#[derive(Serialize)]
struct Output {
    app: String,
    protocol: String,
    address: String,
    state: String,
    explanation: String,
    cursor: u64,
    lag_ms: u64,
    last_error: String,
    last_error_time: String,
    accounts: u64,
    failed: u64,
    failures: Vec<Failure>,
    held: u64,
    read_time: String,
    held_creations: u64,
    existing: u64,
    lacks: Vec<String>,
    has_header: bool,
}

#[derive(Serialize)]
struct Failure {
    id: String,
    name: String,
    group: String,
    error: String,
    retry_time: String,
}

impl From<Receiver> for Output {
    fn from(it: Receiver) -> Self {
        let failure = |FailedDelivery {
                           id,
                           name,
                           group,
                           error,
                           retry_time,
                       }| Failure {
            id,
            name,
            group,
            error,
            retry_time: time(retry_time),
        };
        Self {
            app: it.app,
            protocol: it.protocol,
            address: it.address,
            state: it.state,
            explanation: it.explanation,
            cursor: it.cursor,
            lag_ms: it.lag_ms,
            last_error: it.last_error,
            last_error_time: time(it.last_error_time),
            accounts: it.accounts,
            failed: it.failed,
            failures: it.failures.into_iter().map(failure).collect(),
            held: it.held,
            read_time: time(it.read_time),
            held_creations: it.held_creations,
            existing: it.existing,
            lacks: it.lacks.into_iter().map(|feature| feature.name).collect(),
            has_header: !it.header_fingerprint.is_empty(),
        }
    }
}

impl Output {
    fn to_text(&self) -> String {
        let mut rows = Fields::default();
        rows.push("app", &self.app);
        rows.push(&self.protocol, &self.address);
        rows.push("state", &format!("{}: {}", self.state, self.explanation));
        rows.push(
            "cursor",
            &format!("revision {}, lag {} s", self.cursor, self.lag_ms / 1_000),
        );
        if !self.last_error.is_empty() {
            rows.push(
                "last error",
                &with_remark(&self.last_error, &self.last_error_time),
            );
        }
        if self.protocol == "scim" {
            rows.push(
                "accounts",
                &format!("{} active, {} objects failed", self.accounts, self.failed),
            );
        }
        if !self.read_time.is_empty() {
            rows.push("compared", &self.read_time);
        }
        if self.existing > 0 {
            let advice = format!("quorid delivery existing {}", self.app);
            rows.push(
                "existing",
                &format!(
                    "{} persons have an account there that is not from here: {advice}",
                    self.existing
                ),
            );
        }
        if !self.lacks.is_empty() {
            rows.push("lacks", &self.lacks.join(", "));
        }
        if self.has_header {
            rows.push("header", "is set");
        }
        if self.held_creations > 0 {
            let advice = format!(
                "quorid delivery approve {} {}",
                self.app,
                self.held + self.held_creations
            );
            rows.push(
                "held",
                &format!(
                    "{} creations and {} deactivations; to allow them: {advice}",
                    self.held_creations, self.held
                ),
            );
        } else if self.held > 0 {
            rows.push(
                "held",
                &format!(
                    "{0} deactivations; to allow them: quorid delivery approve {1} {0}",
                    self.held, self.app
                ),
            );
        }
        for it in &self.failures {
            let name = with_remark(&it.name, &it.group);
            rows.push(
                "failed",
                &format!("{name}: {}; next attempt at {}", it.error, it.retry_time),
            );
        }
        rows.to_text()
    }
}

/// Prints a receiver after a change.
pub(super) fn summary(receiver: Receiver, context: &Context) -> CommandResult {
    let it = Output::from(receiver);
    context.show(
        &it,
        escape(&format!("{} ({}): {}", it.app, it.protocol, it.explanation)).into_owned(),
    )
}

pub(super) async fn list(_: ListArgs, context: &Context) -> CommandResult {
    let receivers = context.client.receivers(None).await?;
    let printed = context.out.table(
        stream::iter(receivers.into_iter().map(|it| Ok(Output::from(it)))),
        &[
            ("app", |it| it.app.clone()),
            ("protocol", |it| it.protocol.clone()),
            ("state", |it| it.state.clone()),
            ("lag", |it| format!("{} s", it.lag_ms / 1_000)),
            ("failed", |it| it.failed.to_string()),
            ("details", |it| it.explanation.clone()),
        ],
    );
    printed.await
}

pub(super) async fn show(selection: Selection, context: &Context) -> CommandResult {
    for it in selection
        .receivers(context)
        .await?
        .into_iter()
        .map(Output::from)
    {
        context.show(&it, it.to_text())?;
    }
    Ok(())
}

pub(super) async fn plan(selection: Selection, context: &Context) -> CommandResult {
    let mut counts = BTreeMap::<String, u64>::new();
    for Receiver { protocol, .. } in selection.receivers(context).await? {
        let mut planned = pin!(
            context
                .client
                .planned_deliveries(&selection.app.name(), &protocol)
        );
        while let Some(PlannedDelivery {
            action,
            name,
            detail,
        }) = planned.try_next().await?
        {
            let json =
                json!({"protocol": protocol, "action": action, "name": name, "detail": detail});
            context.out.result(
                &json,
                escape(&format!("{action} {}", with_remark(&name, &detail))),
            )?;
            *counts.entry(action).or_default() += 1;
        }
    }
    let counts = Vec::from_iter(
        counts
            .iter()
            .map(|(action, count)| format!("{count} {action}")),
    );
    let summary = if counts.is_empty() {
        "nothing to do".to_owned()
    } else {
        counts.join(", ")
    };
    context
        .out
        .note(&format!("dry run: {summary}; nothing was sent"));
    Ok(())
}

pub(super) async fn existing(args: AppArgs, context: &Context) -> CommandResult {
    let mut existing = pin!(context.client.existing_users(&args.name()));
    while let Some(user) = existing.try_next().await? {
        let text = with_remark(&user.name, &format!("id {} there", user.detail));
        context.out.result(
            &json!({"login_name": user.name, "remote_id": user.detail}),
            escape(&text),
        )?;
    }
    Ok(())
}
