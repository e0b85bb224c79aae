//! The data of an account, and the claims that each app and API gets of it.
//!
//! A parameter named `service` is the service account of the app or API that gets the claims. If an
//! M2M app gets a token for itself, the account and the service are the same object.
//!
//! Besides the standard claims, `OidcUserClaims` has two maps: `chosen` for roles and for the
//! attributes that an admin has selected, and `mapped`, which overrides claims of the same name.

use quorid_directory::{
    AttributeSyntax, AttributeValue, DEFAULT_SCOPE, DirectoryObject, FAMILY_NAME, GIVEN_NAME,
    LOCALE, MAIL, ObjectView as _, PHONE, REAL_NAME, Schema, SchemaAttribute, Subject, Time, ZONE,
    access::Applicant,
    attribute_claims,
    client::{has_keycloak_format, primary_id},
    filter_groups, is_held_by_stranger, is_true,
};
use quorid_oidc::{OauthScope, OidcUserClaims};
use quorid_state::ReadView;
use quorid_storage::Fault;
use serde_json::{Map, Value, json};

use super::{Sso, mapped_claims};

/// An account with its groups, including indirect ones.
#[derive(Debug)]
pub(super) struct Profile {
    pub(super) applicant: Applicant,
    pub(super) schema: Schema,
}

impl Sso<'_> {
    /// Reads the groups that an account has now.
    pub(super) fn profile(
        self,
        view: &ReadView,
        account: DirectoryObject,
    ) -> Result<Profile, Fault> {
        let mut applicant = Applicant::read(view, account, self.service.clock.now())?;
        // A stranger is an unauthenticated client that created the account or set its password.
        // Accounts are marked for this only since feature level 13, so older ones are checked
        // against the history.
        applicant.is_stranger |= self.service.access.anonymous_can_write()
            && is_held_by_stranger(view, &applicant.account)?;
        Ok(Profile {
            applicant,
            schema: view.schema().clone(),
        })
    }
}

impl Profile {
    pub(super) fn account(&self) -> &DirectoryObject {
        &self.applicant.account
    }

    /// The earliest expiry of a membership in the `claimed` groups, which a token names.
    /// [`Time::NEVER`] if none of them expires.
    pub(super) fn claimed_until(&self, claimed: &[String]) -> Time {
        self.applicant
            .group_names()
            .iter()
            .filter(|(name, until)| *until < Time::NEVER && claimed.contains(name))
            .map(|(_, until)| *until)
            .fold(Time::NEVER, Time::min)
    }

    /// The claim `sub` for an app or an API. An account without a value for the chosen subject is
    /// denied access earlier, so the fallback to its id is only a safeguard.
    pub(super) fn subject(&self, service: &DirectoryObject) -> String {
        let chosen = Subject::chosen_by(service).value_for(self.account());
        chosen.unwrap_or_else(|| self.account().id.to_string())
    }

    /// The data for the ID token and the userinfo endpoint of an app. `scopes` are those of its
    /// request.
    pub(super) fn for_app(
        &self,
        app: &DirectoryObject,
        roles: &[String],
        scopes: &[String],
    ) -> OidcUserClaims {
        self.with_roles_and_mappings(self.base_claims(app), app, roles, scopes)
    }

    /// The data for the access token of an API. `holders` are the app and the actors of a token
    /// exchange. Each has held this token or an earlier one, so its group filter applies too.
    pub(super) fn for_api<'a>(
        &self,
        api: &DirectoryObject,
        roles: &[String],
        holders: impl Iterator<Item = &'a DirectoryObject>,
    ) -> OidcUserClaims {
        let mut user = self.base_claims(api);
        for holder in holders {
            filter_groups(holder, &mut user.groups);
        }
        self.with_roles_and_mappings(user, api, roles, &[])
    }

    /// Adds the roles and the mapped claims.
    fn with_roles_and_mappings(
        &self,
        mut user: OidcUserClaims,
        service: &DirectoryObject,
        roles: &[String],
        scopes: &[String],
    ) -> OidcUserClaims {
        if !roles.is_empty() {
            user.chosen.insert("roles".to_owned(), json!(roles));
        }
        mapped_claims::add(&mut user, self, service, scopes);
        // With the scope `email`, Keycloak sends this claim even without an email address, and it
        // is false for service accounts.
        let is_email = |scope: &str| scope == OauthScope::Email.as_str();
        let is_own_account = self.account().id == service.id;
        if has_keycloak_format(service)
            && service.texts(DEFAULT_SCOPE).any(is_email)
            && (user.email.is_none() || is_own_account)
        {
            user.mapped
                .insert("email_verified".to_owned(), json!(false));
        }
        user
    }

    /// The standard claims, and the groups and custom claims that are configured for `service`.
    fn base_claims(&self, service: &DirectoryObject) -> OidcUserClaims {
        let account = self.account();
        let text = |attribute| account.texts(attribute).next().map(str::to_owned);
        let mut groups = self
            .applicant
            .group_names()
            .iter()
            .map(|(name, _)| name.clone())
            .collect();
        filter_groups(service, &mut groups);
        let mut chosen = Map::new();
        for (name, attribute) in attribute_claims(&self.schema, service) {
            if let Some(value) = claim_value(attribute, account.values(attribute.number)) {
                chosen.entry(name).or_insert(value);
            }
        }
        OidcUserClaims {
            sub: self.subject(service),
            preferred_username: if account.id == service.id && has_keycloak_format(service) {
                format!("service-account-{}", primary_id(service).to_lowercase())
            } else {
                account.username().to_owned()
            },
            name: text(REAL_NAME),
            given_name: text(GIVEN_NAME),
            family_name: text(FAMILY_NAME),
            email: text(MAIL),
            phone_number: text(PHONE),
            locale: text(LOCALE),
            zoneinfo: text(ZONE),
            groups,
            updated_at: Some(account.changed.time.0 / 1_000),
            chosen,
            ..OidcUserClaims::default()
        }
    }
}

/// Converts the values of an attribute; `None` if it has none. A multi-valued attribute gives an
/// array even with one value, so that the type of a claim is the same for all accounts.
fn claim_value(attribute: &SchemaAttribute, values: &[AttributeValue]) -> Option<Value> {
    let convert = |value: &AttributeValue| match value {
        AttributeValue::Number(number) => json!(number),
        AttributeValue::Text(text) if attribute.syntax == AttributeSyntax::Flag => {
            json!(is_true(text))
        }
        AttributeValue::Text(text) => json!(text),
    };
    let first = values.first()?;
    Some(if attribute.values_max > 1 {
        values.iter().map(convert).collect()
    } else {
        convert(first)
    })
}
