//! The JSON objects in which Auth0, Okta and Keycloak export a user.

use serde::Deserialize as _;
use serde_json::{Map, Value};

use super::member;
use crate::{
    account::ParsedAccount, columns::ImportColumnRules, json::JsonObjectMembers, keycloak,
};

/// Prefix of each message about a file of Keycloak.
pub(crate) const KEYCLOAK: &str =
    "this is a Keycloak export, which `quorid migrate keycloak` imports in full; ";

/// Keys that only describe Auth0's or Okta's own records, separated by spaces. They are dropped.
const BOOKKEEPING: &str = "_ID _embedded _id _links _tmp_is_unique activated alt_id connection created created_at email_verified \
    identifiers identities lastLogin lastUpdated last_ip last_login last_password_reset logins_count nickname passwordChanged \
    password_set_date phone_verified picture realmId statusChanged tenant transitioningToStatus type updated_at version";

/// Whether a JSON text begins like a realm of Keycloak.
pub(crate) fn is_realm(ahead: &[u8]) -> bool {
    let text = String::from_utf8_lossy(ahead);
    text.contains("\"realm\"") && text.contains("\"accessTokenLifespan\"")
}

/// The identity server that exported a user.
enum Vendor {
    Keycloak,
    Auth0,
    Okta,
}

/// Recognizes the vendor by an object's keys. An object with `login_name` already has Quorid's.
fn detect_vendor(members: &[(String, Value)]) -> Option<Vendor> {
    let has = |key: &str| members.iter().any(|(name, _)| name == key);
    let has_auth0_id = members
        .iter()
        .any(|(key, id)| key == "user_id" && id.as_str().is_some_and(|id| id.contains('|')));
    let is_keycloak = has("username")
        && (has("disableableCredentialTypes") || (has("createdTimestamp") && has("credentials")));
    let is_auth0_user =
        has("user_id") && (has("email_verified") || has("identities") || has_auth0_id);
    let is_auth0_hash = (has("_id") || has("_ID")) && (has("tenant") || has("connection"));
    if has("login_name") {
        None
    } else if is_keycloak {
        Some(Vendor::Keycloak)
    } else if is_auth0_user || is_auth0_hash {
        Some(Vendor::Auth0)
    } else {
        (has("profile") && has("status") && has("id")).then_some(Vendor::Okta)
    }
}

/// Renames the keys of an Auth0 or Okta user to Quorid's, except those that `--map` or `--ignore`
/// names. Of a Keycloak user, only the password is converted. Any other object stays as it is.
/// What cannot be imported is recorded in `line`.
///
/// Returns the prefix for an error message about unknown keys, which only a Keycloak user has.
pub(crate) fn rewrite(
    JsonObjectMembers(members): &mut JsonObjectMembers,
    columns: &ImportColumnRules<'_>,
    line: &mut ParsedAccount,
) -> Result<Option<&'static str>, String> {
    let convert = match detect_vendor(members) {
        None => return Ok(None),
        Some(Vendor::Keycloak) => {
            from_keycloak(members, columns, &mut line.left_out)?;
            return Ok(Some(KEYCLOAK));
        }
        Some(Vendor::Auth0) => from_auth0,
        Some(Vendor::Okta) => from_okta,
    };
    let is_in_options = |key: &str| columns.ignores(key) || !columns.mapped(key).is_empty();
    let (in_options, remaining): (Vec<_>, Vec<_>) = std::mem::take(members)
        .into_iter()
        .partition(|(key, _)| is_in_options(key));
    let mut remaining: Map<_, _> = remaining.into_iter().collect();
    // `convert` takes the keys that it knows out of `remaining`, and returns their values under the
    // names of Quorid.
    let converted = convert(&mut remaining, line);
    line.is_foreign = true;
    remaining
        .retain(|key, value| !value.is_null() && !BOOKKEEPING.split(' ').any(|known| known == key));
    // If `--map` fills a field from another key, the converted value for that field is dropped.
    let is_mapped = |key: &str| {
        in_options
            .iter()
            .any(|(name, _)| columns.mapped(name).iter().any(|field| field.name() == key))
    };
    let converted: Vec<_> = converted
        .into_iter()
        .filter(|(key, value)| !value.is_null() && !is_mapped(key))
        .collect();
    *members = converted
        .into_iter()
        .chain(in_options)
        .chain(remaining)
        .collect();
    Ok(None)
}

/// Converts a record of Auth0's user export or of its password hash export. The hash of a user with
/// MFA is dropped, because the password would otherwise work without the second factor.
fn from_auth0(user: &mut Map<String, Value>, line: &mut ParsedAccount) -> Vec<(String, Value)> {
    let left_out = &mut line.left_out;
    let mut take = |key: &str| user.remove(key).filter(|value| !value.is_null());
    let identifiers = take("identifiers").unwrap_or_default();
    let email_identifier = identifiers
        .as_array()
        .into_iter()
        .flatten()
        .find(|identifier| identifier["type"] == "email");
    let email = take("email").or(email_identifier.map(|identifier| identifier["value"].clone()));
    let is_verified = take("email_verified")
        .or(email_identifier.map(|identifier| identifier["verified"].clone()))
        .is_some_and(|verified| verified == true);
    if email.is_some() && !is_verified {
        left_out.push(
            "the email address was left out: Auth0 has not verified it; check this user's username"
                .to_owned(),
        );
    }
    let factors = [take("multifactor"), take("mfa_factors")];
    // Anything but an empty array counts as MFA, so an unknown shape also drops the hash.
    let has_factor = factors
        .iter()
        .flatten()
        .any(|factor| factor.as_array().is_none_or(|all| !all.is_empty()));
    if has_factor {
        line.has_lost_factor = true;
        left_out.push(
            "the MFA methods were left out, so a password alone will not work; invite this user"
                .to_owned(),
        );
    }
    for key in ["app_metadata", "user_metadata"] {
        let has_values =
            take(key).is_some_and(|data| data.as_object().is_none_or(|all| !all.is_empty()));
        if has_values {
            left_out.push(format!(
                "{key} was left out; add --ignore {key} to accept this"
            ));
        }
    }
    // The subject is `user_id`. Without that, as in the hash export, it is built from `alt_id` or
    // else `_id`, which is a string or an object with the key `$oid`.
    let stored_id = take("_id").or(take("_ID"));
    let id = take("alt_id").or(stored_id.map(|id| id.get("$oid").cloned().unwrap_or(id)));
    let subject =
        take("user_id").or(id.and_then(|id| Some(format!("auth0|{}", id.as_str()?).into())));
    let password_hash = take("passwordHash");
    vec![
        member("login_name", take("username").or(email.clone())),
        member("mail", if is_verified { email } else { None }),
        member("real_name", take("name")),
        member("phone", take("phone_number")),
        member(
            "password_hash",
            if has_factor { None } else { password_hash },
        ),
        member("former_subject", subject),
    ]
}

/// Converts an Okta user. The members of its `profile` move to the top level of `user`.
fn from_okta(user: &mut Map<String, Value>, _: &mut ParsedAccount) -> Vec<(String, Value)> {
    // Okta exports no hashes.
    user.remove("credentials");
    if let Some(Value::Object(profile)) = user.remove("profile") {
        for (key, value) in profile {
            user.entry(key).or_insert(value);
        }
    }
    let phones = ["primaryPhone", "mobilePhone"]
        .into_iter()
        .filter_map(|key| user.remove(key))
        .filter(|value| !value.is_null());
    vec![
        member("phone", phones.collect::<Vec<_>>()),
        member("login_name", user.remove("login")),
        member("former_subject", user.remove("id")),
    ]
}

/// Converts only the password. It is left out for a user with MFA, because it would then work
/// without the second factor.
fn from_keycloak(
    members: &mut Vec<(String, Value)>,
    columns: &ImportColumnRules<'_>,
    left_out: &mut Vec<String>,
) -> Result<(), String> {
    let user = keycloak::User::deserialize(members.clone().into_iter().collect::<Value>())
        .map_err(|_| format!("{KEYCLOAK}this user is invalid"))?;
    if !user.is_user() {
        return Err(format!("{KEYCLOAK}this user is a client's service account"));
    }
    if columns.ignores("credentials") {
        return Ok(());
    }
    members.retain(|(key, _)| key != "credentials");
    match user.password() {
        Ok(None) => {}
        Ok(Some(_)) if user.has_factor() => left_out.push(format!(
            "{KEYCLOAK}the password and MFA methods were left out"
        )),
        Ok(Some(keycloak::Password::Hash(hash))) => members.push(member("password_hash", hash)),
        Ok(Some(keycloak::Password::Clear(text))) => members.push(member("password", text)),
        Err(why) => left_out.push(why),
    }
    Ok(())
}
