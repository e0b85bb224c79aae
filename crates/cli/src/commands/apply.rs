//! `quorid apply`: makes the configuration of the directory equal to a file.

use std::{path::PathBuf, time::SystemTime};

use clap::Args;
use quorid_admin::document::{
    apply::{self, Finding, Mode, Options, Outcome, Report},
    difference::{Action, Difference},
};
use quorid_api::Change;
use serde_json::json;

use crate::{
    commands::changes,
    shared::{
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
  quorid apply --schema > quorid.schema.json  for editors

The file contains [settings], [sso] and the lists attribute, group, service, provider, app, receiver and source. Users
are added with `quorid import` or via SCIM. If the first line is managed_by = \"NAME\", the file owns the objects in
it, and --prune deletes any that you later remove from the file. If the file sets whole = \"entries\" or
\"directory\", removing a line revokes whatever that line granted.";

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
    progress: &mut impl Report<Error = CommandFailure>,
) -> CommandResult {
    let mut documents = Vec::new();
    for path in &args.file {
        documents.push((format!("`{}`", path.display()), document::read(path)?));
    }
    let (mode, caller) = if args.check {
        (Mode::Check, None)
    } else if args.dry_run {
        (Mode::DryRun(&context.draft), context.username().await?)
    } else {
        (Mode::Apply, context.username().await?)
    };
    let options = Options {
        mode,
        prunes: args.prune,
        forces: args.force,
        caller: caller.as_deref(),
        now: SystemTime::now(),
    };
    match apply::run(documents, options, &context.client, &LocalFiles, progress).await? {
        Outcome::Done => Ok(()),
        Outcome::Unchanged { has_leftovers } => {
            context.out.note(if has_leftovers {
                "there is nothing to apply"
            } else {
                NO_DIFFERENCES
            });
            Ok(())
        }
        Outcome::Checked(check) => conclude(&check, context),
        Outcome::NeedsForce(why) => {
            Err(CommandFailure::input(why)
                .hint("the same command with --force, if this is intended"))
        }
        Outcome::Stopped(failure) if failure.hints.is_empty() => {
            Err(failure.hint("the same command again; it continues where it stopped"))
        }
        Outcome::Stopped(failure) => Err(failure),
    }
}

/// Ends `--check`, and fails if there are differences.
fn conclude(check: &apply::Check, context: &Context) -> CommandResult {
    context.out.note(if check.is_whole {
        NEVER_COMPARED
    } else {
        PARTLY_COMPARED
    });
    let Some(why) = check.failure() else {
        context.out.note(NO_DIFFERENCES);
        return Ok(());
    };
    // If only leftovers differ, applying the file would not help.
    let hint = if check.differences == 0 {
        "change the file, or undo these changes manually"
    } else if check.is_foreign {
        "the same command without --check; to also reset anything not listed in the file, delete \
         its exported_from line"
    } else {
        "the same command without --check; or change the file"
    };
    Err(CommandFailure::check_failed(Cause::Differs, why).hint(hint))
}

impl Report for Printer<'_> {
    fn found(&mut self, finding: Finding<'_>) -> CommandResult {
        let context = self.0;
        match finding {
            Finding::Planned(difference) => document::show_planned(difference, context)?,
            Finding::Kept(difference) => {
                let text = document::to_text(difference, "not in the file, but kept:");
                context.out.warn(&text);
            }
            Finding::Drift {
                difference, cause, ..
            } => show_difference(difference, cause.as_deref(), context)?,
            Finding::UnknownEffects(error) => context.note_unknown_effects(&error),
        }
        context.out.flush()
    }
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
        "actor": quorid_admin::json::terms::standard_actor(&change.actor),
        "actor_username": change.actor_login_name,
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
    let text = document::to_text(difference, state) + &document::details(difference);
    context.out.result(&json, format!("{text}\n  {author}"))
}
