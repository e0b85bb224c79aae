//! Tests of a live source whose data and servers misbehave.

use std::time::Duration;

use ldap3_proto::proto::LdapSearchResultEntry;
use tokio::time::{Instant, sleep};

use super::{
    Kind, Site,
    controller::{Controller, Paging},
    domain::{Domain, ssh_key},
    facts::SALES,
};
use crate::directory::words;

/// A synced domain of the users `user1` to `user9`, which have those numbers.
async fn synced() -> (Site, Domain) {
    let site = Site::start(Kind::Live).await;
    let mut domain = Domain::default();
    for number in 1..10 {
        domain.hire(&format!("user{number}"));
    }
    site.publish(&domain);
    assert_eq!(site.sync("").code, Some(0));
    (site, domain)
}

async fn wait_until(what: &str, holds: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(120);
    while !holds() {
        assert!(Instant::now() < deadline, "{what}");
        sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conflict_costs_one_value_and_names_both_users() {
    let (site, mut domain) = synced().await;
    domain.user(1).set("department", "Sales");
    domain.user(2).set("mail", "shop@example.org");
    domain.user(3).set("posix_number", "10000");
    site.publish(&domain);
    site.sync("");
    site.cluster
        .succeed(&words("create gone --set mail=gone@example.org"));
    site.cluster.succeed(&words("delete gone"));
    assert!(site.facts().await.is_member(1, SALES));

    domain.user(1).set("department", "Shop");
    domain.user(1).set("mail", "shop@example.org");
    domain.user(4).set("posix_number", "10000");
    domain.user(5).set("mail", "gone@example.org");
    domain.user(6).name = "user7".to_owned();
    for name in ["adm-ana", "ana"] {
        let user = domain.hire(name);
        domain.user(user).set("mail", "ana@example.org");
    }
    let admins = domain.add_group("Unix Admins", &[1]);
    domain.group(admins).posix_number = Some("10005".to_owned());
    site.publish(&domain);
    let said = site.sync("");

    assert_eq!(said.code, Some(0), "{said:?}");
    for line in [
        "remove user1 from sales",
        "user1: email `shop@example.org` was left out: it belongs to `user2`",
        "user4: posix_number `10000` was left out: it belongs to `user3`",
        "user5: email `gone@example.org` was left out: it belongs to the deleted account `gone`",
        "user6: username `user7` was left out: it belongs to `user7`",
        "adm-ana: email `ana@example.org` was left out: it belongs to `ana`",
        "group Unix Admins: posix_number `10005` was left out",
        "2 created, 1 updated, 8 unchanged, 1 losing access; rejected entries: 0; values left out: 6",
    ] {
        assert!(said.contains(line), "{line}: {said:?}");
    }
    assert_eq!(site.cluster.groups_of("user1"), ["Unix Admins"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_removes_only_the_values_that_it_has_written() {
    let (site, mut domain) = synced().await;
    for user in [1, 2] {
        domain.user(user).set("ssh_public_key", &ssh_key(user));
    }
    domain.user(3).set("department", "Sales");
    domain.user(3).set("shell", "/bin/sh");
    site.publish(&domain);
    site.sync("");
    for user in ["user1", "user2"] {
        site.cluster
            .succeed(&["modify", user, "--set", "phone=+49 30 1234"]);
    }
    site.cluster
        .succeed(&words("modify user1 --set department=Support"));
    // An account that was last synced by version 0.5.
    site.cluster
        .succeed(&words("modify user2 --clear source_attributes"));

    for user in [1, 2] {
        domain.user(user).values.clear();
    }
    site.publish(&domain);
    let mistaken = words("source modify corp --ignore posix_number");
    assert!(!site.cluster.run(&mistaken).status.success());
    site.cluster
        .succeed(&words("source modify corp --ignore loginShell"));
    site.sync("");

    let facts = site.facts().await;
    for user in [1, 2] {
        assert_eq!(facts.get(user, "ssh_public_key"), [""; 0], "{user}");
        assert_eq!(facts.get(user, "phone").len(), 1, "{user}");
    }
    assert_eq!(facts.get(1, "department"), ["Support"]);
    assert_eq!(facts.get(3, "shell"), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn usernames_are_swapped_only_on_request() {
    let (site, mut domain) = synced().await;
    domain.user(1).name = "user2".to_owned();
    domain.user(2).name = "user1".to_owned();
    site.publish(&domain);

    assert!(
        site.sync("")
            .contains("to swap usernames, sync once with the adopt option")
    );
    assert_eq!(site.facts().await.get(1, "name"), ["user1"]);
    assert_eq!(site.sync("--adopt").code, Some(0));
    let facts = site.facts().await;
    assert_eq!(
        [1, 2].map(|user| facts.get(user, "name")),
        [["user2"], ["user1"]]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_counts_the_rejected_entries() {
    let (site, mut domain) = synced().await;
    let sources = || {
        let output = site.cluster.run(&["doctor"]).stdout;
        let text = String::from_utf8(output).expect("text");
        text.lines()
            .find(|line| line.contains(" Sources "))
            .expect("a check")
            .to_owned()
    };
    assert!(sources().starts_with("ok"));
    domain.hire("user1");
    domain.hire("no/name");
    site.publish(&domain);

    assert_eq!(site.sync("").code, Some(7));
    assert!(
        sources().contains("the last sync of corp rejected 2 entries"),
        "{}",
        sources()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_lags_gives_nothing_back_and_delays_nobody_else() {
    let (site, mut stale) = synced().await;
    let [first, second] = &site.controllers;
    let payroll = stale.add_group("payroll", &[2, 3]);
    site.publish(&stale);
    site.sync("");
    let mut current = stale.clone();
    current.user(1).is_disabled = true;
    current.group(payroll).members.remove(&2);
    first.serve(&current);
    site.sync("");

    first.state().is_down = true;
    let hire = stale.hire("hire");
    stale.user(2).is_disabled = true;
    stale.group(payroll).members = [2, 4].into();
    second.serve(&stale);
    let said = site.sync("");

    assert!(
        said.contains("did not regain access that dc1 has revoked"),
        "{said:?}"
    );
    let facts = site.facts().await;
    assert_eq!(
        [1, 2, hire].map(|user| facts.is_enabled(user)),
        [false, false, true]
    );
    assert_eq!(
        [2, 3, 4].map(|user| facts.is_member(user, payroll)),
        [false, false, true]
    );

    // The first replica returns, but does not agree yet.
    first.state().is_down = false;
    assert_eq!(site.sync("").code, Some(1));
    assert!(!site.facts().await.is_enabled(1));
    stale.user(5).is_disabled = true;
    site.publish(&stale);
    let said = site.sync("");
    assert_eq!(said.code, Some(0));
    assert!(said.contains("disable user5") && said.contains("enable user1"));
    let facts = site.facts().await;
    assert!(facts.is_enabled(1) && facts.is_member(2, payroll));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admin_can_approve_a_return_while_the_other_replica_is_down() {
    let (site, stale) = synced().await;
    let mut current = stale.clone();
    current.user(1).is_disabled = true;
    site.controllers[0].serve(&current);
    site.sync("");
    site.controllers[0].state().is_down = true;

    assert!(site.sync("").contains("or add --approve 1"));
    assert!(site.sync("--approve 1").contains("enable user1"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_lags_does_not_lift_the_hold_of_a_user_whom_an_admin_has_disabled_too() {
    let (site, mut current) = synced().await;
    site.cluster.succeed(&words("disable user1"));
    current.user(1).is_disabled = true;
    site.controllers[0].serve(&current);
    site.sync("");
    site.controllers[0].state().is_down = true;

    let said = site.sync("");

    assert!(
        said.contains("rejected user1: its new access waits"),
        "{said:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreadable_entry_keeps_its_values_and_a_duplicate_one_still_disables() {
    let (site, mut domain) = synced().await;
    domain.user(1).set("mail", "ana@example.org");
    domain.user(2).set("mail", "ana@example.org");
    site.publish(&domain);
    site.sync("");
    let mut entries = domain.to_entries();
    domain.user(3).is_disabled = true;
    domain.user(3).unit += 1;
    let has_name =
        |entry: &LdapSearchResultEntry, name: &str| entry.attributes[1].vals == [name.as_bytes()];
    entries.extend(
        domain
            .to_entries()
            .into_iter()
            .filter(|entry| has_name(entry, "user3")),
    );
    for entry in entries.iter_mut().filter(|entry| has_name(entry, "user1")) {
        entry
            .attributes
            .retain(|attribute| attribute.atype != "sAMAccountName");
    }
    site.controllers[0].state().entries = entries;

    let said = site.sync("");

    let facts = site.facts().await;
    assert_eq!(
        [1, 2, 3].map(|user| facts.is_enabled(user)),
        [false, true, false],
        "{said:?}"
    );
    assert_eq!(facts.get(1, "mail"), ["ana@example.org"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_warns_once_about_ssh_keys_of_unknown_origin() {
    let site = Site::start(Kind::Migration).await;
    let mut domain = Domain::default();
    let user = domain.hire("ana");
    domain.user(user).set("ssh_public_key", &ssh_key(user));
    site.publish(&domain);
    site.sync("");
    // An account that was last migrated by version 0.5.
    site.cluster
        .succeed(&words("modify ana --clear source_attributes"));
    domain.user(user).values.clear();
    site.publish(&domain);

    let has_warning = [(); 2].map(|()| site.sync("").contains("has SSH keys that their entry"));

    assert_eq!(has_warning, [true, false]);
}

#[tokio::test(flavor = "multi_thread")]
async fn users_who_move_during_a_read_lose_nothing() {
    let (site, mut domain) = synced().await;
    let everyone: Vec<_> = (1..10).collect();
    let wiki = domain.add_group("wiki", &everyone);
    site.publish(&domain);
    site.sync("");
    // After the first of two pages, which then have other users, and after the last.
    for (pages, order) in [(1, 1), (2, 1)] {
        domain.users.values_mut().for_each(|user| user.unit += 1);
        domain.order = order;
        site.controllers[0].state().next = Some((pages, domain.to_entries()));

        let said = site.sync("--approve 9");

        assert!(site.controllers[0].state().next.is_none());
        assert!(said.contains("0 losing access"), "{said:?}");
        let facts = site.facts().await;
        assert!(
            everyone
                .iter()
                .all(|user| facts.is_enabled(*user) && facts.is_member(*user, wiki))
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_endless_source_blocks_no_other_and_can_be_stopped() {
    let (site, mut domain) = synced().await;
    let run = |command: &str| site.cluster.run(&words(command));
    domain.add_group("staff", &[]);
    let broken = Controller::start("broken").await;
    broken.serve(&domain);
    let add = format!(
        "source add broken {} --without-tls --paused --skip-test",
        broken.url
    );
    site.cluster.succeed(&words(&add));
    broken.state().paging = Paging::Stalls;
    let shown = || site.cluster.succeed(&words("source show broken"));

    run("source modify broken --resume");
    wait_until("the sync begins", || broken.state().pages > 10).await;
    domain.user(1).is_disabled = true;
    site.publish(&domain);
    assert!(site.sync("").contains("disable user1"));

    run("source modify broken --pause");
    wait_until("the sync ends", || {
        shown().contains("was paused during the sync")
    })
    .await;
    wait_until("the connection closes", || broken.state().connections == 0).await;

    let mut waiting = site
        .cluster
        .admin(&words("source sync broken"))
        .spawn()
        .expect("started");
    wait_until("the sync begins again", || broken.state().connections == 1).await;
    run("source remove broken");
    wait_until("the connection closes again", || {
        broken.state().connections == 0
    })
    .await;
    assert_eq!(waiting.wait().expect("an exit").code(), Some(1));

    site.controllers[0].state().paging = Paging::Repeats;
    assert!(
        site.sync("")
            .contains("returns the same page of entries again")
    );
}
