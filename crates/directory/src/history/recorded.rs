//! Records in the history of the directory: one for each command that changed an object or the
//! directory as a whole.

use crate::{
    authentication::revocation::HolderRevocation,
    engine::level::FeatureLevel,
    history::{change_record::ChangeRecord, restore::Restore},
    model::{ChangeMetadata, id::ObjectId, schema::AttributeLabel},
    site::settings::DirectorySetting,
};

/// A record in the history of the directory, stored under the revision of the command that made the
/// change.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "nearly all records are of objects"
)]
pub enum HistoryRecord {
    /// Record of a change of an account or a group.
    Object(ChangeRecord),
    /// Record of a change of the directory as a whole.
    Directory(DirectoryRecord),
}

/// Record of a change that concerns the directory as a whole, such as a change of its settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectoryRecord {
    /// Time, author and client address of the change.
    pub stamp: ChangeMetadata,
    /// What has changed.
    pub change: DirectoryWideChange,
}

/// A change that concerns the directory as a whole, not a single object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DirectoryWideChange {
    /// Settings of the directory changed. The list has at least one.
    Settings(Vec<SettingDiff>),
    /// An admin added this custom attribute to the schema.
    AttributeDefined(AttributeLabel),
    /// The feature level of the directory was raised.
    LevelRaised {
        /// Feature level before the change.
        before: FeatureLevel,
        /// Feature level after the change.
        after: FeatureLevel,
    },
    /// An admin ended the reservation of a former username early. This record does not contain the
    /// name: the history of its owner has it, and a purge of the owner removes it there.
    NameFreed {
        /// Id of the account for which the username was reserved.
        owner: ObjectId,
    },
    /// Certificates were revoked.
    Revoked(HolderRevocation),
    /// Single sign-on was set up, its signing keys changed, or the site's settings changed.
    SsoConfigured {
        /// OpenID Connect issuer URL: the address under which browsers and apps reach the cluster.
        issuer: String,
        /// Number of signing keys for single sign-on after the change.
        keys: usize,
        /// The settings of the site that have changed: `mail`, `backups`, `certificates`.
        settings: Vec<String>,
    },
    /// The directory was restored from a backup.
    Restored(Restore),
}

/// Value of a setting before and after a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SettingDiff {
    /// The setting that changed.
    pub setting: DirectorySetting,
    /// Value of the setting before the change.
    pub before: u64,
    /// New value of the directory setting.
    pub after: u64,
}

impl HistoryRecord {
    /// Time, author and client address of the change.
    pub fn stamp(&self) -> &ChangeMetadata {
        match self {
            Self::Object(record) => &record.stamp,
            Self::Directory(record) => &record.stamp,
        }
    }

    /// Returns the change of an object that this record describes; `None` if the record describes a
    /// change of the directory as a whole.
    pub fn object(&self) -> Option<&ChangeRecord> {
        match self {
            Self::Object(record) => Some(record),
            Self::Directory(_) => None,
        }
    }

    /// Returns the change of an object that this record describes; `None` if the record describes a
    /// change of the directory as a whole.
    pub fn into_object(self) -> Option<ChangeRecord> {
        match self {
            Self::Object(record) => Some(record),
            Self::Directory(_) => None,
        }
    }

    /// Ids of the objects whose history mentions this change, as in [`ChangeRecord::mentions`]. A
    /// change of the directory as a whole has none.
    pub fn mentions(&self) -> impl Iterator<Item = ObjectId> {
        self.object().into_iter().flat_map(ChangeRecord::mentions)
    }

    /// Approximate size of the history record on disk, in bytes. All servers must compute the same
    /// number, because the size limit of the history depends on it.
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Object(record) => record.bytes(),
            Self::Directory(record) => record.change.bytes(),
        }
    }
}

impl DirectoryWideChange {
    fn bytes(&self) -> u64 {
        let bytes = match self {
            Self::Settings(settings) => 24 * settings.len(),
            Self::AttributeDefined(attribute) => 8 + attribute.name.len(),
            Self::LevelRaised { .. } => 8,
            Self::NameFreed { .. } | Self::Restored(_) => 24,
            Self::Revoked(revocation) => 8 + revocation.holder.name().as_str().len(),
            Self::SsoConfigured {
                issuer,
                keys: _,
                settings,
            } => 16 + issuer.len() + 8 * settings.len(),
        };
        96 + bytes as u64
    }
}
