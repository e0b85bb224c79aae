//! Text and JSON output for single sign-on apps.

use std::{collections::BTreeMap, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use quorid_admin::apps::{
    attribute::{
        ACCESS_TOKEN_LIFETIME, API_ADDRESS, APP_ADDRESS, APP_NAME, CLAIM, CLIENT_ALIAS, CLIENT_KEY,
        CLIENT_KEYS_ADDRESS, GROUP_FILTER, ID_TOKEN_LIFETIME, LOGOUT_NOTICE_ADDRESS, LOGOUT_URI,
        MAPPED_CLAIM, REDIRECT_URI, REFRESH_TOKEN_LIFETIME, SAML_ATTRIBUTE, SAML_ENTITY, SAML_KEY,
        SAML_RELAY_STATE, SAML_REQUESTED_ATTRIBUTE, SAML_SCOPE, SIGNING_ALGORITHM, STAFF_CLAIM,
        SUBJECT, WORKLOAD,
    },
    groups::{AppGroups, Grant, Grants},
    keys::fingerprint,
    spec::Flags,
    stored::{call_names, to_service, values},
};
use quorid_api::{Account, Client};
use quorid_directory::{
    DISABLED, FeatureLevel, NEEDS_PKCE, REDIRECT_PATTERN, Section, TOKEN_FORMAT,
    access::OpenTo,
    app_options::flags,
    client::{self, AddressKind, Flow, TriedAddress},
    is_api, is_app,
};
use serde::Serialize;

use super::secrets::SecretRecord;
use crate::shared::record::{Fields, by_name, if_empty};

/// An app, as its service account describes it.
#[derive(Debug, Serialize)]
pub(crate) struct AppRecord {
    /// Name of the app, which is a client id.
    pub(crate) name: String,
    id: String,
    pub(crate) display_name: String,
    pub(crate) address: String,
    redirect_uris: Vec<String>,
    logout_uris: Vec<String>,
    logout_notice_address: String,
    /// The boolean options. `pkce` is also true if a public client needs PKCE by default.
    #[serde(flatten)]
    flags: Flags,
    /// Time for which the app's ID tokens are valid, such as `8h`. Empty for the default.
    id_token_lifetime: String,
    /// Name of the algorithm that signs the app's tokens. Empty for the default.
    signing_algorithm: String,
    disabled: bool,
    /// Names of the assigned groups. Empty if everyone or nobody has access.
    groups: Vec<String>,
    /// Whether everyone has access.
    everybody: bool,
    /// Kinds of the service account: `app`, `agent`, `api`, `machine` and `provider`.
    kinds: Vec<&'static str>,
    /// The flows by which it can get tokens.
    flows: Vec<&'static str>,
    /// Additional client IDs.
    client_ids: Vec<String>,
    /// Audience of the tokens, if the service is an API.
    pub(crate) api: String,
    #[serde(flatten)]
    grants: Grants,
    /// Names of the APIs that it calls.
    calls: Vec<String>,
    /// Maps each claim name to its source attribute.
    claims: BTreeMap<String, String>,
    /// Like `claims`, but the source may be an attribute that only staff can read.
    staff_claims: BTreeMap<String, String>,
    group_filter: Vec<String>,
    /// Attribute that is the claim `sub`. Empty for the default.
    subject: String,
    /// SHA-256 of each client key.
    key_fingerprints: Vec<String>,
    /// Provider and subject of the tokens that replace a client secret.
    workloads: Vec<String>,
    /// Entity id of an app that uses SAML.
    saml_entity: String,
    saml_attributes: Vec<String>,
    saml_key: String,
    saml_requested_attributes: Vec<String>,
    saml_scope: String,
    saml_relay_state: String,
    /// Empty for the default.
    access_token_lifetime: String,
    refresh_token_lifetime: String,
    mapped_claims: Vec<String>,
    /// Address at which the client publishes its keys.
    keys_url: String,
    /// `keycloak`, or empty.
    token_format: String,
    /// Redirect URI patterns imported from a previous identity server. They never allow a redirect.
    redirect_patterns: Vec<String>,
    /// Rejected redirect URIs that match one of the patterns, which an admin can then allow.
    tried_redirect_uris: Vec<String>,
    tried_logout_uris: Vec<String>,
}

/// Returns the feature level, which determines an app's default flows. It is read from a server's
/// status, which requires neither a role nor a quorum. All servers are asked, and the first answer
/// counts. If none responds, returns the oldest level: it allows the most flows, so none is hidden.
pub(crate) async fn feature_level(client: &Client) -> FeatureLevel {
    let client = client.with_deadline(Duration::from_secs(5));
    let addresses = client.known_servers();
    // Ask for no digest of the state, and for no minimum revision.
    let mut answers: FuturesUnordered<_> = addresses
        .iter()
        .map(|address| client.server_status(address, false, 0))
        .collect();
    while let Some(answer) = answers.next().await {
        if let Ok(status) = answer {
            return FeatureLevel(status.level);
        }
    }
    FeatureLevel::OLDEST_SERVED
}

impl AppRecord {
    /// `access` resolves the groups that grant access, roles and scopes. `apis` has the APIs that
    /// the app calls. `level` determines its default flows.
    pub(crate) fn new(
        account: Account,
        access: &AppGroups,
        apis: &[Account],
        level: FeatureLevel,
    ) -> Self {
        let grants = Grants::read(&account, access);
        let calls = call_names(&account, apis);
        let read_claims = |attribute| -> BTreeMap<String, String> {
            let pairs = values(&account, attribute).iter();
            let pairs = pairs.filter_map(|pair| pair.split_once('='));
            pairs
                .map(|(name, source)| (name.to_owned(), source.to_owned()))
                .collect()
        };
        let claims = read_claims(CLAIM);
        let staff_claims = read_claims(STAFF_CLAIM);
        let open_to = access.open_to(&account);
        // The same account as a directory object, to which the server's own rules can be applied.
        let service = to_service(&account);
        let mut flags = Flags::read(&service);
        flags.set(NEEDS_PKCE, client::needs_pkce(&service));
        // Users have access only to an app, an API, or a migrated client that will become an app.
        let has_users =
            is_app(&service) || is_api(&service) || client::awaits_redirect_uri(&service);
        let tried = |kind: AddressKind| {
            kind.pending_addresses(&service)
                .map(str::to_owned)
                .collect()
        };
        // `all` and `first` move the values out of the map, so each attribute can be read only
        // once.
        let mut attributes = by_name(account.attributes);
        let mut all = |name: &str| attributes.remove(name).unwrap_or_default();
        let mut first = |name: &str| all(name).into_iter().next().unwrap_or_default();
        Self {
            name: account.login_name,
            id: account.id,
            display_name: first(APP_NAME),
            address: first(APP_ADDRESS),
            logout_notice_address: first(LOGOUT_NOTICE_ADDRESS),
            flags,
            id_token_lifetime: first(ID_TOKEN_LIFETIME),
            signing_algorithm: first(SIGNING_ALGORITHM),
            disabled: service.is_set(DISABLED),
            api: first(API_ADDRESS),
            subject: first(SUBJECT),
            access_token_lifetime: first(ACCESS_TOKEN_LIFETIME),
            refresh_token_lifetime: first(REFRESH_TOKEN_LIFETIME),
            keys_url: first(CLIENT_KEYS_ADDRESS),
            saml_entity: first(SAML_ENTITY),
            saml_key: first(SAML_KEY),
            saml_scope: first(SAML_SCOPE),
            saml_relay_state: first(SAML_RELAY_STATE),
            saml_attributes: all(SAML_ATTRIBUTE),
            saml_requested_attributes: all(SAML_REQUESTED_ATTRIBUTE),
            mapped_claims: all(MAPPED_CLAIM),
            client_ids: all(CLIENT_ALIAS),
            group_filter: all(GROUP_FILTER),
            key_fingerprints: all(CLIENT_KEY).iter().map(|key| fingerprint(key)).collect(),
            workloads: all(WORKLOAD),
            redirect_uris: all(REDIRECT_URI),
            logout_uris: all(LOGOUT_URI),
            token_format: service.text(TOKEN_FORMAT).to_owned(),
            redirect_patterns: service.texts(REDIRECT_PATTERN).map(str::to_owned).collect(),
            tried_redirect_uris: tried(AddressKind::Login),
            tried_logout_uris: tried(AddressKind::Logout),
            groups: open_to.groups().to_vec(),
            everybody: open_to == OpenTo::Everybody && has_users,
            kinds: client::kinds(&service).collect(),
            flows: client::flows(&service, level).map(Flow::as_str).collect(),
            grants,
            calls,
            claims,
            staff_claims,
        }
    }

    /// Explains how to allow the rejected URIs that requests for this app contained, if there are
    /// any.
    pub(crate) fn tried_uri_advice(&self) -> Option<String> {
        let name = &self.name;
        let tried = [&self.tried_redirect_uris, &self.tried_logout_uris];
        if tried.iter().all(|list| list.is_empty()) {
            return None;
        }
        let mut advice = format!(
            "anyone can add a URL to this list, so accept only URLs that belong to the app: \
            quorid app modify {name} --redirect-uri URI, or --logout-uri URI"
        );
        let is_full = |list: &Vec<String>| list.len() == TriedAddress::LISTED_MAX;
        if tried.into_iter().any(is_full) {
            advice += &format!(
                "\nthe list is full; to clear it: quorid service modify {name} --clear tried_redirect_uri \
                --clear tried_logout_uri"
            );
        }
        Some(advice)
    }

    /// Describes who has access to the app.
    pub(crate) fn open_to(&self) -> String {
        if self.redirect_uris.is_empty() && !self.redirect_patterns.is_empty() {
            return "nobody: it has no redirect URI yet".to_owned();
        }
        if self.redirect_uris.is_empty() && self.api.is_empty() {
            return "nobody: an M2M app".to_owned();
        }
        // At this point, an account without redirect URIs is an API only.
        let needs_scope = self.redirect_uris.is_empty() && !self.grants.api_scopes.is_empty();
        open_to(self.everybody, &self.groups, needs_scope)
    }

    pub(crate) fn rows(&self, secrets: &[SecretRecord]) -> Fields {
        let mut rows = Fields::default();
        rows.push("id", &self.id);
        rows.push("client id", &self.name);
        rows.all("client id", &self.client_ids);
        rows.push("SAML entity id", &self.saml_entity);
        rows.all("SAML attribute", &self.saml_attributes);
        rows.all("SAML attribute", &self.saml_requested_attributes);
        rows.push("SAML scope", &self.saml_scope);
        rows.push("SAML RelayState", &self.saml_relay_state);
        self.add_flags(&mut rows, &[Section::Saml]);
        rows.push("SAML key", &self.saml_key);
        rows.push("display name", &self.display_name);
        rows.push("address", &self.address);
        rows.all("redirect URI", &self.redirect_uris);
        rows.all("logout URI", &self.logout_uris);
        rows.all("former pattern", &self.redirect_patterns);
        rows.all("tried redirect URI", &self.tried_redirect_uris);
        rows.all("tried logout URI", &self.tried_logout_uris);
        rows.push("logout notice", &self.logout_notice_address);
        rows.push("assigned to", &self.open_to());
        rows.push("kind", &self.kinds.join(", "));
        rows.push("flows", &self.flows.join(", "));
        rows.push("token format", &self.token_format);
        self.add_flags(&mut rows, &[Section::Flows]);
        rows.push("API audience", &self.api);
        add_grants(&mut rows, &self.grants);
        rows.all("calls API", &self.calls);
        for (title, claims) in [("claim", &self.claims), ("staff claim", &self.staff_claims)] {
            for (name, attribute) in claims {
                rows.push(title, &format!("{name}={attribute}"));
            }
        }
        rows.all("mapped claim", &self.mapped_claims);
        rows.all("group filter", &self.group_filter);
        rows.push("subject", &self.subject);
        self.add_flags(&mut rows, &[Section::Login]);
        rows.push("ID token lifetime", &self.id_token_lifetime);
        rows.push("access lifetime", &self.access_token_lifetime);
        rows.push("refresh lifetime", &self.refresh_token_lifetime);
        rows.push("signing algorithm", &self.signing_algorithm);
        self.add_flags(
            &mut rows,
            &[
                Section::Name,
                Section::Api,
                Section::Tokens,
                Section::Access,
            ],
        );
        rows.push_if(self.disabled, "disabled", "yes");
        for key in &self.key_fingerprints {
            rows.push("client key", &format!("SHA-256 {key}"));
        }
        rows.push("client keys", &self.keys_url);
        self.add_flags(&mut rows, &[Section::Credentials]);
        rows.all("workload", &self.workloads);
        for secret in secrets {
            rows.push("client secret", &secret.to_text());
        }
        rows
    }

    /// Adds a row for each boolean option of these sections that is on.
    fn add_flags(&self, rows: &mut Fields, sections: &[Section]) {
        for (option, flag) in flags().filter(|(option, _)| sections.contains(&option.section)) {
            if self.flags.get(option.attribute) == Some(true) {
                rows.push(flag.title, "yes");
            }
        }
    }
}

/// Describes who has access to an app with these groups. `needs_scope` is for an API with scopes.
pub(crate) fn open_to(everybody: bool, groups: &[String], needs_scope: bool) -> String {
    match groups {
        [] if !everybody => "nobody: no group is assigned".to_owned(),
        [] if needs_scope => "everybody with a scope".to_owned(),
        [] => "everybody".to_owned(),
        groups => groups.join(", "),
    }
}

/// Adds the scopes of an API and the roles of an app to its text.
pub(crate) fn add_grants(rows: &mut Fields, grants: &Grants) {
    for (title, grants) in [("API scope", &grants.api_scopes), ("role", &grants.roles)] {
        for Grant { name, groups } in grants {
            let groups = groups.join(", ");
            let groups = if_empty(&groups, "no group");
            rows.push(title, &format!("{name}, granted by {groups}"));
        }
    }
}
