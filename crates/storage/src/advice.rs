//! Advice for the admin of a server that cannot use its data. None recommends deleting anything,
//! because the data directory may be the only copy.

use std::io;

use crate::damage::is_wrong_data;

/// Advice for a damaged log or identity file. `is_alone` means that this is known to be the
/// cluster's only server. Otherwise the advice ends with a command to which the caller can append
/// the server's name.
#[must_use]
pub fn damage_advice(is_alone: bool) -> &'static str {
    if is_alone {
        "keep the data directory, because no other server has a copy; to recover its data (you are \
         warned first if any would be lost), run: quorid recover DATA_DIR"
    } else {
        "keep the data directory; if the other servers cannot form a majority again, run: quorid recover DATA_DIR; \
         if the others have a leader, move the directory aside, start this server with --join, and then run: quorid \
         cluster replace"
    }
}

/// Advice for an error while reading the data directory. After an operating system error, the data
/// may be intact.
#[must_use]
pub fn remedy(error: &io::Error, is_alone: bool) -> &'static str {
    if is_wrong_data(error) {
        damage_advice(is_alone)
    } else if error.kind() == io::ErrorKind::PermissionDenied {
        "make the user who runs the server the owner of the data directory and everything in it, and start the \
         server again; there is no sign that its content is damaged"
    } else {
        "fix the error that the operating system reports, and start the server again; there is no sign that the \
         content of the data directory is damaged"
    }
}
