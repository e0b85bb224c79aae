//! `quorid whoami`: verifies the current credentials, and shows whose they are.

use quorid_api::{AccountName, Read, Reason};
use serde_json::json;

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    login::Login,
    run::NoArgs,
    terminal::escape,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid whoami

Fails with exit code 4 if there are no valid credentials, or 2 if no server is configured either.";

pub(crate) async fn run(_: NoArgs, context: &Context) -> CommandResult {
    if !context.is_authenticated {
        let failure = CommandFailure::denied(Reason::LoginNeeded, "you are not logged in");
        return Err(failure.hint("quorid login URL"));
    }
    let username = verify(context).await?;
    let credential = match (&context.login, context.credentials()) {
        (Some(_), _) => "login",
        (None, Some(credentials)) if credentials.login_name.is_empty() => "token",
        (None, Some(_)) => "password",
        (None, None) => "certificate",
    };
    let urls = context.urls();
    let url = urls.first().map(String::as_str).unwrap_or_default();
    let expire_time = context.login.as_ref().map(Login::expire_time);
    let unnamed = if context.credentials().is_some() {
        "an account"
    } else {
        "an admin"
    };
    let name = username.as_deref().unwrap_or(unnamed);
    let text = match &expire_time {
        Some(time) => format!("{name} at {url}, logged in until {time}"),
        None => format!("{name} at {url}, with a {credential}"),
    };
    let json = json!({
        "username": username,
        "url": url,
        "credential": credential,
        "expire_time": expire_time,
    });
    context.out.result(&json, escape(&text))
}

/// Verifies the credentials, and returns their username if the client can find it.
async fn verify(context: &Context) -> CommandResult<Option<String>> {
    let username = match context.username().await {
        // The API token is valid, but only a role allows the search for its owner.
        Err(failure) if failure.cause == Cause::Reason(Reason::NotPermitted) => return Ok(None),
        username => username?,
    };
    // Finding the username may not have needed a request.
    let client = &context.client;
    if let Some(username) = &username {
        let name = AccountName::Login(username.clone());
        client.get_account(&name, Read::Linearizable).await?;
    } else {
        client.certificates().await?;
    }
    Ok(username)
}
