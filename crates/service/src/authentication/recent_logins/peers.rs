//! Exchange of recent logins between servers. A server also saves its own logins in this format.
//!
//! Every response has the hourly counts. The request selects the logins: with `range`, a page of
//! those of all accounts; otherwise those of `account`, if any. In the messages, an empty id,
//! address or failure means none.

use std::sync::Arc;

use quorid_directory::{ObjectId, Time};
use quorid_node::{PeerLogin, PeerLoginHour, RecentLoginsRequest, RecentLoginsResponse};

use super::{
    Interface, LoginCounts, LoginFailure, LoginWay, Logins,
    everybody::newest,
    table::{Attempt, MergedAttempts},
};

impl Logins<'_> {
    /// Registers the handler that reports this server's logins to its peers.
    pub fn answer_peers(self) {
        let table = Arc::clone(&self.service.authentication.login_table);
        let clock = Arc::clone(&self.service.clock);
        self.service
            .node
            .set_login_provider(Box::new(move |request| {
                let hours = table.lock().hours();
                let logins = if let Some(range) = request.range {
                    let all = table.lock().all(clock.now());
                    newest(all, range)
                } else if let Some(account) = object_id(&request.account) {
                    let own = table.lock().of_account(&account, clock.now());
                    own.into_iter()
                        .map(|attempts| (account, attempts))
                        .collect()
                } else {
                    Vec::new()
                };
                response(&logins, &hours)
            }));
    }

    /// Asks the other servers for their hourly counts, and for the logins of `account` if it is
    /// set. Returns their responses, and the names of the servers that gave none.
    pub(super) async fn ask_others(
        self,
        account: Option<ObjectId>,
    ) -> (Vec<RecentLoginsResponse>, Vec<String>) {
        let account = account.map_or_else(Vec::new, |id| id.as_bytes().to_vec());
        self.ask(RecentLoginsRequest {
            account,
            range: None,
        })
        .await
    }

    /// Like [`ask_others`](Self::ask_others), for any request.
    pub(super) async fn ask(
        self,
        request: RecentLoginsRequest,
    ) -> (Vec<RecentLoginsResponse>, Vec<String>) {
        let mut answers = Vec::new();
        let mut missing = Vec::new();
        for (name, answer) in self.service.node.peer_logins(&request).await {
            match answer {
                Some(answer) => answers.push(answer),
                None => missing.push(name),
            }
        }
        (answers, missing)
    }
}

/// Encodes logins, and the hours that had any.
pub(super) fn response(
    logins: &[(ObjectId, MergedAttempts)],
    hours: &[LoginCounts],
) -> RecentLoginsResponse {
    let hours = hours
        .iter()
        .filter(|hour| hour.succeeded > 0 || hour.failed > 0);
    let hours = hours.map(|hour| PeerLoginHour {
        start_ms: hour.start.0,
        succeeded: hour.succeeded,
        failed: hour.failed,
    });
    RecentLoginsResponse {
        logins: logins.iter().map(encode_login).collect(),
        hours: hours.collect(),
        // Without this, version 0.5 discards the response to a request with `range`.
        knows_ranges: true,
    }
}

fn encode_login((account, attempts): &(ObjectId, MergedAttempts)) -> PeerLogin {
    let attempt = attempts.attempt;
    PeerLogin {
        account: account.as_bytes().to_vec(),
        first_ms: attempts.first.0,
        last_ms: attempts.last.0,
        count: attempts.count,
        address: attempt
            .address
            .map_or_else(String::new, |address| address.to_string()),
        way: attempt.way.as_str().to_owned(),
        interface: attempt.interface.as_str().to_owned(),
        app: attempt
            .app
            .map_or_else(Vec::new, |app| app.as_bytes().to_vec()),
        failure: attempt.failure.map_or("", LoginFailure::as_str).to_owned(),
    }
}

/// The logins in another server's answer, without those of a kind that only a newer version knows.
pub(super) fn attempts(answer: &RecentLoginsResponse) -> impl Iterator<Item = MergedAttempts> {
    answer.logins.iter().filter_map(decode_login)
}

/// Like [`attempts`], each with its account.
pub(super) fn of_accounts(
    answer: &RecentLoginsResponse,
) -> impl Iterator<Item = (ObjectId, MergedAttempts)> {
    answer
        .logins
        .iter()
        .filter_map(|login| object_id(&login.account).zip(decode_login(login)))
}

fn object_id(bytes: &[u8]) -> Option<ObjectId> {
    bytes.try_into().ok().map(ObjectId::from_bytes)
}

/// Returns `None` if this version does not know the method, the interface or the failure.
fn decode_login(login: &PeerLogin) -> Option<MergedAttempts> {
    let attempt = Attempt {
        address: login.address.parse().ok(),
        way: LoginWay::parse(&login.way)?,
        interface: Interface::parse(&login.interface)?,
        app: object_id(&login.app),
        failure: match login.failure.as_str() {
            "" => None,
            name => Some(LoginFailure::parse(name)?),
        },
    };
    Some(MergedAttempts {
        attempt,
        first: Time(login.first_ms),
        last: Time(login.last_ms),
        count: login.count,
    })
}

pub(super) fn hours(answer: &RecentLoginsResponse) -> impl Iterator<Item = LoginCounts> {
    answer.hours.iter().map(|hour| LoginCounts {
        start: Time(hour.start_ms),
        succeeded: hour.succeeded,
        failed: hour.failed,
    })
}
