//! Prints provisioning targets and the changes planned for them.

use std::{collections::BTreeMap, pin::pin};

use futures_util::TryStreamExt as _;
use quorid_admin::json::Json;
use quorid_api::Receiver;

use super::{AppArgs, Selection};
use crate::shared::{
    context::Context,
    errors::CommandResult,
    record::{Fields, time, with_remark},
    run::NoArgs,
    terminal::escape,
};

fn describe(target: &Receiver) -> String {
    let mut rows = Fields::default();
    rows.push("app", &target.app);
    rows.push(&target.protocol, &target.address);
    let state = format!("{}: {}", target.state, target.explanation);
    rows.push("state", &state);
    let lag_s = target.lag_ms / 1_000;
    let confirmed = format!("revision {}, lag {lag_s} s", target.cursor);
    rows.push("confirmed", &confirmed);
    let last_error = with_remark(&target.last_error, &time(target.last_error_time));
    rows.push_if(!target.last_error.is_empty(), "last error", &last_error);
    let accounts = format!(
        "{} active, {} objects failed",
        target.accounts, target.failed
    );
    rows.push_if(target.protocol == "scim", "accounts", &accounts);
    rows.push("compared", &time(target.read_time));
    if target.existing > 0 {
        let advice = format!("quorid provisioning existing {}", target.app);
        rows.push(
            "existing",
            &format!(
                "{} users have an account in the app, but Quorid does not manage those accounts; \
                 to list them: {advice}",
                target.existing
            ),
        );
    }
    let unsupported: Vec<_> = target.lacks.iter().map(|feature| &*feature.name).collect();
    rows.push("unsupported", &unsupported.join(", "));
    rows.push("events", &target.events.join(", "));
    rows.push_if(target.has_header, "header", "is set");
    // Deactivations (`held`) and creations that await an admin's approval.
    let total = target.held + target.held_creations;
    if total > 0 {
        let creations = match target.held_creations {
            0 => String::new(),
            count => format!("{count} creations and "),
        };
        let changes = format!("{creations}{} deactivations", target.held);
        let advice = format!("quorid provisioning approve {} {total}", target.app);
        rows.push("held", &format!("{changes}; to approve them: {advice}"));
    }
    for failure in &target.failures {
        let name = with_remark(&failure.name, &failure.group);
        let retry_time = time(failure.retry_time);
        let text = format!("{name}: {}; next attempt at {retry_time}", failure.error);
        rows.push("failed", &text);
    }
    rows.to_text()
}

/// Prints a target after a change.
pub(super) fn summary(target: &Receiver, context: &Context) -> CommandResult {
    let text = format!(
        "{} ({}): {}",
        target.app, target.protocol, target.explanation
    );
    context.show(&Json(target), escape(&text).into_owned())
}

pub(super) async fn list(_: NoArgs, context: &Context) -> CommandResult {
    let targets = context.client.receivers(None).await?;
    let keys = ["app", "protocol", "state", "lag", "failed", "explanation"];
    context.out.messages(&targets, &keys)
}

pub(super) async fn show(selection: Selection, context: &Context) -> CommandResult {
    for target in selection.targets(context).await? {
        context.show(&Json(&target), describe(&target))?;
    }
    Ok(())
}

pub(super) async fn plan(selection: Selection, context: &Context) -> CommandResult {
    let mut counts = BTreeMap::<String, u64>::new();
    for Receiver { protocol, .. } in selection.targets(context).await? {
        let app = selection.app.name();
        let mut planned = pin!(context.client.planned_deliveries(&app, &protocol));
        while let Some(step) = planned.try_next().await? {
            let text = format!("{} {}", step.action, with_remark(&step.name, &step.detail));
            context.out.result(&Json(&step), escape(&text))?;
            *counts.entry(step.action).or_default() += 1;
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
        context.out.result(&Json(&user), escape(&text))?;
    }
    Ok(())
}
