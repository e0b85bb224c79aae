//! Tests of the renewals that the CA signs in advance.

use std::{collections::BTreeMap, time::Duration};

use quorid_api::pem;

use super::*;
use crate::certs::{
    CertError, CertOptions, CertificateAuthority, make_admin, make_ca, make_server, parse_details,
};

const DAY: u64 = 86_400;
const SIGNED: Time = Time(7);

/// A CA, and a server `s1` with its renewals.
struct Site {
    dir: TempDir,
    authority: CertificateAuthority,
    files: ServerTlsFilePaths,
    original: CertificateDer<'static>,
    renewals: Vec<CertificateDer<'static>>,
}

fn read(path: &std::path::Path) -> CertificateDer<'static> {
    pem::certificates("a certificate", path)
        .unwrap()
        .swap_remove(0)
}

impl Site {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let ca = make_ca(dir.path(), 3_653).unwrap().certificate;
        let made = make_server(
            "s1",
            &["10.0.0.1".to_owned()],
            &CertOptions::in_dir(dir.path()),
        )
        .unwrap();
        let authority = CertificateAuthority::read(dir.path()).unwrap();
        let original = read(&made.certificate);
        Self {
            renewals: authority.sign_renewals("s1", &original, SIGNED).unwrap(),
            files: ServerTlsFilePaths {
                ca,
                cert: made.certificate,
                key: made.key,
                public: None,
            },
            dir,
            authority,
            original,
        }
    }

    fn load(&self, renewals: &[CertificateDer<'_>]) -> ServerTls {
        let renewals = renewals.iter().map(|renewal| renewal.to_vec()).collect();
        ServerTls::load_with_renewals(&self.files, renewals).unwrap()
    }
}

fn after_days(days: u64) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_secs(UnixTime::now().as_secs() + days * DAY))
}

fn revoking(holder: HolderName, until: Time) -> RevocationList {
    let list = RevocationList::default();
    list.set(BTreeMap::from([(holder, until)]));
    list
}

#[test]
fn a_server_has_a_certificate_with_months_left_until_its_ca_expires() {
    let site = Site::new();
    let tls = site.load(&site.renewals);
    for day in (0..3_560).step_by(20) {
        let now = after_days(day);
        let renewal = tls.loaded().current_renewal(tls.revoked(), now);
        assert_eq!(renewal.is_some(), day > 730, "day {day}");
        let facts = parse_details(renewal.as_ref().unwrap_or(&site.original)).unwrap();
        assert!(
            facts.not_after.cast_unsigned() > now.as_secs() + 90 * DAY,
            "day {day}"
        );
        assert!((facts.not_after - facts.not_before).cast_unsigned() <= 825 * DAY + 3_600);
        assert_eq!(facts.hosts, ["10.0.0.1", "s1.server.quorid"]);
    }
}

#[test]
fn the_expiry_warning_names_the_ca_if_renewals_last_as_long() {
    let site = Site::new();
    let tls = site.load(&site.renewals);
    let expiry = tls.expiry(Arc::new(FixedTestClock(Time::NEVER.0)), 30);
    let expires = expiry.now();
    assert!(expires.certificate < expires.authority);

    let warning = expiry.warning(&server("s1")).expect("a warning");

    assert!(
        warning.starts_with("the cluster CA expires at"),
        "{warning}"
    );
    assert!(!warning.contains(&expires.first_as_text()), "{warning}");
}

#[test]
fn every_revocation_of_a_server_covers_its_future_renewals() {
    let site = Site::new();
    let name = CommonName::from_certificate("s1");
    let original = issuance_of(&site.original).unwrap();
    let tls = site.load(&site.renewals);
    for (list, covers_original) in [
        (
            revoking(HolderName::Server(name.clone()), original.issued_at),
            true,
        ),
        (
            revoking(HolderName::all_servers(), original.issued_at),
            true,
        ),
        (revoking(HolderName::renewals_of(&name), SIGNED), false),
    ] {
        assert_eq!(list.is_revoked(&original), covers_original);
        assert!(
            site.renewals
                .iter()
                .all(|renewal| list.is_revoked(&issuance_of(renewal).unwrap()))
        );
        assert_eq!(tls.loaded().current_renewal(&list, after_days(1_000)), None);
    }
    let older = revoking(HolderName::Server(name), Time(original.issued_at.0 - 1));
    assert!(
        tls.loaded()
            .current_renewal(&older, after_days(1_000))
            .is_some()
    );
}

#[test]
fn the_ca_renews_only_its_own_certificate_of_that_server() {
    let site = Site::new();
    let admin = make_admin("s1-admin", &CertOptions::in_dir(site.dir.path())).unwrap();
    for (name, certificate) in [
        ("s2", site.original.clone()),
        ("s1", Site::new().original),
        ("s1-admin", read(&admin.certificate)),
        ("s1", vec![0x30, 0].into()),
    ] {
        let signed = site.authority.sign_renewals(name, &certificate, SIGNED);
        assert!(matches!(signed, Err(CertError::NotIssued(_))), "{name}");
    }
}

#[test]
fn a_server_ignores_the_renewals_of_another_key() {
    let tls = Site::new().load(&Site::new().renewals);
    assert_eq!(
        tls.loaded()
            .current_renewal(tls.revoked(), after_days(1_000)),
        None
    );
    assert_eq!(tls.loaded().renewed_until(), None);
}
