//! Prints the effective settings of a server as a configuration file.

use std::{
    fmt,
    path::{Path, PathBuf},
};

use quorid_plans::settings::span;

use super::{FallbackConfigSection, LogMessageFormat, ValidatedServerConfig, proxy};

/// Prints the listed settings as TOML lines, with each field's name as the key.
macro_rules! lines {
    ($f:ident, $of:expr => $($key:ident),+) => {
        $(writeln!($f, concat!(stringify!($key), " = {}"), $of.$key)?;)+
    };
}

/// Writes the effective settings of a server as a configuration file that can be loaded again.
impl fmt::Display for ValidatedServerConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = |path: &Path| quoted(path.display());
        writeln!(f, "name = {}", quoted(&self.own.name))?;
        writeln!(f, "data_dir = {}", path(&self.data_dir))?;
        writeln!(f, "client_listen = {}", quoted(&self.client_listen))?;
        writeln!(f, "client_address = {}", quoted(&self.own.client_address))?;
        writeln!(f, "peer_listen = {}", quoted(&self.peer_listen))?;
        writeln!(f, "peer_address = {}", quoted(&self.own.peer_address))?;
        writeln!(f, "initial_servers = [")?;
        for server in &self.initial_servers {
            writeln!(f, "  {},", quoted(server))?;
        }
        writeln!(f, "]")?;
        lines!(f, self => join, form_alone, certificate_warning_days);
        writeln!(f, "access = \"{}\"", self.access)?;
        lines!(f, self => self_rename, console);
        writeln!(f, "language = {}", quoted(self.language.tag()))?;
        if !self.has_fallback_url
            && let Some(url) = &self.url
        {
            writeln!(f, "url = {}", quoted(url))?;
        }
        if !self.console_follows_issuer {
            writeln!(f, "console_address = {}", quoted(&self.console_address))?;
        }
        if let Some(networks) = &self.metrics_from {
            writeln!(f, "metrics_from = {}", list(networks))?;
        }
        lines!(f, self.timing => heartbeat_ms, election_min_ms, election_max_ms);
        lines!(f, self => shutdown_delay_ms);
        let raise_level_after = span(self.raise_level_after.as_millis() as u64);
        writeln!(f, "raise_level_after = {}", quoted(raise_level_after))?;
        lines!(f, self => checkpoint_interval_ms, checkpoint_bytes);
        lines!(f, self => log_keep_entries, snapshot_after_entries);
        lines!(f, self => disk_reserve_bytes, connections_max);
        writeln!(
            f,
            "proxy_protocol_from = {}",
            list(&self.proxy_protocol_from)
        )?;
        if let Some(http) = &self.http {
            writeln!(f, "http_listen = {}", quoted(&http.listen))?;
            writeln!(f, "http_proxies = {}", list(&http.proxies))?;
        }
        lines!(f, self => server_threads);
        lines!(f, self => cache_bytes, log_cache_bytes);
        match &self.outgoing_proxy {
            Some(proxy) => {
                // Without its password, the line must not be loaded again.
                let sign = if proxy.address.has_login() { "# " } else { "" };
                writeln!(f, "{sign}outgoing_proxy = {}", quoted(&proxy.address))?;
                writeln!(f, "outgoing_proxy_exceptions = {}", list(&proxy.exceptions))?;
                writeln!(f, "outgoing_proxy_all = {}", proxy.takes_all)?;
            }
            None => writeln!(f, "outgoing_proxy = {}", quoted(proxy::NONE))?,
        }
        if let Some(traces) = &self.traces {
            writeln!(f, "trace_collector = {}", quoted(&traces.collector))?;
            writeln!(f, "trace_one_in = {}", traces.one_in)?;
        }
        if let Some(audit_log) = &self.audit_log {
            writeln!(f, "audit_log = {}", quoted(audit_log))?;
        }
        if let Some(bytes) = self.audit_log_bytes {
            writeln!(f, "audit_log_bytes = {bytes}")?;
        }
        let log_format = match self.log_format {
            LogMessageFormat::Human => "human",
            LogMessageFormat::Json => "json",
        };
        writeln!(f, "log_format = \"{log_format}\"")?;
        lines!(f, self => verbose);
        if let Some(ldap) = &self.ldap {
            writeln!(f, "\n[ldap]")?;
            writeln!(f, "listen = {}", list(&ldap.listen))?;
            writeln!(f, "base = {}", quoted(&ldap.tree))?;
            lines!(f, ldap => without_tls, stale_reads);
        }
        writeln!(f, "\n[sso]")?;
        lines!(f, self.sso => stale_reads);
        if let Some(mail) = &self.mail {
            writeln!(f, "\n[mail]")?;
            writeln!(f, "server = {}", quoted(mail.server()))?;
            writeln!(f, "from = {}", quoted(&mail.from))?;
            writeln!(f, "tls = \"{}\"", mail.tls.as_str())?;
            lines!(f, mail => invitations_per_minute);
            if let Some(user) = &mail.user {
                writeln!(f, "user = {}", quoted(user))?;
            }
            if let Some(oauth) = &mail.oauth {
                writeln!(f, "token_address = {}", quoted(&oauth.token_address))?;
                writeln!(f, "client_id = {}", quoted(&oauth.client_id))?;
                writeln!(f, "scope = {}", quoted(&oauth.scope))?;
            }
            let secret_key = if mail.oauth.is_some() {
                "client_secret_file"
            } else {
                "password_file"
            };
            for (key, file) in [
                (secret_key, &mail.secret_file),
                ("authorities", &mail.authorities),
            ] {
                if let Some(file) = file {
                    writeln!(f, "{key} = {}", path(file))?;
                }
            }
        }
        let acme = [
            ("https_listen", &self.acme.https_listen),
            ("http_listen", &self.acme.http_listen),
        ];
        if acme.iter().any(|(_, address)| address.is_some()) {
            writeln!(f, "\n[acme]")?;
        }
        for (key, address) in acme {
            if let Some(address) = address {
                writeln!(f, "{key} = {}", quoted(address))?;
            }
        }
        if self.fallback != FallbackConfigSection::default() {
            write!(f, "\n{}", self.fallback)?;
        }
        writeln!(f, "\n[tls]")?;
        writeln!(f, "ca = {}", path(&self.tls.ca))?;
        writeln!(f, "cert = {}", path(&self.tls.cert))?;
        writeln!(f, "key = {}", path(&self.tls.key))?;
        if let Some(public) = &self.tls.public {
            writeln!(f, "public_cert = {}", path(&public.cert))?;
            writeln!(f, "public_key = {}", path(&public.key))?;
        }
        writeln!(f, "\n[password]")?;
        lines!(f, self.password => memory_kib, iterations, parallelism, threads, queue);
        if let Some(length_min) = self.password.length_min {
            writeln!(f, "length_min = {length_min}")?;
        }
        write!(
            f,
            "shared_networks = {}",
            list(&self.password.shared_networks)
        )?;
        let Some(backup) = &self.backup else {
            return Ok(());
        };
        writeln!(f, "\n\n[backup]")?;
        writeln!(f, "directory = {}", path(&backup.directory))?;
        for (key, value) in [
            ("every_minutes", backup.every_minutes),
            ("keep", backup.keep),
        ] {
            if let Some(value) = value {
                writeln!(f, "{key} = {value}")?;
            }
        }
        write!(f, "recipients = {}", list(&backup.recipients))
    }
}

/// Writes the table of a configuration file.
impl fmt::Display for FallbackConfigSection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| quoted(path.display()));
        writeln!(f, "[fallback]")?;
        for (key, value) in [
            ("url", self.url.as_ref().map(quoted)),
            ("backup_directory", path(&self.backup_directory)),
            (
                "backup_recipients",
                self.backup_recipients.as_deref().map(list),
            ),
            ("audit_log", path(&self.audit_log)),
            ("defaults", self.defaults.as_ref().map(ToString::to_string)),
        ] {
            if let Some(value) = value {
                writeln!(f, "{key} = {value}")?;
            }
        }
        Ok(())
    }
}

/// Formats a value as a TOML string.
fn quoted(value: impl fmt::Display) -> String {
    toml::Value::from(value.to_string()).to_string()
}

/// Formats values as a TOML array of strings, on one line.
fn list(values: &[impl fmt::Display]) -> String {
    let values: Vec<_> = values.iter().map(quoted).collect();
    format!("[{}]", values.join(", "))
}
