//! Simulated clients that subscribe to the change stream.

use std::time::Duration;

use anyhow::Context as _;
use quorid_history::{
    ChangesReceivedBySubscriber, TestClientEnvironment as _, chance::SeededRandomGenerator,
};
use tokio::time::sleep;

use crate::{
    clients::connect, judge::LAST_ACCOUNT, observer::SimulationRunRecorder,
    settings::SimulationSettings, trace::note,
};

/// Subscribes to the change stream until the last change of the run arrives. After a random number
/// of messages, a new client continues from the last received revision.
pub(crate) async fn follower(
    name: &str,
    settings: &SimulationSettings,
    observer: &SimulationRunRecorder,
) -> anyhow::Result<()> {
    let mut chance = SeededRandomGenerator::new(settings.seed, name);
    // Some subscribers of the change stream start late, when there are many changes already.
    let late = *chance.choose(&[0, 4000, 15_000]);
    sleep(Duration::from_millis(chance.in_range(0..=late))).await;
    let mut followed = ChangesReceivedBySubscriber::since(name, 0);
    let mut is_over = false;
    while !is_over {
        let client = connect(settings)?;
        let mut left = chance.in_range(1..=100);
        let until = followed.follow(
            &client,
            || observer.highest_committed(),
            |batch| {
                let (changes, revision) = (batch.changes.len(), batch.revision);
                note!("{name} receives {changes} changes up to revision {revision}");
                left -= 1;
                is_over = batch
                    .changes
                    .iter()
                    .any(|change| change.display_name == LAST_ACCOUNT);
                is_over || left == 0
            },
        );
        until.await.context("following the changes")?;
    }
    observer.lock().followed.push(followed);
    Ok(())
}
