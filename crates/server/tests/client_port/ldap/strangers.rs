//! Tests of LDAP clients that misbehave: they send invalid messages, do not read answers, or guess
//! passwords.

use std::time::{Duration, Instant};

use ldap3_proto::proto::{LdapModifyType, LdapOp, LdapResultCode, LdapSearchScope};
use quorid_runtime::access::AccessMode;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{
    ANA, STAFF,
    client::{LdapTestClient, filled, search},
};
use crate::support::{LDAP_BASE, TestServer};

/// Number of LDAP requests that a test client sends before it reads an answer.
const REQUESTS: usize = 100;
/// Encoded LDAP request that abandons the request with id 1.
const ABANDON: [u8; 8] = [0x30, 0x06, 0x02, 0x01, 0x02, 0x50, 0x01, 0x01];
/// Object identifier of the LDAP notice of disconnection, which a server sends before it closes a
/// connection.
const NOTICE: &[u8] = b"1.3.6.1.4.1.1466.20036";

/// Checks that the server still answers a well-behaved LDAP client.
async fn others_are_served(server: &TestServer) {
    let mut client = LdapTestClient::stranger(server).await;
    assert_eq!(client.bind("", "").await, LdapResultCode::Success);
}

fn has_notice(heard: &[u8]) -> bool {
    heard.windows(NOTICE.len()).any(|window| window == NOTICE)
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_messages_end_the_connection_with_a_notice() {
    let server = TestServer::start(AccessMode::Closed).await;
    let deep = |depth: usize| {
        // Creates a deeply nested LDAP filter. Each `not` has a tag and a length.
        let mut filter = b"\x87\x01x".to_vec();
        for _ in 0..depth {
            let length = u16::try_from(filter.len()).expect("short").to_be_bytes();
            filter = [&[0xa2, 0x82][..], &length, &filter].concat();
        }
        filter
    };
    for sent in [
        b"GET / HTTP/1.1\r\n\r\n".to_vec(),
        vec![0x30, 0x84, 0xff, 0xff, 0xff, 0xff],
        [&[0x30, 0x82, 0x10, 0x04][..], &deep(1024)].concat(),
        vec![0x30, 0x03, 0x02, 0x01, 0x01],
    ] {
        let mut stream = server.ldap_stream(None).await;
        stream.write_all(&sent).await.expect("sent");
        let mut filler = vec![0; 100_000];
        filler[..sent.len()].copy_from_slice(&sent);
        // The server may close the connection before it has read the whole invalid message, so an
        // error is ignored.
        let _ = stream.write_all(&filler).await;
        let mut heard = Vec::new();
        let _ = stream.read_to_end(&mut heard).await;
        assert!(has_notice(&heard), "{sent:?}: {heard:?}");
    }
    others_are_served(&server).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_would_be_too_long_is_not_waited_for() {
    let server = TestServer::start(AccessMode::Closed).await;
    filled(&server).await;
    // Start of an LDAP message of 40,000 bytes. Only clients that have logged in may send such a
    // long message.
    let begun = [0x30, 0x82, 0x9c, 0x40, 0x02, 0x01];
    let mut stranger = server.ldap_stream(None).await;
    stranger.write_all(&begun).await.expect("sent");
    let mut heard = Vec::new();
    let _ = stranger.read_to_end(&mut heard).await;
    assert!(has_notice(&heard), "{heard:?}");

    let mut ana = LdapTestClient::stranger(&server).await;
    assert_eq!(ana.bind(ANA, "sesame").await, LdapResultCode::Success);
    let long = format!("(cn={})", "a".repeat(40_000));
    assert_eq!(ana.found(&long).await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_only_abandons_requests_is_disconnected() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut stream = server.ldap_stream(None).await;
    // A well-behaved program may abandon some LDAP requests, so the server accepts 50 abandon
    // requests.
    stream.write_all(&ABANDON.repeat(50)).await.expect("sent");
    let root = [
        &b"\x30\x25\x02\x01\x03\x63\x20\x04\x00\x0a\x01\x00\x0a\x01\x00\x02\x01\x00\x02\x01\x00\x01\x01\x00"[..],
        b"\x87\x0bobjectClass\x30\x00",
    ];
    stream.write_all(&root.concat()).await.expect("sent");
    let mut first = [0; 1];
    stream.read_exact(&mut first).await.expect("an answer");
    let _ = stream.write_all(&ABANDON.repeat(10_000)).await;
    let mut heard = Vec::new();
    let _ = stream.read_to_end(&mut heard).await;
    assert!(has_notice(&heard), "{} bytes", heard.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_that_read_no_answers_do_not_block_others() {
    let server = TestServer::start(AccessMode::Open).await;
    filled(&server).await;
    let mut unread = Vec::new();
    for _ in 0..20 {
        let mut client = LdapTestClient::stranger(&server).await;
        for _ in 0..REQUESTS {
            let request = search(
                LDAP_BASE,
                LdapSearchScope::Subtree,
                "(objectClass=*)",
                &["*", "+"],
            );
            client.send(LdapOp::SearchRequest(request)).await;
        }
        unread.push(client);
    }
    let start = Instant::now();
    let mut client = LdapTestClient::stranger(&server).await;
    for _ in 0..20 {
        assert_eq!(client.found("(uid=ana)").await, "ana");
    }
    assert!(start.elapsed() < Duration::from_secs(20));
    // A client that reads its LDAP answers late still gets all of them.
    let mut late = unread.pop().expect("one of them");
    for _ in 0..REQUESTS {
        assert_eq!(late.answer().await.result().code, LdapResultCode::Success);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn guessers_are_held_up_and_learn_nothing() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    let disabled = [(LdapModifyType::Replace, ("disabled", "TRUE"))];
    let ben = "uid=ben,ou=people,dc=example,dc=org";
    let password = [(LdapModifyType::Replace, ("userPassword", "sesame"))];
    for change in [password, disabled] {
        assert_eq!(admin.modify(ben, &change).await, LdapResultCode::Success);
    }
    let nobody = "uid=nobody,ou=people,dc=example,dc=org";
    for dn in [ANA, ben, nobody] {
        let mut guesser = LdapTestClient::stranger(&server).await;
        // After three wrong passwords, the server refuses even the right one.
        for guess in ["123456", "password", "qwerty", "sesame"] {
            let code = guesser.bind(dn, guess).await;
            assert_eq!(code, LdapResultCode::InvalidCredentials, "{dn}: {guess}");
        }
    }
    let metrics = server.get("/metrics").await;
    assert!(
        metrics.contains("quorid_logins_failed_total 9\n"),
        "{metrics}"
    );
    assert_eq!(admin.found(&format!("(memberOf={STAFF})")).await, "ana");
}
