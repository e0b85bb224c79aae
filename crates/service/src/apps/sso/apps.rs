//! Apps that use single sign-on: lists them, and decides who may open them.

use std::{collections::BTreeMap, sync::Arc};

use quorid_directory::{
    ALLOWS_PATH_WILDCARDS, API_ADDRESS, APP_ADDRESS, APP_NAME, ASKS_CONSENT, AttributeNumber,
    AttributeValue, CALLS_API, DEFAULT_ID_TOKEN_LIFETIME_MS, DirectoryObject, GRANTS,
    ID_TOKEN_LIFETIME, LOGOUT_URI, LoginRequirement, OPEN_TO, OPENS_APP, ObjectId, ObjectKind,
    ObjectView as _, PUBLIC_CLIENT, REDIRECT_URI, SAML_ENTITY, SIGNING_ALGORITHM, SearchFilter,
    Subject, TOKEN_FORMAT, WildcardTextPattern,
    access::{self, Admission, OpenTo, Refusal, STRONGEST_LOGIN, Target},
    app::uses_saml,
    cli_client,
    client::{Flow, is_agent, needs_pkce, primary_id},
    token_lifetime_ms,
};
use quorid_oidc::{AuthorizationRequest, ChosenApi, JwtSigningAlgorithm, OidcAppRegistration};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::{
    LoginApi, Sso,
    apis::{ApiCall, ScopedApi},
    profile::Profile,
};
use crate::{Caller, ReadConsistency, Reader, ServiceError};

/// An app, API or M2M application that uses single sign-on, with its service account.
#[derive(Debug, Clone)]
pub struct SsoApp {
    /// Id of the app's service account.
    pub id: ObjectId,
    /// OpenID Connect client registration of the app.
    pub registration: OidcAppRegistration,
    /// URL of the app's start page; empty if it has none. For a SAML app without one, it is the
    /// path that begins a login.
    pub address: String,
    /// Time for which the app's ID tokens are valid, in ms.
    pub id_token_lifetime_ms: u64,
    /// Algorithm that signs the app's ID tokens, access tokens and logout tokens.
    pub signing_algorithm: JwtSigningAlgorithm,
    /// Whether the app requires a recent login.
    pub needs_fresh_login: bool,
    /// Username of the service account, by which admins know it.
    pub login_name: String,
    /// Whether any software can use the app's client id, as with AI agents. Users must then consent
    /// at each login.
    pub is_agent: bool,
    pub(crate) account: Arc<DirectoryObject>,
}

impl SsoApp {
    /// The entity id of an app that uses SAML. Such an app is not an OAuth client.
    #[must_use]
    pub fn saml_entity(&self) -> Option<&str> {
        self.account.texts(SAML_ENTITY).next()
    }

    /// The claim `sub` that the app gets for an account.
    #[must_use]
    pub fn subject(&self, account: &DirectoryObject) -> Option<String> {
        Subject::chosen_by(&self.account).value_for(account)
    }
}

/// Reason why a user cannot log in to an app.
#[derive(Debug, Clone, Copy)]
pub enum LoginRefusal {
    /// The user has no access to the app.
    App(Refusal),
    /// The user has no access to the API that the app requests.
    Api(Refusal),
}

/// Entry in the admins' list of apps that use single sign-on.
#[derive(Debug)]
pub struct SsoAppListItem {
    /// The listed app, with its OpenID Connect client registration.
    pub app: SsoApp,
    /// Whether users can log in to the app now. False if the app is disabled.
    pub is_active: bool,
}

impl Reader {
    /// Returns up to `limit` apps that use single sign-on, sorted by name.
    pub async fn apps(&self, limit: usize) -> Result<Vec<SsoAppListItem>, ServiceError> {
        self.services_with(&[REDIRECT_URI], limit).await
    }

    /// Returns up to `limit` apps, APIs and M2M applications, sorted by name.
    pub async fn clients(&self, limit: usize) -> Result<Vec<SsoAppListItem>, ServiceError> {
        self.services_with(&[REDIRECT_URI, API_ADDRESS, CALLS_API, TOKEN_FORMAT], limit)
            .await
    }

    /// Returns the service accounts that have any of the attributes. Searches for each attribute by
    /// itself, so that each search has an index.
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
            for service in self.all(filter, limit).await? {
                found.insert(service.id, service);
            }
        }
        let listed = found.into_values().take(limit).map(|app| SsoAppListItem {
            is_active: self.may_log_in(&app),
            app: to_sso_app(app),
        });
        let mut apps: Vec<_> = listed.collect();
        apps.sort_by_key(|listed| listed.app.registration.name.to_lowercase());
        Ok(apps)
    }

    /// Returns who is assigned to an app or an API. The groups are sorted by name.
    pub async fn open_to(
        &self,
        app: &DirectoryObject,
    ) -> Result<OpenTo<DirectoryObject>, ServiceError> {
        let value = AttributeValue::Text(app.id.to_string());
        let groups = self
            .groups_by_name(SearchFilter::equal(OPENS_APP, value))
            .await?;
        Ok(OpenTo::new(app.text(OPEN_TO), groups))
    }

    /// Returns the groups that grant a scope or a role at the service with this username, sorted by
    /// name.
    pub async fn groups_that_grant(
        &self,
        service: &str,
    ) -> Result<Vec<DirectoryObject>, ServiceError> {
        // The values of `grants` begin with the service's username and a colon.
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
        // Put `filter` first: a search uses the index of the first indexed condition, and the index
        // of the kind would list all groups.
        let filter = SearchFilter::And(vec![filter, SearchFilter::Kinds(ObjectKind::GROUPS)]);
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
    /// Decides whether a user may log in to an app, and returns the API that it may call for them.
    /// The strength of the login is left to the caller, who can ask for another one.
    pub fn admit(
        self,
        app: &SsoApp,
        flow: Flow,
        chosen: Option<&ChosenApi>,
        user: &DirectoryObject,
    ) -> Result<Result<Option<LoginApi>, LoginRefusal>, ServiceError> {
        let view = self.service.node.read()?;
        let profile = self.profile(&view, user.clone())?;
        let decision = self.decide_login(&view, app, flow, chosen, &profile)?;
        // The login has an API only if one was both chosen and granted.
        Ok(decision.map(|(_, granted)| Some(LoginApi::new(chosen?, granted?))))
    }

    /// Like [`admit`](Self::admit) for a request in a browser. If it names several APIs, the user
    /// needs access to at least one, and the others are dropped.
    pub fn admit_request(
        self,
        app: &SsoApp,
        request: &AuthorizationRequest,
        user: &DirectoryObject,
    ) -> Result<Result<Vec<LoginApi>, LoginRefusal>, ServiceError> {
        let admit = |chosen| self.admit(app, Flow::AuthorizationCode, chosen, user);
        let first = admit(request.api.as_ref())?;
        if request.further_apis.is_empty() {
            return Ok(first.map(|api| api.into_iter().collect()));
        }
        let first_refusal = first.as_ref().err().copied();
        let mut apis: Vec<_> = first.ok().flatten().into_iter().collect();
        for chosen in &request.further_apis {
            apis.extend(admit(Some(chosen))?.ok().flatten());
        }
        // If all APIs are denied, report the reason for the first.
        if let Some(refusal) = first_refusal
            && apis.is_empty()
        {
            return Ok(Err(refusal));
        }
        // With several APIs, losing access to one of them must not end the login.
        for api in &mut apis {
            api.is_optional = true;
        }
        Ok(Ok(apis))
    }

    /// Decides a login without checking its strength, such as MFA: it assumes the strongest login
    /// method. Returns the user's admission to the app, and the API that the app may call.
    pub(super) fn decide_login(
        self,
        view: &ReadView,
        app: &SsoApp,
        flow: Flow,
        chosen: Option<&ChosenApi>,
        profile: &Profile,
    ) -> Result<Result<(Admission, Option<ScopedApi>), LoginRefusal>, Fault> {
        let app = &*app.account;
        let target = Target::App {
            app,
            flow,
            login: STRONGEST_LOGIN,
        };
        let now = self.service.clock.now();
        let admission = match access::decide(view, &profile.applicant, target, now)? {
            Ok(admission) => admission,
            Err(refusal) => return Ok(Err(LoginRefusal::App(refusal))),
        };
        let call = ApiCall {
            client: app,
            flow,
            profile,
            login: Some(STRONGEST_LOGIN),
        };
        let api = self.login_api(view, call, chosen)?;
        Ok(api.map(|api| (admission, api)).map_err(LoginRefusal::Api))
    }

    /// Returns the apps that have a start page and that a user may log in to now, sorted by name.
    /// Examines at most `limit` apps.
    pub async fn apps_to_open(
        self,
        caller: &Caller,
        user: &ObjectId,
        limit: usize,
    ) -> Result<Vec<SsoApp>, ServiceError> {
        let reader = self
            .service
            .objects()
            .reader(caller, ReadConsistency::Stale)
            .await?;
        let mut apps = Vec::new();
        let view = &reader.view;
        let Some(user) = view.object(user)? else {
            return Ok(apps);
        };
        let profile = self.profile(view, user)?;
        for SsoAppListItem { app, .. } in reader.apps(limit).await? {
            if !app.address.is_empty()
                && self
                    .decide_login(view, &app, Flow::AuthorizationCode, None, &profile)?
                    .is_ok()
            {
                apps.push(app);
            }
        }
        Ok(apps)
    }

    /// Returns the apps that have a start page and to which a requestable group would give the user
    /// access, sorted by name. Each has the ids of those groups.
    pub fn apps_to_request(
        self,
        user: &DirectoryObject,
    ) -> Result<Vec<(SsoApp, Vec<ObjectId>)>, ServiceError> {
        let delegation = self.service.delegation();
        // For each app, the groups that the user may request and that give access to it.
        let mut offered = BTreeMap::new();
        for group in delegation.requestable_groups(user, None)? {
            let offer = delegation.offer(&group.id)?;
            for app in offer.into_iter().flat_map(|offer| offer.apps) {
                let (_, groups) = offered.entry(app.id).or_insert((app, Vec::new()));
                groups.push(group.id);
            }
        }
        let view = self.service.node.read()?;
        let profile = self.profile(&view, user.clone())?;
        let mut apps = Vec::new();
        for (app, groups) in offered.into_values() {
            let decision =
                self.decide_login(&view, &app, Flow::AuthorizationCode, None, &profile)?;
            // Skip the apps that the user can already open, or is denied for another reason.
            let needs_group = matches!(decision, Err(LoginRefusal::App(Refusal::NotInGroup)));
            if needs_group && !app.address.is_empty() {
                apps.push((app, groups));
            }
        }
        apps.sort_by_cached_key(|(app, _)| app.registration.name.to_lowercase());
        Ok(apps)
    }
}

pub(super) fn signing_algorithm(app: &DirectoryObject) -> JwtSigningAlgorithm {
    let name = app.values(SIGNING_ALGORITHM).first();
    name.and_then(|name| JwtSigningAlgorithm::parse(name.as_text()?))
        .unwrap_or_default()
}

pub(crate) fn to_sso_app(app: DirectoryObject) -> SsoApp {
    let app = Arc::new(app);
    let values_of = |attribute| app.texts(attribute).map(str::to_owned).collect();
    let name = app.texts(APP_NAME).next().unwrap_or(app.username());
    let lifetime_ms = token_lifetime_ms(app.text(ID_TOKEN_LIFETIME));
    SsoApp {
        id: app.id,
        id_token_lifetime_ms: lifetime_ms.unwrap_or(DEFAULT_ID_TOKEN_LIFETIME_MS),
        signing_algorithm: signing_algorithm(&app),
        needs_fresh_login: LoginRequirement::FreshLogin.is_set_by(&app),
        registration: OidcAppRegistration {
            client_id: primary_id(&app).to_owned(),
            name: name.to_owned(),
            redirect_uris: values_of(REDIRECT_URI),
            logout_uris: values_of(LOGOUT_URI),
            allows_path_wildcards: app.is_set(ALLOWS_PATH_WILDCARDS) && !is_agent(&app),
            is_public: app.is_set(PUBLIC_CLIENT),
            needs_pkce: needs_pkce(&app),
            may_refresh: Flow::may_refresh(&app),
            asks_consent: app.is_set(ASKS_CONSENT),
        },
        address: match app.text(APP_ADDRESS) {
            "" if uses_saml(&app) => {
                format!("{}?app={}", quorid_saml::START_PATH, app.id)
            }
            address => address.to_owned(),
        },
        login_name: app.username().to_owned(),
        is_agent: is_agent(&app) || app.id == cli_client::ID,
        account: Arc::clone(&app),
    }
}
