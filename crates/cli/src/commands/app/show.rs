//! `quorid app show`: prints an app, and the settings of its preset.
//!
//! A *preset* is an entry of the app catalog, and a *snippet* is its configuration filled in for
//! one app. The directory does not store the preset, so it is recognized from the app's registered
//! URLs.

use clap::Args;
use quorid_admin::{
    apps::{
        attribute::{APP_ADDRESS, REDIRECT_URI},
        groups::AppGroups,
        spec,
        stored::{called_apis, find, to_service, values},
    },
    model::names::Names,
};
use quorid_api::{Account, Read};
use quorid_directory::app::uses_saml;
use quorid_presets::{Snippet, SsoAppPreset};
use serde::Serialize;

use crate::shared::{
    app::{
        machine::quoted,
        record::{AppRecord, feature_level},
        saml,
        secrets::{self, SecretRecord},
        snippet::{self, Issuer},
    },
    consistency::ConsistencyOptions,
    context::Context,
    errors::{CommandFailure, CommandResult},
};

#[derive(Args, Debug)]
pub(crate) struct ShowAppArgs {
    /// Name (client ID) of the app
    name: String,
    /// Print the settings for this preset [default: the presets that match the app's URLs]
    #[arg(long, value_parser = spec::preset_names())]
    preset: Option<String>,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Serialize)]
struct Output {
    #[serde(flatten)]
    record: AppRecord,
    secrets: Vec<SecretRecord>,
    /// Names of the matching presets.
    presets: Vec<&'static str>,
    /// Empty unless exactly one preset matches.
    #[serde(flatten)]
    snippet: Snippet,
    #[serde(skip_serializing_if = "Option::is_none")]
    saml: Option<saml::Settings>,
}

pub(super) async fn run(args: ShowAppArgs, context: &Context) -> CommandResult {
    let read = args.read.read(context)?;
    let app = find(&args.name, read, &context.client).await?;
    let access = AppGroups::read(&context.client, read).await?;
    let secrets = secrets::list(&app, read, context).await?;
    let url = values(&app, APP_ADDRESS).first();
    let url = url
        .and_then(|url| spec::parse_url(url).ok())
        .unwrap_or_default();
    let presets = presets(&app, &url, args.preset.as_deref())?;
    // Reading the issuer requires an admin and a quorum, so a failure is an error only with
    // `--preset`. Otherwise the app is shown without snippets.
    let issuer = if args.preset.is_some() {
        Some(Issuer::read(context).await?)
    } else if !presets.is_empty() && matches!(read, Read::Linearizable) {
        Issuer::read(context).await.ok()
    } else {
        None
    };
    let fill = |preset: &&SsoAppPreset| Some(issuer.as_ref()?.fill(preset, &app, &url, ""));
    let snippets: Vec<_> = presets.iter().filter_map(fill).collect();
    let presets: Vec<_> = presets.iter().map(|preset| preset.name).collect();
    let names = Names::read(&context.client, read).await?;
    let apis = called_apis(&app, read, &names, &context.client).await?;
    let mut saml = None;
    if uses_saml(&to_service(&app)) && matches!(read, Read::Linearizable) {
        let sso = context.client.sso().await.ok();
        saml = sso.and_then(|sso| saml::Settings::for_app(&app, &sso));
    }
    let level = feature_level(&context.client).await;
    let record = AppRecord::new(app, &access, &apis, level);
    let mut rows = record.rows(&secrets);
    rows.push("fits --preset", &presets.join(", "));
    let mut text = rows.to_text();
    let advice = record.tried_uri_advice();
    text.extend(advice.map(|advice| format!("\n\n{advice}")));
    text.extend(snippets.iter().map(snippet::to_text));
    text.extend(saml.iter().map(|saml| format!("\n\n{}", saml.to_text())));
    // The JSON output has a snippet only if there is exactly one.
    let [snippet] = <[Snippet; 1]>::try_from(snippets).unwrap_or_default();
    let output = Output {
        record,
        secrets,
        presets,
        snippet,
        saml,
    };
    context.show(&output, text)
}

/// Returns the presets that match the app. Fails if the `requested` one does not.
fn presets(
    app: &Account,
    url: &str,
    requested: Option<&str>,
) -> CommandResult<Vec<&'static SsoAppPreset>> {
    let name = app.login_name.as_str();
    let mut presets = SsoAppPreset::matching(name, url, values(app, REDIRECT_URI), requested);
    if uses_saml(&to_service(app)) {
        presets.clear();
    }
    if presets.is_empty()
        && let Some(requested) = requested
    {
        let why = format!("the URLs of the app `{name}` do not match the preset {requested}");
        let hint = format!(
            "quorid app modify {} --preset {requested} --url https://app.example.org",
            quoted(name)
        );
        return Err(CommandFailure::usage(why).hint(hint));
    }
    Ok(presets)
}
