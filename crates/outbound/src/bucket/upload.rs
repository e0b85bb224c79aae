//! Multipart uploads.

use bytes::Bytes;
use http::header;
use rusty_s3::Method;

use super::{Call, Client, Error, child_text, text};

/// An object that is sent in parts. It does not exist until it is complete.
pub struct Upload<'a> {
    client: &'a Client,
    key: String,
    id: String,
    etags: Vec<String>,
}

impl Client {
    /// Starts a multipart upload, for an object that is larger than one part.
    pub async fn upload(&self, name: &str) -> Result<Upload<'_>, Error> {
        let key = self.key(name);
        let response = self
            .send(Call::new(Method::Post, &key).query(&[("uploads", "")]))
            .await?;
        let response = text(response)?;
        let document = roxmltree::Document::parse(&response).map_err(|_| Error::InvalidResponse)?;
        let id = child_text(document.root(), "UploadId").ok_or(Error::InvalidResponse)?;
        Ok(Upload {
            client: self,
            key,
            id: id.to_owned(),
            etags: Vec::new(),
        })
    }

    /// Aborts the incomplete uploads whose names start with `name_prefix`, up to a thousand.
    pub async fn abort_uploads(&self, name_prefix: &str) -> Result<(), Error> {
        let prefix = self.key(name_prefix);
        let query = [("prefix", prefix.as_str()), ("uploads", "")];
        let listing = text(self.send(Call::new(Method::Get, "").query(&query)).await?)?;
        let document = roxmltree::Document::parse(&listing).map_err(|_| Error::InvalidResponse)?;
        let uploads = document
            .descendants()
            .filter(|node| node.tag_name().name() == "Upload");
        let uploads: Vec<_> = uploads
            .filter_map(|upload| {
                Some(Upload {
                    client: self,
                    key: child_text(upload, "Key")
                        .filter(|key| key.starts_with(&prefix))?
                        .to_owned(),
                    id: child_text(upload, "UploadId")?.to_owned(),
                    etags: Vec::new(),
                })
            })
            .collect();
        for upload in uploads {
            upload.abort().await?;
        }
        Ok(())
    }
}

impl Upload<'_> {
    /// Sends the next part. All but the last have [`PART_BYTES`](super::PART_BYTES).
    pub async fn add(&mut self, part: Bytes) -> Result<(), Error> {
        let number = (self.etags.len() + 1).to_string();
        let query = [("partNumber", number.as_str()), ("uploadId", &self.id)];
        let call = Call::new(Method::Put, &self.key).query(&query).body(part);
        let response = self.client.send(call).await?;
        let etag = response
            .headers
            .get(header::ETAG)
            .and_then(|etag| etag.to_str().ok());
        self.etags
            .push(etag.ok_or(Error::InvalidResponse)?.to_owned());
        Ok(())
    }

    /// Completes the upload, which creates the object from its parts.
    pub async fn complete(&self) -> Result<(), Error> {
        let etags = self.etags.iter().map(String::as_str);
        let bucket = &self.client.bucket;
        let body = bucket
            .complete_multipart_upload(None, &self.key, &self.id, etags)
            .body()
            .map_err(|_| Error::InvalidResponse)?;
        let query = [("uploadId", self.id.as_str())];
        let call = Call::new(Method::Post, &self.key)
            .query(&query)
            .body(body.into());
        self.client.send(call).await.map(drop)
    }

    /// Aborts the upload and discards its parts.
    pub async fn abort(&self) -> Result<(), Error> {
        let query = [("uploadId", self.id.as_str())];
        let call = Call::new(Method::Delete, &self.key).query(&query);
        self.client.send(call).await.map(drop)
    }
}
