use std::{
    pin::Pin,
    sync::atomic::AtomicUsize,
    task::{Context, Poll, Waker},
};

use tokio::{task::JoinSet, time::advance};

use super::{
    queue::{BURST_MAX, WAIT_MAX},
    *,
};

type Entering = Pin<Box<dyn Future<Output = Result<Permit, Overloaded>>>>;

fn address(last: u8) -> SourceAddress {
    SourceAddress::from_ip([192, 0, 2, last].into())
}

fn poll(entering: &mut Entering) -> Poll<Result<Permit, Overloaded>> {
    let mut context = Context::from_waker(Waker::noop());
    entering.as_mut().poll(&mut context)
}

/// Returns a request that waits in a queue without free permits.
fn join(queue: &Arc<Queue>, from: u8) -> Result<Entering, Overloaded> {
    let mut entering: Entering = Box::pin(Arc::clone(queue).enter(Some(address(from))));
    match poll(&mut entering) {
        Poll::Pending => Ok(entering),
        Poll::Ready(entered) => Err(entered.expect_err("no permit is free")),
    }
}

fn permit_of(mut entering: Entering) -> Permit {
    match poll(&mut entering) {
        Poll::Ready(entered) => entered.expect("a permit"),
        Poll::Pending => panic!("it is not its turn"),
    }
}

#[tokio::test(start_paused = true)]
async fn twice_the_capacity_is_answered_at_capacity_after_a_bounded_wait() {
    const STEP: Duration = Duration::from_millis(10);
    let queue = Queue::new(1);
    let mut running = Arc::clone(&queue).enter(None).await.unwrap();
    let (mut waiting, mut refused) = (std::collections::VecDeque::new(), Vec::new());
    for step in 0..1000 {
        for _ in 0..2 {
            match join(&queue, 1) {
                Ok(entering) => waiting.push_back(entering),
                Err(overloaded) => refused.push((STEP * step, overloaded.retry_after.as_secs())),
            }
        }
        advance(STEP).await;
        drop(running);
        running = permit_of(waiting.pop_front().unwrap());
    }
    assert_eq!(refused[0], (BURST_MAX, 1));
    // These clients do not wait as they are asked to, so they are asked to wait ever longer.
    assert!(refused.is_sorted() && refused.last().unwrap().1 == 10);
    assert_eq!(STEP * waiting.len() as u32, WAIT_MAX);
    // Another address is not refused for this one's flood, and has the turn after the next.
    while let Ok(entering) = join(&queue, 1) {
        waiting.push_back(entering);
    }
    let other = join(&queue, 2).unwrap();
    drop(running);
    drop(permit_of(waiting.pop_front().unwrap()));
    permit_of(other);
}

#[tokio::test(start_paused = true)]
async fn a_queue_that_stands_still_refuses_until_it_moves() {
    let queue = Queue::new(1);
    let running = Arc::clone(&queue).enter(None).await.unwrap();
    let first = join(&queue, 1).unwrap();
    advance(BURST_MAX).await;
    assert!(join(&queue, 2).is_err());
    drop(running);
    let _running = permit_of(first);
    assert!(join(&queue, 2).is_ok());
}

#[tokio::test]
async fn cancelled_requests_keep_no_permit() {
    let queue = Queue::new(1);
    let running = Arc::clone(&queue).enter(None).await.unwrap();
    tokio::time::pause();
    let called = join(&queue, 1).unwrap();
    (0..100_000).for_each(|_| drop(join(&queue, 1).unwrap()));
    let last = join(&queue, 1).unwrap();
    drop((running, called));
    drop(permit_of(last));
    permit_of(Box::pin(queue.enter(None)));
}

#[tokio::test(start_paused = true)]
async fn logins_and_admins_do_not_wait_for_a_flood_from_their_address() {
    let (admission, started) = (
        Arc::new(Admission::default()),
        Arc::new(AtomicUsize::new(0)),
    );
    let mut requests = JoinSet::new();
    let flood = std::iter::repeat_n(Class::Other, 10_000);
    for class in flood.chain([Class::Login, Class::Admin]) {
        let (admission, started) = (Arc::clone(&admission), Arc::clone(&started));
        requests.spawn(async move {
            admission.start(class, address(1)).await.unwrap();
            (class, started.fetch_add(1, Ordering::Relaxed))
        });
    }
    let places = requests.join_all().await;
    let urgent = places.iter().filter(|(class, _)| *class != Class::Other);
    let last = urgent.map(|(_, place)| *place).max().unwrap();
    assert!(last < 2 * STARTING_MAX, "after {last} others");
}
