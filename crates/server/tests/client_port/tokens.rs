//! Tests of API tokens, in every interface that accepts a login.

use quorid_api::proto::{
    Account, CreateAccountRequest, CreateTokenRequest, GetAccountRequest, ListTokensRequest,
    RevokeTokensRequest, revoke_tokens_request::Tokens as Revoked, tokens_client::TokensClient,
};
use quorid_runtime::access::AccessMode;
use tonic::{Code, Request, transport::Channel};

use crate::support::{TestServer, accounts, refusal, request_id, with_login};

const GITEA: &str = "accounts/login:gitea";

fn service(username: &str) -> CreateAccountRequest {
    CreateAccountRequest {
        account: Some(Account {
            login_name: username.to_owned(),
            kind: "service".to_owned(),
            ..Account::default()
        }),
        ..CreateAccountRequest::default()
    }
}

/// Connects as an admin, and creates the service account gitea.
async fn with_gitea(server: &TestServer) -> Channel {
    let admin = server.connect_as_admin().await;
    let created = accounts(&admin).create_account(service("gitea")).await;
    created.expect("made");
    admin
}

fn look_up() -> GetAccountRequest {
    GetAccountRequest {
        name: GITEA.to_owned(),
        ..GetAccountRequest::default()
    }
}

fn new_token(scope: &str) -> CreateTokenRequest {
    CreateTokenRequest {
        account: GITEA.to_owned(),
        scope: scope.to_owned(),
        label: "web1".to_owned(),
        ..CreateTokenRequest::default()
    }
}

/// Adds an API token to the headers of a request.
fn shown<T>(token: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let value = format!("Bearer {token}").parse().expect("ASCII");
    request.metadata_mut().insert("authorization", value);
    request
}

fn tokens(channel: &Channel) -> TokensClient<Channel> {
    TokensClient::new(channel.clone())
}

/// Creates an API token for the service account gitea. Returns the id and the text of the token.
async fn create(admin: &Channel, scope: &str) -> (String, String) {
    let created = tokens(admin).create_token(new_token(scope)).await;
    let created = created.expect("created").into_inner();
    (created.token.expect("a token").id, created.text)
}

fn revocation(id: &str) -> RevokeTokensRequest {
    RevokeTokensRequest {
        tokens: Some(Revoked::TokenId(id.to_owned())),
        request_id: request_id(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_is_valid_at_every_server_until_it_is_revoked_at_one() {
    let servers = TestServer::start_three(AccessMode::Closed).await;
    let admin = with_gitea(&servers[1]).await;
    for round in 0..10 {
        let (id, text) = create(&admin, "read").await;
        let mut clients = Vec::new();
        for server in &servers {
            let mut client = accounts(&server.connect_without_certificate().await);
            let pair = format!("gitea:{text}");
            let found = client.get_account(shown(&text, look_up())).await;
            assert_eq!(found.expect("good").into_inner().login_name, "gitea");
            client
                .get_account(with_login(&pair, look_up()))
                .await
                .expect("good");
            clients.push((client, pair));
        }
        let mut at = tokens(&servers[round % 3].connect_as_admin().await);
        at.revoke_tokens(revocation(&id)).await.expect("revoked");
        let wrong = (Code::Unauthenticated, "WRONG_TOKEN".to_owned());
        for (mut client, pair) in clients {
            let refused = refusal(client.get_account(shown(&text, look_up())).await);
            assert_eq!(refused, wrong, "round {round}");
            let refused = refusal(client.get_account(with_login(&pair, look_up())).await);
            assert_eq!(refused, wrong, "round {round}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_is_limited_by_its_scope_and_by_its_account() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = with_gitea(&server).await;
    let mut client = accounts(&server.connect_without_certificate().await);
    let described = || quorid_api::proto::UpdateAccountRequest {
        account: Some(Account {
            name: GITEA.to_owned(),
            ..Account::default()
        }),
        edits: vec![quorid_api::AttributeEdit::replace(
            "ssh_public_key",
            [
                "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"
                    .to_owned(),
            ],
        )],
        ..Default::default()
    };
    let renewed = || quorid_api::proto::UpdateAccountRequest {
        edits: Vec::new(),
        new_password: "correct horse".to_owned(),
        ..described()
    };
    let (_, reading) = create(&admin, "").await;
    let (_, writing) = create(&admin, "write").await;
    let out_of_scope = (Code::PermissionDenied, "OUT_OF_SCOPE".to_owned());
    let refused = refusal(client.update_account(shown(&reading, described())).await);
    assert_eq!(refused, out_of_scope);
    // The log would answer `TOKEN_NOT_FOUND`, so this command was never proposed.
    let (revoked, _) = create(&admin, "").await;
    let revocation_by_admin = tokens(&admin).revoke_tokens(revocation(&revoked)).await;
    revocation_by_admin.expect("revoked");
    let mut reader = tokens(&server.connect_without_certificate().await);
    let refused = refusal(
        reader
            .revoke_tokens(shown(&reading, revocation(&revoked)))
            .await,
    );
    assert_eq!(refused, out_of_scope, "a missing token");
    let changed = client.update_account(shown(&writing, described())).await;
    changed.expect("its own key");
    let refused = refusal(client.update_account(shown(&writing, renewed())).await);
    assert_eq!(refused, out_of_scope, "its own password");
    let stranger = server.connect_without_certificate().await;
    let more = shown(&writing, new_token("read"));
    let more = tokens(&stranger).create_token(more).await.map(drop);
    assert_eq!(refusal(more), out_of_scope, "another token");
    let other = client.create_account(shown(&writing, service("other")));
    let not_permitted = (Code::PermissionDenied, "NOT_PERMITTED".to_owned());
    assert_eq!(refusal(other.await), not_permitted);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_with_the_same_secret_gets_the_same_token() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = with_gitea(&server).await;
    let mut tokens = tokens(&admin);
    let asked = CreateTokenRequest {
        secret: vec![7; 32],
        request_id: request_id(),
        ..new_token("read")
    };
    let first = tokens.create_token(asked.clone()).await.expect("created");
    let again = tokens.create_token(asked.clone()).await.expect("the same");
    let (first, again) = (first.into_inner(), again.into_inner());
    assert_eq!((&first.text, &first.token), (&again.text, &again.token));
    let of_server = CreateTokenRequest {
        secret: Vec::new(),
        ..asked.clone()
    };
    let (_, reason) = refusal(tokens.create_token(of_server).await.map(drop));
    assert_eq!(reason, "REQUEST_REUSED");
    let short = CreateTokenRequest {
        secret: vec![7; 16],
        ..asked
    };
    let (_, reason) = refusal(tokens.create_token(short).await.map(drop));
    assert_eq!(reason, "INVALID_MESSAGE");
    let all = tokens.list_tokens(ListTokensRequest::default()).await;
    assert_eq!(all.expect("listed").into_inner().tokens.len(), 1);

    let id = first.token.expect("a token").id;
    let revoke = revocation(&id);
    tokens.revoke_tokens(revoke.clone()).await.expect("revoked");
    tokens.revoke_tokens(revoke).await.expect("the same answer");
    let refused = refusal(tokens.revoke_tokens(revocation(&id)).await);
    assert_eq!(refused, (Code::NotFound, "TOKEN_NOT_FOUND".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_that_revokes_itself_gets_the_same_answer_for_a_retry() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = with_gitea(&server).await;
    let (id, text) = create(&admin, "write").await;
    let mut client = tokens(&server.connect_without_certificate().await);
    let asked = revocation(&id);
    for _ in 0..2 {
        let revoked = client.revoke_tokens(shown(&text, asked.clone())).await;
        revoked.expect("revoked");
    }
    let other = refusal(client.revoke_tokens(shown(&text, revocation(&id))).await);
    assert_eq!(other, (Code::Unauthenticated, "WRONG_TOKEN".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_use_of_a_token_is_recorded_but_its_secret_is_not() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut audit = server.audit();
    let admin = with_gitea(&server).await;
    let (id, text) = create(&admin, "write").await;
    let mut client = accounts(&server.connect_without_certificate().await);
    for _ in 0..3 {
        let found = client.get_account(shown(&text, look_up())).await;
        found.expect("good");
    }
    let mut lines = audit.until(|line| line["action"] == "login").await;
    let login = lines.pop().expect("a login");
    let told = ["outcome", "display_name", "token", "token_label"].map(|key| &login[key]);
    assert_eq!(told, ["done", "gitea", &id, "web1"]);

    // The server records the use of an API token in the background, so the test waits for it.
    let mut all = tokens(&admin);
    let used = async {
        loop {
            let listed = all.list_tokens(ListTokensRequest::default()).await;
            let listed = listed.expect("listed").into_inner().tokens;
            if let Some(day) = listed[0].last_use_day {
                return day;
            }
        }
    };
    let used = tokio::time::timeout(std::time::Duration::from_secs(20), used);
    let day = used.await.expect("noted");
    assert_eq!((day.seconds % 86_400, day.nanos), (0, 0));

    let disabled = quorid_api::proto::UpdateAccountRequest {
        account: Some(Account {
            name: GITEA.to_owned(),
            ..Account::default()
        }),
        edits: vec![quorid_api::AttributeEdit::replace(
            "disabled",
            ["true".to_owned()],
        )],
        ..Default::default()
    };
    let disabled = accounts(&admin).update_account(disabled).await;
    disabled.expect("disabled");
    refusal(client.get_account(shown(&text, look_up())).await);
    let lines = audit.new_ones(&admin).await;
    let refused = lines.iter().find(|line| line["outcome"] == "refused");
    assert_eq!(refused.expect("a refusal")["token"], *id);
    let log = std::fs::read_to_string(server.ca.dir.path().join("audit.log")).expect("a file");
    let after_the_id = "quorid__".len() + id.len();
    assert!(!log.contains(&text[after_the_id..][..20]), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_tokens_are_limited_by_address_and_valid_ones_still_work() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = with_gitea(&server).await;
    let (_, right) = create(&admin, "read").await;
    let mut client = accounts(&server.connect_without_certificate().await);
    let mut reasons = Vec::new();
    for number in 0..30_u8 {
        let secret = quorid_directory::TokenSecret::new([number; 32]);
        let wrong = secret.text(quorid_directory::TokenId::from_bytes([number; 8]));
        let refused = refusal(client.get_account(shown(&wrong, look_up())).await);
        reasons.push(refused.1);
    }
    assert_eq!(reasons[0], "WRONG_TOKEN");
    assert_eq!(reasons[29], "TOO_MANY_FAILURES");
    let found = client.get_account(shown(&right, look_up())).await;
    found.expect("good");
}
