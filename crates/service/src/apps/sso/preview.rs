//! Shows an admin the claims that an account would get from an app, or why it would get none.
//!
//! The preview takes the steps of a real request, by the same functions.

use std::sync::Arc;

use quorid_directory::{
    DirectoryObject, LoginRequirement, ObjectKind, ObjectSelector, Revision, StateView as _, Time,
    access::Refusal,
    client::{Flow, FlowRefusal},
    has_credential,
};
use quorid_oidc::{ApiRequest, OauthScope, OidcIssuerUrl, TokenOrigin};
use quorid_state::ReadView;
use serde_json::{Map, Value, json};

use super::{
    AuthenticatedClient, GrantError, LoginRefusal, Sso, SsoApp, access::Access, apps::to_sso_app,
    grants::saml, keycloak::ScopeRequest,
};
use crate::{AtRevision, Caller, ServiceError, model::objects::or_rejected};

/// Scopes of a preview that names none.
const DEFAULT_SCOPES: &str = "openid profile email phone groups";
/// Claims of an access token that differ each time.
const VARYING_CLAIMS: [&str; 6] = ["jti", "iat", "exp", "rev", "grant_id", "credential_id"];

/// The request for tokens that a preview imitates.
#[derive(Debug, Clone)]
pub struct PreviewRequest {
    /// The app or the M2M application.
    pub app: ObjectSelector,
    /// The user who logs in. Naming the app itself previews the client credentials grant.
    pub account: ObjectSelector,
    /// Value of the parameter `scope`. For a user, an empty value requests all standard claims.
    pub scope: String,
    /// Value of the parameter `resource`; may be empty.
    pub resource: String,
}

/// The claims that a request would get, without those that differ each time.
#[derive(Debug, Default)]
pub struct Preview {
    /// A sentence that says why there would be no tokens.
    pub refusal: Option<String>,
    /// A sentence for each further condition of the login.
    pub requirements: Vec<String>,
    /// Claims of the ID token, if there would be one.
    pub id_token: Option<Map<String, Value>>,
    /// Claims of the access token.
    pub access_token: Option<Map<String, Value>>,
    /// `NameID` and attributes for an app that uses SAML, which gets no tokens.
    pub assertion: Option<Map<String, Value>>,
}

impl Sso<'_> {
    /// Returns the claims that an account would get. Only admins may ask, since claims can contain
    /// attributes that ordinary users may not read.
    pub async fn preview(
        self,
        caller: &Caller,
        request: PreviewRequest,
    ) -> Result<AtRevision<Preview>, ServiceError> {
        let what = "previewing claims";
        let view = self.service.read_as_admin(caller, what).await?;
        let app = or_rejected(&view, view.find(&request.app)?)?;
        let account = or_rejected(&view, view.find(&request.account)?)?;
        let configuration = view.sso_configuration()?;
        let Some(issuer) =
            configuration.and_then(|sso| OidcIssuerUrl::parse_stored(&sso.issuer).ok())
        else {
            return AtRevision::read_from(&view, refusal("single sign-on is not set up"));
        };
        let preview = match self.simulate_request(&view, &issuer, app, account, &request) {
            Ok(preview) => preview,
            Err(GrantError::Failed(error)) => return Err(error),
            Err(error) => refusal(error),
        };
        AtRevision::read_from(&view, preview)
    }

    /// Takes the steps of a user's login, or of the client credentials grant. A denial comes back
    /// as a preview if its text should name the account or the app, and otherwise as an error.
    fn simulate_request(
        self,
        view: &ReadView,
        issuer: &OidcIssuerUrl,
        app: DirectoryObject,
        account: DirectoryObject,
        request: &PreviewRequest,
    ) -> Result<Preview, GrantError> {
        let app = to_sso_app(app);
        // Pretend that the client has authenticated. The empty ids and the revision here and below
        // are placeholders for `VARYING_CLAIMS`, which the preview omits.
        let client = AuthenticatedClient {
            credential: (!app.registration.is_public).then(String::new),
            credential_until: Time::NEVER,
            app,
            revision: Revision(0),
            proof_key: None,
        };
        let app = &client.app;
        let username = account.username().to_owned();
        // Naming the app as the account previews the client credentials grant.
        if account.id == app.id {
            let api_request = ApiRequest::new(&request.scope, &request.resource);
            return match self.machine_access(&client, &api_request) {
                Err(GrantError::Api(why @ Refusal::ClientDisabled)) => {
                    Ok(explain_denial(why, &username, app))
                }
                access => preview_access(view, issuer, &client, &access?),
            };
        }
        // Otherwise take the steps of a user's login: choose the API, then decide on access.
        let flow = Flow::for_login(&app.account);
        let scope = Some(request.scope.as_str()).filter(|scope| !scope.is_empty());
        let api_request = ApiRequest::new(scope.unwrap_or(DEFAULT_SCOPES), &request.resource);
        let requested = ScopeRequest::new(app, &api_request);
        let chosen_api = match self.choose_login_api(app, flow, &requested.api_request) {
            Err(GrantError::Flow(why)) => return Ok(explain_denial(why.into(), &username, app)),
            result => result?,
        };
        let profile = self.profile(view, account)?;
        let (admission, api) =
            match self.decide_login(view, app, flow, chosen_api.as_ref(), &profile)? {
                Ok(admitted) => admitted,
                Err(LoginRefusal::App(why)) => return Ok(explain_denial(why, &username, app)),
                Err(LoginRefusal::Api(why)) => return Err(why.into()),
            };
        let access = Access {
            profile: Arc::new(profile),
            app: Arc::clone(&app.account),
            login: None,
            flow,
            until: admission.until,
            roles: admission.roles,
            session: None,
            authentication: None,
            origin: TokenOrigin::Grant(String::new()),
            scopes: requested.identity,
            requested_scopes: api_request.scopes,
            api,
            actor: None,
            actors: Vec::new(),
        };
        Ok(Preview {
            requirements: requirements(view, &access)?,
            ..preview_access(view, issuer, &client, &access)?
        })
    }
}

/// The preview of a denied login, with the names of the account and the app in its reason.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "each refusal has a text of its own"
)]
fn explain_denial(why: Refusal, account: &str, app: &SsoApp) -> Preview {
    let app = app.login_name.as_str();
    let inactive =
        |name| format!("the account {name} is disabled, has expired or is not valid yet");
    refusal(match why {
        Refusal::Blocked(_) => inactive(account),
        Refusal::ClientDisabled => inactive(app),
        Refusal::Flow(FlowRefusal::NoApp) => {
            format!("users cannot log in to {app}: it has no redirect URI")
        }
        _ => format!("the account {account} has no access to {app}: {why}"),
    })
}

/// The preview of a successful request: the claims of its tokens, or its SAML assertion.
fn preview_access(
    view: &ReadView,
    issuer: &OidcIssuerUrl,
    client: &AuthenticatedClient,
    access: &Access,
) -> Result<Preview, GrantError> {
    if client.app.saml_entity().is_some() {
        let account = &access.profile.account().id;
        return Ok(Preview {
            assertion: Some(saml::preview(
                &access.app,
                &access.user_data_for_app(),
                account,
            )),
            ..Preview::default()
        });
    }
    let (mut access_token, _memberships_end) = access.embedded_account_claims();
    access_token.extend(access.protocol_claims(view, issuer, client)?.claims(issuer));
    access_token.retain(|name, _| !VARYING_CLAIMS.contains(&name.as_str()));
    let is_user = access.profile.account().id != access.app.id;
    let id_token = (is_user && access.scopes.contains(OauthScope::Openid)).then(|| {
        let mut claims = access.user_data_for_app().claims(&access.scopes);
        claims.insert("iss".to_owned(), json!(issuer.as_str()));
        claims.insert("aud".to_owned(), json!(client.app.registration.client_id));
        claims
    });
    Ok(Preview {
        id_token,
        access_token: Some(access_token),
        ..Preview::default()
    })
}

/// Describes the conditions that a real login must also meet.
fn requirements(view: &ReadView, access: &Access) -> Result<Vec<String>, GrantError> {
    let account = access.profile.account();
    let mut sentences = Vec::new();
    for (requirement, sentence) in [
        (LoginRequirement::SecondFactor, "The login requires MFA."),
        (LoginRequirement::FreshLogin, "The login must be recent."),
    ] {
        if requirement.is_set_by(access.audience())
            || requirement.applies_at_app(view, &account.id, &access.app)?
        {
            sentences.push(sentence.to_owned());
        }
    }
    if account.kind == ObjectKind::User && !has_credential(account) {
        sentences.push("The account needs a password or a passkey first.".to_owned());
    }
    Ok(sentences)
}

/// A preview without tokens. The reason is formatted as a sentence.
fn refusal(why: impl std::fmt::Display) -> Preview {
    let mut sentence = format!("{why}.");
    if let Some(first) = sentence.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    Preview {
        refusal: Some(sentence),
        ..Preview::default()
    }
}
