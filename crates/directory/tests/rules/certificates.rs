//! Tests of who may change the cluster's certificates, and of revoked renewals.

use quorid_directory::{
    Acme, AcmeSettings, Certificates, CommonName, HolderName, Operation, Principal, Rejection,
    Renewals, SealedKey, StateView as _, Time,
};

use crate::{
    sso::{log, run},
    support::{CommandExecutingTestDirectory, admin},
};

type Edit = fn(&mut Certificates);

fn stored(log: &CommandExecutingTestDirectory) -> Certificates {
    let Ok(certificates) = log.directory.certificates();
    certificates
}

fn change(
    log: &mut CommandExecutingTestDirectory,
    by: &Principal,
    edit: Edit,
) -> Result<(), Rejection> {
    let mut certificates = stored(log);
    edit(&mut certificates);
    run(
        log,
        by,
        Operation::ConfigureCertificates(Box::new(certificates)),
    )
}

fn renewals(signed: u64) -> Vec<Renewals> {
    vec![Renewals {
        server: CommonName::from_certificate("s1"),
        signed: Time(signed),
        certificates: vec![vec![1]],
    }]
}

#[test]
fn only_an_admin_changes_the_ca_key_the_acme_settings_or_adds_renewals() {
    let edits: [Edit; 5] = [
        |all| {
            all.ca_key = vec![SealedKey {
                recipient: "age1".to_owned(),
                ciphertext: vec![1],
                ca_fingerprint: vec![1],
            }]
        },
        |all| all.is_only_ca_key = true,
        |all| all.acme = Some(Acme::default()),
        |all| {
            all.acme.as_mut().expect("on").settings = AcmeSettings {
                directory: "https://ca".to_owned(),
                ..AcmeSettings::default()
            }
        },
        |all| all.renewals = renewals(1),
    ];
    let mut log = log();
    for edit in edits {
        let before = stored(&log);
        let denied = change(&mut log, &Principal::Unauthenticated, edit);
        assert!(
            matches!(
                denied,
                Err(Rejection::NotPermitted { .. } | Rejection::PasswordNeeded { .. })
            ),
            "{denied:?}"
        );
        assert_eq!(stored(&log), before);
        change(&mut log, &admin(), edit).expect("an admin may");
        assert_ne!(stored(&log), before);
    }
    let step: Edit = |all| {
        all.acme
            .as_mut()
            .expect("on")
            .begin("id.example.org", b"", Time(1))
    };
    change(&mut log, &Principal::Unauthenticated, step).expect("a server may order");
    assert_eq!(stored(&log).acme.expect("on").attempts.count, 1);
}

#[test]
fn a_change_that_is_based_on_an_older_version_is_ignored() {
    let mut log = log();
    let stale = Operation::ConfigureCertificates(Box::new(stored(&log)));
    change(&mut log, &admin(), |all| all.renewals = renewals(1)).expect("stored");
    run(&mut log, &admin(), stale).expect("decided");
    assert_eq!(stored(&log).renewals, renewals(1));
}

#[test]
fn replaced_and_dropped_renewals_are_revoked() {
    let holder = HolderName::renewals_of(&CommonName::from_certificate("s1"));
    let steps: [(Edit, Option<Time>); 3] = [
        (|all| all.renewals = renewals(1), None),
        (|all| all.renewals = renewals(2), Some(Time(1))),
        (|all| all.renewals.clear(), Some(Time(2))),
    ];
    let mut log = log();
    for (edit, expected) in steps {
        change(&mut log, &admin(), edit).expect("stored");
        assert_eq!(log.directory.revoked_until(&holder), Ok(expected));
    }
}
