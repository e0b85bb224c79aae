//! The client scopes of a client: the names in its tokens, the roles that it can see, and the
//! mappers that apply.
//!
//! A stored value may begin with a *condition* in brackets. `[ROLE]SCOPE` grants a scope only to
//! users with that role, and `[SCOPE]VALUE` applies a value only if that scope is granted.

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

/// The default scopes that Keycloak creates for a realm that defines none, as far as
/// they affect the translation.
const DEFAULT_NAMES: [&str; 5] = ["profile", "email", "roles", "web-origins", "role_list"];
/// The optional scopes that Keycloak creates for such a realm.
const OPTIONAL_NAMES: [&str; 4] = ["offline_access", "phone", "address", "microprofile-jwt"];

/// A client scope, as it is assigned to a client.
struct Scope {
    /// The scope in the format of Keycloak's export.
    definition: Value,
    /// Whether the client gets it only on request.
    is_optional: bool,
}

/// Adds the scopes, visible roles and mappers of `source`, the exported client, to `client`.
pub(super) fn translate(context: &mut Context<'_>, source: &realm::Client, client: &mut Client) {
    let sees_all_roles = source.flag_or(
        "fullScopeAllowed",
        !source.flag_or("consentRequired", false),
    );
    translate_client(context, source, client, sees_all_roles);
    for scope in scopes(context.realm, source) {
        translate_scope(context, source, client, &scope, sees_all_roles);
    }
    override_defaults(context.realm, source, &mut client.record);
}

/// Translates one client scope: who gets it, the roles that it exposes, and its mappers.
fn translate_scope(
    context: &mut Context<'_>,
    source: &realm::Client,
    client: &mut Client,
    scope: &Scope,
    sees_all_roles: bool,
) {
    let name = scope.definition["name"].as_str().unwrap_or_default();
    let required_roles = required_roles(context, name);
    // `common` has the built-in roles that every user has.
    let is_open_to_all =
        required_roles.is_empty() || !required_roles.is_disjoint(&context.roles.common);
    // Whether a token has this scope depends on the request or on the user.
    let is_conditional = scope.is_optional || !is_open_to_all;
    // A listed scope appears in the `scope` claim of tokens.
    let is_listed = scope.definition["attributes"]["include.in.token.scope"] != "false"
        && source.protocol() == OIDC;
    let is_valid_name = !name.is_empty() && !name.contains([' ', '[', ']']);
    // A scope that always applies and is not listed is not stored itself; only its mappers and
    // roles are. Any other needs a name that fits the syntax of conditions, and a SAML client
    // can have no conditional scope.
    let needs_name = is_conditional || is_listed;
    if (needs_name && !is_valid_name) || (is_conditional && source.protocol() == SAML) {
        client
            .record
            .note(format!("loses the client scope `{name}`"));
        return;
    }
    // Quorid leaves names with a space out of the `scope` claim, so the suffix hides a default
    // scope that Keycloak did not list.
    let stored_name = if is_listed || scope.is_optional {
        name.to_owned()
    } else {
        format!("{name} unlisted")
    };
    let attribute = if scope.is_optional {
        OPTIONAL_SCOPE
    } else {
        DEFAULT_SCOPE
    };
    if !is_open_to_all {
        // A `]` would end the condition too early.
        let roles = required_roles.iter().map(Role::text);
        for role in roles.filter(|role| !role.contains(']')) {
            let value = format!("[{role}]{stored_name}");
            client.record.put(attribute, &value);
        }
    } else if needs_name {
        client.record.put(attribute, &stored_name);
    }
    let condition = &if is_conditional {
        format!("[{stored_name}]")
    } else {
        String::new()
    };
    if !sees_all_roles {
        expose_roles(context, condition, &required_roles, &mut client.record);
    }
    Mappers {
        context,
        source,
        client,
        scope: Some(&stored_name),
        condition,
    }
    .translate(list(scope.definition.get("protocolMappers")));
}

/// The roles of which a user needs one to get the client scope `name`. If there are none, every
/// user gets it.
fn required_roles(context: &Context<'_>, name: &str) -> BTreeSet<Role> {
    let mut roles = context.roles.mapped_to("clientScope", name);
    // In an export without scope mappings, `offline_access` requires the role of the same name.
    if name == "offline_access" && !context.realm.rest.contains_key("scopeMappings") {
        roles.insert(named(None, name));
    }
    roles
}

/// Translates what applies regardless of scopes: the roles that the client's tokens may contain,
/// and the client's own mappers.
fn translate_client(
    context: &mut Context<'_>,
    source: &realm::Client,
    client: &mut Client,
    sees_all_roles: bool,
) {
    let id = &source.client_id;
    let roles = context.roles;
    // `ALL_ROLES` covers only roles that have a group, so the roles that every user has (`common`)
    // must be exposed one by one.
    let visible_roles = if sees_all_roles {
        client.record.put(ROLE_FILTER, ALL_ROLES);
        roles.common.clone()
    } else {
        let client_roles = roles
            .iter()
            .map(|(role, _)| role)
            .filter(|role| role.client.as_ref() == Some(id));
        // The union of the client's own roles, with those they include, and the roles mapped to it.
        &roles.expand(client_roles.cloned()) | &roles.mapped_to("client", id)
    };
    expose_roles(context, "", &visible_roles, &mut client.record);
    let client_mappers = list(source.rest.get("protocolMappers"));
    Mappers {
        context,
        source,
        client,
        scope: None,
        condition: "",
    }
    .translate(client_mappers);
}

/// Lets a client's tokens contain these roles, except Keycloak's admin roles. A role that every
/// user has becomes a `fixed_role`, because it has no group.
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
        // An app without attributes would get the default ones, so give it a harmless one.
        if record.values(SAML_ATTRIBUTE).is_empty() {
            record.put(SAML_ATTRIBUTE, "account_id={account_id}");
        }
        return;
    }
    let has_groups_scope = [DEFAULT_SCOPE, OPTIONAL_SCOPE]
        .into_iter()
        .flat_map(|attribute| record.values(attribute))
        .any(|value| matches!(split_condition(value), (_, "groups")));
    let is_mapped = record
        .values(MAPPED_CLAIM)
        .iter()
        .any(|claim| claim.starts_with("groups=") || claim.starts_with("[groups]groups="));
    // Quorid's own scope `groups` would add a claim that Keycloak's scope of that name did not.
    if has_groups_scope && !is_mapped {
        record.put(MAPPED_CLAIM, "groups=null");
    }
    if realm.is_before_role_mappers() {
        record.put(TOKEN_AUDIENCE, &source.client_id);
    }
}

/// The client's default scopes, and then its optional ones. Those of another protocol are skipped.
fn scopes(realm: &Realm, source: &realm::Client) -> Vec<Scope> {
    let realm_has_scopes = realm.rest.contains_key("clientScopes");
    let client_has_lists = source.rest.contains_key("defaultClientScopes")
        || source.rest.contains_key("optionalClientScopes");
    // The client's own lists apply, or else the realm's, or else Keycloak's built-in ones.
    let names = |client_key: &str, realm_key: &str, fallback: &[&'static str]| -> Vec<&str> {
        if client_has_lists {
            texts(source.rest.get(client_key)).collect()
        } else if realm_has_scopes {
            texts(realm.rest.get(realm_key)).collect()
        } else {
            fallback.to_vec()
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
    // An old export has a client template instead, which counts as a default scope. One from before
    // Keycloak 4.6 has no scopes for roles and web origins, which were always in the tokens.
    defaults.push(text(&source.rest, "clientTemplate"));
    if realm.is_before_role_mappers() {
        defaults.extend(["roles", "web-origins"]);
    }
    optional.retain(|name| !defaults.contains(name));
    let find = |name: &str| {
        let mut defined = realm
            .list("clientScopes")
            .chain(realm.list("clientTemplates"));
        let is_built_in =
            !realm_has_scopes || name == "offline_access" || realm.is_before_role_mappers();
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
        scopes.extend(found.map(|definition| Scope {
            definition,
            is_optional,
        }));
    }
    scopes
}

/// The definition of one of Keycloak's built-in scopes, for exports that do not include it.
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
