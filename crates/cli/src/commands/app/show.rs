//! `quorid app list` and `show`.

use std::collections::{BTreeMap, HashMap};

use clap::Args;
use futures_util::TryStreamExt as _;
use prost_types::{ListValue, value::Kind};
use quorid_admin::json::Json;
use quorid_api::{
    Read, Token,
    proto::{App, AppSetup, ListAppsRequest},
};
use quorid_directory::client::TriedAddress;
use quorid_lab::table::{TextColumn, TextTable};
use serde::Serialize;

use super::api;
use crate::shared::{
    app::{outcome::assigned_to, setup},
    consistency::ConsistencyOptions,
    context::Context,
    creator,
    errors::CommandResult,
    record::{Fields, day, if_empty, prefixed, time, with_remark},
};

/// Columns of `quorid app list`.
const COLUMNS: &[TextColumn<App>] = &[
    ("name", |app| app.name.clone()),
    ("display name", |app| {
        if_empty(&app.display_name, "-").into()
    }),
    ("url", |app| {
        if_empty(&app.url, if_empty(&app.api, "-")).into()
    }),
    ("assigned to", assigned_to),
];

/// Fields that `quorid app show` leaves out of its text, or prints in another form.
const OMITTED: &[&str] = &[
    "groups",
    "everybody",
    "scopes",
    "roles",
    "keys",
    "needs_secret",
    "create_time",
    "update_time",
    "allowed_flows",
    "warnings",
];

#[derive(Args, Debug)]
pub(crate) struct ShowAppArgs {
    /// Name (client ID) of the app
    name: String,
    /// Print the settings for this preset [default: the preset that matches the app's URLs]
    #[arg(long)]
    preset: Option<String>,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Serialize)]
struct Output<'a> {
    #[serde(flatten)]
    app: Json<'a, App>,
    secrets: Vec<Json<'a, Token>>,
    #[serde(flatten)]
    setup: Json<'a, AppSetup>,
}

pub(super) async fn list(read: ConsistencyOptions, context: &Context) -> CommandResult {
    let request = ListAppsRequest {
        read: Some(context.client.read_options(read.read(context)?)),
        ..ListAppsRequest::default()
    };
    let apps: Vec<App> = context.client.list(request).try_collect().await?;
    context
        .out
        .warn_all(apps.iter().flat_map(|app| &app.warnings));
    if context.out.is_json() {
        return context.out.messages(&apps, &[]);
    }
    context
        .out
        .line(TextTable::from_items(&apps, COLUMNS).to_string())
}

pub(super) async fn run(args: ShowAppArgs, context: &Context) -> CommandResult {
    let read = args.read.read(context)?;
    let app = api::get(&args.name, read, context).await?;
    context.out.warn_all(&app.warnings);
    let secrets = api::secrets(&app, read, context).await?;
    // The settings require an admin and a quorum, so a failure is an error only with `--preset`.
    let mut settings = match &args.preset {
        Some(preset) => api::setup(&app, preset, context).await?,
        None if read == Read::Linearizable => {
            api::setup(&app, "", context).await.unwrap_or_default()
        }
        None => AppSetup::default(),
    };
    setup::insert_secret(&mut settings, "");
    let mut rows = Fields::from_message(&app, OMITTED);
    rows.push("allowed flows", &app.allowed_flows.join(", "));
    rows.push("assigned to", &assigned_to(&app));
    add_grants(&mut rows, &app);
    let is_lenient = !app.saml_entity.is_empty() && !app.saml_strict();
    rows.push_if(is_lenient, "saml strict", "no");
    for secret in &secrets {
        rows.push("client secret", &describe_secret(secret));
    }
    rows.push("fits --preset", &settings.presets.join(", "));
    let text = rows.to_text() + &tried_uri_advice(&app) + &setup::to_text(&settings);
    let output = Output {
        app: Json(&app),
        secrets: secrets.iter().map(Json).collect(),
        setup: Json(&settings),
    };
    context.show(&output, text)
}

/// Adds the scopes of an API and the roles of an app to its text.
pub(super) fn add_grants(rows: &mut Fields, app: &App) {
    let mut add = |title: &str, grants: &HashMap<String, ListValue>| {
        let sorted: BTreeMap<_, _> = grants.iter().collect();
        for (name, groups) in sorted {
            let mut names = Vec::new();
            for group in &groups.values {
                if let Some(Kind::StringValue(group)) = &group.kind {
                    names.push(group.as_str());
                }
            }
            let names = names.join(", ");
            let names = if_empty(&names, "no group");
            rows.push(title, &format!("{name}, granted by {names}"));
        }
    };
    add("API scope", &app.scopes);
    add("role", &app.roles);
}

/// Describes a client secret in one line.
fn describe_secret(secret: &Token) -> String {
    let name = with_remark(&secret.id, &secret.label);
    let created = time(secret.create_time);
    let creator = secret.creator.as_ref().map(creator::describe);
    let creator = prefixed(" by ", &creator.unwrap_or_default());
    let expires = prefixed(", expires ", day(&time(secret.expire_time)));
    let used = prefixed("last used ", day(&time(secret.last_use_day)));
    let used = if_empty(&used, "never used");
    format!(
        "{name}, created {}{creator}{expires}, {used}",
        day(&created)
    )
}

/// Returns a paragraph about how to allow the rejected URIs that requests for the app contained.
/// Empty if there are none.
fn tried_uri_advice(app: &App) -> String {
    let name = &app.name;
    let counts = [app.tried_redirect_uris.len(), app.tried_logout_uris.len()];
    if counts == [0, 0] {
        return String::new();
    }
    let mut advice = format!(
        "\n\nanyone can add a URL to this list, so accept only URLs that belong to the app: \
        quorid app modify {name} --redirect-uri URI, or --logout-uri URI"
    );
    if counts.contains(&TriedAddress::LISTED_MAX) {
        advice += &format!(
            "\nthe list is full; to clear it: quorid modify {name} --clear tried_redirect_uri \
            --clear tried_logout_uri"
        );
    }
    advice
}
