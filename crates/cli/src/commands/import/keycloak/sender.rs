//! Sends one person, in an order in which an interruption or a refusal lets nobody in whom Keycloak keeps out.

use quorid_api::{AccountName, Client, MemberChanges, MemberName};
use quorid_directory::{MIGRATED_STATE, Schema};
use quorid_formats::{account::ParsedAccount, entries::normal_name};
use quorid_plans::{
    import::{
        accounts::{AccountImporter, LineOutcome},
        report::Rejection,
    },
    members::change_members,
};

pub(super) struct Sender {
    pub(super) importer: AccountImporter,
    pub(super) client: Client,
    pub(super) schema: &'static Schema,
    /// The group whose members must add a second factor; `None` if it is left out.
    pub(super) factor_group: Option<String>,
}

impl Sender {
    pub(super) async fn send(&self, line: ParsedAccount, needs_factor: bool) -> LineOutcome {
        if self.client.is_dry_run() {
            return self.importer.import_known(line).await;
        }
        let first = match line.id {
            // A password must not work for a moment without the factors that come with it.
            Some(_) => (line.replaces_password && line.credentials.is_some())
                .then(|| without_password(&line)),
            None => needs_factor.then(|| self.without_logins(&line)),
        };
        let mut created = None;
        if let Some(first) = first {
            let outcome = self.importer.import_known(first).await;
            if !matches!(outcome, LineOutcome::Done(..)) {
                return outcome;
            }
            created = line.id.is_none().then_some(outcome);
        }
        if needs_factor {
            let Some(group) = &self.factor_group else {
                let why = "the group for those who need a second factor is left out";
                return LineOutcome::Rejected(Rejection::invalid(&line.login_name, why));
            };
            let name = line.id.map_or_else(
                || AccountName::Login(normal_name(&line.login_name)),
                AccountName::Id,
            );
            let joining = MemberChanges {
                add: vec![MemberName::Account(name)],
                remove: Vec::new(),
            };
            if let Err(error) = change_members(&self.client, group, joining).await {
                return LineOutcome::Stopped(error.into());
            }
        }
        let Some(created) = created else {
            return self.send_whole(line).await;
        };
        match self.importer.import(line).await {
            LineOutcome::Done(..) => created,
            failed @ (LineOutcome::Rejected(_) | LineOutcome::Stopped(_)) => failed,
        }
    }

    /// A password that Keycloak has replaced ends here also if the update is refused.
    async fn send_whole(&self, line: ParsedAccount) -> LineOutcome {
        let ending = line.replaces_password.then(|| without_password(&line));
        let outcome = self.importer.import_known(line).await;
        if let (LineOutcome::Rejected(_), Some(ending)) = (&outcome, ending)
            && let stopped @ LineOutcome::Stopped(_) = self.importer.import_known(ending).await
        {
            return stopped;
        }
        outcome
    }

    /// A new account at which nobody can log in. It has no `migrated_state`, so the next run would complete it.
    fn without_logins(&self, line: &ParsedAccount) -> ParsedAccount {
        let state = self.schema.name(MIGRATED_STATE).name;
        let attributes = line.attributes.iter().filter(|it| it.name != state);
        ParsedAccount {
            login_name: line.login_name.clone(),
            real_name: line.real_name.clone(),
            attributes: attributes.cloned().collect(),
            ..ParsedAccount::default()
        }
    }
}

/// An update that only removes the password.
fn without_password(line: &ParsedAccount) -> ParsedAccount {
    ParsedAccount {
        id: line.id,
        cleared: vec!["password".to_owned()],
        replaces_password: true,
        ..ParsedAccount::default()
    }
}
