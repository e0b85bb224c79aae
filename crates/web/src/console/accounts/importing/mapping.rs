//! The form in which a visitor maps each column of a CSV file to a field.

use quorid_directory::Schema;
use quorid_formats::{
    columns::{AccountField, ImportColumnRules},
    may_limit_logins,
};

use super::Action;
use crate::{
    console::model::fields,
    html::{
        forms::{ACTION, FormValues},
        page::{FormInputType, HtmlFormField, PageForm, non_empty, shortened},
    },
    url::Url,
};

/// Maximum number of columns in the form, whose page must stay small.
const COLUMNS_MAX: usize = 60;
const EXAMPLE_CHARS_MAX: usize = 40;
/// Values of the choices that ignore a column, or map it by its name. No field name contains these
/// characters.
const IGNORED: &str = "-";
const AUTOMATIC: &str = "=";

/// A column of an uploaded CSV file.
#[derive(Debug, Clone)]
pub(super) struct ImportColumn {
    name: String,
    /// Value in the first record. Empty for a column that may have passwords.
    example: String,
    /// Names of the fields that the column provides without a choice, separated by ", ". Empty if
    /// the column is recognized but not imported, and `None` if it is not recognized.
    automatic: Option<String>,
    /// Value of the choice that is selected. Empty if the visitor has to choose.
    chosen: String,
    /// Whether the column's name is not recognised, and the visitor has neither mapped nor ignored
    /// it.
    is_undecided: bool,
}

/// Describes the columns of a file by their names and first values. Empty if they are too many for
/// the form.
pub(super) fn columns(
    headers: Vec<(String, String)>,
    rules: &ImportColumnRules<'_>,
) -> Vec<ImportColumn> {
    let default_rules = ImportColumnRules::new(rules.schema, Vec::new(), Vec::new(), false)
        .expect("no options contradict each other");
    let named = headers.into_iter().filter(|(name, _)| !name.is_empty());
    let columns = named.map(|(name, example)| {
        let automatic = default_rules.fields(&name).map(|fields| {
            fields
                .iter()
                .map(|field| field.name())
                .collect::<Vec<_>>()
                .join(", ")
        });
        let chosen = match (rules.mapped(&name).first(), &automatic) {
            (Some(field), _) => field.name(),
            _ if rules.ignores(&name) => IGNORED,
            (None, Some(_)) => AUTOMATIC,
            // The column may say who must not log in. Ignoring it could give access to users who
            // have left, so the visitor must decide.
            (None, None) if may_limit_logins(&name) => "",
            (None, None) => IGNORED,
        };
        let is_secret = [name.as_str(), chosen]
            .iter()
            .any(|text| text.to_lowercase().contains("passw"));
        ImportColumn {
            example: if is_secret {
                String::new()
            } else {
                shortened(&example, EXAMPLE_CHARS_MAX)
            },
            chosen: chosen.to_owned(),
            is_undecided: rules.fields(&name).is_none() && !rules.ignores(&name),
            name,
            automatic,
        }
    });
    let columns: Vec<_> = columns.collect();
    if columns.len() > COLUMNS_MAX {
        return Vec::new();
    }
    columns
}

/// Says which choices the columns still need, if any. The page shows this instead of the error of
/// the file's reader, which names options of the command line.
pub(super) fn missing_choice(columns: &[ImportColumn]) -> Option<String> {
    let undecided = columns.iter().filter(|column| column.is_undecided);
    let names: Vec<_> = undecided
        .map(|column| shortened(&column.name, EXAMPLE_CHARS_MAX))
        .collect();
    let is_mapped = |field: &str| {
        columns
            .iter()
            .any(|column| match (column.chosen.as_str(), &column.automatic) {
                (AUTOMATIC, Some(fields)) => fields.split(", ").any(|name| name == field),
                (chosen, _) => chosen == field,
            })
    };
    if !names.is_empty() {
        let may_mark_inactive =
            |column: &ImportColumn| column.is_undecided && may_limit_logins(&column.name);
        let advice = if columns.iter().any(may_mark_inactive) {
            ": one of the columns may mark users who must not log in"
        } else {
            ", or ignore them"
        };
        Some(format!(
            "Columns not recognized: {}. Choose their fields below{advice}.",
            names.join(", ")
        ))
    } else if !is_mapped("login_name") {
        Some("Choose Username for one column.".to_owned())
    } else if !["real_name", "given_name", "family_name"]
        .into_iter()
        .any(is_mapped)
    {
        Some("Choose Full name for one column, or Given name and Family name for two.".to_owned())
    } else {
        None
    }
}

pub(super) fn form(schema: &Schema, columns: &[ImportColumn]) -> PageForm {
    let fields = columns.iter().enumerate().map(|(index, column)| {
        let automatic = column
            .automatic
            .as_ref()
            .map(|fields| match fields.as_str() {
                "" => "automatic: not imported".to_owned(),
                names => {
                    let labels: Vec<_> =
                        names.split(", ").map(|name| label(schema, name)).collect();
                    format!("automatic: {}", labels.join(", "))
                }
            });
        let default_choice = match &automatic {
            Some(label) => (AUTOMATIC, label.as_str()),
            None => ("", "choose"),
        };
        let names = AccountField::for_users(schema)
            .filter(|field| ![AccountField::Id, AccountField::TotpSeed].contains(field));
        let mut names: Vec<_> = names.map(AccountField::name).collect();
        // The upload form may have mapped the column to a field of service accounts.
        if !["", AUTOMATIC, IGNORED].contains(&column.chosen.as_str())
            && !names.contains(&column.chosen.as_str())
        {
            names.push(&column.chosen);
        }
        let labels: Vec<_> = names.iter().map(|name| label(schema, name)).collect();
        let names = names.into_iter().zip(labels.iter().map(String::as_str));
        HtmlFormField {
            input: FormInputType::choice(
                [default_choice, (IGNORED, "ignore")]
                    .into_iter()
                    .chain(names),
            ),
            help: non_empty(help(column)),
            is_required: automatic.is_none(),
            ..HtmlFormField::new(
                &field_name(index),
                &shortened(&column.name, EXAMPLE_CHARS_MAX),
                &column.chosen,
            )
        }
    });
    PageForm::new(Url::Import, "Show preview")
        .hidden(ACTION, Action::Map)
        .fields(fields.collect())
}

/// Label of the field with a name. Active Directory's own names stay as admins know them.
fn label(schema: &Schema, name: &str) -> String {
    match schema.by_name(name) {
        Ok(row) => fields::label(row),
        Err(_) if name.contains(char::is_uppercase) => name.to_owned(),
        Err(_) => fields::label_from_name(name),
    }
}

fn help(column: &ImportColumn) -> String {
    let example = (!column.example.is_empty()).then(|| format!("For example: {}", column.example));
    let warning = (column.automatic.is_none() && may_limit_logins(&column.name)).then(|| {
        "This column may indicate which users must not log in. If so, choose Active, Disabled or Expires.".to_owned()
    });
    let parts: Vec<_> = warning.into_iter().chain(example).collect();
    parts.join(" ")
}

/// Converts the choices in a form to the values of `--map` and of `--ignore`.
pub(super) fn options(columns: &[ImportColumn], form: &FormValues) -> (Vec<String>, Vec<String>) {
    let mut maps = Vec::new();
    let mut ignored = Vec::new();
    for (index, column) in columns.iter().enumerate() {
        match form.get(&field_name(index)) {
            "" | AUTOMATIC => {}
            IGNORED => ignored.push(column.name.clone()),
            field => maps.push(format!("{}={field}", column.name)),
        }
    }
    (maps, ignored)
}

fn field_name(index: usize) -> String {
    format!("column-{index}")
}
