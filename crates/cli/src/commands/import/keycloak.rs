//! `quorid migrate keycloak`: copies a realm from the files of `kc.sh export`.
//!
//! It reads the users three times, and keeps only their names and groups: to find the realm, to check them against the
//! directory, and to import them. Groups, clients and providers go through the plan of `quorid apply`.

mod census;
mod document;
mod files;
mod persons;
mod sender;

use std::path::PathBuf;

use clap::Args;
use quorid_api::Read;
use quorid_formats::keycloak::{PersonRules, Site};
use quorid_plans::{
    document::plan::{Options, Plan},
    names::Names,
};

use self::{census::Census, files::Export};
use super::AccountImportOptions;
use crate::{
    commands::schema,
    shared::{
        context::Context,
        document::{execute, validate},
        errors::{CommandFailure, CommandResult},
        files::LocalFiles,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  kc.sh export --realm office --dir export   at Keycloak; its console exports no users
  quorid migrate keycloak export --dry-run
  quorid migrate keycloak export --rejected report.csv
  quorid migrate keycloak export --keycloak-host id.example.org --trust-addresses
  quorid migrate keycloak export --map costCenter=cost_center --delete

People come with their passwords, second factors, links and ids; groups and roles become groups, and clients keep their
ids and secrets. The report names all that is left out, and everybody who loses something.

You can repeat the migration until you switch: it takes what has changed in Keycloak. Exit code 7 if persons were rejected
or lost something; the rest is imported.";

#[derive(Args, Debug)]
pub(crate) struct KeycloakArgs {
    /// Directory or file that `kc.sh export` has written
    path: PathBuf,
    /// Name of the realm [default: the only one besides master]
    #[arg(long, value_name = "NAME")]
    realm: Option<String>,
    /// Host at which people opened Keycloak. Its passkeys work only if that is the host of Quorid's issuer
    #[arg(long, value_name = "HOST")]
    keycloak_host: Option<String>,
    /// Take the mail addresses that Keycloak has not verified; only if people could not choose them
    #[arg(long)]
    trust_addresses: bool,
    /// Leave out this identity provider and its links, such as one that no longer answers; may be given more than once
    #[arg(long = "without-provider", value_name = "ALIAS")]
    without_providers: Vec<String>,
    /// Delete the persons, groups, clients and providers of earlier runs that the realm no longer has
    #[arg(long)]
    delete: bool,
    #[command(flatten)]
    how: AccountImportOptions,
}

pub(crate) async fn run(args: KeycloakArgs, context: &Context) -> CommandResult {
    let issuer = context.client.sso().await?.issuer;
    if issuer.is_empty() {
        return Err(CommandFailure::usage("single sign-on is not set up")
            .hint("quorid sso init https://id.example.org"));
    }
    let (export, survey) = Export::open(&args.path, args.realm.as_deref())?;
    let mut site = Site::new(&export.realm, &|name| survey.has_person(name));
    site.providers
        .retain(|it| !args.without_providers.contains(&it.alias));
    let rules = PersonRules {
        columns: args
            .how
            .columns(schema::load_schema(context).await?, true)?,
        owner: format!("keycloak:{}", export.realm.name),
        trusts_addresses: args.trust_addresses,
        passkeys_work: passkeys_work(&args, &export, survey.passkey_kinds, &issuer)?,
        providers: site
            .providers
            .iter()
            .map(|it| (it.alias.clone(), it.settings.name.clone()))
            .collect(),
        site,
    };
    drop(survey);
    let census = Census::take(&export, &rules, context).await?;
    let names = Names::read(&context.client, Read::Linearizable).await?;
    let document = document::of(&export, &rules, &census, &names, context).await?;
    let plan = Plan::new(
        &document,
        Options {
            prunes: args.delete,
            is_migration: true,
        },
        &context.client,
        &LocalFiles,
    )
    .await?;
    validate(&plan, context).await?;
    rules.site.notes.iter().for_each(|it| context.out.warn(it));
    execute(&plan, args.how.dry_run, context).await?;
    drop(plan);
    persons::import(export, rules, census, &args, context).await
}

/// Whether security keys, and whether passkeys, were registered for the host of the issuer.
fn passkeys_work(
    args: &KeycloakArgs,
    export: &Export,
    are_used: [bool; 2],
    issuer: &str,
) -> CommandResult<[bool; 2]> {
    let host = |url: &str| {
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        rest.split([':', '/'])
            .next()
            .unwrap_or_default()
            .to_ascii_lowercase()
    };
    let parties = [false, true].map(|it| {
        export
            .realm
            .relying_party(it)
            .or(args.keycloak_host.as_deref())
    });
    if parties
        .iter()
        .zip(are_used)
        .any(|(party, is_used)| is_used && party.is_none())
    {
        let why = "people have passkeys, which work only at the host of Keycloak, and the export does not name it";
        return Err(CommandFailure::usage(why).hint("--keycloak-host HOST"));
    }
    Ok(parties.map(|it| it.is_some_and(|it| host(it) == host(issuer))))
}
