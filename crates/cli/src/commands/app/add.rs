//! `quorid app create` and `modify`: register or change one app, and print its settings.

use std::{mem::take, path::Path};

use clap::Args;
use prost_types::FieldMask;
use quorid_admin::{
    Change, Effect,
    apps::{
        access::sentences,
        keys,
        metadata::{Source, redirect_hosts},
    },
    json::Json,
};
use quorid_api::{
    Read,
    proto::{
        App, AppKind, AppSetup, CreateAppRequest, CreateClientSecretRequest, UpdateAppRequest,
    },
};
use quorid_directory::app::Kind;
use quorid_saml::ServiceProvider;
use serde::Serialize;

use super::{api, show::add_grants};
use crate::shared::{
    app::{
        outcome::{Outcome, assigned_to, change_lines},
        setup,
    },
    context::Context,
    errors::{CommandResult, IntoCommandFailure as _},
    files::LocalFiles,
    flags::Flags,
    record::Fields,
};

#[derive(Args, Debug)]
pub(crate) struct AddAppArgs {
    /// Name of the app, which becomes its client ID
    name: String,
    #[command(flatten)]
    flags: Flags<App>,
    /// Change nothing, and print what would be done
    #[arg(long, display_order = 998)]
    dry_run: bool,
}

#[derive(Serialize)]
struct Output<'a> {
    #[serde(flatten)]
    app: Json<'a, App>,
    outcome: &'static str,
    /// Absent in a dry run.
    #[serde(flatten)]
    setup: Option<Json<'a, AppSetup>>,
    /// Empty unless the command has generated one.
    client_secret: &'a str,
}

pub(super) async fn create(args: AddAppArgs, context: &Context) -> CommandResult {
    let (requested, _) = read_flags(&args).await?;
    let request = CreateAppRequest {
        app: Some(requested.clone()),
        resume: true,
        dry_run: args.dry_run,
        ..CreateAppRequest::default()
    };
    let app = context.client.call(request).await.map_err(api::failure)?;
    report(&requested, &app, Effect::Created, args.dry_run, context).await
}

pub(super) async fn modify(args: AddAppArgs, context: &Context) -> CommandResult {
    let (requested, given) = read_flags(&args).await?;
    let request = UpdateAppRequest {
        name: args.name,
        app: Some(requested.clone()),
        update_mask: Some(given),
        add: true,
        replace: args.flags.replaced(),
        dry_run: args.dry_run,
        ..UpdateAppRequest::default()
    };
    let app = context.client.call(request).await.map_err(api::failure)?;
    report(&requested, &app, Effect::Updated, args.dry_run, context).await
}

/// Returns the requested options, and the names of their fields.
async fn read_flags(args: &AddAppArgs) -> CommandResult<(App, FieldMask)> {
    let (mut app, mut given) = args.flags.read()?;
    app.name.clone_from(&args.name);
    if given.paths.iter().any(|field| field == "preset") {
        // `--preset ''` turns off the preset with the app's name.
        app.preset.get_or_insert_default();
    }
    // The files are parsed here, so that a private key never leaves this host.
    for path in take(&mut app.keys) {
        app.keys.extend(keys::read(Path::new(&path), &LocalFiles)?);
    }
    if !app.metadata.is_empty() {
        // A server would reject a huge file without naming the limit for metadata.
        ServiceProvider::parse(&app.metadata).or_cannot_read("the metadata")?;
    }
    if !app.document.is_empty() && app.document_content.is_empty() {
        let source = Source::new(&app.document, None)?;
        app.document_content = source.fetch(&LocalFiles).await?;
        given.paths.push("document_content".to_owned());
    }
    Ok((app, given))
}

/// Prints the response to a write, and gives the app a client secret if it needs one. `intended` is
/// the effect to report after a retry, whose response has no plan.
async fn report(
    requested: &App,
    app: &App,
    intended: Effect,
    dry_run: bool,
    context: &Context,
) -> CommandResult {
    let plan = app.plan.clone().unwrap_or_default();
    context.out.warn_all(&plan.warnings);
    let effect = match plan.items.first() {
        None if app.plan.is_none() => intended,
        None => Effect::Unchanged,
        Some(item) if item.action == "create" => Effect::Created,
        Some(_) => Effect::Updated,
    };
    let changes = plan.items.into_iter().flat_map(|item| item.changes);
    let changes = changes.map(|change| Change {
        name: change.name,
        old: change.old,
        new: change.new,
    });
    let changes: Vec<_> = changes.collect();
    let hosts = if requested.document.is_empty() {
        Vec::new()
    } else {
        redirect_hosts(&app.redirect_uris)
    };
    let outcome = Outcome {
        name: &app.name,
        kind: match app.kind() {
            AppKind::App | AppKind::Unspecified => Kind::App,
            AppKind::Api => Kind::Api,
            AppKind::M2m => Kind::Machine,
        },
        effect,
        changes: &changes,
        assigned_to: assigned_to(app),
        redirect_hosts: &hosts,
    };
    if !dry_run {
        return finish(app, requested.preset(), &outcome, context).await;
    }
    let output = Output {
        app: Json(app),
        outcome: outcome.as_str(),
        setup: None,
        client_secret: "",
    };
    context.show(&output, outcome.to_dry_run_text())?;
    if !context.out.is_json() {
        for sentence in sentences(plan.access.unwrap_or_default()) {
            context.out.note(&sentence);
        }
    }
    Ok(())
}

/// Gives a saved app a client secret if it needs one, and prints the settings to enter in it.
async fn finish(
    app: &App,
    preset: &str,
    outcome: &Outcome<'_>,
    context: &Context,
) -> CommandResult {
    // This comes first, so that nothing can fail between creating and printing the secret.
    let mut settings = api::setup(app, preset, context).await?;
    let mut secret = String::new();
    let mut shown = app.clone();
    if app.needs_secret
        && api::secrets(app, Read::Linearizable, context)
            .await?
            .is_empty()
    {
        let request = CreateClientSecretRequest {
            app: api::reference(app),
            ..CreateClientSecretRequest::default()
        };
        secret = context.client.call(request).await?.secret;
        // The secret has changed the version, so a request with this etag would fail.
        shown.etag.clear();
    }
    setup::insert_secret(&mut settings, &secret);
    let mut text = outcome.to_text();
    if outcome.effect == Effect::Updated {
        text += &change_lines(outcome.changes);
    }
    if settings.saml.is_none() {
        text += &format!("\n\n{}", oauth_rows(app, &settings, &secret).to_text());
    }
    text += &setup::to_text(&settings);
    let output = Output {
        app: Json(&shown),
        outcome: outcome.as_str(),
        setup: Some(Json(&settings)),
        client_secret: &secret,
    };
    context.show(&output, text)?;
    if !secret.is_empty() {
        context.out.note(&format!(
            "the client secret is shown only once; `quorid app secret {}` generates another one",
            app.name
        ));
    }
    Ok(())
}

fn oauth_rows(app: &App, setup: &AppSetup, secret: &str) -> Fields {
    let mut rows = Fields::default();
    rows.push("issuer", &setup.issuer);
    rows.push("discovery URL", &setup.discovery_url);
    if !app.api.is_empty() {
        rows.push("audience", &app.api);
        rows.push("JWKS URL", &setup.jwks_url);
        rows.push("introspection URL", &setup.introspection_url);
    }
    rows.push_if(!app.calls.is_empty(), "token URL", &setup.token_url);
    rows.push("client id", &app.client_id);
    rows.push("client secret", &describe_secret(app, secret));
    rows.push("scopes", &setup.login_scopes);
    rows.all("redirect URI", &app.redirect_uris);
    rows.all("resource", &setup.resources);
    add_grants(&mut rows, app);
    rows
}

fn describe_secret(app: &App, secret: &str) -> String {
    if !secret.is_empty() {
        secret.to_owned()
    } else if app.needs_secret {
        format!("exists; `quorid app secret {}` adds another one", app.name)
    } else if app.public() {
        "none: the app is public".to_owned()
    } else if app.workloads.is_empty() {
        "none needed: the app has a client key".to_owned()
    } else {
        "none needed: the app presents a token from its identity provider".to_owned()
    }
}
