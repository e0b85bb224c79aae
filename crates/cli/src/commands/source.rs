//! `quorid source`: manages the LDAP directories and HR files from which users are synced.

mod save;
mod show;
mod sync;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_admin::sources::spec as source_spec;
use quorid_api::proto::{SetSourceRequest, Source};
use serde_json::json;

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    options::ConnectionOptions,
    run::{ClientArgs, NoArgs, client},
    terminal::escape_lines,
};

const LIST_EXAMPLES: &str = "\
Examples:
  quorid source list
  quorid source list --output json | jq -r 'select(.overdue) | .name'";

const SHOW_EXAMPLES: &str = "\
Examples:
  quorid source show corp";

const TEST_EXAMPLES: &str = "\
Examples:
  quorid source test corp

The leader binds and reads users at each URL. The exit code is 1 if this fails for any URL.";

const REMOVE_EXAMPLES: &str = "\
Examples:
  quorid source remove corp

Users and groups are kept, and disabled users stay disabled. Users from an LDAP source must reset their password
before they can log in with one, unless it was stored with --store-passwords.";

#[derive(Debug, Subcommand)]
pub(crate) enum SourceCommand {
    /// Adds an LDAP source for users, groups and password checks
    #[command(after_help = save::ADD_EXAMPLES)]
    Add(Box<ClientArgs<save::AddArgs>>),
    /// Changes, pauses or resumes a source
    #[command(after_help = save::MODIFY_EXAMPLES)]
    Modify(Box<ClientArgs<save::ModifyArgs>>),
    /// Lists the sources with their status
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<NoArgs>),
    /// Shows the settings and the last sync of a source
    #[command(after_help = SHOW_EXAMPLES)]
    Show(ClientArgs<NameArgs>),
    /// Tests the connection to each server of an LDAP source
    #[command(after_help = TEST_EXAMPLES)]
    Test(ClientArgs<NameArgs>),
    /// Syncs an LDAP source now, and waits for the result
    #[command(after_help = sync::EXAMPLES)]
    Sync(ClientArgs<sync::SyncArgs>),
    /// Removes a source, but keeps its users and groups
    #[command(after_help = REMOVE_EXAMPLES)]
    Remove(ClientArgs<NameArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct NameArgs {
    /// Name of the source
    name: String,
}

impl SourceCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Add(c) => client(outer, *c, save::add),
            Self::Modify(c) => client(outer, *c, save::modify),
            Self::List(c) => client(outer, c, show::list),
            Self::Show(c) => client(outer, c, show::show),
            Self::Test(c) => client(outer, c, test),
            Self::Sync(c) => client(outer, c, sync::run),
            Self::Remove(c) => client(outer, c, remove),
        }
    }
}

async fn test(args: NameArgs, context: &Context) -> CommandResult {
    let settings = read(&args.name, context).await?.settings;
    let settings = settings.unwrap_or_default();
    let name = settings.name.clone();
    if settings.ldap.is_none() {
        return Err(CommandFailure::usage(format!(
            "`{name}` is a file source, so there is no connection to test"
        )));
    }
    let request = SetSourceRequest {
        settings: Some(settings),
        test_only: true,
        ..SetSourceRequest::default()
    };
    let results = context.client.set_source(request).await?.test_results;
    let json = json!({ "name": name, "test_results": results });
    context.out.result(&json, escape_lines(&results))
}

async fn remove(args: NameArgs, context: &Context) -> CommandResult {
    let settings = read(&args.name, context).await?.settings;
    let settings = settings.unwrap_or_default();
    let name = &settings.name;
    let list = context.client.unstored_passwords(name).await?;
    context.client.remove_source(name).await?;
    let text = format!(
        "removed source {name}; its users and groups are kept, and disabled users stay disabled"
    );
    context.report("removed", name, text)?;
    if list.unstored_count > 0 {
        context.out.warn(&format!(
            "users who now need a password reset: {}; to let them log in without a reset, add the \
             source again",
            show::unstored(&list)
        ));
    }
    Ok(())
}

async fn read(name: &str, context: &Context) -> CommandResult<Source> {
    let sources = context.client.sources().await?;
    source_spec::find(&sources, name).cloned().ok_or_else(|| {
        CommandFailure::not_found(Cause::NoSource, format!("there is no source `{name}`"))
            .hint("quorid source list")
    })
}
