//! Tests of runs that meet the results of an earlier one, and of admins.

use quorid_test_support::{app::App, browser::PASSWORD, http::Server};
use serde_json::{Value, json};

use super::{
    PARTLY,
    apps::{app, client, machine_claims},
    export::{ANA, passwords, realm, user, users},
    model::secret,
};
use crate::{directory::CliTestCluster, import::counts};

#[tokio::test(flavor = "multi_thread")]
async fn single_records_are_rejected_and_leavers_are_disabled_all_the_same() {
    let directory = CliTestCluster::with_sso().await;
    directory.succeed(&["create", "zoe", "Another Zoe"]);
    let mut users = users();
    directory.migrate_realm(&realm(), &users, &[]);
    users[1]["enabled"] = json!(false);
    let mut twice = user("dora", 4);
    twice["id"] = json!(ANA);
    users.extend([user("zoe", 9), twice, user("eva", 5)]);
    let ended = directory.migrate_realm(&realm(), &users, &[]);
    assert_eq!(
        (ended.exit, counts(&ended.summary)),
        (PARTLY, [1, 1, 2, 2]),
        "{}",
        ended.text
    );
    for part in ["its name is taken", "its ID appears twice"] {
        assert!(ended.text.contains(part), "{part}: {}", ended.text);
    }
    for (name, gets_in) in [
        ("ben", false),
        ("zoe", false),
        ("dora", false),
        ("eva", true),
    ] {
        assert_eq!(directory.password_suffices(name).await, gets_in, "{name}");
    }

    let without_users = directory.migrate_realm(&realm(), &[], &["--delete"]);
    assert_eq!(without_users.exit, 2, "{}", without_users.text);
    assert!(directory.password_suffices("eva").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_lifts_only_its_own_hold_and_lists_whom_it_enables() {
    let directory = CliTestCluster::with_sso().await;
    let mut users = [user("ben", 2), user("cleo", 3), user("dora", 4)];
    directory.migrate_realm(&realm(), &users, &[]);
    directory.succeed(&["disable", "ben"]);
    for user in &mut users {
        user["enabled"] = json!(false);
    }
    directory.migrate_realm(&realm(), &users, &[]);
    assert_eq!(
        directory.lookup("cleo")["attributes"]["holds"],
        json!(["keycloak:office"])
    );
    // An admin overrules the realm, which does not change its mind.
    directory.succeed(&["enable", "dora"]);

    users[0]["enabled"] = json!(true);
    users[1]["enabled"] = json!(true);
    for (options, cleo_gets_in) in [(&["--dry-run"][..], false), (&[], true)] {
        let ended = directory.migrate_realm(&realm(), &users, options);
        assert_eq!(ended.summary["enabled"], json!(["cleo"]), "{}", ended.text);
        assert!(
            ended
                .text
                .contains("(ben): the user stays disabled (manual)")
        );
        for (name, gets_in) in [("ben", false), ("cleo", cleo_gets_in), ("dora", true)] {
            assert_eq!(directory.password_suffices(name).await, gets_in, "{name}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn mass_absence_and_the_return_of_an_admin_need_approval() {
    let directory = CliTestCluster::with_sso().await;
    let users = [
        user("ana", 1),
        user("ben", 2),
        user("cleo", 3),
        user("dora", 4),
    ];
    let migrate = |users, options| directory.migrate_realm(&realm(), users, options).exit;
    let are_disabled = || ["ben", "cleo"].map(|name| directory.lookup(name)["disabled"] == true);
    assert_eq!(migrate(&users[..], &[][..]), 0);
    directory.succeed(&[
        "group",
        "create",
        "root",
        "--set",
        "role=operator",
        "--member",
        "ben",
    ]);

    assert_eq!(migrate(&users[..1], &[]), 2);
    assert_eq!(are_disabled(), [false, false]);
    for leaving in [&["--approve", "3"][..], &["--delete"]] {
        assert_eq!(migrate(&users[..1], leaving), 0);
        assert!(!directory.password_suffices("cleo").await);
        assert_eq!(migrate(&users, &[]), 2);
        assert_eq!(are_disabled(), [true, false]);
        assert_eq!(migrate(&users, &["--approve", "1"]), 0);
        assert_eq!(are_disabled(), [false, false]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_weak_new_password_leaves_the_old_one_in_place() {
    let directory = CliTestCluster::with_sso().await;
    let mut users = [user("ben", 2)];
    directory.migrate_realm(&realm(), &users, &[]);
    users[0]["credentials"] = json!([{"type": "password", "value": "short"}]);
    let ended = directory.migrate_realm(&realm(), &users, &[]);
    assert_eq!(ended.exit, PARTLY, "{}", ended.text);
    assert!(
        ended.text.contains("the old one still works"),
        "{}",
        ended.text
    );
    assert!(directory.password_suffices("ben").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admins_hold_outlasts_deletion_and_restore_by_the_migration() {
    let directory = CliTestCluster::with_sso().await;
    let users = [user("ana", 1), user("ben", 2), user("cleo", 3)];
    directory.migrate_realm(&realm(), &users, &[]);
    directory.succeed(&["disable", "ben"]);
    let ended = directory.migrate_realm(&realm(), &users[..1], &["--delete"]);
    assert_eq!(ended.summary["deleted"], 2, "{}", ended.text);

    let ended = directory.migrate_realm(&realm(), &users, &[]);
    assert_eq!(ended.summary["enabled"], json!(["cleo"]), "{}", ended.text);
    assert!(directory.password_suffices("cleo").await);
    assert!(!directory.password_suffices("ben").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_account_is_adopted_only_after_an_admin_gives_it_the_id() {
    let directory = CliTestCluster::with_sso().await;
    directory.succeed(&["create", "ana", "Ana Local"]);
    let users = [user("ana", 1), user("ben", 2)];
    let ended = directory.migrate_realm(&realm(), &users, &[]);
    assert_eq!(ended.summary["adopted"], json!([]), "{}", ended.text);
    assert!(ended.text.contains("office-users-0.json"), "{}", ended.text);
    assert!(!directory.password_suffices("ana").await);

    directory.succeed(&["modify", "ana", "--set", &format!("former_subject={ANA}")]);
    let ended = directory.migrate_realm(&realm(), &users, &[]);
    assert_eq!(ended.summary["adopted"], json!(["ana"]), "{}", ended.text);
    assert!(directory.password_suffices("ana").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_was_made_again_gets_the_name_and_nothing_else_of_the_old_account() {
    let directory = CliTestCluster::with_sso().await;
    directory.migrate_realm(&realm(), &[user("ben", 2)], &[]);
    directory.succeed(&["group", "create", "finance"]);
    directory.succeed(&["group", "add", "finance", "ben"]);
    let old = directory.lookup("ben")["id"].clone();
    let mut again = user("ben", 7);
    again["credentials"] = json!([passwords()[1]]);
    let users = [again];
    let refused = directory.migrate_realm(&realm(), &users, &[]);
    assert!(
        refused.text.contains("the delete option replaces"),
        "{}",
        refused.text
    );
    for options in [&["--delete", "--dry-run"][..], &["--delete"]] {
        let ended = directory.migrate_realm(&realm(), &users, options);
        assert_eq!(ended.exit, 0, "{}", ended.text);
    }
    let new = directory.lookup("ben");
    assert_ne!(new["id"], old);
    assert_eq!(new["attributes"]["email"], json!(["ben@example.org"]));
    assert_eq!(new["groups"], json!([]));
    assert!(
        directory
            .run_as("ben", PASSWORD, &["lookup", "ben"])
            .status
            .success()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_gone_is_closed_and_named_and_comes_back_with_its_record() {
    let directory = CliTestCluster::with_sso().await;
    let at = Server(&directory.cluster, 0);
    let mut whole = realm();
    whole["groups"] = json!([]);
    whole["clients"] = json!([
        client("robot", json!({"serviceAccountsEnabled": true})),
        client("wiki", json!({}))
    ]);
    let mut author = user("ben", 2);
    author["realmRoles"] = json!(["author"]);
    let mut less = whole.clone();
    less["clients"] = json!([client("wiki", json!({}))]);
    less["roles"]["realm"] = json!([]);
    let works = async || {
        let claims = directory.claims_of("ben", "wiki").await.expect("a token");
        [
            claims.to_string().contains("\"author\""),
            machine_claims(at, &app("robot")).await.is_some(),
        ]
    };
    for options in [&[][..], &["--delete"]] {
        directory.migrate_realm(&whole, std::slice::from_ref(&author), &[]);
        assert_eq!(works().await, [true; 2], "{options:?}");
        let ended = directory.migrate_realm(&less, &[user("ben", 2)], options);
        assert_eq!(ended.exit == PARTLY, options.is_empty(), "{}", ended.text);
        assert!(
            ended.text.contains("role:author") && ended.text.contains("robot"),
            "{}",
            ended.text
        );
        assert_eq!(works().await, [false; 2], "{options:?}");
    }
    let ended = directory.migrate_realm(&whole, &[author], &[]);
    assert_eq!(works().await, [true; 2], "{}", ended.text);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_keeps_what_an_admin_has_added() {
    let directory = CliTestCluster::with_sso().await;
    let mut realm = realm();
    directory.migrate_realm(&realm, &users(), &[]);
    directory.succeed(&["create", "local", "Local Person"]);
    for command in [
        "app modify other --redirect-uri https://other.example.org/more --pkce",
        "group modify role:author --add grants=other:editor",
        "group add writers local",
        "modify ben --add mail=ben@ldap.example.org",
    ] {
        directory.succeed(&command.split(' ').collect::<Vec<_>>());
    }
    realm["clients"][1]["redirectUris"] = json!(["https://other.example.org/new"]);
    let ended = directory.migrate_realm(&realm, &users(), &["--delete"]);
    assert_eq!(ended.exit, 0, "{}", ended.text);
    let other = &directory.lookup("other")["attributes"];
    assert_eq!(
        other["redirect_uri"],
        json!([
            "https://other.example.org/new",
            "https://other.example.org/more"
        ])
    );
    assert_eq!(other["needs_pkce"], true);
    assert!(
        directory
            .succeed(&["group", "show", "role:author"])
            .contains("other:editor")
    );
    assert!(directory.groups_of("local").contains(&"writers".to_owned()));
    assert!(
        directory
            .lookup("ben")
            .to_string()
            .contains("ben@ldap.example.org")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_swap_their_ids_and_each_keeps_its_secret_and_the_roles_from_an_admin() {
    let directory = CliTestCluster::with_sso().await;
    let at = Server(&directory.cluster, 0);
    let mut realm = realm();
    let machine = |id: u32, name| {
        client(
            name,
            json!({"id": id.to_string(), "secret": secret(id), "serviceAccountsEnabled": true}),
        )
    };
    realm["clients"] = json!([machine(1, "shop"), machine(2, "wiki")]);
    directory.migrate_realm(&realm, &users(), &[]);
    directory.succeed(&["group", "modify", "writers", "--add", "grants=shop:editor"]);
    let first = directory.lookup("shop")["id"].clone();
    realm["clients"] = json!([machine(1, "wiki"), machine(2, "shop")]);
    // A new secret and another change in one run.
    realm["clients"][1]["secret"] = json!(secret(3));
    for options in [&["--dry-run"][..], &[]] {
        let ended = directory.migrate_realm(&realm, &users(), options);
        assert_eq!(ended.exit, 0, "{}", ended.text);
    }
    for (name, id, works) in [
        ("wiki", 1, true),
        ("shop", 3, true),
        ("shop", 1, false),
        ("wiki", 2, false),
        ("shop", 2, false),
    ] {
        let claims = machine_claims(
            at,
            &App(json!({"client_id": name, "client_secret": secret(id)})),
        )
        .await;
        assert_eq!(
            claims.map(|claims| claims["azp"].clone()),
            works.then(|| json!(name)),
            "{name} {id}"
        );
    }
    let renamed = directory.lookup(first.as_str().expect("an id"))["name"].clone();
    let writers = directory.succeed(&["group", "show", "writers"]);
    assert!(
        writers.contains(&format!("{}:editor", renamed.as_str().expect("a name"))),
        "{writers}"
    );
    assert!(!writers.contains("shop:editor"), "{writers}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reverted_restriction_is_made_again_by_the_next_run() {
    let directory = CliTestCluster::with_sso().await;
    let at = Server(&directory.cluster, 0);
    let mut realm = realm();
    realm["clients"] = json!([client("robot", json!({"serviceAccountsEnabled": true}))]);
    let gets_token = async || machine_claims(at, &app("robot")).await.is_some();
    directory.migrate_realm(&realm, &users(), &[]);
    assert!(gets_token().await);
    realm["clients"][0]["enabled"] = json!(false);
    directory.migrate_realm(&realm, &users(), &[]);
    assert!(!gets_token().await);

    let newest = directory.succeed(&["history", "robot", "--limit", "1", "--output", "json"]);
    let newest: Value = serde_json::from_str(&newest).expect("JSON");
    directory.succeed(&["revert", &newest["revision"].to_string()]);
    assert!(gets_token().await);
    let ended = directory.migrate_realm(&realm, &users(), &[]);
    assert!(!gets_token().await, "{}", ended.text);
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_without_ids_are_matched_by_name_unless_two_groups_had_that_name() {
    let directory = CliTestCluster::with_sso().await;
    let mut realm = realm();
    realm["groups"] =
        json!([{"name": "admins", "path": "/admins"}, {"name": "staff", "path": "/staff"}]);
    directory.migrate_realm(&realm, &[user("ben", 2)], &[]);
    // As version 0.3 left them.
    let forget = ["--clear", "source_id", "--clear", "migrated_values"];
    for object in [
        &["modify", "other"][..],
        &["group", "modify", "admins"],
        &["group", "modify", "staff"],
    ] {
        directory.succeed(&[object, &forget].concat());
    }
    directory.succeed(&["group", "modify", "admins", "--add", "grants=other:admin"]);
    directory.succeed(&["group", "modify", "staff", "--add", "grants=other:reader"]);
    let other = directory.lookup("other")["id"].clone();

    realm["groups"][1]["subGroups"] = json!([{"name": "admins", "path": "/staff/admins"}]);
    let mut ben = user("ben", 2);
    ben["groups"] = json!(["/admins", "/staff"]);
    let ended = directory.migrate_realm(&realm, &[ben], &[]);
    assert_eq!(directory.lookup("other")["id"], other, "{}", ended.text);
    let groups = directory.groups_of("ben");
    assert!(groups.contains(&"staff".to_owned()), "{groups:?}");
    assert!(!groups.contains(&"admins".to_owned()), "{groups:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_run_swaps_addresses_removes_values_and_names_who_has_a_taken_one() {
    let directory = CliTestCluster::with_sso().await;
    let values = |name, attribute: &str| directory.lookup(name)["attributes"][attribute].clone();
    let mut users = [user("ben", 2), user("cleo", 3), user("dora", 4)];
    let set_addresses = |users: &mut [Value; 3], addresses: [&str; 3]| {
        for (user, address) in users.iter_mut().zip(addresses) {
            user["email"] = json!(format!("{address}@example.org"));
            user["emailVerified"] = json!(true);
        }
    };
    set_addresses(&mut users, ["north", "south", "west"]);
    users[0]["attributes"] = json!({"department": ["Sales"]});
    directory.migrate_realm(&realm(), &users, &[]);
    assert_eq!(values("ben", "department"), "Sales");
    directory.succeed(&["modify", "ben", "--set", "title=Clerk"]);

    set_addresses(&mut users, ["south", "north", "south"]);
    users[0]["attributes"] = json!({});
    for (options, updated) in [(&["--dry-run"][..], 3), (&[], 3), (&[], 0)] {
        let ended = directory.migrate_realm(&realm(), &users, options);
        assert_eq!(
            counts(&ended.summary),
            [0, updated, 3 - updated, 0],
            "{}",
            ended.text
        );
        assert!(ended.text.contains("it belongs to `ben`"), "{}", ended.text);
    }

    assert_eq!(values("ben", "email"), json!(["south@example.org"]));
    assert_eq!(values("cleo", "email"), json!(["north@example.org"]));
    assert_eq!(values("dora", "email"), Value::Null);
    assert_eq!(values("ben", "department"), Value::Null);
    assert_eq!(values("ben", "title"), "Clerk");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_loses_its_expiry_in_the_run_that_renames_its_client() {
    let directory = CliTestCluster::with_sso().await;
    let migrate = |client_id: &str, attributes: Value| {
        let members =
            json!({"id": "7f1c2a9e-5b34-4d68-9a01-3c5e7b9d1f20", "attributes": attributes});
        let mut realm = realm();
        realm["clients"] = json!([client(client_id, members)]);
        directory.migrate_realm(&realm, &[user("ben", 2)], &[]);
        let shown = directory.succeed(&["app", "show", client_id, "--output", "json"]);
        serde_json::from_str::<Value>(&shown).expect("JSON")["secrets"].clone()
    };
    let now = std::time::UNIX_EPOCH.elapsed().expect("a time after 1970");
    let tomorrow = (now.as_secs() + 86_400).to_string();
    let before = migrate("shop", json!({"client.secret.expiration.time": tomorrow}));
    assert_ne!(before[0]["expire_time"].as_str().expect("a secret"), "");
    let after = migrate("store", json!({}));
    assert_eq!(after[0].get("expire_time"), Some(&Value::Null), "{after}");
}
