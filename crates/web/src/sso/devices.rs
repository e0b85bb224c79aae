//! Logins for devices without a browser (RFC 8628): the endpoint for the device, and the page for the person.

use http::StatusCode;
use quorid_directory::{LoginRequirement, OauthAppGrant};
use quorid_oidc::{
    DeviceAuthorizationRequest, DeviceLoginUserCode, OauthScope, OauthScopeSet,
    device_authorization_response,
};
use quorid_service::{GrantError, ServiceError, Sso};
use serde_json::Value as Json;

use super::{SsoHttpRequest, admission::admit, apps, login, pages::BrowserReply};
use crate::{
    html::{
        page::{HtmlFormField, Page, PageForm, PageSection, time},
        scopes,
    },
    url::Url,
};

/// Device authorization endpoint (RFC 8628): returns the user code that a device displays, and the
/// device code with which it polls for tokens.
pub(super) async fn begin(request: &SsoHttpRequest) -> Result<Json, GrantError> {
    let asked = DeviceAuthorizationRequest::parse(request.authorization(), request.parameters());
    let asked = asked.map_err(|error| apps::malformed(request, "begin_device_login", error))?;
    let begun = async {
        let client = apps::authenticate(request, &asked.client).await?;
        let sso = request.service().sso();
        sso.begin_device_login(&request.caller, &request.sso, &client.app, &asked.api)
            .await
    };
    let audit = |error: &_| {
        apps::audit(
            request,
            "begin_device_login",
            &asked.client.client_id,
            error,
        )
    };
    let (user_code, device_code) = begun.await.inspect_err(audit)?;
    Ok(device_authorization_response(
        &request.sso.issuer,
        &device_code,
        &user_code,
        OauthAppGrant::DEVICE_CODE_MS / 1_000,
        Sso::DEVICE_POLL_S,
    ))
}

/// Page on which a person enters the code of a device, and allows or refuses its login.
pub(super) async fn page(request: &SsoHttpRequest) -> Result<BrowserReply, ServiceError> {
    let typed = request.parameter("user_code");
    let code: String = form_urlencoded::byte_serialize(typed.as_bytes()).collect();
    let here = Url::Device.with_query(format!("user_code={code}"));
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
    let api = match admit(request, &device.app, device.api().as_ref(), &visitor.user)? {
        Ok(api) => api,
        Err(refusal) => {
            return Ok(BrowserReply::Page(refusal.report(
                request,
                &device.app,
                &visitor.user,
            )));
        }
    };
    let mut unmet = None;
    for app in [&device.app]
        .into_iter()
        .chain(api.as_ref().map(|it| &it.api))
    {
        unmet = unmet.or(service
            .factors()
            .unmet_login_requirement(app, &visitor.user)?);
    }
    match unmet {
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
            .decide_device_login(
                &visitor.caller,
                &request.sso,
                &visitor.user,
                decided,
                api.as_ref(),
                allow,
            )
            .await?;
        return Ok(BrowserReply::Page(match allow {
            true => Page::new("The device is logged in")
                .lead(format!("Continue on {name}. You can close this page.")),
            false => Page::new("Refused").lead("The device was not logged in."),
        }));
    }
    let form = |answer: &str, submit, is_quiet| PageForm {
        to: Url::Device.into(),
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
    if let Some(api) = &api {
        section = section.item(scopes::describe_api(
            &api.api.registration.name,
            &api.scopes,
        ));
    }
    let page = Page::new(format!("Log in to {name} on another device?"))
        .section(section.form(form("allow", "Log in", false)))
        .section(PageSection::default().form(form("refuse", "Refuse", true)));
    Ok(BrowserReply::Page(page))
}

fn question(typed: &str) -> Page {
    let form = PageForm {
        to: Url::Device.into(),
        fields: vec![HtmlFormField {
            is_required: true,
            autocomplete: Some("off"),
            ..HtmlFormField::new("user_code", "Code", typed)
        }],
        submit: "Continue",
        ..PageForm::default()
    };
    let lead = "Enter the code that your device shows.";
    Page::new("Log in on another device").section(PageSection::default().lead(lead).form(form))
}
