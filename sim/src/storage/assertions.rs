//! Generates commands that use client assertions. They have few ids and short lives, so that some
//! are replayed, and some expire.

use quorid_directory::{Assertion, ObjectId, Operation, Time};
use quorid_history::chance::SeededRandomGenerator;

/// Names of the report's counters for client assertions.
pub(super) const FIGURES: [&str; 4] = [ACCEPTED, REPLAYED, EXPIRED, REMOVING];
const ACCEPTED: &str = "assertions: accepted";
const REPLAYED: &str = "assertions: refused as used";
const EXPIRED: &str = "assertions: refused as expired";
const REMOVING: &str = "assertions: accepted in place of expired ones";

const CLIENT: ObjectId = ObjectId::from_bytes([2; 16]);

/// Generates the use of an assertion at the time `now`. Each command is a millisecond later than
/// the one before.
pub(super) fn next(now: Time, chance: &mut SeededRandomGenerator) -> Operation {
    let jti = chance.in_range(1..=6).to_string();
    let expires = Time(now.0 + chance.choose(&[0, 5, 20, 200]));
    Operation::UseAssertion(Assertion::new(&CLIENT, &jti, expires))
}

/// Returns the name of the report's counter for the use of an assertion. `added` tells whether it
/// has raised the number of stored ones.
pub(super) fn figure_of(
    assertion: &Assertion,
    now: Time,
    is_accepted: bool,
    added: bool,
) -> &'static str {
    match (is_accepted, added) {
        (true, true) => ACCEPTED,
        (true, false) => REMOVING,
        (false, _) if assertion.expires <= now => EXPIRED,
        (false, _) => REPLAYED,
    }
}
