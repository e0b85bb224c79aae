//! Table of the sources of users.

use prost::Message as _;
use quorid_directory::{
    LdapSource, SourceRun, SourceSettings, SourceStep, SyncRequest, SyncSource,
};
use quorid_storage::{Fault, IntoStorageFault as _, StateTable, StateTableReader, TableWriteBatch};

use crate::{
    codec::{ProtobufFieldCodec, encode_as, load, stored, stored_oneof, stored_struct},
    field::invalid_row,
    proto,
    scan::first_rows,
    table,
};

/// Key: name of the source. Value: `SyncSource`.
pub(crate) const TABLE: StateTable = table(46, "sources", |_, key, value| {
    if decode(value)?.settings.name.as_bytes() != key {
        return invalid_row("a source is stored under another name");
    }
    Ok(())
});

pub(crate) fn find(rows: &impl StateTableReader, name: &str) -> Result<Option<SyncSource>, Fault> {
    rows.get(&TABLE, name.as_bytes(), decode)
}

pub(crate) fn all(rows: &impl StateTableReader) -> Result<Vec<SyncSource>, Fault> {
    first_rows(rows, &TABLE, None, usize::MAX, |_, value| decode(value))
}

pub(crate) fn set(
    batch: &mut TableWriteBatch<'_>,
    name: &str,
    source: Option<&SyncSource>,
) -> Result<(), Fault> {
    match source.map(encode_as::<proto::SyncSource>) {
        Some(value) => batch.insert(&TABLE, name.as_bytes(), &value),
        None => batch.remove(&TABLE, name.as_bytes()),
    }
}

fn decode(value: &[u8]) -> Result<SyncSource, Fault> {
    load(proto::SyncSource::decode(value).or_fault("reading a source")?)
}

stored_struct! {
    SyncSource as SyncSource {
        settings, since as since_ms, last_success as last_success_ms, last_run, preview, request,
    }
}
stored_struct! {
    SourceSettings as SourceSettings, required as "source settings" { name, every_minutes, is_paused, ldap }
}
stored_struct! {
    LdapSource as LdapSource {
        urls, ca, without_tls, bind_dn, secret, base, user_filter, group_filter, mappings, stores_passwords,
        ignored,
    }
}
stored_struct! {
    SyncRequest as SyncRequest, required as "sync request" { revision, is_dry_run, approved, adopts }
}
stored_struct! {
    SourceRun as SourceRun, required as "source run" {
        request, is_dry_run, ended as ended_ms, error, summary, losses, rejected, details,
    }
}

stored_oneof! {
    SourceStep as source_step::Step in SourceStep.step, required as "source step" {
        Set(settings) => Set(settings),
        Remove(name) => Remove(name),
        Request { name, request } => Request(proto::RequestSync { name, request }),
        Record { name, is_file, run } => Record(proto::RecordSourceRun { name, is_file, run }),
    }
}

stored! {
    Box<SourceStep> as proto::SourceStep: |step| SourceStep::store(step), |field| Ok(Self::new(load(field)?));
}
