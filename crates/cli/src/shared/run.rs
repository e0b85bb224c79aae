//! Runs a command with its settings, and turns its result into an exit code.

use std::{
    env,
    io::{self, IsTerminal as _},
    process::ExitCode,
};

use clap::{
    ArgMatches, Args, Command, FromArgMatches,
    builder::{Resettable, StyledStr},
};
use futures_util::future::LocalBoxFuture;
use quorid_lab::interrupted;
use tokio::runtime::Runtime;
use tracing_subscriber::{
    filter::{LevelFilter, Targets},
    prelude::*,
};

use super::{
    context::Context,
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    options::{CliOutputOptions, ConnectionOptions},
    settings::{self, ClientSettings},
    terminal::{CliOutputWriter, ColorMode},
};

/// Arguments of a command that sends requests to a cluster, with the options that all such commands
/// share.
#[derive(Debug)]
pub(crate) struct ClientArgs<A> {
    pub(crate) args: A,
    pub(crate) options: ConnectionOptions,
}

impl<A: Args> ClientArgs<A> {
    fn add_to(command: Command) -> Command {
        // The doc comments of the structs would replace the description of the command.
        let about = Resettable::<StyledStr>::from(command.get_about().cloned());
        let long_about = Resettable::<StyledStr>::from(command.get_long_about().cloned());
        ConnectionOptions::augment_args(A::augment_args(command))
            .about(about)
            .long_about(long_about)
    }
}

impl<A: Args> Args for ClientArgs<A> {
    fn augment_args(command: Command) -> Command {
        // Only the command that runs gets its options, which speeds up the start. A command has one
        // deferred function, so `A` must not set another.
        command.defer(Self::add_to)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<A: Args> FromArgMatches for ClientArgs<A> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self {
            args: A::from_arg_matches(matches)?,
            options: ConnectionOptions::from_arg_matches(matches)?,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// Arguments of a command that works on this machine only, with the options for its output format.
#[derive(Args, Debug)]
pub(crate) struct OfflineCommandArgs<A: Args> {
    #[command(flatten)]
    pub(crate) args: A,
    #[command(flatten)]
    pub(crate) display: CliOutputOptions,
}

/// Arguments of a command that has none of its own.
#[derive(Args, Debug)]
pub(crate) struct NoArgs {}

/// Reads the client's settings, runs a client command until it ends or is interrupted, and stores
/// the server addresses that the client has learned. `outer` are the options before the command's
/// name.
pub(crate) fn client<A: Args + 'static>(
    outer: ConnectionOptions,
    command: ClientArgs<A>,
    run: impl AsyncFnOnce(A, &Context) -> CommandResult + 'static,
) -> ExitCode {
    let ClientArgs { args, options } = command;
    let command: BoxedCommand = Box::new(|context| Box::pin(run(args, context)));
    run_client(options.over(outer), command)
}

/// A type-erased command, so that the code that runs it is compiled only once.
type BoxedCommand = Box<dyn FnOnce(&Context) -> LocalBoxFuture<'_, CommandResult>>;

fn run_client(options: ConnectionOptions, command: BoxedCommand) -> ExitCode {
    with_settings(options, async move |settings| {
        let context = Context::open(settings)?;
        let work = async {
            let result = command(&context).await;
            context.show_effects().await;
            result
        };
        let result = tokio::select! {
            // The command is polled before the Ctrl-C handler, because it may handle an
            // interruption itself.
            biased;
            result = work => result,
            () = interrupted() => Err(CommandFailure::interrupted()),
        };
        let result = result.map_err(|failure| context.explain(failure));
        context.close();
        result
    })
}

/// Reads the client's settings, and runs a command that opens its own connections.
pub(crate) fn with_settings(
    options: ConnectionOptions,
    run: impl AsyncFnOnce(&ClientSettings) -> CommandResult,
) -> ExitCode {
    let environment = |name: &str| env::var_os(name);
    // Errors in the settings need an output format before the settings are known.
    let early_out = CliOutputWriter {
        format: settings::early_format(&options, &environment),
    };
    let settings = match ClientSettings::resolve(options, &environment) {
        Ok(settings) => settings,
        Err(failure) => return exit_code(early_out, Err(failure)),
    };
    settings.color.apply();
    log_to_stderr(settings.verbose, settings.color);
    let out = CliOutputWriter {
        format: settings.format,
    };
    let runtime = match runtime() {
        Ok(runtime) => runtime,
        Err(failure) => return exit_code(out, Err(failure)),
    };
    let result = runtime.block_on(run(&settings));
    // Stop the async runtime without waiting for tasks whose results are no longer needed.
    runtime.shutdown_background();
    exit_code(out, result)
}

/// Starts the async runtime of a command.
pub(crate) fn runtime() -> CommandResult<Runtime> {
    Runtime::new().or_failure(CommandFailure::io, "cannot start")
}

/// Runs a command that contacts no server and accepts output options.
pub(crate) fn offline<A: Args>(
    outer: &ConnectionOptions,
    command: OfflineCommandArgs<A>,
    run: impl FnOnce(&A, CliOutputWriter) -> CommandResult,
) -> ExitCode {
    local(outer, Some(command.display), |out| run(&command.args, out))
}

/// Runs a command that contacts no server. `display` has the output options given after the
/// command's name, if the command accepts any. `outer` has those before the name, and is rejected
/// if it has a connection option.
pub(crate) fn local(
    outer: &ConnectionOptions,
    display: Option<CliOutputOptions>,
    run: impl FnOnce(CliOutputWriter) -> CommandResult,
) -> ExitCode {
    let environment = |name: &str| env::var_os(name);
    let options = ConnectionOptions {
        display: display.unwrap_or_default().over(outer.display.clone()),
        ..ConnectionOptions::default()
    };
    let out = CliOutputWriter {
        format: settings::early_format(&options, &environment),
    };
    options.display.color.unwrap_or_default().apply();
    let result = match outer.first_given() {
        Some(option) => Err(CommandFailure::usage(format!(
            "{option} does not apply to this command, which does not connect to a server"
        ))),
        None => run(out),
    };
    exit_code(out, result)
}

/// Prints a failure, unless it is quiet, and returns the exit code of the result.
pub(crate) fn exit_code(out: CliOutputWriter, result: Result<(), CommandFailure>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !failure.quiet {
                out.failure(&failure);
            }
            ExitCode::from(failure.exit as u8)
        }
    }
}

/// Logs to standard error: Quorid's own messages at the level of `-v`, and only warnings of other
/// libraries.
fn log_to_stderr(verbose: u8, color: ColorMode) {
    let level = match verbose {
        0 => LevelFilter::WARN,
        1 => LevelFilter::INFO,
        2 => LevelFilter::DEBUG,
        _ => LevelFilter::TRACE,
    };
    let colored = match color {
        ColorMode::Always => true,
        ColorMode::Never => false,
        ColorMode::Auto => io::stderr().is_terminal() && env::var_os("NO_COLOR").is_none(),
    };
    let filter = Targets::new()
        .with_default(LevelFilter::WARN)
        .with_target("quorid", level)
        .with_target("quorid_api", level);
    let layer = tracing_subscriber::fmt::layer()
        .with_writer(io::stderr)
        .with_ansi(colored)
        .with_filter(filter);
    tracing_subscriber::registry().with(layer).init();
}
