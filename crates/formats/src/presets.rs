//! Column names of the exports of HR systems and directories. Each preset is a file in `presets/`.

use std::collections::BTreeMap;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use super::column_names::loose_name;

/// A system whose export can be read without `--map`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Preset {
    /// BambooHR
    Bamboohr,
    /// Microsoft Entra ID
    Entra,
    /// Google Workspace
    Google,
    /// HiBob
    Hibob,
    /// Personio
    Personio,
    /// Workday
    Workday,
}

/// Content of a preset's file. Names are compared by [`loose_name`]. Those of nested JSON members
/// are paths, such as `work.title`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Layout {
    /// Default of `--username`.
    pub(crate) username: Option<String>,
    /// Status words of this system for users who can log in.
    #[serde(default)]
    pub(crate) active_statuses: Vec<String>,
    /// Columns that would be misread, or that only seem to restrict logins. A final `*` matches
    /// any text.
    ignore: Vec<String>,
    /// Column names by field. A file need not have any of them.
    columns: BTreeMap<String, Vec<String>>,
}

impl Preset {
    pub(crate) fn layout(self) -> Layout {
        let text = match self {
            Self::Bamboohr => include_str!("presets/bamboohr.toml"),
            Self::Entra => include_str!("presets/entra.toml"),
            Self::Google => include_str!("presets/google.toml"),
            Self::Hibob => include_str!("presets/hibob.toml"),
            Self::Personio => include_str!("presets/personio.toml"),
            Self::Workday => include_str!("presets/workday.toml"),
        };
        let mut layout: Layout = toml::from_str(text).expect("a test parses every preset");
        let columns = layout.columns.values_mut().flatten();
        for name in columns.chain(&mut layout.ignore) {
            *name = loose_name(name);
        }
        layout
    }
}

impl Layout {
    /// Names of the fields that a column provides.
    pub(crate) fn fields(&self, column: &str) -> impl Iterator<Item = &str> {
        let column = loose_name(column);
        let fields = self.columns.iter();
        let fields = fields.filter(move |(_, names)| names.contains(&column));
        fields.map(|(field, _)| field.as_str())
    }

    pub(crate) fn ignores(&self, column: &str) -> bool {
        let column = loose_name(column);
        self.ignore.iter().any(|name| match name.strip_suffix('*') {
            Some(prefix) => column.starts_with(prefix),
            None => *name == column,
        })
    }
}

#[cfg(test)]
mod tests {
    use quorid_directory::Schema;

    use super::*;
    use crate::columns::AccountField;

    #[test]
    fn presets_name_existing_fields_and_ignore_none_of_their_columns() {
        for preset in Preset::value_variants() {
            let layout = preset.layout();
            for (name, columns) in &layout.columns {
                let mut fields = AccountField::for_users(Schema::builtin());
                assert!(fields.any(|field| field.name() == name), "{name}");
                assert!(
                    !columns.iter().any(|column| layout.ignores(column)),
                    "{name}"
                );
            }
        }
    }
}
