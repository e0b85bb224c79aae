//! Usernames that users chose themselves, at an identity provider or in an open directory. Until an
//! admin confirms such a name, a file that lists it may mean someone else.

use quorid_api::Account;
use quorid_directory::{CONFIRMED_LOGIN_NAME, PROVIDER_ISSUER, PROVIDER_LINK, Schema};
use quorid_formats::SERVICE;

use crate::model::names::values;

pub(crate) fn is_provider(schema: &Schema, account: &Account) -> bool {
    !values(&account.attributes, &schema.name(PROVIDER_ISSUER).name).is_empty()
}

/// Whether a user chose their own username, and no admin has confirmed it. `providers` has the ids
/// of the identity providers; a deleted one is recognized by the user's link to it.
pub(crate) fn is_missing(schema: &Schema, account: &Account, providers: &[String]) -> bool {
    let values = |number| values(&account.attributes, &schema.name(number).name);
    // The name is self-chosen if an identity provider or an anonymous client created the account.
    let is_self_chosen = match account.create_actor.strip_prefix("account ") {
        Some(creator) => {
            let mut links = values(PROVIDER_LINK).iter();
            providers.iter().any(|id| id == creator) || links.any(|link| link.starts_with(creator))
        }
        None => account.create_actor == "anyone",
    };
    is_self_chosen
        && account.kind != SERVICE
        && !values(CONFIRMED_LOGIN_NAME).contains(&account.login_name)
}

/// Explains why a file cannot use an unconfirmed username.
pub(crate) fn explain(schema: &Schema, name: &str) -> String {
    format!(
        "the owner of `{name}` chose that username, and no admin has confirmed it; if this is the right user, set \
         their {} attribute to `{name}`; otherwise rename that account",
        schema.name(CONFIRMED_LOGIN_NAME).name
    )
}

#[cfg(test)]
mod tests {
    use quorid_api::Attribute;

    use super::*;

    #[test]
    fn only_a_self_chosen_name_needs_confirmation() {
        for (creator, attribute, value, expected) in [
            ("operator admin", "title", "Boss", false),
            ("account scim", "provider_link", "idp/1/2", false),
            ("account idp", "title", "Boss", true),
            ("account deleted", "provider_link", "deleted/1/2", true),
            ("anyone", "title", "Boss", true),
            ("account idp", "confirmed_login_name", "ana", false),
            ("account idp", "confirmed_login_name", "earlier", true),
        ] {
            let account = Account {
                login_name: "ana".to_owned(),
                create_actor: creator.to_owned(),
                attributes: vec![Attribute {
                    name: attribute.to_owned(),
                    values: vec![value.to_owned()],
                }],
                ..Account::default()
            };
            let found = is_missing(Schema::builtin(), &account, &["idp".to_owned()]);
            assert_eq!(found, expected, "{creator}, {attribute}={value}");
        }
    }
}
