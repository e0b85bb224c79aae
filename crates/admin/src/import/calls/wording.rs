//! Adapts the messages of an import to the API.

use quorid_formats::without_hashes;

/// Maximum length of a message, in characters. An error travels in a header of gRPC.
const CHARS_MAX: usize = 400;
/// The flags in the messages of `quorid_formats`, each before those that it begins with.
const FLAGS: [&str; 12] = [
    "active-status",
    "date-format",
    "encoding",
    "ignore-others",
    "ignore",
    "inactive-status",
    "map",
    "preset",
    "skip-without-username",
    "time-zone",
    "update",
    "username",
];

/// How much of a file a message may quote.
#[derive(Clone, Copy)]
pub(super) struct Wording {
    /// Set for a file with passwords. A missing or extra separator moves them to other columns.
    pub(super) hides_values: bool,
}

impl Wording {
    pub(super) const PLAIN: Self = Self {
        hides_values: false,
    };

    /// Hides secrets, and names parameters instead of flags.
    pub(super) fn apply(self, message: &str) -> String {
        let mut message = without_hashes(message);
        // A value may contain quotes itself, so hide all from the first to the last.
        if self.hides_values
            && let Some(start) = message.find(['`', '"'])
        {
            let last = message.rfind(['`', '"']).filter(|last| *last > start);
            let end = last.map_or(message.len(), |last| last + 1);
            message.replace_range(start..end, "[hidden]");
        }
        if message.contains("--") {
            for flag in FLAGS {
                message = message.replace(&format!("--{flag}"), &flag.replace('-', "_"));
            }
        }
        message.chars().take(CHARS_MAX).collect()
    }

    /// The name in a line that was not imported, which may be the value of another column.
    pub(super) fn name(self, name: &str) -> String {
        if self.hides_values {
            return String::new();
        }
        without_hashes(name).chars().take(CHARS_MAX).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_with_passwords_is_never_quoted() {
        let wording = Wording { hides_values: true };
        for (message, expected) in [
            ("phone `a`b` was left out", "phone [hidden] was left out"),
            (
                "invalid type: string \"a\"",
                "invalid type: string [hidden]",
            ),
            ("cut off: `abc", "cut off: [hidden]"),
            ("3 fields instead of 2", "3 fields instead of 2"),
        ] {
            assert_eq!(wording.apply(message), expected);
        }
    }

    #[test]
    fn flags_become_parameters() {
        let message = Wording::PLAIN.apply("use --map, --ignore or --ignore-others");
        assert_eq!(message, "use map, ignore or ignore_others");
    }
}
