//! The request with which an app begins a login (SAML Core, section 3.4.1).

use base64::{Engine as _, prelude::BASE64_STANDARD};
use miniz_oxide::inflate::{TINFLStatus, decompress_to_vec_with_limit};

use crate::{
    ASSERTION, POST_BINDING, PROTOCOL,
    reader::{Error, children, flag, parse, text},
};

const BYTES_MAX: usize = 32 * 1024;
const PARTS_MAX: u16 = 256;
const ID_BYTES_MAX: usize = 256;

/// An `AuthnRequest`. Anybody can have written it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuthnRequest {
    /// Its id, which the response repeats.
    pub id: String,
    /// Entity id of the app.
    pub issuer: String,
    /// Address for the response, if the request names one.
    pub consumer: Option<String>,
    /// Whether the person must log in again.
    pub forces_login: bool,
    /// Whether the person must not be asked anything.
    pub is_passive: bool,
    /// Acceptable authentication contexts, in the order of preference.
    pub contexts: Vec<String>,
}

impl AuthnRequest {
    /// Reads the parameter `SAMLRequest` of the binding Redirect or POST. Some apps deflate it for both.
    pub fn decode(parameter: &str) -> Result<Self, Error> {
        // A `+` that an app has not escaped arrives as a space.
        let base64 = parameter.trim().replace(['\r', '\n'], "").replace(' ', "+");
        let bytes = BASE64_STANDARD
            .decode(base64)
            .map_err(|_| Error::Encoding)?;
        let bytes = match decompress_to_vec_with_limit(&bytes, BYTES_MAX) {
            Ok(inflated) => inflated,
            Err(error) if error.status == TINFLStatus::HasMoreOutput => {
                return Err(Error::TooLarge(BYTES_MAX));
            }
            Err(_) => bytes,
        };
        Self::parse(std::str::from_utf8(&bytes).map_err(|_| Error::Encoding)?)
    }

    pub(crate) fn parse(xml: &str) -> Result<Self, Error> {
        let document = parse(xml, BYTES_MAX, PARTS_MAX)?;
        let request = document.root_element();
        if !request.has_tag_name((PROTOCOL, "AuthnRequest"))
            || request.attribute("Version") != Some("2.0")
        {
            return Err(Error::Content("it is no AuthnRequest of SAML 2.0"));
        }
        if request
            .attribute("ProtocolBinding")
            .is_some_and(|it| it != POST_BINDING)
        {
            return Err(Error::Content(
                "it asks for another binding of the response than HTTP-POST",
            ));
        }
        let is_id = |id: &&str| {
            (1..=ID_BYTES_MAX).contains(&id.len())
                && id
                    .bytes()
                    .all(|it| it.is_ascii_alphanumeric() || b"_-.".contains(&it))
        };
        let id = request
            .attribute("ID")
            .filter(is_id)
            .ok_or(Error::Content("it has no valid ID"))?;
        let issuer = children(request, (ASSERTION, "Issuer"))
            .next()
            .ok_or(Error::Content("it has no Issuer"))?;
        let contexts = children(request, (PROTOCOL, "RequestedAuthnContext"));
        let contexts = contexts.flat_map(|it| children(it, (ASSERTION, "AuthnContextClassRef")));
        Ok(Self {
            id: id.to_owned(),
            issuer: text(issuer),
            consumer: request
                .attribute("AssertionConsumerServiceURL")
                .map(str::to_owned),
            forces_login: flag(request, "ForceAuthn"),
            is_passive: flag(request, "IsPassive"),
            contexts: contexts
                .map(text)
                .filter(|it| crate::response::is_known(it))
                .take(4)
                .collect(),
        })
    }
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
                (true, false, 1)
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
        let attributes: String = (0..2_000).map(|it| format!(" a{it}=''")).collect();
        for (xml, cause) in [
            (
                format!("<!DOCTYPE a [<!ENTITY b SYSTEM 'c'>]>{REQUEST}"),
                "DTD",
            ),
            ("<a>".repeat(10_000), "too many"),
            (format!("<a{attributes}/>"), "too many"),
            (REQUEST.replace("urn:wiki", &" ".repeat(4 << 20)), "32 KiB"),
            (REQUEST[..100].to_owned(), "not acceptable XML"),
            (
                REQUEST.replace("AuthnRequest", "LogoutRequest"),
                "no AuthnRequest",
            ),
            (REQUEST.replace(":protocol", ":other"), "no AuthnRequest"),
            (REQUEST.replace("HTTP-POST", "HTTP-Artifact"), "HTTP-POST"),
            (REQUEST.replace("_1", "&lt;"), "no valid ID"),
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
