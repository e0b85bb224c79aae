//! A client connection to an LDAP server, with the LDAP operations that only read.
#![allow(
    clippy::wildcard_enum_match_arm,
    reason = "of a protocol's many messages, only a few can come here"
)]

mod codec;

use std::{collections::HashSet, fmt, io, str::FromStr, sync::Arc, time::Duration};

use futures_util::{SinkExt as _, StreamExt as _};
use ldap3_proto::{
    control::LdapControl,
    proto::{
        LdapBindCred, LdapBindRequest, LdapDerefAliases, LdapExtendedRequest, LdapFilter, LdapMsg,
        LdapOp, LdapResult, LdapResultCode, LdapSearchRequest, LdapSearchResultEntry,
        LdapSearchScope,
    },
};
use quorid_api::BoxedIo;
use quorid_formats::{
    ldap::{RootDse, ValueRange},
    ldif::LdifEntry,
};
use quorid_runtime::seams::Network;
use quorid_service::BindOutcome;
use rustls_pki_types::ServerName;
use tokio::time::timeout;
use tokio_rustls::{
    TlsConnector,
    rustls::{self, CertificateError, ClientConfig, RootCertStore},
};
use tokio_util::codec::Framed;

use self::codec::Codec;
use crate::{Error, ErrorKind, Result};

/// Time-out for the next message of the LDAP server.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// Number of entries in a page of LDAP search results. Many servers do not return more at a time.
const PAGE_SIZE: i64 = 500;
/// Requests no attributes (RFC 4511, 4.5.1.8).
const NO_ATTRIBUTES: &str = "1.1";
/// Object identifier of StartTLS, which begins TLS on an open connection (RFC 4511, 4.14).
const START_TLS: &str = "1.3.6.1.4.1.1466.20037";

/// Address of an LDAP server, and whether connections to it begin with TLS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LdapServerAddress {
    /// True for `ldaps://`, which begins with TLS. `ldap://` uses StartTLS, or no TLS.
    tls_first: bool,
    /// Host name or IP address of the LDAP server, without the brackets of an IPv6 address.
    host: String,
    port: u16,
}

impl LdapServerAddress {
    /// Whether connections use TLS. `without_tls` turns off only StartTLS.
    #[must_use]
    pub fn needs_tls(&self, without_tls: bool) -> bool {
        self.tls_first || !without_tls
    }

    fn authority(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }

    pub(super) fn is_loopback(&self) -> bool {
        let address = self.host.parse::<std::net::IpAddr>();
        self.host == "localhost" || address.is_ok_and(|address| address.is_loopback())
    }
}

impl FromStr for LdapServerAddress {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "use a URL such as ldaps://ldap.example.org or ldap://10.0.0.1:1389";
        let (scheme, rest) = text.split_once("://").ok_or(EXPECTED)?;
        let (tls_first, default_port) = match scheme.to_ascii_lowercase().as_str() {
            "ldaps" => (true, 636),
            "ldap" => (false, 389),
            _ => return Err(EXPECTED),
        };
        let rest = rest.strip_suffix('/').unwrap_or(rest);
        let (host, port) = match rest.strip_prefix('[') {
            Some(rest) => rest.split_once(']').ok_or(EXPECTED)?,
            None => rest.split_at(rest.find(':').unwrap_or(rest.len())),
        };
        let port = match port.strip_prefix(':') {
            Some(port) => port.parse().map_err(|_| EXPECTED)?,
            None if port.is_empty() => default_port,
            None => return Err(EXPECTED),
        };
        if host.is_empty() || host.contains('/') {
            return Err(EXPECTED);
        }
        Ok(Self {
            tls_first,
            host: host.to_owned(),
            port,
        })
    }
}

impl fmt::Display for LdapServerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.tls_first { "ldaps" } else { "ldap" };
        write!(f, "{scheme}://{}", self.authority())
    }
}

/// An open connection to an LDAP server, on which one request is made at a time.
pub struct LdapConnection {
    wire: Framed<BoxedIo, Codec>,
    /// Name of the LDAP server in error messages.
    server: String,
    /// Message ID of the last request.
    last_id: i32,
    /// Maximum number of entries, referrals and pages in the result of one search.
    entries_max: usize,
    /// Number of entries, referrals and pages so far in the current search.
    result_count: usize,
}

/// The response to a bind request.
enum BindReply {
    /// The password has expired or must be changed, whatever the result code says.
    PasswordExpired,
    /// Any other result, successful or not.
    Other(LdapResult),
}

/// The response to one search request.
struct Page {
    result: LdapResult,
    /// URLs of the subtrees that other servers hold.
    referrals: Vec<String>,
    /// Asks for the next page. Empty after the last one.
    cookie: Vec<u8>,
}

impl LdapConnection {
    /// Connects to a server. `roots` is `None` if the address [needs no
    /// TLS](LdapServerAddress::needs_tls).
    pub async fn open(
        network: &dyn Network,
        address: &LdapServerAddress,
        roots: Option<Arc<RootCertStore>>,
    ) -> Result<Self> {
        let server = address.to_string();
        let authority = address.authority();
        let connecting = network.connect(&authority);
        let stream = match timeout(RESPONSE_TIMEOUT, connecting).await {
            Ok(stream) => stream.map_err(|why| unreachable_error(format!("{server}: {why}")))?,
            Err(_) => return Err(timed_out(&server)),
        };
        let Some(roots) = roots else {
            return Ok(Self::from_stream(stream, server));
        };
        if address.tls_first {
            let stream = tls(stream, address, roots).await?;
            return Ok(Self::from_stream(stream, server));
        }
        // StartTLS: request it in plain text, and then do the handshake on the same stream.
        let mut connection = Self::from_stream(stream, server);
        let request = LdapOp::ExtendedRequest(LdapExtendedRequest {
            name: START_TLS.to_owned(),
            value: None,
        });
        connection.send(request, Vec::new()).await?;
        let LdapOp::ExtendedResponse(response) = connection.next().await?.op else {
            return Err(connection.unexpected());
        };
        connection
            .check(&response.res, "StartTLS")
            .map_err(|failure| failure.hint("ldaps://, if the server supports it"))?;
        let parts = connection.wire.into_parts();
        let stream = tls(parts.io, address, roots).await?;
        Ok(Self::from_stream(stream, connection.server))
    }

    fn from_stream(stream: BoxedIo, server: String) -> Self {
        Self {
            wire: Framed::new(stream, Codec::new()),
            server,
            last_id: 0,
            entries_max: usize::MAX,
            result_count: 0,
        }
    }

    /// Makes searches fail if they return more than `entries_max` entries, referrals and pages.
    pub(super) fn limit_entries(&mut self, entries_max: usize) {
        self.entries_max = entries_max;
    }

    /// The URL of the server, for messages.
    pub(super) fn name(&self) -> &str {
        &self.server
    }

    /// Binds as the account that reads the directory. Any rejection is an error.
    pub async fn bind(&mut self, name: &str, password: &str) -> Result {
        let BindReply::Other(result) = self.try_bind(name, password).await? else {
            let why = format!(
                "{} rejected the bind as `{name}`: its password has expired or must be changed",
                self.server
            );
            return Err(
                Error::invalid(why).hint("give the account a new password that never expires")
            );
        };
        self.check(&result, &format!("the bind as `{name}`"))
    }

    /// Binds as a user. A wrong or expired password is an outcome, not an error.
    pub(super) async fn check_password(&mut self, dn: &str, password: &str) -> Result<BindOutcome> {
        // Without a password, a bind succeeds as an anonymous one (RFC 4513, 5.1.2).
        if dn.is_empty() || password.is_empty() {
            return Ok(BindOutcome::Denied);
        }
        let BindReply::Other(result) = self.try_bind(dn, password).await? else {
            return Ok(BindOutcome::PasswordExpired);
        };
        match result.code {
            // 389 Directory Server reports locked and inactive users with the last two.
            LdapResultCode::InvalidCredentials
            | LdapResultCode::InappropriateAuthentication
            | LdapResultCode::ConstraintViolation
            | LdapResultCode::UnwillingToPerform => Ok(BindOutcome::Denied),
            _ => self
                .check(&result, "a user's login")
                .map(|()| BindOutcome::Accepted),
        }
    }

    /// Sends a simple bind, with the control that asks for password policy errors.
    async fn try_bind(&mut self, dn: &str, password: &str) -> Result<BindReply> {
        let request = LdapOp::BindRequest(LdapBindRequest {
            version: 3,
            dn: dn.to_owned(),
            cred: LdapBindCred::Simple(password.to_owned()),
        });
        let control = LdapControl::PasswordPolicyRequest { criticality: false };
        self.send(request, vec![control]).await?;
        let LdapOp::BindResponse(response) = self.next().await?.op else {
            return Err(self.unexpected());
        };
        if self.wire.codec().is_expired(&response.res) {
            return Ok(BindReply::PasswordExpired);
        }
        Ok(BindReply::Other(response.res))
    }

    /// The DNs of the entries that match a filter, from the first page of results only.
    pub(super) async fn find(&mut self, base: &str, filter: LdapFilter) -> Result<Vec<String>> {
        let mut dns = Vec::new();
        let request = search_request(base, filter, &[NO_ATTRIBUTES]);
        let page = self
            .page(request, Vec::new(), |raw_entry| dns.push(raw_entry.dn))
            .await?;
        self.check(&page.result, &format!("the search under `{base}`"))?;
        Ok(dns)
    }

    /// The DN of the entry with this name; `None` if there is none.
    pub(super) async fn resolve(&mut self, name: &str) -> Result<Option<String>> {
        let entry = self.read_entry(name, &[NO_ATTRIBUTES]).await?;
        Ok(entry.map(|entry| entry.dn))
    }

    /// Reads attributes of the entry with this name; `None` if there is none.
    pub(super) async fn read_entry(
        &mut self,
        name: &str,
        attributes: &[&str],
    ) -> Result<Option<LdifEntry>> {
        let mut entry = None;
        let on_entry = |raw_entry| entry = Some(raw_entry);
        let page = self
            .page(entry_request(name, attributes), Vec::new(), on_entry)
            .await?;
        if page.result.code != LdapResultCode::NoSuchObject {
            self.check(&page.result, &format!("the request for `{name}`"))?;
        }
        match entry {
            Some(raw_entry) => self.complete(raw_entry).await.map(Some),
            None => Ok(None),
        }
    }

    /// Reads the root DSE. A server may hide it, so a rejected search is not an error.
    pub(super) async fn root_dse(&mut self) -> Result<RootDse> {
        let mut root = RootDse::default();
        let on_entry = |raw_entry| root = RootDse::parse(&into_entry(raw_entry));
        self.page(
            entry_request("", &RootDse::ATTRIBUTES),
            Vec::new(),
            on_entry,
        )
        .await?;
        Ok(root)
    }

    /// Calls `on_entry` for each entry that matches the filter, with all its values. Returns the
    /// URLs of referrals, which are never followed. Any other incomplete result is an error.
    pub(super) async fn search(
        &mut self,
        base: &str,
        filter: LdapFilter,
        attributes: &[&str],
        mut on_entry: impl FnMut(LdifEntry),
    ) -> Result<Vec<String>> {
        let request = search_request(base, filter, attributes);
        let mut referrals = Vec::new();
        // Entries with only a range of some attribute's values. They are completed after the last
        // page, because the connection makes one request at a time.
        let mut incomplete_entries = Vec::new();
        let mut cookie = Vec::new();
        // The first DN of each page so far, to detect a server that repeats pages forever.
        let mut first_dns = HashSet::new();
        loop {
            let mut first_dn = None;
            let dispatch = |raw_entry: LdapSearchResultEntry| {
                first_dn.get_or_insert_with(|| raw_entry.dn.clone());
                if has_all_values(&raw_entry) {
                    on_entry(into_entry(raw_entry));
                } else {
                    incomplete_entries.push(raw_entry);
                }
            };
            let page = self.page(request.clone(), cookie, dispatch).await?;
            self.check(&page.result, &format!("the search under `{base}`"))?;
            referrals.extend(page.referrals);
            cookie = page.cookie;
            if cookie.is_empty() {
                break;
            }
            if first_dn.is_some_and(|dn| !first_dns.insert(dn)) {
                let why = format!("{} returns the same page of entries again", self.server);
                return Err(unreachable_error(why));
            }
        }
        for raw_entry in incomplete_entries {
            on_entry(self.complete(raw_entry).await?);
        }
        Ok(referrals)
    }

    /// Converts an entry, and fetches the values that the server has held back. Active Directory
    /// returns a large attribute in ranges, such as `member;range=0-1499`.
    async fn complete(&mut self, raw_entry: LdapSearchResultEntry) -> Result<LdifEntry> {
        let mut ranged_attributes = Vec::new();
        for attribute in &raw_entry.attributes {
            let range = ValueRange::parse(&attribute.atype)
                .map_err(|why| unreachable_error(format!("{}: {why}", self.server)))?;
            match range {
                // The first range must begin at 0, or values would be missing.
                Some(range) if range.start > 0 => return Err(self.unexpected()),
                Some(range) => ranged_attributes.push((range.attribute.to_owned(), range.next)),
                None => {}
            }
        }
        let mut entry = into_entry(raw_entry);
        for (attribute, mut next) in ranged_attributes {
            while let Some(start) = next {
                next = self.add_range(&mut entry, &attribute, start).await?;
            }
        }
        Ok(entry)
    }

    /// Adds the range of values that begins at `start`. Returns the start of the next one.
    async fn add_range(
        &mut self,
        entry: &mut LdifEntry,
        attribute: &str,
        start: usize,
    ) -> Result<Option<usize>> {
        let request = entry_request(&entry.dn, &[&format!("{attribute};range={start}-*")]);
        let mut parts = Vec::new();
        let page = self
            .page(request, Vec::new(), |raw_entry| {
                parts.extend(raw_entry.attributes)
            })
            .await?;
        self.check(&page.result, &format!("the request for `{}`", entry.dn))?;
        for part in parts {
            if let Ok(Some(range)) = ValueRange::parse(&part.atype)
                && range.attribute.eq_ignore_ascii_case(attribute)
                && range.start == start
            {
                for value in part.vals {
                    entry.add(attribute, value);
                }
                return Ok(range.next);
            }
        }
        let why = format!(
            "{} returned only the first {start} values of {attribute} of `{}`",
            self.server, entry.dn
        );
        Err(unreachable_error(why)
            .hint("run the command again: the entry may have changed while it was read"))
    }

    /// Sends one search request, and calls `on_entry` for each entry. `cookie` is that of the
    /// previous page, or empty for the first. The caller checks the page's result code.
    async fn page(
        &mut self,
        request: LdapSearchRequest,
        cookie: Vec<u8>,
        mut on_entry: impl FnMut(LdapSearchResultEntry),
    ) -> Result<Page> {
        // A request without a cookie begins a new search.
        if cookie.is_empty() {
            self.result_count = 0;
        }
        let control = LdapControl::SimplePagedResults {
            size: PAGE_SIZE,
            cookie,
        };
        // A search for one entry needs no paging.
        let controls = match request.scope {
            LdapSearchScope::Base => Vec::new(),
            LdapSearchScope::OneLevel | LdapSearchScope::Subtree | LdapSearchScope::Children => {
                vec![control]
            }
        };
        self.send(LdapOp::SearchRequest(request), controls).await?;
        let mut referrals = Vec::new();
        loop {
            let message = self.next().await?;
            // The end of a page counts too, or empty pages could go on forever.
            self.result_count += 1;
            if self.result_count > self.entries_max {
                let why = format!(
                    "{} returns more than {} results",
                    self.server, self.entries_max
                );
                return Err(Error::invalid(why).hint("a narrower --base, or narrower filters"));
            }
            match message.op {
                LdapOp::SearchResultEntry(raw_entry) => on_entry(raw_entry),
                LdapOp::SearchResultReference(reference) => referrals.extend(reference.uris),
                LdapOp::SearchResultDone(result) => {
                    let cookie = message.ctrl.into_iter().find_map(|control| match control {
                        LdapControl::SimplePagedResults { cookie, .. } => Some(cookie),
                        _ => None,
                    });
                    return Ok(Page {
                        result,
                        referrals,
                        cookie: cookie.unwrap_or_default(),
                    });
                }
                _ => return Err(self.unexpected()),
            }
        }
    }

    async fn send(&mut self, op: LdapOp, ctrl: Vec<LdapControl>) -> Result<()> {
        self.last_id += 1;
        let msgid = self.last_id;
        let sent = self.wire.send(LdapMsg { msgid, op, ctrl }).await;
        sent.map_err(|why| unreachable_error(format!("{}: {why}", self.server)))
    }

    /// Waits for the next LDAP message that answers the last request.
    async fn next(&mut self) -> Result<LdapMsg> {
        loop {
            match timeout(RESPONSE_TIMEOUT, self.wire.next()).await {
                Ok(Some(Ok(message))) if message.msgid == self.last_id => return Ok(message),
                // A message with another ID does not answer the last request.
                Ok(Some(Ok(_))) => {}
                Ok(Some(Err(error))) => {
                    let why = format!("{} sent an invalid LDAP message: {error}", self.server);
                    return Err(unreachable_error(why));
                }
                Ok(None) => {
                    let why = format!("{} closed the connection", self.server);
                    return Err(unreachable_error(why));
                }
                Err(_) => return Err(timed_out(&self.server)),
            }
        }
    }

    /// Turns an unsuccessful result into an error with a hint. `what` names the request in the
    /// message.
    fn check(&self, result: &LdapResult, what: &str) -> Result<()> {
        let server = &self.server;
        let failure = match result.code {
            LdapResultCode::Success => return Ok(()),
            LdapResultCode::SizeLimitExceeded | LdapResultCode::AdminLimitExceeded => {
                let why = format!("{server} does not return all of its entries to this bind user");
                Error::invalid(why).hint("--bind with the LDAP server's admin account")
            }
            LdapResultCode::TimeLimitExceeded => {
                let why = format!("{server} stopped {what} because its time limit was exceeded");
                Error::invalid(why).hint(
                    "--bind with the LDAP server's admin account; or raise the server's time limit",
                )
            }
            LdapResultCode::Referral => {
                let why = format!(
                    "{server} refers {what} to another server, and referrals are not followed"
                );
                Error::invalid(why)
                    .hint("check --base, or use the URL of the server that holds that base DN")
            }
            LdapResultCode::StrongerAuthRequired | LdapResultCode::ConfidentialityRequired => {
                let why = format!("{server} rejected {what}: {}", result.message);
                Error::invalid(why).hint("ldaps://, or leave out --without-tls to use StartTLS")
            }
            LdapResultCode::InvalidCredentials => Error::invalid(format!(
                "{server} rejected {what}: the name or the password is wrong"
            )),
            ref code => {
                let message = &result.message;
                Error::invalid(format!("{server} rejected {what}: {code:?} {message}"))
            }
        };
        Err(failure)
    }

    fn unexpected(&self) -> Error {
        unreachable_error(format!("{} sent an unexpected response", self.server))
    }
}

fn unreachable_error(why: String) -> Error {
    Error::new(ErrorKind::Unreachable, why)
}

fn timed_out(server: &str) -> Error {
    let seconds = RESPONSE_TIMEOUT.as_secs();
    unreachable_error(format!("{server} did not respond within {seconds} s"))
}

/// Whether no attribute has a `;range=` option. An invalid one counts too, so that
/// [`LdapConnection::complete`] rejects it.
fn has_all_values(raw_entry: &LdapSearchResultEntry) -> bool {
    let mut attributes = raw_entry.attributes.iter();
    attributes.all(|attribute| ValueRange::parse(&attribute.atype) == Ok(None))
}

fn into_entry(raw_entry: LdapSearchResultEntry) -> LdifEntry {
    let mut entry = LdifEntry {
        dn: raw_entry.dn,
        attributes: Vec::new(),
    };
    for attribute in raw_entry.attributes {
        for value in attribute.vals {
            entry.add(&attribute.atype, value);
        }
    }
    entry
}

/// Request for attributes of one entry.
fn entry_request(dn: &str, attributes: &[&str]) -> LdapSearchRequest {
    let any = LdapFilter::Present("objectClass".to_owned());
    LdapSearchRequest {
        scope: LdapSearchScope::Base,
        ..search_request(dn, any, attributes)
    }
}

fn search_request(base: &str, filter: LdapFilter, attributes: &[&str]) -> LdapSearchRequest {
    LdapSearchRequest {
        base: base.to_owned(),
        scope: LdapSearchScope::Subtree,
        aliases: LdapDerefAliases::Never,
        sizelimit: 0,
        timelimit: 0,
        typesonly: false,
        filter,
        attrs: attributes.iter().map(|name| (*name).to_owned()).collect(),
    }
}

async fn tls(
    stream: BoxedIo,
    address: &LdapServerAddress,
    roots: Arc<RootCertStore>,
) -> Result<BoxedIo> {
    let config = ClientConfig::builder_with_provider(Arc::new(quorid_api::tls::provider()))
        .with_safe_default_protocol_versions()
        .expect("ring supports TLS 1.2 and 1.3")
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = ServerName::try_from(address.host.clone());
    let name = name.map_err(|why| Error::invalid(format!("{}: {why}", address.host)))?;
    let connecting = TlsConnector::from(Arc::new(config)).connect(name, stream);
    match timeout(RESPONSE_TIMEOUT, connecting).await {
        Ok(Ok(stream)) => Ok(Box::new(stream)),
        Ok(Err(error)) => Err(handshake_failure(address, &error)),
        Err(_) => Err(timed_out(&address.to_string())),
    }
}

fn handshake_failure(address: &LdapServerAddress, error: &io::Error) -> Error {
    let failure = |why: &dyn fmt::Display| {
        unreachable_error(format!("no secure connection to {address}: {why}"))
    };
    let host = &address.host;
    match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(CertificateError::NotValidForNameContext {
            presented,
            ..
        })) => {
            if presented.is_empty() {
                failure(&"its certificate has no subjectAltName, and the common name is not checked").hint(format!(
                    "give the LDAP server a certificate with {host} as a subjectAltName; for Samba, set `tls certfile` and `tls keyfile`"
                ))
            } else {
                failure(error).hint("use a host name from the certificate in the URL")
            }
        }
        _ => failure(error).hint("--ldap-ca with the server's CA certificate"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_search_ends_at_its_limit_even_within_one_page() {
        for (entries_max, expected) in [(4, Ok(())), (3, Err("dc1 returns more than 3 results"))] {
            let (client, server) = tokio::io::duplex(4096);
            let mut server = Framed::new(server, ldap3_proto::LdapCodec::default());
            let entry = LdapOp::SearchResultEntry(LdapSearchResultEntry {
                dn: "uid=ana".to_owned(),
                attributes: Vec::new(),
            });
            let done = LdapOp::SearchResultDone(LdapResult {
                code: LdapResultCode::Success,
                matcheddn: String::new(),
                message: String::new(),
                referral: Vec::new(),
            });
            for op in [entry.clone(), entry.clone(), entry, done] {
                server.send(LdapMsg::new(1, op)).await.unwrap();
            }
            let mut client = LdapConnection::from_stream(Box::new(client), "dc1".to_owned());
            client.limit_entries(entries_max);
            let filter = LdapFilter::Present("uid".to_owned());
            let result = client.search("", filter, &[], drop).await;
            let result = result.map(drop).map_err(|error| error.message);
            assert_eq!(result, expected.map_err(str::to_owned));
        }
    }

    #[test]
    fn addresses_are_read_as_people_write_them() {
        for (text, expected) in [
            ("ldap://ldap.example.org", "ldap://ldap.example.org:389"),
            ("LDAPS://ldap.example.org/", "ldaps://ldap.example.org:636"),
            ("ldap://10.0.0.1:1389", "ldap://10.0.0.1:1389"),
            ("ldaps://[::1]", "ldaps://[::1]:636"),
            ("ldaps://[::1]:1636", "ldaps://[::1]:1636"),
        ] {
            let address: LdapServerAddress = text.parse().expect(text);
            assert_eq!(address.to_string(), expected);
        }
        for text in [
            "ldap.example.org",
            "http://ldap.example.org",
            "ldap://",
            "ldap://a:b",
            "ldap://[::1",
            "ldap://a/dc=org",
        ] {
            assert!(text.parse::<LdapServerAddress>().is_err(), "{text}");
        }
    }
}
