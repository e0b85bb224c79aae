//! Finds frame boundaries in a byte stream that arrives in pieces.

/// Position within a stream of frames. Each frame has a header of `HEADER` bytes, which contains
/// the length of the frame's payload.
#[derive(Debug)]
pub(super) struct FrameBoundaryTracker<const HEADER: usize> {
    header: [u8; HEADER],
    /// Number of bytes of the current frame header that have been read.
    header_len: usize,
    /// Number of bytes in the stream before the next frame header.
    skip: usize,
}

impl<const HEADER: usize> FrameBoundaryTracker<HEADER> {
    /// Starts at a position in the stream where `skip` bytes precede the first frame.
    pub(super) fn after(skip: usize) -> Self {
        Self {
            header: [0; HEADER],
            header_len: 0,
            skip,
        }
    }

    /// Number of payload bytes of the current frame that have not been read yet.
    pub(super) fn rest(&self) -> usize {
        self.skip
    }

    /// Finds the frame headers in the next `bytes` of the stream, and calls `on_header` for each
    /// complete header. `on_header` returns the length of the payload, and whether to continue.
    /// Returns the bytes after the header at which `on_header` stopped.
    pub(super) fn over<'b>(
        &mut self,
        mut bytes: &'b [u8],
        mut on_header: impl FnMut([u8; HEADER]) -> (usize, bool),
    ) -> &'b [u8] {
        while !bytes.is_empty() {
            let skipped = self.skip.min(bytes.len());
            self.skip -= skipped;
            bytes = &bytes[skipped..];
            let copied = (HEADER - self.header_len).min(bytes.len());
            self.header[self.header_len..self.header_len + copied]
                .copy_from_slice(&bytes[..copied]);
            self.header_len += copied;
            bytes = &bytes[copied..];
            if self.header_len == HEADER {
                let (payload, should_continue) = on_header(self.header);
                (self.header_len, self.skip) = (0, payload);
                if !should_continue {
                    break;
                }
            }
        }
        bytes
    }
}
