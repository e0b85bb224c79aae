//! Authentication contexts: the strength of a login, as an app asks for it (SAML Core, section
//! 3.3.2.2.1).

/// Authentication contexts that every login meets. The first is the default, and counts as stronger
/// than the other two.
const ONE_FACTOR: [&str; 3] = [
    "urn:oasis:names:tc:SAML:2.0:ac:classes:PasswordProtectedTransport",
    "urn:oasis:names:tc:SAML:2.0:ac:classes:Password",
    "urn:oasis:names:tc:SAML:2.0:ac:classes:unspecified",
];
/// Authentication contexts that a login with MFA meets. The first is the default.
const TWO_FACTORS: [&str; 2] = [
    "https://refeds.org/profile/mfa",
    "http://schemas.microsoft.com/claims/multipleauthn",
];

/// How a login must compare with the requested contexts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Comparison {
    /// It meets one of them. That is also enough for `minimum`.
    #[default]
    Exact,
    /// It is stronger than one of them.
    Better,
    /// It is as strong as possible, but no stronger than all of them.
    Maximum,
}

/// The contexts that a login can meet, in the order of preference. Each is listed once. `levels`
/// are all names that the app can request; only the standard ones can be compared.
pub(crate) fn possible(
    requested: &[String],
    comparison: Comparison,
    levels: &[&str],
) -> Vec<String> {
    let is_better = comparison == Comparison::Better;
    let mut possible = Vec::new();
    for context in requested.iter().map(String::as_str) {
        let is_one_factor = ONE_FACTOR.contains(&context);
        let is_known = is_one_factor || TWO_FACTORS.contains(&context) || levels.contains(&context);
        // For `Better`, offer the next stronger context. Skip a context that is unknown, or that
        // has no stronger one.
        let met = if is_known && !is_better {
            context
        } else if context == ONE_FACTOR[0] {
            TWO_FACTORS[0]
        } else if is_one_factor {
            ONE_FACTOR[0]
        } else {
            continue;
        };
        if !possible.iter().any(|listed| listed == met) {
            possible.push(met.to_owned());
        }
    }
    if comparison == Comparison::Maximum {
        // Prefer the strongest: one-factor contexts go last. If there is none, add the default one,
        // because a weaker login also satisfies `Maximum`.
        possible.sort_by_key(|context| ONE_FACTOR.contains(&context.as_str()));
        if possible
            .last()
            .is_some_and(|last| !ONE_FACTOR.contains(&last.as_str()))
        {
            possible.push(ONE_FACTOR[0].to_owned());
        }
    }
    possible
}

/// The context that describes a login for which the app has requested none.
pub fn authn_context(has_second_factor: bool) -> &'static str {
    if has_second_factor {
        TWO_FACTORS[0]
    } else {
        ONE_FACTOR[0]
    }
}
