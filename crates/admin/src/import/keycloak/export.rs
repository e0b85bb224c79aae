//! The files of an export, and the choice of its realm.

use std::{
    collections::{BTreeMap, HashSet},
    fs::{self, File},
    io::BufReader,
    ops::ControlFlow,
    path::{Path, PathBuf},
};

use quorid_formats::{
    FilePosition,
    keycloak::{self, Realm, Survey, User, UserSink},
};

use crate::shared::errors::{CommandFailure, CommandResult, IntoCommandFailure as _};

/// Hint for an export that is incomplete.
pub(super) const WHOLE_EXPORT: &str =
    "kc.sh export --realm NAME --dir DIRECTORY, then migrate that directory";

/// One realm of an export.
pub(super) struct Export {
    pub(super) realm: Realm,
    user_files: Vec<UsersFile>,
}

/// A file with users of a realm.
struct UsersFile {
    path: PathBuf,
    /// Index of the realm among those in the file.
    realm_index: usize,
    bytes: u64,
}

/// Everything that the export's files contain for one realm.
#[derive(Default)]
struct RealmParts {
    /// The realm, and the quoted name of the file that defines it.
    realm: Option<(Realm, String)>,
    user_files: Vec<UsersFile>,
    survey: Survey,
}

impl Export {
    /// Reads every file to its end, and chooses the realm. Also returns a summary of its users.
    pub(super) fn open(path: &Path, requested: Option<&str>) -> CommandResult<(Self, Survey)> {
        let chosen = choose(read_realms(path)?, requested);
        let (name, parts) = chosen.map_err(|error| error.after(&quoted(path)))?;
        let Some((realm, _)) = parts.realm else {
            let why = format!(
                "{}: the realm `{name}` has users, but the file with its groups and clients is \
                 missing",
                quoted(path)
            );
            return Err(CommandFailure::input(why).hint(WHOLE_EXPORT));
        };
        let user_files = parts.user_files;
        check_no_file_missing(&user_files)?;
        Ok((Self { realm, user_files }, parts.survey))
    }

    /// Size of the files with users.
    pub(super) fn bytes(&self) -> u64 {
        self.user_files
            .iter()
            .map(|users_file| users_file.bytes)
            .sum()
    }

    /// Passes each user to `visit`, with the name of the file. Service accounts are skipped.
    /// Positions count the bytes of all files, as if they were concatenated.
    pub(super) fn users(
        &self,
        mut visit: impl FnMut(&str, FilePosition, User) -> CommandResult,
    ) -> CommandResult {
        let mut offset = 0;
        for users_file in &self.user_files {
            let name = quoted(&users_file.path);
            let mut visit_result = Ok(());
            // Positions count decoded text, which can be longer than its file. `length` grows to
            // cover them, so that the positions in the next file do not overlap with these.
            let mut length = users_file.bytes;
            let read_result = read(&users_file.path, &mut |index, mut position, user| {
                length = length.max(position.bytes);
                if index == users_file.realm_index && user.is_user() {
                    position.bytes += offset;
                    visit_result = visit(&name, position, user);
                }
                if visit_result.is_ok() {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            });
            // If `visit` stopped the reading, its error is the cause, so it comes first.
            visit_result.and(read_result)?;
            offset += length;
        }
        Ok(())
    }
}

/// Reads every file of the export, and groups what they contain by realm name.
fn read_realms(path: &Path) -> CommandResult<BTreeMap<String, RealmParts>> {
    let mut realms_by_name = BTreeMap::<String, RealmParts>::new();
    for file in files(path)? {
        // A file can have several realms, so its users are summarized by their realm index.
        let mut surveys = BTreeMap::<usize, Survey>::new();
        let realms = read(&file, &mut |index, _, user| {
            surveys.entry(index).or_default().add(user);
            ControlFlow::Continue(())
        })?;
        for (index, realm) in realms.into_iter().enumerate() {
            let parts = realms_by_name.entry(realm.name.clone()).or_default();
            if let Some(survey) = surveys.remove(&index) {
                parts.survey.merge(survey);
                parts.user_files.push(UsersFile {
                    path: file.clone(),
                    realm_index: index,
                    bytes: fs::metadata(&file).map_or(0, |metadata| metadata.len()),
                });
            }
            if realm.is_users_only() {
                continue;
            }
            // A realm's users may be spread over many files, but only one file may define it.
            if let Some((_, first)) = &parts.realm {
                let why = format!("{first} and {} contain the same realm", quoted(&file));
                let hint = "a directory that contains only one export";
                return Err(CommandFailure::input(why).hint(hint));
            }
            parts.realm = Some((realm, quoted(&file)));
        }
    }
    Ok(realms_by_name)
}

/// Returns the requested realm, or else the only one. Keycloak's own realm, `master`, counts only
/// if there is no other.
fn choose(
    mut realms: BTreeMap<String, RealmParts>,
    requested: Option<&str>,
) -> CommandResult<(String, RealmParts)> {
    let names = realms.keys().cloned().collect::<Vec<_>>().join(", ");
    if requested.is_none() && realms.len() > 1 {
        realms.remove("master");
    }
    let found = match requested {
        Some(name) => realms.remove_entry(name),
        None if realms.len() == 1 => realms.pop_first(),
        None => None,
    };
    found.ok_or_else(|| match names.as_str() {
        "" => CommandFailure::input("it does not contain a realm").hint(WHOLE_EXPORT),
        _ => CommandFailure::usage(format!("its realms are: {names}"))
            .hint("select one with --realm"),
    })
}

/// Keycloak numbers its user files from 0. If one were missing, `--delete` would delete its users.
fn check_no_file_missing(user_files: &[UsersFile]) -> CommandResult {
    let number = |users_file: &UsersFile| {
        let (_, number) = users_file
            .path
            .file_stem()?
            .to_str()?
            .rsplit_once("-users-")?;
        number.parse::<usize>().ok()
    };
    let numbers: HashSet<_> = user_files.iter().filter_map(number).collect();
    // Without a gap, n distinct numbers are exactly 0..n. A missing last file cannot be noticed.
    match (0..numbers.len()).find(|number| !numbers.contains(number)) {
        Some(missing) => Err(CommandFailure::input(format!(
            "users file number {missing} is missing from the export"
        ))),
        None => Ok(()),
    }
}

/// The file at `path`, or the JSON files in that directory. A pipe or device is rejected.
fn files(path: &Path) -> CommandResult<Vec<PathBuf>> {
    let error_prefix = format!("cannot read {}", quoted(path));
    let metadata = fs::metadata(path).or_failure(CommandFailure::input, &error_prefix)?;
    if metadata.is_file() {
        return Ok(vec![path.to_owned()]);
    }
    if !metadata.is_dir() {
        return Err(CommandFailure::input(format!(
            "{error_prefix} more than once, and the migration needs several passes; save the export as a \
             file"
        )));
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(path).or_failure(CommandFailure::input, &error_prefix)? {
        let entry = entry.or_failure(CommandFailure::input, &error_prefix)?;
        // macOS adds hidden files to archives.
        let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
        let file = entry.path();
        if !is_hidden && file.extension().unwrap_or_default() == "json" {
            files.push(file);
        }
    }
    // Shorter names first, so that `users-2` comes before `users-10`.
    files.sort_by_key(|file| (file.as_os_str().len(), file.clone()));
    Ok(files)
}

fn read(file: &Path, sink: &mut UserSink<'_>) -> CommandResult<Vec<Realm>> {
    let input = File::open(file).or_cannot_read(quoted(file))?;
    keycloak::read(BufReader::with_capacity(64 << 10, input), sink)
        .or_failure(CommandFailure::input, quoted(file))
}

fn quoted(path: &Path) -> String {
    format!("`{}`", path.display())
}
