//! Tests of what a receipt leaves to do by hand, in the command line and the console.

use quorid_test_support::{
    app::{App, CALLBACK, text},
    browser::{Browser, PASSWORD},
    http::Server,
};
use serde_json::Value;

use crate::directory::CliTestCluster;

fn run(directory: &CliTestCluster, command: &str) -> Value {
    let words: Vec<_> = command.split(' ').chain(["--output", "json"]).collect();
    serde_json::from_str(&directory.succeed(&words)).expect("JSON")
}

fn exit_code(directory: &CliTestCluster, command: &str) -> Option<i32> {
    let words: Vec<_> = command.split(' ').collect();
    directory
        .admin(&words)
        .output()
        .expect("the command runs")
        .status
        .code()
}

/// Each line's app, and who has marked it as done.
fn by_hand(receipt: &Value) -> Vec<(&str, &str)> {
    let lines = receipt["manual_tasks"].as_array().expect("a list").iter();
    lines
        .map(|line| {
            (
                text(line, "app"),
                line["done_by"].as_str().unwrap_or_default(),
            )
        })
        .collect()
}

fn tick_button(app: &str) -> String {
    format!("Mark as done<span class=\"unseen\"> <bdi>{app}</bdi></span>")
}

#[tokio::test(flavor = "multi_thread")]
async fn apps_without_a_target_stay_on_the_receipt_until_they_are_marked_done() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let at = Server(&directory.cluster, 0);
    directory.write_file("password", PASSWORD);
    for name in ["ana", "mona"] {
        let file = directory.file("password");
        run(
            &directory,
            &format!("create {name} {name} --password-file {}", file.display()),
        );
    }
    run(
        &directory,
        "group create managers --set role=user_manager --member mona",
    );
    run(&directory, "group create staff --member ana");
    run(&directory, "group create board");
    let gitea = App(run(
        &directory,
        &format!("app create gitea --redirect-uri {CALLBACK} --group staff"),
    ));
    run(
        &directory,
        &format!("app create forum --everybody --redirect-uri {CALLBACK}"),
    );
    run(
        &directory,
        &format!("app create minutes --redirect-uri {CALLBACK} --group board"),
    );
    let mut browser = Browser::default();
    browser.log_in(at, "ana").await;
    gitea
        .redeem(at, &browser.open(at, &gitea.authorization()).await)
        .await;
    assert_eq!(
        exit_code(&directory, "provisioning mark-done ana gitea"),
        Some(1)
    );

    run(&directory, "group remove staff ana");
    let receipt = run(&directory, "disable ana --wait")["offboarding"].take();
    run(
        &directory,
        &format!("app create later --everybody --redirect-uri {CALLBACK}"),
    );

    assert_eq!(by_hand(&receipt), [("forum", ""), ("gitea", "")]);
    assert_eq!(receipt["manual_tasks"][0]["status"], "manual_step");
    assert!(
        text(&receipt["manual_tasks"][1], "reason").contains("has logged in there"),
        "{receipt}"
    );
    assert_eq!(
        exit_code(&directory, "provisioning status ana --strict"),
        Some(7)
    );
    assert_eq!(
        exit_code(&directory, "provisioning mark-done ana minutes"),
        Some(1)
    );

    let id = text(&run(&directory, "lookup ana"), "id").to_owned();
    let mut console = Browser::default();
    console.log_in(at, "mona").await;
    let page = console.open(at, &format!("/console/accounts/{id}")).await;
    assert_eq!(page.body().matches(">to do<").count(), 2, "{page:?}");
    let page = console.press(at, &page, &tick_button("forum"), &[]).await;
    assert!(page.body().contains("By mona at"), "{page:?}");

    run(&directory, "delete ana");
    let receipt = run(&directory, "provisioning status ana");
    assert_eq!(by_hand(&receipt), [("forum", "mona"), ("gitea", "")]);
    assert_eq!(receipt["manual_tasks"][0]["status"], "marked_done");
    let page = console
        .open(at, &format!("/console/accounts/{id}/receipt"))
        .await;
    console.press(at, &page, &tick_button("gitea"), &[]).await;
    assert_eq!(
        exit_code(&directory, "provisioning status ana --strict"),
        Some(0)
    );
    run(&directory, "provisioning mark-done ana gitea --undo");
    assert_eq!(
        exit_code(&directory, "provisioning status ana --strict"),
        Some(7)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn ticks_outlive_a_rename_but_not_the_undoing_of_the_departure() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    run(&directory, "create ana Ana");
    run(
        &directory,
        &format!("app create forum --everybody --redirect-uri {CALLBACK}"),
    );
    let departure = run(&directory, "disable ana")["revision"].clone();
    run(&directory, "provisioning mark-done ana forum");
    let is_done = |name: &str| {
        exit_code(&directory, &format!("provisioning status {name} --strict")) == Some(0)
    };

    run(&directory, "user modify ana --set login_name=anna");
    run(&directory, "user modify forum --set login_name=board");
    assert_eq!(
        by_hand(&run(&directory, "provisioning status anna"))[0].0,
        "board"
    );
    assert!(is_done("anna"));

    let undoing = run(&directory, &format!("revert {departure}"))["revision"].clone();
    run(&directory, &format!("revert {undoing}"));
    assert_eq!(
        by_hand(&run(&directory, "provisioning status anna")),
        [("board", "")]
    );
    assert!(!is_done("anna"));
}
