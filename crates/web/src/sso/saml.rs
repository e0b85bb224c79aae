//! The endpoints of the SAML identity provider. A login begins and ends here, and runs through
//! `authorize` in between.
//!
//! A login can fail in three ways:
//!
//! - [`refused`]: the request is invalid. Only the user sees the error.
//! - [`unmet`]: the request demands what cannot be provided. The user sees the error, and can send
//!   it on to the app as an unsigned response.
//! - [`denied`]: the request is valid, but the user is not logged in to the app. The user sees why.
//!
//! In the last two cases, a passive request gets its error response at once, without a page.

use axum::response::{IntoResponse as _, Response};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use http::{StatusCode, header};
use quorid_directory::{ObjectSelector, Username};
use quorid_oidc::{
    AuthorizationRequest, NonRedirectableError, OidcPromptParameter, PendingAuthorization,
    STATE_BYTES_MAX, SamlLogin, closest_redirect_uri,
};
use quorid_saml::{AuthnRequest, Certificate, Status, UnmetRequest, identity_provider};
use quorid_service::{GrantError, SamlError, ServiceError, SessionUser, SsoApp};

use super::{
    SsoHttpRequest, apps,
    authorize::{self, is_passive},
    pages::BrowserReply,
};
use crate::html::{
    page::{Page, PageForm, PageSection, non_empty},
    problem,
};

/// Maximum number of characters of an unknown entity id that a page repeats.
const ENTITY_ID_CHARS_MAX: usize = 200;

/// Returns the metadata, with all certificates or the one that the parameter `key` names. With the
/// parameter `app`, it reflects that app's settings and omits certificates older than the app's.
pub(super) async fn metadata(request: &SsoHttpRequest) -> Result<Response, ServiceError> {
    let name = request.parameter("app");
    let mut app = find_app(request, &name)?;
    // The app may just have been created at another server, so catch up and look again.
    if app.is_none() && !name.is_empty() {
        request.barrier().await?;
        app = find_app(request, &name)?;
        if app.is_none() {
            return Ok(
                (StatusCode::NOT_FOUND, "No enabled SAML app has this ID.\n").into_response(),
            );
        }
    }
    let settings = app.as_ref().map(SsoApp::saml);
    let mut certificates = certificates(request);
    if let Some(settings) = &settings
        && let Some(index) = certificates
            .iter()
            .position(|certificate| certificate.id() == settings.key)
    {
        // Omit the certificates that are older than the app's.
        certificates.drain(..index);
    }
    let xml = if certificates.is_empty() {
        None
    } else {
        let issuer = request.sso.url.as_str();
        identity_provider(issuer, &certificates, settings.as_ref()).ok()
    };
    Ok(document("application/samlmetadata+xml", xml))
}

/// The oldest certificate, or the one that `key` names.
pub(super) fn certificate(request: &SsoHttpRequest) -> Response {
    let certificates = certificates(request);
    let pem = certificates.first().map(|oldest| oldest.to_pem());
    document("text/plain", pem)
}

/// The signing certificates, oldest first, or only the one that the parameter `key` names.
fn certificates(request: &SsoHttpRequest) -> Vec<&Certificate> {
    let id = request.parameter("key");
    request
        .sso
        .saml_certificates()
        .filter(|certificate| id.is_empty() || certificate.id() == id)
        .collect()
}

/// Returns a document with the content type `kind`, or status 404 if there is none.
fn document(kind: &'static str, text: Option<String>) -> Response {
    match text {
        Some(text) => ([(header::CONTENT_TYPE, kind)], text).into_response(),
        None => (
            StatusCode::NOT_FOUND,
            "There is no such SAML key. `quorid sso show` lists the keys.\n",
        )
            .into_response(),
    }
}

/// Handles an app's `AuthnRequest`.
pub(super) async fn begin(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    let authn_request = match AuthnRequest::decode(&request.parameter("SAMLRequest")) {
        Ok(authn_request) => authn_request,
        Err(why) => {
            let why = format!("the SAMLRequest is rejected: {why}");
            return Ok(refused(request, &why));
        }
    };
    request.barrier().await?;
    let Some(app) = request.service().sso().saml_app(&authn_request.issuer)? else {
        let sent = authn_request.consumer.as_deref().unwrap_or_default();
        if let Some(page) =
            authorize::record_first_redirect_uri(request, &authn_request.issuer, sent).await?
        {
            return Ok(page);
        }
        let entity: String = authn_request
            .issuer
            .chars()
            .take(ENTITY_ID_CHARS_MAX)
            .collect();
        let why = format!(
            "no enabled app has the entity ID `{entity}`; an admin can add one with `quorid app create NAME --metadata \
             FILE --group GROUP`"
        );
        return Ok(refused(request, &why));
    };
    let consumer = match app.saml().consumer(&authn_request) {
        Ok(consumer) => consumer.to_owned(),
        Err(why) => {
            let name = &app.login_name;
            request.audit_denial("issue_token", name, &why);
            let why = format!(
                "{why}; an admin can store the indexes with `quorid app modify {name} --metadata FILE`"
            );
            return Ok(refused(request, &why));
        }
    };
    let registered = &app.registration.redirect_uris;
    if !registered.contains(&consumer) {
        let closest = closest_redirect_uri(registered, &consumer).map(str::to_owned);
        let cause = NonRedirectableError::UnregisteredRedirectUri {
            sent: consumer,
            closest,
        };
        return authorize::refused_with_advice(request, &app, &cause).await;
    }
    let relay_state = request.parameter("RelayState");
    if relay_state.len() > STATE_BYTES_MAX {
        let why = format!("the RelayState is longer than {STATE_BYTES_MAX} bytes");
        return Ok(refused(request, &why));
    }
    log_in(request, &app, &authn_request, consumer, relay_state).await
}

/// Begins an IdP-initiated login, as from the page *Apps*.
pub(super) async fn start(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    request.barrier().await?;
    let Some(app) = find_app(request, &request.parameter("app"))? else {
        let text = request.language(None).text("refusal-unknown-app-text");
        return Ok(refused(request, text));
    };
    let settings = app.saml();
    let consumer = settings.consumers.first().cloned().unwrap_or_default();
    // Use the configured `RelayState`, never one from the link: anybody could forge it, and many
    // apps redirect to it.
    let relay_state = settings.relay_state.to_owned();
    let unsolicited = AuthnRequest::default();
    log_in(request, &app, &unsolicited, consumer, relay_state).await
}

/// Finds a SAML app by its id or its name.
pub(super) fn find_app(
    request: &SsoHttpRequest,
    text: &str,
) -> Result<Option<SsoApp>, ServiceError> {
    let selector = if let Ok(id) = text.parse() {
        ObjectSelector::AccountId(id)
    } else if let Ok(name) = Username::parse(text) {
        ObjectSelector::Username(name)
    } else {
        return Ok(None);
    };
    request.service().sso().saml_app_named(&selector)
}

/// Converts an `AuthnRequest` to an authorization request, and hands it to `authorize`. `consumer`
/// is the URL of the app's assertion consumer service.
async fn log_in(
    request: &SsoHttpRequest,
    app: &SsoApp,
    authn_request: &AuthnRequest,
    consumer: String,
    relay_state: String,
) -> Result<BrowserReply, ServiceError> {
    // If the request cannot be met, `authorization` is still built, with default demands, because
    // the error response needs it.
    let negotiated = app.saml().meet(authn_request);
    let demands = negotiated.clone().unwrap_or_default();
    let saml = SamlLogin {
        request_id: non_empty(authn_request.id.clone()),
        contexts: demands.contexts.clone(),
        is_transient: demands.is_transient,
        subject: demands.subject,
    };
    let mut authorization =
        AuthorizationRequest::for_saml(app.id.to_string(), consumer, non_empty(relay_state), saml);
    if authn_request.forces_login {
        authorization.prompt.push(OidcPromptParameter::Login);
    }
    if authn_request.is_passive {
        authorization.prompt.push(OidcPromptParameter::None);
    }
    if let Err(why) = negotiated {
        return Ok(unmet(request, app, &authorization, &why));
    }
    authorization.acr_values = demands.contexts;
    // `apply_levels` fails only for an `acr` claim marked as essential, which SAML does not have.
    app.apply_levels(&mut authorization)
        .expect("only an essential request fails");
    authorize::accept(request, authorization, app).await
}

/// Returns the page that posts the response to the app.
pub(super) async fn respond(
    request: &SsoHttpRequest,
    (pending, saml): (&PendingAuthorization, &SamlLogin),
    app: &SsoApp,
    user: &SessionUser,
    level: Option<&str>,
) -> Result<BrowserReply, ServiceError> {
    let sso = request.service().sso();
    let authorization = &pending.request;
    let keys = request.keys().await?;
    let login = (authorization, saml);
    let assertion = sso.issue_assertion(&request.caller, keys, app, login, user, level);
    let xml = match assertion.await {
        Ok(xml) => xml,
        Err(SamlError::Grant(GrantError::Failed(error))) => return Err(error),
        Err(SamlError::Grant(error)) => {
            apps::audit(request, "issue_token", &app.login_name, &error);
            return Ok(denied(request, authorization, &error.to_string()));
        }
        Err(error @ (SamlError::NoKey | SamlError::Value(_))) => {
            return Ok(denied(request, authorization, &error.to_string()));
        }
    };
    Ok(post(authorization, &xml))
}

fn post(authorization: &AuthorizationRequest, xml: &str) -> BrowserReply {
    BrowserReply::AppForm {
        action: authorization.target.redirect_uri.clone(),
        fields: fields(authorization, xml),
    }
}

fn fields(authorization: &AuthorizationRequest, xml: &str) -> Vec<(&'static str, String)> {
    let mut fields = vec![("SAMLResponse", BASE64_STANDARD.encode(xml))];
    if let Some(state) = &authorization.target.state {
        fields.push(("RelayState", state.clone()));
    }
    fields
}

/// Responds to a valid request that does not log the user in. After a passive request, the user
/// returns to the app unauthenticated.
pub(super) fn denied(
    request: &SsoHttpRequest,
    authorization: &AuthorizationRequest,
    why: &str,
) -> BrowserReply {
    let sso = request.service().sso();
    // The message repeats the status, because python3-saml shows only the message.
    let text = "NoPassive: the user cannot be logged in without interaction.";
    if is_passive(authorization)
        && let Ok(xml) = sso.refuse_saml(&request.sso, authorization, Status::NoPassive, text)
    {
        return post(authorization, &xml);
    }
    let page = Page::translated(request.language(None), "refusal-title");
    BrowserReply::Page(page.error(
        StatusCode::FORBIDDEN,
        problem::sentence(why.trim_end_matches('.')),
    ))
}

/// Responds to a request that cannot be satisfied. Few apps show the cause, so a page shows it,
/// with a button that sends the error to the app.
pub(super) fn unmet(
    request: &SsoHttpRequest,
    app: &SsoApp,
    authorization: &AuthorizationRequest,
    why: &UnmetRequest,
) -> BrowserReply {
    request.audit_denial("issue_token", &app.login_name, why);
    let text = problem::sentence(&why.to_string());
    let sso = request.service().sso();
    let Ok(xml) = sso.refuse_saml(&request.sso, authorization, why.status(), &text) else {
        return refused(request, &text);
    };
    if is_passive(authorization) {
        return post(authorization, &xml);
    }
    let name = &app.login_name;
    let mut advice = PageSection::new("For admins");
    if matches!(why, UnmetRequest::NameFormat { .. }) {
        let command = format!("quorid app modify {name} --subject id|mail");
        advice = advice.setting("To send the app a different NameID", command);
    }
    // `levels` has the requested authentication contexts that are known at this app. These are
    // always enforced, so `--saml-strict=false` helps only if there are none.
    if authorization.levels.is_empty() {
        let command = format!("quorid app modify {name} --saml-strict=false");
        advice = advice.setting("To ignore this part of the app's requests", command);
    } else {
        advice =
            advice.lead("The user has no login method that meets this level, or did not use one.");
    }
    let language = request.language(None);
    let form = PageForm {
        hidden: fields(authorization, &xml),
        ..PageForm::new(
            authorization.target.redirect_uri.clone(),
            language.text("login-continue"),
        )
    };
    let page =
        Page::translated(language, "refusal-invalid-request").error(StatusCode::BAD_REQUEST, text);
    BrowserReply::PageWithAppForm(page.section(advice).form(form))
}

/// Shows the error page for an invalid request. The app gets no response.
pub(super) fn refused(request: &SsoHttpRequest, why: &str) -> BrowserReply {
    let page = Page::translated(request.language(None), "refusal-invalid-request");
    BrowserReply::Page(page.error(
        StatusCode::BAD_REQUEST,
        problem::sentence(why.trim_end_matches('.')),
    ))
}
