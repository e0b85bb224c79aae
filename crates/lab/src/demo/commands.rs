//! Runs `quorid` commands as separate processes, like a user in a shell.

use std::{
    env,
    ffi::OsString,
    fs::File,
    path::{Path, PathBuf},
    process::Stdio,
};

use tokio::process::Command;

use crate::{
    error::{IoErrorContextExt as _, LabResult},
    testbed::Testbed,
};

/// Runs `quorid` client commands against the cluster of the demonstration.
pub(super) struct CliRunner {
    /// Program and first arguments of every command: this program, or a command that runs `quorid`
    /// on another host or in a container.
    command: Vec<OsString>,
    /// Environment variables for `quorid` commands. Empty if they run on another host or in a
    /// container, where the variables are already set.
    variables: Vec<(&'static str, String)>,
    /// Home directory for `quorid` commands, so that they do not use the user's configuration and
    /// cache.
    home: PathBuf,
    /// Working directory of the commands. `None` for that of this process.
    pub(super) directory: Option<PathBuf>,
}

/// Output and exit code of a `quorid` command.
pub(super) struct CommandOutput {
    /// The `quorid` command line as a user would type it.
    pub(super) line: String,
    /// Standard output of the command, followed by its standard error.
    pub(super) text: String,
    /// Exit code of the command. `None` if a signal ended it.
    pub(super) exit: Option<i32>,
}

impl CliRunner {
    pub(super) fn new(program: &Path, cluster: &Testbed) -> Self {
        let (command, variables) = match cluster.command() {
            Some(words) => (words.iter().map(OsString::from).collect(), Vec::new()),
            None => (vec![program.into()], variables(cluster)),
        };
        Self {
            command,
            variables,
            home: cluster.directory().join("home"),
            directory: None,
        }
    }

    /// Runs `quorid` with these arguments, as an admin of the cluster.
    pub(super) async fn run(&self, arguments: &[&str]) -> LabResult<CommandOutput> {
        self.run_with(arguments, Stdio::null()).await
    }

    /// Runs `quorid` with a file as standard input. The last argument must be `-`.
    pub(super) async fn run_on(&self, arguments: &[&str], file: &Path) -> LabResult<CommandOutput> {
        let input = File::open(file).or_fail(format_args!("cannot read {}", file.display()))?;
        let mut output = self.run_with(arguments, input.into()).await?;
        output
            .line
            .push_str(&format!(" < {}", quoted(&file.to_string_lossy())));
        Ok(output)
    }

    async fn run_with(&self, arguments: &[&str], input: Stdio) -> LabResult<CommandOutput> {
        let (program, leading_args) = self.command.split_first().expect("a command has a program");
        let mut command = Command::new(program);
        for (name, _) in env::vars_os() {
            if name.to_string_lossy().starts_with("QUORID_") {
                command.env_remove(&name);
            }
        }
        if let Some(directory) = &self.directory {
            command.current_dir(directory);
        }
        let output = command
            .args(leading_args)
            .args(arguments)
            .envs(self.variables.iter().map(|(name, value)| (name, value)))
            .env("XDG_CACHE_HOME", self.home.join("cache"))
            .env("XDG_CONFIG_HOME", self.home.join("config"))
            .stdin(input)
            .kill_on_drop(true)
            .output()
            .await
            .or_fail(format_args!("cannot run {}", program.display()))?;
        let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
        text.push_str(&String::from_utf8_lossy(&output.stderr));
        let words = arguments.iter().map(|argument| quoted(argument));
        Ok(CommandOutput {
            line: format!("quorid {}", words.collect::<Vec<_>>().join(" ")),
            text,
            exit: output.status.code(),
        })
    }
}

/// Environment variables with which `quorid` commands connect to the cluster as an admin.
pub(super) fn variables(cluster: &Testbed) -> Vec<(&'static str, String)> {
    let files = cluster.admin_files();
    let text = |path: PathBuf| path.to_string_lossy().into_owned();
    vec![
        ("QUORID_SERVERS", cluster.client_addresses().join(",")),
        ("QUORID_CA", text(cluster.authority())),
        ("QUORID_CERT", text(files.certificate)),
        ("QUORID_KEY", text(files.key)),
    ]
}

/// Quotes an argument for a shell, if necessary.
pub(super) fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "/._-:,=@%+".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_quoted_where_a_shell_would_split_or_expand_them() {
        for (word, expected) in [
            ("samples/accounts.csv", "samples/accounts.csv"),
            ("joão.brandão", "joão.brandão"),
            ("Ana Lima", "'Ana Lima'"),
            ("o'brien", r"'o'\''brien'"),
            ("$HOME", "'$HOME'"),
            ("", "''"),
        ] {
            assert_eq!(quoted(word), expected);
        }
    }
}
