//! Usernames that stay reserved for their last owner.

use quorid_api::{Client, Error, Reason};

/// Frees a username that was just given up. Succeeds if the name is not reserved.
pub async fn free(client: &Client, username: &str) -> Result<(), Error> {
    match client.free_name(username, None).await {
        Err(Error::Rejected(why)) if why.reason == Reason::NotReserved => Ok(()),
        freed => freed,
    }
}
