//! Fuzz target `saml_messages`: requests and metadata of apps, and the responses that repeat their
//! text.

use std::collections::BTreeMap;

use base64::{Engine as _, prelude::BASE64_STANDARD};

use crate::{
    Assertion, AuthnRequest, Certificate, LogoutRequest, NameFormat, QuerySignature,
    ServiceProvider, reports_logout,
};

pub(crate) const REQUEST: &str = r#"<p:AuthnRequest xmlns:p="urn:oasis:names:tc:SAML:2.0:protocol"
  xmlns="urn:oasis:names:tc:SAML:2.0:assertion" ID="_1" Version="2.0" ForceAuthn="true"
  AssertionConsumerServiceURL="https://wiki.example.org/acs?a=1&amp;b=2"
  ProtocolBinding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST">
  <Issuer> urn:wiki </Issuer>
  <Subject><NameID>ana</NameID></Subject>
  <p:NameIDPolicy Format="urn:oasis:names:tc:SAML:2.0:nameid-format:transient"/>
  <p:RequestedAuthnContext Comparison="exact">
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
      isDefault="true" index="2"/>
    <AttributeConsumingService>
      <RequestedAttribute Name="urn:oid:2.5.4.4" FriendlyName="sn" isRequired="true"/>
    </AttributeConsumingService>
  </SPSSODescriptor>
</EntityDescriptor>"#;

const LOGOUT_REQUEST: &str = r#"<p:LogoutRequest xmlns:p="urn:oasis:names:tc:SAML:2.0:protocol"
  xmlns="urn:oasis:names:tc:SAML:2.0:assertion" ID="_1" Version="2.0" Destination="https://id.example.org/"
  IssueInstant="2026-12-31T12:00:00Z" NotOnOrAfter="2026-12-31T12:05:00Z">
  <Issuer>urn:wiki</Issuer><NameID>ana</NameID><p:SessionIndex>1</p:SessionIndex>
</p:LogoutRequest>"#;

const SIGNED_QUERY: &str = "SAMLRequest=AA%3D%3D&RelayState=a+b&Signature=AA%3D%3D\
    &SigAlg=http%3A%2F%2Fwww.w3.org%2F2001%2F04%2Fxmldsig-more%23rsa-sha256";

/// The initial inputs.
pub fn seeds() -> Vec<Vec<u8>> {
    let deflated = miniz_oxide::deflate::compress_to_vec(REQUEST.as_bytes(), 6);
    let texts = [REQUEST, SERVICE_PROVIDER, LOGOUT_REQUEST, SIGNED_QUERY];
    texts.map(Vec::from).into_iter().chain([deflated]).collect()
}

/// Checks that no input makes a reader panic, and that any text comes back from a response as it
/// went in.
pub fn check(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let encoded = BASE64_STANDARD.encode(data);
    if let Ok(request) = LogoutRequest::decode(&encoded) {
        let _ = request.check("https://id.example.org/", 0);
    }
    let _ = (
        reports_logout(&encoded),
        QuerySignature::find(&text),
        AuthnRequest::decode(&encoded),
        AuthnRequest::decode(&text),
        ServiceProvider::parse(&text),
    );
    if let Some(xml) = response(&text) {
        let document = roxmltree::Document::parse(&xml).expect("a response is XML");
        let name = document
            .descendants()
            .find(|node| node.has_tag_name("NameID"));
        assert_eq!(
            name.map(|node| node.text().unwrap_or_default()),
            Some(&*text)
        );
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
        .response()
        .sign(&Certificate(Vec::new()), |_| Vec::new())
        .ok()
}

#[cfg(test)]
mod tests;
