//! The table of credentials and remedies in SECURITY.md.

use std::fs;

use quorid_directory::{Credential, Fate, Remedy};

use super::{assert_current, path, table};

const PAGE: &str = "../SECURITY.md";
const BEGIN: &str = "<!-- `make reference` writes this table. -->\n\n";

#[test]
fn the_table_of_remedies_is_current() {
    let rows = Remedy::ALL.iter().map(|&remedy| {
        let mut ends = Vec::new();
        let mut stays = Vec::new();
        for (fate, credentials) in cells(remedy) {
            let names = credentials.join(", ");
            let names = names[..1].to_uppercase() + &names[1..];
            match fate {
                Fate::Ends(why) => ends.push(format!("{names} (*{why}*).")),
                Fate::Stays(why) => stays.push(format!("{names} (*{why}*).")),
                Fate::Absent => {}
            }
        }
        [remedy.title().to_owned(), ends.join(" "), stays.join(" ")]
    });
    let text = fs::read_to_string(path(PAGE)).expect("a page");
    let (before, rest) = text.split_once(BEGIN).expect("the mark of the table");
    let (_, after) = rest.split_once("\n\n").expect("text after the table");
    let table = table(["Event", "Ends", "Stays"], rows);
    assert_current(PAGE, &format!("{before}{BEGIN}{table}\n\n{after}"));
}

/// The credentials of a remedy, grouped by their fate and its reason.
fn cells(remedy: Remedy) -> Vec<(Fate, Vec<&'static str>)> {
    let mut cells: Vec<(Fate, Vec<_>)> = Vec::new();
    for &credential in Credential::ALL {
        let fate = remedy.fate(credential);
        match cells.iter_mut().find(|(known, _)| *known == fate) {
            Some((_, names)) => names.push(credential.title()),
            None => cells.push((fate, vec![credential.title()])),
        }
    }
    cells
}
