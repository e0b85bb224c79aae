//! Reads configuration files. Error messages name the file, the unknown key and the most similar
//! valid key.

use std::path::Path;

use quorid_formats::text::read_text;

use super::{
    AcmeConfigSection, BackupConfigSection, FallbackConfigSection, LdapConfigSection,
    MailConfigSection, PasswordConfigSection, ServerConfigError, ServerSettings, SsoConfigSection,
    TlsConfigSection,
};

/// Tables of a configuration file, with their keys.
const TABLES: [(&str, &[&str]); 8] = [
    ("tls", TlsConfigSection::KEYS),
    ("password", PasswordConfigSection::KEYS),
    ("backup", BackupConfigSection::KEYS),
    ("ldap", LdapConfigSection::KEYS),
    ("sso", SsoConfigSection::KEYS),
    ("acme", AcmeConfigSection::KEYS),
    ("mail", MailConfigSection::KEYS),
    ("fallback", FallbackConfigSection::KEYS),
];

/// Reads the settings in a configuration file. Relative paths in the file are resolved against its
/// folder.
pub(super) fn read(path: &Path) -> Result<ServerSettings, ServerConfigError> {
    let text = std::fs::File::open(path)
        .and_then(read_text)
        .map_err(|error| ServerConfigError::Unreadable {
            file: path.to_owned(),
            reason: error.to_string(),
        })?;
    let mut settings = parse(path, &text)?;
    let config_dir = path.parent().unwrap_or_else(|| Path::new(""));
    let tls = &mut settings.tls;
    let paths = [
        &mut settings.data_dir,
        &mut settings.backup.directory,
        &mut tls.ca,
        &mut tls.cert,
        &mut tls.key,
        &mut tls.public_cert,
        &mut tls.public_key,
        &mut settings.mail.password_file,
        &mut settings.mail.client_secret_file,
        &mut settings.mail.authorities,
        &mut settings.fallback.backup_directory,
        &mut settings.fallback.audit_log,
    ];
    for path in paths.into_iter().flatten() {
        *path = config_dir.join(&*path);
    }
    let audit_log = settings.audit_log.take();
    settings.audit_log = audit_log.map(|relative| relative.from_directory(config_dir));
    Ok(settings)
}

/// Parses the text of a configuration file. `path` appears in error messages. Relative paths in the
/// text are not resolved.
pub fn parse(path: &Path, text: &str) -> Result<ServerSettings, ServerConfigError> {
    let malformed = |error: toml::de::Error| ServerConfigError::Malformed {
        file: path.to_owned(),
        reason: describe_toml_error(&error),
    };
    // Check the keys in a generic table first, to give better hints than serde's error for an
    // unknown field.
    let table: toml::Table = toml::from_str(text).map_err(malformed)?;
    reject_unknown_keys(path, "", &table, ServerSettings::KEYS)?;
    for (name, known) in TABLES {
        if let Some(inner) = table.get(name).and_then(toml::Value::as_table) {
            reject_unknown_keys(path, &format!("{name}."), inner, known)?;
        }
    }
    toml::from_str(text).map_err(malformed)
}

/// Formats a syntax error with the line that has it. Characters that look like a space or like
/// nothing are written as escapes such as `\u{a0}`, because they are often the cause.
#[must_use]
pub fn describe_toml_error(error: &toml::de::Error) -> String {
    let mut text = String::new();
    let lines: Vec<_> = error.to_string().lines().map(without_proxy_login).collect();
    for character in lines.join("\n").trim_end().chars() {
        if character.is_ascii() {
            text.push(character)
        } else {
            text.extend(character.escape_debug())
        }
    }
    text
}

/// Hides the password of a proxy in one line of a TOML error, which quotes the file. The value of
/// `outgoing_proxy` is removed if it has an `@`, as in `http://USER:PASSWORD@HOST`.
fn without_proxy_login(line: &str) -> String {
    const KEY: &str = "outgoing_proxy";
    match line.split_once(KEY) {
        Some((before, value)) if value.contains('@') => format!("{before}{KEY} = ..."),
        Some(_) | None => line.to_owned(),
    }
}

/// Fails if `table` has a key that is not in `known`. `table_prefix` precedes the key in the error:
/// the table's name and a dot, or nothing for the top level.
fn reject_unknown_keys(
    path: &Path,
    table_prefix: &str,
    table: &toml::Table,
    known: &[&str],
) -> Result<(), ServerConfigError> {
    let Some(key) = table.keys().find(|key| !known.contains(&key.as_str())) else {
        return Ok(());
    };
    Err(ServerConfigError::UnknownKey {
        file: path.to_owned(),
        key: format!("{table_prefix}{key}"),
        hint: match (misplaced_key_hint(key), most_similar_key(key, known)) {
            (Some(hint), _) => hint,
            (None, Some(near)) => format!("did you mean `{table_prefix}{near}`?"),
            (None, None) => format!("valid keys here: {}", known.join(", ")),
        },
    })
}

/// Returns a hint if the key is valid in another part of the file. This is a common mistake,
/// because a line appended to a TOML file belongs to the last table.
fn misplaced_key_hint(key: &str) -> Option<String> {
    let is_table = TABLES.iter().any(|(name, _)| *name == key);
    if ServerSettings::KEYS.contains(&key) && !is_table {
        return Some("move its line up, above `[tls]` and all other tables".to_owned());
    }
    let tables = TABLES.iter().filter(|(_, keys)| keys.contains(&key));
    let headings: Vec<_> = tables.map(|(name, _)| format!("`[{name}]`")).collect();
    let headings = headings.join(" or ");
    (!headings.is_empty()).then(|| format!("it belongs under the table header {headings}"))
}

/// Returns the valid key that is most similar to an unknown one, unless more than about a third of
/// its characters differ.
fn most_similar_key<'a>(key: &str, known: &[&'a str]) -> Option<&'a str> {
    known
        .iter()
        .map(|candidate| (strsim::levenshtein(key, candidate), *candidate))
        .filter(|(distance, candidate)| *distance <= candidate.len().div_ceil(3))
        .min()
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(text: &str) -> String {
        parse(Path::new("quorid.toml"), text)
            .expect_err("refused")
            .to_string()
    }

    #[test]
    fn an_error_shows_a_no_break_space() {
        assert!(error("name =\u{a0}\"s1\"").contains("name =\\u{a0}"));
    }

    #[test]
    fn an_error_does_not_quote_the_password_of_a_proxy() {
        let error = error("outgoing_proxy = http://ana:violet@proxy:3128");
        assert!(
            error.contains("outgoing_proxy") && !error.contains("violet"),
            "{error}"
        );
    }

    #[test]
    fn every_known_key_is_accepted() {
        let text = r#"
            name = "n1"
            data_dir = "data"
            client_listen = "0.0.0.0:1"
            client_address = "a:1"
            peer_listen = "0.0.0.0:2"
            peer_address = "a:2"
            initial_servers = ["n1=a:2,a:1", { name = "n2", peer_address = "b:2", client_address = "b:1" }]
            join = false
            join_if_unlisted = false
            form_alone = true
            certificate_warning_days = 12
            access = "open"
            self_rename = true
            language = "de"
            console = false
            url = "https://id.example.org"
            console_address = "id.example.org:443"
            timing = "wan"
            heartbeat_ms = 1
            election_min_ms = 2
            election_max_ms = 3
            shutdown_delay_ms = 3
            raise_level_after = "7d"
            checkpoint_interval_ms = 4
            checkpoint_bytes = 5
            log_keep_entries = 6
            snapshot_after_entries = 7
            disk_reserve_bytes = 11
            connections_max = 1000
            proxy_protocol_from = ["10.0.0.5"]
            http_listen = "127.0.0.1:7480"
            http_proxies = ["127.0.0.1"]
            server_threads = 10
            cache_bytes = 8
            log_cache_bytes = 9
            outgoing_proxy = "http://proxy:3128"
            outgoing_proxy_exceptions = ["example.org"]
            outgoing_proxy_all = true
            trace_collector = "http://127.0.0.1:4318"
            trace_one_in = 100
            audit_log = "audit.log"
            audit_log_bytes = 1000000
            metrics_from = ["127.0.0.1"]
            log_format = "json"
            verbose = true
            [tls]
            ca = "ca"
            cert = "cert"
            key = "key"
            public_cert = "fullchain.pem"
            public_key = "privkey.pem"
            [password]
            memory_kib = 1
            iterations = 2
            parallelism = 3
            threads = 4
            queue = 5
            [backup]
            directory = "backups"
            every_minutes = 60
            keep = 3
            recipients = ["age1"]
            [fallback]
            defaults = true
            url = "https://id.example.org"
            backup_directory = "backups"
            backup_recipients = ["age1"]
            audit_log = "audit.log"
            [ldap]
            listen = ["0.0.0.0:636"]
            base = "dc=example,dc=org"
            without_tls = false
            stale_reads = true
            [acme]
            https_listen = "0.0.0.0:8443"
            http_listen = "0.0.0.0:8080"
            [sso]
            stale_reads = true
            [mail]
            server = "mail.example.org:587"
            from = "id@example.org"
            tls = "implicit"
            user = "id"
            password_file = "mail.password"
            token_address = "https://login.example.org/token"
            client_id = "quorid"
            client_secret_file = "mail.secret"
            scope = "mail"
            authorities = "mail.pem"
            invitations_per_minute = 30
        "#;
        let settings = parse(Path::new("quorid.toml"), text).expect("valid");
        assert_eq!(
            settings.initial_servers.expect("given")[1].peer_address,
            "b:2"
        );
        let table: toml::Table = toml::from_str(text).expect("valid");
        assert_eq!(
            table.len(),
            ServerSettings::KEYS.len(),
            "a key is missing from this test"
        );
    }

    #[test]
    fn errors_name_the_file_the_key_and_what_was_meant() {
        let table = [
            (
                "hartbeat_ms = 5",
                "quorid.toml: unknown key `hartbeat_ms`; did you mean `heartbeat_ms`?",
            ),
            (
                "[password]\nmemory = 5",
                "`password.memory`; did you mean `password.memory_kib`?",
            ),
            (
                "[tls]\nfoo = 5",
                "`tls.foo`; valid keys here: ca, cert, key, public_cert, public_key",
            ),
            (
                "[tls]\nurl = \"https://id.example.org\"",
                "`tls.url`; move its line up, above `[tls]`",
            ),
            (
                "[tls]\nfrom = \"a\"",
                "it belongs under the table header `[mail]`",
            ),
            (
                "zzz = 5",
                "unknown key `zzz`; valid keys here: name, data_dir",
            ),
            ("heartbeat_ms = \"fast\"", "line 1"),
            ("access = \"ajar\"", "closed"),
            (
                "initial_servers = [\"n1\"]",
                "name=peer_address,client_address",
            ),
            ("name = ", "quorid.toml"),
        ];
        for (text, expected) in table {
            let error = error(text);
            assert!(
                error.contains(expected),
                "{error:?} should say {expected:?}"
            );
        }
    }
}
