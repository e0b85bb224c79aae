//! `quorid app apply`: registers and changes the apps of a file.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

use clap::Args;
use quorid_api::Read;
use serde::Deserialize;
use serde_json::json;

use super::{
    plan::{ExistingAppUpdateMode, SsoAppChangePlan},
    record::AllowedGroupsByApp,
    settings::SsoAppSettingsOutput,
    snippet::Issuer,
    spec::AppSpec,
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

/// Content of the file for `quorid app apply`. The addresses and groups of each listed app replace
/// the stored ones; omitted properties stay unchanged.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct AppsFile {
    app: Vec<AppSpec>,
}

pub(super) async fn run(args: ApplyAppsArgs, context: &Context) -> CommandResult {
    let apps = parse(&read(&args.file)?)?;
    let issuer = Issuer::read(context).await?;
    let access = AllowedGroupsByApp::read(context, Read::Linearizable).await?;
    // Validate all apps in the file before changing any of them.
    let mut plans = Vec::new();
    for app in apps {
        let name = app.name.clone();
        let plan =
            SsoAppChangePlan::new(app, ExistingAppUpdateMode::Replace, &access, context).await;
        plans.push(plan.map_err(|failure| failure.after(&format!("app `{name}`")))?);
    }
    let mut failed = 0;
    for plan in &plans {
        let done = async {
            if args.dry_run {
                return plan.validate(context).await?.show(plan, context);
            }
            let app = plan.execute(context).await?;
            show(&SsoAppSettingsOutput::new(&issuer, plan, app), context)
        };
        match done.await {
            Ok(()) => {}
            Err(failure) if failure.quiet => return Err(failure),
            Err(failure) => {
                failed += 1;
                report(&plan.spec.name, &failure, context)?;
            }
        }
    }
    match failed {
        0 => context.out.flush(),
        failed => Err(CommandFailure::partly_done(
            Cause::LinesRejected,
            format!("{failed} of {} apps failed", plans.len()),
        )
        .hint("the same command again; it continues where it stopped")),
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
        true => io::read_to_string(io::stdin()),
        false => fs::read_to_string(path),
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
    match file.app.iter().find(|app| !names.insert(&app.name)) {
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
