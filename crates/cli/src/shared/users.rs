//! Finds the user that an argument names: by username, email address or UUID.

use std::pin::pin;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{AccountKinds, AccountName, Error, MemberName, Read, Reason};

use super::{context::Context, errors::CommandResult};

/// Number of lookups that run at once.
const IN_FLIGHT: usize = 16;

impl Context {
    /// Resolves an argument that names a user. Usernames take precedence, because a username may
    /// look like another user's email address.
    pub(crate) async fn user(&self, text: &str) -> CommandResult<AccountName> {
        self.user_at(text, Read::Linearizable).await
    }

    /// Like [`user`](Self::user), with the consistency of the command's own read.
    pub(crate) async fn user_at(&self, text: &str, read: Read) -> CommandResult<AccountName> {
        let name = AccountName::meant_by(text);
        if !text.contains('@') {
            return Ok(name);
        }
        match self.by_email(text, read).await {
            Ok(id) => Ok(id.map_or(name, |id| AccountName::meant_by(&id))),
            // A client may be allowed to run the command, but not to search.
            Err(Error::Rejected(_)) => Ok(name),
            Err(error) => Err(error.into()),
        }
    }

    /// Resolves the members that are given by email address.
    pub(crate) async fn members(&self, members: Vec<MemberName>) -> CommandResult<Vec<MemberName>> {
        let resolved = stream::iter(members).map(async |member| match member {
            MemberName::Account(AccountName::Login(text)) => {
                self.user(&text).await.map(MemberName::Account)
            }
            MemberName::Account(_) | MemberName::Group(_) => Ok(member),
        });
        resolved.buffered(IN_FLIGHT).try_collect().await
    }

    /// The id of the account with this email address, unless the address is a username.
    async fn by_email(&self, address: &str, read: Read) -> Result<Option<String>, Error> {
        let username = AccountName::Login(address.to_owned());
        match self.client.get_account(&username, read).await {
            Ok(_) => return Ok(None),
            // No account has this username, so search for the email address.
            Err(Error::Rejected(why))
                if matches!(
                    why.reason,
                    Reason::AccountNotFound | Reason::InvalidLoginName
                ) => {}
            Err(error) => return Err(error),
        }
        let quoted = address.replace('\\', "\\\\").replace('"', "\\\"");
        let filter = format!("mail=\"{quoted}\"");
        let found = self
            .client
            .accounts_of(AccountKinds::Unspecified, &filter, read);
        Ok(pin!(found).try_next().await?.map(|account| account.id))
    }
}
