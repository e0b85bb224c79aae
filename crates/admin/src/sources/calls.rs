//! gRPC service `Sources`: the HR files and LDAP servers that users are synced from.

use quorid_api::{
    Reason,
    proto::{
        CreateSourceRequest, DeleteSourceRequest, GetSourceRequest, LdapSourceSettings,
        ListSourcesRequest, ListUnstoredPasswordsRequest, ListUnstoredPasswordsResponse,
        RecordFileSyncRequest, RemoveSourceRequest, SetSourceRequest, Source, SourceList,
        StartSyncRequest, SyncSourceRequest, TestSourceRequest, TestSourceResponse,
        UpdateSourceRequest,
    },
};
use quorid_directory::{Revision, SourceRun, SourceStep};
use quorid_service::{AtRevision, SsoUpdateError};

use crate::{
    Error, ErrorKind,
    call::{Call, CallResult},
    convert, patch,
    status::CallError,
};

/// Maximum number of users without a stored password that a response names.
const UNSTORED_MAX: usize = 10_000;

impl Call<'_> {
    pub(crate) async fn list_sources(self, request: ListSourcesRequest) -> CallResult<SourceList> {
        let name = &request.unstored_of;
        let mut list = self.sources().await?;
        if !name.is_empty() {
            let sources = self.service.sources();
            let mut names = sources
                .users_without_stored_password(self.caller, name)
                .await?;
            list.value.unstored_count = names.len() as u64;
            names.truncate(UNSTORED_MAX);
            list.value.unstored_users = names;
        }
        Ok(list)
    }

    pub(crate) async fn set_source(self, request: SetSourceRequest) -> CallResult<SourceList> {
        Ok(Box::pin(self.save_source(request)).await?)
    }

    pub(crate) async fn remove_source(
        self,
        request: RemoveSourceRequest,
    ) -> CallResult<SourceList> {
        Ok(self.remove_source_named(&request.name).await?)
    }

    pub(crate) async fn sync_source(self, request: SyncSourceRequest) -> CallResult<SourceList> {
        Ok(self.request_sync(&request).await?)
    }

    pub(crate) async fn record_file_sync(
        self,
        request: RecordFileSyncRequest,
    ) -> CallResult<SourceList> {
        let (name, _) = self.find_source(&request.name).await?;
        let run = request.run.unwrap_or_default();
        let run = SourceRun {
            is_dry_run: run.dry_run,
            error: run.error,
            summary: run.summary,
            losses: run.losses,
            rejected: run.rejected,
            details: run.details,
            ..SourceRun::default()
        };
        let step = SourceStep::Record {
            name,
            is_file: true,
            run: run.shortened(),
        };
        self.service
            .sources()
            .change(self.caller, step, None)
            .await?;
        Ok(self.sources().await?)
    }

    pub(crate) async fn get_source(self, request: GetSourceRequest) -> CallResult<Source> {
        self.source(&request.name).await
    }

    pub(crate) async fn create_source(self, request: CreateSourceRequest) -> CallResult<Source> {
        let call = self.first_attempt(&request.request_id, &request).await?;
        let source = request.source.unwrap_or_default();
        let Some(call) = call else {
            return self.source(name_of(&source)).await;
        };
        let options = SetSourceRequest {
            bind_password: request.bind_password,
            skip_test: request.skip_test,
            create: true,
            ..SetSourceRequest::default()
        };
        call.store_source(source, options, None).await
    }

    pub(crate) async fn update_source(self, request: UpdateSourceRequest) -> CallResult<Source> {
        let name = request.source.as_ref().map_or("", name_of);
        let Some(call) = self.first_attempt(&request.request_id, &request).await? else {
            return self.source(name).await;
        };
        let stored = UpdateSourceRequest {
            source: Some(self.source(name).await?.value),
            ..UpdateSourceRequest::default()
        };
        let mask = request.update_mask.as_ref();
        let merged = patch::merge(&stored, &request, mask)?;
        let source = merged.source.unwrap_or_default();
        // An admin must be able to pause a source whose servers are down.
        let ldap_of = |source: &Source| source.settings.clone()?.ldap;
        let keeps_ldap = request.bind_password.is_empty()
            && ldap_of(&source) == stored.source.as_ref().and_then(ldap_of);
        let options = SetSourceRequest {
            bind_password: request.bind_password,
            skip_test: request.skip_test || keeps_ldap,
            ..SetSourceRequest::default()
        };
        let expected_version = convert::expected_version(&request.etag)?;
        call.store_source(source, options, expected_version).await
    }

    pub(crate) async fn delete_source(self, request: DeleteSourceRequest) -> CallResult<()> {
        let Some(call) = self.first_attempt(&request.request_id, &request).await? else {
            return self.at_current_revision(());
        };
        self.source(&request.name).await?;
        let expected_version = convert::expected_version(&request.etag)?;
        let removed = call
            .remove_source_at(&request.name, expected_version)
            .await?;
        call.use_up_key().await;
        Ok(removed.map(drop))
    }

    pub(crate) async fn test_source(
        self,
        request: TestSourceRequest,
    ) -> CallResult<TestSourceResponse> {
        let test = SetSourceRequest {
            settings: self.source(&request.name).await?.value.settings,
            test_only: true,
            ..SetSourceRequest::default()
        };
        let mut response = TestSourceResponse::default();
        match Box::pin(self.save_source(test)).await {
            Ok(tested) => response.results = tested.value.test_results,
            // A failure of the source is the result of the test, not an error of the call.
            Err(SsoUpdateError::Invalid { why, .. }) => response.error = why,
            Err(error) => return Err(error.into()),
        }
        self.at_current_revision(response)
    }

    pub(crate) async fn start_sync(self, request: StartSyncRequest) -> CallResult<Source> {
        let Some(call) = self.first_attempt(&request.request_id, &request).await? else {
            return self.source(&request.name).await;
        };
        self.source(&request.name).await?;
        let sync = SyncSourceRequest {
            name: request.name,
            dry_run: request.preview,
            approve: request.approve,
            adopt: request.adopt,
        };
        let all = call.request_sync(&sync).await?;
        call.use_up_key().await;
        select(all, &sync.name)
    }

    pub(crate) async fn list_unstored_passwords(
        self,
        request: ListUnstoredPasswordsRequest,
    ) -> CallResult<ListUnstoredPasswordsResponse> {
        let source = self.source(&request.name).await?.value;
        let list = self.list_sources(ListSourcesRequest {
            unstored_of: name_of(&source).to_owned(),
        });
        Ok(list.await?.map(|list| ListUnstoredPasswordsResponse {
            count: list.unstored_count,
            usernames: list.unstored_users,
        }))
    }

    /// Reads the source with this name, for an admin.
    async fn source(self, name: &str) -> CallResult<Source> {
        select(self.sources().await?, name)
    }

    /// Stores a source. `options` has all fields but the settings.
    async fn store_source(
        self,
        mut source: Source,
        options: SetSourceRequest,
        expected_version: Option<Revision>,
    ) -> CallResult<Source> {
        let mut settings = source.settings.clone().unwrap_or_default();
        settings.every_minutes = source.every.map_or(Some(0), whole_minutes).ok_or_else(|| {
            CallError::invalid_setting("every", "the interval must be a whole number of minutes")
        })?;
        // In JSON, a file source has empty LDAP settings.
        settings
            .ldap
            .take_if(|ldap| *ldap == LdapSourceSettings::default());
        let request = SetSourceRequest {
            settings: Some(settings),
            ..options
        };
        let all = Box::pin(self.save_source_at(request, expected_version)).await?;
        self.use_up_key().await;
        if self.caller.dry_run {
            source.etag.clear();
            return self.at_current_revision(source);
        }
        select(all, name_of(&source))
    }
}

fn name_of(source: &Source) -> &str {
    source
        .settings
        .as_ref()
        .map_or("", |settings| &settings.name)
}

fn select(all: AtRevision<SourceList>, name: &str) -> CallResult<Source> {
    let AtRevision { value, revision } = all;
    let mut sources = value.sources.into_iter();
    let found = sources.find(|source| name_of(source).eq_ignore_ascii_case(name));
    let value = found.ok_or_else(|| {
        let why = format!("there is no source `{}`", name.escape_debug());
        Error::new(ErrorKind::NotFound(Reason::SourceNotFound), why)
    })?;
    Ok(AtRevision { value, revision })
}

fn whole_minutes(duration: prost_types::Duration) -> Option<u32> {
    if duration.nanos != 0 || duration.seconds % 60 != 0 {
        return None;
    }
    u32::try_from(duration.seconds / 60).ok()
}
