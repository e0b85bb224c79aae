//! Prints receivers, and what they would get.

use std::{collections::BTreeMap, pin::pin};

use clap::Args;
use futures_util::{TryStreamExt as _, stream};
use quorid_api::{PlannedDelivery, Receiver};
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

fn describe(receiver: &Receiver) -> String {
    let mut rows = Fields::default();
    rows.push("app", &receiver.app);
    rows.push(&receiver.protocol, &receiver.address);
    rows.push(
        "state",
        &format!("{}: {}", receiver.state, receiver.explanation),
    );
    rows.push(
        "cursor",
        &format!(
            "revision {}, lag {} s",
            receiver.cursor,
            receiver.lag_ms / 1_000
        ),
    );
    if !receiver.last_error.is_empty() {
        rows.push(
            "last error",
            &with_remark(&receiver.last_error, &time(receiver.last_error_time)),
        );
    }
    if receiver.protocol == "scim" {
        rows.push(
            "accounts",
            &format!(
                "{} active, {} objects failed",
                receiver.accounts, receiver.failed
            ),
        );
    }
    if receiver.read_time.is_some() {
        rows.push("compared", &time(receiver.read_time));
    }
    if receiver.existing > 0 {
        let advice = format!("quorid provisioning existing {}", receiver.app);
        rows.push(
            "existing",
            &format!(
                "{} users have an account in the app, but Quorid does not manage those accounts; \
                 to list them: {advice}",
                receiver.existing
            ),
        );
    }
    if !receiver.lacks.is_empty() {
        let names: Vec<_> = receiver
            .lacks
            .iter()
            .map(|feature| feature.name.as_str())
            .collect();
        rows.push("lacks", &names.join(", "));
    }
    if !receiver.header_fingerprint.is_empty() {
        rows.push("header", "is set");
    }
    if receiver.held_creations > 0 {
        let advice = format!(
            "quorid provisioning approve {} {}",
            receiver.app,
            receiver.held + receiver.held_creations
        );
        rows.push(
            "held",
            &format!(
                "{} creations and {} deactivations; to approve them: {advice}",
                receiver.held_creations, receiver.held
            ),
        );
    } else if receiver.held > 0 {
        rows.push(
            "held",
            &format!(
                "{0} deactivations; to approve them: quorid provisioning approve {1} {0}",
                receiver.held, receiver.app
            ),
        );
    }
    for failure in &receiver.failures {
        let name = with_remark(&failure.name, &failure.group);
        rows.push(
            "failed",
            &format!(
                "{name}: {}; next attempt at {}",
                failure.error,
                time(failure.retry_time)
            ),
        );
    }
    rows.to_text()
}

/// Prints a receiver after a change.
pub(super) fn summary(receiver: Receiver, context: &Context) -> CommandResult {
    let text = format!(
        "{} ({}): {}",
        receiver.app, receiver.protocol, receiver.explanation
    );
    context.show(&receiver, escape(&text).into_owned())
}

pub(super) async fn list(_: ListArgs, context: &Context) -> CommandResult {
    let receivers = context.client.receivers(None).await?;
    let printed = context.out.table(
        stream::iter(receivers.into_iter().map(Ok)),
        &[
            ("app", |row| row.app.clone()),
            ("protocol", |row| row.protocol.clone()),
            ("state", |row| row.state.clone()),
            ("lag", |row| format!("{} s", row.lag_ms / 1_000)),
            ("failed", |row| row.failed.to_string()),
            ("details", |row| row.explanation.clone()),
        ],
    );
    printed.await
}

pub(super) async fn show(selection: Selection, context: &Context) -> CommandResult {
    for receiver in selection.receivers(context).await? {
        context.show(&receiver, describe(&receiver))?;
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
    let counts: Vec<_> = counts
        .iter()
        .map(|(action, count)| format!("{count} {action}"))
        .collect();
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
        let text = with_remark(&user.name, &format!("remote ID {}", user.detail));
        context.out.result(
            &json!({"login_name": user.name, "remote_id": user.detail}),
            escape(&text),
        )?;
    }
    Ok(())
}
