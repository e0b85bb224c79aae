//! Independent check of authorization, which does not use the server's function `authorize`.

use quorid_api::Reason;
use quorid_directory::{
    Command, CommandOutcome, DirectoryObject, HashChange, ObjectId, ObjectKind, ObjectSelector,
    ObjectView as _, Operation as Asks, Principal, Schema, TokenId, TokenPurpose, UniqueValueKey,
    Username,
};

use super::{
    groups::has,
    reasons::reason,
    replay::{DirectoryModelFromCommittedLog, ModelCommandOutcome, as_of},
};
use crate::operation::{RecordedClientOperation, TestClientCredentials, TestClientRequest};

const MANAGER: &[&str] = &["user_manager", "operator"];
const HELP_DESK: &[&str] = &["help_desk", "user_manager", "operator"];
const ANY: &[&str] = &["reader", "help_desk", "user_manager", "operator"];

impl DirectoryModelFromCommittedLog {
    /// Returns whether an account has one of the roles at a revision of the directory. Nested
    /// groups are ignored, because no test client creates any.
    fn has_role(&self, id: &ObjectId, roles: &[&str], revision: u64) -> bool {
        let row = Schema::builtin().by_name("role").expect("it is built in");
        self.members.iter().any(|(group, members)| {
            let is_member = as_of(Some(members), revision).is_some_and(|ids| ids.contains(id));
            let group = as_of(self.objects.get(group), revision);
            is_member && group.is_some_and(|group| roles.contains(&group.text(row.number)))
        })
    }

    /// Checks that the account which requested a change was allowed to make it, by the state just
    /// before the change: it could still log in with its password, and had the right to make the
    /// change. Returns a description of the violation.
    pub(super) fn find_unauthorized_change(
        &self,
        command: &Command,
        outcome: &CommandOutcome,
    ) -> Option<String> {
        let Principal::Account { id, password } = &command.principal else {
            return None;
        };
        let repeated = self.recorded.contains(&command.request);
        if outcome.result.is_err() || repeated {
            return None;
        }
        let now = u64::MAX;
        let lets_in = |object: &&DirectoryObject| {
            object.kind == ObjectKind::User
                && object.password_version == Some(*password)
                && !has(object, "disabled", Some("true"))
        };
        if as_of(self.objects.get(id), now).filter(lets_in).is_none() {
            return Some(format!(
                "account {id} made a change, but could no longer log in: {command:?}"
            ));
        }
        let is_own = |token: &TokenId| {
            self.model
                .tokens()
                .get(token)
                .is_some_and(|token| token.account == *id)
        };
        let may = match &command.operation {
            Asks::Create { .. } => self.has_role(id, MANAGER, now),
            Asks::Change {
                target,
                edits,
                verifier,
                ..
            } => {
                let held = |key: &UniqueValueKey| as_of(self.unique.get(key), now).copied();
                let object = |id: &ObjectId| as_of(self.objects.get(id), now).cloned();
                let found = target.find(|key| Ok::<_, ()>(held(key)), |id| Ok(object(id)));
                let target = found.ok()?.ok()?.id;
                let resets = edits.is_empty() && matches!(verifier, HashChange::Set(_));
                let role = if resets { HELP_DESK } else { MANAGER };
                target == *id || (self.has_role(id, role, now) && !self.has_role(&target, ANY, now))
            }
            Asks::CreateToken { account, token } => {
                // A password alone begins no session of a user who has a second factor.
                let mut tokens = self.model.tokens().values();
                token.purpose == TokenPurpose::Session
                    && *account == ObjectSelector::AccountId(*id)
                    && !tokens.any(|token| token.account == *id && token.second_factor().is_some())
            }
            Asks::LogIn(login) => login.account == *id && is_own(&login.proof.token),
            Asks::CountWrongCode { factor } => is_own(factor),
            // No test client sends these commands when it is logged in as an account, so they count
            // as not allowed.
            Asks::Delete { .. }
            | Asks::StageMembers { .. }
            | Asks::CommitStaged(_)
            | Asks::FinishStaged { .. }
            | Asks::Restore { .. }
            | Asks::Purge { .. }
            | Asks::FreeName { .. }
            | Asks::Configure(_)
            | Asks::Revoke(_)
            | Asks::Invitations(_)
            | Asks::RevokeTokens { .. }
            | Asks::NoteTokenUse { .. }
            | Asks::NoteLogin { .. }
            | Asks::NoteRejectedUrl { .. }
            | Asks::DeleteUnusedInvitation { .. }
            | Asks::HandleInactivity { .. }
            | Asks::ReplaceRefreshToken { .. }
            | Asks::RedeemGrant { .. }
            | Asks::ReleaseGrant { .. }
            | Asks::EndStaleLogins { .. }
            | Asks::NoteSweep(_)
            | Asks::RecordRequest(_)
            | Asks::Events(_)
            | Asks::UseAssertion(_)
            | Asks::IssueAdminToken(_)
            | Asks::ConfigureSso(_)
            | Asks::ConfigureCertificates(_)
            | Asks::Notify(_)
            | Asks::ForgetBackchannelLogouts(_)
            | Asks::AddFactors(_)
            | Asks::AddFirstPasskey(_)
            | Asks::Import(_)
            | Asks::Provider(_)
            | Asks::RemoveFactors { .. }
            | Asks::Lock { .. }
            | Asks::DefineAttribute { .. }
            | Asks::Revert { .. }
            | Asks::AddTimedMembers(_)
            | Asks::ChangeSourceMembers(_)
            | Asks::Source(_)
            | Asks::Join(_)
            | Asks::Delegation(_)
            | Asks::RunDueTask
            | Asks::ControlTarget(_)
            | Asks::ReportDeliveries(_)
            | Asks::RecheckTargets(_)
            | Asks::MarkDone(_)
            | Asks::RaiseLevel { .. } => false,
        };
        (!may).then(|| format!("account {id} made a change without the right to it: {command:?}"))
    }

    /// Checks whether the server refused the request of a logged-in client correctly: the account
    /// lacked the right at some moment of the request, its password was set meanwhile, or the log
    /// has the same refusal.
    pub(super) fn explains_refusal(
        &self,
        operation: &RecordedClientOperation,
        told: &Reason,
        outcomes: &[ModelCommandOutcome],
        floor: u64,
    ) -> bool {
        let Some(by) = operation.login else {
            return false;
        };
        let of_permissions = matches!(
            told,
            Reason::WrongPassword
                | Reason::PasswordNeeded
                | Reason::NotPermitted
                | Reason::OperatorNeeded
        );
        let in_log = outcomes.iter().any(|outcome| {
            let refused = outcome.result.as_ref().err().map(reason);
            refused.as_ref() == Some(told) && outcome.revision.0 > floor
        });
        let until = operation.committed.min(self.last);
        // Setting a password ends the logins that are under way, even if the new password equals
        // the old one.
        let login_ended = *told == Reason::WrongPassword
            && (floor + 1..=until).any(|at| self.sets_password(&by, at));
        let lacked_right =
            || (floor..=until).any(|at| self.has_no_right(&by, &operation.request, at));
        // Once single sign-on is set up, a role needs more than the password.
        let has_role = |at| {
            self.id_of(&by, at)
                .is_some_and(|id| self.has_role(id, ANY, at))
        };
        let needed_mfa = *told == Reason::SecondFactorNeeded
            && self.model.has_sso() == Ok(true)
            && (floor..=until).any(has_role);
        needed_mfa || of_permissions && (in_log || login_ended || lacked_right())
    }

    /// Whether a logged-in client had a role at the revision of its change, and none at some moment
    /// before the answer. The answer then has only the attributes that the client may still see.
    pub(super) fn lost_all_roles(&self, operation: &RecordedClientOperation, changed: u64) -> bool {
        let Some(id) = operation.login.and_then(|by| self.id_of(&by, changed)) else {
            return false;
        };
        let until = operation.committed.min(self.last);
        self.has_role(id, ANY, changed) && (changed..=until).any(|at| !self.has_role(id, ANY, at))
    }

    fn id_of(&self, by: &TestClientCredentials, at: u64) -> Option<&ObjectId> {
        let name = Username::parse(by.login_name).expect("the names are valid");
        as_of(self.unique.get(&UniqueValueKey::username(&name)), at)
    }

    /// Whether the log entry at this revision stores a password of the client's account.
    fn sets_password(&self, by: &TestClientCredentials, at: u64) -> bool {
        let id = self.id_of(by, at);
        let passwords = id.and_then(|id| self.passwords.get(id));
        passwords.is_some_and(|all| all.iter().any(|(revision, _)| *revision == at))
    }

    fn has_no_right(&self, by: &TestClientCredentials, asked: &TestClientRequest, at: u64) -> bool {
        let id = self.id_of(by, at);
        let account = id.and_then(|id| as_of(self.objects.get(id), at));
        let Some(account) = account.filter(|account| !has(account, "disabled", Some("true")))
        else {
            return true;
        };
        let id = account.id;
        if as_of(self.passwords.get(&id), at) != Some(&by.password) {
            return true;
        }
        let (target, role, owners) = match asked {
            TestClientRequest::Create { .. } => return !self.has_role(&id, MANAGER, at),
            TestClientRequest::SetPassword { account, .. } => (account, HELP_DESK, true),
            TestClientRequest::Edit {
                account, attribute, ..
            } => (account, MANAGER, *attribute == "phone"),
            TestClientRequest::Rename { .. }
            | TestClientRequest::Delete { .. }
            | TestClientRequest::CreateGroup { .. }
            | TestClientRequest::DeleteGroup { .. }
            | TestClientRequest::ChangeMember { .. }
            | TestClientRequest::ListMembers { .. }
            | TestClientRequest::DefineAttribute { .. }
            | TestClientRequest::Restore { .. }
            | TestClientRequest::Purge { .. }
            | TestClientRequest::FreeName { .. }
            | TestClientRequest::ChangeRetention { .. }
            | TestClientRequest::RaiseLevel
            | TestClientRequest::LogIn { .. }
            | TestClientRequest::LookUp { .. } => return false, // Test clients never send these requests as a logged-in account.
        };
        // A change of an account that does not exist is refused for that reason, not for a missing
        // right.
        let Some(target) = self.at(target, at) else {
            return false;
        };
        if target.id == id {
            !owners
        } else {
            !self.has_role(&id, role, at) || self.has_role(&target.id, ANY, at)
        }
    }
}
