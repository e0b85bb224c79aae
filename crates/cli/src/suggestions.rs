//! Suggestions for invalid command lines: for commands that only other programs have, and for
//! missing quotes.

use clap::{
    Arg, Command, Error,
    builder::StyledStr,
    error::{ContextKind, ContextValue, ErrorKind},
};

/// Table of command names from other programs, such as `useradd`, and the `quorid` commands to
/// suggest for them. In a row with a colon, the names are subcommands of the command before the
/// colon. `{}` is replaced by the next word of the command line.
const SUGGESTIONS: &str = "\
add new register adduser useradd = quorid user create {}
show find search info id getent = quorid user show {}
remove rm del deluser userdel = quorid user delete {}
rename mv = quorid user modify {} NEW_NAME
edit change update set usermod = quorid user modify {} --set email={}@example.org
password reset-password = quorid password-link {}
passwd password new-password reset-password = quorid user modify {} --new-password
auth authenticate signin su = quorid login URL
auth authenticate = quorid check-password {}
lock suspend = quorid user disable {}
unsuspend = quorid user enable {}
unlock = quorid user modify {} --clear locked_until
undelete = quorid restore {}
undo rollback = quorid revert REVISION
list ls users account accounts = quorid user list
groups = quorid group list
services = quorid service list
tokens = quorid token list
attributes = quorid schema list
log logs audit = quorid changes
log logs = journalctl -u quorid
status ps nodes members servers state = quorid cluster status
start run server daemon = quorid serve --config /etc/quorid/quorid.toml
start run = systemctl start quorid
stop shutdown = systemctl stop quorid
restart reload = systemctl restart quorid
install setup bootstrap = quorid init s1 --host HOST
dump save = quorid backup FILE
backups = quorid backup list
load = quorid import FILE
invite = quorid invitation send {}
invite = quorid cluster invite {}
invite = quorid admin invite {}
smtp mail = quorid email set
2fa totp factor = quorid mfa list {}
scim webhook delivery = quorid provisioning list
version = quorid --version
cluster: list ls show info members nodes servers = quorid cluster status
cluster: init create new = quorid init s1 --host HOST
cluster: join = quorid join TOKEN
cluster: delete rm leave = quorid cluster remove {}
cluster: check digest = quorid cluster verify
user: restore undelete = quorid restore {}
user: dormant = quorid user inactive
group: restore undelete = quorid restore group:{}
group: ls = quorid group list
group: get members lookup info = quorid group show {}
group: new = quorid group create {}
group: edit set change update = quorid group modify {} --set description=TEXT
group: rm del = quorid group delete {}
group: refuse = quorid group deny {} USERNAME
provisioning: receipt = quorid provisioning status {}
provisioning: tick = quorid provisioning mark-done {} APP
service: add new = quorid service create {}
service: ls get = quorid service list
service: edit set rename = quorid service modify {} --set description=TEXT
token: add new = quorid token create {}
token: show ls get = quorid token list
token: delete remove rm = quorid token revoke ID
schema: show ls get = quorid schema list
schema: new = quorid schema create {}
cert: create new make renew = quorid cert server {} --host HOST --ca certs
cert: operator = quorid cert admin {}
admin: add create new = quorid admin invite {}
admin: remove delete revoke = quorid cluster revoke admin {}";

/// Verbs with the same meaning, the usual one first.
const SYNONYMS: [&str; 5] = [
    "create add new register",
    "list ls",
    "show get info lookup",
    "modify edit set change update",
    "delete remove rm del",
];

/// Nouns that users type, separated by spaces, each with the command that they mean. A *noun* is a
/// command with subcommands (*verbs*), such as `user` in `quorid user show`.
const NOUNS: [(&str, &str); 6] = [
    ("users account accounts person people", "user"),
    ("backups", "backup"),
    ("delivery", "provisioning"),
    ("factor", "mfa"),
    ("mail", "email"),
    ("operator", "admin"),
];

/// Options that users type, each with the one that they mean. The parser finds similar spellings.
const OPTIONS: [(&str, &str); 15] = [
    ("authority", "ca-dir"),
    ("brake-creation", "limit-creations"),
    ("ca", "tls-ca"),
    ("cert", "tls-cert"),
    ("fresh-login", "reauthenticate"),
    ("key", "tls-key"),
    ("lacks", "unsupported"),
    ("logout-notice", "backchannel-logout"),
    ("new-operator", "new-admin"),
    ("people", "user-filter"),
    ("real-name", "full-name"),
    ("refused", "denied"),
    ("token-address", "token-url"),
    ("trust-addresses", "trust-emails"),
    ("unanswered", "pending"),
];

/// Rows of `SUGGESTIONS`, each with the parent command, the words that users type, and the command
/// to suggest. The parent is empty for a top-level command.
fn rows() -> impl Iterator<Item = (&'static str, &'static str, &'static str)> {
    SUGGESTIONS.lines().filter_map(|row| {
        let (words, suggestion) = row.split_once(" = ")?;
        let (parent, words) = words.split_once(": ").unwrap_or(("", words));
        Some((parent, words, suggestion))
    })
}

/// Adds suggestions to the error of an invalid command line. `words` are the arguments of the
/// program.
pub(crate) fn explain(error: &mut Error, cli: &mut Command, words: &[String]) {
    // The index in `words` of the word that the parser rejected.
    let position_of = |kind| match error.get(kind) {
        // An option on the command line may be followed by `=` and its value.
        Some(ContextValue::String(wrong)) => {
            let is_wrong = |word: &String| word.split('=').next() == Some(wrong) || word == wrong;
            words.iter().position(is_wrong)
        }
        Some(_) | None => None,
    };
    let kind = error.kind();
    let tips: Vec<_> = if kind == ErrorKind::InvalidSubcommand {
        let at = position_of(ContextKind::InvalidSubcommand);
        at.map_or_else(Vec::new, |at| commands(cli, &words[..at], &words[at..]))
    } else if kind == ErrorKind::UnknownArgument {
        // The option may belong to a command that the parser has not reached, and so not built.
        cli.build();
        let at = position_of(ContextKind::InvalidArg);
        at.and_then(|at| unexpected_argument_tip(cli, words, at))
            .into_iter()
            .collect()
    } else if kind == ErrorKind::MissingRequiredArgument {
        let missing = password_option_tip(words).or_else(|| first_example(cli, words));
        missing.into_iter().collect()
    } else {
        Vec::new()
    };
    if tips.is_empty() {
        return;
    }
    // The command-line parser suggests names that only look similar, so its suggestions are
    // removed.
    error.remove(ContextKind::SuggestedSubcommand);
    error.remove(ContextKind::SuggestedArg);
    let tips = tips.into_iter().map(StyledStr::from).collect();
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
}

/// Suggestions that [`explain`] has added to the error of an invalid command line.
pub(crate) fn tips(error: &Error) -> Vec<String> {
    match error.get(ContextKind::Suggested) {
        Some(ContextValue::StyledStrs(tips)) => tips.iter().map(ToString::to_string).collect(),
        Some(_) | None => Vec::new(),
    }
}

/// Finds the `quorid` command that the words of a command line name. Returns it with the number of
/// words up to the end of its name.
pub(crate) fn find_command<'a>(cli: &'a Command, words: &[String]) -> (&'a Command, usize) {
    let mut command = cli;
    let mut name_end = 0;
    let mut words = words.iter().zip(1..);
    while let Some((word, count)) = words.next() {
        if let Some(subcommand) = command.find_subcommand(word) {
            command = subcommand;
            name_end = count;
        } else if find_option(command, word).is_some_and(|arg| arg.get_action().takes_values()) {
            // In `--user admin`, the value is not a command.
            words.next();
        }
    }
    (command, name_end)
}

/// Suggests commands that the user may have meant. `wrong` starts with the word that is not a
/// command of Quorid, and `before` has the words in front of it.
fn commands(cli: &Command, before: &[String], wrong: &[String]) -> Vec<String> {
    let [word, rest @ ..] = wrong else {
        return Vec::new();
    };
    let (noun, name_end) = find_command(cli, before);
    let is_top_level = name_end == 0;
    let noun_name = if is_top_level { "" } else { noun.get_name() };
    // If the word stands for one of our nouns, replace it and continue with the verb.
    if is_top_level
        && let Some(&(_, meant)) = NOUNS.iter().find(|(typed, _)| has_word(typed, word))
        && let Some(verb) = rest.first()
    {
        let path = [meant.to_owned()];
        let (meant_noun, _) = find_command(cli, &path);
        return match meant_noun.find_subcommand(verb) {
            Some(_) => vec![format!("quorid {meant} {}", rest.join(" "))],
            None => commands(cli, &path, rest),
        };
    }
    // In `password reset ana`, the word after the unknown one is a verb and not a name.
    let name = rest.iter().find(|word| !is_verb(word));
    let tips = from_table(noun_name, word, name);
    if !tips.is_empty() {
        tips
    } else if is_top_level {
        under_other_commands(cli, word)
    } else {
        synonym(noun, word).into_iter().collect()
    }
}

fn is_verb(word: &str) -> bool {
    word == "reset" || SYNONYMS.iter().any(|verbs| has_word(verbs, word))
}

/// Whether a list of words, separated by spaces, contains `word`.
fn has_word(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

/// Looks `word` up in `SUGGESTIONS`. `noun_name` is empty at the top level, as in [`rows`].
fn from_table(noun_name: &str, word: &str, next_word: Option<&String>) -> Vec<String> {
    // The next word fills in `{}` if it looks like a name; otherwise an example does.
    let is_plain = |letter: char| letter.is_alphanumeric() || "._".contains(letter);
    let name = next_word.filter(|name| name.chars().all(is_plain));
    let name = name.map_or("ana", String::as_str);
    let mut tips = Vec::new();
    for (parent, typed, suggestion) in rows() {
        // Top-level rows that suggest `quorid user …` also apply after `user`.
        let is_for_noun = parent == noun_name
            || (noun_name == "user" && parent.is_empty() && suggestion.starts_with("quorid user "));
        if is_for_noun && has_word(typed, word) {
            tips.push(suggestion.replace("{}", name));
        }
    }
    tips
}

/// Suggests a verb of `noun` that means the same as `word`. Other nouns are not considered: their
/// verbs would act on a different kind of object.
fn synonym(noun: &Command, word: &str) -> Option<String> {
    let synonyms = SYNONYMS.iter().filter(|verbs| has_word(verbs, word));
    let verb = synonyms
        .flat_map(|verbs| verbs.split(' '))
        .find_map(|verb| noun.find_subcommand(verb))?;
    let path = noun
        .get_bin_name()
        .map_or_else(|| format!("quorid {}", noun.get_name()), str::to_owned);
    Some(format!("{path} {}", verb.get_name()))
}

/// Suggests the commands that have a subcommand with the name `word`.
fn under_other_commands(cli: &Command, word: &str) -> Vec<String> {
    let parents = cli
        .get_subcommands()
        .filter(|subcommand| subcommand.get_name() != "help");
    let parents = parents.filter(|parent| parent.find_subcommand(word).is_some());
    let found = parents.map(|parent| format!("quorid {} {word}", parent.get_name()));
    found.collect()
}

/// Finds the first example in the help text of a command.
fn first_example(cli: &Command, words: &[String]) -> Option<String> {
    let help = find_command(cli, words).0.get_after_help()?.to_string();
    let mut lines = help.lines();
    let example = lines.find_map(|line| line.strip_prefix("  quorid "))?;
    // In an example of a help text, two spaces separate the command from a remark.
    let example = example.split("  ").next()?;
    Some(format!("quorid {example}"))
}

/// Explains why an argument is missing after `--password`: its value is optional, so the parser
/// took the next word for the password.
fn password_option_tip(words: &[String]) -> Option<String> {
    let is_option = |word: &String| ["--password", "--new-password"].contains(&word.as_str());
    let at = words.iter().position(is_option)?;
    let option = &words[at];
    let next = words.get(at + 1)?;
    let is_taken = !next.starts_with('-');
    is_taken
        .then(|| format!("put {option} last: the word after it, `{next}`, is read as the password"))
}

/// Finds the option that a word such as `--user` names.
fn find_option<'a>(command: &'a Command, word: &str) -> Option<&'a Arg> {
    let name = word.strip_prefix("--")?;
    command
        .get_arguments()
        .find(|arg| arg.get_long() == Some(name))
}

fn has_option(command: &Command, long_name: &str) -> bool {
    let mut arguments = command.get_arguments();
    arguments.any(|argument| argument.get_long() == Some(long_name))
}

/// Returns a hint for an unexpected command-line argument. It may be an option typed before its
/// subcommand, a value without its option, or the second word of a text that needs quotes. `at`
/// is its index in `words`.
fn unexpected_argument_tip(cli: &Command, words: &[String], at: usize) -> Option<String> {
    let (command, name_end) = find_command(cli, &words[..at]);
    let word = &words[at];
    // In `--pkce false wiki`, the parser takes `false` for the name and rejects `wiki`.
    for pair in words[..=at].windows(2) {
        if ["true", "false"].contains(&pair[1].as_str())
            && find_option(command, &pair[0]).is_some_and(Arg::is_require_equals_set)
        {
            return Some(pair.join("="));
        }
    }
    if let Some(option) = word.strip_prefix("--") {
        // The option may stand before the subcommand that it was meant for, so look ahead for that.
        let subcommand = find_command(command, &words[at..]).0;
        let option = option.split_once('=').map_or(option, |(name, _)| name);
        if option == "email" && has_option(subcommand, "set") {
            return Some("--set email=ADDRESS".to_owned());
        }
        let suggestion = OPTIONS.iter().find(|(typed, _)| option == *typed);
        if let Some((_, suggestion)) = suggestion
            && has_option(subcommand, suggestion)
        {
            return Some(format!("--{suggestion}"));
        }
        // The option is right, but was typed before the name of any command.
        return (name_end == 0 && has_option(subcommand, option))
            .then(|| format!("options of `{}` go after its name", subcommand.get_name()));
    }
    if word.ends_with(".toml") && has_option(command, "config") {
        return Some(format!("--config {word}"));
    }
    // The index of the previous word. `None` if there is none after the command's name.
    let previous = at.checked_sub(1).filter(|index| *index >= name_end);
    // In `--where title=Head of`, the word `of` follows an option's value and may be part of it.
    let follows_option_value =
        previous.is_some_and(|index| index > 0 && words[index - 1].starts_with("--"));
    if word.contains('=') && has_option(command, "set") && !follows_option_value {
        return Some(format!("--set {word}"));
    }
    // Suggest quotes only for values that can contain spaces. Usernames, for example, cannot.
    let last_positional = command.get_positionals().last()?.get_id().as_str();
    let allows_spaces = ["real_name", "group_name", "new_group_name"].contains(&last_positional);
    if !(follows_option_value || allows_spaces) {
        return None;
    }
    let value = words[previous?..]
        .iter()
        .take_while(|word| !word.starts_with('-'));
    let value: Vec<_> = value.map(String::as_str).collect();
    let value = value.join(" ");
    Some(format!(
        "put quotes around a value with spaces: \"{value}\""
    ))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::QuoridCommandLine;

    fn refusal(line: &[&str]) -> String {
        let mut cli = QuoridCommandLine::command();
        let words: Vec<_> = line.iter().map(|word| (*word).to_owned()).collect();
        let all = ["quorid".to_owned()].into_iter().chain(words.clone());
        let mut error = cli
            .try_get_matches_from_mut(all)
            .expect_err("a wrong command line");
        explain(&mut error, &mut cli, &words);
        error.to_string()
    }

    #[test]
    fn what_people_type_leads_to_the_command_that_they_mean() {
        for (line, suggestion) in [
            (&["add", "ben"][..], "quorid user create ben\n"),
            (&["users", "create", "ben"], "quorid user create ben\n"),
            (&["user", "add", "ben"], "quorid user create ben\n"),
            (&["user", "restore", "ben"], "quorid restore ben\n"),
            (
                &["user", "create", "ben", "--email", "b@example.org"],
                "--set email=ADDRESS\n",
            ),
            (&["users"], "quorid user list\n"),
            (
                &["passwd", "ben"],
                "quorid user modify ben --new-password\n",
            ),
            (&["password", "reset", "ben"], "quorid password-link ben\n"),
            (
                &["password", "set", "ben"],
                "quorid user modify ben --new-password\n",
            ),
            (&["--output", "text", "status"], "quorid cluster status\n"),
            (&["invite", "s2"], "quorid admin invite s2\n"),
            (&["invite", "ben"], "quorid invitation send ben\n"),
            (&["account", "add", "ben"], "quorid user create ben\n"),
            (&["factor", "list", "ben"], "quorid mfa list ben\n"),
            (
                &["delivery", "tick", "ben"],
                "quorid provisioning mark-done ben APP\n",
            ),
            (&["app", "add", "wiki"], "quorid app create\n"),
            (
                &["modify", "ben", "--real-name", "Ben"],
                "tip: --full-name\n",
            ),
            (
                &["app", "modify", "wiki", "--pkce", "false"],
                "tip: --pkce=false\n",
            ),
            (
                &["app", "modify", "--pkce", "false", "wiki"],
                "tip: --pkce=false\n",
            ),
            (&["app", "rm", "wiki"], "quorid app delete\n"),
            (
                &["sso", "saml-key", "delete"],
                "quorid sso saml-key remove\n",
            ),
            (&["cluster", "list"], "quorid cluster status\n"),
            (&["lokup", "ben"], "'lookup'"),
            (&["create", "--password", "ben"], "put --password last"),
            (
                &["--set", "title=Head", "create", "ben"],
                "options of `create`",
            ),
            (&["serve", "s1.toml"], "--config s1.toml\n"),
            (&["cluster", "settings", "history=9d"], "--set history=9d\n"),
            (&["create"], "quorid user create ana \"Ana Lima\"\n"),
            (&["create", "ana", "Ana", "Lima"], "\"Ana Lima\"\n"),
            (
                &["get", "users", "--where", "title=Head", "of", "Sales"],
                "\"title=Head of Sales\"\n",
            ),
        ] {
            let text = refusal(line);
            assert!(
                text.contains("tip: ") && text.contains(suggestion),
                "{line:?}: {text}"
            );
        }
        for line in [
            &["get", "users", "ana"][..],
            &["cluster", "status", "s1"],
            &["check-password", "ana", "secret"],
        ] {
            let text = refusal(line);
            assert!(!text.contains("quotes"), "{line:?}: {text}");
        }
    }

    #[test]
    fn the_value_of_an_option_is_not_a_command() {
        let cli = QuoridCommandLine::command();
        let words = ["--user", "admin", "app", "list", "--help"].map(str::to_owned);
        assert_eq!(find_command(&cli, &words).0.get_name(), "list");
    }

    #[test]
    fn no_tip_for_a_verb_names_another_noun() {
        let cli = QuoridCommandLine::command();
        let verbs = cli.get_subcommands().flat_map(Command::get_subcommands);
        let verbs: Vec<_> = verbs.map(Command::get_name).collect();
        let nouns = cli
            .get_subcommands()
            .filter(|noun| noun.is_subcommand_required_set());
        for noun in nouns {
            let name = noun.get_name();
            for verb in verbs
                .iter()
                .filter(|verb| noun.find_subcommand(verb).is_none())
            {
                let mut tips = commands(&cli, &[name.to_owned()], &[(*verb).to_owned()]);
                // These rows of the table lead elsewhere on purpose.
                tips.retain(|tip| {
                    ![
                        "quorid init",
                        "quorid join",
                        "quorid restore",
                        "quorid cluster revoke admin",
                    ]
                    .iter()
                    .any(|start| tip.starts_with(start))
                });
                tips.retain(|tip| !tip.starts_with(&format!("quorid {name} ")));
                assert_eq!(tips, [""; 0], "{name} {verb}");
            }
        }
    }

    #[test]
    fn each_word_is_no_command_itself_and_leads_to_an_existing_one() {
        let mut cli = QuoridCommandLine::command();
        cli.build();
        for (above, words, suggestion) in rows() {
            let parent = match above {
                "" => &cli,
                above => cli.find_subcommand(above).expect("a command"),
            };
            for word in words.split(' ') {
                assert!(parent.find_subcommand(word).is_none(), "{above} {word}");
            }
            let line = suggestion.replace("{}", "ana").replace("REVISION", "7");
            let Some(line) = line.strip_prefix("quorid ") else {
                continue;
            };
            let words = ["quorid"].into_iter().chain(line.split(' '));
            let parsed = cli.try_get_matches_from_mut(words);
            let is_known =
                parsed.map_or_else(|error| error.kind() == ErrorKind::DisplayVersion, |_| true);
            assert!(is_known, "{line}");
        }
    }
}
