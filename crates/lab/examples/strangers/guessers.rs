//! Load test of a server: unauthenticated test clients guess passwords, while other test clients log in.

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};

use anyhow::{Context as _, bail};
use quorid_api::{AccountName, Client, ClientConfig, Error, Read, Reason};
use quorid_lab::testbed::Testbed;
use tokio::{runtime::Runtime, task::JoinSet, time::sleep};

use crate::{
    PASSWORD, QUIET, UnauthenticatedLoadTestArgs, connections::LoopbackSourceAddressConnector,
    login_name, lookups,
};

/// Number of test accounts that have a password.
pub(crate) const PEOPLE: u16 = 100;
/// Number of test accounts whose users log in once per second.
const AT_WORK: u16 = 20;

fn client(cluster: &Testbed, network: u8, number: u16) -> anyhow::Result<Client> {
    let [high, low] = (number + 1).to_be_bytes();
    let home = LoopbackSourceAddressConnector(Ipv4Addr::new(127, network, high, low));
    Ok(Client::new(ClientConfig {
        connector: Some(Arc::new(home)),
        ..cluster.client_config()?
    })?)
}

/// Checks the password of a test account. Returns whether it is correct.
pub(crate) async fn try_password(
    client: &Client,
    number: u16,
    password: &str,
) -> Result<bool, Error> {
    let name = AccountName::Login(login_name(number));
    let password = password.into();
    let checked = client.check_password(&name, &password, Read::Linearizable);
    match checked.await {
        Ok(_) => Ok(true),
        Err(Error::Rejected(refused)) if refused.reason == Reason::WrongPassword => Ok(false),
        Err(error) => Err(error),
    }
}

/// Test client that guesses passwords for ever. Half of these clients try many passwords for one account, the others
/// one password for many accounts.
async fn guess(guesser: Client, number: u16) {
    for tried in 0_u16..=u16::MAX {
        let at = if number.is_multiple_of(2) {
            number
        } else {
            tried
        };
        let guess = format!("{tried} of {number}");
        if try_password(&guesser, at % PEOPLE, &guess).await.is_err() {
            sleep(Duration::from_secs(1)).await;
        }
    }
}

/// Test client that logs in with the right password once per second. Returns the longest time of a login.
async fn log_in(person: Client, number: u16, during: Duration) -> anyhow::Result<Duration> {
    let (start, mut longest) = (Instant::now(), Duration::ZERO);
    while start.elapsed() < during {
        let asked = Instant::now();
        if !try_password(&person, number, PASSWORD).await? {
            bail!("the password of {} is wrong", login_name(number));
        }
        longest = longest.max(asked.elapsed());
        sleep(Duration::from_secs(1)).await;
    }
    Ok(longest)
}

/// Measures the latency of logins and lookups while test clients guess passwords: first the passwords of another
/// cluster on this machine, which shows the effect of the shared processor, then those of the measured cluster.
pub(crate) async fn come(
    cluster: &Testbed,
    beside: &Testbed,
    options: &UnauthenticatedLoadTestArgs,
    runtime: &Runtime,
) -> anyhow::Result<String> {
    let operator = cluster.operator()?;
    let people = (0..AT_WORK).map(|number| Ok((client(cluster, 1, number)?, number)));
    let people: Vec<_> = people.collect::<anyhow::Result<_>>()?;
    let during = Duration::from_secs(options.seconds);
    let watched = async |during| {
        let (looked_up, logged_in) =
            tokio::try_join!(lookups(&operator, during), log_in_all(&people, during))?;
        anyhow::Ok(format!("{looked_up:.2?} and {logged_in:.0?}"))
    };
    let before = watched(QUIET).await?;

    let since = SystemTime::now();
    let mut took = Vec::new();
    for guessed_at in [beside, cluster] {
        let mut guessers = JoinSet::new();
        for number in 0..options.guessers {
            let guesser = client(guessed_at, 2, number)?;
            guessers.spawn_on(guess(guesser, number), runtime.handle());
        }
        took.push(watched(during).await?);
        guessers.shutdown().await;
    }

    let mut guesses = BTreeMap::<_, u64>::new();
    for event in cluster.events_since(since)? {
        if event.is("login_failed") {
            let at = event.text("login_name").context("a name")?.to_owned();
            *guesses.entry(at).or_default() += 1;
        }
    }
    let most = guesses
        .values()
        .max()
        .context("the servers logged no failed login")?;
    Ok(format!(
        "Guessers: p99 of lookups and longest login {before}; with guesses at another cluster {}; \
         with guesses at this cluster {}; {} guesses, at most {most} at one account",
        took[0],
        took[1],
        guesses.values().sum::<u64>()
    ))
}

async fn log_in_all(people: &[(Client, u16)], during: Duration) -> anyhow::Result<Duration> {
    let mut logins = JoinSet::new();
    for (person, number) in people {
        logins.spawn(log_in(person.clone(), *number, during));
    }
    let mut longest = Duration::ZERO;
    while let Some(took) = logins.join_next().await {
        longest = longest.max(took??);
    }
    Ok(longest)
}
