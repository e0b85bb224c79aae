//! One sync of a stored LDAP source.
//!
//! The source may have several LDAP replicas. One that lags behind could give back access that was
//! revoked after reading another. The planner holds back such a gain and reports it as a `Doubt`,
//! which is *settled* once both replicas have the same entry.

use std::{collections::HashSet, io::Empty, time::Duration};

use quorid_api::Read;
use quorid_directory::{LdapSource, SourceRun, SyncRequest, SyncSource};
use quorid_formats::{
    entries::{ImportBlocksInMemory, LdifContent, LdifImportConverter},
    lines::AccountImportFileReader,
};
use tokio::time::timeout;

use super::{
    Client,
    aliases::Aliases,
    client::{columns, error_text, query},
    connection::LdapConnection,
    reader::Entries,
    report::RunReport,
};
use crate::{
    Error, ErrorKind, Result,
    import::{
        Import,
        report::Recorder,
        sync::{Doubt, Plan, Planner, Replica, Source},
    },
    model::schema,
};

/// Number of changes that a sync sends at the same time. Logins must not wait behind it.
const IN_FLIGHT: usize = 16;
/// Time limit for reading a replica.
const READ_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// Maximum number of results of the search for users, and of that for groups.
const ENTRIES_MAX: usize = 1_000_000;

/// The state of one sync.
pub(super) struct Run<'a> {
    pub(super) client: &'a Client,
    source: &'a SyncSource,
    pub(super) ldap: &'a LdapSource,
    /// The bind password.
    pub(super) secret: &'a str,
    /// The options of the admin who requested the sync, or else the defaults.
    request: SyncRequest,
    pub(super) import: Import,
}

impl Client {
    /// Reads a source with these LDAP settings, and makes the directory follow it through
    /// `directory`.
    pub async fn sync(
        &self,
        directory: quorid_api::Client,
        source: &SyncSource,
        ldap: &LdapSource,
        secret: &str,
    ) -> SourceRun {
        let mut report = RunReport::default();
        let request = source.request.clone().unwrap_or_default();
        let synced = async {
            let import = Import {
                schema: schema::read(&directory, Read::Linearizable).await?,
                client: if request.is_dry_run {
                    directory.dry_run()
                } else {
                    directory
                },
                in_flight: IN_FLIGHT,
                update: true,
                creates_groups: true,
                skips_denied: true,
            };
            let run = Run {
                client: self,
                source,
                ldap,
                secret,
                request,
                import,
            };
            run.execute(&mut report).await
        };
        let error = synced.await.err();
        report.finish(error.as_ref().map(error_text).unwrap_or_default())
    }
}

impl Run<'_> {
    /// Syncs in up to two passes. The first applies everything except the doubtful gains, so that
    /// losses do not wait for the other replicas, which can take long to read. If these settle any
    /// doubts, a second pass applies the gains.
    async fn execute(&self, report: &mut RunReport) -> Result {
        let approved = self.request.approved;
        let (plan, replica) = self.plan(None, HashSet::new(), approved, report).await?;
        let doubts = plan.doubts();
        let first_failure = self.apply(plan, report).await?;
        let settled = self.settle(&replica, doubts).await;
        if settled.is_empty() {
            return first_failure.map_or(Ok(()), Err);
        }

        // The second pass plans the whole source again, so its failure replaces the first one.
        let still_approved = if self.request.is_dry_run {
            // The first pass has changed nothing, so the second one reports everything again.
            *report = RunReport::default();
            approved
        } else {
            // The first pass has used up the approval.
            0
        };
        let mut second_report = RunReport::default();
        let (plan, _) = self
            .plan(Some(&replica), settled, still_approved, &mut second_report)
            .await?;
        let applied = self.apply(plan, &mut second_report).await;
        report.append(second_report);
        let second_failure = applied?;
        second_failure.map_or(Ok(()), Err)
    }

    /// Runs a plan. `Ok(Some(_))` says why a part of it was not applied, and still allows a second
    /// pass. `Err` ends the sync.
    async fn apply(&self, plan: Plan, report: &mut RunReport) -> Result<Option<Error>> {
        let mut recorder = Recorder::new(&mut *report, &self.import);
        let outcome = plan.run(&self.import, &mut recorder).await?;
        report.held_back = outcome.held_back;
        Ok(outcome.failure)
    }

    /// Plans from the first replica that answers, and also returns its name.
    ///
    /// The `settled` doubts were checked against `first_pass_replica`, so they are dropped if
    /// another replica answers now. Up to `approved` users may lose access regardless of the
    /// deletion threshold.
    async fn plan(
        &self,
        first_pass_replica: Option<&str>,
        mut settled: HashSet<Doubt>,
        approved: u32,
        report: &mut RunReport,
    ) -> Result<(Plan, String)> {
        let (server, replica) = self.client.connect(self.ldap, self.secret).await?;
        let entries = self.read(server).await?;
        let source = Source::live(&self.source.settings.name, self.request.adopts);
        let mut planner = Planner::new(&self.import, source).await?;
        planner.has_referrals = !entries.referrals.is_empty();
        if first_pass_replica != Some(replica.as_str()) {
            settled.clear();
        }
        planner.replica = Some(Replica {
            name: replica.clone(),
            last_success: self.source.last_success.unwrap_or_default(),
            settled,
        });
        add_entries(&mut planner, entries.content, &entries.base)?;
        let plan = planner.finish(&self.import, approved as usize).await?;
        for referral in entries.referrals {
            report.warnings.push(format!("warning: {referral}"));
        }
        Ok((plan, replica))
    }

    /// Reads a replica, within the limits on time and entries.
    pub(super) async fn read(&self, mut server: LdapConnection) -> Result<Entries> {
        let columns = columns(self.ldap, &self.import.schema)?;
        let converter = LdifImportConverter::new(columns, Box::<ImportBlocksInMemory>::default());
        server.limit_entries(ENTRIES_MAX);
        let read = timeout(READ_TIMEOUT, async {
            let mut query = query(self.ldap)?;
            query.aliases = Aliases::read(&mut server, &self.import).await?;
            query.read(&mut server, converter).await
        });
        read.await.unwrap_or_else(|_| {
            let minutes = READ_TIMEOUT.as_secs() / 60;
            let why = format!(
                "{} did not return all entries within {minutes} minutes",
                server.name()
            );
            Err(Error::new(ErrorKind::Unreachable, why)
                .hint("a narrower --base, or narrower filters"))
        })
    }
}

/// Gives the groups and users that were found under `base` to the planner. Fails unless at least
/// one user is valid.
fn add_entries(planner: &mut Planner, content: LdifContent, base: &str) -> Result {
    let mut lines = AccountImportFileReader::<Empty>::from_ldif(content);
    // Each line is a user. `remainder` has the rest, such as the groups.
    planner.read_groups(lines.remainder.take().unwrap_or_default());
    let mut has_valid_user = false;
    let mut first_problem = None;
    for line in lines {
        let line = line.map_err(|error| Error::input(error.to_string()))?;
        match &line.content {
            Ok(_) => has_valid_user = true,
            Err(invalid_line) => {
                first_problem.get_or_insert_with(|| invalid_line.message.clone());
            }
        }
        planner.add(line);
    }
    if has_valid_user {
        return Ok(());
    }
    let why = format!("the source returned no valid users under `{base}`");
    Err(match first_problem {
        Some(problem) => Error::input(format!("{why}; of the first entry, {problem}")),
        None => Error::input(why).hint("check the base, the user filter and the bind DN"),
    })
}
