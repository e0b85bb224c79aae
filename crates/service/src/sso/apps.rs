//! Apps that use single sign-on: lists them, and decides who may open them.

use std::{collections::BTreeMap, sync::Arc};

use quorid_directory::{
    ALLOWS_REGISTRATION, API_ADDRESS, APP_ADDRESS, APP_NAME, ASKS_CONSENT, AttributeNumber,
    AttributeValue, CALLS_API, CLIENT_ALIAS, DEFAULT_ID_TOKEN_LIFETIME_MS, DirectoryObject, GRANTS,
    ID_TOKEN_LIFETIME, LOGOUT_URI, LoginRequirement, OPENS_APP, ObjectId, ObjectKind,
    ObjectView as _, PUBLIC_CLIENT, REDIRECT_URI, SAML_ENTITY, SIGNING_ALGORITHM, SearchFilter,
    Subject, WildcardTextPattern, is_api, is_held_by_stranger, may_open_app, token_lifetime_ms,
};
use quorid_oidc::{JwtSigningAlgorithm, OidcAppRegistration};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::Sso;
use crate::{Caller, ReadConsistency, Reader, ServiceError};

/// App that uses single sign-on, API or machine, with its service account.
#[derive(Debug, Clone)]
pub struct SsoApp {
    /// Id of the app's service account.
    pub id: ObjectId,
    /// OpenID Connect client registration of the app.
    pub registration: OidcAppRegistration,
    /// URL of the app's start page; empty if it has none. For a SAML app without one, it is the path that begins a login.
    pub address: String,
    /// Time for which the app's ID tokens are valid, in ms.
    pub id_token_lifetime_ms: u64,
    /// Algorithm that signs the app's ID tokens, access tokens and logout tokens.
    pub signing_algorithm: JwtSigningAlgorithm,
    /// Whether the app opens only shortly after a login.
    pub needs_fresh_login: bool,
    /// Login name of the service account, by which operators know it.
    pub login_name: String,
    /// Whether any program can use the app's client id, as those of agents can. People are then asked at each login.
    pub is_agent: bool,
    pub(crate) account: Arc<DirectoryObject>,
}

impl SsoApp {
    /// Whether the service is the audience of access tokens.
    #[must_use]
    pub fn is_api(&self) -> bool {
        is_api(&self.account)
    }

    /// The entity id of an app that uses SAML. Such an app is no client of OAuth.
    #[must_use]
    pub fn saml_entity(&self) -> Option<&str> {
        self.account.texts(SAML_ENTITY).next()
    }

    /// The claim `sub` that the app gets for an account.
    #[must_use]
    pub fn subject(&self, account: &DirectoryObject) -> Option<String> {
        Subject::chosen_by(&self.account).of(account)
    }
}

/// Entry in the operators' list of apps that use single sign-on.
#[derive(Debug)]
pub struct SsoAppListItem {
    /// The listed app, with its OpenID Connect client registration.
    pub app: SsoApp,
    /// Whether people can log in to the app now. False if the app is disabled.
    pub is_active: bool,
}

impl Reader {
    /// Returns up to `limit` apps that use single sign-on, sorted by name.
    pub async fn apps(&self, limit: usize) -> Result<Vec<SsoAppListItem>, ServiceError> {
        self.services_with(&[REDIRECT_URI], limit).await
    }

    /// Returns up to `limit` apps, APIs and machines, sorted by name.
    pub async fn clients(&self, limit: usize) -> Result<Vec<SsoAppListItem>, ServiceError> {
        self.services_with(&[REDIRECT_URI, API_ADDRESS, CALLS_API], limit)
            .await
    }

    /// Searches for each attribute by itself, so that each search has an index.
    async fn services_with(
        &self,
        attributes: &[AttributeNumber],
        limit: usize,
    ) -> Result<Vec<SsoAppListItem>, ServiceError> {
        let mut found = BTreeMap::new();
        for &attribute in attributes {
            let filter = SearchFilter::And(vec![
                SearchFilter::Kinds(ObjectKind::SERVICES),
                SearchFilter::Present { attribute },
            ]);
            found.extend(
                self.all(filter, limit)
                    .await?
                    .into_iter()
                    .map(|it| (it.id, it)),
            );
        }
        let listed = found.into_values().take(limit).map(|app| SsoAppListItem {
            is_active: self.lets_in(&app),
            app: to_sso_app(app),
        });
        let mut apps: Vec<_> = listed.collect();
        apps.sort_by_key(|it| it.app.registration.name.to_lowercase());
        Ok(apps)
    }

    /// Returns the groups whose members may log in to an app, sorted by name. If there are none,
    /// everybody may log in to it.
    pub async fn groups_that_open(
        &self,
        app: &ObjectId,
    ) -> Result<Vec<DirectoryObject>, ServiceError> {
        let value = AttributeValue::Text(app.to_string());
        self.groups_by_name(SearchFilter::equal(OPENS_APP, value))
            .await
    }

    /// Returns the groups that grant a scope or a role at the service with this login name, sorted by name.
    pub async fn groups_that_grant(
        &self,
        service: &str,
    ) -> Result<Vec<DirectoryObject>, ServiceError> {
        let like = WildcardTextPattern::new(&format!("{service}:"), &[], "");
        self.groups_by_name(SearchFilter::Like {
            attribute: GRANTS,
            like,
        })
        .await
    }

    /// Returns the groups that match, sorted by name.
    pub async fn groups_by_name(
        &self,
        filter: SearchFilter,
    ) -> Result<Vec<DirectoryObject>, ServiceError> {
        let filter = SearchFilter::And(vec![SearchFilter::Kinds(ObjectKind::GROUPS), filter]);
        let mut groups = self.all(filter, usize::MAX).await?;
        groups.sort_by(|a, b| a.name().cmp(b.name()));
        Ok(groups)
    }

    /// Returns up to `limit` objects that match, however long the search takes.
    pub async fn all(
        &self,
        filter: SearchFilter,
        limit: usize,
    ) -> Result<Vec<DirectoryObject>, ServiceError> {
        let mut search = self.search(filter, None).await?;
        let mut found = Vec::new();
        while !search.has_ended() && found.len() < limit {
            found.extend(self.next(&mut search, limit - found.len()).await?);
        }
        Ok(found)
    }
}

impl Sso<'_> {
    /// Whether a person may log in to an app. Reads this server's own state, which may be stale.
    pub fn may_open(self, app: &SsoApp, person: &ObjectId) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        let Some(account) = view.object(person)? else {
            return Ok(false);
        };
        Ok(may_open_app(&view, &app.id, person)? && !self.distrusts(&view, &account)?)
    }

    /// Whether the directory is open and a stranger may hold the account. The rules know only the accounts that were
    /// marked since feature level 13.
    pub(super) fn distrusts(
        self,
        view: &ReadView,
        account: &DirectoryObject,
    ) -> Result<bool, Fault> {
        Ok(self.service.access.anonymous_can_write() && is_held_by_stranger(view, account)?)
    }

    /// Returns the apps that have a start page and that a person may log in to now, sorted by name.
    /// Examines at most `limit` apps.
    pub async fn apps_to_open(
        self,
        caller: &Caller,
        person: &ObjectId,
        limit: usize,
    ) -> Result<Vec<SsoApp>, ServiceError> {
        let reading = self.service.reading(caller, ReadConsistency::Stale).await?;
        let mut apps = Vec::new();
        for SsoAppListItem { app, is_active } in reading.apps(limit).await? {
            if is_active && !app.address.is_empty() && self.may_open(&app, person)? {
                apps.push(app);
            }
        }
        Ok(apps)
    }
}

pub(super) fn signing_algorithm(app: &DirectoryObject) -> JwtSigningAlgorithm {
    let name = app.values(SIGNING_ALGORITHM).first();
    name.and_then(|name| JwtSigningAlgorithm::parse(name.as_text()?))
        .unwrap_or_default()
}

/// The client id by which a service knows itself: its first alias, or its login name.
pub(super) fn usual_client_id(app: &DirectoryObject) -> &str {
    app.texts(CLIENT_ALIAS).next().unwrap_or(app.login_name())
}

pub(crate) fn to_sso_app(app: DirectoryObject) -> SsoApp {
    let app = Arc::new(app);
    let all = |attribute| app.texts(attribute).map(str::to_owned).collect();
    let is_set = |attribute| app.text(attribute) == "true";
    let lifetime_ms = token_lifetime_ms(app.text(ID_TOKEN_LIFETIME));
    let has_document = app.texts(CLIENT_ALIAS).any(|it| it.starts_with("https://"));
    SsoApp {
        id: app.id,
        id_token_lifetime_ms: lifetime_ms.unwrap_or(DEFAULT_ID_TOKEN_LIFETIME_MS),
        signing_algorithm: signing_algorithm(&app),
        needs_fresh_login: LoginRequirement::FreshLogin.is_set_by(&app),
        registration: OidcAppRegistration {
            client_id: usual_client_id(&app).to_owned(),
            name: app
                .texts(APP_NAME)
                .next()
                .unwrap_or(app.login_name())
                .to_owned(),
            redirect_uris: all(REDIRECT_URI),
            logout_uris: all(LOGOUT_URI),
            is_public: is_set(PUBLIC_CLIENT),
            asks_consent: is_set(ASKS_CONSENT),
        },
        address: match app.text(APP_ADDRESS) {
            "" if !app.values(SAML_ENTITY).is_empty() => {
                format!("{}?app={}", quorid_saml::START_PATH, app.id)
            }
            address => address.to_owned(),
        },
        login_name: app.login_name().to_owned(),
        is_agent: has_document || is_set(ALLOWS_REGISTRATION),
        account: Arc::clone(&app),
    }
}
