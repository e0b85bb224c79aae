//! Damage in the last acknowledged records of a killed server's log.

use std::{fs, io, path::Path};

use quorid_history::chance::SeededRandomGenerator;
use quorid_storage::{DataDirectory, Disk as _, LogOptions, ReadOnlyDataDirectory};
use tempfile::TempDir;

use super::log_folder::{LOG, files, without_zeros};

/// Name of the report's counter for this fault.
pub(super) const FIGURE: &str = "damaged log tails refused";

/// Damages a copy of the log in the data directory `data`, all of which is acknowledged. A start
/// must refuse the copy and leave it as it is, and `quorid check` must find the damage.
pub(super) fn check(data: &Path, chance: &mut SeededRandomGenerator) -> io::Result<()> {
    let copy = TempDir::new_in(data)?;
    let directory = DataDirectory::open(copy.path()).map_err(io::Error::other)?;
    let log = copy.path().join(LOG);
    for entry in fs::read_dir(data.join(LOG))? {
        let entry = entry?;
        fs::copy(entry.path(), log.join(entry.file_name()))?;
    }
    let last = files(&log)?.into_values().next_back();
    let last = last.ok_or_else(|| io::Error::other("the log has no file"))?;
    let mut bytes = fs::read(&last)?;
    let damage = damage(&mut bytes, chance);
    fs::write(&last, &bytes)?;

    let is_opened = directory.open_log(&LogOptions::default()).is_ok();
    drop(directory);
    let stopped = ReadOnlyDataDirectory::open(copy.path()).map_err(io::Error::other)?;
    let violation = if is_opened {
        "was opened"
    } else if stopped.log().is_ok() {
        "passed the check"
    } else if fs::read(&last)? != bytes {
        "was changed"
    } else {
        return Ok(());
    };
    Err(io::Error::other(format!("a log with {damage} {violation}")))
}

/// Changes the end of a file's records, and describes how.
fn damage(bytes: &mut Vec<u8>, chance: &mut SeededRandomGenerator) -> String {
    let end = without_zeros(bytes);
    let reach = *chance.choose(&[30, 300, 3000]);
    let at = chance.in_range(end.saturating_sub(reach)..=end - 1) as usize;
    let what = match chance.in_range(0..=2) {
        0 => {
            bytes[at] ^= 1 << chance.in_range(0..=7);
            "a flipped bit in"
        }
        1 => {
            bytes[at..].fill(0);
            "zeros from"
        }
        _ => {
            bytes.truncate(at);
            "nothing from"
        }
    };
    format!("{what} byte {at} of {end} in its last file")
}
