//! Usernames that stay reserved for their last owner.

use quorid_api::{Client, Error, Reason};

/// Lets another account have a name that was just given up. A site that reserves no names has
/// nothing to free.
pub async fn free(client: &Client, username: &str) -> Result<(), Error> {
    match client.free_name(username, None).await {
        Err(Error::Rejected(why)) if why.reason == Reason::NotReserved => Ok(()),
        freed => freed,
    }
}
