//! Reads the file of `quorid apply`, and prints the results of its plan.
//!
//! The file is called a *document*. It describes the desired apps, identity providers and other
//! configuration. Each of its entries has a `place`, which identifies the entry in error messages.

use std::{io, path::Path};

use quorid_admin::{
    Change, Files as _,
    apps::attribute::APP_NAME,
    document::{
        difference::{Action, Difference},
        file::Document,
        plan::Progress,
    },
};
use quorid_directory::Schema;
use quorid_formats::text::read_text;
use serde_json::{Value, json};

use crate::shared::{
    app::outcome::{change_lines, report_failure},
    context::Context,
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    files::LocalFiles,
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

/// Prints a change that a real run would make.
pub(crate) fn show_planned(difference: &Difference, context: &Context) -> CommandResult {
    let mut json = to_json(difference);
    json["dry_run"] = json!(true);
    let text = to_text(difference, &format!("would {}", difference.action.verb()));
    context.out.result(&json, text + &details(difference))
}

/// A line for each property of an existing object that changes.
pub(crate) fn details(difference: &Difference) -> String {
    if difference.action == Action::Change {
        let changes = difference.changes.iter().map(|change| Change {
            name: file_key(difference, &change.name).to_owned(),
            ..change.clone()
        });
        change_lines(&changes.collect::<Vec<_>>())
    } else {
        String::new()
    }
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

    fn failed(&mut self, difference: &Difference, error: quorid_admin::Error) -> CommandResult {
        report_failure(&difference.name, error, self.0)
    }

    fn warn(&mut self, warning: &str) {
        self.0.out.warn(warning);
    }
}

/// Names of the properties that change.
fn fields(difference: &Difference) -> Vec<&str> {
    let names = difference.fields().into_iter();
    names.map(Schema::standard_name).collect()
}

/// The name of a property in text output. JSON keeps the name of the attribute.
fn file_key<'a>(difference: &Difference, name: &'a str) -> &'a str {
    if difference.kind == "app" && name == APP_NAME {
        "display_name"
    } else {
        name
    }
}

pub(crate) fn to_json(difference: &Difference) -> Value {
    let changes = difference.changes.iter();
    let changes: Vec<_> = changes.map(Change::with_standard_terms).collect();
    json!({
        "kind": difference.kind,
        "name": difference.name,
        "action": difference.action.verb(),
        "fields": fields(difference),
        "changes": changes,
        "members": difference.members,
    })
}

/// Describes a difference in one line. `prefix` is the verb, such as `created` or `would create`.
pub(crate) fn to_text(difference: &Difference, prefix: &str) -> String {
    let text = format!("{prefix} the {} {}", difference.kind, difference.name);
    let mut text = text.trim_end().to_owned();
    if difference.action == Action::Change {
        let mut names = fields(difference);
        for name in &mut names {
            *name = file_key(difference, name);
        }
        text += &format!(": {}", names.join(", "));
    }
    match difference.members {
        0 => {}
        1 => text += ", with 1 member",
        count => text += &format!(", with {count} members"),
    }
    escape(&text).into_owned()
}
