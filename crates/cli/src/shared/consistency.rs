//! Command-line options for the consistency of reads.

use clap::{Args, ValueEnum};
use quorid_api::Read;

use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
};

/// Consistency options of every command that only reads the directory.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Read options")]
pub(crate) struct ConsistencyOptions {
    /// Read consistency: how up to date the data must be [default: linearizable]
    #[arg(long, value_enum, value_name = "LEVEL")]
    consistency: Option<Consistency>,
    /// Read from any server that has applied at least this revision. To see revision numbers, use
    /// --output json
    #[arg(long, value_name = "REVISION")]
    min_revision: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Consistency {
    /// Includes every change acknowledged before the request; the leader must confirm this
    Linearizable,
    /// Like linearizable, but may be missing the latest logins; a server with a read lease responds
    /// without contacting the leader
    Leased,
    /// Includes every change that your earlier commands on this host have seen or made; any server
    /// can respond
    Session,
    /// May be missing recent changes; any server can respond without waiting
    Stale,
}

impl ConsistencyOptions {
    /// Returns the consistency for the reads of a command. If they need a minimum revision, all
    /// later requests of the client need that revision too.
    pub(crate) fn read(&self, context: &Context) -> CommandResult<Read> {
        let read = self.level(context.cached_revision())?;
        if let Read::AtLeast(revision) = read {
            context.client.raise_session_revision(revision);
        }
        if self.is_leased() {
            context.client.use_read_leases();
        }
        Ok(read)
    }

    pub(crate) fn is_leased(&self) -> bool {
        self.consistency == Some(Consistency::Leased)
    }

    fn level(&self, cached_revision: u64) -> CommandResult<Read> {
        use Consistency::{Leased, Linearizable, Session, Stale};
        match (self.consistency, self.min_revision) {
            // A leased read is requested as a linearizable one; `read` switches the client to
            // leases.
            (None | Some(Linearizable | Leased), None) => Ok(Read::Linearizable),
            (Some(Stale), None) => Ok(Read::Stale),
            (None, Some(revision)) => Ok(Read::AtLeast(revision)),
            (Some(Session), revision) => {
                Ok(Read::AtLeast(revision.unwrap_or(0).max(cached_revision)))
            }
            (Some(Linearizable | Leased | Stale), Some(_)) => Err(CommandFailure::usage(
                "--min-revision can only be combined with --consistency session: a linearizable read is always up to \
                 date, and a stale read has no guarantees",
            )),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests {
    use super::*;

    #[test]
    fn level_and_revision_give_one_way_to_read() {
        use Consistency::{Linearizable, Session, Stale};
        for (consistency, min_revision, expected) in [
            (None, None, Some(Read::Linearizable)),
            (Some(Linearizable), None, Some(Read::Linearizable)),
            (Some(Stale), None, Some(Read::Stale)),
            (None, Some(7), Some(Read::AtLeast(7))),
            (Some(Session), None, Some(Read::AtLeast(40))),
            (Some(Session), Some(7), Some(Read::AtLeast(40))),
            (Some(Session), Some(70), Some(Read::AtLeast(70))),
            (Some(Stale), Some(7), None),
            (Some(Linearizable), Some(7), None),
        ] {
            let options = ConsistencyOptions {
                consistency,
                min_revision,
            };
            assert_eq!(options.level(40).ok(), expected, "{options:?}");
        }
    }
}
