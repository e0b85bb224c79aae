//! Tests of the answers of an overloaded server, and of the requests that it still serves.

use std::{sync::Arc, task::Poll, time::Duration};

use futures_util::{FutureExt as _, future::BoxFuture, poll};
use ldap3_proto::proto::{LdapExtendedRequest, LdapOp, LdapResultCode};
use quorid_api::proto::{
    Account, CreateAccountRequest, GetClusterRequest, ListAccountsRequest,
    exchange_request::Request as Asked,
};
use quorid_runtime::{
    access::AccessMode,
    admission::{Class, Overloaded, Permit},
    seams::Executor as _,
    source::SourceAddress,
};
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::{
    ldap::client::LdapTestClient,
    support::{LDAP_BASE, TestServer, accounts, cluster, exchange, refusal},
};

type Request = BoxFuture<'static, Result<Option<Permit>, Overloaded>>;

#[derive(Clone, Copy)]
enum Resource {
    Thread,
    Log,
}

/// Adds requests that never go on to a queue, until it refuses one. Dropping the result ends the
/// overload.
async fn jam(server: &TestServer, resource: Resource, class: Class) -> (Vec<Request>, Vec<Permit>) {
    let service = Arc::clone(server.server.service());
    let from = SourceAddress::from_ip([127, 0, 0, 1].into());
    let jammed = server.threads.connection_runtime().spawn(async move {
        let (mut waiting, mut permits) = (Vec::new(), Vec::new());
        loop {
            for _ in 0..100 {
                let service = Arc::clone(&service);
                let request = async move {
                    let admission = service.admission();
                    match resource {
                        Resource::Thread => admission.start(class, from).await.map(|()| None),
                        Resource::Log => admission.change(class, Some(from)).await.map(Some),
                    }
                };
                let mut request = request.boxed();
                match poll!(&mut request) {
                    Poll::Pending => waiting.push(request),
                    Poll::Ready(Ok(permit)) => permits.extend(permit),
                    Poll::Ready(Err(_)) => return (waiting, permits),
                }
            }
            sleep(Duration::from_millis(50)).await;
        }
    });
    let jammed = timeout(Duration::from_secs(60), jammed).await;
    jammed.expect("a refusal").expect("no panic")
}

#[track_caller]
fn assert_busy<T: std::fmt::Debug>(result: Result<T, Status>) {
    let retry = result
        .as_ref()
        .expect_err("refused")
        .get_details_retry_info();
    assert!(retry.expect("a time").retry_delay >= Some(Duration::from_secs(1)));
    assert_eq!(
        refusal(result),
        (Code::ResourceExhausted, "BUSY".to_owned())
    );
}

#[track_caller]
fn assert_unavailable(response: &str) {
    assert!(response.starts_with("HTTP/1.1 503"), "{response}");
    assert!(response.contains("retry-after: 1\r\n"), "{response}");
}

fn list() -> ListAccountsRequest {
    ListAccountsRequest {
        page_size: 1,
        ..ListAccountsRequest::default()
    }
}

#[tokio::test]
async fn lookups_are_refused_with_a_time_to_retry_while_logins_and_admins_are_served() {
    let server = TestServer::start(AccessMode::Open).await;
    let program = server.connect_without_certificate().await;
    let mut ldap = LdapTestClient::stranger(&server).await;
    let overload = jam(&server, Resource::Thread, Class::Other).await;

    assert_busy(accounts(&program).list_accounts(list()).await);
    assert_busy(exchange(&program, None, Asked::ListAccounts(list())).await);
    let searched = ldap.search(LDAP_BASE, "(uid=ana)").await.result();
    assert_eq!(searched.code, LdapResultCode::Busy);
    assert_unavailable(&server.get("/scim/v2/Users").await);

    let bound = ldap.bind(&format!("uid=ana,{LDAP_BASE}"), "wrong").await;
    assert_eq!(bound, LdapResultCode::InvalidCredentials);
    let who_am_i = LdapOp::ExtendedRequest(LdapExtendedRequest {
        name: "1.3.6.1.4.1.4203.1.11.3".to_owned(),
        value: None,
    });
    assert_eq!(ldap.ask(who_am_i).await.code, LdapResultCode::Success);
    let page = server.get("/console").await;
    assert!(page.starts_with("HTTP/1.1 303"), "{page}");
    let found = cluster(&program).get_cluster(GetClusterRequest {}).await;
    found.unwrap();
    let admin = server.connect_as_admin().await;
    accounts(&admin).list_accounts(list()).await.unwrap();
    // The jam has caused one refusal itself.
    let metrics = server.get("/metrics").await;
    assert!(metrics.contains("\nquorid_overload_refusals_total 5\n"));

    drop(overload);
    accounts(&program).list_accounts(list()).await.unwrap();
}

#[tokio::test]
async fn a_flood_of_logins_is_shed_and_stops_no_lookup() {
    let server = TestServer::start(AccessMode::Open).await;
    let _overload = jam(&server, Resource::Thread, Class::Login).await;
    assert_unavailable(&server.get("/console").await);
    assert_unavailable(&server.get("/oauth2/authorize").await);
    let program = server.connect_without_certificate().await;
    accounts(&program).list_accounts(list()).await.unwrap();
}

#[tokio::test]
async fn a_refused_bind_ends_the_permissions_of_the_bind_before() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut ldap = LdapTestClient::admin(&server).await;
    let overload = jam(&server, Resource::Thread, Class::Admin).await;
    let bound = ldap.bind(&format!("uid=ana,{LDAP_BASE}"), "wrong").await;
    assert_eq!(bound, LdapResultCode::Busy);
    drop(overload);
    let searched = ldap.search(LDAP_BASE, "(uid=ana)").await.result();
    assert_eq!(searched.code, LdapResultCode::InsufficentAccessRights);
}

#[tokio::test]
async fn a_refused_change_has_no_effect() {
    let server = TestServer::start(AccessMode::Open).await;
    let create = |username: &str| CreateAccountRequest {
        account: Some(Account {
            login_name: username.to_owned(),
            real_name: "Somebody".to_owned(),
            ..Account::default()
        }),
        ..CreateAccountRequest::default()
    };
    let mut program = accounts(&server.connect_without_certificate().await);
    let mut admin = accounts(&server.connect_as_admin().await);
    let overload = jam(&server, Resource::Log, Class::Other).await;
    assert_busy(program.create_account(create("ana")).await);
    admin.create_account(create("ben")).await.unwrap();
    drop(overload);
    program.create_account(create("ana")).await.unwrap();
}
