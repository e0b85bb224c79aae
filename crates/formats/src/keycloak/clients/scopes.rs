//! The client scopes of a client: the names in its tokens, the roles that it can see, and the
//! mappers that apply.

use std::collections::BTreeSet;

use quorid_directory::{
    DEFAULT_SCOPE, FIXED_ROLE, MAPPED_CLAIM, OPTIONAL_SCOPE, ROLE_FILTER, SAML_ATTRIBUTE,
    TOKEN_AUDIENCE,
    access::entitlements::{ALL_ROLES, Role, split_condition},
};
use serde_json::{Value, json};

use super::{Client, mappers::Mappers};
use crate::keycloak::{
    Realm, Record,
    realm::{self, OIDC, SAML, list, text, texts},
    roles::named,
    site::Context,
};

/// The scopes that Keycloak makes for a file without any, as far as they matter here.
const DEFAULT_NAMES: [&str; 5] = ["profile", "email", "roles", "web-origins", "role_list"];
const OPTIONAL_NAMES: [&str; 4] = ["offline_access", "phone", "address", "microprofile-jwt"];

pub(super) fn translate(context: &mut Context<'_>, source: &realm::Client, client: &mut Client) {
    let id = &source.client_id;
    let is_full = source.flag_or(
        "fullScopeAllowed",
        !source.flag_or("consentRequired", false),
    );
    let roles = context.roles;
    let visible_roles = if is_full {
        client.record.put(ROLE_FILTER, ALL_ROLES);
        roles.common.clone()
    } else {
        let own = roles
            .iter()
            .map(|(role, _)| role)
            .filter(|role| role.client.as_ref() == Some(id));
        &roles.expand(own.cloned()) | &roles.mapped_to("client", id)
    };
    expose_roles(context, "", &visible_roles, &mut client.record);
    let own = list(source.rest.get("protocolMappers"));
    Mappers {
        context,
        source,
        client,
        scope: "",
        condition: "",
    }
    .translate(own);

    for (scope, is_optional) in scopes(context.realm, source) {
        let name = scope["name"].as_str().unwrap_or_default();
        let mut required = roles.mapped_to("clientScope", name);
        if name == "offline_access" && !context.realm.rest.contains_key("scopeMappings") {
            required.insert(named(None, name));
        }
        let is_for_all = required.is_empty() || !required.is_disjoint(&roles.common);
        let is_conditional = is_optional || !is_for_all;
        let is_listed =
            scope["attributes"]["include.in.token.scope"] != "false" && source.protocol() == OIDC;
        let is_valid_name = !name.is_empty() && !name.contains([' ', '[', ']']);
        let needs_name = is_conditional || is_listed;
        if (needs_name && !is_valid_name) || (is_conditional && source.protocol() == SAML) {
            client
                .record
                .note(format!("loses the client scope `{name}`"));
            continue;
        }
        // No token lists a name with a space.
        let key = if is_listed || is_optional {
            name.to_owned()
        } else {
            format!("{name} unlisted")
        };
        let attribute = if is_optional {
            OPTIONAL_SCOPE
        } else {
            DEFAULT_SCOPE
        };
        if !is_for_all {
            for role in required
                .iter()
                .map(Role::text)
                .filter(|role| !role.contains(']'))
            {
                client.record.put(attribute, &format!("[{role}]{key}"));
            }
        } else if is_conditional || is_listed {
            client.record.put(attribute, &key);
        }
        let condition = &if is_conditional {
            format!("[{key}]")
        } else {
            String::new()
        };
        if !is_full {
            expose_roles(context, condition, &required, &mut client.record);
        }
        Mappers {
            context,
            source,
            client,
            scope: &key,
            condition,
        }
        .translate(list(scope.get("protocolMappers")));
    }
    override_defaults(context.realm, source, &mut client.record);
}

/// Makes these roles visible to a client.
fn expose_roles(
    context: &Context<'_>,
    condition: &str,
    roles: &BTreeSet<Role>,
    record: &mut Record,
) {
    for role in roles.iter().filter(|role| !context.roles.administers(role)) {
        let attribute = if context.roles.common.contains(role) {
            FIXED_ROLE
        } else {
            ROLE_FILTER
        };
        record.put(attribute, &format!("{condition}{}", role.text()));
    }
}

/// Prevents Quorid's defaults from adding claims or attributes that no mapper provided.
fn override_defaults(realm: &Realm, source: &realm::Client, record: &mut Record) {
    if source.protocol() == SAML {
        if record.values(SAML_ATTRIBUTE).is_empty() {
            record.put(SAML_ATTRIBUTE, "account_id={account_id}");
        }
        return;
    }
    let has_scope = [DEFAULT_SCOPE, OPTIONAL_SCOPE]
        .into_iter()
        .flat_map(|attribute| record.values(attribute))
        .any(|value| matches!(split_condition(value), (_, "groups")));
    let is_mapped = record
        .values(MAPPED_CLAIM)
        .iter()
        .any(|claim| claim.starts_with("groups=") || claim.starts_with("[groups]groups="));
    if has_scope && !is_mapped {
        record.put(MAPPED_CLAIM, "groups=null");
    }
    if realm.is_before_role_mappers() {
        record.put(TOKEN_AUDIENCE, &source.client_id);
    }
}

/// The scopes of a client's protocol that it has, each with whether it is optional.
fn scopes(realm: &Realm, source: &realm::Client) -> Vec<(Value, bool)> {
    let has_scopes = realm.rest.contains_key("clientScopes");
    let has_lists = source.rest.contains_key("defaultClientScopes")
        || source.rest.contains_key("optionalClientScopes");
    let names = |own: &str, of_realm: &str, usual: &[&'static str]| -> Vec<&str> {
        if has_lists {
            texts(source.rest.get(own)).collect()
        } else if has_scopes {
            texts(realm.rest.get(of_realm)).collect()
        } else {
            usual.to_vec()
        }
    };
    let mut defaults = names(
        "defaultClientScopes",
        "defaultDefaultClientScopes",
        &DEFAULT_NAMES,
    );
    let mut optional = names(
        "optionalClientScopes",
        "defaultOptionalClientScopes",
        &OPTIONAL_NAMES,
    );
    defaults.push(text(&source.rest, "clientTemplate"));
    if realm.is_before_role_mappers() {
        defaults.extend(["roles", "web-origins"]);
    }
    optional.retain(|name| !defaults.contains(name));
    let find = |name: &str| {
        let mut defined = realm
            .list("clientScopes")
            .chain(realm.list("clientTemplates"));
        let is_built_in = !has_scopes || name == "offline_access" || realm.is_before_role_mappers();
        let scope = match defined.find(|scope| scope["name"] == name) {
            Some(scope) => scope.clone(),
            None if is_built_in => built_in(name)?,
            None => return None,
        };
        (scope["protocol"].as_str().unwrap_or(OIDC) == source.protocol()).then_some(scope)
    };
    let mut scopes = Vec::new();
    for (names, is_optional) in [(defaults, false), (optional, true)] {
        let found = names.into_iter().filter_map(find);
        scopes.extend(found.map(|scope| (scope, is_optional)));
    }
    scopes
}

fn built_in(name: &str) -> Option<Value> {
    let mapper = |kind: &str, claim: &str, attribute: &str| {
        let config =
            json!({"claim.name": claim, "user.attribute": attribute, "access.token.claim": "true"});
        json!({"name": claim, "protocolMapper": format!("oidc-{kind}-mapper"), "config": config})
    };
    let mappers = match name {
        "profile" => {
            let names = [
                "nickname",
                "profile",
                "picture",
                "website",
                "gender",
                "birthdate",
            ];
            let pairs = names
                .map(|name| (name, name))
                .into_iter()
                .chain([("middle_name", "middleName")]);
            pairs
                .map(|(claim, attribute)| mapper("usermodel-attribute", claim, attribute))
                .collect()
        }
        "roles" => vec![
            mapper("usermodel-realm-role", "realm_access.roles", ""),
            mapper(
                "usermodel-client-role",
                "resource_access.${client_id}.roles",
                "",
            ),
            mapper("audience-resolve", "", ""),
        ],
        "web-origins" => vec![mapper("allowed-origins", "", "")],
        "microprofile-jwt" => vec![
            mapper("usermodel-property", "upn", "username"),
            mapper("usermodel-realm-role", "groups", ""),
        ],
        "address" => vec![mapper("address", "address", "")],
        "role_list" => {
            let mapper = json!({"protocolMapper": "saml-role-list-mapper", "config": {"attribute.name": "Role"}});
            return Some(json!({"name": name, "protocol": SAML, "protocolMappers": [mapper]}));
        }
        "email" | "phone" | "offline_access" => Vec::new(),
        _ => return None,
    };
    let is_listed = !["roles", "web-origins"].contains(&name);
    Some(
        json!({"name": name, "attributes": {"include.in.token.scope": is_listed.to_string()}, "protocolMappers": mappers}),
    )
}
