//! `quorid --help`: lists the commands under headings.

use std::fmt::Write as _;

use clap::Command;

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
        "changes history logins revert restore purge free-name",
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

/// Changes the text of `quorid --help`: commands are listed under headings, and paragraphs fill the
/// width of the terminal.
pub(crate) fn arranged(cli: Command) -> Command {
    let cli = unwrap_paragraphs(cli);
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

/// Joins the lines of each paragraph at the end of a help text, because the line breaks are those
/// of the source code. Indented lines, such as examples, stay as they are.
fn unwrap_paragraphs(command: Command) -> Command {
    let help = command.get_after_help().map(ToString::to_string);
    let command = command.mut_subcommands(unwrap_paragraphs);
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
}
