//! Tests of how a server's settings are combined from flags, environment variables and the
//! configuration file, and of their validation.

use std::path::Path;

use clap::Parser;
use quorid_net::tls::PublicCertPaths;
use quorid_node::RaftTimingPreset;

use super::*;

#[derive(Parser)]
struct ServeArgsTestParser {
    #[command(flatten)]
    serve: ServeArgs,
}

const BASE: &[&str] = &[
    "serve",
    "--name=n1",
    "--data-dir=/var/lib/quorid",
    "--tls-ca=ca.crt",
    "--tls-cert=n1.crt",
    "--tls-key=n1.key",
];
const TRIO: &[&str] = &[
    "--initial-servers=n1=10.0.0.1:7401,10.0.0.1:7400",
    "--initial-servers=n2=10.0.0.2:7401,10.0.0.2:7400;n3=10.0.0.3:7401,10.0.0.3:7400",
];

fn load(flags: &[&str]) -> Result<ValidatedServerConfig, ServerConfigError> {
    let line = BASE.iter().chain(flags);
    ValidatedServerConfig::load(
        &ServeArgsTestParser::try_parse_from(line)
            .expect("flags")
            .serve,
    )
}

fn trio_and(flags: &[&str]) -> Result<ValidatedServerConfig, ServerConfigError> {
    load(&[TRIO, flags].concat())
}

#[test]
fn only_an_unlisted_server_joins_with_join_if_unlisted() {
    for (name, joins) in [("n1", false), ("n4", true)] {
        let settings = toml::from_str(&format!(
            r#"
            name = "{name}"
            data_dir = "/data"
            initial_servers = ["n1=a:2,a:1", "n2=b:2,b:1", "n3=c:2,c:1"]
            join_if_unlisted = true
            client_address = "a:1"
            peer_address = "a:2"
            tls = {{ ca = "ca", cert = "cert", key = "key" }}
            "#
        ));
        let config = ValidatedServerConfig::from_settings(settings.expect("TOML")).expect("valid");
        assert_eq!(
            (config.join, config.initial_servers.is_empty()),
            (joins, joins)
        );
    }
}

#[test]
fn missing_settings_have_the_documented_default() {
    let config = trio_and(&[]).expect("valid");
    assert_eq!(config.client_listen, "0.0.0.0:7400");
    assert_eq!(config.own.client_address, "10.0.0.1:7400");
    assert_eq!(config.own.peer_address, "10.0.0.1:7401");
    assert_eq!(config.initial_servers.len(), 3);
    assert!(!config.join && !config.form_alone);
    assert_eq!(config.access, AccessMode::Closed);
    assert_eq!(config.timing, RaftTimingPreset::Lan.timing());
    assert_eq!(config.raise_level_after, Duration::from_hours(24));
    assert_eq!(config.checkpoint_interval_ms, 1000);
    assert_eq!(config.password.memory_kib, 19_456);
    assert_eq!(config.warnings, Vec::<String>::new());
}

#[test]
fn backups_and_an_audit_log_are_kept_unless_turned_off() {
    let config = trio_and(&[]).expect("valid");
    let audit_log = AuditLogDestination::File(config.data_dir.join("audit.log"));
    assert_eq!(config.audit_log, Some(audit_log));
    let backup = config.backup.expect("scheduled backups");
    assert_eq!(backup.directory, config.data_dir.join("backups"));

    let config = trio_and(&["--fallback-defaults=false"]).expect("valid");
    assert!(config.backup.is_none() && config.audit_log.is_none());
    assert!(config.to_string().contains("defaults = false"));
}

#[test]
fn a_flag_wins_over_the_file_and_the_file_over_the_default() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("quorid.toml");
    std::fs::write(
        &path,
        "access = \"open\"\nheartbeat_ms = 50\n[tls]\nca = \"x.crt\"\n",
    )
    .expect("written");
    let config = format!("--config={}", path.display());
    let loaded = trio_and(&[&config, "--heartbeat-ms=60"]).expect("valid");
    assert_eq!(loaded.access, AccessMode::Open);
    assert_eq!(loaded.timing.heartbeat_ms, 60);
    assert_eq!(loaded.timing.election_min_ms, 150);
    assert_eq!(loaded.tls.ca, Path::new("ca.crt"));
}

#[test]
fn paths_in_a_file_count_from_the_file() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("quorid.toml");
    std::fs::write(&path, "data_dir = \"data\"\n[tls]\nca = \"/etc/ca.crt\"\n").expect("written");
    let settings = file::read(&path).expect("valid");
    assert_eq!(settings.data_dir, Some(dir.path().join("data")));
    assert_eq!(settings.tls.ca, Some(PathBuf::from("/etc/ca.crt")));
}

#[test]
fn the_printed_settings_can_be_loaded_again() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("quorid.toml");
    let mut first = trio_and(&[
        "--access=open",
        "--timing=wan",
        "--form-alone",
        "--raise-level-after=36h",
        "--audit-log=syslog",
        "--trace-collector=http://127.0.0.1:4318",
        "--trace-one-in=7",
        "--outgoing-proxy=http://proxy:3128",
        "--outgoing-proxy-exceptions=.example.org,10.0.0.0/8",
        "--outgoing-proxy-all",
        "--mail-server=mail.example.org:587",
        "--mail-from=id@example.org",
        "--mail-user=id@example.org",
        "--mail-token-address=https://login.example.org/token",
        "--mail-client-id=quorid",
        "--mail-client-secret-file=/secret",
        "--mail-scope=a b",
        "--http-listen=127.0.0.1:7480",
        "--url=https://id.example.org",
        "-v",
    ])
    .expect("valid");
    assert!(first.form_alone);
    first.tls.ca = "/a".into();
    first.tls.cert = "/b".into();
    first.tls.key = "/c".into();
    first.tls.public = Some(PublicCertPaths {
        cert: "/d".into(),
        key: "/e".into(),
    });
    std::fs::write(&path, first.to_string()).expect("written");
    let again =
        ValidatedServerConfig::from_settings(file::read(&path).expect("valid")).expect("valid");
    assert_eq!(again, first);
}

#[test]
fn even_numbers_of_servers_are_taken_with_a_warning() {
    let config = load(&["--initial-servers=n1=a:2,a:1;n2=b:2,b:1"]).expect("valid");
    assert_eq!(config.warnings.len(), 1, "{:?}", config.warnings);
}

#[test]
fn a_joining_server_needs_its_addresses_and_no_initial_servers() {
    let addresses = ["--client-address=a:1", "--peer-address=a:2"];
    let config = load(&[&["--join"][..], &addresses].concat()).expect("valid");
    assert!(config.join && config.initial_servers.is_empty());
    assert!(load(&["--join"]).is_err());
    assert!(trio_and(&["--join"]).is_err());
}

#[test]
fn errors_name_the_key_and_the_reason() {
    let eight: String = (1..=8).map(|n| format!("n{n}=h{n}:2,h{n}:1;")).collect();
    let eight = format!("--initial-servers={}", eight.trim_end_matches(';'));
    let table: [(&[&str], &str); 29] = [
        (
            &["--language=en-XA"],
            "`language`: `en-XA` is not one of en, de, es, fr, pt",
        ),
        (&["--heartbeat-ms=5"], "`heartbeat_ms`: 5 is out of range"),
        (
            &["--heartbeat-ms=100"],
            "`election_min_ms`: 150 must be more than two heartbeats",
        ),
        (
            &["--election-min-ms=350"],
            "`election_max_ms`: 350 must be more than election_min_ms",
        ),
        (
            &["--election-max-ms=70000"],
            "`election_max_ms`: 70000 is more than a minute",
        ),
        (
            &["--client-listen=7400"],
            "`client_listen`: `7400` is not a server address: the port is missing",
        ),
        (&["--client-listen=::1:7400"], "`client_listen`"),
        (&["--client-listen=a=b:7400"], "`client_listen`"),
        (&["--client-listen=[a;b]:7400"], "`client_listen`"),
        (&["--client-listen=a:+80"], "`client_listen`"),
        (&["--client-listen=a:080"], "`client_listen`"),
        (&["--client-listen=a,b:7400"], "`client_listen`"),
        (&["--client-listen=a:0"], "a number from 1 to 65535"),
        (&["--client-listen=[one]:7400"], "not an IPv6 address"),
        (
            &["--peer-listen=[fe80::1%2]:7401"],
            "`peer_listen`: `[fe80::1%2]:7401` is not a server address: a zone",
        ),
        (
            &["--initial-servers=n4=a:0,a:6"],
            "`initial_servers`: `a:0` is not a server address",
        ),
        (
            &["--peer-address=10.9.9.9:1"],
            "contradicts `10.0.0.1:7401` in initial_servers",
        ),
        (&["--checkpoint-interval-ms=1"], "between 10 and 60000"),
        (
            &["--raise-level-after=7"],
            "`raise_level_after`: `7` is not a duration",
        ),
        (
            &["--raise-level-after=3651d"],
            "`raise_level_after`: `3651d` is more than 3650d",
        ),
        (&["--password-memory-kib=1"], "`password.memory_kib`"),
        (&["--password-length-min=65"], "`password.length_min`"),
        (
            &["--password-iterations=99"],
            "`password.iterations`: 99 is out of range",
        ),
        (&["--tls-public-cert=a"], "--tls-public-key"),
        (&["--http-proxies=10.0.0.5"], "--http-listen"),
        (
            &["--http-listen=a:1", "--http-proxies=10.0.0.5/8"],
            "`http_proxies`: `10.0.0.5/8` is not a network",
        ),
        (&["--initial-servers=n1=a:5,a:6"], "`n1` appears twice"),
        (
            &["--initial-servers=N4=a:5,a:6"],
            "`N4` is not a valid server name",
        ),
        (
            &["--initial-servers=n4=0.0.0.0:5,a:6"],
            "`0.0.0.0:5` is not an address that others can connect to",
        ),
    ];
    for (flags, expected) in table {
        let error = trio_and(flags).expect_err(expected).to_string();
        assert!(
            error.contains(expected),
            "{error:?} should say {expected:?}"
        );
    }
    let error = load(&[&eight]).expect_err("too many").to_string();
    assert!(error.contains("8 servers are too many"), "{error}");
    let error = load(&["--initial-servers=n2=a:5,a:6"])
        .expect_err("not in it")
        .to_string();
    assert!(
        error.contains("this server, `n1`, isn't one of them (n2)"),
        "{error}"
    );
    let error = load(&[]).expect_err("missing").to_string();
    assert!(
        error.contains("--initial-servers, with QUORID_INITIAL_SERVERS"),
        "{error}"
    );
}

#[test]
fn a_small_machine_has_a_small_cache() {
    assert_eq!(default_cache_bytes(8 * MEBIBYTE), MEBIBYTE);
    assert_eq!(default_cache_bytes(64 * MEBIBYTE), 4 * MEBIBYTE);
    assert_eq!(default_cache_bytes(TEBIBYTE), 16 * MEBIBYTE);
}

#[test]
fn a_small_machine_hashes_one_password_at_a_time_unless_the_setting_says_otherwise() {
    let mut flags = PasswordConfigSection::default();
    let small = password(&flags, 128 * MEBIBYTE).expect("valid");
    assert_eq!((small.threads, small.server_memory_kib), (1, 128 * 1024));
    let large = password(&flags, TEBIBYTE).expect("valid");
    assert_eq!(large.threads, checks::cores().saturating_sub(1).max(1));
    flags.threads = Some(3);
    assert_eq!(password(&flags, 128 * MEBIBYTE).expect("valid").threads, 3);
}

#[test]
fn email_without_tls_stays_on_this_machine() {
    for (server, is_allowed) in [
        ("localhost:25", true),
        ("127.0.0.1:25", true),
        ("[::1]:25", true),
        ("10.0.0.5:25", false),
        ("localhost.example.org:25", false),
        ("127.0.0.1.example.org:25", false),
    ] {
        let server = format!("--mail-server={server}");
        let config = trio_and(&[&server, "--mail-from=id@example.org", "--mail-tls=none"]);
        assert_eq!(config.is_ok(), is_allowed, "{server}: {config:?}");
    }
}

#[test]
fn a_login_by_token_needs_a_user_a_client_and_tls() {
    let email = ["--mail-server=a:587", "--mail-from=id@example.org"];
    let user = "--mail-user=id";
    let address = "--mail-token-address=https://a/token";
    let id = "--mail-client-id=quorid";
    let secret = "--mail-client-secret-file=secret";
    let table: [(&[&str], Option<&str>); 8] = [
        (&[user, address, id, secret], None),
        (
            &[
                user,
                "--mail-token-address=http://localhost:1/t",
                id,
                secret,
            ],
            None,
        ),
        (
            &[user, "--mail-token-address=http://a/t", id, secret],
            Some("https://"),
        ),
        (&[address, id, secret], Some("`mail.user` is missing")),
        (&[user, id, secret], Some("`mail.token_address` is missing")),
        (
            &[user, address, secret],
            Some("`mail.client_id` is missing"),
        ),
        (
            &[user, address, id],
            Some("`mail.client_secret_file` is missing"),
        ),
        (
            &[user, address, id, secret, "--mail-password-file=a"],
            Some("remove either"),
        ),
    ];
    for (flags, expected) in table {
        let error = trio_and(&[&email, flags].concat())
            .err()
            .map(|error| error.to_string());
        match (&error, expected) {
            (Some(error), Some(expected)) => assert!(error.contains(expected), "{error}"),
            _ => assert_eq!(error.as_deref(), expected, "{flags:?}"),
        }
    }
}

#[test]
fn only_a_single_server_on_loopback_can_have_a_plain_http_url() {
    let alone = "--initial-servers=n1=127.0.0.1:7401,127.0.0.1:7400";
    let client = "--client-listen=127.0.0.1:7400";
    let peer = "--peer-listen=127.0.0.1:7401";
    let url = "--url=http://localhost:8080";
    let config = load(&[alone, client, peer, url]).expect("valid");
    assert_eq!(
        config.shared().url.as_deref(),
        Some("http://localhost:8080")
    );
    let second = "--initial-servers=n2=127.0.0.1:7403,127.0.0.1:7402";
    let proxy_port = "--http-listen=127.0.0.1:7480";
    let balancer = "--proxy-protocol-from=127.0.0.1/32";
    let ldap = "--ldap-listen=0.0.0.0:7636";
    let table: [&[&str]; 8] = [
        &[alone, client, peer, url, balancer],
        &[alone, client, peer, url, ldap],
        &[alone, client, url],
        &[alone, peer, url],
        &[alone, second, client, peer, url],
        &[alone, client, peer, url, proxy_port],
        &[alone, client, peer, "--url=http://id.example.org:8080"],
        &[alone, client, peer, "--fallback-url=http://localhost:8080"],
    ];
    for flags in table {
        let error = load(flags).expect_err("plain HTTP").to_string();
        assert!(
            error.contains("must begin with https://"),
            "{flags:?}: {error}"
        );
    }
}

#[test]
fn links_start_with_the_url_unless_the_console_has_its_own_address() {
    let table: [(&[&str], &str); 6] = [
        (&[], "10.0.0.1:7400"),
        (&["--url=https://ID.example.org:443/"], "id.example.org"),
        (
            &["--url=https://id.example.org:8443"],
            "id.example.org:8443",
        ),
        (
            &["--console-address=id.example.org:443"],
            "id.example.org:443",
        ),
        (&["--console-address=id.example.org"], "id.example.org"),
        (
            &[
                "--url=https://id.example.org",
                "--console-address=example.org/id",
            ],
            "example.org/id",
        ),
    ];
    for (flags, expected) in table {
        assert_eq!(trio_and(flags).expect("valid").console_address, expected);
    }
    for wrong in [
        "--url=http://id.example.org",
        "--url=https://example.org/id",
        "--console-address=https://id.example.org",
        "--console-address=id.example.org:0",
    ] {
        assert!(trio_and(&[wrong]).is_err(), "{wrong}");
    }
}
