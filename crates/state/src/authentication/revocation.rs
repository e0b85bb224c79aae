//! Table of revoked TLS certificates, by their holder.

use std::collections::BTreeMap;

use quorid_directory::{CommonName, HolderName, HolderRevocation, Time};
use quorid_storage::{Fault, IntoStorageFault as _, StateTableReader, TableKeyValueTypes};

use crate::{
    codec::{ProtobufFieldCodec, stored_oneof, stored_struct},
    proto,
    typed_table::{Table, row_bytes},
};

/// Revoked TLS certificates. Key: role and common name of the holder, such as `operator/ana`.
/// Value: time (8 bytes, big-endian, Unix ms). Certificates that were issued to the holder up to
/// this time are refused.
pub(crate) const TABLE: Table<HolderName, Time> =
    Table::new(16, "revoked", time, |_, key, value| {
        decode(key, value).map(drop)
    })
    .with_shape(TableKeyValueTypes::TextToBytes);

const READING: &str = "reading the revoked certificates";

fn key(holder: &HolderName) -> String {
    match holder {
        HolderName::Server(name) => format!("server/{name}"),
        HolderName::Admin(name) => format!("operator/{name}"),
    }
}

fn decode(key: &[u8], value: &[u8]) -> Result<(HolderName, Time), Fault> {
    let key = str::from_utf8(key).or_fault(READING)?;
    let holder = match key.split_once('/') {
        Some(("server", name)) => HolderName::Server(CommonName::from_certificate(name)),
        Some(("operator", name)) => HolderName::Admin(CommonName::from_certificate(name)),
        Some(_) | None => {
            let why = format!("`{key}` does not name a certificate holder");
            return Err(Fault::new(READING, why));
        }
    };
    Ok((holder, time(value)?))
}

fn time(value: &[u8]) -> Result<Time, Fault> {
    let bytes = value.try_into().or_fault(READING)?;
    Ok(Time(u64::from_be_bytes(bytes)))
}

/// All revoked certificates: for each holder, the issue time up to which certificates are revoked.
pub(crate) fn all(rows: &impl StateTableReader) -> Result<BTreeMap<HolderName, Time>, Fault> {
    let mut all = BTreeMap::new();
    rows.scan(&TABLE.raw, None, |key, value| {
        let (holder, until) = decode(key, value)?;
        all.insert(holder, until);
        Ok(true)
    })?;
    Ok(all)
}

row_bytes! { HolderName: |holder| key(holder); }
stored_struct! { HolderRevocation as Revocation { holder, issued_until as issued_until_ms } }

stored_oneof! {
    HolderName as revocation::Holder, required as "holder" {
        Server(name) => Server(name),
        Admin(name) => Operator(name),
    }
}
