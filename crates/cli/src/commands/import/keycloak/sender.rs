//! Sends one person, in an order in which an interruption or a refusal lets nobody in whom Keycloak keeps out.

use quorid_api::{AccountName, Client, MemberChanges, MemberName};
use quorid_directory::{MIGRATED_STATE, Schema};
use quorid_formats::{account::ParsedAccount, entries::normal_name};
use quorid_plans::{
    import::accounts::{AccountImporter, LineOutcome},
    members::change_members,
};

pub(super) struct Sender {
    pub(super) importer: AccountImporter,
    pub(super) client: Client,
    pub(super) schema: &'static Schema,
    /// Name of the group whose members must add a second factor.
    pub(super) factor_group: String,
}

impl Sender {
    pub(super) async fn send(&self, line: ParsedAccount, needs_factor: bool) -> LineOutcome {
        if self.client.is_dry_run() {
            return self.importer.import_known(line).await;
        }
        let first = match line.id {
            Some(_) => restrictions(&line),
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
            let name = line.id.map_or_else(
                || AccountName::Login(normal_name(&line.login_name)),
                AccountName::Id,
            );
            let joining = MemberChanges {
                add: vec![MemberName::Account(name)],
                remove: Vec::new(),
            };
            if let Err(error) = change_members(&self.client, &self.factor_group, joining).await {
                return LineOutcome::Stopped(error.into());
            }
        }
        let Some(created) = created else {
            return self.importer.import_known(line).await;
        };
        match self.importer.import(line).await {
            LineOutcome::Done(..) => created,
            failed @ (LineOutcome::Rejected(_) | LineOutcome::Stopped(_)) => failed,
        }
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

/// The parts of an update that keep somebody out: disabling, and the end of a password whose second factors change too.
fn restrictions(line: &ParsedAccount) -> Option<ParsedAccount> {
    let ends_password = line.replaces_password && line.credentials.is_some();
    let disabled = line.attributes.iter().find(|it| it.name == "disabled");
    (ends_password || disabled.is_some()).then(|| ParsedAccount {
        id: line.id,
        attributes: Vec::from_iter(disabled.cloned()),
        cleared: Vec::from_iter(ends_password.then(|| "password".to_owned())),
        replaces_password: ends_password,
        ..ParsedAccount::default()
    })
}
