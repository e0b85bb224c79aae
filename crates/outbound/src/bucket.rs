//! Client of an S3 bucket. `rusty-s3` signs the requests. Responses are parsed by the local
//! names of their elements, because providers use different XML namespaces.
//!
//! An object's *name* is relative to the client's folder, and its *key* is the folder followed by
//! the name.

mod address;
mod role;
#[cfg(test)]
mod tests;
mod upload;

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::{Request, StatusCode, header};
use md5::{Digest as _, Md5};
use percent_encoding::percent_decode_str;
use quorid_directory::BucketRole;
use quorid_runtime::{
    http_client::{self, Answer, Session},
    seams::Clock,
};
pub use rusty_s3::Credentials;
use rusty_s3::{Method, signing};
use tokio::{sync::Mutex, task::yield_now, time::sleep};

pub use self::upload::Upload;
use crate::{backoff, reason};

/// Default time limit of one request. The HTTP client adds time for the upload of a part.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Time limit of a request for temporary credentials.
const ROLE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for which a signature is valid, in seconds. It allows for clocks that differ.
const SIGNED_FOR_SECONDS: u64 = 15 * 60;
/// Remaining lifetime at which temporary credentials are renewed. EC2 has the next ones by then.
const RENEW_BEFORE_MS: u64 = 4 * 60_000;
const ATTEMPTS: u32 = 5;
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// Size of a part of a multipart upload. S3 needs at least 5 MiB, and allows 10,000 parts.
pub const PART_BYTES: usize = 8 << 20;
/// Size of a read, which is the limit of the HTTP client.
pub const RANGE_BYTES: usize = 1 << 20;

/// Reason why a bucket cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The URL is not that of a bucket.
    #[error(
        "it is not a URL with an endpoint and a bucket, such as https://s3.example.org/backups"
    )]
    Address,
    /// No complete response was received.
    #[error(transparent)]
    Http(#[from] http_client::Error),
    /// The server rejected a request.
    #[error("it returned {status}{why}")]
    Refused {
        /// HTTP status of the response.
        status: StatusCode,
        /// S3's error code, such as `SlowDown`; may be empty.
        code: String,
        /// Code and message in the response, after a colon; may be empty.
        why: String,
    },
    /// The response is not a valid S3 response.
    #[error("its response is not a valid S3 response")]
    InvalidResponse,
    /// An object read back after an upload differs from what was written.
    #[error("it does not return the data that was uploaded")]
    Mismatch,
    /// The role with this name gave no credentials.
    #[error("cannot get credentials for the {0} role: {1}")]
    Role(&'static str, Box<Self>),
    /// The environment of the process does not allow the role.
    #[error("{0}")]
    Environment(String),
}

/// The source of a client's credentials.
pub enum Access {
    /// An access key.
    Key(Credentials),
    /// Temporary credentials, which the client renews.
    Role(BucketRole),
}

/// A folder in a bucket.
pub struct Client {
    bucket: rusty_s3::Bucket,
    /// Empty, or ends with a slash.
    folder: String,
    access: Access,
    /// The cached credentials of the role; always `None` with an access key.
    temporary: Mutex<Option<role::TemporaryCredentials>>,
    /// False once the server has accepted an upload only without its checksum.
    sends_checksums: AtomicBool,
    /// Client for fetching a role's credentials. Requests to the bucket use `session`.
    http: http_client::Client,
    session: Mutex<Session>,
    clock: Arc<dyn Clock>,
}

/// One page of a listing.
struct Page {
    /// Key and size of each object.
    objects: Vec<(String, u64)>,
    /// The token of the next page.
    next: Option<String>,
}

/// A request before it is signed.
struct Call<'a> {
    method: Method,
    /// Empty for the bucket itself.
    key: &'a str,
    /// Sorted by name, as the signature requires.
    query: &'a [(&'a str, &'a str)],
    range: Option<String>,
    body: Bytes,
}

impl Access {
    /// The role of a bucket's settings, or else their access key with its decrypted `secret`.
    #[must_use]
    pub fn new(settings: &quorid_directory::Bucket, secret: &str) -> Self {
        let key = || Self::Key(Credentials::new(&settings.access_key, secret));
        settings.role.map_or_else(key, Self::Role)
    }
}

impl Client {
    /// Creates a client. Does not connect.
    pub fn new(
        settings: &quorid_directory::Bucket,
        access: Access,
        http: &http_client::Client,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, Error> {
        let (bucket, folder) = address::parse(settings).ok_or(Error::Address)?;
        Ok(Self {
            bucket,
            folder,
            access,
            temporary: Mutex::default(),
            sends_checksums: AtomicBool::new(true),
            http: http.clone().with_timeout(ROLE_TIMEOUT),
            session: Mutex::new(http.clone().with_timeout(TIMEOUT).session()),
            clock,
        })
    }

    /// Sets the time after which a request is repeated. The limit grows if the bucket stays slow.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        let session = Mutex::new(self.http.clone().with_timeout(timeout).session());
        Self { session, ..self }
    }

    /// Tests the bucket: writes, reads and lists a small object, and deletes it if that is allowed.
    pub async fn test(&self) -> Result<(), Error> {
        const CONTENT: &[u8] = b"Quorid has tried this bucket.\n";
        // Each test uses a new name: at some providers, an access key that cannot delete cannot
        // overwrite either.
        let name = format!("quorid-test-{}", self.clock.now().0);
        self.put(&name, CONTENT.into()).await?;
        let is_same = self.range(&name, 0).await? == CONTENT;
        let is_listed = !self.list(&name, "").await?.is_empty();
        self.delete(&name).await?;
        if is_same && is_listed {
            Ok(())
        } else {
            Err(Error::Mismatch)
        }
    }

    /// Returns name and size of the objects whose names start with `name_prefix` and sort after
    /// `after`. An empty `after` lists them from the start.
    pub async fn list(&self, name_prefix: &str, after: &str) -> Result<Vec<(String, u64)>, Error> {
        let prefix = self.key(name_prefix);
        let start = self.key(after);
        let mut listing = Vec::new();
        let mut token = None::<String>;
        loop {
            let mut query = Vec::new();
            query.extend(token.as_deref().map(|token| ("continuation-token", token)));
            query.extend([
                ("encoding-type", "url"),
                ("list-type", "2"),
                ("prefix", &prefix),
            ]);
            if !after.is_empty() {
                query.push(("start-after", start.as_str()));
            }
            let response = self.send(Call::new(Method::Get, "").query(&query)).await?;
            let Page { objects, next } =
                parse_listing(&text(response)?).ok_or(Error::InvalidResponse)?;
            listing.extend(objects.into_iter().filter_map(|(key, bytes)| {
                Some((key.strip_prefix(&self.folder)?.to_owned(), bytes))
            }));
            // A server that repeats the token would otherwise be asked forever.
            if next.is_none() || next == token {
                return Ok(listing);
            }
            token = next;
        }
    }

    /// Writes an object in one request. The bucket verifies its checksum, or else it is read back.
    pub async fn put(&self, name: &str, content: Bytes) -> Result<(), Error> {
        let key = self.key(name);
        self.send(Call::new(Method::Put, &key).body(content.clone()))
            .await?;
        if !self.sends_checksums.load(Ordering::Relaxed) {
            for (range, offset) in content.chunks(RANGE_BYTES).zip((0..).step_by(RANGE_BYTES)) {
                if self.range(name, offset).await? != range {
                    return Err(Error::Mismatch);
                }
            }
        }
        Ok(())
    }

    /// Reads up to [`RANGE_BYTES`] of an object.
    pub async fn range(&self, name: &str, offset: u64) -> Result<Vec<u8>, Error> {
        let key = self.key(name);
        let last = offset + RANGE_BYTES as u64 - 1;
        let call = Call {
            range: Some(format!("bytes={offset}-{last}")),
            ..Call::new(Method::Get, &key)
        };
        Ok(self.send(call).await?.body?)
    }

    /// Deletes an object. Returns false if the access key is not allowed to, which some sites
    /// configure as protection against ransomware.
    pub async fn delete(&self, name: &str) -> Result<bool, Error> {
        match self.send(Call::new(Method::Delete, &self.key(name))).await {
            Ok(_) => Ok(true),
            Err(error) if error.is_denied() => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.folder)
    }

    /// Sends a request. Uploads get a checksum, which buckets with Object Lock require.
    async fn send(&self, call: Call<'_>) -> Result<Answer, Error> {
        if call.method != Method::Put || !self.sends_checksums.load(Ordering::Relaxed) {
            return self.send_with_retries(&call, None).await;
        }
        let checksum = content_md5(&call.body).await;
        match self.send_with_retries(&call, Some(&checksum)).await {
            // AWS requires `Content-MD5` to be signed, so a gateway that drops the header breaks
            // the signature. Retry without it, and if that works, send no more checksums.
            // If it fails too, the first error is reported.
            Err(error) if error.is_denied() => {
                let response = self
                    .send_with_retries(&call, None)
                    .await
                    .map_err(|_| error)?;
                self.sends_checksums.store(false, Ordering::Relaxed);
                Ok(response)
            }
            sent => sent,
        }
    }

    async fn send_with_retries(
        &self,
        call: &Call<'_>,
        checksum: Option<&str>,
    ) -> Result<Answer, Error> {
        let mut failures = 0;
        loop {
            let error = match Box::pin(self.attempt(call, checksum)).await {
                Ok(response) => return Ok(response),
                Err(error) => error,
            };
            // Temporary credentials can be revoked before they expire. If the first attempt shows
            // that, drop them from the cache, so that the retry fetches new ones.
            let has_dropped_credentials = error.has_invalid_credentials()
                && failures == 0
                && self.temporary.lock().await.take().is_some();
            failures += 1;
            let is_retryable = error.is_transient() || has_dropped_credentials;
            if failures == ATTEMPTS || !is_retryable {
                return Err(error);
            }
            sleep(backoff(FIRST_PAUSE, failures, LONGEST_PAUSE)).await;
        }
    }

    /// Signs and sends a request once. On success, the body of the response is complete.
    async fn attempt(&self, call: &Call<'_>, checksum: Option<&str>) -> Result<Answer, Error> {
        let credentials = self.credentials().await?;
        let checksum = checksum.map(|checksum| ("content-md5", checksum));
        let now = jiff::Timestamp::from_millisecond(self.clock.now().0.cast_signed());
        let url = signing::sign(
            &now.unwrap_or_default(),
            call.method,
            self.bucket.object_url(call.key),
            credentials.key(),
            credentials.secret(),
            credentials.token(),
            self.bucket.region(),
            SIGNED_FOR_SECONDS,
            call.query.iter().copied(),
            checksum.into_iter(),
        );
        let mut head = Request::builder()
            .method(call.method.to_str())
            .uri(url.as_str());
        if let Some((name, value)) = checksum {
            head = head.header(name, value);
        }
        if let Some(range) = &call.range {
            head = head.header(header::RANGE, range);
        }
        // S3 requires the length, which the HTTP client leaves out if it is 0.
        if matches!(call.method, Method::Post | Method::Put) {
            head = head.header(header::CONTENT_LENGTH, call.body.len());
        }
        let body = call.body.clone();
        let response = error_for_status(self.session.lock().await.send(head, body).await?)?;
        let body = response.body?;
        // The completion of an upload can fail with status 200.
        if call.method == Method::Post {
            let reply = String::from_utf8_lossy(&body);
            if reply.contains("<Error") {
                return Err(error_from_response(response.status, &reply));
            }
        }
        Ok(Answer {
            body: Ok(body),
            ..response
        })
    }

    async fn credentials(&self) -> Result<Credentials, Error> {
        let role = match &self.access {
            Access::Key(credentials) => return Ok(credentials.clone()),
            Access::Role(role) => *role,
        };
        let mut cached = self.temporary.lock().await;
        let now = self.clock.now();
        let valid_at = |time| cached.clone().filter(|temporary| temporary.expires > time);
        if let Some(temporary) = valid_at(now.after(RENEW_BEFORE_MS)) {
            return Ok(temporary.credentials);
        }
        let renewed = role::assume(role, self.bucket.region(), &self.http).await;
        // If the renewal fails, keep using the cached credentials until they expire.
        let current = renewed.or_else(|error| valid_at(now).ok_or(error))?;
        Ok(cached.insert(current).credentials.clone())
    }
}

impl<'a> Call<'a> {
    fn new(method: Method, key: &'a str) -> Self {
        Self {
            method,
            key,
            query: &[],
            range: None,
            body: Bytes::new(),
        }
    }

    fn query(self, query: &'a [(&'a str, &'a str)]) -> Self {
        Self { query, ..self }
    }

    fn body(self, body: Bytes) -> Self {
        Self { body, ..self }
    }
}

impl Error {
    /// Whether the access key is missing the permission. Backblaze B2 reports that with status 401.
    fn is_denied(&self) -> bool {
        matches!(self, Self::Refused { status, .. } if [401, 403].contains(&status.as_u16()))
    }

    fn has_invalid_credentials(&self) -> bool {
        const CODES: [&str; 4] = [
            "ExpiredToken",
            "InvalidToken",
            "InvalidTokenId",
            "InvalidAccessKeyId",
        ];
        matches!(self, Self::Refused { code, .. } if CODES.contains(&code.as_str()))
    }

    /// Whether the object does not exist.
    #[must_use]
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Refused { code, .. } if code == "NoSuchKey")
    }

    /// Whether the same request may succeed later.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        use http_client::Error::{Connect, Http, TimedOut};
        const CODES: [&str; 5] = [
            "BadDigest",
            "IDPCommunicationError",
            "InternalError",
            "RequestTimeout",
            "SlowDown",
        ];
        match self {
            // `InvalidData` means a failed TLS handshake.
            Self::Http(Connect(error)) => {
                ![io::ErrorKind::PermissionDenied, io::ErrorKind::InvalidData]
                    .contains(&error.kind())
            }
            Self::Http(error) => matches!(error, Http(_) | TimedOut(_)),
            Self::Refused { status, code, .. } => {
                [408, 429, 500, 502, 503, 504].contains(&status.as_u16())
                    || CODES.contains(&code.as_str())
            }
            // A request for credentials that timed out is not repeated.
            Self::Role(_, error) => {
                error.is_transient() && !matches!(**error, Self::Http(TimedOut(_)))
            }
            Self::Address | Self::InvalidResponse | Self::Mismatch | Self::Environment(_) => false,
        }
    }
}

/// Computes `Content-MD5`. Yields between chunks, because this thread also serves clients.
async fn content_md5(body: &[u8]) -> String {
    let mut hash = Md5::new();
    for chunk in body.chunks(256 << 10) {
        hash.update(chunk);
        yield_now().await;
    }
    STANDARD.encode(hash.finalize())
}

fn error_for_status(response: Answer) -> Result<Answer, Error> {
    if response.status.is_success() {
        return Ok(response);
    }
    let status = response.status;
    let body = text(response).unwrap_or_default();
    Err(error_from_response(status, &body))
}

fn text(response: Answer) -> Result<String, Error> {
    Ok(String::from_utf8_lossy(&response.body?).into_owned())
}

/// The text of the first element with this name, at any depth.
fn child_text<'a>(parent: roxmltree::Node<'a, '_>, name: &str) -> Option<&'a str> {
    parent
        .descendants()
        .find(|node| node.tag_name().name() == name)?
        .text()
}

fn parse_listing(text: &str) -> Option<Page> {
    let document = roxmltree::Document::parse(text).ok()?;
    let page = document.root_element();
    if page.tag_name().name() != "ListBucketResult" {
        return None;
    }
    let is_encoded = child_text(page, "EncodingType") == Some("url");
    let objects = page
        .children()
        .filter(|node| node.tag_name().name() == "Contents")
        .map(|object| {
            let mut key = child_text(object, "Key")?.to_owned();
            if is_encoded {
                let spaced = key.replace('+', " ");
                key = percent_decode_str(&spaced).decode_utf8_lossy().into_owned();
            }
            Some((key, child_text(object, "Size").unwrap_or("0").parse().ok()?))
        });
    let token = child_text(page, "NextContinuationToken").map(str::to_owned);
    let next = match child_text(page, "IsTruncated") {
        Some("false") => None,
        // A truncated page without a token is invalid: the listing would silently end early.
        Some(_) => Some(token?),
        None => token,
    };
    let objects = objects.collect::<Option<_>>()?;
    Some(Page { objects, next })
}

fn error_from_response(status: StatusCode, body: &str) -> Error {
    let document = roxmltree::Document::parse(body.trim_start()).ok();
    let field = |name| child_text(document.as_ref()?.root(), name);
    let parts = ["Code", "Message"].into_iter().filter_map(field);
    let why: String = parts.flat_map(|part| [": ", part]).collect();
    Error::Refused {
        status,
        code: field("Code").unwrap_or_default().to_owned(),
        why: reason(&why, ""),
    }
}
