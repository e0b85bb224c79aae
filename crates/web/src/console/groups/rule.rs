//! Web console page that gives a group a rule, after it has shown who joins and who leaves.

use quorid_admin::groups::rule::Plan;
use quorid_api::{Draft, GroupName};
use quorid_directory::{MEMBER_RULE, ObjectId, ObjectSelector};
use quorid_service::ServiceError;

use crate::{
    console::{Reply, apps::reports, model::subject::Subject, visit::Visit},
    html::page::{HtmlFormField, Page, PageForm, PageSection},
    url::Url,
};

/// Maximum number of names in each list.
const NAMES_MAX: usize = 500;
const HELP: &str = "For example: department=Sales and not title=Intern*. Leave it empty to remove the rule and keep the members.";

pub(crate) async fn answer(visit: &Visit, id: ObjectId) -> Result<Reply, ServiceError> {
    let group = Subject::read(visit, &ObjectSelector::GroupId(id))
        .await?
        .object;
    let entered = visit.form.find("rule").map(str::trim);
    let field = HtmlFormField::new("rule", "Rule", entered.unwrap_or(group.text(MEMBER_RULE)));
    let mut form =
        PageForm::new(Url::GroupRule(id), "Preview changes").field(field.with_help(HELP));
    form.is_quiet = entered.is_some();
    let page = Page::new(format!("Rule of {}", group.name()))
        .lead(
            "A rule decides which users are in the group. Users are added and removed as their \
            attributes change.",
        )
        .link("Cancel", Url::Group(id))
        .form(form);
    let Some(rule) = entered else {
        return Ok(page.into());
    };
    Ok(match plan_or_apply(visit, id, rule).await {
        Ok(Some(plan)) => {
            let client = visit.client();
            let draft = Draft::default();
            let effects =
                reports::effects(&client, &draft, plan.draft(&client, &draft).await).await;
            page.section(effects)
                .section(preview(&plan, id, rule))
                .into()
        }
        Ok(None) => Reply::To(Url::Group(id).done("saved")),
        Err(error) => page.plan_error(&error)?.into(),
    })
}

/// Returns the plan to confirm or, if the form confirms it, stores the rule and returns `None`.
///
/// The confirmation is the field `approve`, with the number of leaving users that the preview
/// showed. If more would leave by now and they exceed the threshold for mass removals, nothing is
/// stored.
async fn plan_or_apply(
    visit: &Visit,
    id: ObjectId,
    rule: &str,
) -> quorid_admin::Result<Option<Plan>> {
    let client = visit.client();
    let rule = Some(rule).filter(|rule| !rule.is_empty());
    let plan = Plan::new(&client, GroupName::meant_by(&id.to_string()), rule).await?;
    let Ok(approved) = visit.form.get("approve").parse() else {
        return Ok(Some(plan));
    };
    plan.check_threshold(approved)?;
    plan.run(&client).await?;
    Ok(None)
}

fn preview(plan: &Plan, id: ObjectId, rule: &str) -> PageSection {
    let warning = plan.warning.map(|why| format!(" Warning: {why}."));
    PageSection::new("Impact")
        .lead(format!(
            "Nothing has been changed yet.{}",
            warning.unwrap_or_default()
        ))
        .fact("Join", format_names(&plan.joining))
        .fact("Leave", format_names(&plan.leaving))
        .fact("Stay", plan.staying)
        .form(PageForm {
            hidden: vec![
                ("rule", rule.to_owned()),
                ("approve", plan.leaving.len().to_string()),
            ],
            // Warn if so many users leave that the change needs approval.
            is_danger: plan.check_threshold(0).is_err(),
            ..PageForm::new(Url::GroupRule(id), "Save")
        })
}

fn format_names(names: &[String]) -> String {
    match names.len() {
        0 => "nobody".to_owned(),
        count @ 1..=NAMES_MAX => format!("{count}: {}", names.join(", ")),
        count => format!("{count}: {}, …", names[..NAMES_MAX].join(", ")),
    }
}
