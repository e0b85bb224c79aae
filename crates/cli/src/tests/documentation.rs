//! Checks every `quorid ...` command in the documentation against the program's command line:
//! commands in code blocks and commands in sentences.

use std::{
    fs,
    path::{Path, PathBuf},
};

use clap::{CommandFactory as _, error::ErrorKind};

use super::QuoridCommandLine;
use crate::help::SHORT_FORMS;

#[test]
fn commands_in_the_documentation_are_understood() {
    let (mut cli, mut wrong, mut checked) = (cli(), Vec::new(), 0);
    for page in pages() {
        let text = fs::read_to_string(&page).expect("a page");
        for command in commands(&text) {
            checked += 1;
            if let Err(why) = check(&mut cli, &command) {
                wrong.push(format!("{}: {command}\n    {why}", page.display()));
            }
        }
    }
    assert!(checked > 200, "{checked} commands were found");
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
fn the_documentation_teaches_no_short_forms() {
    // The command reference is generated from the help.
    for page in pages().iter().filter(|page| !page.ends_with("commands.md")) {
        let text = fs::read_to_string(page).expect("a page");
        for command in commands(&text) {
            let name = command.split(' ').nth(1).unwrap_or_default();
            let is_short = SHORT_FORMS.split(' ').any(|short| short == name);
            assert!(!is_short, "{}: {command}", page.display());
        }
    }
}

#[test]
fn commands_are_found_and_wrong_ones_are_noticed() {
    let page = "Run `quorid lookup\nana`, or:\n\n    pass ana | quorid create ana \"Ana Lima\" | wc   # counts\n\
                \x20   install -o quorid -m 700 /x\n    quorid get users \\\n      --where a=b      finds ana\n";
    let found: Vec<_> = commands(page).collect();
    let expected = [
        "quorid lookup ana",
        "quorid create ana \"Ana Lima\" | wc   # counts",
        "quorid get users --where a=b      finds ana",
    ];
    assert_eq!(found, expected);
    let mut cli = cli();
    for right in expected {
        assert_eq!(check(&mut cli, right), Ok(()), "{right}");
    }
    for wrong in [
        "quorid lokup ana",
        "quorid create ana Ana Lima",
        "quorid create <login name> [--pasword]",
        "quorid cluster stats",
        "quorid get everybody",
    ] {
        assert!(check(&mut cli, wrong).is_err(), "{wrong}");
    }
}

fn cli() -> clap::Command {
    let mut cli = QuoridCommandLine::command();
    cli.build();
    cli
}

/// Returns the paths of all documentation pages: two READMEs and everything in `docs`.
fn pages() -> Vec<PathBuf> {
    let top = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut pages = vec![top.join("README.md"), top.join("deploy/README.md")];
    let mut dirs = vec![top.join("docs")];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(dir).expect("a directory") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                dirs.push(path);
            } else if path.extension().is_some_and(|ending| ending == "md") {
                pages.push(path);
            }
        }
    }
    pages.sort();
    pages
}

/// Returns all `quorid` commands in a documentation page, each up to the end of its line or code
/// span.
fn commands(page: &str) -> impl Iterator<Item = String> {
    let page = page.replace("\\\n", "\n\\\n");
    let mut codes = Vec::new();
    let mut sentences = String::new();
    let mut is_fenced = false;
    for line in page.lines().chain([""]) {
        if line.trim_start().starts_with("```") {
            is_fenced = !is_fenced;
        } else if line == "\\" {
            // The `quorid` command continues on the next line of the documentation page.
            codes.push("\\".to_owned());
        } else if is_fenced || line.starts_with("    ") {
            match codes.last() {
                Some(last) if last == "\\" => {
                    codes.pop();
                    let begun = codes.pop().unwrap_or_default();
                    codes.push(format!("{} {}", begun.trim_end(), line.trim()));
                }
                Some(_) | None => codes.push(line.trim().to_owned()),
            }
        } else if line.is_empty() {
            let spans = sentences.split('`').skip(1).step_by(2);
            let commands = spans.filter(|code| code.starts_with("quorid "));
            codes.extend(commands.map(|code| code.replace("\\|", "|")));
            sentences.clear();
        } else {
            sentences.extend([line.trim(), " "]);
        }
    }
    codes.into_iter().flat_map(|code| {
        let starts = code
            .match_indices("quorid ")
            .filter(|(at, _)| runs(&code, *at));
        let starts: Vec<_> = starts.map(|(at, _)| code[at..].trim().to_owned()).collect();
        starts
    })
}

/// Returns whether the word `quorid` at this position of a command line is the program, and not a
/// user, a service or a file.
fn runs(code: &str, at: usize) -> bool {
    let before = &code[..at];
    let is_word = before.is_empty() || before.ends_with([' ', '(']);
    // After an option or a file mode, `quorid` is the owner of a file: `install -o quorid`,
    // `create 0640 quorid`.
    let last = before.split_whitespace().next_back().unwrap_or_default();
    let is_owner =
        last.starts_with('-') || last.chars().all(|c| c.is_ascii_digit()) && !last.is_empty();
    let next = code[at + "quorid ".len()..].split_whitespace().next();
    let is_command =
        |word: &str| word != "quorid" && word.starts_with(|first: char| first.is_ascii_lowercase());
    is_word && !is_owner && next.is_some_and(is_command)
}

/// Returns an error if `quorid` does not accept the command. If the command has placeholders, only
/// the names of subcommands and options are checked.
fn check(cli: &mut clap::Command, command: &str) -> Result<(), String> {
    let is_placeholder = |word: &str| {
        word.len() > 1
            && word
                .chars()
                .all(|c| c.is_ascii_uppercase() || c == '_' || c == ':')
    };
    if command.contains(['[', '$', '…'])
        || command.contains("..")
        || command
            .split('<')
            .skip(1)
            .any(|rest| rest.starts_with(char::is_alphabetic))
        || command.split_whitespace().any(is_placeholder)
    {
        return check_names(cli, command);
    }
    let Err(error) = cli.try_get_matches_from_mut(words(command)) else {
        return Ok(());
    };
    // A sentence in the documentation may name a command or an option without its arguments, so
    // their absence is no error.
    let why = error.to_string();
    let is_short = matches!(
        error.kind(),
        ErrorKind::MissingRequiredArgument
            | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
            | ErrorKind::DisplayHelp
            | ErrorKind::DisplayVersion
    );
    if is_short || why.contains("but none was supplied") {
        check_names(cli, command)
    } else {
        Err(why.lines().next().unwrap_or_default().to_owned())
    }
}

fn check_names(cli: &clap::Command, command: &str) -> Result<(), String> {
    let mut found = cli;
    let mut is_path = true;
    for word in command.split([' ', '[', ']', '|', '=']).skip(1) {
        if is_path && let Some(inner) = found.find_subcommand(word) {
            found = inner;
        } else if is_path
            && found.is_subcommand_required_set()
            && !word.starts_with(['<', '-', '.'])
        {
            return Err(format!("there is no command {word}"));
        } else if let Some(option) = word.strip_prefix("--") {
            let is_there = |arg: &clap::Arg| arg.get_long() == Some(option);
            if !option.is_empty() && !found.get_arguments().any(is_there) {
                return Err(format!("there is no option {word}"));
            }
        } else {
            is_path = false;
        }
    }
    Ok(())
}

/// Splits a command line into words as a shell does, and leaves out comments. A comment begins with
/// `#` or two spaces.
fn words(command: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut quote = None;
    let mut letters = command.chars().peekable();
    while let Some(letter) = letters.next() {
        let word = words.last_mut().expect("there is always one");
        match (quote, letter) {
            (Some(end), _) if letter == end => quote = None,
            (None, '"' | '\'') => quote = Some(letter),
            (None, '|' | ';' | '&' | '>' | '<' | '#' | ')') => break,
            (None, ' ') if letters.peek() == Some(&' ') => break,
            (None, ' ') => words.push(String::new()),
            (Some(_) | None, _) => word.push(letter),
        }
    }
    words.retain(|word| !word.is_empty());
    words
}
