//! Registers and changes the apps of a file, for `quorid app apply` and `quorid apply`.

use std::collections::BTreeSet;

use quorid_api::Read;
use serde_json::json;

use super::{
    plan::{ExistingAppUpdateMode, Planned, SsoAppChangeOutcome, SsoAppChangePlan},
    record::{API_ADDRESS, AppGroups, CLIENT_ALIAS},
    settings::SsoAppSettingsOutput,
    snippet::Issuer,
    spec::{AppSpec, ValidatedAppSpec},
};
use crate::shared::{
    context::Context,
    entry::Entry,
    errors::{Cause, CommandFailure, CommandResult},
};

/// The planned changes of a file's apps. APIs come first.
pub(crate) struct Plans(Vec<(String, SsoAppChangePlan)>);

/// The difference between an app and its entry.
pub(crate) struct AppDifference {
    pub(crate) is_new: bool,
    /// Names of the properties that differ.
    pub(crate) fields: Vec<String>,
    /// Ids of the groups that differ in what they give in the app.
    pub(crate) groups: Vec<String>,
}

impl Plans {
    /// Checks all apps of the file before any of them is changed.
    pub(crate) async fn new(
        apps: &[Entry<AppSpec>],
        mut planned: Planned,
        context: &Context,
    ) -> CommandResult<Self> {
        let mut specs = Vec::new();
        for Entry { place, value } in apps {
            specs.push((place, value.clone().check().map_err(|it| it.after(place))?));
        }
        check_unique(&specs)?;
        specs.sort_by_key(|(_, spec)| spec.api_name().is_none());
        planned
            .apis
            .extend(specs.iter().filter_map(|(_, spec)| spec.api_name()));
        let access = AppGroups::read(context, Read::Linearizable).await?;
        let mut plans = Vec::new();
        for (place, spec) in specs {
            let plan = SsoAppChangePlan::new(
                spec,
                ExistingAppUpdateMode::Replace,
                &access,
                &planned,
                context,
            )
            .await;
            plans.push((place.clone(), plan.map_err(|it| it.after(place))?));
        }
        Ok(Self(plans))
    }

    fn iter(&self) -> impl Iterator<Item = &SsoAppChangePlan> {
        self.0.iter().map(|(_, plan)| plan)
    }

    /// The difference of the app with this name, if it has one.
    pub(crate) fn difference(&self, name: &str) -> Option<AppDifference> {
        let plan = self
            .iter()
            .find(|it| it.spec.name.eq_ignore_ascii_case(name))?;
        let (is_new, fields) = match plan.outcome() {
            SsoAppChangeOutcome::Created => (true, Vec::new()),
            SsoAppChangeOutcome::Changed(fields) => (false, fields),
            SsoAppChangeOutcome::Unchanged => return None,
        };
        Some(AppDifference {
            is_new,
            fields,
            groups: plan.changed_groups(),
        })
    }

    /// Lets the servers validate every app.
    pub(crate) async fn validate(&self, context: &Context) -> CommandResult {
        for (place, plan) in &self.0 {
            plan.validate(context).await.map_err(|it| it.after(place))?;
        }
        Ok(())
    }

    /// Prints what would be done to each app.
    pub(crate) async fn preview(&self, context: &Context) -> CommandResult {
        let mut failed = BTreeSet::new();
        for plan in self.iter() {
            let done = async { plan.validate(context).await?.show(plan, context) };
            settle(plan, done.await, &mut failed, context)?;
        }
        self.conclude(&failed, context)
    }

    /// Makes the changes. `done` gets the name of each app, and its client secret if one was generated.
    pub(crate) async fn execute(
        &self,
        context: &Context,
        done: &dyn Fn(&str, &str) -> CommandResult,
    ) -> CommandResult {
        self.run(context, &|it| done(&it.name, &it.client_secret))
            .await
    }

    /// Prepares all apps before it finishes any. So apps may call each other in any order, also in a circle, and none can
    /// call an API whose groups are not set yet.
    pub(crate) async fn run(
        &self,
        context: &Context,
        show: &dyn Fn(&SsoAppSettingsOutput) -> CommandResult,
    ) -> CommandResult {
        let (issuer, mut failed) = (Issuer::read(context).await?, BTreeSet::new());
        let mut prepared = Vec::new();
        for plan in self.iter() {
            match plan.prepare(context).await {
                Ok(account) => prepared.push((plan, account)),
                Err(failure) => settle(plan, Err(failure), &mut failed, context)?,
            }
        }
        let access = AppGroups::read(context, Read::Linearizable).await?;
        for (plan, account) in prepared {
            let done = async {
                let mut calls = plan.spec.calls.iter().flatten();
                if let Some(api) = calls.find(|api| failed.contains(api.as_str())) {
                    let why = format!("it calls the API `{api}`, which has failed");
                    return Err(CommandFailure::input(why));
                }
                let app = plan.finish(account, context).await?;
                show(&SsoAppSettingsOutput::new(&issuer, plan, &access, app))
            };
            let result = done.await;
            settle(plan, result, &mut failed, context)?;
        }
        self.conclude(&failed, context)
    }

    fn conclude(&self, failed: &BTreeSet<&str>, context: &Context) -> CommandResult {
        match failed.len() {
            0 => context.out.flush(),
            failed => Err(CommandFailure::partly_done(
                Cause::LinesRejected,
                format!("{failed} of {} apps failed", self.0.len()),
            )
            .hint("the same command again; it continues where it stopped")),
        }
    }
}

/// The servers validate each app alone, so they would not notice this in a dry run.
fn check_unique(specs: &[(&String, ValidatedAppSpec)]) -> CommandResult {
    for (attribute, what) in [(API_ADDRESS, "API address"), (CLIENT_ALIAS, "client id")] {
        let mut seen = BTreeSet::new();
        for (place, spec) in specs {
            let name = (attribute == CLIENT_ALIAS).then_some(&spec.name);
            let values = BTreeSet::from_iter(spec.values(attribute).iter().chain(name));
            if let Some(twice) = values.into_iter().find(|value| !seen.insert(*value)) {
                let why = format!("the {what} `{twice}` appears twice in the file");
                return Err(CommandFailure::input(why).after(place));
            }
        }
    }
    Ok(())
}

/// Reports an app's failure and adds its name to `failed`. Fails only if the command must end.
fn settle<'a>(
    plan: &'a SsoAppChangePlan,
    result: CommandResult,
    failed: &mut BTreeSet<&'a str>,
    context: &Context,
) -> CommandResult {
    match result {
        Ok(()) => Ok(()),
        Err(failure) if failure.quiet => Err(failure),
        Err(failure) => {
            failed.insert(&plan.spec.name);
            report(&plan.spec.name, &failure, context)
        }
    }
}

fn report(name: &str, failure: &CommandFailure, context: &Context) -> CommandResult {
    if context.out.is_json() {
        let error = json!({"name": name, "outcome": "failed", "error": failure.to_json()});
        return context.out.json(&error);
    }
    context
        .out
        .warn(&format!("app `{name}`: {}", failure.message));
    Ok(())
}
