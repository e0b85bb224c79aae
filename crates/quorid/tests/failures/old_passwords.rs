//! Test that every server refuses a replaced password, and logins to a disabled account, as soon as
//! the change is acknowledged. Leaders are killed at the same time.

use std::io;

use futures_util::{SinkExt as _, StreamExt as _, future::join_all};
use ldap3_proto::{
    LdapCodec,
    proto::{LdapBindCred, LdapBindRequest, LdapMsg, LdapOp, LdapResultCode},
};
use quorid_api::{
    AccountName, AttributeEdit, Client, NewAccount, PasswordChange, UpdateAccount,
    proto::{SettingChange, attribute_edit::Action},
};
use quorid_lab::testbed::Testbed;
use tokio::{net::TcpStream, sync::watch, time::Instant};
use tokio_util::codec::Framed;

use super::{PATIENCE, number, testbed};

const ANA: &str = "uid=ana,ou=people,dc=example,dc=org";
/// Number of account changes between two kills of the leader. The leader is killed during the next
/// account change.
const BETWEEN_KILLS: u64 = 10;

/// Returns whether a server accepts the password of the account `ana` in an LDAP bind. Repeats the
/// login while the server is down or knows no leader.
async fn logs_in(server: &str, password: &str) -> bool {
    let start = Instant::now();
    loop {
        match bind(server, password).await {
            Ok(LdapResultCode::Success) => return true,
            Ok(LdapResultCode::InvalidCredentials) => return false,
            other => assert!(start.elapsed() < PATIENCE, "{server}: {other:?}"),
        }
        tokio::task::yield_now().await;
    }
}

async fn bind(server: &str, password: &str) -> io::Result<LdapResultCode> {
    let stream = TcpStream::connect(server).await?;
    let mut wire = Framed::new(stream, LdapCodec::default());
    let request = LdapBindRequest {
        version: 3,
        dn: ANA.to_owned(),
        cred: LdapBindCred::Simple(password.to_owned()),
    };
    let request = LdapMsg::new(1, LdapOp::BindRequest(request));
    wire.send(request).await?;
    let answer = wire.next().await.transpose()?.map(|answer| answer.op);
    match answer {
        Some(LdapOp::BindResponse(response)) => Ok(response.res.code),
        other => Err(io::Error::other(format!("{other:?}"))),
    }
}

/// Returns for each server whether it accepts the password of the test account.
async fn opens(servers: &[String], password: &str) -> Vec<bool> {
    join_all(servers.iter().map(|server| logs_in(server, password))).await
}

async fn change(admin: &Client, change: impl FnOnce(&mut UpdateAccount)) {
    let mut asked = UpdateAccount::of(AccountName::Login("ana".to_owned()));
    change(&mut asked);
    admin.update_account(asked).await.expect("acknowledged");
}

/// Replaces the password of the test account or disables the account, again and again, and checks
/// that every server then refuses the login. Returns the number of refused logins.
async fn tries(admin: Client, servers: &[String], tries: u64, made: watch::Sender<u64>) -> usize {
    let (mut old, mut refused) = ("sesame 0".to_owned(), 0);
    for number in 1..=tries {
        let new = format!("sesame {number}");
        if number.is_multiple_of(2) {
            let disabled = |value: &str| AttributeEdit {
                attribute: "disabled".to_owned(),
                action: Action::Replace.into(),
                values: vec![value.to_owned()],
            };
            change(&admin, |change| change.edits.push(disabled("true"))).await;
            assert_eq!(opens(servers, &old).await, [false; 3], "try {number}");
            change(&admin, |change| change.edits.push(disabled("false"))).await;
        } else {
            let set = PasswordChange::Set(new.as_str().into());
            change(&admin, |change| change.password = set).await;
            assert_eq!(opens(servers, &old).await, [false; 3], "try {number}");
            old = new;
        }
        refused += servers.len();
        // Every server accepts the current password of the enabled account.
        assert_eq!(opens(servers, &old).await, [true; 3], "try {number}");
        made.send_replace(number);
    }
    refused
}

/// Kills the leader after every few account changes. Returns the number of kills.
async fn kills(cluster: &mut Testbed, mut made: watch::Receiver<u64>) -> u64 {
    for kills in 0.. {
        let next = (kills + 1) * BETWEEN_KILLS;
        if made.wait_for(|made| *made >= next).await.is_err() {
            return kills; // All account changes of the test are done.
        }
        let leader = cluster.wait_ready(PATIENCE).await.expect("a leader");
        cluster.kill9(leader).await.expect("killed");
        cluster.start(leader).await.expect("started");
    }
    unreachable!("numbers do not end")
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_password_opens_no_server_while_leaders_are_killed() {
    replace_passwords(start().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_password_opens_no_holder_of_a_read_lease() {
    let cluster = start().await;
    let lease = SettingChange {
        name: "read_lease".to_owned(),
        value: Some(2_000),
    };
    let admin = cluster.admin().expect("a client").with_deadline(PATIENCE);
    admin
        .change_settings(vec![lease], None)
        .await
        .expect("changed");
    let began = Instant::now();
    for server in 0..cluster.len() {
        while !cluster
            .status(server)
            .await
            .is_ok_and(|status| status.holds_read_lease)
        {
            assert!(began.elapsed() < PATIENCE, "server {server} gets no lease");
        }
    }
    replace_passwords(cluster).await;
}

async fn start() -> Testbed {
    testbed()
        .setting("ldap.base", "dc=example,dc=org")
        .setting("ldap.without_tls", true)
        .start()
        .await
        .expect("a cluster")
}

/// Replaces passwords while leaders are killed. `QUORID_TEST_OLD_PASSWORDS` is the number of
/// account changes.
async fn replace_passwords(mut cluster: Testbed) {
    let often = number("QUORID_TEST_OLD_PASSWORDS", 14);
    let servers =
        (0..cluster.len()).map(|server| cluster.ldap_address(server).expect("it speaks LDAP"));
    let servers: Vec<_> = servers.map(str::to_owned).collect();
    let admin = cluster.admin().expect("a client").with_deadline(PATIENCE);
    let ana = NewAccount {
        login_name: "ana".to_owned(),
        real_name: "Ana Lima".to_owned(),
        password: Some("sesame 0".into()),
        ..NewAccount::default()
    };
    admin.create_account(ana).await.expect("created");
    let made = watch::Sender::new(0);
    let watching = made.subscribe();
    let (refused, killed) = tokio::join!(
        tries(admin, &servers, often, made),
        kills(&mut cluster, watching),
    );
    println!("{often} changes, {killed} leaders killed: {refused} logins refused, none let in");
    assert!(killed > 0 || often < BETWEEN_KILLS, "no leader was killed");
}
