//! The client secrets of an app, without their text.

use futures_util::TryStreamExt as _;
use quorid_admin::json;
use quorid_api::{Account, AccountName, Read, Token, proto::TokenCreator};
use serde::{Serialize, Serializer};

use crate::shared::{
    context::Context,
    creator,
    errors::CommandResult,
    record::{day, prefixed, time, with_remark},
};

/// Properties of a client secret, without its text.
#[derive(Debug, Serialize)]
pub(crate) struct SecretRecord {
    pub(crate) id: String,
    label: String,
    create_time: String,
    /// Time at which the client secret expires. Empty if it does not expire.
    expire_time: String,
    /// Day on which the client secret was last used. Empty if it was never used.
    last_use_day: String,
    #[serde(serialize_with = "serialize_creator")]
    creator: Option<TokenCreator>,
}

fn serialize_creator<S: Serializer>(
    creator: &Option<TokenCreator>,
    out: S,
) -> Result<S::Ok, S::Error> {
    creator.as_ref().map(json::Json).serialize(out)
}

impl From<Token> for SecretRecord {
    fn from(token: Token) -> Self {
        Self {
            id: token.id,
            label: token.label,
            create_time: time(token.create_time),
            expire_time: time(token.expire_time),
            last_use_day: time(token.last_use_day),
            creator: token.creator,
        }
    }
}

impl SecretRecord {
    /// Describes the client secret in one line.
    pub(crate) fn to_text(&self) -> String {
        let name = with_remark(&self.id, &self.label);
        let expires = prefixed(", expires ", day(&self.expire_time));
        let used = match self.last_use_day.as_str() {
            "" => "never used".to_owned(),
            time => format!("last used {}", day(time)),
        };
        let created = day(&self.create_time);
        let creator = self.creator.as_ref().map(creator::describe);
        let creator = prefixed(" by ", &creator.unwrap_or_default());
        format!("{name}, created {created}{creator}{expires}, {used}")
    }
}

/// Reads the client secrets of an app, without their text.
pub(crate) async fn list(
    app: &Account,
    read: Read,
    context: &Context,
) -> CommandResult<Vec<SecretRecord>> {
    let name = AccountName::meant_by(&app.id);
    let secrets = context.client.client_secrets(Some(&name), read);
    Ok(secrets.map_ok(Token::into).try_collect().await?)
}
