//! Metadata: the documents by which apps and identity providers describe themselves (SAML Metadata,
//! section 2.4).
//!
//! An app is a SAML service provider. Its *consumers* are the URLs of its Assertion Consumer
//! Services (ACS), to which browsers post login responses.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use roxmltree::Node;
use x509_parser::parse_x509_certificate;

use crate::{
    Binding, Certificate, ForbiddenCharacter, LOGIN_PATH, LOGOUT_PATH, METADATA, METADATA_PATH,
    NameFormat, POST_BINDING, PROTOCOL, REDIRECT_BINDING, Registration, SIGNATURE,
    reader::{Error, children, flag, parse, text},
    writer::{Element, MD, SHIBMD},
};

/// Maximum size of a metadata document, in KiB. For comparison, the metadata of AD FS has 80 KiB.
const KIB_MAX: usize = 1024;

/// The parts of an app's metadata that an identity provider needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceProvider {
    /// The app's entity id.
    pub entity_id: String,
    /// ACS URLs with the binding HTTP-POST, the default first. Never empty.
    pub consumers: Vec<String>,
    /// Whether email address is the only `NameID` format that the app lists.
    pub needs_email: bool,
    /// Each consumer that has an `index` attribute, as a pair of index and ACS URL.
    pub indexes: Vec<(u16, String)>,
    /// The attributes that the app's default `AttributeConsumingService` requests.
    pub attributes: Vec<RequestedAttribute>,
    /// Its logout endpoint for browsers, preferably with the binding HTTP-Redirect.
    pub logout: Option<LogoutEndpoint>,
    /// The public keys of its signing certificates, each as the Base64 of a `SubjectPublicKeyInfo`.
    pub signing_keys: Vec<String>,
}

/// An app's `SingleLogoutService`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogoutEndpoint {
    /// Its `Location`, and then its `ResponseLocation` if it has one.
    pub urls: Vec<String>,
    /// Its binding.
    pub binding: Binding,
}

/// An attribute that an app asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestedAttribute {
    /// Its name in assertions.
    pub name: String,
    /// Its human-readable name; may be empty.
    pub friendly_name: String,
    /// Whether the app needs it.
    pub is_required: bool,
}

impl ServiceProvider {
    /// Reads metadata with exactly one service provider. Its signature is ignored.
    pub fn parse(xml: &str) -> Result<Self, Error> {
        let document = parse(xml, KIB_MAX)?;
        let providers: Vec<_> = document
            .descendants()
            .filter(|node| node.has_tag_name((METADATA, "SPSSODescriptor")))
            .collect();
        let provider = match providers[..] {
            [only] => only,
            [] => {
                return Err(Error::Content(
                    "it describes no service provider; use the app's own metadata",
                ));
            }
            _ => return Err(Error::Content("it describes several service providers")),
        };
        let entity_id = provider
            .parent()
            .and_then(|node| node.attribute("entityID"));
        let services = consumer_services(provider);
        let consumers: Vec<_> = services.iter().filter_map(location).collect();
        if consumers.is_empty() {
            return Err(Error::Content(
                "it has no AssertionConsumerService with the HTTP-POST binding",
            ));
        }
        let indexes = services.iter().filter_map(|service| {
            let index = service.attribute("index")?.trim().parse().ok()?;
            Some((index, location(service)?))
        });
        let entity_id = entity_id.ok_or(Error::Content("it has no entityID"))?;
        Ok(Self {
            entity_id: entity_id.trim().to_owned(),
            consumers,
            indexes: indexes.collect(),
            attributes: requested_attributes(provider),
            logout: logout_endpoint(provider),
            signing_keys: signing_keys(provider),
            needs_email: children(provider, (METADATA, "NameIDFormat"))
                .map(text)
                .eq([NameFormat::Email.uri()]),
        })
    }
}

/// The `AssertionConsumerService` elements with the binding HTTP-POST, the default first.
fn consumer_services<'a, 'i>(provider: Node<'a, 'i>) -> Vec<Node<'a, 'i>> {
    let mut services: Vec<_> = children(provider, (METADATA, "AssertionConsumerService"))
        .filter(|service| service.attribute("Binding") == Some(POST_BINDING))
        .collect();
    // The order is: `isDefault` is true, is missing, is false.
    services.sort_by_key(|service| {
        let is_default = flag(*service, "isDefault");
        (!is_default, service.has_attribute("isDefault"))
    });
    services
}

fn location(service: &Node<'_, '_>) -> Option<String> {
    Some(service.attribute("Location")?.trim().to_owned())
}

/// The attributes of the first `AttributeConsumingService` that is marked as the default, or else
/// of the first of all.
fn requested_attributes(provider: Node<'_, '_>) -> Vec<RequestedAttribute> {
    let services = || children(provider, (METADATA, "AttributeConsumingService"));
    let marked = services().find(|service| flag(*service, "isDefault"));
    let Some(service) = marked.or_else(|| services().next()) else {
        return Vec::new();
    };
    let attributes = children(service, (METADATA, "RequestedAttribute")).filter_map(|attribute| {
        let friendly_name = attribute.attribute("FriendlyName").unwrap_or_default();
        Some(RequestedAttribute {
            name: attribute.attribute("Name")?.trim().to_owned(),
            friendly_name: friendly_name.to_owned(),
            is_required: flag(attribute, "isRequired"),
        })
    });
    attributes.collect()
}

/// The app's `SingleLogoutService` with the binding HTTP-Redirect, or else with HTTP-POST.
fn logout_endpoint(provider: Node<'_, '_>) -> Option<LogoutEndpoint> {
    let bindings = [
        (REDIRECT_BINDING, Binding::Redirect),
        (POST_BINDING, Binding::Post),
    ];
    bindings.into_iter().find_map(|(uri, binding)| {
        let mut services = children(provider, (METADATA, "SingleLogoutService"));
        let service = services.find(|service| service.attribute("Binding") == Some(uri))?;
        let mut urls = vec![location(&service)?];
        if let Some(url) = service.attribute("ResponseLocation") {
            urls.push(url.trim().to_owned());
        }
        urls.dedup();
        Some(LogoutEndpoint { urls, binding })
    })
}

/// Returns the public keys of the app's signing certificates, skipping unreadable ones. A
/// `KeyDescriptor` without `use` is valid for signing too.
fn signing_keys(provider: Node<'_, '_>) -> Vec<String> {
    let keys = children(provider, (METADATA, "KeyDescriptor"));
    let certificates = keys
        .filter(|key| key.attribute("use") != Some("encryption"))
        .flat_map(|key| key.descendants())
        .filter(|node| node.has_tag_name((SIGNATURE, "X509Certificate")));
    let public_key = |certificate| {
        let base64: String = text(certificate).split_whitespace().collect();
        let der = BASE64_STANDARD.decode(base64).ok()?;
        let (_, certificate) = parse_x509_certificate(&der).ok()?;
        Some(BASE64_STANDARD.encode(certificate.public_key().raw))
    };
    certificates.filter_map(public_key).collect()
}

/// Writes the metadata of the identity provider whose paths are below the URL `origin`.
///
/// Metadata for a specific `app` includes the domain of that app's scoped attributes. It lists only
/// the app's `NameID` format, because SAML libraries request the first format that is listed.
pub fn identity_provider(
    origin: &str,
    certificates: &[&Certificate],
    app: Option<&Registration<'_>>,
) -> Result<String, ForbiddenCharacter> {
    // The domain after the `@` in scoped attributes; empty for none.
    let scope = app.map_or("", |app| app.scope);
    let formats = NameFormat::ALL
        .into_iter()
        .filter(|format| app.is_none_or(|app| app.format == *format));
    let md = |name| Element::new(MD, name);
    let key = |certificate: &&Certificate| {
        md("KeyDescriptor")
            .attribute("use", "signing")
            .child(certificate.key_info())
    };
    let services = |name, path| {
        [REDIRECT_BINDING, POST_BINDING].map(|binding| {
            md(name)
                .attribute("Binding", binding)
                .attribute("Location", &format!("{origin}{path}"))
        })
    };
    let extensions = (!scope.is_empty()).then(|| {
        let scope = Element::new(SHIBMD, "Scope")
            .attribute("regexp", "false")
            .text(scope);
        md("Extensions").child(scope)
    });
    let provider = md("IDPSSODescriptor")
        .attribute("WantAuthnRequestsSigned", "false")
        .attribute("protocolSupportEnumeration", PROTOCOL)
        .children(extensions)
        .children(certificates.iter().map(key))
        .children(services("SingleLogoutService", LOGOUT_PATH))
        .children(formats.map(|format| md("NameIDFormat").text(format.uri())))
        .children(services("SingleSignOnService", LOGIN_PATH));
    md("EntityDescriptor")
        .attribute("entityID", &format!("{origin}{METADATA_PATH}"))
        .child(provider)
        .canonical()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fuzzing::SERVICE_PROVIDER;

    #[test]
    fn the_default_consumer_comes_first_and_other_bindings_are_left_out() {
        let app = ServiceProvider::parse(&format!("\u{feff}\r\n{SERVICE_PROVIDER}")).unwrap();
        assert_eq!(
            app.consumers,
            [
                "https://wiki.example.org/acs",
                "https://wiki.example.org/old"
            ]
        );
        assert_eq!((&*app.entity_id, app.needs_email), ("urn:wiki", true));
        assert_eq!(
            app.indexes,
            [(2, "https://wiki.example.org/acs".to_owned())]
        );
        assert_eq!(
            (&*app.attributes[0].name, app.attributes[0].is_required),
            ("urn:oid:2.5.4.4", true)
        );
    }

    #[test]
    fn other_files_are_refused_with_their_cause() {
        let app = SERVICE_PROVIDER.split_once("?>").unwrap().1;
        for (xml, cause) in [
            (
                identity_provider("https://id.example.org", &[], None).unwrap(),
                "no service provider",
            ),
            (format!("<all>{app}{app}</all>"), "several"),
            (app.replace("HTTP-POST", "PAOS"), "HTTP-POST"),
            (app.replace("entityID", "id"), "entityID"),
            ("<a>".repeat(10_000), "32 levels"),
            ("<!DOCTYPE html><html>".to_owned(), "DTD"),
        ] {
            let error = ServiceProvider::parse(&xml).unwrap_err().to_string();
            assert!(error.contains(cause), "{cause}: {error}");
        }
    }
}
