//! Errors in the configuration of a server.

use std::path::PathBuf;

/// Reason why the configuration of a server is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ServerConfigError {
    /// The configuration file cannot be read.
    #[error("cannot read configuration file {}: {reason}", file.display())]
    Unreadable {
        /// Path of the configuration file that cannot be read.
        file: PathBuf,
        /// Error of the operating system while reading the configuration file.
        reason: String,
    },
    /// The configuration file is not valid TOML, or a value has the wrong type.
    #[error("configuration file {}: {reason}", file.display())]
    Malformed {
        /// Path of the malformed configuration file.
        file: PathBuf,
        /// Position and description of the syntax error in the configuration file.
        reason: String,
    },
    /// The configuration file contains an unknown key.
    #[error("configuration file {}: unknown key `{key}`; {hint}", file.display())]
    UnknownKey {
        /// Path of the configuration file with the unknown key.
        file: PathBuf,
        /// Unknown key in the configuration file, with the name of its table.
        key: String,
        /// Suggests the most similar valid key, or lists all valid keys.
        hint: String,
    },
    /// A required setting of the server is missing.
    #[error(
        "setting `{key}` is missing; set it with --{flag}, with {variable}, or in the --config file"
    )]
    Missing {
        /// Key of the missing setting in a configuration file.
        key: &'static str,
        /// Command-line flag of the missing setting, without the hyphens.
        flag: String,
        /// Environment variable of the missing setting.
        variable: String,
    },
    /// The value of a setting is invalid.
    #[error("setting `{key}`: {reason}")]
    Invalid {
        /// Key of the invalid setting in a configuration file.
        key: &'static str,
        /// Reason why the setting's value is invalid, and an example of a valid one.
        reason: String,
    },
}
