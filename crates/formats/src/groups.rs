//! Groups in CSV and JSON files, for `quorid group import` and `quorid group export`.

use std::collections::BTreeMap;

use quorid_directory::{GROUP_NAME, ObjectKind, Schema, SchemaAttribute};
use serde::{Deserialize, Serialize};

use super::{
    column_names::loose_name,
    columns::{ImportColumnRules, not_recognised},
    late_attributes::{Origin, is_appended, is_late},
    lines::{
        CsvHeader, ImportFileReader, ImportLineLengthLimit, ImportLineParser, InvalidImportLine,
        split_cell,
    },
    values,
};

/// Group as a line of a file describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ParsedGroup {
    /// Name of the group.
    pub group_name: String,
    /// Attributes of the group, except its name and members.
    #[serde(default)]
    pub attributes: BTreeMap<String, Vec<String>>,
    /// Usernames of the accounts that are members of the group.
    #[serde(default)]
    pub members: Vec<String>,
    /// Names of the groups that are members of this group.
    #[serde(default)]
    pub member_groups: Vec<String>,
    /// UUID of an exported group. Imports ignore it, because servers assign the ids.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub id: String,
}

/// Field of a group that a column of a CSV file provides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupField<'s> {
    /// Name of the group.
    Name,
    /// An attribute of the group other than its name and members.
    Attribute(&'s SchemaAttribute),
    /// Usernames of the members that are accounts.
    Members,
    /// Names of the members that are groups.
    MemberGroups,
    /// UUID of an exported group.
    Id,
}

impl<'s> GroupField<'s> {
    /// All fields of groups, in the column order of an export.
    pub fn all(schema: &'s Schema) -> impl Iterator<Item = Self> {
        let rows = schema.rows().iter();
        let of_groups =
            rows.filter(|row| row.kinds.contains(&ObjectKind::Group) && row.number != GROUP_NAME);
        // Attributes added after version 0.3.0 go last, so that older columns keep their positions.
        let (appended, in_place): (Vec<_>, Vec<_>) = of_groups.partition(|row| is_appended(row));
        [Self::Name]
            .into_iter()
            .chain(in_place.into_iter().map(Self::Attribute))
            .chain([Self::Members, Self::MemberGroups, Self::Id])
            .chain(appended.into_iter().map(Self::Attribute))
    }

    fn attribute(self) -> Option<&'s SchemaAttribute> {
        match self {
            Self::Attribute(attribute) => Some(attribute),
            Self::Name | Self::Members | Self::MemberGroups | Self::Id => None,
        }
    }

    /// Name of this field's column in a file with groups.
    pub fn name(self) -> &'s str {
        match self {
            Self::Name => "group_name",
            Self::Attribute(attribute) => &attribute.name,
            Self::Members => "members",
            Self::MemberGroups => "member_groups",
            Self::Id => "id",
        }
    }

    /// Text of the field in a CSV file. Several values are separated by line breaks.
    pub fn text(self, group: &ParsedGroup) -> String {
        match self {
            Self::Name => group.group_name.clone(),
            Self::Attribute(attribute) => {
                let values = group.attributes.get(&*attribute.name);
                values.map(|values| values.join("\n")).unwrap_or_default()
            }
            Self::Members => group.members.join("\n"),
            Self::MemberGroups => group.member_groups.join("\n"),
            Self::Id => group.id.clone(),
        }
    }
}

/// Parser for the columns of files with groups. Of the rules, it uses only the schema, `--ignore`
/// and `--ignore-others`. The rules call the latter `ignores_unless_status`, because it never skips
/// a column that may hold a status.
#[derive(Clone)]
pub struct GroupFileColumns<'s>(pub ImportColumnRules<'s>);

impl<'s> GroupFileColumns<'s> {
    /// Field that a column provides. If several fields have a similar name, an exact match wins. A
    /// late attribute (one that was added after version 0.2.0) loses against the others, so that
    /// existing files keep their meaning.
    fn field(&self, column: &str, origin: Origin) -> Option<GroupField<'s>> {
        let similar = GroupField::all(self.0.schema)
            .filter(|field| loose_name(field.name()) == loose_name(column));
        // Under `--ignore-others`, the column may not provide some of the newer attributes.
        similar
            .filter(|field| {
                field
                    .attribute()
                    .is_none_or(|row| self.0.may_provide(column, row, origin))
            })
            .min_by_key(|field| {
                let is_exact = field.name().eq_ignore_ascii_case(column);
                (!is_exact, field.attribute().is_some_and(is_late))
            })
    }
}

/// Iterator over the groups of a CSV or JSON file.
pub type GroupImportFileReader<'s, R> = ImportFileReader<R, GroupFileColumns<'s>>;

impl<'s> ImportLineParser for GroupFileColumns<'s> {
    type Line = ParsedGroup;
    type Draft = ParsedGroup;
    type Field = GroupField<'s>;
    /// The limit for lines with groups is high, because a line contains all members of its group.
    const LIMIT: ImportLineLengthLimit = ImportLineLengthLimit {
        bytes: 64 << 20,
        exceeded: "the line is longer than 64 MiB",
    };
    const ARRAY_KEYS: &'static [&'static str] = &["data", "groups", "items", "records", "value"];

    fn knows(&self, column: &str) -> bool {
        GroupField::all(self.0.schema).any(|field| loose_name(field.name()) == loose_name(column))
    }

    fn of_header(&self, cells: &[String]) -> Result<CsvHeader<GroupField<'s>>, String> {
        let origin = Origin::detect(|name| cells.iter().any(|cell| cell == name));
        let mut fields = Vec::new();
        let mut unnamed = Vec::new();
        let mut unknown = Vec::new();
        for (index, cell) in cells.iter().enumerate() {
            if cell.is_empty() {
                unnamed.push(index);
                continue;
            }
            match self.field(cell, origin) {
                _ if self.0.ignores(cell) => {}
                None if self.0.ignores_unless_status(cell) => {}
                Some(field) if fields.iter().any(|(before, _)| *before == field) => {
                    return Err(format!("the column `{cell}` appears twice"));
                }
                Some(field) => fields.push((field, index)),
                None => unknown.push(cell.as_str()),
            }
        }
        if !unknown.is_empty() {
            let known: Vec<_> = GroupField::all(self.0.schema)
                .map(GroupField::name)
                .collect();
            let unknown = not_recognised("column", &unknown);
            return Err(format!(
                "{unknown}; valid columns: {}; use --ignore to skip one, or --ignore-others to skip all",
                known.join(", ")
            ));
        }
        let name_column = fields.iter().find(|(field, _)| *field == GroupField::Name);
        let Some(&(_, name_index)) = name_column else {
            return Err("the header has no column `group_name`".to_owned());
        };
        Ok(CsvHeader {
            count: cells.len(),
            fields,
            unnamed,
            name: Some(name_index),
        })
    }

    fn values_in(field: GroupField<'s>, cell: &str) -> Vec<String> {
        let cell = values::without_text_mark(cell.trim());
        match field {
            // No username has one of these characters.
            GroupField::Members => split_cell(cell, &['\n', ',', ';', '|']),
            GroupField::Attribute(attribute) if attribute.values_max == 1 => {
                vec![values::normalize(attribute, cell)]
            }
            GroupField::Attribute(_) | GroupField::MemberGroups => split_cell(cell, &['\n']),
            GroupField::Name | GroupField::Id => vec![cell.to_owned()],
        }
    }

    fn put(
        &self,
        line: &mut ParsedGroup,
        field: GroupField<'s>,
        values: Vec<String>,
    ) -> Result<(), String> {
        match field {
            GroupField::Name => line.group_name = values.concat(),
            GroupField::Attribute(attribute) => {
                line.attributes.insert(attribute.name.to_string(), values);
            }
            GroupField::Members => line.members = values,
            GroupField::MemberGroups => line.member_groups = values,
            GroupField::Id => line.id = values.concat(),
        }
        Ok(())
    }

    fn finish_line(
        &self,
        line: ParsedGroup,
        _has_name_column: bool,
    ) -> Result<ParsedGroup, String> {
        Ok(line)
    }

    fn of_json(&self, text: &[u8]) -> serde_json::Result<Result<ParsedGroup, InvalidImportLine>> {
        const KEYS: [&str; 5] = ["group_name", "attributes", "members", "member_groups", "id"];
        let mut object: serde_json::Map<_, _> = serde_json::from_slice(text)?;
        // `ParsedGroup` rejects unknown keys, so remove those that `--ignore` or `--ignore-others`
        // skips.
        let key_count = object.len();
        object.retain(|key: &String, _| {
            !self.0.ignores(key)
                && (KEYS.contains(&key.as_str()) || !self.0.ignores_unless_status(key))
        });
        // If no key was removed, parse the original text, so that errors have a position.
        if object.len() == key_count {
            serde_json::from_slice(text).map(Ok)
        } else {
            serde_json::from_value(object.into()).map(Ok)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{lines::ImportReadError, text::TextDecodingReader};

    type ReadGroups = Vec<(u64, Result<ParsedGroup, InvalidImportLine>)>;

    fn read(text: &str) -> Result<ReadGroups, String> {
        let rules = ImportColumnRules::new(
            Schema::builtin(),
            Vec::new(),
            vec!["remarks".to_owned()],
            false,
        );
        let columns = GroupFileColumns(rules?);
        let input = TextDecodingReader::open(text.as_bytes())?;
        let reader = if text.starts_with(['{', '[']) {
            GroupImportFileReader::open_json(input, columns)
        } else {
            GroupImportFileReader::open_csv(input, &columns)
        };
        let lines = reader?.map(|line| line.map(|line| (line.number, line.content)));
        let lines: Result<_, ImportReadError> = lines.collect();
        lines.map_err(|error| error.to_string())
    }

    fn groups(text: &str) -> Vec<ParsedGroup> {
        let lines = read(text).expect("a whole file").into_iter();
        lines.map(|(_, group)| group.expect("a group")).collect()
    }

    #[test]
    fn exported_groups_are_imported_unchanged() {
        let group = ParsedGroup {
            group_name: "Head office".to_owned(),
            attributes: BTreeMap::from([("description".to_owned(), vec!["a\nb, ;".to_owned()])]),
            members: vec!["ana".to_owned(), "ben".to_owned()],
            member_groups: vec!["dev".to_owned()],
            id: "0199".to_owned(),
        };
        let fields = || GroupField::all(Schema::builtin());
        let names: Vec<_> = fields().map(GroupField::name).collect();
        let texts: Vec<_> = fields()
            .map(|field| format!("\"{}\"", field.text(&group)))
            .collect();
        let csv = format!("{}\n{}\n", names.join(","), texts.join(","));
        assert_eq!(groups(&csv), std::slice::from_ref(&group));
        let json = serde_json::to_string(&group).expect("JSON");
        assert_eq!(groups(&json), [group]);
    }

    #[test]
    fn groups_are_read_from_files_of_spreadsheets_and_programs() {
        let staff = |name: &str| ParsedGroup {
            group_name: name.to_owned(),
            members: vec!["ana".to_owned()],
            ..ParsedGroup::default()
        };
        for text in [
            "group_name;members;\nstaff;ana;\n;;\ndev;ana;\n;;\n",
            "sep=;\r\ngroup_name;members\r\nstaff;ana\r\ndev;ana\r\n",
            "Group Name, Members\nstaff, ana\n , \ndev, \" ana \"\n",
            "Our groups\n\ngroup_name;members\nstaff;ana\ndev;ana\n",
            "{\"groups\": [{\"group_name\":\"staff\",\"members\":[\"ana\"]},\n{\"group_name\":\"dev\",\"members\":[\"ana\"]}]}",
            "group_name\tmembers\nstaff\tana\ndev\tana\n",
            "```csv\ngroup_name,members,Remarks\nstaff,ana,x\ndev,ana,\n```\n",
            "{\"group_name\":\"staff\",\"members\":[\"ana\"],\"remarks\":1}\n{\"group_name\":\"dev\",\"members\":[\"ana\"]}",
            "[{\"group_name\":\"staff\",\"members\":[\"ana\"]},\n{\"group_name\":\"dev\",\"members\":[\"ana\"]}]",
        ] {
            assert_eq!(groups(text), [staff("staff"), staff("dev")], "{text:?}");
        }
    }

    #[test]
    fn invalid_lines_are_reported_with_their_numbers() {
        for (text, expected) in [
            (
                "{\"group_name\":\"a\"}\n\n{\"group_name\":1}\nx\n{\"name\":\"a\"}\n",
                &[(1, true), (3, false), (4, false), (5, false)][..],
            ),
            ("group_name,members\na,b,c\nd,e\n", &[(2, false), (3, true)]),
        ] {
            let lines = read(text).expect("a whole file");
            let lines: Vec<_> = lines
                .iter()
                .map(|(line, result)| (*line, result.is_ok()))
                .collect();
            assert_eq!(lines, expected, "{text:?}");
        }
        for text in [
            "name\n",
            "group_name,e-mail\n",
            "group_name,members\nstaff,\"ana\nben",
            "[{\"group_name\":\"staff\"}",
        ] {
            assert!(read(text).is_err(), "{text:?}");
        }
    }
}
