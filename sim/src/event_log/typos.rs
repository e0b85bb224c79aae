//! A user who keeps mistyping her password. Her failures wait in the buffers of the servers.

use std::time::Duration;

use quorid_api::{Client, Error, NewAccount, Reason};
use quorid_history::chance::SeededRandomGenerator;
use tokio::time::sleep;

use crate::{
    http, observer::SimulationRunRecorder, one_time_codes::has_time_to_enrol,
    settings::SimulationSettings, sso::PASSWORD,
};

const USER: &str = "wanda";

/// Sends wrong passwords to random servers until it is cancelled.
///
/// Each attempt has another IP address, by which its event is found. That also keeps the delays
/// against brute force away from the address of the other users.
pub(crate) async fn mistype(
    settings: &SimulationSettings,
    observer: &SimulationRunRecorder,
    admin: Client,
) {
    if !create_user(settings, &admin).await {
        return;
    }
    let mut chance = SeededRandomGenerator::new(settings.seed, USER);
    let form = format!("name={USER}&password=not-{PASSWORD}");
    let from_page = ["Sec-Fetch-Site: same-origin"];
    for host in (1..=254_u8).cycle() {
        sleep(Duration::from_millis(chance.in_range(20..=600))).await;
        let address = format!("198.51.100.{host}");
        *observer
            .lock()
            .events
            .typos
            .entry(address.clone())
            .or_default() += 1;
        let server = *chance.choose(settings.servers);
        http::ask_from(&address, server, "POST /console/login", &from_page, &form).await;
    }
}

/// Returns false if the faults leave no time for it.
async fn create_user(settings: &SimulationSettings, admin: &Client) -> bool {
    while has_time_to_enrol(settings) {
        let user = NewAccount {
            login_name: USER.to_owned(),
            real_name: USER.to_owned(),
            password: Some(PASSWORD.into()),
            ..NewAccount::default()
        };
        match admin.create_account(user).await {
            Ok(_) => return true,
            Err(Error::Rejected(rejection)) if rejection.reason == Reason::LoginNameTaken => {
                return true;
            }
            Err(_) => sleep(Duration::from_millis(500)).await,
        }
    }
    false
}
