//! Names of accounts and groups. They are normalised, and valid by construction.

use std::fmt;

use crate::{
    engine::planted::{PlantedBug, is_planted},
    model::{
        invalid_name::{InvalidNameReason, NameKind},
        profile,
        syntax::{AttributeSyntax, ValueError, group_name},
    },
};

/// Username of an account. Each username belongs to one account only.
///
/// It has 1 to 64 characters of the profile UsernameCaseMapped (RFC 8265): letters and digits of
/// any script and visible ASCII, but no spaces and none of [`Username::RESERVED`]. It does not have
/// the form of a UUID. Spellings that differ only in case, width or Unicode form are the same
/// username. As an exception, it may have `#ext#` before its last `@`, as the guests of Microsoft
/// Entra ID do.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Username(String);

impl Username {
    /// Characters that usernames cannot have. `/` and `:` separate parts of account names
    /// (`accounts/login:ana`) and addresses. The other characters separate parts of lists, CSV
    /// files, LDAP names and filters, and URLs.
    pub const RESERVED: &str = "/:,;\"\\<>()*?#%&=`|";

    /// Normalises a username, or returns the reason why the text is not one. Parsing a normalised
    /// name again returns the same name.
    pub fn parse(text: &str) -> Result<Self, InvalidNameReason> {
        if is_planted(PlantedBug::NameNotNormalised) {
            return Self::from_stored(text.to_owned());
        }
        profile::username(text).map(Self)
    }

    /// Loads a username that [`Username::parse`] returned earlier, on this server or another.
    /// Checks only its length: with the Unicode tables of another program version, a full check
    /// could reject stored names, or make servers disagree.
    pub fn from_stored(text: String) -> Result<Self, InvalidNameReason> {
        profile::within_bounds(NameKind::Login, &text)?;
        Ok(Self(text))
    }

    /// The form that all spellings of this name share: the lower case of the Turkish `İ` (an `i`
    /// with a combining dot) is replaced by a plain `i`.
    #[must_use]
    pub fn folded(&self) -> Self {
        Self(AttributeSyntax::LoginName.fold(&self.0))
    }

    /// The username in its normalised form.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Username {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Display name of a user. Several users may have the same one.
///
/// It has 1 to 128 characters of the profile Nickname (RFC 8266): any visible characters, with
/// single spaces between them. It is in Unicode form C, so upper and lower case and compatibility
/// forms (`ª`) are kept.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FullName(String);

impl FullName {
    /// Normalises a full name, or returns the reason why the text is not one. Parsing a normalised
    /// name again returns the same name.
    pub fn parse(text: &str) -> Result<Self, InvalidNameReason> {
        profile::full_name(text).map(Self)
    }

    /// Loads a full name that [`FullName::parse`] returned earlier. Like [`Username::from_stored`],
    /// it checks only the length.
    pub fn from_stored(text: String) -> Result<Self, InvalidNameReason> {
        profile::within_bounds(NameKind::Real, &text)?;
        Ok(Self(text))
    }

    /// The full name in its normalised form.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for FullName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Name of a group. Each group name belongs to one group only.
///
/// It is a line of text of up to 128 bytes, and does not have the form of a UUID. Spellings that
/// differ only in the case of ASCII letters are the same group name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupName(String);

impl GroupName {
    /// Normalises a group name, or returns the reason why the text is not one. Parsing a normalised
    /// name again returns the same name.
    pub fn parse(text: &str) -> Result<Self, ValueError> {
        group_name(text).map(Self)
    }

    /// Loads a group name that [`GroupName::parse`] returned earlier. Like
    /// [`Username::from_stored`], it checks only the length.
    pub fn from_stored(text: String) -> Result<Self, ValueError> {
        AttributeSyntax::GroupName.within_bounds(&text)?;
        Ok(Self(text))
    }

    /// The group name in its normalised form.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for GroupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
