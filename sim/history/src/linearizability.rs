//! Linearizability check with porcupine. It searches for one sequential order of all changes and
//! linearizable look-ups that explains every answer and agrees with real time. The check uses
//! neither the log nor revisions, with one exception: for a change whose answer was lost, the log
//! decides whether the change took place.

use std::{collections::BTreeMap, time::Duration};

use porcupine_rs::{CheckResult, Model, check_operations, check_operations_timeout};
use quorid_api::Reason;
use quorid_directory::RequestId;

use crate::operation::{
    AccountOrGroupSeenByTestClient, RecordedClientOperation, TestClientReadConsistency,
    TestClientRequest, TestClientResponse, TestRequestAccountSelector,
};

/// Effect of a change whose answer was lost, according to the committed log.
#[derive(Debug, Clone)]
pub enum UnacknowledgedChangeEffect {
    /// The change created or modified an account, which then had this content.
    Account(AccountOrGroupSeenByTestClient),
    /// The change deleted the account with this UUID.
    Deleted(String),
}

/// Checks the history of each cell (a separate set of usernames) for linearizability, and returns
/// the violations. `effect` looks up in the log what a request changed. The search stops after
/// `patience`; with `None`, it runs until it has a result.
pub fn check(
    operations: &[RecordedClientOperation],
    effect: impl Fn(RequestId) -> Option<UnacknowledgedChangeEffect>,
    patience: Option<Duration>,
) -> Vec<String> {
    let mut cells: BTreeMap<u64, Vec<porcupine_rs::Operation<SequentialDirectoryModel>>> =
        BTreeMap::new();
    let keeps = operations
        .iter()
        .any(|operation| matches!(operation.request, TestClientRequest::ChangeRetention { .. }));
    for operation in operations {
        if let Some(step) = step(operation, keeps, &effect) {
            cells.entry(operation.cell).or_default().push(step);
        }
    }
    let mut wrong = Vec::new();
    for (cell, steps) in cells {
        let result = match patience {
            Some(patience) => check_operations_timeout(&steps, patience),
            None if check_operations(&steps) => CheckResult::Ok,
            None => CheckResult::Illegal,
        };
        let count = steps.len();
        match result {
            CheckResult::Ok => {}
            CheckResult::Illegal => wrong.push(format!(
                "not linearizable: no order of the {count} operations of cell {cell} explains all answers"
            )),
            CheckResult::Unknown => wrong.push(format!(
                "search timed out: unknown whether the {count} operations of cell {cell} are linearizable"
            )),
        }
    }
    wrong
}

/// Sequential model of the directory for porcupine. Its state has the accounts of one cell (a
/// separate set of usernames), by username.
#[derive(Clone, Debug)]
struct SequentialDirectoryModel;

type ModelAccountsByName = BTreeMap<String, AccountOrGroupSeenByTestClient>;

/// Step of the sequential model that the linearizability check uses: an operation and its result.
#[derive(Clone, Debug)]
enum LinearizabilityModelStep {
    Created(AccountOrGroupSeenByTestClient),
    /// The account with this UUID or name was modified, and now has this content.
    Changed(ModelAccountIdOrName, AccountOrGroupSeenByTestClient),
    /// The account with this UUID or name was deleted. The second field is its UUID, if known.
    Deleted(ModelAccountIdOrName, Option<String>),
    LookedUp(ModelAccountIdOrName, AccountOrGroupSeenByTestClient),
    /// A login succeeded. It must not succeed for a disabled account.
    LoggedIn(ModelAccountIdOrName, AccountOrGroupSeenByTestClient),
    /// A login with the correct password was refused. In these tests, this is correct only for a
    /// disabled account.
    LoginRefused(ModelAccountIdOrName),
    NotFound(ModelAccountIdOrName),
    /// The creation or renaming of an account was refused because another account has the username.
    /// The first field is the account to rename, `None` for a creation.
    NameTaken(Option<ModelAccountIdOrName>, String),
}

#[derive(Clone, Debug)]
enum ModelAccountIdOrName {
    Id(String),
    Name(String),
}

impl ModelAccountIdOrName {
    fn from_selector(which: &TestRequestAccountSelector) -> Self {
        match which {
            TestRequestAccountSelector::Id(id) => Self::Id(id.clone()),
            TestRequestAccountSelector::Name(name) => {
                Self::Name(name.login_name.as_str().to_owned())
            }
        }
    }

    fn find<'a>(
        &self,
        accounts: &'a ModelAccountsByName,
    ) -> Option<&'a AccountOrGroupSeenByTestClient> {
        match self {
            Self::Id(id) => accounts.values().find(|account| account.id == *id),
            Self::Name(name) => accounts.get(name),
        }
    }
}

impl Model for SequentialDirectoryModel {
    type State = ModelAccountsByName;
    type Op = LinearizabilityModelStep;
    type Metadata = ();

    fn init() -> ModelAccountsByName {
        ModelAccountsByName::new()
    }

    fn step(
        accounts: &ModelAccountsByName,
        step: &LinearizabilityModelStep,
    ) -> (bool, ModelAccountsByName) {
        let next = match step {
            LinearizabilityModelStep::Created(account) => {
                let free = !accounts.contains_key(&account.login_name)
                    && ModelAccountIdOrName::Id(account.id.clone())
                        .find(accounts)
                        .is_none();
                free.then(|| with(accounts, account))
            }
            LinearizabilityModelStep::Changed(key, after) => key
                .find(accounts)
                .filter(|before| {
                    let holder = accounts.get(&after.login_name);
                    before.id == after.id && holder.is_none_or(|holder| holder.id == after.id)
                })
                .map(|before| with(&without(accounts, before), after)),
            LinearizabilityModelStep::Deleted(key, id) => key
                .find(accounts)
                .filter(|before| id.as_ref().is_none_or(|id| before.id == *id))
                .map(|before| without(accounts, before)),
            LinearizabilityModelStep::LookedUp(key, account) => {
                (key.find(accounts) == Some(account)).then(|| accounts.clone())
            }
            LinearizabilityModelStep::LoggedIn(key, account) => {
                let let_in = key.find(accounts) == Some(account) && !account.is_disabled();
                let_in.then(|| accounts.clone())
            }
            LinearizabilityModelStep::LoginRefused(key) => {
                let kept_out = key
                    .find(accounts)
                    .is_some_and(AccountOrGroupSeenByTestClient::is_disabled);
                kept_out.then(|| accounts.clone())
            }
            LinearizabilityModelStep::NotFound(key) => {
                key.find(accounts).is_none().then(|| accounts.clone())
            }
            LinearizabilityModelStep::NameTaken(key, name) => {
                let own = key.as_ref().map(|key| key.find(accounts));
                let taken = match (own, accounts.get(name)) {
                    (Some(Some(own)), Some(holder)) => own.id != holder.id,
                    (None, Some(_)) => true,
                    (Some(None), _) | (_, None) => false,
                };
                taken.then(|| accounts.clone())
            }
        };
        next.map_or_else(|| (false, ModelAccountsByName::new()), |next| (true, next))
    }
}

fn with(
    accounts: &ModelAccountsByName,
    account: &AccountOrGroupSeenByTestClient,
) -> ModelAccountsByName {
    let mut accounts = accounts.clone();
    accounts.insert(account.login_name.clone(), account.clone());
    accounts
}

fn without(
    accounts: &ModelAccountsByName,
    account: &AccountOrGroupSeenByTestClient,
) -> ModelAccountsByName {
    let mut accounts = accounts.clone();
    accounts.remove(&account.login_name);
    accounts
}

/// Converts an operation into a step of the linearizability check's sequential model. Returns
/// `None` if the operation says nothing about the linear order. `keeps` is true if the history
/// changes for how long released usernames stay reserved.
fn step(
    operation: &RecordedClientOperation,
    keeps: bool,
    effect: &impl Fn(RequestId) -> Option<UnacknowledgedChangeEffect>,
) -> Option<porcupine_rs::Operation<SequentialDirectoryModel>> {
    let mut returned = operation.returned_at;
    // The answer to a retry after a purge has no values. The replay checks it, and the log supplies
    // them here.
    let is_erased = operation.request.request().is_some()
        && matches!(&operation.answer, TestClientResponse::Account { account, .. } if *account == account.erased());
    // The rejection of a request with an idempotency key is not stored. So an earlier attempt that
    // was delayed in the network can still take effect after it.
    let key = operation.request.request().filter(RequestId::is_key);
    let is_applied_late = matches!(operation.answer, TestClientResponse::Rejected { .. })
        && key.and_then(effect).is_some();
    let answer = if is_erased || is_applied_late {
        &TestClientResponse::Unavailable { unknown: true }
    } else {
        &operation.answer
    };
    // The same holds for attributes that a logged-in client may no longer see when it gets the
    // answer.
    let whole = |account: &AccountOrGroupSeenByTestClient| {
        let request = operation.login.and(operation.request.request());
        match request.and_then(effect) {
            Some(UnacknowledgedChangeEffect::Account(whole)) if account.is_part_of(&whole) => whole,
            _ => account.clone(),
        }
    };
    let step = match (&operation.request, answer) {
        // The sequential model of the linearizability check has no groups, schema or feature level.
        // Only the replay of the committed log checks them.
        (
            TestClientRequest::CreateGroup { .. }
            | TestClientRequest::DeleteGroup { .. }
            | TestClientRequest::ChangeMember { .. }
            | TestClientRequest::ListMembers { .. }
            | TestClientRequest::DefineAttribute { .. }
            | TestClientRequest::Purge { .. }
            | TestClientRequest::FreeName { .. }
            | TestClientRequest::ChangeRetention { .. }
            | TestClientRequest::RaiseLevel,
            _,
        ) => None,
        (
            TestClientRequest::LookUp { freshness, .. }
            | TestClientRequest::LogIn { freshness, .. },
            _,
        ) if *freshness != TestClientReadConsistency::Linearizable => None,
        (
            TestClientRequest::LogIn { account, .. },
            TestClientResponse::Account { account: found, .. },
        ) => Some(LinearizabilityModelStep::LoggedIn(
            ModelAccountIdOrName::from_selector(account),
            found.clone(),
        )),
        (
            TestClientRequest::LookUp { account, .. },
            TestClientResponse::Account { account: found, .. },
        ) => Some(LinearizabilityModelStep::LookedUp(
            ModelAccountIdOrName::from_selector(account),
            found.clone(),
        )),
        (
            TestClientRequest::Create { .. } | TestClientRequest::Restore { .. },
            TestClientResponse::Account { account, .. },
        ) => Some(LinearizabilityModelStep::Created(whole(account))),
        (
            TestClientRequest::Rename { account, .. }
            | TestClientRequest::Edit { account, .. }
            | TestClientRequest::SetPassword { account, .. },
            TestClientResponse::Account { account: after, .. },
        ) => Some(LinearizabilityModelStep::Changed(
            ModelAccountIdOrName::from_selector(account),
            whole(after),
        )),
        (TestClientRequest::Delete { account, .. }, TestClientResponse::Deleted { .. }) => Some(
            LinearizabilityModelStep::Deleted(ModelAccountIdOrName::from_selector(account), None),
        ),
        (asked, TestClientResponse::Rejected { reason, .. }) => rejected(asked, reason, keeps),
        (asked, TestClientResponse::Unavailable { unknown: true }) => {
            // The answer to the change was lost, so the change may have taken effect at any time
            // after the call.
            returned = u64::MAX >> 1;
            asked.request().and_then(effect).map(|effect| {
                let key = match asked {
                    TestClientRequest::Rename { account, .. }
                    | TestClientRequest::Delete { account, .. }
                    | TestClientRequest::Edit { account, .. }
                    | TestClientRequest::SetPassword { account, .. }
                    | TestClientRequest::LogIn { account, .. }
                    | TestClientRequest::LookUp { account, .. } => {
                        Some(ModelAccountIdOrName::from_selector(account))
                    }
                    TestClientRequest::Create { .. }
                    | TestClientRequest::Restore { .. }
                    | TestClientRequest::Purge { .. }
                    | TestClientRequest::FreeName { .. }
                    | TestClientRequest::ChangeRetention { .. }
                    | TestClientRequest::CreateGroup { .. }
                    | TestClientRequest::DeleteGroup { .. }
                    | TestClientRequest::ChangeMember { .. }
                    | TestClientRequest::DefineAttribute { .. }
                    | TestClientRequest::RaiseLevel
                    | TestClientRequest::ListMembers { .. } => None,
                };
                match (key, effect) {
                    (None, UnacknowledgedChangeEffect::Account(account)) => {
                        LinearizabilityModelStep::Created(account)
                    }
                    (Some(key), UnacknowledgedChangeEffect::Account(after)) => {
                        LinearizabilityModelStep::Changed(key, after)
                    }
                    (Some(key), UnacknowledgedChangeEffect::Deleted(id)) => {
                        LinearizabilityModelStep::Deleted(key, Some(id))
                    }
                    (None, UnacknowledgedChangeEffect::Deleted(id)) => {
                        LinearizabilityModelStep::Deleted(ModelAccountIdOrName::Id(id), None)
                    }
                }
            })
        }
        (_, TestClientResponse::Unavailable { unknown: false }) => None,
        // The answer does not match the type of the request. It becomes a step that the sequential
        // model never allows, so the check fails.
        (_, TestClientResponse::Account { account, .. }) => {
            Some(LinearizabilityModelStep::Changed(
                ModelAccountIdOrName::Name(String::new()),
                account.clone(),
            ))
        }
        (
            _,
            TestClientResponse::Deleted { .. }
            | TestClientResponse::Members { .. }
            | TestClientResponse::Directory { .. }
            | TestClientResponse::Level { .. },
        ) => Some(LinearizabilityModelStep::Deleted(
            ModelAccountIdOrName::Name(String::new()),
            None,
        )),
    };
    let time = |moment: u64| i64::try_from(moment).unwrap_or(i64::MAX);
    Some(porcupine_rs::Operation {
        client_id: None,
        call_time: time(operation.called_at),
        return_time: time(returned),
        op: step?,
        metadata: None,
    })
}

fn rejected(
    asked: &TestClientRequest,
    reason: &Reason,
    keeps: bool,
) -> Option<LinearizabilityModelStep> {
    match (reason, asked) {
        // Skips this refusal: the username may be reserved for its last owner, and only the
        // replay of the committed log can check reservations.
        (Reason::LoginNameTaken, _) if keeps => None,
        (
            Reason::AccountNotFound,
            TestClientRequest::Rename { account, .. }
            | TestClientRequest::Delete { account, .. }
            | TestClientRequest::Edit { account, .. }
            | TestClientRequest::SetPassword { account, .. }
            | TestClientRequest::LogIn { account, .. }
            | TestClientRequest::LookUp { account, .. },
        ) => Some(LinearizabilityModelStep::NotFound(
            ModelAccountIdOrName::from_selector(account),
        )),
        (Reason::WrongPassword, TestClientRequest::LogIn { account, .. }) => Some(
            LinearizabilityModelStep::LoginRefused(ModelAccountIdOrName::from_selector(account)),
        ),
        (
            Reason::LoginNameTaken,
            TestClientRequest::Create {
                login_name: username,
                ..
            },
        ) => Some(LinearizabilityModelStep::NameTaken(
            None,
            username.login_name.as_str().to_owned(),
        )),
        (Reason::LoginNameTaken, TestClientRequest::Rename { account, to, .. }) => {
            Some(LinearizabilityModelStep::NameTaken(
                Some(ModelAccountIdOrName::from_selector(account)),
                to.login_name.as_str().to_owned(),
            ))
        }
        // The replay of the committed log checks rejections that concern the request id.
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use quorid_directory::{Revision, Username};

    use super::*;
    use crate::operation::UsernameWithAlternateSpelling;

    /// A history of client operations that a unit test specifies directly.
    #[derive(Default)]
    struct ScriptedTestHistory(Vec<RecordedClientOperation>);

    impl ScriptedTestHistory {
        fn add(
            &mut self,
            asked: TestClientRequest,
            answer: TestClientResponse,
            from: u64,
            to: u64,
        ) -> &mut Self {
            self.0.push(RecordedClientOperation {
                client: String::new(),
                login: None,
                request: asked,
                cell: 0,
                called_at: from,
                returned_at: to,
                returned_ms: to,
                committed: u64::MAX,
                answer,
            });
            self
        }

        fn wrong(&self) -> Vec<String> {
            check(&self.0, |_| None, None)
        }
    }

    fn request(number: u64) -> RequestId {
        RequestId::new(Revision(0), number)
    }

    fn name(text: &str) -> UsernameWithAlternateSpelling {
        UsernameWithAlternateSpelling {
            login_name: Username::parse(text).unwrap(),
            spelled: text.to_owned(),
        }
    }

    fn account(id: &str, username: &str, version: &str) -> AccountOrGroupSeenByTestClient {
        AccountOrGroupSeenByTestClient {
            id: id.to_owned(),
            login_name: username.to_owned(),
            real_name: "Somebody".to_owned(),
            version: version.to_owned(),
            attributes: BTreeMap::new(),
        }
    }

    fn create(text: &str) -> TestClientRequest {
        TestClientRequest::Create {
            request: request(1),
            login_name: name(text),
            real_name: "Somebody".to_owned(),
            numbered: false,
        }
    }

    fn rename(from: &str, to: &str) -> TestClientRequest {
        TestClientRequest::Rename {
            request: request(2),
            account: TestRequestAccountSelector::Name(name(from)),
            to: name(to),
        }
    }

    fn delete(text: &str) -> TestClientRequest {
        TestClientRequest::Delete {
            request: request(3),
            account: TestRequestAccountSelector::Name(name(text)),
        }
    }

    fn look(text: &str, freshness: TestClientReadConsistency) -> TestClientRequest {
        TestClientRequest::LookUp {
            account: TestRequestAccountSelector::Name(name(text)),
            freshness,
        }
    }

    fn told(account: &AccountOrGroupSeenByTestClient) -> TestClientResponse {
        TestClientResponse::Account {
            account: account.clone(),
            revision: 0,
        }
    }

    fn rejected(reason: Reason) -> TestClientResponse {
        TestClientResponse::Rejected {
            reason,
            revision: 0,
        }
    }

    const LOST: TestClientResponse = TestClientResponse::Unavailable { unknown: true };

    #[test]
    fn one_thing_after_the_other_is_linear() {
        let (ana, ema) = (account("1", "ana", "a"), account("1", "ema", "b"));
        let mut history = ScriptedTestHistory::default();
        history
            .add(create("ana"), told(&ana), 1, 2)
            .add(create("ana"), rejected(Reason::LoginNameTaken), 3, 4)
            .add(rename("ana", "ema"), told(&ema), 5, 6)
            .add(
                look("ana", TestClientReadConsistency::Linearizable),
                rejected(Reason::AccountNotFound),
                7,
                8,
            )
            .add(
                look("ema", TestClientReadConsistency::Linearizable),
                told(&ema),
                9,
                10,
            )
            .add(
                delete("ema"),
                TestClientResponse::Deleted { revision: 0 },
                11,
                12,
            );
        assert_eq!(history.wrong(), Vec::<String>::new());
    }

    #[test]
    fn a_stale_answer_is_linear_only_where_it_was_asked_for() {
        let ana = account("1", "ana", "a");
        let mut stale = ScriptedTestHistory::default();
        stale.add(create("ana"), told(&ana), 1, 2).add(
            look("ana", TestClientReadConsistency::Stale),
            rejected(Reason::AccountNotFound),
            3,
            4,
        );
        assert_eq!(stale.wrong(), Vec::<String>::new());
        stale.add(
            look("ana", TestClientReadConsistency::Linearizable),
            rejected(Reason::AccountNotFound),
            5,
            6,
        );
        assert_eq!(stale.wrong().len(), 1);
    }

    #[test]
    fn answers_at_the_same_time_may_come_in_any_order() {
        let ana = account("1", "ana", "a");
        let mut history = ScriptedTestHistory::default();
        history
            .add(create("ana"), told(&ana), 1, 4)
            .add(
                look("ana", TestClientReadConsistency::Linearizable),
                told(&ana),
                2,
                3,
            )
            .add(
                look("ana", TestClientReadConsistency::Linearizable),
                told(&ana),
                5,
                6,
            );
        assert_eq!(history.wrong(), Vec::<String>::new());
    }

    #[test]
    fn two_accounts_of_one_name_are_not_linear() {
        let (one, two) = (account("1", "ana", "a"), account("2", "ema", "b"));
        let renamed = account("2", "ana", "c");
        let mut history = ScriptedTestHistory::default();
        history
            .add(create("ana"), told(&one), 1, 2)
            .add(create("ema"), told(&two), 3, 4)
            .add(rename("ema", "ana"), told(&renamed), 5, 6);
        assert_eq!(history.wrong().len(), 1);
    }

    #[test]
    fn a_uuid_that_changes_is_not_linear() {
        let mut history = ScriptedTestHistory::default();
        history
            .add(create("ana"), told(&account("1", "ana", "a")), 1, 2)
            .add(rename("ana", "ema"), told(&account("2", "ema", "b")), 3, 4);
        assert_eq!(history.wrong().len(), 1);
    }

    #[test]
    fn a_change_without_an_answer_counts_from_any_time_on_if_the_log_has_it() {
        let ana = account("1", "ana", "a");
        let mut history = ScriptedTestHistory::default();
        history
            .add(create("ana"), LOST, 1, 2)
            .add(
                look("ana", TestClientReadConsistency::Linearizable),
                rejected(Reason::AccountNotFound),
                3,
                4,
            )
            .add(
                look("ana", TestClientReadConsistency::Linearizable),
                told(&ana),
                5,
                6,
            );
        let made = |_| Some(UnacknowledgedChangeEffect::Account(ana.clone()));
        assert_eq!(check(&history.0, made, None), Vec::<String>::new());
        assert_eq!(history.wrong().len(), 1, "no log entry created the account");
    }

    #[test]
    fn only_a_request_with_a_key_may_take_effect_after_its_rejection() {
        let ana = account("1", "ana", "a");
        let key = RequestId::from_key("create ana").unwrap();
        for (request, violations) in [(key, 0), (request(1), 1)] {
            let create = TestClientRequest::Create {
                request,
                login_name: name("ana"),
                real_name: "Somebody".to_owned(),
                numbered: false,
            };
            let lookup = look("ana", TestClientReadConsistency::Linearizable);
            let mut history = ScriptedTestHistory::default();
            history
                .add(create, rejected(Reason::LoginNameTaken), 1, 2)
                .add(lookup, told(&ana), 3, 4);
            let effect = |_| Some(UnacknowledgedChangeEffect::Account(ana.clone()));
            assert_eq!(check(&history.0, effect, None).len(), violations);
        }
    }

    #[test]
    fn an_account_logs_in_unless_it_is_disabled() {
        let ana = account("1", "ana", "a");
        let mut disabled = account("1", "ana", "b");
        let value = vec!["true".to_owned()];
        disabled.attributes.insert("disabled".to_owned(), value);
        let log_in = || TestClientRequest::LogIn {
            account: TestRequestAccountSelector::Name(name("ana")),
            freshness: TestClientReadConsistency::Linearizable,
        };
        let edit = TestClientRequest::Edit {
            request: request(4),
            account: TestRequestAccountSelector::Name(name("ana")),
            attribute: "disabled",
            value: Some("true".to_owned()),
        };
        let kept_out = || rejected(Reason::WrongPassword);
        for (before, after, wrong) in [
            (told(&ana), kept_out(), 0),
            (told(&ana), told(&disabled), 1),
            (kept_out(), kept_out(), 1),
        ] {
            let mut history = ScriptedTestHistory::default();
            history
                .add(create("ana"), told(&ana), 1, 2)
                .add(log_in(), before, 3, 4)
                .add(edit.clone(), told(&disabled), 5, 6)
                .add(log_in(), after, 7, 8);
            assert_eq!(history.wrong().len(), wrong);
        }
    }

    #[test]
    fn a_name_that_is_free_is_not_taken() {
        let mut history = ScriptedTestHistory::default();
        history.add(create("ana"), rejected(Reason::LoginNameTaken), 1, 2);
        assert_eq!(history.wrong().len(), 1);
    }
}
