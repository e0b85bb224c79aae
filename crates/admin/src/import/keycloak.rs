//! Copies a Keycloak realm from the files of `kc.sh export`.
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

mod export;
mod memberships;

use std::{collections::BTreeMap, sync::Arc, time::SystemTime};

use clap::Args;
use futures_util::{StreamExt as _, stream};
use quorid_api::{AttributeDefinition, Client, Read, proto::AddAttributeRequest};
use quorid_directory::{DirectorySetting, KEYCLOAK_SOURCE};
use quorid_formats::{
    columns::ImportColumnRules,
    entries::IgnoredLdifItemCounts,
    keycloak::{CLAIMED_VALUES_MAX, Site, UserRules},
};

pub use self::export::{Export, ExportFile};
use self::{export::WHOLE_EXPORT, memberships::Memberships};
use super::{
    Import,
    report::{NO_LINE, Recorder, Report},
    sync::{RealmPlan, RealmPlanner},
};
use crate::{
    Error, Result,
    document::{
        difference::Difference,
        migration::{Migration, Options},
        plan::Progress,
    },
    model::schema,
};

/// Options for the migration of a realm.
#[derive(Args, Clone, Debug)]
pub struct RealmOptions {
    /// Name of the realm [default: the only one besides master]
    #[arg(long, value_name = "NAME")]
    pub(super) realm: Option<String>,
    /// Domain at which users logged in to Keycloak. Migrated passkeys work only if Quorid's issuer
    /// has the same domain
    #[arg(long, value_name = "HOST")]
    pub(super) keycloak_host: Option<String>,
    /// Import email addresses that Keycloak has not verified; use only if users could not choose
    /// their own address. Users whom Keycloak required to verify their address stay disabled
    #[arg(long = "trust-emails")]
    pub(super) trust_addresses: bool,
    /// Skip this identity provider and its links, for example if it no longer responds; may be
    /// given more than once
    #[arg(long = "without-provider", value_name = "ALIAS")]
    pub(super) without_providers: Vec<String>,
    /// Keep client secrets shorter than 32 characters, even though they can be guessed
    #[arg(long)]
    pub(super) short_secrets: bool,
    /// Merge this realm with the one already migrated: all users get access to all apps, and roles
    /// with the same name are merged
    #[arg(long)]
    pub(super) merge_realms: bool,
    /// Delete previously migrated users, groups, clients and identity providers that are no longer
    /// in the realm
    #[arg(long)]
    pub(super) delete: bool,
    /// Allow up to this many users to be disabled as missing, or to regain a role. Required if more
    /// than two users and more than 10% of users are missing, or if anyone would regain a role
    #[arg(long, value_name = "NUMBER")]
    pub(super) approve: Option<usize>,
}

/// Receives the results that concern the realm itself. A [`Report`] receives those of its users,
/// and all failures.
pub trait Observer {
    /// Error of the interface.
    type Error;

    /// The kind that the difference of a created or changed client has.
    const CLIENT_KIND: &'static str;

    /// Whether failures include their hints, which are in terms of the command line.
    const SHOWS_HINTS: bool = false;

    /// A group, a client or an identity provider was changed, or would be in a dry run.
    fn done(&mut self, difference: &Difference) -> Result<(), Self::Error>;

    /// Something is not migrated, or needs an admin's attention.
    fn warn(&mut self, warning: &str);

    /// The migration takes a step that needs no attention.
    fn note(&mut self, note: &str);
}

/// An export that has passed the checks against the directory.
pub struct RealmMigration<F> {
    export: Export<F>,
    options: RealmOptions,
    planner: RealmPlanner,
    /// The value of `managed_by` that marks the objects of this realm.
    owner: String,
    other_passkey_hosts: [Option<String>; 2],
}

impl<F: ExportFile> RealmMigration<F> {
    /// Checks that the directory can take the realm. Changes nothing.
    pub async fn new(
        export: Export<F>,
        options: RealmOptions,
        import: &Import,
        observer: &mut impl Observer,
    ) -> Result<Self> {
        let issuer = import.client.sso().await?.issuer;
        if issuer.is_empty() {
            return Err(Error::invalid("single sign-on is not set up")
                .hint("quorid sso init https://id.example.org"));
        }
        let other_passkey_hosts = other_passkey_hosts(&options, &export, &issuer)?;
        let owner = format!("{KEYCLOAK_SOURCE}{}", export.realm.name);
        let planner = RealmPlanner::new(import, &owner).await?;
        check_has_users(&export, &planner, observer)?;
        if !options.merge_realms {
            check_no_other_realm(&planner)?;
        }
        for note in &export.site.notes {
            observer.warn(note);
        }
        warn_about_session_limits(&export.site, &import.client, observer).await?;
        Ok(Self {
            export,
            options,
            planner,
            owner,
            other_passkey_hosts,
        })
    }

    /// Plans and applies the migration. The order of the steps is a safety property: access is
    /// removed before any is granted, so a run that stops halfway gives nobody access that Keycloak
    /// has revoked.
    pub async fn run<R: Report, O: Observer<Error = R::Error>>(
        self,
        import: &mut Import,
        columns: ImportColumnRules<'_>,
        now: SystemTime,
        observer: &mut O,
        report: &mut Recorder<R>,
    ) -> Result<(), R::Error> {
        let Self {
            export,
            options,
            mut planner,
            owner,
            other_passkey_hosts,
        } = self;
        let site = &*export.site;
        let claimed_attributes = add_attributes(site, import, observer).await?;
        // Read the schema again, because it now has the added attributes.
        import.schema = schema::read(&import.client, Read::Linearizable).await?;
        let import = &*import;
        let client = &import.client;
        // `providers` stays empty until the identity providers have been created.
        let mut rules = UserRules {
            columns,
            owner: owner.clone(),
            trusts_addresses: options.trust_addresses,
            other_passkey_hosts,
            claimed_attributes,
            providers: BTreeMap::new(),
            site: Arc::clone(&export.site),
        };
        rules.columns.schema = &import.schema;

        // Plan, without changing anything. `migration` covers the groups, clients and identity
        // providers, `plan` the users, and `memberships` the users' groups.
        let site_options = Options {
            client_kind: O::CLIENT_KIND,
            deletes: options.delete,
            allows_short_secrets: options.short_secrets,
            level: schema::feature_level(client).await?,
            now,
        };
        let mut migration = Migration::new(site, &owner, site_options, client).await?;
        let mut memberships = Memberships::default();
        let needs_mfa_group = plan_users(&export, &rules, &mut planner, &mut memberships).await?;
        let mut plan = planner
            .finish(import, options.delete, options.approve.unwrap_or(0))
            .await?;
        // Disable or delete the users who are disabled in Keycloak or missing from the export. If
        // the plan exceeds the deletion threshold without approval, the run ends after this step.
        let outcome = plan.restrict(import, report).await?;
        if plan.needs_approval() {
            report.end_sync(outcome);
            return Ok(());
        }
        let mut progress = SiteProgress { observer, report };
        // Restore the objects that an earlier run deleted and the realm has again. Then `leave`
        // removes users from the groups that they no longer have in Keycloak. The order matters,
        // because a restored group has its old members.
        migration.restore(client, &mut progress).await?;
        memberships
            .leave(&migration, &plan, site.factor_group(), client)
            .await?;
        // Update the groups, clients and providers only after `leave`: a group may gain access
        // here, which its former members must not get.
        migration
            .execute(needs_mfa_group, client, &mut progress)
            .await?;

        // Finally write the users, who refer to the providers and the MFA group by the names or
        // IDs that these have here, and add them to their groups.
        let targets = migration.targets();
        let providers = site.providers.iter().zip(targets.providers);
        rules.providers = providers
            .filter_map(|(provider, name)| Some((provider.record.source_name.clone(), name?)))
            .collect();
        let mfa_group = targets.groups[site.factor_group()].clone();
        write_users(&export, &rules, &mut plan, mfa_group, import, report).await?;
        report.begin_groups();
        memberships.join(&migration, &plan, client, report).await?;
        report.end_sync(outcome);
        Ok(())
    }
}

/// Passes the users to the planner, and records their groups. Returns whether any must set up MFA.
async fn plan_users<F: ExportFile>(
    export: &Export<F>,
    rules: &UserRules<'_>,
    planner: &mut RealmPlanner,
    memberships: &mut Memberships,
) -> Result<bool> {
    let mut needs_mfa_group = false;
    let (mut users, reading) = export.users();
    while let Some((position, user)) = users.recv().await {
        let user = rules.translate(&user);
        let mfa_group_index = user.needs_factor.then_some(rules.site.factor_group());
        let groups: Vec<_> = user.groups.iter().copied().chain(mfa_group_index).collect();
        if let Some(row) = planner.add(position, user, rules) {
            needs_mfa_group |= mfa_group_index.is_some();
            memberships.add(row, &groups);
        }
    }
    reading.await?;
    Ok(needs_mfa_group)
}

/// Reads the users again, and writes them. `mfa_group` is the ID or name of the MFA group.
async fn write_users<F: ExportFile, R: Report>(
    export: &Export<F>,
    rules: &UserRules<'_>,
    plan: &mut RealmPlan,
    mfa_group: Option<String>,
    import: &Import,
    report: &mut Recorder<R>,
) -> Result<(), R::Error> {
    // Counts the attributes and required actions that are not migrated, for the summary.
    let mut ignored = IgnoredLdifItemCounts::default();
    let (mut users, reading) = export.users();
    let users = stream::poll_fn(move |context| users.poll_recv(context));
    let users = users.map(|(position, user)| {
        let mut user = rules.translate(&user);
        for name in user.unread.drain(..) {
            ignored.count_value(name);
        }
        (position, user)
    });
    plan.write(import, users, rules, mfa_group, report).await?;
    reading.await?;
    report.report_ignored_items(ignored);
    Ok(())
}

/// Passes on the results for groups, clients and identity providers. Failures go to the report.
struct SiteProgress<'a, O, R> {
    observer: &'a mut O,
    report: &'a mut Recorder<R>,
}

impl<R: Report, O: Observer<Error = R::Error>> Progress for SiteProgress<'_, O, R> {
    type Error = R::Error;

    fn done(&mut self, difference: &Difference, _: Option<&str>) -> Result<(), R::Error> {
        self.observer.done(difference)
    }

    fn failed(&mut self, difference: &Difference, error: Error) -> Result<(), R::Error> {
        let mut message = error.message;
        if O::SHOWS_HINTS {
            message.extend(error.hints.iter().map(|hint| format!("; try: {hint}")));
        }
        self.report.left_out(NO_LINE, &difference.name, message)
    }

    fn warn(&mut self, warning: &str) {
        self.observer.warn(warning);
    }
}

/// Guards against an export whose user files are missing, which would otherwise look as if all
/// users had been removed from the realm.
fn check_has_users(
    export: &Export<impl ExportFile>,
    planner: &RealmPlanner,
    observer: &mut impl Observer,
) -> Result {
    if export.user_count > 0 {
        return Ok(());
    }
    let why = format!(
        "{} has no human users: they may be in other files, or the export may have come from Keycloak's console",
        export.name
    );
    // Without users from an earlier run, nobody can be disabled or deleted by mistake.
    if planner.has_users() {
        return Err(Error::input(why).hint(WHOLE_EXPORT).with_field("file"));
    }
    observer.warn(&why);
    Ok(())
}

fn check_no_other_realm(planner: &RealmPlanner) -> Result {
    let Some(other) = planner.other_realm() else {
        return Ok(());
    };
    let why = format!(
        "another realm, `{other}`, was already migrated; users from either realm would have \
         access to the apps of both"
    );
    Err(Error::input(why)
        .hint("use a separate cluster for each realm, or --merge-realms")
        .with_field("merge_realms"))
}

/// Warns if sessions last longer here than in Keycloak. Session limits are cluster-wide settings,
/// so the migration does not change them.
async fn warn_about_session_limits(
    site: &Site,
    client: &Client,
    observer: &mut impl Observer,
) -> Result {
    let settings = client.settings().await?;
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
            observer.warn(&format!(
                "sessions last longer here than in Keycloak; to match Keycloak, change the \
                cluster setting {setting} to {minutes}m"
            ));
        }
    }
    Ok(())
}

/// Adds the attributes that the clients' claims need to the schema. Returns a map from Keycloak's
/// attribute names to Quorid's. In a dry run, it omits the attributes that would be added.
async fn add_attributes(
    site: &Site,
    import: &Import,
    observer: &mut impl Observer,
) -> Result<BTreeMap<String, String>> {
    let dry_run = import.client.is_dry_run();
    let mut available = site.claimed_attributes.clone();
    for (keycloak_name, name) in &site.claimed_attributes {
        if import.schema.by_name(name).is_ok() {
            continue;
        }
        let verb = if dry_run { "would add" } else { "adding" };
        observer.note(&format!(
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
            let request = AddAttributeRequest {
                attribute: Some(attribute),
                ..AddAttributeRequest::default()
            };
            import.client.call(request).await?;
        }
    }
    Ok(available)
}

/// Returns the domains (relying party IDs) for which security keys and passkeys were
/// registered. Each is `None` if it is unknown or is the issuer's domain. Security keys come
/// first, and passkeys second. Fails if a kind is in use and its domain is unknown.
fn other_passkey_hosts(
    options: &RealmOptions,
    export: &Export<impl ExportFile>,
    issuer: &str,
) -> Result<[Option<String>; 2]> {
    let host = |url: &str| {
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        let host = rest.split([':', '/']).next().unwrap_or_default();
        host.to_ascii_lowercase()
    };
    let relying_party = |is_passwordless| {
        let exported = export.realm.relying_party(is_passwordless);
        exported.or(options.keycloak_host.as_deref())
    };
    // Keycloak calls passkeys passwordless, as opposed to security keys.
    let security_key_party = relying_party(false);
    let passkey_party = relying_party(true);
    let relying_parties = [security_key_party, passkey_party];
    let mut parties = relying_parties.iter().zip(export.passkey_kinds);
    if parties.any(|(party, is_used)| is_used && party.is_none()) {
        let why = "some users have passkeys, which work only on Keycloak's domain, but the export does not include \
            that domain";
        return Err(Error::invalid(why)
            .hint("--keycloak-host HOST")
            .with_field("keycloak_host"));
    }
    let issuer_host = host(issuer);
    Ok(relying_parties.map(|party| party.map(host).filter(|domain| *domain != issuer_host)))
}
