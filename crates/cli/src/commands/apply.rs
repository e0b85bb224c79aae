//! `quorid apply`: makes the configuration of the directory equal to a file.

use std::path::PathBuf;

use clap::Args;
use quorid_api::Change;
use quorid_plans::document::{
    authors,
    difference::{Action, Difference},
    plan::{Options, Plan},
};
use serde_json::json;

use crate::{
    commands::changes,
    shared::{
        context::Context,
        document,
        errors::{Cause, CommandFailure, CommandResult},
        files::LocalFiles,
        record::time,
        terminal::escape,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid export --format toml > quorid.toml  a first file
  quorid apply quorid.toml --dry-run
  quorid apply quorid.toml --prune
  quorid apply quorid.toml --check           exit code 1 if somebody has changed something
  quorid apply --schema > quorid.schema.json for editors

The file has [settings] and [sso], and lists of attribute, group, service, provider, app and receiver. Persons come by
`quorid import` or SCIM. With managed_by = \"NAME\" in its first line, the file owns its objects: --prune deletes those that
it no longer has, and its groups and services lose the attributes that it leaves out.";

#[derive(Args, Debug)]
pub(crate) struct ApplyArgs {
    /// TOML or JSON file; `-` is standard input
    #[arg(required_unless_present = "schema")]
    file: Option<PathBuf>,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
    /// Delete the objects that the file owns and no longer has
    #[arg(long)]
    prune: bool,
    /// Change nothing, name who made each difference, and fail if there is one
    #[arg(long, conflicts_with = "dry_run")]
    check: bool,
    /// Print the JSON Schema of the file
    #[arg(long, conflicts_with = "file")]
    pub(crate) schema: bool,
}

pub(crate) async fn run(args: ApplyArgs, context: &Context) -> CommandResult {
    let mut document = document::read(&args.file.unwrap_or_default())?;
    if args.prune && document.managed_by.is_none() {
        return Err(CommandFailure::usage(
            "--prune deletes only what the file owns, and it owns nothing",
        )
        .hint("managed_by = \"git\" as its first line"));
    }
    document::load(&mut document)?;
    let plan = Plan::new(
        &document,
        Options {
            prunes: args.prune,
            is_migration: false,
        },
        &context.client,
        &LocalFiles,
    )
    .await?;
    if args.check {
        return check(&plan, context).await;
    }
    document::validate(&plan, context).await?;
    if plan.differences().next().is_none() {
        context.out.note("the directory equals the file");
    }
    document::execute(&plan, args.dry_run, context).await
}

async fn check(plan: &Plan<'_>, context: &Context) -> CommandResult {
    for difference in plan.differences() {
        let change = authors::last_change(difference, &context.client).await?;
        show_found(difference, change.as_ref(), context)?;
    }
    context.out.flush()?;
    match plan.differences().count() {
        0 => {
            context.out.note("the directory equals the file");
            Ok(())
        }
        count => Err(CommandFailure::check_failed(
            Cause::Differs,
            format!("the directory differs from the file in {count} of its parts"),
        )
        .hint("the same command without --check; or change the file")),
    }
}

/// Prints a difference with the change that has made it.
fn show_found(
    difference: &Difference,
    change: Option<&Change>,
    context: &Context,
) -> CommandResult {
    let mut json = document::to_json(difference);
    json["last_change"] = json!(change.map(|change| json!({
        "revision": change.revision,
        "time": time(change.time),
        "actor": change.actor,
        "actor_login_name": change.actor_login_name,
    })));
    let state = match difference.action {
        Action::Create => "missing:",
        Action::Change => "different:",
        Action::Delete => "surplus:",
    };
    let author = match change {
        Some(change) => format!(
            "last changed by {} at {}, revision {}",
            escape(&changes::by(change)),
            time(change.time),
            change.revision
        ),
        None => "the history has no such change, so the file has changed".to_owned(),
    };
    let text = document::to_text(difference, state);
    context.out.result(&json, format!("{text}\n  {author}"))
}
