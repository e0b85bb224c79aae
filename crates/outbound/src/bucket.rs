//! Client of an S3 bucket. `rusty-s3` builds and signs the requests.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http::{Request, StatusCode, header, request};
use quorid_runtime::{
    http_client::{self, Answer, Session},
    seams::Clock,
};
use rusty_s3::{
    Credentials, S3Action, UrlStyle,
    actions::{CompleteMultipartUploadResponse, CreateMultipartUpload, ListObjectsV2},
};
use tokio::sync::Mutex;
use url::Url;

use crate::reason;

/// Time limit of one request. The HTTP client adds time for the upload of a part.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Time for which a signature is valid. It allows for clocks that differ.
const SIGNED_FOR: Duration = Duration::from_secs(15 * 60);
/// Size of a part of a large object. S3 needs 5 MiB, and takes 10,000 parts.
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
    /// There was no complete answer.
    #[error(transparent)]
    Http(#[from] http_client::Error),
    /// The server has refused a request.
    #[error("it answered {status}{why}")]
    Refused {
        /// Status of the answer.
        status: StatusCode,
        /// Code and message in the answer, after a colon; may be empty.
        why: String,
    },
    /// An answer is not that of S3.
    #[error("its answer is not that of an S3 server")]
    Foreign,
    /// An object was not read back as it was written.
    #[error("it does not return what it was sent")]
    Differs,
}

/// A folder in a bucket.
pub struct Client {
    bucket: rusty_s3::Bucket,
    /// Empty, or ends with a slash.
    folder: String,
    credentials: Credentials,
    session: Mutex<Session>,
    clock: Arc<dyn Clock>,
}

/// An object that is sent in parts. It does not exist until it is complete.
pub struct Upload<'a> {
    client: &'a Client,
    key: String,
    id: String,
    etags: Vec<String>,
}

impl Client {
    /// Creates a client with the decrypted `secret` of the access key. Does not connect.
    pub fn new(
        settings: &quorid_directory::Bucket,
        secret: &str,
        http: &http_client::Client,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, Error> {
        let (endpoint, name, folder) = split(&settings.url).ok_or(Error::Address)?;
        let region = if settings.region.is_empty() {
            "us-east-1"
        } else {
            &settings.region
        };
        let bucket = rusty_s3::Bucket::new(endpoint, UrlStyle::Path, name, region.to_owned());
        Ok(Self {
            bucket: bucket.ok().ok_or(Error::Address)?,
            folder,
            credentials: Credentials::new(&settings.access_key, secret),
            session: Mutex::new(http.clone().with_timeout(TIMEOUT).session()),
            clock,
        })
    }

    /// Writes, reads, lists and deletes a small object, as backups need it.
    pub async fn test(&self) -> Result<(), Error> {
        const NAME: &str = "quorid-test";
        const CONTENT: &[u8] = b"Quorid has tried this bucket.\n";
        self.put(NAME, CONTENT.into()).await?;
        let is_same = self.range(NAME, 0).await? == CONTENT;
        let is_listed = !self.list(NAME).await?.is_empty();
        self.delete(NAME).await?;
        if is_same && is_listed {
            Ok(())
        } else {
            Err(Error::Differs)
        }
    }

    /// Returns name and size of the objects whose names have this beginning.
    pub async fn list(&self, beginning: &str) -> Result<Vec<(String, u64)>, Error> {
        let mut found = Vec::new();
        let mut token = None::<String>;
        loop {
            let mut action = self.bucket.list_objects_v2(Some(&self.credentials));
            action.with_prefix(self.key(beginning));
            if let Some(token) = token.clone() {
                action.with_continuation_token(token);
            }
            let answer = self.send(self.sign(&action), Bytes::new()).await?;
            let page = ListObjectsV2::parse_response(&text(answer)?)
                .ok()
                .ok_or(Error::Foreign)?;
            found.extend(page.contents.iter().filter_map(|object| {
                let name = object.key.strip_prefix(&self.folder)?;
                Some((name.to_owned(), object.size.unwrap_or_default()))
            }));
            let next = page.next_continuation_token.filter(|next| !next.is_empty());
            if next.is_none() || next == token {
                return Ok(found);
            }
            token = next;
        }
    }

    /// Writes an object in one request.
    pub async fn put(&self, name: &str, content: Bytes) -> Result<(), Error> {
        let key = self.key(name);
        let action = self.bucket.put_object(Some(&self.credentials), &key);
        self.send(self.sign(&action), content).await.map(drop)
    }

    /// Begins an object that is larger than a part.
    pub async fn upload(&self, name: &str) -> Result<Upload<'_>, Error> {
        let key = self.key(name);
        let action = self
            .bucket
            .create_multipart_upload(Some(&self.credentials), &key);
        let answer = self.send(self.sign(&action), Bytes::new()).await?;
        let begun = CreateMultipartUpload::parse_response(&text(answer)?)
            .ok()
            .ok_or(Error::Foreign)?;
        Ok(Upload {
            client: self,
            key,
            id: begun.upload_id().to_owned(),
            etags: Vec::new(),
        })
    }

    /// Reads up to [`RANGE_BYTES`] of an object.
    pub async fn range(&self, name: &str, offset: u64) -> Result<Vec<u8>, Error> {
        let key = self.key(name);
        let action = self.bucket.get_object(Some(&self.credentials), &key);
        let range = format!("bytes={offset}-{}", offset + RANGE_BYTES as u64 - 1);
        let head = self.sign(&action).header(header::RANGE, range);
        Ok(self.send(head, Bytes::new()).await?.body?)
    }

    /// Deletes an object.
    pub async fn delete(&self, name: &str) -> Result<(), Error> {
        let key = self.key(name);
        let action = self.bucket.delete_object(Some(&self.credentials), &key);
        self.send(self.sign(&action), Bytes::new()).await.map(drop)
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.folder)
    }

    fn sign<'a, A: S3Action<'a>>(&self, action: &A) -> request::Builder {
        let now = jiff::Timestamp::from_millisecond(self.clock.now().0.cast_signed());
        let url = action.sign_with_time(SIGNED_FOR, &now.unwrap_or_default());
        Request::builder()
            .method(A::METHOD.to_str())
            .uri(url.as_str())
    }

    async fn send(&self, head: request::Builder, body: Bytes) -> Result<Answer, Error> {
        // S3 refuses a `POST` without a length, which the HTTP client leaves out if it is 0.
        let head = if head.method_ref() == Some(&http::Method::POST) {
            head.header(header::CONTENT_LENGTH, body.len())
        } else {
            head
        };
        let answer = self.session.lock().await.send(head, body).await?;
        if answer.status.is_success() {
            return Ok(answer);
        }
        Err(refusal(answer.status, &text(answer).unwrap_or_default()))
    }
}

impl Upload<'_> {
    /// Sends the next part. All but the last have [`PART_BYTES`].
    pub async fn add(&mut self, part: Bytes) -> Result<(), Error> {
        let client = self.client;
        let number = u16::try_from(self.etags.len() + 1).unwrap_or(u16::MAX);
        let action =
            client
                .bucket
                .upload_part(Some(&client.credentials), &self.key, number, &self.id);
        let answer = client.send(client.sign(&action), part).await?;
        let etag = answer
            .headers
            .get(header::ETAG)
            .and_then(|etag| etag.to_str().ok());
        self.etags.push(etag.ok_or(Error::Foreign)?.to_owned());
        Ok(())
    }

    /// Makes the object of the parts.
    pub async fn complete(&self) -> Result<(), Error> {
        let client = self.client;
        let etags = Vec::from_iter(self.etags.iter().map(String::as_str));
        let (head, body) = {
            let credentials = Some(&client.credentials);
            let action = client.bucket.complete_multipart_upload(
                credentials,
                &self.key,
                &self.id,
                etags.into_iter(),
            );
            (client.sign(&action), action.body())
        };
        // This request can fail with the status 200.
        let answer = text(client.send(head, body.into()).await?)?;
        let completed = CompleteMultipartUploadResponse::parse(&answer);
        if completed.is_err() && answer.contains("<Error>") {
            return Err(refusal(StatusCode::OK, &answer));
        }
        Ok(())
    }

    /// Frees the parts.
    pub async fn abort(&self) -> Result<(), Error> {
        let client = self.client;
        let action =
            client
                .bucket
                .abort_multipart_upload(Some(&client.credentials), &self.key, &self.id);
        client
            .send(client.sign(&action), Bytes::new())
            .await
            .map(drop)
    }
}

/// Splits a URL into endpoint, bucket and folder.
fn split(url: &str) -> Option<(Url, String, String)> {
    let mut endpoint = Url::parse(url).ok()?;
    let path = endpoint.path().trim_matches('/').to_owned();
    // The keys in a listing are encoded, and these characters stay as they are.
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._/".contains(&byte);
    let has_more = endpoint.query().is_some()
        || endpoint.fragment().is_some()
        || endpoint.authority().contains('@');
    if path.is_empty() || !path.bytes().all(is_plain) || has_more {
        return None;
    }
    endpoint.set_path("/");
    Some(match path.split_once('/') {
        Some((name, folder)) => (endpoint, name.to_owned(), format!("{folder}/")),
        None => (endpoint, path, String::new()),
    })
}

fn text(answer: Answer) -> Result<String, Error> {
    Ok(String::from_utf8_lossy(&answer.body?).into_owned())
}

fn refusal(status: StatusCode, body: &str) -> Error {
    let mut why = String::new();
    if let Ok(document) = roxmltree::Document::parse(body) {
        let elements = document.root_element().children();
        for element in
            elements.filter(|element| ["Code", "Message"].contains(&element.tag_name().name()))
        {
            why += &format!(": {}", element.text().unwrap_or_default());
        }
    }
    Error::Refused {
        status,
        why: reason(&why, ""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_has_an_endpoint_a_bucket_and_maybe_a_folder() {
        for (url, expected) in [
            (
                "https://s3.example.org/b",
                Some("https://s3.example.org/ b "),
            ),
            (
                "http://10.0.0.9:9000/b/id/daily/",
                Some("http://10.0.0.9:9000/ b id/daily/"),
            ),
            ("https://s3.example.org/", None),
            ("https://key:secret@s3.example.org/b", None),
            ("https://s3.example.org/b?x=1", None),
            ("https://s3.example.org/b/my backups", None),
            ("s3.example.org/b", None),
        ] {
            let parts =
                split(url).map(|(endpoint, name, folder)| format!("{endpoint} {name} {folder}"));
            assert_eq!(parts.as_deref(), expected, "{url}");
        }
    }

    #[test]
    fn a_refusal_has_the_code_and_the_message_on_one_line() {
        let body = "<Error><Code>QuotaExceeded</Code><Message>It is\nfull</Message><StringToSign>x</StringToSign></Error>";
        let error = refusal(StatusCode::FORBIDDEN, body);
        assert_eq!(
            error.to_string(),
            "it answered 403 Forbidden: QuotaExceeded: It is full"
        );
    }
}
