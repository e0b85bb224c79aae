//! Command-line options of every client command.

use std::{path::PathBuf, time::Duration};

use clap::{Args, ValueEnum};

use crate::shared::terminal::{CliOutputFormat, ColorMode};

/// Options for the output of a command.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Output options")]
pub(crate) struct CliOutputOptions {
    // Listing the values with their descriptions would put every option on lines of its own.
    /// Output format: text, or json for scripts [env: QUORID_OUTPUT] [default: text]
    #[arg(long, value_name = "FORMAT", value_enum, hide_possible_values = true)]
    pub(crate) output: Option<CliOutputFormat>,
    /// When to use colors: auto, always or never [env: QUORID_COLOR] [default: auto]
    #[arg(long, value_name = "WHEN", value_enum, hide_possible_values = true)]
    pub(crate) color: Option<ColorMode>,
    /// Write log messages to standard error; -vv logs more
    #[arg(short, long, action = clap::ArgAction::Count)]
    pub(crate) verbose: u8,
}

/// Options that select the cluster and the user. They override environment variables, which
/// override the client's configuration file.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Client options")]
pub(crate) struct ConnectionOptions {
    /// Addresses of one or more servers; the client discovers the others [env: QUORID_SERVERS]
    #[arg(long, value_name = "HOST:PORT,..", value_delimiter = ',')]
    pub(crate) servers: Vec<String>,
    /// Connect only to the addresses in --servers, and accept whichever cluster member responds;
    /// use this with a load balancer [env: QUORID_ANY_SERVER]
    #[arg(long)]
    pub(crate) any_server: bool,
    /// The cluster's CA certificate (PEM); optional with a login or QUORID_TOKEN [env: QUORID_CA]
    // A derived flag has the name of its field as its ID, and a source has the field `ca`.
    #[arg(id = "cluster_ca", long = "ca", value_name = "FILE")]
    pub(crate) ca: Option<PathBuf>,
    /// Admin certificate to authenticate with (PEM) [env: QUORID_CERT]
    #[arg(long, value_name = "FILE")]
    pub(crate) cert: Option<PathBuf>,
    /// Private key for --cert (PEM) [env: QUORID_KEY]
    #[arg(long, value_name = "FILE")]
    pub(crate) key: Option<PathBuf>,
    /// Log in as this account; prompts for the password unless --user-password-file or
    /// QUORID_USER_PASSWORD is set [env: QUORID_USER]
    #[arg(long, value_name = "USERNAME")]
    pub(crate) user: Option<String>,
    /// File containing the password for --user [env: QUORID_USER_PASSWORD_FILE]
    #[arg(long, value_name = "FILE")]
    pub(crate) user_password_file: Option<PathBuf>,
    /// Timeout for a request, including retries: 500ms, 10s, 2m, or a number of seconds [env:
    /// QUORID_TIMEOUT] [default: 30s]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) timeout: Option<Duration>,
    /// Client configuration file [env: QUORID_CONFIG] [default: ~/.config/quorid/client.toml]
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) display: CliOutputOptions,
}

impl ConnectionOptions {
    /// Adds the options that were given before the command's name, in `outer`, to those that were
    /// given after it. An option that was given in both places keeps its value from `self`.
    pub(crate) fn over(self, outer: Self) -> Self {
        Self {
            servers: if self.servers.is_empty() {
                outer.servers
            } else {
                self.servers
            },
            any_server: self.any_server || outer.any_server,
            ca: self.ca.or(outer.ca),
            cert: self.cert.or(outer.cert),
            key: self.key.or(outer.key),
            user: self.user.or(outer.user),
            user_password_file: self.user_password_file.or(outer.user_password_file),
            timeout: self.timeout.or(outer.timeout),
            config: self.config.or(outer.config),
            display: self.display.over(outer.display),
        }
    }

    /// Name of the first given option that only client commands accept, such as `--servers`. Other
    /// commands name it in their error message.
    pub(crate) fn first_given(&self) -> Option<&'static str> {
        [
            (!self.servers.is_empty(), "--servers"),
            (self.any_server, "--any-server"),
            (self.ca.is_some(), "--ca"),
            (self.cert.is_some(), "--cert"),
            (self.key.is_some(), "--key"),
            (self.user.is_some(), "--user"),
            (self.user_password_file.is_some(), "--user-password-file"),
            (self.timeout.is_some(), "--timeout"),
            (self.config.is_some(), "--config"),
        ]
        .into_iter()
        .find_map(|(given, name)| given.then_some(name))
    }
}

impl CliOutputOptions {
    /// Like [`ConnectionOptions::over`]. The counts of `-v` add up.
    pub(crate) fn over(self, outer: Self) -> Self {
        Self {
            output: self.output.or(outer.output),
            color: self.color.or(outer.color),
            verbose: self.verbose.saturating_add(outer.verbose),
        }
    }
}

/// Longest duration that a command-line option accepts.
const DURATION_MAX: Duration = Duration::from_secs(24 * 3_600);

/// Parses a duration as people write it: `500ms`, `10s`, `2m`, or a plain number of seconds.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    let unit = if text.parse::<f64>().is_ok() { "s" } else { "" };
    let duration = humantime::parse_duration(&format!("{text}{unit}")).map_err(|_| {
        format!("`{text}` is not a duration: use a format such as 500ms, 10s, 2m or 1h")
    })?;
    if !(Duration::from_millis(1)..=DURATION_MAX).contains(&duration) {
        return Err(format!("`{text}` is not between 1ms and 24h"));
    }
    Ok(duration)
}

/// Word by which the user selects a value of an option, such as `create`.
pub(crate) fn value_name(value: &impl ValueEnum) -> String {
    let value = value.to_possible_value().expect("no value is skipped");
    value.get_name().to_owned()
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests {
    use super::*;

    #[test]
    fn time_spans_are_read_as_people_write_them() {
        for (text, ms) in [
            ("500ms", 500),
            ("10s", 10_000),
            ("10", 10_000),
            ("1.5s", 1_500),
            ("2m", 120_000),
            ("1h", 3_600_000),
            ("1h 30m", 5_400_000),
        ] {
            assert_eq!(
                parse_duration(text).unwrap(),
                Duration::from_millis(ms),
                "{text}"
            );
        }
        for text in ["", "s", "-1s", "0", "1 year", "1e9", "inf", "25h", "1.2.3s"] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
    }
}
