//! Keeps the secret part of a webhook's address out of errors, which reach deprovisioning statuses
//! and the log.

use http::{HeaderValue, header};
use quorid_directory::secret_path;
use quorid_runtime::http_client::Answer;

/// Removes path and query of `address` from an answer. Pages for errors and redirects often repeat
/// them.
pub(super) fn without_path(mut answer: Answer, address: &str) -> Answer {
    if answer.status.is_success() {
        return answer;
    }
    let Some(target) = secret_path(address) else {
        return answer;
    };
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let hide = |bytes: &[u8]| {
        let mut text = String::from_utf8_lossy(bytes).into_owned();
        for part in [query, path.trim_end_matches('/')] {
            if !part.is_empty() {
                // PHP escapes the slashes in JSON.
                text = text
                    .replace(part, "...")
                    .replace(&part.replace('/', r"\/"), "...");
            }
        }
        text
    };
    answer.body = answer.body.map(|body| hide(&body).into_bytes());
    let location = answer.headers.remove(header::LOCATION);
    let location = location.map(|value| hide(value.as_bytes()).into_bytes());
    if let Some(Ok(location)) = location.map(HeaderValue::try_from) {
        answer.headers.insert(header::LOCATION, location);
    }
    answer
}

#[cfg(test)]
mod tests {
    use http::StatusCode;

    use super::*;

    #[test]
    fn an_answer_repeats_neither_path_nor_query() {
        let location = HeaderValue::from_static("https://b/hook/violet/?sig=ladder");
        let answer = Answer {
            status: StatusCode::FOUND,
            headers: [(header::LOCATION, location)].into_iter().collect(),
            body: Ok(br"no route /hook/violet, \/hook\/violet".to_vec()),
        };
        let answer = without_path(answer, "https://a/hook/violet?sig=ladder");
        assert_eq!(answer.headers[header::LOCATION], "https://b.../?...");
        assert_eq!(answer.body.unwrap(), b"no route ..., ...");
    }
}
