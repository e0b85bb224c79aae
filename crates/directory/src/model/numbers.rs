//! Assigns POSIX numbers to accounts and groups. The directory assigns no number twice.
//!
//! A stored counter, `view.next_number()`, says where the search for a free number begins. Admins
//! can also choose numbers themselves, so the search skips those that are taken.

use crate::{
    engine::{
        event::StateChangeEvent,
        execute::{ExecutionError, reject},
        planted::{PlantedBug, is_planted},
        rejection::Rejection,
        view::StateView,
    },
    groups::members::DirectoryLimit,
    model::{
        edit::{AttributeEdit, EditAction},
        object::{DirectoryObject, UniqueValueKey},
        schema::POSIX_NUMBER,
        syntax::AttributeSyntax,
        value::AttributeValue,
    },
};

/// First POSIX number that the directory assigns. Operating systems use lower numbers for their own
/// accounts.
pub const NUMBERS_FROM: u64 = 65_536;

/// If an admin chooses a POSIX number at most this far above the counter for automatic numbers,
/// the counter advances past it.
const COUNTER_JUMP_MAX: u64 = 100_000;

/// The next POSIX number that no object has or had. `None` if no edit assigns one.
pub(crate) fn next_number<V: StateView>(
    view: &V,
    object: &DirectoryObject,
    edits: &[AttributeEdit],
) -> Result<Option<AttributeValue>, ExecutionError<V::Error>> {
    let assigns = |edit: &AttributeEdit| edit.action == EditAction::Assign;
    let number_edits = || edits.iter().filter(|edit| edit.attribute == POSIX_NUMBER);
    let wants_number = number_edits().any(assigns);
    // `Assign` keeps an existing POSIX number, unless an edit of another kind may remove it.
    let keeps_number = object.has(POSIX_NUMBER) && number_edits().all(assigns);
    if !wants_number || keeps_number {
        return Ok(None);
    }
    let mut next = view.next_number()?.max(NUMBERS_FROM);
    if is_planted(PlantedBug::NumberGivenTwice) {
        next = NUMBERS_FROM;
    }
    while is_taken(view, next)? {
        next += 1;
    }
    let limit = DirectoryLimit::Numbers;
    match usize::try_from(next) {
        Ok(number) if number <= limit.max() => Ok(Some(AttributeValue::Number(next))),
        Ok(_) | Err(_) => reject(Rejection::LimitExceeded { limit }),
    }
}

/// The event that advances the counter of POSIX numbers after an object got a number; `None` if the
/// counter stays. `assigned` is the number that [`next_number`] chose, if any. A number that an
/// admin chose slightly above the counter advances it too, so that later searches for a free number
/// need not skip many used ones.
pub(crate) fn advance_counter<V: StateView>(
    view: &V,
    object: &DirectoryObject,
    assigned: Option<&AttributeValue>,
) -> Result<Option<StateChangeEvent>, V::Error> {
    let value = object.values(POSIX_NUMBER).first();
    let Some(AttributeValue::Number(number)) = value else {
        return Ok(None);
    };
    let counter = view.next_number()?.max(NUMBERS_FROM);
    let is_near = (counter..counter.saturating_add(COUNTER_JUMP_MAX)).contains(number);
    // An assigned number can be far above the counter, if the search skipped many taken ones.
    let was_assigned = value == assigned;
    let advances = is_near || (was_assigned && *number >= counter);
    Ok(advances.then_some(StateChangeEvent::NumberCounterAdvanced { next: number + 1 }))
}

/// Whether an object has this POSIX number or had it before.
fn is_taken<V: StateView>(view: &V, number: u64) -> Result<bool, V::Error> {
    let Some(owner) = view.unique_value_owner(&key(number))? else {
        return Ok(false);
    };
    if is_planted(PlantedBug::NumberGivenTwice) {
        return Ok(view.object(&owner)?.is_some());
    }
    Ok(true)
}

fn key(number: u64) -> UniqueValueKey {
    UniqueValueKey {
        attribute: POSIX_NUMBER,
        key: AttributeSyntax::PosixNumber.key(&AttributeValue::Number(number)),
    }
}
