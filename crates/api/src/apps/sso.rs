//! Calls about the configuration of single sign-on.

use crate::{
    Client, Error, Read,
    proto::{ChangeSsoRequest, GetSsoRequest, SsoConfiguration},
};

impl Client {
    /// Returns the configuration of single sign-on. Its issuer is empty if single sign-on is not
    /// set up. Only for admins.
    pub async fn sso(&self) -> Result<SsoConfiguration, Error> {
        self.read(Read::Linearizable, GetSsoRequest {}).await
    }

    /// Sets up single sign-on or changes its configuration. Returns the new configuration. Only for
    /// admins.
    pub async fn change_sso(&self, change: ChangeSsoRequest) -> Result<SsoConfiguration, Error> {
        // The server may have to generate a signing key, which can take seconds.
        self.long_write(change).await
    }
}
