//! `quorid app apply`: registers and changes the apps of a file.

use std::path::PathBuf;

use clap::Args;
use quorid_admin::{
    apps::{
        attribute::{API_ADDRESS, REDIRECT_URI},
        batch::Batch,
        groups::{AppGroups, Grants},
        plan::{Mode, Plan, PlannedNames, RegisteredApp},
        setup::{Setup, require_issuer},
        stored::{call_names, client_id, values},
    },
    json::to_value,
};
use quorid_api::SsoConfiguration;
use serde_json::{Value, json};

use crate::shared::{
    app::{
        outcome::{Outcome, describe_access, report_failure},
        setup::{ca_file, insert_secret},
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
    let client = &context.client;
    let sso = require_issuer(client.sso().await?)?;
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
        Ok((app, groups)) => show(plan, &app, groups, &sso, context),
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

fn show_preview(plan: &Plan, context: &Context) -> CommandResult {
    context.out.warn_all(&plan.warnings);
    let mut line = to_json(plan);
    line["changes"] = json!(plan.changes);
    line["dry_run"] = json!(true);
    context.show(&line, outcome(plan).to_dry_run_text())
}

/// Prints what was done to an app, and its client secret if it got one.
fn show(
    plan: &Plan,
    app: &RegisteredApp,
    groups: &AppGroups,
    sso: &SsoConfiguration,
    context: &Context,
) -> CommandResult {
    context.out.warn_all(&plan.warnings);
    let account = &app.account;
    let secret = app.secret.as_deref().unwrap_or_default();
    let setup = Setup {
        app: account,
        apis: &app.called_apis,
        groups,
        sso: app.saml.as_ref().unwrap_or(sso),
        ca_file: &ca_file(context),
    };
    let preset = plan.spec.preset.map(|preset| preset.name);
    let preset = preset.or(plan.spec.saml.preset.map(|preset| preset.name));
    let mut settings = setup.describe(preset.unwrap_or_default());
    insert_secret(&mut settings, secret);
    let grants = Grants::read(account, groups);
    let mut line = to_json(plan);
    line["client_id"] = json!(client_id(account));
    line["client_secret"] = json!(secret);
    line["public"] = json!(app.is_public);
    line["redirect_uris"] = json!(values(account, REDIRECT_URI));
    line["api"] = json!(values(account, API_ADDRESS).concat());
    line["api_scopes"] = json!(grants.api_scopes);
    line["roles"] = json!(grants.roles);
    line["calls"] = json!(call_names(account, &app.called_apis));
    if let (Some(line), Value::Object(settings)) = (line.as_object_mut(), to_value(&settings)) {
        line.extend(settings);
    }
    let mut text = outcome(plan).to_text();
    if !secret.is_empty() {
        text += &format!("\n  client secret  {}", escape(secret));
    }
    context.show(&line, text)
}

fn to_json(plan: &Plan) -> Value {
    let outcome = outcome(plan);
    json!({
        "name": plan.spec.name,
        "outcome": outcome.as_str(),
        "changed": outcome.changed(),
        "groups": plan.groups(),
        "everybody": plan.is_for_everybody(),
        "redirect_hosts": plan.redirect_hosts,
    })
}

fn outcome(plan: &Plan) -> Outcome<'_> {
    Outcome {
        name: &plan.spec.name,
        kind: plan.kind,
        effect: plan.effect(),
        changes: &plan.changes,
        assigned_to: describe_access(plan.is_for_everybody(), plan.groups(), plan.needs_scope),
        redirect_hosts: &plan.redirect_hosts,
    }
}
