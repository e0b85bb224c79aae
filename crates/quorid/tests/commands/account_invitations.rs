//! Invitations by email, with real servers and an SMTP server on loopback.

mod console;
mod failover;

use std::{fmt::Write as _, process::Output};

use quorid_test_support::{
    browser::{Browser, PASSWORD},
    http::Server,
    smtp::{Email, SmtpServer},
};
use serde_json::{Value, json};

use crate::directory::{CliTestCluster, testbed};

/// Starts a cluster that sends its email to a new SMTP server.
async fn start(servers: usize) -> (CliTestCluster, SmtpServer) {
    let builder = testbed()
        .servers(servers)
        .setting("mail.invitations_per_minute", 60_000);
    let (email, cluster) = SmtpServer::with_cluster(builder).await;
    (CliTestCluster { cluster }, email)
}

/// Splits a command at its spaces, and runs it as an admin. Returns the exit code, the output and
/// the errors.
fn run(site: &CliTestCluster, command: &str) -> (i32, String, String) {
    ended(&site.run(&command.split(' ').collect::<Vec<_>>()))
}

fn ended(output: &Output) -> (i32, String, String) {
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    let code = output.status.code().expect("an exit code");
    (code, text(&output.stdout), text(&output.stderr))
}

fn succeed(site: &CliTestCluster, command: &str) -> String {
    site.succeed(&command.split(' ').collect::<Vec<_>>())
}

/// Creates users with the addresses `NAME@example.org`.
fn import(site: &CliTestCluster, names: impl IntoIterator<Item = impl AsRef<str>>) {
    let mut file = "login_name,real_name,mail\n".to_owned();
    for name in names {
        let name = name.as_ref();
        writeln!(file, "{name},<b>{name}</b>,{name}@example.org").expect("written");
    }
    site.succeed(&["import", &site.write_file("people.csv", &file)]);
}

/// Username and state of everybody who has not answered.
fn states(site: &CliTestCluster) -> Vec<String> {
    let listed = succeed(site, "invitation list --output json");
    let state = |line| {
        let result: Value = serde_json::from_str(line).expect("JSON");
        format!("{} {}", result["username"], result["state"]).replace('"', "")
    };
    let mut states: Vec<_> = listed.lines().map(state).collect();
    states.sort();
    states
}

async fn works(at: Server<'_>, email: &Email) -> bool {
    at.send(email.link(), &[], &[]).await.status().is_success()
}

/// Chooses a password with the link in an email.
async fn answer(at: Server<'_>, email: &Email) {
    let (_, code) = email.link().rsplit_once('/').expect("a code");
    let form = [
        ("code", code),
        ("new-password", PASSWORD),
        ("again", PASSWORD),
    ];
    let response = at.send("/console/new-password", &[], &form).await;
    assert!(response.status().as_u16() < 400, "{response:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_user_gets_in_by_the_email_and_is_not_warned_of_the_first_password() {
    let (site, email) = start(1).await;
    let at = Server(&site.cluster, 0);
    succeed(&site, "create ana =1+1 --set mail=ana@example.org --invite");
    let invitation = email.wait_for(1).await.remove(0);
    for part in ["Subject: Set up your account at ", "1+1,\r\n", " ana\r\n"] {
        assert!(invitation.text.contains(part), "{part} in {invitation:?}");
    }
    assert_eq!(states(&site), ["ana sent"]);
    let (code, _, errors) = run(&site, "invitation send ana");
    assert!(code == 7 && errors.contains("--again"), "{errors}");
    succeed(&site, "invitation send --pending");
    let second = email.wait_for(2).await.remove(1);
    assert!(works(at, &second).await);

    answer(at, &invitation).await;
    let mut browser = Browser::default();
    browser.log_in(at, "ana").await;
    assert!(browser.is_logged_in(at).await);
    assert!(!works(at, &invitation).await && !works(at, &second).await);
    assert_eq!(states(&site), [""; 0]);
    let metrics = at.send("/metrics", &[], &[]).await.into_body();
    assert!(metrics.contains("quorid_invitations{state=\"answered\"} 1\n"));
    // Notices go out in the order of the changes, so one for the first password would precede this
    // one.
    succeed(&site, "modify ana --set mail=lima@example.org");
    let notice = email.wait_for(3).await.remove(2);
    assert!(
        notice.text.contains("Subject: Your email address"),
        "{notice:?}"
    );
    let log = std::fs::read_to_string(site.cluster.log(0)).expect("a log");
    let (_, code) = invitation.link().rsplit_once('/').expect("a code");
    assert!(log.contains("invitation_mailed") && !log.contains(code));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invited_user_is_warned_of_a_password_that_somebody_else_sets() {
    let (site, email) = start(1).await;
    succeed(&site, "create ana Ana --set email=ana@example.org --invite");
    email.wait_for(1).await;

    let file = site.write_file("password", PASSWORD);
    site.succeed(&["modify", "ana", "--new-password-file", &file]);

    let notice = email.wait_for(2).await.remove(1);
    assert!(notice.text.contains("Subject: Your password"), "{notice:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_holds_if_the_connection_breaks_after_its_email() {
    let (site, email) = start(1).await;
    import(&site, ["cut"]);

    succeed(&site, "invitation send cut");

    let (at, emails) = (Server(&site.cluster, 0), email.wait_for(2).await);
    assert!(works(at, &emails[0]).await && works(at, &emails[1]).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_invites_each_user_once_and_reports_a_refused_address() {
    let (site, email) = start(1).await;
    let file = format!(
        "login_name,real_name,mail,password,locale\nana,Ana,ana@example.org,,de\nben,Ben,gone@example.org,,\n\
         cleo,Cleo,,,\ndan,Dan,dan@example.org,{PASSWORD},\n"
    );
    let command = format!("import {} --invite", site.write_file("people.csv", &file));
    succeed(&site, &format!("{command} --dry-run"));
    let (code, out, errors) = run(&site, &command);
    let summary = "2 invited: 1 sent, 1 failed, 0 waiting; 2 skipped (can already log in: 1; no email address: 1)\n";
    assert!(code == 7 && out.ends_with(summary), "{out}{errors}");
    assert!(errors.contains("ben (gone@example.org): ") && errors.contains("no such mailbox"));
    assert_eq!(states(&site), ["ana sent", "ben failed"]);
    let german = email.wait_for(1).await.remove(0);
    assert!(
        german.text.contains("Subject: Richten Sie Ihr Konto bei "),
        "{german:?}"
    );

    let (_, out, _) = run(&site, &format!("{command} --output json"));
    let summary: Value = serde_json::from_str(&out).expect("JSON");
    let skipped = json!({"already_invited": 1, "can_log_in": 1, "no_address": 1});
    assert_eq!(summary["invitations"]["skipped"], skipped);
    succeed(&site, "modify ben --set mail=ben@example.org");
    succeed(&site, "invitation send --all");
    assert_eq!(states(&site), ["ana sent", "ben sent"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn users_are_selected_by_filter_and_group_and_a_cancellation_ends_the_link() {
    let (site, email) = start(1).await;
    import(&site, ["ana", "ben", "cleo"]);
    let planned = succeed(&site, "invitation send --all --dry-run");
    assert_eq!(
        planned,
        "dry run: 3 would be invited; nothing was changed\n"
    );
    for (command, code) in [
        ("send", 2),
        ("send --where=", 2),
        ("send nobody", 3),
        ("send --group none", 3),
    ] {
        assert_eq!(
            run(&site, &format!("invitation {command}")).0,
            code,
            "{command}"
        );
    }
    assert_eq!(states(&site), [""; 0]);
    for command in [
        "group create inner",
        "group create outer",
        "group add inner ben",
        "group add outer --group inner",
        "invitation send --where mail=ana*",
        "invitation send --group outer",
        "invitation cancel ana --dry-run",
    ] {
        succeed(&site, command);
    }
    assert_eq!(states(&site), ["ana sent", "ben sent"]);
    assert_eq!(succeed(&site, "invitation cancel ana"), "1 canceled\n");
    let (at, emails) = (Server(&site.cluster, 0), email.wait_for(2).await);
    assert!(!works(at, &emails[0]).await && works(at, &emails[1]).await);
    succeed(&site, "password-link ben");
    assert_eq!(states(&site), ["ben expired"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_smtp_server_that_is_down_holds_the_queue_and_a_restore_empties_it() {
    let (mut site, email) = start(1).await;
    import(&site, (0..40).map(|i| format!("p{i}")));
    email.greet("554 5.3.2 closed for today");
    let (code, out, errors) = run(&site, "invitation send --all --timeout 3s");
    assert_eq!(
        (code, out.as_str()),
        (7, "40 invited: 0 sent, 0 failed, 40 waiting\n")
    );
    assert!(errors.contains("closed for today"), "{errors}");
    let backup = site.file("backup").display().to_string();
    succeed(&site, &format!("backup {backup} --unencrypted"));
    email.greet("220 open");
    assert_eq!(email.wait_for(40).await.len(), 40);

    site.cluster.stop(0).await.expect("stopped");
    std::fs::remove_dir_all(site.file("s1")).expect("removed");
    let config = site.file("s1.toml").display().to_string();
    succeed(&site, &format!("restore {backup} --server-config {config}"));
    site.cluster.start(0).await.expect("started");
    let failed = succeed(&site, "invitation list --state failed");
    assert_eq!(
        failed.matches("a backup was restored").count(),
        40,
        "{failed}"
    );
    assert_eq!(email.wait_for(40).await.len(), 40);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_an_smtp_server_nothing_is_created_and_the_setting_is_named() {
    let site = CliTestCluster::start().await;
    let file = site.write_file("people.csv", "login_name,real_name\nana,Ana\n");
    for command in [
        "invitation send --all",
        "create ana --set mail=ana@example.org --invite",
        &format!("import {file} --invite"),
    ] {
        let (code, _, errors) = run(&site, command);
        assert!(
            code == 1 && errors.contains("`mail.server`"),
            "{code}: {errors}"
        );
    }
    assert_eq!(succeed(&site, "get users"), "");
}
