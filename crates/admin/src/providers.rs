//! Finds the provider that a spec names.

mod calls;

use quorid_api::{Client, Provider};

use crate::{Error, ErrorKind, Result};

/// Reads the provider with this name, which must exist.
pub async fn find(name: &str, client: &Client) -> Result<Provider> {
    match client.providers(Some(name)).await?.pop() {
        Some(provider) if !name.is_empty() => Ok(provider),
        _ => Err(Error::new(
            ErrorKind::NoProvider,
            format!("there is no identity provider `{name}`"),
        )
        .hint("quorid provider list")),
    }
}
