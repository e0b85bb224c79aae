//! Authentication contexts: the strength of a login, as an app asks for it (SAML Core, section 3.3.2.2.1).

/// Authentication contexts that every login meets, and those of a login with a second factor. The first are the defaults.
const ONE_FACTOR: [&str; 3] = [
    "urn:oasis:names:tc:SAML:2.0:ac:classes:PasswordProtectedTransport",
    "urn:oasis:names:tc:SAML:2.0:ac:classes:Password",
    "urn:oasis:names:tc:SAML:2.0:ac:classes:unspecified",
];
const TWO_FACTORS: [&str; 2] = [
    "https://refeds.org/profile/mfa",
    "http://schemas.microsoft.com/claims/multipleauthn",
];

/// The way in which a login must compare with the requested contexts.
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

/// The contexts that a login can meet, in the order of preference. Each is listed once.
pub(crate) fn possible(requested: &[String], comparison: Comparison) -> Vec<String> {
    let is_better = comparison == Comparison::Better;
    let mut possible = Vec::new();
    for context in requested.iter().map(String::as_str) {
        let is_weak = ONE_FACTOR.contains(&context);
        let met = if !is_better && (is_weak || TWO_FACTORS.contains(&context)) {
            context
        } else if context == ONE_FACTOR[0] {
            TWO_FACTORS[0]
        } else if is_weak {
            ONE_FACTOR[0]
        } else {
            continue;
        };
        if !possible.iter().any(|listed| listed == met) {
            possible.push(met.to_owned());
        }
    }
    if comparison == Comparison::Maximum {
        possible.sort_by_key(|context| ONE_FACTOR.contains(&context.as_str()));
        if wants_second_factor(&possible) {
            possible.push(ONE_FACTOR[0].to_owned());
        }
    }
    possible
}

/// Whether a request accepts only contexts with a second factor.
pub fn wants_second_factor(requested: &[String]) -> bool {
    !requested.is_empty()
        && requested
            .iter()
            .all(|it| TWO_FACTORS.contains(&it.as_str()))
}

/// The first requested context that a login meets, or else the one that describes it.
pub fn authn_context(requested: &[String], has_second_factor: bool) -> &'static str {
    let met = ONE_FACTOR
        .iter()
        .chain(TWO_FACTORS.iter().filter(|_| has_second_factor));
    let first = requested
        .iter()
        .find_map(|it| met.clone().find(|context| *context == it));
    first.unwrap_or(if has_second_factor {
        &TWO_FACTORS[0]
    } else {
        &ONE_FACTOR[0]
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_context_claims_a_second_factor_that_was_not_used() {
        let [password, mfa] = [ONE_FACTOR[0], TWO_FACTORS[0]];
        for (requested, wants, with_password, with_factor) in [
            (vec![], false, password, mfa),
            (vec![password], false, password, password),
            (vec![mfa, password], false, password, mfa),
            (vec![TWO_FACTORS[1]], true, password, TWO_FACTORS[1]),
        ] {
            let requested = Vec::from_iter(requested.into_iter().map(str::to_owned));
            let answers = [false, true].map(|it| authn_context(&requested, it));
            assert_eq!(
                (wants_second_factor(&requested), answers),
                (wants, [with_password, with_factor])
            );
        }
    }
}
