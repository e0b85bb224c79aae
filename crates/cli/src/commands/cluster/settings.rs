//! `quorid cluster settings`: shows and changes the settings of the directory, which apply to all
//! servers.

use clap::Args;
use quorid_admin::{
    authentication::requirement::Warnings,
    site::settings::{format_value, parse},
};
use quorid_api::{Setting, SettingChange};
use quorid_lab::table::{TextColumn, TextTable};
use serde_json::json;

use crate::shared::{context::Context, errors::CommandResult};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid cluster settings
  quorid cluster settings --set history=90d
  quorid cluster settings --set history_bytes=268435456
  quorid cluster settings --set lockout_failures=5 --set lockout=30min
  quorid cluster settings --set visible_attributes=mail,title,groups
  quorid cluster settings --reset history            back to the default

Changes require an admin certificate. They apply to all servers at once.";

#[derive(Args, Debug)]
pub(crate) struct SettingsArgs {
    /// Change a directory setting; the value is a duration such as 30d, 12h or 0s, a number, or a
    /// list
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment)]
    set: Vec<(String, String)>,
    /// Reset a directory setting to its default
    #[arg(long, value_name = "NAME")]
    reset: Vec<String>,
}

const COLUMNS: &[TextColumn<Setting>] = &[
    ("setting", |setting| setting.name.clone()),
    ("value", |setting| format_value(setting, setting.value)),
    ("default", |setting| {
        format_value(setting, setting.default_value)
    }),
    ("meaning", |setting| setting.description.clone()),
];

pub(super) async fn run(args: SettingsArgs, context: &Context) -> CommandResult {
    let mut settings = context.client.settings().await?;
    if !args.set.is_empty() || !args.reset.is_empty() {
        let changes = parse_changes(args, &settings)?;
        let warnings = Warnings::for_settings(&context.client, &changes).await;
        settings = context.client.change_settings(changes, None).await?;
        context.out.warn_all(warnings.0);
    }
    if context.out.is_json() {
        let values = settings.iter().map(|setting| {
            json!({
                "name": setting.name,
                "value": setting.value,
                "unit": setting.unit,
                "default": setting.default_value,
            })
        });
        return context.out.json(&values.collect::<Vec<_>>());
    }
    let table = TextTable::from_items(&settings, COLUMNS);
    context.out.line(table.to_string())
}

/// Parses the new values of directory settings, each in the unit that the servers report for its
/// setting.
fn parse_changes(args: SettingsArgs, known: &[Setting]) -> CommandResult<Vec<SettingChange>> {
    let mut changes = Vec::new();
    for (name, text) in args.set {
        let value = Some(parse(&name, &text, known)?);
        changes.push(SettingChange { name, value });
    }
    let resets = args.reset.into_iter();
    changes.extend(resets.map(|name| SettingChange { name, value: None }));
    Ok(changes)
}

fn assignment(text: &str) -> Result<(String, String), String> {
    let (name, value) = text
        .split_once('=')
        .ok_or_else(|| format!("`{text}` is not NAME=VALUE, such as history=90d"))?;
    Ok((name.replace('-', "_"), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(name: &str, unit: &str) -> Setting {
        Setting {
            name: name.to_owned(),
            unit: unit.to_owned(),
            ..Setting::default()
        }
    }

    #[test]
    fn values_are_read_by_their_unit_and_shown_in_it() {
        let known = [
            setting("time", "ms"),
            setting("space", "bytes"),
            setting("tries", "count"),
            setting("visible", "categories"),
        ];
        let args = |name: &str, value: &str| SettingsArgs {
            set: vec![(name.to_owned(), value.to_owned())],
            reset: Vec::new(),
        };
        for (name, text, value, again) in [
            ("time", "30d", 2_592_000_000, "30d"),
            ("time", "36h", 129_600_000, "1day 12h"),
            ("time", "0s", 0, "0s"),
            ("space", "1048576", 1_048_576, "1048576"),
            ("tries", "5", 5, "5"),
            ("visible", "title,mail", 5, "mail,title"),
        ] {
            let changes = parse_changes(args(name, text), &known).expect("read");
            assert_eq!(changes[0].value, Some(value), "{text}");
            let of = known
                .iter()
                .find(|setting| setting.name == name)
                .expect("known");
            assert_eq!(format_value(of, value), again);
        }
        for (name, text) in [
            ("time", "30"),
            ("time", ""),
            ("space", "1 GiB"),
            ("space", "-1"),
            ("visible", "salary"),
        ] {
            assert!(
                parse_changes(args(name, text), &known).is_err(),
                "{name}={text}"
            );
        }
    }
}
