//! Requests to providers and for the keys that clients publish, and this server's copies of these
//! documents.
//!
//! Anybody can begin a login or present a token, so the times below bound how often that makes a
//! server call a provider.
//!
//! The *documents* of a provider are its discovery metadata and its public keys. A client has only
//! keys.

use std::{collections::HashMap, sync::Arc, time::Duration};

use http::{Method, header};
use parking_lot::Mutex;
use quorid_directory::{CLIENT_KEYS_ADDRESS, DirectoryObject, ObjectId, Revision, Time};
use quorid_oidc::provider::{KeySet, Metadata, Request, github};
use quorid_runtime::http_client::{self, Answer, Client};
use zeroize::Zeroizing;

use super::{Error, Preset, ProtocolError, Provider, Providers, Settings, invalid};
use crate::authentication::keyed_lock::KeyedLock;

/// Time limit of each request. A user waits for it.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Age after which documents are fetched again, so that a withdrawn key stops working, in ms.
const REFRESH_MS: u64 = 60 * 60 * 1_000;
/// Age up to which documents are used while the provider does not answer, in ms.
const STALE_MAX_MS: u64 = 24 * 60 * 60 * 1_000;
/// Pause between two fetches for unknown keys, and between two attempts to refresh, in ms.
const REFETCH_PAUSE_MS: u64 = 60 * 1_000;
/// Time for which a failed fetch is cached if there are no usable documents, in ms.
const FAILURE_MS: u64 = 5 * 1_000;

/// The HTTP client, and the documents that it has fetched.
pub(crate) struct Remote {
    client: Client,
    cache: Mutex<HashMap<CacheKey, Cached>>,
    fetching: KeyedLock<CacheKey>,
}

/// The owner of some documents.
#[derive(Clone, Copy)]
pub(super) enum Source<'a> {
    Provider(&'a Provider),
    /// A client with a `client_keys_address`.
    Client(&'a DirectoryObject),
}

/// A service account in one of its two uses. An account from before feature level 14 can have both.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum CacheKey {
    Provider(ObjectId),
    Client(ObjectId),
}

impl Source<'_> {
    fn configuration(self) -> Configuration {
        match self {
            Self::Provider(provider) => Configuration::Settings(provider.account.version),
            Self::Client(client) => {
                Configuration::Address(client.text(CLIENT_KEYS_ADDRESS).to_owned())
            }
        }
    }

    fn key(self) -> CacheKey {
        match self {
            Self::Provider(provider) => CacheKey::Provider(provider.account.id),
            Self::Client(client) => CacheKey::Client(client.id),
        }
    }
}

/// The endpoints and keys of a provider, or the keys of a client.
#[derive(Default)]
pub(super) struct Documents {
    pub(super) metadata: Metadata,
    pub(super) keys: KeySet,
}

/// The configuration for which documents were fetched: the version of a provider's settings, or the
/// URL of a client's keys. When it changes, the cached documents are ignored.
#[derive(Clone, PartialEq, Eq)]
enum Configuration {
    Settings(Revision),
    Address(String),
}

/// The results of the fetches for one configuration.
#[derive(Clone, Default)]
struct Cached {
    configuration: Option<Configuration>,
    /// The last documents that were fetched, and the time of that fetch.
    documents: Option<(Arc<Documents>, Time)>,
    /// The error and the time of the last fetch, if it has failed.
    failure: Option<(String, Time)>,
    /// Whether the last fetch showed that the client no longer publishes any keys.
    is_withdrawn: bool,
    /// Time of the last fetch for an unknown key.
    refetched: Option<Time>,
}

impl Cached {
    /// The result to use; `None` if a fetch is due.
    fn result(&self, now: Time) -> Option<Result<Arc<Documents>, Error>> {
        let failure_within = |within_ms| {
            self.failure
                .as_ref()
                .filter(|(_, at)| now < at.after(within_ms))
        };
        // After a recent failure, keep using older documents instead of fetching again.
        let age_max_ms = if failure_within(REFETCH_PAUSE_MS).is_some() {
            STALE_MAX_MS
        } else {
            REFRESH_MS
        };
        if let Some((documents, fetched_at)) = &self.documents
            && now < fetched_at.after(age_max_ms)
        {
            return Some(Ok(Arc::clone(documents)));
        }
        // There are no usable documents. Repeat the last error for a while, and then fetch again.
        let (why, _) = failure_within(FAILURE_MS)?;
        if self.is_withdrawn {
            return Some(invalid(why));
        }
        Some(Err(Error::Unreachable(why.clone())))
    }
}

fn failure(url: &str, why: &http_client::Error) -> String {
    format!("the request to {url} failed: {why}")
}

fn bad_status(url: &str, status: u16) -> String {
    format!("{url} returned status {status}")
}

impl Remote {
    pub(crate) fn new(client: Client) -> Self {
        Self {
            client: client.with_timeout(TIMEOUT),
            cache: Mutex::default(),
            fetching: KeyedLock::default(),
        }
    }

    /// Fetches a provider's documents, and keeps no copy. Sends no request for GitHub, which
    /// publishes none, or if the keys are stored in the settings.
    pub(super) async fn fetch(&self, settings: &Settings) -> Result<Documents, Error> {
        if settings.preset == Preset::Github {
            return Ok(Documents {
                metadata: github::metadata(settings),
                ..Documents::default()
            });
        }
        if !settings.keys.is_empty() {
            return Ok(Documents {
                keys: KeySet::parse(settings.keys.as_bytes())?,
                ..Documents::default()
            });
        }
        let metadata = Metadata::parse(settings, &self.get(Metadata::request(settings)).await?)?;
        let keys = KeySet::parse(&self.get(Request::keys(&metadata.keys)).await?)?;
        Ok(Documents { metadata, keys })
    }

    /// Fetches the keys that a client publishes. [`Error::Protocol`] means that it publishes none.
    async fn fetch_keys(&self, url: &str) -> Result<Documents, Error> {
        let answer = self.answer(&Request::keys(url)).await?;
        match (answer.status.as_u16(), answer.body) {
            (200, Ok(body)) => Ok(Documents {
                keys: KeySet::parse(&body)?,
                ..Documents::default()
            }),
            (200, Err(why @ http_client::Error::TooLarge)) => invalid(failure(url, &why)),
            (200, Err(why)) => Err(Error::Unreachable(failure(url, &why))),
            (status @ (404 | 410), _) => invalid(bad_status(url, status)),
            (status, _) => Err(Error::Unreachable(bad_status(url, status))),
        }
    }

    /// Sends a request that must succeed, and returns the body.
    pub(super) async fn get(&self, request: Request) -> Result<Vec<u8>, Error> {
        let url = request.url.clone();
        match self.send(request).await? {
            (200, body) => Ok(body.to_vec()),
            (status, _) => Err(Error::Unreachable(bad_status(&url, status))),
        }
    }

    /// Sends a request, and returns status and body.
    pub(super) async fn send(&self, request: Request) -> Result<(u16, Zeroizing<Vec<u8>>), Error> {
        let answer = self.answer(&request).await?;
        let body = answer
            .body
            .map_err(|why| Error::Unreachable(failure(&request.url, &why)))?;
        Ok((answer.status.as_u16(), Zeroizing::new(body)))
    }

    /// Sends a request: a POST if it has a form, and otherwise a GET. Fails only if no response
    /// arrives; the caller must check status and body.
    async fn answer(&self, request: &Request) -> Result<Answer, Error> {
        // GitHub refuses requests without a user agent.
        let mut head = http::Request::get(&request.url)
            .header(header::ACCEPT, request.accept)
            .header(header::USER_AGENT, "Quorid");
        if let Some(authorization) = &request.authorization {
            head = head.header(header::AUTHORIZATION, authorization.as_str());
        }
        if request.form.is_some() {
            head = head
                .method(Method::POST)
                .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        }
        let body = request.form.as_deref().cloned().unwrap_or_default();
        let answer = self.client.session().send(head, body.into()).await;
        answer.map_err(|why| Error::Unreachable(failure(&request.url, &why)))
    }

    /// A copy of the cache entry, or an empty entry if there is none for the present configuration.
    fn cached(&self, source: Source<'_>) -> Cached {
        let configuration = Some(source.configuration());
        match self.cache.lock().get(&source.key()) {
            Some(cached) if cached.configuration == configuration => cached.clone(),
            Some(_) | None => Cached {
                configuration,
                ..Cached::default()
            },
        }
    }
}

impl Providers<'_> {
    /// Returns the documents, and fetches them if that is due.
    pub(super) async fn documents(self, source: Source<'_>) -> Result<Arc<Documents>, Error> {
        let remote = &self.service.providers;
        let from_cache = || remote.cached(source).result(self.service.clock.now());
        if let Some(result) = from_cache() {
            return result;
        }
        // Only one request fetches at a time. Those that have waited for it find its result in the
        // cache.
        let entry = remote.fetching.entry(source.key());
        let _guard = entry.acquire().await;
        match from_cache() {
            Some(result) => result,
            None => self.refresh(source, remote.cached(source)).await,
        }
    }

    /// Verifies a token with the cached keys. If its key is unknown, fetches the keys again and
    /// retries.
    pub(super) async fn with_keys<T>(
        self,
        source: Source<'_>,
        verify: impl Fn(&KeySet) -> Result<T, ProtocolError>,
    ) -> Result<T, Error> {
        match verify(&self.documents(source).await?.keys) {
            Err(ProtocolError::UnknownKey) => {}
            result => return Ok(result?),
        }
        let remote = &self.service.providers;
        let entry = remote.fetching.entry(source.key());
        let _guard = entry.acquire().await;
        let mut cached = remote.cached(source);
        let now = self.service.clock.now();
        let is_paused = matches!(cached.refetched, Some(at) if now < at.after(REFETCH_PAUSE_MS));
        let documents = if is_paused {
            // Try the cache again: another request may have fetched new keys while this one waited.
            let (documents, _) = cached.documents.ok_or(ProtocolError::UnknownKey)?;
            documents
        } else {
            // Record the attempt before fetching, because the client can cancel the request during
            // the fetch.
            cached.refetched = Some(now);
            remote.cache.lock().insert(source.key(), cached.clone());
            self.refresh(source, cached).await?
        };
        Ok(verify(&documents.keys)?)
    }

    /// Fetches the documents, and caches the result. The caller must hold the source's lock in
    /// [`Remote::fetching`].
    async fn refresh(
        self,
        source: Source<'_>,
        mut cached: Cached,
    ) -> Result<Arc<Documents>, Error> {
        let remote = &self.service.providers;
        let fetched = match source {
            Source::Provider(provider) => remote.fetch(&provider.settings).await,
            Source::Client(client) => remote.fetch_keys(client.text(CLIENT_KEYS_ADDRESS)).await,
        };
        let fetched = fetched.map(Arc::new);
        // A client that publishes no keys has withdrawn the old ones, so they stop working at once.
        cached.is_withdrawn = matches!(
            (source, &fetched),
            (Source::Client(_), Err(Error::Protocol(_)))
        );
        if cached.is_withdrawn {
            cached.documents = None;
        }
        let now = self.service.clock.now();
        match &fetched {
            Ok(documents) => {
                cached.documents = Some((Arc::clone(documents), now));
                cached.failure = None;
            }
            Err(why) => cached.failure = Some((why.to_string(), now)),
        }
        remote.cache.lock().insert(source.key(), cached.clone());
        // If the fetch has failed, older documents may still be usable.
        cached.result(now).unwrap_or(fetched)
    }
}
