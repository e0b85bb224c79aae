//! Request ids, by which a cluster recognises the retries of a change.
//!
//! An id contains a revision of the directory that the client has seen. Servers reject an id whose
//! revision is too old, because they may have forgotten whether that change was made.

use std::sync::OnceLock;

use tokio::time::Instant;
use uuid::Uuid;

use crate::transport::{
    rpc::{AnyRequest, Channel, PendingReply, WriteRequest},
    session::RevisionsSeenByClient,
};

/// A change whose request id is created only when it is first sent, from a revision that a server
/// has just reported. An id from an older revision might be rejected as expired, and replacing it
/// is unsafe once a try has an unknown outcome.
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

    fn send(&self, channel: Channel, until: Instant) -> PendingReply {
        let id = self
            .id
            .get_or_init(|| new_request_id(self.session.revision()));
        let mut request = self.request.clone();
        *request.request_id() = id.to_string();
        request.send_to(channel, until)
    }
}

/// Creates a request id from the highest revision that the client has seen: 60 bits of the revision
/// around the UUID version, then random bits.
pub(crate) fn new_request_id(seen: u64) -> Uuid {
    // Leave bits 12 to 15 free for the UUID version.
    let high_bits = ((seen >> 12) << 16) | (seen & 0xfff);
    let bits = (u128::from(high_bits) << 64) | u128::from(rand::random::<u64>());
    uuid::Builder::from_custom_bytes(bits.to_be_bytes()).into_uuid()
}
