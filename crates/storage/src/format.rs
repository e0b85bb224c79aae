//! Format versions of stored data and of messages between servers.
//!
//! Additions to the replicated state, to commands and to messages between servers need a new
//! feature level: a replicated number that enables them for the whole cluster at once, so that
//! servers of two releases have equal states during an upgrade. They do not change the format
//! version.
//!
//! A change that released versions cannot read increases `newest`. It needs a conversion from every
//! version since `oldest`, and test data in the previous version (`compatibility/`).

/// The range of format versions that this program reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FormatVersionRange {
    /// Oldest format version that this program reads.
    pub oldest: u32,
    /// Newest format version that this program reads. The program also writes this version.
    pub newest: u32,
}

/// Format versions of data directories that this program reads.
pub const DIRECTORY_FORMATS: FormatVersionRange = FormatVersionRange {
    oldest: 9,
    newest: 9,
};

/// Format versions that this program reads in the rows of backups and snapshots, and in messages
/// between servers.
pub const ROW_FORMATS: FormatVersionRange = FormatVersionRange {
    oldest: 9,
    newest: 9,
};

impl FormatVersionRange {
    /// Whether this program reads data of this format version.
    #[must_use]
    pub const fn supports(&self, version: u32) -> bool {
        self.oldest <= version && version <= self.newest
    }
}

/// Formats the range of format versions for messages: `version 9` or `versions 9 to 11`.
impl std::fmt::Display for FormatVersionRange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { oldest, newest } = self;
        if oldest == newest {
            write!(f, "version {newest}")
        } else {
            write!(f, "versions {oldest} to {newest}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_version_from_the_oldest_to_the_newest_is_read() {
        let formats = FormatVersionRange {
            oldest: 9,
            newest: 11,
        };
        let read = (1..=13).filter(|version| formats.supports(*version));
        assert_eq!(read.collect::<Vec<_>>(), [9, 10, 11]);
        assert_eq!(formats.to_string(), "versions 9 to 11");
    }

    #[test]
    fn data_of_released_versions_is_read() {
        for formats in [DIRECTORY_FORMATS, ROW_FORMATS] {
            assert!(formats.supports(9), "{formats:?}");
        }
    }
}
