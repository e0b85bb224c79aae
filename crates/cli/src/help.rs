//! Layout of the help texts.

mod examples;

use std::fmt::Write as _;

use clap::{
    Arg, ArgAction, Command,
    builder::{Resettable, Str, StyledStr},
};

use crate::shared::flags;

/// Headings in the output of `quorid --help`, each with the names of the commands below it.
pub(crate) const PARTS: &[(&str, &str)] = &[
    ("Getting started", "init join demo login logout whoami"),
    (
        "Users",
        "user get check-password password-link invitation ssh-keys",
    ),
    (
        "Groups, service accounts and attributes",
        "group service token schema",
    ),
    ("Single sign-on", "sso app access mfa provider provisioning"),
    (
        "History and deleted objects",
        "changes history logins events revert restore purge free-name",
    ),
    (
        "Import, export and backup",
        "import source export apply migrate backup",
    ),
    (
        "The cluster",
        "doctor cluster admin email acme cert api bench",
    ),
    (
        "The server on this host",
        "serve health keepalived platform check recover salvage",
    ),
    ("Help and shell completion", "completions man-pages help"),
];

/// Commands that `quorid --help` names in one line, because `quorid user` has them too.
pub(crate) const SHORT_FORMS: &str = "create lookup reverse-lookup modify disable enable delete";

const OPTIONS: &str = "  -h, --help      Print help; after a command, its options and examples
  -V, --version   Print version";

/// Builds all commands for display, and lists them under headings in `quorid --help`.
pub(crate) fn arranged(cli: Command) -> Command {
    // Each command has `--help`, so a page such as `quorid-group-help-add` would say nothing new.
    let mut cli = cli.disable_help_subcommand(true);
    cli.build();
    let cli = tidy(cli);
    let header = *cli.get_styles().get_header();
    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in PARTS {
        let _ = writeln!(text, "\n{header}{heading}:{header:#}");
        for name in names.split(' ') {
            let about = cli.find_subcommand(name).and_then(Command::get_about);
            let about = about.map_or("Print help".to_owned(), ToString::to_string);
            let _ = writeln!(text, "  {name:<14}  {about}");
        }
    }
    let short_forms = SHORT_FORMS.replace(' ', ", ");
    let _ = writeln!(
        text,
        "\n{header}Short forms for users:{header:#}\n  {short_forms}"
    );
    let _ = write!(
        text,
        "\n{header}Options:{header:#}\n{OPTIONS}{{after-help}}"
    );
    cli.help_template(text)
}

/// Returns the help of a command of [`arranged`], with ANSI styles. Unlike clap's `--help`, it puts
/// each description beside its option, and has examples that can be pasted.
pub(crate) fn render(command: &Command) -> String {
    let mut compact = command.clone().mut_args(with_full_help);
    if let Some(about) = command.get_long_about() {
        compact = compact.about(about.clone());
    }
    let mut compact = compact.after_help(Resettable::<StyledStr>::Reset);
    let mut text = compact.render_help().ansi().to_string();
    if let Some(help) = command.get_after_help() {
        let _ = write!(text, "\n{}\n", examples::wrap(&help.to_string()));
    }
    text
}

/// Moves the texts that only clap's long layout shows into the option's short help.
fn with_full_help(arg: Arg) -> Arg {
    if arg.get_id() == "help" {
        return arg.help("Print help");
    }
    let help = arg.get_long_help().or(arg.get_help());
    let help = help.map(ToString::to_string).unwrap_or_default();
    let mut help = help.replace("\n\n", "\n");
    let mut hides_values = arg.is_hide_possible_values_set();
    if !hides_values {
        for value in arg.get_possible_values() {
            if let Some(meaning) = value.get_help()
                && !value.is_hide_set()
            {
                let _ = write!(help, "\n- {}: {meaning}", value.get_name());
                hides_values = true;
            }
        }
    }
    arg.help(help).hide_possible_values(hides_values)
}

/// Shows a flag that accepts `=false` as a plain one. The end of the help explains that syntax.
fn without_toggle_value(arg: Arg) -> Arg {
    if !flags::is_toggle(&arg) {
        return arg;
    }
    arg.action(ArgAction::SetTrue)
        .num_args(0)
        .require_equals(false)
        .value_name(Resettable::<Str>::Reset)
}

/// Simplifies the flags of a command and its subcommands. Joins the lines of each paragraph at the
/// end of a help text, because the line breaks are those of the source code. Indented lines, such
/// as examples, stay as they are.
fn tidy(command: Command) -> Command {
    let help = command.get_after_help().map(ToString::to_string);
    let command = command.mut_args(without_toggle_value).mut_subcommands(tidy);
    let Some(help) = help else {
        return command;
    };
    let parts = help.split("\n\n").map(|part| {
        if part.contains("\n ") {
            part.to_owned()
        } else {
            part.replace('\n', " ")
        }
    });
    command.after_help(parts.collect::<Vec<_>>().join("\n\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command;

    #[test]
    fn each_command_is_under_one_heading_and_fits_on_a_line() {
        let names = PARTS.iter().flat_map(|(_, names)| names.split(' '));
        let names = names.chain(SHORT_FORMS.split(' '));
        let mut listed: Vec<_> = names.filter(|name| *name != "help").collect();
        let cli = command();
        let mut known: Vec<_> = cli.get_subcommands().map(Command::get_name).collect();
        listed.sort_unstable();
        known.sort_unstable();
        assert_eq!(listed, known);
        for line in command().render_help().to_string().lines() {
            assert!(line.chars().count() <= 80, "{line}");
        }
    }

    fn plain_help(command: &Command) -> String {
        anstream::adapter::strip_str(&render(command)).to_string()
    }

    #[test]
    fn every_help_is_compact_and_has_examples_that_can_be_pasted() {
        fn check(command: &Command) {
            let help = plain_help(command);
            assert!(!help.contains("\n\n      --"), "{help}");
            assert!(!help.contains("Arguments of a command"), "{help}");
            let examples = help
                .split("\n\n")
                .filter(|part| part.starts_with("Examples:"));
            for part in examples {
                let mut continues = false;
                for line in part.lines() {
                    let is_deep = line.starts_with("   ") && !line.trim_start().starts_with('#');
                    assert_eq!(is_deep, continues, "{part}");
                    continues = line.ends_with(" \\");
                }
                assert!(!continues, "{part}");
            }
            command.get_subcommands().for_each(check);
        }
        check(&command());
    }

    #[test]
    fn derived_flags_read_like_the_others() {
        let cli = command();
        let provider = cli.find_subcommand("provider").expect("a command");
        let help = plain_help(provider.find_subcommand("modify").expect("a command"));
        let help = help.split_whitespace().collect::<Vec<_>>().join(" ");
        let mut rest = help.as_str();
        for part in [
            "--issuer <URL>",
            "[default: that of the preset]",
            "--client-id <ID>",
            "--secret-file <FILE> File with the new client secret",
            "--create-accounts Create a user",
            "Users:",
            "Advanced:",
            "Client options:",
            "as in --create-accounts=false. To clear a setting, pass ''",
        ] {
            let at = rest
                .find(part)
                .unwrap_or_else(|| panic!("{part} in {rest}"));
            rest = &rest[at..];
        }
    }
}
