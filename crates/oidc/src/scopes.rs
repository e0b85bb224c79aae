use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

/// OAuth scope: user data or a permission that an app requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum OauthScope {
    /// The app receives an ID token with the account's id.
    Openid,
    /// The app receives names, language and time zone.
    Profile,
    /// The app receives the email address.
    Email,
    /// The app receives the phone number.
    Phone,
    /// The app receives the names of the account's groups.
    Groups,
    /// The app's refresh token stays valid after the session has ended.
    OfflineAccess,
}

impl OauthScope {
    /// All scopes, in the order in which they are written.
    pub const ALL: [Self; 6] = [
        Self::Openid,
        Self::Profile,
        Self::Email,
        Self::Phone,
        Self::Groups,
        Self::OfflineAccess,
    ];

    /// Name of the scope in requests.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Ordered set of scopes, with one bit for each [`OauthScope`]. Its text form separates them by
/// spaces.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct OauthScopeSet(u8);

impl OauthScopeSet {
    /// Parses a space-separated list of scopes. Unknown scopes are dropped, as OpenID Connect
    /// demands.
    pub fn parse(text: &str) -> Self {
        let known = |name| {
            OauthScope::ALL
                .into_iter()
                .find(|scope| scope.as_str() == name)
        };
        text.split(' ').filter_map(known).collect()
    }

    /// Whether the set has the scope.
    pub const fn contains(self, scope: OauthScope) -> bool {
        self.0 & (1 << scope as u8) != 0
    }

    /// Whether the other set has all scopes of this one.
    pub const fn is_subset(self, other: Self) -> bool {
        self.0 & !other.0 == 0
    }

    /// Whether the set has no scope.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Iterates over the scopes in this set, in a fixed order.
    pub fn iter(self) -> impl Iterator<Item = OauthScope> {
        OauthScope::ALL
            .into_iter()
            .filter(move |scope| self.contains(*scope))
    }
}

impl FromIterator<OauthScope> for OauthScopeSet {
    fn from_iter<I: IntoIterator<Item = OauthScope>>(scopes: I) -> Self {
        Self(
            scopes
                .into_iter()
                .fold(0, |set, scope| set | 1 << scope as u8),
        )
    }
}

impl std::fmt::Display for OauthScopeSet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names: Vec<_> = self.iter().map(OauthScope::as_str).collect();
        f.write_str(&names.join(" "))
    }
}

impl From<String> for OauthScopeSet {
    fn from(text: String) -> Self {
        Self::parse(&text)
    }
}

impl From<OauthScopeSet> for String {
    fn from(scopes: OauthScopeSet) -> Self {
        scopes.to_string()
    }
}
