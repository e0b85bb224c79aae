//! Finds the provider that a spec names.

use quorid_api::{Client, Provider};

use crate::{Error, ErrorKind, Result};

/// Reads the provider with this name, which must exist.
pub async fn find(name: &str, client: &Client) -> Result<Provider> {
    let found = client
        .providers(Some(name))
        .await?
        .pop()
        .filter(|_| !name.is_empty());
    found.ok_or_else(|| {
        Error::new(
            ErrorKind::NoProvider,
            format!("there is no identity provider `{name}`"),
        )
        .hint("quorid provider list")
    })
}
