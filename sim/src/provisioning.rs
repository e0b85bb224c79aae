//! A simulated admin changes the users of an app that gets deliveries. At the end, the app must
//! equal the directory.
//!
//! Whenever the app delays a request, the admin changes that user for the last time. If the leader
//! is deposed meanwhile, its request arrives after that of the next leader, and only a repetition
//! can repair the user.

mod app;

use std::{collections::BTreeMap, time::Duration};

use futures_util::TryStreamExt as _;
use quorid_api::{
    AccountName, Attribute, AttributeEdit, Client, Error, GroupName, NewAccount, NewGroup, Read,
    Reason, UpdateAccount,
    proto::{AddTimedMembersRequest, control_receiver_request::Control},
};
use quorid_history::chance::SeededRandomGenerator;
use tokio::time::{Instant, sleep};

pub(crate) use self::app::{App, HOST};
use crate::{
    observer::SimulationRunRecorder,
    plan::{ScheduledSimFault, SimFault},
    settings::SimulationSettings,
    trace::note,
};

/// Time after which servers repeat what a former leader has sent. No fault delays a request for so
/// long.
pub(crate) const REPEAT_AFTER: Duration = Duration::from_secs(10);
/// Maximum time from the other checks until the app equals the directory.
const PATIENCE: Duration = Duration::from_secs(60);
const GROUP: &str = "chatters";
const WEBHOOK_SECRET: &str = "whsec_c2ltdWxhdGVkIHNlY3JldCBmb3Igd2ViaG9va3Mu";

/// Names of the report's counters. None of them may be 0 after simulating many seeds.
pub(crate) const FIGURES: [&str; 4] = [EQUAL, TIMED, app::OVERTAKEN, app::REPEATED];
const EQUAL: &str = "deliveries: users that equal the directory's";
const TIMED: &str = "deliveries: memberships with an end";

/// The admin of the app.
pub(crate) struct Admin {
    pub(crate) client: Client,
    pub(crate) app: App,
    pub(crate) observer: SimulationRunRecorder,
}

impl Admin {
    /// Adds the targets, and changes users until it is cancelled.
    pub(crate) async fn run(&self, settings: &SimulationSettings) {
        while let Err(error) = self.set_up().await {
            note!("deliveries are not set up: {error}");
            sleep(Duration::from_millis(300)).await;
        }
        let mut chance = SeededRandomGenerator::new(settings.seed, "deliveries");
        // The users that may still change.
        let mut open: Vec<String> = Vec::new();
        for number in 0..=i32::MAX {
            sleep(Duration::from_millis(chance.in_range(30..=300))).await;
            let delayed = self.app.delayed();
            let changed = match open.iter().position(|name| delayed.contains(name)) {
                Some(at) => self.change(&open.swap_remove(at), &mut chance).await,
                None if open.len() < 2 => {
                    let name = format!("chatter{number}");
                    open.push(name.clone());
                    self.hire(&name, &mut chance).await
                }
                None => {
                    self.change(&chance.choose(&open).clone(), &mut chance)
                        .await
                }
            };
            if let Err(error) = changed {
                note!("a person of the app may not have changed: {error}");
            }
        }
    }

    async fn set_up(&self) -> Result<(), Error> {
        let attribute = |name: &str, value: String| Attribute {
            name: name.to_owned(),
            values: vec![value],
        };
        let app = NewAccount {
            login_name: HOST.to_owned(),
            service: true,
            attributes: vec![
                attribute("scim_address", format!("http://{HOST}")),
                attribute("webhook_address", format!("http://{HOST}/hook")),
                attribute("allows_plain_http", "true".to_owned()),
            ],
            ..NewAccount::default()
        };
        or_exists(self.client.create_account(app).await)?;
        let group = NewGroup {
            group_name: GROUP.to_owned(),
            attributes: vec![attribute("opens_app", HOST.to_owned())],
            ..NewGroup::default()
        };
        or_exists(self.client.create_group(group).await)?;
        for (protocol, secret) in [("scim", "sesame"), ("webhook", WEBHOOK_SECRET)] {
            self.control(protocol, Control::Secret(secret.to_owned()))
                .await?;
        }
        Ok(())
    }

    async fn control(&self, protocol: &str, control: Control) -> Result<(), Error> {
        let app = AccountName::meant_by(HOST);
        self.client
            .control_receiver(&app, protocol, control)
            .await
            .map(drop)
    }

    async fn hire(&self, name: &str, chance: &mut SeededRandomGenerator) -> Result<(), Error> {
        let user = NewAccount {
            login_name: name.to_owned(),
            real_name: name.to_owned(),
            ..NewAccount::default()
        };
        self.client.create_account(user).await?;
        self.add(name, chance.percent(20).then_some(2)).await
    }

    async fn add(&self, name: &str, seconds: Option<u32>) -> Result<(), Error> {
        let request = AddTimedMembersRequest {
            name: GroupName::meant_by(GROUP).to_string(),
            add: vec![AccountName::meant_by(name).to_string()],
            seconds: seconds.unwrap_or_default(),
            permanent: seconds.is_none(),
            ..AddTimedMembersRequest::default()
        };
        self.client.call(request).await?;
        if seconds.is_some() {
            self.observer.count(TIMED);
        }
        Ok(())
    }

    async fn change(&self, name: &str, chance: &mut SeededRandomGenerator) -> Result<(), Error> {
        let mut change = UpdateAccount::of(AccountName::meant_by(name));
        match chance.in_range(0..=5) {
            0 => return self.add(name, Some(1)).await,
            1 => return self.add(name, None).await,
            2 => change.edits.push(AttributeEdit::clear("disabled")),
            3 => change
                .edits
                .push(AttributeEdit::replace("disabled", ["true".to_owned()])),
            _ => change.real_name = Some(format!("Name {}", chance.in_range(0..=9_999))),
        }
        self.client.update_account(change).await.map(drop)
    }

    /// Waits until the app equals the directory, and has every webhook up to `revision`.
    pub(crate) async fn check(
        &self,
        plan: &[ScheduledSimFault],
        revision: u64,
    ) -> anyhow::Result<()> {
        let targets = self.client.receivers(None).await?;
        if targets.len() < 2 || targets.iter().any(|target| target.state == "no_secret") {
            return Ok(());
        }
        // The repetition relies on the clocks. Where it fails, the daily comparison repairs the
        // app.
        let is_far_off = |scheduled: &ScheduledSimFault| matches!(scheduled.fault, SimFault::ClockError { error_ms, .. } if error_ms.abs() > 10_000);
        let has_wrong_clock = plan.iter().any(is_far_off);
        if has_wrong_clock {
            self.control("scim", Control::Compare(())).await?;
            self.control("scim", Control::Resume(())).await?;
        }
        let until = Instant::now() + PATIENCE;
        loop {
            let (wanted, has_ends) = self.active_members().await?;
            let (found, chained) = (self.app.users(), self.app.last_revision());
            let is_equal = found == (wanted.clone(), wanted.keys().cloned().collect());
            if is_equal && chained >= revision && (has_wrong_clock || !has_ends) {
                wanted.keys().for_each(|_| self.observer.count(EQUAL));
                return Ok(());
            }
            anyhow::ensure!(
                Instant::now() < until,
                "the app has {found:?} and webhooks up to {chained}, but the directory {wanted:?} at {revision}; \
                 memberships with an end are left: {has_ends}; {:?}",
                self.client
                    .receivers(Some(&AccountName::meant_by(HOST)))
                    .await
            );
            sleep(Duration::from_millis(500)).await;
        }
    }

    /// The full names of the enabled members by their usernames, and whether any membership has an
    /// end.
    async fn active_members(&self) -> Result<(BTreeMap<String, String>, bool), Error> {
        let members = self
            .client
            .members(GroupName::meant_by(GROUP), Read::Linearizable);
        let (members, mut active): (Vec<_>, _) = (members.try_collect().await?, BTreeMap::new());
        for member in &members {
            let user = self
                .client
                .get_account(&AccountName::meant_by(&member.id), Read::Linearizable)
                .await?;
            if user
                .attributes
                .iter()
                .all(|attribute| attribute.name != "disabled")
            {
                active.insert(user.login_name, user.real_name);
            }
        }
        Ok((
            active,
            members.iter().any(|member| member.end_time.is_some()),
        ))
    }
}

/// An earlier attempt may have created the object.
fn or_exists<T>(created: Result<T, Error>) -> Result<(), Error> {
    match created {
        Err(Error::Rejected(rejection))
            if matches!(
                rejection.reason,
                Reason::LoginNameTaken | Reason::ValueTaken
            ) =>
        {
            Ok(())
        }
        created => created.map(drop),
    }
}
