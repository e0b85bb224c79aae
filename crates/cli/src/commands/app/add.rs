//! `quorid app create` and `modify`: register or change one app, and print its settings.

use clap::Args;
use quorid_admin::apps::{
    groups::AppGroups,
    plan::{Mode, Plan},
    spec::AppSpec,
};
use quorid_api::{AccountName, Read};

use super::flags::FlagArgs;
use crate::shared::{
    app::{
        settings::{AppSettings, show_preview},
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
    // Without `--everybody`, clap yields `Some(false)`. Turn that into `None`, which leaves the
    // setting unchanged.
    spec.everybody.take_if(|flag| !*flag);
    let issuer = Issuer::read(context).await?;
    let client = &context.client;
    let spec = spec.check(&LocalFiles)?;
    // `modify` must not create an app, so fail if the account does not exist.
    if expected == Expectation::Existing {
        let name = AccountName::meant_by(&spec.name);
        let found = client.get_account(&name, Read::Linearizable).await;
        found.map_err(|error| {
            let mut failure = CommandFailure::from(error);
            if failure.concerns_one_object() {
                failure.hints = vec!["quorid app list".to_owned()];
            }
            failure
        })?;
    }
    let plan = Plan::single(spec, Mode::Add, client, &LocalFiles).await?;
    // `create` must neither change an existing app nor take over a service account.
    if expected == Expectation::New && plan.changes_existing_app() {
        return Err(expectation::exists("app", &plan.spec.name));
    }
    if expected == Expectation::New && plan.adopts_service(client).await? {
        let name = &plan.spec.name;
        let mut failure = expectation::exists("service account", name);
        failure.hints = vec![format!(
            "another name; or quorid app modify {name}, to turn it into an app that keeps its tokens and groups"
        )];
        return Err(failure);
    }
    if dry_run {
        plan.validate(client).await?;
        Plan::draft(&[&plan], client, &context.draft).await?;
        return show_preview(&plan, context);
    }
    // `prepare` creates the account and changes its groups. Only `finish` makes a new app usable.
    let prepared = plan.prepare(client).await?;
    context.out.warn_all(&plan.warnings);
    let access = AppGroups::read(client, Read::Linearizable).await?;
    let app = plan.finish(prepared, client).await?;
    AppSettings::new(&issuer, &plan, &access, app).show(context)
}
