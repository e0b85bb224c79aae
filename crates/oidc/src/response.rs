//! The response to an authorization request, which the browser carries to the app.

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::{OauthError, OidcIssuerUrl};

/// Characters that are percent-encoded in the `Location` header. Redirect URIs are typed by users,
/// so they may contain such characters.
const UNSAFE_IN_HEADER: &AsciiSet = &CONTROLS.add(b' ');

/// OAuth response mode: how the browser delivers the authorization response to the app.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum OauthResponseMode {
    /// The authorization response is in the query string of a redirect.
    Query,
    /// The authorization response is in the fragment of the redirect, which the browser does not
    /// send to the server of the app.
    Fragment,
    /// The authorization response is in an HTML form that the browser posts to the app.
    FormPost,
}

impl OauthResponseMode {
    /// All response modes.
    pub const ALL: [Self; 3] = [Self::Query, Self::Fragment, Self::FormPost];

    /// Name of the response mode in requests.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Finds a response mode by its name.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mode| mode.as_str() == name)
    }
}

/// Where and how an authorization response is sent. The redirect URI is registered for the app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct OauthRedirectTarget {
    /// Redirect URI of the app, which receives the authorization response.
    pub redirect_uri: String,
    /// How the browser delivers the authorization response to the app.
    pub mode: OauthResponseMode,
    /// Opaque `state` value of the request, which is returned to the app unchanged.
    pub state: Option<String>,
    /// Whether the redirect URI is a page below a registered one, which an app with path wildcards
    /// allows. Its fragment is then kept.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_page: bool,
}

/// Response to an authorization request, for the browser.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AuthorizationResponse {
    /// The authorization response is a redirect to the app, with HTTP status 303.
    Redirect {
        /// Value of the header `Location`, in ASCII.
        location: String,
    },
    /// The authorization response is a page whose form the browser posts to the app automatically.
    FormPost {
        /// Address to which the form is posted.
        action: String,
        /// Names and values of the hidden fields. The page must escape the values.
        fields: Vec<(&'static str, String)>,
    },
}

impl OauthRedirectTarget {
    fn location(&self, separator: char, fields: &[(&'static str, String)]) -> String {
        if self.is_page {
            append_to_page(&self.redirect_uri, separator, fields)
        } else {
            append(&self.redirect_uri, separator, fields)
        }
    }

    pub(crate) fn new(
        redirect_uri: String,
        mode: OauthResponseMode,
        state: Option<String>,
    ) -> Self {
        Self {
            redirect_uri,
            is_page: false,
            mode,
            state,
        }
    }

    /// Creates the successful authorization response, which delivers the code to the app.
    pub fn success(&self, issuer: &OidcIssuerUrl, code: &str) -> AuthorizationResponse {
        self.response(issuer, vec![("code", code.to_owned())])
    }

    /// Creates the authorization response that reports an error to the app.
    pub fn failure(&self, issuer: &OidcIssuerUrl, error: &OauthError) -> AuthorizationResponse {
        let code = error.code().as_str().to_owned();
        let description = error.description().to_owned();
        self.response(
            issuer,
            vec![("error", code), ("error_description", description)],
        )
    }

    fn response(
        &self,
        issuer: &OidcIssuerUrl,
        mut fields: Vec<(&'static str, String)>,
    ) -> AuthorizationResponse {
        fields.extend(self.state.clone().map(|state| ("state", state)));
        // The parameter `iss` lets an app with several identity servers check which one sent the
        // response (RFC 9207).
        fields.push(("iss", issuer.as_str().to_owned()));
        let redirect = |separator| AuthorizationResponse::Redirect {
            location: self.location(separator, &fields),
        };
        match self.mode {
            OauthResponseMode::Query => redirect('?'),
            OauthResponseMode::Fragment => redirect('#'),
            OauthResponseMode::FormPost => AuthorizationResponse::FormPost {
                action: self.redirect_uri.clone(),
                fields,
            },
        }
    }
}

/// Appends form-encoded fields to an address, after `?` or `#`. A query that the address already
/// has stays.
pub(crate) fn append(uri: &str, separator: char, fields: &[(&'static str, String)]) -> String {
    // A redirect address has no fragment (RFC 6749, section 3.1.2). One that was registered
    // regardless would hide the fields from the app.
    let uri = uri.split('#').next().unwrap_or_default();
    let mut location = utf8_percent_encode(uri, UNSAFE_IN_HEADER).to_string();
    if fields.is_empty() {
        return location;
    }
    match separator {
        '?' if location.ends_with(['?', '&']) => {}
        '?' if location.contains('?') => location.push('&'),
        _ => location.push(separator),
    }
    let mut encoded = form_urlencoded::Serializer::new(String::new());
    encoded.extend_pairs(fields);
    location + &encoded.finish()
}

/// Like [`append`] for a page of a single-page app, whose fragment is its route and must stay.
pub(crate) fn append_to_page(
    uri: &str,
    separator: char,
    fields: &[(&'static str, String)],
) -> String {
    let location = append(uri, separator, fields);
    let Some((_, route)) = uri.split_once('#').filter(|(_, route)| !route.is_empty()) else {
        return location;
    };
    let route = utf8_percent_encode(route, UNSAFE_IN_HEADER);
    match location.split_once('#') {
        Some((page, fields)) => format!("{page}#{route}&{fields}"),
        None => format!("{location}#{route}"),
    }
}
