//! Groups whose members come in ranges. Only Windows sends them unasked, so the server is a mock.

use futures_util::{SinkExt as _, StreamExt as _};
use ldap3_proto::{
    LdapCodec,
    proto::{
        LdapMsg, LdapOp, LdapPartialAttribute, LdapResult, LdapResultCode, LdapSearchRequest,
        LdapSearchResultEntry,
    },
};
use serde_json::json;
use tokio::net::TcpListener;
use tokio_util::codec::Framed;

use crate::directory::{CliTestCluster, words};

const USERS: [&str; 3] = ["ana", "ben", "cy"];

fn entry(dn: &str, attributes: &[(&str, &str)]) -> LdapSearchResultEntry {
    let attributes = attributes.iter().map(|(name, value)| LdapPartialAttribute {
        atype: (*name).to_owned(),
        vals: vec![value.as_bytes().to_vec()],
    });
    LdapSearchResultEntry {
        dn: dn.to_owned(),
        attributes: attributes.collect(),
    }
}

/// Answers a search. Each range has one member, and `ranges` names the ranges that the server has.
fn answer(request: &LdapSearchRequest, ranges: &[&str]) -> Vec<LdapSearchResultEntry> {
    let dn = |user: &str| format!("uid={user},dc=corp");
    let group = |index: usize| {
        let member = dn(USERS[index]);
        let range = ranges.get(index).map(|range| (*range, member.as_str()));
        let attributes = [("objectClass", "group"), ("cn", "staff")]
            .into_iter()
            .chain(range);
        entry("cn=staff,dc=corp", &attributes.collect::<Vec<_>>())
    };
    match (request.base.as_str(), request.attrs[0].as_str()) {
        ("", _) => Vec::new(),
        (_, "member;range=1-*") => vec![group(1)],
        (_, "member;range=2-*") => vec![group(2)],
        _ => {
            let users = USERS.map(|user| entry(&dn(user), &[("cn", user)]));
            let is_for_groups = format!("{:?}", request.filter).contains("group");
            if is_for_groups {
                vec![group(0)]
            } else {
                users.to_vec()
            }
        }
    }
}

/// Serves one connection. Returns the server's URL.
async fn serve(ranges: &'static [&'static str]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("ldap://{}", listener.local_addr().expect("an address"));
    tokio::spawn(async move {
        let (stream, _) = listener.accept().await.expect("a client");
        let mut wire = Framed::new(stream, LdapCodec::default());
        while let Some(Ok(LdapMsg {
            msgid,
            op: LdapOp::SearchRequest(request),
            ..
        })) = wire.next().await
        {
            let done = LdapOp::SearchResultDone(LdapResult {
                code: LdapResultCode::Success,
                matcheddn: String::new(),
                message: String::new(),
                referral: Vec::new(),
            });
            let entries = answer(&request, ranges).into_iter();
            for op in entries.map(LdapOp::SearchResultEntry).chain([done]) {
                let ctrl = Vec::new();
                wire.send(LdapMsg { msgid, op, ctrl }).await.expect("sent");
            }
        }
    });
    url
}

#[tokio::test(flavor = "multi_thread")]
async fn all_ranges_are_read_or_nothing_changes() {
    let cluster = CliTestCluster::start().await;
    for (ranges, exit) in [
        (
            &["member;range=0-0", "member;range=1-1", "member;range=2-*"][..],
            0,
        ),
        (&["member;range=0-0", "member;range=1-1"], 5),
        (&["member;range=0-0", "member;range=0-0"], 5),
        (&["member;range=0-0", "member;range=2-*"], 5),
        (&["member;range=0-x"], 5),
    ] {
        let url = serve(ranges).await;
        let command = format!("migrate ldap {url} --without-tls --base dc=corp --delete");
        let output = cluster.run(&words(&command));
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(exit), "{ranges:?}: {errors}");
        assert_eq!(
            cluster.lookup("cy")["groups"],
            json!(["staff"]),
            "{ranges:?}"
        );
    }
}
