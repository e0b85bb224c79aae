//! Parser for HTML forms with a file (`multipart/form-data`, RFC 7578).
//!
//! `multer` would add five crates and save no lines: it drops file names that are not UTF-8.

/// Field of an HTML form that was sent as `multipart/form-data`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct MultipartField<'b> {
    pub(super) name: String,
    /// Name of the uploaded file. Empty if the visitor chose no file, and `None` if the form field
    /// is not a file.
    pub(super) file: Option<String>,
    pub(super) content: &'b [u8],
}

/// Maximum size in bytes of the headers of a field in a multipart form. These headers contain the
/// file name.
const HEADERS_BYTES_MAX: usize = 8 * 1024;

/// Returns the boundary between the fields of a multipart form, from the `Content-Type` header.
/// `None` for other types of forms.
pub(super) fn boundary(content_type: &str) -> Option<&str> {
    let (kind, rest) = content_type.split_once(';')?;
    if !kind.trim().eq_ignore_ascii_case("multipart/form-data") {
        return None;
    }
    let mut parameters = rest
        .split(';')
        .filter_map(|parameter| parameter.trim().split_once('='));
    let (_, boundary) = parameters.find(|(name, _)| name.eq_ignore_ascii_case("boundary"))?;
    let boundary = boundary.trim_matches('"');
    (1..=70).contains(&boundary.len()).then_some(boundary)
}

/// Splits a multipart form into its fields. `None` if the form is truncated or malformed.
pub(super) fn parts<'b>(body: &'b [u8], boundary: &str) -> Option<Vec<MultipartField<'b>>> {
    let delimiter = format!("\r\n--{boundary}");
    // In a multipart form, only the first delimiter has no line break before it.
    let mut rest = body.strip_prefix(delimiter.as_bytes().get(2..)?)?;
    let mut parts = Vec::new();
    // The last delimiter is followed by `--`.
    while !rest.starts_with(b"--") {
        rest = rest.strip_prefix(b"\r\n")?;
        let header_window = &rest[..rest.len().min(HEADERS_BYTES_MAX)];
        let headers_end = find(header_window, b"\r\n\r\n")?;
        let headers = String::from_utf8_lossy(&rest[..headers_end]);
        let content = &rest[headers_end + 4..];
        let length = find(content, delimiter.as_bytes())?;
        let mut headers = headers.lines();
        let disposition = headers.find_map(|line| {
            let (name, value) = line.split_once(':')?;
            name.trim()
                .eq_ignore_ascii_case("content-disposition")
                .then(|| value.to_owned())
        })?;
        parts.push(MultipartField {
            name: parameter(&disposition, "name")?,
            file: parameter(&disposition, "filename"),
            content: &content[..length],
        });
        rest = &content[length + delimiter.len()..];
    }
    Some(parts)
}

/// Returns a quoted parameter of a header in a multipart form. Browsers write a quotation mark in
/// the parameter as `%22`.
fn parameter(disposition: &str, name: &str) -> Option<String> {
    let (_, rest) = disposition.split_once(&format!("; {name}=\""))?;
    let (value, _) = rest.split_once('"')?;
    Some(value.replace("%22", "\""))
}

fn find(text: &[u8], needle: &[u8]) -> Option<usize> {
    text.windows(needle.len())
        .position(|window| window == needle)
}

/// Fuzz target for HTML forms with a file.
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing {
    use super::{boundary, parts};

    const BOUNDARY: &str = "b0";

    /// Fuzz check for multipart forms: the content of all fields must lie within the form, in the
    /// order of the fields.
    pub fn check(data: &[u8]) {
        let _ = boundary(&String::from_utf8_lossy(data));
        let mut after = data.as_ptr_range().start;
        for part in parts(data, BOUNDARY).into_iter().flatten() {
            let place = part.content.as_ptr_range();
            assert!(after < place.start && place.end <= data.as_ptr_range().end);
            after = place.end;
        }
    }

    /// Initial inputs for the fuzz target: a multipart form and its content type.
    pub fn seeds() -> Vec<Vec<u8>> {
        let form = "--b0\r\nContent-Disposition: form-data; name=\"seal\"\r\n\r\n12\r\n--b0\r\nContent-Disposition: \
                    form-data; name=\"file\"; filename=\"a.csv\"\r\nContent-Type: text/csv\r\n\r\nlogin_name\r\n\r\n--b0--\r\n";
        let kind = "multipart/form-data; boundary=b0";
        [form, kind].map(|text| text.as_bytes().to_vec()).into()
    }

    #[test]
    fn the_corpus_passes() {
        quorid_corpus::replay("console_uploads", check, seeds);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn multipart_form_keeps_file_content_exactly() {
        let kind = "Multipart/Form-Data; charset=x; boundary=\"--x\"";
        let boundary = boundary(kind).expect("a form");
        let form = b"----x\r\nContent-Disposition: form-data; name=\"seal\"\r\n\r\n1\r\n----x\r\ncontent-disposition: \
                     form-data; name=\"file\"; filename=\"a%22.csv\"\r\nContent-Type: text/csv\r\n\r\na\r\n--x\r\n\xff\r\n\r\n----x--\r\n";
        let parts = parts(form, boundary).expect("whole");
        let actual: Vec<_> = parts
            .iter()
            .map(|part| (part.name.as_str(), part.file.as_deref(), part.content))
            .collect();
        let file: &[u8] = b"a\r\n--x\r\n\xff\r\n";
        assert_eq!(
            actual,
            [("seal", None, &b"1"[..]), ("file", Some("a\".csv"), file)]
        );
    }

    #[test]
    fn truncated_or_other_forms_are_refused() {
        let form = b"--x\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n1\r\n--x--";
        assert_eq!(parts(form, "x").expect("whole").len(), 1);
        for end in 0..form.len() {
            assert_eq!(parts(&form[..end], "x"), None, "{end}");
        }
        for kind in [
            "",
            "multipart/form-data",
            "text/csv; boundary=x",
            "multipart/form-data; boundary=",
        ] {
            assert_eq!(boundary(kind), None, "{kind}");
        }
    }
}
