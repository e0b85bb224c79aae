//! Tests of links to the web console by which a user sets a new password.

use std::collections::BTreeSet;

use quorid_api::proto::{
    CreatePasswordLinkRequest, GetAccountRequest, ListHistoryRequest,
    changes_client::ChangesClient, groups_client::GroupsClient, tokens_client::TokensClient,
};
use quorid_runtime::access::AccessMode;
use tonic::{Code, Request};

use super::{OWN, create_ana, header, hidden, log_in, status};
use crate::{
    permissions::{group, join},
    support::{TestServer, accounts, refusal},
};

const ANA: &str = "accounts/login:ana";

/// Creates a link by which the account ana can set a new password. Returns the link's path.
pub(super) async fn link(server: &TestServer, with_names: bool) -> String {
    let request = CreatePasswordLinkRequest {
        account: ANA.to_owned(),
        with_names,
        ..CreatePasswordLinkRequest::default()
    };
    let mut tokens = TokensClient::new(server.connect_as_admin().await);
    let created = tokens.create_password_link(request).await;
    let link = created.expect("created").into_inner();
    assert!(link.expire_time.is_some());
    let path = link.url.strip_prefix("https://").expect("a link");
    path[path.find('/').expect("a path")..].to_owned()
}

/// Opens a password link and submits a new password with the form on its page.
pub(super) async fn set(server: &TestServer, link: &str, password: &str) -> String {
    let (path, code) = link.rsplit_once('/').expect("a code");
    let form = format!("code={code}&name=ana&new-password={password}&again={password}");
    server.post(path, &[OWN], &form).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_sets_one_password_even_if_it_is_used_at_all_servers_at_once() {
    let servers = TestServer::start_three(AccessMode::Closed).await;
    create_ana(&servers[0]).await;
    let link = link(&servers[0], false).await;
    for server in &servers {
        // Programs that scan email also open links. So opening a password link must not make it
        // invalid.
        let page = server.get(&link).await;
        assert_eq!(status(&page), "200", "{page}");
        assert!(page.contains("<bdi>ana</bdi>"), "{page}");
        assert_eq!(header(&page, "referrer-policy"), "strict-origin");
    }
    let [one, two, three] = ["first+words", "second+words", "third+words"];
    let answers = tokio::join!(
        set(&servers[0], &link, one),
        set(&servers[1], &link, two),
        set(&servers[2], &link, three),
    );
    let answers = [(one, answers.0), (two, answers.1), (three, answers.2)];
    let mut won = Vec::new();
    for (password, answer) in &answers {
        match status(answer) {
            "303" => won.push(*password),
            status => assert_eq!(status, "410", "{answer}"),
        }
    }
    assert_eq!(won.len(), 1, "{answers:?}");
    assert!(log_in(&servers[0], won[0]).await.is_some());
    assert!(log_in(&servers[0], "sesame").await.is_none());
    for server in &servers {
        assert_eq!(status(&server.get(&link).await), "410");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_link_form_can_be_sent_again_after_a_lost_answer() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let link = link(&server, false).await;
    let (path, code) = link.rsplit_once('/').expect("a code");
    for (again, why) in [("other+words", "do not match"), ("abc", "do not match")] {
        let form = format!("code={code}&name=ana&new-password=four+words&again={again}");
        let refused = server.post(path, &[OWN], &form).await;
        assert_eq!(status(&refused), "422");
        assert!(refused.contains(why), "{refused}");
        assert_eq!(hidden(&refused, "code"), code);
    }
    assert_eq!(status(&set(&server, &link, "password").await), "422");
    for _ in 0..2 {
        let set = set(&server, &link, "four+words").await;
        assert_eq!(status(&set), "303", "{set}");
        assert!(header(&set, "set-cookie").starts_with("__Host-quorid=quorid_"));
    }
    let foreign = format!("code={code}&name=ana&new-password=mine&again=mine");
    let foreign = server.post(path, &["Sec-Fetch-Site: cross-site"], &foreign);
    assert_eq!(status(&foreign.await), "403");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_ends_with_a_newer_link_or_password_and_only_sets_passwords() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let mut audit = server.audit();
    let older = link(&server, false).await;
    let newer = link(&server, false).await;
    assert_eq!(status(&server.get(&older).await), "410");
    assert_eq!(status(&set(&server, &older, "four+words").await), "410");

    let look_up = || GetAccountRequest {
        name: ANA.to_owned(),
        ..GetAccountRequest::default()
    };
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let (_, session) = cookie.split_once('=').expect("a value");
    let (_, code) = newer.rsplit_once('/').expect("a code");
    let mut client = accounts(&server.connect_without_certificate().await);
    // Session cookies of the console and codes of password links are refused by all other
    // interfaces.
    for token in [session, code] {
        let mut request = Request::new(look_up());
        let shown = format!("Bearer {token}").parse().expect("ASCII");
        request.metadata_mut().insert("authorization", shown);
        let refused = refusal(client.get_account(request).await);
        let expected = (Code::Unauthenticated, "WRONG_TOKEN".to_owned());
        assert_eq!(refused, expected);
    }
    let as_session = format!("Cookie: __Host-quorid={code}");
    let page = server.get_with("/console", &[&as_session]).await;
    assert_eq!(status(&page), "303");

    assert_eq!(status(&set(&server, &newer, "four+words").await), "303");
    let admin = server.connect_as_admin().await;
    let lines = audit.new_ones(&admin).await;
    let actions: BTreeSet<_> = lines
        .iter()
        .filter_map(|line| line["action"].as_str())
        .collect();
    assert!(actions.contains("create_password_link"), "{actions:?}");
    let id = code.split('_').nth(1).expect("an id");
    let by_link = |line: &&serde_json::Value| line["action"] == "change" && line["token"] == id;
    assert!(lines.iter().any(|line| by_link(&line)), "{lines:?}");
    let secret = code.splitn(3, '_').nth(2).expect("a secret");
    assert!(!format!("{lines:?}").contains(secret));

    let request = ListHistoryRequest {
        name: ANA.to_owned(),
        ..ListHistoryRequest::default()
    };
    let history = ChangesClient::new(admin).list_history(request).await;
    let changes = history.expect("read").into_inner().changes;
    let told = changes.iter().flat_map(|change| &change.tokens);
    let told: Vec<_> = told
        .map(|token| (token.purpose.as_str(), token.created))
        .collect();
    assert_eq!(told, [("password_link", true); 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_admin_chooses_a_username_in_the_browser() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let link = link(&server, true).await;
    let ask = async |username: &str| {
        let (path, code) = link.rsplit_once('/').expect("a code");
        let form = format!(
            "code={code}&name=ana&login_name={username}&real_name=Olga&new-password=four+words+at+dawn&again=four+words+at+dawn"
        );
        server.post(path, &[OWN], &form).await
    };
    // A password link of an account without a role does not let the user choose a username.
    assert!(!server.get(&link).await.contains("login_name"));

    let admin = server.connect_as_admin().await;
    let mut groups = GroupsClient::new(admin);
    let made = groups
        .create_group(group("operators", Some("operator")))
        .await;
    made.expect("made");
    groups
        .change_members(join("operators", "ana"))
        .await
        .expect("joined");
    assert!(server.get(&link).await.contains("login_name"));
    assert_eq!(status(&ask("").await), "422");
    let welcome = ask("olga").await;
    assert_eq!(status(&welcome), "303", "{welcome}");
    let cookie = header(&welcome, "set-cookie").split(';').next();
    let cookie = format!("Cookie: {}", cookie.expect("a session"));
    let page = server.get_with("/console", &[&cookie]).await;
    assert!(
        page.contains("<bdi>olga</bdi>") && page.contains("Cluster"),
        "{page}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_for_a_role_other_than_admin_does_not_ask_for_a_username() {
    let server = TestServer::start_with(AccessMode::Closed, true).await;
    create_ana(&server).await;
    let link = link(&server, true).await;
    assert!(server.get(&link).await.contains("login_name"));
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
    let made = groups.create_group(group("readers", Some("reader"))).await;
    made.expect("made");
    let joined = groups.change_members(join("readers", "ana")).await;
    joined.expect("joined");
    assert!(!server.get(&link).await.contains("login_name"));
    let (path, code) = link.rsplit_once('/').expect("a code");
    let form =
        format!("code={code}&name=ana&real_name=Ana&new-password=four+words&again=four+words");
    let welcome = server.post(path, &[OWN], &form).await;
    assert_eq!(status(&welcome), "303", "{welcome}");
}
