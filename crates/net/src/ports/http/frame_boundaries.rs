//! Finds frame boundaries in a byte stream that arrives in pieces.

/// Position within a stream of frames. Each frame has a header of `HEADER` bytes, which contains
/// the length of the frame's payload.
#[derive(Debug)]
pub(super) struct FrameBoundaryTracker<const HEADER: usize> {
    header: [u8; HEADER],
    /// Number of bytes of the current frame header that have been read.
    known: usize,
    /// Number of bytes in the stream before the next frame header.
    skip: usize,
}

impl<const HEADER: usize> FrameBoundaryTracker<HEADER> {
    /// Starts at a position in the stream where `skip` bytes precede the first frame.
    pub(super) fn after(skip: usize) -> Self {
        Self {
            header: [0; HEADER],
            known: 0,
            skip,
        }
    }

    /// Number of payload bytes of the current frame that have not been read yet.
    pub(super) fn rest(&self) -> usize {
        self.skip
    }

    /// Finds the frame headers in the next `bytes` of the stream, and calls `read` for each
    /// complete header. `read` returns the length of the payload, and whether to continue. Returns
    /// the bytes after the header at which `read` stopped.
    pub(super) fn over<'b>(
        &mut self,
        mut bytes: &'b [u8],
        mut read: impl FnMut([u8; HEADER]) -> (usize, bool),
    ) -> &'b [u8] {
        while !bytes.is_empty() {
            let skipped = self.skip.min(bytes.len());
            self.skip -= skipped;
            bytes = &bytes[skipped..];
            let more = (HEADER - self.known).min(bytes.len());
            self.header[self.known..self.known + more].copy_from_slice(&bytes[..more]);
            self.known += more;
            bytes = &bytes[more..];
            if self.known == HEADER {
                let (payload, should_continue) = read(self.header);
                (self.known, self.skip) = (0, payload);
                if !should_continue {
                    break;
                }
            }
        }
        bytes
    }
}
