//! Revokes all sessions in a restored or recovered state.
//!
//! No command is needed, at any feature level: the new cluster has one server, and others get its
//! state as a snapshot.

use std::collections::BTreeSet;

use quorid_directory::{Remedy, Time};
use quorid_state::DirectoryStore;
use quorid_storage::Fault;

use super::amend;

/// Number of tokens read per transaction.
const PAGE_TOKENS: usize = 1024;

/// Revokes the sessions, grants, remembered devices and password links of all accounts, and stores
/// back-channel logouts.
pub(crate) fn end_all(state: &DirectoryStore, now: Time) -> Result<(), Fault> {
    let mut cursor = None;
    loop {
        let (tokens, next) = state
            .read()?
            .tokens(cursor, PAGE_TOKENS, PAGE_TOKENS, |_| true)?;
        let accounts: BTreeSet<_> = tokens.iter().map(|token| token.account).collect();
        amend(state, |batch| {
            for account in &accounts {
                for event in Remedy::Restored.apply(&*batch, now, account, None)? {
                    batch.record(&event)?;
                }
            }
            Ok(())
        })?;
        if next.is_none() {
            return Ok(());
        }
        cursor = next;
    }
}
