//! The checks that all tokens of a provider get, and those for the token of a workload.
//!
//! A *workload*, such as a CI job or a pod, authenticates with a JWT from its platform instead of a
//! client secret.

use super::{Claims, Error, KeySet, Settings, invalid, quoted, text};
use crate::{
    OidcIssuerUrl,
    jwt::{Jwt, audiences, expiry_s, is_premature},
};

/// Time by which the clocks of a provider and a server may differ, in seconds.
pub(super) const CLOCK_SKEW_S: f64 = 60.0;
/// Longest time until a workload's token expires, in seconds. It can be replayed, so a long-lived
/// token would be no better than a static secret. Entra ID gives managed identities a little more
/// than a day.
const WORKLOAD_LIFETIME_MAX_S: f64 = 25.0 * 60.0 * 60.0;

/// Verifies type, signature, issuer and times of a token, and returns its claims. A token need not
/// name its type.
pub(super) fn verify(
    jwt: &Jwt<'_>,
    types: &[&str],
    settings: &Settings,
    keys: &KeySet,
    now_ms: u64,
) -> Result<Claims, Error> {
    if let Some(typ) = jwt
        .typ()
        .filter(|typ| !types.iter().any(|known| known.eq_ignore_ascii_case(typ)))
    {
        return invalid(format!(
            "the token has the type {}, which is for another purpose",
            quoted(typ)
        ));
    }
    let claims = keys.verify(jwt)?;
    let issuer = text(&claims, "iss");
    if !settings.is_issuer(issuer) {
        return invalid(format!(
            "the token has the issuer {}, not `{}`",
            quoted(issuer),
            settings.issuer
        ));
    }
    let now_s = now_ms as f64 / 1_000.0;
    if is_premature(&claims, now_s + CLOCK_SKEW_S) {
        return invalid(
            "the token is not valid yet; check the clocks of the identity provider and the servers",
        );
    }
    if expiry_s(&claims) + CLOCK_SKEW_S <= now_s {
        return invalid(
            "the token has expired, or has no exp; check the clocks of the identity provider and the servers",
        );
    }
    Ok(claims)
}

/// A provider's JWT that a workload presents instead of a client secret. Nothing in it is verified
/// yet.
pub struct WorkloadToken<'a> {
    jwt: Jwt<'a>,
    /// Its claim `iss`.
    pub issuer: String,
    /// Its claim `sub`.
    pub subject: String,
}

impl<'a> WorkloadToken<'a> {
    /// Reads a JWT whose issuer is a URL, and is not its subject.
    pub(crate) fn parse(token: &'a str) -> Option<Self> {
        let jwt = Jwt::split(token)?;
        let claims = jwt.claims()?;
        let [issuer, subject] = ["iss", "sub"].map(|name| text(&claims, name).to_owned());
        (issuer != subject && issuer.contains("://")).then_some(Self {
            jwt,
            issuer,
            subject,
        })
    }

    /// Verifies the token. It may be used again: Kubernetes gives a pod the same one for most of
    /// its lifetime.
    pub fn verify(
        &self,
        settings: &Settings,
        keys: &KeySet,
        own_issuer: &OidcIssuerUrl,
        now_ms: u64,
    ) -> Result<(), Error> {
        let types = ["JWT", "JOSE", "at+jwt"];
        let claims = verify(&self.jwt, &types, settings, keys, now_ms)?;
        // This issuer must be the only audience, because any other recipient of the token could
        // replay it here.
        if audiences(&claims) != [own_issuer.as_str()] {
            return invalid(format!("the only aud of the token must be {own_issuer}"));
        }
        if expiry_s(&claims) > now_ms as f64 / 1_000.0 + WORKLOAD_LIFETIME_MAX_S {
            return invalid("the token must expire within a day");
        }
        Ok(())
    }
}
