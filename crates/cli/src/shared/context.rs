//! Objects that every client command uses: a client of the cluster, its settings and the output.

use std::{
    env, fs,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::TryStreamExt as _;
use quorid_api::{
    AccountName, Client, ClientConfig, Credentials, Draft, Obstacle, OnDelay, Read,
    tls::{self, ClientTls, ClientTlsFiles},
};
use quorid_directory::PresentedToken;
use quorid_formats::entries::stored_username;
use serde::Serialize;
use serde_json::json;

use crate::shared::{
    cluster_cache::{self, ClusterCache},
    errors::{Cause, CommandFailure, CommandResult, hints},
    login::{self, Login},
    password,
    settings::{ClientSettings, LoginPassword, dir_of},
    terminal::{CliOutputWriter, escape},
};

/// Client of the cluster, settings and output of a client command.
pub(crate) struct Context {
    pub(crate) client: Client,
    /// The changes of a dry run, whose effects on access are printed after it.
    pub(crate) draft: Draft,
    pub(crate) out: CliOutputWriter,
    /// File with the certificates of the cluster's CAs. Empty if none is configured.
    pub(crate) ca: PathBuf,
    tls: ClientTls,
    /// The stored login, if the client uses it.
    pub(crate) login: Option<Login>,
    config: ClientConfig,
    cache: ClusterCache,
    /// Whether the client authenticates, by an admin's certificate or as an account.
    pub(crate) is_authenticated: bool,
    /// Time-out of requests, if the user has set one.
    pub(crate) timeout: Option<Duration>,
}

/// JSON output of a record together with the revision at which it was read or written.
#[derive(Serialize)]
struct RecordWithRevision<T> {
    #[serde(flatten)]
    record: T,
    revision: u64,
}

impl Context {
    /// Returns the username of the account whose password or token this client authenticates with.
    pub(crate) async fn username(&self) -> CommandResult<Option<String>> {
        let Some(credentials) = &self.config.credentials else {
            return Ok(None);
        };
        let secret = credentials.password.reveal();
        if credentials.login_name.is_empty()
            && let Some(subject) = login::claim(secret, "sub")
        {
            let name = AccountName::meant_by(&subject);
            let account = self.client.get_account(&name, Read::Linearizable).await?;
            return Ok(Some(account.login_name));
        }
        let Some(token) = PresentedToken::parse(secret) else {
            let name = &credentials.login_name;
            return Ok((!name.is_empty()).then(|| stored_username(name)));
        };
        // The password is a token, so look up the account that owns it.
        let tokens = self.client.tokens(None, Read::Linearizable);
        let tokens: Vec<_> = tokens.try_collect().await?;
        let id = token.id.to_string();
        let current_token = tokens.into_iter().find(|stored| stored.id == id);
        Ok(current_token.map(|stored| stored.login_name))
    }

    /// Reads the certificate files, asks for a password if one is needed, and creates the client.
    /// Does not connect to the cluster yet.
    pub(crate) fn open(settings: &ClientSettings) -> CommandResult<Self> {
        let login = match Login::path(settings) {
            Some(path) if settings.prefers_login => Login::load(&path)?,
            Some(_) | None => None,
        };
        let context = Self::with_login(settings, login)?;
        if let Some(login) = &context.login
            && !settings.servers.is_empty()
        {
            context.out.note(&format!(
                "Using the login at {}, not the servers in the configuration file.",
                login.url
            ));
        }
        Ok(context)
    }

    /// Like [`open`](Self::open). A `login` replaces the servers and credentials of `settings`.
    pub(crate) fn with_login(
        settings: &ClientSettings,
        login: Option<Login>,
    ) -> CommandResult<Self> {
        let settings = &match &login {
            Some(login) => login.apply_to(settings)?,
            None => settings.clone(),
        };
        let is_authenticated =
            settings.cert.is_some() || settings.user.is_some() || settings.token.is_some();
        if settings.servers.is_empty() && is_authenticated {
            let why = "no server is configured";
            return Err(missing_setting(settings, why, "servers", "127.0.0.1:7400"));
        }
        if settings.servers.is_empty() {
            let why = "you are not logged in, and no server is configured";
            let failure = missing_setting(settings, why, "servers", "127.0.0.1:7400");
            // Without a CA either, nothing is configured yet, so also explain how to get started.
            return Err(match settings.ca {
                Some(_) => failure.hint("quorid login URL"),
                None => failure.hint(hints::BEGIN),
            });
        }
        let tls = match &login {
            Some(login) => login.grpc_tls()?,
            None => load_tls(settings)?,
        };
        let ca = settings.ca.clone().unwrap_or_default();
        let ca_pem = fs::read(&ca).unwrap_or_default();
        let cache_dir = cluster_cache::cache_dir(&|name| env::var_os(name));
        let cache = ClusterCache::load(cache_dir, &settings.servers, &ca_pem);
        // With `--any-server`, do not add the servers that earlier runs have cached.
        let servers = if settings.any_server {
            settings.servers.clone()
        } else {
            cache.merged_with(&settings.servers)
        };
        let mut config = ClientConfig::new(servers).with_tls(tls.clone());
        config.any_server = settings.any_server;
        if let Some(timeout) = settings.timeout {
            config.deadline = timeout;
            config.attempt_timeout = config.attempt_timeout.min(timeout);
            config.connect_timeout = config.connect_timeout.min(timeout);
        }
        config.credentials = credentials(settings)?;
        let out = CliOutputWriter {
            format: settings.format,
        };
        config.on_delay = Some(delay_reporter(out, config.deadline));
        Ok(Self {
            client: Client::new(config.clone())?,
            out,
            ca,
            tls,
            login,
            config,
            cache,
            is_authenticated,
            timeout: settings.timeout,
            draft: Draft::default(),
        })
    }

    pub(crate) fn credentials(&self) -> Option<&Credentials> {
        self.config.credentials.as_ref()
    }

    /// The URLs at which the JSON API can be reached, without a path.
    pub(crate) fn urls(&self) -> Vec<String> {
        if let Some(login) = &self.login {
            return vec![login.url.clone()];
        }
        let servers = self.config.servers.iter();
        servers.map(|server| format!("https://{server}")).collect()
    }

    /// Returns the TLS configuration for [`urls`](Self::urls).
    pub(crate) fn url_tls(&self) -> CommandResult<ClientTls> {
        match &self.login {
            Some(login) => Ok(tls::system(login.ca.as_deref())?),
            None => Ok(self.tls.clone()),
        }
    }

    /// Replaces the hints of a failure that suggests that a login's public URL has no gRPC.
    pub(crate) fn explain(&self, mut failure: CommandFailure) -> CommandFailure {
        if let Some(login) = &self.login
            && login.servers.is_empty()
            && matches!(
                failure.cause,
                Cause::Code(_) | Cause::Tls | Cause::Unreachable
            )
        {
            failure.hints.retain(|hint| hint == hints::LOOK);
            return failure.hint(hints::without_grpc(&login.url));
        }
        failure
    }

    /// Returns the API client with which a command makes changes. With `--dry-run`, this client
    /// only validates them.
    pub(crate) fn client(&self, dry_run: bool) -> Client {
        if dry_run {
            self.client.dry_run().drafting(&self.draft)
        } else {
            self.client.clone()
        }
    }

    /// Reports who would gain or lose access from the draft. Writes to standard error, so that
    /// scripts are unaffected.
    pub(crate) async fn show_effects(&self) {
        if self.out.is_json() {
            return;
        }
        match quorid_admin::apps::access::effects(&self.client, &self.draft).await {
            Ok(effects) => effects.iter().for_each(|effect| self.out.note(effect)),
            // A user may be allowed to make a change, but not to see who has access.
            Err(error) if error.is_denied() => {}
            Err(error) => self.note_unknown_effects(&error),
        }
    }

    pub(crate) fn note_unknown_effects(&self, error: &quorid_admin::Error) {
        let note = format!("cannot determine the effects on access: {}", error.message);
        self.out.note(&note);
    }

    /// Prints the result of a change: `text`, or a JSON object that maps `action` to `name` and has
    /// the revision. Control characters in `text` are escaped.
    pub(crate) fn report(&self, action: &str, name: &str, text: String) -> CommandResult {
        let json = json!({ action: name, "revision": self.client.session_revision() });
        self.out.result(&json, escape(&text))
    }

    /// Prints that an account or a group was deleted, or would be deleted.
    pub(crate) fn report_deletion(&self, name: &str, dry_run: bool) -> CommandResult {
        let (key, done) = if dry_run {
            ("would_delete", "would delete")
        } else {
            ("deleted", "deleted")
        };
        self.report(key, name, format!("{done} {name}"))
    }

    /// Prints a record: `text`, or as JSON its fields followed by the revision.
    pub(crate) fn show(&self, record: &impl Serialize, text: String) -> CommandResult {
        let revision = self.client.session_revision();
        self.out
            .result(&RecordWithRevision { record, revision }, text)
    }

    /// Creates another client of the same cluster, with connections of its own.
    pub(crate) fn another_client(&self) -> CommandResult<Client> {
        Ok(Client::new(self.config.clone())?)
    }

    /// Directory in which the private key of the cluster's CA is expected: the directory of its
    /// certificate.
    pub(crate) fn ca_dir(&self) -> &Path {
        dir_of(&self.ca)
    }

    /// Maximum duration of a client request with all its retries.
    pub(crate) fn deadline(&self) -> Duration {
        self.config.deadline
    }

    /// Highest revision that earlier runs of the program have seen in this cluster.
    pub(crate) fn cached_revision(&self) -> u64 {
        self.cache.revision()
    }

    /// Stores the addresses of the known servers and the highest revision for the next run of the
    /// program.
    pub(crate) fn close(self) {
        let revision = self.cache.revision().max(self.client.session_revision());
        if revision == 0 {
            // No server has answered, so the given server addresses may be mistyped and are not
            // stored.
            return;
        }
        self.cache.store(self.client.known_servers(), revision);
    }
}

/// Creates a callback that tells the user why a request is delayed. It prints one message at most.
fn delay_reporter(out: CliOutputWriter, deadline: Duration) -> OnDelay {
    let has_reported = AtomicBool::new(false);
    Arc::new(move |unavailable| {
        if has_reported.swap(true, Ordering::Relaxed) {
            return;
        }
        let seconds = deadline.as_secs_f64();
        let cause = match unavailable.obstacle {
            Obstacle::Unreachable => "No server can be reached",
            Obstacle::Silent => "The servers are slow",
            Obstacle::LeaderSilent => "The leader is slow",
            Obstacle::NoLeader => "The servers are electing a leader",
            // A starting server also gives this reason. So if only one server was tried, quote
            // its problem instead of blaming the majority.
            Obstacle::NoMajority if let [only] = unavailable.tries.as_slice() => {
                &format!("{}: {}", only.server, only.problem)
            }
            Obstacle::NoMajority => "A majority of the servers are not responding",
            Obstacle::Busy => "The servers are overloaded",
            Obstacle::Behind => "The servers are catching up",
        };
        let assurance = if unavailable.outcome_unknown {
            "; no change is applied twice"
        } else {
            ""
        };
        out.note(&format!(
            "{cause}. Retrying for up to {seconds:.0} s{assurance}."
        ));
    })
}

fn load_tls(settings: &ClientSettings) -> CommandResult<ClientTls> {
    let Some(ca) = settings.ca.clone() else {
        if settings.token.is_some() {
            return Ok(tls::system(None)?);
        }
        let why = "no CA certificate configured";
        return Err(missing_setting(settings, why, "ca", "certs/ca.crt"));
    };
    Ok(tls::load(&ClientTlsFiles {
        ca,
        cert: settings.cert.clone(),
        key: settings.key.clone(),
    })?)
}

fn credentials(settings: &ClientSettings) -> CommandResult<Option<Credentials>> {
    let Some(username) = settings.user.clone() else {
        return Ok(settings.token.clone().map(Credentials::bearer));
    };
    let password = match &settings.user_password {
        LoginPassword::Known(password) => password.clone(),
        LoginPassword::File(path) => password::from_file(path)?,
        LoginPassword::Ask => password::ask(
            &format!("Password for {username}: "),
            "--user-password-file or QUORID_USER_PASSWORD",
        )?,
    };
    Ok(Some(Credentials {
        login_name: username,
        password,
    }))
}

/// A usage error whose hint lists the ways to set `key`: option, environment and file.
fn missing_setting(
    settings: &ClientSettings,
    message: &str,
    key: &str,
    example: &str,
) -> CommandFailure {
    let file = settings.config.as_deref().map_or_else(String::new, |path| {
        format!(", or `{key}` in {}", path.display())
    });
    CommandFailure::usage(message).hint(format!(
        "--{key} {example}, or the environment variable QUORID_{}{file}",
        key.to_uppercase()
    ))
}
