//! Streams that send only the newest value of a channel to another server.

use futures_util::{Stream, stream};
use tokio::sync::watch;

/// Creates a stream of the newest message in a channel: first the current message, then each new
/// one. A message that was replaced before it was sent is skipped. The stream ends when the sender
/// is dropped.
pub(crate) fn newest<T: Clone + Send + Sync + 'static>(
    mut messages: watch::Receiver<T>,
) -> impl Stream<Item = T> + Send + use<T> {
    messages.mark_changed();
    stream::unfold(messages, |mut messages| async move {
        messages.changed().await.ok()?;
        let message = messages.borrow_and_update().clone();
        Some((message, messages))
    })
}
