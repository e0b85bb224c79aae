//! Limits the work that an LDAP filter causes.

use ldap3_proto::proto::LdapFilter;
use quorid_formats::ldap::canonical_name;

/// Maximum cost of a filter. An operator and a comparison of a stored value for equality cost 1
/// each.
const COST_MAX: usize = 20_000;
/// Cost of any other condition, which searches within texts or looks up another entry. A filter can
/// have about 1,000 such conditions.
const EXPENSIVE: usize = 20;
/// Attributes whose values refer to other entries, in lower case.
const REFERENCES: [&str; 6] = [
    "entrydn",
    "manager",
    "member",
    "memberof",
    "memberuid",
    "uniquemember",
];
/// Maximum number of conditions of one alternative that are searched for in the other alternatives.
const SHARED_MAX: usize = 16;

/// Whether the cost of an LDAP filter is within the limit.
pub(super) fn is_bounded(filter: &LdapFilter) -> bool {
    cost(filter) <= COST_MAX
}

fn cost(filter: &LdapFilter) -> usize {
    match filter {
        LdapFilter::And(filters) | LdapFilter::Or(filters) => {
            1 + filters.iter().map(cost).sum::<usize>()
        }
        LdapFilter::Not(filter) => 1 + cost(filter),
        LdapFilter::Equality(name, _)
            if !REFERENCES
                .iter()
                .any(|attribute| attribute.eq_ignore_ascii_case(canonical_name(name))) =>
        {
            1
        }
        LdapFilter::Equality(..)
        | LdapFilter::Substring(..)
        | LdapFilter::GreaterOrEqual(..)
        | LdapFilter::LessOrEqual(..)
        | LdapFilter::Present(_)
        | LdapFilter::Approx(..)
        | LdapFilter::Extensible(_) => EXPENSIVE,
    }
}

/// Moves the conditions that all alternatives share out of them: `(|(&A B)(&A C))` becomes
/// `(&(|(&B)(&C))A)`. Nextcloud repeats its whole login filter for each member of a group, and the
/// remaining conditions are then index look-ups.
pub(super) fn factor(filter: &mut LdapFilter) {
    if let LdapFilter::And(filters) = filter {
        return filters.iter_mut().for_each(factor);
    }
    let LdapFilter::Or(alternatives) = filter else {
        return;
    };
    let [LdapFilter::And(first), others @ ..] = alternatives.as_slice() else {
        return;
    };
    let is_shared = |condition: &&LdapFilter| {
        let mut others = others.iter();
        others.all(
            |other| matches!(other, LdapFilter::And(conditions) if conditions.contains(condition)),
        )
    };
    let shared = first.iter().take(SHARED_MAX).filter(is_shared);
    let mut shared: Vec<_> = shared.cloned().collect();
    if shared.is_empty() || others.is_empty() {
        return;
    }
    for alternative in alternatives.iter_mut() {
        if let LdapFilter::And(conditions) = alternative {
            conditions.retain(|condition| !shared.contains(condition));
        }
    }
    shared.insert(0, LdapFilter::Or(std::mem::take(alternatives)));
    *filter = LdapFilter::And(shared);
}
