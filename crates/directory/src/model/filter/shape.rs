//! Describes a filter for the log, without the values that it searches for.

use super::SearchFilter;
use crate::model::schema::Schema;

impl SearchFilter {
    /// The filter's structure in the syntax of LDAP, such as `(&(kind)(title=*?*))`. Each value is
    /// a `?`.
    pub fn shape(&self, schema: &Schema) -> String {
        let shapes = |filters: &[Self]| {
            filters
                .iter()
                .map(|filter| filter.shape(schema))
                .collect::<String>()
        };
        let inner = match self {
            Self::And(filters) => format!("&{}", shapes(filters)),
            Self::Or(filters) => format!("|{}", shapes(filters)),
            Self::Not(filter) => format!("!{}", filter.shape(schema)),
            Self::Equal { attribute, .. } => format!("{}=?", schema.name(*attribute)),
            Self::Like { attribute, like } => {
                let mask = |text: &str| if text.is_empty() { "" } else { "?" };
                let wildcards = if like.is_whole {
                    String::new()
                } else {
                    format!("*{}", "?*".repeat(like.middle.len()))
                };
                let name = schema.name(*attribute);
                format!(
                    "{name}={}{wildcards}{}",
                    mask(&like.prefix),
                    mask(&like.suffix)
                )
            }
            Self::Between { attribute, .. } => format!("{} in range", schema.name(*attribute)),
            Self::Present { attribute } => format!("{}=*", schema.name(*attribute)),
            Self::Kinds(_) => "kind".to_owned(),
            Self::Created(_) => "created in range".to_owned(),
            Self::Changed(_) => "changed in range".to_owned(),
            Self::LoggedInSince(_) => "last_login>=?".to_owned(),
            Self::Version(_) => "version in range".to_owned(),
            Self::Ids(_) => "id=?".to_owned(),
            Self::MemberOf { .. } | Self::InAnyOf(_) => "member_of=?".to_owned(),
            Self::InAnyGroup => "member_of=*".to_owned(),
            Self::HasMember { .. } => "member=?".to_owned(),
            Self::Undefined => "undefined".to_owned(),
        };
        format!("({inner})")
    }
}
