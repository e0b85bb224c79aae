//! `quorid source sync`: asks the leader to sync an LDAP source, and waits for the result.

use clap::Args;
use quorid_api::proto::SyncSourceRequest;
use serde_json::json;

use super::{read, show::run_json};
use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    terminal::escape_lines,
};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorid source sync corp --dry-run
  quorid source sync corp
  quorid source sync corp --approve 40       up to 40 users may lose access

This also works for a paused source. Ctrl-C stops waiting, but the sync continues. The exit code is 1
if the sync fails, and 7 if records were rejected.";

#[derive(Args, Debug)]
pub(crate) struct SyncArgs {
    /// Name of the source
    name: String,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
    /// Allow up to this many users to lose access beyond the deletion threshold, to regain a role,
    /// or to regain access that another replica has revoked
    #[arg(long, value_name = "N")]
    approve: Option<u32>,
    /// Let the source take over existing accounts that can already log in, and let users swap
    /// usernames
    #[arg(long)]
    adopt: bool,
}

pub(super) async fn run(args: SyncArgs, context: &Context) -> CommandResult {
    let settings = read(&args.name, context).await?.settings;
    let name = settings.unwrap_or_default().name;
    let request = SyncSourceRequest {
        name: name.clone(),
        dry_run: args.dry_run,
        approve: args.approve.unwrap_or_default(),
        adopt: args.adopt,
    };
    let request_number = context.client.request_sync(request).await?;
    context
        .out
        .note("waiting for the leader; Ctrl-C stops waiting, but not the sync");
    let Some(run) = context.client.wait_for_sync(&name, request_number).await? else {
        let why = "the result is unknown: the source was changed, removed or synced again";
        return Err(CommandFailure::check_failed(Cause::SyncFailed, why)
            .hint(format!("quorid source show {name}")));
    };
    let mut json = run_json(&run);
    json["name"] = json!(name);
    let texts = run.details.iter().chain([&run.summary]);
    let text = escape_lines(texts.filter(|text| !text.is_empty()));
    if context.out.is_json() || !text.is_empty() {
        context.out.result(&json, text)?;
        context.out.flush()?;
    }
    if !run.error.is_empty() {
        return Err(CommandFailure::check_failed(Cause::SyncFailed, run.error));
    }
    if run.dry_run {
        context.out.note("dry run: nothing was changed");
    }
    if run.rejected > 0 {
        let why = format!("rejected records: {}", run.rejected);
        return Err(CommandFailure::partly_done(Cause::LinesRejected, why));
    }
    Ok(())
}
