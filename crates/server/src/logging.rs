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

/// Log targets of version 0.2 below `quorid_server`, each with today's target.
const MOVED: [(&str, &str); 18] = [
    ("::audit", "quorid_runtime::audit"),
    ("::frontend", "quorid_frontend"),
    ("::frontend::console", "quorid_web::console"),
    ("::frontend::grpc", "quorid_grpc"),
    ("::frontend::ldap", "quorid_ldap"),
    ("::frontend::scim", "quorid_scim"),
    ("::frontend::sso", "quorid_web::sso"),
    ("::logout_notices", "quorid_outbound::logout_notices"),
    ("::mail", "quorid_outbound::mail"),
    ("::metrics", "quorid_frontend::metrics"),
    ("::node", "quorid_node"),
    ("::passwords", "quorid_passwords"),
    ("::ports", "quorid_net::ports"),
    ("::seams", "quorid_runtime::seams"),
    ("::service", "quorid_service"),
    ("::state", "quorid_state"),
    ("::tls", "quorid_net::tls"),
    ("::traces", "quorid_runtime::traces"),
];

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
            let sentence = debug_fn(|writer, field, value| match field.name() {
                "message" => write!(writer, "{value:?}"),
                _ => Ok(()),
            });
            layer
                .with_ansi(colour)
                .with_target(verbose)
                .fmt_fields(sentence)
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
            let filter = EnvFilter::try_new(with_moved_targets(&directives)).map_err(|error| {
                anyhow::anyhow!(
                    "{name} is `{directives}`: {error}; use a value such as quorid=debug,warn"
                )
            })?;
            return Ok(filter.add_directive(NO_PASSWORDS.parse()?));
        }
    }
    let own = if verbose { "debug" } else { "info" };
    Ok(EnvFilter::new(format!("{LIBRARIES},quorid={own}")))
}

/// Repeats each directive for `quorid_server` or a former module of it for the crates that have this code today.
fn with_moved_targets(directives: &str) -> String {
    let mut added = Vec::new();
    for directive in directives.split(',') {
        let Some(rest) = directive.strip_prefix("quorid_server") else {
            continue;
        };
        let (module, level) = rest.split_at(rest.find(['=', '[']).unwrap_or(rest.len()));
        for (old, new) in MOVED {
            let inner = module.strip_prefix(old);
            if let Some(inner) = inner.or(old.starts_with(module).then_some("")) {
                added.push((module.len(), format!("{new}{inner}{level},")));
            }
        }
    }
    // Of two directives for one target the later one counts, so the more specific ones come last.
    added.sort_by_key(|(length, _)| *length);
    added.into_iter().map(|(_, it)| it).collect::<String>() + directives
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_for_the_former_modules_of_the_server_keep_working() {
        let old = "quorid_server::node=trace,quorid_server=debug,quorid_server::frontend::ldap::search=off";
        let filter = filter(|_| Some(old.to_owned()), false).unwrap().to_string();
        let directives: Vec<_> = filter.split(',').collect();
        for new in [
            "quorid_node=trace",
            "quorid_ldap=debug",
            "quorid_ldap::search=off",
            "quorid_server=debug",
        ] {
            assert!(directives.contains(&new), "{new} in {filter}");
        }
    }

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
            let directives = text.split(',').filter(|it| *it != NO_PASSWORDS);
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
