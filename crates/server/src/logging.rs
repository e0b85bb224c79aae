//! Logging to standard error. `LogMessageFormat::Human` prints the message of each event,
//! `LogMessageFormat::Json` prints all its fields.
//!
//! So the message of an event must contain the information of all its fields.

use std::io::{self, IsTerminal as _};

use tracing_subscriber::{
    EnvFilter, Layer as _, fmt::format::debug_fn, layer::SubscriberExt as _,
    util::SubscriberInitExt as _,
};

use crate::config::LogMessageFormat;

/// Log levels of the libraries that the server uses.
///
/// `openraft` reports each attempt to reach a server that is down, and each message that arrives
/// while it shuts down. `node` logs an unreachable server only once, and returns the error of such
/// a message to the caller. `rustls` is quiet because the listener logs failed handshakes.
/// `ldap3_proto` would log whatever unauthenticated clients send.
const LIBRARIES: &str = "warn,rustls=error,openraft=error,openraft::raft=off,\
    openraft::replication=off,openraft::network=off,ldap3_proto=off";

/// Part of every log filter: silences `ldap3_proto`, which logs complete messages, including
/// passwords.
const NO_PASSWORDS: &str = "ldap3_proto=off";

/// Starts logging. The environment variable `QUORID_LOG`, or else `RUST_LOG`, sets the log filter
/// in the syntax of `tracing`. If neither is set, `verbose` adds debug messages of this program.
pub fn start(format: LogMessageFormat, verbose: bool) -> anyhow::Result<()> {
    let filter = filter(
        |name| std::env::var(name).ok().filter(|value| !value.is_empty()),
        verbose,
    )?;
    let layer = tracing_subscriber::fmt::layer().with_writer(io::stderr);
    let layer = match format {
        LogMessageFormat::Human => {
            let colour = io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none();
            let message_only = debug_fn(|writer, field, value| match field.name() {
                "message" => write!(writer, "{value:?}"),
                _ => Ok(()),
            });
            layer
                .with_ansi(colour)
                .with_target(verbose)
                .fmt_fields(message_only)
                .boxed()
        }
        LogMessageFormat::Json => layer.json().flatten_event(true).boxed(),
    };
    tracing_subscriber::registry()
        .with(filter)
        .with(layer)
        .try_init()
        .map_err(|error| anyhow::anyhow!("cannot start logging: {error}"))
}

fn filter(variable: impl Fn(&str) -> Option<String>, verbose: bool) -> anyhow::Result<EnvFilter> {
    for name in ["QUORID_LOG", "RUST_LOG"] {
        if let Some(directives) = variable(name) {
            let filter = EnvFilter::try_new(&directives).map_err(|error| {
                anyhow::anyhow!(
                    "{name} is `{directives}`: {error}; use a value such as quorid=debug,warn"
                )
            })?;
            return Ok(filter.add_directive(NO_PASSWORDS.parse()?));
        }
    }
    let level = if verbose { "debug" } else { "info" };
    Ok(EnvFilter::new(format!("{LIBRARIES},quorid={level}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quorid_log_wins_over_rust_log_and_both_over_the_flag() {
        let both = |name: &str| {
            Some(
                if name == "QUORID_LOG" {
                    "quorid=trace"
                } else {
                    "warn"
                }
                .to_owned(),
            )
        };
        let text = |filter: EnvFilter| {
            let text = filter.to_string();
            let directives = text
                .split(',')
                .filter(|directive| *directive != NO_PASSWORDS);
            assert_eq!(directives.clone().count() + 1, text.split(',').count());
            directives.collect::<Vec<_>>().join(",")
        };
        assert_eq!(text(filter(both, false).expect("valid")), "quorid=trace");
        let rust = |name: &str| (name == "RUST_LOG").then(|| "info".to_owned());
        assert_eq!(text(filter(rust, true).expect("valid")), "info");
    }

    #[test]
    fn verbose_adds_debug_lines_of_this_program_only() {
        let of = |verbose| filter(|_| None, verbose).expect("valid").to_string();
        assert!(of(false).contains("quorid=info"));
        assert!(of(true).contains("quorid=debug") && of(true).contains("openraft=error"));
    }

    #[test]
    fn a_malformed_variable_is_named() {
        let bad = |name: &str| (name == "QUORID_LOG").then(|| "quorid=loud".to_owned());
        let error = filter(bad, false).expect_err("refused").to_string();
        assert!(error.starts_with("QUORID_LOG is `quorid=loud`"), "{error}");
    }
}
