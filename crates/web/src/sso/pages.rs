//! Responses to browsers: pages, redirects and cookies.

use std::sync::Arc;

use axum::response::{IntoResponse as _, Response};
use http::{HeaderName, HeaderValue, StatusCode, header};
use quorid_directory::RgbColor;
use quorid_languages::Language;
use quorid_oidc::AuthorizationResponse;
use quorid_service::{NewBrowserSession, ServiceError};

use super::SsoHttpRequest;
use crate::{
    Web,
    html::{
        cookies,
        page::{Page, PageForm, PageSection, forwarding_page},
    },
    login::session,
};

/// Directive of the Content Security Policy with which a page sends forms to this server only.
const OWN_FORMS: &str = "form-action 'self'; ";

/// Omits that directive, for a page whose form is posted to an app.
const ANY_FORMS: &str = "";

/// Response of a single sign-on endpoint to a browser.
pub(super) enum BrowserReply {
    Page(Page),
    /// HTTP redirect to a URL. Not usable for sending the browser to an app after a form
    /// submission: the CSP directive `form-action` would block the redirect.
    To(String),
    /// Page that forwards the browser to this URL. It replaces an HTTP redirect after a form
    /// submission.
    Next(String),
    /// Page whose form the browser posts to an app automatically (`response_mode=form_post`).
    AppForm {
        action: String,
        fields: Vec<(&'static str, String)>,
    },
    /// Page with a form that the user can post to an app.
    PageWithAppForm(Page),
    /// Sets the cookie of a new session, and sends the browser on to a URL.
    LoggedIn {
        session: NewBrowserSession,
        next: String,
    },
    /// Deletes the session cookie. Then sends the browser on to a URL if there is one, or else
    /// shows a page.
    LoggedOut {
        next: Option<String>,
        page: Page,
    },
    /// Another reply, with these values of `Set-Cookie`.
    WithCookies(Box<Self>, Vec<String>),
}

impl BrowserReply {
    /// Delivers an authorization response to the app, in reply to a browser's GET request.
    pub(super) fn response(response: AuthorizationResponse) -> Self {
        match response {
            AuthorizationResponse::Redirect { location } => Self::To(location),
            AuthorizationResponse::FormPost { action, fields } => Self::AppForm { action, fields },
        }
    }

    pub(super) fn with_cookies(self, cookies: impl IntoIterator<Item = String>) -> Self {
        Self::WithCookies(Box::new(self), cookies.into_iter().collect())
    }

    /// Like [`with_cookies`](Self::with_cookies), but sends `cookies` before those that the reply
    /// already has, so that the reply's cookies override any with the same name.
    pub(super) fn after_cookies(self, mut cookies: Vec<String>) -> Self {
        if let Self::WithCookies(inner, own) = self {
            cookies.extend(own);
            return Self::WithCookies(inner, cookies);
        }
        self.with_cookies(cookies)
    }

    /// Adapts the reply to follow a submitted form: replaces a redirect, which the CSP might block,
    /// with a forwarding page.
    pub(super) fn after_form(self) -> Self {
        if let Self::To(location) = self {
            return Self::Next(location);
        }
        self
    }

    pub(super) fn into_response(self, request: &SsoHttpRequest) -> Response {
        let web = &request.web;
        let forward_to = |url| forwarding_page(request.language(None), url);
        match self {
            Self::Page(page) => render(page, web, OWN_FORMS),
            Self::PageWithAppForm(page) => render(page, web, ANY_FORMS),
            Self::To(url) => redirect(&url),
            Self::Next(url) => render(forward_to(url), web, OWN_FORMS),
            Self::AppForm { action, fields } => {
                let language = request.language(None);
                let form = PageForm {
                    hidden: fields,
                    is_automatic: true,
                    ..PageForm::new(action, language.text("login-continue"))
                };
                let section = PageSection::default().form(form);
                // Browsers apply `form-action` also to the redirects with which the app answers,
                // and these may lead anywhere.
                render(
                    Page::translated(language, "login-moment").section(section),
                    web,
                    ANY_FORMS,
                )
            }
            Self::LoggedIn { session, next } => {
                let response = render(forward_to(next), web, OWN_FORMS);
                cookies::with_cookies(response, session::login_cookies(&session))
            }
            Self::WithCookies(inner, values) => {
                cookies::with_cookies(inner.into_response(request), values)
            }
            Self::LoggedOut { next, page } => {
                let page = next.map_or(page, forward_to);
                cookies::with_cookies(render(page, web, OWN_FORMS), [session::expired_cookie()])
            }
        }
    }
}

/// Converts a page to a response. `form_policy` is [`OWN_FORMS`] or [`ANY_FORMS`].
fn render(page: Page, web: &Web, form_policy: &str) -> Response {
    let page = page.with_branding(web);
    let html = match page.html(None, None) {
        Ok(html) => html,
        Err(error) => {
            return (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response();
        }
    };
    let content_type = [(header::CONTENT_TYPE, "text/html; charset=utf-8")];
    let mut response = (page.status, content_type, html).into_response();
    // Login pages have no `cross-origin-opener-policy` header, because some apps open the login in
    // a pop-up window and wait for its result.
    let policy = format!(
        "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; {form_policy}\
         base-uri 'none'; frame-ancestors 'none'"
    );
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, policy.as_str()),
        (header::X_FRAME_OPTIONS, "DENY"),
        // `strict-origin` hides the page's path from apps. With `no-referrer`, older browsers would
        // also omit the origin when they submit forms.
        (header::REFERRER_POLICY, "strict-origin"),
        (
            HeaderName::from_static("cross-origin-resource-policy"),
            "same-origin",
        ),
    ] {
        if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
            response.headers_mut().insert(name, value);
        }
    }
    response
}

/// Creates a redirect with status 303, which browsers follow by GET.
pub(super) fn redirect(url: &str) -> Response {
    let Ok(location) = HeaderValue::from_bytes(url.as_bytes()) else {
        return StatusCode::BAD_REQUEST.into_response();
    };
    (StatusCode::SEE_OTHER, [(header::LOCATION, location)]).into_response()
}

/// Creates the page for a request that the server could not execute.
pub(super) fn failed(error: &ServiceError, web: &Arc<Web>, language: Language) -> Response {
    let page = Page::translated(language, "problem-title-login").service_error(error);
    render(page, web, OWN_FORMS)
}

/// Returns the HTTP response with a logo or an icon. Its content type follows from the file's first
/// bytes.
pub(super) fn image(file: &[u8]) -> Response {
    let content_type = match file {
        [] => return StatusCode::NOT_FOUND.into_response(),
        [0x89, b'P', b'N', b'G', ..] => "image/png",
        [0xff, 0xd8, ..] => "image/jpeg",
        [b'R', b'I', b'F', b'F', ..] => "image/webp",
        _ => "image/svg+xml",
    };
    let headers = [
        (header::CONTENT_TYPE, content_type),
        (header::CACHE_CONTROL, "public, max-age=300"),
        // An SVG file can contain scripts. They must not run if somebody opens the file itself.
        (
            header::CONTENT_SECURITY_POLICY,
            "default-src 'none'; style-src 'unsafe-inline'; sandbox",
        ),
    ];
    (headers, file.to_vec()).into_response()
}

/// Style sheet that sets the colour of buttons, and a similar colour for links that is readable on
/// light and on dark pages.
pub(super) fn color(color: &str) -> Response {
    let style = RgbColor::parse(color).map_or_else(String::new, |accent| {
        let on_accent = accent.text_color();
        let on_light = accent.readable_on(LIGHT_BACKGROUND, RgbColor::BLACK);
        let on_dark = accent.readable_on(DARK_BACKGROUND, RgbColor::WHITE);
        format!(
            ":root {{ --accent: {accent}; --on-accent: {on_accent}; --link: {on_light}; }}\n\
             @media (prefers-color-scheme: dark) {{ :root {{ --link: {on_dark}; }} }}\n"
        )
    });
    let headers = [
        (header::CONTENT_TYPE, "text/css; charset=utf-8"),
        (header::CACHE_CONTROL, "public, max-age=300"),
    ];
    (headers, style).into_response()
}

/// Darkest background behind links in the light theme, as in `html/style.css`.
const LIGHT_BACKGROUND: RgbColor = RgbColor([0xe9, 0xf3, 0xff]);
/// Lightest background behind links in the dark theme.
const DARK_BACKGROUND: RgbColor = RgbColor([0x1b, 0x2c, 0x42]);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_readable_in_every_color() {
        for text in [
            "#000000", "#ffffff", "#1f5fa8", "#8ab8f0", "#ffcc00", "#e30613",
        ] {
            let color = RgbColor::parse(text).expect("a colour");
            assert_eq!(color.to_string(), text);
            for (ground, with) in [
                (LIGHT_BACKGROUND, RgbColor::BLACK),
                (DARK_BACKGROUND, RgbColor::WHITE),
            ] {
                let link = color.readable_on(ground, with);
                assert!(
                    link.contrast(ground) >= RgbColor::CONTRAST_MIN,
                    "{text}: {link}"
                );
            }
        }
        let kept = RgbColor([0x1f, 0x5f, 0xa8]);
        assert_eq!(kept.readable_on(LIGHT_BACKGROUND, RgbColor::BLACK), kept);
        for wrong in ["", "red", "#12345", "#12345g", "#+12345", "#ffffff; }"] {
            assert_eq!(RgbColor::parse(wrong), None, "{wrong}");
        }
    }
}
