//! Emails to admins about new admins, and the daily digest. `tests/notifications` loses servers.

use quorid_test_support::smtp::{Email, SmtpServer};

use crate::directory::{CliTestCluster, words};

fn run(site: &CliTestCluster, commands: &[&str]) {
    for command in commands {
        site.succeed(&words(command));
    }
}

/// Starts a cluster without email, in which `olga` is an admin, and `ana` and `ben` are not.
async fn start() -> CliTestCluster {
    let site = CliTestCluster::start().await;
    site.set_up_sso();
    run(
        &site,
        &[
            "create olga Olga --set mail=olga@example.org",
            "create ana Ana --set mail=ana@example.org",
            "create ben Ben --set mail=ben@example.org",
            "group create admins --set role=operator --member olga",
        ],
    );
    site
}

async fn set_up_email(site: &CliTestCluster) -> SmtpServer {
    let (smtp, address) = SmtpServer::plain().await;
    let command = format!("email set --host {address} --tls none --from id@example.org");
    run(site, &[&command]);
    smtp
}

/// Waits for an email to `olga` that has this text. Returns all emails to admins until then.
async fn wait_for_text(smtp: &SmtpServer, text: &str) -> Vec<Email> {
    let mut emails = Vec::new();
    while !is_told(&emails, "olga", text) {
        emails = smtp.wait_for_notifications(emails.len() + 1).await;
    }
    emails
}

fn is_told(emails: &[Email], user: &str, text: &str) -> bool {
    let to = format!("{user}@example.org");
    let mut emails = emails.iter();
    emails.any(|email| email.to == to && email.text.contains(text))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_other_admins_learn_of_new_admins_in_one_email() {
    let site = start().await;
    run(
        &site,
        &[
            "service create ci",
            "group create team --member ana --member ci",
        ],
    );
    let smtp = set_up_email(&site).await;

    run(&site, &["group add admins --group team"]);

    let emails = wait_for_text(&smtp, "user ana, added by ").await;
    let to_olga = emails.iter().filter(|email| email.to == "olga@example.org");
    assert_eq!(to_olga.count(), 1, "{emails:?}");
    assert!(is_told(&emails, "olga", "service account ci, added by "));
    assert!(!is_told(&emails, "ana", "user ana"), "{emails:?}");
    assert!(!is_told(&emails, "ben", ""), "{emails:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_brief_grant_is_reported_even_if_the_first_email_fails() {
    let site = start().await;
    let smtp = set_up_email(&site).await;
    smtp.greet("421 busy");

    run(&site, &["group add admins ben", "group remove admins ben"]);
    smtp.wait_for_refusal().await;
    smtp.greet("220 mail");

    let emails = wait_for_text(&smtp, "user ben, added by ").await;
    assert!(!is_told(&emails, "ben", ""), "{emails:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_members_of_an_admin_group_are_reported_even_if_removed_at_once() {
    let site = start().await;
    let smtp = set_up_email(&site).await;

    run(
        &site,
        &[
            "group create brief --set role=operator --member ben",
            "group remove brief ben",
        ],
    );

    wait_for_text(&smtp, "user ben, added by ").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admin_learns_of_a_grant_even_if_disabled_and_given_another_address_after_it() {
    let site = start().await;
    let smtp = set_up_email(&site).await;
    run(&site, &["service create ci", "group add admins ci"]);
    wait_for_text(&smtp, "service account ci, added by ").await;

    run(
        &site,
        &[
            "group add admins ana",
            "modify olga --set mail=nobody@example.org",
            "disable olga",
        ],
    );

    let emails = wait_for_text(&smtp, "user ana, added by ").await;
    assert!(!is_told(&emails, "ben", ""), "{emails:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_digest_lists_only_what_expires_within_a_week() {
    let site = start().await;
    run(
        &site,
        &[
            "group create oncall",
            "group add oncall ana --for 2d --reason ticket",
            "group add oncall ben --for 20d --reason ticket",
        ],
    );

    let smtp = set_up_email(&site).await;

    let emails = wait_for_text(&smtp, "Memberships that expire: ana in oncall (").await;
    assert!(!is_told(&emails, "olga", "ben in oncall"), "{emails:?}");
    assert!(!is_told(&emails, "olga", "ticket"), "{emails:?}");
    assert!(emails.iter().all(|email| email.to == "olga@example.org"));
}
