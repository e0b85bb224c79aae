//! `quorid apply`: makes the configuration of the directory equal to a file.
//!
//! Every run compares anew, and each request depends only on the file and the directory. So the next run completes an
//! interrupted one.

mod authors;
mod difference;
mod directory;
mod document;
mod export;
mod members;
mod object;
mod plan;
mod providers;
mod receivers;
mod site;

use std::path::PathBuf;

use clap::Args;

pub(crate) use self::{
    document::{Document, GroupEntry, ProviderEntry, ServiceEntry},
    export::export,
    object::SUPPLIED,
    plan::{Options, Plan},
};
use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
};

/// JSON Schema of the file. A test generates it from [`Document`].
pub(crate) const SCHEMA: &str = include_str!("apply/schema.json");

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
    let document = Document::read(&args.file.unwrap_or_default())?;
    if args.prune && document.managed_by.is_none() {
        return Err(CommandFailure::usage(
            "--prune deletes only what the file owns, and it owns nothing",
        )
        .hint("managed_by = \"git\" as its first line"));
    }
    let plan = Plan::new(
        &document,
        Options {
            prunes: args.prune,
            is_migration: false,
        },
        context,
    )
    .await?;
    if args.check {
        return check(&plan, context).await;
    }
    plan.validate(context).await?;
    if plan.differences().next().is_none() {
        context.out.note("the directory equals the file");
    }
    if args.dry_run {
        plan.show(context)
    } else {
        plan.execute(context).await
    }
}

async fn check(plan: &Plan<'_>, context: &Context) -> CommandResult {
    for difference in plan.differences() {
        difference.show_found(
            authors::last_change(difference, context).await?.as_ref(),
            context,
        )?;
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
