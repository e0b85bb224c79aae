//! Usernames that stay reserved for their last owner.

use quorid_api::{Client, Error, Reason, proto::FreeNameRequest};

/// Frees a username that was just given up. Succeeds if the name is not reserved.
pub async fn free(client: &Client, username: &str) -> Result<(), Error> {
    let request = FreeNameRequest {
        login_name: username.to_owned(),
        ..FreeNameRequest::default()
    };
    match client.call(request).await {
        Err(Error::Rejected(why)) if why.reason == Reason::NotReserved => Ok(()),
        freed => freed,
    }
}
