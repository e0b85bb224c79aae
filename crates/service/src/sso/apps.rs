//! Apps that use single sign-on: finds, lists and authenticates them, and decides who may open them.

use quorid_directory::{
    APP_ADDRESS, APP_NAME, ASKS_CONSENT, AttributeValue, DEFAULT_ID_TOKEN_LIFETIME_MS,
    DirectoryObject, ID_TOKEN_LIFETIME, LOGOUT_URI, LoginName, LoginRequirement, OPENS_APP,
    ObjectId, ObjectKind, ObjectSelector, ObjectView as _, PUBLIC_CLIENT, PresentedToken,
    REDIRECT_URI, SIGNING_ALGORITHM, SearchFilter, TokenPurpose, is_app, is_held_by_stranger,
    may_open_app, token_lifetime_ms,
};
use quorid_oidc::{JwtSigningAlgorithm, OidcAppRegistration};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::Sso;
use crate::{Caller, ReadConsistency, Reader, ServiceError};

/// App that uses single sign-on, with its service account.
#[derive(Debug, Clone)]
pub struct SsoApp {
    /// Id of the app's service account.
    pub id: ObjectId,
    /// OpenID Connect client registration of the app.
    pub registration: OidcAppRegistration,
    /// URL of the app's start page; empty if it has none.
    pub address: String,
    /// Time for which the app's ID tokens are valid, in ms.
    pub id_token_lifetime_ms: u64,
    /// Algorithm that signs the app's ID tokens, access tokens and logout tokens.
    pub signing_algorithm: JwtSigningAlgorithm,
    /// Whether the app opens only shortly after a login.
    pub needs_fresh_login: bool,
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
        let filter = SearchFilter::And(vec![
            SearchFilter::Kinds(ObjectKind::SERVICES),
            SearchFilter::Present {
                attribute: REDIRECT_URI,
            },
        ]);
        let found = self.all(filter, limit).await?;
        let listed = found
            .iter()
            .filter(|it| is_app(it))
            .map(|app| SsoAppListItem {
                app: to_sso_app(app),
                is_active: self.lets_in(app),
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
        let filter = SearchFilter::And(vec![
            SearchFilter::Kinds(ObjectKind::GROUPS),
            SearchFilter::equal(OPENS_APP, value),
        ]);
        let mut groups = self.all(filter, usize::MAX).await?;
        groups.sort_by(|a, b| a.name().cmp(b.name()));
        Ok(groups)
    }

    async fn all(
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
    /// Finds an app by its client id, which is the login name of its service account.
    pub fn app(self, client_id: &str) -> Result<Option<SsoApp>, ServiceError> {
        let Ok(name) = LoginName::parse(client_id) else {
            return Ok(None);
        };
        let found = self
            .service
            .node
            .read()?
            .find(&ObjectSelector::LoginName(name))?;
        let app = found
            .ok()
            .filter(|it| is_app(it) && self.service.may_log_in(it));
        Ok(app.map(|app| to_sso_app(&app)))
    }

    /// Whether an app has proved its identity with one of its client secrets.
    pub async fn is_client_secret(
        self,
        caller: &Caller,
        app: &SsoApp,
        secret: &str,
    ) -> Result<bool, ServiceError> {
        let Some(presented) = PresentedToken::parse(secret) else {
            return Ok(false);
        };
        let good = self.service.good_token(
            &self.service.node.read()?,
            None,
            &presented,
            TokenPurpose::ClientSecret,
        )?;
        let Some((token, account)) = good.filter(|(_, account)| account.id == app.id) else {
            // OAuth has one error for every wrong client secret, whether or not its sender must wait.
            self.service.refuse_token(caller, &presented).await;
            return Ok(false);
        };
        self.service.token_used(caller, &token, &account)?;
        Ok(true)
    }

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

pub(super) fn to_sso_app(app: &DirectoryObject) -> SsoApp {
    let all = |attribute| {
        app.values(attribute)
            .iter()
            .map(ToString::to_string)
            .collect()
    };
    let is_set = |attribute| {
        app.values(attribute)
            .iter()
            .any(|it| it.to_string() == "true")
    };
    let name = app.values(APP_NAME).first();
    let name = name.map_or_else(|| app.login_name().to_owned(), ToString::to_string);
    let lifetime = app.values(ID_TOKEN_LIFETIME).first();
    let lifetime_ms = lifetime.and_then(|it| token_lifetime_ms(it.as_text()?));
    SsoApp {
        id: app.id,
        id_token_lifetime_ms: lifetime_ms.unwrap_or(DEFAULT_ID_TOKEN_LIFETIME_MS),
        signing_algorithm: signing_algorithm(app),
        needs_fresh_login: LoginRequirement::FreshLogin.is_set_by(app),
        registration: OidcAppRegistration {
            client_id: app.login_name().to_owned(),
            name,
            redirect_uris: all(REDIRECT_URI),
            logout_uris: all(LOGOUT_URI),
            is_public: is_set(PUBLIC_CLIENT),
            asks_consent: is_set(ASKS_CONSENT),
        },
        address: app
            .values(APP_ADDRESS)
            .first()
            .map(ToString::to_string)
            .unwrap_or_default(),
    }
}
