//! The URIs of a client. Those with wildcards are stored as patterns, which by themselves allow no
//! redirect.
//!
//! `source` is the client as Keycloak exported it, and `record` collects its attributes in Quorid
//! and the advice for the admin.

use quorid_directory::{
    APP_ADDRESS, AttributeNumber, LOGOUT_NOTICE_ADDRESS, LOGOUT_PATTERN, LOGOUT_URI,
    REDIRECT_PATTERN, REDIRECT_URI, WEB_ORIGIN,
};

use crate::keycloak::{
    Record,
    realm::{Client, SAML, or_fallback, text, texts},
};

/// Translates the start page, the redirect and logout URIs and the web origins of a client, and
/// advises the admin on its wildcards.
pub(super) fn translate(source: &Client, has_logins: bool, record: &mut Record) {
    if !has_logins {
        return;
    }
    // A start page that stays relative is on Keycloak's own host, and is left out.
    let start_page = absolute(source, text(&source.rest, "baseUrl"));
    if !start_page.starts_with('/') {
        record.put(APP_ADDRESS, &start_page);
    }
    let mut redirects = source.redirect_uris.clone();
    if source.protocol() == SAML {
        // Quorid uses the first redirect URI as the default assertion consumer service.
        let consumer = source.attribute("saml_assertion_consumer_url_post");
        let consumer = or_fallback(&consumer, text(&source.rest, "adminUrl"));
        if !consumer.is_empty() {
            redirects.insert(0, consumer.to_owned());
        }
    } else {
        let backchannel = absolute(source, &source.attribute("backchannel.logout.url"));
        record.put(LOGOUT_NOTICE_ADDRESS, &backchannel);
        // A wildcard would let any web site read the responses.
        let origins = origins(source);
        for origin in origins.iter().filter(|origin| !origin.contains('*')) {
            record.put(WEB_ORIGIN, origin);
        }
        put_logout_uris(source, record);
    }
    for address in &redirects {
        put(source, address, [REDIRECT_URI, REDIRECT_PATTERN], record);
    }
    advise_exact_uris(record);
    advise_path_wildcards(source, record);
}

/// Translates the post-logout redirect URIs. Keycloak separates them by `##`. `+` or an empty value
/// stands for all redirect URIs, and `-` ends the list.
fn put_logout_uris(source: &Client, record: &mut Record) {
    let logouts = source.attribute("post.logout.redirect.uris");
    for address in logouts.split("##").take_while(|address| *address != "-") {
        if matches!(address, "" | "+") {
            for redirect in &source.redirect_uris {
                put(source, redirect, [LOGOUT_URI, LOGOUT_PATTERN], record);
            }
        } else {
            put(source, address, [LOGOUT_URI, LOGOUT_PATTERN], record);
        }
    }
}

/// Tells the admin which patterns must be replaced by exact URIs.
fn advise_exact_uris(record: &mut Record) {
    let mut patterns = [
        record.values(REDIRECT_PATTERN),
        record.values(LOGOUT_PATTERN),
    ]
    .concat();
    patterns.sort();
    patterns.dedup();
    if !patterns.is_empty() {
        let text = format!(
            "needs exact URIs instead of `{}`; the URIs it requests are listed for you to accept",
            patterns.join("`, `")
        );
        record.advise(text, "app show", "");
    }
}

/// Suggests `--path-wildcards`, which allows all paths below a redirect URI, as a replacement for
/// patterns such as `https://app.example/*`.
fn advise_path_wildcards(source: &Client, record: &mut Record) {
    let bases = record.values(REDIRECT_PATTERN).iter();
    let bases = bases.filter_map(|pattern| pattern.strip_suffix('*'));
    // The admin pastes the command into a shell, so it must not contain special characters.
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/:.-_~".contains(c);
    let bases = bases.filter(|base| {
        base.starts_with("https://") && base.ends_with('/') && base.chars().all(is_plain)
    });
    let bases: Vec<_> = bases.collect();
    if bases.is_empty() || source.protocol() == SAML {
        return;
    }
    // `--path-wildcards` applies to every URI that ends with a slash. It must not be suggested if
    // it would widen one that Keycloak compared exactly.
    let widened = record.values(REDIRECT_URI).iter().find(|uri| {
        uri.starts_with("https://")
            && uri.ends_with('/')
            && !bases.iter().any(|base| uri.starts_with(base))
    });
    if let Some(uri) = widened {
        let text = format!(
            "cannot keep its deep links while it has the redirect URI `{uri}`, because \
             --path-wildcards would also allow all paths below that URI"
        );
        record.advise(text, "app show", "");
    } else {
        let options = bases.iter().map(|base| format!("--redirect-uri {base} "));
        let options = format!("{}--path-wildcards", options.collect::<Vec<_>>().concat());
        record.advise(
            "can keep its deep links if it uses PKCE",
            "app modify",
            options,
        );
    }
}

/// The client's web origins, including wildcards. They are also the claim `allowed-origins`.
pub(super) fn origins(source: &Client) -> Vec<String> {
    let mut origins = Vec::new();
    for origin in texts(source.rest.get("webOrigins")).filter(|origin| !origin.is_empty()) {
        if origin != "+" {
            origins.push(origin.to_owned());
            continue;
        }
        // `+` stands for the origins of all redirect URIs.
        for uri in source.redirect_uris.iter().map(|uri| absolute(source, uri)) {
            if uri.starts_with("http://") || uri.starts_with("https://") {
                // Keep `scheme://host:port`, which ends at the third slash.
                origins.push(uri.splitn(4, '/').take(3).collect::<Vec<_>>().join("/"));
            }
        }
    }
    origins
}

/// Adds a URI to the attribute `exact`, or to `pattern` if it has a wildcard or stays relative.
fn put(
    source: &Client,
    address: &str,
    [exact, pattern]: [AttributeNumber; 2],
    record: &mut Record,
) {
    let address = absolute(source, address);
    let is_pattern = address.ends_with('*') || address.starts_with('/');
    record.put(if is_pattern { pattern } else { exact }, &address);
}

/// Resolves a relative URI against the client's root URL. It stays relative if it points to
/// Keycloak's own host: then the root URL is empty, or a variable such as `${authBaseUrl}`.
fn absolute(source: &Client, address: &str) -> String {
    let root = text(&source.rest, "rootUrl");
    if address.starts_with('/') && !root.starts_with("${") {
        format!("{}{address}", root.trim_end_matches('/'))
    } else {
        address.to_owned()
    }
}
