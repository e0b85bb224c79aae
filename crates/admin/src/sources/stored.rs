//! Reads, tests and changes the sources of users. The web console and the API share this.
//!
//! A *source* is an HR file or an LDAP server that users are synced from. An LDAP source can also
//! check the passwords of users for whom the directory stores none.

use quorid_api::proto::{self, SetSourceRequest, SourceList, SyncSourceRequest};
use quorid_directory::{
    LdapSource, Rejection, Revision, SourceRun, SourceSettings, SourceStep, SyncRequest, SyncSource,
};
use quorid_frontend::invalid;
use quorid_service::{
    AtRevision, ServiceError, SsoUpdateError, hide_fingerprint, secret_fingerprint,
};
use zeroize::Zeroizing;

use crate::{call::Call, convert::timestamp};

/// Maximum number of servers of one source. A login may wait for each of them.
const URLS_MAX: usize = 4;

/// The sources after a change.
type SourceListResult = Result<AtRevision<SourceList>, SsoUpdateError>;

impl Call<'_> {
    /// Returns all sources to an admin.
    pub async fn sources(self) -> Result<AtRevision<SourceList>, ServiceError> {
        let sources = self.service.sources().current(self.caller).await?;
        let is_read_only = self.service.permissions().is_read_only(self.caller).await?;
        let has_versions = self.service.sources().has_versions()?;
        let to_message = |source: SyncSource| {
            let mut message = self.source_message(source);
            if !has_versions {
                message.etag.clear();
            }
            if is_read_only {
                hide_fingerprint(&mut message.bind_password_fingerprint);
            }
            message
        };
        Ok(sources.map(|all| SourceList {
            sources: all.into_iter().map(to_message).collect(),
            ..SourceList::default()
        }))
    }

    /// Validates and stores the settings of a source. This server first tests an LDAP source,
    /// unless `request.skip_test` is set. With `request.test_only`, nothing is stored.
    pub async fn save_source(self, request: SetSourceRequest) -> SourceListResult {
        self.save_source_at(request, None).await
    }

    /// Like [`save_source`](Self::save_source), but only if the source has this version.
    pub(super) async fn save_source_at(
        self,
        request: SetSourceRequest,
        expected_version: Option<Revision>,
    ) -> SourceListResult {
        let requested = request.settings.clone().unwrap_or_default();
        let (name, stored) = self.find_source(&requested.name).await?;
        // The rules decide this again. Failing now saves the test.
        if request.create && stored.is_some() {
            let exists = Rejection::SourceExists { name };
            return Err(ServiceError::rejected(exists, self.service.revision()).into());
        }
        if requested.every_minutes > SourceSettings::EVERY_MINUTES_MAX {
            return Err(invalid(
                "every_minutes",
                "the interval must be at most a year",
            ));
        }
        if let Some(stored) = &stored
            && stored.settings.ldap.is_some() != requested.ldap.is_some()
        {
            let why = format!(
                "`{name}` is a different kind of source; remove it, or choose another name"
            );
            return Err(invalid("name", why));
        }
        let mut test_results = Vec::new();
        let mut ldap = None;
        if let Some(requested_ldap) = requested.ldap {
            let stored_ldap = stored.and_then(|source| source.settings.ldap);
            let (source, secret) = self.checked_ldap(requested_ldap, &request, stored_ldap)?;
            if !request.skip_test {
                let client = self.service.sources().client()?;
                let tested = client.test(&source, &secret).await;
                test_results = tested.map_err(|why| invalid("urls", why))?;
            }
            ldap = Some(source);
        }
        if !request.test_only {
            let settings = SourceSettings {
                name,
                every_minutes: requested.every_minutes,
                is_paused: requested.paused,
                ldap,
            };
            let step = if request.create {
                SourceStep::Create(settings)
            } else if let Some(version) = expected_version {
                SourceStep::SetIf { settings, version }
            } else {
                SourceStep::Set(settings)
            };
            self.service
                .sources()
                .change(self.caller, step, self.last_command())
                .await?;
        }
        let list = self.sources().await?;
        Ok(list.map(|list| SourceList {
            test_results,
            ..list
        }))
    }

    /// Removes a source. A missing one is not an error, so that the call can be retried.
    pub async fn remove_source_named(self, name: &str) -> SourceListResult {
        self.remove_source_at(name, None).await
    }

    /// Like [`remove_source_named`](Self::remove_source_named), but only if the source has this
    /// version.
    pub(super) async fn remove_source_at(
        self,
        name: &str,
        expected_version: Option<Revision>,
    ) -> SourceListResult {
        let (name, _) = self.find_source(name).await?;
        let step = match expected_version {
            Some(version) => SourceStep::RemoveIf { name, version },
            None => SourceStep::Remove(name),
        };
        self.service
            .sources()
            .change(self.caller, step, self.last_command())
            .await?;
        Ok(self.sources().await?)
    }

    /// Asks the leader to sync an LDAP source. The response's `request` is the revision of this
    /// request, by which the client recognizes the result of the sync later.
    pub async fn request_sync(self, request: &SyncSourceRequest) -> SourceListResult {
        let (name, stored) = self.find_source(&request.name).await?;
        let stored =
            stored.ok_or_else(|| invalid("name", format!("there is no source `{name}`")))?;
        if stored.settings.ldap.is_none() {
            let why = format!(
                "`{name}` is a file source, which can be synced only with `quorid import --sync`"
            );
            return Err(invalid("name", why));
        }
        let request = SyncRequest {
            // The revision is assigned when the command is applied.
            revision: Revision::default(),
            is_dry_run: request.dry_run,
            approved: request.approve,
            adopts: request.adopt,
        };
        let step = SourceStep::Request { name, request };
        let revision = self
            .service
            .sources()
            .change(self.caller, step, self.last_command())
            .await?;
        let list = self.sources().await?;
        Ok(list.map(|list| SourceList {
            request: revision.0,
            ..list
        }))
    }

    /// Authorizes the caller, and returns the normalized `name` and the source with that name, if
    /// any.
    pub(super) async fn find_source(
        self,
        name: &str,
    ) -> Result<(String, Option<SyncSource>), SsoUpdateError> {
        let permissions = self.service.permissions();
        permissions
            .authorize_admin(self.caller, "changing a source")
            .await?;
        let all = self.service.sources().current(self.caller).await?.value;
        let name = SourceSettings::check_name(name).map_err(|why| invalid("name", why))?;
        let source = all.into_iter().find(|source| source.settings.name == name);
        Ok((name, source))
    }

    /// Validates LDAP settings. Returns them with the encrypted bind password in `secret`, and also
    /// that password in clear text, for testing the source.
    fn checked_ldap(
        self,
        requested: proto::LdapSourceSettings,
        request: &SetSourceRequest,
        stored: Option<LdapSource>,
    ) -> Result<(LdapSource, Zeroizing<String>), SsoUpdateError> {
        if !(1..=URLS_MAX).contains(&requested.urls.len()) {
            return Err(invalid(
                "urls",
                format!("an LDAP source needs 1 to {URLS_MAX} URLs"),
            ));
        }
        let mut source = LdapSource {
            urls: requested.urls,
            ca: requested.ca,
            without_tls: requested.without_tls,
            bind_dn: requested.bind_dn,
            secret: Vec::new(),
            base: requested.base,
            user_filter: requested.user_filter,
            group_filter: requested.group_filter,
            mappings: requested.mappings,
            ignored: requested.ignored,
            stores_passwords: requested.store_passwords,
        };
        let schema = self.service.objects().schema();
        let validated = self.service.sources().client()?.validate(&source, &schema);
        validated.map_err(|(setting, why)| invalid(setting, why))?;
        // Without a bind DN, the bind is anonymous and needs no password.
        let mut secret = Zeroizing::default();
        if !source.bind_dn.is_empty() {
            // Reuse the stored password only for known URLs, and the same bind DN and TLS settings.
            // Otherwise an admin could have it sent to a server of their own.
            let reusable = stored.filter(|stored| {
                source.urls.iter().all(|url| stored.urls.contains(url))
                    && stored.bind_dn == source.bind_dn
                    && stored.ca == source.ca
                    && stored.without_tls == source.without_tls
            });
            let found =
                self.resolve_secret(&request.bind_password, reusable.map(|stored| stored.secret))?;
            let why = "the bind password is missing; enter it again when you change the URL, CA or bind DN";
            (secret, source.secret) = found.ok_or_else(|| invalid("bind_password", why))?;
        }
        Ok((source, secret))
    }

    fn source_message(self, source: SyncSource) -> proto::Source {
        let ldap = source.settings.ldap.as_ref();
        let secret = ldap.and_then(|ldap| self.service.sso().site_secret(&ldap.secret));
        let minutes = source.settings.every_minutes;
        let overdue = source.is_overdue(self.frontend.clock.now());
        proto::Source {
            etag: source.version().etag(),
            kind: if ldap.is_some() { "ldap" } else { "file" }.to_owned(),
            status: status(&source, overdue).to_owned(),
            test_results: Vec::new(),
            every: (minutes != 0).then_some(duration(minutes)),
            interval: Some(duration(source.settings.interval_minutes())),
            interval_minutes: source.settings.interval_minutes(),
            last_success_time: source.last_success.map(timestamp),
            overdue,
            last_run: source.last_run.map(run_message),
            preview: source.preview.map(run_message),
            pending_request: source.request.map_or(0, |request| request.revision.0),
            bind_password_fingerprint: secret
                .map_or_else(String::new, |secret| secret_fingerprint(secret.as_bytes())),
            settings: Some(proto::SourceSettings {
                name: source.settings.name,
                every_minutes: source.settings.every_minutes,
                paused: source.settings.is_paused,
                ldap: source.settings.ldap.map(ldap_message),
            }),
        }
    }
}

fn status(source: &SyncSource, is_overdue: bool) -> &'static str {
    match &source.last_run {
        _ if source.settings.is_paused => "paused",
        Some(run) if !run.error.is_empty() => "failed",
        _ if is_overdue => "overdue",
        Some(_) => "ok",
        None => "new",
    }
}

fn duration(minutes: u32) -> prost_types::Duration {
    prost_types::Duration {
        seconds: i64::from(minutes) * 60,
        nanos: 0,
    }
}

fn ldap_message(source: LdapSource) -> proto::LdapSourceSettings {
    proto::LdapSourceSettings {
        urls: source.urls,
        ca: source.ca,
        without_tls: source.without_tls,
        bind_dn: source.bind_dn,
        base: source.base,
        user_filter: source.user_filter,
        group_filter: source.group_filter,
        mappings: source.mappings,
        ignored: source.ignored,
        store_passwords: source.stores_passwords,
    }
}

fn run_message(run: SourceRun) -> proto::SourceRun {
    proto::SourceRun {
        request: run.request.map_or(0, |request| request.0),
        dry_run: run.is_dry_run,
        end_time: Some(timestamp(run.ended)),
        error: run.error,
        summary: run.summary,
        losses: run.losses,
        rejected: run.rejected,
        details: run.details,
    }
}
