//! `quorid app add`: registers one app, and prints its settings.

use clap::Args;
use quorid_api::Read;

use super::{
    plan::{ExistingAppUpdateMode, SsoAppChangePlan},
    record::AllowedGroupsByApp,
    settings::SsoAppSettingsOutput,
    snippet::Issuer,
    spec::AppSpec,
};
use crate::{context::Context, errors::CommandResult};

#[derive(Args, Debug)]
pub(crate) struct AddAppArgs {
    #[command(flatten)]
    spec: AppSpec,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(args: AddAppArgs, context: &Context) -> CommandResult {
    let AddAppArgs { mut spec, dry_run } = args;
    // A missing flag parses as false, but it leaves the property unchanged.
    spec.public.take_if(|flag| !*flag);
    spec.consent.take_if(|flag| !*flag);
    let issuer = Issuer::read(context).await?;
    let access = AllowedGroupsByApp::read(context, Read::Linearizable).await?;
    let plan = SsoAppChangePlan::new(spec, ExistingAppUpdateMode::Add, &access, context).await?;
    if dry_run {
        return plan.validate(context).await?.show(&plan, context);
    }
    let app = plan.execute(context).await?;
    SsoAppSettingsOutput::new(&issuer, &plan, app).show(context)
}
