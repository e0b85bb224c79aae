//! The files of an export, and the choice of its realm.

use std::{
    collections::{BTreeMap, HashSet},
    io::{self, BufRead},
    ops::ControlFlow,
    sync::Arc,
};

use quorid_formats::{
    FilePosition,
    columns::ImportColumnRules,
    keycloak::{self, Realm, Site, Survey, User, UserSink},
};
use tokio::sync::mpsc;

use super::RealmOptions;
use crate::{Error, Result, import::file::in_thread};

/// Hint for an export that is incomplete.
pub(super) const WHOLE_EXPORT: &str =
    "kc.sh export --realm NAME --dir DIRECTORY, then migrate that directory";
/// Number of parsed users that may wait for the migration.
const USERS_AHEAD: usize = 256;

/// A file of an export, on disk or in a request. It is read several times.
pub trait ExportFile: Clone + Send + Sync + 'static {
    /// Name of the file in messages.
    fn name(&self) -> String;

    /// Size of the file.
    fn bytes(&self) -> u64;

    /// Starts to read the file from its beginning.
    fn open(&self) -> io::Result<impl BufRead>;
}

/// One realm of an export.
pub struct Export<F> {
    /// Name of the export in messages.
    pub(super) name: String,
    pub(super) realm: Realm,
    pub(super) site: Arc<Site>,
    /// Whether any user has a security key, and whether any has a passkey.
    pub(super) passkey_kinds: [bool; 2],
    /// Number of users, without service accounts.
    pub(in crate::import) user_count: usize,
    user_files: Vec<UsersFile<F>>,
}

/// A file with users of a realm.
#[derive(Clone)]
struct UsersFile<F> {
    file: F,
    /// Indexes of the realm's parts among the realms in the file.
    realm_indexes: HashSet<usize>,
    bytes: u64,
}

/// Everything that the export's files contain for one realm.
struct RealmParts<F> {
    /// The realm, and the name of the file that defines it.
    realm: Option<(Realm, String)>,
    /// The files with users, by their index in the export.
    user_files: BTreeMap<usize, UsersFile<F>>,
    survey: Survey,
}

impl<F: ExportFile> Export<F> {
    /// Reads every file to its end, chooses the realm, and translates all but its users. This can
    /// take seconds.
    pub fn open(
        name: String,
        files: Vec<F>,
        options: &RealmOptions,
        columns: &ImportColumnRules<'_>,
    ) -> Result<Self> {
        let chosen = choose(read_realms(files)?, options.realm.as_deref());
        let (realm_name, parts) = chosen.map_err(|error| error.context(&name))?;
        let Some((realm, _)) = parts.realm else {
            let why = format!(
                "{name}: the realm `{realm_name}` has users, but the file with its groups and \
                 clients is missing"
            );
            return Err(Error::input(why).hint(WHOLE_EXPORT));
        };
        let user_files: Vec<_> = parts.user_files.into_values().collect();
        check_no_file_missing(&user_files)?;
        let mut site = Site::new(&realm, &parts.survey, columns);
        let skipped = &options.without_providers;
        site.providers
            .retain(|provider| !skipped.contains(&provider.record.source_name));
        Ok(Self {
            name,
            realm,
            site: Arc::new(site),
            passkey_kinds: parts.survey.passkey_kinds,
            user_count: parts.survey.user_count,
            user_files,
        })
    }

    /// Size of the files with users.
    pub fn bytes(&self) -> u64 {
        self.user_files
            .iter()
            .map(|users_file| users_file.bytes)
            .sum()
    }

    /// The name of each file with users, and the position at which it ends.
    pub fn file_ends(&self) -> Vec<(String, u64)> {
        let mut end = 0;
        let ends = self.user_files.iter().map(|users_file| {
            end += users_file.bytes;
            (users_file.file.name(), end)
        });
        ends.collect()
    }

    /// Reads the users in a thread of its own. Service accounts are skipped. Positions count the
    /// bytes of all files, as if they were concatenated. The future says whether all were read.
    pub(super) fn users(
        &self,
    ) -> (
        mpsc::Receiver<(FilePosition, User)>,
        impl Future<Output = Result> + Send + use<F>,
    ) {
        let (sender, receiver) = mpsc::channel(USERS_AHEAD);
        let user_files = self.user_files.clone();
        let reading = in_thread(move || {
            let mut offset = 0;
            for users_file in user_files {
                read(&users_file.file, &mut |index, mut position, user| {
                    position.bytes += offset;
                    let is_wanted = users_file.realm_indexes.contains(&index) && user.is_user();
                    // A failed `send` means that the migration has stopped.
                    if is_wanted && sender.blocking_send((position, user)).is_err() {
                        return ControlFlow::Break(());
                    }
                    ControlFlow::Continue(())
                })?;
                offset += users_file.bytes;
            }
            Ok(())
        });
        (receiver, reading)
    }
}

/// Reads every file of the export, and groups what they contain by realm name.
fn read_realms<F: ExportFile>(files: Vec<F>) -> Result<BTreeMap<String, RealmParts<F>>> {
    let mut realms_by_name = BTreeMap::<String, RealmParts<F>>::new();
    for (file_index, file) in files.into_iter().enumerate() {
        // A file can have several realms, so its users are summarized by their realm index.
        let mut surveys = BTreeMap::<usize, Survey>::new();
        // Positions count decoded text, which can be longer than its file. `bytes` grows to cover
        // them, so that the positions in the next file do not overlap with these.
        let mut bytes = file.bytes();
        let realms = read(&file, &mut |index, position, user| {
            bytes = bytes.max(position.bytes);
            surveys.entry(index).or_default().add(user);
            ControlFlow::Continue(())
        })?;
        for (index, realm) in realms.into_iter().enumerate() {
            let parts = realms_by_name.entry(realm.name.clone());
            let parts = parts.or_insert_with(|| RealmParts {
                realm: None,
                user_files: BTreeMap::new(),
                survey: Survey::default(),
            });
            if let Some(survey) = surveys.remove(&index) {
                parts.survey.merge(survey);
                let users_file = parts.user_files.entry(file_index);
                let users_file = users_file.or_insert_with(|| UsersFile {
                    file: file.clone(),
                    realm_indexes: HashSet::new(),
                    bytes,
                });
                users_file.realm_indexes.insert(index);
            }
            if realm.is_users_only() {
                continue;
            }
            // A realm's users may be spread over many files, but only one file may define it.
            if let Some((_, first)) = &parts.realm {
                let why = format!("{first} and {} contain the same realm", file.name());
                let hint = "a directory that contains only one export";
                return Err(Error::input(why).hint(hint));
            }
            parts.realm = Some((realm, file.name()));
        }
    }
    Ok(realms_by_name)
}

/// Returns the requested realm, or else the only one. Keycloak's own realm, `master`, counts only
/// if there is no other.
fn choose<F>(
    mut realms: BTreeMap<String, RealmParts<F>>,
    requested: Option<&str>,
) -> Result<(String, RealmParts<F>)> {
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
        "" => Error::input("it does not contain a realm").hint(WHOLE_EXPORT),
        _ => Error::invalid(format!("its realms are: {names}"))
            .hint("select one with --realm")
            .with_field("realm"),
    })
}

/// Keycloak numbers its user files from 0. If one were missing, `--delete` would delete its users.
fn check_no_file_missing<F: ExportFile>(user_files: &[UsersFile<F>]) -> Result {
    let number = |users_file: &UsersFile<F>| {
        let name = users_file.file.name();
        let (stem, _) = name.rsplit_once(".json")?;
        let (_, number) = stem.rsplit_once("-users-")?;
        number.parse::<usize>().ok()
    };
    let numbers: HashSet<_> = user_files.iter().filter_map(number).collect();
    // Without a gap, n distinct numbers are exactly 0..n. A missing last file cannot be noticed.
    match (0..numbers.len()).find(|number| !numbers.contains(number)) {
        Some(missing) => Err(Error::input(format!(
            "users file number {missing} is missing from the export"
        ))),
        None => Ok(()),
    }
}

fn read(file: &impl ExportFile, sink: &mut UserSink<'_>) -> Result<Vec<Realm>> {
    let name = file.name();
    let input = file.open();
    let input = input.map_err(|error| Error::input(format!("cannot read {name}: {error}")))?;
    keycloak::read(input, sink).map_err(|why| Error::input(why).context(&name))
}
