//! Sources of users: HR files that an admin syncs, and LDAP servers that the leader syncs.
//!
//! **Invariant:** while a user's `password_source` names a stored LDAP source, only that source
//! checks the password. Nobody can set one here, and the stored hash is not used. Linking a user
//! replaces the hash with one that matches nothing, and so does a new password at the source.
//!
//! A user is *linked* to an entry at a source if their `password_source` is `SOURCE:ID`, with the
//! name of the source and the immutable ID of the entry.

use crate::{
    engine::{
        event::StateChangeEvent,
        execute::{ExecutionError, OperationExecution, RuleResult, reject, reject_violation},
        level::FeatureLevel,
        rejection::Rejection,
        view::StateView,
    },
    groups::members::{DirectoryLimit, check_limit},
    history::recorded::DirectoryWideChange,
    model::{
        CommonName, MINUTE_MS, Revision, StoredHash, Time,
        object::{DirectoryObject, SchemaViolation},
        schema::{PASSWORD_SOURCE, SOURCE_PASSWORD_TIME},
        truncate,
    },
    permissions::Action,
};

/// Prefix of the admin name under which the leader syncs a source.
const AUTHOR_PREFIX: &str = "source:";

/// A stored source, with the state of its syncs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SyncSource {
    /// What an admin has configured.
    pub settings: SourceSettings,
    /// Time from which syncs are expected: that of the creation, or of the end of a pause.
    pub active_since: Time,
    /// End of the last sync that succeeded.
    pub last_success: Option<Time>,
    /// The last sync, other than dry runs.
    pub last_run: Option<SourceRun>,
    /// The last dry run with the current settings.
    pub preview: Option<SourceRun>,
    /// A sync that an admin is waiting for.
    pub request: Option<SyncRequest>,
    /// Revision of the last change of the settings; `None` if that was below feature level 16.
    pub settings_revision: Option<Revision>,
}

/// The configuration of a source.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceSettings {
    /// A name that [`SourceSettings::check_name`] accepts.
    pub name: String,
    /// Interval between syncs; 0 for the default.
    pub every_minutes: u32,
    /// Whether syncs are neither scheduled nor expected. Passwords are still checked.
    pub is_paused: bool,
    /// `None` for a file.
    pub ldap: Option<LdapSource>,
}

/// How to reach and read an LDAP source.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LdapSource {
    /// Replicas of one directory, in the order in which they are tried.
    pub urls: Vec<String>,
    /// PEM roots for their certificates; empty for those of the system.
    pub ca: String,
    /// Whether `ldap://` is used without StartTLS.
    pub without_tls: bool,
    /// The service account that reads the directory.
    pub bind_dn: String,
    /// Its password, encrypted with the cluster secret.
    pub secret: Vec<u8>,
    /// Search base; empty for the one that the server reports.
    pub base: String,
    /// RFC 4515 filter for users; empty for the default.
    pub user_filter: String,
    /// RFC 4515 filter for groups; empty for the default.
    pub group_filter: String,
    /// Additional attributes to read, as `LDAP_ATTRIBUTE=FIELD`.
    pub mappings: Vec<String>,
    /// LDAP attributes that are not read.
    pub ignored: Vec<String>,
    /// Whether a login stores a hash of the password, for use after the source is removed.
    pub stores_passwords: bool,
}

/// An admin's request to sync an LDAP source now.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SyncRequest {
    /// Revision of the request. The rules set it.
    pub revision: Revision,
    /// Whether nothing is changed.
    pub is_dry_run: bool,
    /// Number of users whose loss of access the admin has approved. It matters only if the sync
    /// exceeds the deletion threshold, which stops mass changes.
    pub approved: u32,
    /// Whether the source may take over existing accounts that can log in.
    pub adopts: bool,
}

/// The result of one sync.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceRun {
    /// Revision of the request that it answers; `None` if it was scheduled, or read a file.
    pub request: Option<Revision>,
    /// Whether it changed nothing.
    pub is_dry_run: bool,
    /// Time of its end. The rules set it.
    pub ended: Time,
    /// Why it failed; empty if it succeeded.
    pub error: String,
    /// One line with the numbers of created, updated and unchanged objects.
    pub summary: String,
    /// Number of users who lose access or regain a role. If it exceeds the deletion threshold,
    /// [`SyncRequest::approved`] must be at least this number.
    pub losses: u32,
    /// Number of rejected records.
    pub rejected: u32,
    /// Who was disabled, enabled, adopted or rejected, and then other changes. It may be cut short.
    pub details: Vec<String>,
}

/// A change of one source. Each needs the admin role.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SourceStep {
    /// Creates a source. It is rejected if one has the name.
    Create(SourceSettings),
    /// Creates a source, or replaces its settings.
    Set(SourceSettings),
    /// Removes the source with this name. Its users, groups and holds stay.
    Remove(String),
    /// Like [`Set`](Self::Set), but rejected unless the source exists and has this version.
    SetIf {
        /// The new settings.
        settings: SourceSettings,
        /// The expected [version](SyncSource::version).
        version: Revision,
    },
    /// Like [`Remove`](Self::Remove), but rejected unless the source exists and has this version.
    RemoveIf {
        /// Name of the source.
        name: String,
        /// The expected [version](SyncSource::version).
        version: Revision,
    },
    /// Asks the leader to sync an LDAP source. It replaces an earlier request.
    Request {
        /// Name of the source.
        name: String,
        /// The options.
        request: SyncRequest,
    },
    /// Stores the result of a sync.
    Record {
        /// Name of the source.
        name: String,
        /// Whether a file was synced. Its source is then created if it is missing.
        is_file: bool,
        /// The result.
        run: SourceRun,
    },
}

impl SourceSettings {
    /// Longest interval: a year.
    pub const EVERY_MINUTES_MAX: u32 = 366 * 24 * 60;

    /// Checks the name of a source, and returns it in lower case.
    pub fn check_name(text: &str) -> Result<String, &'static str> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        if text.bytes().all(is_plain) && (1..=64).contains(&text.len()) {
            Ok(text.to_ascii_lowercase())
        } else {
            Err("a source name can have up to 64 letters, digits, hyphens and underscores")
        }
    }

    /// The interval in effect: by default 15 minutes for LDAP, and a day for a file.
    pub fn interval_minutes(&self) -> u32 {
        match (self.every_minutes, &self.ldap) {
            (0, Some(_)) => 15,
            (0, None) => 24 * 60,
            (minutes, _) => minutes,
        }
    }

    /// The admin name that the history shows for the leader's syncs.
    pub fn author(&self) -> CommonName {
        CommonName::from_certificate(&format!("{AUTHOR_PREFIX}{}", self.name))
    }
}

/// Whether an admin name is one of [`SourceSettings::author`].
pub fn is_source(author: &CommonName) -> bool {
    author.as_str().starts_with(AUTHOR_PREFIX)
}

impl SourceRun {
    /// Maximum number of details. Every server stores them after each sync.
    pub const DETAILS_MAX: usize = 200;
    /// Maximum length of each text, in characters.
    const CHARS_MAX: usize = 300;

    /// Truncates the texts to their stored size, and notes how many details are left out.
    #[must_use]
    pub fn shortened(mut self) -> Self {
        if self.details.len() > Self::DETAILS_MAX {
            let left_out = self.details.split_off(Self::DETAILS_MAX - 1).len();
            self.details.push(format!("and {left_out} more"));
        }
        for text in self.details.iter_mut().chain([&mut self.summary]) {
            *text = truncate(text, Self::CHARS_MAX);
        }
        self.error = truncate(&self.error, 4 * Self::CHARS_MAX);
        self
    }
}

impl SyncSource {
    /// Version of the settings, from feature level 16 on. A sync does not change it.
    pub fn version(&self) -> Revision {
        self.settings_revision.unwrap_or(Revision(1))
    }

    /// Whether the leader should sync now.
    pub fn is_due(&self, now: Time) -> bool {
        // `abs_diff`, because a clock that was set back must not stop the schedule.
        let has_waited = |run: &SourceRun| now.0.abs_diff(run.ended.0) >= self.interval_ms();
        let is_scheduled =
            !self.settings.is_paused && self.last_run.as_ref().is_none_or(has_waited);
        !self.is_file() && (self.request.is_some() || is_scheduled)
    }

    /// Whether no sync has succeeded for two intervals and five minutes.
    pub fn is_overdue(&self, now: Time) -> bool {
        let last = self.last_success.unwrap_or_default().max(self.active_since);
        !self.settings.is_paused && last.after(2 * self.interval_ms() + 5 * MINUTE_MS) < now
    }

    /// Why the last sync failed, if it did.
    pub fn failure(&self) -> Option<&str> {
        let error = &self.last_run.as_ref()?.error;
        (!error.is_empty()).then_some(error)
    }

    /// Whether the source is an HR file rather than an LDAP server.
    fn is_file(&self) -> bool {
        self.settings.ldap.is_none()
    }

    fn interval_ms(&self) -> u64 {
        u64::from(self.settings.interval_minutes()) * MINUTE_MS
    }

    /// Replaces the settings, and drops what no longer applies: the preview of other LDAP settings,
    /// and a sync request if the source is now a file, which the leader cannot sync.
    fn configure(&mut self, settings: &SourceSettings, now: Time) {
        if self.settings.is_paused && !settings.is_paused {
            self.active_since = now;
        }
        if self.settings.ldap != settings.ldap {
            self.preview = None;
        }
        if settings.ldap.is_none() {
            self.request = None;
        }
        self.settings = settings.clone();
    }

    /// Stores the result of a sync, and clears the request that it answers.
    fn record(&mut self, run: SourceRun) {
        self.request
            .take_if(|request| run.request == Some(request.revision));
        if run.is_dry_run {
            self.preview = Some(run);
            return;
        }
        if run.error.is_empty() {
            self.last_success = Some(run.ended);
        }
        self.last_run = Some(run);
    }
}

impl SourceStep {
    /// Name of the source that the step changes.
    pub fn name(&self) -> &str {
        match self {
            Self::Create(SourceSettings { name, .. })
            | Self::Set(SourceSettings { name, .. })
            | Self::SetIf {
                settings: SourceSettings { name, .. },
                ..
            }
            | Self::Remove(name)
            | Self::RemoveIf { name, .. }
            | Self::Request { name, .. }
            | Self::Record { name, .. } => name,
        }
    }

    /// The version that the source must have, if the step is conditional.
    pub(crate) fn expected_version(&self) -> Option<Revision> {
        match self {
            Self::SetIf { version, .. } | Self::RemoveIf { version, .. } => Some(*version),
            Self::Create(_)
            | Self::Set(_)
            | Self::Remove(_)
            | Self::Request { .. }
            | Self::Record { .. } => None,
        }
    }

    /// Whether this step stores an LDAP source that ignores some attributes.
    pub(crate) fn ignores_attributes(&self) -> bool {
        let Self::Set(settings) = self else {
            return false;
        };
        let ldap = settings.ldap.as_ref();
        ldap.is_some_and(|ldap| !ldap.ignored.is_empty())
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Changes a source. A step for a source that is missing, or of another kind, changes nothing.
    pub(crate) fn source_step(self, step: &SourceStep) -> RuleResult<V> {
        self.check_permissions(Action::Operate)?;
        let now = self.stamp.time;
        let name = step.name().to_owned();
        let before = self.view.source(&name)?;
        if let Some(expected) = step.expected_version()
            && before.as_ref().map(SyncSource::version) != Some(expected)
        {
            return reject(Rejection::SourceChanged { name });
        }
        let new_source = || SyncSource {
            settings: SourceSettings {
                name: name.clone(),
                ..SourceSettings::default()
            },
            active_since: now,
            ..SyncSource::default()
        };
        let mut source = before.clone();
        match step {
            SourceStep::Create(_) if before.is_some() => {
                return reject(Rejection::SourceExists { name });
            }
            SourceStep::Create(settings)
            | SourceStep::Set(settings)
            | SourceStep::SetIf { settings, .. } => source
                .get_or_insert_with(new_source)
                .configure(settings, now),
            SourceStep::Remove(_) | SourceStep::RemoveIf { .. } => source = None,
            SourceStep::Request { request, .. } => {
                if let Some(source) = &mut source
                    && !source.is_file()
                {
                    source.request = Some(SyncRequest {
                        revision: self.revision,
                        ..request.clone()
                    });
                }
            }
            SourceStep::Record { is_file, run, .. } => {
                if *is_file {
                    source.get_or_insert_with(new_source);
                }
                if let Some(source) = &mut source
                    && source.is_file() == *is_file
                {
                    source.record(SourceRun {
                        ended: now,
                        ..run.clone().shortened()
                    });
                }
            }
        }
        if source == before {
            return Ok(self.no_change());
        }
        if let Some(source) = &mut source
            && before
                .as_ref()
                .is_none_or(|before| before.settings != source.settings)
            && self.view.level()? >= FeatureLevel::SAFE_DEFAULTS
        {
            source.settings_revision = Some(self.revision);
        }
        if before.is_none() {
            check_limit(DirectoryLimit::Sources, self.view.sources()?.len() + 1)?;
        }
        // Only a change of settings gets a history record. It appears as a change of the single
        // sign-on settings, so there is none unless single sign-on is set up.
        let sso = match step {
            SourceStep::Create(_)
            | SourceStep::Set(_)
            | SourceStep::SetIf { .. }
            | SourceStep::Remove(_)
            | SourceStep::RemoveIf { .. } => self.view.sso_configuration()?,
            SourceStep::Request { .. } | SourceStep::Record { .. } => None,
        };
        let change = sso.map(|sso| DirectoryWideChange::SsoConfigured {
            issuer: sso.issuer,
            keys: sso.keys.len(),
            settings: vec![format!("source {name}")],
        });
        let source = source.map(Box::new);
        Ok(self.directory_result(change, vec![StateChangeEvent::SourceSet { name, source }]))
    }
}

/// The LDAP source that checks a user's password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PasswordSource {
    /// Name of the source.
    pub name: String,
    /// How to reach it.
    pub ldap: LdapSource,
    /// The immutable ID of the user's entry there.
    pub key: String,
}

impl PasswordSource {
    /// Finds the source of a user. `None` if the user has none, or it was removed.
    pub fn find<V: StateView>(view: &V, user: &DirectoryObject) -> Result<Option<Self>, V::Error> {
        let Some((name, key)) = user.text(PASSWORD_SOURCE).split_once(':') else {
            return Ok(None);
        };
        let ldap = view.source(name)?.and_then(|source| source.settings.ldap);
        Ok(ldap.map(|ldap| Self {
            name: name.to_owned(),
            ldap,
            key: key.to_owned(),
        }))
    }
}

/// Rejects a new password, its removal, and a reset link, if a source checks the user's password.
pub(crate) fn check_local_password<V: StateView>(
    view: &V,
    user: &DirectoryObject,
) -> Result<(), ExecutionError<V::Error>> {
    if PasswordSource::find(view, user)?.is_none() {
        return Ok(());
    }
    reject_violation(
        view.schema(),
        PASSWORD_SOURCE,
        SchemaViolation::PasswordAtSource,
    )
}

/// A hash that matches no password, if this change links the user to an entry at a source, or shows
/// that the password has changed there; `None` for other changes.
pub(crate) fn hash_for_link(
    before: Option<&DirectoryObject>,
    after: &DirectoryObject,
    revision: Revision,
) -> Option<StoredHash> {
    let link = after.text(PASSWORD_SOURCE);
    let keeps_password = |before: &DirectoryObject| {
        // The time of the last password change at the source. If none was stored, this sync only
        // records it, and the password counts as unchanged.
        let time = before.text(SOURCE_PASSWORD_TIME);
        before.text(PASSWORD_SOURCE) == link
            && (time.is_empty() || time == after.text(SOURCE_PASSWORD_TIME))
    };
    if link.is_empty() || before.is_some_and(keeps_password) {
        return None;
    }
    Some(unmatched_hash(revision))
}

/// A hash that matches no password. Its salt is the revision, so it differs from the hash that it
/// replaces, and earlier logins become invalid.
pub(crate) fn unmatched_hash(revision: Revision) -> StoredHash {
    let text = format!(
        "$argon2id$v=19$m=19456,t=2,p=1${:016x}${NO_DIGEST}",
        revision.0
    );
    StoredHash::parse(&text).expect("the text is a hash")
}

/// The digest part of a hash that matches no password: 32 zero bytes.
const NO_DIGEST: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

/// Whether a user is linked to this source, and would have no password without it.
pub fn lacks_stored_password<V: StateView>(
    view: &V,
    user: &DirectoryObject,
    source: &str,
) -> Result<bool, V::Error> {
    let link = user.text(PASSWORD_SOURCE).split_once(':');
    if !link.is_some_and(|(name, _)| name.eq_ignore_ascii_case(source)) {
        return Ok(false);
    }
    Ok(!has_matchable_password(view, user)?)
}

/// Whether a user has a hash that some password matches.
pub(crate) fn has_matchable_password<V: StateView>(
    view: &V,
    user: &DirectoryObject,
) -> Result<bool, V::Error> {
    let hash = view.verifier(&user.id)?;
    Ok(hash.is_some_and(|hash| !hash.as_str().ends_with(NO_DIGEST)))
}
