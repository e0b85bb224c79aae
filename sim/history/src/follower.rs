//! Clients that subscribe to the change stream, and resume it after a disconnect.

use std::pin::pin;

use futures_util::StreamExt as _;
use quorid_api::{Change, ChangesBatch, Client, Error, Reason, Since};

/// Changes of the directory that one subscriber received from the change stream, for the checks
/// after the run.
#[derive(Debug)]
pub struct ChangesReceivedBySubscriber {
    /// Name of the subscriber to the change stream, in violations and traces.
    pub name: String,
    /// Changes of the directory that the subscriber received, in order. A new sequence starts when
    /// the server has discarded the changes that the subscriber needed next.
    pub sequences: Vec<TestSubscriberChangeSequence>,
}

/// Consecutive changes of the directory from the change stream. They must have no gaps, even if
/// several servers sent them.
#[derive(Debug, Default)]
pub struct TestSubscriberChangeSequence {
    /// Revision of the directory after which the subscriber asked for changes. 0 asks for all
    /// changes that the server still keeps.
    pub since: u64,
    /// Messages that the subscriber received from the change stream, in order.
    pub batches: Vec<TestSubscriberChangeBatch>,
    /// Set if the change stream ended because the server had discarded the changes that the
    /// subscriber needed next: the highest log index that any server considered committed at that
    /// time.
    pub gone: Option<u64>,
}

/// One message of the change stream, with the state of the cluster when it arrived.
#[derive(Debug)]
pub struct TestSubscriberChangeBatch {
    /// Changes in the message of the change stream, and the revision up to which they are complete.
    pub batch: ChangesBatch,
    /// Highest log index that any server considered committed when the message of the change stream
    /// arrived.
    pub committed: u64,
}

impl TestSubscriberChangeSequence {
    /// Revision after which the subscriber resumes the change stream.
    fn revision(&self) -> u64 {
        let last = self.batches.last();
        last.map_or(self.since, |given| given.batch.revision)
    }
}

impl ChangesReceivedBySubscriber {
    /// Creates a subscriber of the change stream that has received nothing yet. `since` is the
    /// revision after which it asks for changes; 0 means all changes that the servers still keep.
    pub fn since(name: &str, since: u64) -> Self {
        Self {
            name: name.to_owned(),
            sequences: vec![TestSubscriberChangeSequence {
                since,
                ..TestSubscriberChangeSequence::default()
            }],
        }
    }

    /// Iterates over all changes that the subscriber received, in order.
    pub fn changes(&self) -> impl Iterator<Item = &Change> {
        let batches = self.sequences.iter().flat_map(|stretch| &stretch.batches);
        batches.flat_map(|given| &given.batch.changes)
    }

    /// Resumes the change stream and records its messages until `enough` accepts one. The future
    /// can be dropped at any time without losing recorded messages. Returns an error only if the
    /// server refuses the subscription for a reason that must not occur.
    pub async fn follow(
        &mut self,
        client: &Client,
        committed: impl Fn() -> u64,
        mut enough: impl FnMut(&ChangesBatch) -> bool,
    ) -> Result<(), Error> {
        loop {
            let now = self.sequences.last_mut().expect("there is always one");
            let mut batches = pin!(client.watch_changes(Since::Revision(now.revision())));
            while let Some(batch) = batches.next().await {
                match batch {
                    Ok(batch) => {
                        let is_enough = enough(&batch);
                        let committed = committed();
                        now.batches
                            .push(TestSubscriberChangeBatch { batch, committed });
                        if is_enough {
                            return Ok(());
                        }
                    }
                    Err(Error::Rejected(no)) if no.reason == Reason::ChangesGone => {
                        now.gone = Some(committed());
                        self.sequences.push(TestSubscriberChangeSequence::default());
                        break;
                    }
                    // The subscriber found no available server before its deadline. The caller's
                    // loop subscribes again.
                    Err(Error::Unavailable(_)) => break,
                    Err(error) => return Err(error),
                }
            }
        }
    }
}
