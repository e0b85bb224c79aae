//! HTTP routes of a client interface. The same table lists the routes and finds the route of a
//! request, so the list contains every route that the server answers.

/// HTTP methods of one path, with the handler for each method.
pub type HttpHandlersByMethod<T> = &'static [(&'static str, T)];

/// HTTP paths, each with its methods and the handler for each method. A path segment in braces, as
/// in `accounts/{id}`, matches any text. A path has one such segment at most, and is listed after
/// paths with a fixed segment at the same position.
pub struct HttpRouteTable<T: 'static>(pub &'static [(&'static str, HttpHandlersByMethod<T>)]);

/// Reason why no route matches an HTTP request.
#[derive(Debug, PartialEq, Eq)]
pub enum HttpRouteError {
    /// No route has the path of the HTTP request.
    Path,
    /// The path of the request does not support its HTTP method. The field lists the supported
    /// methods, such as `GET, POST`.
    Method(String),
}

impl<T: Copy> HttpRouteTable<T> {
    /// Finds the route of a path, which is given by its segments. Also returns the text that the
    /// path has in place of a segment in braces, such as `{id}`. The text is empty if the route has
    /// no such segment.
    pub fn find<'a>(
        &self,
        method: &str,
        segments: &[&'a str],
    ) -> Result<(T, &'a str), HttpRouteError> {
        let found = self.0.iter().find_map(|(path, methods)| {
            let parameter = match_path(path, segments)?;
            Some((methods, parameter))
        });
        let (methods, parameter) = found.ok_or(HttpRouteError::Path)?;
        let route = methods.iter().find(|(name, _)| *name == method);
        route.map(|(_, route)| (*route, parameter)).ok_or_else(|| {
            let names: Vec<_> = methods.iter().map(|(name, _)| *name).collect();
            HttpRouteError::Method(names.join(", "))
        })
    }

    /// Returns the HTTP methods of all routes with their paths, to which the path `root` is
    /// prepended.
    pub fn list(&self, root: &str) -> Vec<(&'static str, String)> {
        let listed = self.0.iter().flat_map(|(path, methods)| {
            let path = format!("{root}/{path}");
            let path = path.trim_end_matches('/').to_owned();
            methods
                .iter()
                .map(move |(method, _)| (*method, path.clone()))
        });
        listed.collect()
    }
}

/// Matches a request's path `segments` against a route's `pattern`. Returns the text in place of
/// the segment in braces, such as `{id}`, or an empty text if the pattern has none. `None` if the
/// path does not match.
fn match_path<'a>(pattern: &str, segments: &[&'a str]) -> Option<&'a str> {
    let mut parameter = "";
    let mut given = segments.iter();
    for expected in pattern.split('/') {
        let segment = given.next()?;
        if expected.starts_with('{') {
            parameter = segment;
        } else if expected != *segment {
            return None;
        }
    }
    given.next().is_none().then_some(parameter)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: HttpRouteTable<u8> = HttpRouteTable(&[
        ("", &[("GET", 1)]),
        ("accounts/new", &[("GET", 2), ("POST", 3)]),
        ("accounts/{id}", &[("GET", 4)]),
        ("accounts/{id}/tokens", &[("POST", 5)]),
    ]);

    #[test]
    fn a_path_leads_to_its_route_and_parameter() {
        let other_method = |allowed: &str| Err(HttpRouteError::Method(allowed.to_owned()));
        for (method, path, expected) in [
            ("GET", "", Ok((1, ""))),
            ("POST", "accounts/new", Ok((3, ""))),
            ("DELETE", "accounts/new", other_method("GET, POST")),
            ("GET", "accounts/7", Ok((4, "7"))),
            ("POST", "accounts/7/tokens", Ok((5, "7"))),
            ("GET", "accounts/7/tokens", other_method("POST")),
            ("GET", "accounts", Err(HttpRouteError::Path)),
            ("GET", "accounts/7/tokens/8", Err(HttpRouteError::Path)),
        ] {
            let segments: Vec<_> = path.split('/').collect();
            assert_eq!(TABLE.find(method, &segments), expected, "{method} {path}");
        }
    }

    #[test]
    fn the_list_has_each_method_with_the_whole_path() {
        let listed = TABLE.list("/console");
        let path = "/console/accounts/new".to_owned();
        let expected = [
            ("GET", "/console".to_owned()),
            ("GET", path.clone()),
            ("POST", path),
        ];
        assert_eq!(listed[..3], expected);
    }
}
