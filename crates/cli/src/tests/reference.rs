//! Generates the parts of the manual that repeat the program's definitions. A test fails if its
//! page is stale, and `make reference` writes the pages.

mod commands;
mod config_keys;
mod json_routes;
mod presets;
mod remedies;
mod tables;

use std::{
    env, fs,
    path::{Path, PathBuf},
};

const NOTICE: &str = "<!-- `make reference` writes this page. -->";

fn path(page: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../docs")
        .join(page)
}

#[track_caller]
fn assert_current(page: &str, generated: &str) {
    let stored = fs::read_to_string(path(page)).unwrap_or_default();
    if stored != generated {
        assert!(
            env::var_os("UPDATE_REFERENCE").is_some(),
            "docs/{page} is stale: run `make reference`"
        );
        fs::write(path(page), generated).expect("the page can be written");
    }
}

/// Turns a help text into one line of Markdown. Its code spans stay.
fn inline(text: &str) -> String {
    let mut line = String::new();
    let mut is_code = false;
    for letter in text
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .chars()
    {
        is_code ^= letter == '`';
        if !is_code && "<*\\".contains(letter) {
            line.push('\\');
        }
        line.push(letter);
    }
    line
}

fn code_block(text: &str) -> String {
    format!("```\n{text}\n```")
}

fn code_list(items: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let spans = items.into_iter().map(|item| format!("`{}`", item.as_ref()));
    spans.collect::<Vec<_>>().join(", ")
}

fn table<const N: usize>(
    columns: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let head = [columns, ["---"; N]].map(|cells| cells.map(str::to_owned));
    let lines = head.into_iter().chain(rows).map(|cells| {
        format!(
            "| {} |",
            cells.map(|cell| cell.replace('|', "\\|")).join(" | ")
        )
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn page(title: &str, blocks: &[String]) -> String {
    format!("# {title}\n\n{NOTICE}\n\n{}\n", blocks.join("\n\n"))
}
