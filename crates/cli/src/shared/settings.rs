//! Settings of a client command. Command-line options override the environment, which overrides the
//! client's configuration file.

use std::{
    ffi::OsString,
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use quorid_api::{Endpoint, Password};
use quorid_server::config::describe_toml_error;
use serde::Deserialize;

use crate::shared::{
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _, hints},
    files::read_file,
    options::{ConnectionOptions, parse_duration, value_name},
    terminal::{CliOutputFormat, ColorMode},
};

/// Function that returns the value of an environment variable. Tests pass their own function.
pub(crate) type EnvLookup<'a> = &'a dyn Fn(&str) -> Option<OsString>;

/// Settings of a client command, combined from the options, the environment and the configuration
/// file.
#[derive(Clone, Debug)]
pub(crate) struct ClientSettings {
    pub(crate) servers: Vec<String>,
    pub(crate) any_server: bool,
    pub(crate) ca: Option<PathBuf>,
    /// The CA from an option or a variable. A login uses no other, because the configuration file
    /// may describe another cluster.
    pub(crate) explicit_ca: Option<PathBuf>,
    pub(crate) cert: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    pub(crate) user: Option<String>,
    pub(crate) user_password: LoginPassword,
    /// API token or admin access token. If it is set, `user` and `cert` are not.
    pub(crate) token: Option<Password>,
    /// Whether a stored login applies: no option or variable sets servers or credentials.
    pub(crate) prefers_login: bool,
    pub(crate) timeout: Option<Duration>,
    pub(crate) format: CliOutputFormat,
    pub(crate) color: ColorMode,
    pub(crate) verbose: u8,
    /// Path of the client's configuration file, even if the file does not exist.
    pub(crate) config: Option<PathBuf>,
}

/// Source of the password for the account as which the client logs in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LoginPassword {
    Ask,
    File(PathBuf),
    Known(Password),
}

/// Content of the client's configuration file. Relative paths in it are relative to the file's
/// directory.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClientConfigFile {
    servers: Option<ServerList>,
    any_server: Option<bool>,
    ca: Option<PathBuf>,
    cert: Option<PathBuf>,
    key: Option<PathBuf>,
    user: Option<String>,
    user_password_file: Option<PathBuf>,
    timeout: Option<ConfigFileDuration>,
    output: Option<CliOutputFormat>,
    color: Option<ColorMode>,
}

/// Server addresses in the client's configuration file: a list such as
/// `servers = ["10.0.0.1:7400", "10.0.0.2:7400"]`, or one text.
#[derive(Debug, Deserialize)]
#[serde(untagged, expecting = "server addresses, such as [\"10.0.0.1:7400\"]")]
enum ServerList {
    One(String),
    Several(Vec<String>),
}

/// Duration in the client's configuration file: a text such as `timeout = "500ms"`, or a number of
/// seconds such as `timeout = 10`.
#[derive(Debug, Deserialize)]
#[serde(untagged, expecting = "a duration, such as \"10s\"")]
enum ConfigFileDuration {
    Seconds(u32),
    Text(String),
}

impl ConfigFileDuration {
    fn parse(&self) -> CommandResult<Duration> {
        let text = match self {
            Self::Seconds(seconds) => seconds.to_string(),
            Self::Text(text) => text.clone(),
        };
        duration(&text, "`timeout` in the configuration file")
    }
}

impl ClientSettings {
    pub(crate) fn resolve(
        options: ConnectionOptions,
        environment: EnvLookup<'_>,
    ) -> CommandResult<Self> {
        let env = EnvironmentVariables(environment);
        let (config, file) = read_config(options.config.clone(), &env)?;
        Self::over_file(options, &env, config, file)
    }

    /// Like [`resolve`](Self::resolve), with a configuration `file` that has already been read from
    /// the path `config`.
    pub(crate) fn over_file(
        options: ConnectionOptions,
        env: &EnvironmentVariables<'_>,
        config: Option<PathBuf>,
        file: ClientConfigFile,
    ) -> CommandResult<Self> {
        let user_origin = Origin::first(&options.user, &env.text("QUORID_USER")?, &file.user);
        let cert_origin = Origin::first(&options.cert, &env.path("QUORID_CERT"), &file.cert);
        let file_dir = config
            .as_deref()
            .and_then(Path::parent)
            .unwrap_or(Path::new(""));
        let find_path = |variable: &str, in_file: Option<PathBuf>| {
            let in_file = in_file.map(|path| file_dir.join(path));
            env.path(variable).or(in_file)
        };
        let timeout = match (options.timeout, env.text("QUORID_TIMEOUT")?, &file.timeout) {
            (Some(timeout), _, _) => Some(timeout),
            (None, Some(text), _) => Some(duration(&text, "QUORID_TIMEOUT")?),
            (None, None, Some(in_file)) => Some(in_file.parse()?),
            (None, None, None) => None,
        };
        let user_password = if let Some(path) = options.user_password_file {
            LoginPassword::File(path)
        } else if let Some(password) = env.text("QUORID_USER_PASSWORD")? {
            LoginPassword::Known(Password::from(password))
        } else if let Some(path) = find_path("QUORID_USER_PASSWORD_FILE", file.user_password_file) {
            LoginPassword::File(path)
        } else {
            LoginPassword::Ask
        };
        let credentials_origin = user_origin.max(cert_origin);
        let token = if credentials_origin == Some(Origin::CommandLine) {
            None
        } else {
            env.text("QUORID_TOKEN")?
        };
        let prefers_login = token.is_none()
            && credentials_origin < Some(Origin::Environment)
            && options.servers.is_empty()
            && env.get("QUORID_SERVERS").is_none();
        let display = options.display;
        let mut settings = Self {
            servers: servers(options.servers, file.servers, env)?,
            any_server: options.any_server
                || (env.boolean("QUORID_ANY_SERVER")?.or(file.any_server)).unwrap_or_default(),
            explicit_ca: options.ca.clone().or(env.path("QUORID_CA")),
            ca: options.ca.or(find_path("QUORID_CA", file.ca)),
            cert: options.cert.or(find_path("QUORID_CERT", file.cert)),
            key: options.key.or(find_path("QUORID_KEY", file.key)),
            user: options.user.or(env.text("QUORID_USER")?).or(file.user),
            user_password,
            token: token.map(|token| Password::from(token.trim())),
            prefers_login,
            timeout,
            format: env.choose(display.output, "QUORID_OUTPUT", file.output)?,
            color: env.choose(display.color, "QUORID_COLOR", file.color)?,
            verbose: display.verbose,
            config,
        };
        // If a user and a certificate are set in different places, keep only the one that takes
        // precedence. If they are set in the same place, keep both.
        if let (Some(user_origin), Some(cert_origin)) = (user_origin, cert_origin) {
            if user_origin > cert_origin {
                settings.cert = None;
                settings.key = None;
            } else if cert_origin > user_origin {
                settings.user = None;
            }
        }
        if settings.token.is_some() {
            settings.user = None;
            settings.cert = None;
            settings.key = None;
            // The system's CAs verify only the public URL, not the addresses of the other servers.
            settings.any_server |= settings.ca.is_none();
        }
        Ok(settings)
    }
}

/// Where a setting comes from. A greater origin overrides a lesser one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    File,
    Environment,
    CommandLine,
}

impl Origin {
    /// The origin of the first of these values that is set.
    fn first<T>(option: &Option<T>, variable: &Option<T>, in_file: &Option<T>) -> Option<Self> {
        match (option, variable, in_file) {
            (Some(_), _, _) => Some(Self::CommandLine),
            (None, Some(_), _) => Some(Self::Environment),
            (None, None, Some(_)) => Some(Self::File),
            (None, None, None) => None,
        }
    }
}

/// Output format for errors that occur before the client's settings are known.
pub(crate) fn early_format(
    options: &ConnectionOptions,
    environment: EnvLookup<'_>,
) -> CliOutputFormat {
    let from_environment = EnvironmentVariables(environment).value_enum("QUORID_OUTPUT");
    let format = options.display.output.or(from_environment.ok().flatten());
    format.unwrap_or_default()
}

/// Default directory of the client's configuration file.
pub(crate) fn default_config_dir(environment: EnvLookup<'_>) -> Option<PathBuf> {
    let env = EnvironmentVariables(environment);
    env.path("XDG_CONFIG_HOME")
        .filter(|path| path.is_absolute())
        .or_else(|| Some(env.path("HOME")?.join(".config")))
        .map(|dir| dir.join("quorid"))
}

/// Returns the path and the content of the configuration file. A missing file counts as empty,
/// unless `--config` or `QUORID_CONFIG` names it.
fn read_config(
    given: Option<PathBuf>,
    env: &EnvironmentVariables<'_>,
) -> CommandResult<(Option<PathBuf>, ClientConfigFile)> {
    let given = given.or(env.path("QUORID_CONFIG"));
    let default_path = || Some(default_config_dir(env.0)?.join("client.toml"));
    let Some(path) = given.clone().or_else(default_path) else {
        return Ok((None, ClientConfigFile::default()));
    };
    let text = match read_file(&path) {
        Err(error) if given.is_none() && error.kind() == io::ErrorKind::NotFound => {
            return Ok((Some(path), ClientConfigFile::default()));
        }
        text => text.or_cannot_read(format!("the configuration file `{}`", path.display()))?,
    };
    let file = parse_config(&path, &text)?;
    Ok((Some(path), file))
}

pub(crate) fn parse_config(path: &Path, text: &str) -> CommandResult<ClientConfigFile> {
    toml::from_str(text).map_err(|error| {
        CommandFailure::usage(format!(
            "the configuration file `{}` is not valid: {}",
            path.display(),
            describe_toml_error(&error)
        ))
        .hint("see docs/reference/command-line.md for the valid keys")
    })
}

fn servers(
    given: Vec<String>,
    from_file: Option<ServerList>,
    env: &EnvironmentVariables<'_>,
) -> CommandResult<Vec<String>> {
    let (servers, source) = if !given.is_empty() {
        (given, "--servers")
    } else if let Some(list) = env.text("QUORID_SERVERS")? {
        let servers = list.split(',').map(str::to_owned);
        (servers.collect(), "QUORID_SERVERS")
    } else {
        let from_file = match from_file {
            Some(ServerList::One(server)) => vec![server],
            Some(ServerList::Several(servers)) => servers,
            None => Vec::new(),
        };
        (from_file, "the configuration file")
    };
    let servers: Vec<_> = servers
        .iter()
        .map(|server| server.trim())
        .filter(|server| !server.is_empty())
        .map(str::to_owned)
        .collect();
    for server in &servers {
        let usage = |message| CommandFailure::usage(message).hint(hints::of_address(server));
        server.parse::<Endpoint>().or_failure(usage, source)?;
    }
    Ok(servers)
}

fn duration(text: &str, source: &str) -> CommandResult<Duration> {
    parse_duration(text).or_failure(CommandFailure::usage, source)
}

/// Environment variables of the process. An empty variable counts as not set.
pub(crate) struct EnvironmentVariables<'a>(pub(crate) EnvLookup<'a>);

impl EnvironmentVariables<'_> {
    fn get(&self, name: &str) -> Option<OsString> {
        (self.0)(name).filter(|value| !value.is_empty())
    }

    fn path(&self, name: &str) -> Option<PathBuf> {
        self.get(name).map(PathBuf::from)
    }

    fn text(&self, name: &str) -> CommandResult<Option<String>> {
        let text = self.get(name).map(OsString::into_string).transpose();
        text.map_err(|_| CommandFailure::usage(format!("{name} is not valid UTF-8")))
    }

    fn boolean(&self, name: &str) -> CommandResult<Option<bool>> {
        let Some(text) = self.text(name)? else {
            return Ok(None);
        };
        let value = text.parse::<bool>();
        value.map(Some).map_err(|_| {
            CommandFailure::usage(format!("{name}: `{text}` is neither true nor false"))
        })
    }

    /// Returns the option's value, or else the variable's, the file's or the default. Fails if the
    /// variable is invalid, even if the option overrides it.
    fn choose<T>(&self, option: Option<T>, name: &str, in_file: Option<T>) -> CommandResult<T>
    where
        T: clap::ValueEnum + Default,
    {
        let variable = self.value_enum(name)?;
        Ok(option.or(variable).or(in_file).unwrap_or_default())
    }

    fn value_enum<T: clap::ValueEnum>(&self, name: &str) -> CommandResult<Option<T>> {
        let Some(text) = self.text(name)? else {
            return Ok(None);
        };
        T::from_str(&text, true).map(Some).map_err(|_| {
            let known: Vec<_> = T::value_variants().iter().map(value_name).collect();
            let known = known.join(", ");
            CommandFailure::usage(format!("{name}: `{text}` is not one of {known}"))
        })
    }
}

/// The directory that contains a file.
pub(crate) fn dir_of(file: &Path) -> &Path {
    let parent = file
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests;
