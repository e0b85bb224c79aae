//! Tests that a modification does what RFC 4511 says, or is refused.

use ldap3_proto::{
    control::LdapControl,
    proto::{
        LdapAddRequest, LdapModify, LdapModifyDNRequest, LdapModifyRequest,
        LdapModifyType::{self, Add, Delete, Replace},
        LdapOp,
        LdapResultCode::{
            self, AttributeOrValueExists, ConstraintViolation, NamingViolation, NoSuchAttribute,
            NoSuchObject, NotALlowedOnRDN, ObjectClassViolation, Success, UnwillingToPerform,
        },
        LdapSearchScope,
    },
};
use quorid_runtime::access::AccessMode;

use super::{
    ANA, STAFF,
    client::{LdapTestClient, attribute, filled, search, values},
};
use crate::support::TestServer;

const ALL: &str = "cn=all,ou=groups,dc=example,dc=org";
const BEN: &str = "uid=ben,ou=people,dc=example,dc=org";
const CLEO: &str = "uid=cleo,ou=people,dc=example,dc=org";

/// Entry, its modifications, their result, and an attribute with its values afterwards.
type Step<'a> = (
    &'a str,
    &'a [(LdapModifyType, (&'a str, &'a str))],
    LdapResultCode,
    (&'a str, &'a str),
);

/// Returns the sorted values of an entry's attribute, separated by `|`.
pub(super) async fn read(client: &mut LdapTestClient, dn: &str, name: &str) -> String {
    let request = search(dn, LdapSearchScope::Base, "(objectClass=*)", &[name]);
    let answer = client
        .ask_with(LdapOp::SearchRequest(request), Vec::new())
        .await;
    let mut values = values(answer.entries.first().expect(dn), name);
    values.sort();
    values.join("|")
}

async fn run(steps: &[Step<'_>]) {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    for (dn, changes, code, (name, expected)) in steps {
        assert_eq!(admin.modify(dn, changes).await, *code, "{changes:?}");
        assert_eq!(read(&mut admin, dn, name).await, *expected, "{changes:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_modification_does_not_rename_an_entry() {
    run(&[
        (
            STAFF,
            &[(Add, ("cn", "devs"))],
            ConstraintViolation,
            ("cn", "staff"),
        ),
        (
            STAFF,
            &[(Replace, ("cn", "devs"))],
            NotALlowedOnRDN,
            ("cn", "staff"),
        ),
        (
            STAFF,
            &[(Replace, ("cn", "staff"))],
            Success,
            ("cn", "staff"),
        ),
        (
            ANA,
            &[(Replace, ("userid", "anna"))],
            NotALlowedOnRDN,
            ("uid", "ana"),
        ),
        (
            ANA,
            &[(Delete, ("uid", ""))],
            NotALlowedOnRDN,
            ("uid", "ana"),
        ),
        (ANA, &[(Replace, ("uid", "ana"))], Success, ("uid", "ana")),
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn adding_a_value_does_not_replace_the_only_one() {
    run(&[
        (
            BEN,
            &[(Add, ("title", "Boss"))],
            ConstraintViolation,
            ("title", "Head of IT"),
        ),
        (
            BEN,
            &[(Add, ("title", "Boss")), (Delete, ("title", "head of it"))],
            Success,
            ("title", "Boss"),
        ),
        // A value that is only computed may be deleted, or replaced by adding one.
        (
            ANA,
            &[(Delete, ("sn", "Lima")), (Add, ("sn", "Ro"))],
            Success,
            ("sn", "Ro"),
        ),
        (
            ANA,
            &[(Add, ("homeDirectory", "/srv/ana"))],
            Success,
            ("homeDirectory", "/srv/ana"),
        ),
        (
            ANA,
            &[
                (Delete, ("cn", "Ana Lima")),
                (Add, ("cn", "Ana Ro")),
                (Delete, ("displayName", "Ana Lima")),
                (Add, ("displayName", "Ana Ro")),
            ],
            Success,
            ("givenName", "Ana"),
        ),
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_is_neither_added_twice_nor_deleted_when_it_is_missing() {
    run(&[
        (
            BEN,
            &[(Delete, ("title", "Cook")), (Add, ("title", "Boss"))],
            NoSuchAttribute,
            ("title", "Head of IT"),
        ),
        (
            BEN,
            &[(Delete, ("description", ""))],
            NoSuchAttribute,
            ("description", ""),
        ),
        (
            BEN,
            &[(Replace, ("description", ""))],
            Success,
            ("description", ""),
        ),
        (
            BEN,
            &[(Add, ("manager", ANA))],
            AttributeOrValueExists,
            ("manager", ANA),
        ),
        (BEN, &[(Delete, ("manager", ANA))], Success, ("manager", "")),
        (
            STAFF,
            &[(Add, ("member", ANA))],
            AttributeOrValueExists,
            ("member", ANA),
        ),
        (
            STAFF,
            &[(Delete, ("member", BEN))],
            NoSuchAttribute,
            ("member", ANA),
        ),
        (
            STAFF,
            &[(Add, ("member", BEN)), (Add, ("memberUid", "ben"))],
            Success,
            ("memberUid", "ana|ben"),
        ),
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_permissive_modify_control_allows_both() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    let changes = [
        (Add, ("member", ANA)),
        (Delete, ("member", BEN)),
        (Delete, ("description", "x")),
    ];
    let changes = changes.map(|(operation, pair)| LdapModify {
        operation,
        modification: attribute(pair),
    });
    let request = LdapModifyRequest {
        dn: STAFF.to_owned(),
        changes: changes.into(),
    };
    let control = LdapControl::Unknown {
        oid: "1.2.840.113556.1.4.1413".to_owned(),
        criticality: true,
        value: None,
    };
    let answer = admin
        .ask_with(LdapOp::ModifyRequest(request), vec![control])
        .await;
    assert_eq!(answer.result().code, Success);
    assert_eq!(read(&mut admin, STAFF, "member").await, ANA);
}

#[tokio::test(flavor = "multi_thread")]
async fn of_clients_that_replace_the_same_old_value_at_once_exactly_one_succeeds() {
    let servers = TestServer::start_three(AccessMode::Closed).await;
    filled(&servers[0]).await;
    let tries = (0..6).map(async |number| {
        let mut client = LdapTestClient::admin(&servers[number % 3]).await;
        let (title, phone) = (format!("Boss {number}"), format!("11{number}"));
        assert_eq!(
            client
                .modify(BEN, &[(Add, ("telephoneNumber", &phone))])
                .await,
            Success
        );
        client
            .modify(
                BEN,
                &[(Delete, ("title", "Head of IT")), (Add, ("title", &title))],
            )
            .await
    });
    let mut codes = futures_util::future::join_all(tries).await;
    codes.retain(|code| *code != NoSuchAttribute);
    assert_eq!(codes, [Success]);
    let mut admin = LdapTestClient::admin(&servers[0]).await;
    assert_eq!(
        read(&mut admin, BEN, "telephoneNumber").await,
        "110|111|112|113|114|115"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_of_member_uid_keep_nested_groups() {
    let both = format!("{STAFF}|{BEN}");
    run(&[
        (
            ALL,
            &[(Replace, ("memberUid", "ana|ben"))],
            Success,
            ("member", &both),
        ),
        (
            ALL,
            &[(Replace, ("memberUid", "ben"))],
            UnwillingToPerform,
            ("member", &both),
        ),
        (
            ALL,
            &[(Delete, ("memberUid", "ana"))],
            UnwillingToPerform,
            ("member", &both),
        ),
        (
            ALL,
            &[(Add, ("memberUid", "ana"))],
            AttributeOrValueExists,
            ("member", &both),
        ),
        (
            ALL,
            &[(Replace, ("memberUid", "ana"))],
            Success,
            ("member", STAFF),
        ),
        (
            ALL,
            &[(Replace, ("member", "CN=Staff,ou=groups,dc=example,dc=org"))],
            Success,
            ("member", STAFF),
        ),
        (
            ALL,
            &[
                (Replace, ("member", BEN)),
                (Add, ("member", "cn=STAFF,ou=groups,dc=example,dc=org")),
            ],
            Success,
            ("member", &both),
        ),
        (
            ALL,
            &[(Replace, ("member", "cn=staff"))],
            NoSuchObject,
            ("member", &both),
        ),
        (
            ALL,
            &[(Replace, ("member", ANA)), (Replace, ("memberUid", "ana"))],
            Success,
            ("member", ANA),
        ),
        (
            ALL,
            &[(Replace, ("member", BEN)), (Replace, ("memberUid", "ben"))],
            Success,
            ("member", BEN),
        ),
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_group_number_of_an_account_does_not_change_its_user_id() {
    run(&[
        (
            ANA,
            &[(Replace, ("gidNumber", "100"))],
            ConstraintViolation,
            ("uidNumber", "65536"),
        ),
        (
            ANA,
            &[(Delete, ("gidNumber", ""))],
            ConstraintViolation,
            ("uidNumber", "65536"),
        ),
        (
            ANA,
            &[(Replace, ("gidNumber", "65536"))],
            Success,
            ("uidNumber", "65536"),
        ),
        (
            BEN,
            &[(Add, ("gidNumber", "100"))],
            ConstraintViolation,
            ("uidNumber", ""),
        ),
        (
            BEN,
            &[(Add, ("uidNumber", "1001")), (Add, ("gidNumber", "65537"))],
            Success,
            ("memberOf", &format!("{ALL}|{STAFF}")),
        ),
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_classes_is_made_or_refused() {
    run(&[
        (
            ANA,
            &[(Delete, ("objectClass", "posixAccount"))],
            ObjectClassViolation,
            ("uidNumber", "65536"),
        ),
        (
            ANA,
            &[(Replace, ("objectClass", "inetOrgPerson"))],
            ObjectClassViolation,
            ("uidNumber", "65536"),
        ),
        (
            ANA,
            &[(Add, ("objectClass", "sambaSamAccount"))],
            ObjectClassViolation,
            ("uidNumber", "65536"),
        ),
        (
            ANA,
            &[(Replace, ("objectClass", "inetOrgPerson|posixAccount"))],
            Success,
            ("uidNumber", "65536"),
        ),
        (
            ANA,
            &[
                (Delete, ("objectClass", "posixAccount")),
                (Delete, ("uidNumber", "")),
            ],
            Success,
            ("uidNumber", ""),
        ),
        (
            BEN,
            &[(Add, ("objectClass", "posixAccount"))],
            Success,
            ("uidNumber", "65538"),
        ),
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tools_create_unix_users_in_an_existing_group() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    let cleo = |group| {
        [
            ("objectClass", "posixAccount"),
            ("cn", "Cleo"),
            ("uidNumber", "20101"),
            ("gidNumber", group),
        ]
    };
    assert_eq!(admin.add(CLEO, &cleo("30001")).await, ConstraintViolation);
    assert_eq!(admin.found("(uid=cleo)").await, "");
    let staff = read(&mut admin, STAFF, "gidNumber").await;
    assert_eq!(admin.add(CLEO, &cleo(&staff)).await, Success);
    assert_eq!(read(&mut admin, STAFF, "memberUid").await, "ana|cleo");
    assert_eq!(read(&mut admin, CLEO, "uidNumber").await, "20101");
}

#[tokio::test(flavor = "multi_thread")]
async fn placeholders_of_keycloak_are_no_values() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    let (ops, nobody) = (
        "cn=ops,ou=groups,dc=example,dc=org",
        "cn=empty-membership-placeholder",
    );
    assert_eq!(
        admin
            .add(ops, &[("member", &format!("{nobody}|{ops}| "))])
            .await,
        Success
    );
    assert_eq!(
        admin.modify(STAFF, &[(Replace, ("member", nobody))]).await,
        Success
    );
    assert_eq!(
        admin
            .found("(memberOf=cn=staff,ou=groups,dc=example,dc=org)")
            .await,
        ""
    );
    assert_eq!(admin.add(CLEO, &[("cn", " "), ("sn", " ")]).await, Success);
    let changes = [(Replace, ("cn", " ")), (Replace, ("sn", "Moss"))];
    assert_eq!(admin.modify(CLEO, &changes).await, Success);
    assert_eq!(admin.found("(&(cn=cleo)(sn=Moss))").await, "cleo");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_entry_is_stored_without_its_invalid_descriptive_values() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    let attributes = [
        ("cn", "Cleo Moss|C. Moss"),
        ("telephoneNumber", "ask Ana|+1 425 555 0100 ext. 12"),
        ("manager", "uid=later,ou=people,dc=example,dc=org"),
        ("userPassword", "{ana}1234567"),
    ];
    let request = LdapAddRequest {
        dn: CLEO.to_owned(),
        attributes: attributes.map(attribute).into(),
    };
    let result = admin.ask(LdapOp::AddRequest(request)).await;
    assert_eq!(result.code, Success, "{}", result.message);
    for name in ["cn", "telephoneNumber", "manager"] {
        assert!(result.message.contains(name), "{}", result.message);
    }
    assert_eq!(
        read(&mut admin, CLEO, "telephoneNumber").await,
        "+1 425 555 0100 x12"
    );
    assert_eq!(
        LdapTestClient::stranger(&server)
            .await
            .bind(CLEO, "{ana}1234567")
            .await,
        Success
    );

    let dora = "uid=dora,ou=people,dc=example,dc=org";
    for (dn, attribute, expected) in [
        (
            dora,
            ("expires", "soon"),
            LdapResultCode::InvalidAttributeSyntax,
        ),
        (dora, ("uid", "eve"), NamingViolation),
        (
            "uid=dora,ou=nothing,dc=example,dc=org",
            ("sn", "Lund"),
            NoSuchObject,
        ),
        (
            "cn=dora,ou=people,dc=example,dc=org",
            ("sn", "Lund"),
            NamingViolation,
        ),
    ] {
        assert_eq!(
            admin.add(dn, &[("cn", "Dora"), attribute]).await,
            expected,
            "{dn} {attribute:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn renamed_entries_keep_their_home_directory_and_may_have_separators_in_their_names() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    for (dn, newrdn) in [(ANA, "uid=ana-lima"), (ALL, r"cn=R/D: Lisbon\, Porto")] {
        let (dn, newrdn) = (dn.to_owned(), newrdn.to_owned());
        let request = LdapModifyDNRequest {
            dn,
            newrdn,
            deleteoldrdn: true,
            new_superior: None,
        };
        assert_eq!(
            admin.ask(LdapOp::ModifyDNRequest(request)).await.code,
            Success
        );
    }
    let (ana, group) = (
        ANA.replace("ana", "ana-lima"),
        r"cn=R/D: Lisbon\, Porto,ou=groups,dc=example,dc=org",
    );
    assert_eq!(read(&mut admin, &ana, "homeDirectory").await, "/home/ana");
    assert_eq!(read(&mut admin, STAFF, "memberOf").await, group);
    assert_eq!(read(&mut admin, group, "memberUid").await, "ana-lima");
}
