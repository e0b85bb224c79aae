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
mod events;
mod groups;
mod history;
mod model;
pub mod notifications;
mod permissions;
pub mod providers;
pub mod provisioning;
mod requests;
mod secret_fingerprint;
mod site;
mod sources;

use std::sync::Arc;

pub use self::{
    accounts::{
        Accounts,
        account_invitations::{
            AccountInvitations, InvitationCounts, InvitationEmail, InvitationList,
            InvitationOccasion, InvitationOutcome, InvitationQuery, ShownInvitation,
        },
        domain_change::DomainChange,
        inactivity::{InactiveAccount, InactivityReport},
        owner_notices::{CredentialChange, OwnerNotice},
        recipient::Recipient,
    },
    apps::{
        reports,
        sso::{
            ActiveGrant, AppIconChange, AuthenticatedClient, CurrentIssuer, ForwardAuth,
            GrantError, GrantRefusal, InvalidLoginPageAppearance, Issuer, LoginApi,
            LoginPageAppearanceChange, LoginRefusal, PendingDeviceLogin, Preview, PreviewRequest,
            Redemption, SamlError, SamlLogout, SignedBackchannelLogout, SiteUpdate, Sso, SsoApp,
            SsoAppListItem, SsoAvailability, SsoConfigurationOverview, SsoUpdate, SsoUpdateError,
            VerifiedCode,
        },
    },
    authentication::{
        Authenticator,
        factors::{
            AccountSecondFactors, BrowserStateAtLogin, Factors, ForeignCredentials, ImportError,
            ImportTarget, NewBrowserSession, PasskeyPrompt, PasswordLoginOutcome,
            RecoveryCodeTexts, SecondFactorAnswer, SecondFactorError, SecondFactorPrompt,
            SecondFactorReset, TotpEnrolment,
        },
        forgotten_passwords::PasswordResetLinkEmail,
        guard::FailedLoginCounts,
        password_links::PasswordResetLinkAccount,
        passwords::Passwords,
        recent_logins::{
            AllLogins, HourlyLogins, Interface, LoginCounts, LoginEntry, LoginFailure, LoginWay,
            Logins, RecentLogins,
        },
        sessions::{ActiveLogin, BrowserSessionTimeLimits, SessionUser, Sessions},
        tokens::{NewTokenWithSecret, TokenCreationRequest, TokenWithUsername, Tokens},
    },
    cluster::{
        Cluster, ClusterWatch, RevocationTimesByHolder, ServerReplacementRequest,
        ServerStateChecksums, ServerStatusWithChecksums, SettingValue,
        invitations::{
            Exchange, InvitationId, InvitationStatusForInvitee, Invitations, InviteCommandMessage,
            InviteeRequest,
        },
    },
    engine::{audit::Audit, keys::KeyedRequest},
    error::ServiceError,
    events::buffer::{Backlog, Batch, BufferCounts},
    events::{EventFeedPage, EventQuery, EventSearchPage, Events, VisibleEvent},
    groups::{
        GroupMember, Groups,
        delegation::{self, Delegation},
        memberships::{MemberRun, MembershipCursor},
        timed_members::{JoinObstacle, JoinableGroup},
    },
    history::{
        History,
        changes::{
            ChangeCategory, ChangeFilter, ChangePageLimits, ChangeSearch, ChangeSearchPage,
            ChangeSubject, ChangeSubscription, ChangeSubscriptionStart, DirectoryChangesPage,
            ObjectChangesPage, ObjectHistoryCursor, VisibleChange,
        },
        deleted::{ReservedUsername, VisibleTombstone},
    },
    model::{
        Objects,
        reading::{AccountCursor, GroupMemberCursor, ParentGroup, Reader, RunningDirectorySearch},
    },
    permissions::{Permissions, allowed_actions::AllowedObjectActions},
    requests::{
        AtRevision, Caller, ChangeRequest, CreateRequest, DeleteRequest, ListPage,
        LoginCredentials, ObjectWithParentGroups, PasswordChange, ReadConsistency,
        ReferencedAccount, VisibleObject,
    },
    secret_fingerprint::{hide_fingerprint, secret_fingerprint},
    site::{AcmeKeys, ClusterCertificates},
    sources::{BindOutcome, SourceClient, Sources},
};
use quorid_directory::Time;
use quorid_node::RaftNode;
pub use quorid_node::{
    ClusterMember, DiskShortage, ForwardResponse, ForwardedCall, Freshness, IfNotLeader,
    MembershipError, NotReady, ObservedCluster, PeerStatus, RaftRole, ServerStatus,
    ServerUnavailable, StateBackupReader, Timing,
};
use quorid_passwords::HashPool;
use quorid_runtime::{
    access::AccessMode,
    admission::Admission,
    http_client,
    seams::{Clock, RandomByteSource},
};
pub use quorid_state::EventLogExtent;
/// Error after a disk failure or a bug of the server.
pub use quorid_storage::Fault;
/// The rows of a backup.
pub use quorid_storage::{ROW_FORMATS, SnapshotChunk, SnapshotTotals};

use self::{apps::sso, cluster::invitations::OpenClusterInvitations};

/// Maximum size of the accounts on one page of a list, in bytes as stored. This is half of the
/// usual message limit of gRPC libraries, because the response also has attribute names and other
/// fields.
const PAGE_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Maximum number of objects that a search of the directory reads in one step. Between two steps,
/// other tasks run on the same thread.
const SCAN_STEP_MAX: usize = 1_000;

/// Entry point to the use cases. It holds what all features share, and hands out a handle for each
/// feature, such as [`sessions`](Self::sessions) or [`sso`](Self::sso). The fields of a feature's
/// state are private to its module.
pub struct DirectoryService {
    node: RaftNode,
    access: AccessMode,
    /// Whether accounts without a role may change their own usernames. With `AccessMode::Open`,
    /// they always may.
    self_rename: bool,
    admission: Admission,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn RandomByteSource>,

    accounts: accounts::State,
    audit: engine::audit::State,
    authentication: authentication::State,
    departures: provisioning::KnownDepartures,
    event_buffer: events::buffer::Buffer,
    history: history::State,
    invitations: OpenClusterInvitations,
    model: model::State,
    providers: providers::Remote,
    rechecks: provisioning::RecheckQueue,
    reports: reports::State,
    site: site::State,
    sources: sources::State,
    sso: sso::State,
    signer: sso::Signer,
}

impl DirectoryService {
    /// Creates the service, which offers its operations on top of a node of the Raft cluster.
    /// `http` calls providers.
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
        Self {
            accounts: accounts::State::default(),
            audit: engine::audit::State::default(),
            authentication: authentication::State::new(passwords, entropy.as_ref()),
            departures: provisioning::KnownDepartures::default(),
            rechecks: provisioning::RecheckQueue::default(),
            event_buffer: events::buffer::Buffer::new(),
            history: history::State::default(),
            invitations: OpenClusterInvitations::default(),
            model: model::State::default(),
            providers: providers::Remote::new(http),
            reports: reports::State::default(),
            site: site::State::default(),
            sources: sources::State::default(),
            sso: sso::State::default(),
            signer: sso::Signer::new(node.threads()),
            node,
            access,
            self_rename,
            admission: Admission::default(),
            clock,
            entropy,
        }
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
