//! Names and values as LDAP writes them. The LDAP interface and LDIF files share them.

mod attributes;
pub mod dn;
mod range;
mod root_dse;

use prost_types::Timestamp;
use quorid_directory::{AttributeSyntax, Time};

pub use self::{
    attributes::{ATTRIBUTES, canonical_name, oid_and_name},
    range::ValueRange,
    root_dse::RootDse,
};

/// Value of `pwdAccountLockedTime` for an account that stays locked until an administrator unlocks
/// it (draft-behera-ldap-password-policy-10).
pub const PERMANENT_LOCK: &str = "000001010000Z";

/// LDAP format of the values of an attribute.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LdapValueFormat {
    /// The attribute value has the same text in LDAP as in all other interfaces.
    Text,
    /// Boolean attribute value in LDAP: `TRUE` or `FALSE`.
    Flag,
    /// Generalized time of LDAP, such as `20261231180000Z`.
    Time,
    /// DN of the account to which the attribute refers.
    Account,
}

impl LdapValueFormat {
    /// Returns the LDAP value format for an attribute syntax of Quorid's schema.
    #[must_use]
    pub fn for_syntax(syntax: AttributeSyntax) -> Self {
        match syntax {
            AttributeSyntax::Flag => Self::Flag,
            AttributeSyntax::Time => Self::Time,
            AttributeSyntax::Reference => Self::Account,
            AttributeSyntax::LoginName
            | AttributeSyntax::RealName
            | AttributeSyntax::GroupName
            | AttributeSyntax::GroupReference
            | AttributeSyntax::Line { .. }
            | AttributeSyntax::Text { .. }
            | AttributeSyntax::Mail
            | AttributeSyntax::Phone
            | AttributeSyntax::Language
            | AttributeSyntax::Zone
            | AttributeSyntax::PosixNumber
            | AttributeSyntax::Role
            | AttributeSyntax::Path
            | AttributeSyntax::Gecos
            | AttributeSyntax::SshKey
            | AttributeSyntax::RedirectUri
            | AttributeSyntax::WebAddress
            | AttributeSyntax::TokenLifetime
            | AttributeSyntax::SigningAlgorithm
            | AttributeSyntax::Oauth(_) => Self::Text,
        }
    }
}

/// Parses an LDAP generalized time. Minutes and seconds are optional, and fractions are ignored
/// (RFC 4517, 3.3.13).
pub fn parse_time(text: &str) -> Option<Time> {
    let zone = text.find(['Z', '+', '-'])?;
    let (digits, zone) = text.split_at(zone);
    let digits = digits.split(['.', ',']).next()?;
    if !matches!(digits.len(), 10 | 12 | 14) || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let zone = match zone.len() {
        1 if zone == "Z" => zone.to_owned(),
        3 => format!("{zone}:00"),
        5 => format!("{}:{}", zone.get(..3)?, zone.get(3..)?),
        _ => return None,
    };
    let part = |from: usize| digits.get(from..from + 2).unwrap_or("00");
    let year = &digits[..4];
    let month = part(4);
    let day = part(6);
    let time = format!("{}:{}:{}", part(8), part(10), part(12));
    let time: Timestamp = format!("{year}-{month}-{day}T{time}{zone}").parse().ok()?;
    let seconds = u64::try_from(time.seconds).ok()?;
    Some(Time(seconds * 1_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_spellings_of_times_are_parsed() {
        for (text, expected) in [
            ("20261231180000Z", Some(1_798_740_000)),
            ("202612311800Z", Some(1_798_740_000)),
            ("2026123118Z", Some(1_798_740_000)),
            ("20261231180000.0Z", Some(1_798_740_000)),
            ("20261231200000+0200", Some(1_798_740_000)),
            ("20261231200000+02", Some(1_798_740_000)),
            ("20261331180000Z", None),
            ("2026-12-31T18:00:00Z", None),
            ("20261231180000", None),
            ("19600101000000Z", None),
            ("Z", None),
            ("é0261231180000Z", None),
        ] {
            let read = parse_time(text).map(|time| time.0 / 1_000);
            assert_eq!(read, expected, "{text}");
        }
    }
}
