//! Tests of the backups and the audit log that `quorid init` sets up, and of
//! `quorid init --from-backup`.

use std::fs;

use quorid_formats::backup_key::BackupPublicKey;
use quorid_lab::testbed::free_ports;
use quorid_server::config::{ServeArgs, ValidatedServerConfig};
use quorid_test_support::smtp::{EMAIL_PASSWORD, SmtpServer};

use super::{
    JoiningTestServerFixture,
    domain::{Started, connect, get, run},
    quorid, told,
};

pub(super) fn operate(machine: &JoiningTestServerFixture, line: &str) -> String {
    told(
        &quorid(&machine.dir)
            .args(line.split(' '))
            .output()
            .expect("run"),
    )
    .expect(line)
}

fn public_keys(proxy_port: u16) -> String {
    let response = get(connect(proxy_port), "/oauth2/jwks");
    let (_, keys) = response.split_once("\r\n\r\n").expect("a body");
    assert!(keys.contains("RS256"), "{response}");
    keys.to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_and_its_key_bring_back_users_keys_email_and_the_name() {
    let folder = tempfile::tempdir().expect("a directory");
    let file = |name: &str| folder.path().join(name);
    let ports = free_ports(2).expect("ports");
    let (email, relay) = SmtpServer::plain().await;
    fs::write(file("password"), EMAIL_PASSWORD).expect("written");
    let lost = JoiningTestServerFixture::new(file("lost"));
    let first = Started::by(
        &lost,
        &format!(
            "init --url https://id.example.org --behind-proxy --proxy-port {} --host 127.0.0.1 --timing busy \
             --mail-server {relay} --mail-tls none --mail-from id@example.org --mail-user id --mail-password-file password",
            ports[0]
        ),
    );
    operate(&lost, "create ana Ana");
    operate(&lost, "backup now");
    let keys = public_keys(ports[0]);
    let backups = fs::read_dir(first.text("backup_directory")).expect("a folder");
    let newest = backups
        .map(|entry| entry.expect("a file").path())
        .max_by_key(|path| path.metadata().and_then(|file| file.modified()).ok());
    let backup = fs::read(newest.expect("a backup")).expect("read");
    fs::write(file("key"), first.text("backup_key")).expect("written");
    let (recipient, later_key) = BackupPublicKey::generate();
    fs::write(file("later-key"), later_key).expect("written");
    operate(&lost, &format!("backup set --recipient {recipient}"));
    operate(
        &lost,
        &format!("backup {} --recipient {recipient}", file("later").display()),
    );
    assert!(
        !fs::read_to_string(lost.config())
            .expect("read")
            .contains("AGE-SECRET")
    );
    assert!(
        fs::read_to_string(lost.data().join("audit.log"))
            .expect("an audit log")
            .contains("\"ana\"")
    );
    drop(first);
    for gone in [lost.dir.clone(), lost.dir.with_extension("home")] {
        fs::remove_dir_all(gone).expect("removed");
    }

    fs::write(file("whole"), &backup).expect("written");
    fs::write(file("cut"), &backup[..backup.len() - 100]).expect("written");
    fs::write(file("other"), BackupPublicKey::generate().1).expect("written");
    let new = JoiningTestServerFixture::new(file("new"));
    let init = format!(
        "init --proxy-port {} --host 127.0.0.1 --timing busy --from-backup",
        ports[1]
    );
    for (rest, expected) in [
        ("whole", "no key was provided"),
        ("whole --identity other", "none of the provided keys"),
        ("cut --identity key", "cannot be restored"),
        (
            &format!("later --identity later-key --backup-recipient {recipient}"),
            "the backup already specifies the keys",
        ),
    ] {
        let refusal = told(&run(&new, &format!("{init} {rest}"))).expect_err(rest);
        assert!(refusal.contains(expected), "{refusal}");
        assert!(!new.dir.exists(), "{rest}");
    }
    let second = Started::by(&new, &format!("{init} whole --identity key"));
    assert_eq!(second.text("url"), "https://id.example.org");
    assert!(second.0["backup_key"].is_null(), "the key stays the same");
    assert_eq!(public_keys(ports[1]), keys);
    operate(&new, "email test ana@example.org");
    assert_eq!(email.wait_for(1).await[0].to, "ana@example.org");

    operate(&new, "sso init https://login.example.org --replace");
    assert!(operate(&new, "password-link ana").contains("https://login.example.org/console/"));
}

#[test]
fn lines_that_a_script_adds_win_over_the_choices_of_init() {
    let folder = tempfile::tempdir().expect("a directory");
    let configure = |name: &str, options: &str, before: &str, after: &str| {
        let machine = JoiningTestServerFixture::new(folder.path().join(name));
        told(&run(
            &machine,
            format!("init --no-start --host 127.0.0.1 {options}").trim_end(),
        ))
        .expect("made");
        let text = fs::read_to_string(machine.config()).expect("read");
        fs::write(machine.config(), format!("{before}\n{text}{after}")).expect("written");
        ValidatedServerConfig::load(&ServeArgs {
            config: Some(machine.config()),
            ..ServeArgs::default()
        })
        .expect("valid")
    };
    let usual = configure("usual", "", "", "");
    assert!(usual.audit_log.is_some() && usual.audit_log_bytes.is_some());
    assert_eq!(usual.backup.expect("backups").fallback_recipients.len(), 1);

    let declined = configure("declined", "--no-backups --no-audit-log", "", "");
    assert!(declined.backup.is_none() && declined.audit_log.is_none());

    let quiet = configure("quiet", "--no-audit-log", "", "");
    assert!(quiet.backup.is_some() && quiet.audit_log.is_none());

    let edited = configure(
        "edited",
        "",
        "audit_log = \"/own.log\"",
        "[backup]\ndirectory = \"/own\"\n",
    );
    assert_eq!(edited.audit_log.expect("a log").to_string(), "/own.log");
    let backup = edited.backup.expect("backups");
    assert!(
        edited.audit_log_bytes.is_none()
            && backup.directory.ends_with("own")
            && backup.fallback_recipients.len() == 1
    );
}
