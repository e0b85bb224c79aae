//! Converts a stored app to a file entry.

use quorid_api::{Account, Client, Read};
use quorid_directory::{
    ALLOWS_REGISTRATION, ASKS_CONSENT, DirectoryObject, PUBLIC_CLIENT, SAML_STRICT,
    access::OpenTo,
    app::{App, uses_saml},
};
use quorid_presets::SsoAppPreset;

use super::{
    attribute::{
        ACCESS_TOKEN_LIFETIME, API_ADDRESS, APP_ADDRESS, APP_NAME, CALLS_API, CLAIM, CLIENT_ALIAS,
        CLIENT_FLOW, CLIENT_KEYS_ADDRESS, GROUP_FILTER, ID_TOKEN_LIFETIME, LOGOUT_NOTICE_ADDRESS,
        LOGOUT_URI, MAPPED_CLAIM, REDIRECT_URI, REFRESH_TOKEN_LIFETIME, SAML_ATTRIBUTE,
        SAML_ENTITY, SAML_KEY, SAML_RELAY_STATE, SAML_SCOPE, SIGNING_ALGORITHM, STAFF_CLAIM,
        SUBJECT, WORKLOAD,
    },
    groups::{AppGroups, Grants},
    spec::{AppSpec, Flags, parse_url},
    stored::{is_client, to_service, values},
};
use crate::{
    Result,
    files::NoFiles,
    model::{entry::non_default, names::Names},
};

/// Makes the entries of stored apps.
pub(crate) struct Exporter {
    access: AppGroups,
}

impl Exporter {
    pub(crate) async fn new(client: &Client) -> Result<Self> {
        let access = AppGroups::read(client, Read::Linearizable).await?;
        Ok(Self::with_groups(access))
    }

    /// An exporter for the apps whose groups are all in `access`.
    pub(super) fn with_groups(access: AppGroups) -> Self {
        Self { access }
    }

    /// The entry for a service, and whether the entry's `url` covers the attribute `app_address`.
    /// `None` unless `quorid app` could have created the service. `services` is searched for the
    /// names of the APIs that it calls.
    pub(crate) fn entry(
        &self,
        service: &Account,
        services: &[Account],
        names: &Names,
    ) -> Option<(AppSpec, bool)> {
        let mut app = service.clone();
        names.normalize(&mut app.attributes);
        let spec = self.spec(&app, services);
        let has_address = spec.url.is_some();
        // A service is exported as an app only if its entry would be accepted when applied.
        (is_client(&app) && spec.clone().check(&NoFiles).is_ok()).then_some((spec, has_address))
    }

    /// The options of an app whose attributes have their default names.
    pub(super) fn spec(&self, app: &Account, services: &[Account]) -> AppSpec {
        let list = |attribute| non_default(values(app, attribute).to_vec());
        let one = |attribute| values(app, attribute).first().cloned();
        let stored = to_service(app);
        let Grants { api_scopes, roles } = Grants::read(app, &self.access);
        // Only a service for which tokens are issued can have groups.
        let is_audience = App::parse(&stored).is_audience();
        // A deleted API has only its id, which no file can name.
        let called_name = |id: &String| {
            if id.parse() == Ok(quorid_directory::admin_api::ID) {
                return Some(quorid_directory::admin_api::NAME.to_owned());
            }
            let service = services.iter().find(|service| service.id == *id);
            let other = app.referenced.iter().find(|account| account.id == *id);
            let name = service.map(|service| &service.login_name);
            name.or(other.map(|account| &account.login_name)).cloned()
        };
        let calls: Vec<_> = values(app, CALLS_API)
            .iter()
            .filter_map(called_name)
            .collect();
        let open_to = self.access.open_to(app);
        AppSpec {
            name: app.login_name.clone(),
            // An empty preset means none. Without it, the preset with the app's name would apply
            // and add its URLs.
            preset: SsoAppPreset::named(&app.login_name).map(|_| String::new()),
            url: one(APP_ADDRESS).and_then(|address| exported_url(&address)),
            redirect_uris: list(REDIRECT_URI).unwrap_or_default(),
            logout_uris: list(LOGOUT_URI).unwrap_or_default(),
            logout_notice_address: one(LOGOUT_NOTICE_ADDRESS),
            groups: is_audience.then(|| self.access.group_names(app)),
            // Needed only without groups, to tell access for everybody from access for nobody.
            everybody: (is_audience && open_to.groups().is_empty())
                .then_some(open_to == OpenTo::Everybody),
            flows: list(CLIENT_FLOW),
            flags: exported_flags(&stored),
            display_name: one(APP_NAME),
            id_token_lifetime: one(ID_TOKEN_LIFETIME),
            access_token_lifetime: one(ACCESS_TOKEN_LIFETIME),
            refresh_token_lifetime: one(REFRESH_TOKEN_LIFETIME),
            mapped_claims: list(MAPPED_CLAIM),
            signing_algorithm: one(SIGNING_ALGORITHM),
            api: one(API_ADDRESS),
            scopes: non_default(api_scopes),
            calls: non_default(calls),
            keys_url: one(CLIENT_KEYS_ADDRESS),
            workloads: list(WORKLOAD),
            roles: non_default(roles),
            claims: list(CLAIM),
            staff_claims: list(STAFF_CLAIM),
            group_filter: list(GROUP_FILTER),
            subject: one(SUBJECT),
            client_ids: list(CLIENT_ALIAS),
            saml_entity: one(SAML_ENTITY),
            saml_attributes: list(SAML_ATTRIBUTE),
            saml_key: one(SAML_KEY),
            saml_scope: one(SAML_SCOPE),
            saml_relay_state: one(SAML_RELAY_STATE),
            ..AppSpec::default()
        }
    }
}

/// The options that are on, and those that are off although applying the entry would turn them on.
fn exported_flags(stored: &DirectoryObject) -> Flags {
    let mut flags = Flags::read(stored);
    flags.retain_set();
    // Registration implies `public` and `consent`, unless the entry says otherwise.
    if stored.is_set(ALLOWS_REGISTRATION) {
        flags.set_default(PUBLIC_CLIENT, false);
        flags.set_default(ASKS_CONSENT, false);
    }
    // A new SAML app is strict, unless the entry says otherwise.
    if uses_saml(stored) {
        flags.set_default(SAML_STRICT, false);
    }
    flags
}

/// A spec's `url` is stored with a trailing slash. It is exported only if applying the entry would
/// store the same address again.
fn exported_url(address: &str) -> Option<String> {
    let url = parse_url(address).ok()?;
    (format!("{url}/") == address).then_some(url)
}
