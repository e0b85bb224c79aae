//! Logins for devices without a browser (RFC 8628): the endpoint for the device, and the page for the person.

use http::StatusCode;
use quorid_directory::{LoginRequirement, OauthAppGrant, TokenSecretDigest};
use quorid_oidc::{
    DEVICE_PAGE_PATH, DeviceAuthorizationRequest, DeviceLoginUserCode, OauthError, OauthErrorCode,
    OauthScope, OauthScopeSet, SecretFromOauthClient, device_authorization_response,
};
use quorid_service::{DeviceLoginPollStatus, ServiceError, Sso, SsoApp};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{OauthEndpointError, SsoHttpRequest, apps, login, pages::BrowserReply};
use crate::html::{
    page::{HtmlFormField, Page, PageForm, PageSection, time},
    scopes,
};

/// Label for deriving the key that encrypts OAuth device codes.
const DEVICE_CODE: &str = "device code";

/// Content of a device code, with which the device asks for its tokens.
#[derive(Serialize, Deserialize)]
struct OauthDeviceCodeContent {
    client_id: String,
    user_code: String,
    /// Random digest of the pending login.
    digest: Option<[u8; 32]>,
}

/// Device authorization endpoint (RFC 8628): returns the user code that a device displays, and the
/// device code with which it polls for tokens.
pub(super) async fn begin(request: &SsoHttpRequest) -> Result<Json, OauthEndpointError> {
    let asked = DeviceAuthorizationRequest::parse(request.authorization(), request.parameters())?;
    let app = apps::authenticate_app(request, &asked.client).await?;
    let service = request.service();
    let code = DeviceLoginUserCode::from_random(service.random_bytes());
    let scopes = asked.scopes.to_string();
    let digest = service
        .sso()
        .begin_device_login(&request.caller, &request.sso, &app, &code, &scopes)
        .await?;
    let content = OauthDeviceCodeContent {
        client_id: app.registration.client_id,
        user_code: code.as_str().to_owned(),
        digest: Some(*digest.as_bytes()),
    };
    let content = serde_json::to_vec(&content).unwrap_or_default();
    let sealed = request.seal(DEVICE_CODE, &content);
    Ok(device_authorization_response(
        &request.sso.issuer,
        &SecretFromOauthClient::new(sealed),
        &code,
        OauthAppGrant::DEVICE_CODE_MS / 1_000,
        Sso::DEVICE_POLL_S,
    ))
}

/// Answers a device that asks for its tokens.
pub(super) async fn redeem(
    request: &SsoHttpRequest,
    app: &SsoApp,
    sealed: &SecretFromOauthClient,
) -> Result<Json, OauthEndpointError> {
    let refused = |code, text: &str| Err(OauthError::new(code, text).into());
    let content = request.sso.secret.open(DEVICE_CODE, sealed.expose());
    let content = content.and_then(|it| serde_json::from_slice::<OauthDeviceCodeContent>(&it).ok());
    let content = content.filter(|it| it.client_id == app.registration.client_id);
    let digest = content
        .as_ref()
        .and_then(|it| it.digest.map(TokenSecretDigest::from_bytes));
    let Some(code) = content.and_then(|it| DeviceLoginUserCode::parse(&it.user_code).ok()) else {
        return refused(
            OauthErrorCode::InvalidGrant,
            "The device code is not valid.",
        );
    };
    let (service, caller) = (request.service(), &request.caller);
    match service
        .sso()
        .device_login(caller, &request.sso, app, &code, digest)
        .await?
    {
        DeviceLoginPollStatus::Allowed(active, secret) => {
            let refresh = secret.text(active.token.id);
            let scopes = OauthScopeSet::parse(&active.grant.scopes);
            let refresh = SecretFromOauthClient::new(refresh.to_string());
            Ok(apps::tokens(request, app, &active, scopes, None, Some(refresh)).to_json())
        }
        DeviceLoginPollStatus::Pending => refused(
            OauthErrorCode::AuthorizationPending,
            "Nobody has allowed the login yet.",
        ),
        DeviceLoginPollStatus::TooSoon => refused(
            OauthErrorCode::SlowDown,
            "Wait five seconds between requests.",
        ),
        DeviceLoginPollStatus::Refused => refused(
            OauthErrorCode::AccessDenied,
            "The person has refused the login.",
        ),
        DeviceLoginPollStatus::Expired => refused(
            OauthErrorCode::ExpiredToken,
            "The code has expired or was used. Ask for another one.",
        ),
    }
}

/// Page on which a person enters the code of a device, and allows or refuses its login.
pub(super) async fn page(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    let typed = request.parameter("user_code");
    let code: String = form_urlencoded::byte_serialize(typed.as_bytes()).collect();
    let here = format!("{DEVICE_PAGE_PATH}?user_code={code}");
    let Some(visitor) = login::visitor(request).await? else {
        return Ok(BrowserReply::To(login::path_for_device(&here, false)));
    };
    if typed.is_empty() {
        return Ok(BrowserReply::Page(question("")));
    }
    let Ok(code) = DeviceLoginUserCode::parse(&typed) else {
        let text = "A code has eight letters and no vowels, such as BCDF-GHJK.";
        return Ok(BrowserReply::Page(
            question(&typed).error(StatusCode::UNPROCESSABLE_ENTITY, text),
        ));
    };
    let service = request.service();
    let Some(device) = service
        .sso()
        .waiting_device(&visitor.caller, &request.sso, &visitor.user, &code)
        .await?
    else {
        let text = "No device is waiting for this code. It may have expired: ask the device for another one.";
        return Ok(BrowserReply::Page(
            question(&typed).error(StatusCode::NOT_FOUND, text),
        ));
    };
    match service
        .factors()
        .unmet_login_requirement(&device.app, &visitor.user)?
    {
        Some(LoginRequirement::FreshLogin) => {
            return Ok(BrowserReply::To(login::path_for_device(&here, true)));
        }
        Some(LoginRequirement::SecondFactor) => {
            return Ok(login::add_second_factor(request, &here));
        }
        None => {}
    }
    let name = &device.app.registration.name;
    let answer = request.parameter("answer");
    if request.is_post && !answer.is_empty() && login::has_sent_form(request, &visitor.form_token) {
        let allow = answer == "allow";
        let decided = (&code, &device);
        service
            .sso()
            .decide_device_login(&visitor.caller, &request.sso, &visitor.user, decided, allow)
            .await?;
        return Ok(BrowserReply::Page(match allow {
            true => Page::new("The device is logged in")
                .lead(format!("Continue on {name}. You can close this page.")),
            false => Page::new("Refused").lead("The device was not logged in."),
        }));
    }
    let form = |answer: &str, submit, is_quiet| PageForm {
        to: DEVICE_PAGE_PATH.to_owned(),
        hidden: vec![
            ("seal", visitor.form_token.clone()),
            ("user_code", code.to_string()),
            ("answer", answer.to_owned()),
        ],
        submit,
        is_quiet,
        ..PageForm::default()
    };
    let mut section = PageSection::default()
        .lead("Allow this only if you have just started the login yourself, and the device shows this code.")
        .fact("Code", &code)
        .fact("Address of the device", &device.token.created.client)
        .fact("Asked", time(device.token.created.time));
    for scope in OauthScopeSet::parse(device.token.label.as_str())
        .iter()
        .filter(|it| *it != OauthScope::Openid)
    {
        section = section.item(scopes::describe(scope));
    }
    let page = Page::new(format!("Log in to {name} on another device?"))
        .section(section.form(form("allow", "Log in", false)))
        .section(PageSection::default().form(form("refuse", "Refuse", true)));
    Ok(BrowserReply::Page(page))
}

fn question(typed: &str) -> Page {
    let form = PageForm {
        to: DEVICE_PAGE_PATH.to_owned(),
        fields: vec![HtmlFormField {
            is_required: true,
            autocomplete: "off",
            ..HtmlFormField::new("user_code", "Code", typed)
        }],
        submit: "Continue",
        ..PageForm::default()
    };
    let lead = "Enter the code that your device shows.";
    Page::new("Log in on another device").section(PageSection::default().lead(lead).form(form))
}
