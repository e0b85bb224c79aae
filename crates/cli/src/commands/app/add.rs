//! `quorid app create` and `modify`: register or change one app, and print its settings.

use clap::Args;
use quorid_admin::apps::{
    groups::AppGroups,
    plan::{Intent, Plan, Request, Saved, save},
    spec::AppSpec,
};
use quorid_api::Read;

use super::flags::FlagArgs;
use crate::shared::{
    app::{
        settings::{AppSettings, show_preview},
        snippet::Issuer,
    },
    context::Context,
    errors::CommandResult,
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

pub(super) async fn run(args: AddAppArgs, intent: Intent, context: &Context) -> CommandResult {
    let AddAppArgs {
        mut spec,
        flags,
        dry_run,
    } = args;
    spec.flags = flags.0;
    // Without `--everybody`, clap yields `Some(false)`. Turn that into `None`, which leaves the
    // setting unchanged.
    spec.everybody.take_if(|flag| !*flag);
    let issuer = Issuer::read(context).await?;
    let client = &context.client;
    let request = Request::new(spec.check(&LocalFiles)?, intent, dry_run);
    let Saved { plan, account } = save(request, client, &LocalFiles).await?;
    if dry_run {
        Plan::draft(&[&plan], client, &context.draft).await?;
        return show_preview(&plan, context);
    }
    context.out.warn_all(&plan.warnings);
    // This comes first, so that nothing can fail between creating and printing the secret.
    let access = AppGroups::read(client, Read::Linearizable).await?;
    let app = plan.register(account, client).await?;
    AppSettings::new(&issuer, &plan, &access, app).show(context)
}
