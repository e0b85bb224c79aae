//! Only admins read path and query of a webhook's address.

use quorid_test_support::{
    browser::{Browser, PASSWORD},
    http::Server,
    receiver::Receiver,
};

use crate::directory::{CliTestCluster, testbed};

const SECRET: &str = "0pen5esame";

pub(crate) fn run(directory: &CliTestCluster, command: &str) -> String {
    directory.succeed(&command.split(' ').collect::<Vec<_>>())
}

fn run_as(directory: &CliTestCluster, name: &str, command: &str) -> String {
    let output = directory.run_as(name, PASSWORD, &command.split(' ').collect::<Vec<_>>());
    assert!(output.status.success(), "{name}, {command}: {output:?}");
    String::from_utf8(output.stdout).expect("text")
}

/// Starts a server with `olga`, an admin, `mona`, a user manager, and `ben` of the help desk.
pub(crate) async fn start(access: &str) -> CliTestCluster {
    let cluster = testbed().servers(1).setting("access", access);
    let cluster = cluster.start().await.expect("a cluster");
    let directory = CliTestCluster { cluster };
    directory.set_up_sso();
    let password = directory.write_file("password", PASSWORD);
    for (name, role) in [
        ("olga", "operator"),
        ("mona", "user_manager"),
        ("ben", "help_desk"),
    ] {
        run(
            &directory,
            &format!("create {name} Somebody --password-file {password}"),
        );
        run(
            &directory,
            &format!("group create {role}s --set role={role} --member {name}"),
        );
    }
    directory
}

/// Adds the receiver `audit`, and returns its address as others see it.
fn add_audit(directory: &CliTestCluster, receiver: &Receiver) -> String {
    let address = format!("{}/{SECRET}?sig={SECRET}", receiver.url);
    run(
        directory,
        &format!("provisioning create audit --webhook {address}"),
    );
    format!("{}/#hidden", receiver.url)
}

fn assert_hidden(text: &str, shown: &str) {
    assert!(text.contains(shown) && !text.contains(SECRET), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn staff_and_other_receivers_see_only_the_host() {
    let directory = start("closed").await;
    let mut other = Receiver::listen(|_| String::new()).await;
    run(
        &directory,
        &format!("provisioning create other --webhook {}", other.url),
    );
    let mut audit = Receiver::listen(|_| String::new()).await;
    let shown = add_audit(&directory, &audit);
    run(&directory, "provisioning test audit");
    let request = audit.next().await.expect("a webhook");
    assert_eq!(request.uri().to_string(), format!("/{SECRET}?sig={SECRET}"));

    for (name, command) in [
        ("ben", "lookup audit"),
        ("mona", "lookup audit"),
        ("mona", "history audit"),
        ("mona", "changes"),
    ] {
        let command = format!("{command} --output json");
        assert_hidden(&run_as(&directory, name, &command), &shown);
        assert!(
            run_as(&directory, "olga", &command).contains(SECRET),
            "{command}"
        );
        assert!(run(&directory, &command).contains(SECRET), "{command}");
    }
    let search = format!(
        "service list --where webhook_address={}/{SECRET}*",
        audit.url
    );
    assert!(run_as(&directory, "olga", &search).contains("audit"));
    assert!(!run_as(&directory, "mona", &search).contains("audit"));

    let at = Server(&directory.cluster, 0);
    let mut browser = Browser::default();
    browser.log_in(at, "mona").await;
    assert_hidden(browser.open(at, "/console/changes").await.body(), &shown);

    run(&directory, "provisioning delete audit");
    let mut bodies = String::new();
    while bodies.matches(&audit.url).count() < 2 {
        bodies += other.next().await.expect("a webhook").body();
    }
    assert_hidden(&bodies, &shown);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_readers_of_an_open_directory_see_only_the_host() {
    let directory = start("open").await;
    let audit = Receiver::listen(|_| String::new()).await;
    let shown = add_audit(&directory, &audit);
    assert_hidden(
        &run_as(&directory, "ben", "lookup audit --output json"),
        &shown,
    );
    assert!(run(&directory, "lookup audit --output json").contains(SECRET));
    assert!(run_as(&directory, "olga", "provisioning show audit").contains(SECRET));
}
