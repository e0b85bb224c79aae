//! Registers and changes the apps of a file, for `quorid app apply` and `quorid apply`.

use std::collections::BTreeSet;

use quorid_api::{Client, Read};

use super::{
    attribute::{API_ADDRESS, CLIENT_ALIAS},
    groups::AppGroups,
    plan::{Mode, Plan, PlannedNames, RegisteredApp},
    spec::{AppSpec, CheckedSpec},
};
use crate::{Error, ErrorKind, Files, Result, model::entry::Entry};

/// The planned changes of a file's apps. APIs come first.
pub struct Batch {
    /// Each plan with the location of its entry, for error messages.
    plans: Vec<(String, Plan)>,
    /// Names of deleted apps that the same command restores. Until then, the servers cannot
    /// validate changes to them.
    restored: BTreeSet<String>,
}

impl Batch {
    /// Checks all apps of the file before any of them is changed.
    pub async fn new(
        apps: &[Entry<AppSpec>],
        mode: Mode,
        mut planned: PlannedNames,
        client: &Client,
        files: &dyn Files,
    ) -> Result<Self> {
        let mut specs = Vec::new();
        for Entry { place, value } in apps {
            let mut spec = value.clone();
            // In a complete entry, `everybody` without `groups` means that the app has no groups.
            if mode == Mode::Whole && spec.everybody.is_some() && spec.groups.is_none() {
                spec.groups = Some(Vec::new());
            }
            let spec = spec.check(files).map_err(|error| error.context(place))?;
            specs.push((place, spec));
        }
        check_unique(&specs)?;
        // APIs come first, because `false` sorts before `true`.
        specs.sort_by_key(|(_, spec)| spec.api_name().is_none());
        planned
            .apis
            .extend(specs.iter().filter_map(|(_, spec)| spec.api_name()));
        let app_groups = AppGroups::read(client, Read::Linearizable).await?;
        let mut plans = Vec::new();
        for (place, spec) in specs {
            let plan = Plan::new(spec, mode, &app_groups, &planned, client, files).await;
            plans.push((place.clone(), plan.map_err(|error| error.context(place))?));
        }
        Ok(Self {
            plans,
            restored: planned.restored.into_keys().collect(),
        })
    }

    /// The plan of each app, in the order of their execution.
    pub fn iter(&self) -> impl Iterator<Item = &Plan> {
        self.plans.iter().map(|(_, plan)| plan)
    }

    /// Lets the servers validate every app.
    pub async fn validate(&self, client: &Client) -> Result {
        for (place, plan) in &self.plans {
            if !self.restored.contains(&plan.spec.name) {
                let result = plan.validate(client).await;
                result.map_err(|error| error.context(place))?;
            }
        }
        Ok(())
    }

    /// Makes the changes, and calls `on_result` with the result of each app. An app that fails does
    /// not stop the others.
    ///
    /// All apps are prepared before any is finished, so apps may call each other in any order, even
    /// in a cycle, and none can call an API whose groups are not set yet.
    pub async fn execute<E: From<Error>>(
        &self,
        client: &Client,
        mut on_result: impl FnMut(&Plan, Result<(RegisteredApp, &AppGroups)>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut failed = BTreeSet::new();
        let mut prepared = Vec::new();
        for plan in self.iter() {
            match plan.prepare(client).await {
                Ok(account) => prepared.push((plan, account)),
                Err(error) => {
                    failed.insert(&plan.spec.name);
                    on_result(plan, Err(error))?;
                }
            }
        }
        let app_groups = AppGroups::read(client, Read::Linearizable).await?;
        for (plan, account) in prepared {
            let mut calls = plan.spec.calls.iter().flatten();
            let finished = match calls.find(|api| failed.contains(api)) {
                Some(api) => Err(Error::input(format!(
                    "it calls the API `{api}`, which could not be applied"
                ))),
                None => plan.finish(account, client).await,
            };
            if finished.is_err() {
                failed.insert(&plan.spec.name);
            }
            on_result(plan, finished.map(|app| (app, &app_groups)))?;
        }
        Ok(self.conclude(failed.len())?)
    }

    /// Fails if any app has failed.
    pub fn conclude(&self, failed: usize) -> Result {
        if failed == 0 {
            return Ok(());
        }
        let message = format!("{failed} of {} apps failed", self.plans.len());
        Err(Error::new(ErrorKind::PartlyDone, message)
            .hint("the same command again; it resumes where it stopped"))
    }
}

/// Rejects duplicate API URLs and client IDs. A dry run would miss them, because the server
/// validates each app separately.
fn check_unique(specs: &[(&String, CheckedSpec)]) -> Result {
    for (attribute, what) in [(API_ADDRESS, "API URL"), (CLIENT_ALIAS, "client ID")] {
        let mut seen = BTreeSet::new();
        for (place, spec) in specs {
            // An app's name is a client ID too.
            let name = (attribute == CLIENT_ALIAS).then_some(&spec.name);
            // A set, because only a value that two apps share is an error.
            let values: BTreeSet<_> = spec.values(attribute).iter().chain(name).collect();
            if let Some(duplicate) = values.into_iter().find(|value| !seen.insert(*value)) {
                let why = format!("the {what} `{duplicate}` appears twice in the file");
                return Err(Error::input(why).context(place));
            }
        }
    }
    Ok(())
}
