//! Request ids, by which a cluster recognises the retries of a change.

use std::sync::OnceLock;

use tokio::time::Instant;
use uuid::Uuid;

use crate::{
    connection::Http2Connection,
    rpc::{AnyRequest, PendingReply, WriteRequest},
    session::RevisionsSeenByClient,
};

/// A change whose request id is created from a fresh revision when it is first sent. An id from an
/// old revision may have expired, and cannot be replaced once a try has got no response.
pub(crate) struct WithLateId<'a, R> {
    request: &'a R,
    session: &'a RevisionsSeenByClient,
    id: OnceLock<Uuid>,
}

impl<'a, R> WithLateId<'a, R> {
    pub(crate) fn new(request: &'a R, session: &'a RevisionsSeenByClient) -> Self {
        Self {
            request,
            session,
            id: OnceLock::new(),
        }
    }
}

impl<R: WriteRequest> AnyRequest for WithLateId<'_, R> {
    fn name(&self) -> &'static str {
        R::NAME
    }

    fn needs_revision(&self) -> bool {
        self.id.get().is_none() && !self.session.is_fresh()
    }

    fn send(&self, connection: Http2Connection, until: Instant) -> PendingReply {
        let id = self
            .id
            .get_or_init(|| new_request_id(self.session.revision()));
        let mut request = self.request.clone();
        *request.request_id() = id.to_string();
        request.send_to(connection, until)
    }
}

/// Creates a request id from the highest revision that the client has seen: 60 bits of the revision
/// around the UUID version, then random bits.
pub(crate) fn new_request_id(seen: u64) -> Uuid {
    let high_bits = ((seen >> 12) << 16) | (seen & 0xfff);
    let bits = (u128::from(high_bits) << 64) | u128::from(rand::random::<u64>());
    uuid::Builder::from_custom_bytes(bits.to_be_bytes()).into_uuid()
}
