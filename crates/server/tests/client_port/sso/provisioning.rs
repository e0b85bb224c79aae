//! Deliveries while a cluster is being upgraded.

use std::{convert::Infallible, future::ready, time::Duration};

use http::{Request, Response};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use quorid_api::proto::{
    Attribute, ControlReceiverRequest, GetReceiptRequest, GetTargetRequest, ListReceiversRequest,
    Receiver, SetTargetSecretRequest, control_receiver_request::Control,
    deliveries_client::DeliveriesClient, groups_client::GroupsClient,
};
use serde_json::json;
use tokio::{
    net::TcpListener,
    time::{sleep, timeout},
};

use super::testbed::SsoTestbed;
use crate::permissions::group;

/// Sends a control to the SCIM target of `gitea`, and waits for a status.
async fn control(testbed: &SsoTestbed, control: Control, is_done: fn(&Receiver) -> bool) {
    let mut client = DeliveriesClient::new(testbed.admin.clone());
    let request = ControlReceiverRequest {
        app: "accounts/login:gitea".to_owned(),
        protocol: "scim".to_owned(),
        control: Some(control),
        ..ControlReceiverRequest::default()
    };
    client.control_receiver(request).await.expect("accepted");
    let waiting = async {
        loop {
            let list = client.list_receivers(ListReceiversRequest::default()).await;
            if list
                .expect("a list")
                .get_ref()
                .receivers
                .iter()
                .any(is_done)
            {
                return;
            }
            sleep(Duration::from_millis(20)).await;
        }
    };
    let waited = timeout(Duration::from_secs(60), waiting).await;
    waited.expect("the status is reached");
}

/// Whether each line of ana's receipt is confirmed.
async fn receipt(testbed: &SsoTestbed) -> Vec<bool> {
    let request = GetReceiptRequest {
        account: "accounts/login:ana".to_owned(),
        ..GetReceiptRequest::default()
    };
    let mut client = DeliveriesClient::new(testbed.admin.clone());
    let receipt = client.get_receipt(request).await.expect("a receipt");
    let lines = receipt.into_inner().confirmations;
    lines.iter().map(|line| line.confirmed).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_active_namesake_is_reported_and_not_confirmed() {
    let user = json!({"id": "7", "userName": "ana", "active": true});
    let list = json!({"totalResults": 1, "Resources": [user]}).to_string();
    let app = service_fn(move |request: Request<Incoming>| {
        let is_users = request.uri().path() == "/Users";
        let body = if is_users {
            &list
        } else {
            r#"{"totalResults": 0}"#
        };
        ready(Ok::<_, Infallible>(Response::new(body.to_owned())))
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("an address"));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), app.clone()));
        }
    });

    let testbed = SsoTestbed::start().await;
    let mut staff = group("staff", None);
    staff
        .group
        .get_or_insert_default()
        .attributes
        .push(Attribute {
            name: "opens_app".to_owned(),
            values: vec!["gitea".to_owned()],
        });
    let created = GroupsClient::new(testbed.admin.clone())
        .create_group(staff)
        .await;
    created.expect("created");
    testbed.set("gitea", "scim_address", &address).await;
    let secret = Control::Secret("token".to_owned());
    let for_another_url = ControlReceiverRequest {
        app: "accounts/login:gitea".to_owned(),
        protocol: "scim".to_owned(),
        control: Some(secret.clone()),
        expected_url: "https://gitea.example/scim".to_owned(),
        ..ControlReceiverRequest::default()
    };
    let rejected = DeliveriesClient::new(testbed.admin.clone())
        .control_receiver(for_another_url)
        .await;
    assert_eq!(rejected.expect_err("rejected").code(), tonic::Code::Aborted);
    control(&testbed, secret, |status| status.read_time.is_some()).await;
    testbed.set("ana", "disabled", "true").await;
    assert!(!receipt(&testbed).await.contains(&true));

    control(&testbed, Control::Compare(()), |status| {
        status.existing == 1
    })
    .await;
    assert_eq!(receipt(&testbed).await, [false]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_is_rejected_if_the_target_has_moved_since_it_was_read() {
    let testbed = SsoTestbed::start().await;
    let client = || DeliveriesClient::new(testbed.admin.clone());
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    let mut etags = Vec::new();
    for path in ["old", "new"] {
        let url = format!("http://{address}/{path}");
        testbed.set("gitea", "scim_address", &url).await;
        let request = GetTargetRequest {
            app: "accounts/login:gitea".to_owned(),
            protocol: "scim".to_owned(),
        };
        let target = client().get_target(request).await.expect("a target");
        etags.push(target.into_inner().etag);
    }

    let mut errors = Vec::new();
    for etag in etags {
        let request = SetTargetSecretRequest {
            app: "accounts/login:gitea".to_owned(),
            protocol: "scim".to_owned(),
            secret: "token".to_owned(),
            etag,
            ..SetTargetSecretRequest::default()
        };
        let result = client().set_target_secret(request).await;
        errors.push(result.err().map(|status| status.code()));
    }
    assert_eq!(errors, [Some(tonic::Code::Aborted), None]);
}
