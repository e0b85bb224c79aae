//! Proposes the events of this server's buffer, at whichever server leads.
//!
//! The server calls [`Events::seal`] and then [`Events::send`], and saves the backlog between the
//! two if it has to. Both may be cancelled at any point, but only one task may call them.

use std::time::Duration;

use data_encoding::HEXLOWER;
use quorid_directory::{
    DirectorySetting, FeatureLevel, ObjectView as _, Operation, RequestId,
    events::{Event, EventKind, Step},
};
use quorid_state::encode_events;
use sha2::{Digest as _, Sha256};
use tracing::warn;

use super::{Events, buffer::Batch};
use crate::{IfNotLeader, ServiceError};

impl Events<'_> {
    /// Turns the waiting events into batches. Returns false if they have to keep waiting: below
    /// the feature level `EVENTS`, without a leader, or while the disks are almost full.
    pub async fn seal(self) -> Result<bool, ServiceError> {
        let service = self.service;
        self.update_budget()?;
        if !self.is_enabled()? {
            return Ok(false);
        }
        if service.event_buffer.is_empty() {
            return Ok(true);
        }
        // The reserve on the disks is for logins and for the commands that free space.
        if service.node.shortage().is_some() || !service.node.knows_leader(IfNotLeader::Forward) {
            return Ok(false);
        }
        // A server that lags would create request ids that have already expired. A new server does
        // not even know the feature level before it has caught up.
        service.await_committed(IfNotLeader::Forward).await?;
        if !self.is_enabled()? {
            return Ok(false);
        }
        service.event_buffer.seal(|| service.new_request_id());
        Ok(true)
    }

    /// Proposes all batches, after [`seal`](Self::seal) has returned true. After an error, the
    /// next call repeats the batch with the same request id.
    pub async fn send(self) -> Result<(), ServiceError> {
        let service = self.service;
        while let Some(batch) = service.event_buffer.first_batch() {
            // Each attempt has the current time, because an old one would set the directory's
            // clock back.
            let step = Step::Record(batch.events.to_vec());
            let mut command = service.own_command(Operation::Events(step));
            command.request = batch.request;
            let reply = service.node.propose_anywhere(command).await?;
            // The request id has expired, so nobody knows whether an earlier attempt succeeded.
            if let Err(rejection) = reply.outcome.result {
                let count = batch.events.len();
                warn!(
                    event = "pending_events",
                    "{count} events may be missing: {rejection}"
                );
                let time = batch
                    .events
                    .first()
                    .map_or_else(|| service.time(), |event| event.time);
                self.record(Event {
                    count: 0,
                    detail: "events of a server that was away may be missing".to_owned(),
                    ..Event::new(EventKind::Gap, time)
                });
            }
            service.event_buffer.pop_batch();
        }
        Ok(())
    }

    /// Queues events that the caller keeps until [`send`](Self::send) has succeeded. They need no
    /// budget. If a later process of this server passes the same events, they are recorded once.
    pub fn take_over(self, events: &[Event]) {
        let server = self.service.node.cluster().borrow().own_id;
        let batches = events.chunks(Step::EVENTS_MAX).map(|events| {
            let digest = HEXLOWER.encode(&Sha256::digest(encode_events(events)));
            let request = RequestId::from_key(&format!("events {server} {digest}"));
            Batch {
                request: request.expect("the key is short"),
                events: events.into(),
            }
        });
        self.service.event_buffer.push_batches(batches.collect());
    }

    /// Whether the directory has an event log, according to this server's own state.
    pub(super) fn is_enabled(self) -> Result<bool, ServiceError> {
        Ok(self.service.node.read()?.level()? >= FeatureLevel::EVENTS)
    }

    fn update_budget(self) -> Result<(), ServiceError> {
        let service = self.service;
        let view = service.node.read()?;
        let log_bytes = view.setting(DirectorySetting::EventsBytes)?;
        let retention = Duration::from_millis(view.setting(DirectorySetting::Events)?);
        let servers = service.node.cluster().borrow().servers.len();
        service
            .event_buffer
            .set_budget(log_bytes, retention, servers);
        Ok(())
    }
}
