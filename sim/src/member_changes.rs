//! A simulated admin who changes the members of the cluster while faults are injected: it adds
//! two spare servers, replaces one of them with a third, and removes them again.
//!
//! Only the replacement goes through joint consensus, and only because the number of voters is odd
//! at that time. In every other case, the old and new majorities overlap, so `openraft` needs one
//! log entry.

use std::{collections::BTreeSet, time::Duration};

use quorid_api::{
    Client, Error,
    proto::{AddServerRequest, ReplaceServerRequest},
};
use quorid_state::MembershipServerIds;
use tokio::time::sleep;

use crate::{
    observer::SimulationRunRecorder,
    settings::{CLIENT_PORT, PEER_PORT, SimulationSettings},
    trace::note,
};

/// Name of the counter of completed changes in the report.
pub(crate) const FIGURE: &str = "changes of members";

const PAUSE: Duration = Duration::from_millis(100);
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);

/// Makes the changes, and waits until all spare servers have exited. Does nothing in a run without
/// spare servers.
pub(crate) async fn change_members(
    settings: &SimulationSettings,
    client: &Client,
    observer: &SimulationRunRecorder,
) {
    let &[first, second, third] = settings.spares() else {
        return;
    };
    let client = client.with_deadline(ATTEMPT_TIMEOUT);
    let permanent = settings.servers.len() as u64;
    let with = |spares: &[u64]| -> BTreeSet<u64> {
        let spare_ids = spares.iter().map(|number| permanent + number);
        (1..=permanent).chain(spare_ids).collect()
    };
    let steps = [
        (None, Some(first), with(&[1])),
        (None, Some(second), with(&[1, 2])),
        (Some(first), Some(third), with(&[2, 3])),
        (Some(second), None, with(&[3])),
        (Some(third), None, with(&[])),
    ];
    sleep(Duration::from_millis(settings.formed_ms())).await;
    for (old, new, wanted) in steps {
        observer.lock().leaving.extend(old);
        loop {
            let (_, MembershipServerIds { voters, members }) = observer.lock().membership.clone();
            let has_voters = voters == [wanted.clone()];
            if has_voters && members == wanted {
                break;
            }
            // A change of voters that is half made must complete without an admin.
            if voters.len() == 1 {
                observer.lock().is_changing_members = true;
                let answer = request(&client, old, new.filter(|_| !has_voters)).await;
                observer.lock().is_changing_members = false;
                note!("members: {old:?} leaves and {new:?} joins: {answer:?}");
            }
            sleep(PAUSE).await;
        }
        observer.count(FIGURE);
        sleep(Duration::from_millis(settings.faults_ms / 12)).await;
    }
    while observer.lock().left.len() < settings.spares().len() {
        sleep(PAUSE).await;
    }
}

async fn request(client: &Client, old: Option<&str>, new: Option<&str>) -> Result<(), Error> {
    let Some(new) = new else {
        return client
            .remove_server(old.unwrap_or_default())
            .await
            .map(drop);
    };
    let (client_address, peer_address) =
        (format!("{new}:{CLIENT_PORT}"), format!("{new}:{PEER_PORT}"));
    let answer = match old {
        Some(old) => {
            let request = ReplaceServerRequest {
                server_name: old.to_owned(),
                new_server_name: new.to_owned(),
                client_address,
                peer_address,
            };
            client.replace_server(request).await
        }
        None => {
            let request = AddServerRequest {
                server_name: new.to_owned(),
                client_address,
                peer_address,
                learner: false,
            };
            client.add_server(request).await
        }
    };
    answer.map(drop)
}
