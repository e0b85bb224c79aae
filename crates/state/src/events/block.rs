//! Packs events into blocks. Values that repeat are stored once, and ids and times as differences.

use std::{collections::BTreeMap, net::IpAddr};

use prost::{Message as _, encoding::encoded_len_varint};
use quorid_directory::{
    ObjectId, Revision, Time, TokenId,
    events::{Event, EventId, EventKind, Interface, LoginFailure, LoginWay},
};
use quorid_storage::{Fault, IntoStorageFault as _};

use crate::{
    codec::{ProtobufFieldCodec as _, load},
    proto,
};

const READING: &str = "reading a block of events";

/// Size from which a block takes no more events. With the largest event, it still fits the 16 KiB
/// that the database allocates for it.
const FULL_BYTES: usize = 15_500;

/// Consecutive events of the log.
#[derive(Debug, Default)]
pub(super) struct Block {
    pub(super) events: Vec<(EventId, Event)>,
    /// Id of the last event that the block had. It stays if that event is erased.
    pub(super) last: EventId,
}

impl Block {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut packer = Packer::default();
        for (id, event) in &self.events {
            packer.push(*id, event);
        }
        packer.finish(self.last)
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, Fault> {
        let stored = proto::EventBlock::decode(bytes).or_fault(READING)?;
        let events = unpack(&stored).ok_or_else(|| Fault::new(READING, "it is malformed"))?;
        let last = load(stored.last)?;
        Ok(Self { events, last })
    }
}

/// Encodes events that have no ids yet, for a command or a file.
pub fn encode_events(events: &[Event]) -> Vec<u8> {
    let mut packer = Packer::default();
    for event in events {
        packer.push(EventId::default(), event);
    }
    packer.finish(EventId::default())
}

/// Decodes the result of [`encode_events`].
pub fn decode_events(bytes: &[u8]) -> Result<Vec<Event>, Fault> {
    let events = Block::decode(bytes)?.events.into_iter();
    Ok(events.map(|(_, event)| event).collect())
}

/// The fields of an event that have few distinct values.
type Shape<'a> = (
    EventKind,
    Option<LoginWay>,
    Option<Interface>,
    Option<LoginFailure>,
    [&'a str; 3],
);

/// Builds an encoded block, one event at a time.
#[derive(Default)]
pub(super) struct Packer<'a> {
    block: proto::EventBlock,
    objects: BTreeMap<ObjectId, u64>,
    sessions: BTreeMap<TokenId, u64>,
    addresses: BTreeMap<IpAddr, u64>,
    shapes: BTreeMap<Shape<'a>, u64>,
    revision: Revision,
    time: Time,
    /// Size of the block so far, without the headers of its fields.
    bytes: usize,
}

impl<'a> Packer<'a> {
    pub(super) fn is_full(&self) -> bool {
        self.bytes >= FULL_BYTES
    }

    pub(super) fn push(&mut self, id: EventId, event: &'a Event) {
        // The order of these numbers is the format: see `EventBlock.events`.
        let numbers = [
            id.revision.0.wrapping_sub(self.revision.0),
            id.index.into(),
            zigzag(event.time.0.wrapping_sub(self.time.0)),
            event.count,
            self.shape(event),
            event.account.map_or(0, |id| self.object(id)),
            event.app.map_or(0, |id| self.object(id)),
            event.target.map_or(0, |id| self.object(id)),
            event.session.map_or(0, |id| self.session(id)),
            event.address.map_or(0, |address| self.address(address)),
        ];
        self.revision = id.revision;
        self.time = event.time;
        self.bytes += numbers.map(encoded_len_varint).iter().sum::<usize>();
        self.block.events.extend(numbers);
    }

    pub(super) fn finish(mut self, last: EventId) -> Vec<u8> {
        self.block.last = last.store();
        self.block.encode_to_vec()
    }

    fn object(&mut self, id: ObjectId) -> u64 {
        reference(&mut self.objects, id, || {
            self.block.objects.extend(id.as_bytes());
            self.bytes += id.as_bytes().len();
        })
    }

    fn session(&mut self, id: TokenId) -> u64 {
        reference(&mut self.sessions, id, || {
            self.block.sessions.extend(id.as_bytes());
            self.bytes += id.as_bytes().len();
        })
    }

    fn address(&mut self, address: IpAddr) -> u64 {
        reference(&mut self.addresses, address, || {
            let octets = match address {
                IpAddr::V4(v4) => v4.octets().to_vec(),
                IpAddr::V6(v6) => v6.octets().to_vec(),
            };
            self.bytes += 2 + octets.len();
            self.block.addresses.push(octets);
        })
    }

    fn shape(&mut self, event: &'a Event) -> u64 {
        let texts = [&*event.action, &*event.admin, &*event.detail];
        let shape = (
            event.kind,
            event.method,
            event.interface,
            event.failure,
            texts,
        );
        reference(&mut self.shapes, shape, || {
            let stored = proto::EventShape {
                kind: event.kind.as_str().to_owned(),
                method: event.method.map_or("", LoginWay::as_str).to_owned(),
                interface: event.interface.map_or("", Interface::as_str).to_owned(),
                failure: event.failure.map_or("", LoginFailure::as_str).to_owned(),
                action: event.action.clone(),
                admin: event.admin.clone(),
                detail: event.detail.clone(),
            };
            self.bytes += 3 + stored.encoded_len();
            self.block.shapes.push(stored);
        })
    }
}

/// Position of a value in its list, counted from 1. Calls `append` if the value is new.
fn reference<T: Ord>(known: &mut BTreeMap<T, u64>, value: T, append: impl FnOnce()) -> u64 {
    let next = known.len() as u64 + 1;
    *known.entry(value).or_insert_with(|| {
        append();
        next
    })
}

/// Maps a difference of either sign to a small number, as protobuf's `sint64` does.
const fn zigzag(difference: u64) -> u64 {
    (difference << 1) ^ (difference.cast_signed() >> 63).cast_unsigned()
}

const fn unzigzag(number: u64) -> u64 {
    (number >> 1) ^ (number & 1).wrapping_neg()
}

/// Returns `None` if the block is malformed.
fn unpack(block: &proto::EventBlock) -> Option<Vec<(EventId, Event)>> {
    let (objects, []) = block.objects.as_chunks() else {
        return None;
    };
    let (sessions, []) = block.sessions.as_chunks() else {
        return None;
    };
    let (rows, []) = block.events.as_chunks() else {
        return None;
    };
    let addresses = block.addresses.iter().map(|octets| address(octets));
    let addresses: Vec<_> = addresses.collect::<Option<_>>()?;
    let shapes: Vec<_> = block.shapes.iter().map(shape).collect::<Option<_>>()?;

    let mut events = Vec::with_capacity(rows.len());
    let mut revision = Revision(0);
    let mut time = Time(0);
    for &[
        revision_step,
        index,
        time_step,
        count,
        shape,
        account,
        app,
        target,
        session,
        address,
    ] in rows
    {
        revision.0 = revision.0.wrapping_add(revision_step);
        time.0 = time.0.wrapping_add(unzigzag(time_step));
        let object = |position| optional(objects, position, |id| ObjectId::from_bytes(*id));
        let event = Event {
            time,
            count,
            account: object(account).ok()?,
            app: object(app).ok()?,
            target: object(target).ok()?,
            session: optional(sessions, session, |id| TokenId::from_bytes(*id)).ok()?,
            address: optional(&addresses, address, IpAddr::clone).ok()?,
            ..optional(&shapes, shape, Event::clone).ok()??
        };
        let index = index.try_into().ok()?;
        events.push((EventId { revision, index }, event));
    }
    Some(events)
}

/// Error for a position or a name that refers to nothing.
struct Unknown;

/// Resolves the result of [`reference`], or 0 for none.
fn optional<S, T>(list: &[S], position: u64, convert: fn(&S) -> T) -> Result<Option<T>, Unknown> {
    let Some(index) = position.checked_sub(1) else {
        return Ok(None);
    };
    let found = usize::try_from(index)
        .ok()
        .and_then(|index| list.get(index));
    Ok(Some(convert(found.ok_or(Unknown)?)))
}

fn address(octets: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(octets).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(octets).map(IpAddr::from))
        .ok()
}

/// An event that has only the fields of a shape.
fn shape(stored: &proto::EventShape) -> Option<Event> {
    Some(Event {
        method: named(&stored.method, LoginWay::parse).ok()?,
        interface: named(&stored.interface, Interface::parse).ok()?,
        failure: named(&stored.failure, LoginFailure::parse).ok()?,
        action: stored.action.clone(),
        admin: stored.admin.clone(),
        detail: stored.detail.clone(),
        ..Event::new(EventKind::parse(&stored.kind)?, Time(0))
    })
}

/// Parses a name, which is empty for none.
fn named<T>(name: &str, parse: fn(&str) -> Option<T>) -> Result<Option<T>, Unknown> {
    if name.is_empty() {
        return Ok(None);
    }
    parse(name).map(Some).ok_or(Unknown)
}
