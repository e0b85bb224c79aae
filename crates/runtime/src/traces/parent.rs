//! Parses the request header `traceparent`, by which a client continues its trace:
//! <https://www.w3.org/TR/trace-context/>.

use std::str::FromStr;

use data_encoding::HEXLOWER;

/// Id of a request trace. The bytes are never all zeros.
pub(super) type TraceId = [u8; 16];
/// Id of a span, which is one part of a trace. The bytes are never all zeros.
pub(super) type SpanId = [u8; 8];

/// Span in which a client sent a request. The server's spans become children of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParentSpanContext {
    pub(super) trace: TraceId,
    pub(super) span: SpanId,
    /// True if the client records this trace, so the server must do so too.
    pub(super) sampled: bool,
}

/// Error for an invalid `traceparent` header. The header is then ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InvalidTraceparentHeader;

impl FromStr for ParentSpanContext {
    type Err = InvalidTraceparentHeader;

    /// Parses a `traceparent` header: `00-<trace>-<span>-<flags>`, in lower-case hexadecimal. Later
    /// versions of the format may have more fields.
    fn from_str(text: &str) -> Result<Self, InvalidTraceparentHeader> {
        let mut fields = text.split('-');
        let mut next = || fields.next().ok_or(InvalidTraceparentHeader);
        let [version] = hexadecimal(next()?)?;
        let trace = hexadecimal(next()?)?;
        let span = hexadecimal(next()?)?;
        let [flags] = hexadecimal(next()?)?;
        let has_more_fields = fields.next().is_some();
        // The specification forbids version `ff`, and version 0 has exactly four fields.
        let is_bad_format = version == 0xff || (version == 0 && has_more_fields);
        if is_bad_format || trace == [0; 16] || span == [0; 8] {
            return Err(InvalidTraceparentHeader);
        }
        Ok(Self {
            trace,
            span,
            sampled: flags & 1 == 1,
        })
    }
}

fn hexadecimal<const N: usize>(text: &str) -> Result<[u8; N], InvalidTraceparentHeader> {
    let bytes = HEXLOWER.decode(text.as_bytes());
    let bytes = bytes.map_err(|_| InvalidTraceparentHeader)?;
    bytes.try_into().map_err(|_| InvalidTraceparentHeader)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_names_trace_span_and_whether_they_are_recorded() {
        const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
        let parse = |text: &str| text.parse::<ParentSpanContext>();
        let parent = parse(&format!("00-{TRACE}-00f067aa0ba902b7-01")).expect("valid");
        assert_eq!(parent.trace[..2], [0x4b, 0xf9]);
        assert_eq!(parent.span[6..], [0x02, 0xb7]);
        assert!(parent.sampled);
        assert!(
            !parse(&format!("00-{TRACE}-00f067aa0ba902b7-00"))
                .expect("valid")
                .sampled
        );
        assert!(parse(&format!("01-{TRACE}-00f067aa0ba902b7-01-more")).is_ok());
        for invalid in [
            "".to_owned(),
            "00".to_owned(),
            format!("00-{TRACE}-00f067aa0ba902b7"),
            format!("00-{TRACE}-00f067aa0ba902b7-01-more"),
            format!("ff-{TRACE}-00f067aa0ba902b7-01"),
            format!("00-{TRACE}-0000000000000000-01"),
            format!("00-{}-00f067aa0ba902b7-01", "0".repeat(32)),
            format!("00-{}-00f067aa0ba902b7-01", TRACE.to_uppercase()),
            format!("00-{}é-00f067aa0ba902b7-01", "0".repeat(30)),
        ] {
            assert_eq!(parse(&invalid), Err(InvalidTraceparentHeader), "{invalid}");
        }
    }
}
