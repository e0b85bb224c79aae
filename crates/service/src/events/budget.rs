//! The budget for failed logins and denials, which anybody can cause.
//!
//! Each new failure takes a token from this server's bucket. The bucket is refilled so that the
//! failures of all servers take about a quarter of the log. Failures that look like a flood may not
//! empty the bucket, which leaves its last tokens to users who mistype their passwords.

use std::{collections::HashMap, time::Duration};

use quorid_directory::{ObjectId, events::Event};
use quorid_runtime::source::SourceAddress;
use tokio::time::Instant;

/// Capacity of the bucket.
const BURST: f64 = 1_000.0;
/// Tokens that a source or an account must leave in the bucket after it has used its allowance.
const FLOOR_OF_FLOODS: f64 = 600.0;
/// Tokens that failures without a known account must leave in the bucket.
const FLOOR_OF_STRANGERS: f64 = 400.0;
/// Number of failures in one period after which a source counts as a flood.
const SOURCE_ALLOWANCE: u32 = 50;
/// The same for an account. It is higher, so that one source cannot hide an account's failures.
const ACCOUNT_ALLOWANCE: u32 = 150;
/// Number of earned tokens after which the allowances start again. With a period in tokens, a
/// source gets the same share of any refill rate, and the number of remembered sources is bounded.
const PERIOD: f64 = 500.0;
/// Part of the log that failures may take.
const SHARE: f64 = 0.25;
/// Size of a stored event in bytes, as an estimate.
const EVENT_BYTES: f64 = 64.0;

/// A token bucket with reserves.
pub(super) struct Budget {
    tokens: f64,
    tokens_per_second: f64,
    refilled_at: Instant,
    /// Tokens earned in this period, including those that did not fit the bucket.
    earned: f64,
    /// Tokens taken in this period.
    spent: HashMap<Spender, u32>,
}

/// The holder of an allowance.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Spender {
    /// Failures of known accounts from a source.
    Users(Option<SourceAddress>),
    /// The other failures from a source. They count separately, because users may share the source.
    Strangers(Option<SourceAddress>),
    Account(ObjectId),
}

impl Budget {
    /// Creates a full bucket, which time does not refill until [`Self::set_rate`] is called.
    pub(super) fn new() -> Self {
        Self {
            tokens: BURST,
            tokens_per_second: 0.0,
            refilled_at: Instant::now(),
            earned: 0.0,
            spent: HashMap::new(),
        }
    }

    /// Sets the refill rate from the limits of the log and the number of servers that share it.
    pub(super) fn set_rate(&mut self, log_bytes: u64, retention: Duration, servers: usize) {
        let tokens = log_bytes as f64 * SHARE / EVENT_BYTES / servers.max(1) as f64;
        self.tokens_per_second = tokens / retention.as_secs_f64().max(1.0);
    }

    /// Adds the share that failures get for one successful event in the log.
    pub(super) fn credit_success(&mut self) {
        self.earn(SHARE);
    }

    /// Takes a token for a failure. Returns false if the failure must be omitted.
    pub(super) fn try_spend(&mut self, event: &Event) -> bool {
        let now = Instant::now();
        self.earn((now - self.refilled_at).as_secs_f64() * self.tokens_per_second);
        self.refilled_at = now;

        let address = event.address.map(SourceAddress::from_ip);
        let is_known = event.account.is_some() || !event.admin.is_empty();
        let source = if is_known {
            Spender::Users(address)
        } else {
            Spender::Strangers(address)
        };
        let account = event.account.map(Spender::Account);
        let is_flood = self.has_spent(source, SOURCE_ALLOWANCE)
            || account.is_some_and(|account| self.has_spent(account, ACCOUNT_ALLOWANCE));
        let floor = if is_flood {
            FLOOR_OF_FLOODS
        } else if is_known {
            0.0
        } else {
            FLOOR_OF_STRANGERS
        };
        if self.tokens < floor + 1.0 {
            return false;
        }
        self.tokens -= 1.0;
        if !is_flood {
            for spender in account.into_iter().chain([source]) {
                *self.spent.entry(spender).or_default() += 1;
            }
        }
        true
    }

    fn has_spent(&self, spender: Spender, allowance: u32) -> bool {
        self.spent
            .get(&spender)
            .is_some_and(|spent| *spent >= allowance)
    }

    fn earn(&mut self, tokens: f64) {
        self.tokens = (self.tokens + tokens).min(BURST);
        self.earned += tokens;
        if self.earned >= PERIOD {
            self.earned = 0.0;
            self.spent.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use quorid_directory::{
        Time,
        events::{EventKind, LoginFailure},
    };
    use tokio::time::advance;

    use super::*;

    const DAY: Duration = Duration::from_hours(24);
    const ANA: u32 = 1;
    const HOME: u32 = u32::MAX;

    fn failure(account: Option<u32>, address: u32) -> Event {
        Event {
            account: account.map(|number| ObjectId::from_bytes(u128::from(number).to_be_bytes())),
            address: Some(Ipv4Addr::from_bits(address).into()),
            failure: Some(LoginFailure::WrongPassword),
            ..Event::new(EventKind::Login, Time(0))
        }
    }

    /// Returns how many of `count` failures get a token.
    fn admitted(budget: &mut Budget, count: u32, event: impl Fn(u32) -> Event) -> usize {
        let events = (0..count).map(event);
        events.filter(|event| budget.try_spend(event)).count()
    }

    #[tokio::test(start_paused = true)]
    async fn a_user_who_mistypes_is_recorded_after_a_month_of_any_flood() {
        type Flood = fn(u32) -> Event;
        let floods: [(&str, Flood); 7] = [
            ("one address, unknown names", |_| failure(None, 7)),
            ("one address, ana", |_| failure(Some(ANA), 7)),
            ("one address, many users", |n| failure(Some(n), 7)),
            ("ana's address, unknown names", |_| failure(None, HOME)),
            ("many addresses, unknown names", |n| failure(None, n)),
            ("many addresses, one other user", |n| failure(Some(2), n)),
            ("one IPv6 network, many users", |n| Event {
                address: Some(Ipv6Addr::from_bits((1 << 120) + u128::from(n)).into()),
                ..failure(Some(n), 0)
            }),
        ];
        for (name, flood) in floods {
            let mut budget = Budget::new();
            budget.set_rate(512 << 20, 400 * DAY, 3);
            for _ in 0..30 * 24 {
                advance(Duration::from_hours(1)).await;
                admitted(&mut budget, 100, flood);
            }
            assert!(admitted(&mut budget, 2_000, flood) < 100, "{name}");
            assert!(budget.spent.len() <= 3_000, "{name}");
            let own = admitted(&mut budget, 20, |_| failure(Some(ANA), HOME));
            assert_eq!(own, 20, "{name}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_source_leaves_tokens_for_other_strangers() {
        let mut budget = Budget::new();
        assert_eq!(admitted(&mut budget, 5_000, |_| failure(None, 7)), 400);
        assert!(budget.try_spend(&failure(None, 8)));
    }

    #[tokio::test(start_paused = true)]
    async fn the_failures_of_all_servers_get_a_quarter_of_the_log() {
        let mut budget = Budget::new();
        // The log has room for 16,384 events, and each of two servers gets an eighth of that.
        budget.set_rate(1 << 20, 8 * DAY, 2);
        let everybody = |n| failure(Some(n), n);
        assert_eq!(admitted(&mut budget, 5_000, everybody), 1_000);
        let mut total = 0;
        for _ in 0..8 {
            advance(DAY).await;
            total += admitted(&mut budget, 5_000, everybody);
        }
        assert!((2_047..=2_048).contains(&total), "{total}");
    }

    #[tokio::test(start_paused = true)]
    async fn four_successes_earn_a_token() {
        let mut budget = Budget::new();
        let everybody = |n| failure(Some(n), n);
        admitted(&mut budget, 5_000, everybody);
        for _ in 0..43 {
            budget.credit_success();
        }
        assert_eq!(admitted(&mut budget, 5_000, everybody), 10);
    }
}
