//! Metadata: the documents by which apps and identity providers describe themselves (SAML Metadata, section 2.4).

use crate::{
    Certificate, ForbiddenCharacter, LOGIN_PATH, METADATA, METADATA_PATH, NameFormat, POST_BINDING,
    PROTOCOL, REDIRECT_BINDING, Registration,
    reader::{Error, children, flag, parse, text},
    writer::{Element, MD, SHIBMD},
};

/// The metadata of AD FS has 80 KiB.
const KIB_MAX: usize = 1024;

/// The parts of an app's metadata that an identity provider needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceProvider {
    /// The app's entity id.
    pub entity_id: String,
    /// Addresses that accept responses by POST, the default first. There is one at least.
    pub consumers: Vec<String>,
    /// Whether the only format of names that the app lists is that of mail addresses.
    pub needs_mail: bool,
    /// The consumers by their indexes.
    pub indexes: Vec<(u16, String)>,
    /// The attributes of its default service.
    pub attributes: Vec<RequestedAttribute>,
}

/// An attribute that an app asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestedAttribute {
    /// Its name in assertions.
    pub name: String,
    /// Its name for people; may be empty.
    pub friendly_name: String,
    /// Whether the app needs it.
    pub is_required: bool,
}

impl ServiceProvider {
    /// Reads metadata with exactly one service provider. Its signature and its keys are ignored.
    pub fn parse(xml: &str) -> Result<Self, Error> {
        let document = parse(xml, KIB_MAX)?;
        let all = Vec::from_iter(
            document
                .descendants()
                .filter(|it| it.has_tag_name((METADATA, "SPSSODescriptor"))),
        );
        let provider = match all[..] {
            [only] => only,
            [] => {
                return Err(Error::Content(
                    "it describes no service provider; use the app's own metadata",
                ));
            }
            _ => return Err(Error::Content("it describes several service providers")),
        };
        let entity_id = provider.parent().and_then(|it| it.attribute("entityID"));
        let consumers = children(provider, (METADATA, "AssertionConsumerService"));
        let mut consumers =
            Vec::from_iter(consumers.filter(|it| it.attribute("Binding") == Some(POST_BINDING)));
        consumers.sort_by_key(|it| (!flag(*it, "isDefault"), it.has_attribute("isDefault")));
        let indexes = Vec::from_iter(consumers.iter().filter_map(|consumer| {
            let index = consumer.attribute("index")?.trim().parse().ok()?;
            Some((index, consumer.attribute("Location")?.trim().to_owned()))
        }));
        let service = children(provider, (METADATA, "AttributeConsumingService"))
            .min_by_key(|service| !flag(*service, "isDefault"));
        let attributes = service
            .into_iter()
            .flat_map(|service| children(service, (METADATA, "RequestedAttribute")))
            .filter_map(|attribute| {
                Some(RequestedAttribute {
                    name: attribute.attribute("Name")?.trim().to_owned(),
                    friendly_name: attribute
                        .attribute("FriendlyName")
                        .unwrap_or_default()
                        .to_owned(),
                    is_required: flag(attribute, "isRequired"),
                })
            });
        let consumers = Vec::from_iter(
            consumers
                .iter()
                .filter_map(|it| Some(it.attribute("Location")?.trim().to_owned())),
        );
        if consumers.is_empty() {
            return Err(Error::Content(
                "it has no AssertionConsumerService with the binding HTTP-POST",
            ));
        }
        Ok(Self {
            entity_id: entity_id
                .ok_or(Error::Content("it has no entityID"))?
                .trim()
                .to_owned(),
            consumers,
            indexes,
            attributes: attributes.collect(),
            needs_mail: children(provider, (METADATA, "NameIDFormat"))
                .map(text)
                .eq([NameFormat::Mail.uri()]),
        })
    }
}

/// Writes the metadata of the identity provider whose paths are below the URL `origin`.
///
/// For an `app`, it has the app's scope, and only its format of names: libraries ask for the first one that is listed.
pub fn identity_provider(
    origin: &str,
    certificates: &[&Certificate],
    app: Option<&Registration<'_>>,
) -> Result<String, ForbiddenCharacter> {
    let scope = app.map_or("", |app| app.scope);
    let formats = NameFormat::ALL
        .into_iter()
        .filter(|format| app.is_none_or(|app| app.format == *format));
    let md = |name| Element::new(MD, name);
    let key = |it: &&Certificate| {
        md("KeyDescriptor")
            .attribute("use", "signing")
            .child(it.key_info())
    };
    let service = |binding| {
        md("SingleSignOnService")
            .attribute("Binding", binding)
            .attribute("Location", &format!("{origin}{LOGIN_PATH}"))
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
        .children(formats.map(|it| md("NameIDFormat").text(it.uri())))
        .children([REDIRECT_BINDING, POST_BINDING].map(service));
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
        assert_eq!((&*app.entity_id, app.needs_mail), ("urn:wiki", true));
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
