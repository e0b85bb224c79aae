//! Syntaxes for providers, their claims, and workloads.
//!
//! A *provider* is an upstream identity provider, and is named by the username of its service
//! account. A *workload* is a program that authenticates with a token of a provider.

use super::{ValueError, check_chars, check_shape};
use crate::{model::name::Username, providers::Link};

const PRESETS: [&str; 4] = ["google", "entra", "gitlab", "github"];
const QUIRKS: [&str; 5] = [
    "no_userinfo",
    "no_auth_time",
    "no_profile_scope",
    "no_email_scope",
    "form_post",
];
const CLAIM_VALUE: &str = "a claim and its value, such as email_domain=example.org";
const LINKING_CLAIM: &str = "a claim and a SCIM client, such as oid=entra-scim";
const LASTING_CLAIM: &str = "a claim that users cannot choose, such as sub; accounts are never linked by name or email address";
const PROVIDER_CLAIM: &str =
    "an identity provider, a claim and its value, such as gitlab:groups=acme/web";
const WORKLOAD: &str =
    "an identity provider and a subject, such as k8s:system:serviceaccount:shop:billing";
const EXACT_SUBJECT: &str = "one exact subject, without `*`";

/// Claims that users can change at their provider, or that pass to somebody else.
const CHANGEABLE_CLAIMS: [&str; 11] = [
    "email",
    "email_domain",
    "emails",
    "mail",
    "name",
    "nickname",
    "phone_number",
    "preferred_username",
    "unique_name",
    "upn",
    "username",
];

pub(super) fn preset(text: &str) -> Result<String, ValueError> {
    check_shape(PRESETS.contains(&text), "google, entra, gitlab or github")?;
    Ok(text.to_owned())
}

pub(super) fn quirk(text: &str) -> Result<String, ValueError> {
    check_shape(
        QUIRKS.contains(&text),
        "no_userinfo, no_auth_time, no_profile_scope, no_email_scope or form_post",
    )?;
    Ok(text.to_owned())
}

pub(super) fn claim_value(text: &str) -> Result<String, ValueError> {
    claim_pair(text, CLAIM_VALUE)
}

/// Parses `claim=SCIM client`. The claim's value decides which account a login is linked to, so a
/// claim that users can change would let them take over another account.
pub(super) fn linking_claim(text: &str) -> Result<String, ValueError> {
    let text = claim_pair(text, LINKING_CLAIM)?;
    let claim = text.split('=').next().unwrap_or_default();
    let is_changeable = CHANGEABLE_CLAIMS
        .iter()
        .any(|changeable| changeable.eq_ignore_ascii_case(claim));
    check_shape(!is_changeable, LASTING_CLAIM)?;
    Ok(text)
}

pub(super) fn provider_claim(text: &str) -> Result<String, ValueError> {
    let (provider, claim) = split_provider(text, PROVIDER_CLAIM)?;
    Ok(format!("{provider}:{}", claim_pair(claim, PROVIDER_CLAIM)?))
}

pub(super) fn workload(text: &str) -> Result<String, ValueError> {
    let (provider, subject) = split_provider(text, WORKLOAD)?;
    check_shape(!subject.contains('*'), EXACT_SUBJECT)?;
    Ok(format!("{provider}:{subject}"))
}

/// Accepts only the stored form of a link. Nobody is meant to type one, so the error does not
/// describe that form.
pub(super) fn link(text: &str) -> Result<String, ValueError> {
    check_shape(
        Link::parse(text).is_some(),
        "no value: users link their accounts by logging in",
    )?;
    Ok(text.to_owned())
}

/// Splits the name of a provider from the text after its colon.
fn split_provider<'a>(
    text: &'a str,
    expected: &'static str,
) -> Result<(Username, &'a str), ValueError> {
    check_chars(text, expected, |c| !c.is_control())?;
    let (provider, rest) = text.split_once(':').unwrap_or_default();
    check_shape(!rest.is_empty(), expected)?;
    Ok((Username::parse(provider)?, rest))
}

/// Parses `claim=value`, and trims both parts.
fn claim_pair(text: &str, expected: &'static str) -> Result<String, ValueError> {
    check_chars(text, expected, |c| !c.is_control())?;
    let (claim, value) = text.split_once('=').unwrap_or_default();
    let (claim, value) = (claim.trim(), value.trim());
    let is_claim = !claim.is_empty() && claim.bytes().all(|byte| byte.is_ascii_graphic());
    check_shape(is_claim && !value.is_empty(), expected)?;
    Ok(format!("{claim}={value}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_providers_lose_their_case_and_values_keep_it() {
        assert_eq!(
            provider_claim("GitLab:groups = Acme/Web").unwrap(),
            "gitlab:groups=Acme/Web"
        );
        assert_eq!(
            workload("CI:repo:Acme/web:ref:main").unwrap(),
            "ci:repo:Acme/web:ref:main"
        );
    }

    #[test]
    fn incomplete_values_patterns_and_changeable_claims_are_refused() {
        for refused in [
            claim_value("example.org"),
            claim_value("hd="),
            provider_claim("groups=staff"),
            workload("k8s"),
            workload("ci:repo:acme/*"),
            linking_claim("Email=okta"),
            linking_claim("upn=entra"),
            preset("okta"),
        ] {
            assert!(refused.is_err(), "{refused:?}");
        }
    }
}
