//! `quorid token`: creates, lists and revokes the tokens that apps use instead of passwords.

use std::{process::ExitCode, time::Duration};

use clap::{Args, Subcommand, ValueEnum};
use futures_util::stream;
use quorid_admin::json::Json;
use quorid_api::{NewToken, Token, TokenName, proto::Session};
use quorid_directory::PresentedToken;
use quorid_lab::table::TextColumn;

use crate::shared::{
    consistency::ConsistencyOptions,
    context::Context,
    creator,
    errors::CommandResult,
    options::{ConnectionOptions, value_name},
    record::{day, if_empty, time},
    run::{ClientArgs, client},
    terminal::escape,
};

const CREATE_EXAMPLES: &str = "\
Examples:
  quorid token create gitea > gitea.token    the token is shown only once, and no server stores it
  quorid token create gitea --scope write --expires 90d --label \"host web1\"
  quorid token create gitea --output json | jq -r .token

A client sends the token either as its password (also in an LDAP bind) or in an `Authorization: Bearer` header.";

const LIST_EXAMPLES: &str = "\
Examples:
  quorid token list                          the tokens of all accounts
  quorid token list gitea
  quorid token list ana --sessions           browser sessions and app logins
  quorid token list --output json | jq -r 'select(.last_use_day == null).id'";

const REVOKE_EXAMPLES: &str = "\
Examples:
  quorid token revoke 3f9c2a7b1d0e4c55       by its ID, as shown by `quorid token list`
  quorid token revoke --all gitea            all tokens of the account
  quorid token revoke --sessions ana         signs the user out everywhere; API tokens stay valid

Once the command has succeeded, all servers reject the token. The API tokens and client secrets that it
created stay valid, and the command lists them.";

#[derive(Debug, Subcommand)]
pub(crate) enum AccessTokenSubcommand {
    /// Creates an API token for an account, and prints it once
    #[command(after_help = CREATE_EXAMPLES)]
    Create(ClientArgs<CreateTokenArgs>),
    /// Lists tokens with their account, scope and last use
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<ListTokensArgs>),
    /// Revokes tokens, so that clients can no longer log in with them
    #[command(after_help = REVOKE_EXAMPLES)]
    Revoke(ClientArgs<RevokeTokensArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct CreateTokenArgs {
    /// Username of the account that the token is for, such as a service account
    account: String,
    /// Type of access that the token grants
    #[arg(long, value_enum, default_value = "read")]
    scope: TokenScope,
    /// Lifetime of the token, such as 90d or 12h [default: until it is revoked]
    #[arg(long, value_name = "TIME", value_parser = lifetime)]
    expires: Option<Duration>,
    /// Label for the token, such as the name of the host that uses it
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    label: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum TokenScope {
    /// Allow read-only access to the directory, for apps that log users in
    Read,
    /// Allow everything that the account can do, for apps that change accounts
    Write,
}

#[derive(Args, Debug)]
pub(crate) struct ListTokensArgs {
    /// Username of the account whose tokens to list [default: all accounts]
    account: Option<String>,
    /// List the user's browser sessions and app logins instead of API tokens
    #[arg(long, requires = "account")]
    sessions: bool,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Args, Debug)]
pub(crate) struct RevokeTokensArgs {
    /// IDs of the tokens or sessions to revoke, as shown by `quorid token list`
    #[arg(value_name = "ID", required_unless_present_any = ["all", "sessions"])]
    ids: Vec<String>,
    /// Revoke all tokens and sessions of this account
    #[arg(long, value_name = "USERNAME", conflicts_with = "ids")]
    all: Option<String>,
    /// Revoke all browser sessions and app logins of this user, but no API tokens
    #[arg(long, value_name = "USERNAME", conflicts_with_all = ["ids", "all"])]
    sessions: Option<String>,
}

impl AccessTokenSubcommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Create(c) => client(outer, c, create),
            Self::List(c) => client(outer, c, list),
            Self::Revoke(c) => client(outer, c, revoke),
        }
    }
}

async fn create(args: CreateTokenArgs, context: &Context) -> CommandResult {
    let new = NewToken {
        scope: value_name(&args.scope),
        label: args.label,
        lifetime: args.expires,
        ..NewToken::of(context.user(&args.account).await?)
    };
    let created = context.client.create_token(new).await?;
    let id = created.token.as_ref().map_or("", |token| &token.id);
    context.out.note(&format!(
        "this token is shown only once; `quorid token revoke {id}` revokes it"
    ));
    context.show(&Json(&created), escape(&created.text).into_owned())
}

/// Columns of `quorid token list`. They show only the day of each time.
const COLUMNS: &[TextColumn<Token>] = &[
    ("id", |token| token.id.clone()),
    ("username", |token| token.login_name.clone()),
    ("scope", |token| token.scope.clone()),
    ("label", |token| token.label.clone()),
    ("created", |token| {
        if_empty(day(&time(token.create_time)), "-").into()
    }),
    ("expires", |token| {
        if_empty(day(&time(token.expire_time)), "never").into()
    }),
    ("last used", |token| {
        if_empty(day(&time(token.last_use_day)), "never").into()
    }),
    ("created by", |token| {
        token
            .creator
            .as_ref()
            .map_or("-".to_owned(), creator::describe)
    }),
];

/// Columns of `quorid token list --sessions`.
const SESSION_COLUMNS: &[TextColumn<Session>] = &[
    ("id", |session| session.id.clone()),
    ("browser", |session| if_empty(&session.browser, "-").into()),
    ("app", |session| if_empty(&session.app, "-").into()),
    ("IP address", |session| {
        if_empty(&session.ip_address, "-").into()
    }),
    ("created", |session| day(&time(session.create_time)).into()),
    ("last used", |session| {
        day(&time(session.last_use_time)).into()
    }),
];

async fn list(args: ListTokensArgs, context: &Context) -> CommandResult {
    let read = args.read.read(context)?;
    let account = match &args.account {
        Some(account) => Some(context.user_at(account, read).await?),
        None => None,
    };
    if args.sessions
        && let Some(user) = &account
    {
        let sessions = context.client.sessions(user, read).await?;
        let sessions = stream::iter(sessions.into_iter().map(Ok));
        return context.out.table(sessions, SESSION_COLUMNS).await;
    }
    let tokens = context.client.tokens(account.as_ref(), read);
    context.out.table(tokens, COLUMNS).await
}

async fn revoke(args: RevokeTokensArgs, context: &Context) -> CommandResult {
    if let Some(name) = &args.sessions {
        let user = context.user(name).await?;
        context.client.revoke_all_sessions(&user, None).await?;
        let what = format!("all sessions of {name}");
        return context.report("revoked", &what, format!("revoked {what}"));
    }
    let ids = args.ids.iter().map(|id| parse_id(id));
    let selections = match args.all {
        Some(account) => vec![TokenName::Of(context.user(&account).await?)],
        None => ids.map(TokenName::Id).collect(),
    };
    for tokens in selections {
        context.client.revoke_tokens(&tokens, None).await?;
        let what = match &tokens {
            TokenName::Id(id) => id.clone(),
            TokenName::Of(account) => format!("all tokens of {account}"),
        };
        context.report("revoked", &what, format!("revoked {what}"))?;
        creator::list_created(&tokens, context).await;
    }
    Ok(())
}

/// Parses the id of an access token or a client secret. Also accepts the whole token, so that users
/// can revoke one that has leaked.
pub(crate) fn parse_id(text: &str) -> String {
    PresentedToken::parse(text).map_or_else(|| text.to_owned(), |token| token.id.to_string())
}

/// Parses the lifetime of an access token or a password reset link, such as `90d` or `12h`.
pub(crate) fn lifetime(text: &str) -> Result<Duration, String> {
    let lifetime = humantime::parse_duration(text).map_err(|_| {
        format!("`{text}` is not a duration: use a value such as 90d, 12h or 30min")
    })?;
    match lifetime.as_secs() {
        0 => Err(format!("`{text}` is less than a second")),
        _ => Ok(lifetime),
    }
}

#[cfg(test)]
mod tests {
    use quorid_directory::{TokenId, TokenSecret};

    use super::*;

    #[test]
    fn a_token_is_revoked_by_its_id_or_its_whole_text() {
        let id = TokenId::from_bytes([0x3f; 8]);
        let text = TokenSecret::new([1; 32]).text(id);
        let expected = "3f3f3f3f3f3f3f3f";
        assert_eq!(parse_id("3f3f3f3f3f3f3f3f"), expected);
        assert_eq!(parse_id(&text), expected);
    }

    #[test]
    fn lifetimes_are_read_as_people_write_them() {
        for (text, seconds) in [("90d", 7_776_000), ("12h", 43_200), ("1year", 31_557_600)] {
            assert_eq!(lifetime(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        for text in ["", "90", "soon", "10ms", "0s"] {
            assert!(lifetime(text).is_err(), "{text}");
        }
    }
}
