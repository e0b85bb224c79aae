//! Client assertions (RFC 7523). Each is accepted once in the whole cluster, so its id is stored
//! until it expires.

use sha2::{Digest as _, Sha256};

use crate::{
    authentication::token::TokenId,
    engine::{
        event::StateChangeEvent,
        execute::{OperationExecution, RuleResult, reject},
        planted::{PlantedBug, is_planted},
        rejection::Rejection,
        view::StateView,
    },
    model::{Time, id::ObjectId},
};

/// Number of stored assertions, those with the next higher ids, that are checked for expiry when a
/// new one is stored. Ids are digests, so this is a random sample, and no index by time is needed.
const SAMPLE_SIZE: usize = 8;
/// Id of a special row, the *floor*: the latest expiry among all removed assertions. An assertion
/// that expires no later may have been used and removed, so it is rejected. The id is the lowest
/// one, so the row is never part of a sample, and is never removed.
const FLOOR: TokenId = TokenId::from_bytes([0; 8]);

/// A client assertion that was used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Assertion {
    /// The first 8 bytes of the SHA-256 digest of the client's id and the assertion's `jti`.
    pub id: TokenId,
    /// Time from which the assertion is refused anyway.
    pub expires: Time,
}

impl Assertion {
    /// Describes the assertion of a client with this `jti`.
    pub fn new(client: &ObjectId, jti: &str, expires: Time) -> Self {
        let digest = Sha256::new_with_prefix(client.as_bytes())
            .chain_update(jti)
            .finalize();
        let id = TokenId::from_bytes(std::array::from_fn(|at| digest[at]));
        Self { id, expires }
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Stores a new assertion. Rejects a replay, an expired assertion, and one that is old enough
    /// to have been removed already, even if the clock was set back.
    pub(crate) fn use_assertion(self, new: Assertion) -> RuleResult<V> {
        let has_expired = |assertion: &Assertion| assertion.expires <= self.stamp.time;
        let floor_row = self.view.assertion(&FLOOR)?;
        // There is no floor until the first assertion is removed.
        let floor = floor_row.map_or(Time(0), |row| row.expires);
        let stored = self.view.assertion(&new.id)?;
        let is_used = stored.is_some_and(|assertion| !has_expired(&assertion));
        // A planted bug is a deliberate one, which only the simulation turns on.
        let is_replay = is_used && !is_planted(PlantedBug::AssertionAcceptedTwice);
        if is_replay || has_expired(&new) || new.expires <= floor {
            return reject(Rejection::TokenEnded { token: new.id });
        }
        // Remove the expired assertions of the sample, and raise the floor to cover them.
        let mut expired = self.view.assertions_after(&new.id, SAMPLE_SIZE)?;
        expired.retain(has_expired);
        let mut events = Vec::new();
        for assertion in &expired {
            events.push(StateChangeEvent::AssertionRemoved { id: assertion.id });
        }
        let latest = expired.iter().map(|assertion| assertion.expires).max();
        if let Some(expires) = latest.filter(|expires| *expires > floor) {
            let floor_row = Assertion { id: FLOOR, expires };
            events.push(StateChangeEvent::AssertionStored(floor_row));
        }
        events.push(StateChangeEvent::AssertionStored(new));
        Ok(self.without_record(events))
    }
}
