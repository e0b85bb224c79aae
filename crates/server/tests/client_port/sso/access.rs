//! Property test across the features: after each random step, every door and report of a real
//! server agrees with a model.
//!
//! `QUORID_TEST_SEED` chooses the steps. The server's clock moves only by steps, so expiries are
//! compared exactly.

mod doors;
mod model;
mod notices;
mod reports;
mod steps;
mod world;

use self::{doors::Doors, reports::Reports, world::World};

#[tokio::test(flavor = "multi_thread")]
#[allow(
    clippy::print_stdout,
    reason = "the runner shows the seed and the steps after a failure"
)]
async fn every_door_agrees_with_the_model_after_each_random_step() {
    let seed = std::env::var("QUORID_TEST_SEED").map_or(11, |seed| seed.parse().expect("a number"));
    println!("QUORID_TEST_SEED={seed}");
    let mut world = World::start().await;
    for step in steps::baseline() {
        if world.model.allows(&step) {
            world.take(&step).await;
        }
    }
    let mut doors = Doors::new(&world).await;
    let mut admitted = doors.check(&world).await;
    let mut reports = Reports::default();
    reports.check(&world, &admitted).await;

    for (number, step) in steps::plan(seed, &world.model).iter().enumerate() {
        println!("{number}, at {} s: {step:?}", world.model.now_s);
        let earlier = admitted;
        world.take(step).await;
        admitted = doors.check(&world).await;
        reports.check(&world, &admitted).await;
        for (account, service) in admitted.difference(&earlier) {
            assert!(
                world.model.concerns(step, account),
                "a change of somebody else's group lets {account} into {service}"
            );
        }
        world.wait_for_ended_memberships().await;
    }
    reports.check_all_earlier(&world).await;
}
