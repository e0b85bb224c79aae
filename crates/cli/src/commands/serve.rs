//! `quorid serve`: runs a server until it is asked to stop.

use std::{
    env,
    io::{self, ErrorKind},
};

use quorid_server::config::{ServeArgs, ServerConfigError};

use crate::shared::errors::{CommandFailure, CommandResult, hints};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid serve --config s1.toml
  quorid serve --config s1.toml --check-config     only checks and prints the settings
  quorid serve --config s4.toml --join             waits for `quorid cluster add`

Settings are described in docs/reference/configuration.md. A flag overrides the environment, which overrides the file.
On SIGTERM the server shuts down gracefully: a leader first transfers its leadership.";

/// Failure for invalid settings of a server. If a setting is missing and no configuration file was
/// given, a hint names the usual configuration file.
pub(crate) fn config_failure(error: &ServerConfigError, has_file: bool) -> CommandFailure {
    let failure = CommandFailure::from(error.clone());
    if !has_file && matches!(error, ServerConfigError::Missing { .. }) {
        failure.hint(hints::SERVER_CONFIG)
    } else {
        failure
    }
}

pub(crate) fn run(args: ServeArgs) -> CommandResult {
    let check_config = args.check_config;
    let has_file = args.config.is_some();
    quorid_server::serve::run(args).map_err(|error| {
        let io_error = error.downcast_ref::<io::Error>();
        if check_config && io_error.is_some_and(|error| error.kind() == ErrorKind::BrokenPipe) {
            return CommandFailure::closed_pipe();
        }
        let message = format!("{error:#}");
        let failure = match error.downcast_ref::<ServerConfigError>() {
            Some(error) => config_failure(error, has_file),
            None if has_service_manager() && quorid_server::serve::may_restart(&error) => {
                CommandFailure::restart(message)
            }
            None => CommandFailure::fault(message),
        };
        failure.hints(quorid_server::serve::hint(&error))
    })
}

/// Whether systemd runs this process as a service. The restart exit code is used only in that case,
/// because scripts rely on a single exit code for all faults.
fn has_service_manager() -> bool {
    env::var_os("NOTIFY_SOCKET").is_some()
}
