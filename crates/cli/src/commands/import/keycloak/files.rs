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

pub(super) const WHOLE_EXPORT: &str =
    "kc.sh export --realm NAME --dir DIRECTORY, then migrate that directory";

/// One realm of an export.
pub(super) struct Export {
    pub(super) realm: Realm,
    /// The files with its users, each with the index of the realm in it, and its size.
    parts: Vec<(PathBuf, usize, u64)>,
}

/// All that the files have of one realm.
#[derive(Default)]
struct Found {
    realm: Option<(Realm, String)>,
    parts: Vec<(PathBuf, usize, u64)>,
    survey: Survey,
}

impl Export {
    /// Reads every file to its end, and chooses the realm.
    pub(super) fn open(path: &Path, wanted: Option<&str>) -> CommandResult<(Self, Survey)> {
        let mut all = BTreeMap::<String, Found>::new();
        for file in files(path)? {
            let mut surveys = BTreeMap::<usize, Survey>::new();
            let realms = read(&file, &mut |index, _, user| {
                surveys.entry(index).or_default().add(user);
                ControlFlow::Continue(())
            })?;
            for (index, realm) in realms.into_iter().enumerate() {
                let found = all.entry(realm.name.clone()).or_default();
                if let Some(survey) = surveys.remove(&index) {
                    found.survey.merge(survey);
                    found.parts.push((
                        file.clone(),
                        index,
                        fs::metadata(&file).map_or(0, |metadata| metadata.len()),
                    ));
                }
                if !realm.is_frame()
                    && let Some((_, first)) = found.realm.replace((realm, shown(&file)))
                {
                    return Err(CommandFailure::input(format!(
                        "{first} and {} contain the same realm",
                        shown(&file)
                    ))
                    .hint("a directory that contains only one export"));
                }
            }
        }
        let (
            name,
            Found {
                realm,
                parts,
                survey,
            },
        ) = choose(all, wanted).map_err(|error| error.after(&shown(path)))?;
        let refuse = |why: &str| {
            Err(
                CommandFailure::input(format!("{}: the realm `{name}` {why}", shown(path)))
                    .hint(WHOLE_EXPORT),
            )
        };
        match realm {
            None => refuse("has users, but the file with its groups and clients is missing"),
            Some((realm, _)) => {
                check_numbers(&parts)?;
                Ok((Self { realm, parts }, survey))
            }
        }
    }

    /// Size of the files with users.
    pub(super) fn bytes(&self) -> u64 {
        self.parts.iter().map(|part| part.2).sum()
    }

    /// Passes each user to `take`, with the name of the file. Positions count the bytes of all
    /// files.
    pub(super) fn users(
        &self,
        mut take: impl FnMut(&str, FilePosition, User) -> CommandResult,
    ) -> CommandResult {
        let mut before = 0;
        for (file, wanted, bytes) in &self.parts {
            let (name, mut result) = (shown(file), Ok(()));
            // Decoded text can be longer than its file.
            let mut length = *bytes;
            let read = read(file, &mut |index, position, user| {
                length = length.max(position.bytes);
                if index == *wanted && user.is_user() {
                    result = take(
                        &name,
                        FilePosition {
                            bytes: before + position.bytes,
                            ..position
                        },
                        user,
                    );
                }
                if result.is_ok() {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            });
            result.and(read)?;
            before += length;
        }
        Ok(())
    }
}

fn choose(
    mut all: BTreeMap<String, Found>,
    wanted: Option<&str>,
) -> CommandResult<(String, Found)> {
    let names = all.keys().cloned().collect::<Vec<_>>().join(", ");
    if wanted.is_none() && all.len() > 1 {
        all.remove("master");
    }
    let found = match wanted {
        Some(name) => all.remove_entry(name),
        None if all.len() == 1 => all.pop_first(),
        None => None,
    };
    found.ok_or_else(|| match names.as_str() {
        "" => CommandFailure::input("it does not contain a realm").hint(WHOLE_EXPORT),
        _ => CommandFailure::usage(format!("its realms are: {names}"))
            .hint("select one with --realm"),
    })
}

/// Keycloak numbers the files of users from 0. With a gap, `--delete` would delete those of the
/// missing one.
fn check_numbers(parts: &[(PathBuf, usize, u64)]) -> CommandResult {
    let number = |path: &PathBuf| {
        path.file_stem()?
            .to_str()?
            .rsplit_once("-users-")?
            .1
            .parse::<usize>()
            .ok()
    };
    let numbers: HashSet<_> = parts.iter().filter_map(|part| number(&part.0)).collect();
    match (0..numbers.len()).find(|number| !numbers.contains(number)) {
        Some(missing) => Err(CommandFailure::input(format!(
            "users file number {missing} is missing from the export"
        ))),
        None => Ok(()),
    }
}

fn files(path: &Path) -> CommandResult<Vec<PathBuf>> {
    let doing = format!("cannot read {}", shown(path));
    let metadata = fs::metadata(path).or_failure(CommandFailure::input, &doing)?;
    if metadata.is_file() {
        return Ok(vec![path.to_owned()]);
    }
    if !metadata.is_dir() {
        return Err(CommandFailure::input(format!(
            "{doing} more than once, and the migration needs several passes; save the export as a \
             file"
        )));
    }
    let entries = fs::read_dir(path).and_then(|entries| {
        entries
            .map(|entry| Ok(entry?.path()))
            .collect::<Result<Vec<_>, std::io::Error>>()
    });
    let mut files = entries.or_failure(CommandFailure::input, &doing)?;
    // macOS adds hidden files to archives.
    files.retain(|file| {
        file.extension()
            .is_some_and(|extension| extension == "json")
            && file
                .file_name()
                .is_some_and(|name| !name.as_encoded_bytes().starts_with(b"."))
    });
    files.sort_by_key(|file| (file.as_os_str().len(), file.clone()));
    Ok(files)
}

fn read(file: &Path, sink: &mut UserSink<'_>) -> CommandResult<Vec<Realm>> {
    let input = File::open(file).or_failure(
        CommandFailure::input,
        format!("cannot read {}", shown(file)),
    )?;
    keycloak::read(BufReader::with_capacity(64 << 10, input), sink)
        .or_failure(CommandFailure::input, shown(file))
}

fn shown(path: &Path) -> String {
    format!("`{}`", path.display())
}
