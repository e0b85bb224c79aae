//! Detects searches that cannot match any other user because `visible_attributes` hides an
//! attribute.

use quorid_directory::{
    LOGIN_NAME, ObjectKind, ReadAccess, SchemaAttribute, SearchFilter, VisibleAttributes,
};
use quorid_runtime::access::AccessDenied;
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::Visibility;

/// The users besides the client that a condition can match.
enum Reach<'s> {
    /// No user, whatever the setting is.
    Nobody,
    /// No user, as long as these attributes are hidden.
    Hidden(Vec<&'s SchemaAttribute>),
    Anybody,
}

impl Visibility {
    /// The error that replaces an empty result of this search, if any. Reads nothing of other
    /// accounts.
    pub(crate) fn denial(
        &self,
        view: &ReadView,
        filter: &SearchFilter,
    ) -> Result<Option<AccessDenied>, Fault> {
        if self.user_attributes == VisibleAttributes::ALL {
            return Ok(None);
        }
        let Some(own) = self.own else {
            return Ok(None);
        };
        let own_name = view.text_of(&own, LOGIN_NAME)?.unwrap_or_default();
        let Reach::Hidden(rows) = self.reach(filter, false, &own_name) else {
            return Ok(None);
        };
        Ok(rows.first().map(|first| AccessDenied::HiddenAttribute {
            attribute: first.name.to_string(),
            needed: rows
                .iter()
                .fold(self.user_attributes, |all, row| all.with(row)),
        }))
    }

    #[allow(
        clippy::wildcard_enum_match_arm,
        reason = "other conditions name no attribute"
    )]
    fn reach(&self, filter: &SearchFilter, negated: bool, own_name: &str) -> Reach<'_> {
        let no_match = if negated {
            Reach::Anybody
        } else {
            Reach::Nobody
        };
        match filter {
            SearchFilter::Not(inner) => self.reach(inner, !negated, own_name),
            SearchFilter::And(parts) | SearchFilter::Or(parts) => {
                let parts = parts.iter().map(|part| self.reach(part, negated, own_name));
                // De Morgan: a negated `And` is an `Or`, and vice versa.
                if matches!(filter, SearchFilter::And(_)) == negated {
                    parts.fold(Reach::Nobody, Reach::or)
                } else {
                    parts.fold(Reach::Anybody, Reach::and)
                }
            }
            SearchFilter::Kinds(kinds) if !kinds.contains(&ObjectKind::User) => no_match,
            SearchFilter::Equal {
                attribute: LOGIN_NAME,
                value,
                ..
            } if value.as_text() == Some(own_name) => no_match,
            SearchFilter::Equal { attribute, .. }
            | SearchFilter::Like { attribute, .. }
            | SearchFilter::Between { attribute, .. }
            | SearchFilter::Present { attribute } => {
                let row = self.schema.by_number(*attribute).filter(|row| {
                    row.kinds.contains(&ObjectKind::User) && row.read_by == ReadAccess::Everyone
                });
                match row {
                    Some(row) if self.user_attributes.includes(row) => Reach::Anybody,
                    Some(row) => Reach::Hidden(vec![row]),
                    None => no_match,
                }
            }
            _ => Reach::Anybody,
        }
    }
}

impl Reach<'_> {
    fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Nobody, _) | (_, Self::Nobody) => Self::Nobody,
            (Self::Anybody, reach) | (reach, Self::Anybody) => reach,
            (Self::Hidden(one), Self::Hidden(other)) => Self::Hidden([one, other].concat()),
        }
    }

    fn or(self, other: Self) -> Self {
        match (self, other) {
            (Self::Anybody, _) | (_, Self::Anybody) => Self::Anybody,
            (Self::Nobody, reach) | (reach, Self::Nobody) => reach,
            (Self::Hidden(one), Self::Hidden(other)) => Self::Hidden([one, other].concat()),
        }
    }
}
