//! *Tried addresses*: unregistered redirect and logout URLs that an app from Keycloak has sent.
//!
//! Keycloak accepts URLs by wildcard patterns, which an imported app keeps. Here a URL that matches
//! only such a pattern is rejected, but is added to a list in the app's attributes, so that an
//! admin can register it.
//!
//! **Invariant:** a pattern never makes a URL valid. It only decides which rejected URLs are listed
//! for admins.

use crate::{
    engine::{
        execute::{Execution, ObjectEdits, OperationExecution, RuleResult, find_account},
        view::StateView,
    },
    model::{
        edit::{AttributeEdit, EditAction},
        id::ObjectId,
        object::DirectoryObject,
        schema::{
            AttributeNumber, LOGOUT_PATTERN, LOGOUT_URI, REDIRECT_PATTERN, REDIRECT_URI,
            TRIED_LOGOUT_URI, TRIED_REDIRECT_URI,
        },
        syntax::AttributeSyntax,
        value::AttributeValue,
    },
};

/// Maximum length of a listed address, in bytes.
const ADDRESS_BYTES_MAX: usize = 512;

/// The request in which an app sends an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressKind {
    /// A redirect URI, or the assertion consumer service (ACS) URL of a SAML app.
    Login,
    /// The address after a logout.
    Logout,
}

/// An address that an app has sent, and that is not registered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TriedAddress {
    /// Id of the app.
    pub app: ObjectId,
    /// The request.
    pub kind: AddressKind,
    /// The address as it was sent.
    pub address: String,
}

impl AddressKind {
    /// Both kinds.
    pub const ALL: [Self; 2] = [Self::Login, Self::Logout];

    /// The attribute with the registered addresses.
    pub const fn registered_attribute(self) -> AttributeNumber {
        match self {
            Self::Login => REDIRECT_URI,
            Self::Logout => LOGOUT_URI,
        }
    }

    /// The attribute with the tried addresses.
    pub const fn tried_attribute(self) -> AttributeNumber {
        match self {
            Self::Login => TRIED_REDIRECT_URI,
            Self::Logout => TRIED_LOGOUT_URI,
        }
    }

    /// The tried addresses that no admin has registered yet.
    pub fn pending_addresses(self, app: &DirectoryObject) -> impl Iterator<Item = &str> {
        app.texts(self.tried_attribute()).filter(move |tried| {
            app.texts(self.registered_attribute())
                .all(|known| known != *tried)
        })
    }

    /// Whether Keycloak would have accepted the address, by the app's imported patterns.
    pub fn was_accepted(self, app: &DirectoryObject, address: &str) -> bool {
        let patterns = match self {
            Self::Login => REDIRECT_PATTERN,
            Self::Logout => LOGOUT_PATTERN,
        };
        app.texts(patterns).any(|pattern| matches(pattern, address))
    }
}

impl TriedAddress {
    /// Maximum number of listed addresses of each kind. Anybody can add to the list, so no command
    /// is proposed once it is full.
    pub const LISTED_MAX: usize = 16;

    /// Whether the address should be added to the app's list: it matches a pattern, is a valid
    /// redirect URI in canonical form, is new, and the list has room.
    pub fn should_be_listed(&self, app: &DirectoryObject) -> bool {
        let Self { kind, address, .. } = self;
        let parsed = AttributeSyntax::RedirectUri.parse(address);
        let mut known_addresses = app
            .texts(kind.registered_attribute())
            .chain(app.texts(kind.tried_attribute()));
        kind.was_accepted(app, address)
            && address.len() <= ADDRESS_BYTES_MAX
            && parsed.is_ok_and(|value| value.as_text() == Some(address))
            && known_addresses.all(|known| known != address)
            && kind.pending_addresses(app).count() < Self::LISTED_MAX
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Adds a URL to its app's list of tried URLs, and drops those that have been registered since.
    pub(crate) fn list_address(self, tried: &TriedAddress) -> RuleResult<V> {
        let app = find_account(self.view, tried.app)?;
        if !tried.should_be_listed(&app) {
            return Ok(Execution::unchanged(app));
        }
        let addresses = tried
            .kind
            .pending_addresses(&app)
            .chain([tried.address.as_str()]);
        let values = addresses.map(|address| AttributeValue::Text(address.to_owned()));
        let edits = [AttributeEdit {
            attribute: tried.kind.tried_attribute(),
            action: EditAction::Replace(values.collect()),
        }];
        self.change(app, &ObjectEdits::attributes(&edits))
    }
}

/// Whether an address matches a pattern by Keycloak's rules.
fn matches(pattern: &str, address: &str) -> bool {
    let (scheme, rest) = address.split_once("://").unwrap_or(("", address));
    let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let is_web = ["http", "https"].contains(&scheme);
    // Such a pattern is relative to Keycloak's own host. Keycloak's export does not name that host,
    // so any host matches.
    if pattern.starts_with('/') {
        return is_web && matches_wildcard(pattern, path);
    }
    // A custom scheme matches only a pattern that names a scheme, so `*` does not match it.
    let is_scheme_allowed = is_web || pattern.contains(':');
    if is_scheme_allowed && matches_wildcard(pattern, address) {
        return true;
    }
    // A loopback address gets a second try without its port.
    let host = authority
        .rsplit_once(':')
        .map_or(authority, |(host, _port)| host);
    let is_loopback = scheme == "http" && ["localhost", "127.0.0.1", "[::1]"].contains(&host);
    is_loopback && matches_wildcard(pattern, &format!("http://{host}{path}"))
}

/// Compares exactly, unless the pattern ends in `*` and has no query. Such a pattern matches by
/// prefix and ignores the query of `text`, but never matches a text with `/..`. `/app/*` also
/// matches `/app`.
fn matches_wildcard(pattern: &str, text: &str) -> bool {
    let Some(prefix) = pattern
        .strip_suffix('*')
        .filter(|prefix| !prefix.contains('?'))
    else {
        return pattern == text;
    };
    let text = text.split('?').next().unwrap_or_default();
    let has_parent_segment = text
        .to_ascii_lowercase()
        .replace("%2e", ".")
        .contains("/..");
    !has_parent_segment && (text.starts_with(prefix) || prefix.strip_suffix('/') == Some(text))
}

#[cfg(test)]
mod tests {
    use super::matches;

    #[test]
    fn a_pattern_matches_what_keycloak_accepted() {
        for (pattern, address, expected) in [
            ("https://a.test/*", "https://a.test/in?next=1", true),
            ("https://a.test/*", "https://a.test", true),
            ("https://a.test/*", "https://a.test.other/", false),
            ("https://a.test/*", "http://a.test/", false),
            ("https://a.test/x/*", "https://a.test/x/%2E%2e/y", false),
            ("https://a.test/?x=*", "https://a.test/?x=1", false),
            ("https://*.a.test/in", "https://b.a.test/in", false),
            ("http://localhost/*", "http://localhost:8080/in", true),
            ("http://localhost:1/*", "http://localhost:8080/in", false),
            ("/shop/*", "https://a.test/shop/in", true),
            ("/shop/*", "https://a.test/wiki", false),
            ("/in", "https://a.test/in", true),
            ("*", "https://a.test/", true),
            ("*", "org.example.app:/in", false),
            ("org.example.app:/*", "org.example.app:/in", true),
        ] {
            assert_eq!(matches(pattern, address), expected, "{pattern} {address}");
        }
    }
}
