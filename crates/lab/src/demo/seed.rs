//! The seed file of a test server: a file for `quorid apply`, with two additions. `[[user]]` has
//! the keys of `quorid import`, and an app can have its `secret` inline.
//!
//! Each command gets its part of the file on the original lines, so that its errors name them.

use std::{
    error::Error,
    fs,
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{self, Path, PathBuf},
};

use serde::Deserialize;
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::commands::CliRunner;
use crate::{
    error::{IoErrorContextExt as _, LabError, LabResult},
    testbed::Testbed,
};

type SplitResult<T> = Result<T, Box<dyn Error>>;

/// A seed file, split into the input of the commands that load it. An input may be empty.
pub(super) struct Seed {
    path: PathBuf,
    cli: CliRunner,
    /// File through which a command gets its input.
    input: PathBuf,
    /// The custom attributes, which must exist before users can have them.
    attributes: String,
    /// The users, as JSON Lines.
    users: String,
    /// Everything except the users.
    configuration: String,
}

#[derive(Deserialize)]
struct Users {
    #[serde(default)]
    user: Vec<Spanned<toml::Table>>,
}

impl Seed {
    /// Reads a seed file, and writes its secrets to the directory of the cluster.
    pub(super) fn read(path: &Path, program: &Path, cluster: &Testbed) -> LabResult<Self> {
        Self::split(path, program, cluster).map_err(|error| LabError::Seed {
            path: path.to_owned(),
            why: error.to_string().trim_end().to_owned(),
        })
    }

    fn split(path: &Path, program: &Path, cluster: &Testbed) -> SplitResult<Self> {
        let text = move_secrets(&fs::read_to_string(path)?, cluster.directory())?;
        let mut cli = CliRunner::new(program, cluster);
        // Paths in the file are relative to its directory.
        cli.directory = path::absolute(path)?.parent().map(Path::to_owned);
        Ok(Self {
            path: path.to_owned(),
            cli,
            input: cluster.directory().join("seed"),
            attributes: select(&text, |key| key == "attribute")?,
            users: users(&text)?,
            configuration: select(&text, |key| key != "user")?,
        })
    }

    /// Creates the custom attributes and the users.
    pub(super) async fn import_users(&self) -> LabResult {
        self.load(&["apply", "-"], &self.attributes).await?;
        self.load(&["import", "--format=jsonl", "-"], &self.users)
            .await
    }

    /// Creates everything else. The users must exist, and single sign-on must be set up.
    pub(super) async fn apply(&self) -> LabResult {
        self.load(&["apply", "-"], &self.configuration).await
    }

    async fn load(&self, arguments: &[&str], input: &str) -> LabResult {
        if input.is_empty() {
            return Ok(());
        }
        write_private(&self.input, input).or_fail("cannot copy the seed file")?;
        let output = self.cli.run_on(arguments, &self.input).await?;
        if output.exit == Some(0) {
            return Ok(());
        }
        let why = output.text.replace("standard input", "the seed file");
        Err(LabError::Seed {
            path: self.path.clone(),
            why: why.trim_end().to_owned(),
        })
    }
}

/// Replaces the `secret` of each app with a `secret_file` in `directory`.
fn move_secrets(text: &str, directory: &Path) -> SplitResult<String> {
    let root = DeValue::Table(DeTable::parse(text)?.into_inner());
    let mut result = text.to_owned();
    let Some(apps) = root.get("app").and_then(|apps| apps.get_ref().as_array()) else {
        return Ok(result);
    };
    // In reverse order, a replacement does not move the secrets that remain.
    for app in apps.iter().rev().filter_map(|app| app.get_ref().as_table()) {
        let Some((key, value)) = app.iter().find(|(key, _)| key.get_ref() == "secret") else {
            continue;
        };
        let secret = value
            .get_ref()
            .as_str()
            .ok_or("the `secret` of an app must be a string")?;
        let file = directory.join(format!("secret-{}", key.span().start));
        write_private(&file, secret)?;
        let entry = format!("secret_file = {}", toml::Value::try_from(&file)?);
        result.replace_range(key.span().start..value.span().end, &entry);
    }
    Ok(result)
}

/// Writes a file that only its owner can read. Other users can enter the cluster's directory.
fn write_private(path: &Path, text: &str) -> io::Result<()> {
    let mut options = fs::OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    options.open(path)?.write_all(text.as_bytes())
}

/// Converts the users to JSON Lines, each on the line of its `[[user]]`.
fn users(text: &str) -> SplitResult<String> {
    let mut lines = String::new();
    let mut start = 0;
    for user in toml::from_str::<Users>(text)?.user {
        let skipped = text[start..user.span().start].matches('\n').count();
        // The line break after the previous user is one of the skipped ones.
        let written = if lines.is_empty() { 0 } else { 1 };
        lines += &"\n".repeat(skipped.saturating_sub(written));
        lines += &serde_json::to_string(user.get_ref())?;
        lines.push('\n');
        start = user.span().start;
    }
    Ok(lines)
}

/// Returns the text with only the selected top-level keys, or an empty text if there is none.
fn select(text: &str, is_selected: impl Fn(&str) -> bool) -> SplitResult<String> {
    let root = DeTable::parse(text)?.into_inner();
    if !root.keys().any(|key| is_selected(key.get_ref())) {
        return Ok(String::new());
    }
    let mut bytes = text.as_bytes().to_vec();
    for (key, value) in &root {
        if !is_selected(key.get_ref()) {
            erase(&mut bytes, value);
        }
    }
    Ok(String::from_utf8(bytes)?)
}

/// Overwrites the lines of a value with spaces. The span of a `[table]` is only its header.
fn erase(text: &mut [u8], value: &Spanned<DeValue<'_>>) {
    let is_break = |byte: &u8| *byte == b'\n';
    let span = value.span();
    let start = text[..span.start].iter().rposition(is_break).unwrap_or(0);
    let rest = text[span.end..].iter().position(is_break);
    let end = rest.map_or(text.len(), |rest| span.end + rest);
    for byte in text[start..end].iter_mut().filter(|byte| **byte != b'\n') {
        *byte = b' ';
    }
    if let Some(array) = value.get_ref().as_array() {
        array.iter().for_each(|item| erase(text, item));
    } else if let Some(table) = value.get_ref().as_table() {
        table.values().for_each(|item| erase(text, item));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEED: &str = r#"# Zoë's tests
[[user]]
username = "zoë"
[user.attributes]
title = [
  "Chef",
]
[[app]]
name = "shop"
[[user]]
username = "bo"
"#;

    /// Returns the lines that are not blank, with their numbers.
    fn numbered(text: &str) -> Vec<(usize, &str)> {
        let lines = (1..).zip(text.lines());
        lines.filter(|(_, line)| !line.trim().is_empty()).collect()
    }

    #[test]
    fn each_part_stays_on_its_lines() {
        let configuration = select(SEED, |key| key != "user").expect("valid");
        let expected = [
            (1, "# Zoë's tests"),
            (8, "[[app]]"),
            (9, r#"name = "shop""#),
        ];
        assert_eq!(numbered(&configuration), expected);
        assert_eq!(select(SEED, |key| key == "attribute").expect("valid"), "");
        let users = users(SEED).expect("valid");
        let users = numbered(&users);
        assert_eq!(users[0].0, 2);
        assert_eq!(users[1..], [(10, r#"{"username":"bo"}"#)]);
    }
}
