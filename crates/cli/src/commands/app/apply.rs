//! `quorid app apply`: registers and changes the apps of a file.

use std::path::PathBuf;

use clap::Args;
use quorid_admin::apps::{
    batch::Batch,
    plan::{Mode, Plan, PlannedNames},
};

use crate::shared::{
    app::{
        settings::{AppSettings, report_failure, show_preview},
        snippet::Issuer,
    },
    context::Context,
    document,
    errors::CommandResult,
    files::LocalFiles,
    terminal::escape,
};

#[derive(Args, Debug)]
pub(crate) struct ApplyAppsArgs {
    /// TOML or JSON file with the apps; `-` for standard input
    file: PathBuf,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(args: ApplyAppsArgs, context: &Context) -> CommandResult {
    let mut file = document::read(&args.file)?;
    file.allow_plain_http(&context.client).await?;
    let apps = file.into_apps()?;
    let issuer = Issuer::read(context).await?;
    let client = &context.client;
    let batch = Batch::new(
        &apps,
        Mode::Replace,
        PlannedNames::default(),
        client,
        &LocalFiles,
    )
    .await?;
    if args.dry_run {
        return preview(&batch, context).await;
    }
    let executed = batch.execute(client, |plan, result| match result {
        Ok((app, access)) => {
            context.out.warn_all(&plan.warnings);
            let settings = AppSettings::new(&issuer, plan, access, app);
            show(&settings, context)
        }
        Err(error) => report_failure(&plan.spec.name, error, context),
    });
    executed.await?;
    context.out.flush()
}

/// Validates and prints the plan of each app. If all are valid, adds their changes to the draft
/// from which the dry run's effects on access are computed.
async fn preview(batch: &Batch, context: &Context) -> CommandResult {
    let mut failed = 0;
    for plan in batch.iter() {
        match plan.validate(&context.client).await {
            Ok(()) => show_preview(plan, context)?,
            Err(error) => {
                failed += 1;
                report_failure(&plan.spec.name, error, context)?;
            }
        }
    }
    batch.conclude(failed)?;
    let plans: Vec<_> = batch.iter().collect();
    Plan::draft(&plans, &context.client, &context.draft).await?;
    context.out.flush()
}

/// Prints what was done to an app, and its client secret if it got one.
fn show(settings: &AppSettings, context: &Context) -> CommandResult {
    if context.out.is_json() {
        return settings.show(context);
    }
    context.out.line(escape(&settings.summary))?;
    let secret = escape(&settings.client_secret);
    if secret.is_empty() {
        return Ok(());
    }
    context.out.line(format!("  client secret  {secret}"))
}
