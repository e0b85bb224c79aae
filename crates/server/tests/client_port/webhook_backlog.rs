//! Tests of the events that a webhook has yet to get.

use quorid_api::proto::Attribute;
use quorid_directory::{
    events::{Event, EventId, EventKind},
    provisioning::{Progress, Protocol, TargetId},
};
use quorid_runtime::access::AccessMode;
use quorid_service::{
    Backlog,
    provisioning::{Pending, TargetView, WebhookBacklog},
};

use crate::{
    permissions::new_user,
    support::{TestServer, accounts, change_setting},
};

/// Adds a webhook for denials, and then records this many. Each takes over 256 bytes in the log.
async fn webhook_with_denials(server: &TestServer, count: usize) -> TargetView {
    let attribute = |name: &str, value: &str| Attribute {
        name: name.to_owned(),
        values: vec![value.to_owned()],
    };
    let mut request = new_user("siem", "");
    let account = request.account.as_mut().expect("an account");
    "service".clone_into(&mut account.kind);
    account.real_name.clear();
    // Without a secret, nothing is sent there.
    account.attributes = vec![
        attribute("webhook_address", "http://127.0.0.1:1/hook"),
        attribute("webhook_events", "denial"),
    ];
    let mut admin = accounts(&server.connect_as_admin().await);
    let created = admin.create_account(request).await;
    let name = created.expect("created").into_inner().name;
    let app = name.strip_prefix("accounts/").expect("a resource name");
    let id = TargetId {
        app: app.parse().expect("an id"),
        protocol: Protocol::Webhook,
    };

    let service = server.server.service();
    let denials = (0..count).map(|number| Event {
        detail: format!("{number:0256}"),
        ..Event::new(EventKind::Denial, service.time())
    });
    service.events().restore(Backlog {
        batches: Vec::new(),
        waiting: denials.collect(),
    });
    server.wait_for_events().await;
    let view = service.deliveries().view(id);
    view.expect("readable").expect("a webhook")
}

/// The ids of the next events, each with whether it is the gap for removed events.
fn next_events(view: &TargetView, progress: &Progress) -> Vec<(EventId, bool)> {
    let backlog = view.webhook_backlog(progress, 8).expect("readable");
    let WebhookBacklog::Pending(pending) = backlog else {
        return Vec::new();
    };
    let events = pending.into_iter().map(|item| match item {
        Pending::Event(event) => (event.id, false),
        Pending::LostEvents(gap) => (gap.id, true),
        Pending::Change(..) | Pending::LostChanges(_) => panic!("no change is pending"),
    });
    events.collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_that_fails_within_a_batch_continues_with_the_same_event() {
    let server = TestServer::start(AccessMode::Closed).await;
    let view = webhook_with_denials(&server, 5).await;
    let mut progress = view.target.progress.clone();
    let all = next_events(&view, &progress);
    assert_eq!(all.len(), 5);
    assert_eq!(all[0].0.revision, all[4].0.revision);

    for (position, (id, _)) in all.iter().enumerate() {
        assert_eq!(next_events(&view, &progress), all[position..]);
        progress.pass_events(*id);
    }
    assert!(next_events(&view, &progress).is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_gets_one_gap_for_removed_events_and_then_the_oldest_that_remain() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    change_setting(&admin, "events_bytes", Some(1 << 20)).await;
    let view = webhook_with_denials(&server, 6_000).await;
    let extent = server.server.service().events().extent();
    let floor = extent.expect("readable").floor;
    let mut progress = view.target.progress.clone();
    assert!(progress.event_cursor().is_some_and(|cursor| cursor < floor));

    let first = next_events(&view, &progress);
    assert_eq!(first[0], (floor, true));
    progress.pass_events(floor);

    assert_eq!(next_events(&view, &progress), first[1..]);
    assert_eq!(first.len(), 1 + 8);
    assert!(first[1..].iter().all(|(id, is_gap)| *id > floor && !is_gap));
}
