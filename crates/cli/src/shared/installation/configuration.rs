//! Configuration file of a newly installed server.

use std::path::Path;

use clap::ValueEnum as _;
use quorid_api::proto::{SharedMailSettings, SharedSettings};
use quorid_net::named_server::NamedServer;
use quorid_node::RaftTimingPreset;
use quorid_server::config::{FallbackConfigSection, Timing};

use super::{
    LocalServerInstallation,
    given_files::{EMAIL_PASSWORD, PUBLIC_CERT, PUBLIC_KEY},
    listen::ListenAddresses,
};
use crate::shared::options::value_name;

const URL_EXAMPLE: &str = "# url = \"https://id.example.org\"\n";
const HTTP_EXAMPLE: &str = "# http_listen = \"127.0.0.1:7480\"\n";
const EMAIL_EXAMPLE: &str = "\
# [mail]
# server = \"mail.example.org:587\"
# from = \"id@example.org\"
# user = \"id\"
# password_file = \"mail.password\"
";
const BACKUP_EXAMPLE: &str = "\
# [backup]
# directory = \"/var/backups/quorid\"
";

impl LocalServerInstallation {
    /// Text of the server's configuration file. `bootstrap_line` is the line for a new cluster
    /// (`initial_servers`) or for joining an existing cluster (`join`). `shared` has the settings
    /// of the server that this one joins, or those that `quorid init` has chosen. An empty string
    /// in it means that the setting is not set.
    pub(crate) fn configuration(
        &self,
        server: &NamedServer,
        bootstrap_line: &str,
        shared: &SharedSettings,
    ) -> String {
        let listen = ListenAddresses::for_server(server);
        let client_port = self.options.client_port();
        let peer_port = self.options.peer_port;
        let SharedSettings {
            access,
            self_rename,
            heartbeat_ms: _,
            election_min_ms: _,
            election_max_ms: _,
            ldap_base,
            ldap_ports,
            password_length_min: _,
            has_password_length_min: _,
            client_listen,
            peer_listen,
            ldap_listen,
            http_listen,
            http_proxies,
            url,
            mail,
            language,
            fallback,
            floating_ip: _,
            has_acme: _,
        } = shared;
        // The `[fallback]` table has values that apply only if they are set nowhere else. Its paths
        // are chosen for this host.
        let fallback = fallback.clone().unwrap_or_default();
        let has_backups = !fallback.backup_recipients.is_empty();
        let fallback = FallbackConfigSection {
            url: fallback.has_url.then(|| url.clone()),
            backup_directory: has_backups.then(|| self.backup_dir()),
            backup_recipients: has_backups.then_some(fallback.backup_recipients),
            audit_log: fallback.has_audit_log.then(|| self.audit_log()),
            defaults: fallback.without_defaults.then_some(false),
        };
        let ldap = match ldap_base.as_str() {
            "" => String::new(),
            base => {
                // `quorid init` names only the ports.
                let addresses = if ldap_listen.is_empty() {
                    let ports = ldap_ports.iter();
                    ports.map(|port| format!("{}:{port}", listen.any)).collect()
                } else {
                    listen.counterparts(ldap_listen)
                };
                let listen = toml::Value::from(addresses);
                let base = quoted(base);
                format!("\n[ldap]\nlisten = {listen}\nbase = {base}\n")
            }
        };
        // The port for reverse proxies is that of the other server, unless `--proxy-port` is given.
        let http_listen = match (http_listen.rsplit_once(':'), self.options.proxy_port) {
            (Some((host, _)), Some(port)) => format!("{host}:{port}"),
            _ => http_listen.clone(),
        };
        let http = match http_listen.as_str() {
            "" => HTTP_EXAMPLE.to_owned(),
            // This port has no TLS, so never expose it to more networks than the other server does.
            theirs if listen.would_widen(theirs) => format!(
                "# The other servers have a port for reverse proxies. Enter this host's address in http_listen.\n# \
                 http_listen = {}\n# http_proxies = {}\n",
                quoted(theirs),
                toml::Value::from(http_proxies.clone())
            ),
            theirs => format!(
                "http_listen = {}\nhttp_proxies = {}\n",
                quoted(&listen.counterpart(theirs)),
                toml::Value::from(http_proxies.clone())
            ),
        };
        let client_listen = quoted(&listen.reachable_counterpart(client_listen, client_port));
        let peer_listen = quoted(&listen.reachable_counterpart(peer_listen, peer_port));
        let timing = timing(shared);
        let password = password_table(shared);
        let url = match url.as_str() {
            "" => URL_EXAMPLE.to_owned(),
            // The URL is written to the `[fallback]` table instead.
            _ if fallback.url.is_some() => URL_EXAMPLE.to_owned(),
            url => format!("url = {}\n", quoted(url)),
        };
        let language = match language.as_str() {
            "" | "en" => "# language = \"de\"\n".to_owned(),
            tag => format!("language = {}\n", quoted(tag)),
        };
        let public_cert_lines = match self.options.files.public_cert {
            Some(_) => format!("public_cert = \"{PUBLIC_CERT}\"\npublic_key = \"{PUBLIC_KEY}\"\n"),
            None => String::new(),
        };
        // With a public certificate, there is no proxy in front of the client port, so only this
        // host may read the metrics.
        let metrics = if public_cert_lines.is_empty() {
            ""
        } else {
            "metrics_from = [\"127.0.0.0/8\", \"::1\"]\n"
        };
        // The fallbacks have a table of their own, so that a script can add the regular keys
        // without creating duplicates.
        let fallback = if fallback == FallbackConfigSection::default() {
            String::new()
        } else {
            format!(
                "\n# These are fallbacks: a value set anywhere else, including with a command or in the console, \
                 overrides them.\n{fallback}"
            )
        };
        let mail = mail
            .as_ref()
            .map_or(EMAIL_EXAMPLE.to_owned(), |email| self.email_table(email));
        let name = &self.name;
        format!(
            "# Generated by `quorid`. docs/reference/configuration.md describes all settings.\n\
             name = {}\n\
             data_dir = {}\n\
             client_address = {}\n\
             peer_address = {}\n\
             client_listen = {client_listen}\n\
             peer_listen = {peer_listen}\n\
             {bootstrap_line}\n\n\
             # Public URL for browsers and apps, and the port for a reverse proxy that serves it.\n\
             {url}{http}{metrics}\n\
             # Must be the same on all servers.\n\
             access = {}\n\
             self_rename = {self_rename}\n\
             {language}{timing}\n\
             # Only tables follow. Add other settings above this line.\n\
             [tls]\n\
             ca = \"tls/ca.crt\"\n\
             cert = \"tls/{name}.crt\"\n\
             key = \"tls/{name}.key\"\n\
             {public_cert_lines}{password}{ldap}{fallback}\n{mail}\n{BACKUP_EXAMPLE}",
            quoted(name),
            quoted(&self.options.data_dir.to_string_lossy()),
            quoted(&server.client_address),
            quoted(&server.peer_address),
            quoted(access),
        )
    }

    /// Returns the `[mail]` table, commented out if a missing file would prevent the server from
    /// starting.
    fn email_table(&self, email: &SharedMailSettings) -> String {
        let password_file = if email.user.is_empty() {
            ""
        } else {
            EMAIL_PASSWORD
        };
        let secret_key = if email.token_address.is_empty() {
            "password_file"
        } else {
            "client_secret_file"
        };
        let comment_prefix = if self.is_email_file_missing(email) {
            "# "
        } else {
            ""
        };
        let mut table = format!("{comment_prefix}[mail]\n");
        for (key, value) in [
            ("server", &*email.server),
            ("from", &email.from),
            ("tls", &email.tls),
            ("user", &email.user),
            ("token_address", &email.token_address),
            ("client_id", &email.client_id),
            ("scope", &email.scope),
            (secret_key, password_file),
            ("authorities", &email.authorities),
        ] {
            // Skip values with control characters: in a table that is commented out, a line break
            // would end the comment and turn the rest of the value into settings.
            if !value.is_empty() && !value.contains(char::is_control) {
                table += &format!("{comment_prefix}{key} = {}\n", quoted(value));
            }
        }
        table
    }

    fn is_email_file_missing(&self, email: &SharedMailSettings) -> bool {
        (!email.user.is_empty() && self.options.files.mail_password_file.is_none())
            || (!email.authorities.is_empty() && !Path::new(&email.authorities).is_file())
    }

    /// Returns warnings about features that the other servers have and this one is still missing.
    pub(crate) fn gaps(&self, shared: &SharedSettings) -> Vec<String> {
        let mut gaps = Vec::new();
        let config = self.config();
        let config = config.display();
        if let Some(email) = &shared.mail
            && self.is_email_file_missing(email)
        {
            gaps.push(format!(
                "this server cannot send email yet: copy the files listed in the [mail] table of {config} from \
                 another server, uncomment the table, and restart the server"
            ));
        }
        let has_public_endpoint = shared.has_acme
            || !shared.http_listen.is_empty()
            || self.options.files.public_cert.is_some();
        if !shared.url.is_empty() && !has_public_endpoint {
            gaps.push(format!(
                "this server has no public certificate for {}: set tls.public_cert and tls.public_key in {config} \
                 before you point DNS to this server",
                shared.url
            ));
        }
        gaps
    }
}

fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

/// Table of the server's configuration file with the cluster's minimum password length, if it has
/// set one.
fn password_table(shared: &SharedSettings) -> String {
    match shared.password_length_min {
        // 0 means unset. A server of version 0.5 sends its default of 8 even if it is not
        // configured.
        0 | 8 if !shared.has_password_length_min => String::new(),
        length_min => format!("\n[password]\nlength_min = {length_min}\n"),
    }
}

/// Lines of the server's configuration file for the cluster's Raft time-outs. Time-outs that match
/// a preset are written as its name, because explicit numbers would override a
/// preset that an admin sets later.
fn timing(shared: &SharedSettings) -> String {
    let timing = Timing {
        heartbeat_ms: shared.heartbeat_ms,
        election_min_ms: shared.election_min_ms,
        election_max_ms: shared.election_max_ms,
    };
    let mut presets = RaftTimingPreset::value_variants().iter();
    match presets.find(|preset| preset.timing() == timing) {
        Some(preset) => format!("timing = \"{}\"\n", value_name(preset)),
        None => format!(
            "heartbeat_ms = {}\nelection_min_ms = {}\nelection_max_ms = {}\n",
            timing.heartbeat_ms, timing.election_min_ms, timing.election_max_ms
        ),
    }
}

#[cfg(test)]
mod tests {
    use quorid_server::config::{self, ValidatedServerConfig};

    use super::*;

    #[test]
    fn a_joining_server_gets_the_rules_for_new_passwords() {
        let timing = RaftTimingPreset::Lan.timing();
        for (password_length_min, has_password_length_min, expected) in [
            (0, false, None),
            (8, true, Some(8)),
            (8, false, None),
            (12, false, Some(12)),
        ] {
            let shared = SharedSettings {
                access: "closed".to_owned(),
                heartbeat_ms: timing.heartbeat_ms,
                election_min_ms: timing.election_min_ms,
                election_max_ms: timing.election_max_ms,
                password_length_min,
                has_password_length_min,
                ..SharedSettings::default()
            };
            let installed = LocalServerInstallation::for_fuzzing("s4");
            let server = installed.server("10.0.0.4");
            let text = installed.configuration(&server, "join = true", &shared);
            let settings = config::parse(Path::new("quorid.toml"), &text);
            let config = settings.and_then(ValidatedServerConfig::from_settings);
            let password = config.expect("a valid configuration").password;
            assert_eq!(password.length_min, expected, "{text}");
        }
    }

    #[test]
    fn a_joining_server_gets_the_login_by_token() {
        let email = SharedMailSettings {
            server: "mail.example.org:587".to_owned(),
            from: "id@example.org".to_owned(),
            tls: "starttls".to_owned(),
            user: "id@example.org".to_owned(),
            authorities: String::new(),
            token_address: "https://login.example.org/token".to_owned(),
            client_id: "quorid".to_owned(),
            scope: "mail".to_owned(),
        };
        let table = LocalServerInstallation::for_fuzzing("s4").email_table(&email);
        let settings = config::parse(Path::new("quorid.toml"), &table.replace("# ", ""));
        let settings = settings.and_then(|settings| settings.mail.validated());
        let settings = settings.expect("valid").expect("mail settings");
        assert_eq!(quorid_grpc::shared_email(&settings), email);
    }

    #[test]
    fn the_commented_settings_are_valid_where_they_stand() {
        let timing = RaftTimingPreset::Lan.timing();
        let shared = SharedSettings {
            access: "closed".to_owned(),
            heartbeat_ms: timing.heartbeat_ms,
            election_min_ms: timing.election_min_ms,
            election_max_ms: timing.election_max_ms,
            ..SharedSettings::default()
        };
        let installed = LocalServerInstallation::for_fuzzing("s4");
        let text = installed.configuration(&installed.server("10.0.0.4"), "join = true", &shared);
        let lines = text.lines().map(|line| match line.strip_prefix("# ") {
            Some(setting) if setting.starts_with('[') || setting.contains(" = ") => setting,
            Some(_) | None => line,
        });
        let text = lines.collect::<Vec<_>>().join("\n");
        let settings = config::parse(Path::new("quorid.toml"), &text);
        let config = settings.and_then(ValidatedServerConfig::from_settings);
        let config = config.expect("a valid configuration");
        assert!(config.url.is_some() && config.http.is_some(), "{text}");
        assert!(config.mail.is_some() && config.backup.is_some(), "{text}");
    }
}
