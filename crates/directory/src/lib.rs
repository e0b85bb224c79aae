//! The rules of the Quorid directory, as pure functions: no I/O, no clock, no randomness.
//!
//! [`decide`] takes a [`StateView`] of the state and a [`Command`]. It returns the [`CommandOutcome`] for the client and
//! the [`StateChangeEvent`]s to store. Servers that store the events of the same commands in the same order have identical states,
//! byte for byte, because times and ids are part of each command.
//!
//! Values are parsed once, where they enter the server ([`LoginName::parse`] and similar functions). The parsed types
//! are valid by construction.

pub mod access;
mod account_invitation;
mod api;
mod assertion;
mod change_record;
mod claim;
pub mod client;
mod command;
mod deadline;
mod decide;
mod definition;
pub mod delegation;
mod deleted;
pub mod delivery;
mod dormancy;
mod draft;
mod edit;
mod event;
mod execute;
mod factor;
mod filter;
mod grant;
mod history;
mod id;
mod impact;
mod invalid_name;
mod invitation;
mod last_login;
mod level;
pub mod lifetime;
mod members;
#[cfg(feature = "model")]
mod memory;
mod model;
mod name;
mod name_confirmation;
mod numbers;
mod object;
mod password;
mod planted;
mod privacy;
mod profile;
pub mod provider;
mod recorded;
mod redaction;
mod reference;
mod rejection;
mod retention;
mod revert;
mod revocation;
mod rights;
mod rule_set;
mod ruled_groups;
mod schema;
mod secret_path;
mod settings;
mod site;
mod spelling;
mod sso;
mod staged;
mod suspended;
mod syntax;
mod timed_members;
mod token;
mod value;
mod view;

pub use account_invitation::{
    AccountInvitation, DeliveryOutcome, InvitationDelivery, InvitationFailure, InvitationLink,
    InvitationObstacle, InvitationStage, InvitationState, InvitationStep, cancellation_obstacle,
    invitation_obstacle,
};
pub use api::{ApiAccess, called_apis, exchangeable_scopes, grant_value, is_api, is_oauth_client};
pub use assertion::Assertion;
pub use change_record::{
    AttributeValuesChange, ChangeRecord, ClosedApp, GroupMemberChange, GroupWithChangedMembers,
    ObjectStamps, PasswordEffect,
};
pub use claim::{Source, Subject, attribute_claims, claim_path, fill_template, filter_groups};
pub use command::{
    Command, GroupMemberEditOperation, GroupMemberEdits, HashChange, ObjectSelector, Operation,
    Principal, RequestFingerprint, TokenSelector,
};
pub use deadline::{Deadline, DueTask};
pub use decide::{Decision, decide, decide_with, reject_above_level};
pub use definition::{AttributeProperties, Definition, InvalidAttributeDefinition};
pub use deleted::{ExpiringItem, Expiry, LoginNameReservation, OwnershipReason, Tombstone};
pub use dormancy::Dormancy;
pub use draft::Draft;
pub use edit::{AttributeEdit, EditAction};
pub use event::{
    CommandOutcome, CommandReply, Effect, ObjectChangeKind, ObjectChangeSummary, StateChangeEvent,
};
pub use factor::{
    FactorCredential, FirstPasskey, Import, ImportedAccount, ImportedCredentials, LoginMethod,
    LoginRequirement, NewSecondFactor, ProviderLogin, SecondFactorKind, SecondFactorLogin,
    SecondFactorProof, check_factor_change, has_confirmed_factor, has_credential,
    has_second_factor, is_newcomer,
};
pub use filter::{
    DerivedAttributeTextRule, InvalidRule, InvalidSearchFilter, MemberRule, SearchFilter,
    WildcardTextPattern,
};
pub use grant::{
    Concerned, GrantState, InvalidGrant, OauthAppGrant, SweepCursor, ValidGrant, check_grant,
    concerned_by, has_stale_logins, is_grant_valid,
};
pub use history::{
    DirectoryHistoryReader, last_record_of_deleted, object_at_version, object_in_first_answer,
};
pub use id::{InvalidObjectId, InvalidRequestId, ObjectId, RequestEpoch, RequestId};
pub use impact::Impact;
pub use invalid_name::{CharacterError, InvalidNameReason, NameKind};
pub use invitation::{INVITED_LOGIN_NAME_PREFIX, is_unused_invitation};
pub use last_login::should_store_login;
pub use level::FeatureLevel;
pub use members::{DirectoryLimit, GroupMembership, all_groups_of};
#[cfg(feature = "model")]
pub use memory::MemoryState;
pub use model::{
    ChangeAuthor, ChangeMetadata, ClientAddress, CommonName, InvalidClientAddress,
    InvalidStoredPasswordHash, Revision, StoredHash, Time,
};
pub use name::{GroupName, LoginName, RealName};
pub use name_confirmation::has_unconfirmed_name;
pub use numbers::NUMBERS_FROM;
pub use object::{
    AccountBar, DirectoryObject, ObjectKind, SchemaViolation, SearchKey, UniqueValueKey,
};
pub use password::{ClearTextPassword, MalformedPasswordReason, WeakPasswordReason};
#[doc(hidden)]
pub use planted::{PlantedBug, is_planted};
#[cfg(feature = "planted-bugs")]
#[doc(hidden)]
pub use planted::{plant, use_small_steps};
pub use privacy::{UnknownAttributeCategory, VisibleAttributes};
pub use recorded::{DirectoryWideChange, DirectoryWideHistoryRecord, HistoryRecord, SettingDiff};
pub use reference::referenced_account;
pub use rejection::Rejection;
pub use retention::Retention;
pub use revert::Irreversible;
pub use revocation::{HolderName, HolderRevocation};
pub use rights::{
    Action, PasswordAction, Role, authorize, is_held_by_stranger, is_privileged, roles_of,
};
pub use rule_set::{LazyRules, RuleSet};
pub use ruled_groups::RulePass;
pub use schema::{
    ACCESS_TOKEN_LIFETIME, ALLOWS_ENDPOINT_AUDIENCE, ALLOWS_REGISTRATION, API_ADDRESS, API_SCOPE,
    APP_ADDRESS, APP_NAME, ASKS_CONSENT, AttributeLabel, AttributeNumber, CALLS_API, CLAIM,
    CLIENT_ALIAS, CLIENT_FLOW, CLIENT_KEY, CLIENT_KEYS_ADDRESS, CONFIRMED_LOGIN_NAME,
    DEFAULT_HOME_PREFIX, DEFAULT_SCOPE, DEPARTMENT, DESCRIPTION, DISABLED, EXTERNAL_ID,
    FAMILY_NAME, FIXED_ROLE, FOLLOWS_CLAIM, FORMER_SUBJECT, GIVEN_NAME, GRANTS, GROUP_FILTER,
    GROUP_NAME, GROUP_PATH, HOME, ID_TOKEN_LIFETIME, LOCALE, LOGIN_NAME, LOGOUT_NOTICE_ADDRESS,
    LOGOUT_PATTERN, LOGOUT_URI, MACHINE_SUBJECT, MAIL, MANAGED_BY, MAPPED_CLAIM, MAY_JOIN,
    MIGRATED_STATE, MIGRATED_VALUES, NEEDS_DPOP, NEEDS_PKCE, NEEDS_PUSHED_REQUESTS,
    NEEDS_SECOND_FACTOR, OFFLINE_TOKEN_LIFETIME, OPEN_TO, OPENS_APP, OPTIONAL_SCOPE,
    OWNED_BY_GROUP, PHONE, PKCE_OPTIONAL, POSIX_NUMBER, PROVIDER_ADMITS, PROVIDER_CLIENT_ID,
    PROVIDER_CREATES, PROVIDER_ISSUER, PROVIDER_KEYS, PROVIDER_LINK, PROVIDER_LINKS_BY,
    PROVIDER_PRESET, PROVIDER_QUIRK, PROVIDER_SCOPE, PROVIDER_TRUSTED_AMR, PUBLIC_CLIENT,
    REAL_NAME, REDIRECT_PATTERN, REDIRECT_URI, REFRESH_TOKEN_LIFETIME, ROLE, ROLE_FILTER,
    ReadAccess, SAML_ATTRIBUTE, SAML_CONSUMER_INDEX, SAML_ENTITY, SAML_KEY, SAML_RELAY_STATE,
    SAML_REQUESTED_ATTRIBUTE, SAML_SCOPE, SAML_STRICT, SCIM_ADDRESS, SCIM_ADOPTS,
    SCIM_BRAKES_CREATION, SCIM_CLIENT_ID, SCIM_DELETES, SCIM_LACKS, SCIM_SCOPE, SCIM_TOKEN_ADDRESS,
    SCIM_USER_NAME, SECOND_FACTORS, SHARED_ROLE, SIGNING_ALGORITHM, SOURCE_ID, SSH_PUBLIC_KEY,
    STAFF_CLAIM, SUBJECT, Schema, SchemaAttribute, TOKEN_AUDIENCE, TOKEN_FORMAT, TRIED_LOGOUT_URI,
    TRIED_REDIRECT_URI, UnknownAttributeError, WEBHOOK_ADDRESS, WORKLOAD, WriteAccess, ZONE,
};
pub use schema::{DORMANCY_DEADLINE, MEMBER_RULE, NEVER_DORMANT};
pub use secret_path::secret_path;
pub use settings::{DirectorySetting, InvalidSettingChangeReason, SettingChange, SettingValueUnit};
pub use site::{BackupSchedule, Bucket, FormerHost, Site, SiteMail, SiteText};
pub use spelling::aliases;
pub use sso::{
    LoginPageAppearance, LogoutNotice, NoticeSubject, SigningKeyRotationStep, SsoConfiguration,
    SsoSigningKey, is_app,
};
pub use staged::{
    StagedChange, StagedChangeCommit, StagedChangeId, StagedChangePhase, StagedChangeStep,
};
pub use syntax::{
    AttributeSyntax, DEFAULT_ID_TOKEN_LIFETIME_MS, IDENTITY_SCOPES, OauthSyntax, ValueError,
    duration_ms, token_lifetime_ms,
};
pub use timed_members::{
    EndChange, Joining, TimedMembers, has_fresh_factor, latest_end, parse_reason,
};
pub use token::{
    AccountToken, InvalidTokenId, NewTokenSpec, PresentedToken, TokenEffect, TokenId, TokenLabel,
    TokenPurpose, TokenScope, TokenSecret, TokenSecretDigest, end_sessions,
};
pub use value::AttributeValue;
pub use view::{CLAIMED_ATTRIBUTES, HistoryRecordSummary, ObjectView, StateView};
