//! Warnings about a file, as headers of its response. The body has no place for them, and a client
//! such as curl does not show trailers.

use http::{HeaderMap, HeaderValue};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

pub(super) const HEADER: &str = "quorid-warning";
pub(super) const COUNT_HEADER: &str = "quorid-warning-count";

/// Maximum size of the warnings' headers. By default, nginx rejects a response whose headers have
/// more than 4 KiB.
const BYTES_MAX: usize = 2048;
const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');

/// Returns the number of warnings, and a header for each that fits.
pub(super) fn to_headers<'a>(warnings: impl Iterator<Item = &'a str>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    let mut count: u64 = 0;
    let mut bytes = 0;
    for warning in warnings {
        let text = utf8_percent_encode(warning, ESCAPED).to_string();
        count += 1;
        bytes += HEADER.len() + text.len();
        if bytes <= BYTES_MAX {
            let value = HeaderValue::try_from(text).expect("it is printable ASCII");
            headers.append(HEADER, value);
        }
    }
    headers.insert(COUNT_HEADER, HeaderValue::from(count));
    headers
}

#[cfg(test)]
mod tests {
    use std::iter::repeat_n;

    use super::*;

    #[test]
    fn all_warnings_are_counted_and_the_first_are_sent() {
        let headers = to_headers(repeat_n("Büro\r\n: 5% left out", 1000));
        assert_eq!(headers[COUNT_HEADER], "1000");
        assert_eq!(headers[HEADER], "B%C3%BCro%0D%0A: 5%25 left out");
        assert!((10..100).contains(&headers.get_all(HEADER).iter().count()));
    }
}
