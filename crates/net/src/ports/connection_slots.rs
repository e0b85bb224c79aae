//! Slots that limit the number of connections to a port. The slots are shared fairly between client
//! addresses, so that no unauthenticated client can occupy all of them.
//!
//! A port has `max` *normal* slots for all clients, and some *reserved* slots that let a client
//! with a certificate connect when it gets no normal one. A *source* is a client address.

use std::{
    collections::{BTreeMap, HashMap},
    net::SocketAddr,
    sync::Arc,
};

use parking_lot::Mutex;
use quorid_runtime::source::SourceAddress;
use tokio::{
    sync::{Notify, watch},
    time::{Duration, Instant},
};

use super::load::{ActiveClientAddressCount, SourceLoad};

/// One client address must leave 1/`OTHERS_SHARE_DIVISOR` (a quarter) of a port's connection slots
/// to other addresses.
const OTHERS_SHARE_DIVISOR: usize = 4;
/// Number of additional connection slots that are reserved for clients with a certificate. Any
/// client may use one during the TLS handshake, but loses it after that if it has no certificate.
/// When all of them are in use, the slowest handshake is aborted.
const RESERVED_SLOTS: usize = 64;
/// Number of reserved connection slots that one client address may use for concurrent TLS
/// handshakes.
const HANDSHAKES_PER_ADDRESS: usize = RESERVED_SLOTS / 8;
/// Time after a flood of HTTP/2 frames during which only clients with a certificate can connect
/// from the same address.
const BLOCK_DURATION: Duration = Duration::from_secs(10);

/// Connection slots of one or several ports.
///
/// When all slots are in use, each address can still get an equal share: connections of addresses
/// with more than their share are closed.
pub struct ConnectionSlotPool {
    table: Arc<Mutex<ConnectionSlotTable>>,
    /// Number of connections to the port that are still open, including those that the server is
    /// closing.
    open_connections: watch::Sender<usize>,
}

#[derive(Default)]
struct ConnectionSlotTable {
    /// Number of normal connection slots.
    max: usize,
    /// Number of normal connection slots in use, without those that are reserved for clients with a
    /// certificate.
    open: usize,
    /// Number of reserved connection slots in use, including those in `handshaking`.
    reserved: usize,
    sources: HashMap<SourceAddress, SourceSlots>,
    /// Reserved connection slots whose clients have not shown a certificate yet, the oldest first.
    ///
    /// The key is the slot's number, and the `Notify` is its `lost` signal.
    handshaking: BTreeMap<u64, (SourceAddress, Arc<Notify>)>,
    /// Addresses that have sent a flood of frames, each with the end of its block.
    blocked: HashMap<SourceAddress, Instant>,
    /// Number of connection slots that were ever assigned. It gives each new slot a unique number.
    last_number: u64,
    loads: ActiveClientAddressCount,
}

/// Connection slots of one client address.
struct SourceSlots {
    /// Number of normal connection slots in use.
    open: usize,
    /// Connection slots of this client address that may be given to another address, because their
    /// clients have no certificate.
    revocable: BTreeMap<u64, Arc<Notify>>,
    /// Number of reserved connection slots whose clients have not shown a certificate yet.
    handshaking: usize,
    load: Arc<SourceLoad>,
}

/// Connection slot of one client. Dropping it makes the slot free for another client.
pub(super) struct ConnectionSlot {
    source: SourceAddress,
    table: Arc<Mutex<ConnectionSlotTable>>,
    open_connections: watch::Sender<usize>,
    status: ConnectionSlotStatus,
    number: u64,
    /// Notified when the slot is given to another client.
    lost: Arc<Notify>,
    load: Arc<SourceLoad>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ConnectionSlotStatus {
    /// A normal slot that may be given to another address, because its client has shown no
    /// certificate.
    Revocable,
    /// A normal slot whose client has shown a certificate, and so keeps it.
    Kept,
    /// A reserved slot during the TLS handshake. The field is the reason why the client got no
    /// normal slot, with which it is rejected if it shows no certificate.
    Handshaking(SlotRefusal),
    /// A reserved slot whose client has shown a certificate.
    Reserved,
}

/// Reason why a new connection gets no slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum SlotRefusal {
    /// All connection slots of the port are in use. The field is their number.
    #[error("all {0} connections are in use")]
    All(usize),
    /// The client's address has as many connections as it may have. The field is this number.
    #[error("its address already has {0} connections")]
    Share(usize),
    /// The client's address has recently flooded a connection with HTTP/2 frames.
    #[error("its address sent a flood of frames less than {} s ago", BLOCK_DURATION.as_secs())]
    Blocked,
}

impl ConnectionSlotPool {
    /// Creates `max` connection slots, of which one address can have three quarters. There are
    /// `RESERVED_SLOTS` additional slots for clients with a certificate.
    #[must_use]
    pub fn new(max: usize) -> Self {
        let table = ConnectionSlotTable {
            max,
            ..ConnectionSlotTable::default()
        };
        Self {
            table: Arc::new(Mutex::new(table)),
            open_connections: watch::Sender::new(0),
        }
    }

    /// Assigns a connection slot to a new connection from this address.
    pub(super) fn take(&self, address: SocketAddr) -> Result<ConnectionSlot, SlotRefusal> {
        let source = SourceAddress::from_ip(address.ip());
        let mut table = self.table.lock();
        // A client address that has recently sent a flood of frames may do one TLS handshake at a
        // time, because many handshakes would be another flood.
        let (room, handshakes_max) = if table.is_blocked(source) {
            (Err(SlotRefusal::Blocked), 1)
        } else {
            (table.make_room(source), HANDSHAKES_PER_ADDRESS)
        };
        let status = match room {
            Ok(()) => ConnectionSlotStatus::Revocable,
            // Without a normal slot, the client may use a reserved one to show a certificate.
            Err(refusal) if table.make_reserved_room(source, handshakes_max) => {
                ConnectionSlotStatus::Handshaking(refusal)
            }
            Err(refusal) => return Err(refusal),
        };
        Ok(self.assign(&mut table, source, status, Arc::default()))
    }

    /// Assigns a connection slot to a request that a reverse proxy passes on from this address.
    /// `lost` is notified when the slot is given to another client.
    pub(super) fn take_for_request(
        &self,
        address: SocketAddr,
        lost: Arc<Notify>,
    ) -> Result<ConnectionSlot, SlotRefusal> {
        let source = SourceAddress::from_ip(address.ip());
        let mut table = self.table.lock();
        if table.is_blocked(source) {
            return Err(SlotRefusal::Blocked);
        }
        table.make_room(source)?;
        Ok(self.assign(&mut table, source, ConnectionSlotStatus::Revocable, lost))
    }

    fn assign(
        &self,
        table: &mut ConnectionSlotTable,
        source: SourceAddress,
        status: ConnectionSlotStatus,
        lost: Arc<Notify>,
    ) -> ConnectionSlot {
        table.last_number += 1;
        let number = table.last_number;
        let slots = table.slots_mut(source);
        let load = Arc::clone(&slots.load);
        if status == ConnectionSlotStatus::Revocable {
            slots.open += 1;
            slots.revocable.insert(number, Arc::clone(&lost));
            table.open += 1;
        } else {
            slots.handshaking += 1;
            table.reserved += 1;
            let handshake = (source, Arc::clone(&lost));
            table.handshaking.insert(number, handshake);
        }
        self.open_connections.send_modify(|number| *number += 1);
        ConnectionSlot {
            source,
            table: Arc::clone(&self.table),
            open_connections: self.open_connections.clone(),
            status,
            number,
            lost,
            load,
        }
    }

    /// Waits until all connections of the port have ended.
    pub(super) async fn all_free(&self) {
        let mut open_connections = self.open_connections.subscribe();
        // `wait_for` cannot fail here, because `self` owns the sender.
        drop(open_connections.wait_for(|number| *number == 0).await);
    }
}

impl ConnectionSlotTable {
    fn slots_mut(&mut self, source: SourceAddress) -> &mut SourceSlots {
        self.sources.entry(source).or_insert_with(|| SourceSlots {
            open: 0,
            revocable: BTreeMap::new(),
            handshaking: 0,
            load: Arc::new(SourceLoad::new(&self.loads, self.max)),
        })
    }

    fn is_blocked(&mut self, source: SourceAddress) -> bool {
        if self.blocked.is_empty() {
            return false;
        }
        let now = Instant::now();
        self.blocked.retain(|_, until| *until > now);
        self.blocked.contains_key(&source)
    }

    fn forget_unused(&mut self, source: SourceAddress) {
        if let Some(slots) = self.sources.get(&source)
            && slots.open + slots.handshaking == 0
        {
            self.sources.remove(&source);
        }
    }

    /// Makes sure that a reserved slot is free for a TLS handshake of `source`, if necessary by
    /// aborting another handshake. Returns false if the address cannot have one.
    fn make_reserved_room(&mut self, source: SourceAddress, handshakes_max: usize) -> bool {
        let slots = self.sources.get(&source);
        if slots.map_or(0, |slots| slots.handshaking) >= handshakes_max {
            return false;
        }
        self.reserved != RESERVED_SLOTS || self.abort_slowest_handshake()
    }

    /// Aborts the TLS handshake that has occupied a reserved connection slot for the longest time.
    /// Returns false if all reserved slots belong to clients with a certificate.
    fn abort_slowest_handshake(&mut self) -> bool {
        let Some((_, (source, slowest))) = self.handshaking.pop_first() else {
            return false;
        };
        slowest.notify_one();
        self.reserved -= 1;
        self.slots_mut(source).handshaking -= 1;
        self.forget_unused(source);
        true
    }

    /// Makes sure that a normal connection slot is free. If necessary, closes a connection of the
    /// client address that exceeds its share the most.
    fn make_room(&mut self, source: SourceAddress) -> Result<(), SlotRefusal> {
        let max = self.max;
        let own_open = self.sources.get(&source).map_or(0, |source| source.open);
        let address_max = max - max / OTHERS_SHARE_DIVISOR;
        if own_open >= address_max {
            return Err(SlotRefusal::Share(address_max));
        }
        if self.open < max {
            return Ok(());
        }
        // All normal slots are in use. An address with fewer than an equal share gets the newest
        // revocable slot of the address with the most slots. The new address counts as one of those
        // that share.
        let address_count = self.sources.len() + usize::from(own_open == 0);
        let fair_share = max / address_count;
        if own_open >= fair_share {
            return Err(SlotRefusal::All(max));
        }
        let sources = self.sources.values_mut();
        let largest =
            sources.filter(|source| source.open > fair_share && !source.revocable.is_empty());
        let largest = largest
            .max_by_key(|source| source.open)
            .ok_or(SlotRefusal::All(max))?;
        if let Some((_, lost)) = largest.revocable.pop_last() {
            lost.notify_one();
            largest.open -= 1;
            self.open -= 1;
        }
        Ok(())
    }
}

impl ConnectionSlot {
    /// Decides after the TLS handshake whether a connection may keep its slot.
    pub(super) fn confirm(&mut self, has_certificate: bool) -> Result<(), SlotRefusal> {
        let mut table = self.table.lock();
        let slots = table.slots_mut(self.source);
        match self.status {
            // A client with a certificate keeps its normal slot, unless it has already lost it.
            ConnectionSlotStatus::Revocable
                if has_certificate && slots.revocable.remove(&self.number).is_some() =>
            {
                self.status = ConnectionSlotStatus::Kept;
            }
            ConnectionSlotStatus::Handshaking(refusal) => {
                // A slot that is missing from `handshaking` was given to another connection.
                if !has_certificate || table.handshaking.remove(&self.number).is_none() {
                    return Err(refusal);
                }
                table.slots_mut(self.source).handshaking -= 1;
                self.status = ConnectionSlotStatus::Reserved;
            }
            ConnectionSlotStatus::Revocable
            | ConnectionSlotStatus::Kept
            | ConnectionSlotStatus::Reserved => {}
        }
        Ok(())
    }

    /// Waits until the connection slot has been given to another client.
    pub(super) async fn lost(&self) {
        self.lost.notified().await;
    }

    /// Refuses clients without a certificate from this address for the time [`BLOCK_DURATION`].
    pub(super) fn block_address(&self) {
        let until = Instant::now() + BLOCK_DURATION;
        self.table.lock().blocked.insert(self.source, until);
    }

    /// Returns the counters of running requests for the client's address.
    pub(super) fn load(&self) -> &Arc<SourceLoad> {
        &self.load
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut table = self.table.lock();
        let slots = table.slots_mut(self.source);
        match self.status {
            // A connection slot that is missing from `revocable` was already given to another
            // connection, so there is nothing to release.
            ConnectionSlotStatus::Revocable if slots.revocable.remove(&self.number).is_none() => {}
            ConnectionSlotStatus::Revocable | ConnectionSlotStatus::Kept => {
                slots.open -= 1;
                table.open -= 1;
            }
            ConnectionSlotStatus::Handshaking(_) => {
                if table.handshaking.remove(&self.number).is_some() {
                    table.slots_mut(self.source).handshaking -= 1;
                    table.reserved -= 1;
                }
            }
            ConnectionSlotStatus::Reserved => table.reserved -= 1,
        }
        table.forget_unused(self.source);
        drop(table);
        self.open_connections.send_modify(|number| *number -= 1);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    fn taken(places: &ConnectionSlotPool, address: &str, wanted: usize) -> Vec<ConnectionSlot> {
        let address = address.parse().expect("an address");
        let take = || places.take(address).ok();
        let places: Vec<_> = std::iter::repeat_with(take)
            .map_while(|slot| slot)
            .collect();
        assert_eq!(places.len(), wanted, "{address}");
        places
    }

    #[test]
    fn no_address_gets_all_slots_and_clients_with_a_certificate_get_one() {
        let places = ConnectionSlotPool::new(10);
        let mut one = taken(&places, "192.0.2.1:5", 8 + 8);
        assert_eq!(one[7].confirm(false), Ok(()));
        assert_eq!(one[8].confirm(false), Err(SlotRefusal::Share(8)));
        drop(one.split_off(5));
        let other = taken(&places, "192.0.2.2:5", 5 + 8);
        // All normal connection slots are in use. A third client address still gets a third of
        // them, and may start a few TLS handshakes in reserved slots.
        let mut third = taken(&places, "[2001:db8::1]:5", 3 + 8);
        assert_eq!(third[2].confirm(false), Ok(()));
        assert_eq!(third[3].confirm(false), Err(SlotRefusal::All(10)));
        for place in &mut third {
            assert_eq!(place.confirm(true), Ok(()));
        }
        // Another address in the same IPv6 network counts as the same client address.
        drop(taken(&places, "[2001:db8::2]:5", 8));
        drop((one, other, third));
        assert!(places.table.lock().sources.is_empty());
        taken(&places, "[::ffff:192.0.2.1]:5", 8 + 8);
    }

    #[tokio::test(start_paused = true)]
    async fn when_all_slots_are_in_use_the_largest_address_loses_some() {
        let places = ConnectionSlotPool::new(10);
        let mut one = taken(&places, "192.0.2.1:5", 8 + 8);
        one.truncate(5);
        let mut other = taken(&places, "192.0.2.2:5", 5 + 8);
        other.truncate(5);
        for place in &mut one {
            assert_eq!(place.confirm(true), Ok(()));
        }
        let third = taken(&places, "192.0.2.3:5", 2 + 8);
        for (place, is_lost) in other.iter().zip([false, false, false, true, true]) {
            assert_eq!(place.lost().now_or_never().is_some(), is_lost);
        }
        assert_eq!(places.table.lock().open, 10);
        drop((one, other, third));
        assert_eq!(places.table.lock().open, 0);
        assert_eq!(places.table.lock().reserved, 0);
    }

    #[tokio::test]
    async fn the_slowest_handshake_loses_its_reserved_slot() {
        let places = ConnectionSlotPool::new(1);
        let address = |number| SocketAddr::new([192, 0, 2, number].into(), 5);
        let take = |number| places.take(address(number)).expect("a place");
        let mut strangers: Vec<_> = (0..=64).map(take).collect();
        let mut admin = take(100);
        assert!(strangers[1].lost().now_or_never().is_some());
        assert!(strangers[2].lost().now_or_never().is_none());
        assert_eq!(admin.confirm(true), Ok(()));
        assert!(strangers[1].confirm(true).is_err());
        drop((strangers, admin));
        assert_eq!(places.table.lock().reserved, 0);
        assert!(places.table.lock().sources.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_flood_an_address_needs_a_certificate_to_connect() {
        let places = ConnectionSlotPool::new(10);
        let address = "192.0.2.1:5".parse().expect("an address");
        places.take(address).expect("a place").block_address();
        let mut stranger = places.take(address).expect("a kept place");
        assert_eq!(places.take(address).err(), Some(SlotRefusal::Blocked));
        assert_eq!(stranger.confirm(false), Err(SlotRefusal::Blocked));
        drop(stranger);
        let mut admin = places.take(address).expect("a kept place");
        assert_eq!(admin.confirm(true), Ok(()));
        taken(&places, "192.0.2.2:5", 8 + 8);
        tokio::time::advance(BLOCK_DURATION).await;
        let mut stranger = places.take(address).expect("a place");
        assert_eq!(stranger.confirm(false), Ok(()));
    }

    #[tokio::test]
    async fn waiting_for_all_slots_includes_the_reserved_ones() {
        let places = ConnectionSlotPool::new(1);
        let taken = taken(&places, "192.0.2.1:5", 1 + 8);
        let mut free = std::pin::pin!(places.all_free());
        for place in taken {
            assert!(futures_util::poll!(free.as_mut()).is_pending());
            drop(place);
        }
        free.await;
    }
}
