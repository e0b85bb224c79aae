//! Turns the forms of apps into the plans of the command line, and shows them.
//!
//! A *spec* describes how an app should be. A *plan* compares a spec with the directory, and lists
//! the changes and warnings.

use quorid_admin::{
    Change, Pasted,
    apps::{
        attribute::{ENABLING, KEYED_ATTRIBUTES},
        plan::{Mode, Plan},
        spec::CheckedSpec,
    },
};
use quorid_api::{AccountName, Draft, UpdateAccount};
use quorid_directory::{
    AttributeEdit, DirectoryObject, EditAction, LOGIN_NAME, Schema, is_oauth_client,
};

use crate::{
    console::{apps::reports, visit::Visit},
    html::{
        page::{HtmlTable, HtmlTableCell, Page, PageForm, PageSection},
        problem,
    },
};

/// Whether the visitor has asked for the plan of a form only.
pub(crate) fn is_dry_run(visit: &Visit) -> bool {
    visit.form.find(PageForm::DRY_RUN).is_some()
}

/// The values that an edit of a form gives its attribute.
pub(super) fn texts(edit: &AttributeEdit) -> Vec<String> {
    if let EditAction::Replace(values) = &edit.action {
        values.iter().map(ToString::to_string).collect()
    } else {
        Vec::new()
    }
}

/// Checks the edits of an app's form as `quorid app apply` would.
///
/// Returns `None` if no edit touches an attribute that a spec has a key for, so that an app that
/// violates a newer rule can still be disabled. Also `None` if the account is not an OAuth client
/// yet and no edit would make it one. A dry run always gets a plan.
pub(crate) async fn check_edits(
    visit: &Visit,
    app: &DirectoryObject,
    edits: &[AttributeEdit],
) -> quorid_admin::Result<Option<Plan>> {
    let attributes = edits
        .iter()
        .filter(|edit| edit.attribute != LOGIN_NAME)
        .filter_map(|edit| {
            let name = &*Schema::builtin().by_number(edit.attribute)?.name;
            Some((name, texts(edit)))
        });
    let attributes: Vec<_> = attributes.collect();
    let changes_any = |names: &[&str]| attributes.iter().any(|(name, _)| names.contains(name));
    // `ENABLING` has the attributes that turn a plain service account into an OAuth client.
    let needs_check = if is_oauth_client(app) {
        changes_any(&KEYED_ATTRIBUTES)
    } else {
        changes_any(&ENABLING)
    };
    if !needs_check && !is_dry_run(visit) {
        return Ok(None);
    }
    let client = visit.client();
    let spec = CheckedSpec::with_attributes(app.username(), attributes);
    let mut plan = Plan::single(spec, Mode::Replace, &client, &Pasted::default()).await?;
    if is_dry_run(visit) {
        plan.validate(&client).await?;
    }
    // The spec was built without the username, so add a rename to the plan's changes here.
    let renamed = edits.iter().find(|edit| edit.attribute == LOGIN_NAME);
    plan.changes.extend(renamed.map(|edit| Change {
        name: "login_name".to_owned(),
        old: vec![app.username().to_owned()],
        new: texts(edit),
    }));
    Ok(Some(plan))
}

/// Puts the changes that a form would make, and their effects, at the top of its page.
pub(crate) async fn show(visit: &Visit, plan: &Plan, page: &mut Page) {
    let client = visit.client();
    let draft = Draft::default();
    let mut draft_result = Plan::draft(&[plan], &client, &draft).await;
    // The plan does not draft a rename. It affects access, because groups grant roles by the name
    // of the app, so add it to the draft here.
    let mut changes = plan.changes.iter();
    if let Some(renamed) = changes.find(|change| change.name == "login_name") {
        let change = UpdateAccount {
            login_name: renamed.new.first().cloned(),
            ..UpdateAccount::of(AccountName::meant_by(&plan.spec.name))
        };
        let result = client.drafting(&draft).update_account(change).await;
        draft_result = draft_result.and(result.map(drop).map_err(Into::into));
    }
    let effects = reports::effects(&client, &draft, draft_result).await;
    page.sections.splice(..0, [section(plan), effects]);
}

fn section(plan: &Plan) -> PageSection {
    let rows = plan.changes.iter().map(|change| {
        vec![
            HtmlTableCell::text(&change.name),
            HtmlTableCell::lines(change.old.clone()),
            HtmlTableCell::lines(change.new.clone()),
        ]
    });
    let table = HtmlTable::new(&["Property", "Old", "New"], "Nothing would change.", rows);
    PageSection::new("Changes")
        .lead("Nothing has been changed yet.")
        .table(table)
        .items(problem::sentences(&plan.warnings))
}
