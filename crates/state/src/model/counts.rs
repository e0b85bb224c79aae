//! The numbers of accounts and of groups, which share a table.
//!
//! The number of groups is stored from feature level 14. Below that level it cannot be trusted,
//! because an older version may have changed the state without updating it.

use quorid_directory::{FeatureLevel, GROUP_NAME};
use quorid_storage::{Fault, StateReadView, StateTableReader, TableWriteBatch};

use super::{object, unique};
use crate::{engine::single_values, field::inconsistent};

/// Name of the row in the table of single values that has the number of groups plus 1, or 0 if that
/// is not stored. The digest omits this row, because it covers the groups themselves.
const GROUPS: &str = "groups";

pub(crate) fn accounts_and_groups(rows: &impl StateTableReader) -> Result<(u64, u64), Fault> {
    let groups = stored_count(rows)?.map_or_else(|| count_groups(rows), Ok)?;
    let objects = rows.count(&object::TABLE.raw)?;
    Ok((objects.saturating_sub(groups), groups))
}

/// Updates the stored number of groups after a batch that has added `added` groups, or has raised
/// the feature level.
pub(crate) fn update(batch: &mut TableWriteBatch<'_>, added: i64) -> Result<(), Fault> {
    let groups = match stored_count(batch)? {
        Some(before) => before.saturating_add_signed(added),
        None => count_groups(batch)?,
    };
    batch.set_number(GROUPS, groups + 1)
}

pub(crate) fn check(view: &StateReadView) -> Result<(), Fault> {
    let groups = count_groups(view)?;
    match stored_count(view)? {
        Some(stored) if stored != groups => inconsistent(format!(
            "there are {groups} groups, but {stored} are counted"
        )),
        Some(_) | None => Ok(()),
    }
}

fn stored_count(rows: &impl StateTableReader) -> Result<Option<u64>, Fault> {
    if single_values::level(rows)? < FeatureLevel::BOUNDED_WORK {
        return Ok(None);
    }
    Ok(rows.number(GROUPS)?.checked_sub(1))
}

/// Counts the groups by the index of their names, which also lists deleted groups.
fn count_groups(rows: &impl StateTableReader) -> Result<u64, Fault> {
    let mut groups = 0;
    unique::scan(rows, GROUP_NAME, None, |id| {
        groups += u64::from(object::TABLE.contains(rows, &id)?);
        Ok(true)
    })?;
    Ok(groups)
}
