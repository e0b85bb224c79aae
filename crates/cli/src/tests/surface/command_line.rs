//! Describes the command line for the snapshot of the public interface: commands with their aliases, options,
//! arguments, and the values that these accept.

use clap::{Arg, ArgAction, Command};

use super::PublicApiSnapshotLines;

/// Commands with the ids of arguments that a released version required, and that are optional now.
const FORMERLY_REQUIRED: [(&str, &[&str]); 2] = [
    ("quorid init", &["name", "hosts"]),
    ("quorid sso init", &["url"]),
];

/// Describes all commands and options of `quorid` for the snapshot of the public interface, including hidden ones.
pub(super) fn facts(cli: &Command) -> PublicApiSnapshotLines {
    let mut cli = cli.clone();
    cli.build();
    let mut facts = PublicApiSnapshotLines::new();
    describe(&cli, cli.get_name(), &mut facts);
    facts
}

fn describe(command: &Command, path: &str, facts: &mut PublicApiSnapshotLines) {
    // Record each command with all its required arguments, so that the snapshot reveals a new
    // required option, which would break existing scripts.
    let former = FORMERLY_REQUIRED.iter().filter(|(of, _)| *of == path);
    for also in former.map(|(_, ids)| *ids).chain([&[][..]]) {
        let is_needed = |it: &&Arg| it.is_required_set() || also.contains(&it.get_id().as_str());
        let needed = command.get_arguments().filter(is_needed);
        let needed: String = needed.map(|it| format!(" {}", shortest(it))).collect();
        facts.insert(format!("{path}{needed}"));
    }
    for arg in command.get_arguments() {
        let forms = match arg.get_index() {
            Some(index) => vec![format!("argument {index} {}", placeholder(arg))],
            None => options(arg),
        };
        for form in &forms {
            facts.extend(uses(arg, form).map(|usage| format!("{path} {usage}")));
        }
    }
    for inner in command.get_subcommands() {
        let name = inner.get_name();
        // The `help` command is left out, because it only repeats the names of all commands.
        if name != "help" {
            for spelling in inner.get_all_aliases().chain([name]) {
                describe(inner, &format!("{path} {spelling}"), facts);
            }
        }
        let aliases = inner.get_all_aliases();
        facts.extend(aliases.map(|alias| format!("{path} {alias}, an alias of {name}")));
    }
}

/// Returns all spellings of a command-line option, such as its long and its short name.
fn options(arg: &Arg) -> Vec<String> {
    let long = arg.get_long().into_iter();
    let long = long.chain(arg.get_all_aliases().unwrap_or_default());
    let short = arg.get_short().into_iter();
    let short = short.chain(arg.get_all_short_aliases().unwrap_or_default());
    let long = long.map(|name| format!("--{name}"));
    long.chain(short.map(|name| format!("-{name}"))).collect()
}

/// Returns the valid ways to use a command-line option or argument, such as with a value or more than once.
fn uses(arg: &Arg, form: &str) -> impl Iterator<Item = String> {
    let values = arg.get_num_args().unwrap_or_default();
    let is_repeated =
        matches!(arg.get_action(), ArgAction::Append | ArgAction::Count) || values.max_values() > 1;
    let separator = arg.get_value_delimiter();
    let (is_positional, takes_value) = (arg.is_positional(), values.takes_values());
    let plain = (is_positional || values.min_values() == 0).then(|| form.to_owned());
    let with_value = (!is_positional && takes_value).then(|| format!("{form} VALUE"));
    let repeated = is_repeated.then(|| format!("{form} more than once"));
    let listed = separator.map(|it| format!("{form} VALUE{it}VALUE"));
    let choices = arg.get_possible_values().into_iter();
    let choices = choices.filter(|_| takes_value).flat_map(|choice| {
        let names = choice.get_name_and_aliases().map(str::to_owned);
        names.collect::<Vec<_>>()
    });
    let choices: Vec<_> = choices.map(|value| format!("{form} {value}")).collect();
    let ways = [plain, with_value, repeated, listed];
    ways.into_iter().flatten().chain(choices)
}

fn shortest(arg: &Arg) -> String {
    match arg.get_long() {
        Some(long) => format!("--{long} VALUE"),
        None => placeholder(arg),
    }
}

fn placeholder(arg: &Arg) -> String {
    let names = arg.get_value_names().unwrap_or_default();
    let names: Vec<_> = names.iter().map(|name| format!("<{name}>")).collect();
    names.join(" ")
}
