//! `quorid app create` and `modify`: register or change one app, and print its settings.

use clap::Args;
use quorid_api::Read;

use crate::shared::{
    app::{
        plan::{ExistingAppUpdateMode, Planned, SsoAppChangeOutcome, SsoAppChangePlan},
        record::{AppGroups, find},
        settings::SsoAppSettingsOutput,
        snippet::Issuer,
        spec::AppSpec,
    },
    context::Context,
    errors::CommandResult,
    expectation::{self, Expectation},
};

#[derive(Args, Debug)]
pub(crate) struct AddAppArgs {
    #[command(flatten)]
    spec: AppSpec,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(
    args: AddAppArgs,
    expected: Expectation,
    context: &Context,
) -> CommandResult {
    let AddAppArgs { mut spec, dry_run } = args;
    // A missing flag parses as false, but it leaves the property unchanged.
    spec.public.take_if(|flag| !*flag);
    spec.consent.take_if(|flag| !*flag);
    spec.registration.take_if(|flag| !*flag);
    spec.everybody.take_if(|flag| !*flag);
    spec.pkce.take_if(|flag| !*flag);
    let issuer = Issuer::read(context).await?;
    let access = AppGroups::read(context, Read::Linearizable).await?;
    let spec = spec.check()?;
    if expected == Expectation::Existing {
        let found = find(&spec.name, Read::Linearizable, context).await;
        found.map_err(|mut failure| {
            if failure.concerns_one_object() {
                failure.hints = vec!["quorid app list".to_owned()];
            }
            failure
        })?;
    }
    let planned = Planned {
        apis: spec.api_name().into_iter().collect(),
        ..Planned::default()
    };
    let mode = ExistingAppUpdateMode::Add;
    let plan = SsoAppChangePlan::new(spec, mode, &access, &planned, context).await?;
    // An interrupted `create` has left an account that is no app yet, or an app that lacks only its secret.
    if expected == Expectation::New
        && plan.is_registered()
        && plan.outcome() != SsoAppChangeOutcome::Unchanged
    {
        return Err(expectation::exists("app", &plan.spec.name));
    }
    if dry_run {
        return plan.validate(context).await?.show(&plan, context);
    }
    let prepared = plan.prepare(context).await?;
    let access = AppGroups::read(context, Read::Linearizable).await?;
    let app = plan.finish(prepared, context).await?;
    SsoAppSettingsOutput::new(&issuer, &plan, &access, app).show(context)
}
