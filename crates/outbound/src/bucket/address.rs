//! The URL of a folder in a bucket, in path style or virtual-hosted style.

use rusty_s3::UrlStyle;
use url::Url;

/// Returns the bucket, and the folder, which is empty or ends with a slash. The URL has the form
/// `https://ENDPOINT/BUCKET/FOLDER` (path style) or `https://BUCKET.ENDPOINT/FOLDER`
/// (virtual-hosted style); the folder is optional.
pub(super) fn parse(settings: &quorid_directory::Bucket) -> Option<(rusty_s3::Bucket, String)> {
    let mut endpoint = Url::parse(&settings.url).ok()?;
    let path = endpoint.path().trim_matches('/').to_owned();
    // Listings percent-encode keys. Allow only characters that this encoding leaves unchanged.
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._/".contains(&byte);
    let has_extra_parts = endpoint.query().is_some()
        || endpoint.fragment().is_some()
        || endpoint.authority().contains('@');
    if !path.bytes().all(is_plain) || has_extra_parts {
        return None;
    }
    endpoint.set_path("/");
    let host = endpoint.domain().unwrap_or_default().to_owned();
    let (style, name, folder) = if settings.is_virtual_hosted || is_amazon_bucket(&host) {
        let (name, rest) = host.split_once('.')?;
        endpoint.set_host(Some(rest)).ok()?;
        (UrlStyle::VirtualHost, name, path.as_str())
    } else {
        let (name, folder) = path.split_once('/').unwrap_or((&path, ""));
        (UrlStyle::Path, name, folder)
    };
    if name.is_empty() {
        return None;
    }
    let region = if settings.region.is_empty() {
        "us-east-1"
    } else {
        &settings.region
    };
    let bucket = rusty_s3::Bucket::new(endpoint, style, name.to_owned(), region.to_owned());
    let slash = if folder.is_empty() { "" } else { "/" };
    Some((bucket.ok()?, format!("{folder}{slash}")))
}

/// Recognizes `NAME.s3.REGION.amazonaws.com`. VPC endpoints look alike, but name no bucket.
fn is_amazon_bucket(host: &str) -> bool {
    host.ends_with(".amazonaws.com")
        && !host.ends_with(".vpce.amazonaws.com")
        && (host.contains(".s3.") || host.contains(".s3-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(url: &str, is_virtual_hosted: bool) -> Option<String> {
        let (bucket, folder) = parse(&quorid_directory::Bucket {
            url: url.to_owned(),
            is_virtual_hosted,
            ..Default::default()
        })?;
        Some(format!("{} {folder}", bucket.base_url()))
    }

    #[test]
    fn a_url_has_an_endpoint_a_bucket_and_maybe_a_folder() {
        for (url, expected) in [
            (
                "https://s3.example.org/b",
                Some("https://s3.example.org/b/ "),
            ),
            (
                "http://10.0.0.9:9000/b/id/daily/",
                Some("http://10.0.0.9:9000/b/ id/daily/"),
            ),
            (
                "https://s3.amazonaws.com/b/id",
                Some("https://s3.amazonaws.com/b/ id/"),
            ),
            (
                "https://b.s3.amazonaws.com/id",
                Some("https://b.s3.amazonaws.com/ id/"),
            ),
            (
                "https://a.b.s3.eu-west-1.amazonaws.com",
                Some("https://a.b.s3.eu-west-1.amazonaws.com/ "),
            ),
            (
                "https://bucket.vpce-1.s3.eu-west-1.vpce.amazonaws.com/b/id",
                Some("https://bucket.vpce-1.s3.eu-west-1.vpce.amazonaws.com/b/ id/"),
            ),
            ("https://s3.example.org/", None),
            ("https://key:secret@s3.example.org/b", None),
            ("https://s3.example.org/b?x=1", None),
            ("https://s3.example.org/b/my backups", None),
            ("s3.example.org/b", None),
            ("ftp://s3.example.org/b", None),
        ] {
            assert_eq!(split(url, false).as_deref(), expected, "{url}");
        }
    }

    #[test]
    fn a_virtual_hosted_url_needs_a_host_name() {
        let url = "https://b.s3.example.org/id/daily";
        assert_eq!(
            split(url, true).unwrap(),
            "https://b.s3.example.org/ id/daily/"
        );
        assert_eq!(split("http://10.0.0.9:9000/id", true), None);
    }
}
