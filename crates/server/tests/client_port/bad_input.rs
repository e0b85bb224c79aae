//! Tests of invalid input. The server answers each with a clear error, and the server keeps
//! working.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use quorid_api::proto::{
    Account, AddServerRequest, CreateAccountRequest, GetAccountRequest, GetClusterRequest,
    ListAccountsRequest, ReadOptions, ReplaceServerRequest, UpdateAccountRequest,
};
use quorid_runtime::{
    access::AccessMode,
    seams::{Clock as _, SystemClock},
};
use rustls::HandshakeKind;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tonic::{Code, Request};

use crate::{
    certificates::ClientPortTestCa,
    support::{TestServer, accounts, client_config, cluster, refusal, tls},
};

/// The message `CreateAccountRequest`, with bytes in place of text fields, to send invalid UTF-8.
#[derive(Clone, PartialEq, prost::Message)]
struct NonUtf8TestCreateAccountRequest {
    #[prost(message, optional, tag = "1")]
    account: Option<NonUtf8TestAccountMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct NonUtf8TestAccountMessage {
    #[prost(bytes = "vec", tag = "3")]
    login_name: Vec<u8>,
}

fn now() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_millis(SystemClock.now().0)
}

fn invalid(reason: &str) -> (Code, String) {
    (Code::InvalidArgument, reason.to_owned())
}

fn create(username: &str, full_name: &str) -> CreateAccountRequest {
    CreateAccountRequest {
        account: Some(Account {
            login_name: username.to_owned(),
            real_name: full_name.to_owned(),
            ..Account::default()
        }),
        ..CreateAccountRequest::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_accounts_are_refused_and_the_server_goes_on() {
    let server = TestServer::start(AccessMode::Open).await;
    let mut client = accounts(&server.connect_without_certificate().await);
    let long = "x".repeat(5000);
    for name in ["", " ", "a/b", "bell\u{7}", long.as_str()] {
        let refused = refusal(client.create_account(create(name, "Ana")).await);
        assert_eq!(refused, invalid("INVALID_LOGIN_NAME"), "{name:?}");
    }
    for name in ["", "bell\u{7}", long.as_str()] {
        let refused = refusal(client.create_account(create("ana", name)).await);
        assert_eq!(refused, invalid("INVALID_REAL_NAME"), "{name:?}");
    }
    let mut bad = create("ana", "Ana");
    bad.password = "bell\u{7}".to_owned();
    assert_eq!(
        refusal(client.create_account(bad).await),
        invalid("INVALID_PASSWORD")
    );
    let mut bad = create("ana", "Ana");
    bad.request_id = "1".to_owned();
    assert_eq!(
        refusal(client.create_account(bad).await),
        invalid("INVALID_REQUEST_ID")
    );
    let refused = client.create_account(CreateAccountRequest::default()).await;
    assert_eq!(refusal(refused), invalid("INVALID_LOGIN_NAME"));
    let created = client.create_account(create("ana", "Ana")).await;
    created.expect("the server goes on");
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_account_names_and_read_options_are_refused() {
    let server = TestServer::start(AccessMode::Open).await;
    let mut client = accounts(&server.connect_without_certificate().await);
    for name in ["", "ana", "accounts/ana", "accounts/1234"] {
        let get = GetAccountRequest {
            name: name.to_owned(),
            read: None,
            with_groups: false,
        };
        assert_eq!(
            refusal(client.get_account(get).await),
            invalid("INVALID_ACCOUNT_NAME")
        );
    }
    let read = Some(ReadOptions {
        consistency: 9,
        min_revision: 0,
    });
    let get = GetAccountRequest {
        name: "accounts/login:ana".to_owned(),
        read,
        with_groups: false,
    };
    assert_eq!(
        refusal(client.get_account(get).await),
        invalid("INVALID_READ_OPTIONS")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_pages_are_refused() {
    let server = TestServer::start(AccessMode::Open).await;
    let mut client = accounts(&server.connect_without_certificate().await);
    let list = |page_size, page_token: &str| ListAccountsRequest {
        kinds: 0,
        with_last_login: false,
        page_size,
        page_token: page_token.to_owned(),
        read: None,
        filter: String::new(),
    };
    let refused = refusal(client.list_accounts(list(0, "AQIDBA")).await);
    assert_eq!(refused, invalid("INVALID_PAGE_TOKEN"));
    let refused = refusal(client.list_accounts(list(-1, "")).await);
    assert_eq!(refused, invalid("INVALID_PAGE_SIZE"));
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_changes_are_refused() {
    let server = TestServer::start(AccessMode::Open).await;
    let mut client = accounts(&server.connect_without_certificate().await);
    let update = |etag: &str, mask: Option<&str>| UpdateAccountRequest {
        account: Some(Account {
            name: "accounts/login:ana".to_owned(),
            etag: etag.to_owned(),
            login_name: "anna".to_owned(),
            ..Account::default()
        }),
        update_mask: mask.map(|path| prost_types::FieldMask {
            paths: vec![path.to_owned()],
        }),
        ..UpdateAccountRequest::default()
    };
    let refused = refusal(client.update_account(update("zz", None)).await);
    assert_eq!(refused, invalid("INVALID_ETAG"));
    let refused = refusal(client.update_account(update("", Some("*"))).await);
    assert_eq!(refused, invalid("INVALID_FIELD_MASK"));
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_with_invalid_names_or_addresses_are_refused() {
    let server = TestServer::start(AccessMode::Open).await;
    let mut client = cluster(&server.connect_as_admin().await);
    let good = ("n2", "10.0.0.2:7400", "10.0.0.2:7401");
    for (name, client_address, peer_address) in [
        ("N2", good.1, good.2),
        ("n2.lan", good.1, good.2),
        ("-n2", good.1, good.2),
        (good.0, "10.0.0.2", good.2),
        (good.0, "10.0.0.2:0", good.2),
        (good.0, "0.0.0.0:7400", good.2),
        (good.0, "[n2]:7400", good.2),
        (good.0, good.1, "::1:7401"),
        (good.0, good.1, "[fe80::1%2]:7401"),
        (good.0, good.1, "[::]:7401"),
        (good.0, good.1, "n 2:7401"),
    ] {
        let add = AddServerRequest {
            server_name: name.to_owned(),
            client_address: client_address.to_owned(),
            peer_address: peer_address.to_owned(),
            learner: false,
        };
        let replace = ReplaceServerRequest {
            server_name: "n1".to_owned(),
            new_server_name: name.to_owned(),
            client_address: client_address.to_owned(),
            peer_address: peer_address.to_owned(),
        };
        let refused = refusal(client.add_server(add).await);
        assert_eq!(refused, invalid("INVALID_SERVER"), "{name} {peer_address}");
        let refused = refusal(client.replace_server(replace).await);
        assert_eq!(refused, invalid("INVALID_SERVER"), "{name} {peer_address}");
    }
    for (name, client_address, peer_address) in [
        ("", good.1, good.2),
        (good.0, "", good.2),
        (good.0, good.1, ""),
    ] {
        let add = AddServerRequest {
            server_name: name.to_owned(),
            client_address: client_address.to_owned(),
            peer_address: peer_address.to_owned(),
            learner: false,
        };
        let refused = refusal(client.add_server(add).await);
        assert_eq!(refused, invalid("INVALID_SERVER"), "{name} {peer_address}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn undecodable_and_oversized_messages_are_the_callers_error() {
    let server = TestServer::start(AccessMode::Open).await;
    let channel = server.connect_without_certificate().await;

    let mut raw = tonic::client::Grpc::new(channel.clone());
    raw.ready().await.expect("ready");
    let message = NonUtf8TestCreateAccountRequest {
        account: Some(NonUtf8TestAccountMessage {
            login_name: vec![0xff, 0xfe],
        }),
    };
    let path = http::uri::PathAndQuery::from_static("/quorid.v1.Accounts/CreateAccount");
    let codec = tonic_prost::ProstCodec::<NonUtf8TestCreateAccountRequest, Account>::default();
    let answer = raw.unary(Request::new(message), path, codec).await;
    let status = answer.expect_err("not UTF-8");
    assert!(status.message().contains("UTF-8"), "{status:?}");
    assert_eq!(refusal::<()>(Err(status)), invalid("INVALID_MESSAGE"));

    let large = create("ana", &"x".repeat(70_000));
    let answer = accounts(&channel).create_account(large).await;
    let status = answer.expect_err("too large");
    assert!(status.message().contains("65536"), "{status:?}");
    assert_eq!(refusal::<()>(Err(status)), invalid("INVALID_MESSAGE"));

    let mut raw = tonic::client::Grpc::new(channel.clone());
    raw.ready().await.expect("ready");
    let path = http::uri::PathAndQuery::from_static("/quorid.v1.Nothing/Nothing");
    let codec = tonic_prost::ProstCodec::<NonUtf8TestCreateAccountRequest, Account>::default();
    let unknown = raw
        .unary(
            Request::new(NonUtf8TestCreateAccountRequest::default()),
            path,
            codec,
        )
        .await;
    assert_eq!(unknown.expect_err("unknown").code(), Code::Unimplemented);

    accounts(&channel)
        .create_account(create("ana", "Ana"))
        .await
        .expect("the server goes on");
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_and_foreign_certificates_are_refused() {
    let server = TestServer::start(AccessMode::Closed).await;
    let foreign_ca = ClientPortTestCa::new();
    let foreign = foreign_ca.admin("root");
    let expired = server
        .ca
        .admin_until("old", now() - Duration::from_secs(3_600));
    for files in [foreign, expired] {
        // With TLS 1.3, the client learns only from the server's first answer that its certificate
        // was rejected.
        let refused = match server.connect(Some(&files)).await {
            Err(_) => true,
            Ok(channel) => cluster(&channel)
                .get_cluster(GetClusterRequest {})
                .await
                .is_err(),
        };
        assert!(refused, "{}", files.cert.display());
    }
    let channel = server.connect_without_certificate().await;
    cluster(&channel)
        .get_cluster(GetClusterRequest {})
        .await
        .expect("the server goes on");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resumed_tls_session_does_not_outlive_its_certificate() {
    let server = TestServer::start(AccessMode::Closed).await;
    let expiry = now() + Duration::from_secs(10);
    let files = server.ca.admin_until("brief", expiry);
    let config = client_config(&server.ca, Some(&files), b"http/1.1");
    // Returns whether the session was resumed, and whether the server has answered.
    let ask = async || {
        let mut stream = tls(server.address(), Arc::clone(&config))
            .await
            .expect("connected");
        let mut answer = Vec::new();
        if stream
            .write_all(b"GET /healthz HTTP/1.0\r\n\r\n")
            .await
            .is_ok()
        {
            drop(stream.read_to_end(&mut answer).await);
        }
        let kind = stream.get_ref().1.handshake_kind();
        (kind == Some(HandshakeKind::Resumed), !answer.is_empty())
    };
    assert_eq!([ask().await, ask().await], [(false, true), (true, true)]);

    // Certificates count whole seconds.
    let valid_for = expiry.duration_since(now()).unwrap_or_default();
    tokio::time::sleep(valid_for + Duration::from_secs(1)).await;

    assert_eq!(ask().await, (true, false));
}
