//! Creates the accounts, groups and links of a confirmed import.

use std::{panic::AssertUnwindSafe, time::Duration};

use futures_util::{FutureExt as _, StreamExt as _, stream};
use quorid_directory::{LoginName, ObjectSelector};
use quorid_passwords::PasswordHashingError;
use quorid_service::{AccountImportOutcome, Caller, Fault, ServiceError};
use tokio::time::sleep;

use super::{
    PendingImportLine, WebConsoleImportJob, WebConsoleImportPhase, groups::NewGroups, name_of,
    rejections::RejectedImportLine,
};
use crate::{Web, html::problem};

/// Number of accounts that an import creates concurrently.
const IN_FLIGHT: usize = 8;
/// Pause of an import before the next attempt if the queue for password hashing is full.
const BUSY: Duration = Duration::from_millis(200);

impl WebConsoleImportJob {
    /// Waits for `run`, which creates the accounts of an import. If it panics, the import is marked as stopped, so that
    /// its page does not show it as running forever.
    pub(super) async fn until_end_of(&self, run: impl Future<Output = ()>) {
        if AssertUnwindSafe(run).catch_unwind().await.is_err() {
            let fault = Fault::new("importing accounts", "a task of this server panicked");
            let why = problem::text(&fault.into());
            self.state.lock().enter(WebConsoleImportPhase::Stopped(why));
        }
    }

    /// Creates the accounts of an import while the visitor's session is valid, and then their links.
    pub(super) async fn run(&self, web: &Web, caller: &Caller, with_groups: bool) {
        let phase = match self.create_all(web, caller, with_groups).await {
            Ok(()) => WebConsoleImportPhase::Done,
            Err(error) => WebConsoleImportPhase::Stopped(problem::text(&error)),
        };
        self.state.lock().enter(phase);
    }

    /// Creates the new groups if the visitor wants that. Returns those that still do not exist.
    async fn create_groups(
        &self,
        web: &Web,
        caller: &Caller,
        is_wanted: bool,
    ) -> Result<NewGroups, ServiceError> {
        let all = std::mem::take(&mut self.state.lock().new_groups);
        let mut missing = all.clone();
        for group in all.iter() {
            let why = if is_wanted {
                match group.create(&web.service, caller).await {
                    Ok(()) => {
                        missing.remove(&group.name);
                        self.state.lock().created_groups += 1;
                        continue;
                    }
                    Err(error) if is_of_line(&error) => error.to_string(),
                    Err(error) => return Err(error),
                }
            } else {
                "there is no such group".to_owned()
            };
            self.state
                .lock()
                .remark(group.first_line, "", &group.left_out(&why));
        }
        Ok(missing)
    }

    async fn create_all(
        &self,
        web: &Web,
        caller: &Caller,
        with_groups: bool,
    ) -> Result<(), ServiceError> {
        let missing = self.create_groups(web, caller, with_groups).await?;
        let left = std::mem::take(&mut self.state.lock().left);
        let imports = stream::iter(left).map(|pending| async move {
            if pending.exists {
                return (pending, None);
            }
            loop {
                match web
                    .service
                    .import_account(caller, pending.account.clone())
                    .await
                {
                    // Logins use the same queue for password hashing. If the queue is full, the import waits and then
                    // tries the account again.
                    Err(ServiceError::Password(PasswordHashingError::Busy { .. })) => {
                        sleep(BUSY).await
                    }
                    outcome => return (pending, Some(outcome)),
                }
            }
        });
        let mut imports = Box::pin(imports.buffered(IN_FLIGHT));
        let mut links = Vec::new();
        while let Some((pending, outcome)) = imports.next().await {
            let PendingImportLine { line, account, .. } = &pending;
            let mut state = self.state.lock();
            match outcome {
                None => {}
                Some(Ok(AccountImportOutcome::Created)) => {
                    state.created += 1;
                    state
                        .to_invite
                        .extend(LoginName::parse(&name_of(account)).map(ObjectSelector::LoginName));
                }
                Some(Ok(AccountImportOutcome::Unchanged)) => state.unchanged += 1,
                Some(Err(error)) if is_of_line(&error) => {
                    state
                        .rejected
                        .push(RejectedImportLine::of(*line, account, &error));
                    continue;
                }
                Some(Err(error)) => return Err(error),
            }
            let (line, name) = (*line, name_of(account));
            links.extend(
                pending
                    .links
                    .into_iter()
                    .filter(|link| link.group().is_none_or(|it| !missing.contains(it)))
                    .map(|link| (line, name.clone(), link)),
            );
        }
        let changes = stream::iter(links).map(|(line, name, link)| async move {
            let changed = web.service.modify(caller, link.change.clone()).await;
            (line, name, link, changed)
        });
        let mut changes = Box::pin(changes.buffered(IN_FLIGHT));
        while let Some((line, name, link, changed)) = changes.next().await {
            match changed {
                Ok(_) => {}
                Err(error) if is_of_line(&error) => {
                    self.state.lock().remark(line, &name, &link.left_out(error))
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Whether the error concerns only one account of an import. Any other error would occur for the next accounts too.
fn is_of_line(error: &ServiceError) -> bool {
    matches!(
        error,
        ServiceError::Rejected { .. } | ServiceError::Password(PasswordHashingError::Weak(_))
    )
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use quorid_directory::WeakPasswordReason;

    use super::*;
    use crate::console::importing::WebConsoleImportProgress;

    #[tokio::test]
    async fn import_stops_after_a_panic() {
        let import = WebConsoleImportJob {
            file: String::new(),
            state: Mutex::new(WebConsoleImportProgress::new()),
        };
        import.state.lock().enter(WebConsoleImportPhase::Running);
        let run = async { panic!("planted") };
        import.until_end_of(run).await;
        let phase = import.state.lock().phase.clone();
        assert!(
            matches!(&phase, WebConsoleImportPhase::Stopped(why) if why.contains("fault")),
            "{phase:?}"
        );
    }

    #[test]
    fn overload_and_server_errors_do_not_reject_a_line() {
        let fault = Fault::new("hashing", "no memory");
        for (error, is_line) in [
            (PasswordHashingError::Weak(WeakPasswordReason::Common), true),
            (PasswordHashingError::Busy { queue: 1 }, false),
            (PasswordHashingError::Fault(fault), false),
        ] {
            let error = ServiceError::Password(error);
            assert_eq!(is_of_line(&error), is_line, "{error}");
        }
    }
}
