//! One sync of a stored LDAP source.

use quorid_api::Read;
use quorid_directory::{LdapSource, SourceRun, SyncRequest};
use quorid_formats::{
    entries::{ImportBlocksInMemory, LdifImportConverter, normal_name},
    lines::AccountImportFileReader,
};

use super::{
    Client,
    aliases::Aliases,
    client::{columns, explain, query},
    groups::Groups,
    report::RunReport,
};
use crate::{
    Error, Result,
    import::{
        Import,
        report::Recorder,
        sync::{Planner, Source},
    },
    schema,
};

/// Number of changes that a sync sends at the same time. Logins must not wait behind it.
const IN_FLIGHT: usize = 16;

impl Client {
    /// Reads a source, and makes the directory follow it through `directory`.
    pub async fn sync(
        &self,
        directory: quorid_api::Client,
        (name, source): (&str, &LdapSource),
        secret: &str,
        request: &SyncRequest,
    ) -> SourceRun {
        let mut report = RunReport::default();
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
                rejects_denied: true,
            };
            self.follow(&import, (name, source), secret, request, &mut report)
                .await
        };
        let error = synced.await.err();
        report.finish(error.as_ref().map(explain).unwrap_or_default())
    }

    async fn follow(
        &self,
        import: &Import,
        (name, ldap): (&str, &LdapSource),
        secret: &str,
        request: &SyncRequest,
        report: &mut RunReport,
    ) -> Result {
        let columns = columns(ldap, &import.schema).map_err(Error::invalid)?;
        let converter = LdifImportConverter::new(columns, Box::<ImportBlocksInMemory>::default());
        let mut server = self.connect(ldap, secret).await?;
        let mut query = query(ldap)?;
        query.aliases = Aliases::read(&mut server, import).await?;
        let entries = query.read(&mut server, converter).await?;
        drop(server);
        for referral in &entries.referrals {
            report.note(format!("warning: {referral}"));
        }
        let mut lines = AccountImportFileReader::<std::io::Empty>::of(entries.content);
        let source = Source::live(name, request.adopts);
        let mut groups = Groups::read(import, &source).await?;
        let others = lines.others.take().expect("entries come with their groups");
        let groups_of = groups.prepare(others, report).await?;

        let mut planner = Planner::new(import, source.clone()).await?;
        planner.has_referrals = !entries.referrals.is_empty();
        let mut has_users = false;
        for line in lines {
            let mut line = line.map_err(|error| Error::input(error.to_string()))?;
            if let Ok(user) = &mut line.content {
                has_users = true;
                let groups = groups_of.get(&normal_name(&user.login_name));
                user.groups = groups.cloned().unwrap_or_default();
            }
            planner.add(line);
        }
        if !has_users {
            let why = format!(
                "the source returned no valid users under `{}`",
                entries.base
            );
            return Err(Error::input(why).hint("check the base, the user filter and the bind DN"));
        }
        let plan = planner.finish(import, request.approved as usize).await?;
        let needs_approval = plan.needs_approval();
        let mut recorder = Recorder::new(&mut *report, import);
        let outcome = plan.run(import, None, &mut recorder).await?;
        report.held_back = outcome.held_back;
        if !needs_approval {
            groups.nest(report).await?;
        }
        outcome.failure.map_or(Ok(()), Err)
    }
}
