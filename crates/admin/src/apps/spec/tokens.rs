//! Checks of the properties that concern APIs, M2M apps and the claims of tokens.

use std::collections::BTreeMap;

use quorid_directory::{AttributeSyntax, OauthSyntax, Schema, grant_value};
use serde::{Deserialize as _, Deserializer, Serializer};

use super::{AppSpec, as_list, parse_value, push_checked};
use crate::{
    Error, Result,
    apps::attribute::{
        ACCESS_TOKEN_LIFETIME, API_ADDRESS, API_SCOPE, CLAIM, CLIENT_ALIAS, CLIENT_FLOW,
        CLIENT_KEYS_ADDRESS, GROUP_FILTER, MAPPED_CLAIM, REFRESH_TOKEN_LIFETIME, STAFF_CLAIM,
        SUBJECT, WORKLOAD,
    },
};

impl AppSpec {
    /// Validates these properties, and returns them as attributes. Most are moved out of `self`;
    /// `scopes` stays, with normalized names. `name` is the app's name in lower case.
    pub(super) fn take_token_attributes(
        &mut self,
        name: &str,
    ) -> Result<Vec<(&'static str, Vec<String>)>> {
        let oauth =
            |syntax, text: &str, what| parse_value(AttributeSyntax::Oauth(syntax), text, what);
        for scope in self.scopes.iter_mut().flatten() {
            scope.name = oauth(OauthSyntax::Scope, &scope.name, "scope")
                .map_err(|error| error.with_field("scopes"))?;
        }
        // Groups store scopes and roles as `APP:NAME`, so that form must be valid too.
        for (grants, what, key) in [
            (&self.scopes, "scope", "scopes"),
            (&self.roles, "role", "roles"),
        ] {
            for grant in grants.iter().flatten() {
                oauth(OauthSyntax::Grant, &grant_value(name, &grant.name), what)
                    .map_err(|error| error.with_field(key))?;
            }
        }
        if self.flows.as_ref().is_some_and(Vec::is_empty) {
            return Err(Error::invalid("the list of flows is empty")
                .with_field("flows")
                .hint(format!(
                    "at least one flow, or: quorid service disable {name}"
                )));
        }
        let scopes = self.scopes.as_ref();
        let scopes = scopes.map(|all| all.iter().map(|scope| scope.name.clone()).collect());
        let mut attributes = Vec::new();
        let access_lifetime = self.access_token_lifetime.take();
        let refresh_lifetime = self.refresh_token_lifetime.take();
        for (attribute, texts) in [
            (API_ADDRESS, as_list(self.api.clone())),
            (API_SCOPE, scopes),
            (CLAIM, self.claims.take()),
            (STAFF_CLAIM, self.staff_claims.take()),
            (MAPPED_CLAIM, self.mapped_claims.take()),
            (ACCESS_TOKEN_LIFETIME, as_list(access_lifetime)),
            (REFRESH_TOKEN_LIFETIME, as_list(refresh_lifetime)),
            (GROUP_FILTER, self.group_filter.take()),
            (SUBJECT, as_list(self.subject.take())),
            (CLIENT_ALIAS, self.aliases(name)),
            (CLIENT_FLOW, self.flows.take()),
            (CLIENT_KEYS_ADDRESS, as_list(self.keys_url.take())),
            (WORKLOAD, self.workloads.take()),
        ] {
            push_checked(&mut attributes, attribute, texts)?;
        }
        check_claim_names(&attributes)?;
        Ok(attributes)
    }

    /// Additional client IDs. The first is the one that is shown for the app's configuration: the
    /// URL of the metadata document, if there is one. `None` keeps the stored ones.
    fn aliases(&self, name: &str) -> Option<Vec<String>> {
        // `name` is in lower case, so a name that was given with capitals is kept as an alias.
        let spelling = (self.name != name).then_some(&self.name);
        let given = self.client_ids.iter().flatten();
        let all = self.document.iter().chain(given).chain(spelling);
        let all: Vec<_> = all.cloned().collect();
        (self.client_ids.is_some() || !all.is_empty()).then_some(all)
    }
}

/// Rejects a claim name that occurs twice, in `claim` and `staff_claim` together.
fn check_claim_names(attributes: &[(&str, Vec<String>)]) -> Result {
    let claims = attributes
        .iter()
        .filter(|(name, _)| [CLAIM, STAFF_CLAIM].contains(name));
    let mut names = Vec::new();
    for claim in claims.flat_map(|(_, values)| values) {
        let name = claim_name(claim);
        if names.contains(&name) {
            let why = format!("the claim `{name}` is given twice");
            return Err(Error::invalid(why));
        }
        names.push(name);
    }
    Ok(())
}

/// The part of `NAME=ATTRIBUTE` before the equals sign.
pub(crate) fn claim_name(claim: &str) -> &str {
    claim.split_once('=').map_or(claim, |(name, _)| name)
}

/// Reads a file's table from claims to attributes, as values `NAME=ATTRIBUTE`.
pub(super) fn claim_table<'de, D: Deserializer<'de>>(
    file: D,
) -> Result<Option<Vec<String>>, D::Error> {
    let table = Option::<BTreeMap<String, String>>::deserialize(file)?;
    let claim = |(name, attribute)| format!("{name}={attribute}");
    Ok(table.map(|table| table.into_iter().map(claim).collect()))
}

/// The reverse of [`claim_table`].
pub(super) fn write_claim_table<S: Serializer>(
    claims: &Option<Vec<String>>,
    file: S,
) -> Result<S::Ok, S::Error> {
    let claims = claims.iter().flatten();
    file.collect_map(claims.filter_map(|claim| claim.split_once('=')))
}

/// The syntax of the built-in attribute with this name.
pub(super) fn syntax_of(attribute: &str) -> AttributeSyntax {
    let row = Schema::builtin().by_name(attribute);
    row.expect("the attribute is built in").syntax
}
