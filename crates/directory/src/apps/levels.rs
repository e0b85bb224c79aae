//! Named levels of authentication, which apps request by `acr` in OpenID Connect and by an
//! authentication context in SAML.
//!
//! **Invariant:** a request that names only known levels gets a login that meets one, or an error.

use std::cmp::Reverse;

use strum::EnumString;

use crate::model::{object::DirectoryObject, schema::ACR_LEVEL};

/// The levels that every app can request.
const BUILT_IN: [(&str, Strength); 8] = [
    ("pwd", Strength::Password),
    ("mfa", Strength::Mfa),
    // OpenID Connect Extended Authentication Profile.
    ("phr", Strength::Passkey),
    ("https://refeds.org/profile/mfa", Strength::Mfa),
    (
        "http://schemas.microsoft.com/claims/multipleauthn",
        Strength::Mfa,
    ),
    (
        "urn:oasis:names:tc:SAML:2.0:ac:classes:PasswordProtectedTransport",
        Strength::Password,
    ),
    (
        "urn:oasis:names:tc:SAML:2.0:ac:classes:Password",
        Strength::Password,
    ),
    (
        "urn:oasis:names:tc:SAML:2.0:ac:classes:unspecified",
        Strength::Password,
    ),
];

/// The strength of a login, from the weakest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, EnumString)]
pub enum Strength {
    /// Any login.
    #[strum(serialize = "pwd")]
    Password,
    /// A login with MFA.
    #[strum(serialize = "mfa")]
    Mfa,
    /// A login with MFA that resists phishing: a passkey or a security key.
    #[strum(serialize = "phr")]
    Passkey,
}

/// A name for a kind of login.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Level<'a> {
    /// The name in requests, tokens and assertions.
    pub name: &'a str,
    /// The weakest login that meets it.
    pub strength: Strength,
    /// Maximum age of that login.
    pub max_age_s: Option<u64>,
}

impl Strength {
    /// The strength of a login with these values of the claim `amr` (RFC 8176), where `hwk` stands
    /// for a hardware key.
    pub fn from_amr(amr: &[&str]) -> Self {
        match (amr.contains(&"mfa"), amr.contains(&"hwk")) {
            (true, true) => Self::Passkey,
            (true, false) => Self::Mfa,
            (false, _) => Self::Password,
        }
    }
}

impl<'a> Level<'a> {
    /// Parses a value of `acr_level`: `NAME=STRENGTH`, or `NAME=STRENGTH:SECONDS`.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (name, rule) = text.rsplit_once('=')?;
        let (strength, max_age_s) = match rule.split_once(':') {
            Some((strength, seconds)) => (strength, Some(seconds.parse().ok()?)),
            None => (rule, None),
        };
        let is_valid_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_graphic());
        let is_built_in = BUILT_IN.iter().any(|(built_in, _)| *built_in == name);
        if !is_valid_name || is_built_in {
            return None;
        }
        Some(Self {
            name,
            strength: strength.parse().ok()?,
            max_age_s,
        })
    }

    /// The levels that an app can request.
    pub fn all(app: &'a DirectoryObject) -> impl Iterator<Item = Self> {
        let built_in = BUILT_IN.into_iter().map(|(name, strength)| Self {
            name,
            strength,
            max_age_s: None,
        });
        built_in.chain(app.texts(ACR_LEVEL).filter_map(Self::parse))
    }

    /// The level with this name. If an app defines it twice, the stricter one applies.
    pub fn find(app: &'a DirectoryObject, name: &str) -> Option<Self> {
        let named = Self::all(app).filter(|level| level.name == name);
        named.max_by_key(Self::rank)
    }

    /// The least demanding of the known levels among `names`. The app accepts any of them.
    pub fn weakest(app: &'a DirectoryObject, names: &[String]) -> Option<Self> {
        let known = names.iter().filter_map(|name| Self::find(app, name));
        known.min_by_key(Self::rank)
    }

    /// The first level among `names` that a login of this strength meets. `age_s` returns the
    /// seconds since the user last authenticated with a given strength.
    pub fn first_met(
        app: &'a DirectoryObject,
        names: &[String],
        strength: Strength,
        age_s: impl Fn(Strength) -> u64,
    ) -> Option<Self> {
        let mut known = names.iter().filter_map(|name| Self::find(app, name));
        known.find(|level| {
            level.strength <= strength
                && level
                    .max_age_s
                    .is_none_or(|max_age_s| age_s(level.strength) <= max_age_s)
        })
    }

    /// Whether the claim `acr` should be the generic `pwd` or `mfa` instead of `name`, the
    /// requested level that the login meets.
    ///
    /// APIs compare `acr` with these two values, so they are preferred. They replace only a
    /// built-in level, and only in two cases:
    ///
    /// - `requested` also has `pwd` or `mfa`, so the app accepts a generic value.
    /// - Every login meets the level, so its name tells the app nothing.
    pub fn has_plain_acr(name: &str, requested: &[String]) -> bool {
        let accepts_plain = requested.iter().any(|name| name == "pwd" || name == "mfa");
        BUILT_IN.into_iter().any(|(built_in, strength)| {
            built_in == name && (accepts_plain || strength == Strength::Password)
        })
    }

    /// Orders levels from the least demanding. Among equally strong ones, a shorter maximum age is
    /// more demanding.
    fn rank(&self) -> (Strength, Reverse<u64>) {
        (self.strength, Reverse(self.max_age_s.unwrap_or(u64::MAX)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_has_a_free_name_and_a_known_strength() {
        for (text, expected) in [
            ("gold=mfa", Some(("gold", Strength::Mfa, None))),
            (
                "urn:a=b=phr:0",
                Some(("urn:a=b", Strength::Passkey, Some(0))),
            ),
            ("mfa=pwd", None),
            ("gold=strong", None),
            ("gold=mfa:soon", None),
            ("two words=mfa", None),
            ("=mfa", None),
        ] {
            let level = Level::parse(text);
            let parsed = level.map(|level| (level.name, level.strength, level.max_age_s));
            assert_eq!(parsed, expected, "{text}");
        }
    }
}
