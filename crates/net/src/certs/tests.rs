use std::os::unix::fs::PermissionsExt as _;

use super::*;

fn made(dir: &Path) -> CertPaths {
    make_ca(dir, CA_DAYS).unwrap();
    make_server(
        "s1",
        &[
            "127.0.0.1".to_owned(),
            "Host.Example".to_owned(),
            "::1".to_owned(),
        ],
        &CertOptions::in_dir(dir),
    )
    .unwrap()
}

#[test]
fn server_certificate_carries_name_role_and_hosts() {
    let dir = tempfile::tempdir().unwrap();
    let files = made(dir.path());
    let facts = inspect(&files.certificate).unwrap();
    assert_eq!(facts.len(), 1);
    assert_eq!(facts[0].name, "s1");
    assert_eq!(facts[0].purpose, CertificatePurpose::Server);
    assert_eq!(
        facts[0].hosts,
        ["127.0.0.1", "host.example", "::1", "s1.server.quorid"]
    );
    let ca = inspect(&dir.path().join("ca.crt")).unwrap();
    assert_eq!(ca[0].purpose, CertificatePurpose::Authority);
    assert_eq!(facts[0].issuer, ca[0].name);
}

#[test]
fn admin_certificate_has_the_admin_role_and_no_hosts() {
    let dir = tempfile::tempdir().unwrap();
    make_ca(dir.path(), 10).unwrap();
    let files = make_admin("admin", &CertOptions::in_dir(dir.path())).unwrap();
    let facts = inspect(&files.certificate).unwrap();
    assert_eq!(facts[0].purpose, CertificatePurpose::Operator);
    assert!(facts[0].hosts.is_empty());
}

#[test]
fn certificates_are_valid_from_an_hour_ago_and_not_longer_than_their_ca() {
    let dir = tempfile::tempdir().unwrap();
    make_ca(dir.path(), 10).unwrap();
    let files = make_admin("admin", &CertOptions::in_dir(dir.path())).unwrap();
    let leaf = &inspect(&files.certificate).unwrap()[0];
    let ca = &inspect(&dir.path().join("ca.crt")).unwrap()[0];
    assert_eq!(leaf.not_after, ca.not_after);
    let age = now() - u64::try_from(leaf.not_before).unwrap();
    assert!((3_600..3_700).contains(&age), "{age}");
}

#[test]
fn no_certificate_contains_the_peer_name_of_another_server() {
    let dir = tempfile::tempdir().unwrap();
    make_ca(dir.path(), 10).unwrap();
    let hosts = ["10.0.0.2".to_owned(), "S1.Server.Quorid".to_owned()];
    let refused = make_server("s2", &hosts, &CertOptions::in_dir(dir.path())).unwrap_err();
    assert!(matches!(refused, CertError::PeerName(_)), "{refused}");
}

#[test]
fn keys_are_readable_by_their_owner_only() {
    let dir = tempfile::tempdir().unwrap();
    let files = made(dir.path());
    for key in [files.key, dir.path().join("ca.key")] {
        let mode = fs::metadata(&key).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{}", key.display());
    }
}

#[test]
fn nothing_is_overwritten_unless_forced() {
    let dir = tempfile::tempdir().unwrap();
    let files = made(dir.path());
    let before = fs::read(&files.certificate).unwrap();
    let hosts = ["127.0.0.1".to_owned()];
    let mut options = CertOptions::in_dir(dir.path());
    let refused = make_server("s1", &hosts, &options).unwrap_err();
    assert!(refused.to_string().contains("--force"), "{refused}");
    assert_eq!(fs::read(&files.certificate).unwrap(), before);
    assert!(make_ca(dir.path(), 1).is_err());
    options.force = true;
    make_server("s1", &hosts, &options).unwrap();
    assert_ne!(fs::read(&files.certificate).unwrap(), before);
}

#[test]
fn a_renewed_certificate_has_the_hosts_of_the_one_before_unless_others_are_given() {
    let dir = tempfile::tempdir().unwrap();
    let files = made(dir.path());
    let hosts = || inspect(&files.certificate).unwrap()[0].hosts.clone();
    let before = hosts();
    let mut options = CertOptions::in_dir(dir.path());
    options.force = true;
    make_server("s1", &[], &options).unwrap();
    assert_eq!(hosts(), before);
    make_server("s1", &["10.0.0.1".to_owned()], &options).unwrap();
    assert_eq!(hosts(), ["10.0.0.1", "s1.server.quorid"]);
    let unknown = make_server("s2", &[], &options).unwrap_err();
    assert!(matches!(unknown, CertError::NoHost(_)), "{unknown}");
}

#[test]
fn another_authoritys_key_is_refused() {
    let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    made(one.path());
    made(two.path());
    fs::copy(two.path().join("ca.key"), one.path().join("ca.key")).unwrap();
    let error = make_admin("admin", &CertOptions::in_dir(one.path())).unwrap_err();
    assert!(matches!(error, CertError::CaMismatch { .. }), "{error}");
}

#[test]
fn names_and_hosts_that_nobody_could_verify_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    make_ca(dir.path(), 1).unwrap();
    let options = CertOptions::in_dir(dir.path());
    let host = ["localhost".to_owned()];
    for name in ["", "ca", "S1", "a.b", "-a", "a/b", "a b", &"a".repeat(64)] {
        let error = make_server(name, &host, &options).unwrap_err();
        assert!(matches!(error, CertError::ServerName(_)), "{name}");
    }
    for name in ["", "ca", "../x", ".x", "a b", "a/b", "a\n"] {
        let error = make_admin(name, &options).unwrap_err();
        assert!(matches!(error, CertError::CommonName(_)), "{name}");
    }
    for host in ["", "256.1.1.1", "a b", "host:7001", "http://host", "a..b"] {
        let error = make_server("s1", &[host.to_owned()], &options).unwrap_err();
        assert!(matches!(error, CertError::Host(_)), "{host}");
    }
    assert!(matches!(
        make_server("s1", &[], &options).unwrap_err(),
        CertError::NoHost(_)
    ));
}

#[test]
fn a_host_may_have_underscores_as_in_names_of_containers() {
    let dir = tempfile::tempdir().unwrap();
    make_ca(dir.path(), 1).unwrap();
    let hosts = ["Compose_s1_1".to_owned()];
    let files = make_server("s1", &hosts, &CertOptions::in_dir(dir.path())).unwrap();
    let facts = inspect(&files.certificate).unwrap();
    assert!(facts[0].hosts.contains(&"compose_s1_1".to_owned()));
}

#[test]
fn missing_ca_says_how_to_make_one() {
    let dir = tempfile::tempdir().unwrap();
    let error = make_admin("admin", &CertOptions::in_dir(dir.path())).unwrap_err();
    assert!(error.to_string().contains("ca.crt"), "{error}");
}

#[test]
fn an_unusable_ca_is_named_in_the_error() {
    for broken in ["ca.crt", "ca.key"] {
        let dir = tempfile::tempdir().unwrap();
        make_ca(dir.path(), 1).unwrap();
        fs::write(dir.path().join(broken), "hello").unwrap();
        let error = make_admin("admin", &CertOptions::in_dir(dir.path())).unwrap_err();
        assert!(matches!(error, CertError::Authority { .. }), "{error}");
        assert!(error.to_string().contains(broken), "{error}");
    }
}

#[test]
fn file_without_a_certificate_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("x.crt");
    fs::write(&path, "hello").unwrap();
    let error = inspect(&path).unwrap_err();
    assert!(error.to_string().contains("x.crt"), "{error}");
}
