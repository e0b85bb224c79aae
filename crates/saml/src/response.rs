//! The signed response that logs a user in to an app (SAML Profiles, section 4.1.4.2).

use std::collections::BTreeMap;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use sha2::{Digest as _, Sha256};

use crate::{
    Certificate, ForbiddenCharacter,
    certificate::timestamp,
    writer::{DS, Element, SAML, SAMLP},
};

/// Time in which the browser must bring the response to the app, in ms.
const LIFETIME_MS: u64 = 5 * 60 * 1_000;
/// Time by which an app's clock may be behind, in ms. `NotBefore` is backdated by this much.
const SKEW_MS: u64 = 60 * 1_000;
pub(crate) const RSA_SHA256: &str = "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256";
const CANONICAL: &str = "http://www.w3.org/2001/10/xml-exc-c14n#";

/// Format of a `NameID`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameFormat {
    /// An id that never changes.
    Persistent,
    /// An email address.
    Email,
    /// A random name that is valid for one login.
    Transient,
    /// Any other name.
    Unspecified,
}

impl NameFormat {
    /// The formats that an admin can choose.
    pub(crate) const ALL: [Self; 3] = [Self::Persistent, Self::Email, Self::Unspecified];

    pub(crate) const fn uri(self) -> &'static str {
        match self {
            Self::Persistent => "urn:oasis:names:tc:SAML:2.0:nameid-format:persistent",
            Self::Email => "urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress",
            Self::Transient => "urn:oasis:names:tc:SAML:2.0:nameid-format:transient",
            Self::Unspecified => "urn:oasis:names:tc:SAML:1.1:nameid-format:unspecified",
        }
    }
}

/// Statement about one login, for an app. Times are in ms since 1970.
#[derive(Debug, Clone)]
pub struct Assertion<'a> {
    /// Random letters and digits, from which the ids of the messages are made.
    pub id: &'a str,
    /// Entity id of the identity provider.
    pub issuer: &'a str,
    /// Entity id of the app.
    pub audience: &'a str,
    /// ACS URL to which the browser posts the response.
    pub consumer: &'a str,
    /// Id of the app's request; `None` if there was none.
    pub request: Option<&'a str>,
    /// The user's `NameID`.
    pub name: (NameFormat, &'a str),
    /// Values by the names of their attributes.
    pub attributes: &'a BTreeMap<String, Vec<String>>,
    /// The authentication context that the login meets.
    pub context: &'a str,
    /// Id of the session at the identity provider.
    pub session: &'a str,
    /// Time at which the user has logged in.
    pub authenticated_at_ms: u64,
    /// The current time.
    pub issued_at_ms: u64,
    /// Time at which the app must end its own session.
    pub session_ends_ms: Option<u64>,
}

/// A response and its assertion, before they are signed.
pub struct UnsignedResponse {
    response: Element,
    response_id: String,
    assertion: Element,
    assertion_id: String,
}

impl UnsignedResponse {
    /// Writes the response. `sign` makes the RSA-SHA256 signatures of the assertion, and then of
    /// the response.
    pub fn sign(
        self,
        certificate: &Certificate,
        sign: impl Fn(&[u8]) -> Vec<u8>,
    ) -> Result<String, ForbiddenCharacter> {
        let assertion = signed(self.assertion, &self.assertion_id, certificate, &sign)?;
        let response = self.response.child(assertion);
        signed(response, &self.response_id, certificate, &sign)?.canonical()
    }
}

impl Assertion<'_> {
    /// Builds the response.
    #[must_use]
    pub fn response(&self) -> UnsignedResponse {
        let assertion_id = format!("_a{}", self.id);
        let assertion = Element::new(SAML, "Assertion");
        let assertion = message(assertion, &assertion_id, self.issuer, self.issued_at_ms)
            .children(self.statements());
        let response_id = format!("_r{}", self.id);
        let response = Element::new(SAMLP, "Response");
        let response = message(response, &response_id, self.issuer, self.issued_at_ms)
            .attribute("Destination", self.consumer)
            .optional("InResponseTo", self.request)
            .child(Element::new(SAMLP, "Status").child(status_code("Success")));
        UnsignedResponse {
            response,
            response_id,
            assertion,
            assertion_id,
        }
    }

    /// Returns the children of the `Assertion` element that follow its `Issuer`.
    fn statements(&self) -> Vec<Element> {
        let saml = |name| Element::new(SAML, name);
        let expiry =
            time((self.issued_at_ms + LIFETIME_MS).min(self.session_ends_ms.unwrap_or(u64::MAX)));
        let bearer = saml("SubjectConfirmationData")
            .optional("InResponseTo", self.request)
            .attribute("NotOnOrAfter", &expiry)
            .attribute("Recipient", self.consumer);
        let (format, name) = self.name;
        let mut statements = vec![
            saml("Subject").children([
                saml("NameID").attribute("Format", format.uri()).text(name),
                saml("SubjectConfirmation")
                    .attribute("Method", "urn:oasis:names:tc:SAML:2.0:cm:bearer")
                    .child(bearer),
            ]),
            saml("Conditions")
                .attribute(
                    "NotBefore",
                    &time(self.issued_at_ms.saturating_sub(SKEW_MS)),
                )
                .attribute("NotOnOrAfter", &expiry)
                .child(saml("AudienceRestriction").child(saml("Audience").text(self.audience))),
            saml("AuthnStatement")
                .attribute("AuthnInstant", &time(self.authenticated_at_ms))
                .attribute("SessionIndex", self.session)
                .optional(
                    "SessionNotOnOrAfter",
                    self.session_ends_ms.map(time).as_deref(),
                )
                .child(saml("AuthnContext").child(saml("AuthnContextClassRef").text(self.context))),
        ];
        let attributes = self.attributes.iter().map(|(name, values)| {
            let format = if name.contains(':') { "uri" } else { "basic" };
            let format = format!("urn:oasis:names:tc:SAML:2.0:attrname-format:{format}");
            let values = values.iter();
            saml("Attribute")
                .attribute("Name", name)
                .attribute("NameFormat", &format)
                .children(values.map(|value| saml("AttributeValue").text(value)))
        });
        // The schema allows no empty statement.
        if !self.attributes.is_empty() {
            statements.push(saml("AttributeStatement").children(attributes));
        }
        statements
    }
}

/// The second-level status of a response without an assertion (SAML Core, section 3.2.2.2).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// The user would have to be asked something.
    NoPassive,
    /// The app cannot get the `NameID` that it asks for.
    InvalidNameIdPolicy,
    /// No login has an authentication context that it asks for.
    NoAuthnContext,
}

/// An error response, which logs nobody in. It is deliberately unsigned: an attacker could add a
/// forged assertion to a signed one, and fool apps that check signatures carelessly.
#[derive(Debug, Clone)]
pub struct Refusal<'a> {
    /// Random letters and digits, from which the id of the message is made.
    pub id: &'a str,
    /// Entity id of the identity provider.
    pub issuer: &'a str,
    /// ACS URL to which the browser posts the response.
    pub consumer: &'a str,
    /// Id of the app's request.
    pub request: Option<&'a str>,
    /// The machine-readable cause.
    pub status: Status,
    /// The human-readable cause.
    pub message: &'a str,
    /// The current time, in ms since 1970.
    pub issued_at_ms: u64,
}

impl Refusal<'_> {
    /// Writes the response.
    pub fn response(&self) -> Result<String, ForbiddenCharacter> {
        let samlp = |name| Element::new(SAMLP, name);
        let (party, cause) = match self.status {
            Status::NoPassive => ("Responder", "NoPassive"),
            Status::InvalidNameIdPolicy => ("Requester", "InvalidNameIDPolicy"),
            Status::NoAuthnContext => ("Responder", "NoAuthnContext"),
        };
        let status = samlp("Status").children([
            status_code(party).child(status_code(cause)),
            samlp("StatusMessage").text(self.message),
        ]);
        let id = format!("_r{}", self.id);
        message(samlp("Response"), &id, self.issuer, self.issued_at_ms)
            .attribute("Destination", self.consumer)
            .optional("InResponseTo", self.request)
            .child(status)
            .canonical()
    }
}

/// Adds the attributes and the `Issuer` that every message and assertion has.
pub(crate) fn message(element: Element, id: &str, issuer: &str, issued_at_ms: u64) -> Element {
    element
        .attribute("ID", id)
        .attribute("Version", "2.0")
        .attribute("IssueInstant", &time(issued_at_ms))
        .child(Element::new(SAML, "Issuer").text(issuer))
}

pub(crate) fn status_code(name: &str) -> Element {
    let value = format!("urn:oasis:names:tc:SAML:2.0:status:{name}");
    Element::new(SAMLP, "StatusCode").attribute("Value", &value)
}

/// Adds an enveloped signature after the first child, which is the `Issuer`.
pub(crate) fn signed(
    mut element: Element,
    id: &str,
    certificate: &Certificate,
    sign: &impl Fn(&[u8]) -> Vec<u8>,
) -> Result<Element, ForbiddenCharacter> {
    let ds = |name| Element::new(DS, name);
    let algorithm = |name, uri| ds(name).attribute("Algorithm", uri);
    let reference = ds("Reference")
        .attribute("URI", &format!("#{id}"))
        .children([
            ds("Transforms").children([
                algorithm(
                    "Transform",
                    "http://www.w3.org/2000/09/xmldsig#enveloped-signature",
                ),
                algorithm("Transform", CANONICAL),
            ]),
            algorithm("DigestMethod", "http://www.w3.org/2001/04/xmlenc#sha256"),
            ds("DigestValue").text(&BASE64_STANDARD.encode(Sha256::digest(element.canonical()?))),
        ]);
    let info = ds("SignedInfo").children([
        algorithm("CanonicalizationMethod", CANONICAL),
        algorithm("SignatureMethod", RSA_SHA256),
        reference,
    ]);
    let value =
        ds("SignatureValue").text(&BASE64_STANDARD.encode(sign(info.canonical()?.as_bytes())));
    element.children.insert(
        1,
        ds("Signature").children([info, value, certificate.key_info()]),
    );
    Ok(element)
}

pub(crate) fn time(ms: u64) -> String {
    timestamp(ms).to_string()
}
