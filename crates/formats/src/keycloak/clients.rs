//! Clients of a realm. Each becomes a service account, which is an app once it has an exact
//! redirect URI.
//!
//! In this module, `source` is the client as Keycloak exported it, and `record` holds the
//! attributes that it gets in Quorid. `Record::note` and `Record::advise` add a message for the
//! admin; the latter adds a command.
//!
//! `source.rest` and `realm.rest` hold the JSON members that have no field of their own.
//! `source.has(key)` tests a boolean setting among the client's attributes.

mod addresses;
mod mappers;
mod saml;
mod scopes;

use quorid_directory::{
    ACCESS_TOKEN_LIFETIME, ACR_LEVEL, ALLOWS_ENDPOINT_AUDIENCE, ALLOWS_PLAIN_HTTP, APP_NAME,
    ASKS_CONSENT, AttributeSyntax, CLIENT_FLOW, CLIENT_KEYS_ADDRESS, ID_TOKEN_LIFETIME,
    INTROSPECTS_OWN_AUDIENCE, MACHINE_SUBJECT, MAIL, NEEDS_DPOP, NEEDS_FRESH_LOGIN, NEEDS_PKCE,
    NEEDS_PUSHED_REQUESTS, NEEDS_SECOND_FACTOR, OFFLINE_TOKEN_LIFETIME, OauthSyntax, PKCE_OPTIONAL,
    PUBLIC_CLIENT, PresentedToken, REDIRECT_PATTERN, REDIRECT_URI, REFRESH_TOKEN_LIFETIME,
    SAML_ENTITY, SIGNING_ALGORITHM, SUBJECT, TOKEN_FORMAT,
    client::{Flow, KEYCLOAK, is_plain_http},
};

use super::{
    Realm, Record, User, flows, keys,
    realm::{self, OIDC, SAML, is_placeholder, or_fallback, text},
    roles,
    site::{Context, Names},
};

/// The clients of Keycloak's own pages and APIs.
const BUILT_IN_CLIENTS: [&str; 7] = [
    "account",
    "account-console",
    "admin-cli",
    "admin-permissions",
    "broker",
    "realm-management",
    "security-admin-console",
];
/// The version since which Keycloak introspects only tokens for the caller's audience.
const AUDIENCE_CHECK_SINCE: [u32; 3] = [26, 6, 2];
/// The grants by which a client gets tokens for users.
const LOGIN_FLOWS: [Flow; 3] = [
    Flow::AuthorizationCode,
    Flow::DeviceCode,
    Flow::RefreshToken,
];
const DAY_S: u64 = 24 * 60 * 60;
/// Maximum lifetime of refresh tokens, used to represent "unlimited".
const UNLIMITED_S: u64 = 3_650 * DAY_S;

/// A client of OpenID Connect or SAML.
pub struct Client {
    /// Its service account. `source_name` is its client id.
    pub record: Record,
    /// The client id, if it is also valid as a client id in Quorid.
    pub alias: Option<String>,
    /// Its secret.
    pub secret: Secret,
    /// Whether it is disabled in Keycloak.
    pub is_disabled: bool,
    /// Access restrictions that Quorid cannot enforce, each as a reason for the admin. The
    /// migration disables the client if one of them is new since its last run.
    pub restrictions: Vec<String>,
    /// Digests of the Keycloak flows and policies behind `restrictions`. If they change, the
    /// restrictions count as new.
    pub rules: String,
    /// Whether users log in to it.
    pub has_logins: bool,
    /// Whether it gets tokens for itself, with the client credentials grant.
    pub(super) is_machine: bool,
}

/// The secret of a client.
pub enum Secret {
    /// The client has no secret, or has one that cannot be stored.
    None,
    /// The export omits the secret, or has only a placeholder for it.
    Hidden,
    /// Its text, and the time at which it expires, in seconds since 1970.
    Known(String, Option<u64>),
}

/// Whether a client is a part of Keycloak. The realm `master` has one for each realm.
pub(super) fn is_built_in(realm: &Realm, client_id: &str) -> bool {
    BUILT_IN_CLIENTS.contains(&client_id)
        || (realm.name == "master" && client_id.ends_with("-realm"))
}

/// Translates all clients except Keycloak's built-in ones. `notes` gets those that are left out.
pub(super) fn translate(
    context: &mut Context<'_>,
    names: &mut Names<'_>,
    notes: &mut Vec<String>,
) -> Vec<Client> {
    let realm = context.realm;
    let mut clients = Vec::new();
    for source in &realm.clients {
        let id = &source.client_id;
        if is_built_in(realm, id) {
            continue;
        }
        if [OIDC, SAML].contains(&source.protocol()) {
            clients.push(Client::new(context, source, names.allocate(id, "app")));
        } else {
            notes.push(format!(
                "the client `{id}` is left out: its protocol is `{}`",
                source.protocol()
            ));
        }
    }
    clients
}

impl Client {
    fn new(context: &mut Context<'_>, source: &realm::Client, name: String) -> Self {
        let realm = context.realm;
        let id = &source.client_id;
        let source_id = realm.source_id(Some(text(&source.rest, "id")), "client", id);
        let mut client = Self {
            record: Record::new(source_id, id, name),
            alias: None,
            secret: Secret::None,
            is_disabled: !source.flag_or("enabled", true),
            restrictions: context.restrictions.clone(),
            rules: context.rules.clone(),
            has_logins: false,
            is_machine: false,
        };
        let record = &mut client.record;
        record.put(TOKEN_FORMAT, KEYCLOAK);
        // A name such as `${client_account}` is a key for Keycloak's translations, and is dropped.
        let title = text(&source.rest, "name");
        record.put(APP_NAME, if title.starts_with("${") { "" } else { title });
        record.put_flag(ASKS_CONSENT, source.flag_or("consentRequired", false));
        client.has_logins = if source.protocol() == SAML {
            saml::translate(source, &mut client.record);
            // If its entity ID could not be stored, Quorid would treat it as an OAuth client, so it
            // must get no redirect URIs.
            !client.record.values(SAML_ENTITY).is_empty()
        } else {
            client.translate_oidc(context, source)
        };
        addresses::translate(source, client.has_logins, &mut client.record);
        let uses_plain_http = [REDIRECT_URI, REDIRECT_PATTERN]
            .into_iter()
            .flat_map(|attribute| client.record.values(attribute))
            .any(|uri| is_plain_http(uri));
        if uses_plain_http {
            client.record.put_flag(ALLOWS_PLAIN_HTTP, true);
            client
                .record
                .note("has redirect URIs without TLS, as in Keycloak");
        }
        if client.has_logins {
            client.translate_login_flow(realm, source);
        }
        scopes::translate(context, source, &mut client);
        // Unless a mapper or the SAML settings chose another subject, users keep their Keycloak ID.
        if client.record.values(SUBJECT).is_empty() {
            client.record.put(SUBJECT, "former_subject");
        }
        client.report_keys(source);
        client
    }

    /// Translates the client ID, grants, token settings and secret of an OIDC client. Returns
    /// whether users log in to it.
    fn translate_oidc(&mut self, context: &Context<'_>, source: &realm::Client) -> bool {
        self.translate_client_id(source);
        let has_logins = self.translate_grants(context, source);
        let record = &mut self.record;
        record.put_flag(
            NEEDS_PUSHED_REQUESTS,
            source.has("require.pushed.authorization.requests"),
        );
        record.put_flag(NEEDS_DPOP, source.has("dpop.bound.access.tokens"));
        put_algorithm(context.realm, source, record);
        put_lifetimes(context.realm, source, has_logins, record);
        if !source.flag_or("publicClient", false) {
            self.secret = translate_authentication(source, record);
            let is_exempt = source.has("allow.token.introspection.without.audience.check");
            let checks_audience = context.realm.version() >= AUDIENCE_CHECK_SINCE && !is_exempt;
            record.put_flag(INTROSPECTS_OWN_AUDIENCE, checks_audience);
        }
        has_logins
    }

    /// Keeps the client ID as an alias, but only if Quorid would store it unchanged.
    fn translate_client_id(&mut self, source: &realm::Client) {
        match AttributeSyntax::Oauth(OauthSyntax::ClientId).parse(&source.client_id) {
            Ok(id) if id.to_string() == source.client_id => {
                self.alias = Some(source.client_id.clone())
            }
            Ok(_) | Err(_) => self.record.advise(
                "gets a new client ID, because the original contains spaces or is not ASCII",
                "app show",
                "",
            ),
        }
    }

    /// Translates the OAuth grants and their settings, and sets `is_machine`. Returns whether users
    /// log in to the client.
    fn translate_grants(&mut self, context: &Context<'_>, source: &realm::Client) -> bool {
        // A bearer-only client is an API: it accepts tokens, but requests none.
        let is_bearer_only = source.flag_or("bearerOnly", false);
        let is_public = source.flag_or("publicClient", false);
        let service_account = context.survey.service_accounts.get(&source.client_id);
        let is_direct_only = source.flag_or("directGrantsOnly", false);
        let has_code_flow =
            !is_bearer_only && source.flag_or("standardFlowEnabled", !is_direct_only);
        let has_device_flow =
            !is_bearer_only && source.has("oauth2.device.authorization.grant.enabled");
        let has_logins = has_code_flow || has_device_flow;
        self.is_machine = !is_bearer_only
            && !is_public
            && source.flag_or("serviceAccountsEnabled", false)
            && service_account.is_none_or(|user| user.enabled);
        let refresh_setting = source.attribute("use.refresh.tokens");
        let has_refresh_tokens = has_logins && !refresh_setting.eq_ignore_ascii_case("false");
        let flows = [
            (Flow::AuthorizationCode, has_code_flow),
            (Flow::DeviceCode, has_device_flow),
            (Flow::RefreshToken, has_refresh_tokens),
            (Flow::ClientCredentials, self.is_machine),
            // A client without any flow would get Quorid's default flows. Token exchange is a
            // harmless placeholder: it needs an API and `calls_api`, which only an admin can set.
            (Flow::TokenExchange, !has_logins && !self.is_machine),
        ];
        let record = &mut self.record;
        for (flow, _) in flows.into_iter().filter(|(_, is_allowed)| *is_allowed) {
            record.put(CLIENT_FLOW, flow.as_str());
        }
        if has_device_flow && source.redirect_uris.is_empty() {
            record.advise(
                "needs a redirect URI before devices can log in",
                "app modify",
                "--redirect-uri http://localhost",
            );
        }
        if self.is_machine {
            match service_account.filter(|user| !user.id.is_empty()) {
                Some(user) => record.put(MACHINE_SUBJECT, &user.id),
                None => record.note(
                    "gets a different `sub` in its own tokens: the export does not include its \
                     service account's ID",
                ),
            }
            if let Some(user) = service_account {
                put_service_account(context, user, record);
            }
        }
        record.put_flag(PUBLIC_CLIENT, is_public);
        let pkce = source.attribute("pkce.code.challenge.method");
        record.put_flag(NEEDS_PKCE, !pkce.is_empty());
        if !["", "S256"].contains(&pkce.as_str()) {
            record.note(format!("must use PKCE with S256 instead of `{pkce}`"));
        }
        if is_public && has_code_flow && pkce.is_empty() {
            record.put_flag(PKCE_OPTIONAL, true);
            record.advise(
                "is public and does not require PKCE, as in Keycloak; to require PKCE",
                "app modify",
                "--pkce",
            );
        }
        has_logins
    }

    /// Applies what the client's browser flow in Keycloak requires: MFA, re-authentication and ACR
    /// levels. A requirement that Quorid cannot enforce becomes a restriction.
    fn translate_login_flow(&mut self, realm: &Realm, source: &realm::Client) {
        let requirements = flows::requirements(realm, source);
        let record = &mut self.record;
        let has_no_redirect =
            record.values(REDIRECT_URI).is_empty() && record.values(REDIRECT_PATTERN).is_empty();
        if has_no_redirect && self.is_machine {
            // Nobody can log in, so the login flow must not disable the service account. If the
            // flow asks for more than a password, remove the login grants instead, so that a
            // redirect URI added later does not allow weaker logins.
            if requirements.needs_factor || requirements.restriction.is_some() {
                let login_flows = LOGIN_FLOWS.map(Flow::as_str);
                let flows = record.attributes.entry(CLIENT_FLOW).or_default();
                flows.retain(|flow| !login_flows.contains(&flow.as_str()));
            }
            return;
        }
        if requirements.needs_factor {
            record.put_flag(NEEDS_SECOND_FACTOR, true);
            record.note("requires MFA, as in Keycloak");
        }
        if requirements.needs_fresh_login {
            record.put_flag(NEEDS_FRESH_LOGIN, true);
            record.note("requires re-authentication, because its Keycloak flow does not accept existing sessions");
        }
        for level in &requirements.levels {
            record.put(ACR_LEVEL, level);
        }
        if let Some(why) = requirements.restriction {
            self.restrictions.push(why);
            self.rules += &requirements.digest;
        }
    }

    /// Reports the settings that were not translated. A known loss of a feature becomes a note. Any
    /// other setting might restrict access, so it becomes a restriction.
    fn report_keys(&mut self, source: &realm::Client) {
        let members = keys::others(&source.rest, keys::CLIENT)
            .map(|key| (key, keys::loss(&keys::CLIENT_LOSSES, key)));
        let attributes = keys::others(&source.attributes, keys::CLIENT_ATTRIBUTES)
            .map(|key| (key, keys::loss(&keys::CLIENT_ATTRIBUTE_LOSSES, key)));
        for (key, loss) in members.chain(attributes) {
            match loss {
                Some(loss) => self.record.note(format!("loses {loss}")),
                None => self
                    .restrictions
                    .push(format!("it has `{key}`, which Quorid cannot enforce")),
            }
        }
    }
}

/// Translates the user that Keycloak keeps as the client's service account.
fn put_service_account(context: &Context<'_>, user: &User, record: &mut Record) {
    // Older Keycloak versions generate a placeholder address. Any other address may be a user's.
    let email = user.email.as_deref().unwrap_or_default();
    if email.ends_with("@placeholder.org") {
        record.put(MAIL, email);
    } else if !email.is_empty() {
        record.note("loses the email address of its service account");
    }
    if !user.attributes.is_empty() {
        record.note("loses the attributes of its service account");
    }
    let assigned = context.roles.expand(roles::direct_roles(user));
    if assigned.iter().any(|role| context.roles.administers(role)) {
        record.note("had admin permissions in Keycloak, but has no role here");
    }
}

/// Sets the signing algorithm. Quorid uses one for both ID and access tokens, and takes that of the
/// ID tokens.
fn put_algorithm(realm: &Realm, source: &realm::Client, record: &mut Record) {
    let default = or_fallback(text(&realm.rest, "defaultSignatureAlgorithm"), "RS256");
    let algorithm = |key| or_fallback(&source.attribute(key), default).to_owned();
    let id_algorithm = algorithm("id.token.signed.response.alg");
    let access_algorithm = algorithm("access.token.signed.response.alg");
    if access_algorithm != id_algorithm {
        record.note(format!(
            "gets access tokens that are signed with the same algorithm as its ID tokens, not with {access_algorithm}"
        ));
    }
    if id_algorithm != "RS256" {
        record.put(SIGNING_ALGORITHM, &id_algorithm);
    }
}

/// Sets the token lifetimes, in whole minutes. Missing settings get Keycloak's defaults.
fn put_lifetimes(realm: &Realm, source: &realm::Client, has_logins: bool, record: &mut Record) {
    // The client's limit, or else the realm's limit for clients, can only shorten a session.
    let capped = |limit_s: u64, client_key, realm_key| {
        let client_limit_s = source.seconds(client_key).or(realm.seconds(realm_key));
        client_limit_s.map_or(limit_s, |seconds| seconds.min(limit_s))
    };
    let sso_s = realm.seconds("ssoSessionMaxLifespan").unwrap_or(36_000);
    let session_s = capped(
        sso_s,
        "client.session.max.lifespan",
        "clientSessionMaxLifespan",
    );
    // In Keycloak, -1 means that an access token lasts as long as the session.
    let access_s = match source.attribute("access.token.lifespan").as_str() {
        "-1" => session_s,
        _ => source
            .seconds("access.token.lifespan")
            .or(realm.seconds("accessTokenLifespan"))
            .unwrap_or(300),
    };
    let offline_s = if realm.flag("offlineSessionMaxLifespanEnabled") == Some(true) {
        let limit_s = realm.seconds("offlineSessionMaxLifespan");
        capped(
            limit_s.unwrap_or(60 * DAY_S),
            "client.offline.session.max.lifespan",
            "clientOfflineSessionMaxLifespan",
        )
    } else {
        UNLIMITED_S
    };
    let access_s = access_s.min(session_s).min(DAY_S);
    let mut lifetimes = Vec::new();
    if has_logins {
        lifetimes.extend([
            (ID_TOKEN_LIFETIME, access_s),
            (REFRESH_TOKEN_LIFETIME, session_s),
            (OFFLINE_TOKEN_LIFETIME, offline_s),
        ]);
    }
    lifetimes.push((ACCESS_TOKEN_LIFETIME, access_s));
    for (attribute, seconds) in lifetimes {
        if seconds < 60 {
            record.note("gets tokens that are valid for one minute, the minimum in Quorid");
        }
        let minutes = (seconds.min(UNLIMITED_S) / 60).max(1);
        record.put(attribute, &format!("{minutes}m"));
    }
    let idle = [
        "client.session.idle.timeout",
        "client.offline.session.idle.timeout",
    ];
    if idle.iter().any(|key| source.seconds(key).is_some()) {
        record.note("loses its own session idle timeout");
    }
}

/// Translates the authentication method of a confidential client, and returns its secret.
fn translate_authentication(source: &realm::Client, record: &mut Record) -> Secret {
    match text(&source.rest, "clientAuthenticatorType") {
        "" | "client-secret" => {}
        "client-jwt" if source.has("use.jwks.url") => {
            record.put(CLIENT_KEYS_ADDRESS, &source.attribute("jwks.url"));
            record.put_flag(ALLOWS_ENDPOINT_AUDIENCE, true);
            return Secret::None;
        }
        kind => {
            record.advise(
                format!("uses `{kind}` authentication, which cannot be imported; give it a key or a secret"),
                "app modify",
                "--client-key FILE --endpoint-audience",
            );
            return Secret::None;
        }
    }
    if !source.attribute("client.secret.rotated").is_empty() {
        record.note("loses its previous secret");
    }
    let is_hidden = source.secret.is_empty() || is_placeholder(&source.secret);
    if !is_hidden && PresentedToken::can_be_imported(&source.secret) {
        return Secret::Known(
            source.secret.clone(),
            source.seconds("client.secret.expiration.time"),
        );
    }
    // A bearer-only client requests no tokens, so its admin is not asked for a new secret.
    if !source.flag_or("bearerOnly", false) {
        let why = if is_hidden {
            "the export does not include the original"
        } else {
            "the original contains spaces or is not ASCII"
        };
        record.advise(
            format!("needs a new secret, because {why}"),
            "app secret",
            "",
        );
    }
    if is_hidden {
        Secret::Hidden
    } else {
        Secret::None
    }
}
