//! Checks of the properties that concern APIs, M2M apps and the claims of tokens.

use quorid_directory::{
    API_SCOPE, AttributeSyntax, CLIENT_ALIAS, CLIENT_FLOW, OauthSyntax, grant_value,
};

use super::{AppSpec, parse_value};
use crate::{
    Error, Result,
    apps::attribute::{CLAIM, STAFF_CLAIM},
};

impl AppSpec {
    /// Validates the scopes, roles and flows, and adds the options that follow from other
    /// properties. `name` is the app's name in lower case.
    pub(super) fn complete_token_options(&mut self, name: &str) -> Result {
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
        if self
            .options
            .get(CLIENT_FLOW)
            .is_some_and(<[String]>::is_empty)
        {
            return Err(Error::invalid("the list of flows is empty")
                .with_field("flows")
                .hint(format!(
                    "at least one flow, or: quorid service disable {name}"
                )));
        }
        if let Some(scopes) = &self.scopes {
            let names = scopes.iter().map(|scope| scope.name.clone());
            self.options.set(API_SCOPE, names.collect());
        }
        if let Some(aliases) = self.aliases(name) {
            self.options.set(CLIENT_ALIAS, aliases);
        }
        Ok(())
    }

    /// Additional client IDs. The first is the one that is shown for the app's configuration: the
    /// URL of the metadata document, if there is one. `None` keeps the stored ones.
    fn aliases(&self, name: &str) -> Option<Vec<String>> {
        // `name` is in lower case, so a name that was given with capitals is kept as an alias.
        let spelling = (self.name != name).then_some(&self.name);
        let given = self.options.get(CLIENT_ALIAS);
        let all = self
            .document
            .iter()
            .chain(given.unwrap_or_default())
            .chain(spelling);
        let all: Vec<_> = all.cloned().collect();
        (given.is_some() || !all.is_empty()).then_some(all)
    }
}

/// Rejects a claim name that occurs twice, in `claim` and `staff_claim` together.
pub(super) fn check_claim_names(attributes: &[(&str, Vec<String>)]) -> Result {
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
