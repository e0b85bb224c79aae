//! `quorid platform apply`: applies a file from a job, whose log must not contain client secrets.

use std::path::PathBuf;

use clap::Args;
use quorid_admin::document::{
    apply::{Finding, Report},
    difference::Difference,
    plan::Progress,
};

use super::api::Api;
use crate::{
    commands::{
        apply::{self, ApplyArgs},
        platform::credentials::Files,
    },
    shared::{
        context::Context,
        document::Printer,
        errors::{CommandFailure, CommandResult},
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid platform apply quorid.toml --secret quorid-client-secrets

Runs in a pod deployed by the Helm chart. It works like `quorid apply`, but stores each generated client secret in a
Kubernetes Secret, under the app's name, instead of printing it.";

#[derive(Args, Debug)]
pub(crate) struct JobArgs {
    /// TOML or JSON file
    file: PathBuf,
    /// Delete objects that are managed by the file but are no longer listed in it
    #[arg(long)]
    prune: bool,
    /// Secret for the generated client secrets
    #[arg(long, value_name = "NAME")]
    secret: String,
}

pub(crate) async fn run(args: JobArgs, context: &Context) -> CommandResult {
    let api = Api::in_pod()?;
    // Check write permission first, because a generated client secret cannot be read again.
    store(&api, &args.secret, &Files::new()).await?;
    let mut collector = Collector {
        printer: Printer(context),
        secrets: Files::new(),
    };
    let apply = ApplyArgs::for_file(args.file, args.prune);
    let applied = apply::run_with(apply, context, &mut collector).await;
    // Store the secrets even if applying has failed, because some apps may already have new ones.
    if !collector.secrets.is_empty() {
        let apps: Vec<_> = collector.secrets.keys().map(String::as_str).collect();
        let apps = apps.join(", ");
        let stored = store(&api, &args.secret, &collector.secrets).await;
        stored
            .map_err(|failure| failure.hint(format!("quorid app secret, for each of: {apps}")))?;
        context.out.note(&format!(
            "the Secret {} has the new client secrets of: {apps}",
            args.secret
        ));
    }
    applied
}

async fn store(api: &Api, name: &str, files: &Files) -> CommandResult {
    let old = api.secret(name).await?;
    api.write_secret(name, old.as_ref(), files).await
}

/// Forwards progress to the printer, but collects client secrets instead of printing them.
struct Collector<P> {
    printer: P,
    secrets: Files,
}

impl<P: Progress<Error = CommandFailure>> Progress for Collector<P> {
    type Error = CommandFailure;

    fn done(&mut self, difference: &Difference, secret: Option<&str>) -> CommandResult {
        if let Some(secret) = secret {
            // The key of a Kubernetes Secret allows only these characters.
            let is_invalid = |c: char| !c.is_ascii_alphanumeric() && !"-._".contains(c);
            let key = difference.name.replace(is_invalid, "_");
            self.secrets.insert(key, secret.to_owned());
        }
        self.printer.done(difference, None)
    }

    fn failed(&mut self, difference: &Difference, error: quorid_admin::Error) -> CommandResult {
        self.printer.failed(difference, error)
    }

    fn warn(&mut self, warning: &str) {
        self.printer.warn(warning);
    }
}

impl<P: Report<Error = CommandFailure>> Report for Collector<P> {
    fn found(&mut self, finding: Finding<'_>) -> CommandResult {
        self.printer.found(finding)
    }
}
