//! The command line of Quorid.
//!
//! This file parses the arguments. `commands` has the commands, and `shared` what several of them
//! need.

mod commands;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod help;
mod shared;
mod suggestions;

use std::{env, io::Write as _, process::ExitCode};

use clap::{CommandFactory as _, FromArgMatches as _, Parser, error::ErrorKind};

use commands::CliCommand;
use shared::{
    errors::{CliExitCode, CommandFailure},
    options::ConnectionOptions,
    run::exit_code,
    terminal::{CliOutputFormat, CliOutputWriter},
};

const EXIT_CODES: &str = "\
Exit codes:
  0  success
  1  rejected by the directory's rules
  2  invalid usage, configuration or input file
  3  not found
  4  denied: wrong password, missing login or permissions, untrusted server
  5  unavailable: try again; the message says if a change may have been made
  6  internal error in the client, a server or the system
  7  partial success, such as an import with rejected lines

Try `quorid <command> --help` for a command's options and examples.";

/// A highly available identity server for OpenID Connect, SAML, LDAP and SCIM
///
/// `quorid serve` runs a server; the other commands are clients and admin tools.
#[derive(Debug, Parser)]
#[command(name = "quorid", version = env!("QUORID_VERSION"), after_help = EXIT_CODES, arg_required_else_help = true)]
pub(crate) struct QuoridCommandLine {
    #[command(flatten)]
    options: ConnectionOptions,
    #[command(subcommand)]
    command: CliCommand,
}

/// Description of all commands and their options, for help texts, manual pages and completions. It
/// takes long to build, and is not for parsing.
pub fn command() -> clap::Command {
    help::arranged(QuoridCommandLine::command())
}

/// Arguments of the program, without its name.
fn words() -> Vec<String> {
    let words = env::args_os().skip(1);
    words
        .map(|word| word.to_string_lossy().into_owned())
        .collect()
}

fn parse() -> Result<QuoridCommandLine, clap::Error> {
    let mut cli = QuoridCommandLine::command();
    let matches = cli.try_get_matches_from_mut(env::args_os());
    let mut matches = matches.map_err(|mut error| {
        suggestions::explain(&mut error, &mut cli, &words());
        error
    })?;
    QuoridCommandLine::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut cli))
}

/// Parses the command line, runs the command and returns the exit code of the process.
pub fn main() -> ExitCode {
    quorid_runtime::build::set_commit(env!("QUORID_COMMIT"));
    let cli = match parse() {
        Ok(cli) => cli,
        Err(error) => return usage(&error),
    };
    cli.command.run(cli.options, command)
}

/// Prints the help, the version, or the error of an invalid command line, and returns the exit
/// code. The error is JSON if the command line asks for that.
fn usage(error: &clap::Error) -> ExitCode {
    let shows_help = matches!(
        error.kind(),
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
    );
    if shows_help || !error.use_stderr() || !is_json_requested() {
        let text = if shows_help {
            help::render(suggestions::find_command(&command(), &words()).0)
        } else {
            clarify_number_error(&error.render().ansi().to_string())
        };
        // An error of writing the help text or the message is ignored, because it cannot be
        // reported anywhere.
        if !error.use_stderr() {
            let _ = write!(anstream::stdout(), "{text}");
            return ExitCode::SUCCESS;
        }
        let _ = write!(anstream::stderr(), "{text}");
        return ExitCode::from(CliExitCode::Usage as u8);
    }
    // JSON output has only the first paragraph of the command-line parser's error. The rest, such
    // as the usage, is for people.
    let text = clarify_number_error(&error.render().to_string());
    let message = text.split("\n\n").next().unwrap_or_default();
    let message = message.trim_start_matches("error: ").trim();
    let mut failure = CommandFailure::usage(message);
    failure.hints = suggestions::tips(error);
    let out = CliOutputWriter {
        format: CliOutputFormat::Json,
    };
    exit_code(out, Err(failure))
}

/// Replaces the command-line parser's message for an invalid number by a clearer one.
fn clarify_number_error(text: &str) -> String {
    text.replace("invalid digit found in string", "it is not a number")
}

fn is_json_requested() -> bool {
    let words: Vec<_> = env::args_os().collect();
    let by_flag = words.iter().any(|word| word == "--output=json")
        || words
            .windows(2)
            .any(|pair| pair[0] == "--output" && pair[1] == "json");
    by_flag || env::var_os("QUORID_OUTPUT").is_some_and(|format| format == "json")
}

#[cfg(test)]
mod tests;
