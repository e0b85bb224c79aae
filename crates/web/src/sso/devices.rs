//! Logins for devices without a browser (RFC 8628): the endpoint for the device, and the page for
//! the user.

use http::StatusCode;
use quorid_directory::{
    LoginRequirement, OauthAppGrant, ZONE, admin_api, cli_client, client::Flow,
};
use quorid_languages::Language;
use quorid_oidc::{
    DeviceAuthorizationRequest, DeviceLoginUserCode, OauthScope, OauthScopeSet,
    device_authorization_response,
};
use quorid_service::{GrantError, ServiceError, Sso};
use serde_json::Value as Json;

use super::{SsoHttpRequest, admission, apps, login, pages::BrowserReply};
use crate::{
    html::{
        local_time::VisitorTimeZone,
        page::{HtmlFormField, Page, PageForm, PageSection},
        scopes,
    },
    url::Url,
};

/// Device authorization endpoint (RFC 8628): returns the user code that a device displays, and the
/// device code with which it polls for tokens.
pub(super) async fn begin(request: &SsoHttpRequest) -> Result<Json, GrantError> {
    const ACTION: &str = "begin_device_login";
    let params = DeviceAuthorizationRequest::parse(request.authorization(), request.parameters());
    let params = params.map_err(|error| apps::malformed(request, ACTION, error))?;
    let codes = async {
        let keys = request.keys().await?;
        let client = apps::authenticate(request, keys, &params.client).await?;
        let sso = request.service().sso();
        sso.begin_device_login(&request.caller, keys, &client.app, &params.api)
            .await
    };
    let audit = |error: &_| apps::audit(request, ACTION, &params.client.client_id, error);
    let (user_code, device_code) = codes.await.inspect_err(audit)?;
    Ok(device_authorization_response(
        &request.sso.url,
        &device_code,
        &user_code,
        OauthAppGrant::DEVICE_CODE_MS / 1_000,
        Sso::DEVICE_POLL_S,
    ))
}

/// Page on which a user enters the code of a device, and approves or denies its login.
pub(super) async fn page(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    let entered_code = request.parameter("user_code");
    let code: String = form_urlencoded::byte_serialize(entered_code.as_bytes()).collect();
    let page_url = Url::Device.with_query(format!("user_code={code}"));
    let Some(visitor) = login::visitor(request).await? else {
        return Ok(BrowserReply::To(login::path_for_device(&page_url, false)));
    };
    let language = visitor.language(request);
    let entry_page = |code: &str| code_entry_page(language, &visitor.csrf_token, code);
    if entered_code.is_empty() {
        return Ok(BrowserReply::Page(entry_page("")));
    }
    let Ok(code) = DeviceLoginUserCode::parse(&entered_code) else {
        let text = language.text("device-malformed-code");
        return Ok(BrowserReply::Page(
            entry_page(&entered_code).invalid_input(text),
        ));
    };
    let service = request.service();
    let keys = request.keys().await?;
    // Find the login that waits for this code, and check that the user has access to its app and
    // API.
    let Some(device) = service
        .sso()
        .waiting_device(&visitor.caller, keys, &visitor.user, &code)
        .await?
    else {
        let text = language.text("device-unknown-code");
        return Ok(BrowserReply::Page(
            entry_page(&entered_code).error(StatusCode::NOT_FOUND, text),
        ));
    };
    let api = match service.sso().admit(
        &device.app,
        Flow::DeviceCode,
        device.api().as_ref(),
        &visitor.user.account,
    )? {
        Ok(api) => api,
        Err(refusal) => {
            let page = admission::report(refusal, request, &device.app, &visitor.user);
            return Ok(BrowserReply::Page(page));
        }
    };
    // The app and its API may each require a fresh login or MFA. The first unmet requirement
    // counts.
    let mut unmet = None;
    let factors = service.factors();
    let api_app = api.as_ref().map(|api| &api.api);
    for app in [&device.app].into_iter().chain(api_app) {
        unmet = unmet.or(factors.unmet_login_requirement(app, &visitor.user)?);
    }
    match unmet {
        Some(LoginRequirement::FreshLogin) => {
            return Ok(BrowserReply::To(login::path_for_device(&page_url, true)));
        }
        Some(LoginRequirement::SecondFactor) => {
            return Ok(login::add_second_factor(request, language, &page_url));
        }
        None => {}
    }
    let is_submitted = request.is_post && login::passes_csrf_check(request, &visitor.csrf_token);
    // Anybody can begin a login of a public app, and send an admin a link with its code. So the
    // user must type a code that can grant their roles (RFC 8628, section 5.4).
    let grants_roles =
        device.app.id == cli_client::ID || api_app.is_some_and(|api| api.id == admin_api::ID);
    if grants_roles && device.app.registration.is_public && !is_submitted {
        return Ok(BrowserReply::Page(entry_page("")));
    }
    let values = [("app", device.app.registration.name.as_str())];
    // Record the user's decision if this request is the submitted form. Otherwise ask for it.
    let answer = request.parameter("answer");
    if is_submitted && !answer.is_empty() {
        let allow = answer == "allow";
        service
            .sso()
            .decide_device_login(
                &visitor.caller,
                keys,
                &visitor.user,
                &device,
                api.as_ref(),
                allow,
            )
            .await?;
        return Ok(BrowserReply::Page(if allow {
            Page::translated(language, "device-allowed")
                .lead(language.format("device-allowed-lead", &values))
        } else {
            Page::translated(language, "device-refused").lead(language.text("device-refused-lead"))
        }));
    }
    let form = |answer: &str, submit| PageForm {
        hidden: vec![
            ("seal", visitor.csrf_token.clone()),
            ("user_code", code.to_string()),
            ("answer", answer.to_owned()),
        ],
        ..PageForm::new(Url::Device, language.text(submit))
    };
    let zone = VisitorTimeZone::first_known([visitor.user.account.text(ZONE)]);
    let mut section = PageSection::default()
        .lead(language.text("device-caution"))
        .fact(language.text("login-code"), &code)
        .fact(
            language.text("device-address"),
            device.token.created.client.without_port(),
        )
        .fact(
            language.text("device-asked"),
            zone.format_in(language, device.token.created.time),
        );
    // The label of a device's token holds its scopes.
    let requested = OauthScopeSet::parse(device.token.label.as_str());
    let shown = requested
        .iter()
        .filter(|scope| *scope != OauthScope::Openid);
    for text in scopes::describe_request(language, &device.app, shown) {
        section = section.item(text);
    }
    if let Some(api) = &api {
        let name = &api.api.registration.name;
        section = section.item(scopes::describe_api(language, name, &api.scopes));
    }
    let page = Page::new(language.format("device-question", &values))
        .language(language)
        .section(section.form(form("allow", "login-submit")))
        .form(form("refuse", "device-refuse").quiet());
    Ok(BrowserReply::Page(page))
}

fn code_entry_page(language: Language, csrf_token: &str, entered_code: &str) -> Page {
    let mut form = PageForm::new(Url::Device, language.text("login-continue")).field(
        HtmlFormField::new("user_code", language.text("login-code"), entered_code)
            .required()
            .with_autocomplete("off"),
    );
    form.hidden.push(("seal", csrf_token.to_owned()));
    let lead = language.text("device-lead");
    Page::translated(language, "device-title").section(PageSection::default().lead(lead).form(form))
}
