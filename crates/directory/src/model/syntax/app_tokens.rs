//! Syntaxes for the properties of the tokens that an app gets by single sign-on.

use std::ops::RangeInclusive;

use super::ValueError;
use crate::model::{DAY_MS, HOUR_MS, MINUTE_MS};

/// Lifetime of an ID token in ms, if its app has no `id_token_lifetime`.
pub const DEFAULT_ID_TOKEN_LIFETIME_MS: u64 = HOUR_MS;
/// Valid lifetimes in ms. A token must expire while its key is published, and a key is published
/// until two days after its last signature.
const LIFETIMES_MS: RangeInclusive<u64> = MINUTE_MS..=24 * HOUR_MS;

const SIGNING_ALGORITHMS: [&str; 2] = ["RS256", "ES256"];

/// Converts a token lifetime such as `90m` or `8h` to ms. Returns `None` if the text is not a valid
/// lifetime.
pub fn token_lifetime_ms(text: &str) -> Option<u64> {
    duration_ms(text).filter(|lifetime_ms| LIFETIMES_MS.contains(lifetime_ms))
}

/// Converts a duration such as `90m`, `8h` or `30d` to ms; `None` for any other text.
pub fn duration_ms(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
    let unit_ms = match unit {
        "m" => MINUTE_MS,
        "h" => HOUR_MS,
        "d" => DAY_MS,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(unit_ms)
}

/// Normalises a token lifetime: to whole hours if possible, and otherwise to minutes.
pub(super) fn token_lifetime(text: &str) -> Result<String, ValueError> {
    let expected = "minutes or hours from 1m to 24h, such as 90m or 8h";
    let lifetime_ms = token_lifetime_ms(text).ok_or(ValueError::Shape { expected })?;
    Ok(match lifetime_ms % HOUR_MS {
        0 => format!("{}h", lifetime_ms / HOUR_MS),
        _ => format!("{}m", lifetime_ms / MINUTE_MS),
    })
}

/// Normalises the lifetime of refresh tokens to its largest whole unit.
pub(super) fn refresh_lifetime(text: &str) -> Result<String, ValueError> {
    let expected = "minutes, hours or days from 1m to 3650d, such as 8h or 90d";
    let lifetime_ms =
        duration_ms(text).filter(|lifetime_ms| (MINUTE_MS..=3_650 * DAY_MS).contains(lifetime_ms));
    let lifetime_ms = lifetime_ms.ok_or(ValueError::Shape { expected })?;
    let units = [(DAY_MS, 'd'), (HOUR_MS, 'h')];
    let unit = units
        .into_iter()
        .find(|(unit_ms, _)| lifetime_ms % unit_ms == 0);
    let (unit_ms, letter) = unit.unwrap_or((MINUTE_MS, 'm'));
    Ok(format!("{}{letter}", lifetime_ms / unit_ms))
}

/// Normalises the name of a signing algorithm to upper case.
pub(super) fn signing_algorithm(text: &str) -> Result<String, ValueError> {
    let name = text.to_ascii_uppercase();
    let expected = "RS256 or ES256";
    super::check_shape(SIGNING_ALGORITHMS.contains(&name.as_str()), expected)?;
    Ok(name)
}

#[cfg(test)]
mod tests {
    use crate::AttributeSyntax::{SigningAlgorithm, TokenLifetime};

    #[test]
    fn lifetimes_and_algorithms_have_one_normal_form_or_are_refused() {
        for (syntax, text, normal) in [
            (TokenLifetime, "1m", Some("1m")),
            (TokenLifetime, " 090m", Some("90m")),
            (TokenLifetime, "480m", Some("8h")),
            (TokenLifetime, "1d", Some("24h")),
            (TokenLifetime, "0m", None),
            (TokenLifetime, "1441m", None),
            (TokenLifetime, "8", None),
            (TokenLifetime, "h", None),
            (TokenLifetime, "-1h", None),
            (TokenLifetime, "1h30m", None),
            (TokenLifetime, "999999999999999h", None),
            (SigningAlgorithm, "es256", Some("ES256")),
            (SigningAlgorithm, "RS256", Some("RS256")),
            (SigningAlgorithm, "HS256", None),
            (SigningAlgorithm, "none", None),
        ] {
            let parsed = syntax.parse(text).ok().map(|value| value.to_string());
            assert_eq!(parsed.as_deref(), normal, "{text:?}");
        }
    }
}
