//! Simulations of password guessing and normal logins at one server, with a paused clock.

use std::{cell::RefCell, collections::HashMap, time::Duration};

use futures_util::future::join_all;
use quorid_directory::{ClientAddress, Username};
use quorid_node::IfNotLeader;
use quorid_passwords::{PasswordHashingError, PasswordSettings, Scope};
use quorid_runtime::seams::{Executor, ThreadRandom};
use tokio::{
    runtime::Handle,
    time::{sleep, timeout},
};

use super::*;

/// Duration of one password hash with the parameters that OWASP recommends.
const HASH: Duration = Duration::from_millis(20);
/// Pause before a simulated user whose login was refused tries again.
const RETRY: Duration = Duration::from_millis(200);
const GUESSERS_RETRY: Duration = Duration::from_secs(1);
const ATTACK: Duration = Duration::from_secs(60);
const GUESSERS: u16 = 1_000;
const ANA: Scope<'_> = Scope {
    source: None,
    account: b"ana",
};
/// Time limit for one try of a client that does not wait for a whole hash.
const TRY: Duration = Duration::from_millis(7);

/// Simulated thread pool in which every job takes as long as a password hash.
struct SimulatedHashThreadPool;

impl Executor for SimulatedHashThreadPool {
    fn run(&self, work: Box<dyn FnOnce() + Send>) {
        tokio::spawn(async {
            sleep(HASH).await;
            work();
        });
    }

    fn connection_runtime(&self) -> Handle {
        Handle::current()
    }
}

/// Number of password guesses that the server has checked, for each username.
type TestPasswordGuessCounts = RefCell<HashMap<String, u32>>;

async fn guard() -> (PasswordGuessThrottle, StoredHash) {
    let settings = PasswordSettings {
        memory_kib: 8,
        iterations: 1,
        threads: 1,
        ..PasswordSettings::for_cores(1)
    };
    let passwords = HashPool::new(
        settings,
        Arc::new(ThreadRandom),
        Arc::new(SimulatedHashThreadPool),
    );
    let passwords = Arc::new(passwords.expect("valid settings"));
    let verifier = passwords
        .hash(password("secret"), PasswordHashPriority::Known, ANA)
        .await;
    (
        PasswordGuessThrottle::new(passwords, 0),
        verifier.expect("hashed"),
    )
}

fn limits() -> WrongPasswordLimits {
    WrongPasswordLimits::from_settings(|setting| Ok(setting.default_value()))
        .expect("there are defaults")
}

fn password(typed: &str) -> ClearTextPassword {
    ClearTextPassword::parse(typed).expect("valid")
}

/// Simulated client with its own network address.
struct SimulatedLoginClient<'a> {
    guard: &'a PasswordGuessThrottle,
    caller: Caller,
}

impl<'a> SimulatedLoginClient<'a> {
    fn new(guard: &'a PasswordGuessThrottle, network: u8, number: u16) -> Self {
        let [high, low] = number.to_be_bytes();
        let address = format!("10.{network}.{high}.{low}:50000");
        Self {
            guard,
            caller: Caller {
                address: ClientAddress::parse(&address).expect("valid"),
                admin: None,
                certificate: None,
                login: None,
                if_not_leader: IfNotLeader::Refuse,
                principal: None,
                freshness: crate::Freshness::default(),
                state_is_current: false,
                dry_run: false,
                checks_second_factor: false,
                interface: crate::Interface::Api,
                app: None,
            },
        }
    }

    async fn log_in(&self, name: &str, typed: &str, is: &StoredHash) -> Result<bool, ServiceError> {
        let attempt = LoginAttempt {
            caller: &self.caller,
            selector: &ObjectSelector::Username(Username::parse(name).expect("valid")),
            account: None,
            passwords: &[&password(typed)],
            verifier: Some(is.clone()),
            is_proven: false,
        };
        let checked = self.guard.check(attempt, false, limits(), None, None).await;
        checked.map(|verdict| verdict == PasswordCheckResult::Right)
    }

    /// Repeats a login until it succeeds. Returns the time that this takes.
    async fn gets_in(&self, name: &str, is: &StoredHash) -> Duration {
        let start = Instant::now();
        while !matches!(self.log_in(name, "secret", is).await, Ok(true)) {
            sleep(RETRY).await;
        }
        start.elapsed()
    }

    /// Sends password guesses until the end of the simulated attack. `name` returns the username
    /// for each guess.
    async fn guesses(
        &self,
        name: impl Fn(u32) -> String,
        is: &StoredHash,
        answered: &TestPasswordGuessCounts,
    ) {
        let (start, mut tried) = (Instant::now(), 0);
        while start.elapsed() < ATTACK {
            tried += 1;
            let (name, typed) = (name(tried), format!("{tried} of {}", self.caller.address));
            match self.log_in(&name, &typed, is).await {
                Ok(is_correct) => {
                    assert!(!is_correct);
                    *answered.borrow_mut().entry(name).or_default() += 1;
                }
                Err(ServiceError::TooManyFailures { wait }) => {
                    sleep(wait.min(GUESSERS_RETRY)).await
                }
                Err(ServiceError::Password(PasswordHashingError::Busy { .. })) => {
                    sleep(GUESSERS_RETRY).await
                }
                Err(other) => panic!("{other}"),
            }
        }
    }
}

/// Logins of normal users stay fast during an attack. Half of the attackers try many passwords for
/// a few accounts. The others try one password for each of many accounts.
#[tokio::test(start_paused = true)]
async fn honest_logins_take_less_than_two_seconds_while_a_thousand_guess() {
    let (guard, is) = &guard().await;
    let (users, answered) = (
        |number: u16| format!("user{}", number % 100),
        &TestPasswordGuessCounts::default(),
    );
    let everyday: Vec<_> = (0..20)
        .map(|number| SimulatedLoginClient::new(guard, 1, number))
        .collect();
    for (number, user) in (0..).zip(&everyday) {
        user.gets_in(&users(number), is).await;
    }
    let attack = (0..GUESSERS).map(|number| async move {
        let guesser = SimulatedLoginClient::new(guard, 2, number);
        let name = |tried| match number % 2 {
            0 => users(number),
            _ => format!("name{tried}"),
        };
        guesser.guesses(name, is, answered).await;
    });
    let honest = (0..).zip(&everyday).map(|(number, user)| async move {
        let (start, mut longest) = (Instant::now(), Duration::ZERO);
        while start.elapsed() < ATTACK {
            longest = longest.max(user.gets_in(&users(number), is).await);
            sleep(Duration::from_secs(1)).await;
        }
        longest
    });
    let newcomer = async {
        sleep(ATTACK / 2).await;
        SimulatedLoginClient::new(guard, 3, 0)
            .gets_in("new", is)
            .await
    };
    let (_, honest, newcomer) = tokio::join!(join_all(attack), join_all(honest), newcomer);

    let longest = honest.into_iter().max().expect("somebody logged in");
    assert!(longest < Duration::from_secs(2), "{longest:?}");
    assert!(newcomer < Duration::from_secs(2), "{newcomer:?}");
    let answered = answered.borrow();
    let most = answered.values().max().expect("there were guesses");
    assert!(*most <= limits().failures_max, "{most}");
    assert!(guard.failed_logins().throttled > 0);
}

#[tokio::test(start_paused = true)]
async fn simultaneous_guesses_do_not_exceed_the_limit() {
    let (guard, is) = &guard().await;
    let answered = &TestPasswordGuessCounts::default();
    let at_once = (0..100).map(|number| async move {
        let guesser = SimulatedLoginClient::new(guard, 2, number);
        guesser.guesses(|_| "ana".to_owned(), is, answered).await;
    });
    join_all(at_once).await;
    let answered = answered.borrow()["ana"];
    assert!(answered <= limits().failures_max, "{answered}");
}

#[test]
fn the_log_has_addresses_without_ports() {
    for (address, expected) in [
        ("192.0.2.7:50000", "192.0.2.7"),
        ("[2001:db8::1]:50000", "2001:db8::1"),
    ] {
        let address = ClientAddress::parse(address).expect("valid");
        assert_eq!(address.without_port(), expected);
    }
}

/// Tests how the Raft leader counts login attempts that a follower reports.
#[tokio::test(start_paused = true)]
async fn typing_errors_before_a_login_at_a_follower_never_cause_a_delay() {
    let (guard, _) = guard().await;
    let tell = |outcome| {
        let guess = PasswordAttempt {
            target: [1; 16],
            client: ClientAddress::parse("10.0.0.1:50000").expect("valid"),
            is_familiar: true,
            is_shared: false,
            outcome,
        };
        guard.count(&guess, limits(), None)
    };
    for day in 1..=20 {
        for typed in [2 * day, 2 * day + 1] {
            assert_eq!(
                tell(AttemptOutcome::Unchecked),
                ThrottleDecision::default(),
                "day {day}"
            );
            assert_eq!(
                tell(AttemptOutcome::Wrong(typed)),
                ThrottleDecision::default(),
                "day {day}"
            );
        }
        tell(AttemptOutcome::Right);
    }
}

/// Repeats a request until a try gets its answer in time.
async fn retried<T>(request: impl AsyncFn() -> T) -> T {
    assert!(
        timeout(TRY, request()).await.is_err(),
        "a hash outlasts a try"
    );
    for _ in 0..10 {
        if let Ok(answer) = timeout(TRY, request()).await {
            return answer;
        }
    }
    panic!("no try got an answer");
}

#[tokio::test(start_paused = true)]
async fn a_password_is_changed_although_each_hash_outlasts_a_try() {
    let (guard, old) = &guard().await;
    let client = SimulatedLoginClient::new(guard, 1, 0);
    let hash = || {
        guard
            .passwords
            .hash(password("new"), PasswordHashPriority::Known, ANA)
    };
    let change = async || {
        assert!(client.log_in("ana", "secret", old).await.expect("checked"));
        hash().await.expect("hashed")
    };
    let new = retried(change).await;
    assert_ne!(hash().await.expect("hashed"), new, "a salt is used once");
    for (typed, is, expected) in [
        ("new", &new, true),
        ("secret", &new, false),
        ("guess", old, false),
    ] {
        let checked = retried(async || client.log_in("ana", typed, is).await);
        assert_eq!(checked.await.expect("checked"), expected, "{typed}");
    }
    assert_eq!(guard.failed_logins().wrong, 2);
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_check_serves_no_other_account_or_address() {
    let (guard, is) = &guard().await;
    for (number, name) in [(0, "ana"), (0, "ben"), (1, "ana")] {
        let client = SimulatedLoginClient::new(guard, 1, number);
        let checked = retried(async || client.log_in(name, "guess", is).await);
        assert!(!checked.await.expect("checked"));
    }
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_check_does_not_confirm_a_password_after_cancelled_guesses() {
    let (guard, is) = &guard().await;
    let client = SimulatedLoginClient::new(guard, 1, 0);
    let is_quick = async |typed| timeout(TRY, client.log_in("ana", typed, is)).await.is_ok();
    assert!(
        retried(async || client.log_in("ana", "secret", is).await)
            .await
            .expect("checked")
    );
    assert!(is_quick("secret").await);
    for typed in ["first", "second", "third", "secret"] {
        assert!(!is_quick(typed).await, "{typed}");
    }
}
