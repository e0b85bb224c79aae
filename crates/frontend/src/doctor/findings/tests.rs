use quorid_directory::SourceRun;

use super::*;

const DAY_MS: u64 = 86_400_000;

fn address(last: u8) -> IpAddr {
    IpAddr::from([10, 0, 0, last])
}

/// Three servers with a floating IP, and nothing left to do.
fn healthy() -> Facts {
    let server = |number: u8| Server {
        name: format!("s{number}"),
        is_voter: true,
        status: Some(ServerStatus {
            authority_expires_ms: 1,
            ..ServerStatus::default()
        }),
        certificates: Some(ServerCertificates {
            has_renewals: true,
            floating_ip: address(100).to_string(),
            ..ServerCertificates::default()
        }),
        has_own_email: false,
        addresses: vec![address(number)],
        probe: Ok(()),
    };
    Facts {
        now: Time(1_000 * DAY_MS),
        has_leader: true,
        host: Some("id.example.org".to_owned()),
        dns: vec![address(100)],
        servers: (1..=3).map(server).collect(),
        has_ca_key: true,
        has_backup_key: true,
        backup_key_opens_ca: true,
        has_site_email: true,
        has_admin_email: true,
        has_name: true,
        has_users: true,
        has_apps: true,
        event_log: Some(EventLog::default()),
        ..Facts::default()
    }
}

fn own(facts: &mut Facts, index: usize) -> &mut ServerCertificates {
    facts.servers[index].certificates.as_mut().unwrap()
}

fn expires_on(facts: &mut Facts, day: u64) {
    facts.expiring.push(Expiring {
        item: "the CA".to_owned(),
        begins: Time(0),
        expires: Time(day * DAY_MS),
        fix: "replace it".to_owned(),
    });
}

#[test]
fn a_healthy_cluster_passes_every_check() {
    let mut facts = healthy();
    expires_on(&mut facts, 1_031);
    for check in judge(&facts) {
        assert_eq!(check.status, Status::Ok, "{check:?}");
    }
}

#[test]
fn each_fault_is_found_by_its_own_check_with_a_fix() {
    use Status::{Failed, Unknown, Warning};
    use Topic::{
        Backups, CaRecovery, Certificates, Clocks, Disks, Email, Failover, PublicUrl, Quorum,
    };
    type Fault = fn(&mut Facts);
    let cases: [(Fault, Topic, Status, &str); 20] = [
        (
            |facts| facts.has_insecure_url = true,
            PublicUrl,
            Warning,
            "plain HTTP",
        ),
        (
            |facts| facts.unrevoked_replacements = vec!["s2".to_owned()],
            Certificates,
            Warning,
            "s2",
        ),
        (
            |facts| facts.admins_without_recovery = vec!["olga".to_owned()],
            Topic::AdminRecovery,
            Status::Todo,
            "olga",
        ),
        (
            |facts| facts.has_leader = false,
            Quorum,
            Failed,
            "no quorum",
        ),
        (
            |facts| facts.servers[1].status = None,
            Quorum,
            Warning,
            "s2",
        ),
        (
            |facts| facts.servers[1].is_voter = false,
            Quorum,
            Warning,
            "three",
        ),
        (
            |facts| facts.servers[2].probe = Err("refused".into()),
            PublicUrl,
            Warning,
            "s3",
        ),
        (
            |facts| own(facts, 0).port_error = "port 80".into(),
            PublicUrl,
            Failed,
            "port 80",
        ),
        (
            |facts| own(facts, 1).floating_ip.clear(),
            Failover,
            Warning,
            "s2",
        ),
        (
            |facts| facts.dns = vec![address(1)],
            Failover,
            Warning,
            "only to s1",
        ),
        (
            |facts| facts.dns = vec![address(1), address(2)],
            Failover,
            Warning,
            "s1, s2",
        ),
        (
            |facts| facts.dns = vec![address(50)],
            Failover,
            Unknown,
            "load balancer",
        ),
        (
            |facts| expires_on(facts, 1_029),
            Certificates,
            Warning,
            "expires",
        ),
        (
            |facts| expires_on(facts, 999),
            Certificates,
            Failed,
            "expired",
        ),
        (
            |facts| own(facts, 2).has_renewals = false,
            Certificates,
            Warning,
            "s3",
        ),
        (
            |facts| facts.backup_key_opens_ca = false,
            CaRecovery,
            Warning,
            "earlier",
        ),
        (
            |facts| facts.backup_gap = Some("none"),
            Backups,
            Warning,
            "none",
        ),
        (
            |facts| facts.has_site_email = false,
            Email,
            Warning,
            "s1, s2, s3",
        ),
        (
            |facts| facts.servers[0].status.as_mut().unwrap().clock_is_wrong = true,
            Clocks,
            Warning,
            "s1",
        ),
        (
            |facts| facts.servers[0].status.as_mut().unwrap().disk_is_low = true,
            Disks,
            Warning,
            "s1",
        ),
    ];
    for (fault, topic, status, text) in cases {
        let mut facts = healthy();
        fault(&mut facts);
        let mut checks = judge(&facts);
        checks.retain(|check| check.status != Status::Ok);
        let [check] = checks.as_slice() else {
            panic!("{topic:?}: {checks:?}");
        };
        assert_eq!((check.topic, check.status), (topic, status), "{check:?}");
        assert!(
            check.summary.contains(text) && !check.fix.is_empty(),
            "{check:?}"
        );
    }
}

#[test]
fn sources_are_checked_only_if_one_exists() {
    let check = |facts: &Facts| {
        judge(facts)
            .into_iter()
            .find(|check| check.topic == Topic::Sources)
    };
    let mut facts = healthy();
    assert_eq!(check(&facts), None);
    for (success_day, error, status, fix) in [
        (999, "", Status::Ok, ""),
        (999, "empty file", Status::Warning, "quorid source show hr"),
        (997, "empty file", Status::Failed, "quorid source show hr"),
        (997, "", Status::Failed, "quorid source show hr"),
    ] {
        let mut source = SyncSource {
            last_success: Some(Time(success_day * DAY_MS)),
            last_run: Some(SourceRun {
                error: error.to_owned(),
                ..SourceRun::default()
            }),
            ..SyncSource::default()
        };
        source.settings.name = "hr".to_owned();
        facts.sources = vec![source];
        let check = check(&facts).unwrap();
        assert_eq!((check.status, check.fix.as_str()), (status, fix));
    }
}

#[test]
fn the_ca_key_cannot_be_stored_before_there_is_a_backup_key() {
    let fix = |has_backup_key| {
        let checks = judge(&Facts {
            has_ca_key: false,
            has_backup_key,
            ..healthy()
        });
        let check = checks.iter().find(|check| check.topic == Topic::CaRecovery);
        check.unwrap().fix.clone()
    };
    assert!(fix(false).starts_with("quorid backup set --new-key"));
    assert!(!fix(true).contains("--new-key"));
}

fn failed_backup(server: &str) -> BackupPlace {
    BackupPlace {
        server: server.to_owned(),
        error: "uid=ana".to_owned(),
        ..BackupPlace::default()
    }
}

#[test]
fn admins_are_notified_of_trouble_but_not_of_advice() {
    type Fault = fn(&mut Facts);
    let cases: [(Fault, &[(&str, &str)]); 8] = [
        (|facts| facts.has_apps = false, &[]),
        (|facts| facts.backup_gap = Some("none"), &[]),
        (|facts| facts.servers[2].probe = Err("refused".into()), &[]),
        (|facts| expires_on(facts, 1_001), &[]),
        (
            |facts| expires_on(facts, 999),
            &[("certificates", "the CA")],
        ),
        (
            |facts| facts.servers[0].status.as_mut().unwrap().disk_is_low = true,
            &[("disks", "s1")],
        ),
        (
            |facts| facts.backup_places = vec![failed_backup("s1"), failed_backup("s2")],
            &[("backups", "s1"), ("backups", "s2")],
        ),
        (
            |facts| {
                facts.targets = vec![Target {
                    app: "wiki".to_owned(),
                    state: quorid_service::provisioning::State::Failing,
                }];
            },
            &[("provisioning", "wiki")],
        ),
    ];
    for (fault, expected) in cases {
        let mut facts = healthy();
        fault(&mut facts);
        let problems = Trouble::find(&facts).problems;
        let found: Vec<_> = problems
            .iter()
            .map(|problem| (problem.check.as_str(), problem.subject.as_str()))
            .collect();
        assert_eq!(found, expected);
        assert!(!format!("{problems:?}").contains("uid=ana"));
    }
}

#[test]
fn a_lost_server_neither_causes_nor_ends_other_problems() {
    let mut facts = healthy();
    facts.servers[1].status = None;
    facts.servers[1].probe = Err("it is not responding".into());
    let trouble = Trouble::find(&facts);
    assert!(trouble.problems.is_empty());
    for (check, subject, was_checked) in [
        ("disks", "s2", false),
        ("backups", "s2", false),
        ("certificates", "", false),
        ("quorum", "s1", false),
        ("disks", "s1", true),
        ("sources", "s2", true),
    ] {
        assert_eq!(trouble.was_checked(check, subject), was_checked, "{check}");
    }
}
