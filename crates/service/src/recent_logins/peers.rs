//! Exchange of recent logins between servers.

use std::sync::Arc;

use quorid_directory::{ObjectId, Time};
use quorid_node::{PeerLogin, PeerLoginHour, RecentLoginsResponse};

use super::{
    Interface, LoginCounts, LoginFailure, LoginWay, Logins,
    table::{Attempt, Repeats},
};

impl Logins<'_> {
    /// Makes this server tell other servers its logins.
    pub fn answer_peers(self) {
        let table = Arc::clone(&self.service.login_table);
        let clock = Arc::clone(&self.service.clock);
        self.service.node.report_logins_by(Box::new(move |account| {
            let table = table.lock();
            let logins = account.map(|id| table.of_account(&id, clock.now()));
            let hours = table.hours().into_iter().map(|it| PeerLoginHour {
                start_ms: it.start.0,
                succeeded: it.succeeded,
                failed: it.failed,
            });
            RecentLoginsResponse {
                logins: logins.iter().flatten().map(message).collect(),
                hours: hours.collect(),
            }
        }));
    }

    /// Returns the answers of the other servers, and the names of those that gave none.
    pub(super) async fn ask_others(
        self,
        account: Option<ObjectId>,
    ) -> (Vec<RecentLoginsResponse>, Vec<String>) {
        let (mut answers, mut missing) = (Vec::new(), Vec::new());
        for (name, answer) in self.service.node.logins_of_others(account).await {
            match answer {
                Some(answer) => answers.push(answer),
                None => missing.push(name),
            }
        }
        (answers, missing)
    }
}

fn message(repeats: &Repeats) -> PeerLogin {
    let attempt = repeats.attempt;
    PeerLogin {
        first_ms: repeats.first.0,
        last_ms: repeats.last.0,
        count: repeats.count,
        address: attempt
            .address
            .map_or_else(String::new, |it| it.to_string()),
        way: attempt.way.as_str().to_owned(),
        interface: attempt.interface.as_str().to_owned(),
        app: attempt
            .app
            .map_or_else(Vec::new, |it| it.as_bytes().to_vec()),
        failure: attempt.failure.map_or("", LoginFailure::as_str).to_owned(),
    }
}

/// The logins in another server's answer, without those of a kind that only a newer version knows.
pub(super) fn repeats(answer: &RecentLoginsResponse) -> impl Iterator<Item = Repeats> {
    answer.logins.iter().filter_map(|it| {
        let attempt = Attempt {
            address: it.address.parse().ok(),
            way: LoginWay::parse(&it.way)?,
            interface: Interface::parse(&it.interface)?,
            app: it.app.as_slice().try_into().ok().map(ObjectId::from_bytes),
            failure: match it.failure.as_str() {
                "" => None,
                name => Some(LoginFailure::parse(name)?),
            },
        };
        Some(Repeats {
            attempt,
            first: Time(it.first_ms),
            last: Time(it.last_ms),
            count: it.count,
        })
    })
}

pub(super) fn hours(answer: &RecentLoginsResponse) -> impl Iterator<Item = LoginCounts> {
    answer.hours.iter().map(|it| LoginCounts {
        start: Time(it.start_ms),
        succeeded: it.succeeded,
        failed: it.failed,
    })
}
