//! Reads the whole state in small steps, to find damage while other servers still have intact
//! copies.

use super::{Fault, StateStore, rows::StateTableReader as _, table::StateTableDefinitions};

/// Progress of a complete read of the state that looks for damage. Rows that are added or removed
/// in the meantime may be skipped.
#[derive(Debug)]
pub struct StateScrubProgress {
    /// Tables that are not completely read yet. `after` is the last key that was read from the
    /// first of them.
    remaining_tables: StateTableDefinitions,
    after: Option<Vec<u8>>,
}

impl StateScrubProgress {
    /// Begins a read of the whole state with its first row.
    pub fn new(store: &StateStore) -> Self {
        Self {
            remaining_tables: store.tables(),
            after: None,
        }
    }

    /// Reads about `bytes` more bytes of rows, and returns whether it reached the end of the state.
    /// Fails if it finds damage, which [`StateStore::damaged`] reports too.
    pub fn advance(&mut self, store: &StateStore, bytes: usize) -> Result<bool, Fault> {
        // Each step of the scrub uses a new read view, because an open view prevents the reuse of
        // old pages.
        let view = store.uncounted_view()?;
        let mut bytes_read = 0;
        while let [table, remaining_tables @ ..] = self.remaining_tables {
            let mut stopped_at = None;
            view.scan(table, self.after.as_deref(), |key, value| {
                bytes_read += key.len() + value.len();
                let has_budget = bytes_read < bytes;
                if !has_budget {
                    stopped_at = Some(key.to_vec());
                }
                Ok(has_budget)
            })?;
            if stopped_at.is_some() {
                self.after = stopped_at;
                return Ok(false);
            }
            (self.remaining_tables, self.after) = (remaining_tables, None);
        }
        Ok(true)
    }
}
