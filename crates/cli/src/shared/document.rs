//! Reads the file of `quorid apply`, executes its plan, and prints the results.
//!
//! The file is called a *document*. It describes the desired apps, identity providers and other
//! configuration. Each of its entries has a `place`, which identifies the entry in error messages.

use std::{
    io,
    path::{Path, PathBuf},
};

use quorid_admin::{
    Files as _,
    document::{difference::Difference, file::Document, plan::Progress},
};
use quorid_api::Password;
use quorid_directory::SsoConfiguration;
use quorid_formats::text::read_text;
use serde_json::{Value, json};

use crate::shared::{
    app::settings::{change_lines, report_failure},
    context::Context,
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    files::{LocalFiles, read_bounded},
    password,
    terminal::escape,
};

/// Reads a document. Paths in it are relative to the document's directory.
pub(crate) fn read(path: &Path) -> CommandResult<Document> {
    let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
    if extension == "yaml" || extension == "yml" {
        let name = path.display();
        let why = format!("`{name}` is YAML, but only TOML and JSON are read");
        return Err(CommandFailure::input(why).hint("convert it to JSON, as with `yq -o json`"));
    }
    let (name, text) = if path.as_os_str() == "-" {
        ("standard input".to_owned(), read_text(io::stdin()))
    } else {
        (format!("`{}`", path.display()), LocalFiles.read(path))
    };
    let text = text.or_cannot_read(&name)?;
    let mut document = Document::parse(&text, &name)?;
    for file in document.files() {
        *file = path.parent().unwrap_or(Path::new("")).join(&file);
    }
    Ok(document)
}

/// Adds the secrets and the logos from the files that a document names.
pub(crate) fn load(document: &mut Document) -> CommandResult {
    for app in &mut document.app {
        app.value.secret = read_secret(app.value.secret_file.as_ref(), &app.place)?;
    }
    for provider in &mut document.provider {
        provider.value.secret = read_secret(provider.value.secret_file.as_ref(), &provider.place)?;
    }
    for target in &mut document.receiver {
        target.value.secret = read_secret(target.value.secret_file.as_ref(), &target.place)?;
        target.value.header = read_secret(target.value.header_file.as_ref(), &target.place)?;
    }
    for source in &mut document.source {
        // Unlike a token, a bind password may start or end with a space.
        let secret = password::from_optional_file(source.value.secret_file.as_deref());
        source.value.secret = secret.map_err(|failure| failure.after(&source.place))?;
    }
    if let Some(email) = &mut document.mail {
        email.value.secret = read_secret(email.value.secret_file.as_ref(), &email.place)?;
    }
    if let Some(backups) = &mut document.backups {
        backups.value.secret = read_secret(backups.value.secret_file.as_ref(), &backups.place)?;
    }
    if let Some(sso) = &mut document.sso {
        let read = |file: Option<&Path>| file.map(|file| read_logo(file, &sso.place)).transpose();
        sso.value.image = read(sso.value.logo.as_deref())?;
        sso.value.dark_image = read(sso.value.dark_logo.as_deref())?;
    }
    Ok(())
}

fn read_logo(file: &Path, place: &str) -> CommandResult<Vec<u8>> {
    let error_prefix = format!("{place}: cannot read `{}`", file.display());
    let bytes_max = SsoConfiguration::LOGO_BYTES_MAX;
    let image = read_bounded(file, bytes_max).or_failure(CommandFailure::input, &error_prefix)?;
    if image.len() > bytes_max {
        let why = format!("{error_prefix}: it is larger than {bytes_max} bytes");
        return Err(CommandFailure::input(why));
    }
    Ok(image)
}

/// Reads the secret in a file, without the white space around it.
fn read_secret(file: Option<&PathBuf>, place: &str) -> CommandResult<Option<Password>> {
    let secret = file.map(|file| password::from_file(file)).transpose();
    let secret = secret.map_err(|failure| failure.after(place))?;
    Ok(secret.map(|secret| Password::from(secret.reveal().trim())))
}

/// Prints a change that a real run would make.
pub(crate) fn show_planned(difference: &Difference, context: &Context) -> CommandResult {
    let mut json = to_json(difference);
    json["dry_run"] = json!(true);
    let text = to_text(difference, &format!("would {}", difference.action.verb()));
    let changes = change_lines(&difference.changes);
    context.out.result(&json, text + &changes)
}

/// Prints the results of a run.
pub(crate) struct Printer<'a>(pub(crate) &'a Context);

impl Progress for Printer<'_> {
    type Error = CommandFailure;

    fn done(&mut self, difference: &Difference, secret: Option<&str>) -> CommandResult {
        let mut json = to_json(difference);
        json["dry_run"] = json!(false);
        let mut text = to_text(difference, &format!("{}d", difference.action.verb()));
        if let Some(secret) = secret {
            json["client_secret"] = json!(secret);
            text += &format!("\n  client secret  {secret}");
        }
        self.0.out.result(&json, text)?;
        self.0.out.flush()
    }

    fn failed(&mut self, app: &str, error: quorid_admin::Error) -> CommandResult {
        report_failure(app, error, self.0)
    }

    fn warn(&mut self, warning: &str) {
        self.0.out.warn(warning);
    }
}

pub(crate) fn to_json(difference: &Difference) -> Value {
    json!({
        "kind": difference.kind,
        "name": difference.name,
        "action": difference.action.verb(),
        "fields": difference.fields(),
        "changes": difference.changes,
        "members": difference.members,
    })
}

/// Describes a difference in one line. `prefix` is the verb, such as `created` or `would create`.
pub(crate) fn to_text(difference: &Difference, prefix: &str) -> String {
    let text = format!("{prefix} the {} {}", difference.kind, difference.name);
    let mut text = text.trim_end().to_owned();
    if !difference.changes.is_empty() {
        text += &format!(": {}", difference.fields().join(", "));
    }
    match difference.members {
        0 => {}
        1 => text += ", with 1 member",
        count => text += &format!(", with {count} members"),
    }
    escape(&text).into_owned()
}
