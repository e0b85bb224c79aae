//! Table of the cluster's certificates.

use prost::Message as _;
use quorid_directory::{
    Acme, AcmeAccount, AcmeAttempts, AcmeOrder, AcmeSettings, AdminCertificate, Certificates,
    PublicCertificate, Renewals, SealedKey, SentWarning,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, SnapshotChunk, StateTable, StateTableReader, TableWriteBatch,
};

use crate::{
    codec::{ProtobufFieldCodec, encode_as, load, stored, stored_struct},
    proto, table,
};

/// The cluster's certificates, in at most one row. Key: `certificates`. Value: `Certificates`.
pub(crate) const CERTIFICATES: StateTable = table(44, "certificates", |_, key, value| {
    if key != KEY {
        return Err(Fault::new(READING, "the table has an unknown row"));
    }
    decode(value).map(drop)
});

const KEY: &[u8] = b"certificates";
const READING: &str = "reading the cluster's certificates";

pub(crate) fn certificates(rows: &impl StateTableReader) -> Result<Certificates, Fault> {
    Ok(rows.get(&CERTIFICATES, KEY, decode)?.unwrap_or_default())
}

pub(crate) fn put(batch: &mut TableWriteBatch<'_>, all: &Certificates) -> Result<(), Fault> {
    batch.insert(&CERTIFICATES, KEY, &encode_as::<proto::Certificates>(all))
}

/// Returns the certificates, if they are among these rows of a snapshot.
pub fn certificates_in(chunk: &SnapshotChunk) -> Result<Option<Certificates>, Fault> {
    if chunk.table != CERTIFICATES.number {
        return Ok(None);
    }
    chunk.values.first().map(|row| decode(row)).transpose()
}

fn decode(value: &[u8]) -> Result<Certificates, Fault> {
    load(proto::Certificates::decode(value).or_fault(READING)?)
}

stored_struct! {
    Certificates as Certificates { version, backup_due, ca_key, is_only_ca_key, renewals, acme, admins, warnings }
}
stored_struct! { SealedKey as SealedKey { recipient, ciphertext, ca_fingerprint } }
stored_struct! { Renewals as Renewals { server, signed as signed_ms, certificates } }
stored_struct! { AdminCertificate as AdminCertificate { name, issued as issued_ms, expires as expires_ms } }
stored_struct! { SentWarning as SentWarning { item, expires as expires_ms, days } }
stored_struct! { Acme as Acme { settings, account, certificate, attempts, order } }
stored_struct! {
    AcmeSettings as AcmeSettings, required as "ACME settings" { directory, email, root, eab_id, eab_key, profile }
}
stored_struct! { AcmeAccount as AcmeAccount { url, key, email, secret } }
stored_struct! {
    PublicCertificate as PublicCertificate {
        host, chain, key, secret, received as received_ms, expires as expires_ms, is_outdated,
    }
}
stored_struct! {
    AcmeAttempts as AcmeAttempts, required as "ACME attempts" {
        host, count, failed_validations, retry_at as retry_at_ms, error,
    }
}
stored_struct! { AcmeOrder as AcmeOrder { url, key, secret, key_authorization } }

stored! {
    Box<Certificates> as proto::Certificates: |all| Certificates::store(all), |field| Ok(Self::new(load(field)?));
}
