//! `quorid group rule`: sets the attribute-based rule that determines a group's members.

use clap::Args;
use quorid_admin::groups::rule::Plan;
use quorid_api::GroupName;
use serde_json::json;

use crate::shared::{context::Context, errors::CommandResult, terminal::escape_lines};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorid group rule sales department=Sales --dry-run
  quorid group rule sales 'department=Sales and not title=Intern*'
  quorid group rule sales --clear            keeps the members

Once the rule is set, memberships are updated whenever a user changes. `quorid group show` shows the rule.";

#[derive(Args, Debug)]
pub(crate) struct RuleArgs {
    /// The group's name or UUID
    group_name: String,
    /// Condition that users must match to be members. It cannot use attributes that users can edit
    /// themselves
    #[arg(required_unless_present = "clear")]
    rule: Option<String>,
    /// Remove the rule, and keep the members
    #[arg(long, conflicts_with = "rule")]
    clear: bool,
    /// Allow up to this many users to be removed. Required if the rule would remove more than ten
    /// users and more than 20% of the group
    #[arg(long, value_name = "NUMBER")]
    approve: Option<usize>,
    /// Change nothing, and print who would join and leave
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(args: RuleArgs, context: &Context) -> CommandResult {
    let group = GroupName::meant_by(&args.group_name);
    let plan = Plan::new(&context.client, group, args.rule.as_deref()).await?;
    context.out.warn_all(plan.warning);
    // A rule that removes too many members needs `--approve`. Without it, a real run fails before
    // any change; a dry run first prints the plan, and then fails with the same error.
    let threshold_check = plan.check_threshold(args.approve.unwrap_or(0));
    let mut summary = format!(
        "{} join, {} leave, {} stay",
        plan.joining.len(),
        plan.leaving.len(),
        plan.staying
    );
    if args.dry_run {
        // Record the change, so that its effects on access are printed after the command.
        plan.draft(&context.client, &context.draft).await?;
        summary = format!("dry run: {summary}; nothing was changed");
    } else {
        threshold_check.clone()?;
        plan.run(&context.client).await?;
    }
    let joining = plan.joining.iter().map(|name| format!("+ {name}"));
    let leaving = plan.leaving.iter().map(|name| format!("- {name}"));
    let lines: Vec<_> = joining.chain(leaving).chain([summary]).collect();
    let json = json!({
        "joining": plan.joining,
        "leaving": plan.leaving,
        "staying": plan.staying,
        "dry_run": args.dry_run,
    });
    context.show(&json, escape_lines(&lines))?;
    Ok(threshold_check?)
}
