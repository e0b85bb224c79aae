//! Recognizes the retry of a request that changes an app.
//!
//! Such a request is planned against the current state, so its retry would not send the same
//! commands again. Only its last command has the request ID.

use quorid_directory::{Effect, ObjectChangeSummary, Rejection, RequestId};

use super::Sso;
use crate::{AtRevision, Caller, ServiceError};

impl Sso<'_> {
    /// Checks that the client may change apps, and returns the change that a command with this
    /// request ID has made. Fails as that command did if it was rejected.
    pub async fn earlier_change(
        self,
        caller: &Caller,
        request: Option<RequestId>,
    ) -> Result<Option<AtRevision<ObjectChangeSummary>>, ServiceError> {
        let permissions = self.service.permissions();
        permissions
            .authorize_admin(caller, "changing an app")
            .await?;
        self.service.read_barrier(caller).await?;
        let Some(request) = request else {
            return Ok(None);
        };
        let Some(outcome) = self.service.stored_outcome(caller, request).await? else {
            return Ok(None);
        };
        let revision = outcome.revision;
        let rejection = match outcome.result {
            Ok(Effect::Object(value)) => return Ok(Some(AtRevision { value, revision })),
            Ok(Effect::Directory) => Rejection::RequestReused { request },
            Err(rejection) => rejection,
        };
        Err(ServiceError::rejected(rejection, revision))
    }
}
