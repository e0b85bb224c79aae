//! The rules of the Quorid directory, as pure functions: no I/O, no clock, no randomness.
//!
//! [`decide`] takes a [`StateView`] of the state and a [`Command`]. It returns the
//! [`CommandOutcome`] for the client and the [`StateChangeEvent`]s to store. Servers that store the
//! events of the same commands in the same order have identical states, byte for byte, because
//! times and ids are part of each command.
//!
//! Values are parsed once, where they enter the server ([`Username::parse`] and similar functions).
//! The parsed types are valid by construction.

mod accounts;
mod apps;
mod authentication;
mod engine;
pub mod events;
mod groups;
mod history;
mod model;
pub mod notifications;
mod permissions;
pub mod providers;
pub mod provisioning;
mod site;
mod sources;

pub use accounts::{
    account_invitation::{
        AccountInvitation, DeliveryOutcome, InvitationDelivery, InvitationFailure, InvitationLink,
        InvitationObstacle, InvitationStage, InvitationState, InvitationStep,
        cancellation_obstacle, invitation_obstacle,
    },
    account_type::AccountType,
    holds::{Hold, KEYCLOAK_SOURCE},
    inactivity::InactivityState,
    invitation::{INVITED_USERNAME_PREFIX, is_unused_invitation},
    last_login::should_store_login,
    login_alias::alias_key,
    name_confirmation::has_unconfirmed_name,
};
pub use apps::{
    access, admin_api,
    api::{ApiAccess, called_apis, exchangeable_scopes, grant_value},
    app::{self, is_api, is_app, is_oauth_client},
    assertion::Assertion,
    claim::{
        Source, Subject, attribute_claims, claim_path, claim_source, fill_template, filter_groups,
        stored_claim,
    },
    cli_client, client,
    grant::{
        AffectedAccounts, GrantState, InvalidGrant, OauthAppGrant, SweepCursor, ValidGrant,
        affected_accounts, check_grant, has_stale_logins, is_grant_valid,
    },
    levels, lifetime, options as app_options,
    rules::{STANDARD_CLAIMS, Violation},
    sso::{
        BackchannelLogout, LoginPageAppearance, NoticeSubject, SigningKeyRotationStep,
        SsoConfiguration, SsoSigningKey,
    },
};
pub use authentication::{
    factor::{
        FactorCredential, FirstPasskey, Import, ImportedAccount, ImportedCredentials, LoginMethod,
        LoginRequirement, NewSecondFactor, ProviderLogin, SecondFactorKind, SecondFactorLogin,
        SecondFactorProof, check_factor_change, has_confirmed_factor, has_credential,
        has_second_factor, is_newcomer,
    },
    methods::{LoginSupport, RecoveryGap, WorkingMethods},
    password::{ClearTextPassword, MalformedPasswordReason, PasswordContext, WeakPasswordReason},
    remedies::{Credential, Fate, Remedy},
    revocation::{HolderName, HolderRevocation},
    token::{
        AccessOrigin, AccountToken, AdminAccess, Creator, InvalidTokenId, NewAdminToken,
        NewTokenSpec, PresentedToken, TokenEffect, TokenId, TokenLabel, TokenPurpose, TokenScope,
        TokenSecret, TokenSecretDigest,
    },
};
#[cfg(feature = "model")]
pub use engine::memory::MemoryState;
#[doc(hidden)]
pub use engine::planted::{PlantedBug, is_planted};
#[cfg(feature = "planted-bugs")]
#[doc(hidden)]
pub use engine::planted::{plant, use_small_steps};
pub use engine::{
    command::{
        Command, GroupMemberEdits, HashChange, MembersOnlyChange, ObjectSelector, Operation,
        Principal, RequestFingerprint, TokenSelector,
    },
    deadline::{Deadline, DueTask},
    decide::{Decision, decide, decide_with, reject_above_level},
    destinations::is_same_origin,
    draft::Draft,
    event::{
        CommandOutcome, CommandReply, Effect, ObjectChangeKind, ObjectChangeSummary,
        StateChangeEvent,
    },
    impact::Impact,
    level::FeatureLevel,
    rejection::{Rejection, RejectionClass},
    view::{CLAIMED_ATTRIBUTES, HistoryRecordSummary, ObjectView, StateView},
};
pub use groups::{
    delegation,
    members::{DirectoryLimit, GroupMembership, all_groups_of},
    origins::{Origin, SourceMembers, origins_of},
    rule_set::{LazyRules, RuleSet},
    ruled_groups::{RulePass, RulePassKind},
    staged::{
        StagedChange, StagedChangeCommit, StagedChangeId, StagedChangePhase, StagedChangeStep,
    },
    timed_members::{
        EndChange, TemporaryJoin, TimedMembers, has_fresh_factor, latest_end, parse_reason,
    },
};
pub use history::{
    change_record::{
        AttributeValuesChange, ChangeRecord, ChangedGroup, ClosedApp, GroupMemberChange,
        ObjectStamps, PasswordEffect,
    },
    deleted::{
        ExpiringItem, Expiry, OwnershipReason, Tombstone, UsernameReservation, id_in_history,
    },
    keys::{KeyQueue, QueuedKey},
    recorded::{DirectoryRecord, DirectoryWideChange, HistoryRecord, SettingDiff},
    restore::Restore,
    retention::Retention,
    revert::Irreversible,
    versions::{
        DirectoryHistoryReader, last_record_of_deleted, object_at_version, object_in_first_answer,
    },
};
pub use model::{
    ChangeAuthor, ChangeMetadata, ClientAddress, CommonName, InvalidClientAddress,
    InvalidStoredHash, Revision, StoredHash, Time,
    definition::{AttributeProperties, Definition, InvalidAttributeDefinition},
    edit::{AttributeEdit, EditAction},
    filter::{
        InvalidRule, InvalidSearchFilter, KeyTerm, MemberRule, SearchFilter, Term, TermPosition,
        TextDerivation, WildcardTextPattern, key_variants, normalize_text, searchable_texts,
    },
    id::{
        InvalidIdempotencyKey, InvalidObjectId, InvalidRequestId, ObjectId, RequestEpoch, RequestId,
    },
    invalid_name::{CharacterError, InvalidNameReason, NameKind},
    name::{FullName, GroupName, Username},
    numbers::NUMBERS_FROM,
    object::{
        DirectoryObject, LoginBlock, ObjectKind, SchemaViolation, SearchKey, UniqueValueKey,
        is_posix_name,
    },
    reference::referenced_account,
    schema::*,
    spelling::aliases,
    syntax::{
        AttributeSyntax, DEFAULT_ID_TOKEN_LIFETIME_MS, IDENTITY_SCOPES, OauthSyntax, ValueError,
        duration_ms, token_lifetime_ms,
    },
    value::{AttributeValue, is_true},
};
pub use permissions::{
    Action, PasswordAction, Role, authorize, check_write_scope, groups_with_role,
    is_held_by_stranger, is_privileged,
    privacy::{UnknownAttributeCategory, VisibleAttributes},
    roles_in_use, roles_of,
};
pub use provisioning::secret_path::secret_path;
pub use site::{
    BackupSchedule, Bucket, BucketRole, FormerHost, Site, SiteEmail, SiteText,
    acme::{Acme, AcmeAccount, AcmeAttempts, AcmeOrder, AcmeSettings, PublicCertificate},
    certificates::{AdminCertificate, Certificates, Expiring, Renewals, SealedKey, SentWarning},
    color::RgbColor,
    settings::{DirectorySetting, InvalidSetting, SettingChange, SettingValueUnit},
};
pub use sources::{
    LdapSource, PasswordSource, SourceRun, SourceSettings, SourceStep, SyncRequest, SyncSource,
    is_source, lacks_stored_password,
};
