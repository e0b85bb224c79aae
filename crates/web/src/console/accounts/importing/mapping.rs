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
/// Value of the placeholder choice, which a browser does not submit for a required field.
const NO_CHOICE: &str = "";

/// A column of an uploaded CSV file.
#[derive(Debug, Clone)]
pub(super) struct ImportColumn {
    name: String,
    /// Value in the first record. Empty for a column that may have passwords.
    example: String,
    /// Names of the fields that the column's own name maps it to. Empty if the column is recognized
    /// but not imported, and `None` if it is not recognized.
    automatic: Option<Vec<String>>,
    /// The choice that the form selects: a field name, `AUTOMATIC`, `IGNORED` or `NO_CHOICE`.
    chosen: String,
    /// Whether the column's name is not recognized, and the visitor has neither mapped nor ignored
    /// it. `chosen` is then only a suggestion.
    is_undecided: bool,
}

impl ImportColumn {
    /// Whether the selected choice imports the column into this field.
    fn maps_to(&self, field: &str) -> bool {
        match (self.chosen.as_str(), &self.automatic) {
            (AUTOMATIC, Some(fields)) => fields.iter().any(|name| name == field),
            (chosen, _) => chosen == field,
        }
    }
}

/// Describes the columns of a file by their names and first values. Empty if they are too many for
/// the form. `rules` has the visitor's choices so far.
pub(super) fn columns(
    headers: Vec<(String, String)>,
    rules: &ImportColumnRules<'_>,
) -> Vec<ImportColumn> {
    // The rules without any choices, which recognize columns by name alone.
    let default_rules = ImportColumnRules::new(rules.schema, Vec::new(), Vec::new(), false)
        .expect("no options contradict each other");
    let named = headers.into_iter().filter(|(name, _)| !name.is_empty());
    let columns = named.map(|(name, example)| {
        let automatic: Option<Vec<String>> = default_rules
            .fields(&name)
            .map(|fields| fields.iter().map(|field| field.name().to_owned()).collect());
        let chosen = match (rules.mapped(&name).first(), &automatic) {
            (Some(field), _) => field.name(),
            _ if rules.ignores(&name) => IGNORED,
            (None, Some(_)) => AUTOMATIC,
            // The column may say who must not log in. Ignoring it could give access to users who
            // have left, so the visitor must decide.
            (None, None) if may_limit_logins(&name) => NO_CHOICE,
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
    if !names.is_empty() {
        let may_mark_inactive =
            |column: &ImportColumn| column.is_undecided && may_limit_logins(&column.name);
        let advice = if columns.iter().any(may_mark_inactive) {
            ": one of the columns may mark users who must not log in"
        } else {
            ", or ignore them"
        };
        let names = names.join(", ");
        return Some(format!(
            "Columns not recognized: {names}. Choose their fields below{advice}."
        ));
    }
    let is_mapped = |field: &str| columns.iter().any(|column| column.maps_to(field));
    if !is_mapped("login_name") {
        return Some("Choose Username for one column.".to_owned());
    }
    let name_fields = ["real_name", "given_name", "family_name"];
    if !name_fields.into_iter().any(is_mapped) {
        let text = "Choose Full name for one column, or Given name and Family name for two.";
        return Some(text.to_owned());
    }
    None
}

/// Creates the form with a drop-down list for each column.
pub(super) fn form(schema: &Schema, columns: &[ImportColumn]) -> PageForm {
    let fields = columns.iter().enumerate().map(|(index, column)| {
        let label = shortened(&column.name, EXAMPLE_CHARS_MAX);
        HtmlFormField {
            input: choices(schema, column),
            help: non_empty(help(column)),
            is_required: column.automatic.is_none(),
            ..HtmlFormField::new(&field_name(index), &label, &column.chosen)
        }
    });
    PageForm::new(Url::Import, "Show preview")
        .hidden(ACTION, Action::Map)
        .fields(fields.collect())
}

/// Lists the choices for a column: its automatic mapping or a placeholder, ignoring it, and then
/// the fields.
fn choices(schema: &Schema, column: &ImportColumn) -> FormInputType {
    let (first_value, first_label) = match column.automatic.as_deref() {
        None => (NO_CHOICE, "choose".to_owned()),
        Some([]) => (AUTOMATIC, "automatic: not imported".to_owned()),
        Some(names) => {
            let labels: Vec<_> = names.iter().map(|name| label(schema, name)).collect();
            (AUTOMATIC, format!("automatic: {}", labels.join(", ")))
        }
    };
    let offered = AccountField::for_users(schema)
        .filter(|field| ![AccountField::Id, AccountField::TotpSeed].contains(field));
    let mut names: Vec<_> = offered.map(AccountField::name).collect();
    // The upload form may have mapped the column to a field of service accounts.
    let chosen = column.chosen.as_str();
    if ![NO_CHOICE, AUTOMATIC, IGNORED].contains(&chosen) && !names.contains(&chosen) {
        names.push(chosen);
    }
    let labels: Vec<_> = names.iter().map(|name| label(schema, name)).collect();
    let fields = names.into_iter().zip(labels.iter().map(String::as_str));
    let special = [(first_value, first_label.as_str()), (IGNORED, "ignore")];
    FormInputType::choice(special.into_iter().chain(fields))
}

/// Label of the field with a name. Names with capitals, such as `userAccountControl`, are Active
/// Directory's and stay as admins know them.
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

/// Converts the choices in a form to the options of `quorid import`: the `COLUMN=FIELD` values of
/// `--map`, and the column names of `--ignore`.
pub(super) fn options(columns: &[ImportColumn], form: &FormValues) -> (Vec<String>, Vec<String>) {
    let mut maps = Vec::new();
    let mut ignored = Vec::new();
    for (index, column) in columns.iter().enumerate() {
        match form.get(&field_name(index)) {
            NO_CHOICE | AUTOMATIC => {}
            IGNORED => ignored.push(column.name.clone()),
            field => maps.push(format!("{}={field}", column.name)),
        }
    }
    (maps, ignored)
}

fn field_name(index: usize) -> String {
    format!("column-{index}")
}
