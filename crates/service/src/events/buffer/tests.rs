//! Tests of combining, ordering, limiting and timing the events in the buffer.

use std::net::Ipv4Addr;

use quorid_directory::{Revision, TokenId, events::LoginFailure};
use tokio::time::timeout;

use super::*;

const DAY_MS: u64 = 86_400_000;

fn login(address: u32, time: u64) -> Event {
    Event {
        address: Some(Ipv4Addr::from_bits(address).into()),
        ..Event::new(EventKind::Login, Time(time))
    }
}

fn failure(address: u32) -> Event {
    Event {
        failure: Some(LoginFailure::WrongPassword),
        ..login(address, 5)
    }
}

fn times(count: u64, event: Event) -> Event {
    Event { count, ..event }
}

fn seal(buffer: &Buffer) {
    buffer.seal(|| RequestId::new(Revision(1), 7));
}

/// Does what the replication does, and returns the events of the batches.
async fn replicate(buffer: &Buffer) -> Vec<Event> {
    buffer.wait_until_due().await;
    seal(buffer);
    let mut events = Vec::new();
    while let Some(batch) = buffer.first_batch() {
        assert!(batch.events.len() <= Step::EVENTS_MAX);
        events.extend_from_slice(&batch.events);
        buffer.pop_batch();
    }
    events
}

fn gaps(events: &[Event]) -> Vec<(&str, u64)> {
    let gaps = events.iter().filter(|event| event.kind == EventKind::Gap);
    gaps.map(|gap| (gap.action.as_str(), gap.count)).collect()
}

#[tokio::test(start_paused = true)]
async fn repeats_of_a_day_are_combined_in_the_order_of_their_first_occurrence() {
    let buffer = Buffer::new();
    for (address, time) in [(9, 10), (3, 11), (9, 12), (5, 13), (9, 14), (9, DAY_MS)] {
        buffer.record(login(address, time));
    }
    assert_eq!(buffer.counts().waiting, 6);
    assert_eq!(
        replicate(&buffer).await,
        [
            times(3, login(9, 10)),
            login(3, 11),
            login(5, 13),
            login(9, DAY_MS)
        ]
    );
    assert_eq!(buffer.counts().waiting, 0);
}

#[tokio::test(start_paused = true)]
async fn many_successes_of_one_account_are_combined_without_address_and_session() {
    let by = |account: u8, event: Event| Event {
        account: Some(ObjectId::from_bytes([account; 16])),
        ..event
    };
    let flood = |number: u8| Event {
        session: Some(TokenId::from_bytes([number; _])),
        ..by(1, login(number.into(), 1))
    };
    let buffer = Buffer::new();
    for number in 0..100 {
        buffer.record(flood(number));
    }
    buffer.record(flood(19));
    buffer.record(by(1, failure(7)));
    buffer.record(by(2, login(7, 1)));

    let events = replicate(&buffer).await;

    let combined = by(1, Event::new(EventKind::Login, Time(1)));
    assert_eq!(
        events[19..],
        [
            times(2, flood(19)),
            times(80, combined),
            by(1, failure(7)),
            by(2, login(7, 1))
        ]
    );
    buffer.record(flood(99));
    assert_eq!(replicate(&buffer).await, [flood(99)]);
}

#[tokio::test(start_paused = true)]
async fn an_idle_buffer_is_never_due_and_its_first_event_is_due_within_a_second() {
    let buffer = Buffer::new();
    let idle = Duration::from_hours(1);
    for _ in 0..2 {
        let started = Instant::now();
        let record = async {
            sleep(idle).await;
            buffer.record(login(1, 1));
        };
        let (events, ()) = tokio::join!(replicate(&buffer), record);
        assert_eq!(events, [login(1, 1)]);
        assert_eq!(started.elapsed(), idle + DELAY);
    }
}

#[tokio::test(start_paused = true)]
async fn a_repeat_does_not_change_a_batch_that_may_be_in_the_log() {
    let buffer = Buffer::new();
    buffer.record(login(1, 1));
    seal(&buffer);
    let proposed = buffer.first_batch().expect("a batch");
    buffer.record(login(1, 2));

    let restarted = Buffer::new();
    restarted.restore(buffer.backlog());

    assert_eq!(restarted.first_batch(), Some(proposed));
    assert_eq!(replicate(&restarted).await, [login(1, 1), login(1, 2)]);
}

#[tokio::test(start_paused = true)]
async fn pending_events_are_filtered_and_listed_newest_first() {
    let buffer = Buffer::new();
    buffer.record(login(1, 10));
    buffer.record(login(2, 20));
    seal(&buffer);
    buffer.record(login(3, 30));
    buffer.record(times(2, failure(4)));
    let since = EventFilter {
        since: Some(Time(20)),
        ..EventFilter::default()
    };
    assert_eq!(buffer.pending(&since), [login(3, 30), login(2, 20)]);
    let failed = EventFilter {
        outcome: Some(Outcome::Failure),
        ..EventFilter::default()
    };
    assert_eq!(buffer.pending(&failed), [times(2, failure(4))]);
}

#[tokio::test(start_paused = true)]
async fn events_beyond_the_limit_become_a_gap_but_repeats_still_count() {
    let buffer = Buffer::new();
    let limit = u32::try_from(EVENTS_MAX).expect("a small number");
    buffer.record(login(0, 1));
    seal(&buffer);
    for address in 1..limit + 5 {
        buffer.record(login(address, 1));
    }
    buffer.record(login(1, 2));
    buffer.record(failure(1));

    let events = replicate(&buffer).await;

    assert_eq!(events.len(), EVENTS_MAX + 2);
    assert_eq!(events[1], times(2, login(1, 1)));
    assert_eq!(gaps(&events), [("login", 1), ("", 5)]);
    buffer.record(login(1, 3));
    assert_eq!(replicate(&buffer).await, [login(1, 3)]);
}

#[tokio::test(start_paused = true)]
async fn the_first_gap_is_prompt_and_the_next_waits_for_a_minute() {
    let buffer = Buffer::new();
    for address in 0..1_000 {
        buffer.record(failure(address));
    }
    let started = Instant::now();
    assert_eq!(gaps(&replicate(&buffer).await), [("login", 400)]);
    assert_eq!(started.elapsed(), DELAY);

    buffer.record(failure(1));
    buffer.record(login(1, 6));
    assert_eq!(replicate(&buffer).await, [login(1, 6)]);
    assert_eq!(gaps(&replicate(&buffer).await), [("login", 1)]);
    assert!(started.elapsed() > GAP_INTERVAL);
    assert_eq!(buffer.counts().omitted, 401);
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_one_failure_is_counted_without_an_event_for_each_second() {
    const ROUNDS: u64 = 10_000;
    let buffer = Buffer::new();
    let mut log = Vec::new();
    for _ in 0..ROUNDS {
        buffer.record(failure(1));
        buffer.record(failure(1));
        // Another client keeps the replication going.
        buffer.record(login(2, 1));
        log.extend(replicate(&buffer).await);
    }
    if let Ok(rest) = timeout(2 * GAP_INTERVAL, replicate(&buffer)).await {
        log.extend(rest);
    }
    log.retain(|event| event.outcome() == Outcome::Failure);
    assert_eq!(log.iter().map(|event| event.count).sum::<u64>(), 2 * ROUNDS);
    // The burst, a quarter of the successes, and a gap for each minute.
    assert!(log.len() <= 1_000 + 2_500 + 134, "{}", log.len());
}
