//! The data of an account, and the claims that each app and API gets of it.

use std::collections::BTreeMap;

use quorid_directory::{
    AttributeSyntax, AttributeValue, DirectoryObject, FAMILY_NAME, GIVEN_NAME, GRANTS, LOCALE,
    MAIL, OPENS_APP, ObjectView as _, PHONE, REAL_NAME, Schema, SchemaAttribute, Subject, ZONE,
    attribute_claims, filter_groups, granted_roles,
};
use quorid_oidc::OidcUserClaims;
use quorid_state::ReadView;
use quorid_storage::Fault;
use serde_json::{Map, Value, json};

/// An account with its groups, also the indirect ones.
#[derive(Debug)]
pub(super) struct Profile {
    pub(super) account: DirectoryObject,
    /// Values of `grants` of the groups.
    pub(super) grants: Vec<String>,
    group_names: Vec<String>,
    /// All groups, each with the end of the membership in ms or `u64::MAX`. Empty if none has an end.
    groups_until: Vec<(DirectoryObject, u64)>,
    schema: Schema,
}

impl Profile {
    pub(super) fn read(view: &ReadView, account: DirectoryObject) -> Result<Self, Fault> {
        let (group_names, grants) = view.group_names_and_grants_of(&account.id)?;
        let (ends, mut groups_until) = (view.ending_groups(&account.id)?, Vec::new());
        if !ends.is_empty() {
            for id in view.all_groups_of(&account.id)? {
                let until_ms = ends.get(&id).map_or(u64::MAX, |it| it.0);
                groups_until.extend(view.object(&id)?.map(|group| (group, until_ms)));
            }
        }
        Ok(Self {
            account,
            groups_until,
            grants,
            group_names,
            schema: view.schema().clone(),
        })
    }

    /// The first end of a membership that a token relies on, in ms, or `u64::MAX`. It relies on the groups that open one of
    /// the services or grant something there, and on those that its claims name.
    pub(super) fn relied_until_ms(
        &self,
        services: &[&DirectoryObject],
        claims: impl FnOnce() -> Map<String, Value>,
    ) -> u64 {
        if self.groups_until.is_empty() {
            return u64::MAX;
        }
        let claims = claims();
        let named = claims.get("groups").and_then(Value::as_array);
        // Several groups may give one right, which then lasts as long as the last of them.
        let mut rights = BTreeMap::new();
        for (group, until_ms) in &self.groups_until {
            let opened = group
                .texts(OPENS_APP)
                .filter(|it| services.iter().any(|service| service.id.to_string() == *it));
            let is_there = |grant: &&str| {
                services
                    .iter()
                    .any(|it| grant.starts_with(&format!("{}:", it.login_name())))
            };
            let name = Some(group.group_name())
                .filter(|name| named.is_some_and(|all| all.iter().any(|it| it == name)));
            let all = opened
                .chain(group.texts(GRANTS).filter(is_there))
                .map(|it| (false, it));
            for right in all.chain(name.map(|it| (true, it))) {
                let latest = rights.entry(right).or_insert(*until_ms);
                *latest = (*latest).max(*until_ms);
            }
        }
        rights.into_values().min().unwrap_or(u64::MAX)
    }

    /// The claim `sub` for an app or an API. The rules admit no account that lacks it.
    pub(super) fn subject(&self, service: &DirectoryObject) -> String {
        let chosen = Subject::chosen_by(service).of(&self.account);
        chosen.unwrap_or_else(|| self.account.id.to_string())
    }

    /// The data for the ID token and the userinfo endpoint of an app.
    pub(super) fn for_app(&self, app: &DirectoryObject) -> OidcUserClaims {
        let mut user = self.for_service(app);
        let roles = granted_roles(&self.grants, app);
        if !roles.is_empty() {
            user.chosen.insert("roles".to_owned(), json!(roles));
        }
        user
    }

    /// The data for the access token of an API. Each of the `readers` has had the token or an earlier one, so its filter
    /// of groups holds too.
    pub(super) fn for_api<'a>(
        &self,
        api: &DirectoryObject,
        readers: impl Iterator<Item = &'a DirectoryObject>,
    ) -> OidcUserClaims {
        let mut user = self.for_service(api);
        readers.for_each(|reader| filter_groups(reader, &mut user.groups));
        user
    }

    fn for_service(&self, service: &DirectoryObject) -> OidcUserClaims {
        let account = &self.account;
        let text = |attribute| account.texts(attribute).next().map(str::to_owned);
        let mut groups = self.group_names.clone();
        filter_groups(service, &mut groups);
        let mut chosen = Map::new();
        for (name, row) in attribute_claims(&self.schema, service) {
            if let Some(value) = claim_value(row, account.values(row.number)) {
                chosen.entry(name).or_insert(value);
            }
        }
        OidcUserClaims {
            sub: self.subject(service),
            preferred_username: account.login_name().to_owned(),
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
        }
    }
}

/// Converts the values of an attribute. The type of a claim depends on the attribute, not on the number of values.
fn claim_value(row: &SchemaAttribute, values: &[AttributeValue]) -> Option<Value> {
    let convert = |value: &AttributeValue| match value {
        AttributeValue::Number(number) => json!(number),
        AttributeValue::Text(text) if row.syntax == AttributeSyntax::Flag => json!(text == "true"),
        AttributeValue::Text(text) => json!(text),
    };
    let first = values.first()?;
    Some(if row.values_max > 1 {
        values.iter().map(convert).collect()
    } else {
        convert(first)
    })
}
