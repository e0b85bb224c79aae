//! `quorid migrate keycloak`: copies a realm from the files of `kc.sh export`.
//!
//! Only the users' names and groups are kept in memory, so the users are read three times: to find
//! the realm, to check them against the directory, and to import them. Changes that remove access
//! come first: users are disabled and removed from groups, then groups and clients are updated, and
//! only then are users imported and added to groups.
//!
//! The `Site` is the realm's groups, roles, clients and identity providers, translated for Quorid;
//! groups are referred to by their index in it. The `Survey` is a summary of the users from the
//! first pass. The *MFA group* (`Site::factor_group`) has the users who need MFA but have no method
//! here, and must set one up at their next login.

mod files;
mod memberships;

use std::{
    collections::BTreeMap, panic::resume_unwind, path::PathBuf, sync::Arc, time::SystemTime,
};

use clap::Args;
use quorid_admin::{
    document::{
        difference::Difference,
        migration::{Migration, Options},
        plan::Progress,
    },
    import::{
        Import,
        report::{NO_LINE, Recorder, Report as _},
        sync::{RealmPlan, RealmPlanner},
    },
};
use quorid_api::{AttributeDefinition, Client, NewAttribute};
use quorid_directory::{DirectorySetting, KEYCLOAK_SOURCE, Schema};
use quorid_formats::{
    entries::IgnoredLdifItemCounts,
    keycloak::{CLAIMED_VALUES_MAX, Site, Survey, UserRules},
};
use quorid_lab::interrupted;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use self::{
    files::{Export, WHOLE_EXPORT},
    memberships::Memberships,
};
use super::{
    AccountImportOptions, SourceInfo,
    report::{ImportReporter, LINES},
};
use crate::{
    commands::schema,
    shared::{
        context::Context,
        document::{Printer, show_planned},
        errors::{CommandFailure, CommandResult},
    },
};

type Report = Recorder<ImportReporter>;

pub(crate) const EXAMPLES: &str = "\
Examples:
  kc.sh export --realm office --dir export   on the Keycloak host; Keycloak's console does not export users
  quorid migrate keycloak export --dry-run
  quorid migrate keycloak export --rejected report.csv
  quorid migrate keycloak export --keycloak-host id.example.org --trust-emails
  quorid migrate keycloak export --map costCenter=cost_center --delete

Users keep their passwords, MFA methods, identity provider links and IDs; groups and roles become groups, and clients
keep their IDs, secrets and claims. The report lists everything that is left out, and every user who is not migrated
in full.

You can repeat the migration until you switch to Quorid: each run picks up the changes in Keycloak. If users are
rejected or not migrated in full, the rest is still imported and the exit code is 7.";

#[derive(Args, Debug)]
pub(crate) struct KeycloakArgs {
    /// Directory or file written by `kc.sh export`
    path: PathBuf,
    /// Name of the realm [default: the only one besides master]
    #[arg(long, value_name = "NAME")]
    realm: Option<String>,
    /// Domain at which users logged in to Keycloak. Migrated passkeys work only if Quorid's issuer
    /// has the same domain
    #[arg(long, value_name = "HOST")]
    keycloak_host: Option<String>,
    /// Import email addresses that Keycloak has not verified; use only if users could not choose
    /// their own address. Users whom Keycloak required to verify their address stay disabled
    #[arg(long = "trust-emails")]
    trust_addresses: bool,
    /// Skip this identity provider and its links, for example if it no longer responds; may be
    /// given more than once
    #[arg(long = "without-provider", value_name = "ALIAS")]
    without_providers: Vec<String>,
    /// Keep client secrets shorter than 32 characters, even though they can be guessed
    #[arg(long)]
    short_secrets: bool,
    /// Merge this realm with the one already migrated: all users get access to all apps, and roles
    /// with the same name are merged
    #[arg(long)]
    merge_realms: bool,
    /// Delete previously migrated users, groups, clients and identity providers that are no longer
    /// in the realm
    #[arg(long)]
    delete: bool,
    /// Allow up to this many users to be disabled as missing, or to regain a role. Required if more
    /// than two users and more than 10% of users are missing, or if anyone would regain a role
    #[arg(long, value_name = "NUMBER")]
    approve: Option<usize>,
    #[command(flatten)]
    options: AccountImportOptions,
}

pub(crate) async fn run(args: KeycloakArgs, context: &Context) -> CommandResult {
    let issuer = context.client.sso().await?.issuer;
    if issuer.is_empty() {
        return Err(CommandFailure::usage("single sign-on is not set up")
            .hint("quorid sso init https://id.example.org"));
    }
    let (export, survey) = Export::open(&args.path, args.realm.as_deref())?;
    let schema = schema::load_schema(context).await?;
    // A migration can be repeated, so it always updates existing accounts.
    let update = true;
    let mut site = Site::new(
        &export.realm,
        &survey,
        &args.options.columns(schema, update)?,
    );
    let skipped = &args.without_providers;
    site.providers
        .retain(|provider| !skipped.contains(&provider.record.source_name));
    let other_passkey_hosts = other_passkey_hosts(&args, &export, survey.passkey_kinds, &issuer)?;
    // `owner` is the value of `managed_by` that marks the objects of this realm.
    let owner = format!("{KEYCLOAK_SOURCE}{}", export.realm.name);
    let mut import = Import {
        // Do not use `context.client(dry_run)`, which also predicts the effects on access. The
        // realm's groups and clients do not exist in a dry run, so the prediction would be wrong.
        client: if args.options.dry_run {
            context.client.dry_run()
        } else {
            context.client.clone()
        },
        schema: schema.clone(),
        in_flight: usize::from(args.options.in_flight),
        update,
        creates_groups: true,
        skips_denied: false,
    };
    let planner = RealmPlanner::new(&import, &owner).await?;
    check_has_users(&args, &survey, &planner, context)?;
    drop(survey);
    if !args.merge_realms {
        check_no_other_realm(&planner)?;
    }
    context.out.warn_all(&site.notes);
    warn_about_session_limits(&site, context).await?;
    // Nothing was changed up to here. This is the first write.
    let claimed_attributes = add_attributes(&site, schema, args.options.dry_run, context).await?;
    // Read the schema again, because it now has the added attributes.
    let schema = schema::load_schema(context).await?;
    // `providers` stays empty until `migrate` has created the identity providers.
    let rules = UserRules {
        columns: args.options.columns(schema, update)?,
        owner,
        trusts_addresses: args.trust_addresses,
        other_passkey_hosts,
        claimed_attributes,
        providers: BTreeMap::new(),
        site: Arc::new(site),
    };
    import.schema = rules.columns.schema.clone();

    // Set up the report and migrate. The summary is printed even after an error or Ctrl-C.
    let origin = SourceInfo {
        name: format!("`{}`", args.path.display()),
        bytes: Some(export.bytes()),
        unit: LINES,
    };
    let rejected = args.options.open_rejected().await?;
    let mut report = ImportReporter::new(context.out, &origin, rejected, args.options.dry_run)?;
    report.hides_unchanged = true;
    report.begin_sync();
    let mut report = Recorder::new(report, &import);
    let result = tokio::select! {
        result = Box::pin(migrate(export, rules, planner, &args, &import, context, &mut report)) => result,
        () = interrupted() => Err(CommandFailure::interrupted()),
    };
    report.into_report().finish(&origin.name, result.err())
}

/// Plans and applies the migration. The order of the steps is a safety property: access is removed
/// before any is granted, so a run that stops halfway gives nobody access that Keycloak has
/// revoked.
async fn migrate(
    export: Export,
    mut rules: UserRules,
    mut planner: RealmPlanner,
    args: &KeycloakArgs,
    import: &Import,
    context: &Context,
    report: &mut Report,
) -> CommandResult {
    let client = &import.client;
    let options = Options {
        deletes: args.delete,
        allows_short_secrets: args.short_secrets,
        level: quorid_admin::model::schema::feature_level(&context.client).await?,
        now: SystemTime::now(),
    };
    let site = Arc::clone(&rules.site);
    let owner = rules.owner.clone();
    // Plan, without changing anything. `migration` covers the groups, clients and identity
    // providers, `plan` the users, and `memberships` the users' groups.
    let mut migration = Migration::new(&site, &owner, options, client).await?;
    let mut memberships = Memberships::default();
    let needs_mfa_group = plan_users(&export, &rules, &mut planner, &mut memberships, report)?;
    let mut plan = planner
        .finish(import, args.delete, args.approve.unwrap_or(0))
        .await?;
    // Disable or delete the users who are disabled in Keycloak or missing from the export. If the
    // plan exceeds the deletion threshold without `--approve`, the run ends after this step.
    let outcome = plan.restrict(import, report).await?;
    if plan.needs_approval() {
        report.end_sync(outcome);
        return Ok(());
    }
    let mut printer = ProgressPrinter {
        context,
        report,
        client,
    };
    // Restore the objects that an earlier run deleted and the realm has again. Then `leave` removes
    // users from the groups that they no longer have in Keycloak. The order matters, because a
    // restored group has its old members.
    migration.restore(client, &mut printer).await?;
    memberships
        .leave(&migration, &plan, site.factor_group(), client)
        .await?;
    // Update the groups, clients and providers only after `leave`: a group may gain access here,
    // which its former members must not get.
    migration
        .execute(needs_mfa_group, client, &mut printer)
        .await?;

    // Finally write the users, who refer to the providers and the MFA group by the names or IDs
    // that these have here, and add them to their groups.
    let targets = migration.targets();
    let providers = site.providers.iter().zip(targets.providers);
    rules.providers = providers
        .filter_map(|(provider, name)| Some((provider.record.source_name.clone(), name?)))
        .collect();
    let mfa_group = targets.groups[site.factor_group()].clone();
    write_users(export, rules, &mut plan, mfa_group, import, report).await?;
    report.begin_groups();
    memberships.join(&migration, &plan, client, report).await?;
    report.end_sync(outcome);
    Ok(())
}

/// Passes the users to the planner, and records their groups. Returns whether any must set up MFA.
fn plan_users(
    export: &Export,
    rules: &UserRules,
    planner: &mut RealmPlanner,
    memberships: &mut Memberships,
    report: &mut Report,
) -> CommandResult<bool> {
    let mut needs_mfa_group = false;
    export.users(|file, position, user| {
        // Record the position of the last user in each file. Positions run through all files, and
        // the report uses these to name the file of a rejected user.
        match report.files.last_mut() {
            Some((name, last_position)) if name == file => *last_position = position.bytes,
            Some(_) | None => report.files.push((file.to_owned(), position.bytes)),
        }
        let user = rules.translate(&user);
        let mfa_group_index = user.needs_factor.then_some(rules.site.factor_group());
        let groups: Vec<_> = user.groups.iter().copied().chain(mfa_group_index).collect();
        if let Some(row) = planner.add(position, user, rules) {
            needs_mfa_group |= mfa_group_index.is_some();
            memberships.add(row, &groups);
        }
        Ok(())
    })?;
    Ok(needs_mfa_group)
}

/// Reads the users again, in a thread of its own, and writes them. `mfa_group` is the ID or name of
/// the MFA group.
async fn write_users(
    export: Export,
    rules: UserRules,
    plan: &mut RealmPlan,
    mfa_group: Option<String>,
    import: &Import,
    report: &mut Report,
) -> CommandResult {
    let rules = Arc::new(rules);
    let (sender, receiver) = mpsc::channel(import.in_flight);
    let reader = std::thread::spawn({
        let rules = Arc::clone(&rules);
        move || {
            // Counts the attributes and required actions that are not migrated, for the summary.
            let mut ignored = IgnoredLdifItemCounts::default();
            let read = export.users(|_, position, user| {
                let mut user = rules.translate(&user);
                user.unread
                    .drain(..)
                    .for_each(|name| ignored.count_value(name));
                let sent = sender.blocking_send((position, user));
                sent.map_err(|_| CommandFailure::interrupted())
            });
            read.map(|()| ignored)
        }
    });
    let users = ReceiverStream::new(receiver);
    plan.write(import, users, &rules, mfa_group, report).await?;
    let ignored = reader.join().unwrap_or_else(|panic| resume_unwind(panic))?;
    report.report_ignored_items(ignored);
    Ok(())
}

/// Prints the results for groups, clients and identity providers. Failures go to the import report.
struct ProgressPrinter<'a> {
    context: &'a Context,
    report: &'a mut Report,
    client: &'a Client,
}

impl Progress for ProgressPrinter<'_> {
    type Error = CommandFailure;

    fn done(&mut self, difference: &Difference, _: Option<&str>) -> CommandResult {
        if self.client.is_dry_run() {
            show_planned(difference, self.context)?;
            self.context.out.flush()
        } else {
            Printer(self.context).done(difference, None)
        }
    }

    fn failed(&mut self, difference: &Difference, error: quorid_admin::Error) -> CommandResult {
        let mut message = error.message;
        message.extend(error.hints.iter().map(|hint| format!("; try: {hint}")));
        self.report.left_out(NO_LINE, &difference.name, message)
    }

    fn warn(&mut self, warning: &str) {
        self.context.out.warn(warning);
    }
}

/// Guards against an export whose user files are missing, which would otherwise look as if all
/// users had been removed from the realm.
fn check_has_users(
    args: &KeycloakArgs,
    survey: &Survey,
    planner: &RealmPlanner,
    context: &Context,
) -> CommandResult {
    if survey.has_users() {
        return Ok(());
    }
    let why = format!(
        "`{}` has no human users: they may be in other files, or the export may have come from Keycloak's console",
        args.path.display()
    );
    // Without users from an earlier run, nobody can be disabled or deleted by mistake.
    if planner.has_users() {
        return Err(CommandFailure::input(why).hint(WHOLE_EXPORT));
    }
    context.out.warn(&why);
    Ok(())
}

fn check_no_other_realm(planner: &RealmPlanner) -> CommandResult {
    let Some(other) = planner.other_realm() else {
        return Ok(());
    };
    let why = format!(
        "another realm, `{other}`, was already migrated; users from either realm would have \
         access to the apps of both"
    );
    Err(CommandFailure::input(why).hint("use a separate cluster for each realm, or --merge-realms"))
}

/// Warns if sessions last longer here than in Keycloak. Session limits are cluster-wide settings,
/// so the migration does not change them.
async fn warn_about_session_limits(site: &Site, context: &Context) -> CommandResult {
    let settings = context.client.settings().await?;
    let session_settings = [
        DirectorySetting::SessionIdle,
        DirectorySetting::SessionLifetime,
    ];
    // `session_limits_s` has Keycloak's limits in the same order as `session_settings`.
    for (setting, limit_s) in session_settings.into_iter().zip(site.session_limits_s) {
        let Some(limit_s) = limit_s else { continue };
        let limit_ms = limit_s.saturating_mul(1_000).max(setting.min_value());
        let mut settings = settings.iter();
        if settings.any(|stored| stored.name == setting.as_str() && stored.value > limit_ms) {
            let minutes = limit_ms / 60_000;
            context.out.warn(&format!(
                "sessions last longer here than in Keycloak; to match Keycloak: quorid cluster \
                settings --set {setting}={minutes}m"
            ));
        }
    }
    Ok(())
}

/// Adds the attributes that the clients' claims need to the schema. Returns a map from Keycloak's
/// attribute names to Quorid's. In a dry run, it omits the attributes that would be added.
async fn add_attributes(
    site: &Site,
    schema: &Schema,
    dry_run: bool,
    context: &Context,
) -> CommandResult<BTreeMap<String, String>> {
    let mut available = site.claimed_attributes.clone();
    for (keycloak_name, name) in &site.claimed_attributes {
        if schema.by_name(name).is_ok() {
            continue;
        }
        let verb = if dry_run { "would add" } else { "adding" };
        context.out.note(&format!(
            "{verb} the attribute {name}, for the claims that use `{keycloak_name}`"
        ));
        let attribute = AttributeDefinition {
            name: name.clone(),
            kinds: vec!["account".to_owned()],
            syntax: "line".to_owned(),
            values_max: CLAIMED_VALUES_MAX as u32,
            // Apps may base access decisions on the claim, so users must not edit it.
            changed_by: "operator".to_owned(),
            read_by: "staff".to_owned(),
            ..AttributeDefinition::default()
        };
        if dry_run {
            available.remove(keycloak_name);
        } else {
            let new = NewAttribute {
                attribute,
                request_id: None,
            };
            context.client.add_attribute(new).await?;
        }
    }
    Ok(available)
}

/// Returns the domains (relying party IDs) for which security keys and passkeys were
/// registered. Each is `None` if it is unknown or is the issuer's domain. Both the result and
/// `kinds_in_use` have security keys first and passkeys second. Fails if a kind is in use and its
/// domain is unknown.
fn other_passkey_hosts(
    args: &KeycloakArgs,
    export: &Export,
    kinds_in_use: [bool; 2],
    issuer: &str,
) -> CommandResult<[Option<String>; 2]> {
    let host = |url: &str| {
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        let host = rest.split([':', '/']).next().unwrap_or_default();
        host.to_ascii_lowercase()
    };
    let relying_party = |is_passwordless| {
        let exported = export.realm.relying_party(is_passwordless);
        exported.or(args.keycloak_host.as_deref())
    };
    // Keycloak calls passkeys passwordless, as opposed to security keys.
    let security_key_party = relying_party(false);
    let passkey_party = relying_party(true);
    let relying_parties = [security_key_party, passkey_party];
    let mut parties = relying_parties.iter().zip(kinds_in_use);
    if parties.any(|(party, is_used)| is_used && party.is_none()) {
        let why = "some users have passkeys, which work only on Keycloak's domain, but the export does not include \
            that domain";
        return Err(CommandFailure::usage(why).hint("--keycloak-host HOST"));
    }
    let issuer_host = host(issuer);
    Ok(relying_parties.map(|party| party.map(host).filter(|domain| *domain != issuer_host)))
}
