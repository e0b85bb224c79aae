//! Settings of a server before validation, from the command line, the environment or a file. Each
//! setting may be missing. `ValidatedServerConfig` has the validated result.

use std::path::{Path, PathBuf};

use quorid_net::named_server::NamedServer;
use quorid_node::RaftTimingPreset;
use quorid_outbound::email::MailTlsMode;
use quorid_runtime::{access::AccessMode, audit::AuditLogDestination};
use serde::Deserialize;

use super::LogMessageFormat;

/// Run a server.
///
/// Order of precedence for each setting: flag, environment variable, the --config file, default.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct ServeArgs {
    /// Read settings from this TOML file
    #[arg(long, value_name = "FILE", env = "QUORID_SERVER_CONFIG")]
    pub config: Option<PathBuf>,
    /// Check the configuration and the certificates, print the effective settings, and exit
    #[arg(long)]
    pub check_config: bool,
    /// Shut down as on SIGTERM when standard input is closed, so that the server stops if its
    /// parent process is killed
    #[arg(long, hide = true)]
    pub exit_on_stdin_close: bool,
    /// All settings that can also be set in the configuration file.
    #[command(flatten)]
    pub settings: ServerSettings,
}

/// Settings from one source, such as the command line. Missing values can be added from another
/// source.
pub(super) trait MergeableSettingsLayer {
    /// Merges two sources of settings: values missing in `self` are taken from `lower`.
    #[must_use]
    fn over(self, lower: Self) -> Self;
}

impl<T> MergeableSettingsLayer for Option<T> {
    fn over(self, lower: Self) -> Self {
        self.or(lower)
    }
}

/// Name of the environment variable for a flag: `QUORID_TLS_CA` for `tls-ca`.
pub(super) fn variable_of(flag: &str) -> String {
    format!("QUORID_{}", flag.replace('-', "_").to_uppercase())
}

/// Extension of clap's arguments, for use in `#[arg(…)]`.
trait SettingArg {
    /// Also reads the setting from the environment variable that is named after its flag. Must
    /// follow `long`.
    fn with_env(self) -> Self;

    /// Puts the name of the setting's table in front of its flag, as in `--tls-ca`, and also reads
    /// the setting from the environment. Must follow `long`.
    fn in_table(self, table: &str) -> Self;

    /// Accepts `--flag`, `--flag=true` and `--flag=false`, so that a flag can switch off what the
    /// file switches on.
    fn optional_bool(self) -> Self;
}

impl SettingArg for clap::Arg {
    fn with_env(self) -> Self {
        let variable = variable_of(self.get_long().expect("every setting has a flag"));
        self.env(variable)
    }

    fn in_table(self, table: &str) -> Self {
        let name = self.get_long().expect("every setting has a flag");
        let flag = format!("{table}-{name}");
        self.long(flag).with_env()
    }

    fn optional_bool(self) -> Self {
        self.num_args(0..=1)
            .require_equals(true)
            .default_missing_value("true")
            .value_name("BOOL")
    }
}

/// Defines a struct of settings, so that each setting is declared once. clap and serde derive
/// flags, environment variables and file parsing from the fields. The macro adds the list of keys
/// and implements `MergeableSettingsLayer`.
macro_rules! settings {
    ($(#[$attribute:meta])* pub struct $Name:ident {
        $($(#[$of_field:meta])* pub $field:ident: $Type:ty,)*
    }) => {
        $(#[$attribute])*
        #[derive(Debug, Clone, Default, PartialEq, Eq, clap::Args, Deserialize)]
        #[serde(default, deny_unknown_fields)]
        pub struct $Name {
            $($(#[$of_field])* pub $field: $Type,)*
        }

        impl $Name {
            /// Keys in the configuration file for the settings of this struct.
            pub(super) const KEYS: &[&str] = &[$(stringify!($field)),*];
        }

        impl MergeableSettingsLayer for $Name {
            fn over(self, lower: Self) -> Self {
                Self { $($field: self.$field.over(lower.$field),)* }
            }
        }
    };
}

settings! {
    /// All settings of a server. Each is optional.
    pub struct ServerSettings {
        /// Name of this server, as in its certificate: lowercase letters, digits and hyphens
        #[arg(long, with_env())]
        pub name: Option<String>,
        /// Data directory of this server; created if it doesn't exist
        #[arg(long, with_env(), value_name = "DIR")]
        pub data_dir: Option<PathBuf>,
        /// Address to listen on for clients [default: 0.0.0.0:7400]
        #[arg(long, with_env(), value_name = "HOST:PORT")]
        pub client_listen: Option<String>,
        /// Address at which clients reach this server [default: from --initial-servers]
        #[arg(long, with_env(), value_name = "HOST:PORT")]
        pub client_address: Option<String>,
        /// Address to listen on for the other servers [default: 0.0.0.0:7401]
        #[arg(long, with_env(), value_name = "HOST:PORT")]
        pub peer_listen: Option<String>,
        /// Address at which the other servers reach this one [default: from --initial-servers]
        #[arg(long, with_env(), value_name = "HOST:PORT")]
        pub peer_address: Option<String>,
        /// The servers that form the new cluster, including this one. The list must be the same on
        /// each server; repeat the flag, or separate with semicolons
        #[arg(
            long,
            with_env(),
            value_name = "NAME=PEER_ADDRESS,CLIENT_ADDRESS",
            value_delimiter = ';'
        )]
        pub initial_servers: Option<Vec<NamedServer>>,
        /// Wait to be added to an existing cluster, instead of forming a new one
        #[arg(long, with_env(), optional_bool())]
        pub join: Option<bool>,
        /// Like --join, but only if this server is not listed in --initial-servers. For servers
        /// that share one configuration, as in a StatefulSet
        #[arg(long, with_env(), optional_bool())]
        pub join_if_unlisted: Option<bool>,
        /// Form a single-server cluster if --initial-servers lists no other server
        #[arg(long, with_env(), optional_bool())]
        pub form_alone: Option<bool>,
        /// Settings in table `tls` of the configuration file: certificates.
        #[command(flatten)]
        pub tls: TlsConfigSection,
        /// Warn this many days before this server's certificate or the CA certificate expires
        /// [default: 30]
        #[arg(long, with_env(), value_name = "N")]
        pub certificate_warning_days: Option<u64>,
        /// Access to the directory and to account creation: `closed` requires a login or an admin
        /// certificate, `open` allows anyone [default: closed]
        #[arg(long, with_env(), value_enum)]
        pub access: Option<AccessMode>,
        /// In a closed directory, let accounts change their own usernames [default: false]
        #[arg(long, with_env(), optional_bool())]
        pub self_rename: Option<bool>,
        /// Public URL where browsers and apps reach all servers, such as `https://id.example.org`.
        /// Used in links, and as the default for single sign-on [default: none]
        #[arg(long, with_env(), value_name = "URL")]
        pub url: Option<String>,
        /// Serve the web console on the client port [default: true]
        #[arg(long, with_env(), optional_bool())]
        pub console: Option<bool>,
        /// URL of the web console to use in links, including any reverse proxy path; needed only if
        /// it differs from --url [default: --url, or else the client address]
        #[arg(long, with_env(), value_name = "HOST:PORT")]
        pub console_address: Option<String>,
        /// Fallback language for pages and emails, used if none of the user's languages is
        /// supported: en, de, es, fr or pt [default: en]
        #[arg(long, with_env(), value_name = "TAG")]
        pub language: Option<String>,
        /// Raft timeout preset. Choose by the round-trip time between servers: `lan` up to 30 ms,
        /// `busy` up to 150 ms or for overloaded hosts, `wan` up to 375 ms [default: lan]
        #[arg(long, with_env(), value_enum)]
        pub timing: Option<RaftTimingPreset>,
        /// Interval between the leader's heartbeats, in ms [default: set by --timing]
        #[arg(long, with_env(), value_name = "MS")]
        pub heartbeat_ms: Option<u64>,
        /// Minimum election timeout, in ms [default: set by --timing]
        #[arg(long, with_env(), value_name = "MS")]
        pub election_min_ms: Option<u64>,
        /// Maximum election timeout, in ms [default: set by --timing]
        #[arg(long, with_env(), value_name = "MS")]
        pub election_max_ms: Option<u64>,
        /// How long to keep serving clients after SIGTERM while /readyz fails, in ms [default: 0]
        #[arg(long, with_env(), value_name = "MS")]
        pub shutdown_delay_ms: Option<u64>,
        /// How long this server runs before the cluster may raise its feature level automatically.
        /// Until then, you can roll back an upgrade [default: 1d]
        #[arg(long, with_env(), value_name = "DURATION")]
        pub raise_level_after: Option<String>,
        /// Maximum time between checkpoints while data is changing, in ms [default: 1000]
        #[arg(long, with_env(), value_name = "MS")]
        pub checkpoint_interval_ms: Option<u64>,
        /// Volume of changes that triggers an early checkpoint, in bytes [default: 16777216]
        #[arg(long, with_env(), value_name = "BYTES")]
        pub checkpoint_bytes: Option<u64>,
        /// Number of old log entries to keep for servers that lag behind. A server that needs older
        /// ones gets a snapshot [default: 200000]
        #[arg(long, with_env(), value_name = "N")]
        pub log_keep_entries: Option<u64>,
        /// Number of new log entries after which a snapshot is taken and old entries are deleted
        /// [default: 100000]
        #[arg(long, with_env(), value_name = "N")]
        pub snapshot_after_entries: Option<u64>,
        /// Free disk space required for the data directory, in bytes. If a majority of servers have
        /// less, the cluster rejects new accounts, groups and members [default: 268435456]
        #[arg(long, with_env(), value_name = "BYTES")]
        pub disk_reserve_bytes: Option<u64>,
        /// Maximum number of client connections. A single IP address can use up to three quarters
        /// of them [default: 350]
        #[arg(long, with_env(), value_name = "N")]
        pub connections_max: Option<u64>,
        /// IP addresses or networks of load balancers that send the client's IP address via PROXY
        /// protocol v2; repeat the flag, or separate with commas [default: none]
        #[arg(long, with_env(), value_name = "NETWORK", value_delimiter = ',')]
        pub proxy_protocol_from: Option<Vec<String>>,
        /// Address to listen on for plain HTTP from reverse proxies, such as 127.0.0.1:7480
        /// [default: none]
        #[arg(long, with_env(), value_name = "HOST:PORT")]
        pub http_listen: Option<String>,
        /// IP addresses or networks of the reverse proxies allowed to connect to --http-listen.
        /// Their X-Forwarded-For and Forwarded headers are trusted; repeat the flag, or separate
        /// with commas [default: 127.0.0.0/8, ::1]
        #[arg(long, with_env(), value_name = "NETWORK", value_delimiter = ',')]
        pub http_proxies: Option<Vec<String>>,
        /// Number of server threads. One handles replication; the others, if any, serve clients
        /// [default: one per core, up to 8]
        #[arg(long, with_env(), value_name = "N")]
        pub server_threads: Option<u64>,
        /// Size of the state's page cache, in bytes [default: 16777216, less on a small host]
        #[arg(long, with_env(), value_name = "BYTES")]
        pub cache_bytes: Option<u64>,
        /// Size of the cache for recent log entries, in bytes. Entries not yet written to disk stay
        /// cached even above this limit [default: 1048576]
        #[arg(long, with_env(), value_name = "BYTES")]
        pub log_cache_bytes: Option<u64>,
        /// Settings in table `password` of the configuration file: hashing and limits.
        #[command(flatten)]
        pub password: PasswordConfigSection,
        /// Settings in table `backup` of the configuration file: scheduled backups.
        #[command(flatten)]
        pub backup: BackupConfigSection,
        /// Settings in table `ldap` of the configuration file.
        #[command(flatten)]
        pub ldap: LdapConfigSection,
        /// Settings in table `sso` of the configuration file: single sign-on.
        #[command(flatten)]
        pub sso: SsoConfigSection,
        /// Settings in table `acme` of the configuration file.
        #[command(flatten)]
        pub acme: AcmeConfigSection,
        /// Settings in table `mail` of the configuration file.
        #[command(flatten)]
        pub mail: MailConfigSection,
        /// Settings in table `fallback` of the configuration file.
        #[command(flatten)]
        pub fallback: FallbackConfigSection,
        /// IP addresses or networks allowed to read /metrics without an admin certificate; repeat
        /// the flag, or separate with commas [default: all]
        #[arg(long, with_env(), value_name = "NETWORK", value_delimiter = ',')]
        pub metrics_from: Option<Vec<String>>,
        /// Proxy for outgoing HTTP requests, such as http://USER:PASSWORD@proxy:3128; or `none`
        /// [default: $HTTPS_PROXY]
        #[arg(long, with_env(), hide_env_values = true, value_name = "URL|none")]
        pub outgoing_proxy: Option<String>,
        /// Domains, IP addresses and networks that bypass the outgoing proxy; repeat the flag, or
        /// separate with commas [default: $NO_PROXY]
        #[arg(long, with_env(), value_name = "HOST", value_delimiter = ',')]
        pub outgoing_proxy_exceptions: Option<Vec<String>>,
        /// Also use the outgoing proxy for plain HTTP and loopback addresses [default: false]
        #[arg(long, with_env(), optional_bool())]
        pub outgoing_proxy_all: Option<bool>,
        /// URL of an OpenTelemetry collector, such as http://127.0.0.1:4318; request traces are
        /// sent to it over plain HTTP [default: none]
        #[arg(long, with_env(), value_name = "URL")]
        pub trace_collector: Option<String>,
        /// Trace one in this many requests, unless the client makes the sampling decision [default:
        /// 1]
        #[arg(long, with_env(), value_name = "N")]
        pub trace_one_in: Option<u64>,
        /// Where to write the audit log: a file, or `syslog`. It records all changes, logins and
        /// denied requests [default: no audit log]
        #[arg(long, with_env(), value_name = "FILE|syslog", value_hint = clap::ValueHint::FilePath)]
        pub audit_log: Option<AuditLogDestination>,
        /// Maximum combined size of the audit log file and its rotated copy FILE.1, in bytes
        /// [default: none; 268435456 for --fallback-audit-log]
        #[arg(long, with_env(), value_name = "BYTES")]
        pub audit_log_bytes: Option<u64>,
        /// Format of log lines: `human` for sentences, `json` for one JSON object per line [default:
        /// human]
        #[arg(long, with_env(), value_enum)]
        pub log_format: Option<LogMessageFormat>,
        /// Also log debug messages
        #[arg(short, long, with_env(), optional_bool())]
        pub verbose: Option<bool>,
    }
}

settings! {
    /// Settings in table `tls` of the configuration file: certificates.
    pub struct TlsConfigSection {
        /// The cluster's CA certificate (PEM)
        #[arg(long, in_table("tls"), value_name = "FILE")]
        pub ca: Option<PathBuf>,
        /// This server's certificate (PEM)
        #[arg(long, in_table("tls"), value_name = "FILE")]
        pub cert: Option<PathBuf>,
        /// Private key for this server's certificate (PEM)
        #[arg(long, in_table("tls"), value_name = "FILE")]
        pub key: Option<PathBuf>,
        /// Publicly trusted certificate, including intermediate certificates (PEM). Served to
        /// browsers that connect to one of its hostnames [default: none]
        #[arg(long, in_table("tls"), value_name = "FILE")]
        pub public_cert: Option<PathBuf>,
        /// Private key for the publicly trusted certificate (PEM)
        #[arg(long, in_table("tls"), value_name = "FILE")]
        pub public_key: Option<PathBuf>,
    }
}

settings! {
    /// Settings in table `password` of the configuration file: hashing and limits.
    pub struct PasswordConfigSection {
        /// Memory per Argon2id hash, in KiB [default: 19456]
        #[arg(long, in_table("password"), value_name = "KIB")]
        pub memory_kib: Option<u32>,
        /// Number of passes (iterations) per Argon2id hash [default: 2]
        #[arg(long, in_table("password"), value_name = "N")]
        pub iterations: Option<u32>,
        /// Parallelism (lanes) per Argon2id hash [default: 1]
        #[arg(long, in_table("password"), value_name = "N")]
        pub parallelism: Option<u32>,
        /// Maximum number of passwords hashed concurrently [default: the number of cores minus one,
        /// fewer on a small host]
        #[arg(long, in_table("password"), value_name = "N")]
        pub threads: Option<usize>,
        /// Maximum number of passwords waiting to be hashed. Additional clients are told to retry
        /// [default: 64]
        #[arg(long, in_table("password"), value_name = "N")]
        pub queue: Option<usize>,
        /// Minimum length of every new password, in characters [default: 15, or 8 for users with
        /// MFA]
        #[arg(long, in_table("password"), value_name = "N")]
        pub length_min: Option<usize>,
        /// Networks where many users log in from the same IP address, such as proxies and web apps.
        /// Failed logins from these networks are not counted by IP address alone; repeat the flag,
        /// or separate with commas [default: none]
        #[arg(long, in_table("password"), value_name = "ADDRESS/BITS", value_delimiter = ',')]
        pub shared_networks: Option<Vec<String>>,
    }
}

settings! {
    /// Settings in table `ldap` of the configuration file.
    pub struct LdapConfigSection {
        /// Addresses to listen on for LDAP, with TLS or StartTLS; repeat the flag, or separate with
        /// commas [default: none, LDAP is disabled]
        #[arg(long, in_table("ldap"), value_name = "HOST:PORT", value_delimiter = ',')]
        pub listen: Option<Vec<String>>,
        /// Base DN: the distinguished name above all entries, such as dc=example,dc=org
        #[arg(long, in_table("ldap"), value_name = "DN")]
        pub base: Option<String>,
        /// Accept LDAP requests and passwords without TLS, even though others on the network can
        /// read them [default: false]
        #[arg(long, in_table("ldap"), optional_bool())]
        pub without_tls: Option<bool>,
        /// While the cluster has no leader, let LDAP clients read and log in using this server's
        /// local state, which may be missing the latest changes [default: false]
        #[arg(long, in_table("ldap"), optional_bool())]
        pub stale_reads: Option<bool>,
    }
}

settings! {
    /// Settings in table `sso` of the configuration file.
    pub struct SsoConfigSection {
        /// While this server does not know of a leader, serve userinfo and introspection requests
        /// from its local state, which may be missing the latest changes [default: false]
        // clap's default id is the field's name, which would collide with `ldap.stale_reads`.
        // `id` must follow `long`, which would otherwise name the flag after it.
        #[arg(long, in_table("sso"), id = "sso.stale_reads", optional_bool())]
        pub stale_reads: Option<bool>,
    }
}

settings! {
    /// Settings in table `acme` of the configuration file.
    pub struct AcmeConfigSection {
        /// Address to listen on for browsers while ACME is enabled [default: all addresses, on the
        /// port of the public URL]
        #[arg(long, in_table("acme"), value_name = "HOST:PORT")]
        pub https_listen: Option<String>,
        /// Address to listen on for HTTP-01 challenges and the redirect to HTTPS while ACME is
        /// enabled [default: all addresses, on port 80]
        #[arg(long, in_table("acme"), id = "acme.http_listen", value_name = "HOST:PORT")]
        pub http_listen: Option<String>,
    }
}

settings! {
    /// Settings in table `mail` of the configuration file.
    pub struct MailConfigSection {
        /// SMTP server for invitations, password reset links and notifications [default: none, no
        /// email is sent]
        #[arg(long, in_table("mail"), value_name = "HOST:PORT")]
        pub server: Option<String>,
        /// Sender address for emails, such as id@example.org
        #[arg(long, in_table("mail"), value_name = "ADDRESS")]
        pub from: Option<String>,
        /// TLS mode: `starttls`, as on port 587; `implicit`, as on port 465; or `none`, for a relay
        /// on this host [default: starttls]
        #[arg(long, in_table("mail"), value_enum)]
        pub tls: Option<MailTlsMode>,
        /// Username for the SMTP server [default: no login]
        #[arg(long, in_table("mail"), value_name = "NAME")]
        pub user: Option<String>,
        /// File containing the password for the SMTP server
        #[arg(long, in_table("mail"), value_name = "FILE")]
        pub password_file: Option<PathBuf>,
        /// Token URL for authenticating to the SMTP server with XOAUTH2 instead of a password
        /// [default: none]
        #[arg(long, in_table("mail"), value_name = "URL")]
        pub token_address: Option<String>,
        /// OAuth client ID for XOAUTH2
        #[arg(long, in_table("mail"), value_name = "ID")]
        pub client_id: Option<String>,
        /// File containing the OAuth client secret for XOAUTH2
        #[arg(long, in_table("mail"), value_name = "FILE")]
        pub client_secret_file: Option<PathBuf>,
        /// OAuth scopes to request for XOAUTH2, separated by spaces [default: none]
        #[arg(long, in_table("mail"), value_name = "SCOPES")]
        pub scope: Option<String>,
        /// CA certificates to trust for the SMTP server (PEM) [default: the system's trusted CAs]
        #[arg(long, in_table("mail"), value_name = "FILE")]
        pub authorities: Option<PathBuf>,
        /// Maximum number of invitation emails sent per minute [default: 600, or 30 at
        /// smtp.office365.com]
        #[arg(long, in_table("mail"), value_name = "NUMBER")]
        pub invitations_per_minute: Option<u32>,
    }
}

settings! {
    /// Settings in table `backup` of the configuration file: scheduled backups.
    pub struct BackupConfigSection {
        /// Directory for scheduled backups of all accounts and groups [default: no backups are
        /// made]
        #[arg(long, in_table("backup"), value_name = "DIR")]
        pub directory: Option<PathBuf>,
        /// Interval between backups, in minutes [default: the cluster-wide setting, or 1440]
        #[arg(long, in_table("backup"), value_name = "N")]
        pub every_minutes: Option<u32>,
        /// Number of backups to keep. Older backups made by this server are deleted [default: the
        /// cluster-wide setting, or 7]
        #[arg(long, in_table("backup"), value_name = "N")]
        pub keep: Option<u32>,
        /// Public keys (age recipients) to encrypt backups with; repeat the flag, or separate with
        /// commas
        #[arg(long, in_table("backup"), value_name = "AGE1...", value_delimiter = ',')]
        pub recipients: Option<Vec<String>>,
    }
}

settings! {
    /// Settings in table `fallback` of the configuration file: the choices of `quorid init`, which all others override.
    pub struct FallbackConfigSection {
        /// Like --url, but only until single sign-on has an issuer; links then use the issuer
        #[arg(long, in_table("fallback"), id = "fallback.url", value_name = "URL")]
        pub url: Option<String>,
        /// Directory for scheduled backups, unless --backup-directory is given
        #[arg(long, in_table("fallback"), value_name = "DIR")]
        pub backup_directory: Option<PathBuf>,
        /// Public keys for encrypting scheduled backups; used only if none are set cluster-wide or
        /// with --backup-recipients
        #[arg(long, in_table("fallback"), value_name = "AGE1...", value_delimiter = ',')]
        pub backup_recipients: Option<Vec<String>>,
        /// File for the audit log, unless --audit-log is given
        #[arg(long, in_table("fallback"), id = "fallback.audit_log", value_name = "FILE")]
        pub audit_log: Option<PathBuf>,
        /// Keep scheduled backups and an audit log in the data directory, unless they have other
        /// locations [default: true]
        #[arg(long, in_table("fallback"), optional_bool())]
        pub defaults: Option<bool>,
    }
}

impl FallbackConfigSection {
    /// Default location of the backups, within the data directory.
    pub const BACKUP_DIRECTORY: &str = "backups";
    /// Default location of the audit log, within the data directory.
    pub const AUDIT_LOG: &str = "audit.log";

    /// Fills in the missing paths with the defaults.
    pub(super) fn with_defaults_in(self, data_dir: &Path) -> Self {
        Self {
            backup_directory: self
                .backup_directory
                .or_else(|| Some(data_dir.join(Self::BACKUP_DIRECTORY))),
            audit_log: self
                .audit_log
                .or_else(|| Some(data_dir.join(Self::AUDIT_LOG))),
            ..self
        }
    }
}
