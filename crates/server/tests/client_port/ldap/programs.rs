//! Tests of what common programs read and send.

use ldap3_proto::{
    LdapCodec,
    proto::{
        LdapBindCred, LdapCompareRequest, LdapExtendedRequest, LdapFilter, LdapModifyType::Replace,
        LdapMsg, LdapOp, LdapPasswordModifyRequest, LdapResultCode, LdapSearchRequest,
        LdapSearchScope, OID_PASSWORD_MODIFY, SaslCredentials,
    },
};
use quorid_runtime::access::AccessMode;
use tokio::io::AsyncWriteExt as _;
use tokio_util::codec::Encoder as _;

use super::{
    ANA, STAFF,
    client::{LdapTestClient, bind, bind_by, filled, filter, search, values},
    modifications::read,
};
use crate::support::{LDAP_BASE, TestServer};

async fn start() -> (TestServer, LdapTestClient) {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = filled(&server).await;
    (server, admin)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disabled_account_has_the_attribute_that_jenkins_reads() {
    let (_server, mut admin) = start().await;
    assert_eq!(read(&mut admin, ANA, "pwdAccountLockedTime").await, "");
    admin.modify(ANA, &[(Replace, ("disabled", "TRUE"))]).await;
    assert_eq!(
        read(&mut admin, ANA, "pwdAccountLockedTime").await,
        "000001010000Z"
    );
    for locked in ["(pwdAccountLockedTime=*)", "(loginDisabled=TRUE)"] {
        assert_eq!(
            admin.found(&format!("(&(uid=*)(!{locked}))")).await,
            "ben gitea"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_binds_as_its_admin_only() {
    let (_server, mut admin) = start().await;
    for (identity, is_own) in [
        ("u:root", true),
        ("dn:CN=root, ou=operators,dc=example,dc=org", true),
        ("u:ana", false),
        (&format!("dn:{ANA}"), false),
        ("ana", false),
    ] {
        let external = SaslCredentials {
            mechanism: "EXTERNAL".to_owned(),
            credentials: identity.into(),
        };
        let code = admin
            .ask(bind_by("", LdapBindCred::SASL(external)))
            .await
            .code;
        let found = admin.search(LDAP_BASE, "(uid=ana)").await.entries.len();
        let expected = if is_own {
            (LdapResultCode::Success, 1)
        } else {
            (LdapResultCode::InvalidCredentials, 0)
        };
        assert_eq!((code, found), expected, "{identity}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_name_provides_the_given_name() {
    let (_server, mut admin) = start().await;
    assert_eq!(read(&mut admin, ANA, "givenName").await, "Ana");
    for (filter, expected) in [
        ("(givenName=ana)", "ana"),
        ("(givenName=*)", "ana ben"),
        ("(givenName=*ima)", ""),
    ] {
        assert_eq!(admin.found(filter).await, expected, "{filter}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn filters_ignore_insignificant_spaces_and_unicode_forms() {
    let (_server, mut admin) = start().await;
    let changes = [
        (Replace, ("cn", "Ana Müller")),
        (Replace, ("sn", "van Berg")),
        (Replace, ("title", "Head  of Außendienst")),
    ];
    admin.modify(ANA, &changes).await;
    let equal = |name: &str, value: &str| LdapFilter::Equality(name.to_owned(), value.to_owned());
    let like = |name: &str, value: &str| LdapFilter::Substring(name.to_owned(), value.into());
    for (condition, expected) in [
        (equal("uid", " ana "), 1),
        (equal("uid", "ana\u{200b}"), 1),
        (equal("uid", "a na"), 0),
        (equal("sn", "van  Berg"), 1),
        (equal("givenName", "Ben "), 1),
        (equal("title", "head of aussendienst"), 1),
        (like("title", "head of auss*"), 1),
        (like("cn", " Ana*"), 1),
        (like("cn", "*Mu\u{308}ller*"), 1),
        (like("cn", "*Muller*"), 0),
    ] {
        let request = LdapSearchRequest {
            filter: condition.clone(),
            ..search(LDAP_BASE, LdapSearchScope::Subtree, "(uid=*)", &[])
        };
        admin.send(LdapOp::SearchRequest(request)).await;
        assert_eq!(
            admin.answer().await.entries.len(),
            expected,
            "{condition:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn attributes_have_second_names_and_oids() {
    let (_server, mut admin) = start().await;
    assert_eq!(
        admin
            .found("(&(userid=ana)(commonName=Ana*)(!(surname=x)))")
            .await,
        "ana"
    );
    let by_oid = LdapSearchRequest {
        filter: LdapFilter::Equality("2.5.4.3".to_owned(), "ana lima".to_owned()),
        ..search(LDAP_BASE, LdapSearchScope::Subtree, "(uid=*)", &["userid"])
    };
    let found = admin
        .ask_with(LdapOp::SearchRequest(by_oid), Vec::new())
        .await;
    assert_eq!(values(&found.entries[0], "uid"), ["ana"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn authelia_finds_groups() {
    let (_server, mut admin) = start().await;
    let filter = format!(
        "(&(|(member={ANA})(uniqueMember={ANA}))(objectClass=groupOfNames)(!(pwdReset=TRUE)))"
    );
    assert_eq!(admin.found(&filter).await, "staff");
}

#[tokio::test(flavor = "multi_thread")]
async fn nextcloud_finds_the_members_of_a_large_group() {
    let (_server, mut admin) = start().await;
    let login = |name: &str| {
        filter(&format!(
            "(&(uid={name})(memberOf={STAFF})(!(nsAccountLock=TRUE)))"
        ))
    };
    let names = (0..2_000)
        .map(|number| format!("p{number}"))
        .chain(["ana".into(), "ben".into()]);
    let substrings = vec![filter("(cn=*a*)"); 1_001];
    for (alternatives, expected) in [
        (
            names.map(|name| login(&name)).collect(),
            (1, LdapResultCode::Success),
        ),
        (substrings, (0, LdapResultCode::AdminLimitExceeded)),
    ] {
        let request = LdapSearchRequest {
            filter: LdapFilter::Or(alternatives),
            ..search(LDAP_BASE, LdapSearchScope::Subtree, "(uid=*)", &["1.1"])
        };
        let answer = admin
            .ask_with(LdapOp::SearchRequest(request), Vec::new())
            .await;
        assert_eq!((answer.entries.len(), answer.result().code), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn values_that_are_not_utf8_do_not_end_the_connection() {
    let server = TestServer::start(AccessMode::Open).await;
    filled(&server).await;
    let mut client = LdapTestClient::stranger(&server).await;
    let searching =
        |filter| LdapOp::SearchRequest(search(LDAP_BASE, LdapSearchScope::Subtree, filter, &[]));
    for (id, request, expected) in [
        (
            1,
            bind(ANA, "sesQQme"),
            (0, LdapResultCode::InvalidCredentials),
        ),
        (
            2,
            searching("(|(userCertificate=QQ)(uid=ana))"),
            (1, LdapResultCode::Success),
        ),
        (3, searching("(!(cn=QQ))"), (0, LdapResultCode::Success)),
    ] {
        // The library encodes only UTF-8, so `QQ` is replaced afterwards.
        let mut bytes = bytes::BytesMut::new();
        LdapCodec::default()
            .encode(LdapMsg::new(id, request), &mut bytes)
            .expect("encoded");
        let at = bytes
            .windows(2)
            .position(|window| window == b"QQ")
            .expect("the placeholder");
        bytes[at..at + 2].copy_from_slice(b"\xe4\xff");
        let stream = client.wire.get_mut();
        stream.write_all(&bytes).await.expect("sent");
        stream.flush().await.expect("sent");
        let answer = client.answer().await;
        assert_eq!((answer.entries.len(), answer.result().code), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn comparisons_know_dns_and_all_entries() {
    let (_server, mut admin) = start().await;
    for (dn, atype, value, expected) in [
        (
            STAFF,
            "member",
            "uid=ana, ou=people, dc=example, dc=org",
            LdapResultCode::CompareTrue,
        ),
        (
            STAFF,
            "member",
            "uid=ben, ou=people, dc=example, dc=org",
            LdapResultCode::CompareFalse,
        ),
        (LDAP_BASE, "dc", "example", LdapResultCode::CompareTrue),
        (
            "ou=People, dc=example,dc=org",
            "ou",
            "groups",
            LdapResultCode::CompareFalse,
        ),
    ] {
        let request = LdapCompareRequest {
            dn: dn.to_owned(),
            atype: atype.to_owned(),
            val: value.into(),
        };
        assert_eq!(
            admin.ask(LdapOp::CompareRequest(request)).await.code,
            expected,
            "{dn} {value}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_root_dse_and_the_schema_are_searched_like_other_entries() {
    let (_server, mut admin) = start().await;
    for (base, filter, selection, name, count) in [
        ("", "(objectClass=*)", "+", "namingContexts", 1),
        ("", "(supportedLDAPVersion=3)", "*", "namingContexts", 1),
        ("", "(cn=x)", "*", "namingContexts", 0),
        (
            "cn=Subschema",
            "(objectClass=subschema)",
            "+",
            "modifyTimestamp",
            1,
        ),
        (
            "cn=Subschema",
            "(objectClass=person)",
            "+",
            "modifyTimestamp",
            0,
        ),
    ] {
        let request = search(base, LdapSearchScope::Base, filter, &[selection]);
        let answer = admin
            .ask_with(LdapOp::SearchRequest(request), Vec::new())
            .await;
        let found: Vec<_> = answer
            .entries
            .iter()
            .flat_map(|entry| values(entry, name))
            .collect();
        assert_eq!(
            (answer.entries.len(), found.len()),
            (count, count),
            "{filter} {selection}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_size_limit_counts_the_base_and_the_units() {
    let (_server, mut admin) = start().await;
    let request = LdapSearchRequest {
        sizelimit: 1,
        ..search(LDAP_BASE, LdapSearchScope::Subtree, "(ou=*)", &[])
    };
    let answer = admin
        .ask_with(LdapOp::SearchRequest(request), Vec::new())
        .await;
    assert_eq!(
        (answer.entries.len(), answer.result().code),
        (1, LdapResultCode::SizeLimitExceeded)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_to_generate_a_password_is_declined() {
    let (_server, mut admin) = start().await;
    let request = LdapExtendedRequest {
        name: OID_PASSWORD_MODIFY.to_owned(),
        value: None,
    };
    assert_eq!(
        admin.ask(LdapOp::ExtendedRequest(request)).await.code,
        LdapResultCode::UnwillingToPerform
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_that_is_the_name_of_its_user_is_rejected() {
    let (_server, mut admin) = start().await;
    for password in ["ana lima", "AnaLima"] {
        let request = LdapPasswordModifyRequest {
            user_identity: Some(ANA.to_owned()),
            old_password: None,
            new_password: Some(password.to_owned()),
        };
        let result = admin.ask(LdapOp::ExtendedRequest(request.into())).await;
        assert_eq!(
            result.code,
            LdapResultCode::ConstraintViolation,
            "{password}"
        );
        assert!(result.message.contains("user's name"), "{password}");
    }
}
