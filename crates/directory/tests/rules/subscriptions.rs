//! Tests of the subscriptions of webhooks to events.

use quorid_directory::{
    AttributeEdit, EditAction, FeatureLevel, Operation, Rejection, Revision, StateView as _,
    WEBHOOK_EVENTS,
    events::{EventId, EventKind},
    provisioning::{Control, ControlRequest, Protocol, TargetId},
};

use crate::{
    levels::log_at,
    services::create_service,
    support::{CommandExecutingTestDirectory, account_id, admin, by_login, change, set, value},
    tokens::ask_at,
};

fn with_webhook(level: FeatureLevel) -> CommandExecutingTestDirectory {
    let mut log = log_at(level);
    log.run(create_service(1, "siem")).expect("created");
    let url = set("webhook_address", "https://siem.example/in");
    log.run(change(by_login("siem"), vec![url])).expect("added");
    log
}

fn subscribe(types: &[&str]) -> Operation {
    let values = types.iter().map(|name| value("webhook_events", name));
    let edit = AttributeEdit {
        attribute: WEBHOOK_EVENTS,
        action: EditAction::Replace(values.collect()),
    };
    change(by_login("siem"), vec![edit])
}

fn cursor(log: &CommandExecutingTestDirectory, kind: EventKind) -> Option<EventId> {
    let id = TargetId {
        app: account_id(1),
        protocol: Protocol::Webhook,
    };
    let Ok(target) = log.directory.provisioning_target(&id);
    let mut subscriptions = target.expect("a target").progress.subscriptions.into_iter();
    let found = subscriptions.find(|subscription| subscription.kind == kind);
    found.map(|subscription| subscription.cursor)
}

fn now(log: &CommandExecutingTestDirectory) -> EventId {
    EventId::end_of(Revision(log.revision))
}

#[test]
fn a_new_type_starts_now_and_the_others_keep_their_backlog() {
    let mut log = with_webhook(FeatureLevel::EVENTS);
    assert_eq!(cursor(&log, EventKind::Login), None);
    log.run(subscribe(&["login"])).expect("subscribed");
    let first = now(&log);

    log.run(subscribe(&["login", "token"])).expect("added");
    assert_eq!(cursor(&log, EventKind::Login), Some(first));
    assert_eq!(cursor(&log, EventKind::Token), Some(now(&log)));

    log.run(subscribe(&["token"])).expect("removed");
    assert_eq!(cursor(&log, EventKind::Login), None);
}

#[test]
fn a_rewind_also_moves_the_subscriptions() {
    let mut log = with_webhook(FeatureLevel::EVENTS);
    log.run(subscribe(&["login"])).expect("subscribed");
    let rewind = Operation::ControlTarget(ControlRequest {
        app: by_login("siem"),
        protocol: Protocol::Webhook,
        control: Control::Rewind(Revision(1)),
        destination: None,
    });
    ask_at(&mut log, 1, admin(), rewind)
        .result
        .expect("rewound");
    let expected = EventId::end_of(Revision(1));
    assert_eq!(cursor(&log, EventKind::Login), Some(expected));
}

#[test]
fn subscriptions_need_feature_level_16() {
    let mut log = with_webhook(FeatureLevel(15));
    let rejected = log.run(subscribe(&["login"]));
    assert!(
        matches!(rejected, Err(Rejection::FeatureLevel { .. })),
        "{rejected:?}"
    );
    assert_eq!(cursor(&log, EventKind::Login), None);
}
