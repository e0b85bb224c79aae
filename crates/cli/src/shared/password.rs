//! Reads passwords: from the terminal, standard input, a file or, with a warning, the command line.

use std::{
    fs,
    io::{self, BufRead, IsTerminal as _},
    path::{Path, PathBuf},
};

use clap::Args;
use quorid_admin::trim_secret;
use quorid_api::Password;

use crate::shared::{
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    files::read_file,
    terminal::CliOutputWriter,
};

/// Maximum number of bytes that the program reads for a password. The limit of the servers is
/// lower.
const BYTES_MAX: u64 = 64 * 1024;

/// Options for the password of an account.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct PasswordOptions {
    /// The account's password; omit the value to be prompted. A value given here is visible to
    /// every user on this host
    #[arg(long, value_name = "PASSWORD", num_args = 0..=1, group = "password-source")]
    password: Option<Option<String>>,
    /// Read the account's password from standard input, up to the end of the line
    #[arg(long, group = "password-source")]
    password_stdin: bool,
    /// Read the account's password from this file; a trailing newline is ignored
    #[arg(long, value_name = "FILE", group = "password-source")]
    password_file: Option<PathBuf>,
}

/// Options for the new password of an account.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct NewPasswordOptions {
    /// The account's new password; omit the value to be prompted. A value given here is visible to
    /// every user on this host
    #[arg(long, value_name = "PASSWORD", num_args = 0..=1, group = "new-password-source")]
    new_password: Option<Option<String>>,
    /// Read the new password from standard input; with --password-stdin, from the second line
    #[arg(long, group = "new-password-source")]
    new_password_stdin: bool,
    /// Read the new password from this file; a trailing newline is ignored
    #[arg(long, value_name = "FILE", group = "new-password-source")]
    new_password_file: Option<PathBuf>,
    /// Remove the account's password. In an open directory, anyone can then change or delete the
    /// account, unless it is a service account or has a role
    #[arg(long, group = "new-password-source")]
    pub(crate) remove_password: bool,
}

/// Source of a password: the terminal, an option, standard input or a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PasswordSource {
    /// The user types the password on the terminal, without echo.
    Ask,
    /// The password was given on the command line.
    Value(String),
    /// The password is the next line of standard input.
    StandardInput,
    /// The password is the content of a file.
    File(PathBuf),
}

impl PasswordOptions {
    pub(crate) fn source(&self) -> Option<PasswordSource> {
        source(&self.password, self.password_stdin, &self.password_file)
    }
}

impl NewPasswordOptions {
    pub(crate) fn source(&self) -> Option<PasswordSource> {
        source(
            &self.new_password,
            self.new_password_stdin,
            &self.new_password_file,
        )
    }
}

/// Picks the source that the options select. `value` is `Some(None)` if the option was given
/// without a value.
fn source(
    value: &Option<Option<String>>,
    standard_input: bool,
    file: &Option<PathBuf>,
) -> Option<PasswordSource> {
    match (value, standard_input, file) {
        (Some(Some(value)), _, _) => Some(PasswordSource::Value(value.clone())),
        (Some(None), _, _) => Some(PasswordSource::Ask),
        (None, true, _) => Some(PasswordSource::StandardInput),
        (None, false, Some(path)) => Some(PasswordSource::File(path.clone())),
        (None, false, None) => None,
    }
}

/// Prompt that asks for a password on the terminal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PasswordPrompt<'a> {
    /// Text of the password prompt, before the cursor.
    pub(crate) text: &'a str,
    /// Whether the password must be typed twice, as for a new password. A typing error in it would
    /// lock its owner out.
    pub(crate) twice: bool,
    /// Name of the command-line option for this password, such as `--new-password`.
    pub(crate) option: &'a str,
}

/// Reads a password from its source: the terminal, an option, standard input or a file.
pub(crate) fn read(
    source: PasswordSource,
    prompt: PasswordPrompt<'_>,
    out: CliOutputWriter,
) -> CommandResult<Password> {
    match source {
        PasswordSource::Value(value) => {
            let option = prompt.option;
            out.warn(&format!(
                "a password on the command line is visible to every user on this host; use {option} without a value \
                 to be prompted, or use {option}-stdin or {option}-file"
            ));
            not_empty(value, option)
        }
        PasswordSource::Ask => {
            let alternatives = format!("{0}-stdin or {0}-file", prompt.option);
            let first = ask(prompt.text, &alternatives)?;
            if prompt.twice && ask("Confirm password: ", &alternatives)? != first {
                return Err(CommandFailure::usage("the passwords do not match"));
            }
            Ok(first)
        }
        PasswordSource::StandardInput => from_line(&mut io::stdin().lock()),
        PasswordSource::File(path) => from_file(&path),
    }
}

/// Prompts for a password on the terminal, without echo. `alternatives` names the options that work
/// without a terminal, for the hint on failure.
pub(crate) fn ask(text: &str, alternatives: &str) -> CommandResult<Password> {
    match rpassword::prompt_password(text) {
        Ok(password) => not_empty(password, "the terminal"),
        Err(error) if error.kind() == io::ErrorKind::Interrupted => {
            Err(CommandFailure::interrupted())
        }
        Err(error) => Err(CommandFailure::input(format!(
            "cannot prompt for the password without a terminal: {error}"
        ))
        .hint(alternatives)),
    }
}

/// Whether there is a terminal on which the program can ask the user.
pub(crate) fn can_ask() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// Reads a password from a file, without the line break at its end.
pub(crate) fn from_file(path: &Path) -> CommandResult<Password> {
    let name = path.display();
    let file = format!("the password file `{name}`");
    let bytes = fs::metadata(path).or_cannot_read(&file)?.len();
    if bytes > BYTES_MAX {
        let why = format!("{file} is {bytes} bytes long: is it the right file?");
        return Err(CommandFailure::usage(why));
    }
    let text = read_file(path).or_cannot_read(&file)?;
    not_empty(trim_secret(&text).to_owned(), &format!("`{name}`"))
}

/// Like [`from_file`], for an option that may be omitted.
pub(crate) fn from_optional_file(path: Option<&Path>) -> CommandResult<Option<Password>> {
    path.map(from_file).transpose()
}

/// Reads one line as a password. Error messages call the input "standard input".
pub(crate) fn from_line(input: &mut impl BufRead) -> CommandResult<Password> {
    let mut line = String::new();
    io::Read::take(input, BYTES_MAX)
        .read_line(&mut line)
        .or_cannot_read("the password from standard input")?;
    not_empty(trim_secret(&line).to_owned(), "standard input")
}

fn not_empty(password: String, source: &str) -> CommandResult<Password> {
    if password.is_empty() {
        let why = format!("the password from {source} is empty");
        return Err(
            CommandFailure::usage(why).hint("omit the option if the account has no password")
        );
    }
    Ok(Password::from(password))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct PasswordOptionsTestParser {
        #[command(flatten)]
        password: PasswordOptions,
        #[command(flatten)]
        new_password: NewPasswordOptions,
    }

    fn parse(line: &str) -> Result<PasswordOptionsTestParser, clap::Error> {
        PasswordOptionsTestParser::try_parse_from(["x"].into_iter().chain(line.split_whitespace()))
    }

    #[test]
    fn each_option_is_its_source() {
        for (line, expected) in [
            ("", None),
            ("--password", Some(PasswordSource::Ask)),
            (
                "--password secret",
                Some(PasswordSource::Value("secret".to_owned())),
            ),
            (
                "--password=secret",
                Some(PasswordSource::Value("secret".to_owned())),
            ),
            ("--password-stdin", Some(PasswordSource::StandardInput)),
            (
                "--password-file pw",
                Some(PasswordSource::File("pw".into())),
            ),
        ] {
            assert_eq!(parse(line).unwrap().password.source(), expected, "{line}");
            let line = line.replace("--password", "--new-password");
            assert_eq!(
                parse(&line).unwrap().new_password.source(),
                expected,
                "{line}"
            );
        }
    }

    #[test]
    fn two_sources_of_one_password_are_refused() {
        for line in [
            "--password --password-stdin",
            "--password-stdin --password-file pw",
            "--password secret --password-file pw",
            "--new-password --remove-password",
            "--new-password-file pw --remove-password",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
        assert!(parse("--password-stdin --new-password-stdin").is_ok());
    }

    #[test]
    fn standard_input_gives_one_password_per_line() {
        let mut input = io::Cursor::new("old one\r\nnew one");
        assert_eq!(from_line(&mut input).unwrap().reveal(), "old one");
        assert_eq!(from_line(&mut input).unwrap().reveal(), "new one");
        assert!(from_line(&mut input).is_err());
    }

    #[test]
    fn only_line_breaks_at_the_end_of_a_file_are_ignored() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pw");
        for (content, password) in [
            ("a b", "a b"),
            ("a\n", "a"),
            ("a\n\n", "a"),
            (" a\r\n", " a"),
        ] {
            fs::write(&path, content).unwrap();
            assert_eq!(from_file(&path).unwrap().reveal(), password);
        }
        for content in ["", "\n"] {
            fs::write(&path, content).unwrap();
            assert!(from_file(&path).unwrap_err().message.contains("empty"));
        }
        fs::write(&path, [0xff]).unwrap();
        assert!(from_file(&path).unwrap_err().message.contains("UTF-8"));
        assert!(
            from_file(&dir.path().join("none"))
                .unwrap_err()
                .message
                .contains("none")
        );
    }

    #[test]
    fn a_password_file_is_read_as_editors_and_shells_save_it() {
        let utf16: Vec<u8> = "\u{feff}open sesame \r\n"
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        let file = tempfile::NamedTempFile::new().unwrap();
        for content in [
            &b"\xef\xbb\xbfopen sesame \n"[..],
            b"open sesame \r\n\r\n",
            &utf16,
        ] {
            fs::write(file.path(), content).unwrap();
            assert_eq!(from_file(file.path()).unwrap().reveal(), "open sesame ");
        }
    }
}
