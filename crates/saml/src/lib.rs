//! The messages of a SAML 2.0 identity provider for the Web Browser SSO profile.
//!
//! **Invariant:** this crate signs XML, and never verifies it. A login request is not trusted, so
//! its signature is ignored: responses go only to registered URLs. A logout request is trusted only
//! by the signature of its query.
//!
//! This crate is internal: its public items may change in any version.

mod attributes;
mod certificate;
mod context;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod logout;
mod metadata;
mod reader;
mod registration;
mod request;
mod response;
mod writer;

pub use self::{
    attributes::{SCOPED_ATTRIBUTES, default_value},
    certificate::Certificate,
    context::{Comparison, authn_context},
    logout::{
        Binding, Content, LogoutMessage, LogoutRequest, LogoutStatus, QuerySignature,
        SignatureAlgorithm, SignedMessage, reports_logout,
    },
    metadata::{LogoutEndpoint, RequestedAttribute, ServiceProvider, identity_provider},
    reader::Error,
    registration::{LoginDemands, Registration, UnknownIndex, UnmetRequest},
    request::AuthnRequest,
    response::{Assertion, NameFormat, Refusal, Status, UnsignedResponse},
    writer::ForbiddenCharacter,
};

/// Path of the identity provider's metadata. Its URL is also the entity id.
pub const METADATA_PATH: &str = "/saml/metadata";
/// Path of a signing certificate in PEM form.
pub const CERTIFICATE_PATH: &str = "/saml/certificate";
/// Path at which apps begin a login.
pub const LOGIN_PATH: &str = "/saml/sso";
/// Path that receives the logout requests and responses of apps.
pub const LOGOUT_PATH: &str = "/saml/slo";
/// Path for IdP-initiated logins.
pub const START_PATH: &str = "/saml/start";

const ASSERTION: &str = "urn:oasis:names:tc:SAML:2.0:assertion";
const METADATA: &str = "urn:oasis:names:tc:SAML:2.0:metadata";
const PROTOCOL: &str = "urn:oasis:names:tc:SAML:2.0:protocol";
const SIGNATURE: &str = "http://www.w3.org/2000/09/xmldsig#";
const POST_BINDING: &str = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST";
const REDIRECT_BINDING: &str = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Redirect";
