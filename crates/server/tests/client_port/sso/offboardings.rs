//! Tests of the list of offboardings with open tasks.

use std::{convert::Infallible, future::ready};

use futures_util::{StreamExt as _, stream};
use http::{Request, Response};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use quorid_api::proto::{
    Confirmation, ControlReceiverRequest, GetReceiptRequest, TickOffRequest,
    control_receiver_request::Control, deliveries_client::DeliveriesClient,
};
use tokio::net::TcpListener;

use super::{
    browser::{SsoTestBrowser, between},
    console::staff,
    testbed::{CALLBACK, SsoTestbed, create},
};
use crate::changes::create_without_password;

/// A directory in which only ana has used an app, gitea, and nobody has access to one any more.
async fn start() -> (SsoTestbed, SsoTestBrowser) {
    let testbed = SsoTestbed::start().await;
    let mut ana = testbed.browser_of_ana().await;
    testbed.tokens(&testbed.gitea, &mut ana, &[]).await;
    for app in ["gitea", "cli"] {
        testbed.set(app, "open_to", "groups").await;
    }
    let (mona, _) = staff(&testbed, "mona", "user_manager").await;
    (testbed, mona)
}

async fn leave(testbed: &SsoTestbed, name: &str) {
    create_without_password(&testbed.admin, name).await;
    testbed.set(name, "disabled", "true").await;
}

/// The usernames on all pages of the list, sorted.
async fn listed(browser: &mut SsoTestBrowser) -> Vec<String> {
    let (_, mut page) = browser.open("/console/offboardings").await.page();
    let mut names = Vec::new();
    loop {
        for row in page.split("<tr").filter(|row| row.contains("may still")) {
            names.push(between(row, "<bdi>", "<").expect("a name"));
        }
        if !page.contains(">Next page<") {
            names.sort();
            return names;
        }
        (_, page) = browser.click(&page, "Next page").await.page();
    }
}

async fn mark(testbed: &SsoTestbed, name: &str, is_done: bool) {
    let request = TickOffRequest {
        account: format!("accounts/login:{name}"),
        app: "accounts/login:gitea".to_owned(),
        undo: !is_done,
        ..TickOffRequest::default()
    };
    let mut client = DeliveriesClient::new(testbed.admin.clone());
    client.tick_off(request).await.expect("marked");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_is_listed_while_it_is_open_however_many_users_leave_later() {
    let (testbed, mut mona) = start().await;
    testbed.set("ana", "disabled", "true").await;
    let mut names: Vec<_> = (0..101).map(|number| format!("temp{number}")).collect();
    stream::iter(&names)
        .for_each_concurrent(16, |name| leave(&testbed, name))
        .await;
    assert_eq!(listed(&mut mona).await, ["ana"]);

    mark(&testbed, "ana", true).await;
    assert_eq!(listed(&mut mona).await, [""; 0]);
    mark(&testbed, "ana", false).await;
    assert_eq!(listed(&mut mona).await, ["ana"]);

    testbed.set("cli", "open_to", "everybody").await;
    names.push("ana".to_owned());
    names.sort();
    assert_eq!(listed(&mut mona).await, names);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_behind_a_proxy_is_a_task_only_for_users_who_have_logged_in_there() {
    let (testbed, mut mona) = start().await;
    let callback = "https://wiki.example.org/.quorid/callback";
    let wiki = [("redirect_uri", callback), ("open_to", "everybody")];
    create(&testbed.admin, "service", "wiki", &wiki).await;
    testbed.set("gitea", "redirect_uri", callback).await;
    testbed.set("ana", "disabled", "true").await;
    leave(&testbed, "ben").await;
    assert_eq!(listed(&mut mona).await, ["ana"]);

    testbed.set("wiki", "redirect_uri", CALLBACK).await;
    assert_eq!(listed(&mut mona).await, ["ana", "ben"]);
}

/// Gives gitea a SCIM target whose searches find nothing.
async fn add_empty_target(testbed: &SsoTestbed) {
    let app = service_fn(|_: Request<Incoming>| {
        let body = r#"{"totalResults": 0}"#.to_owned();
        ready(Ok::<_, Infallible>(Response::new(body)))
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("an address"));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), app));
        }
    });
    testbed.set("gitea", "scim_address", &address).await;
}

async fn set_secret(testbed: &SsoTestbed) {
    let request = ControlReceiverRequest {
        app: "accounts/login:gitea".to_owned(),
        protocol: "scim".to_owned(),
        control: Some(Control::Secret("token".to_owned())),
        ..ControlReceiverRequest::default()
    };
    let mut client = DeliveriesClient::new(testbed.admin.clone());
    client.control_receiver(request).await.expect("accepted");
}

/// The target's answer about a user, once it has given one.
async fn answer(testbed: &SsoTestbed, name: &str) -> Confirmation {
    let mut client = DeliveriesClient::new(testbed.admin.clone());
    for _ in 0..30 {
        let request = GetReceiptRequest {
            account: format!("accounts/login:{name}"),
            wait_ms: 2_000,
            ..GetReceiptRequest::default()
        };
        let receipt = client.get_receipt(request).await.expect("a receipt");
        let line = receipt.into_inner().confirmations.remove(0);
        if !line.pending {
            return line;
        }
    }
    panic!("the target has not answered about {name}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_without_a_result_confirms_nothing_and_is_a_task_if_the_user_had_access() {
    let (testbed, mut mona) = start().await;
    testbed.set("ana", "disabled", "true").await;
    leave(&testbed, "ben").await;
    leave(&testbed, "cleo").await;
    add_empty_target(&testbed).await;
    set_secret(&testbed).await;

    for (name, is_task) in [("ana", true), ("ben", false)] {
        let line = answer(&testbed, name).await;
        assert!(line.no_account_found && !line.confirmed, "{line:?}");
        assert_eq!(line.reason.contains("had access"), is_task, "{line:?}");
    }
    assert_eq!(listed(&mut mona).await, ["ana"]);
    mark(&testbed, "ana", true).await;
    assert_eq!(listed(&mut mona).await, [""; 0]);
    assert!(!answer(&testbed, "ana").await.confirmed);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_dashboard_shows_admins_a_target_that_gets_no_changes() {
    let (testbed, mut mona) = start().await;
    let (mut otto, home) = staff(&testbed, "otto", "operator").await;
    let task = "Provisioning of gitea";
    assert!(!home.contains(task), "{home}");

    add_empty_target(&testbed).await;

    assert!(otto.open("/console").await.page().1.contains(task));
    assert!(!mona.open("/console").await.page().1.contains(task));
}
