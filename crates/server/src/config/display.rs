//! Prints the effective settings of a server as a configuration file.

use std::{fmt, path::Path};

use quorid_admin::site::settings::format_duration;

use super::{
    AcmeConfigSection, FallbackConfigSection, LogMessageFormat, ValidatedServerConfig, proxy,
};

/// Prints the listed settings as TOML lines, with each field's name as the key. `as` names the
/// function that formats a value. For example, `lines!(f, self.tls => ca as path)` prints `ca = `
/// and then `path(&self.tls.ca)`.
macro_rules! lines {
    ($f:ident, $section:expr => $($key:ident $(as $format:ident)?),+) => {
        $(writeln!($f, "{} = {}", stringify!($key), $($format)?(&$section.$key))?;)+
    };
}

/// Like `lines!`, for optional settings. Prints only those that have a value.
macro_rules! optional_lines {
    ($f:ident, $section:expr => $($key:ident $(as $format:ident)?),+) => {
        $(if let Some(value) = &$section.$key {
            writeln!($f, "{} = {}", stringify!($key), $($format)?(value))?;
        })+
    };
}

/// Writes the effective settings of a server as a configuration file that can be loaded again.
impl fmt::Display for ValidatedServerConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        lines!(f, self.own => name as quoted);
        lines!(f, self => data_dir as path, client_listen as quoted);
        lines!(f, self.own => client_address as quoted);
        lines!(f, self => peer_listen as quoted);
        lines!(f, self.own => peer_address as quoted);
        writeln!(f, "initial_servers = [")?;
        for server in &self.initial_servers {
            writeln!(f, "  {},", quoted(server))?;
        }
        writeln!(f, "]")?;
        lines!(f, self => join, form_alone, certificate_warning_days);
        writeln!(f, "access = \"{}\"", self.access)?;
        lines!(f, self => self_rename, console);
        writeln!(f, "language = {}", quoted(self.language.tag()))?;
        // Omit what only follows from `fallback.url`: loaded again, it would count as configured.
        if !self.has_fallback_url
            && let Some(url) = &self.url
        {
            writeln!(f, "url = {}", quoted(url))?;
        }
        if !self.console_follows_issuer {
            lines!(f, self => console_address as quoted);
        }
        optional_lines!(f, self => metrics_from as list);
        lines!(f, self.timing => heartbeat_ms, election_min_ms, election_max_ms);
        lines!(f, self => shutdown_delay_ms);
        let raise_level_after = format_duration(self.raise_level_after.as_millis() as u64);
        writeln!(f, "raise_level_after = {}", quoted(raise_level_after))?;
        lines!(f, self => checkpoint_interval_ms, checkpoint_bytes);
        lines!(f, self => log_keep_entries, snapshot_after_entries);
        lines!(f, self => disk_reserve_bytes, connections_max);
        lines!(f, self => proxy_protocol_from as list);
        if let Some(http) = &self.http {
            writeln!(f, "http_listen = {}", quoted(&http.listen))?;
            writeln!(f, "http_proxies = {}", list(&http.proxies))?;
        }
        lines!(f, self => server_threads);
        lines!(f, self => cache_bytes, log_cache_bytes);
        match &self.outgoing_proxy {
            Some(proxy) => {
                // A proxy's password is not printed, so the URL would not work if it were loaded
                // again. Print it as a comment then.
                let comment_prefix = if proxy.address.has_login() { "# " } else { "" };
                writeln!(
                    f,
                    "{comment_prefix}outgoing_proxy = {}",
                    quoted(&proxy.address)
                )?;
                writeln!(f, "outgoing_proxy_exceptions = {}", list(&proxy.exceptions))?;
                writeln!(f, "outgoing_proxy_all = {}", proxy.takes_all)?;
            }
            None => writeln!(f, "outgoing_proxy = {}", quoted(proxy::NONE))?,
        }
        if let Some(traces) = &self.traces {
            writeln!(f, "trace_collector = {}", quoted(&traces.collector))?;
            writeln!(f, "trace_one_in = {}", traces.one_in)?;
        }
        optional_lines!(f, self => audit_log as quoted, audit_log_bytes);
        let log_format = match self.log_format {
            LogMessageFormat::Human => "human",
            LogMessageFormat::Json => "json",
        };
        writeln!(f, "log_format = \"{log_format}\"")?;
        lines!(f, self => verbose);
        if let Some(ldap) = &self.ldap {
            writeln!(f, "\n[ldap]")?;
            lines!(f, ldap => listen as list);
            writeln!(f, "base = {}", quoted(&ldap.tree))?;
            lines!(f, ldap => without_tls, stale_reads);
        }
        writeln!(f, "\n[sso]")?;
        lines!(f, self.sso => stale_reads);
        if let Some(email) = &self.mail {
            writeln!(f, "\n[mail]")?;
            writeln!(f, "server = {}", quoted(email.server()))?;
            lines!(f, email => from as quoted);
            writeln!(f, "tls = \"{}\"", email.tls.as_str())?;
            lines!(f, email => invitations_per_minute);
            optional_lines!(f, email => user as quoted);
            if let Some(oauth) = &email.oauth {
                lines!(f, oauth => token_address as quoted, client_id as quoted, scope as quoted);
            }
            let secret_key = if email.oauth.is_some() {
                "client_secret_file"
            } else {
                "password_file"
            };
            if let Some(file) = &email.secret_file {
                writeln!(f, "{secret_key} = {}", path(file))?;
            }
            optional_lines!(f, email => authorities as path);
        }
        if self.acme != AcmeConfigSection::default() {
            writeln!(f, "\n[acme]")?;
            optional_lines!(f, self.acme => https_listen as quoted, http_listen as quoted);
        }
        if self.fallback != FallbackConfigSection::default() {
            write!(f, "\n{}", self.fallback)?;
        }
        writeln!(f, "\n[tls]")?;
        lines!(f, self.tls => ca as path, cert as path, key as path);
        if let Some(public) = &self.tls.public {
            writeln!(f, "public_cert = {}", path(&public.cert))?;
            writeln!(f, "public_key = {}", path(&public.key))?;
        }
        writeln!(f, "\n[password]")?;
        lines!(f, self.password => memory_kib, iterations, parallelism, threads, queue);
        optional_lines!(f, self.password => length_min);
        // The output has no final newline, and this line may be the last.
        write!(
            f,
            "shared_networks = {}",
            list(&self.password.shared_networks)
        )?;
        let Some(backup) = &self.backup else {
            return Ok(());
        };
        writeln!(f, "\n\n[backup]")?;
        lines!(f, backup => directory as path);
        optional_lines!(f, backup => every_minutes, keep);
        write!(f, "recipients = {}", list(&backup.recipients))
    }
}

/// Writes the table of a configuration file.
impl fmt::Display for FallbackConfigSection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "[fallback]")?;
        optional_lines!(f, self => url as quoted, backup_directory as path);
        optional_lines!(f, self => backup_recipients as list, audit_log as path, defaults);
        Ok(())
    }
}

/// Formats a value as a TOML string.
fn quoted(value: impl fmt::Display) -> String {
    toml::Value::from(value.to_string()).to_string()
}

/// Formats a path as a TOML string.
fn path(path: &Path) -> String {
    quoted(path.display())
}

/// Formats values as a TOML array of strings, on one line.
fn list(values: &[impl fmt::Display]) -> String {
    let values: Vec<_> = values.iter().map(quoted).collect();
    format!("[{}]", values.join(", "))
}
