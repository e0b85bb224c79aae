//! The option `--since` of `quorid changes`.

use std::str::FromStr;

use prost_types::Timestamp;
use quorid_api::{Change, Error, Read, Reason};

use crate::shared::{context::Context, errors::CommandResult, record::time};

/// The point in the history at which the list starts.
#[derive(Clone, Copy, Debug)]
pub(super) enum Start {
    AfterRevision(u64),
    At(Timestamp),
}

impl FromStr for Start {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let revision = text.parse().map(Self::AfterRevision);
        revision.or_else(|_| text.parse().map(Self::At)).map_err(|_| {
            "expected a number, a date such as 2026-12-01, or a time such as 2026-12-01T14:30:00+01:00"
        })
    }
}

impl Start {
    /// Returns the revision after which the list starts. Warns if changes since the requested time
    /// may no longer be retained.
    pub(super) async fn revision(self, read: Read, context: &Context) -> CommandResult<u64> {
        let start = match self {
            Self::AfterRevision(revision) => return Ok(revision),
            Self::At(start) => start,
        };
        let is_earlier = |change: &Change| {
            change.time.is_some_and(|changed_at| {
                (changed_at.seconds, changed_at.nanos) < (start.seconds, start.nanos)
            })
        };
        let Some(oldest) = first_after(0, read, context).await? else {
            return Ok(0);
        };
        if !is_earlier(&oldest) {
            // All retained changes are at or after `start`. To learn whether earlier ones were
            // discarded, ask for those after revision 1: the server then rejects the request.
            if let Err(Error::Rejected(why)) = context.client.list_changes(1, 1, read).await
                && why.reason == Reason::ChangesGone
            {
                context.out.warn(&format!(
                    "changes before {} are no longer retained",
                    time(oldest.time)
                ));
            }
            return Ok(0);
        }
        // Binary search for the last change before `start`, which is in `low..=high`.
        // `session_revision` is the highest revision in the responses so far.
        let mut low = oldest.revision;
        let mut high = context.client.session_revision();
        while low < high {
            let middle = low + (high - low) / 2;
            match first_after(middle, read, context).await?.filter(is_earlier) {
                Some(change) => low = change.revision,
                None => high = middle,
            }
        }
        Ok(low)
    }
}

/// Returns the first change after `revision`. Skips empty pages that are followed by more.
async fn first_after(
    mut revision: u64,
    read: Read,
    context: &Context,
) -> CommandResult<Option<Change>> {
    loop {
        let page = context.client.list_changes(revision, 1, read).await?;
        if !page.changes.is_empty() || !page.more {
            return Ok(page.changes.into_iter().next());
        }
        revision = page.revision;
    }
}
