//! The keys of realms and clients that need no report, and those whose loss has advice.
//!
//! In the lists, `*` at the end of a key matches any suffix.

use serde_json::{Map, Value};

/// Members of a realm that are translated, that are reported where they matter, or that do not
/// affect access.
pub(super) const REALM: &str = "id displayName displayNameHtml keycloakVersion enabled notBefore sslRequired attributes \
    accessTokenLifespan accessTokenLifespanForImplicitFlow accessCodeLifespan* actionTokenGeneratedBy* ssoSession* \
    offlineSession* clientSession* clientOfflineSession* oauth2Device* refreshTokenMaxReuse defaultSignatureAlgorithm \
    verifyEmail rememberMe loginWithEmailAllowed duplicateEmailsAllowed registrationEmailAsUsername resetPasswordAllowed \
    editUsernameAllowed permanentLockout maxTemporaryLockouts bruteForceStrategy maxFailureWaitSeconds \
    minimumQuickLoginWaitSeconds waitIncrementSeconds quickLoginCheckMilliSeconds maxDeltaTimeSeconds failureFactor \
    requiredCredentials requiredActions otpPolicy* otpSupportedApplications webAuthnPolicy* defaultRole defaultRoles \
    clientScopes clientTemplates defaultDefaultClientScopes defaultOptionalClientScopes scopeMappings clientScopeMappings \
    clientProfiles clientPolicies components authenticationFlows authenticatorConfig browserFlow registrationFlow \
    directGrantFlow resetCredentialsFlow clientAuthenticationFlow dockerAuthenticationFlow firstBrokerLoginFlow \
    browserSecurityHeaders accountTheme adminTheme emailTheme internationalizationEnabled supportedLocales defaultLocale \
    events* enabledEventTypes adminEvents* adminPermissions* userManagedAccessAllowed organizationsEnabled \
    privateKey publicKey certificate codeSecret userCacheEnabled realmCacheEnabled userFederationMappers";

/// Members of a realm that are left out if they have a value, each with what to do instead.
pub(super) const REALM_LOSSES: [(&str, &str); 11] = [
    ("smtpServer", "set `mail` in each server's configuration"),
    (
        "passwordPolicy",
        "set `password` in each server's configuration",
    ),
    (
        "loginTheme",
        "set the name, color and logo with `quorid sso modify`",
    ),
    (
        "registrationAllowed",
        "invite users, or let an identity provider create them",
    ),
    (
        "bruteForceProtected",
        "brute-force protection is always on; see `quorid cluster settings`",
    ),
    (
        "revokeRefreshToken",
        "only the refresh tokens of public apps are rotated on each use",
    ),
    (
        "defaultGroups",
        "new users are not added to groups automatically",
    ),
    (
        "identityProviderMappers",
        "to base group membership on a claim, set `follows_claim` on the group",
    ),
    ("organizations", "use groups"),
    ("localizationTexts", "page text cannot be customized"),
    (
        "userFederationProviders",
        "`quorid migrate ldap` copies users from an LDAP server",
    ),
];

/// Keys in the `attributes` of a realm that need no report. Old versions also copy keys of
/// [`REALM`] into `attributes`.
pub(super) const REALM_ATTRIBUTES: &str = "ciba* par* acr.loa.map frontendUrl shortVerificationUri realmReusableOtpCode \
    _browser_header.* bruteForceProtected darkMode saml.signature.algorithm userProfileEnabled";

/// Members of a client that need no report.
pub(super) const CLIENT: &str = "id name description rootUrl baseUrl adminUrl enabled protocol alwaysDisplayInConsole \
    clientAuthenticatorType webOrigins notBefore bearerOnly consentRequired standardFlowEnabled serviceAccountsEnabled \
    publicClient fullScopeAllowed directGrantsOnly authenticationFlowBindingOverrides protocolMappers defaultClientScopes \
    optionalClientScopes clientTemplate useTemplate* defaultRoles authorizationSettings surrogateAuthRequired \
    nodeReRegistrationTimeout registeredNodes registrationAccessToken frontchannelLogout access origin";

/// Members of a client that give it something which Quorid does not have.
pub(super) const CLIENT_LOSSES: [(&str, &str); 3] = [
    ("directAccessGrantsEnabled", "the password grant"),
    ("implicitFlowEnabled", "the implicit flow"),
    ("authorizationServicesEnabled", "its authorization services"),
];

/// Keys in the `attributes` of a client that need no report. Old versions write the SAML keys into
/// every client.
pub(super) const CLIENT_ATTRIBUTES: &str = "pkce.code.challenge.method require.pushed.authorization.requests \
    dpop.bound.access.tokens minimum.acr.value default.acr.values acr.loa.map use.refresh.tokens access.token.lifespan \
    client.session.* client.offline.session.* client.secret.* oauth2.device.* post.logout.redirect.uris \
    backchannel.logout.* frontchannel.logout.session.required id.token.signed.response.alg \
    access.token.signed.response.alg use.jwks.* jwks.* jwt.credential.* token.endpoint.auth.signing.alg x509.* \
    request.object.signature.alg request.object.encryption.* request.uris ciba.* exclude.session.state.from.auth.response \
    exclude.issuer.from.auth.response login_theme logoUri policyUri tosUri display.on.consent.screen consent.screen.text \
    gui.order realm_client security.admin.console sectorIdentifierUri allow.token.introspection.without.audience.check \
    allow.userinfo.with.lightweight.access.token standard.token.exchange.enableRefreshRequestedTokenType \
    saml.assertion.* saml.server.signature* saml.signature.algorithm saml_signature_canonicalization_method \
    saml.authnstatement saml.onetimeuse.condition saml.force.post.binding saml.multivalued.roles saml.signing.* \
    saml.encryption.* saml.artifact.binding.identifier saml_name_id_format saml_force_name_id_format \
    saml_assertion_consumer_url_* saml_idp_initiated_sso_* \
    saml_single_logout_service_url_redirect saml_single_logout_service_url_post";

/// Attributes of a client that give or change something, but do not restrict access.
pub(super) const CLIENT_ATTRIBUTE_LOSSES: [(&str, &str); 18] = [
    ("oidc.ciba.grant.enabled", "CIBA logins"),
    (
        "standard.token.exchange.enabled",
        "token exchange, which Quorid offers only to APIs",
    ),
    (
        "oauth2.jwt.authorization.grant.*",
        "the JWT authorization grant",
    ),
    ("external.token.*", "the exchange of external tokens"),
    (
        "client_credentials.use_refresh_token",
        "refresh tokens for its service account",
    ),
    ("frontchannel.logout.url", "front-channel logout"),
    (
        "user.info.response.signature.alg",
        "signed userinfo responses",
    ),
    (
        "authorization.signed.response.alg",
        "signed authorization responses",
    ),
    (
        "id.token.as.detached.signature",
        "the ID token as a detached signature",
    ),
    (
        "token.response.type.bearer.lower-case",
        "the lowercase token type",
    ),
    (
        "client.use.lightweight.access.token.enabled",
        "lightweight access tokens, so its tokens include all claims",
    ),
    (
        "client.introspection.response.allow.jwt.claim.enabled",
        "the `jwt` claim in introspection responses",
    ),
    (
        "access.token.header.type.rfc9068",
        "the `at+jwt` type of its access tokens",
    ),
    (
        "saml.client.signature",
        "signature verification of its requests; responses are sent only to its ACS URLs",
    ),
    ("saml.allow.ecp.flow", "ECP logins"),
    ("saml.artifact.binding", "the artifact binding"),
    ("saml_artifact_*", "the artifact binding"),
    (
        "saml_single_logout_*",
        "single logout via SOAP or artifacts",
    ),
];

/// Whether a list, separated by spaces, has a key.
pub(super) fn has(list: &str, key: &str) -> bool {
    list.split(' ').any(|known| match known.strip_suffix('*') {
        Some(prefix) => key.starts_with(prefix),
        None => key == known,
    })
}

/// The keys that are set to a value that enables something, and are not in `known`.
pub(super) fn others<'a>(
    members: &'a Map<String, Value>,
    known: &'a str,
) -> impl Iterator<Item = &'a str> {
    let set = members
        .iter()
        .filter(|(key, value)| is_set(value) && !has(known, key));
    set.map(|(key, _)| key.as_str())
}

/// Looks up the message for a key in one of the `*_LOSSES` tables.
pub(super) fn loss(table: &[(&str, &'static str)], key: &str) -> Option<&'static str> {
    table
        .iter()
        .find(|(known, _)| has(known, key))
        .map(|(_, text)| *text)
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(flag) => *flag,
        Value::Number(_) => true,
        Value::String(text) => !["", "false", "not required"].contains(&text.as_str()),
        Value::Array(all) => !all.is_empty(),
        Value::Object(all) => !all.is_empty(),
    }
}
