//! The client of a cluster, and its calls about accounts.
//!
//! A call's `plan` has its routing and time limits, and its `trail` records its failed tries. A
//! client's *session* is not a login: it tracks the revisions that the client has seen. The last
//! argument of `Client::plan` says whether the call is a write.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{Stream, stream};
use prost_types::FieldMask;
use tokio::{task::AbortHandle, time::Instant};
use tonic::Code;
use uuid::Uuid;

use crate::{
    AccountName, ClientConfig, Credentials, DeleteAccount, Endpoint, Error, InvalidServer,
    LocalServer, NewAccount, Password, PasswordChange, Read, Reason, Rejected, TcpConnector,
    UpdateAccount,
    apps::reports::Draft,
    proto::{
        Account, AccountKinds, CheckPasswordRequest, CreateAccountRequest, DeleteAccountRequest,
        GetAccountRequest, GetClusterRequest, ListAccountsRequest, ListAccountsResponse,
        UpdateAccountRequest, ValidateRequest, ValidateResponse,
        validate_request::Request as Change,
    },
    transport::{
        connection::ServerDialer,
        leader::LeaderFinder,
        request_id::{WithLateId, new_request_id},
        retries::{
            CallRoutingAndRetryPolicy, CallTargetServers, FailedCallTries, RetryingRpcSender,
        },
        rpc::{AnyRequest, RpcRequest, SHORT_PAGE, WriteRequest},
        session::RevisionsSeenByClient,
        watch::watch_elections,
    },
};

/// A client of one cluster. Clones are cheap. They share connections, the known servers and leader,
/// and the highest revision that any of them has seen.
#[derive(Clone)]
pub struct Client {
    pub(crate) inner: Arc<ApiClientInner>,
    pub(crate) deadline: Duration,
    session: Arc<RevisionsSeenByClient>,
    /// Whether a server validates each change instead of making it.
    validates_only: bool,
    /// If set, changes are added to this draft instead of being made. Independent of
    /// `validates_only`: with either or both, the client [changes nothing](Self::is_dry_run).
    draft: Option<Draft>,
}

pub(crate) struct ApiClientInner {
    pub(crate) caller: RetryingRpcSender,
    pub(crate) attempt_timeout: Duration,
    /// See [`ClientConfig::any_server`].
    any_server: bool,
    uses_read_leases: AtomicBool,
    /// The task that watches for elections, once a call has started it.
    watch: OnceLock<AbortHandle>,
}

impl Client {
    /// Creates a client. The client connects to a server at the first call, which must be made in a
    /// tokio runtime.
    pub fn new(config: ClientConfig) -> Result<Self, Error> {
        Self::with_local_server(config, None)
    }

    /// Creates a client for a server's calls to itself. They are retried as any others, for example
    /// during an election.
    #[doc(hidden)]
    pub fn local(server: Arc<dyn LocalServer>) -> Self {
        // Long enough for an election, and shorter than the time limit of a browser's request.
        const DEADLINE: Duration = Duration::from_secs(20);
        let config = ClientConfig {
            any_server: true,
            deadline: DEADLINE,
            // No connection can break, so a slow response only means that the server is busy.
            attempt_timeout: DEADLINE,
            ..ClientConfig::new(["this-server:1"])
        };
        Self::with_local_server(config, Some(server)).expect("the address is valid")
    }

    fn with_local_server(
        config: ClientConfig,
        local: Option<Arc<dyn LocalServer>>,
    ) -> Result<Self, Error> {
        if config.servers.is_empty() {
            return Err(Error::InvalidServer(InvalidServer {
                address: String::new(),
                reason: "no server configured",
            }));
        }
        let seeds = config.servers.iter().map(|text| text.parse());
        let seeds = seeds.collect::<Result<Vec<Endpoint>, InvalidServer>>()?;
        let dialer = Arc::new(ServerDialer {
            connector: config.connector.unwrap_or_else(|| Arc::new(TcpConnector)),
            tls: config.tls,
            refuse_if_not_leader: !config.any_server,
            authorization: config.credentials.as_ref().map(Credentials::to_header),
            connect_timeout: config.connect_timeout,
            keep_alive_interval: config.keep_alive_interval,
            keep_alive_timeout: config.keep_alive_timeout,
            pings: Default::default(),
            connections_per_server: config.connections_per_server,
        });
        Ok(Self {
            inner: Arc::new(ApiClientInner {
                caller: RetryingRpcSender {
                    finder: Arc::new(LeaderFinder::new(seeds, dialer)),
                    on_delay: config.on_delay,
                    local,
                },
                attempt_timeout: config.attempt_timeout,
                any_server: config.any_server,
                uses_read_leases: AtomicBool::new(false),
                watch: OnceLock::new(),
            }),
            deadline: config.deadline,
            session: Arc::default(),
            validates_only: false,
            draft: None,
        })
    }

    /// Returns the same client with another deadline. The deadline limits each call including its
    /// retries.
    pub fn with_deadline(&self, deadline: Duration) -> Self {
        Self {
            deadline,
            ..self.clone()
        }
    }

    /// Returns a client that shares the connections of this one but has seen no revisions yet. So
    /// its reads with [`Read::Session`] need not include changes that this client has read or made.
    pub fn with_new_session(&self) -> Self {
        Self {
            session: Arc::default(),
            ..self.clone()
        }
    }

    /// Lets servers answer [`Read::Linearizable`] by their read leases, for this client and all its
    /// clones.
    ///
    /// Such a read still sees every acknowledged change, but may miss the latest logins. Two reads
    /// may disagree about a change that is not acknowledged yet. With [`ClientConfig::any_server`],
    /// it need not go to the leader.
    pub fn use_read_leases(&self) {
        self.inner.uses_read_leases.store(true, Ordering::Relaxed);
    }

    /// Returns the field `read` of a request for [`call`](Self::call).
    pub fn read_options(&self, read: Read) -> crate::proto::ReadOptions {
        let mut options = read.options(self.session_revision());
        if read == Read::Linearizable && self.inner.uses_read_leases.load(Ordering::Relaxed) {
            options.set_consistency(crate::proto::Consistency::Leased);
        }
        options
    }

    /// Returns a client that changes nothing. Its calls that create, change or delete accounts and
    /// groups are only validated by the server: they fail as the change itself would, or return the
    /// object as it would be after the change, without an etag, and without the id of a new object.
    /// A reset of second factors is validated too. All other changes fail with the code
    /// [`Unimplemented`](crate::Code::Unimplemented).
    pub fn dry_run(&self) -> Self {
        Self {
            validates_only: true,
            ..self.clone()
        }
    }

    /// Returns a client that changes nothing, and adds its changes to a draft for
    /// [`preview_access`](Self::preview_access). It takes the same changes as a [dry
    /// run](Self::dry_run).
    ///
    /// If this client makes dry runs, each change is still validated on its own. Otherwise it sends
    /// nothing and returns empty objects, so a change may refer to an object that an earlier one
    /// creates.
    pub fn drafting(&self, draft: &Draft) -> Self {
        Self {
            draft: Some(draft.clone()),
            ..self.clone()
        }
    }

    /// Returns a client that changes nothing and validates nothing. It adds its changes to this
    /// client's [draft](Self::drafting), if there is one. A dry run uses it for a change that
    /// depends on an earlier one.
    pub fn unvalidated(&self) -> Self {
        Self {
            validates_only: false,
            draft: Some(self.draft.clone().unwrap_or_default()),
            ..self.clone()
        }
    }

    /// Whether this client changes nothing, because [`dry_run`](Self::dry_run) or
    /// [`drafting`](Self::drafting) returned it.
    pub fn is_dry_run(&self) -> bool {
        self.validates_only || self.draft.is_some()
    }

    /// Returns an account without its groups and its last login. Attributes that the client may not
    /// see are omitted.
    pub async fn get_account(&self, name: &AccountName, read: Read) -> Result<Account, Error> {
        self.account(name, false, read).await
    }

    /// Returns an account with the names of the groups that it is a member of, and the day of its
    /// last login. Data that the client may not see is omitted.
    pub async fn get_account_with_groups(
        &self,
        name: &AccountName,
        read: Read,
    ) -> Result<Account, Error> {
        self.account(name, true, read).await
    }

    async fn account(
        &self,
        name: &AccountName,
        with_groups: bool,
        read: Read,
    ) -> Result<Account, Error> {
        let request = GetAccountRequest {
            name: name.to_string(),
            read: Some(self.read_options(read)),
            with_groups,
        };
        self.read(read, request).await
    }

    /// Returns one page of accounts in the order of their ids. `page_size`: maximum number of
    /// accounts, 0 for the server's default. `page_token`: `next_page_token` of the previous page,
    /// empty for the first page.
    pub async fn list_accounts(
        &self,
        page_size: u32,
        page_token: &str,
        read: Read,
    ) -> Result<ListAccountsResponse, Error> {
        let kinds = AccountKinds::Unspecified;
        self.page_of_accounts(page_size, page_token, kinds, "", read)
            .await
    }

    async fn page_of_accounts(
        &self,
        page_size: u32,
        page_token: &str,
        kinds: AccountKinds,
        filter: &str,
        read: Read,
    ) -> Result<ListAccountsResponse, Error> {
        let request = ListAccountsRequest {
            filter: filter.to_owned(),
            kinds: kinds.into(),
            page_size: page_size.try_into().unwrap_or(i32::MAX),
            page_token: page_token.to_owned(),
            read: Some(self.read_options(read)),
            with_last_login: false,
        };
        self.read(read, request).await
    }

    /// Streams all accounts in the order of their ids. The stream reads page by page, with the
    /// client's deadline for each page, and ends at the first error.
    pub fn accounts(
        &self,
        read: Read,
    ) -> impl Stream<Item = Result<Account, Error>> + Send + use<> {
        self.accounts_where("", read)
    }

    /// Streams the accounts that match a filter, such as `department=Sales and not title=*`, in the
    /// same way as [`accounts`](Self::accounts). docs/reference/attributes.md describes the filter
    /// syntax.
    pub fn accounts_where(
        &self,
        filter: &str,
        read: Read,
    ) -> impl Stream<Item = Result<Account, Error>> + Send + use<> {
        self.accounts_of(AccountKinds::Unspecified, filter, read)
    }

    /// Streams the accounts of the given kinds that match a filter, in the same way as
    /// [`accounts_where`](Self::accounts_where).
    pub fn accounts_of(
        &self,
        kinds: AccountKinds,
        filter: &str,
        read: Read,
    ) -> impl Stream<Item = Result<Account, Error>> + Send + use<> {
        let filter = filter.to_owned();
        pages(self.clone(), move |client, token| {
            let filter = filter.clone();
            // A search asks for a short first page: most searches find few accounts, and only short
            // pages can use the connection's shared request stream.
            let page_size = if token.is_empty() && !filter.is_empty() {
                SHORT_PAGE.cast_unsigned()
            } else {
                0
            };
            async move {
                let page = client
                    .page_of_accounts(page_size, &token, kinds, &filter, read)
                    .await?;
                Ok((page.accounts, page.next_page_token))
            }
        })
    }

    /// Creates an account and returns it with the id that the server assigned.
    pub async fn create_account(&self, account: NewAccount) -> Result<Account, Error> {
        self.write(creation(account)).await
    }

    /// Changes an account and returns the account after the change.
    pub async fn update_account(&self, change: UpdateAccount) -> Result<Account, Error> {
        let password_changes = change.password != PasswordChange::Keep;
        let (new_password, new_password_hash) = match change.password {
            PasswordChange::Set(password) => (Some(password), None),
            PasswordChange::SetHash(hash) => (None, Some(hash)),
            PasswordChange::Keep | PasswordChange::Remove => (None, None),
        };
        let paths = [
            ("login_name", change.login_name.is_some()),
            ("real_name", change.real_name.is_some()),
            ("password", password_changes),
        ];
        let paths = paths.into_iter().filter(|(_, changes)| *changes);
        let request = UpdateAccountRequest {
            account: Some(Account {
                name: change.account.to_string(),
                etag: change.etag.unwrap_or_default(),
                login_name: change.login_name.unwrap_or_default(),
                real_name: change.real_name.unwrap_or_default(),
                ..Account::default()
            }),
            update_mask: Some(FieldMask {
                paths: paths.map(|(path, _)| path.to_owned()).collect(),
            }),
            current_password: clear_text(change.current_password),
            new_password: clear_text(new_password),
            new_password_hash: clear_text(new_password_hash),
            request_id: request_id(change.request_id),
            edits: change.edits,
        };
        self.write(request).await
    }

    /// Deletes an account. For a limited time, [`restore`](Self::restore) can restore it.
    pub async fn delete_account(&self, removal: DeleteAccount) -> Result<(), Error> {
        let request = DeleteAccountRequest {
            name: removal.account.to_string(),
            etag: removal.etag.unwrap_or_default(),
            current_password: clear_text(removal.current_password),
            request_id: request_id(removal.request_id),
        };
        self.write(request).await
    }

    /// Checks a password and returns the account to which it belongs. A wrong password is a
    /// [`Rejected`](crate::Error::Rejected) with reason `WRONG_PASSWORD`.
    pub async fn check_password(
        &self,
        name: &AccountName,
        password: &Password,
        read: Read,
    ) -> Result<Account, Error> {
        let request = CheckPasswordRequest {
            name: name.to_string(),
            password: password.reveal().to_owned(),
            read: Some(self.read_options(read)),
        };
        self.read(read, request).await
    }

    /// Highest revision in any response to this client and its clones; 0 before the first response.
    /// The revision is a number that grows with every change of the directory. At this revision,
    /// the directory contains everything that they have read or written.
    pub fn session_revision(&self) -> u64 {
        self.session.revision()
    }

    /// Revision in the latest response to this client and its clones; 0 before the first response.
    /// After a stale read it can be lower than [`session_revision`](Self::session_revision).
    pub fn last_revision(&self) -> u64 {
        self.session.last()
    }

    /// Raises the highest revision that this client has seen to one that was seen elsewhere, for
    /// example by another process. Later reads with [`Read::Session`] see at least that revision.
    pub fn raise_session_revision(&self, revision: u64) {
        self.session.raise(revision);
    }

    /// Creates a request id for a later change. The caller can store the id first and repeat the
    /// change after a crash without making it twice. The id contains the directory's revision, so
    /// this asks a server unless one has just answered.
    pub async fn fresh_request_id(&self) -> Result<Uuid, Error> {
        if !self.session.is_fresh() {
            let plan = self.plan(CallTargetServers::Any, false);
            self.call_by_plan(&plan, GetClusterRequest {}).await?;
        }
        Ok(self.new_request_id())
    }

    /// Like [`fresh_request_id`](Self::fresh_request_id), but with the highest revision that the
    /// client has seen. If the client is new or was idle for long, a server may refuse the id as
    /// expired.
    pub fn new_request_id(&self) -> Uuid {
        new_request_id(self.session_revision())
    }

    /// Addresses of the cluster's members, or the configured addresses while the members are
    /// unknown.
    pub fn known_servers(&self) -> Vec<String> {
        self.inner.caller.finder.addresses()
    }

    pub(crate) async fn read<R: RpcRequest>(
        &self,
        read: Read,
        request: R,
    ) -> Result<R::Answer, Error> {
        let target = match read {
            Read::Linearizable => CallTargetServers::Leader,
            Read::AtLeast(_) | Read::Session | Read::Stale => CallTargetServers::Any,
        };
        let plan = self.plan(target, false);
        self.call_by_plan(&plan, request).await
    }

    /// Sends a change with the default time limits. See [`write_by_plan`](Self::write_by_plan).
    pub(crate) async fn write<R: WriteRequest>(&self, request: R) -> Result<R::Answer, Error> {
        let plan = self.plan(CallTargetServers::Leader, true);
        self.write_by_plan(plan, request).await
    }

    /// Sends a change with the time limits of `plan`, or only validates it if this client makes dry
    /// runs.
    pub(crate) async fn write_by_plan<R: WriteRequest>(
        &self,
        mut plan: CallRoutingAndRetryPolicy,
        mut request: R,
    ) -> Result<R::Answer, Error> {
        if self.is_dry_run()
            && let Some(change) = request.validation()
        {
            return self.simulate::<R>(change).await;
        }

        // A dry run of a change that cannot be validated continues here, and `send` rejects it.
        let mut trail = FailedCallTries::default();
        // A request id that the caller chose is never replaced.
        if !request.request_id().is_empty() {
            return self.call_with_trail(&plan, request, &mut trail).await;
        }

        // Generate the request id, and retry once with another if the server rejects the revision
        // in it. That is safe only if no earlier try may have been executed: under a new id, the
        // change could be made twice.
        let begun = Instant::now();
        // `WithLateId` delays the choice of the ID until the session has a recent revision.
        let with_late_id = WithLateId::new(&request, &self.session);
        let result = self.send(&plan, &with_late_id, &mut trail).await;
        let replacement_id = match &result {
            Err(Error::Rejected(refused)) if !trail.outcome_unknown => self.replacement_id(refused),
            Ok(_) | Err(_) => None,
        };
        let Some(id) = replacement_id else {
            return result;
        };
        *request.request_id() = id.to_string();
        plan.deadline = plan.deadline.saturating_sub(begun.elapsed());
        self.call_with_trail(&plan, request, &mut trail).await
    }

    /// Takes the place of a write in a dry run: validates the change, drafts it, or both.
    async fn simulate<R: WriteRequest>(&self, change: Change) -> Result<R::Answer, Error> {
        let answer = if self.validates_only {
            self.validate::<R>(change.clone()).await?
        } else {
            R::Answer::default()
        };
        if let Some(draft) = &self.draft {
            draft.add(change);
        }
        Ok(answer)
    }

    /// Asks a server to validate a change without making it (a dry run).
    async fn validate<R: WriteRequest>(&self, change: Change) -> Result<R::Answer, Error> {
        let request = ValidateRequest {
            request: Some(change),
        };
        let ValidateResponse { result } = self.read(Read::Linearizable, request).await?;
        result
            .and_then(R::validated)
            .ok_or_else(|| unimplemented("the server validated a different type of change"))
    }

    /// Creates a new request id for a request that a server refused only because of its id. `None`
    /// if the refusal had another reason.
    fn replacement_id(&self, refused: &Rejected) -> Option<Uuid> {
        if !refused.has_wrong_revision() {
            return None;
        }
        // The revision in the request id was too old, or too high because the directory was
        // restored from a backup. The error contains the directory's current revision.
        let seen = refused.directory_revision();
        Some(new_request_id(seen.unwrap_or(self.session_revision())))
    }

    /// Returns the default routing and time limits of a call. `write` says whether the call changes
    /// data, so that a lost response leaves its outcome unknown. With
    /// [`ClientConfig::any_server`], a call for the leader goes to any server, which forwards it.
    pub(crate) fn plan(&self, target: CallTargetServers, write: bool) -> CallRoutingAndRetryPolicy {
        CallRoutingAndRetryPolicy {
            target: if self.inner.any_server && matches!(target, CallTargetServers::Leader) {
                CallTargetServers::Any
            } else {
                target
            },
            write,
            repeatable: true,
            attempt_timeout: self.inner.attempt_timeout,
            deadline: self.deadline,
            session: self.session.clone(),
        }
    }

    /// Sends a change that has no request id, because making it twice does no harm.
    pub(crate) async fn write_without_id<R: RpcRequest>(
        &self,
        request: R,
    ) -> Result<R::Answer, Error> {
        let plan = self.plan(CallTargetServers::Leader, true);
        self.call_by_plan(&plan, request).await
    }

    /// Like [`write_without_id`](Self::write_without_id), for a change that may take seconds.
    pub(crate) async fn long_write<R: RpcRequest>(&self, request: R) -> Result<R::Answer, Error> {
        let plan = self.long_call_plan(CallTargetServers::Leader, true);
        self.call_by_plan(&plan, request).await
    }

    /// Asks the leader for an answer that may take seconds, such as a report.
    pub(crate) async fn long_read<R: RpcRequest>(&self, request: R) -> Result<R::Answer, Error> {
        let plan = self.long_call_plan(CallTargetServers::Leader, false);
        self.call_by_plan(&plan, request).await
    }

    /// Sends a request with retries. Unlike [`write`](Self::write), it neither generates a request
    /// id nor makes a dry run.
    pub(crate) async fn call_by_plan<R: RpcRequest>(
        &self,
        plan: &CallRoutingAndRetryPolicy,
        request: R,
    ) -> Result<R::Answer, Error> {
        self.send(plan, &request, &mut FailedCallTries::default())
            .await
    }

    /// Like [`call_by_plan`](Self::call_by_plan), but records the failed tries in `trail`.
    pub(crate) async fn call_with_trail<R: RpcRequest>(
        &self,
        plan: &CallRoutingAndRetryPolicy,
        request: R,
        trail: &mut FailedCallTries,
    ) -> Result<R::Answer, Error> {
        self.send(plan, &request, trail).await
    }

    /// Sends a request whose response has the type `A`.
    async fn send<A: 'static>(
        &self,
        plan: &CallRoutingAndRetryPolicy,
        request: &dyn AnyRequest,
        trail: &mut FailedCallTries,
    ) -> Result<A, Error> {
        if self.is_dry_run() && plan.write {
            return Err(unimplemented(
                "this change cannot be validated without making it",
            ));
        }
        // The first call starts the task that watches for elections.
        self.inner.watch();
        let answer = self.inner.caller.call(plan, request, trail).await?;
        Ok(*answer.downcast().expect("the answer to this request"))
    }
}

/// Streams the items of a paged list. `fetch` gets a clone of the client and a page token. It
/// returns the items of that page with the next token, which is empty after the last page.
pub(crate) fn pages<T, F>(
    client: Client,
    mut fetch: impl FnMut(Client, String) -> F + Send,
) -> impl Stream<Item = Result<T, Error>> + Send
where
    T: Send,
    F: Future<Output = Result<(Vec<T>, String), Error>> + Send,
{
    let fetch = move |token| fetch(client.clone(), token);
    // `page` has the items that are not yielded yet. `token` selects the next page: it is empty for
    // the first page, and `None` after the last.
    let state = (fetch, VecDeque::new(), Some(String::new()));
    stream::try_unfold(state, |(mut fetch, mut page, mut token)| async move {
        loop {
            if let Some(item) = page.pop_front() {
                return Ok(Some((item, (fetch, page, token))));
            }
            let Some(page_token) = token.take() else {
                return Ok(None);
            };
            let (items, next_token) = fetch(page_token).await?;
            page = items.into();
            token = Some(next_token).filter(|token| !token.is_empty());
        }
    })
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("finder", &self.inner.caller.finder)
            .field("deadline", &self.deadline)
            .finish_non_exhaustive()
    }
}

impl ApiClientInner {
    /// Starts the task that watches for elections, if it does not run yet. The task ends when the
    /// last clone of the client is dropped.
    pub(crate) fn watch(&self) {
        if self.caller.local.is_some() {
            return;
        }
        self.watch.get_or_init(|| {
            let watch = watch_elections(self.caller.finder.clone(), self.attempt_timeout);
            tokio::spawn(watch).abort_handle()
        });
    }
}

impl Drop for ApiClientInner {
    fn drop(&mut self) {
        if let Some(watch) = self.watch.get() {
            watch.abort();
        }
    }
}

/// Builds the request that creates an account.
pub(crate) fn creation(account: NewAccount) -> CreateAccountRequest {
    CreateAccountRequest {
        account: Some(Account {
            login_name: account.login_name,
            real_name: account.real_name,
            kind: if account.service { "service" } else { "" }.to_owned(),
            attributes: account.attributes,
            ..Account::default()
        }),
        password: clear_text(account.password),
        password_hash: clear_text(account.password_hash),
        assign_posix_number: account.assign_posix_number,
        request_id: request_id(account.request_id),
    }
}

/// The password as a field of a request, where an empty string means that there is none.
fn clear_text(password: Option<Password>) -> String {
    password
        .map(|password| password.reveal().to_owned())
        .unwrap_or_default()
}

/// Creates an `Unimplemented` error, for example for a change that a dry run cannot validate.
fn unimplemented(problem: &str) -> Error {
    Error::Rejected(Rejected {
        code: Code::Unimplemented,
        reason: Reason::Unstated,
        message: problem.to_owned(),
        metadata: BTreeMap::new(),
    })
}

/// Text of a request id; empty if [`Client::write`] must create the id.
pub(crate) fn request_id(given: Option<Uuid>) -> String {
    given.map(|id| id.to_string()).unwrap_or_default()
}
