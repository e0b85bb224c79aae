//! Calls of the API that several commands for apps share.

use quorid_api::{
    AccountName, Error, Read, Token,
    proto::{App, AppSetup, GetAppRequest, GetAppSetupRequest, ListClientSecretsRequest},
};

use crate::shared::{
    app::setup::ca_file,
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
};

pub(super) async fn get(name: &str, read: Read, context: &Context) -> CommandResult<App> {
    let request = GetAppRequest {
        name: name.to_owned(),
        read: Some(context.client.read_options(read)),
    };
    context.client.call(request).await.map_err(failure)
}

/// Reads the settings to enter in an app. `preset` may be empty.
pub(super) async fn setup(app: &App, preset: &str, context: &Context) -> CommandResult<AppSetup> {
    let request = GetAppSetupRequest {
        app: app.id.clone(),
        preset: preset.to_owned(),
        ca_file: ca_file(context),
    };
    context.client.call(request).await.map_err(failure)
}

/// Lists an app's client secrets, without their text.
pub(super) async fn secrets(app: &App, read: Read, context: &Context) -> CommandResult<Vec<Token>> {
    let request = ListClientSecretsRequest {
        app: reference(app),
        read: Some(context.client.read_options(read)),
    };
    Ok(context.client.call(request).await?.secrets)
}

/// The resource name of an app's service account.
pub(super) fn reference(app: &App) -> String {
    AccountName::meant_by(&app.id).to_string()
}

/// Converts an error, with the cause and the hints that the server has added for the command line.
pub(super) fn failure(error: Error) -> CommandFailure {
    let Error::Rejected(mut rejected) = error else {
        return error.into();
    };
    let cause = rejected.metadata.remove("cli_cause").unwrap_or_default();
    let hints = rejected.metadata.remove("cli_hints").unwrap_or_default();
    let failure = match cause.as_str() {
        "usage" => CommandFailure::usage(rejected.message),
        "input" => CommandFailure::input(rejected.message),
        "no_provider" => CommandFailure::not_found(Cause::NoProvider, rejected.message),
        _ => rejected.into(),
    };
    failure.hints(hints.lines())
}
