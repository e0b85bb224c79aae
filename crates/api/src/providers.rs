//! Calls about upstream identity providers.

use crate::{
    Client, Error, Read,
    proto::{ListProvidersRequest, Provider},
};

impl Client {
    /// Lists all providers, or the one with this name. Only for admins.
    pub async fn providers(&self, name: Option<&str>) -> Result<Vec<Provider>, Error> {
        let name = name.unwrap_or_default().to_owned();
        Ok(self
            .read(Read::Stale, ListProvidersRequest { name })
            .await?
            .providers)
    }
}
