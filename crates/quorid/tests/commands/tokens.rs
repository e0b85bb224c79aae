//! Tests of service accounts and their access tokens.

use std::time::Duration;

use quorid_api::{AccountName, Client, Credentials, Error, Read, Reason};
use serde_json::Value;

use crate::directory::CliTestCluster;

/// Creates an access token. Returns its text and its id.
fn created(directory: &CliTestCluster, arguments: &[&str]) -> (String, String) {
    let text = directory.succeed(&[&["token", "create", "gitea"], arguments].concat());
    let text = text.trim_end().to_owned();
    let id = text.split('_').nth(1).expect("an id").to_owned();
    (text, id)
}

fn listed(directory: &CliTestCluster, arguments: &[&str]) -> Vec<Value> {
    let words = [&["token", "list"], arguments, &["--output", "json"]].concat();
    let text = directory.succeed(&words);
    let lines = text.lines().map(serde_json::from_str);
    lines.collect::<Result<_, _>>().expect("JSON")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_logs_in_by_its_token_until_that_is_revoked() {
    let directory = CliTestCluster::start().await;
    let id = directory.succeed(&["service", "create", "gitea"]);
    assert_eq!(directory.lookup("gitea")["id"], id.trim_end());
    assert_eq!(
        directory.succeed(&["service", "list"]),
        "USERNAME  EMAIL  STATUS\ngitea            active\n"
    );
    let (reading, first) = created(&directory, &["--label", "web1"]);
    let (writing, second) = created(&directory, &["--scope", "write", "--expires", "90d"]);
    assert!(reading.starts_with("quorid_") && reading.len() == 72);

    let look_up = |token: &str| directory.run_as("gitea", token, &["lookup", "gitea"]);
    assert!(look_up(&reading).status.success());
    let describe = |token: &str| {
        let words = ["group", "create", "staff"];
        let output = directory.run_as("gitea", token, &words);
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        (output.status.code(), errors)
    };
    let (code, errors) = describe(&reading);
    assert_eq!(code, Some(4));
    assert!(
        errors.contains("quorid token create --scope write"),
        "{errors}"
    );
    directory.succeed(&["group", "create", "managers", "--set", "role=user_manager"]);
    directory.succeed(&["group", "add", "managers", "gitea"]);
    assert_eq!(describe(&writing).0, Some(0));

    let tokens = listed(&directory, &["gitea"]);
    assert_eq!(tokens, listed(&directory, &[]));
    let told = tokens.iter().map(|token| {
        let ends = token["expire_time"].is_string();
        (
            token["id"].as_str().expect("an id"),
            token["label"].clone(),
            token["scope"].clone(),
            ends,
        )
    });
    let mut told: Vec<_> = told.collect();
    told.sort_by_key(|token| token.3);
    let expected = [
        (first.as_str(), "web1".into(), "read".into(), false),
        (second.as_str(), Value::Null, "write".into(), true),
    ];
    assert_eq!(told, expected);

    assert_eq!(
        directory.succeed(&["token", "revoke", &first]),
        format!("revoked {first}\n")
    );
    assert_eq!(look_up(&reading).status.code(), Some(4));
    assert_eq!(
        directory.refuse(&["token", "revoke", &first]),
        (Some(3), "TOKEN_NOT_FOUND".to_owned())
    );
    let history = directory.succeed(&["history", "gitea", "--limit", "1"]);
    assert!(
        history.contains(&format!("token {first} (web1) revoked")),
        "{history}"
    );
    for (does, works) in [("disable", false), ("enable", true), ("delete", false)] {
        directory.succeed(&["service", does, "gitea"]);
        assert_eq!(look_up(&writing).status.success(), works, "{does}");
    }
    assert_eq!(listed(&directory, &[]), [] as [Value; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_requests_for_services_and_tokens_are_refused() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "ana", "Ana Lima"]);
    for (arguments, exit, reason) in [
        (&["service", "disable", "ana"][..], 2, "USAGE"),
        (&["service", "delete", "ana"], 2, "USAGE"),
        (&["service", "show", "gitea"], 3, "ACCOUNT_NOT_FOUND"),
        (&["token", "create", "gitea"], 3, "ACCOUNT_NOT_FOUND"),
        (&["token", "list", "gitea"], 3, "ACCOUNT_NOT_FOUND"),
        (&["token", "revoke", "gitea"], 1, "INVALID_TOKEN_ID"),
        (
            &["token", "revoke", "3f9c2a7b1d0e4c55"],
            3,
            "TOKEN_NOT_FOUND",
        ),
    ] {
        let refused = directory.refuse(arguments);
        assert_eq!(refused, (Some(exit), reason.to_owned()), "{arguments:?}");
    }
    assert_eq!(directory.lookup("ana")["username"], "ana");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_token_is_refused_by_all_servers_after_the_leader_was_killed() {
    let mut directory = CliTestCluster::on_three().await;
    directory.succeed(&["service", "create", "gitea"]);
    let (text, id) = created(&directory, &[]);
    let patience = Duration::from_secs(60);
    let cluster = &mut directory.cluster;
    let leader = cluster.wait_ready(patience).await.expect("a leader");
    let client = |cluster: &quorid_lab::testbed::Testbed, server| {
        let mut config = cluster.client_config().expect("a configuration");
        config.any_server = true;
        config.deadline = patience;
        config.credentials = Some(Credentials {
            login_name: "gitea".to_owned(),
            password: text.as_str().into(),
        });
        let config = cluster.reaching_only(server, config);
        Client::new(config.expect("a configuration")).expect("a client")
    };
    let gitea = AccountName::Login("gitea".to_owned());
    let clients = [0, 1, 2].map(|server| client(cluster, server));
    for client in &clients {
        let found = client.get_account(&gitea, Read::Linearizable).await;
        found.expect("good");
    }
    let admin = cluster.admin().expect("a client");
    let named = quorid_api::TokenName::Id(id);
    admin.revoke_tokens(&named, None).await.expect("revoked");
    cluster.kill9(leader).await.expect("killed");
    for (server, client) in clients
        .iter()
        .enumerate()
        .filter(|(server, _)| *server != leader)
    {
        match client.get_account(&gitea, Read::Linearizable).await {
            Err(Error::Rejected(no)) => assert_eq!(no.reason, Reason::WrongToken),
            other => panic!("server {server}: {other:?}"),
        }
    }
}
