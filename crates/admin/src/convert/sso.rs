//! Conversion of the configuration of single sign-on between gRPC messages and types of the
//! directory.

use quorid_api::proto;
use quorid_directory::{SiteText, SsoSigningKey};
use quorid_frontend::Frontend;
use quorid_oidc::{JwtVerificationKey, OidcIssuerUrl};
use quorid_service::{
    AppIconChange, LoginPageAppearanceChange, Preview, PreviewRequest, SiteUpdate,
    SsoConfigurationOverview, SsoUpdate,
};

use super::{RequestError, account_name, free_json::to_struct, timestamp};

/// Converts a gRPC request to change the configuration of single sign-on.
pub(crate) fn sso_change(request: proto::ChangeSsoRequest) -> Result<SsoUpdate, RequestError> {
    let mut appearance =
        LoginPageAppearanceChange::parse(request.name, request.color, request.logo)?
            .with_dark_logo(request.dark_logo)?;
    for proto::SiteText { name, value } in request.texts {
        let text = SiteText::from_name(&name)
            .ok_or_else(|| RequestError::Message(format!("unknown site text `{name}`")))?;
        appearance = appearance.with_text(text, &value)?;
    }
    Ok(SsoUpdate {
        issuer: match request.issuer.as_str() {
            "" => None,
            text => Some(OidcIssuerUrl::normalize(text)?),
        },
        replaces_issuer: request.replace_issuer,
        appearance,
        site: SiteUpdate::default(),
        app_icon: request.app_icon.map(app_icon).transpose()?,
        renews_keys: request.renew_keys,
        renewal_request: None,
        expected_version: None,
        saml_keys_min: request.saml_keys_min as usize,
        removed_saml_key: request.remove_saml_key,
    })
}

fn app_icon(icon: proto::AppIcon) -> Result<AppIconChange, RequestError> {
    let not_an_id = |_| RequestError::AccountName("app_id is not an account ID".to_owned());
    let app = icon.app_id.parse().map_err(not_an_id)?;
    Ok(AppIconChange::parse(app, icon.image)?)
}

/// Converts the configuration of single sign-on to a gRPC message, without the private keys.
pub(crate) fn sso_configuration(
    sso: SsoConfigurationOverview,
    frontend: &Frontend,
) -> proto::SsoConfiguration {
    let open_access = frontend.shared.access.anonymous_can_write();
    let server_url = frontend.url().unwrap_or_default();
    let Some(configuration) = sso.configuration else {
        return proto::SsoConfiguration {
            open_access,
            server_url,
            ..Default::default()
        };
    };
    let apps = configuration.appearance.app_icons.keys();
    let texts = configuration.appearance.texts.into_iter();
    proto::SsoConfiguration {
        texts: texts
            .map(|(text, value)| proto::SiteText {
                name: text.as_str().to_owned(),
                value,
            })
            .collect(),
        dark_logo: configuration.appearance.dark_logo,
        apps_with_icon: apps.map(ToString::to_string).collect(),
        issuer: configuration.issuer,
        keys: configuration.keys.iter().map(signing_key).collect(),
        saml_keys: configuration.saml_keys.iter().map(saml_key).collect(),
        name: configuration.appearance.name,
        color: configuration.appearance.color,
        logo: configuration.appearance.logo,
        ready: sso.has_secret,
        open_access,
        server_url,
    }
}

fn saml_key(key: &SsoSigningKey) -> proto::SsoSigningKey {
    proto::SsoSigningKey {
        id: quorid_saml::Certificate(key.public.clone()).id(),
        ..signing_key(key)
    }
}

fn signing_key(key: &SsoSigningKey) -> proto::SsoSigningKey {
    let public = JwtVerificationKey::from_bytes(&key.public);
    proto::SsoSigningKey {
        id: public.map(|key| key.id().to_owned()).unwrap_or_default(),
        algorithm: key.algorithm.clone(),
        publish_time: Some(timestamp(key.published)),
        sign_time: key.signs_from.map(timestamp),
        replace_time: key.replaced.map(timestamp),
    }
}

/// Converts a gRPC request for a preview of claims.
pub(crate) fn preview_request(
    request: proto::PreviewClaimsRequest,
) -> Result<PreviewRequest, RequestError> {
    let app = account_name(&request.app)?;
    let account = match request.account.as_str() {
        "" => app.clone(),
        name => account_name(name)?,
    };
    Ok(PreviewRequest {
        app,
        account,
        scope: request.scope,
        resource: request.resource,
    })
}

pub(crate) fn claims_preview(preview: Preview) -> proto::ClaimsPreview {
    let json = |claims| serde_json::Value::Object(claims).to_string();
    proto::ClaimsPreview {
        refusal: preview.refusal.unwrap_or_default(),
        requirements: preview.requirements,
        assertion: preview.assertion.clone().map(to_struct),
        id_token: preview.id_token.clone().map(to_struct),
        access_token: preview.access_token.clone().map(to_struct),
        assertion_json: preview.assertion.map(json).unwrap_or_default(),
        id_token_json: preview.id_token.map(json).unwrap_or_default(),
        access_token_json: preview.access_token.map(json).unwrap_or_default(),
    }
}
