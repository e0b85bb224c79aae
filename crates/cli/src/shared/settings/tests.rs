use std::{collections::BTreeMap, fs};

use super::*;
use crate::shared::{errors::CliExitCode, options::CliOutputOptions};

struct CliSettingsTestFixture {
    dir: tempfile::TempDir,
    env: BTreeMap<&'static str, String>,
    options: ConnectionOptions,
}

impl CliSettingsTestFixture {
    fn config(text: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("client.toml");
        fs::write(&path, text).unwrap();
        Self {
            env: BTreeMap::from([("QUORID_CONFIG", path.display().to_string())]),
            dir,
            options: ConnectionOptions::default(),
        }
    }

    fn env(mut self, name: &'static str, value: &str) -> Self {
        self.env.insert(name, value.to_owned());
        self
    }

    fn resolve(&self) -> Result<ClientSettings, CommandFailure> {
        ClientSettings::resolve(self.options.clone(), &|name| {
            self.env.get(name).map(OsString::from)
        })
    }
}

#[test]
fn a_token_overrides_all_credentials_except_flags() {
    let mut given = CliSettingsTestFixture::config("user = 'file'")
        .env("QUORID_CERT", "admin.crt")
        .env("QUORID_TOKEN", "token\n");
    let settings = given.resolve().unwrap();
    assert_eq!(settings.token, Some(Password::from("token")));
    assert_eq!((settings.user, settings.cert), (None, None));

    given.options.user = Some("flag".to_owned());
    let settings = given.resolve().unwrap();
    assert_eq!(settings.token, None);
    assert_eq!(settings.user.as_deref(), Some("flag"));
}

#[test]
fn a_login_overrides_only_the_file() {
    let file = || CliSettingsTestFixture::config("servers = ['file:1']\ncert = 'admin.crt'");
    assert!(file().resolve().unwrap().prefers_login);
    for name in [
        "QUORID_SERVERS",
        "QUORID_CERT",
        "QUORID_USER",
        "QUORID_TOKEN",
    ] {
        let settings = file().env(name, "other:1").resolve().unwrap();
        assert!(!settings.prefers_login, "{name}");
    }
}

#[test]
fn flags_override_the_environment_which_overrides_the_file() {
    let mut given = CliSettingsTestFixture::config(
        "servers = ['file:1']\nany_server = true\nuser = 'file'\noutput = 'json'\ntimeout = '3s'\ncolor = 'never'",
    );
    let settings = given.resolve().unwrap();
    assert_eq!(settings.servers, ["file:1"]);
    assert!(settings.any_server);
    assert_eq!(settings.user.as_deref(), Some("file"));
    assert_eq!(settings.format, CliOutputFormat::Json);
    assert_eq!(settings.color, ColorMode::Never);
    assert_eq!(settings.timeout, Some(Duration::from_secs(3)));

    given = given
        .env("QUORID_SERVERS", "env:1, env:2")
        .env("QUORID_ANY_SERVER", "false")
        .env("QUORID_USER", "env")
        .env("QUORID_OUTPUT", "text")
        .env("QUORID_TIMEOUT", "2s");
    let settings = given.resolve().unwrap();
    assert_eq!(settings.servers, ["env:1", "env:2"]);
    assert!(!settings.any_server);
    assert_eq!(settings.user.as_deref(), Some("env"));
    assert_eq!(settings.format, CliOutputFormat::Text);
    assert_eq!(settings.timeout, Some(Duration::from_secs(2)));

    given.options = ConnectionOptions {
        servers: vec!["flag:1".to_owned()],
        any_server: true,
        user: Some("flag".to_owned()),
        timeout: Some(Duration::from_secs(1)),
        display: CliOutputOptions {
            output: Some(CliOutputFormat::Json),
            ..CliOutputOptions::default()
        },
        ..ConnectionOptions::default()
    };
    let settings = given.resolve().unwrap();
    assert_eq!(settings.servers, ["flag:1"]);
    assert!(settings.any_server);
    assert_eq!(settings.user.as_deref(), Some("flag"));
    assert_eq!(settings.format, CliOutputFormat::Json);
    assert_eq!(settings.timeout, Some(Duration::from_secs(1)));
}

#[test]
fn paths_of_the_file_are_relative_to_it() {
    let given = CliSettingsTestFixture::config("ca = 'certs/ca.crt'\ncert = '/etc/op.crt'")
        .env("QUORID_KEY", "op.key");
    let settings = given.resolve().unwrap();
    assert_eq!(settings.ca, Some(given.dir.path().join("certs/ca.crt")));
    assert_eq!(settings.cert, Some(PathBuf::from("/etc/op.crt")));
    assert_eq!(settings.key, Some(PathBuf::from("op.key")));
}

#[test]
fn unknown_key_is_an_error_that_names_key_file_and_known_keys() {
    let failure = CliSettingsTestFixture::config("servers = []\nserver = 'one:1'")
        .resolve()
        .unwrap_err();
    assert_eq!(failure.exit, CliExitCode::Usage);
    for part in [
        "`server`",
        "client.toml",
        "`servers`",
        "`user_password_file`",
    ] {
        assert!(
            failure.message.contains(part),
            "{part}: {}",
            failure.message
        );
    }
}

#[test]
fn a_time_out_without_a_unit_is_in_seconds_everywhere() {
    for given in [
        CliSettingsTestFixture::config("timeout = 2"),
        CliSettingsTestFixture::config("timeout = '2'"),
        CliSettingsTestFixture::config("").env("QUORID_TIMEOUT", "2"),
    ] {
        let settings = given.resolve().unwrap();
        assert_eq!(settings.timeout, Some(Duration::from_secs(2)));
    }
}

#[test]
fn an_account_in_the_environment_overrides_a_certificate_in_the_file_and_the_reverse() {
    let (certificate, user) = ("cert = 'a.crt'\nkey = 'a.key'", "user = 'ana'");
    let both = format!("{certificate}\n{user}");
    for (given, has_certificate, has_user) in [
        (CliSettingsTestFixture::config(certificate), true, false),
        (
            CliSettingsTestFixture::config(certificate).env("QUORID_USER", "ana"),
            false,
            true,
        ),
        (
            CliSettingsTestFixture::config(user).env("QUORID_CERT", "a.crt"),
            true,
            false,
        ),
        (CliSettingsTestFixture::config(&both), true, true),
    ] {
        let settings = given.resolve().unwrap();
        let found = (settings.cert.is_some(), settings.user.is_some());
        assert_eq!(found, (has_certificate, has_user));
    }
}

#[test]
fn one_server_needs_no_list() {
    let settings = CliSettingsTestFixture::config("servers = 'one:1'")
        .resolve()
        .unwrap();
    assert_eq!(settings.servers, ["one:1"]);
}

#[test]
fn errors_of_invalid_values_name_their_source() {
    for (text, part) in [
        ("servers = ['one']", "port is missing"),
        ("timeout = 'soon'", "`timeout`"),
        ("output = 'xml'", "xml"),
        ("servers = 7400", "server addresses"),
        ("servers = [", "client.toml"),
    ] {
        let failure = CliSettingsTestFixture::config(text).resolve().unwrap_err();
        assert!(
            failure.message.contains(part),
            "{text}: {}",
            failure.message
        );
    }
    let given = CliSettingsTestFixture::config("").env("QUORID_COLOR", "blue");
    let failure = given.resolve().unwrap_err();
    assert!(
        failure.message.contains("QUORID_COLOR"),
        "{}",
        failure.message
    );
    assert!(
        failure.message.contains("auto, always, never"),
        "{}",
        failure.message
    );
    let given = CliSettingsTestFixture::config("").env("QUORID_SERVERS", "one:1,two");
    let failure = given.resolve().unwrap_err();
    assert!(
        failure.message.contains("QUORID_SERVERS"),
        "{}",
        failure.message
    );
}

#[test]
fn a_given_file_must_exist_but_the_default_one_need_not() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path().display().to_string();
    let env = |name: &str| (name == "HOME").then(|| OsString::from(&home));
    let settings = ClientSettings::resolve(ConnectionOptions::default(), &env).unwrap();
    assert_eq!(
        settings.config,
        Some(dir.path().join(".config/quorid/client.toml"))
    );
    let options = ConnectionOptions {
        config: Some(dir.path().join("missing.toml")),
        ..ConnectionOptions::default()
    };
    let failure = ClientSettings::resolve(options, &env).unwrap_err();
    assert!(
        failure.message.contains("missing.toml"),
        "{}",
        failure.message
    );
}

#[test]
fn password_file_flag_overrides_the_environments_password() {
    let mut given = CliSettingsTestFixture::config("user_password_file = 'pw'")
        .env("QUORID_USER_PASSWORD", "secret");
    assert_eq!(
        given.resolve().unwrap().user_password,
        LoginPassword::Known(Password::from("secret"))
    );
    given.options.user_password_file = Some(PathBuf::from("flag"));
    assert_eq!(
        given.resolve().unwrap().user_password,
        LoginPassword::File(PathBuf::from("flag"))
    );
    let given = CliSettingsTestFixture::config("user_password_file = 'pw'");
    assert_eq!(
        given.resolve().unwrap().user_password,
        LoginPassword::File(given.dir.path().join("pw"))
    );
}

#[test]
fn empty_variables_count_as_not_set() {
    let given = CliSettingsTestFixture::config("servers = ['file:1']").env("QUORID_SERVERS", "");
    assert_eq!(given.resolve().unwrap().servers, ["file:1"]);
}
