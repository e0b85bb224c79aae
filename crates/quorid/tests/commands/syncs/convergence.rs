//! A property test: whatever was synced before, the result is that of one sync into an empty
//! cluster. `QUORID_TEST_SEED` chooses the changes, and `QUORID_TEST_SYNCS` their number.

use std::collections::BTreeSet;

use rand::{SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};

use super::{
    Kind, Said, Site,
    domain::Domain,
    facts::{Fact, Facts, SALES},
};

const APPROVED: &str = "--adopt --approve 999";

#[tokio::test(flavor = "multi_thread")]
async fn a_live_source_converges() {
    converge(Kind::Live).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_converges() {
    converge(Kind::Migration).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_hr_file_converges() {
    converge(Kind::File).await;
}

#[allow(clippy::print_stdout, reason = "a failed test shows how to repeat it")]
async fn converge(kind: Kind) {
    let setting =
        |name, default| std::env::var(name).map_or(default, |text| text.parse().expect("a number"));
    let seed = setting("QUORID_TEST_SEED", 1);
    println!("QUORID_TEST_SEED={seed}");
    let mut rng = StdRng::seed_from_u64(seed);
    let site = Site::start(kind).await;
    site.controllers[1].state().is_down = true;
    let mut domain = Domain::default();
    let mut past = Vec::new();
    let mut facts = site.facts().await;
    let mut revoked = BTreeSet::new();
    for round in 0..setting("QUORID_TEST_SYNCS", 6) {
        println!("round {round}");
        domain.change(&mut rng, 30);
        site.publish(&domain);
        let preview = site.sync(&format!("{APPROVED} --dry-run"));
        assert_eq!(site.facts().await, facts, "a preview changes nothing");
        let said = comparable_output(site.sync(APPROVED));
        assert_eq!(comparable_output(preview), said);

        let before = std::mem::replace(&mut facts, site.facts().await);
        check_access(&domain, &before, &facts);
        revoked.extend(before.access());
        revoked.retain(|fact| !facts.0.contains(fact));
        if kind == Kind::Live && round % 2 == 1 {
            // The replicas take turns, and each lags by no more than the rounds since its last one.
            let [first, second] = &site.controllers;
            let (failing, lagging) = if round % 4 == 1 {
                (first, second)
            } else {
                (second, first)
            };
            failing.state().is_down = true;
            lagging.state().is_down = false;
            lagging.serve(past.choose(&mut rng).expect("an earlier round"));
            past.clear();
            check_stale_replica(&site, &revoked).await;
            failing.state().is_down = false;
            site.publish(&domain);
            site.sync(APPROVED);
            failing.state().is_down = true;
            facts = site.facts().await;
            check_access(&domain, &before, &facts);
            revoked.retain(|fact| !facts.0.contains(fact));
        }
        past.push(domain.clone());

        let history = site.cluster.succeed(&["changes", "--since", "0"]);
        domain.order += 1;
        site.publish(&domain);
        site.sync("");
        let later = site.cluster.succeed(&["changes", "--since", "0"]);
        assert_eq!(
            later.strip_prefix(&history),
            Some(""),
            "a second run changes nothing"
        );
    }
    assert!(revoked.len() > 10, "{revoked:?}");

    let fresh = Site::start(kind).await;
    fresh.publish(&domain);
    fresh.sync("");
    let [old, new] = [facts, fresh.facts().await].map(|facts| comparable(kind, &domain, &facts));
    assert!(new.len() > 80, "{new:?}");
    let differences: Vec<_> = old
        .symmetric_difference(&new)
        .map(|fact| (old.contains(fact), fact))
        .collect();
    assert!(
        differences.is_empty(),
        "true if only the old cluster has it: {differences:#?}"
    );
}

/// The output of a sync without times, and without what says that it is a preview.
fn comparable_output(mut said: Said) -> Said {
    for key in ["dry_run", "is_preview", "request", "end_time", "seconds"] {
        said.summary[key].take();
    }
    said.rest.retain(|line| line.contains(r#""username":"#));
    said.rest.sort();
    said
}

/// Syncs from a replica that lags, and checks that no revoked access returns.
async fn check_stale_replica(site: &Site, revoked: &BTreeSet<Fact>) {
    // Approve the losses, but not the gains that wait.
    let mut said = site.sync("--adopt");
    if said.contains("is the source complete?") {
        let error = said.summary["error"].as_str().expect("an error");
        let (_, losses) = error
            .trim_end_matches(')')
            .rsplit_once(' ')
            .expect("a hint");
        said = site.sync(&format!("--adopt --approve {losses}"));
    }
    assert!(said.contains("did not regain access"), "{said:?}");
    // The first run must not have made the replica trusted.
    site.sync("--adopt");
    let access = site.facts().await.access();
    let regained: Vec<_> = access.intersection(revoked).collect();
    assert!(regained.is_empty(), "{regained:?}");
}

/// Checks that nobody has access that the domain does not give, and that nobody has lost an account
/// or a group to another entry.
fn check_access(domain: &Domain, before: &Facts, facts: &Facts) {
    for Fact {
        subject,
        key,
        value,
    } in facts.access()
    {
        let user = domain.users.get(&subject);
        let is_given = match (key, user) {
            ("enabled", _) => user.is_some_and(|user| !user.is_disabled),
            ("member_of", _) if value != SALES.to_string() => {
                let group = domain.groups.get(&value.parse().expect("a number"));
                let exists = user.is_some() || domain.groups.contains_key(&subject);
                exists && group.is_some_and(|group| group.members.contains(&subject))
            }
            (_, None) => !facts.is_enabled(subject),
            ("member_of", Some(user)) => user
                .get("department")
                .concat()
                .eq_ignore_ascii_case("sales"),
            (_, Some(user)) => user.get(key).contains(&value),
        };
        assert!(is_given, "{subject} still has {key} {value}");
    }
    for (&number, user) in domain
        .users
        .iter()
        .filter(|(number, _)| before.is_enabled(**number))
    {
        assert_eq!(facts.is_enabled(number), !user.is_disabled, "user {number}");
        for (&group, _) in domain
            .groups
            .iter()
            .filter(|(_, group)| group.members.contains(&number))
        {
            assert!(
                facts.is_member(number, group),
                "user {number} is not in group {group}"
            );
        }
    }
}

/// The facts without history, and without the choices among equal claims.
fn comparable(kind: Kind, domain: &Domain, facts: &Facts) -> BTreeSet<Fact> {
    let is_compared = |number: u32| match (domain.users.get(&number), domain.groups.get(&number)) {
        (Some(user), _) => !user.is_disabled && !domain.disputed.contains(&user.name),
        // A file has no groups without members.
        (_, Some(_)) => kind != Kind::File,
        (None, None) => false,
    };
    let claims = |address: &String| {
        domain
            .users
            .values()
            .filter(|user| user.get("mail").contains(address))
            .count()
    };
    let is_decided = |fact: &&Fact| match fact.key {
        "mail" => claims(&fact.value) == 1,
        "manager" => is_compared(fact.value.parse().expect("a number")),
        "member_of" => !domain.contains(fact.subject, fact.value.parse().expect("a number")),
        // The name of a group decides whether it can have a POSIX number.
        "name" | "posix_number" => {
            let group = domain.groups.get(&fact.subject);
            !domain.disputed.contains(&fact.value)
                && group.is_none_or(|group| !domain.disputed.contains(&group.name))
        }
        _ => true,
    };
    facts
        .0
        .iter()
        .filter(|fact| is_compared(fact.subject))
        .filter(is_decided)
        .cloned()
        .collect()
}
