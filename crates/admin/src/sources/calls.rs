//! gRPC service `Sources`: the HR files and LDAP servers that users are synced from.

use std::{mem::take, time::Duration};

use quorid_api::{
    Reason,
    proto::{
        CreateSourceRequest, DeleteSourceRequest, GetSourceRequest, LdapSourceSettings,
        ListSourcesRequest, ListUnstoredPasswordsRequest, ListUnstoredPasswordsResponse,
        RecordFileSyncRequest, RemoveSourceRequest, SetSourceRequest, Source, SourceList,
        SourceSettings, StartSyncRequest, SyncSourceRequest, TestSourceRequest, TestSourceResponse,
        UpdateSourceRequest,
    },
};
use quorid_directory::{Revision, SourceRun, SourceStep};
use quorid_service::{AtRevision, SsoUpdateError};

use super::{filter, spec};
use crate::{
    Error, ErrorKind, Result,
    call::{Call, CallResult},
    convert, patch,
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
        let save = SetSourceRequest {
            settings: Some(checked_settings(&source, None, &request.bind_password)?),
            bind_password: request.bind_password,
            skip_test: request.skip_test,
            create: true,
            ..SetSourceRequest::default()
        };
        call.store_source(source, save, None).await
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
        let stored_ldap = stored.source.and_then(|source| source.settings?.ldap);
        let settings = checked_settings(&source, stored_ldap.as_ref(), &request.bind_password)?;
        // An admin must be able to pause a source whose servers are down.
        let keeps_ldap = request.bind_password.is_empty() && settings.ldap == stored_ldap;
        let save = SetSourceRequest {
            settings: Some(settings),
            bind_password: request.bind_password,
            skip_test: request.skip_test || keeps_ldap,
            ..SetSourceRequest::default()
        };
        let expected_version = convert::expected_version(&request.etag)?;
        call.store_source(source, save, expected_version).await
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

    /// Executes `save`, which has the settings of `source`. A dry run returns `source`.
    async fn store_source(
        self,
        mut source: Source,
        save: SetSourceRequest,
        expected_version: Option<Revision>,
    ) -> CallResult<Source> {
        let mut all = Box::pin(self.save_source_at(save, expected_version)).await?;
        self.use_up_key().await;
        let test_results = take(&mut all.value.test_results);
        let mut stored = if self.caller.dry_run {
            source.etag.clear();
            self.at_current_revision(source)?
        } else {
            select(all, name_of(&source))?
        };
        stored.value.test_results = test_results;
        Ok(stored)
    }
}

/// Checks the settings of a source. A CA or a filter that is already stored stays valid.
fn checked_settings(
    source: &Source,
    stored: Option<&LdapSourceSettings>,
    bind_password: &str,
) -> Result<SourceSettings> {
    let mut settings = source.settings.clone().unwrap_or_default();
    quorid_directory::SourceSettings::check_name(&settings.name)
        .map_err(|why| Error::invalid(why).with_field("name"))?;
    settings.every_minutes = match source.every {
        Some(every) => spec::interval_minutes(Duration::try_from(every).unwrap_or_default())?,
        None => 0,
    };
    let ldap = settings.ldap.unwrap_or_default();
    let stored = stored.cloned().unwrap_or_default();
    if !ldap.ca.is_empty() && ldap.ca != stored.ca {
        spec::check_ca(&ldap.ca, "the CA")?;
    }
    for (field, new, old) in [
        ("user_filter", &ldap.user_filter, &stored.user_filter),
        ("group_filter", &ldap.group_filter, &stored.group_filter),
    ] {
        if new != old {
            filter::reject_quotes(new).map_err(|error| error.with_field(field))?;
        }
    }
    settings.ldap = spec::ldap_or_file(ldap, !bind_password.is_empty())?;
    Ok(settings)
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
