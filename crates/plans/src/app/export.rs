//! Describes a stored app by the keys of a file.

use quorid_api::{Account, Client, Read};
use quorid_directory::{access::OpenTo, app::App};
use quorid_presets::SsoAppPreset;

use super::{
    attribute::{
        ACCESS_TOKEN_LIFETIME, ALLOWS_ENDPOINT_AUDIENCE, ALLOWS_REGISTRATION, API_ADDRESS,
        APP_ADDRESS, APP_NAME, ASKS_CONSENT, CALLS_API, CLAIM, CLIENT_ALIAS, CLIENT_FLOW,
        CLIENT_KEYS_ADDRESS, GROUP_FILTER, ID_TOKEN_LIFETIME, LOGOUT_NOTICE_ADDRESS, LOGOUT_URI,
        MAPPED_CLAIM, NEEDS_DPOP, NEEDS_PKCE, NEEDS_PUSHED_REQUESTS, PUBLIC_CLIENT, REDIRECT_URI,
        REFRESH_TOKEN_LIFETIME, SAML_ATTRIBUTE, SAML_ENTITY, SAML_KEY, SAML_RELAY_STATE,
        SAML_SCOPE, SAML_STRICT, SIGNING_ALGORITHM, STAFF_CLAIM, SUBJECT, WORKLOAD,
    },
    groups::{AppGroups, Grants},
    spec::{AppSpec, address},
    stored::{is_client, to_service, values},
};
use crate::{
    Result,
    files::NoFiles,
    names::{Names, is_set},
};

/// Makes the entries of stored apps.
pub(crate) struct Exporter(AppGroups);

impl Exporter {
    pub(crate) async fn new(client: &Client) -> Result<Self> {
        AppGroups::read(client, Read::Linearizable).await.map(Self)
    }

    /// The entry of a service, and whether it has its address. `None` unless `quorid app` could have made the service.
    pub(crate) fn entry(
        &self,
        service: &Account,
        services: &[Account],
        names: &Names,
    ) -> Option<(AppSpec, bool)> {
        let mut app = service.clone();
        names.normalize(&mut app.attributes);
        let list =
            |attribute| Some(values(&app, attribute).to_vec()).filter(|list| !list.is_empty());
        let one = |attribute| values(&app, attribute).first().cloned();
        let flag = |attribute| is_set(values(&app, attribute)).then_some(true);
        let Grants { api_scopes, roles } = Grants::read(&app, &self.0);
        let is_opened = App::parse(&to_service(&app)).is_audience();
        // A deleted API has only its id, which no file can name.
        let called_name = |id: &String| {
            let service = services.iter().find(|service| service.id == *id);
            let other = app.referenced.iter().find(|account| account.id == *id);
            let name = service.map(|service| &service.login_name);
            name.or(other.map(|account| &account.login_name)).cloned()
        };
        let calls: Vec<_> = values(&app, CALLS_API)
            .iter()
            .filter_map(called_name)
            .collect();
        let groups: Vec<_> = self
            .0
            .groups_of(&app.id)
            .map(|group| group.group_name.clone())
            .collect();
        // Registration implies `public` and `consent`, unless the entry says otherwise.
        let not_implied = flag(ALLOWS_REGISTRATION).map(|_| false);
        let url = one(APP_ADDRESS).and_then(|stored| {
            address(&stored)
                .ok()
                .filter(|plain| format!("{plain}/") == stored)
        });
        let open_to = self.0.open_to(&app);
        let spec = AppSpec {
            name: app.login_name.clone(),
            // Otherwise the preset with the app's name would add its addresses.
            preset: SsoAppPreset::named(&app.login_name).map(|_| String::new()),
            url,
            redirect_uris: list(REDIRECT_URI).unwrap_or_default(),
            logout_uris: list(LOGOUT_URI).unwrap_or_default(),
            logout_notice_address: one(LOGOUT_NOTICE_ADDRESS),
            groups: is_opened.then_some(groups),
            everybody: (is_opened && open_to.groups().is_empty())
                .then_some(open_to == OpenTo::Everybody),
            flows: list(CLIENT_FLOW),
            pkce: flag(NEEDS_PKCE),
            dpop: flag(NEEDS_DPOP),
            pushed_requests: flag(NEEDS_PUSHED_REQUESTS),
            public: flag(PUBLIC_CLIENT).or(not_implied),
            consent: flag(ASKS_CONSENT).or(not_implied),
            display_name: one(APP_NAME),
            id_token_lifetime: one(ID_TOKEN_LIFETIME),
            access_token_lifetime: one(ACCESS_TOKEN_LIFETIME),
            refresh_token_lifetime: one(REFRESH_TOKEN_LIFETIME),
            mapped_claims: list(MAPPED_CLAIM),
            signing_algorithm: one(SIGNING_ALGORITHM),
            api: one(API_ADDRESS),
            scopes: Some(api_scopes).filter(|scopes| !scopes.is_empty()),
            calls: Some(calls).filter(|all| !all.is_empty()),
            keys_url: one(CLIENT_KEYS_ADDRESS),
            endpoint_audience: flag(ALLOWS_ENDPOINT_AUDIENCE),
            workloads: list(WORKLOAD),
            roles: Some(roles).filter(|roles| !roles.is_empty()),
            claims: list(CLAIM),
            staff_claims: list(STAFF_CLAIM),
            group_filter: list(GROUP_FILTER),
            subject: one(SUBJECT),
            client_ids: list(CLIENT_ALIAS),
            registration: flag(ALLOWS_REGISTRATION),
            saml_entity: one(SAML_ENTITY),
            saml_attributes: list(SAML_ATTRIBUTE),
            saml_key: one(SAML_KEY),
            saml_scope: one(SAML_SCOPE),
            saml_relay_state: one(SAML_RELAY_STATE),
            saml_strict: flag(SAML_STRICT),
            ..AppSpec::default()
        };
        let has_address = spec.url.is_some();
        (is_client(&app) && spec.clone().check(&NoFiles).is_ok()).then_some((spec, has_address))
    }
}
