//! Table of the sources: the HR files and LDAP servers from which users are synced.

use prost::Message as _;
use quorid_directory::{
    LdapSource, SourceRun, SourceSettings, SourceStep, SyncRequest, SyncSource,
};
use quorid_storage::{Fault, IntoStorageFault as _};

use crate::{
    codec::{ProtobufFieldCodec, encode_as, load, stored, stored_oneof, stored_struct},
    field::ensure_valid,
    proto,
    typed_table::{Table, row_bytes},
};

/// Key: name of the source. Value: `SyncSource`.
pub(crate) const TABLE: Table<str, SyncSource> =
    Table::new(46, "sources", decode, |_, key, value| {
        let is_valid = decode(value)?.settings.name.as_bytes() == key;
        ensure_valid(is_valid, "a source is stored under another name")
    });

fn decode(value: &[u8]) -> Result<SyncSource, Fault> {
    load(proto::SyncSource::decode(value).or_fault("reading a source")?)
}

row_bytes! { SyncSource: |source| encode_as::<proto::SyncSource>(source); }

stored_struct! {
    SyncSource as SyncSource {
        settings, active_since as since_ms, last_success as last_success_ms, last_run, preview, request,
        settings_revision,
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
        Create(settings) => Create(settings),
        Set(settings) => Set(settings),
        Remove(name) => Remove(name),
        SetIf { settings, version } => SetIf(proto::SetSourceIf { settings, version }),
        RemoveIf { name, version } => RemoveIf(proto::RemoveSourceIf { name, version }),
        Request { name, request } => Request(proto::RequestSync { name, request }),
        Record { name, is_file, run } => Record(proto::RecordSourceRun { name, is_file, run }),
    }
}

stored! {
    Box<SourceStep> as proto::SourceStep: |step| SourceStep::store(step), |field| Ok(Self::new(load(field)?));
}
