//! The style sheet and the script of all pages.

use axum::response::{IntoResponse as _, Response};
use http::header;

pub(crate) fn style() -> Response {
    file("text/css; charset=utf-8", include_str!("style.css"))
}

pub(crate) fn script() -> Response {
    file("text/javascript; charset=utf-8", include_str!("script.js"))
}

fn file(kind: &'static str, content: &'static str) -> Response {
    let headers = [
        (header::CONTENT_TYPE, kind),
        (header::CACHE_CONTROL, "max-age=300"),
    ];
    (headers, content).into_response()
}
