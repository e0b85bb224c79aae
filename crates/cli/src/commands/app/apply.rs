//! `quorid app apply`: registers and changes the apps of a file.

use std::path::PathBuf;

use clap::Args;

use crate::{
    commands::apply::Document,
    shared::{
        app::{plan::Planned, plans::Plans, settings::SsoAppSettingsOutput, snippet::Issuer},
        context::Context,
        errors::CommandResult,
        terminal::escape,
    },
};

#[derive(Args, Debug)]
pub(crate) struct ApplyAppsArgs {
    /// TOML or JSON file with the apps; `-` is standard input
    file: PathBuf,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(args: ApplyAppsArgs, context: &Context) -> CommandResult {
    let apps = Document::read(&args.file)?.into_apps()?;
    Issuer::read(context).await?;
    let plans = Plans::new(&apps, Planned::default(), context).await?;
    if !args.dry_run {
        return plans
            .run(context, &|settings| show(settings, context))
            .await;
    }
    plans.preview(context).await
}

/// Prints what was done to an app, and its client secret if it got one.
fn show(settings: &SsoAppSettingsOutput, context: &Context) -> CommandResult {
    if context.out.is_json() {
        return settings.show(context);
    }
    context.out.line(escape(&settings.summary))?;
    match settings.client_secret.as_str() {
        "" => Ok(()),
        secret => context
            .out
            .line(format!("  client secret  {}", escape(secret))),
    }
}
