//! Forms with a file. They may be larger than other forms, so they are read only after the
//! visitor's role is known.

use std::sync::Arc;

use axum::{
    body::{Body, Bytes, to_bytes},
    response::Response,
};
use http::{Method, StatusCode, header, request::Parts};
use quorid_directory::Role;
use quorid_service::ServiceError;

use super::{
    Reply, anonymous_response, authenticate, plain, respond_to,
    upload::{boundary, parts},
    visit::Visit,
};
use crate::{
    Web,
    html::{forms, page::Page, problem},
};

/// Maximum size in bytes of a form without its file: the other form fields and the multipart
/// delimiters.
const REST_BYTES_MAX: usize = 16 * 1024;

/// A form of the web console that takes a file.
pub(super) struct FileForm {
    /// Role that may send the form.
    pub(super) role: Role,
    pub(super) bytes_max: usize,
    /// Message for a file that is larger.
    pub(super) too_large: &'static str,
    /// Creates the form's page. For a visitor without the role, it shows an error.
    pub(super) page: fn(&Visit) -> Result<Page, ServiceError>,
}

/// A file that a visitor has sent.
pub(super) struct UploadedFile {
    pub(super) name: String,
    pub(super) content: Bytes,
}

/// Whether a request is a form with a file.
pub(super) fn has_file(parts: &Parts) -> bool {
    parts.method == Method::POST && boundary(content_type(parts)).is_some()
}

fn content_type(parts: &Parts) -> &str {
    let content_type = parts.headers.get(header::CONTENT_TYPE);
    content_type
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

impl FileForm {
    /// Authenticates the visitor and reads the form. The file is `None` if the visitor has chosen
    /// none. The error is the response that rejects the form.
    pub(super) async fn read(
        &self,
        web: &Arc<Web>,
        head: &Parts,
        body: Body,
    ) -> Result<(Visit, Option<UploadedFile>), Response> {
        if !forms::is_same_origin(&head.headers, &head.uri) {
            return Err(plain(
                StatusCode::FORBIDDEN,
                "Nothing was changed: the form came from another site.",
            ));
        }
        let mut visit = match authenticate(web, head).await {
            Ok((_, Some(visit))) => visit,
            Ok((_, None)) => return Err(anonymous_response(Reply::LoggedOut, &head.headers)),
            Err(error) => {
                let page = problem::page_in(web.language(&head.headers), &error);
                let reply = Reply::Page(page.with_branding(web));
                return Err(anonymous_response(reply, &head.headers));
            }
        };
        // Check the role before reading the body, so that only its holders can make the server
        // buffer a large file.
        if !visit.has(self.role) {
            return Err(respond_to(&visit, (self.page)(&visit).map(Reply::Page)));
        }
        let Ok(body) = to_bytes(body, self.bytes_max + REST_BYTES_MAX).await else {
            return Err(self.refuse(&visit, StatusCode::PAYLOAD_TOO_LARGE, self.too_large));
        };
        let fields = boundary(content_type(head)).and_then(|boundary| parts(&body, boundary));
        let mut file = None;
        for field in fields.into_iter().flatten() {
            match field.file {
                Some(name) => {
                    file = Some(UploadedFile {
                        name,
                        content: body.slice_ref(field.content),
                    })
                }
                None => visit
                    .form
                    .put(&field.name, &String::from_utf8_lossy(field.content)),
            }
        }
        // The CSRF token is a field of the form, so it can be checked only now.
        if !visit.has_csrf_token() {
            let why = "Nothing was changed: the form belongs to another session. Submit it again.";
            return Err(self.refuse(&visit, StatusCode::FORBIDDEN, why));
        }
        Ok((visit, file.filter(|file| !file.name.is_empty())))
    }

    /// Responds with the form's page and an error message.
    pub(super) fn refuse(&self, visit: &Visit, status: StatusCode, why: &str) -> Response {
        let page = (self.page)(visit).map(|page| page.error(status, why));
        respond_to(visit, page.map(Reply::Page))
    }
}
