//! Revocations in the archive that happened after the restored point. A restore must not undo them.

use std::collections::BTreeSet;

use quorid_directory::{
    HolderRevocation, ObjectKind, ObjectView as _, StateChangeEvent, Time, TokenId, TokenPurpose,
};
use quorid_state::{DirectoryStore, ReadView};
use quorid_storage::Fault;

use super::amend;

/// Number of tokens or objects that are read at a time.
const PAGE_ROWS: usize = 1024;

/// Credentials and accounts that lost access between the restored point and the end of the archive.
#[derive(Debug, Default)]
pub struct LaterRevocations {
    /// The API tokens and client secrets, each with the name of its account.
    pub tokens: Vec<(TokenId, String)>,
    /// The certificate revocations that are new, or that cover more than in the restored state.
    pub certificates: Vec<HolderRevocation>,
    /// Names of the accounts that were disabled or deleted. The restore may be meant to undo that,
    /// so an admin decides.
    pub accounts: Vec<String>,
    /// Why the archive could not be read to its end, if it could not.
    pub gap: Option<String>,
}

impl LaterRevocations {
    /// Compares the restored state with a later one.
    pub(super) fn between(restored: &ReadView, later: &ReadView, now: Time) -> Result<Self, Fault> {
        let mut revocations = Self::default();
        revocations.add_tokens(restored, later)?;
        revocations.add_accounts(restored, later, now)?;
        let already_revoked = restored.revoked()?;
        for (holder, issued_until) in later.revoked()? {
            // `None` is less than any time, so this also holds if the holder was not revoked
            // before.
            if already_revoked.get(&holder) < Some(&issued_until) {
                revocations.certificates.push(HolderRevocation {
                    holder,
                    issued_until,
                });
            }
        }
        Ok(revocations)
    }

    /// Collects the API tokens and client secrets that are gone from the later state, and so count
    /// as revoked. The tokens of a deleted service account are an exception: they are restored with
    /// it, unless they were revoked before the deletion.
    fn add_tokens(&mut self, restored: &ReadView, later: &ReadView) -> Result<(), Fault> {
        let revoked = tokens_revoked_since(restored, later)?;
        let purposes = [TokenPurpose::Program, TokenPurpose::ClientSecret];
        let mut cursor = None;
        loop {
            let (tokens, next) = restored.tokens(cursor, PAGE_ROWS, PAGE_ROWS, |token| {
                purposes.contains(&token.purpose)
            })?;
            for token in tokens {
                if later.token(&token.id)?.is_some() {
                    continue;
                }
                let Some(account) = restored.object(&token.account)? else {
                    continue;
                };
                let vanished_with_service_account = account.kind != ObjectKind::User
                    && !revoked.contains(&token.id)
                    && later.object(&token.account)?.is_none();
                if !vanished_with_service_account {
                    self.tokens.push((token.id, account.name().to_owned()));
                }
            }
            if next.is_none() {
                return Ok(());
            }
            cursor = next;
        }
    }

    /// Collects the accounts that can log in according to the restored state, but not the later
    /// one.
    fn add_accounts(
        &mut self,
        restored: &ReadView,
        later: &ReadView,
        now: Time,
    ) -> Result<(), Fault> {
        let mut after = String::new();
        loop {
            let names = restored.usernames(&after, PAGE_ROWS)?;
            for (name, id) in &names {
                let is_active = |view: &ReadView| -> Result<bool, Fault> {
                    Ok(view
                        .object(id)?
                        .is_some_and(|account| account.may_log_in(now)))
                };
                if !is_active(later)? && is_active(restored)? {
                    self.accounts.push(name.clone());
                }
            }
            match names.into_iter().next_back() {
                Some((last, _)) => after = last,
                None => return Ok(()),
            }
        }
    }

    /// Repeats the revocations of tokens and certificates in the restored state.
    pub(super) fn repeat(&self, state: &DirectoryStore) -> Result<(), Fault> {
        amend(state, |batch| {
            for (id, _) in &self.tokens {
                batch.record(&StateChangeEvent::TokenRemoved { id: *id })?;
            }
            for revocation in &self.certificates {
                batch.record(&StateChangeEvent::Revoked(revocation.clone()))?;
            }
            Ok(())
        })
    }
}

/// Returns the tokens whose revocation is in the change history of `later`, after the revision of
/// `restored`.
fn tokens_revoked_since(restored: &ReadView, later: &ReadView) -> Result<BTreeSet<TokenId>, Fault> {
    let mut revoked = BTreeSet::new();
    later.changes(restored.revision()?, |_, record| {
        let effects = record
            .object()
            .into_iter()
            .flat_map(|record| &record.tokens);
        revoked.extend(effects.filter(|token| !token.created).map(|token| token.id));
        Ok(true)
    })?;
    Ok(revoked)
}
