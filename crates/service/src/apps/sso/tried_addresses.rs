//! Records the rejected URLs that migrated apps send, so that admins can approve them.

use quorid_directory::{
    Operation, Principal, SAML_ENTITY,
    client::{AddressKind, TriedAddress},
};

use super::Sso;
use crate::{Caller, ServiceError};

impl Sso<'_> {
    /// Records a rejected URL for the app with this client id or SAML entity id, if it matches one
    /// of the URL patterns that the app was migrated with. Returns whether the URL is now waiting
    /// for approval.
    pub async fn record_rejected_url(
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
        // Propose nothing if the URL matches no pattern, is invalid or known, or the list is full.
        if !tried.should_be_listed(&app) {
            return Ok(kind
                .pending_addresses(&app)
                .any(|waiting| waiting == address));
        }
        let operation = Operation::NoteRejectedUrl(tried);
        let proposed = self
            .service
            .submit(caller, Principal::Unauthenticated, operation);
        // Ignore a failure: the request is rejected anyway, and its next attempt records the URL.
        Ok(proposed.await.is_ok())
    }
}
