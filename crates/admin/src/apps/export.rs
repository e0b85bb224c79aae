//! Converts a stored app to a file entry.

use quorid_api::{Account, Client, Read};
use quorid_directory::{
    ALLOWS_REGISTRATION, ASKS_CONSENT, DirectoryObject, PUBLIC_CLIENT, SAML_STRICT,
    access::OpenTo,
    app::{App, uses_saml},
};
use quorid_presets::SsoAppPreset;

use super::{
    attribute::{APP_ADDRESS, CALLS_API, LOGOUT_NOTICE_ADDRESS, LOGOUT_URI, REDIRECT_URI},
    groups::{AppGroups, Grants},
    spec::{AppSpec, Options, parse_url},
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
            redirect_uris: values(app, REDIRECT_URI).to_vec(),
            logout_uris: values(app, LOGOUT_URI).to_vec(),
            logout_notice_address: one(LOGOUT_NOTICE_ADDRESS),
            groups: is_audience.then(|| self.access.group_names(app)),
            // Needed only without groups, to tell access for everybody from access for nobody.
            everybody: (is_audience && open_to.groups().is_empty())
                .then_some(open_to == OpenTo::Everybody),
            scopes: non_default(api_scopes),
            roles: non_default(roles),
            options: exported_options(&stored, calls),
            ..AppSpec::default()
        }
    }
}

/// The options that are set, and those that are off although applying the entry would turn them on.
fn exported_options(stored: &DirectoryObject, calls: Vec<String>) -> Options {
    let mut options = Options::read(stored);
    // An entry has the names of the APIs instead of their IDs.
    options.take(quorid_directory::CALLS_API);
    if !calls.is_empty() {
        options.set(quorid_directory::CALLS_API, calls);
    }
    // Registration implies `public` and `consent`, unless the entry says otherwise.
    if stored.is_set(ALLOWS_REGISTRATION) {
        options.set_default(PUBLIC_CLIENT, &false);
        options.set_default(ASKS_CONSENT, &false);
    }
    // A new SAML app is strict, unless the entry says otherwise.
    if uses_saml(stored) {
        options.set_default(SAML_STRICT, &false);
    }
    options
}

/// A spec's `url` is stored with a trailing slash. It is exported only if applying the entry would
/// store the same address again.
fn exported_url(address: &str) -> Option<String> {
    let url = parse_url(address).ok()?;
    (format!("{url}/") == address).then_some(url)
}
