//! Fuzz target for LDAP requests with their DNs, filters and controls.

use bytes::BytesMut;
use ldap3_lber::structures::Tag;
use ldap3_proto::{
    LdapCodec,
    control::LdapControl,
    parse_ldap_filter_str,
    proto::{
        LdapAddRequest, LdapBindCred, LdapBindRequest, LdapCompareRequest, LdapDerefAliases,
        LdapExtendedRequest, LdapFilter, LdapModify, LdapModifyDNRequest, LdapModifyRequest,
        LdapModifyType, LdapMsg, LdapOp, LdapPartialAttribute, LdapPasswordModifyRequest,
        LdapSearchRequest, LdapSearchScope, SaslCredentials,
    },
};
use quorid_directory::{ObjectKind, Schema, SearchFilter, Time};
use quorid_formats::ldap::{dn::Dn, parse_time};
use tokio_util::codec::{Decoder as _, Encoder as _};

use super::{
    ber::{octets, sequence, to_bytes},
    connection::{LdapDecodeProgress, LdapRequestDecoder},
    controls::{LdapRequestControls, SUPPORTED},
    entry::AttributeSelection,
    filter::LdapFilterConverter,
    filter_limits::is_bounded,
    matched::shows,
    modifications::{hash, parse_attribute},
    root,
    sorting::LdapSortCursor,
    tree::LdapTreeLayout,
};

/// Fuzz check for LDAP: decodes messages and converts their filters. A parsed DN must not change
/// when it is written and parsed again.
pub fn check(data: &[u8]) {
    let tree = LdapTreeLayout::new("dc=example,dc=org").expect("a name");
    let mut bytes = BytesMut::from(data);
    while let Ok(Some(LdapDecodeProgress::Whole(request))) =
        LdapRequestDecoder::up_to(data.len()).decode(&mut bytes)
    {
        check_request(&tree, &request.op);
        if let Ok(request_controls) =
            LdapRequestControls::new(Schema::builtin(), &request.op, &request.controls)
        {
            exercise_controls(&tree, &request_controls);
        }
    }
}

fn check_request(tree: &LdapTreeLayout, op: &LdapOp) {
    for name in names(op) {
        if let Ok(dn) = Dn::parse(name) {
            let text = dn.to_string();
            assert_eq!(Dn::parse(&text).as_ref(), Ok(&dn), "{text}");
            tree.entry_kind(&dn);
            tree.username(&dn);
        }
    }
    #[allow(
        clippy::wildcard_enum_match_arm,
        reason = "the others are looked at by their names"
    )]
    match op {
        LdapOp::SearchRequest(request) if is_bounded(&request.filter) => {
            condition(tree, &request.filter);
            let selection = AttributeSelection::new(Schema::builtin(), &request.attrs);
            let root = root::root(
                tree,
                &selection.for_search(request.typesonly, Vec::new()),
                1,
            );
            root::entry_matches(&root, &request.filter);
        }
        LdapOp::AddRequest(request) => request.attributes.iter().cloned().for_each(change),
        LdapOp::ModifyRequest(request) => {
            for modify in &request.changes {
                change(modify.modification.clone());
            }
        }
        LdapOp::ExtendedRequest(request) => drop(LdapPasswordModifyRequest::try_from(request)),
        _ => {}
    }
}

fn exercise_controls(tree: &LdapTreeLayout, request_controls: &LdapRequestControls) {
    if let Some(assertion) = &request_controls.assertion {
        condition(tree, assertion);
    }
    shows(
        Schema::builtin(),
        &request_controls.values,
        "mail",
        "ana@example.org",
    );
    if let Some(page) = &request_controls.page
        && let Some(cursor) = LdapSortCursor::from_cookie(&page.cookie)
    {
        assert_eq!(cursor.cookie(), page.cookie);
    }
    if let Some(order) = &request_controls.order {
        drop(order.check(Schema::builtin()));
    }
}

fn condition(tree: &LdapTreeLayout, filter: &LdapFilter) -> SearchFilter {
    let filters = LdapFilterConverter {
        schema: Schema::builtin(),
        tree,
        find: &|_| Ok(None),
        now: Time(0),
        kinds: ObjectKind::ALL,
    };
    filters.condition(filter).expect("nothing is read")
}

fn change(attribute: LdapPartialAttribute) {
    if let Ok(change) = parse_attribute(Schema::builtin(), attribute) {
        for text in &change.values {
            drop(hash(text));
            parse_time(text);
        }
    }
}

fn names(op: &LdapOp) -> Vec<&str> {
    #[allow(clippy::wildcard_enum_match_arm, reason = "the others name nothing")]
    match op {
        LdapOp::BindRequest(request) => vec![&request.dn],
        LdapOp::SearchRequest(request) => vec![&request.base],
        LdapOp::AddRequest(request) => vec![&request.dn],
        LdapOp::ModifyRequest(request) => vec![&request.dn],
        LdapOp::ModifyDNRequest(request) => vec![&request.dn, &request.newrdn],
        LdapOp::DelRequest(dn) => vec![dn],
        LdapOp::CompareRequest(request) => vec![&request.dn],
        _ => Vec::new(),
    }
}

const ANA: &str = "uid=ana,ou=people,dc=example,dc=org";

fn attribute(name: &str, value: &str) -> LdapPartialAttribute {
    LdapPartialAttribute {
        atype: name.to_owned(),
        vals: vec![value.as_bytes().to_vec()],
    }
}

/// Typical LDAP requests of each type except searches, as initial inputs for the fuzzer.
fn requests() -> Vec<LdapOp> {
    let dn = || ANA.to_owned();
    let bind = |dn: &str, cred| {
        LdapOp::BindRequest(LdapBindRequest {
            version: 3,
            dn: dn.to_owned(),
            cred,
        })
    };
    let external = SaslCredentials {
        mechanism: "EXTERNAL".to_owned(),
        credentials: Vec::new(),
    };
    let modify = |operation, name, value| LdapModify {
        operation,
        modification: attribute(name, value),
    };
    vec![
        bind(
            r"uid=a\2Cb,ou=people,dc=example,dc=org",
            LdapBindCred::Simple("secret".to_owned()),
        ),
        bind("", LdapBindCred::SASL(external)),
        LdapOp::AddRequest(LdapAddRequest {
            dn: dn(),
            attributes: vec![
                attribute("objectClass", "posixAccount"),
                attribute("userPassword", "{SSHA}0c0blFTXXNuAMHECS4uxrj3ZieMoWImr"),
            ],
        }),
        LdapOp::ModifyRequest(LdapModifyRequest {
            dn: dn(),
            changes: vec![
                modify(LdapModifyType::Add, "member", ANA),
                modify(LdapModifyType::Delete, "memberUid", "ana"),
                modify(LdapModifyType::Replace, "expires", "20261231180000Z"),
            ],
        }),
        LdapOp::ModifyDNRequest(LdapModifyDNRequest {
            dn: dn(),
            newrdn: r"uid=b\+c".to_owned(),
            deleteoldrdn: true,
            new_superior: Some("ou=people,dc=example,dc=org".to_owned()),
        }),
        LdapOp::DelRequest(dn()),
        LdapOp::CompareRequest(LdapCompareRequest {
            dn: dn(),
            atype: "cn".to_owned(),
            val: b"Ana Lima".to_vec(),
        }),
        LdapOp::AbandonRequest(7),
        LdapOp::UnbindRequest,
        LdapOp::ExtendedRequest(LdapExtendedRequest::from(LdapPasswordModifyRequest {
            user_identity: Some(dn()),
            old_password: Some("old".to_owned()),
            new_password: Some("new".to_owned()),
        })),
    ]
}

/// Example values of the LDAP controls in `SUPPORTED`, in the same order.
fn control_values() -> [Option<Vec<u8>>; SUPPORTED.len()] {
    let texts = |texts: &[&str]| sequence(texts.iter().map(|text| octets(*text)).collect());
    let filter = |text| Tag::from(parse_ldap_filter_str(text).expect("a filter"));
    let keys = sequence(vec![texts(&["sn"]), texts(&["uidNumber"])]);
    let deref = sequence(vec![octets("member"), texts(&["uid", "cn"])]);
    let page = LdapControl::SimplePagedResults {
        size: 100,
        cookie: vec![7; 16],
    };
    // The library encodes the whole LDAP control, but only its value is needed, which is the last
    // part.
    let page = Tag::from(page);
    let Tag::Sequence(mut page) = page else {
        unreachable!("a control is a sequence")
    };
    let Some(Tag::OctetString(page)) = page.inner.pop() else {
        unreachable!("pages have a size")
    };
    [
        Some(page.inner),
        Some(to_bytes(keys)),
        Some(to_bytes(filter("(&(cn=a*)(!(title=b)))"))),
        Some(to_bytes(texts(&["*"]))),
        Some(to_bytes(texts(&["entryUSN"]))),
        Some(to_bytes(sequence(vec![
            filter("(mail=*.org)"),
            filter("(cn=*)"),
        ]))),
        None,
        Some(to_bytes(sequence(vec![deref]))),
        None,
        None,
    ]
}

/// Initial inputs for the LDAP fuzz target: requests of each type, typical searches, and all
/// controls.
pub fn seeds() -> Vec<Vec<u8>> {
    let searches = [
        "(&(uid=ana)(objectClass=posixAccount)(uid=*)(&(uidNumber=*)(!(uidNumber=0))))",
        "(|(createTimestamp>=20260101000000Z)(modifyTimestamp<=20260101000000.1+0100))",
        "(|(memberUid=u)(member:1.2.840.113556.1.4.1941:=x))",
        "(|(entryUUID=019a0000-0000-7000-8000-000000000000)(entryUSN>=7))",
        "(|(sn=li*)(homeDirectory=/home/ana)(nsAccountLock=TRUE))",
        "(cn=a*b*c)",
    ];
    let searches = searches.map(|filter| parse_ldap_filter_str(filter).expect("a filter"));
    let staff = "cn=staff,ou=groups,dc=example,dc=org".to_owned();
    let staff = LdapFilter::Equality("memberOf".to_owned(), staff);
    let search = |filter| {
        LdapOp::SearchRequest(LdapSearchRequest {
            base: "dc=example,dc=org".to_owned(),
            scope: LdapSearchScope::Subtree,
            aliases: LdapDerefAliases::Never,
            sizelimit: 0,
            timelimit: 0,
            typesonly: false,
            filter,
            attrs: vec!["uid".to_owned(), "+".to_owned()],
        })
    };
    let encode = |(op, controls)| {
        let mut bytes = BytesMut::new();
        let message = LdapMsg::new_with_ctrls(1, op, controls);
        let mut codec = LdapCodec::default();
        codec.encode(message, &mut bytes).expect("encoded");
        bytes.to_vec()
    };
    let controls = SUPPORTED.into_iter().zip(control_values());
    let controls = controls.flat_map(|(oid, value)| {
        let control = LdapControl::Unknown {
            oid: oid.to_owned(),
            criticality: true,
            value,
        };
        let with_control = |op| (op, vec![control.clone()]);
        [search(staff.clone()), LdapOp::DelRequest(ANA.to_owned())].map(with_control)
    });
    let plain = requests().into_iter().chain(searches.map(search));
    let plain = plain.map(|op| (op, Vec::new()));
    plain.chain(controls).map(encode).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn initial_inputs_pass_the_check() {
        for seed in seeds() {
            check(&seed);
        }
    }

    #[test]
    fn every_control_is_decoded_from_its_initial_input() {
        let (mut read, mut bytes) = (0, BytesMut::new());
        for seed in seeds() {
            bytes.extend(seed);
            let decoded = LdapRequestDecoder::up_to(bytes.len()).decode(&mut bytes);
            let Ok(Some(LdapDecodeProgress::Whole(request))) = decoded else {
                panic!("a seed is no request: {decoded:?}");
            };
            let understood =
                LdapRequestControls::new(Schema::builtin(), &request.op, &request.controls).is_ok();
            read += usize::from(understood && !request.controls.is_empty());
        }
        // The test tries each LDAP control with a search and with a deletion, because some controls
        // are valid for only one of the two.
        assert_eq!(read, 9);
    }
}

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("ldap_requests", check, seeds);
}
