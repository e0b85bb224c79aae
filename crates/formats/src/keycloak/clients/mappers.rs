//! Protocol mappers as mapped claims, audiences and attributes of SAML.
//!
//! A Keycloak mapper adds a claim or a SAML attribute. In Quorid it becomes a value
//! `NAME=TEMPLATE`, whose template has placeholders such as `{realm_roles}`
//! (docs/reference/keycloak-tokens.md).

use quorid_directory::{
    AttributeNumber, AttributeSyntax, DEFAULT_SCOPE, FIXED_ROLE, MAPPED_CLAIM, OauthSyntax,
    SAML_ATTRIBUTE, SUBJECT, TOKEN_AUDIENCE, access::entitlements::ROLE_OWNERS,
};
use serde_json::{Value, json};

use super::{Client, addresses};
use crate::keycloak::{realm, roles::named, site::Context};

/// Quorid's built-in claims, as (claim, user property in Keycloak, scope in Quorid).
const STANDARD_CLAIMS: [(&str, &str, &str); 7] = [
    ("preferred_username", "username", "profile"),
    ("given_name", "firstName", "profile"),
    ("family_name", "lastName", "profile"),
    ("locale", "locale", "profile"),
    ("email", "email", "email"),
    ("email_verified", "emailVerified", "email"),
    ("phone_number", "phoneNumber", "phone"),
];
const ADDRESS_ATTRIBUTES: [&str; 6] = [
    "street",
    "locality",
    "region",
    "postal_code",
    "country",
    "formatted",
];
/// The settings of a mapper that say in which tokens and responses its claim appears.
const CLAIM_TARGETS: [&str; 4] = [
    "access.token.claim",
    "id.token.claim",
    "userinfo.token.claim",
    "introspection.token.claim",
];

/// The mappers of one client scope, or those of the client itself.
pub(super) struct Mappers<'a, 'r> {
    pub(super) context: &'a mut Context<'r>,
    /// The client as Keycloak exported it.
    pub(super) source: &'a realm::Client,
    /// The translated client, which receives the values, notes and restrictions.
    pub(super) client: &'a mut Client,
    /// Stored name of the client scope; `None` for the client's own mappers.
    pub(super) scope: Option<&'a str>,
    /// Prefix of each stored value: `[SCOPE]` if the value applies only when that scope is granted,
    /// and empty if it always applies.
    pub(super) condition: &'a str,
}

/// The settings of a mapper.
#[derive(Clone, Copy)]
struct Config<'a>(&'a Value);

impl<'a> Config<'a> {
    fn text(self, key: &str) -> &'a str {
        self.0[key].as_str().unwrap_or_default()
    }

    fn is_true(self, key: &str) -> bool {
        self.0[key] == "true" || self.0[key] == true
    }
}

/// Result of translating a mapper. The error says why it is left out.
type Mapped = Result<(), String>;

impl Mappers<'_, '_> {
    /// Translates the mappers of the client's protocol. One that cannot be translated becomes a
    /// note for the admin. One that renames a role becomes a restriction, which disables the
    /// client.
    pub(super) fn translate<'m>(mut self, mappers: impl Iterator<Item = &'m Value>) {
        let protocol = self.source.protocol();
        for mapper in mappers {
            if mapper["protocol"].as_str().unwrap_or(protocol) != protocol {
                continue;
            }
            let kind = mapper["protocolMapper"].as_str().unwrap_or_default();
            let name = mapper["name"].as_str().unwrap_or(kind);
            let config = Config(&mapper["config"]);
            if kind.ends_with("-role-name-mapper") {
                // Without the mapper, the role would appear under its original name.
                self.client
                    .restrictions
                    .push(format!("the mapper `{name}` renamed a role"));
                continue;
            }
            let mapped = if protocol == realm::SAML {
                self.saml(kind, config)
            } else {
                self.oidc(kind, config)
            };
            if let Err(why) = mapped {
                self.client
                    .record
                    .note(format!("loses the mapper `{name}`: {why}"));
            }
        }
    }

    fn oidc(&mut self, kind: &str, config: Config<'_>) -> Mapped {
        // The audience-resolve and allowed-origins mappers also apply if this setting is missing.
        let is_in_access_token =
            config.0["access.token.claim"].is_null() || config.is_true("access.token.claim");
        match kind {
            "oidc-audience-resolve-mapper" if is_in_access_token => {
                self.put(TOKEN_AUDIENCE, ROLE_OWNERS)
            }
            "oidc-allowed-origins-mapper" if is_in_access_token => addresses::origins(self.source)
                .iter()
                .try_for_each(|origin| self.claim("allowed-origins", &json!([origin]).to_string())),
            "oidc-hardcoded-role-mapper" => self.fixed_role(config),
            "oidc-sha256-pairwise-sub-mapper" => Err("`sub` is always the user's ID".to_owned()),
            "oidc-acr-mapper" | "oidc-sub-mapper" | "oidc-organization-membership-mapper" => Ok(()),
            _ if CLAIM_TARGETS.iter().any(|target| config.is_true(target)) => {
                self.oidc_claim(kind, config)
            }
            // Its claim appears in no token or response.
            _ => Ok(()),
        }
    }

    /// Translates an OIDC mapper that enables at least one of the `CLAIM_TARGETS`.
    fn oidc_claim(&mut self, kind: &str, config: Config<'_>) -> Mapped {
        let claim = config.text("claim.name");
        let is_in_use = |name: &&str| self.context.survey.attributes.contains(*name);
        let any_user_has_address = ADDRESS_ATTRIBUTES.iter().any(is_in_use);
        match kind {
            "oidc-full-name-mapper" => self.standard_claim("profile", "name"),
            // Postal addresses are not supported, but without any, nothing is lost.
            "oidc-address-mapper" if !any_user_has_address => Ok(()),
            "oidc-usermodel-property-mapper" | "oidc-usermodel-attribute-mapper" => {
                self.attribute(claim, config)
            }
            "oidc-usermodel-realm-role-mapper" => {
                let prefix = config.text("usermodel.realmRoleMapping.rolePrefix");
                self.claim(claim, &format!("{prefix}{{realm_roles}}"))
            }
            "oidc-usermodel-client-role-mapper" => self.client_roles(claim, config),
            "oidc-group-membership-mapper" => self.claim(claim, groups_template(config)),
            "oidc-audience-mapper" => self.audience(config),
            "oidc-hardcoded-claim-mapper" => self.claim(claim, &constant(config)?),
            "oidc-usersessionmodel-note-mapper" => {
                match (config.text("user.session.note"), claim) {
                    ("clientHost" | "clientAddress" | "AUTH_TIME", _) | (_, "client_id") => Ok(()),
                    ("clientId" | "client_id", _) => self.claim(claim, "{machine}"),
                    (note, _) => Err(format!("the session note `{note}` is not supported")),
                }
            }
            _ => Err(format!("its type `{kind}` is not supported")),
        }
    }

    fn saml(&mut self, kind: &str, config: Config<'_>) -> Mapped {
        let templates = match kind {
            "saml-role-list-mapper" => {
                vec!["{realm_roles}".to_owned(), "{client_roles}".to_owned()]
            }
            "saml-group-membership-mapper" => vec![groups_template(config).to_owned()],
            "saml-user-property-mapper" | "saml-user-attribute-mapper" => self
                .template_for(config.text("user.attribute"), "all")?
                .into_iter()
                .collect::<Vec<_>>(),
            "saml-hardcode-attribute-mapper" => {
                vec![reject_braces(config.text("attribute.value"))?.to_owned()]
            }
            "saml-hardcode-role-mapper" => return self.fixed_role(config),
            "saml-organization-membership-mapper" => Vec::new(),
            _ => return Err(format!("its type `{kind}` is not supported")),
        };
        let name = reject_equals(config.text("attribute.name"))?;
        templates
            .iter()
            .try_for_each(|template| self.put(SAML_ATTRIBUTE, &format!("{name}={template}")))
    }

    /// Translates a mapper that copies a property or an attribute of the user into `claim`.
    fn attribute(&mut self, claim: &str, config: Config<'_>) -> Mapped {
        let attribute = config.text("user.attribute");
        if let Some((_, _, scope)) = STANDARD_CLAIMS
            .iter()
            .find(|(name, source, _)| (*name, *source) == (claim, attribute))
        {
            return self.standard_claim(scope, claim);
        }
        // A mapper for `sub` chooses the client's subject, which cannot depend on a scope.
        match (claim, attribute) {
            ("sub", "id") => return Ok(()),
            ("sub", "username") if self.condition.is_empty() => {
                return self.put(SUBJECT, "login_name");
            }
            ("sub", "email") if self.condition.is_empty() => return self.put(SUBJECT, "mail"),
            _ => {}
        }
        let mode = match (config.is_true("multivalued"), config.text("jsonType.label")) {
            (true, _) => "all",
            (false, "" | "String") => "first",
            (false, _) => "json",
        };
        // If any user has the attribute, `template_for` may add a custom attribute to the schema.
        // Validate the claim's name first, so that none is added for a claim that cannot be mapped.
        if self.context.survey.attributes.contains(attribute) {
            claim_name(claim)?;
        }
        self.template_for(attribute, mode)?
            .map_or(Ok(()), |template| self.claim(claim, &template))
    }

    /// The template for a property or an attribute of users; `None` if no user has it.
    ///
    /// An attribute becomes the placeholder `{MODE:NAME}`, in which `mode` selects its values:
    /// `first`, `all`, or `json` for the first one as JSON.
    fn template_for(&mut self, attribute: &str, mode: &str) -> Result<Option<String>, String> {
        if let Some((claim, ..)) = STANDARD_CLAIMS
            .iter()
            .find(|(_, source, _)| *source == attribute)
        {
            return Ok(Some(format!("{{{claim}}}")));
        }
        match attribute {
            "id" => Ok(Some("{sub}".to_owned())),
            "enabled" | "createdTimestamp" | "federationLink" => {
                Err(format!("users have no `{attribute}` in Quorid"))
            }
            _ => Ok(self
                .context
                .claim_attribute(attribute)?
                .map(|name| format!("{{{mode}:{name}}}"))),
        }
    }

    /// Translates a mapper for a `claim` that Quorid provides with the standard `scope`. Within
    /// that scope, nothing is needed. A mapper that always applies makes it a default scope.
    /// Otherwise the claim is mapped under the mapper's condition.
    fn standard_claim(&mut self, scope: &str, claim: &str) -> Mapped {
        if self.scope == Some(scope) {
            Ok(())
        } else if self.condition.is_empty() {
            self.put(DEFAULT_SCOPE, scope)
        } else {
            self.claim(claim, &format!("{{{claim}}}"))
        }
    }

    /// Translates a mapper for the roles of one client (`owner`), or of all clients if `owner` is
    /// empty.
    fn client_roles(&mut self, claim: &str, config: Config<'_>) -> Mapped {
        let owner = config.text("usermodel.clientRoleMapping.clientId");
        let prefix = config.text("usermodel.clientRoleMapping.rolePrefix");
        // Keycloak makes a claim for each client out of `${client_id}`. `{resource_access}` is the
        // object that holds all of them in the usual shape.
        if owner.is_empty()
            && prefix.is_empty()
            && let Some(name) = claim.strip_suffix(".${client_id}.roles")
        {
            return self.claim(name, "{resource_access}");
        }
        if owner.is_empty() && claim.contains("${client_id}") {
            return Err(
                "only `NAME.${client_id}.roles` can contain each client's roles".to_owned(),
            );
        }
        let claim = claim.replace("${client_id}", &owner.replace('.', "\\."));
        let placeholder = if owner.is_empty() {
            "{client_roles}".to_owned()
        } else {
            format!("{{client_roles:{owner}}}")
        };
        self.claim(&claim, &format!("{prefix}{placeholder}"))
    }

    fn audience(&mut self, config: Config<'_>) -> Mapped {
        let audience = realm::or_fallback(
            config.text("included.client.audience"),
            config.text("included.custom.audience"),
        );
        if audience.is_empty() {
            return Ok(());
        }
        if config.is_true("id.token.claim") && audience != self.source.client_id {
            self.client
                .record
                .note(format!("gets ID tokens without the audience `{audience}`"));
        }
        // Quorid would read `[` as the start of a condition, and `{` as that of a placeholder.
        if audience.starts_with(['[', '{']) {
            return Err("its audience begins with a bracket".to_owned());
        }
        if config.is_true("access.token.claim") {
            self.put(TOKEN_AUDIENCE, audience)
        } else {
            Ok(())
        }
    }

    /// Translates a mapper that gives everyone a role, written as `ROLE` or `CLIENT.ROLE`.
    fn fixed_role(&mut self, config: Config<'_>) -> Mapped {
        let role = match config.text("role").rsplit_once('.') {
            Some((client, name)) if !client.is_empty() => named(Some(client), name),
            Some(_) | None => named(None, config.text("role")),
        };
        self.put(FIXED_ROLE, &role.text())
    }

    /// Stores the mapped claim `NAME=TEMPLATE`. A mapper without a claim name has no effect.
    fn claim(&mut self, name: &str, template: &str) -> Mapped {
        if name.is_empty() {
            return Ok(());
        }
        let name = claim_name(name)?;
        self.put(MAPPED_CLAIM, &format!("{name}={template}"))
    }

    /// Stores a value under the condition of these mappers.
    fn put(&mut self, attribute: AttributeNumber, value: &str) -> Mapped {
        self.client
            .record
            .try_put(attribute, &format!("{}{value}", self.condition))
    }
}

/// Converts the name of a claim to the syntax of `mapped_claim`, or fails if Quorid cannot set it.
/// In Keycloak, an unescaped dot always nests claims. In Quorid, the dots of a URI never do, so
/// they lose their backslashes.
fn claim_name(name: &str) -> Result<String, String> {
    let is_uri = name.contains("://") || name.starts_with("urn:");
    let has_unescaped_dot = name.replace("\\.", "").contains('.');
    if (is_uri && has_unescaped_dot) || name.starts_with('[') {
        return Err(format!("the name `{name}` is not supported"));
    }
    let name = if is_uri {
        name.replace("\\.", ".")
    } else {
        name.to_owned()
    };
    // Let the parser of mapped claims validate the name, with a dummy template.
    let sample = format!("{}=1", reject_equals(&name)?);
    let parsed = AttributeSyntax::Oauth(OauthSyntax::MappedClaim).parse(&sample);
    parsed.map_err(|_| format!("mappers cannot set `{name}` in Quorid"))?;
    Ok(name)
}

fn groups_template(config: Config<'_>) -> &'static str {
    if config.is_true("full.path") {
        "{group_paths}"
    } else {
        "{direct_groups}"
    }
}

/// The template of a constant, which is JSON.
fn constant(config: Config<'_>) -> Result<String, String> {
    let value = reject_braces(config.text("claim.value"))?;
    Ok(match config.text("jsonType.label") {
        "boolean" => value.eq_ignore_ascii_case("true").to_string(),
        "long" | "int" | "JSON" => value.to_owned(),
        _ => json!(value).to_string(),
    })
}

/// Fails if a constant has braces, which a template would read as a placeholder.
fn reject_braces(value: &str) -> Result<&str, String> {
    if value.contains(['{', '}']) {
        return Err("its value contains braces".to_owned());
    }
    Ok(value)
}

/// Fails if a name has `=`, which separates it from its template.
fn reject_equals(name: &str) -> Result<&str, String> {
    if name.contains('=') {
        return Err("its name contains `=`".to_owned());
    }
    Ok(name)
}
