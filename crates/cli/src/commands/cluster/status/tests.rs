use super::*;

fn to_text(view: &ClusterView, members: &[ClusterMemberStatus]) -> String {
    super::to_text(view, members, Path::new("certs"))
}

pub(in crate::commands::cluster) fn member(
    id: u64,
    status: Result<ServerStatus, String>,
) -> ClusterMemberStatus {
    ClusterMemberStatus {
        server: Server {
            id,
            name: format!("s{id}"),
            client_address: format!("host{id}:7400"),
            peer_address: format!("host{id}:7401"),
            voter: true,
        },
        status,
        is_untrusted: false,
    }
}

fn status(role: ServerRole, applied: u64) -> ServerStatus {
    ServerStatus {
        role: role.into(),
        term: 3,
        leader_id: 1,
        applied_index: applied,
        committed_index: applied,
        checkpoint_index: 90,
        accounts: 12,
        level: 1,
        supported_level: 1,
        disk_bytes: 2_048,
        version: "0.1.0".to_owned(),
        ..ServerStatus::default()
    }
}

fn members() -> (ClusterView, Vec<ClusterMemberStatus>) {
    let members = vec![
        member(1, Ok(status(ServerRole::Leader, 100))),
        member(2, Ok(status(ServerRole::Follower, 97))),
        member(3, Err("refused\u{7}".to_owned())),
    ];
    let view = ClusterView {
        cluster_id: "c1".to_owned(),
        term: 3,
        leader_id: 1,
        servers: Vec::new(),
        answered_by: 1,
    };
    (view, members)
}

#[test]
fn table_has_a_row_for_every_server_and_a_reason_for_every_unreachable_one() {
    let (view, members) = members();
    assert_eq!(
        to_text(&view, &members),
        "cluster c1, version 0.1.0, feature level 1\n\
             SERVER  ROLE         TERM  APPLIED  LAG  ACCOUNTS  DISK     ADDRESS\n\
             s1      leader       3     100      0    12        2.0 KiB  host1:7400\n\
             s2      follower     3     97       3    12        2.0 KiB  host2:7400\n\
             s3      unreachable  -     -        -    -         -        host3:7400\n\
             s3 is unreachable: refused\\u{7}"
    );
}

#[test]
fn a_server_with_a_wrong_certificate_is_not_called_unreachable() {
    let (view, mut members) = members();
    members[2].status = Err("its certificate has expired".to_owned());
    members[2].is_untrusted = true;
    let text = to_text(&view, &members);
    assert!(text.contains("\ns3      untrusted  -"), "{text}");
    assert!(
        text.ends_with("\ns3 is untrusted: its certificate has expired"),
        "{text}"
    );
}

#[test]
fn versions_have_a_column_where_they_differ() {
    let newer = ServerStatus {
        version: "0.2.0".to_owned(),
        ..status(ServerRole::Follower, 100)
    };
    let (view, mut members) = members();
    members[1].status = Ok(newer);
    let text = to_text(&view, &members);
    let ends: Vec<_> = text
        .lines()
        .filter_map(|line| line.split_whitespace().last())
        .collect();
    assert_eq!(ends[..5], ["1", "VERSION", "0.1.0", "0.2.0", "-"]);
}

#[test]
fn time_outs_that_are_too_short_are_shown_with_the_preset_for_the_longest_round_trip() {
    let (view, _) = members();
    let members = [(1, 20, ""), (2, 200, "wan"), (3, 100, "busy")].map(|(id, ms, preset)| {
        let status = ServerStatus {
            round_trip_ms: Some(ms),
            advised_timing: preset.to_owned(),
            ..status(ServerRole::Follower, 100)
        };
        member(id, Ok(status))
    });
    let advice = "a round trip from s2 to another server takes 200 ms; this is too long for the configured timeouts and can cause unnecessary elections; set timing = \"wan\" on all servers";
    assert_eq!(to_text(&view, &members).lines().last(), Some(advice));
    assert!(!to_text(&view, &members[..1]).contains("too long"));
}

#[test]
fn low_disks_are_shown_with_their_effect() {
    let (view, _) = members();
    let disk = |disk_free_bytes, creates_refused| ServerStatus {
        disk_free_bytes,
        disk_reserve_bytes: 256 << 20,
        disk_is_low: disk_free_bytes < 256 << 20,
        creates_refused,
        ..status(ServerRole::Follower, 100)
    };
    let low = "the disk of s2 has 12.0 MiB free, but needs 25% more than its reserve of 256.0 MiB: enlarge the disk, or free up space";
    let refused = "new accounts, groups and members are rejected until a majority of the servers has enough free disk space; \
                       everything else still works, including deleting and purging";
    for (creates_refused, expected) in [(false, vec![low]), (true, vec![low, refused])] {
        let members = [(1, 1 << 30), (2, 12 << 20)];
        let members = members.map(|(id, free)| member(id, Ok(disk(free, creates_refused))));
        let text = to_text(&view, &members);
        // Skip to the warnings: four lines describe the cluster, the table's header and two
        // servers.
        let lines: Vec<_> = text.lines().skip(4).collect();
        assert_eq!(lines, expected);
    }
}

#[test]
fn certificates_that_expire_soon_are_shown_with_the_command_that_renews_them() {
    const DAY: u64 = 86_400_000;
    let (view, _) = members();
    let ending = |id, certificate: u64, ca: u64| {
        let status = ServerStatus {
            certificate_expires_ms: certificate * DAY,
            authority_expires_ms: ca * DAY,
            certificate_expires_soon: certificate.min(ca) < 30,
            ..status(ServerRole::Follower, 100)
        };
        member(id, Ok(status))
    };
    let mut public = ending(2, 50, 90);
    if let Ok(status) = &mut public.status {
        status.public_certificate_expires_ms = 11 * DAY;
        status.public_certificate_expires_soon = true;
    }
    let of_public = "the public certificate of s2 expires at 1970-01-12T00:00:00Z, after which browsers will reject it; \
                     renew it with its issuer, and copy it to the server";
    let own = "the certificate of s2 expires at 1970-01-13T00:00:00Z, after which nobody can connect to s2; create a new certificate on the host that has the CA key, and copy it to s2: quorid cert server s2 --ca certs \
                   --force";
    let ca = "the cluster's CA expires at 1970-01-21T00:00:00Z, and no certificate that it \
                         signs is valid after that; to replace it, start with: quorid cert ca --out new-certs";
    for (members, expected) in [
        ([ending(1, 40, 90), ending(2, 50, 90)], vec![]),
        ([ending(1, 40, 90), ending(2, 12, 90)], vec![own]),
        ([ending(1, 40, 90), public], vec![of_public]),
        ([ending(1, 20, 20), ending(2, 20, 20)], vec![ca]),
        ([ending(1, 20, 20), ending(2, 12, 20)], vec![own, ca]),
    ] {
        let text = to_text(&view, &members);
        // Skip to the warnings: four lines describe the cluster, the table's header and two
        // servers.
        let lines: Vec<_> = text.lines().skip(4).collect();
        assert_eq!(lines, expected);
    }

    // The directory of the certificate authority has no copy of the server's certificate, because
    // the server sent a certificate request. So the command that the warning suggests must name the
    // hosts.
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("ca.key"), "").expect("written");
    let members = [ending(1, 40, 90), ending(2, 12, 90)];
    let text = super::to_text(&view, &members, folder.path());
    let command = format!(
        "quorid cert server s2 --host host2 --ca {} --force, and --host for each other name",
        folder.path().display()
    );
    assert!(text.contains(&command), "{text}");
}

#[test]
fn a_leader_without_a_majority_is_marked() {
    let alone = ServerStatus {
        leader_id: 0,
        ..status(ServerRole::Leader, 100)
    };
    assert_eq!(role_text(&alone), "leader (no majority)");
    assert_eq!(role_text(&status(ServerRole::Leader, 100)), "leader");
}

#[test]
fn a_lost_majority_is_distinguished_from_an_election() {
    let (mut view, _) = members();
    let answers = |silent: u64| {
        let status = |id| {
            if id <= silent {
                Err("refused".to_owned())
            } else {
                Ok(status(ServerRole::Follower, 100))
            }
        };
        (1..=3).map(|id| member(id, status(id))).collect::<Vec<_>>()
    };
    assert!(
        explain_missing_leader(&view, &answers(2)).is_none(),
        "somebody leads"
    );
    view.leader_id = 0;
    for (silent, reason, told) in [
        (1, "NO_LEADER", "an election is under way"),
        (2, "NO_QUORUM", "2 of 3 voters are not responding (s1, s2)"),
    ] {
        let failure = explain_missing_leader(&view, &answers(silent)).expect("nobody leads");
        assert_eq!(failure.to_json()["reason"], reason);
        let text = to_text(&view, &answers(silent));
        assert!(text.contains(told), "{text}");
    }
}

fn at_levels(levels: &[Option<u32>]) -> (ClusterView, Vec<ClusterMemberStatus>) {
    let (view, _) = members();
    let member = |(id, supported_level): (u64, &Option<u32>)| {
        let status = supported_level.map(|supported_level| ServerStatus {
            supported_level,
            ..status(ServerRole::Follower, 100)
        });
        member(id, status.ok_or_else(|| "refused".to_owned()))
    };
    (view, (1..).zip(levels).map(member).collect())
}

#[test]
fn status_says_what_there_is_to_do_about_the_feature_level() {
    for (levels, expected) in [
        (&[Some(1), Some(1)][..], None),
        (
            &[Some(2), Some(2)],
            Some(
                "the feature level rises to 2 in 0s (raise_level_after on s2); to raise it now: quorid cluster raise-level",
            ),
        ),
        (
            &[Some(2), Some(1)],
            Some("some servers support feature level 2; install the same Quorid version on s2 too"),
        ),
        // One server does not answer. It may have an older version, so no higher feature level is
        // suggested.
        (&[Some(2), None], None),
    ] {
        let (view, members) = at_levels(levels);
        let text = to_text(&view, &members);
        let last = text.lines().last().filter(|line| line.contains("level"));
        assert_eq!(last, expected, "{levels:?}");
        assert_eq!(to_json(&view, &members, None)["level"], 1);
    }
    let (view, mut members) = at_levels(&[Some(2), Some(2)]);
    members[0]
        .status
        .as_mut()
        .expect("an answer")
        .level_hold_seconds = 7_200;
    assert!(to_text(&view, &members).contains("rises to 2 in 2h (raise_level_after on s1)"));
    let (view, members) = at_levels(&[Some(3), Some(2)]);
    assert_eq!(to_json(&view, &members, None)["supported_level"], 2);
}

#[test]
fn json_has_the_same() {
    let (view, members) = members();
    let json = to_json(&view, &members, None);
    assert_eq!(json["servers"][1]["lag"], 3);
    assert_eq!(json["servers"][0]["role"], "leader");
    assert_eq!(json["servers"][2]["reachable"], false);
    assert!(json["servers"][2]["error"].as_str().is_some());
}

#[test]
fn read_leases_are_suggested_to_far_servers_and_their_holders_are_named() {
    let (view, _) = members();
    let text = |apart_ms, read_lease_ms| {
        let members = [1, 2, 3].map(|id| {
            let status = ServerStatus {
                round_trip_ms: Some(apart_ms),
                read_lease_ms,
                holds_read_lease: id != 2,
                ..status(ServerRole::Follower, 100)
            };
            member(id, Ok(status))
        });
        to_text(&view, &members)
    };
    assert!(text(30, 0).contains("--set read_lease=2s"));
    assert!(text(30, 2_000).contains("read leases of 2000 ms are held by s1, s3"));
    assert!(!text(2, 0).contains("lease"));
}
