//! Conversion of attribute values between the formats of LDAP and Quorid.

use prost_types::Timestamp;
use quorid_directory::{
    AttributeValue, ObjectId, ObjectSelector, SchemaAttribute, Time, ValueError,
};
use quorid_formats::ldap::{LdapValueFormat, dn::Dn, parse_time};
use quorid_service::{Reader, ServiceError};

use super::tree::{DnTarget, LdapTreeLayout};

/// Converts a stored attribute value to LDAP format. `None` if the value refers to an account that
/// no longer exists.
pub(super) fn format_value(
    reader: &Reader,
    tree: &LdapTreeLayout,
    attribute: &SchemaAttribute,
    value: &AttributeValue,
) -> Result<Option<String>, ServiceError> {
    let text = value
        .as_text()
        .map_or_else(|| value.to_string(), str::to_owned);
    Ok(match LdapValueFormat::for_syntax(attribute.syntax) {
        LdapValueFormat::Flag => Some(text.to_uppercase()),
        LdapValueFormat::Time => text.parse().ok().map(generalized_time),
        LdapValueFormat::Account => match text.parse::<ObjectId>() {
            Ok(id) => {
                let account = reader.find(&ObjectSelector::AccountId(id))?;
                account.map(|account| tree.entry(account.kind, account.username()))
            }
            Err(_) => None,
        },
        LdapValueFormat::Text => Some(text),
    })
}

/// Parses an attribute value that an LDAP client sent.
pub(super) fn parse_value(
    tree: &LdapTreeLayout,
    attribute: &SchemaAttribute,
    text: &str,
) -> Result<AttributeValue, ValueError> {
    // Text that is not an LDAP time or the DN of an account goes to the parser unchanged.
    let converted = match LdapValueFormat::for_syntax(attribute.syntax) {
        LdapValueFormat::Time => parse_time(text).map(|time| timestamp(time).to_string()),
        LdapValueFormat::Account => username_in_dn(tree, text),
        LdapValueFormat::Flag | LdapValueFormat::Text => None,
    };
    attribute.syntax.parse(converted.as_deref().unwrap_or(text))
}

fn username_in_dn(tree: &LdapTreeLayout, dn: &str) -> Option<String> {
    let DnTarget::Object(_, ObjectSelector::Username(name)) = tree.entry_kind(&Dn::parse(dn).ok()?)
    else {
        return None;
    };
    Some(name.to_string())
}

/// Formats a time as a stored attribute value, such as `2026-12-31T18:00:00Z`.
pub(super) fn time_value(time: Time) -> AttributeValue {
    AttributeValue::Text(timestamp(time).to_string())
}

/// Formats a time in LDAP format, such as `20261231180000Z`.
pub(super) fn time(time: Time) -> String {
    generalized_time(timestamp(time))
}

fn generalized_time(time: Timestamp) -> String {
    let seconds = time.seconds;
    let text = Timestamp { seconds, nanos: 0 }.to_string();
    text.replace(['-', ':', 'T'], "")
}

fn timestamp(time: Time) -> Timestamp {
    let seconds = i64::try_from(time.0 / 1_000).unwrap_or(i64::MAX);
    Timestamp { seconds, nanos: 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_written_in_whole_seconds() {
        assert_eq!(time(Time(1_798_740_000_999)), "20261231180000Z");
    }
}
