//! Tests of LDAP controls, which extend an LDAP request or its response.

use bytes::BytesMut;
use ldap3_lber::{
    common::TagClass,
    structures::{ASNTag as _, Boolean, OctetString, Sequence, Tag},
    write::encode_into,
};
use ldap3_proto::{
    control::LdapControl,
    parse_ldap_filter_str,
    proto::{
        LdapExtendedRequest, LdapModify, LdapModifyRequest, LdapModifyType, LdapOp,
        LdapPasswordModifyRequest, LdapResultCode, LdapSearchScope,
    },
};
use quorid_runtime::access::AccessMode;

use super::{
    ANA, STAFF,
    client::{LdapTestClient, LdapTestResponse, attribute, filled, search, values},
};
use crate::support::{LDAP_BASE, TestServer};

const PAGED_RESULTS: &str = "1.2.840.113556.1.4.319";
const SORT: &str = "1.2.840.113556.1.4.473";
const SORTED: &str = "1.2.840.113556.1.4.474";
const ASSERTION: &str = "1.3.6.1.1.12";
const PRE_READ: &str = "1.3.6.1.1.13.1";
const POST_READ: &str = "1.3.6.1.1.13.2";
const PASSWORD_POLICY: &str = "1.3.6.1.4.1.42.2.27.8.5.1";
const DEREF: &str = "1.3.6.1.4.1.4203.666.5.16";

fn octets(text: &str) -> Tag {
    Tag::OctetString(OctetString {
        inner: text.into(),
        ..OctetString::default()
    })
}

fn sequence(inner: Vec<Tag>) -> Tag {
    Tag::Sequence(Sequence {
        inner,
        ..Sequence::default()
    })
}

fn texts(texts: &[&str]) -> Tag {
    sequence(texts.iter().map(|text| octets(text)).collect())
}

fn control(oid: &str, criticality: bool, value: Option<Tag>) -> LdapControl {
    let value = value.map(|value| {
        let mut bytes = BytesMut::new();
        encode_into(&mut bytes, value.into_structure()).expect("encoded");
        bytes.to_vec()
    });
    LdapControl::Unknown {
        oid: oid.to_owned(),
        criticality,
        value,
    }
}

/// Returns the value of an LDAP control in a response.
fn answered(answer: &LdapTestResponse, wanted: &str) -> Option<Vec<u8>> {
    let mut controls = answer.controls.iter();
    let found = controls.find(|(name, _)| name == wanted);
    found.map(|(_, value)| value.clone())
}

/// Checks that the value of an LDAP control contains all of `texts` and none of `others`.
#[track_caller]
fn has(value: Option<Vec<u8>>, texts: &[&str], others: &[&str]) {
    let value = value.expect("a control");
    let text = String::from_utf8_lossy(&value);
    for wanted in texts {
        assert!(text.contains(wanted), "{wanted}: {text}");
    }
    for other in others {
        assert!(!text.contains(other), "{other}: {text}");
    }
}

/// Returns an LDAP control that sorts the found entries by these attributes. A `-` before a name
/// reverses the order.
fn sort(keys: &[&str], is_critical: bool) -> LdapControl {
    let reverse = Tag::Boolean(Boolean {
        id: 1,
        class: TagClass::Context,
        inner: true,
    });
    let keys = keys.iter().map(|name| match name.strip_prefix('-') {
        Some(name) => sequence(vec![octets(name), reverse.clone()]),
        None => texts(&[name]),
    });
    control(SORT, is_critical, Some(sequence(keys.collect())))
}

async fn names(
    client: &mut LdapTestClient,
    filter: &str,
    controls: Vec<LdapControl>,
) -> (String, LdapTestResponse) {
    let request = search(LDAP_BASE, LdapSearchScope::Subtree, filter, &["uid", "cn"]);
    let answer = client
        .ask_with(LdapOp::SearchRequest(request), controls)
        .await;
    let names: Vec<_> = answer
        .entries
        .iter()
        .map(|entry| values(entry, "uid").concat())
        .collect();
    (names.join(" "), answer)
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_are_sorted_as_requested() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    for (name, surname) in [("carla", "Abreu"), ("dora", "Lima")] {
        let dn = format!("uid={name},ou=people,dc=example,dc=org");
        let attributes = [("cn", "Somebody"), ("sn", surname)];
        let code = admin.add(&dn, &attributes).await;
        assert_eq!(code, LdapResultCode::Success);
    }
    // The surnames of the four accounts are Lima, (Jr.), Abreu and Lima; the service account gitea
    // has none.
    for (keys, expected) in [
        (&["sn", "-uid"][..], "ben carla dora ana gitea"),
        (&["-sn", "uid"], "gitea ana dora carla ben"),
        (&["uid"], "ana ben carla dora gitea"),
    ] {
        let (found, answer) = names(&mut admin, "(uid=*)", vec![sort(keys, true)]).await;
        assert_eq!(found, expected, "{keys:?}");
        // The sort control in the response has the result code 0 (success) and names no attribute.
        let sorted = answered(&answer, SORTED);
        assert_eq!(sorted.as_deref(), Some(&[0x30, 3, 0x0a, 1, 0][..]));
    }

    let (mut cookie, mut pages) = (Vec::new(), Vec::new());
    loop {
        let page = LdapControl::SimplePagedResults { size: 2, cookie };
        let controls = vec![page, sort(&["sn", "uid"], false)];
        let (found, answer) = names(&mut admin, "(uid=*)", controls).await;
        pages.push(found);
        cookie = answer.cookie.expect("a page");
        if cookie.is_empty() {
            break;
        }
    }
    assert_eq!(pages, ["ben carla", "ana dora", "gitea"]);

    // If the sort control is not critical, the server reports an unknown sort key and returns the
    // entries unsorted.
    let (found, answer) = names(&mut admin, "(uid=ana)", vec![sort(&["colour"], false)]).await;
    assert_eq!(found, "ana");
    has(answered(&answer, SORTED), &["colour"], &[]);
    let (found, answer) = names(&mut admin, "(uid=ana)", vec![sort(&["colour"], true)]).await;
    assert_eq!(found, "");
    let refused = LdapResultCode::UnavailableCriticalExtension;
    has(answered(&answer, SORTED), &["colour"], &[]);
    assert_eq!(answer.result().code, refused);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_can_return_the_entry_before_and_after_it_and_have_a_condition() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    let title = |title: &str| {
        LdapOp::ModifyRequest(LdapModifyRequest {
            dn: ANA.to_owned(),
            changes: vec![LdapModify {
                operation: LdapModifyType::Replace,
                modification: attribute(("title", title)),
            }],
        })
    };
    let only_if = |filter: &str| {
        let filter = parse_ldap_filter_str(filter).expect("a filter");
        control(ASSERTION, true, Some(filter.into()))
    };
    let read = || {
        let wanted = || Some(texts(&["title", "entryUSN"]));
        vec![
            control(PRE_READ, true, wanted()),
            control(POST_READ, true, wanted()),
        ]
    };
    let first = admin.ask_with(title("Head of Sales"), read()).await;
    has(answered(&first, PRE_READ), &[ANA, "entryUSN"], &["title"]);
    has(
        answered(&first, POST_READ),
        &[ANA, "Head of Sales"],
        &["cn"],
    );
    assert_eq!(first.result().code, LdapResultCode::Success);

    let stale = vec![only_if("(!(title=*))")];
    let refused = admin.ask_with(title("Boss"), stale).await.result();
    assert_eq!(refused.code, LdapResultCode::AssertionFailed);
    let fresh = [vec![only_if("(title=head*)")], read()].concat();
    let second = admin.ask_with(title("Boss"), fresh).await;
    has(answered(&second, PRE_READ), &["Head of Sales"], &["Boss"]);
    has(answered(&second, POST_READ), &["Boss"], &["Head of Sales"]);

    // With the pre-read control, the response to a deletion contains the deleted entry.
    let delete = LdapOp::DelRequest(STAFF.to_owned());
    let wanted = control(PRE_READ, true, Some(texts(&["member"])));
    let deleted = admin.ask_with(delete, vec![wanted]).await;
    has(answered(&deleted, PRE_READ), &[STAFF, ANA], &[]);
    assert_eq!(deleted.result().code, LdapResultCode::Success);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_can_include_attributes_of_referenced_entries() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    let specification = sequence(vec![octets("member"), texts(&["uid", "title", "mail"])]);
    let deref = || {
        vec![control(
            DEREF,
            false,
            Some(sequence(vec![specification.clone()])),
        )]
    };
    let (_, answer) = names(&mut admin, "(cn=staff)", deref()).await;
    has(
        answered(&answer, DEREF),
        &["member", ANA, "a.lima@"],
        &["title", "Lima"],
    );
    // For an entry without members, the response has no LDAP dereference control.
    let (found, answer) = names(&mut admin, "(uid=ben)", deref()).await;
    assert_eq!(found, "ben");
    assert_eq!(answered(&answer, DEREF), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_password_policy_control_gives_the_reason_of_a_refusal() {
    let server = TestServer::start(AccessMode::Closed).await;
    filled(&server).await;
    let mut ana = LdapTestClient::stranger(&server).await;
    let policy = || vec![control(PASSWORD_POLICY, false, None)];
    let bind = |password: &str| super::client::bind(ANA, password);
    let answer = ana.ask_with(bind("sesame"), policy()).await;
    assert_eq!(
        answered(&answer, PASSWORD_POLICY).as_deref(),
        Some(&[0x30, 0][..])
    );
    assert_eq!(answer.result().code, LdapResultCode::Success);

    let modify = LdapPasswordModifyRequest {
        user_identity: None,
        old_password: None,
        new_password: Some("password".to_owned()),
    };
    let modify = LdapOp::ExtendedRequest(LdapExtendedRequest::from(modify));
    let answer = ana.ask_with(modify, policy()).await;
    let error = |error: u8| Some(vec![0x30, 3, 0x81, 1, error]);
    assert_eq!(
        answered(&answer, PASSWORD_POLICY),
        error(5),
        "the password is too common"
    );
    assert_eq!(answer.result().code, LdapResultCode::ConstraintViolation);

    // The response to a wrong password gives no reason, until there were too many wrong passwords.
    for (guess, expected) in [
        ("123456", Some(vec![0x30, 0])),
        ("qwerty", Some(vec![0x30, 0])),
        ("letmein", Some(vec![0x30, 0])),
        ("sesame", error(1)),
    ] {
        let mut stranger = LdapTestClient::stranger(&server).await;
        let answer = stranger.ask_with(bind(guess), policy()).await;
        assert_eq!(answered(&answer, PASSWORD_POLICY), expected, "{guess}");
        assert_eq!(answer.result().code, LdapResultCode::InvalidCredentials);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn controls_are_listed_and_unusable_critical_ones_are_refused() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    let root = search("", LdapSearchScope::Base, "(objectClass=*)", &[]);
    let answer = admin
        .ask_with(LdapOp::SearchRequest(root), Vec::new())
        .await;
    let listed = values(&answer.entries[0], "supportedControl");
    for oid in [
        PAGED_RESULTS,
        SORT,
        ASSERTION,
        PRE_READ,
        POST_READ,
        PASSWORD_POLICY,
        DEREF,
    ] {
        assert!(listed.iter().any(|listed_oid| listed_oid == oid), "{oid}");
    }
    let refused = LdapResultCode::UnavailableCriticalExtension;
    for (control, expected) in [
        // The sort control is only valid for searches, and no control has the name 1.2.3. Both are
        // refused if they are critical.
        (sort(&["sn"], true), refused.clone()),
        (control("1.2.3", true, None), refused),
        (control("1.2.3", false, None), LdapResultCode::Success),
        (sort(&["sn"], false), LdapResultCode::Success),
        (
            control(PRE_READ, false, None),
            LdapResultCode::ProtocolError,
        ),
    ] {
        let request = LdapModifyRequest {
            dn: ANA.to_owned(),
            changes: vec![LdapModify {
                operation: LdapModifyType::Replace,
                modification: attribute(("title", "Boss")),
            }],
        };
        let answer = admin
            .ask_with(LdapOp::ModifyRequest(request), vec![control.clone()])
            .await;
        assert_eq!(answer.result().code, expected, "{control:?}");
    }
}
