//! Back-channel logouts: an app is told of each login that ends, under the subject that it knows,
//! and of none that goes on.

use serde_json::Value;
use tokio::net::TcpListener;

use super::{
    model::Key,
    world::{AGENT_ALIAS, World},
};
use crate::{
    sso::back_channel::{pending, receive},
    support::wait_until,
};

/// An app's own session, with the claims of its ID token.
#[derive(Debug, Clone)]
pub(super) struct AppSession {
    pub(super) app: Key,
    pub(super) claims: Value,
}

impl AppSession {
    fn is_named_by(&self, world: &World, notice: &Value) -> bool {
        let audience = if self.app == "agent" {
            AGENT_ALIAS
        } else {
            world.model.name(self.app)
        };
        notice["aud"] == audience && notice["sid"] == self.claims["sid"]
    }
}

/// Answers notices until each ended session has got one, and the server has no more.
pub(super) async fn check(
    world: &World,
    listener: &TcpListener,
    ended: &[AppSession],
    live: &[AppSession],
) {
    let next = async || {
        let notice = world.claims(&receive(listener, "200 OK").await);
        assert!(
            !live
                .iter()
                .any(|session| session.is_named_by(world, &notice)),
            "notice of a login that goes on: {notice}"
        );
        for session in ended
            .iter()
            .filter(|session| session.is_named_by(world, &notice))
        {
            assert_eq!(
                notice["sub"], session.claims["sub"],
                "subject of the notice to {}",
                session.app
            );
        }
        notice
    };
    let mut owed: Vec<_> = ended
        .iter()
        .filter(|session| world.model.exists(session.app))
        .collect();
    while !owed.is_empty() {
        let notice = next().await;
        owed.retain(|session| !session.is_named_by(world, &notice));
    }
    loop {
        tokio::select! {
            biased;
            () = wait_until("all notices are sent", async || pending(&world.site) == 0) => return,
            _ = next() => {}
        }
    }
}
