//! The product's source files, from which the checks make their lists.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

/// The text of each file in `crates/*/src`, by its path below `crates`. Tests are left out.
pub(super) fn all() -> BTreeMap<String, String> {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut pending: Vec<_> = entries(&crates).map(|path| path.join("src")).collect();
    let mut sources = BTreeMap::new();
    while let Some(path) = pending.pop() {
        if path.file_stem().is_some_and(|stem| stem == "tests") {
            continue;
        }
        if path.is_dir() {
            pending.extend(entries(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let mut text = fs::read_to_string(&path).expect("a source file");
            if let Some(start) = text.find("\nmod tests {") {
                // The module's attributes need an item.
                text.replace_range(start.., "\nmod tests {}");
            }
            let name = path.strip_prefix(&crates).expect("a file of a crate");
            sources.insert(name.to_string_lossy().into_owned(), text);
        }
    }
    sources
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(folder).expect("a folder");
    entries.map(|entry| entry.expect("an entry").path())
}
