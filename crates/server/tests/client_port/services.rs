//! Tests of the gRPC services for cluster, health and reflection, of plain HTTP requests, and of
//! the server's shutdown.

use prost::Message as _;
use prost_types::FileDescriptorProto;
use quorid_api::proto::{
    Account, CreateAccountRequest, GetClusterRequest, GetServerRequest, ListAccountsRequest,
    RemoveServerRequest, WatchClusterRequest,
};
use quorid_runtime::access::AccessMode;
use tonic::{Code, transport::Channel};
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};
use tonic_reflection::pb::v1::{
    ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
    server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
};

use crate::support::{TestServer, accounts, cluster, refusal, revision};

#[tokio::test(flavor = "multi_thread")]
async fn anyone_sees_the_cluster_and_admins_see_its_digest() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut stranger = cluster(&server.connect_without_certificate().await);
    let mut admin = cluster(&server.connect_as_admin().await);
    let view = stranger
        .get_cluster(GetClusterRequest {})
        .await
        .expect("seen");
    revision(view.metadata());
    let view = view.into_inner();
    assert_eq!(view.leader_id, view.answered_by);
    assert_eq!(view.servers[0].name, "n1");
    assert_eq!(view.servers[0].client_address, server.address());

    let status = stranger
        .get_server(GetServerRequest::default())
        .await
        .expect("seen")
        .into_inner();
    assert_eq!(status.server.expect("itself").name, "n1");
    assert_eq!(status.digest, "");
    let ask = GetServerRequest {
        digest: true,
        min_revision: 1,
    };
    let refused = refusal(stranger.get_server(ask).await);
    assert_eq!(
        refused,
        (Code::PermissionDenied, "OPERATOR_NEEDED".to_owned())
    );
    let status = admin.get_server(ask).await.expect("digest").into_inner();
    assert_eq!(status.digest.len(), 64);

    let remove = RemoveServerRequest {
        server_name: "n9".to_owned(),
    };
    let refused = refusal(stranger.remove_server(remove.clone()).await);
    assert_eq!(
        refused,
        (Code::PermissionDenied, "OPERATOR_NEEDED".to_owned())
    );
    let refused = refusal(admin.remove_server(remove).await);
    assert_eq!(refused, (Code::NotFound, "SERVER_NOT_FOUND".to_owned()));
    let nameless = refusal(admin.remove_server(RemoveServerRequest::default()).await);
    assert_eq!(
        nameless,
        (Code::InvalidArgument, "INVALID_SERVER".to_owned())
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_are_listed_in_pages() {
    let server = TestServer::start(AccessMode::Open).await;
    let mut client = accounts(&server.connect_without_certificate().await);
    let mut created = Vec::new();
    for n in 0..5 {
        let account = Account {
            login_name: format!("user{n}"),
            real_name: "Somebody".to_owned(),
            ..Account::default()
        };
        let request = CreateAccountRequest {
            account: Some(account),
            ..Default::default()
        };
        created.push(
            client
                .create_account(request)
                .await
                .expect("created")
                .into_inner()
                .id,
        );
    }
    created.sort();
    let mut listed = Vec::new();
    let mut sizes = Vec::new();
    let mut page_token = String::new();
    loop {
        let request = ListAccountsRequest {
            kinds: 0,
            page_size: 2,
            page_token,
            read: None,
            filter: String::new(),
            with_last_login: false,
        };
        let page = client
            .list_accounts(request)
            .await
            .expect("listed")
            .into_inner();
        sizes.push(page.accounts.len());
        listed.extend(page.accounts.into_iter().map(|account| account.id));
        page_token = page.next_page_token;
        if page_token.is_empty() {
            break;
        }
    }
    assert_eq!(sizes, [2, 2, 1]);
    assert_eq!(listed, created);
}

#[tokio::test(flavor = "multi_thread")]
async fn health_checks_and_reflection_work() {
    let server = TestServer::start(AccessMode::Closed).await;
    let channel = server.connect_without_certificate().await;
    let mut health = HealthClient::new(channel.clone());
    for service in ["", "quorid.v1.Accounts"] {
        let request = HealthCheckRequest {
            service: service.to_owned(),
        };
        let answer = health.check(request).await.expect("answered");
        assert_eq!(
            answer.into_inner().status().as_str_name(),
            "SERVING",
            "{service}"
        );
    }

    let mut reflection = ServerReflectionClient::new(channel);
    let services = MessageRequest::ListServices(String::new());
    let answer = described(&mut reflection, services).await;
    let MessageResponse::ListServicesResponse(services) = answer else {
        panic!("{answer:?}");
    };
    let names: Vec<String> = services
        .service
        .into_iter()
        .map(|service| service.name)
        .collect();
    for name in [
        "quorid.v1.Accounts",
        "quorid.v1.Cluster",
        "quorid.v1.Invitations",
        "grpc.health.v1.Health",
    ] {
        assert!(
            names.iter().any(|known| known == name),
            "{name} in {names:?}"
        );
    }
}

async fn described(
    reflection: &mut ServerReflectionClient<Channel>,
    asked: MessageRequest,
) -> MessageResponse {
    let request = ServerReflectionRequest {
        host: String::new(),
        message_request: Some(asked),
    };
    let requests = tokio_stream::iter([request]);
    let answers = reflection.server_reflection_info(requests).await;
    let answer = answers.expect("answered").into_inner().message().await;
    let answer = answer.expect("answered").expect("an answer");
    answer.message_response.expect("a response")
}

/// The tool grpcurl uses server reflection to print the details of errors.
#[tokio::test(flavor = "multi_thread")]
async fn reflection_describes_the_details_of_errors() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut reflection = ServerReflectionClient::new(server.connect_without_certificate().await);
    for detail in ["google.rpc.ErrorInfo", "google.rpc.RetryInfo"] {
        let mut asked = vec![MessageRequest::FileContainingSymbol(detail.to_owned())];
        let mut messages = Vec::new();
        while let Some(next) = asked.pop() {
            let answer = described(&mut reflection, next.clone()).await;
            let MessageResponse::FileDescriptorResponse(files) = answer else {
                panic!("{next:?}: {answer:?}");
            };
            for file in files.file_descriptor_proto {
                let file = FileDescriptorProto::decode(&*file).expect("a descriptor");
                messages.extend(
                    file.message_type
                        .iter()
                        .map(|message| message.name().to_owned()),
                );
                let needed = file.dependency.into_iter();
                asked.extend(needed.map(MessageRequest::FileByFilename));
            }
        }
        let (_, name) = detail.rsplit_once('.').expect("a package");
        assert!(
            messages.iter().any(|message| message == name),
            "{messages:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn http_reports_health_readiness_and_metrics() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut stranger = accounts(&server.connect_without_certificate().await);
    refusal(stranger.list_accounts(ListAccountsRequest::default()).await);
    let table = [
        ("/healthz", "200 OK", "alive"),
        ("/readyz", "200 OK", "ready"),
        ("/leader", "200 OK", "leads"),
        ("/nothing", "404 Not Found", "/healthz"),
        ("/metrics", "200 OK", "quorid_is_leader 1"),
        (
            "/metrics",
            "200 OK",
            "{code=\"UNAUTHENTICATED\",method=\"quorid.v1.Accounts/ListAccounts\"} 1",
        ),
    ];
    for (path, status, body) in table {
        let answer = server.get(path).await;
        assert!(
            answer.starts_with(&format!("HTTP/1.1 {status}")),
            "{path}: {answer}"
        );
        assert!(answer.contains(body), "{path}: {answer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shutdown_soon_ends_watches_with_a_reason() {
    let server = TestServer::start(AccessMode::Closed).await;
    let channel = server.connect_without_certificate().await;
    let watch = cluster(&channel)
        .watch_cluster(WatchClusterRequest {})
        .await
        .expect("watching");
    let mut views = watch.into_inner();
    let first = views.message().await.expect("a view").expect("a view");
    assert_eq!(first.servers.len(), 1);
    let began = std::time::Instant::now();
    let (stopped, end) = tokio::join!(server.server.stop(), async {
        loop {
            match views.message().await {
                Ok(Some(_)) => {}
                Ok(None) => panic!("ended without a reason"),
                Err(status) => break status,
            }
        }
    });
    stopped.expect("stopped");
    assert_eq!(end.code(), Code::Unavailable, "{end:?}");
    assert!(began.elapsed().as_secs() < 5, "{:?}", began.elapsed());
}
