//! Property test: after each of many exports of a changing realm, nobody gets more than Keycloak
//! gives.
//!
//! `QUORID_TEST_SEED` chooses the changes, and `QUORID_TEST_TRIES` is the number of exports.

#![allow(
    clippy::print_stdout,
    reason = "the runner shows the seed and the realms after a failure"
)]

use std::collections::{BTreeMap, BTreeSet};

use quorid_test_support::{
    app::{App, CALLBACK, text},
    browser::Browser,
    http::Server,
};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IteratorRandom as _};
use serde_json::{Value, json};

use super::{
    Ended, PARTLY,
    apps::{claims, machine_claims},
    model::{Client, Flow, Group, Ids, Realm, Role, Token, User, secret, subject},
};
use crate::directory::CliTestCluster;

const USERS: [&str; 4] = ["ana", "ben", "cleo", "dora"];
const CLIENTS: [&str; 3] = ["wiki", "Shop", "orders"];
const NAMES: [&str; 3] = ["admin", "staff", "read all"];
/// The group to which an admin gives an app of Quorid's own.
const TRUSTED: u32 = 1;

#[tokio::test(flavor = "multi_thread")]
async fn nobody_gets_more_than_keycloak_gives_after_any_sequence_of_exports() {
    let number =
        |name, usual| std::env::var(name).map_or(usual, |text| text.parse().expect("a number"));
    let seed = number("QUORID_TEST_SEED", 1);
    println!("QUORID_TEST_SEED={seed}");
    let directory = CliTestCluster::with_sso().await;
    directory.succeed(&["cluster", "settings", "--set", "lockout_failures=0"]);
    let mut history = History::new(seed);
    migrate(&directory, &history.realm, false);
    let vault = directory.succeed(&[
        "app",
        "create",
        "vault",
        "--redirect-uri",
        CALLBACK,
        "--group",
        NAMES[0],
        "--output",
        "json",
    ]);
    let vault = App(serde_json::from_str(&vault).expect("JSON"));

    let mut exports = vec![history.realm.clone()];
    let mut tokens = 0;
    for _ in 0..number("QUORID_TEST_TRIES", 12) {
        // An admin may take an old export by mistake.
        if history.random.random_ratio(1, 8) {
            history.realm = exports
                .iter()
                .choose(&mut history.random)
                .expect("an export")
                .clone();
        }
        history.lift_restrictions();
        for _ in 0..if exports.len() == 1 { 60 } else { 10 } {
            history.change();
        }
        let realm = &history.realm;
        let deletes = history.random.random();
        println!("--delete: {deletes}; {realm:?}");
        let ended = migrate(&directory, realm, deletes);
        tokens += compare(&directory, realm, &ended, &vault).await;
        exports.push(realm.clone());
    }
    println!("{tokens} tokens were equal to Keycloak's");
    assert!(tokens >= exports.len());
}

fn migrate(directory: &CliTestCluster, realm: &Realm, deletes: bool) -> Ended {
    let (realm, users) = realm.export();
    let ended = directory.migrate_realm(
        &realm,
        &users,
        if deletes {
            &["--delete"]
        } else {
            &["--approve", "100"]
        },
    );
    println!("{}", ended.text);
    assert!([0, PARTLY].contains(&ended.exit));
    ended
}

/// Tries each name at each client. Returns the number of tokens that are equal to Keycloak's.
async fn compare(directory: &CliTestCluster, realm: &Realm, ended: &Ended, vault: &App) -> usize {
    let at = Server(&directory.cluster, 0);
    let mut equal = 0;
    let mut judge = |who: &str, got: Option<Token>, given: Option<Token>, must_work: bool| {
        equal += usize::from(got.is_some() && got == given);
        match (got, given) {
            (got, given) if must_work => assert_eq!(got, given, "{who}"),
            (Some(got), Some(given)) => {
                let is_less =
                    got.roles.is_subset(&given.roles) && got.groups.is_subset(&given.groups);
                assert!(
                    got.subject == given.subject && is_less,
                    "{who}: {got:?} exceeds {given:?}"
                );
            }
            (got, _) => assert_eq!(got, None, "{who}"),
        }
    };
    // All must work as before, unless the report names more than groups that are gone.
    let mut reported = ended
        .text
        .lines()
        .filter(|line| line.contains("\"line\":") && line.contains("\"reason\":"));
    let is_whole = reported
        .all(|line| line.contains("no longer has this group") || line.contains("cannot delete"));
    let app = |id: u32, name: &str| App(json!({"client_id": name, "client_secret": secret(id)}));
    for (id, client) in &realm.clients {
        let got = machine_claims(at, &app(*id, client.name)).await;
        let is_open = client.lacks_logins || realm.flow_of(client) != Flow::Admins;
        judge(
            client.name,
            got.as_ref().map(token),
            realm.machine(*id),
            is_whole && is_open,
        );
    }
    for name in USERS {
        let mut browser = Browser::default();
        browser.log_in(at, name).await;
        let holder = if browser.is_logged_in(at).await {
            let former = directory.lookup(name)["attributes"]["former_subject"].clone();
            let holder = realm.users.iter().find(|(id, _)| former == subject(**id));
            assert!(holder.is_none_or(|(_, user)| !user.is_disabled), "{name}");
            assert!(holder.is_some(), "{name}");
            holder
        } else {
            realm.users.iter().find(|(_, user)| user.name == name)
        };
        let Some((user_id, user)) = holder else {
            continue;
        };
        for (id, client) in &realm.clients {
            let got = claims(at, &mut browser, &app(*id, client.name)).await;
            let must_work = is_whole && realm.flow_of(client) != Flow::Admins;
            judge(
                &format!("{name} at {}", client.name),
                got.as_ref().map(token),
                realm.login(*user_id, *id),
                must_work,
            );
        }
        if claims(at, &mut browser, vault).await.is_some() {
            assert!(
                realm.within(user).contains(&TRUSTED),
                "{name} opens the operator's app"
            );
        }
    }
    equal
}

fn token(claims: &Value) -> Token {
    let texts = |list: &Value| {
        list.as_array()
            .into_iter()
            .flatten()
            .map(|item| item.as_str().expect("text").to_owned())
            .collect::<Vec<_>>()
    };
    let of_clients = claims["resource_access"].as_object().into_iter().flatten();
    let owners = of_clients
        .map(|(name, access)| (Some(name.clone()), access))
        .chain([(None, &claims["realm_access"])]);
    Token {
        subject: text(claims, "sub").to_owned(),
        roles: owners
            .flat_map(|(owner, access)| {
                texts(&access["roles"])
                    .into_iter()
                    .map(move |role| (owner.clone(), role))
            })
            .collect(),
        groups: texts(&claims["groups"]).into_iter().collect(),
    }
}

/// A realm, and the administrator who changes it.
struct History {
    realm: Realm,
    random: StdRng,
    last_id: u32,
}

impl History {
    fn new(seed: u64) -> Self {
        let mut realm = Realm::default();
        realm.groups.insert(
            TRUSTED,
            Group {
                name: NAMES[0],
                ..Group::default()
            },
        );
        realm.users.insert(
            2,
            User {
                name: USERS[0],
                groups: [TRUSTED].into(),
                ..User::default()
            },
        );
        realm.clients.insert(
            3,
            Client {
                name: CLIENTS[0],
                ..Client::default()
            },
        );
        Self {
            realm,
            random: StdRng::seed_from_u64(seed),
            last_id: 3,
        }
    }

    /// Ends about half of the restrictions, or hardly anybody would get in after a while.
    fn lift_restrictions(&mut self) {
        let Self { realm, random, .. } = self;
        realm.flow = Flow::Password;
        for user in realm.users.values_mut() {
            user.is_disabled &= random.random::<bool>();
        }
        for client in realm.clients.values_mut().filter(|_| random.random()) {
            client.is_disabled = false;
            client.lacks_logins = false;
            client.flow = None;
        }
    }

    /// Makes a random change, unless Keycloak would refuse it.
    fn change(&mut self) {
        let before = self.realm.clone();
        self.last_id += 1;
        match self.random.random_range(0..4) {
            0 => self.change_user(),
            1 => self.change_group(),
            2 => self.change_role(),
            _ => self.change_client(),
        };
        self.drop_references();
        if !is_valid(&self.realm) {
            self.realm = before;
        }
    }

    fn change_user(&mut self) -> Option<()> {
        let Self {
            realm,
            random,
            last_id,
        } = self;
        let name = USERS.into_iter().choose(random)?;
        let id = pick(&realm.users, random)?;
        let user = realm.users.get_mut(&id)?;
        match random.random_range(0..14) {
            0..3 => drop(realm.users.insert(
                *last_id,
                User {
                    name,
                    ..User::default()
                },
            )),
            3 => drop(realm.users.remove(&id)),
            4 | 5 => user.name = name,
            6 | 7 => user.is_disabled = random.random_ratio(1, 3),
            8..11 => toggle(&mut user.groups, pick(&realm.groups, random)?),
            _ => toggle(&mut user.roles, pick(&realm.roles, random)?),
        }
        Some(())
    }

    fn change_group(&mut self) -> Option<()> {
        let Self {
            realm,
            random,
            last_id,
        } = self;
        let name = NAMES.into_iter().choose(random)?;
        let parent = pick(&realm.groups, random).filter(|_| random.random());
        let Some(id) = pick(&realm.groups, random).filter(|_| random.random_ratio(3, 4)) else {
            realm.groups.insert(
                *last_id,
                Group {
                    name,
                    parent,
                    ..Group::default()
                },
            );
            return Some(());
        };
        let below: Ids = realm
            .groups
            .keys()
            .copied()
            .filter(|other| realm.ancestry(*other).any(|above| above == id))
            .collect();
        let group = realm.groups.get_mut(&id)?;
        match random.random_range(0..8) {
            0 => realm.groups.retain(|other, _| !below.contains(other)),
            1 | 2 => group.name = name,
            3 | 4 => group.parent = parent.filter(|parent| !below.contains(parent)),
            _ => toggle(&mut group.roles, pick(&realm.roles, random)?),
        }
        Some(())
    }

    fn change_role(&mut self) -> Option<()> {
        let Self {
            realm,
            random,
            last_id,
        } = self;
        let name = NAMES.into_iter().choose(random)?;
        let Some(id) = pick(&realm.roles, random).filter(|_| random.random_ratio(3, 5)) else {
            let client = pick(&realm.clients, random).filter(|_| random.random());
            realm.roles.insert(
                *last_id,
                Role {
                    name,
                    client,
                    ..Role::default()
                },
            );
            return Some(());
        };
        let other = pick(&realm.roles, random)?;
        match random.random_range(0..6) {
            0 => drop(realm.roles.remove(&id)),
            1 | 2 => realm.roles.get_mut(&id)?.name = name,
            _ => toggle(&mut realm.roles.get_mut(&id)?.composites, other),
        }
        Some(())
    }

    fn change_client(&mut self) -> Option<()> {
        let Self {
            realm,
            random,
            last_id,
        } = self;
        let name = CLIENTS.into_iter().choose(random)?;
        let flow = [Flow::Code, Flow::Admins]
            .get(random.random_range(0..8))
            .copied();
        let id = pick(&realm.clients, random)?;
        let client = realm.clients.get_mut(&id)?;
        match random.random_range(0..20) {
            0..4 => drop(realm.clients.insert(
                *last_id,
                Client {
                    name,
                    ..Client::default()
                },
            )),
            4 => drop(realm.clients.remove(&id)),
            5 | 6 => client.name = name,
            7 | 8 => client.is_disabled = random.random_ratio(1, 4),
            9 => client.lacks_logins = random.random_ratio(1, 4),
            10 => client.flow = flow,
            11 => realm.flow = flow.unwrap_or_default(),
            12 => client.scope = None,
            13 | 14 => toggle(
                client.scope.get_or_insert_default(),
                pick(&realm.roles, random)?,
            ),
            15 => client.service_account = None,
            16 => client.service_account.as_mut()?.is_disabled ^= true,
            17 => toggle(
                &mut client.service_account.get_or_insert_default().groups,
                pick(&realm.groups, random)?,
            ),
            _ => toggle(
                &mut client.service_account.get_or_insert_default().roles,
                pick(&realm.roles, random)?,
            ),
        }
        Some(())
    }

    /// Removes what refers to a deleted record.
    fn drop_references(&mut self) {
        let Realm {
            roles,
            groups,
            clients,
            users,
            ..
        } = &mut self.realm;
        roles.retain(|_, role| role.client.is_none_or(|id| clients.contains_key(&id)));
        let present: Ids = roles.keys().chain(groups.keys()).copied().collect();
        let mut lists: Vec<_> = roles
            .values_mut()
            .map(|role| &mut role.composites)
            .collect();
        lists.extend(groups.values_mut().map(|group| &mut group.roles));
        let mut holders: Vec<_> = users.values_mut().collect();
        for client in clients.values_mut() {
            lists.extend(&mut client.scope);
            holders.extend(&mut client.service_account);
        }
        lists.extend(
            holders
                .into_iter()
                .flat_map(|user| [&mut user.groups, &mut user.roles]),
        );
        for list in lists {
            list.retain(|id| present.contains(id));
        }
    }
}

/// Whether all names are unique where Keycloak requires it, and there is a user and a client.
fn is_valid(realm: &Realm) -> bool {
    let users = realm.users.values().map(|user| ("user", None, user.name));
    let groups = realm
        .groups
        .values()
        .map(|group| ("group", group.parent, group.name));
    let roles = realm
        .roles
        .values()
        .map(|role| ("role", role.client, role.name));
    let clients = realm
        .clients
        .values()
        .map(|client| ("client", None, client.name));
    let mut seen = BTreeSet::new();
    let is_unique = users
        .chain(groups)
        .chain(roles)
        .chain(clients)
        .all(|key| seen.insert(key));
    is_unique && !realm.users.is_empty() && !realm.clients.is_empty()
}

fn pick<T>(records: &BTreeMap<u32, T>, random: &mut StdRng) -> Option<u32> {
    records.keys().copied().choose(random)
}

fn toggle(ids: &mut Ids, id: u32) {
    if !ids.remove(&id) {
        ids.insert(id);
    }
}
