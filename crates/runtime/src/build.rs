//! Version and source commit of this program, as reported to clients and admins.

use std::sync::OnceLock;

/// Version of the program, such as `0.2.0`.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

static COMMIT: OnceLock<&str> = OnceLock::new();

/// Sets the source commit from which the program was built. The binary calls this at startup. If
/// libraries contained the commit, each new commit would recompile them.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// Returns the abbreviated hash of the source commit from which the program was built; empty if it
/// is unknown.
#[must_use]
pub fn commit() -> &'static str {
    COMMIT.get().copied().unwrap_or_default()
}
