//! `quorid man-pages`: writes a manual page for each command, with the text of `--help`.

use std::{fs, io, path::PathBuf};

use clap::{Args, Command};
use clap_mangen::{
    Man,
    roff::{Roff, roman},
};

use crate::shared::errors::{CommandFailure, CommandResult, IntoCommandFailure as _};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid man-pages ~/.local/share/man/man1
  man quorid-cluster-status";

#[derive(Args, Debug)]
pub(crate) struct GenerateManPagesArgs {
    /// Directory for the manual pages; it is created if it does not exist
    #[arg(value_name = "DIR", value_hint = clap::ValueHint::DirPath)]
    dir: PathBuf,
}

pub(crate) fn run(args: &GenerateManPagesArgs, cli: &Command) -> CommandResult {
    fs::create_dir_all(&args.dir).map_err(|error| {
        CommandFailure::write_failed(format!("{}: {error}", args.dir.display()), &error)
    })?;
    for (name, text) in
        pages(cli).or_failure(CommandFailure::io, "cannot generate the manual pages")?
    {
        let file = args.dir.join(name);
        fs::write(&file, text).or_failure(CommandFailure::io, file.display())?;
    }
    Ok(())
}

/// File name and text of each manual page.
fn pages(cli: &Command) -> io::Result<Vec<(String, Vec<u8>)>> {
    let mut pages = Vec::new();
    add_pages(cli, "", &mut pages)?;
    Ok(pages)
}

/// Adds the pages of `command` and of all its subcommands. `parent_page` is the page to name under
/// SEE ALSO, or empty for `quorid` itself.
fn add_pages(
    command: &Command,
    parent_page: &str,
    pages: &mut Vec<(String, Vec<u8>)>,
) -> io::Result<()> {
    // A manual page has the short usage line of `--help`, which does not list all options.
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage:").trim().to_owned();
    let page = Man::new(command.clone().override_usage(usage))
        .manual("Quorid")
        .source(format!("quorid {}", env!("CARGO_PKG_VERSION")));
    let file = page.get_filename();
    pages.push((file.clone(), text(command, &page, parent_page)?));
    let name = file.trim_end_matches(".1");
    for subcommand in command.get_subcommands() {
        add_pages(subcommand, name, pages)?;
    }
    Ok(())
}

fn text(command: &Command, page: &Man, parent_page: &str) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    page.render_title(&mut text)?;
    page.render_name_section(&mut text)?;
    page.render_synopsis_section(&mut text)?;
    page.render_description_section(&mut text)?;
    if command.has_subcommands() {
        page.render_subcommands_section(&mut text)?;
    }
    page.render_options_section(&mut text)?;
    let after = command.get_after_help().map(ToString::to_string);
    let mut rest = Roff::new();
    for part in after.iter().flat_map(|after| after.split("\n\n")) {
        add_part(part, &mut rest);
    }
    if !parent_page.is_empty() {
        rest.control("SH", ["SEE ALSO"]);
        rest.text([roman(format!("{parent_page}(1)"))]);
    }
    rest.to_writer(&mut text)?;
    Ok(text)
}

/// Adds a part of the text after the options in `--help` to a manual page. A part with a heading
/// such as `Examples:` becomes a section whose lines stay as they are.
fn add_part(part: &str, page: &mut Roff) {
    let (heading, lines) = match part.split_once(":\n") {
        Some((heading, lines)) if !heading.contains('\n') => (heading.to_uppercase(), lines),
        _ => return add_paragraph(part, page),
    };
    page.control("SH", [heading.as_str()]);
    // The roff request `nf` turns off line filling, and `fi` turns it on again.
    page.control("nf", []);
    for line in lines.lines() {
        page.text([roman(line.strip_prefix("  ").unwrap_or(line))]);
    }
    page.control("fi", []);
}

fn add_paragraph(part: &str, page: &mut Roff) {
    page.control("PP", []);
    page.text([roman(part)]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_has_a_page_with_its_options_and_examples() {
        let pages = pages(&crate::command()).expect("pages");
        let page = |name: &str| {
            let (_, text) = pages
                .iter()
                .find(|(file, _)| file == name)
                .unwrap_or_else(|| panic!("no {name}"));
            String::from_utf8_lossy(text).replace("\\-", "-")
        };
        assert!(page("quorid.1").contains(".SH \"EXIT CODES\"\n"));
        assert!(page("quorid.1").contains("quorid-cluster(1)"));
        let status = page("quorid-cluster-status.1");
        for part in [
            "\\fBquorid cluster status\\fR [OPTIONS]",
            "--digest",
            ".SH EXAMPLES\n.nf\nquorid cluster status\n",
            "quorid-cluster(1)",
        ] {
            assert!(status.contains(part), "{part}: {status}");
        }
        assert!(!pages.iter().any(|(file, _)| file.contains("-help")));
    }
}
