mod coverage;
mod documentation;
mod reference;
mod surface;

use super::*;
use crate::commands::cluster::ClusterCliCommand;

#[test]
fn command_line_is_consistent() {
    QuoridCommandLine::command().debug_assert();
}

#[test]
fn every_command_has_examples() {
    fn check(command: &clap::Command) {
        if command.has_subcommands() {
            command.get_subcommands().for_each(check);
        } else {
            let help = command.get_after_help().map(ToString::to_string);
            assert!(
                help.is_some_and(
                    |help| help.starts_with("Examples:\n  quorid ") || help.contains("\n  quorid ")
                ),
                "{} has no examples",
                command.get_name()
            );
        }
    }
    QuoridCommandLine::command()
        .get_subcommands()
        .for_each(check);
}

#[test]
fn commands_and_options_have_no_hidden_names() {
    fn check(command: &clap::Command) {
        let name = command.get_name();
        assert!(!command.is_hide_set(), "{name} is hidden");
        assert_eq!(command.get_aliases().next(), None, "{name}");
        for arg in command.get_arguments() {
            let aliases = arg.get_aliases().unwrap_or_default();
            assert_eq!(aliases, [""; 0], "{name}");
        }
        command.get_subcommands().for_each(check);
    }
    check(&command());
}

#[test]
fn help_lists_the_exit_codes() {
    let help = QuoridCommandLine::command().render_help().to_string();
    for code in 0..=7 {
        assert!(help.contains(&format!("\n  {code}  ")), "{code}");
    }
}

#[test]
fn client_options_may_stand_before_and_after_the_command() {
    let parse = |line: &str| {
        QuoridCommandLine::try_parse_from(line.split_whitespace())
            .unwrap_or_else(|error| panic!("{error}"))
    };
    for line in [
        "quorid --servers one:1,two:2 --output json -v cluster status",
        "quorid cluster status --servers one:1,two:2 --output json -v",
        "quorid --servers other:1 cluster status --servers one:1 --servers two:2 --output=json -v",
    ] {
        let cli = parse(line);
        let CliCommand::Cluster(ClusterCliCommand::Status(command)) = cli.command else {
            panic!("{line}");
        };
        let options = command.options.over(cli.options);
        assert_eq!(options.servers, ["one:1", "two:2"], "{line}");
        assert_eq!(
            options.display.output,
            Some(CliOutputFormat::Json),
            "{line}"
        );
        assert_eq!(options.display.verbose, 1, "{line}");
    }
}

#[test]
fn common_command_lines_are_accepted() {
    for line in [
        "create ana",
        "create ana Ana --password",
        "create ana Ana --password=secret",
        "lookup ana --consistency stale",
        "lookup ana --min-revision 7",
        "reverse-lookup 0198f3a2-7c41-7d60-8a55-0d2f6b1c9e77",
        "modify ana bo --password",
        "modify ana --full-name Ana",
        "modify ana bo --password-stdin --new-password-file pw --etag 7",
        "delete ana --password",
        "get users",
        "get uuids",
        "get all",
        "import - --format csv",
        "export --out x.csv",
        "cluster leader --watch",
        "cluster status --digest",
        "cluster raise-level",
        "cluster raise-level 2",
        "cert ca --out certs",
        "cert server s1 --host a --host 127.0.0.1",
        "bench mixed --clients 64 --seconds 10",
        "bench lookup --clients 256 --connections 4 --output json",
        "bench member --rounds 3 --count 100 --names 1000",
        "bench groups",
        "bench mail --names 1000000",
        "app modify wiki --everybody --pkce=false",
        "email set --no-test",
        "completions zsh",
        "demo --servers 5 --dir demo --access open",
        "demo --tour --samples samples/accounts.csv",
        "demo --port 8080 --seed seed.toml",
    ] {
        let words = ["quorid"].into_iter().chain(line.split_whitespace());
        if let Err(error) = QuoridCommandLine::try_parse_from(words) {
            panic!("{line}: {error}");
        }
    }
}

#[test]
fn wrong_command_lines_are_refused() {
    for line in [
        "create",
        "create ana Ana Lima",
        "reverse-lookup ana",
        "get everything",
        "modify",
        "lookup ana --consistency fresh",
        "import x.csv --in-flight 0",
        "cert server s1",
        "bench --clients 0",
        "bench --connections 0",
        "bench mail --rounds 0",
        "email set --no-test=false",
        "backup set --no-recipients --new-key",
        "completions elvish",
        "demo --servers 0",
        "demo --port 80",
        "demo --port 8080 --servers 3",
        "demo --seed seed.toml --dir demo",
        "demo --tour --servers 5",
        "demo --samples samples/accounts.csv",
        "cluster add s4",
        "cluster raise-level 0",
        "cluster add s4 --client-address nonsense --peer-address a:1",
    ] {
        let words = ["quorid"].into_iter().chain(line.split_whitespace());
        assert!(QuoridCommandLine::try_parse_from(words).is_err(), "{line}");
    }
}
