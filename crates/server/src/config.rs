//! Configuration of a server. The settings come from command-line flags, environment variables and
//! a file, and are validated together. A [`ValidatedServerConfig`] is always valid.
//!
//! The *site settings* are not part of this configuration: they are stored in the directory and
//! apply to the whole cluster. The table `fallback` has the choices of `quorid init`, which apply
//! only where nothing else is configured.

mod checks;
mod display;
mod error;
mod file;
mod memory;
pub mod proxy;
mod settings;

use std::{net::SocketAddr, path::PathBuf, time::Duration};

use quorid_api::proto::SharedFallback;
use quorid_directory::FeatureLevel;
use quorid_frontend::ClusterWideSettings;
use quorid_languages::Language;
use quorid_ldap::LdapListenerSettings;
use quorid_net::{
    named_server::{NamedServer, check_address, check_name},
    ports::ReverseProxyPortSettings,
    tls::ServerTlsFilePaths,
};
pub use quorid_node::Timing;
use quorid_oidc::OidcIssuerUrl;
use quorid_outbound::email::EmailSettings;
use quorid_passwords::PasswordSettings;
use quorid_runtime::{
    access::AccessMode, audit::AuditLogDestination, http_client::Proxy, source::IpNetwork,
    traces::TraceExportSettings,
};
use quorid_web::SsoSettings;
use serde::Deserialize;

use self::{
    checks::{
        advertised, backup, check_initial_servers, check_timing, console_address, email, http,
        invalid_setting, language, ldap, missing, optional_within, parse_all, password,
        raise_level_after, server_threads, tls, traces, within,
    },
    proxy::ProxyVariables,
    settings::MergeableSettingsLayer as _,
};
pub use self::{
    error::ServerConfigError,
    file::{describe_toml_error, parse},
    settings::{
        AcmeConfigSection, BackupConfigSection, FallbackConfigSection, LdapConfigSection,
        MailConfigSection, PasswordConfigSection, ServeArgs, ServerSettings, SsoConfigSection,
        TlsConfigSection,
    },
};
use crate::backup::BackupPublicKey;

/// Maximum number of servers that can form a new cluster.
pub const INITIAL_SERVERS_MAX: usize = 7;

const CLIENT_LISTEN: &str = "0.0.0.0:7400";
const PEER_LISTEN: &str = "0.0.0.0:7401";
const MEBIBYTE: u64 = 1 << 20;
const GIBIBYTE: u64 = 1 << 30;
const TEBIBYTE: u64 = 1 << 40;

/// Output format of the server's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum LogMessageFormat {
    /// Log lines are human-readable sentences.
    #[default]
    Human,
    /// Each log line is one JSON object with all fields of the event.
    Json,
}

/// Settings for the scheduled backups in a directory. Unset values are taken from the site
/// settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScheduledBackupSettings {
    /// Directory for the backup files.
    pub directory: PathBuf,
    /// Interval between two scheduled backups, in minutes. At least 1.
    pub every_minutes: Option<u32>,
    /// Number of scheduled backups that are kept. At least 1.
    pub keep: Option<u32>,
    /// Public keys for which backups are encrypted.
    pub recipients: Vec<BackupPublicKey>,
    /// Keys to use if neither `recipients` nor the site settings have any. Without keys, backups
    /// are not encrypted.
    pub fallback_recipients: Vec<BackupPublicKey>,
}

/// Validated settings of a server. The page docs/reference/configuration.md explains each setting.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(
    missing_docs,
    reason = "each setting is explained once, at its flag in `ServerSettings`"
)]
pub struct ValidatedServerConfig {
    /// This server's name, and the addresses at which others reach it.
    pub own: NamedServer,
    pub data_dir: PathBuf,
    pub client_listen: String,
    pub peer_listen: String,
    /// Servers that form the new cluster; empty if this server joins an existing one.
    pub initial_servers: Vec<NamedServer>,
    pub join: bool,
    pub form_alone: bool,
    /// Highest feature level that this server supports. It is not configurable; simulations lower
    /// it.
    pub supports: FeatureLevel,
    /// Time after which provisioning sends an object to a SCIM target again, if a delayed earlier
    /// request may have overwritten it there. Only simulations shorten it.
    pub delivery_repeat: Duration,
    pub tls: ServerTlsFilePaths,
    pub certificate_warning_days: u64,
    pub access: AccessMode,
    /// True if accounts without a role may change their own usernames in a closed directory.
    pub self_rename: bool,
    /// True if the server offers the web console.
    pub console: bool,
    pub url: Option<OidcIssuerUrl>,
    /// Where browsers reach the web console: a host, with an optional port and path.
    pub console_address: String,
    /// Whether `url` comes from the table `fallback`.
    pub has_fallback_url: bool,
    /// Whether `console_address` is only derived from the fallback URL. If so, links use the issuer
    /// of single sign-on instead, once there is one.
    pub console_follows_issuer: bool,
    /// The `fallback` table as configured. The values in effect are also in the other fields.
    pub fallback: FallbackConfigSection,
    pub metrics_from: Option<Vec<IpNetwork>>,
    /// Language to use if none of a user's languages is supported.
    pub language: Language,
    pub timing: Timing,
    pub shutdown_delay_ms: u64,
    pub raise_level_after: Duration,
    pub checkpoint_interval_ms: u64,
    pub checkpoint_bytes: u64,
    pub log_keep_entries: u64,
    pub snapshot_after_entries: u64,
    pub disk_reserve_bytes: u64,
    /// Maximum number of open client connections.
    pub connections_max: u64,
    pub proxy_protocol_from: Vec<IpNetwork>,
    /// Settings of the port for reverse proxies; none if it is disabled.
    pub http: Option<ReverseProxyPortSettings>,
    /// Number of threads that replicate and serve connections. At least 1.
    pub server_threads: usize,
    pub cache_bytes: u64,
    pub log_cache_bytes: u64,
    pub password: PasswordSettings,
    /// Settings for scheduled backups; none if backups are not scheduled.
    pub backup: Option<ScheduledBackupSettings>,
    /// Settings of the LDAP interface; none if LDAP is disabled.
    pub ldap: Option<LdapListenerSettings>,
    pub sso: SsoSettings,
    pub acme: AcmeConfigSection,
    /// Settings of the SMTP server for password links; none if the server sends no email.
    pub mail: Option<EmailSettings>,
    /// Proxy for the HTTP requests that the server sends; none if it connects directly.
    pub outgoing_proxy: Option<Proxy>,
    /// Settings for exporting request traces; none if no traces are exported.
    pub traces: Option<TraceExportSettings>,
    /// Destination of the audit log; none if it is disabled.
    pub audit_log: Option<AuditLogDestination>,
    pub audit_log_bytes: Option<u64>,
    pub log_format: LogMessageFormat,
    pub verbose: bool,
    /// Warnings about settings that are valid but probably mistakes.
    pub warnings: Vec<String>,
}

impl ValidatedServerConfig {
    /// Loads the server's settings from flags and environment variables (`args`) and from the
    /// configuration file.
    pub fn load(args: &ServeArgs) -> Result<Self, ServerConfigError> {
        let from_file = match &args.config {
            Some(path) => file::read(path)?,
            None => ServerSettings::default(),
        };
        let variables = ProxyVariables::read(|name| std::env::var(name).ok());
        Self::validate(args.settings.clone().over(from_file), &variables)
    }

    /// Returns the settings that a new server of the same cluster should have.
    #[must_use]
    pub fn shared(&self) -> ClusterWideSettings {
        let ldap = self.ldap.as_ref();
        let addresses = ldap.into_iter().flat_map(|ldap| &ldap.listen);
        let port = |address: &String| address.rsplit_once(':')?.1.parse().ok();
        ClusterWideSettings {
            access: self.access,
            self_rename: self.self_rename,
            timing: self.timing,
            ldap_base: ldap.map_or_else(String::new, |ldap| ldap.tree.to_string()),
            ldap_ports: addresses.filter_map(port).collect(),
            password_length_min: self.password.length_min,
            client_listen: self.client_listen.clone(),
            peer_listen: self.peer_listen.clone(),
            ldap_listen: ldap.map_or_else(Vec::new, |ldap| ldap.listen.clone()),
            http: self.http.clone(),
            has_load_balancer: self.shutdown_delay_ms > 0 || !self.proxy_protocol_from.is_empty(),
            url: self.url.as_ref().map(ToString::to_string),
            mail: self.mail.clone(),
            language: self.language.tag(),
            fallback: SharedFallback {
                has_url: self.has_fallback_url,
                backup_recipients: self.fallback.backup_recipients.clone().unwrap_or_default(),
                has_audit_log: self.fallback.audit_log.is_some(),
                without_defaults: self.fallback.defaults == Some(false),
            },
        }
    }

    /// Adds the defaults of missing settings and validates all settings. It reads no environment
    /// variable.
    pub fn from_settings(settings: ServerSettings) -> Result<Self, ServerConfigError> {
        Self::validate(settings, &ProxyVariables::default())
    }

    fn validate(
        mut settings: ServerSettings,
        variables: &ProxyVariables,
    ) -> Result<Self, ServerConfigError> {
        let mut warnings = Vec::new();
        let outgoing_proxy = proxy::resolve(&settings, variables, &mut warnings)?;
        let Placement {
            own,
            join,
            initial_servers,
            client_listen,
            peer_listen,
        } = Placement::take_from(&mut settings, &mut warnings)?;

        let parse_url = |key: &'static str, text: Option<&str>| {
            let url = text.map(OidcIssuerUrl::normalize).transpose();
            url.map_err(invalid_setting(key))
        };
        // Only a test server, which no other host can reach or join, can have a plain HTTP URL.
        let is_loopback = |listen: &str| {
            listen
                .parse::<SocketAddr>()
                .is_ok_and(|address| address.ip().is_loopback())
        };
        let mut ldap_listen = settings.ldap.listen.iter().flatten();
        let is_isolated = initial_servers.len() == 1
            && is_loopback(&client_listen)
            && is_loopback(&peer_listen)
            && ldap_listen.all(|listen| is_loopback(listen))
            && settings.http_listen.is_none()
            && settings.proxy_protocol_from.is_none();
        // The URL and the audit log come from the table `fallback` unless they are configured.
        let url = match settings
            .url
            .as_deref()
            .and_then(OidcIssuerUrl::parse_loopback)
        {
            Some(url) if is_isolated => Some(url),
            Some(_) | None => parse_url("url", settings.url.as_deref())?,
        };
        let mut fallback = settings.fallback;
        // Unless `fallback.defaults` is false, backups and the audit log default to paths in the
        // data directory.
        if fallback.defaults != Some(false)
            && let Some(data_dir) = &settings.data_dir
        {
            fallback = fallback.with_defaults_in(data_dir);
        }
        let fallback_url = parse_url("fallback.url", fallback.url.as_deref())?;
        let has_fallback_url = url.is_none() && fallback_url.is_some();
        let url = url.or(fallback_url);
        let (audit_log, default_audit_log_bytes) = match (settings.audit_log, &fallback.audit_log) {
            // Only the fallback audit log has a size limit by default.
            (None, Some(path)) => (
                Some(AuditLogDestination::File(path.clone())),
                Some(256 * MEBIBYTE),
            ),
            (configured, _) => (configured, None),
        };
        let audit_log_bytes = settings.audit_log_bytes.or(default_audit_log_bytes);
        let default_console = url
            .as_ref()
            .map_or(&*own.client_address, OidcIssuerUrl::authority);

        let preset = settings.timing.unwrap_or_default().timing();
        let timing = Timing {
            heartbeat_ms: settings.heartbeat_ms.unwrap_or(preset.heartbeat_ms),
            election_min_ms: settings.election_min_ms.unwrap_or(preset.election_min_ms),
            election_max_ms: settings.election_max_ms.unwrap_or(preset.election_max_ms),
        };
        check_timing(timing)?;

        let language = language(settings.language)?;
        let memory_bytes = memory::available_bytes();
        let default_cache = default_cache_bytes(memory_bytes);

        // Evaluates to the setting `$key` or its default, and returns an error if it is out of
        // bounds.
        macro_rules! bounded {
            ($key:ident, $default:expr, $bounds:expr) => {
                within(stringify!($key), settings.$key.unwrap_or($default), $bounds)?
            };
        }
        Ok(Self {
            data_dir: settings.data_dir.ok_or_else(|| missing("data_dir"))?,
            client_listen,
            peer_listen,
            initial_servers,
            join,
            form_alone: settings.form_alone.unwrap_or(false),
            supports: FeatureLevel::SUPPORTED,
            delivery_repeat: quorid_outbound::provisioning::REPEAT_AFTER,
            tls: tls(settings.tls)?,
            certificate_warning_days: bounded!(certificate_warning_days, 30, 0..=3_650),
            access: settings.access.unwrap_or_default(),
            self_rename: settings.self_rename.unwrap_or_default(),
            console: settings.console.unwrap_or(true),
            language,
            has_fallback_url,
            console_follows_issuer: has_fallback_url && settings.console_address.is_none(),
            metrics_from: match settings.metrics_from {
                Some(_) => Some(parse_all("metrics_from", &settings.metrics_from)?),
                None => None,
            },
            console_address: console_address(settings.console_address, default_console)?,
            url,
            timing,
            shutdown_delay_ms: bounded!(shutdown_delay_ms, 0, 0..=60_000),
            raise_level_after: raise_level_after(settings.raise_level_after.as_deref())?,
            checkpoint_interval_ms: bounded!(checkpoint_interval_ms, 1000, 10..=60_000),
            checkpoint_bytes: bounded!(checkpoint_bytes, 16 * MEBIBYTE, MEBIBYTE / 16..=GIBIBYTE),
            log_keep_entries: bounded!(log_keep_entries, 200_000, 0..=1_000_000_000),
            snapshot_after_entries: bounded!(snapshot_after_entries, 100_000, 1..=1_000_000_000),
            disk_reserve_bytes: bounded!(disk_reserve_bytes, 256 * MEBIBYTE, 0..=TEBIBYTE),
            connections_max: bounded!(connections_max, 350, 16..=1_000_000),
            proxy_protocol_from: parse_all("proxy_protocol_from", &settings.proxy_protocol_from)?,
            http: http(settings.http_listen, settings.http_proxies)?,
            server_threads: server_threads(settings.server_threads)?,
            cache_bytes: bounded!(cache_bytes, default_cache, MEBIBYTE..=TEBIBYTE),
            log_cache_bytes: bounded!(log_cache_bytes, MEBIBYTE, MEBIBYTE..=TEBIBYTE),
            password: password(&settings.password, memory_bytes)?,
            backup: backup(settings.backup, &fallback)?,
            fallback,
            ldap: ldap(settings.ldap)?,
            acme: settings.acme,
            sso: SsoSettings {
                stale_reads: settings.sso.stale_reads.unwrap_or_default(),
            },
            mail: email(settings.mail, language)?,
            outgoing_proxy,
            traces: traces(settings.trace_collector, settings.trace_one_in)?,
            audit_log,
            audit_log_bytes: optional_within(
                "audit_log_bytes",
                audit_log_bytes,
                MEBIBYTE..=TEBIBYTE,
            )?,
            log_format: settings.log_format.unwrap_or_default(),
            verbose: settings.verbose.unwrap_or(false),
            own,
            warnings,
        })
    }
}

/// A server's place in its cluster and on the network.
struct Placement {
    own: NamedServer,
    join: bool,
    initial_servers: Vec<NamedServer>,
    client_listen: String,
    peer_listen: String,
}

impl Placement {
    /// Takes the name, the initial servers and the addresses out of `settings`, and validates them.
    fn take_from(
        settings: &mut ServerSettings,
        warnings: &mut Vec<String>,
    ) -> Result<Self, ServerConfigError> {
        // The server's name, and whether it forms a new cluster or joins one.
        let name = settings.name.take().ok_or_else(|| missing("name"))?;
        check_name(&name).map_err(invalid_setting("name"))?;
        let mut join = settings.join.unwrap_or(false);
        let mut initial_servers = settings.initial_servers.take().unwrap_or_default();
        // With `join_if_unlisted`, all servers can have the same list: those that are not in it
        // join the cluster that the others form.
        if settings.join_if_unlisted.unwrap_or(false)
            && initial_servers.iter().all(|server| server.name != name)
        {
            join = true;
            initial_servers.clear();
        }
        check_initial_servers(&name, join, &initial_servers, warnings)?;
        let listed = initial_servers.iter().find(|server| server.name == name);

        // The addresses on which it listens, and those at which others reach it.
        let client_listen = settings
            .client_listen
            .take()
            .unwrap_or_else(|| CLIENT_LISTEN.to_owned());
        let peer_listen = settings
            .peer_listen
            .take()
            .unwrap_or_else(|| PEER_LISTEN.to_owned());
        check_address(&client_listen).map_err(invalid_setting("client_listen"))?;
        check_address(&peer_listen).map_err(invalid_setting("peer_listen"))?;
        for (key, address) in [
            ("acme.https_listen", &settings.acme.https_listen),
            ("acme.http_listen", &settings.acme.http_listen),
        ] {
            if let Some(address) = address {
                check_address(address).map_err(invalid_setting(key))?;
            }
        }
        let client_address = advertised(
            "client_address",
            settings.client_address.take(),
            listed.map(|server| &server.client_address),
        )?;
        let peer_address = advertised(
            "peer_address",
            settings.peer_address.take(),
            listed.map(|server| &server.peer_address),
        )?;
        Ok(Self {
            own: NamedServer {
                name,
                peer_address,
                client_address,
            },
            join,
            initial_servers,
            client_listen,
            peer_listen,
        })
    }
}

impl MailConfigSection {
    /// Validates the email settings by themselves. Returns none if there are none.
    pub fn validated(self) -> Result<Option<EmailSettings>, ServerConfigError> {
        email(self, Language::default())
    }
}

/// Default size of the state's cache, for a server with this much memory.
fn default_cache_bytes(memory_bytes: u64) -> u64 {
    (memory_bytes / 16).clamp(MEBIBYTE, 16 * MEBIBYTE)
}

#[cfg(test)]
mod tests;
