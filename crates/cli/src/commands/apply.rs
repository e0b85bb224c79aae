//! `quorid apply`: makes the configuration of the directory equal to a file.
//!
//! The setting `whole` declares the file complete, so that what it omits is removed. A *foreign*
//! file is a whole export of another cluster; what it omits is kept instead. *Leftovers* are
//! differences that applying never removes, such as an account that was disabled manually.

use std::{path::PathBuf, time::SystemTime};

use clap::Args;
use quorid_admin::document::{
    authors,
    difference::{Action, Difference},
    file::Document,
    plan::{Options, Plan, Progress},
};
use quorid_api::Change;
use serde_json::json;

use crate::{
    commands::changes,
    shared::{
        app::settings::change_lines,
        context::Context,
        document::{self, Printer},
        errors::{Cause, CommandFailure, CommandResult},
        files::LocalFiles,
        record::time,
        terminal::escape,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid export --format toml > quorid.toml  creates an initial file
  quorid apply quorid.toml --dry-run
  quorid apply quorid.toml teams/*.toml --prune
  quorid apply quorid.toml --check           exit code 1 if the configuration has drifted
  quorid apply --schema > quorid.schema.json for editors

The file contains [settings], [sso] and the lists attribute, group, service, provider, app, receiver and source. Users
are added with `quorid import` or via SCIM. If the first line is managed_by = \"NAME\", the file owns the objects in
it, and --prune deletes any that you later remove from the file. If the file sets whole = \"entries\" or
\"directory\", removing a line revokes whatever that line granted.";

const FOREIGN_FILE_WARNING: &str = "was exported from another cluster, so anything not listed in the file is \
    kept; to remove unlisted items, delete the file's exported_from line";
const NO_DIFFERENCES: &str = "the directory matches the file";
const NEVER_COMPARED: &str =
    "not compared: passwords, tokens, and the users in groups that have no `members` list";
const PARTLY_COMPARED: &str = "not compared: expiring memberships, passwords, tokens, and anything \
    not listed in the file; to compare more, set whole = \"directory\"";

#[derive(Args, Debug, Default)]
pub(crate) struct ApplyArgs {
    /// TOML or JSON files, which are merged; `-` for standard input
    #[arg(required_unless_present = "schema")]
    file: Vec<PathBuf>,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
    /// Delete objects that are managed by the file but are no longer listed in it
    #[arg(long)]
    prune: bool,
    /// For a file with the `whole` setting: apply it even if it would remove many objects or
    /// memberships, or lock out the last admin or your own account
    #[arg(long)]
    force: bool,
    /// Show each difference and who caused it, without changing anything; fail if there are
    /// differences
    #[arg(long, conflicts_with = "dry_run")]
    check: bool,
    /// Print the JSON Schema of the file
    #[arg(long, conflicts_with = "file")]
    pub(crate) schema: bool,
}

impl ApplyArgs {
    pub(crate) fn for_file(file: PathBuf, prune: bool) -> Self {
        Self {
            file: vec![file],
            prune,
            ..Self::default()
        }
    }
}

pub(crate) async fn run(args: ApplyArgs, context: &Context) -> CommandResult {
    run_with(args, context, &mut Printer(context)).await
}

pub(crate) async fn run_with(
    args: ApplyArgs,
    context: &Context,
    progress: &mut impl Progress<Error = CommandFailure>,
) -> CommandResult {
    let (mut document, is_foreign) = read_files(&args, context).await?;
    if args.prune && document.managed_by.is_none() {
        return Err(CommandFailure::usage(
            "--prune deletes only objects that the file owns, but this file has no managed_by \
             line, so it owns nothing",
        )
        .hint("add managed_by = \"git\" as the file's first line"));
    }

    // Load the secrets and logos that the document names, and compare it with the directory.
    document::load(&mut document)?;
    let options = Options {
        prunes: args.prune,
        now: SystemTime::now(),
    };
    let plan = Plan::new(&document, options, &context.client, &LocalFiles).await?;
    for name in plan.absent_users() {
        context.out.warn(&format!(
            "the file lists the user `{name}`, who does not exist"
        ));
    }
    if args.check || document.managed_by.is_some() {
        context.out.warn_all(plan.uncompared());
    }
    if args.check {
        return check(&plan, &document, is_foreign, context).await;
    }

    // Validate the plan and report on it. Nothing is changed before `plan.execute`.
    plan.validate(&context.client).await?;
    context.out.warn_all(plan.warnings());
    for difference in plan.leftovers() {
        context
            .out
            .warn(&document::to_text(difference, "not in the file, but kept:"));
    }
    if plan.differences().next().is_none() {
        context.out.note(if plan.leftovers().is_empty() {
            NO_DIFFERENCES
        } else {
            "there is nothing to apply"
        });
        return Ok(());
    }
    if args.dry_run {
        plan.differences()
            .try_for_each(|difference| document::show_planned(difference, context))?;
        context.out.flush()?;
        // Collect the changes in the draft, from which their effects on access are previewed.
        if let Err(error) = plan.draft(&context.client, &context.draft).await {
            context.note_unknown_effects(&error);
        }
    }

    // Check for mass removals and admin lockouts before anything is changed. A dry run also gets
    // here, so that it fails as the real run would.
    let dangers = plan
        .dangers(context.username().await?.as_deref(), &context.client)
        .await?;
    if document.declares_whole() && !args.force && !dangers.is_empty() {
        return Err(
            CommandFailure::input(format!("nothing was changed: {}", dangers.join("; ")))
                .hint("the same command with --force, if this is intended"),
        );
    }
    context.out.warn_all(&dangers);
    if args.dry_run {
        return Ok(());
    }
    let executed = plan.execute(&context.client, progress).await;
    executed.map_err(|failure| {
        if failure.hints.is_empty() {
            failure.hint("the same command again; it continues where it stopped")
        } else {
            failure
        }
    })
}

/// Reads and merges the files. Also returns whether any of them is a whole export of another
/// cluster.
async fn read_files(args: &ApplyArgs, context: &Context) -> CommandResult<(Document, bool)> {
    let mut document = Document::default();
    let mut is_foreign = false;
    for path in &args.file {
        let name = format!("`{}`", path.display());
        let mut part = document::read(path)?;
        if part.is_foreign(&context.client).await? {
            context.out.warn(&format!("{name} {FOREIGN_FILE_WARNING}"));
            is_foreign = true;
            // `--check` removes nothing, so it still compares what the file omits. It must find
            // drift even after a restore, which gives the cluster a new ID.
            if !args.check {
                part.keep_omitted();
            }
            // Drop the app options that only the exporting cluster would accept. Despite the
            // method's name, they are not the leftovers of a plan.
            part.drop_leftovers();
        }
        // Only for an earlier or foreign export: allow the plain HTTP URLs that it contains.
        part.allow_plain_http(&context.client).await?;
        document = document.merge(part, &name)?;
    }
    Ok((document, is_foreign))
}

/// Runs `--check`: prints each difference with its author, and fails if there are any.
async fn check(
    plan: &Plan<'_>,
    document: &Document,
    is_foreign: bool,
    context: &Context,
) -> CommandResult {
    let differences: Vec<_> = plan.differences().chain(plan.leftovers()).collect();
    for difference in &differences {
        let change = authors::last_change(difference, &context.client).await?;
        show_difference(difference, change.as_ref(), context)?;
    }
    context.out.flush()?;
    context.out.note(if document.whole.is_some() {
        NEVER_COMPARED
    } else {
        PARTLY_COMPARED
    });
    if differences.is_empty() {
        context.out.note(NO_DIFFERENCES);
        return Ok(());
    }
    let why = format!(
        "the directory differs from the file; differences: {}",
        differences.len()
    );
    // If only leftovers differ, applying the file would not help.
    let hint = if plan.differences().next().is_none() {
        "change the file, or undo these changes manually"
    } else if is_foreign {
        "the same command without --check; to also reset anything not listed in the file, delete \
         its exported_from line"
    } else {
        "the same command without --check; or change the file"
    };
    Err(CommandFailure::check_failed(Cause::Differs, why).hint(hint))
}

/// Prints a difference together with the change that caused it.
fn show_difference(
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
        Action::Create | Action::Restore => "missing:",
        Action::Change => "different:",
        Action::Delete => "surplus:",
    };
    let author = match change {
        Some(change) => format!(
            "last changed by {} at {}, revision {}",
            escape(&changes::describe_author(change)),
            time(change.time),
            change.revision
        ),
        None => "the history shows no matching change, so the file must have changed".to_owned(),
    };
    let text = document::to_text(difference, state) + &change_lines(&difference.changes);
    context.out.result(&json, format!("{text}\n  {author}"))
}
