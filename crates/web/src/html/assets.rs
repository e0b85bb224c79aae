//! The style sheet and the script of all pages.

use axum::response::{IntoResponse, Response};
use http::header;
use quorid_languages::Language;
use serde_json::{Map, Value};

/// Messages that the script shows. It replaces `{}` by the variable `$value`.
const SCRIPT_TEXTS: &[&str] = &[
    "script-cancel",
    "script-copied",
    "script-copy",
    "script-copy-value",
    "script-download",
    "script-easy",
    "script-filters",
    "script-good",
    "script-hard",
    "script-hide",
    "script-or",
    "script-outdated",
    "script-passkey-advice",
    "script-passkey-confirm",
    "script-passkey-create",
    "script-passkey-exists",
    "script-passkey-failed",
    "script-passkey-host",
    "script-passkey-log-in",
    "script-passkey-unsupported",
    "script-passkey-unused",
    "script-select-all",
    "script-select-one",
    "script-selected",
    "script-selected-one",
    "script-show",
    "script-strength",
];

pub(crate) fn style() -> Response {
    file("text/css; charset=utf-8", include_str!("style.css"))
}

/// Returns the script, with its texts in the language that the query names.
pub(crate) fn script(query: Option<&str>) -> Response {
    let language = query.and_then(Language::find).unwrap_or_default();
    let texts = SCRIPT_TEXTS.iter().map(|id| {
        let text = language.format(id, &[("value", "{}")]);
        ((*id).to_owned(), Value::String(text))
    });
    let texts = format!(
        "const TEXTS = {};",
        Value::Object(texts.collect::<Map<_, _>>())
    );
    let script = include_str!("script.js").replacen("const TEXTS = {};", &texts, 1);
    file("text/javascript; charset=utf-8", script)
}

fn file(kind: &'static str, content: impl IntoResponse) -> Response {
    let headers = [
        (header::CONTENT_TYPE, kind),
        (header::CACHE_CONTROL, "max-age=300"),
    ];
    (headers, content).into_response()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::SCRIPT_TEXTS;

    #[test]
    fn the_script_gets_the_texts_that_it_names() {
        let parts = include_str!("script.js").split('"');
        let named: BTreeSet<_> = parts.filter(|part| part.starts_with("script-")).collect();
        assert_eq!(named, SCRIPT_TEXTS.iter().copied().collect());
    }
}
