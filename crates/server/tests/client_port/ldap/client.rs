//! LDAP client for tests of the server's LDAP interface.

use std::io;

use bytes::{Buf as _, BytesMut};
use futures_util::{SinkExt as _, StreamExt as _};
use ldap3_lber::{
    Parser,
    structure::{PL, StructureTag},
};
use ldap3_proto::{
    LdapCodec,
    control::LdapControl,
    parse_ldap_filter_str,
    proto::{
        LdapAddRequest, LdapBindCred, LdapBindRequest, LdapDerefAliases, LdapFilter,
        LdapMatchingRuleAssertion, LdapModify, LdapModifyRequest, LdapModifyType, LdapMsg, LdapOp,
        LdapPartialAttribute, LdapResult, LdapResultCode, LdapSearchRequest, LdapSearchResultEntry,
        LdapSearchScope, SaslCredentials,
    },
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::codec::{Decoder, Encoder, Framed};

use super::{ANA, STAFF};
use crate::support::{LDAP_BASE, TestServer};

/// Encoder and decoder of LDAP messages. Encoding uses the codec of the LDAP library. Controls are
/// decoded here, because the library rejects controls without optional parts, and drops unknown
/// ones.
pub(super) struct LdapTestCodec;

/// An LDAP message, and its controls as pairs of name and value.
type LdapMessageWithControls = (LdapMsg, Vec<(String, Vec<u8>)>);

impl Decoder for LdapTestCodec {
    type Item = LdapMessageWithControls;
    type Error = io::Error;

    fn decode(&mut self, bytes: &mut BytesMut) -> io::Result<Option<LdapMessageWithControls>> {
        let Ok((rest, message)) = Parser::default().parse(bytes) else {
            return Ok(None);
        };
        let size = bytes.len() - rest.len();
        bytes.advance(size);
        let heard = heard(message).ok_or_else(|| io::Error::other("no message of LDAP"));
        heard.map(Some)
    }
}

impl Encoder<LdapMsg> for LdapTestCodec {
    type Error = io::Error;

    fn encode(&mut self, message: LdapMsg, bytes: &mut BytesMut) -> io::Result<()> {
        LdapCodec::default().encode(message, bytes)
    }
}

fn heard(message: StructureTag) -> Option<LdapMessageWithControls> {
    let (class, id) = (message.class, message.id);
    let mut parts = message.expect_constructed()?;
    let controls = match parts.len() {
        3 => parts.pop()?.expect_constructed()?,
        _ => Vec::new(),
    };
    let control = |control: StructureTag| {
        let mut parts = control.expect_constructed()?.into_iter();
        let name = String::from_utf8(parts.next()?.expect_primitive()?).ok()?;
        Some((name, parts.last()?.expect_primitive()?))
    };
    let payload = PL::C(parts);
    let message = LdapMsg::try_from(StructureTag { class, id, payload }).ok()?;
    Some((
        message,
        controls.into_iter().map(control).collect::<Option<_>>()?,
    ))
}

/// Returns the cookie for the next page, if the LDAP response has a control for paged results.
fn cookie(controls: &[(String, Vec<u8>)]) -> Option<Vec<u8>> {
    let mut controls = controls.iter();
    let (_, page) = controls.find(|(name, _)| name == "1.2.840.113556.1.4.319")?;
    let (_, page) = Parser::default().parse(page).ok()?;
    page.expect_constructed()?.pop()?.expect_primitive()
}

pub(super) trait LdapTestByteStream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> LdapTestByteStream for T {}

pub(crate) struct LdapTestClient {
    pub(super) wire: Framed<Box<dyn LdapTestByteStream>, LdapTestCodec>,
    sent: i32,
    answered: i32,
}

/// Answer to an LDAP request: the entries that were found, and the final message.
pub(crate) struct LdapTestResponse {
    pub(crate) entries: Vec<LdapSearchResultEntry>,
    pub(super) last: LdapOp,
    /// LDAP controls of the answer as pairs of name and value, including the controls of entries.
    pub(super) controls: Vec<(String, Vec<u8>)>,
    /// Cookie for the next page, if the LDAP search uses paged results.
    pub(crate) cookie: Option<Vec<u8>>,
}

impl LdapTestClient {
    pub(super) fn new(stream: impl LdapTestByteStream + 'static) -> Self {
        Self {
            wire: Framed::new(Box::new(stream), LdapTestCodec),
            sent: 0,
            answered: 0,
        }
    }

    pub(crate) async fn stranger(server: &TestServer) -> Self {
        Self::new(server.ldap_stream(None).await)
    }

    pub(crate) async fn admin(server: &TestServer) -> Self {
        let files = server.ca.admin("root");
        let mut client = Self::new(server.ldap_stream(Some(&files)).await);
        let external = LdapBindCred::SASL(SaslCredentials {
            mechanism: "EXTERNAL".to_owned(),
            credentials: Vec::new(),
        });
        let bound = client.ask(bind_by("", external)).await;
        assert_eq!(bound.code, LdapResultCode::Success);
        client
    }

    pub(crate) async fn ask_with(
        &mut self,
        op: LdapOp,
        controls: Vec<LdapControl>,
    ) -> LdapTestResponse {
        self.send_with(op, controls).await;
        self.answer().await
    }

    /// Sends an LDAP request without waiting for the answer.
    pub(super) async fn send(&mut self, op: LdapOp) {
        self.send_with(op, Vec::new()).await;
    }

    async fn send_with(&mut self, op: LdapOp, controls: Vec<LdapControl>) {
        self.sent += 1;
        let message = LdapMsg::new_with_ctrls(self.sent, op, controls);
        self.wire.send(message).await.expect("sent");
    }

    /// Reads the answer to the oldest unanswered LDAP request.
    pub(super) async fn answer(&mut self) -> LdapTestResponse {
        self.answered += 1;
        let (mut entries, mut controls) = (Vec::new(), Vec::new());
        loop {
            let heard = self.wire.next().await.expect("an answer");
            let (message, mut beside) = heard.expect("of LDAP");
            assert_eq!(message.msgid, self.answered);
            controls.append(&mut beside);
            match message.op {
                LdapOp::SearchResultEntry(entry) => entries.push(entry),
                last => {
                    let cookie = cookie(&controls);
                    return LdapTestResponse {
                        entries,
                        last,
                        controls,
                        cookie,
                    };
                }
            }
        }
    }

    pub(crate) async fn ask(&mut self, op: LdapOp) -> LdapResult {
        self.ask_with(op, Vec::new()).await.result()
    }

    pub(crate) async fn bind(&mut self, dn: &str, password: &str) -> LdapResultCode {
        self.ask(bind(dn, password)).await.code
    }

    pub(crate) async fn search(&mut self, base: &str, filter: &str) -> LdapTestResponse {
        let request = search(base, LdapSearchScope::Subtree, filter, &[]);
        self.ask_with(LdapOp::SearchRequest(request), Vec::new())
            .await
    }

    /// Whether the connection is still open, and its bind lets it search.
    pub(crate) async fn may_search(&mut self) -> bool {
        let request = search(LDAP_BASE, LdapSearchScope::Subtree, "(uid=nobody)", &[]);
        self.sent += 1;
        self.answered += 1;
        let message = LdapMsg::new(self.sent, LdapOp::SearchRequest(request));
        if self.wire.send(message).await.is_err() {
            return false;
        }
        let Some(Ok((answer, _))) = self.wire.next().await else {
            return false;
        };
        matches!(answer.op, LdapOp::SearchResultDone(done) if done.code == LdapResultCode::Success)
    }

    /// Returns the sorted names of the entries that an LDAP filter finds, such as `ana ben`.
    pub(crate) async fn found(&mut self, filter: &str) -> String {
        let answer = self.search(LDAP_BASE, filter).await;
        let own = |entry: &LdapSearchResultEntry| {
            let own = entry.dn.split(',').next().unwrap_or_default();
            own.split_once('=').expect("a name").1.to_owned()
        };
        let mut names: Vec<_> = answer.entries.iter().map(own).collect();
        assert_eq!(answer.result().code, LdapResultCode::Success, "{filter}");
        names.sort();
        names.join(" ")
    }

    pub(crate) async fn add(&mut self, dn: &str, attributes: &[(&str, &str)]) -> LdapResultCode {
        let dn = dn.to_owned();
        let attributes = attributes.iter().map(|pair| attribute(*pair)).collect();
        let request = LdapAddRequest { dn, attributes };
        self.ask(LdapOp::AddRequest(request)).await.code
    }

    pub(crate) async fn modify(
        &mut self,
        dn: &str,
        changes: &[(LdapModifyType, (&str, &str))],
    ) -> LdapResultCode {
        let changes = changes.iter().map(|(operation, change)| LdapModify {
            operation: operation.clone(),
            modification: attribute(*change),
        });
        let request = LdapModifyRequest {
            dn: dn.to_owned(),
            changes: changes.collect(),
        };
        self.ask(LdapOp::ModifyRequest(request)).await.code
    }
}

impl LdapTestResponse {
    pub(crate) fn result(self) -> LdapResult {
        match self.last {
            LdapOp::BindResponse(response) => response.res,
            LdapOp::ExtendedResponse(response) => response.res,
            LdapOp::SearchResultDone(result)
            | LdapOp::CompareResult(result)
            | LdapOp::AddResponse(result)
            | LdapOp::ModifyResponse(result)
            | LdapOp::ModifyDNResponse(result)
            | LdapOp::DelResponse(result) => result,
            other => panic!("{other:?}"),
        }
    }
}

pub(super) fn bind_by(dn: &str, cred: LdapBindCred) -> LdapOp {
    let dn = dn.to_owned();
    let version = 3;
    LdapOp::BindRequest(LdapBindRequest { version, dn, cred })
}

pub(crate) fn bind(dn: &str, password: &str) -> LdapOp {
    bind_by(dn, LdapBindCred::Simple(password.to_owned()))
}

/// Creates an LDAP attribute from its name and a text with its values. `|` separates several
/// values. An empty text means no values.
pub(crate) fn attribute((name, values): (&str, &str)) -> LdapPartialAttribute {
    let values = values.split('|').filter(|value| !value.is_empty());
    LdapPartialAttribute {
        atype: name.to_owned(),
        vals: values.map(|value| value.as_bytes().to_vec()).collect(),
    }
}

pub(crate) fn search(
    base: &str,
    scope: LdapSearchScope,
    filter: &str,
    attrs: &[&str],
) -> LdapSearchRequest {
    LdapSearchRequest {
        base: base.to_owned(),
        scope,
        aliases: LdapDerefAliases::Never,
        sizelimit: 0,
        timelimit: 0,
        typesonly: false,
        filter: self::filter(filter),
        attrs: attrs.iter().map(|name| (*name).to_owned()).collect(),
    }
}

/// Parses an LDAP search filter. The library's parser accepts neither spaces nor escapes in values,
/// so these are replaced by private characters before parsing and restored afterwards.
pub(super) fn filter(text: &str) -> LdapFilter {
    const DISGUISES: [(&str, &str); 4] = [
        (" ", "\u{e000}"),
        ("=", "\u{e001}"),
        (r"\28", "\u{e002}"),
        (r"\29", "\u{e003}"),
    ];
    fn shown(filter: LdapFilter) -> LdapFilter {
        let real = |value: String| {
            let value = DISGUISES.iter().fold(value, |value, (real, disguise)| {
                value.replace(disguise, real)
            });
            value.replace(r"\28", "(").replace(r"\29", ")")
        };
        let all = |filters: Vec<_>| filters.into_iter().map(shown).collect();
        match filter {
            LdapFilter::And(filters) => LdapFilter::And(all(filters)),
            LdapFilter::Or(filters) => LdapFilter::Or(all(filters)),
            LdapFilter::Not(filter) => LdapFilter::Not(Box::new(shown(*filter))),
            LdapFilter::Equality(name, value) => LdapFilter::Equality(name, real(value)),
            LdapFilter::Extensible(asked) => LdapFilter::Extensible(LdapMatchingRuleAssertion {
                match_value: real(asked.match_value),
                ..asked
            }),
            other => other,
        }
    }
    let (mut hidden, mut in_value) = (text.replace(r"\28", "\u{e002}"), false);
    hidden = hidden.replace(r"\29", "\u{e003}");
    let hidden = hidden.chars().map(|c| {
        let hidden = match c {
            ' ' if in_value => '\u{e000}',
            '=' if in_value => '\u{e001}',
            c => c,
        };
        in_value = (in_value || c == '=') && !"()".contains(c);
        hidden
    });
    let hidden: String = hidden.collect();
    shown(parse_ldap_filter_str(&hidden).expect(text))
}

pub(crate) fn values(entry: &LdapSearchResultEntry, name: &str) -> Vec<String> {
    let own = entry
        .attributes
        .iter()
        .filter(|attribute| attribute.atype == name);
    let own = own.flat_map(|attribute| &attribute.vals);
    own.map(|value| String::from_utf8(value.clone()).expect("text"))
        .collect()
}

/// Creates accounts and groups for the LDAP tests: ana in the group staff, which is in the group
/// all; ben without a POSIX number; and the service gitea. Returns an LDAP client that is logged in
/// as an admin.
pub(super) async fn filled(server: &TestServer) -> LdapTestClient {
    let mut admin = LdapTestClient::admin(server).await;
    let users = "ou=people,dc=example,dc=org";
    for (dn, attributes) in [
        (
            ANA.to_owned(),
            vec![
                ("objectClass", "inetOrgPerson|posixAccount"),
                ("cn", "Ana Lima"),
                ("mail", "ana@example.org|a.lima@example.org"),
                ("departmentNumber", "Sales"),
                ("userPassword", "sesame"),
            ],
        ),
        (
            format!("uid=ben,{users}"),
            vec![
                ("cn", "Ben (Jr.)"),
                ("manager", ANA),
                ("title", "Head of IT"),
            ],
        ),
        (
            "uid=gitea,ou=services,dc=example,dc=org".to_owned(),
            vec![("userPassword", "secret")],
        ),
        (
            STAFF.to_owned(),
            vec![("objectClass", "posixGroup"), ("member", ANA)],
        ),
        (
            "cn=all,ou=groups,dc=example,dc=org".to_owned(),
            vec![("member", STAFF), ("description", "Everybody")],
        ),
    ] {
        let code = admin.add(&dn, &attributes).await;
        assert_eq!(code, LdapResultCode::Success, "{dn}");
    }
    admin
}
