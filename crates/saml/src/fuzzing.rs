//! Fuzz target `saml_messages`: requests and metadata of apps, and the responses that repeat their text.

use std::collections::BTreeMap;

use base64::{Engine as _, prelude::BASE64_STANDARD};

use crate::{Assertion, AuthnRequest, Certificate, NameFormat, ServiceProvider};

pub(crate) const REQUEST: &str = r#"<p:AuthnRequest xmlns:p="urn:oasis:names:tc:SAML:2.0:protocol"
  xmlns="urn:oasis:names:tc:SAML:2.0:assertion" ID="_1" Version="2.0" ForceAuthn="true"
  AssertionConsumerServiceURL="https://wiki.example.org/acs?a=1&amp;b=2"
  ProtocolBinding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST">
  <Issuer> urn:wiki </Issuer>
  <p:RequestedAuthnContext>
    <AuthnContextClassRef>urn:unknown</AuthnContextClassRef>
    <AuthnContextClassRef>https://refeds.org/profile/mfa</AuthnContextClassRef>
  </p:RequestedAuthnContext>
</p:AuthnRequest>"#;

pub(crate) const SERVICE_PROVIDER: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="urn:wiki">
  <SPSSODescriptor>
    <NameIDFormat>urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress</NameIDFormat>
    <AssertionConsumerService Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Artifact" Location="https://wiki.example.org/a"/>
    <AssertionConsumerService Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST" Location="https://wiki.example.org/old"/>
    <AssertionConsumerService Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST" Location="https://wiki.example.org/acs"
      isDefault="true"/>
  </SPSSODescriptor>
</EntityDescriptor>"#;

/// The initial inputs.
pub fn seeds() -> Vec<Vec<u8>> {
    let deflated = miniz_oxide::deflate::compress_to_vec(REQUEST.as_bytes(), 6);
    vec![REQUEST.into(), SERVICE_PROVIDER.into(), deflated]
}

/// Checks that no input makes a reader panic, and that any text comes back from a response as it went in.
pub fn check(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let _ = (
        AuthnRequest::decode(&BASE64_STANDARD.encode(data)),
        AuthnRequest::decode(&text),
        ServiceProvider::parse(&text),
    );
    if let Some(xml) = response(&text) {
        let document = roxmltree::Document::parse(&xml).expect("a response is XML");
        let name = document.descendants().find(|it| it.has_tag_name("NameID"));
        assert_eq!(name.map(|it| it.text().unwrap_or_default()), Some(&*text));
        assert_eq!(
            document.root_element().attribute("Destination"),
            Some(&*text)
        );
    }
}

/// A response with this text in every place; `None` if XML forbids it.
fn response(text: &str) -> Option<String> {
    let assertion = Assertion {
        id: "1",
        issuer: text,
        audience: text,
        consumer: text,
        request: Some(text),
        name: (NameFormat::Persistent, text),
        attributes: &BTreeMap::from([(text.to_owned(), vec![text.to_owned()])]),
        context: text,
        session: text,
        authenticated_at_ms: 0,
        issued_at_ms: 0,
        session_ends_ms: None,
    };
    assertion
        .response(&Certificate(Vec::new()), |_| Vec::new())
        .ok()
}

#[cfg(test)]
mod tests {
    use std::{
        io::Write as _,
        process::{Command, Stdio},
    };

    use super::*;

    /// Random texts of the characters that matter to XML.
    fn texts(mut seed: u64) -> impl Iterator<Item = String> {
        let parts = [
            "<", ">", "&", "\"", "'", "\t", "\n", "\r", " ", "]]>", "&#xD;", "<!--", "a", "ü",
            "\u{85}", "\u{2028}", "\u{fffd}", "😀",
        ];
        let mut next = move || {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            usize::from(seed.to_be_bytes()[0])
        };
        std::iter::repeat_with(move || {
            (0..next() % 12)
                .map(|_| parts[next() % parts.len()])
                .collect()
        })
    }

    #[test]
    fn seeds_and_random_texts_pass_the_check() {
        let texts = texts(1).take(500).map(String::into_bytes);
        seeds().into_iter().chain(texts).for_each(|it| check(&it));
        for forbidden in ["\0", "\u{b}", "\u{1f}", "\u{fffe}", "\u{ffff}"] {
            assert_eq!(response(forbidden), None);
        }
    }

    #[test]
    #[expect(clippy::print_stderr, reason = "a skipped test says so")]
    fn whatever_the_values_a_response_equals_its_canonical_form_by_libxml2() {
        let responses: String = texts(2)
            .take(500)
            .map(|it| response(&it).unwrap())
            .collect();
        let xml = format!("<all>{responses}</all>");
        let mut xmllint = Command::new("xmllint");
        let Ok(mut xmllint) = xmllint
            .args(["--exc-c14n", "-"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
        else {
            return eprintln!("skipped: xmllint is not installed");
        };
        xmllint
            .stdin
            .take()
            .unwrap()
            .write_all(xml.as_bytes())
            .unwrap();
        assert!(xmllint.wait_with_output().unwrap().stdout == xml.as_bytes());
    }
}
