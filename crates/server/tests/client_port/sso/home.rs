//! Tests of the page with a user's apps.

use quorid_api::proto::{Attribute, groups_client::GroupsClient};
use quorid_factors::TestAuthenticator;

use super::{
    factors::add_passkey,
    testbed::{SsoTestbed, create},
};
use crate::permissions::group;

const HOME: &str = "/console/apps";
const OFFER: &str = "Log in faster with a passkey";

#[tokio::test(flavor = "multi_thread")]
async fn the_home_has_the_apps_first_and_offers_a_passkey_until_there_is_one() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser();
    let (_, page) = browser.log_in(HOME, "ana").await.page();
    assert!(page.contains("There are no apps for you yet"), "{page}");
    assert!(!page.contains("Connected apps"), "{page}");

    let app = [
        ("redirect_uri", "https://pay.example.org/callback"),
        ("app_address", "https://pay.example.org"),
    ];
    create(&testbed.admin, "service", "payroll", &app).await;
    let mut staff = group("staff", None);
    staff
        .group
        .as_mut()
        .expect("a group")
        .attributes
        .push(Attribute {
            name: "opens_app".to_owned(),
            values: vec!["payroll".to_owned()],
        });
    let mut groups = GroupsClient::new(testbed.admin.clone());
    groups.create_group(staff).await.expect("created");
    testbed
        .set("gitea", "app_address", "https://git.example.org")
        .await;
    let (_, page) = browser.open(HOME).await.page();
    let places = ["https://git.example.org", OFFER, "Connected apps"].map(|text| page.find(text));
    assert!(places[0].is_some() && places.is_sorted(), "{page}");
    assert!(!page.contains("pay.example.org"), "{page}");

    add_passkey(&mut browser, &mut TestAuthenticator::new([1; 32])).await;
    let (_, page) = browser.open(HOME).await.page();
    assert!(
        page.contains("Connected apps") && !page.contains(OFFER),
        "{page}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_home_greets_a_newcomer_and_confirms_a_new_password() {
    let testbed = SsoTestbed::start().await;
    let mut browser = testbed.browser_of_ana().await;
    testbed.set("ana", "given_name", "<b>=1+1").await;
    for (done, text) in [
        ("welcome", "Welcome, &#60;b&#62;=1+1"),
        ("password", "The password was changed."),
    ] {
        let (_, page) = browser.open(&format!("{HOME}?done={done}")).await.page();
        assert!(page.contains(text) && !page.contains("<b>"), "{page}");
    }
}
