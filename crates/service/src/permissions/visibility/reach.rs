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
    /// Possibly some other user.
    Anybody,
}

impl Visibility {
    /// The error to return instead of an empty result, if this search can match other users only by
    /// a hidden attribute. It depends on the filter alone, so it reveals nothing about other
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
        let negated = false;
        let Reach::Hidden(rows) = self.reach(filter, negated, &own_name) else {
            return Ok(None);
        };
        Ok(rows.first().map(|first| AccessDenied::HiddenAttribute {
            attribute: first.name.to_string(),
            needed: rows
                .iter()
                .fold(self.user_attributes, |all, row| all.with(row)),
        }))
    }

    /// The other users that `filter` can match, or that its negation can match if `negated`.
    #[allow(
        clippy::wildcard_enum_match_arm,
        reason = "other conditions name no attribute"
    )]
    fn reach(&self, filter: &SearchFilter, negated: bool, own_name: &str) -> Reach<'_> {
        // The result for a condition that is false for all other users.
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
