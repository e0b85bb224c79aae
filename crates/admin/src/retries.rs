//! Retries of the admin calls that take several commands or none, so that the state machine alone
//! cannot recognize them.
//!
//! A method begins with [`Call::first_attempt`], gives its last command
//! [`Call::last_command`] if it can, and ends with [`Call::use_up_key`].

use std::any::type_name;

use prost::Message;
use quorid_directory::{FeatureLevel, RequestId};
use quorid_service::KeyedRequest;
use tracing::debug;
use zeroize::Zeroizing;

use crate::{call::Call, convert, status::CallError};

impl Call<'_> {
    /// Returns the call with which to make the change, or `None` if an earlier attempt with this
    /// request ID has made it.
    pub(crate) async fn first_attempt<M: Message>(
        self,
        request_id: &str,
        request: &M,
    ) -> Result<Option<Self>, CallError> {
        let Some(key) = convert::request_id(request_id)? else {
            return Ok(Some(self));
        };
        // A library adds a UUID to every request, but only the newest feature level can record it.
        if !request_id.starts_with("key:") && self.service.level()? < FeatureLevel::SAFE_DEFAULTS {
            return Ok(Some(self));
        }
        // The requests of two methods can have the same encoding.
        let message = Zeroizing::new(request.encode_to_vec());
        let content = Zeroizing::new([type_name::<M>().as_bytes(), message.as_slice()].concat());
        let keyed = self
            .service
            .begin_request(self.caller, key, &content)
            .await?;
        Ok(keyed.is_some().then_some(Self { keyed, ..self }))
    }

    /// The request ID for the command that completes the change.
    pub(crate) fn last_command(self) -> Option<RequestId> {
        self.keyed.map(KeyedRequest::last_command)
    }

    /// Records that the change was made. A failure is not the client's concern, because it is told
    /// of the success and has no reason to retry.
    pub(crate) async fn use_up_key(self) {
        if let Some(keyed) = self.keyed
            && let Err(error) = self.service.record_request(self.caller, keyed).await
        {
            debug!("cannot record an idempotency key: {error}");
        }
    }
}
