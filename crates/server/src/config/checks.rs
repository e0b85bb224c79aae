//! Validation of a server's settings, individually and in combination with others.

use std::{
    collections::BTreeSet, fmt::Display, ops::RangeInclusive, path::PathBuf, str::FromStr,
    time::Duration,
};

use quorid_directory::{BackupSchedule, SiteEmail};
use quorid_languages::Language;
use quorid_ldap::{LdapListenerSettings, LdapTreeLayout};
use quorid_net::{
    named_server::{NamedServer, check_address, check_reachable},
    ports::ReverseProxyPortSettings,
    tls::{PublicCertPaths, ServerTlsFilePaths},
};
use quorid_outbound::email::{EmailSettings, INVITATIONS_PER_MINUTE_MAX};
use quorid_passwords::{ITERATIONS_MAX, MEMORY_KIB_MAX, PARALLELISM_MAX, PasswordSettings};
use quorid_runtime::traces::TraceExportSettings;

use super::{
    BackupConfigSection, FallbackConfigSection, INITIAL_SERVERS_MAX, LdapConfigSection,
    MailConfigSection, PasswordConfigSection, ScheduledBackupSettings, ServerConfigError, Timing,
    TlsConfigSection, settings::variable_of,
};

/// Reverse proxies that are trusted by default: those on the same host.
const LOOPBACK: [&str; 2] = ["127.0.0.0/8", "::1"];

/// Maximum default number of server threads. A configured number may be higher.
const DEFAULT_THREADS_MAX: u64 = 8;
/// Maximum value of the setting `server_threads`.
const THREADS_MAX: u64 = 64;

/// Default value of the setting `raise_level_after`.
const RAISE_LEVEL_AFTER: Duration = Duration::from_hours(24);
/// Maximum value of the setting `raise_level_after`.
const RAISE_LEVEL_AFTER_MAX: Duration = Duration::from_hours(3_650 * 24);

pub(super) fn missing(key: &'static str) -> ServerConfigError {
    let flag = key.replace(['_', '.'], "-");
    let variable = variable_of(&flag);
    ServerConfigError::Missing {
        key,
        flag,
        variable,
    }
}

fn invalid(key: &'static str, reason: impl Into<String>) -> ServerConfigError {
    ServerConfigError::Invalid {
        key,
        reason: reason.into(),
    }
}

/// Converts an error about a value into an error that names the setting.
pub(super) fn invalid_setting<E: Display>(key: &'static str) -> impl Fn(E) -> ServerConfigError {
    move |error| invalid(key, error.to_string())
}

/// Returns the address at which other servers or clients reach this server: from its setting, or
/// from the list of initial servers.
pub(super) fn advertised(
    key: &'static str,
    configured: Option<String>,
    listed: Option<&String>,
) -> Result<String, ServerConfigError> {
    let address = match (configured, listed) {
        (Some(configured), Some(listed)) if configured != *listed => {
            return Err(invalid(
                key,
                format!(
                    "`{configured}` contradicts `{listed}` in initial_servers; keep one of them"
                ),
            ));
        }
        (Some(configured), _) => configured,
        (None, Some(listed)) => listed.clone(),
        (None, None) => return Err(missing(key)),
    };
    check_reachable(&address).map_err(invalid_setting(key))?;
    Ok(address)
}

/// Validates the address at which browsers reach the web console. Its port may be left out.
pub(super) fn console_address(
    configured: Option<String>,
    default: &str,
) -> Result<String, ServerConfigError> {
    let address = configured.unwrap_or_else(|| default.to_owned());
    if address.contains("://") {
        let why = format!("`{address}` is a URL; use the `url` setting instead");
        return Err(invalid("console_address", why));
    }
    let (host, path) = address.split_at(address.find('/').unwrap_or(address.len()));
    // `check_reachable` needs a port. Try with one added, in case `host` has none, and then as it
    // is.
    if check_reachable(&format!("{host}:443")).is_err() {
        check_reachable(host).map_err(invalid_setting("console_address"))?;
    }
    if !path.is_empty() && !quorid_web::is_plain_path(path) {
        let why = format!("`{path}` is not a path such as /id: use letters, digits and `-._~`");
        return Err(invalid("console_address", why));
    }
    Ok(address)
}

/// Checks the servers that form a new cluster. They must include this server, `name`, unless it is
/// to `join` an existing cluster, in which case there must be none.
pub(super) fn check_initial_servers(
    name: &str,
    join: bool,
    servers: &[NamedServer],
    warnings: &mut Vec<String>,
) -> Result<(), ServerConfigError> {
    const KEY: &str = "initial_servers";
    if join {
        if servers.is_empty() {
            return Ok(());
        }
        return Err(invalid(
            KEY,
            "a server that joins a cluster must not have initial servers; remove either initial_servers or join",
        ));
    }
    if servers.is_empty() {
        return Err(missing(KEY));
    }
    if servers.len() > INITIAL_SERVERS_MAX {
        return Err(invalid(
            KEY,
            format!(
                "{} servers are too many to form a cluster; list at most {INITIAL_SERVERS_MAX}, \
                 and add the rest later as learners",
                servers.len()
            ),
        ));
    }
    let mut seen = BTreeSet::new();
    for server in servers {
        server.check().map_err(invalid_setting(KEY))?;
        for value in [&server.name, &server.peer_address, &server.client_address] {
            if !seen.insert(value) {
                return Err(invalid(
                    KEY,
                    format!("`{value}` appears twice; names and addresses must be unique"),
                ));
            }
        }
    }
    if !servers.iter().any(|server| server.name == name) {
        let names: Vec<&str> = servers.iter().map(|server| server.name.as_str()).collect();
        return Err(invalid(
            KEY,
            format!(
                "this server, `{name}`, isn't one of them ({}); add it, or start it with --join \
                 to be added to their cluster",
                names.join(", ")
            ),
        ));
    }
    if servers.len().is_multiple_of(2) {
        warnings.push(format!(
            "a cluster of {} servers tolerates no more failures than one of {}; odd numbers are better",
            servers.len(),
            servers.len() - 1
        ));
    }
    Ok(())
}

pub(super) fn check_timing(timing: Timing) -> Result<(), ServerConfigError> {
    let Timing {
        heartbeat_ms,
        election_min_ms,
        election_max_ms,
    } = timing;
    within("heartbeat_ms", heartbeat_ms, 10..=10_000)?;
    if election_min_ms <= heartbeat_ms * 2 {
        return Err(invalid(
            "election_min_ms",
            format!(
                "{election_min_ms} must be more than two heartbeats (heartbeat_ms = \
                 {heartbeat_ms}), or one late heartbeat starts an election"
            ),
        ));
    }
    if election_max_ms <= election_min_ms {
        return Err(invalid(
            "election_max_ms",
            format!(
                "{election_max_ms} must be more than election_min_ms ({election_min_ms}), or \
                 candidates keep splitting the vote"
            ),
        ));
    }
    if election_max_ms > 60_000 {
        return Err(invalid(
            "election_max_ms",
            format!("{election_max_ms} is more than a minute"),
        ));
    }
    Ok(())
}

/// Returns `value` if it is in `bounds`, or else an error for the setting `key`.
pub(super) fn within<T: PartialOrd + Display>(
    key: &'static str,
    value: T,
    bounds: RangeInclusive<T>,
) -> Result<T, ServerConfigError> {
    if bounds.contains(&value) {
        return Ok(value);
    }
    let (min, max) = bounds.into_inner();
    Err(invalid(
        key,
        format!("{value} is out of range; it must be between {min} and {max}"),
    ))
}

/// Like [`within`], for a setting that may be unset.
pub(super) fn optional_within<T: PartialOrd + Display>(
    key: &'static str,
    value: Option<T>,
    bounds: RangeInclusive<T>,
) -> Result<Option<T>, ServerConfigError> {
    value.map(|value| within(key, value, bounds)).transpose()
}

/// Number of processors that this process may use.
pub(super) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Returns the number of server threads: from its setting, or one for each processor up to a limit.
pub(super) fn server_threads(configured: Option<u64>) -> Result<usize, ServerConfigError> {
    let processors = u64::try_from(cores()).unwrap_or(DEFAULT_THREADS_MAX);
    let threads = configured.unwrap_or(processors.min(DEFAULT_THREADS_MAX));
    let threads = within("server_threads", threads, 1..=THREADS_MAX)?;
    Ok(usize::try_from(threads).unwrap_or(1))
}

/// Returns how long a server runs before the feature level may rise automatically.
pub(super) fn raise_level_after(configured: Option<&str>) -> Result<Duration, ServerConfigError> {
    const KEY: &str = "raise_level_after";
    let Some(text) = configured else {
        return Ok(RAISE_LEVEL_AFTER);
    };
    let Ok(duration) = humantime::parse_duration(text) else {
        let why = format!("`{text}` is not a duration; use a value such as 30m, 12h or 7d");
        return Err(invalid(KEY, why));
    };
    if duration > RAISE_LEVEL_AFTER_MAX {
        return Err(invalid(KEY, format!("`{text}` is more than 3650d")));
    }
    Ok(duration)
}

/// Parses each value of a setting that is a list. A missing setting is an empty list.
pub(super) fn parse_all<T: FromStr<Err: Display>>(
    key: &'static str,
    configured: &Option<Vec<String>>,
) -> Result<Vec<T>, ServerConfigError> {
    let configured = configured.iter().flatten();
    configured
        .map(|text| text.parse().map_err(invalid_setting(key)))
        .collect()
}

pub(super) fn tls(section: TlsConfigSection) -> Result<ServerTlsFilePaths, ServerConfigError> {
    let public = match (section.public_cert, section.public_key) {
        (Some(cert), Some(key)) => Some(PublicCertPaths { cert, key }),
        (Some(_), None) => return Err(missing("tls.public_key")),
        (None, Some(_)) => return Err(missing("tls.public_cert")),
        (None, None) => None,
    };
    Ok(ServerTlsFilePaths {
        ca: section.ca.ok_or_else(|| missing("tls.ca"))?,
        cert: section.cert.ok_or_else(|| missing("tls.cert"))?,
        key: section.key.ok_or_else(|| missing("tls.key"))?,
        public,
    })
}

/// Validates the settings of the port for reverse proxies. Returns none if it is disabled.
pub(super) fn http(
    listen: Option<String>,
    proxies: Option<Vec<String>>,
) -> Result<Option<ReverseProxyPortSettings>, ServerConfigError> {
    const PROXIES: &str = "http_proxies";
    let Some(listen) = listen else {
        return match proxies {
            Some(_) => Err(missing("http_listen")),
            None => Ok(None),
        };
    };
    check_address(&listen).map_err(invalid_setting("http_listen"))?;
    let proxies = proxies.unwrap_or_else(|| LOOPBACK.map(str::to_owned).into());
    if proxies.is_empty() {
        let reason = "the list is empty, so nothing could connect; omit the setting to allow proxies on \
             this host";
        return Err(invalid(PROXIES, reason));
    }
    Ok(Some(ReverseProxyPortSettings {
        listen,
        proxies: parse_all(PROXIES, &Some(proxies))?,
    }))
}

/// Validates the LDAP settings. Returns none if no listening address is set, which disables LDAP.
pub(super) fn ldap(
    section: LdapConfigSection,
) -> Result<Option<LdapListenerSettings>, ServerConfigError> {
    let Some(listen) = section.listen.filter(|listen| !listen.is_empty()) else {
        return Ok(None);
    };
    for address in &listen {
        check_address(address).map_err(invalid_setting("ldap.listen"))?;
    }
    let base = section.base.ok_or_else(|| missing("ldap.base"))?;
    let tree = LdapTreeLayout::new(&base).map_err(|error| {
        let why = format!("`{base}` is not a distinguished name: {error}; try: dc=example,dc=org");
        invalid("ldap.base", why)
    })?;
    Ok(Some(LdapListenerSettings {
        listen,
        tree,
        without_tls: section.without_tls.unwrap_or_default(),
        stale_reads: section.stale_reads.unwrap_or_default(),
    }))
}

pub(super) fn email(
    section: MailConfigSection,
    language: Language,
) -> Result<Option<EmailSettings>, ServerConfigError> {
    if section == MailConfigSection::default() {
        return Ok(None);
    }
    let secret_file = email_secret_file(&section)?;
    let server = section.server.ok_or_else(|| missing("mail.server"))?;
    // A login needs both a user and a secret.
    match (&section.user, &secret_file) {
        (Some(_), None) => return Err(missing("mail.password_file")),
        (None, Some(_)) => return Err(missing("mail.user")),
        (Some(_), Some(_)) | (None, None) => {}
    }
    // Reuse the parser of the email settings that are stored in the directory. There, an empty
    // string or 0 means unset. The secret is in `secret_file` instead.
    let email = SiteEmail {
        server,
        from: section.from.ok_or_else(|| missing("mail.from"))?,
        tls: section.tls.unwrap_or_default().as_str().to_owned(),
        user: section.user.unwrap_or_default(),
        token_address: section.token_address.unwrap_or_default(),
        client_id: section.client_id.unwrap_or_default(),
        scope: section.scope.unwrap_or_default(),
        invitations_per_minute: optional_within(
            "mail.invitations_per_minute",
            section.invitations_per_minute,
            1..=INVITATIONS_PER_MINUTE_MAX,
        )?
        .unwrap_or_default(),
        secret: Vec::new(),
    };
    let settings =
        EmailSettings::parse(&email, language).map_err(|error| invalid(error.key, error.why))?;
    Ok(Some(EmailSettings {
        secret_file,
        authorities: section.authorities,
        ..settings
    }))
}

/// Returns the password file, or the client secret file if `token_address` selects XOAUTH2. Fails
/// if settings of the two login methods are mixed.
fn email_secret_file(section: &MailConfigSection) -> Result<Option<PathBuf>, ServerConfigError> {
    if section.token_address.is_none() {
        if section.client_id.is_some()
            || section.client_secret_file.is_some()
            || section.scope.is_some()
        {
            return Err(missing("mail.token_address"));
        }
        return Ok(section.password_file.clone());
    }
    if section.password_file.is_some() {
        let why = "use either a password or a token to log in; remove either mail.password_file or mail.token_address";
        return Err(invalid("mail.password_file", why));
    }
    if section.client_id.is_none() {
        return Err(missing("mail.client_id"));
    }
    let file = section.client_secret_file.clone();
    file.ok_or_else(|| missing("mail.client_secret_file"))
        .map(Some)
}

pub(super) fn language(tag: Option<String>) -> Result<Language, ServerConfigError> {
    let Some(tag) = tag else {
        return Ok(Language::default());
    };
    Language::all()
        .find(|language| language.tag() == tag)
        .ok_or_else(|| {
            let tags: Vec<_> = Language::all().map(Language::tag).collect();
            let why = format!("`{tag}` is not one of {}", tags.join(", "));
            invalid("language", why)
        })
}

/// Validates the settings for passwords of a server that may use `memory_bytes` of memory in all.
pub(super) fn password(
    section: &PasswordConfigSection,
    memory_bytes: u64,
) -> Result<PasswordSettings, ServerConfigError> {
    let preset = PasswordSettings::for_cores(cores());
    let memory_kib = section.memory_kib.unwrap_or(preset.memory_kib);
    let server_memory_kib = u32::try_from(memory_bytes / 1024).unwrap_or(u32::MAX);
    // By default, concurrent hashes may use a quarter of the server's memory.
    let affordable_threads = (server_memory_kib / 4 / memory_kib.max(1)).max(1) as usize;
    let settings = PasswordSettings {
        memory_kib,
        server_memory_kib,
        iterations: section.iterations.unwrap_or(preset.iterations),
        parallelism: section.parallelism.unwrap_or(preset.parallelism),
        threads: section
            .threads
            .unwrap_or(preset.threads.min(affordable_threads)),
        queue: section.queue.unwrap_or(preset.queue),
        length_min: section.length_min,
        shared_networks: parse_all("password.shared_networks", &section.shared_networks)?,
    };
    let lanes = settings.parallelism;
    within("password.parallelism", lanes, 1..=PARALLELISM_MAX)?;
    // Argon2 needs at least eight blocks of 1 KiB for each lane (degree of parallelism).
    let memory_bounds = 8 * lanes..=MEMORY_KIB_MAX;
    within("password.memory_kib", memory_kib, memory_bounds)?;
    let iterations = settings.iterations;
    within("password.iterations", iterations, 1..=ITERATIONS_MAX)?;
    within("password.threads", settings.threads, 1..=256)?;
    within("password.queue", settings.queue, 0..=65_536)?;
    optional_within("password.length_min", settings.length_min, 1..=64)?;
    Ok(settings)
}

pub(super) fn traces(
    collector: Option<String>,
    one_in: Option<u64>,
) -> Result<Option<TraceExportSettings>, ServerConfigError> {
    let Some(collector) = collector else {
        return match one_in {
            Some(_) => Err(missing("trace_collector")),
            None => Ok(None),
        };
    };
    Ok(Some(TraceExportSettings {
        collector: collector
            .parse()
            .map_err(invalid_setting("trace_collector"))?,
        one_in: within("trace_one_in", one_in.unwrap_or(1), 1..=1_000_000_000)?,
    }))
}

/// Validates the settings for scheduled backups. Returns none if neither the backup settings nor
/// the directory in `fallback`, which has the choices of `quorid init`, are set.
pub(super) fn backup(
    section: BackupConfigSection,
    fallback: &FallbackConfigSection,
) -> Result<Option<ScheduledBackupSettings>, ServerConfigError> {
    if section == BackupConfigSection::default() && fallback.backup_directory.is_none() {
        return Ok(None);
    }
    let fallback_recipients = parse_all("fallback.backup_recipients", &fallback.backup_recipients)?;
    let directory = section
        .directory
        .or_else(|| fallback.backup_directory.clone());
    Ok(Some(ScheduledBackupSettings {
        directory: directory.ok_or_else(|| missing("backup.directory"))?,
        keep: optional_within("backup.keep", section.keep, 1..=BackupSchedule::KEEP_MAX)?,
        every_minutes: optional_within(
            "backup.every_minutes",
            section.every_minutes,
            1..=BackupSchedule::EVERY_MINUTES_MAX,
        )?,
        recipients: parse_all("backup.recipients", &section.recipients)?,
        fallback_recipients,
    }))
}
