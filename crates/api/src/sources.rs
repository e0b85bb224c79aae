//! Calls about the sources of users. Only admins can make them.
//!
//! A *source* is an HR file or an LDAP server from which users are synced. A *hold* is a source's
//! mark on a user that keeps the user disabled.

use std::time::Duration;

use crate::{
    Client, Error, Read,
    proto::{
        ListSourcesRequest, RecordFileSyncRequest, SetSourceRequest, Source, SourceList, SourceRun,
    },
};

/// Interval at which [`Client::wait_for_sync`] asks for the result.
const POLL: Duration = Duration::from_millis(250);

impl Client {
    /// Returns all sources, sorted by name.
    pub async fn sources(&self) -> Result<Vec<Source>, Error> {
        Ok(self
            .read(Read::Linearizable, ListSourcesRequest::default())
            .await?
            .sources)
    }

    /// Creates a source or replaces its settings, after the leader has tested them.
    pub async fn set_source(&self, request: SetSourceRequest) -> Result<SourceList, Error> {
        self.long_write(request).await
    }

    /// Waits for the result of a request, however long the sync takes and also across a failover.
    /// `None` if a later request has replaced it, or the source was removed.
    pub async fn wait_for_sync(
        &self,
        name: &str,
        request: u64,
    ) -> Result<Option<SourceRun>, Error> {
        loop {
            let mut sources = self.sources().await?.into_iter();
            let has_name = |source: &Source| {
                let settings = source.settings.as_ref();
                settings.is_some_and(|settings| settings.name.eq_ignore_ascii_case(name))
            };
            let source = sources.find(has_name).unwrap_or_default();
            if source.pending_request != request {
                let mut runs = source.last_run.into_iter().chain(source.preview);
                return Ok(runs.find(|run| run.request == request));
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Stores the result of syncing a file, and creates its source if it is missing.
    pub async fn record_file_sync(&self, name: &str, run: SourceRun) -> Result<(), Error> {
        let request = RecordFileSyncRequest {
            name: name.to_owned(),
            run: Some(run),
        };
        self.write_without_id(request).await.map(drop)
    }
}
