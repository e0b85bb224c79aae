//! Detection of signals that stop a command.

use tokio::signal::unix::{SignalKind, signal};

/// Waits until the process receives SIGINT or SIGTERM.
pub async fn interrupted() {
    let (Ok(mut interrupt), Ok(mut terminate)) = (
        signal(SignalKind::interrupt()),
        signal(SignalKind::terminate()),
    ) else {
        // If signal handlers cannot be installed, the signals end the process directly, so this
        // future never completes.
        return std::future::pending().await;
    };
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
}
