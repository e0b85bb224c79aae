//! Tests of the LDAP interface.
#![allow(
    clippy::wildcard_enum_match_arm,
    reason = "an unexpected message fails the test"
)]

pub(crate) mod client;
mod controls;
mod large_changes;
mod long_lists;
mod modifications;
mod permissions;
mod programs;
mod strangers;

use ldap3_proto::{
    control::LdapControl,
    proto::{
        LdapExtendedRequest, LdapModifyDNRequest, LdapModifyType, LdapOp,
        LdapPasswordModifyRequest, LdapResultCode, LdapSearchRequest, LdapSearchScope, OID_WHOAMI,
    },
};
use quorid_api::proto::{
    CreateTokenRequest, RevokeTokensRequest, revoke_tokens_request::Tokens as Revoked,
    tokens_client::TokensClient,
};
use quorid_runtime::access::AccessMode;
use tokio::net::TcpStream;

use self::client::{LdapTestClient, filled, search, values};
use crate::support::{LDAP_BASE, TestServer};

const ANA: &str = "uid=ana,ou=people,dc=example,dc=org";
const STAFF: &str = "cn=staff,ou=groups,dc=example,dc=org";
const START_TLS: &str = "1.3.6.1.4.1.1466.20037";

#[tokio::test(flavor = "multi_thread")]
async fn a_program_binds_with_a_token_in_place_of_its_password() {
    let servers = TestServer::start_three(AccessMode::Closed).await;
    filled(&servers[0]).await;
    let admin = servers[1].connect_as_admin().await;
    let mut tokens = TokensClient::new(admin);
    let asked = CreateTokenRequest {
        account: "accounts/login:ana".to_owned(),
        ..CreateTokenRequest::default()
    };
    let created = tokens.create_token(asked).await.expect("created");
    let created = created.into_inner();
    let mut clients = Vec::new();
    for server in &servers {
        let mut client = LdapTestClient::stranger(server).await;
        let of_another = client.bind("uid=ben,ou=people,dc=example,dc=org", &created.text);
        assert_eq!(of_another.await, LdapResultCode::InvalidCredentials);
        assert_eq!(
            client.bind(ANA, &created.text).await,
            LdapResultCode::Success
        );
        assert_eq!(client.found("(uid=ana)").await, "ana");
        let phone = (LdapModifyType::Replace, ("telephoneNumber", "112"));
        let refused = client.modify(ANA, &[phone]).await;
        assert_eq!(refused, LdapResultCode::InsufficentAccessRights);
        clients.push(client);
    }
    let id = created.token.expect("a token").id;
    let revoke = RevokeTokensRequest {
        tokens: Some(Revoked::TokenId(id)),
        ..RevokeTokensRequest::default()
    };
    tokens.revoke_tokens(revoke).await.expect("revoked");
    for mut client in clients {
        // A revoked API token is also refused on LDAP connections that are already open.
        let asked = client.search(LDAP_BASE, "(uid=ana)").await;
        assert_eq!(asked.result().code, LdapResultCode::InvalidCredentials);
        let refused = client.bind(ANA, &created.text).await;
        assert_eq!(refused, LdapResultCode::InvalidCredentials);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_clients_that_log_in_can_read() {
    let server = TestServer::start(AccessMode::Closed).await;
    filled(&server).await;
    let mut client = LdapTestClient::stranger(&server).await;
    let asked = client.search(LDAP_BASE, "(uid=ana)").await;
    assert!(asked.entries.is_empty());
    assert_eq!(asked.result().code, LdapResultCode::InsufficentAccessRights);
    for (dn, password, expected) in [
        (ANA, "wrong", LdapResultCode::InvalidCredentials),
        (ANA, "", LdapResultCode::UnwillingToPerform),
        (
            "uid=nobody,dc=example,dc=org",
            "x",
            LdapResultCode::InvalidCredentials,
        ),
        (
            "uid=ana,dc=example,dc=com",
            "sesame",
            LdapResultCode::InvalidCredentials,
        ),
        ("ana", "sesame", LdapResultCode::InvalidDNSyntax),
        (
            "uid=ANA, dc=Example, dc=org",
            "sesame",
            LdapResultCode::Success,
        ),
        (ANA, "sesame", LdapResultCode::Success),
    ] {
        assert_eq!(client.bind(dn, password).await, expected, "{dn}");
    }
    let asked = client.search(LDAP_BASE, "(uid=ana)").await;
    let [ana] = asked.entries.as_slice() else {
        panic!("{:?}", asked.entries);
    };
    assert_eq!(ana.dn, ANA);
    for (name, expected) in [
        ("cn", "Ana Lima"),
        ("sn", "Lima"),
        ("mail", "ana@example.org|a.lima@example.org"),
        ("homeDirectory", "/home/ana"),
        ("memberOf", ""),
        ("userPassword", ""),
    ] {
        assert_eq!(values(ana, name).join("|"), expected, "{name}");
    }
    // After a failed bind, the LDAP connection is unauthenticated again.
    client.bind(ANA, "wrong").await;
    let asked = client.search(LDAP_BASE, "(uid=ana)").await;
    assert_eq!(asked.result().code, LdapResultCode::InsufficentAccessRights);
}

#[tokio::test(flavor = "multi_thread")]
async fn filters_find_the_expected_entries() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut client = filled(&server).await;
    for (filter, expected) in [
        (
            "(objectClass=*)",
            "all ana ben example gitea groups people services staff",
        ),
        ("(uid=ANA)", "ana"),
        ("(cn=ana lima)", "ana"),
        ("(cn=staff)", "staff"),
        ("(mail=A.LIMA@example.org)", "ana"),
        ("(mail=*@example.org)", "ana"),
        ("(cn=*an*im*)", "ana"),
        (r"(cn=Ben \28Jr.\29)", "ben"),
        (
            "(&(uid=ana)(objectClass=posixAccount)(uid=*)(&(uidNumber=*)(!(uidNumber=0))))",
            "ana",
        ),
        ("(&(objectClass=posixAccount)(uid=ben))", ""),
        ("(objectClass=inetOrgPerson)", "ana ben"),
        ("(objectClass=posixGroup)", "staff"),
        ("(uidNumber>=1)", "ana"),
        ("(gidNumber>=1)", "ana staff"),
        ("(uidNumber<=10)", ""),
        ("(member=uid=ana,ou=people,dc=example,dc=org)", "staff"),
        ("(member=cn=staff,ou=groups,dc=example,dc=org)", "all"),
        ("(member=uid=nobody,ou=people,dc=example,dc=org)", ""),
        (
            "(member:1.2.840.113556.1.4.1941:=uid=ana,ou=people,dc=example,dc=org)",
            "all staff",
        ),
        ("(memberUid=ana)", "all staff"),
        (
            "(memberOf=CN=all, OU=groups, dc=example, dc=org)",
            "ana staff",
        ),
        (
            "(&(uid=ana)(memberOf=cn=staff,ou=groups,dc=example,dc=org))",
            "ana",
        ),
        (
            "(&(uid=ben)(memberOf=cn=staff,ou=groups,dc=example,dc=org))",
            "",
        ),
        ("(manager=uid=ana,ou=people,dc=example,dc=org)", "ben"),
        ("(|(uid=ana)(title=head*))", "ana ben"),
        ("(&(cn=staff)(objectClass=posixGroup))", "staff"),
        ("(&(cn=staff)(objectClass=person))", ""),
        ("(&(uid=*)(sn=*))", "ana ben"),
        ("(&(uid=*)(homeDirectory=*))", "ana"),
        // These LDAP attributes are computed and not stored, but search filters can use them too.
        ("(sn=LIMA)", "ana"),
        ("(sn=li*a)", "ana"),
        ("(sn=ana)", ""),
        ("(sn=lim)", ""),
        ("(&(uid=*)(!(sn=lima)))", "ben gitea"),
        ("(homeDirectory=/home/ana)", "ana"),
        ("(homeDirectory=/home/*)", "ana"),
        ("(homeDirectory=/home/ben)", ""),
        ("(homeDirectory=ana)", ""),
        ("(unknown=x)", ""),
        ("(!(unknown=x))", ""),
        ("(&(uid=*)(!(title=*)))", "ana gitea"),
        (
            "(createTimestamp>=20200101000000Z)",
            "all ana ben gitea staff",
        ),
        ("(modifyTimestamp<=20200101000000Z)", ""),
        ("(entryUSN>=1)", "all ana ben gitea staff"),
        ("(description~=everybody)", "all"),
    ] {
        assert_eq!(client.found(filter).await, expected, "{filter}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_are_added_changed_renamed_and_deleted() {
    use LdapModifyType::{Add, Delete, Replace};
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    let ok = LdapResultCode::Success;
    for (dn, changes, expected) in [
        (
            ANA,
            vec![
                (Replace, ("title", "Boss")),
                (Delete, ("mail", "a.lima@example.org")),
            ],
            ok.clone(),
        ),
        (ANA, vec![(Replace, ("departmentNumber", ""))], ok.clone()),
        (
            ANA,
            vec![(Add, ("colour", "red"))],
            LdapResultCode::UndefinedAttributeType,
        ),
        (
            ANA,
            vec![(Add, ("mail", "nobody"))],
            LdapResultCode::InvalidAttributeSyntax,
        ),
        (
            ANA,
            vec![(Replace, ("cn", ""))],
            LdapResultCode::ObjectClassViolation,
        ),
        (
            STAFF,
            vec![(Replace, ("member", "uid=ben,ou=people,dc=example,dc=org"))],
            ok.clone(),
        ),
        (STAFF, vec![(Add, ("memberUid", "gitea"))], ok.clone()),
        (
            STAFF,
            vec![(Add, ("member", "cn=all,ou=groups,dc=example,dc=org"))],
            LdapResultCode::ConstraintViolation,
        ),
        // The modifications in one LDAP request are applied in order.
        (
            STAFF,
            vec![(Delete, ("memberUid", "ben")), (Add, ("memberUid", "ben"))],
            ok.clone(),
        ),
        // An LDAP request changes the members and the other attributes of a group atomically.
        (
            STAFF,
            vec![
                (Replace, ("description", "Nobody sees this")),
                (Add, ("memberUid", "nobody")),
            ],
            LdapResultCode::NoSuchObject,
        ),
        (
            STAFF,
            vec![
                (Replace, ("description", "Everybody")),
                (Delete, ("memberUid", "gitea")),
            ],
            ok.clone(),
        ),
        (
            "uid=nobody,ou=people,dc=example,dc=org",
            vec![(Replace, ("title", "x"))],
            LdapResultCode::NoSuchObject,
        ),
        (
            "uid=ana,ou=services,dc=example,dc=org",
            vec![(Replace, ("title", "x"))],
            LdapResultCode::NoSuchObject,
        ),
        (
            ANA,
            vec![(Delete, ("userPassword", "sesame"))],
            LdapResultCode::UnwillingToPerform,
        ),
        (
            "ou=people,dc=example,dc=org",
            vec![(Replace, ("ou", "x"))],
            LdapResultCode::NamingViolation,
        ),
    ] {
        let code = admin.modify(dn, &changes).await;
        assert_eq!(code, expected, "{dn}: {changes:?}");
    }
    assert_eq!(
        admin.found("(&(title=boss)(!(departmentNumber=*)))").await,
        "ana"
    );
    assert_eq!(
        admin
            .found("(memberOf=cn=staff,ou=groups,dc=example,dc=org)")
            .await,
        "ben"
    );
    assert_eq!(admin.found("(description=nobody*)").await, "");
    assert_eq!(admin.found("(description=everybody)").await, "all staff");
    assert_eq!(
        admin.add(ANA, &[("cn", "Another")]).await,
        LdapResultCode::EntryAlreadyExists
    );

    let renamed = LdapModifyDNRequest {
        dn: ANA.to_owned(),
        newrdn: "uid=anna".to_owned(),
        deleteoldrdn: true,
        new_superior: None,
    };
    assert_eq!(admin.ask(LdapOp::ModifyDNRequest(renamed)).await.code, ok);
    assert_eq!(admin.found("(uid=ann*)").await, "anna");
    let delete = || LdapOp::DelRequest("uid=anna,ou=people,dc=example,dc=org".to_owned());
    assert_eq!(admin.ask(delete()).await.code, ok);
    assert_eq!(admin.ask(delete()).await.code, LdapResultCode::NoSuchObject);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_password_replaces_the_old_one_at_every_server_at_once() {
    let servers = TestServer::start_three(AccessMode::Closed).await;
    filled(&servers[0]).await;
    let mut own = LdapTestClient::stranger(&servers[1]).await;
    let (mut old, ok) = ("sesame".to_owned(), LdapResultCode::Success);
    assert_eq!(own.bind(ANA, &old).await, ok);
    for round in 0..20 {
        let new = format!("sesame {round}");
        let request = LdapPasswordModifyRequest {
            user_identity: None,
            old_password: None,
            new_password: Some(new.clone()),
        };
        let request = LdapExtendedRequest::from(request);
        assert_eq!(own.ask(LdapOp::ExtendedRequest(request)).await.code, ok);
        for server in &servers {
            let mut client = LdapTestClient::stranger(server).await;
            let refused = client.bind(ANA, &old).await;
            assert_eq!(refused, LdapResultCode::InvalidCredentials);
            assert_eq!(client.bind(ANA, &new).await, ok);
        }
        // The LDAP connection on which the password was changed stays logged in.
        assert_eq!(own.found("(uid=ana)").await, "ana");
        old = new;
    }
}

/// Reads all LDAP entries in pages of this size. Returns their names and the number of pages.
async fn read_in_pages(client: &mut LdapTestClient, size: i64) -> (Vec<String>, usize) {
    let (mut cookie, mut seen, mut pages) = (Vec::new(), Vec::new(), 0);
    loop {
        let scope = LdapSearchScope::Subtree;
        let request = search(LDAP_BASE, scope, "(objectClass=*)", &["1.1"]);
        let page = LdapControl::SimplePagedResults { size, cookie };
        let answer = client
            .ask_with(LdapOp::SearchRequest(request), vec![page])
            .await;
        assert!(
            answer
                .entries
                .iter()
                .all(|entry| entry.attributes.is_empty())
        );
        seen.extend(answer.entries.into_iter().map(|entry| entry.dn));
        pages += 1;
        let next = answer.cookie.expect("a page");
        if next.is_empty() {
            return (seen, pages);
        }
        cookie = next;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_have_every_entry_once_and_size_limits_are_reported() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    for (size, expected) in [(5, 2), (2, 5), (1, 9)] {
        let (mut seen, pages) = read_in_pages(&mut admin, size).await;
        assert_eq!((seen.len(), pages), (9, expected), "{size} on a page");
        seen.sort();
        seen.dedup();
        assert_eq!(seen.len(), 9, "{size} on a page");
    }

    let request = LdapSearchRequest {
        sizelimit: 1,
        ..search(LDAP_BASE, LdapSearchScope::Subtree, "(uid=*)", &[])
    };
    let answer = admin
        .ask_with(LdapOp::SearchRequest(request), Vec::new())
        .await;
    assert_eq!(answer.entries.len(), 1);
    assert_eq!(answer.result().code, LdapResultCode::SizeLimitExceeded);

    let critical = LdapControl::Unknown {
        oid: "1.2.3".to_owned(),
        criticality: true,
        value: None,
    };
    let request = search(LDAP_BASE, LdapSearchScope::Base, "(objectClass=*)", &[]);
    let answer = admin
        .ask_with(LdapOp::SearchRequest(request), vec![critical])
        .await;
    let refused = LdapResultCode::UnavailableCriticalExtension;
    assert_eq!(answer.result().code, refused);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_base_entry_is_the_only_child_of_the_root() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    let mut find = async |base: &str, scope: LdapSearchScope| -> Vec<String> {
        let request = LdapOp::SearchRequest(search(base, scope, "(objectClass=*)", &[]));
        let answer = admin.ask_with(request, Vec::new()).await;
        answer.entries.into_iter().map(|entry| entry.dn).collect()
    };
    assert_eq!(find("", LdapSearchScope::OneLevel).await, [LDAP_BASE]);
    let descendants = find("", LdapSearchScope::Children).await;
    assert_eq!(descendants, find(LDAP_BASE, LdapSearchScope::Subtree).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn passwords_need_tls_and_start_tls_gives_it() {
    let server = TestServer::start(AccessMode::Closed).await;
    filled(&server).await;
    let stream = TcpStream::connect(&server.ldap).await.expect("connected");
    let mut client = LdapTestClient::new(stream);
    let needs_tls = LdapResultCode::ConfidentialityRequired;
    assert_eq!(client.bind(ANA, "sesame").await, needs_tls);
    assert_eq!(
        client.search(LDAP_BASE, "(uid=*)").await.result().code,
        needs_tls
    );
    let root = search("", LdapSearchScope::Base, "(objectClass=*)", &[]);
    let answer = client
        .ask_with(LdapOp::SearchRequest(root), Vec::new())
        .await;
    assert!(values(&answer.entries[0], "supportedExtension").contains(&START_TLS.to_owned()));

    let start = LdapExtendedRequest {
        name: START_TLS.to_owned(),
        value: None,
    };
    let started = client.ask(LdapOp::ExtendedRequest(start)).await;
    assert_eq!(started.code, LdapResultCode::Success);
    let plain = client.wire.into_parts().io;
    let mut client = LdapTestClient::new(server.ldap_tls(None, plain).await);
    assert_eq!(client.bind(ANA, "sesame").await, LdapResultCode::Success);
    let who = LdapExtendedRequest {
        name: OID_WHOAMI.to_owned(),
        value: None,
    };
    let LdapOp::ExtendedResponse(who) = client
        .ask_with(LdapOp::ExtendedRequest(who), Vec::new())
        .await
        .last
    else {
        panic!("another answer");
    };
    assert_eq!(who.value, Some(format!("dn:{ANA}").into_bytes()));
}
