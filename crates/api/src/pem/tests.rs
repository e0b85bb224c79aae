//! Tests of the errors for invalid PEM files.

use std::fs;

use super::*;

#[test]
fn files_may_be_saved_by_editors_and_deployment_tools() {
    const CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    const KEY: &str = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n";
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("x.pem");
    let file = format!("\u{feff}{CERTIFICATE}{CERTIFICATE}");
    fs::write(&path, file).expect("written");
    let read = certificates("the certificate", &path).expect("certificates");
    assert_eq!(read.len(), 2);
    let marked = format!("\u{feff}{KEY}");
    for saved in [
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.into_bytes(),
        KEY.replace('\n', "\r\n    ").into_bytes(),
        KEY.replace('\n', "\\n").into_bytes(),
    ] {
        fs::write(&path, saved).expect("written");
        assert_eq!(private_key(&path).expect("a key").secret_der(), [0; 3]);
    }
}

#[test]
fn an_invalid_file_is_refused_with_its_name_and_the_reason() {
    const CUT_OFF: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n";
    const NOT_BASE64: &str = "-----BEGIN CERTIFICATE-----\n#\n-----END CERTIFICATE-----\n";
    const NO_DER: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("x.pem");
    let missing = dir.path().join("missing.pem");
    let error = trusted(&missing).expect_err("it is missing").to_string();
    assert!(
        error.contains("CA certificate") && error.contains("missing.pem: No such file"),
        "{error}"
    );
    for (content, certificate, key) in [
        ("", "no PEM certificate", "none in PEM format"),
        ("hello", "no PEM certificate", "none in PEM format"),
        (
            CUT_OFF,
            "x.pem: the file is incomplete",
            "x.pem: the file is incomplete",
        ),
        (NOT_BASE64, "x.pem: base64", "x.pem: base64"),
        (NO_DER, "x.pem: ", "none in PEM format"),
    ] {
        fs::write(&path, content).expect("written");
        let error = trusted(&path).expect_err(content).to_string();
        assert!(error.contains(certificate), "{content:?}: {error}");
        let error = private_key(&path).expect_err(content).to_string();
        assert!(error.starts_with("cannot use the private key "), "{error}");
        assert!(error.contains(key), "{content:?}: {error}");
    }
}
