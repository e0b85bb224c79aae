//! Tests of the account messages of the gRPC API: fields, etags and pages.

use std::pin::pin;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures_util::poll;
use http::uri::PathAndQuery;
use quorid_api::proto::{
    Account, Attribute, CheckPasswordRequest, CreateAccountRequest, GetAccountRequest,
    ListAccountsRequest, ListAccountsResponse, UpdateAccountRequest, UpdateUserRequest, User,
    ValidateRequest, accounts_client::AccountsClient, directory_client::DirectoryClient,
    groups_client::GroupsClient, requests_client::RequestsClient,
    validate_request::Request as Change, validate_response::Result as Validated,
};
use quorid_runtime::access::AccessMode;
use tonic::{Code, Request, Streaming, client::Grpc, transport::Channel};
use tonic_prost::ProstCodec;

use crate::{
    permissions::{group, join},
    support::{TestServer, accounts, metadata, refusal, request_id, revision},
};

fn create(username: &str) -> CreateAccountRequest {
    CreateAccountRequest {
        account: Some(Account {
            login_name: username.to_owned(),
            real_name: "Somebody".to_owned(),
            ..Account::default()
        }),
        password: "secret".to_owned(),
        request_id: String::new(),
        assign_posix_number: false,
        password_hash: String::new(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_is_answered_as_it_was_created() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = accounts(&server.connect_as_admin().await);
    let created = admin.create_account(create("ana")).await;
    let created = created.expect("created");
    let at = revision(created.metadata());
    let ana = created.into_inner();
    assert!(ana.has_password);
    assert_eq!(ana.etag, format!("{at:x}"));

    let get = GetAccountRequest {
        name: "accounts/login:ANA".to_owned(),
        read: None,
        with_groups: false,
    };
    let read = admin.get_account(get).await.expect("read");
    assert_eq!(read.into_inner(), ana);
    let check = CheckPasswordRequest {
        name: ana.name,
        password: "secret".to_owned(),
        read: None,
    };
    let checked = admin.check_password(check).await.expect("right");
    assert_eq!(checked.into_inner().id, ana.id);
    let taken = metadata(admin.create_account(create("ANA")).await);
    assert_eq!(taken["account_id"], ana.id);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_with_groups_succeeds_after_a_new_membership() {
    let server = TestServer::start(AccessMode::Closed).await;
    let channel = server.connect_as_admin().await;
    let created = accounts(&channel).create_account(create("ana")).await;
    created.expect("created");
    let mut groups = GroupsClient::new(channel.clone());
    let mut add_to_group = async |name: &str| {
        let created = groups.create_group(group(name, None)).await;
        created.expect("created");
        let joined = groups.change_members(join(name, "ana")).await;
        joined.expect("joined");
    };
    add_to_group("staff").await;
    let mut update = UpdateUserRequest {
        name: "accounts/login:ana".to_owned(),
        user: Some(User {
            full_name: "Ana Lima".to_owned(),
            groups: vec!["staff".to_owned()],
            ..User::default()
        }),
        update_mask: None,
        request_id: request_id(),
    };
    let mut users = DirectoryClient::new(channel);
    let first = users.update_user(update.clone()).await.expect("changed");
    add_to_group("sales").await;

    let retried = users.update_user(update.clone()).await.expect("a retry");
    assert_eq!(retried.get_ref().etag, first.get_ref().etag);
    update.request_id = request_id();
    let rejected = users
        .update_user(update)
        .await
        .map(drop)
        .expect_err("old groups");
    assert_eq!(rejected.code(), Code::InvalidArgument);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_validated_account_is_answered_as_it_would_be_and_not_created() {
    let server = TestServer::start(AccessMode::Closed).await;
    let channel = server.connect_as_admin().await;
    let mut client = RequestsClient::new(channel.clone());
    let mut validate = async |new| {
        let request = ValidateRequest {
            request: Some(Change::CreateAccount(new)),
        };
        client.validate(request).await
    };
    let validated = validate(create("Ana")).await.expect("valid").into_inner();
    let Some(Validated::Account(ana)) = validated.result else {
        panic!("{validated:?}");
    };
    assert_eq!((ana.login_name.as_str(), ana.has_password), ("ana", true));
    assert_eq!([ana.id, ana.name, ana.etag], [""; 3]);
    let weak = CreateAccountRequest {
        password: "Password1".to_owned(),
        ..create("ana")
    };
    let refused = refusal(validate(weak).await);
    assert_eq!(refused, (Code::InvalidArgument, "WEAK_PASSWORD".to_owned()));

    let created = accounts(&channel).create_account(create("ana")).await;
    created.expect("it was not created before");
    let refused = refusal(validate(create("ANA")).await);
    assert_eq!(
        refused,
        (Code::AlreadyExists, "LOGIN_NAME_TAKEN".to_owned())
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_with_the_etag_of_an_older_version_is_refused() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = accounts(&server.connect_as_admin().await);
    let created = admin
        .create_account(create("ana"))
        .await
        .expect("created")
        .into_inner();
    let rename = |etag: &str, to: &str| UpdateAccountRequest {
        account: Some(Account {
            name: created.name.clone(),
            login_name: to.to_owned(),
            etag: etag.to_owned(),
            ..Account::default()
        }),
        ..UpdateAccountRequest::default()
    };
    let quoted = format!("\"{}\"", created.etag);
    let renamed = admin
        .update_account(rename(&quoted, "anna"))
        .await
        .expect("renamed");
    assert_ne!(renamed.get_ref().etag, created.etag);
    assert_eq!(renamed.get_ref().id, created.id);
    let stale = refusal(admin.update_account(rename(&created.etag, "eve")).await);
    assert_eq!(stale, (Code::Aborted, "ETAG_MISMATCH".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_of_large_accounts_are_split_into_pages_within_the_message_limit() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = accounts(&server.connect_as_admin().await);
    create_long_accounts(&mut admin, 80).await;
    let (mut listed, mut pages, mut token) = (0, 0, String::new());
    loop {
        let request = ListAccountsRequest {
            page_token: token,
            ..ListAccountsRequest::default()
        };
        let page = admin.list_accounts(request).await.expect("a page");
        let page = page.into_inner();
        listed += page.accounts.len();
        pages += 1;
        token = page.next_page_token;
        if token.is_empty() {
            break;
        }
    }
    assert!(
        pages > 1,
        "all accounts together exceed the limit of a message"
    );
    assert_eq!(listed, 80);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_reads_no_pages_is_sent_no_more_of_them() {
    let server = TestServer::start(AccessMode::Closed).await;
    let channel = server.connect_as_admin().await;
    let mut admin = accounts(&channel);
    create_long_accounts(&mut admin, 4).await;
    let mut unread = Vec::new();
    for _ in 0..4 {
        unread.push(list(&channel).await);
    }
    let mut next = pin!(list(&channel));
    for _ in 0..10 {
        assert!(poll!(next.as_mut()).is_pending());
        // The server still answers other requests on the same connection.
        let get = GetAccountRequest {
            name: "accounts/login:name0".to_owned(),
            ..GetAccountRequest::default()
        };
        admin.get_account(get).await.expect("found");
    }
    let mut first = unread.swap_remove(0);
    while let Some(page) = first.message().await.expect("read") {
        assert_eq!(page.accounts.len(), 4);
    }
    next.await;
}

#[tokio::test(flavor = "multi_thread")]
async fn admins_are_sent_pages_while_unauthenticated_clients_read_none() {
    let server = TestServer::start(AccessMode::Open).await;
    create_long_accounts(&mut accounts(&server.connect_as_admin().await), 4).await;
    let mut unread = Vec::new();
    // The server keeps at most eight unread pages for each client address.
    for _ in 0..2 {
        let stranger = server.connect_without_certificate().await;
        for _ in 0..4 {
            unread.push(list(&stranger).await);
        }
    }
    let stranger = server.connect_without_certificate().await;
    let mut next = pin!(list(&stranger));
    assert!(poll!(next.as_mut()).is_pending());
    list(&server.connect_as_admin().await).await;
    assert!(poll!(next.as_mut()).is_pending());
    unread.clear();
    next.await;
}

/// Requests a page of accounts, and returns the response without reading it.
async fn list(channel: &Channel) -> Streaming<ListAccountsResponse> {
    let mut client = Grpc::new(channel.clone());
    client.ready().await.expect("connected");
    let path = PathAndQuery::from_static("/quorid.v1.Accounts/ListAccounts");
    let codec = ProstCodec::<ListAccountsRequest, ListAccountsResponse>::default();
    let request = Request::new(ListAccountsRequest::default());
    let answered = client.server_streaming(request, path, codec).await;
    answered.expect("a page").into_inner()
}

async fn create_long_accounts(admin: &mut AccountsClient<Channel>, number: usize) {
    let keys: Vec<_> = (0..7).map(ssh_key).collect();
    for number in 0..number {
        let mut request = create(&format!("name{number}"));
        request.password.clear();
        let account = request.account.as_mut().expect("given");
        account.attributes.push(Attribute {
            name: "ssh_public_key".to_owned(),
            values: keys.clone(),
        });
        admin.create_account(request).await.expect("created");
    }
}

/// Returns an SSH key with the maximum length.
fn ssh_key(number: u8) -> String {
    let name = "ssh-test";
    let mut blob = vec![0, 0, 0, 8];
    blob.extend(name.bytes());
    blob.resize(6000, number);
    format!("{name} {}", STANDARD.encode(blob))
}
