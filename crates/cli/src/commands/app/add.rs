//! `quorid app create` and `modify`: register or change one app, and print its settings.

use clap::Args;
use quorid_api::Read;
use quorid_plans::app::{
    groups::AppGroups,
    plan::{Mode, Plan},
    spec::AppSpec,
    stored::find,
};

use super::flags::FlagArgs;
use crate::shared::{
    app::{
        settings::{SsoAppSettingsOutput, show_preview},
        snippet::Issuer,
    },
    context::Context,
    errors::{CommandFailure, CommandResult},
    expectation::{self, Expectation},
    files::LocalFiles,
};

#[derive(Args, Debug)]
pub(crate) struct AddAppArgs {
    #[command(flatten)]
    spec: AppSpec,
    #[command(flatten)]
    flags: FlagArgs,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(
    args: AddAppArgs,
    expected: Expectation,
    context: &Context,
) -> CommandResult {
    let AddAppArgs {
        mut spec,
        flags,
        dry_run,
    } = args;
    spec.flags = flags.0;
    // A missing flag parses as false, but it leaves the property unchanged.
    spec.everybody.take_if(|flag| !*flag);
    let issuer = Issuer::read(context).await?;
    let client = &context.client;
    let spec = spec.check(&LocalFiles)?;
    if expected == Expectation::Existing {
        let found = find(&spec.name, Read::Linearizable, &context.client).await;
        found.map_err(|error| {
            let mut failure = CommandFailure::from(error);
            if failure.concerns_one_object() {
                failure.hints = vec!["quorid app list".to_owned()];
            }
            failure
        })?;
    }
    let plan = Plan::single(spec, Mode::Add, client, &LocalFiles).await?;
    if expected == Expectation::New && plan.changes_existing_app() {
        return Err(expectation::exists("app", &plan.spec.name));
    }
    if dry_run {
        plan.validate(client).await?;
        Plan::draft(&[&plan], client, &context.draft).await?;
        return show_preview(&plan, context);
    }
    let prepared = plan.prepare(client).await?;
    context.out.warn_all(&plan.warnings);
    let access = AppGroups::read(client, Read::Linearizable).await?;
    let app = plan.finish(prepared, client).await?;
    SsoAppSettingsOutput::new(&issuer, &plan, &access, app).show(context)
}
