//! Web console page of an import.

use http::StatusCode;
use quorid_directory::Role;
use quorid_formats::encoding::Encoding;

use super::{
    Action, CREATE_GROUPS, ENCODING, ImportJob, ImportPhase, ImportProgress,
    file::UploadedImportFile, mapping, rejections::RejectedImportLines,
};
use crate::{
    console::{accounts::invitations, visit::Visit},
    html::{
        forms::ACTION,
        page::{
            FormInputType, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageSection,
            truncation_notice,
        },
    },
    url::Url,
};

/// Maximum number of lines in a table of the import page.
pub(super) const SHOWN_MAX: usize = 100;

/// Creates the web console page with the visitor's import, or with the form to upload a file.
pub(super) fn page(visit: &Visit) -> Page {
    let page = Page::new("Import users");
    if !visit.has(Role::UserManager) {
        let text = "Only user managers can do this. If you need this role, ask an admin.";
        return page.error(StatusCode::FORBIDDEN, text);
    }
    match visit.web.imports.get(&visit.visitor.account.id) {
        Some(import) => import_page(page, visit, &import),
        None => page.section(upload_section()),
    }
}

fn upload_section() -> PageSection {
    let lead = "CSV with a header row, JSON, or LDIF, up to 1 MiB. You see a preview before \
                anything is changed. Existing users stay as they are. A column called groups can \
                name existing or new groups. To import larger files or update existing users, \
                run quorid import.";
    let mut map = HtmlFormField::lines("map", "Columns with other names", "")
        .with_help("One COLUMN=FIELD per line, such as Account=login_name.");
    map.legend =
        Some("Optional: for a CSV file, you can also map unrecognized columns on the next page");
    let fields = vec![
        HtmlFormField::file("file", "File").required(),
        encoding_field(None),
        map,
        HtmlFormField::lines("ignore", "Columns to ignore", "").with_help("One per line."),
        HtmlFormField::checkbox("ignore-others", "Ignore all unknown columns", false),
    ];
    let form = PageForm::new(Url::Import, "Show preview").fields(fields);
    PageSection::default().lead(lead).form(form)
}

/// Shows an import: the summary of its phase, then the lists and forms that this phase allows.
fn import_page(mut page: Page, visit: &Visit, import: &ImportJob) -> Page {
    let state = import.state.lock();
    let action_form =
        |action: Action, submit| PageForm::new(Url::Import, submit).hidden(ACTION, action);
    if let ImportPhase::Mapping(Some(why)) = &state.phase {
        page = page.error(StatusCode::OK, why);
    }
    let mut section = summary(visit, &import.file_name, &state);
    if state.phase == ImportPhase::Planned && state.has_changes {
        let form = action_form(Action::Start, "Create them");
        section = section.form(form.field(groups_field(&state.new_groups)));
    }
    page = page.section(section);
    if let Some(upload) = state.csv().filter(|upload| upload.needs_encoding()) {
        let form = action_form(Action::Encoding, "Read again").quiet();
        page = page.section(encoding_section(upload, form));
    }
    if state.phase == ImportPhase::Done && state.created > 0 {
        let form = action_form(Action::Invite, "Send invitations");
        page = page.section(invitations::after_import(visit, form));
    }
    for (title, lines) in [
        ("Rejected lines", &state.rejected),
        ("Remarks", &state.remarks),
    ] {
        if lines.count() > 0 {
            page = page.section(lines_section(title, lines));
        }
    }
    if state.phase == ImportPhase::Planned && state.created > 0 {
        let rows = state.first_created.iter();
        let rows = rows.map(|cells| cells.iter().map(HtmlTableCell::text).collect());
        let table = HtmlTable::new(&["Line", "Username", "Name"], "", rows);
        let section = PageSection::new("Users that would be created").table(table);
        page = page.section(section.lead(truncation_notice(state.created, SHOWN_MAX)));
    }
    if state.phase == ImportPhase::Planned && state.csv().is_some() {
        let form = action_form(Action::Columns, "Change the columns").quiet();
        page = page.section(PageSection::new("Columns").form(form));
    }
    if state.phase != ImportPhase::Running {
        let form = action_form(Action::Discard, "Choose another file").quiet();
        page = page.section(PageSection::new("Another file").form(form));
    }
    Page {
        // A browser updates a live page when its content changes. The page stays live after the
        // import has ended, so that a waiting browser shows the result.
        is_live: !matches!(state.phase, ImportPhase::Mapping(_) | ImportPhase::Planned),
        ..page
    }
}

/// Creates the first section: the mapping form, or the counts of the current phase.
fn summary(visit: &Visit, file_name: &str, state: &ImportProgress) -> PageSection {
    let mut section = PageSection::new(file_name);
    if !state.survey.ignored.is_empty() {
        section = section.fact("Ignored columns", state.survey.ignored.join(", "));
    }
    let rejected = format!("{} lines", state.rejected.count());
    let processed = state.created + state.unchanged + state.rejected.count();
    match &state.phase {
        ImportPhase::Mapping(_) => section
            .lead("Choose the field to import each column into. Nothing has been changed yet.")
            .form(mapping::form(&visit.service().objects().schema(), &state.columns)),
        ImportPhase::Planned => section
            .lead("Nothing has been changed yet.")
            .fact("Would be created", state.created)
            .fact("Already exist", state.unchanged)
            .fact("Would be rejected", rejected),
        ImportPhase::Running => section
            .lead("The users are being created. You can leave this page, but the import stops when you log out.")
            .fact("Done so far", processed),
        ImportPhase::Done => section
            .lead("Done.")
            .fact("Created", state.created)
            .fact("New groups", state.new_groups.len())
            .fact("Already existed", state.unchanged)
            .fact("Rejected", rejected),
        ImportPhase::Stopped(why) => section
            .lead(format!(
                "The import stopped. {why} Choose the same file again to continue: no user is created twice."
            ))
            .fact("Created", state.created),
    }
}

/// Creates the section that says in which encoding a file was read, and offers others.
fn encoding_section(upload: &UploadedImportFile, mut form: PageForm) -> PageSection {
    let lead = match upload.encoding {
        Some(name) => {
            format!("The file was read as {name}. If names look wrong, choose another encoding.")
        }
        None => {
            "The file is not UTF-8. Choose the encoding of the computer that saved it.".to_owned()
        }
    };
    form.fields.push(encoding_field(upload.encoding));
    PageSection::new("Encoding").lead(lead).form(form)
}

fn encoding_field(chosen: Option<Encoding>) -> HtmlFormField {
    let default = (String::new(), "UTF-8 (default)".to_owned());
    let others =
        Encoding::COMMON.map(|(name, languages)| (name.to_owned(), format!("{name}: {languages}")));
    let chosen = chosen.map(|encoding| encoding.to_string());
    HtmlFormField::new(ENCODING, "Encoding", chosen.unwrap_or_default()).with_input(
        FormInputType::Choice([default].into_iter().chain(others).collect()),
    )
}

/// Creates the checkbox that allows creating missing groups. `None` if there are none.
fn groups_field(groups: &[(String, usize)]) -> Option<HtmlFormField> {
    let count = groups.len();
    let named = groups.iter().take(SHOWN_MAX);
    let mut names: Vec<_> = named
        .map(|(name, members)| format!("{name} ({members})"))
        .collect();
    names.extend((count > SHOWN_MAX).then(|| format!("and {} more", count - SHOWN_MAX)));
    let label = "Also create the groups that do not exist yet";
    let help = format!("Member counts: {}", names.join(", "));
    (count > 0).then(|| HtmlFormField::checkbox(CREATE_GROUPS, label, true).with_help(help))
}

fn lines_section(title: &str, lines: &RejectedImportLines) -> PageSection {
    let rows = lines.first().iter().map(|line| {
        let cells = [line.line.to_string(), line.name.clone(), line.why.clone()];
        cells.into_iter().map(HtmlTableCell::text).collect()
    });
    let table = HtmlTable::new(&["Line", "Username", "Reason"], "", rows);
    let lead = truncation_notice(lines.count(), SHOWN_MAX);
    PageSection::new(title).lead(lead).table(table)
}
