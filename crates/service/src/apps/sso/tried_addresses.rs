//! Lists the addresses that migrated apps send in vain, for admins to accept.

use quorid_directory::{
    Operation, Principal, SAML_ENTITY,
    client::{AddressKind, TriedAddress},
};

use super::Sso;
use crate::{Caller, ServiceError};

impl Sso<'_> {
    /// Lists a refused address at the client with this client id or entity id, if one of its
    /// patterns matches. Returns whether it is in that list.
    pub async fn list_address(
        self,
        caller: &Caller,
        client_id: &str,
        kind: AddressKind,
        address: &str,
    ) -> Result<bool, ServiceError> {
        let app = {
            let view = self.service.node.read()?;
            match self.client(&view, client_id)? {
                Some(client) => Some((*client.account).clone()),
                None => view.holder_of(SAML_ENTITY, client_id)?,
            }
        };
        let Some(app) = app.filter(|app| self.service.passwords().may_log_in(app)) else {
            return Ok(false);
        };
        let tried = TriedAddress {
            app: app.id,
            kind,
            address: address.to_owned(),
        };
        if !tried.is_due(&app) {
            return Ok(kind.waiting(&app).any(|waiting| waiting == address));
        }
        let operation = Operation::ListAddress(tried);
        let proposed =
            self.service
                .propose_any(caller, Principal::Unauthenticated, None, operation);
        // The request is refused anyway, and its next attempt lists the address.
        Ok(proposed.await.is_ok())
    }
}
