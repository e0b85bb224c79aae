//! `quorid source sync`: asks the leader to sync an LDAP source, and waits for the result.

use clap::Args;
use quorid_admin::json::Json;
use quorid_api::proto::StartSyncRequest;

use super::failure;
use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    flags::Flags,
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
    #[command(flatten)]
    flags: Flags<StartSyncRequest>,
}

pub(super) async fn run(args: SyncArgs, context: &Context) -> CommandResult {
    let name = &args.name;
    let (mut request, _) = args.flags.read()?;
    request.name.clone_from(name);
    let is_preview = request.preview;
    let source = context.client.call(request).await;
    let source = source.map_err(|error| failure(error, name))?;
    context
        .out
        .note("waiting for the leader; Ctrl-C stops waiting, but not the sync");
    let run = match source.pending_request {
        // The leader has already answered, unless the request was dropped.
        0 => {
            let runs = source.last_run.into_iter().chain(source.preview);
            runs.max_by_key(|run| run.request)
        }
        number => context.client.wait_for_sync(name, number).await?,
    };
    let Some(run) = run.filter(|run| run.request != 0 && run.dry_run == is_preview) else {
        let why = "the result is unknown: the source was changed, removed or synced again";
        return Err(CommandFailure::check_failed(Cause::SyncFailed, why)
            .hint(format!("quorid source show {name}")));
    };
    let texts = run.details.iter().chain([&run.summary]);
    let text = escape_lines(texts.filter(|text| !text.is_empty()));
    if context.out.is_json() || !text.is_empty() {
        context.out.result(&Json(&run), text)?;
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
