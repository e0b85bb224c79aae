//! The page of all commands, from their definitions for clap.

use clap::{Arg, Command};

use super::{assert_current, code_block, code_list, inline, page, table};
use crate::help::{PARTS, SHORT_FORMS};

/// Headings of the options that most commands share.
const SHARED_HEADINGS: [&str; 2] = ["Client options", "Output options"];

#[test]
fn the_page_of_commands_is_current() {
    let cli = crate::command();
    let find = |name: &str| cli.find_subcommand(name).expect("a command");
    let names = PARTS.iter().flat_map(|(_, names)| names.split(' '));
    let commands: Vec<_> = names.filter(|name| *name != "help").map(find).collect();
    let overview = commands.iter().map(|command| {
        let name = command.get_name();
        [
            format!("[`{name}`](#quorid-{name})"),
            inline(&command.get_about().expect("a summary").to_string()),
        ]
    });
    let shared: Vec<_> = find("lookup")
        .get_arguments()
        .filter(|arg| {
            arg.get_help_heading()
                .is_some_and(|heading| SHARED_HEADINGS.contains(&heading))
        })
        .collect();
    let mut blocks = vec![
        "[The command line](command-line.md) explains connections, output and exit codes."
            .to_owned(),
        table(["command", "purpose"], overview),
        format!(
            "{} are [short forms](command-line.md#verbs) for managing users.",
            code_list(SHORT_FORMS.split(' '))
        ),
        "## Shared options".to_owned(),
        "All commands that connect to a cluster accept these options.".to_owned(),
    ];
    blocks.extend(options(shared.iter().copied()));
    for command in commands {
        describe(command, "## quorid", &shared, &mut blocks);
    }
    assert_current(
        "reference/commands.md",
        &page("Commands and their options (CLI)", &blocks),
    );
}

fn describe(command: &Command, parent: &str, shared: &[&Arg], blocks: &mut Vec<String>) {
    let heading = format!("{parent} {}", command.get_name());
    blocks.push(heading.clone());
    let about = command.get_long_about().or(command.get_about());
    blocks.extend(paragraphs(&about.expect("a summary").to_string()));
    if command
        .get_arguments()
        .any(|arg| arg.get_id() == "initial_servers")
    {
        blocks.push("Accepts all [server settings](configuration.md#settings).".to_owned());
    } else {
        let is_shared = |arg: &Arg| {
            shared
                .iter()
                .any(|other| other.get_help() == arg.get_help())
        };
        blocks.extend(options(
            command.get_arguments().filter(|arg| !is_shared(arg)),
        ));
    }
    if let Some(help) = command.get_after_help() {
        blocks.extend(paragraphs(&help.to_string()));
    }
    for inner in command.get_subcommands() {
        describe(inner, &format!("#{heading}"), shared, blocks);
    }
}

/// Indented lines, such as examples, keep their layout.
fn paragraphs(help: &str) -> impl Iterator<Item = String> {
    help.split("\n\n").map(|part| {
        if part.contains("\n ") {
            code_block(part)
        } else {
            inline(part)
        }
    })
}

fn options<'a>(args: impl Iterator<Item = &'a Arg>) -> Option<String> {
    let shown = args.filter(|arg| !arg.is_hide_set() && arg.get_id() != "help");
    let rows: Vec<_> = shown
        .map(|arg| [format!("`{arg}`"), meaning(arg)])
        .collect();
    (!rows.is_empty()).then(|| table(["option", "meaning"], rows))
}

fn meaning(arg: &Arg) -> String {
    let help = arg.get_long_help().or(arg.get_help());
    let mut parts: Vec<_> = help
        .map(|help| inline(&help.to_string()))
        .into_iter()
        .collect();
    let mut add = |label: &str, list: String| {
        if !list.is_empty() {
            parts.push(format!("[{label}: {list}]"));
        }
    };
    if arg.get_action().takes_values() {
        let values = arg.get_possible_values();
        let shown = values.iter().filter(|value| !value.is_hide_set());
        add("values", code_list(shown.map(|value| value.get_name())));
        let defaults = arg
            .get_default_values()
            .iter()
            .filter(|value| !value.is_empty());
        add(
            "default",
            code_list(defaults.map(|value| value.to_string_lossy())),
        );
    }
    add(
        "env",
        code_list(arg.get_env().map(|name| name.to_string_lossy())),
    );
    if arg.is_required_set() && !arg.is_positional() {
        parts.push("[required]".to_owned());
    }
    parts.join(" ")
}
