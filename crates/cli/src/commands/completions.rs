//! `quorid completions`: prints the script with which a shell completes `quorid` commands.

use std::io::{self, Write as _};

use clap::{
    Args, Command, ValueHint,
    builder::{PossibleValuesParser, TypedValueParser as _},
};
use clap_complete::Shell;

use crate::shared::{errors::CommandResult, terminal::stdout_failed};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid completions bash > ~/.local/share/bash-completion/completions/quorid
  quorid completions zsh > ~/.zfunc/_quorid
  quorid completions fish > ~/.config/fish/completions/quorid.fish";

const SHELLS: [&str; 4] = ["bash", "zsh", "fish", "powershell"];

#[derive(Args, Debug)]
pub(crate) struct ShellCompletionsArgs {
    /// Shell to generate the completion script for
    #[arg(value_parser = PossibleValuesParser::new(SHELLS).try_map(|name| name.parse::<Shell>()))]
    shell: Shell,
}

pub(crate) fn run(args: &ShellCompletionsArgs, cli: Command) -> CommandResult {
    io::stdout()
        .write_all(&script(args.shell, cli))
        .map_err(stdout_failed)
}

fn script(shell: Shell, mut cli: Command) -> Vec<u8> {
    // The completion script is generated in memory first, because the generator panics if it writes
    // to a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut cli, "quorid", &mut script);
    if shell == Shell::Bash {
        script = add_file_completion(&String::from_utf8_lossy(&script), &cli).into_bytes();
    }
    script
}

/// Extends the completion script for bash, so that it also completes file names before the first
/// letter is typed. The generated function would offer options instead.
fn add_file_completion(script: &str, cli: &Command) -> String {
    let mut commands = Vec::new();
    collect_file_commands("", cli, &mut commands);
    let patterns: Vec<_> = commands
        .iter()
        .map(|command| format!("*\"{command} \"*"))
        .collect();
    // The wrapper calls the generated function. If the current word (`$2`) is empty and only
    // options were found, it clears the result, so that bash falls back to file names.
    let function = format!(
        r#"
_quorid_or_files() {{
    _quorid "$@"
    case " ${{COMP_WORDS[*]:0:COMP_CWORD}} " in
        {})
            [[ -n $2 || ${{COMPREPLY[0]-}} != -* ]] || COMPREPLY=()
            ;;
    esac
}}
"#,
        patterns.join(" | ")
    );
    script.replace("complete -F _quorid ", "complete -F _quorid_or_files ") + &function
}

/// Collects the names of all commands that have a file as positional argument.
fn collect_file_commands(command_path: &str, command: &Command, found: &mut Vec<String>) {
    for subcommand in command.get_subcommands() {
        let command_path = format!("{command_path} {}", subcommand.get_name());
        let hints = subcommand.get_positionals().map(clap::Arg::get_value_hint);
        if hints
            .into_iter()
            .any(|hint| matches!(hint, ValueHint::AnyPath | ValueHint::FilePath))
        {
            found.push(command_path.clone());
        }
        collect_file_commands(&command_path, subcommand, found);
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Completions that bash offers for the last word of a command line, one per line. Empty if
    /// bash completes file names.
    fn offered(words: &str) -> String {
        let script = String::from_utf8(script(Shell::Bash, crate::command())).expect("text");
        let command_path = format!(
            "{script}\nCOMP_WORDS=({words})\nCOMP_CWORD=$((${{#COMP_WORDS[@]}} - 1))\n\
             complete -p quorid | grep -q ' -o default .*-F _quorid_or_files' || exit 1\n\
             _quorid_or_files quorid \"${{COMP_WORDS[COMP_CWORD]}}\" \"${{COMP_WORDS[COMP_CWORD - 1]}}\"\n\
             printf '%s\\n' \"${{COMPREPLY[@]}}\""
        );
        // The completion script is too long for an argument of `bash -c`.
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, command_path).expect("written");
        let bash = Command::new("bash").arg(file.path()).output();
        let bash = bash.expect("bash");
        assert!(bash.status.success(), "{bash:?}");
        String::from_utf8(bash.stdout)
            .expect("text")
            .trim()
            .to_owned()
    }

    #[test]
    fn bash_completes_files_where_a_command_takes_one() {
        for words in [
            "quorid import ''",
            "quorid import --update ''",
            "quorid group import ''",
        ] {
            assert_eq!(offered(words), "", "{words}");
        }
        assert!(offered("quorid import --").contains("--update"));
        assert_eq!(offered("quorid import --format ''"), "csv\njsonl\nldif");
        assert!(offered("quorid ''").contains("import"));
        assert!(offered("quorid lookup ''").contains("--"));
    }
}
