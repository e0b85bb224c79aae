//! `quorid app apply`: registers and changes the apps of a file.

use std::{
    collections::BTreeSet,
    fs::File,
    io,
    path::{Path, PathBuf},
};

use clap::Args;
use quorid_api::Read;
use quorid_formats::text::read_text;
use serde::Deserialize;
use serde_json::json;

use super::{
    plan::{ExistingAppUpdateMode, SsoAppChangePlan},
    record::{API_ADDRESS, AppGroups, CLIENT_ALIAS},
    settings::SsoAppSettingsOutput,
    snippet::Issuer,
    spec::{AppSpec, ValidatedAppSpec},
};
use crate::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult, IntoCommandFailure as _},
    terminal::escape,
};

#[derive(Args, Debug)]
pub(crate) struct ApplyAppsArgs {
    /// TOML or JSON file with the apps; `-` is standard input
    file: PathBuf,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

/// Content of the file for `quorid app apply`. The lists and tables of each listed app replace
/// the stored ones; omitted properties stay unchanged.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct AppsFile {
    app: Vec<AppSpec>,
}

pub(super) async fn run(args: ApplyAppsArgs, context: &Context) -> CommandResult {
    let mut apps = parse(&read(&args.file)?)?;
    let directory = args.file.parent().unwrap_or(Path::new(""));
    for app in &mut apps {
        let files = app.keys.iter_mut().flatten().chain(&mut app.document_file);
        for file in files.chain(&mut app.metadata) {
            *file = directory.join(&file);
        }
    }
    let issuer = Issuer::read(context).await?;
    let plans = plan(apps, context).await?;
    let mut failed = BTreeSet::new();
    if args.dry_run {
        for plan in &plans {
            let done = async { plan.validate(context).await?.show(plan, context) };
            settle(plan, done.await, &mut failed, context)?;
        }
    } else {
        execute(&plans, &issuer, &mut failed, context).await?;
    }
    match failed.len() {
        0 => context.out.flush(),
        failed => Err(CommandFailure::partly_done(
            Cause::LinesRejected,
            format!("{failed} of {} apps failed", plans.len()),
        )
        .hint("the same command again; it continues where it stopped")),
    }
}

/// Checks all apps of the file before any of them is changed. APIs come first in the result.
async fn plan(apps: Vec<AppSpec>, context: &Context) -> CommandResult<Vec<SsoAppChangePlan>> {
    let of_app = |name: &str, failure: CommandFailure| failure.after(&format!("app `{name}`"));
    let mut specs = Vec::new();
    for app in apps {
        let name = app.name.clone();
        specs.push(app.check().map_err(|it| of_app(&name, it))?);
    }
    check_unique(&specs)?;
    specs.sort_by_key(|spec| spec.api_name().is_none());
    let apis = specs
        .iter()
        .filter_map(ValidatedAppSpec::api_name)
        .collect();
    let access = AppGroups::read(context, Read::Linearizable).await?;
    let mut plans = Vec::new();
    for spec in specs {
        let (name, mode) = (spec.name.clone(), ExistingAppUpdateMode::Replace);
        let plan = SsoAppChangePlan::new(spec, mode, &access, &apis, context).await;
        plans.push(plan.map_err(|it| of_app(&name, it))?);
    }
    Ok(plans)
}

/// The servers validate each app alone, so they would not notice this in a dry run.
fn check_unique(specs: &[ValidatedAppSpec]) -> CommandResult {
    for (attribute, what) in [(API_ADDRESS, "API address"), (CLIENT_ALIAS, "client id")] {
        let mut seen = BTreeSet::new();
        let mut values = specs.iter().flat_map(|spec| {
            let name = (attribute == CLIENT_ALIAS).then_some(&spec.name);
            BTreeSet::from_iter(spec.values(attribute).iter().chain(name))
        });
        if let Some(twice) = values.find(|value| !seen.insert(*value)) {
            let why = format!("the {what} `{twice}` appears twice in the file");
            return Err(CommandFailure::input(why));
        }
    }
    Ok(())
}

/// Prepares all apps before it finishes any. So apps may call each other in any order, also in a circle, and none can
/// call an API whose groups are not set yet.
async fn execute<'a>(
    plans: &'a [SsoAppChangePlan],
    issuer: &Issuer,
    failed: &mut BTreeSet<&'a str>,
    context: &Context,
) -> CommandResult {
    let mut prepared = Vec::new();
    for plan in plans {
        match plan.prepare(context).await {
            Ok(account) => prepared.push((plan, account)),
            Err(failure) => settle(plan, Err(failure), failed, context)?,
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
            show(
                &SsoAppSettingsOutput::new(issuer, plan, &access, app),
                context,
            )
        };
        let result = done.await;
        settle(plan, result, failed, context)?;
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

fn read(path: &Path) -> CommandResult<String> {
    let doing = format!("cannot read `{}`", path.display());
    let read = match path.as_os_str() == "-" {
        true => read_text(io::stdin()),
        false => File::open(path).and_then(read_text),
    };
    read.or_failure(CommandFailure::input, doing)
}

/// Parses a file with apps. JSON begins with a brace, TOML never does.
fn parse(text: &str) -> CommandResult<Vec<AppSpec>> {
    let file: AppsFile = match text.trim_start().starts_with('{') {
        true => serde_json::from_str(text).or_failure(CommandFailure::input, "invalid JSON")?,
        false => toml::from_str(text).or_failure(CommandFailure::input, "invalid TOML")?,
    };
    let mut names = BTreeSet::new();
    match file
        .app
        .iter()
        .find(|app| !names.insert(app.name.to_ascii_lowercase()))
    {
        Some(twice) => {
            let why = format!("the app `{}` appears twice in the file", twice.name);
            Err(CommandFailure::input(why))
        }
        None => Ok(file.app),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn toml_and_json_describe_the_same_apps() {
        let toml =
            "[[app]]\nname = \"gitea\"\nurl = \"https://git.example.org\"\ngroups = [\"dev\"]\n";
        let json =
            r#" {"app": [{"name": "gitea", "url": "https://git.example.org", "groups": ["dev"]}]}"#;
        let apps = parse(toml).expect("valid");
        assert_eq!(apps, parse(json).expect("valid"));
        assert_eq!(apps[0].groups, Some(vec!["dev".to_owned()]));
        assert_eq!(apps[0].public, None);
    }

    #[test]
    fn unknown_keys_missing_names_and_repeated_apps_are_refused() {
        for (text, part) in [
            (
                "[[app]]\nname = \"a\"\nredirect_uri = \"https://a.example\"\n",
                "redirect_uri",
            ),
            ("[[app]]\nurl = \"https://a.example\"\n", "name"),
            ("[[app]]\nname = \"a\"\n[[app]]\nname = \"a\"\n", "twice"),
            ("[[app]]\nname = \"a\"\n[[app]]\nname = \"A\"\n", "twice"),
            ("[[app]]\nname = \"a\"\nscopes = [\"read\"]\n", "map"),
            ("{\"app\": {}}", "JSON"),
            ("name,url\n", "TOML"),
            ("", "app"),
        ] {
            let failure = parse(text).expect_err("refused");
            assert!(
                failure.message.contains(part),
                "{text}: {}",
                failure.message
            );
        }
    }
}
