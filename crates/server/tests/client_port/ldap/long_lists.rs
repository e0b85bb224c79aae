//! Tests of groups with more members than the server keeps in memory with an LDAP entry.

use futures_util::future::join_all;
use ldap3_proto::{
    control::LdapControl,
    proto::{LdapCompareRequest, LdapModifyType, LdapOp, LdapResultCode, LdapSearchScope},
};
use quorid_runtime::access::AccessMode;

use super::client::{LdapTestClient, filled, search, values};
use crate::support::{LDAP_BASE, TestServer};

/// Number of members of the test group, more than twice as many as the server loads together with
/// an LDAP entry.
const MEMBERS: usize = 2_500;
const CLIENTS: usize = 25;
pub(super) const MANY: &str = "cn=many,ou=groups,dc=example,dc=org";

pub(super) fn dn(number: usize) -> String {
    format!("uid=p{number},ou=people,dc=example,dc=org")
}

pub(super) async fn add_users(server: &TestServer, count: usize) {
    let clients = (0..CLIENTS).map(|client| async move {
        let mut admin = LdapTestClient::admin(server).await;
        for number in (client..count).step_by(CLIENTS) {
            let code = admin.add(&dn(number), &[("cn", "Somebody")]).await;
            assert_eq!(code, LdapResultCode::Success, "{number}");
        }
    });
    join_all(clients).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make long-tests"]
async fn all_members_of_a_large_group_are_found() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    add_users(&server, MEMBERS).await;
    let ok = LdapResultCode::Success;
    // The account ana is a member of this group twice: directly, and through the group staff.
    let named = [("member", super::ANA), ("description", "All of them")];
    assert_eq!(admin.add(MANY, &named).await, ok);
    let everybody: Vec<_> = (0..MEMBERS)
        .map(dn)
        .chain([super::STAFF.to_owned()])
        .collect();
    let change = [(LdapModifyType::Add, ("member", &*everybody.join("|")))];
    assert_eq!(admin.modify(MANY, &change).await, ok);

    let request = || search(LDAP_BASE, LdapSearchScope::Subtree, "(cn=many)", &["*"]);
    let answer = admin
        .ask_with(LdapOp::SearchRequest(request()), Vec::new())
        .await;
    let [many] = answer.entries.as_slice() else {
        panic!("{} entries", answer.entries.len());
    };
    assert_eq!(many.dn, MANY);
    assert_eq!(values(many, "description"), ["All of them"]);
    for (name, expected) in [
        ("member", MEMBERS + 2),
        ("uniqueMember", MEMBERS + 2),
        ("memberUid", MEMBERS + 1),
    ] {
        let mut members = values(many, name);
        members.sort();
        members.dedup();
        assert_eq!(members.len(), expected, "{name}");
    }
    assert!(values(many, "member").contains(&dn(MEMBERS - 1)));
    assert!(values(many, "memberUid").contains(&"ana".to_owned()));

    // The LDAP control for matched values returns only one member of the group:
    // (member=uid=p7,...).
    let seventh = dn(7);
    let condition = [
        &b"\x04\x06member\x04"[..],
        &[length(&seventh)],
        seventh.as_bytes(),
    ]
    .concat();
    let condition = [&[0xa3, length(&condition)], &*condition].concat();
    let only = LdapControl::Unknown {
        oid: "1.2.826.0.1.3344810.2.3".to_owned(),
        criticality: true,
        value: Some([&[0x30, length(&condition)], &*condition].concat()),
    };
    let answer = admin
        .ask_with(LdapOp::SearchRequest(request()), vec![only])
        .await;
    assert_eq!(values(&answer.entries[0], "member"), [seventh]);
    assert_eq!(values(&answer.entries[0], "cn").len(), 0);

    // For large groups, the server does not support the LDAP dereference control, which returns
    // attributes of members.
    let deref = |criticality| LdapControl::Unknown {
        oid: "1.3.6.1.4.1.4203.666.5.16".to_owned(),
        criticality,
        value: Some(b"\x30\x0f\x30\x0d\x04\x06member\x30\x03\x04\x01u".to_vec()),
    };
    for (is_critical, expected) in [
        (false, LdapResultCode::Success),
        (true, LdapResultCode::UnavailableCriticalExtension),
    ] {
        let request = search(LDAP_BASE, LdapSearchScope::Subtree, "(cn=many)", &["cn"]);
        let answer = admin
            .ask_with(LdapOp::SearchRequest(request), vec![deref(is_critical)])
            .await;
        assert_eq!(answer.entries.len(), usize::from(!is_critical));
        assert_eq!(answer.result().code, expected);
    }

    // Nor does it return the members of a large group to which a small group refers.
    let outer = "cn=outer,ou=groups,dc=example,dc=org";
    assert_eq!(admin.add(outer, &[("member", MANY)]).await, ok);
    let nested = LdapControl::Unknown {
        oid: "1.3.6.1.4.1.4203.666.5.16".to_owned(),
        criticality: true,
        value: Some(b"\x30\x14\x30\x12\x04\x06member\x30\x08\x04\x06member".to_vec()),
    };
    let request = search(LDAP_BASE, LdapSearchScope::Subtree, "(cn=outer)", &["cn"]);
    let answer = admin
        .ask_with(LdapOp::SearchRequest(request), vec![nested])
        .await;
    assert_eq!(
        answer.result().code,
        LdapResultCode::UnavailableCriticalExtension
    );

    // The lowest member of the large group, cn=staff, sorts before that of staff, uid=ana.
    let by_member = LdapControl::Unknown {
        oid: "1.2.840.113556.1.4.473".to_owned(),
        criticality: true,
        value: Some(b"\x30\x0a\x30\x08\x04\x06member".to_vec()),
    };
    let request = search(
        LDAP_BASE,
        LdapSearchScope::Subtree,
        "(|(cn=many)(cn=staff))",
        &["cn"],
    );
    let answer = admin
        .ask_with(LdapOp::SearchRequest(request), vec![by_member])
        .await;
    let dns: Vec<_> = answer
        .entries
        .iter()
        .map(|entry| entry.dn.as_str())
        .collect();
    assert_eq!(dns, [MANY, super::STAFF]);

    for (member, expected) in [
        (dn(2_400), LdapResultCode::CompareTrue),
        (dn(MEMBERS), LdapResultCode::CompareFalse),
    ] {
        let compare = LdapCompareRequest {
            dn: MANY.to_owned(),
            atype: "member".to_owned(),
            val: member.into_bytes(),
        };
        let result = admin.ask(LdapOp::CompareRequest(compare)).await;
        assert_eq!(result.code, expected);
    }
    // Replacing the list of members by a single one removes all other members.
    let change = [(LdapModifyType::Replace, ("member", super::ANA))];
    assert_eq!(admin.modify(MANY, &change).await, ok);
    assert_eq!(admin.found(&format!("(memberOf={MANY})")).await, "ana");
}

fn length(value: impl AsRef<[u8]>) -> u8 {
    u8::try_from(value.as_ref().len()).expect("short")
}
