//! Invitations while leaders are killed.

use std::{
    collections::BTreeSet,
    process::Stdio,
    time::{Duration, Instant},
};

use futures_util::{StreamExt as _, stream};
use quorid_test_support::http::Server;
use tokio::process::Command;

use super::{ended, import, start, works};

const PATIENCE: Duration = Duration::from_secs(60);
/// Maximum number of emails that a leader sends before it stores their results.
const ROUND: usize = 16;

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_continues_and_every_email_has_a_working_link() {
    invite_under_kills(40, &[20]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make invitations-test"]
async fn ten_thousand_users_are_invited_while_the_leader_is_killed_twice() {
    invite_under_kills(10_000, &[3_333, 6_666]).await;
}

/// Kills the leader each time that the SMTP server has got one of these numbers of emails, and has
/// not confirmed the last.
#[allow(clippy::print_stdout, reason = "the figures are the result")]
async fn invite_under_kills(users: usize, kills: &[usize]) {
    let (mut site, mail) = start(3).await;
    import(&site, (0..users).map(|i| format!("p{i}")));
    mail.fall_silent_at(kills[0]);
    let began = Instant::now();
    let mut command = Command::from(site.admin(&["invitation", "send", "--all"]));
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let sending = command.kill_on_drop(true).spawn().expect("started");
    for (index, count) in kills.iter().enumerate() {
        mail.wait_for(*count).await;
        let leader = site.cluster.leader(PATIENCE).await.expect("a leader");
        site.cluster.kill9(leader).await.expect("killed");
        mail.fall_silent_at(kills.get(index + 1).copied().unwrap_or(usize::MAX));
        site.cluster.start(leader).await.expect("started");
    }
    mail.wait_for(users).await;
    let (code, out, errors) = ended(&sending.wait_with_output().await.expect("ended"));
    let seconds = began.elapsed().as_secs_f64();
    let summary = format!("{users} invited: {users} sent, 0 failed, 0 waiting\n");
    assert_eq!((code, out), (0, summary), "{errors}");

    let emails = mail.wait_for(users).await;
    let recipients: BTreeSet<_> = emails.iter().map(|email| &email.to).collect();
    assert_eq!(recipients.len(), users);
    let leader = site.cluster.wait_ready(PATIENCE).await.expect("a leader");
    let checks = stream::iter(&emails).map(|email| works(Server(&site.cluster, leader), email));
    let working: Vec<_> = checks.buffered(8).collect().await;
    let working = working.into_iter().filter(|works| *works).count();
    let (all, duplicates) = (emails.len(), emails.len() - users);
    println!(
        "{users} persons, {} kills: {all} mails in {seconds:.0} s, {duplicates} duplicates, {working} links work",
        kills.len()
    );
    assert_eq!(working, all);
    assert!((kills.len()..=kills.len() * ROUND).contains(&duplicates));
    assert!(
        site.cluster
            .digests_equal(PATIENCE)
            .await
            .expect("compared")
    );
}
