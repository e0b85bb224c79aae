//! Calls that restore and purge deleted accounts and groups.

use uuid::Uuid;

use crate::{
    Client, Error, HistoryOf,
    client::request_id,
    proto::{PurgeRequest, RestoreRequest, RestoreResponse},
};

impl Client {
    /// Restores a deleted account or group and returns it.
    pub async fn restore(
        &self,
        of: &HistoryOf,
        request: Option<Uuid>,
    ) -> Result<RestoreResponse, Error> {
        let request = RestoreRequest {
            name: of.to_string(),
            request_id: request_id(request),
        };
        self.write(request).await
    }

    /// Permanently erases a deleted account or group.
    pub async fn purge(&self, of: &HistoryOf, request: Option<Uuid>) -> Result<(), Error> {
        let request = PurgeRequest {
            name: of.to_string(),
            request_id: request_id(request),
        };
        self.write(request).await
    }
}
