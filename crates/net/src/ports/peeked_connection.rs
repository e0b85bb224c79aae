//! Connection whose first bytes were already read to detect the protocol.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use quorid_runtime::seams::{BoxedIo, has_hung_up};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Connection that returns some buffered bytes before it reads from the network.
pub struct PeekedConnection<I> {
    /// Buffered bytes that the next reads from the connection return.
    pub(super) read: Vec<u8>,
    pub(super) io: I,
}

impl<I> PeekedConnection<I> {
    /// Puts bytes back to the front of the connection's buffer, so that the next read returns them.
    pub(super) fn unread(&mut self, bytes: &[u8]) {
        drop(self.read.splice(..0, bytes.iter().copied()));
    }
}

impl<I: AsyncRead + Unpin> PeekedConnection<I> {
    /// Buffers data that has already arrived on the connection, up to about `bytes_max` bytes. This
    /// frees the buffers of the TLS library, which hold whole records until they are read.
    pub(super) fn read_ahead(&mut self, context: &mut Context<'_>, bytes_max: usize) {
        let mut part = [0; 4096];
        while self.read.len() < bytes_max {
            let mut buffer = ReadBuf::new(&mut part);
            // Errors and the end of the stream need no handling while data is read ahead: the next
            // read returns the end again, and a connection without data is closed by a time-out.
            let polled = Pin::new(&mut self.io).poll_read(context, &mut buffer);
            if !matches!(polled, Poll::Ready(Ok(()))) || buffer.filled().is_empty() {
                break;
            }
            self.read.extend_from_slice(buffer.filled());
        }
        self.read.shrink_to_fit();
    }
}

impl PeekedConnection<BoxedIo> {
    /// Returns true if the other end has closed the connection.
    pub fn has_hung_up(&self) -> bool {
        has_hung_up(&self.io)
    }

    /// Returns the connection as a trait object. Its buffered bytes are still read first.
    pub fn into_io(self) -> BoxedIo {
        if self.read.is_empty() {
            self.io
        } else {
            Box::new(self)
        }
    }
}

impl<I: AsyncRead + Unpin> AsyncRead for PeekedConnection<I> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if buffer.remaining() > 0 && !self.read.is_empty() {
            let count = self.read.len().min(buffer.remaining());
            buffer.put_slice(&self.read[..count]);
            self.read.drain(..count);
            if self.read.is_empty() {
                // Free the memory of the empty buffer, because the connection may stay open.
                self.read = Vec::new();
            }
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.io).poll_read(context, buffer)
    }
}

impl<I: AsyncWrite + Unpin> AsyncWrite for PeekedConnection<I> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}
