//! The tables of configuration, settings, attributes and metrics.
//!
//! The program decides the rows and their facts. Explanations with links are written on the page,
//! and stay there.

use std::fs;

use quorid_admin::{
    json::{shape::Object, terms::standard_role},
    site::settings::format_duration,
};
use quorid_api::proto::App;
use quorid_directory::{
    DirectorySetting, ObjectKind, Schema, SettingValueUnit, VisibleAttributes, app_options::KEYS,
};
use quorid_frontend::metrics::Metrics;

use super::{assert_current, code_list, config_keys, inline, page, path, table};
use Cell::{Fact, Prose};

const BEGIN: &str = "<!-- `make reference` writes this table, and keeps its explanations. -->\n\n";

enum Cell {
    /// Replaces the text on the page.
    Fact(String),
    /// The first text of a new row. The page's own text wins.
    Prose(String),
}

#[test]
fn the_table_of_the_configuration_is_current() {
    let keys = config_keys::all();
    let cli = crate::command();
    let serve = cli.find_subcommand("serve").expect("a command");
    let rows: Vec<_> = serve
        .get_arguments()
        .filter_map(|arg| {
            let flag = arg.get_long()?;
            let key = keys
                .iter()
                .find(|key| key.replace(['.', '_'], "-") == flag)?;
            let help = inline(&arg.get_help()?.to_string());
            let (meaning, default) = help.split_once(" [default: ").unwrap_or((&help, "none"));
            let default = default.trim_end_matches(']');
            let is_value = !default.contains(' ') && !["none", "all"].contains(&default);
            let flags = [
                Some(format!("--{flag}")),
                arg.get_short().map(|short| format!("-{short}")),
            ];
            Some([
                Fact(format!("`{key}`")),
                Fact(code_list(flags.into_iter().flatten())),
                Fact(format!("`{}`", arg.get_env()?.display())),
                if is_value {
                    Fact(format!("`{default}`"))
                } else {
                    Prose(default.to_owned())
                },
                Prose(meaning.to_owned()),
            ])
        })
        .collect();
    assert_eq!(
        rows.len(),
        keys.len(),
        "each key has a flag, a help text and a variable"
    );
    assert_table(
        "reference/configuration.md",
        ["key", "flag", "variable", "default", "meaning"],
        rows,
    );
}

#[test]
fn the_table_of_settings_is_current() {
    let rows = DirectorySetting::offered().map(|setting| {
        let show = |value: u64| match setting.unit() {
            SettingValueUnit::Milliseconds => format_duration(value),
            SettingValueUnit::Bytes | SettingValueUnit::Count => value.to_string(),
            SettingValueUnit::Categories => VisibleAttributes(value).to_string(),
        };
        [
            Fact(format!("`{setting}`")),
            Fact(code_list([show(setting.default_value())])),
            Fact(code_list(
                [setting.min_value(), setting.max_value()].map(show),
            )),
            Prose(inline(setting.description())),
        ]
    });
    assert_table(
        "reference/settings.md",
        ["setting", "default", "from, to", "meaning"],
        rows,
    );
}

#[test]
fn the_table_of_attributes_is_current() {
    let rows = Schema::builtin().rows().iter().map(|row| {
        let has = |kind| row.kinds.contains(&kind);
        let accounts = match (has(ObjectKind::User), has(ObjectKind::Service)) {
            (true, true) => Some("accounts"),
            (true, false) => Some("users"),
            (false, true) => Some("service accounts"),
            (false, false) => None,
        };
        let option = KEYS.iter().find(|(_, number)| *number == row.number);
        let field = option.and_then(|(key, _)| Object::cached::<App>().field(key));
        let groups = has(ObjectKind::Group).then_some("groups");
        let values = match (row.values_max, row.required) {
            (1, true) => "1, required".to_owned(),
            (1, false) => "1".to_owned(),
            (most, _) => format!("up to {most}"),
        };
        [
            Fact(format!("`{}`", Schema::standard_name(&row.name))),
            Fact(
                accounts
                    .into_iter()
                    .chain(groups)
                    .collect::<Vec<_>>()
                    .join(", "),
            ),
            Fact(values),
            Prose(field.map_or_else(String::new, |field| inline(&field.description))),
            Fact(if row.unique { "yes" } else { "" }.to_owned()),
            Fact(standard_role(row.changed_by.as_str()).to_owned()),
        ]
    });
    let columns = [
        "name",
        "of",
        "values",
        "syntax and meaning",
        "unique",
        "changed by",
    ];
    assert_table("reference/attributes.md", columns, rows);
}

#[test]
fn the_page_of_metrics_is_current() {
    let mut rows: Vec<_> = Metrics::new()
        .descriptions()
        .iter()
        .map(|metric| {
            [
                format!("`{}`", metric.name),
                format!("{:?}", metric.kind).to_lowercase(),
                code_list(&metric.labels),
                inline(&metric.help),
            ]
        })
        .collect();
    rows.sort();
    let blocks = [
        "Each server exposes these metrics at `/metrics`. See [Monitoring](../operations/monitoring.md) for alerts and a dashboard.".to_owned(),
        table(["metric", "type", "labels", "meaning"], rows),
    ];
    assert_current(
        "reference/metrics.md",
        &page("Metrics for Prometheus", &blocks),
    );
}

#[test]
fn a_table_gets_the_rows_and_facts_of_the_program_and_keeps_its_explanations() {
    let with = |rows: &str| format!("{BEGIN}| a | b | c |\n| --- | --- | --- |\n{rows}\n\nMore.\n");
    let rows = ["kept", "new"].map(|key| {
        [
            Fact(key.to_owned()),
            Fact("2".to_owned()),
            Prose("help".to_owned()),
        ]
    });
    let stale = with("| gone | 1 | text |\n| kept | | x \\| y |");
    assert_eq!(
        refresh(&stale, ["a", "b", "c"], rows),
        with("| kept | 2 | x \\| y |\n| new | 2 | help |")
    );
}

#[track_caller]
fn assert_table<const N: usize>(
    page: &str,
    columns: [&str; N],
    rows: impl IntoIterator<Item = [Cell; N]>,
) {
    let text = fs::read_to_string(path(page)).expect("a page");
    assert_current(page, &refresh(&text, columns, rows));
}

/// Replaces the marked table of a page. The first cell identifies a row.
fn refresh<const N: usize>(
    text: &str,
    columns: [&str; N],
    rows: impl IntoIterator<Item = [Cell; N]>,
) -> String {
    let (before, rest) = text.split_once(BEGIN).expect("the mark of the table");
    let (stored, after) = rest.split_once("\n\n").expect("text after the table");
    let rows = rows.into_iter().map(|cells| {
        let (Fact(key) | Prose(key)) = &cells[0];
        let line = stored
            .lines()
            .find(|line| line.starts_with(&format!("| {key} |")));
        let mut written = line.into_iter().flat_map(|line| line.split(" |"));
        cells.map(|cell| match (cell, written.next()) {
            (Prose(_), Some(text)) => text.trim().replace("\\|", "|"),
            (Fact(text) | Prose(text), _) => text,
        })
    });
    format!("{before}{BEGIN}{}\n\n{after}", table(columns, rows))
}
