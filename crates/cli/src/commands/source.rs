//! `quorid source`: manages the LDAP directories and HR files from which users are synced.

mod save;
mod show;
mod sync;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_admin::json::Json;
use quorid_api::{
    Code, Error, Reason,
    proto::{
        DeleteSourceRequest, GetSourceRequest, ListUnstoredPasswordsRequest, Source,
        TestSourceRequest,
    },
};

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    expectation,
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
  quorid source show corp
  quorid source show corp --without-password";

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
    Show(ClientArgs<show::ShowArgs>),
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

async fn test(NameArgs { name }: NameArgs, context: &Context) -> CommandResult {
    let tested = context
        .client
        .call(TestSourceRequest { name: name.clone() })
        .await;
    let tested = tested.map_err(|error| failure(error, &name))?;
    if !tested.error.is_empty() {
        let why = tested.error;
        let error =
            quorid_admin::Error::rejected(Code::InvalidArgument, Reason::InvalidSetting, why);
        return Err(error.into());
    }
    if tested.results.is_empty() {
        return Err(CommandFailure::usage(format!(
            "`{name}` is a file source, so there is no connection to test"
        )));
    }
    context
        .out
        .result(&Json(&tested), escape_lines(&tested.results))
}

async fn remove(args: NameArgs, context: &Context) -> CommandResult {
    let name = args.name.to_ascii_lowercase();
    let users = context
        .client
        .call(ListUnstoredPasswordsRequest { name: name.clone() })
        .await;
    let users = users.map_err(|error| failure(error, &name))?;
    let request = DeleteSourceRequest {
        name: name.clone(),
        ..DeleteSourceRequest::default()
    };
    context.client.call(request).await?;
    let text = format!(
        "removed source {name}; its users and groups are kept, and disabled users stay disabled"
    );
    context.report("removed", &name, text)?;
    if users.count > 0 {
        context.out.warn(&format!(
            "users who now need a password reset: {}; to let them log in without a reset, add the \
             source again",
            show::summarize(&users)
        ));
    }
    Ok(())
}

async fn read(name: &str, context: &Context) -> CommandResult<Source> {
    let request = GetSourceRequest {
        name: name.to_owned(),
    };
    let source = context.client.call(request).await;
    source.map_err(|error| failure(error, name))
}

/// Gives an error about the source `name` the exit code, reason and hint of the command line.
fn failure(error: Error, name: &str) -> CommandFailure {
    let Error::Rejected(rejected) = &error else {
        return error.into();
    };
    let has = |key: &str, value: &str| {
        rejected
            .metadata
            .get(key)
            .is_some_and(|found| found == value)
    };
    let message = rejected.message.clone();
    if rejected.reason == Reason::SourceNotFound {
        CommandFailure::not_found(Cause::NoSource, message).hint("quorid source list")
    } else if rejected.reason == Reason::SourceExists {
        expectation::exists("source", name)
    } else if rejected.reason == Reason::InvalidValue && has("field", "ca") {
        CommandFailure::input(message)
    } else if rejected.reason == Reason::InvalidValue {
        CommandFailure::usage(message)
    } else if has("setting", "bind_password") {
        CommandFailure::from(error).hint(save::PASSWORD_OPTIONS)
    } else {
        error.into()
    }
}
