//! Checks that the JSON API can do whatever an admin can do in the console or on the command line.
//!
//! `coverage.txt` maps each console route and each command to its JSON routes, or to an exception.

use std::collections::BTreeSet;

const TABLE: &str = include_str!("coverage.txt");

/// Reasons why an action has no JSON route.
const EXCEPTIONS: [&str; 8] = [
    // It works on the files or processes of the host on which it runs.
    "host",
    // It needs the CA key or the backup key, which a server must not have in the clear.
    "private-key",
    // It concerns one particular server, and the public URL leads to any of them.
    "one-server",
    // A user manages their own login or access.
    "self-service",
    // A file, a redirect, or a summary of what other pages show.
    "navigation",
    // It prints a description of the command line.
    "help",
    // It is a client that measures the API.
    "benchmark",
    // It calls whichever route the user names.
    "any-route",
];

#[derive(Debug, PartialEq, Eq)]
enum Gap {
    /// An action has no row.
    Unmapped(String),
    /// A row names an action that does not exist, or that an earlier row has.
    Stale(String),
    /// A row names something that is neither a route nor an exception.
    NoSuchRoute(String),
}

#[test]
fn every_admin_action_has_an_api_call() {
    let mut actions = BTreeSet::new();
    let mut routes = BTreeSet::new();
    for (method, path) in quorid_server::routes::all() {
        if path.starts_with("/console") {
            actions.insert(format!("{method} {path}"));
        } else if let Some(path) = path.strip_prefix("/api/v1") {
            routes.insert(format!("{method} {}", with_wildcards(path)));
        }
    }
    add_commands(&crate::command(), "quorid", &mut actions);
    let gaps = gaps(TABLE, actions, &routes);
    assert!(gaps.is_empty(), "update coverage.txt: {gaps:#?}");
}

#[test]
fn every_exception_is_in_use() {
    for exception in EXCEPTIONS {
        let is_used = rows(TABLE).any(|(_, answer)| answer == exception);
        assert!(is_used, "{exception}");
    }
}

#[test]
fn missing_stale_and_wrong_rows_are_noticed() {
    let table = "# Users\n\n\
                 GET|POST /console/new  GET /users, POST /users\n\
                 quorid serve           host\n\
                 quorid serve           host\n\
                 quorid gone            hots\n";
    let actions = [
        "GET /console/new",
        "POST /console/new",
        "quorid serve",
        "quorid added",
    ];
    let routes = BTreeSet::from(["GET /users".to_owned()]);
    assert_eq!(
        gaps(table, actions.map(str::to_owned).into(), &routes),
        [
            Gap::NoSuchRoute("POST /users".to_owned()),
            Gap::Stale("quorid serve".to_owned()),
            Gap::Stale("quorid gone".to_owned()),
            Gap::NoSuchRoute("hots".to_owned()),
            Gap::Unmapped("quorid added".to_owned()),
        ]
    );
}

fn gaps(table: &str, mut unmapped: BTreeSet<String>, routes: &BTreeSet<String>) -> Vec<Gap> {
    let mut gaps = Vec::new();
    for (actions, answer) in rows(table) {
        let (methods, rest) = actions.split_once(' ').expect("two words");
        for method in methods.split('|') {
            let action = format!("{method} {rest}");
            if !unmapped.remove(&action) {
                gaps.push(Gap::Stale(action));
            }
        }
        if !EXCEPTIONS.contains(&answer) {
            let unknown = answer.split(", ").filter(|route| !routes.contains(*route));
            gaps.extend(unknown.map(|route| Gap::NoSuchRoute(route.to_owned())));
        }
    }
    gaps.extend(unmapped.into_iter().map(Gap::Unmapped));
    gaps
}

/// Returns the two columns of each row.
fn rows(table: &str) -> impl Iterator<Item = (&str, &str)> {
    let lines = table.lines();
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| {
        let columns = line.split_once("  ");
        let (actions, answer) = columns.unwrap_or_else(|| panic!("only one column: {line}"));
        (actions, answer.trim())
    })
}

/// Adds the full names of the commands that do something by themselves.
fn add_commands(command: &clap::Command, name: &str, names: &mut BTreeSet<String>) {
    if !command.has_subcommands() || command.get_positionals().next().is_some() {
        names.insert(name.to_owned());
    }
    for inner in command.get_subcommands() {
        add_commands(inner, &format!("{name} {}", inner.get_name()), names);
    }
}

/// Replaces each parameter of a path by `*`.
fn with_wildcards(path: &str) -> String {
    let segments: Vec<_> = path
        .split('/')
        .map(|segment| {
            if segment.starts_with('{') {
                "*"
            } else {
                segment
            }
        })
        .collect();
    segments.join("/")
}
