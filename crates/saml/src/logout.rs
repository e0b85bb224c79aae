//! The messages of the Single Logout profile (SAML Core, section 3.7), and the signature of a query
//! (SAML Bindings, section 3.4.4.1).

use std::borrow::Cow;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use form_urlencoded::Serializer;
use jiff::Timestamp;
use miniz_oxide::deflate::compress_to_vec;

use crate::{
    Certificate, ForbiddenCharacter, NameFormat, PROTOCOL,
    reader::{Error, children, parse, text},
    request::{KIB_MAX, decode, identify, is_saml2, repair_base64},
    response::{RSA_SHA256, message, signed, status_code, time},
    writer::{Element, SAML, SAMLP},
};

/// Time for which a logout request is valid, and by which an app's clock may differ.
const LIFETIME_MS: u64 = 5 * 60 * 1_000;
/// Maximum number of sessions that a request can end.
const SESSIONS_MAX: usize = 16;
const COMPRESSION_LEVEL: u8 = 6;
const SUCCESS: &str = "urn:oasis:names:tc:SAML:2.0:status:Success";
const RSA_SHA384: &str = "http://www.w3.org/2001/04/xmldsig-more#rsa-sha384";
const RSA_SHA512: &str = "http://www.w3.org/2001/04/xmldsig-more#rsa-sha512";

/// An app's `LogoutRequest`. Without a [`QuerySignature`], anybody can have written it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogoutRequest {
    /// Its id, which the response repeats.
    pub id: String,
    /// Entity id of the app.
    pub issuer: String,
    /// The values of `SessionIndex`.
    pub sessions: Vec<String>,
    destination: Option<String>,
    issued_at_ms: Option<u64>,
    expires_at_ms: Option<u64>,
    /// Whether `NotOnOrAfter` is present, but not a time since 1970.
    has_invalid_expiry: bool,
}

impl LogoutRequest {
    /// Reads the parameter `SAMLRequest` of either binding.
    pub fn decode(parameter: &str) -> Result<Self, Error> {
        Self::parse(&decode(parameter)?)
    }

    pub(crate) fn parse(xml: &str) -> Result<Self, Error> {
        let document = parse(xml, KIB_MAX)?;
        let request = document.root_element();
        if !is_saml2(request, "LogoutRequest") {
            return Err(Error::Content("it is not a SAML 2.0 LogoutRequest"));
        }
        let (id, issuer) = identify(request)?;
        let time_ms = |name| {
            let time: Timestamp = request.attribute(name)?.trim().parse().ok()?;
            u64::try_from(time.as_millisecond()).ok()
        };
        let sessions: Vec<_> = children(request, (PROTOCOL, "SessionIndex"))
            .map(text)
            .collect();
        if sessions.len() > SESSIONS_MAX {
            return Err(Error::Content("it names too many sessions"));
        }
        let expires_at_ms = time_ms("NotOnOrAfter");
        Ok(Self {
            id,
            issuer,
            sessions,
            destination: request.attribute("Destination").map(str::to_owned),
            issued_at_ms: time_ms("IssueInstant"),
            expires_at_ms,
            has_invalid_expiry: request.attribute("NotOnOrAfter").is_some()
                && expires_at_ms.is_none(),
        })
    }

    /// Checks that a signed request is recent, and was meant for this URL.
    pub fn check(&self, url: &str, now_ms: u64) -> Result<(), &'static str> {
        if self.destination.as_deref() != Some(url) {
            return Err("its Destination is not this endpoint");
        }
        if self.has_invalid_expiry {
            return Err("its NotOnOrAfter is not a valid time");
        }
        let is_recent = |issued_ms: u64| issued_ms.abs_diff(now_ms) <= LIFETIME_MS;
        let has_passed = |expiry_ms: u64| expiry_ms <= now_ms;
        if !self.issued_at_ms.is_some_and(is_recent) || self.expires_at_ms.is_some_and(has_passed) {
            return Err("it has expired, or the app's clock is wrong");
        }
        Ok(())
    }
}

/// Whether the parameter `SAMLResponse` says that an app has logged the user out. It is not
/// verified.
pub fn reports_logout(parameter: &str) -> bool {
    let xml = decode(parameter).unwrap_or_default();
    parse(&xml, KIB_MAX).is_ok_and(|document| {
        let codes = document
            .descendants()
            .filter(|node| node.has_tag_name((PROTOCOL, "StatusCode")));
        // `Success` must be the only code: a nested one, such as `PartialLogout`, qualifies it.
        codes
            .map(|code| code.attribute("Value"))
            .eq([Some(SUCCESS)])
    })
}

/// The signature of a request with the binding HTTP-Redirect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuerySignature {
    /// The signed parameters, encoded as the app has sent them.
    pub message: String,
    /// The value of `SigAlg`.
    pub algorithm: SignatureAlgorithm,
    /// The decoded value of `Signature`.
    pub signature: Vec<u8>,
}

/// An algorithm by which an app can sign a query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignatureAlgorithm {
    /// RSA with SHA-256.
    RsaSha256,
    /// RSA with SHA-384.
    RsaSha384,
    /// RSA with SHA-512.
    RsaSha512,
}

impl QuerySignature {
    /// Returns `None` if the query is not signed, or uses another algorithm. Fails if a parameter
    /// is repeated, because the signed value might then not be the one that is read.
    pub fn find(query: &str) -> Result<Option<Self>, Error> {
        let request = Parameter::find(query, "SAMLRequest")?;
        let relay_state = Parameter::find(query, "RelayState")?;
        let algorithm = Parameter::find(query, "SigAlg")?;
        let signature = Parameter::find(query, "Signature")?;
        let (Some(request), Some(algorithm), Some(signature)) = (request, algorithm, signature)
        else {
            return Ok(None);
        };
        let signature_algorithm = match &*algorithm.value {
            RSA_SHA256 => SignatureAlgorithm::RsaSha256,
            RSA_SHA384 => SignatureAlgorithm::RsaSha384,
            RSA_SHA512 => SignatureAlgorithm::RsaSha512,
            _ => return Ok(None),
        };
        let signature = repair_base64(&signature.value);
        // The app signs the parameters in this order, whatever their order in the query.
        let parts = [Some(request), relay_state, Some(algorithm)].into_iter();
        let parts: Vec<_> = parts.flatten().map(|parameter| parameter.raw).collect();
        Ok(Some(Self {
            message: parts.join("&"),
            algorithm: signature_algorithm,
            // Invalid Base64 becomes an empty signature, which cannot be valid.
            signature: BASE64_STANDARD.decode(signature).unwrap_or_default(),
        }))
    }
}

/// A parameter of a query.
struct Parameter<'a> {
    /// Its `name=value` text, still URL-encoded. This is what the app has signed.
    raw: &'a str,
    value: Cow<'a, str>,
}

impl<'a> Parameter<'a> {
    /// Fails if the query has the parameter more than once.
    fn find(query: &'a str, name: &str) -> Result<Option<Self>, Error> {
        let mut found = query.split('&').filter_map(|raw| {
            let (key, value) = form_urlencoded::parse(raw.as_bytes()).next()?;
            (key == name).then_some(Self { raw, value })
        });
        match (found.next(), found.next()) {
            (first, None) => Ok(first),
            (_, Some(_)) => Err(Error::Content("it has a duplicate parameter")),
        }
    }
}

/// How the browser carries a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Binding {
    /// In the query of a URL.
    Redirect,
    /// In a form.
    Post,
}

/// A logout message for an app.
#[derive(Debug, Clone)]
pub struct LogoutMessage {
    /// Random letters and digits, from which the id of the message is made.
    pub id: String,
    /// Entity id of the identity provider.
    pub issuer: String,
    /// The app's endpoint.
    pub destination: String,
    /// The binding of that endpoint.
    pub binding: Binding,
    /// The current time, in ms since 1970.
    pub issued_at_ms: u64,
    /// The request or the response.
    pub content: Content,
}

/// The content of a [`LogoutMessage`].
#[derive(Debug, Clone)]
pub enum Content {
    /// Asks the app to end its session.
    Request {
        /// The `NameID` that the app received.
        name: (NameFormat, String),
        /// The `SessionIndex` that the app received.
        session: String,
    },
    /// Answers the app's request.
    Response {
        /// Id of the app's request.
        request: String,
        /// The `RelayState` of that request; empty for none.
        relay_state: String,
        /// The outcome.
        status: LogoutStatus,
    },
}

/// The outcome of an app's logout request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogoutStatus {
    /// The session has ended, here and in the other apps.
    Success,
    /// The session here has ended, but another app may still have its own.
    Partial,
    /// The session here may still be active.
    Denied,
}

/// A signed message, ready for the browser.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SignedMessage {
    /// A URL to open.
    Url(String),
    /// The action and the fields of a form to post.
    Form(String, Vec<(&'static str, String)>),
}

impl LogoutMessage {
    /// Encodes the message for its binding. `sign` makes an RSA-SHA256 signature.
    pub fn sign(
        self,
        certificate: &Certificate,
        sign: impl Fn(&[u8]) -> Vec<u8>,
    ) -> Result<SignedMessage, ForbiddenCharacter> {
        let id = format!("_l{}", self.id);
        let element = self.element(&id);
        let (parameter, relay_state) = match self.content {
            Content::Request { .. } => ("SAMLRequest", String::new()),
            Content::Response { relay_state, .. } => ("SAMLResponse", relay_state),
        };
        // HTTP-POST signs the XML. HTTP-Redirect compresses unsigned XML, and signs the query.
        let encoded = match self.binding {
            Binding::Post => signed(element, &id, certificate, &sign)?
                .canonical()?
                .into_bytes(),
            Binding::Redirect => {
                compress_to_vec(element.canonical()?.as_bytes(), COMPRESSION_LEVEL)
            }
        };
        let mut fields = vec![(parameter, BASE64_STANDARD.encode(encoded))];
        if !relay_state.is_empty() {
            fields.push(("RelayState", relay_state));
        }
        if self.binding == Binding::Post {
            return Ok(SignedMessage::Form(self.destination, fields));
        }
        let query = signed_query(fields, sign);
        let separator = if self.destination.contains('?') {
            '&'
        } else {
            '?'
        };
        Ok(SignedMessage::Url(format!(
            "{}{separator}{query}",
            self.destination
        )))
    }

    fn element(&self, id: &str) -> Element {
        let new_message = |name| {
            let element = Element::new(SAMLP, name);
            message(element, id, &self.issuer, self.issued_at_ms)
                .attribute("Destination", &self.destination)
        };
        match &self.content {
            Content::Request {
                name: (format, name),
                session,
            } => new_message("LogoutRequest")
                .attribute("NotOnOrAfter", &time(self.issued_at_ms + LIFETIME_MS))
                .children([
                    Element::new(SAML, "NameID")
                        .attribute("Format", format.uri())
                        .text(name),
                    Element::new(SAMLP, "SessionIndex").text(session),
                ]),
            Content::Response {
                request, status, ..
            } => {
                let code = match status {
                    LogoutStatus::Success => status_code("Success"),
                    LogoutStatus::Partial => {
                        status_code("Success").child(status_code("PartialLogout"))
                    }
                    LogoutStatus::Denied => {
                        status_code("Requester").child(status_code("RequestDenied"))
                    }
                };
                new_message("LogoutResponse")
                    .attribute("InResponseTo", request)
                    .child(Element::new(SAMLP, "Status").child(code))
            }
        }
    }
}

/// Encodes the query for HTTP-Redirect: the fields, `SigAlg`, and the `Signature` over both.
fn signed_query(mut fields: Vec<(&str, String)>, sign: impl Fn(&[u8]) -> Vec<u8>) -> String {
    fields.push(("SigAlg", RSA_SHA256.to_owned()));
    let query = Serializer::new(String::new()).extend_pairs(fields).finish();
    let signature = BASE64_STANDARD.encode(sign(query.as_bytes()));
    Serializer::for_suffix(query, 0)
        .append_pair("Signature", &signature)
        .finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALGORITHM: &str =
        "SigAlg=http%3a%2f%2fwww.w3.org%2f2001%2f04%2fxmldsig-more%23rsa-sha256";

    #[test]
    fn the_signed_text_has_the_parameters_as_sent_in_their_fixed_order() {
        let query = format!("Signature=AQID&{ALGORITHM}&x=1&RelayState=%2f&SAMLRequest=a%2Bb");
        let expected = QuerySignature {
            message: format!("SAMLRequest=a%2Bb&RelayState=%2f&{ALGORITHM}"),
            algorithm: SignatureAlgorithm::RsaSha256,
            signature: vec![1, 2, 3],
        };
        assert_eq!(QuerySignature::find(&query), Ok(Some(expected)));
        assert!(QuerySignature::find(&format!("SAML%52equest=other&{query}")).is_err());
        assert_eq!(
            QuerySignature::find(&query.replace("sha256", "sha1")),
            Ok(None)
        );
    }

    #[test]
    fn a_signed_request_must_be_recent_and_for_this_endpoint() {
        let url = "https://id.example.org/saml/slo";
        let expiring = |time: &str| {
            format!(
                r#"Destination="{url}" IssueInstant="1970-01-01T01:00:00Z" NotOnOrAfter="{time}""#
            )
        };
        for (attributes, is_valid) in [
            (expiring("1970-01-01T01:05:00Z"), true),
            (expiring("1969-12-31T23:00:00Z"), false),
            (expiring("soon"), false),
            (
                format!(r#"Destination="{url}" IssueInstant="1970-01-01T01:00:00Z""#),
                true,
            ),
            (
                format!(r#"Destination="{url}" IssueInstant="1970-01-01T00:54:00Z""#),
                false,
            ),
            (
                format!(r#"Destination="{url}" IssueInstant="1970-01-01T01:06:00Z""#),
                false,
            ),
            (format!(r#"Destination="{url}""#), false),
            (r#"IssueInstant="1970-01-01T01:00:00Z""#.to_owned(), false),
            (
                format!(
                    r#"Destination="{url}" IssueInstant="1970-01-01T01:00:00Z" NotOnOrAfter="1970-01-01T01:00:00Z""#
                ),
                false,
            ),
        ] {
            let xml = format!(
                r#"<LogoutRequest xmlns="{PROTOCOL}" ID="_1" Version="2.0" {attributes}><Issuer xmlns="{}">urn:wiki</Issuer></LogoutRequest>"#,
                crate::ASSERTION
            );
            let request = LogoutRequest::parse(&xml).unwrap();
            assert_eq!(
                request.check(url, 3_600_000).is_ok(),
                is_valid,
                "{attributes}"
            );
        }
    }
}
