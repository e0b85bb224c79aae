//! `quorid api`: makes any call of the JSON API.

use std::{
    fs,
    io::{self, IsTerminal as _, Read as _, Write as _},
    path::{Path, PathBuf},
};

use bytes::Bytes;
use clap::Args;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, header, uri::PathAndQuery};
use quorid_directory::admin_api;

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult, IntoCommandFailure as _},
    https,
    terminal::{escape, stdout_failed},
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid api /users/ana
  quorid api /groups --input group.json
  quorid api -X DELETE /groups/sales

Prints the body of the response. `quorid api /openapi.json` describes all routes.";

#[derive(Args, Debug)]
pub(crate) struct ApiArgs {
    /// Path below /api/v1, with any query parameters
    #[arg(value_parser = parse_path)]
    path: PathAndQuery,
    /// HTTP method [default: GET, or POST with --input]
    #[arg(short = 'X', long, value_parser = parse_method)]
    method: Option<Method>,
    /// File with the request body, or - for standard input
    #[arg(long, value_name = "FILE")]
    input: Option<PathBuf>,
    /// Additional header, such as If-Match or Idempotency-Key; can be repeated
    #[arg(short = 'H', long, value_name = "NAME:VALUE", value_parser = parse_header)]
    header: Vec<(HeaderName, HeaderValue)>,
}

pub(crate) async fn run(args: ApiArgs, context: &Context) -> CommandResult {
    let mut headers: HeaderMap = args.header.into_iter().collect();
    let mut default_method = Method::GET;
    let mut body = Bytes::new();
    if let Some(path) = &args.input {
        default_method = Method::POST;
        body = read_input(path)?.into();
        let json = HeaderValue::from_static("application/json");
        headers.entry(header::CONTENT_TYPE).or_insert(json);
    }
    let method = args.method.unwrap_or(default_method);
    if let Some(credentials) = context.credentials() {
        headers.insert(header::AUTHORIZATION, credentials.to_header());
    }

    let tls = context.url_tls()?;
    let mut urls = context.urls().into_iter().peekable();
    while let Some(url) = urls.next() {
        let mut request = Request::builder()
            .method(method.clone())
            .uri(format!("{url}{}", args.path));
        for (name, value) in &headers {
            request = request.header(name, value);
        }
        return match https::send(&tls, context.deadline(), request, body.clone()).await {
            Ok((status, body)) if status.is_success() => print(&body, context),
            Ok((status, body)) => Err(CommandFailure::from_response(status, &body)),
            // Only a request that was not sent goes to the next server.
            Err(failure) if failure.cause == Cause::Unreachable && urls.peek().is_some() => {
                continue;
            }
            Err(failure) if failure.cause == Cause::Unavailable && !method.is_safe() => {
                Err(failure.with_unknown_outcome())
            }
            Err(failure) => Err(failure),
        };
    }
    Err(CommandFailure::usage("no server configured"))
}

fn read_input(path: &Path) -> CommandResult<Vec<u8>> {
    if path != Path::new("-") {
        return fs::read(path).or_cannot_read(format!("`{}`", path.display()));
    }
    let mut body = Vec::new();
    let result = io::stdin().read_to_end(&mut body);
    result.or_cannot_read("standard input")?;
    Ok(body)
}

/// Prints the body as it is, except that a terminal gets no control characters.
fn print(body: &[u8], context: &Context) -> CommandResult {
    if io::stdout().is_terminal() {
        let text = String::from_utf8_lossy(body);
        return text
            .lines()
            .try_for_each(|line| context.out.line(escape(line)));
    }
    io::stdout().write_all(body).map_err(stdout_failed)?;
    context.out.flush()
}

/// Parses a path, with or without the API's prefix. The result always begins with that prefix, so
/// it cannot name another host.
fn parse_path(text: &str) -> Result<PathAndQuery, &'static str> {
    if text.starts_with("https://") || text.starts_with("http://") {
        return Err("specify only the path, such as /users");
    }
    let path = format!("/{}", text.trim_start_matches('/'));
    let prefix = format!("{}/", admin_api::PATH);
    let path = if path.starts_with(&prefix) {
        path
    } else {
        format!("{}{path}", admin_api::PATH)
    };
    path.parse()
        .map_err(|_| "percent-encode special characters, as in /groups/Sales%20EMEA")
}

fn parse_method(text: &str) -> Result<Method, &'static str> {
    let method = text.to_ascii_uppercase().parse();
    method.map_err(|_| "use GET, POST, PUT, PATCH or DELETE")
}

fn parse_header(text: &str) -> Result<(HeaderName, HeaderValue), &'static str> {
    let header = text
        .split_once(':')
        .and_then(|(name, value)| Some((name.parse().ok()?, value.trim().parse().ok()?)));
    header.ok_or("use the form `Name: value`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_always_begins_with_the_prefix_of_the_api() {
        for (text, expected) in [
            ("users?limit=1", Some("/api/v1/users?limit=1")),
            ("/users", Some("/api/v1/users")),
            ("/api/v1/users", Some("/api/v1/users")),
            ("//example.org/users", Some("/api/v1/example.org/users")),
            ("@example.org", Some("/api/v1/@example.org")),
            ("https://example.org/api/v1/users", None),
            ("/groups/Sales EMEA", None),
        ] {
            let path = parse_path(text).ok();
            assert_eq!(path.as_ref().map(PathAndQuery::as_str), expected, "{text}");
        }
    }
}
