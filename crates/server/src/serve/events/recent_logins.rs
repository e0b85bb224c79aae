//! Converts the file `recent-logins` of version 0.5 to events.

use prost::{DecodeError, Message as _};
use quorid_directory::{
    ObjectId, Time,
    events::{Event, EventKind, Interface, LoginFailure, LoginWay},
};

#[derive(prost::Message)]
struct RecentLogins {
    #[prost(message, repeated, tag = "1")]
    logins: Vec<RecentLogin>,
}

/// Equal logins of an account on one day. An empty id, address or failure means none.
#[derive(prost::Message)]
struct RecentLogin {
    #[prost(uint64, tag = "2")]
    last_ms: u64,
    #[prost(uint64, tag = "3")]
    count: u64,
    #[prost(string, tag = "4")]
    address: String,
    #[prost(string, tag = "5")]
    way: String,
    #[prost(string, tag = "6")]
    interface: String,
    #[prost(bytes = "vec", tag = "7")]
    app: Vec<u8>,
    #[prost(string, tag = "8")]
    failure: String,
    #[prost(bytes = "vec", tag = "9")]
    account: Vec<u8>,
}

/// Returns an event for each entry of the file, the oldest first.
pub(super) fn decode(bytes: &[u8]) -> Result<Vec<Event>, DecodeError> {
    let file = RecentLogins::decode(bytes)?;
    let mut events: Vec<_> = file.logins.iter().filter_map(to_event).collect();
    events.sort_by_key(|event| event.time);
    Ok(events)
}

/// Returns `None` for a damaged entry.
fn to_event(login: &RecentLogin) -> Option<Event> {
    let app = object_id(&login.app);
    let kind = match app {
        Some(_) => EventKind::AppLogin,
        None => EventKind::Login,
    };
    let failure = match login.failure.as_str() {
        "" => None,
        name => Some(LoginFailure::parse(name)?),
    };
    Some(Event {
        count: login.count,
        account: Some(object_id(&login.account)?),
        app,
        address: login.address.parse().ok(),
        method: Some(LoginWay::parse(&login.way)?),
        interface: Some(Interface::parse(&login.interface)?),
        failure,
        ..Event::new(kind, Time(login.last_ms))
    })
}

fn object_id(bytes: &[u8]) -> Option<ObjectId> {
    bytes.try_into().ok().map(ObjectId::from_bytes)
}
