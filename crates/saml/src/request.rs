//! The request with which an app begins a login (SAML Core, section 3.4.1).

use base64::{Engine as _, prelude::BASE64_STANDARD};
use miniz_oxide::inflate::{TINFLStatus, decompress_to_vec_with_limit};
use roxmltree::Node;

use crate::context::Comparison;
use crate::{
    ASSERTION, POST_BINDING, PROTOCOL,
    reader::{Error, children, flag, parse, text},
};

/// Maximum size of a request's XML, in KiB.
pub(crate) const KIB_MAX: usize = 32;
/// Maximum length of a request's id. It is generous, because Salesforce's ids have 296 characters.
const ID_BYTES_MAX: usize = 1024;
/// Maximum length of the requested `NameID`, which the browser has to carry through the login.
const SUBJECT_BYTES_MAX: usize = 1024;

/// An `AuthnRequest`. It is unauthenticated, so anybody can forge it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuthnRequest {
    /// Its id, which the response repeats.
    pub id: String,
    /// Entity id of the app.
    pub issuer: String,
    /// URL of the Assertion Consumer Service (ACS) for the response, if the request names one.
    pub consumer: Option<String>,
    /// Index of the ACS URL in the app's metadata, if the request names one.
    pub consumer_index: Option<String>,
    /// Whether the user must log in again.
    pub forces_login: bool,
    /// Whether the user must not be asked anything.
    pub is_passive: bool,
    /// Authentication contexts, in the order of preference.
    pub contexts: Vec<String>,
    /// How the login must compare with the `contexts`.
    pub comparison: Comparison,
    /// URI of the format that the `NameID` must have.
    pub name_format: Option<String>,
    /// Entity in whose namespace the `NameID` must be.
    pub name_qualifier: Option<String>,
    /// The `NameID` of the user who must log in.
    pub subject: Option<String>,
}

impl AuthnRequest {
    /// Reads the `SAMLRequest` parameter of the Redirect or the POST binding. Deflated XML is
    /// accepted with either binding, because some apps deflate it for POST too.
    pub fn decode(parameter: &str) -> Result<Self, Error> {
        Self::parse(&decode(parameter)?)
    }

    pub(crate) fn parse(xml: &str) -> Result<Self, Error> {
        let document = parse(xml, KIB_MAX)?;
        let request = document.root_element();
        if !is_saml2(request, "AuthnRequest") {
            return Err(Error::Content("it is not a SAML 2.0 AuthnRequest"));
        }
        if request
            .attribute("ProtocolBinding")
            .is_some_and(|binding| binding != POST_BINDING)
        {
            return Err(Error::Content(
                "it requests a response binding other than HTTP-POST",
            ));
        }
        let (id, issuer) = identify(request)?;
        let child = |name| children(request, name).next();
        let subject = child((ASSERTION, "Subject"))
            .and_then(|subject| children(subject, (ASSERTION, "NameID")).next())
            .map(text);
        if subject
            .as_ref()
            .is_some_and(|name| name.len() > SUBJECT_BYTES_MAX)
        {
            return Err(Error::TooLarge(SUBJECT_BYTES_MAX, "bytes in its Subject"));
        }
        let requested_context = child((PROTOCOL, "RequestedAuthnContext"));
        let contexts = requested_context
            .iter()
            .flat_map(Node::children)
            .filter(Node::is_element);
        let name_policy = |name| {
            let value = child((PROTOCOL, "NameIDPolicy"))?.attribute(name)?.trim();
            (!value.is_empty()).then(|| value.to_owned())
        };
        Ok(Self {
            id,
            issuer,
            consumer: request
                .attribute("AssertionConsumerServiceURL")
                .map(str::to_owned),
            forces_login: flag(request, "ForceAuthn"),
            is_passive: flag(request, "IsPassive"),
            consumer_index: request
                .attribute("AssertionConsumerServiceIndex")
                .map(|index| index.trim().to_owned()),
            contexts: contexts.map(text).filter(|name| !name.is_empty()).collect(),
            comparison: match requested_context.and_then(|context| context.attribute("Comparison"))
            {
                Some("better") => Comparison::Better,
                Some("maximum") => Comparison::Maximum,
                // This includes `minimum`, which an exact match also satisfies.
                Some(_) | None => Comparison::Exact,
            },
            name_format: name_policy("Format"),
            name_qualifier: name_policy("SPNameQualifier"),
            subject: subject.filter(|name| !name.is_empty()),
        })
    }
}

/// Returns the XML in a Base64 parameter of the Redirect or the POST binding.
pub(crate) fn decode(parameter: &str) -> Result<String, Error> {
    let bytes = BASE64_STANDARD
        .decode(repair_base64(parameter.trim()))
        .map_err(|_| Error::Encoding)?;
    let bytes = match decompress_to_vec_with_limit(&bytes, KIB_MAX * 1024) {
        Ok(inflated) => inflated,
        Err(error) if error.status == TINFLStatus::HasMoreOutput => {
            return Err(Error::TooLarge(KIB_MAX, "KiB"));
        }
        // Data that cannot be inflated is taken as plain XML.
        Err(_) => bytes,
    };
    String::from_utf8(bytes).map_err(|_| Error::Encoding)
}

/// Removes line wrapping, and restores each `+` that an app has not escaped: URL decoding has
/// turned it into a space.
pub(crate) fn repair_base64(base64: &str) -> String {
    base64.replace(['\r', '\n'], "").replace(' ', "+")
}

/// Whether an element is the SAML 2.0 protocol message with this name.
pub(crate) fn is_saml2(message: Node<'_, '_>, name: &'static str) -> bool {
    message.has_tag_name((PROTOCOL, name)) && message.attribute("Version") == Some("2.0")
}

/// The id and the issuer of a request.
pub(crate) fn identify(request: Node<'_, '_>) -> Result<(String, String), Error> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
    let id = request
        .attribute("ID")
        .filter(|id| !id.is_empty() && id.bytes().all(is_allowed))
        .ok_or(Error::Content("it has no valid ID"))?;
    if id.len() > ID_BYTES_MAX {
        return Err(Error::TooLarge(ID_BYTES_MAX, "bytes in its ID"));
    }
    let issuer = children(request, (ASSERTION, "Issuer"))
        .next()
        .ok_or(Error::Content("it has no Issuer"))?;
    Ok((id.to_owned(), text(issuer)))
}

#[cfg(test)]
mod tests {
    use miniz_oxide::deflate::compress_to_vec;

    use super::*;
    use crate::fuzzing::REQUEST;

    fn deflated(xml: &str) -> String {
        BASE64_STANDARD.encode(compress_to_vec(xml.as_bytes(), 6))
    }

    #[test]
    fn a_request_is_read_in_both_bindings() {
        let plain = BASE64_STANDARD.encode(format!("\u{feff}{REQUEST}"));
        let wrapped = format!("{}\r\n{}\n", &plain[..64], &plain[64..]);
        for parameter in [
            deflated(REQUEST),
            deflated(REQUEST).replace('+', " "),
            plain,
            wrapped,
        ] {
            let request = AuthnRequest::decode(&parameter).unwrap();
            assert_eq!((&*request.id, &*request.issuer), ("_1", "urn:wiki"));
            assert_eq!(
                request.consumer.as_deref(),
                Some("https://wiki.example.org/acs?a=1&b=2")
            );
            assert_eq!(
                (
                    request.forces_login,
                    request.is_passive,
                    request.contexts.len()
                ),
                (true, false, 2)
            );
        }
    }

    #[test]
    fn a_comment_does_not_cut_the_issuer() {
        let request = AuthnRequest::parse(&REQUEST.replace("urn:wiki", "urn:wiki<!-- -->.evil"));
        assert_eq!(request.unwrap().issuer, "urn:wiki.evil");
    }

    #[test]
    fn bad_requests_are_refused_with_their_cause() {
        let attributes: String = (0..2_000).map(|i| format!(" a{i}=''")).collect();
        for (xml, cause) in [
            (
                format!("<!DOCTYPE a [<!ENTITY b SYSTEM 'c'>]>{REQUEST}"),
                "DTD",
            ),
            ("<a>".repeat(10_000), "32 levels"),
            (format!("<a{attributes}/>"), "128 attributes"),
            (REQUEST.replace("urn:wiki", &" ".repeat(4 << 20)), "32 KiB"),
            (REQUEST[..100].to_owned(), "not acceptable XML"),
            (
                REQUEST.replace("AuthnRequest", "LogoutRequest"),
                "not a SAML 2.0 AuthnRequest",
            ),
            (
                REQUEST.replace(":protocol", ":other"),
                "not a SAML 2.0 AuthnRequest",
            ),
            (REQUEST.replace("HTTP-POST", "HTTP-Artifact"), "HTTP-POST"),
            (REQUEST.replace("_1", "&lt;"), "no valid ID"),
            (
                REQUEST.replace("_1", &"a".repeat(1_025)),
                "1024 bytes in its ID",
            ),
            (REQUEST.replace("Issuer", "Other"), "no Issuer"),
        ] {
            let error = AuthnRequest::decode(&deflated(&xml))
                .unwrap_err()
                .to_string();
            assert!(error.contains(cause), "{cause}: {error}");
        }
        assert_eq!(AuthnRequest::decode("*"), Err(Error::Encoding));
    }
}
