//! Use cases of the directory server: a write authenticates the client, creates a command and
//! proposes it to the Raft cluster; a read authenticates the client, waits for a fresh state and
//! reads it.
//!
//! The service layer uses only the types of `quorid-directory`. The front ends parse requests and
//! encode responses; `quorid-node` replicates the commands.
//!
//! This crate is internal: its public items may change in any version.

mod accounts;
mod apps;
mod authentication;
mod cluster;
mod engine;
mod error;
mod groups;
mod history;
mod model;
mod permissions;
pub mod providers;
pub mod provisioning;
mod requests;
mod secret_fingerprint;

use std::sync::{Arc, atomic::AtomicUsize};

/// Parameters and results of operations on the Raft cluster.
pub use accounts::dormancy::{DormancyReport, DormantAccount};
use parking_lot::Mutex;
use quorid_directory::Time;
use quorid_node::RaftNode;
pub use quorid_node::{
    ClusterMember, Freshness, IfNotLeader, MembershipError, NotReady, ObservedCluster, RaftRole,
    ServerStatus, ServerStatusForPeers, ServerUnavailable, StateBackupReader, Timing,
    VotersShortOfDiskSpace,
};
use quorid_passwords::HashPool;
use quorid_runtime::{
    access::AccessMode,
    admission::Admission,
    audit::AuditLineQueue,
    http_client,
    seams::{Clock, RandomByteSource},
    turns::FairSemaphore,
};
/// Error after a disk failure or a bug of the server.
pub use quorid_storage::Fault;
/// The rows of a backup.
pub use quorid_storage::{ROW_FORMATS, SnapshotChunk, SnapshotTotals};

pub use self::{
    accounts::{
        account_invitations::{
            AccountInvitations, InvitationCounts, InvitationList, InvitationMail,
            InvitationOutcome, InvitationQuery, ShownInvitation,
        },
        owner_notices::{CredentialChange, OwnerNotice},
    },
    apps::{
        reports,
        sso::{
            ActiveGrant, AppIconChange, AuthenticatedClient, CurrentIssuer, ForwardAuth,
            GrantError, GrantRefusal, InvalidLoginPageAppearance, Issuer, LoginApi,
            LoginPageAppearanceChange, LoginRefusal, PendingDeviceLogin, Preview, PreviewRequest,
            Redeemed, SamlError, SignedLogoutNotice, SiteUpdate, Sso, SsoApp, SsoAppListItem,
            SsoAvailability, SsoConfigurationOverview, SsoUpdate, SsoUpdateError, VerifiedCode,
        },
    },
    authentication::{
        factors::{
            AccountSecondFactors, BrowserStateAtLogin, Factors, ForeignCredentials, ImportError,
            ImportTarget, NewBrowserSession, PasskeyPrompt, PasswordLoginOutcome,
            RecoveryCodeTexts, SecondFactorAnswer, SecondFactorError, SecondFactorPrompt,
            SecondFactorReset, TotpEnrolment,
        },
        forgotten_passwords::PasswordResetLinkMail,
        guard::FailedLoginCounts,
        password_links::PasswordResetLinkAccount,
        recent_logins::{
            AllLogins, HourlyLogins, Interface, LoginCounts, LoginEntry, LoginFailure, LoginWay,
            Logins, RecentLogins,
        },
        sessions::{AllowedObjectActions, BrowserSessionTimeLimits, SessionUser},
        tokens::{NewTokenWithSecret, TokenCreationRequest, TokenWithLoginName},
    },
    cluster::{
        Cluster, ClusterWatch, RevocationTimesByHolder, ServerReplacementRequest,
        ServerStateChecksums, ServerStatusWithChecksums, SettingValue,
        invitations::{
            Exchange, InvitationId, InvitationStatusForInvitee, Invitations, InviteCommandMessage,
            PendingInviteeRequest,
        },
    },
    error::ServiceError,
    groups::{
        GroupMember, delegation,
        timed_members::{JoinObstacle, JoinableGroup},
    },
    history::{
        changes::{
            ChangePageLimits, ChangeSearch, ChangeSubscription, ChangeSubscriptionStart,
            DirectoryChangesPage, FoundChanges, ObjectChangesPage, ObjectHistoryCursor,
            VisibleChange,
        },
        deleted::{ReservedLoginName, VisibleTombstone},
    },
    model::reading::{
        AccountCursor, GroupMemberCursor, ParentGroup, Reader, RunningDirectorySearch,
    },
    requests::{
        AtRevision, Caller, ChangeRequest, CreateRequest, DeleteRequest, ListPage,
        LoginCredentials, ObjectWithParentGroups, PasswordChange, ReadConsistency,
        ReferencedAccount, VisibleObject,
    },
    secret_fingerprint::secret_fingerprint,
};
use self::{
    apps::sso,
    authentication::{
        by_token::TokenLastUseTimes, forgotten_passwords::PasswordResetRateLimiter,
        guard::PasswordGuessThrottle, logins::VerifiedLoginCache, recent_logins::LoginTable,
    },
    cluster::invitations::OpenClusterInvitations,
    engine::audit::RefusalAuditRateLimiter,
    model::reading::RecentListPositions,
};

/// Maximum size of the accounts on one page of a list, in bytes as stored. This is half of the
/// usual message limit of gRPC libraries, because the response also has attribute names and other
/// fields.
const PAGE_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Maximum number of objects that a search of the directory reads in one step. Between two steps,
/// other tasks run on the same thread.
const LOOKED_AT_MAX: usize = 1_000;

/// Operations of the directory server that the front ends offer to clients.
pub struct DirectoryService {
    node: RaftNode,
    access: AccessMode,
    /// Whether accounts without a role may change their own login names. With `AccessMode::Open`,
    /// they always may.
    self_rename: bool,
    passwords: Arc<HashPool>,
    guard: Arc<PasswordGuessThrottle>,
    logins: VerifiedLoginCache,
    token_uses: TokenLastUseTimes,
    login_table: Arc<Mutex<LoginTable>>,
    /// Time until which logins are not stored, because the cluster was too slow to store one.
    last_logins_paused_until: Mutex<Option<tokio::time::Instant>>,
    asked_for_mail: PasswordResetRateLimiter,
    invitations: OpenClusterInvitations,
    /// Number of clients that subscribe to changes of the directory at this server.
    watchers: Arc<AtomicUsize>,
    list_positions: Arc<RecentListPositions>,
    /// Queue for reports about the present access of one account.
    short_reports: FairSemaphore,
    /// Queue for all other reports.
    long_reports: FairSemaphore,
    /// Audit log. None if the audit log is disabled.
    audit: Option<Arc<AuditLineQueue>>,
    refusals: Mutex<RefusalAuditRateLimiter>,
    sso: sso::State,
    signer: sso::Signer,
    providers: providers::Remote,
    admission: Admission,
    /// Time of the last new object id in ms, and the number of earlier ids with that time.
    last_object_id: Mutex<(u64, u16)>,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn RandomByteSource>,
}

impl DirectoryService {
    /// Creates the service, which offers its operations on top of a node of the Raft cluster. `http` calls providers.
    #[must_use]
    pub fn new(
        node: RaftNode,
        access: AccessMode,
        self_rename: bool,
        passwords: HashPool,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn RandomByteSource>,
        http: http_client::Client,
    ) -> Self {
        let logins = VerifiedLoginCache::new(entropy.as_ref());
        let passwords = Arc::new(passwords);
        Self {
            signer: sso::Signer::new(node.threads()),
            node,
            access,
            self_rename,
            guard: Arc::new(PasswordGuessThrottle::new(Arc::clone(&passwords))),
            passwords,
            logins,
            token_uses: TokenLastUseTimes::default(),
            login_table: Arc::default(),
            last_logins_paused_until: Mutex::default(),
            asked_for_mail: PasswordResetRateLimiter::default(),
            invitations: OpenClusterInvitations::default(),
            watchers: Arc::default(),
            list_positions: Arc::default(),
            short_reports: FairSemaphore::of(1),
            long_reports: FairSemaphore::of(1),
            audit: None,
            refusals: Mutex::default(),
            sso: sso::State::default(),
            providers: providers::Remote::new(http),
            admission: Admission::default(),
            last_object_id: Mutex::default(),
            clock,
            entropy,
        }
    }

    /// Sets the audit log, to which the service writes all requests.
    #[must_use]
    pub fn with_audit_log(mut self, audit: Option<Arc<AuditLineQueue>>) -> Self {
        self.audit = audit;
        self
    }

    /// Returns the queues in which requests wait while this server is overloaded.
    #[must_use]
    pub fn admission(&self) -> &Admission {
        &self.admission
    }

    /// Returns the time on this server's clock.
    #[must_use]
    pub fn time(&self) -> Time {
        self.clock.now()
    }

    /// Returns random bytes, for encryption salts and for the ids of signed tokens.
    #[must_use]
    pub fn random_bytes<const N: usize>(&self) -> [u8; N] {
        let mut random = [0; N];
        self.entropy.fill(&mut random);
        random
    }
}
