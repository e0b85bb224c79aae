//! The conditions by which admins search the changes of the directory.

use quorid_directory::{
    ChangeAuthor, ChangeMetadata, ChangeRecord, HistoryRecord, ObjectChangeKind, ObjectKind,
    ObjectSelector, PasswordEffect, Username,
};

use crate::{Reader, ServiceError};

/// The subject of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeSubject {
    /// An object of this kind.
    Object(ObjectKind),
    /// The directory as a whole, such as its settings.
    Directory,
}

/// The category of a change. A change may be in several.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeCategory {
    /// It was created.
    Created,
    /// Its attributes were edited.
    Attributes,
    /// Members were added or removed.
    Members,
    /// Its password, MFA methods or tokens changed.
    Credentials,
    /// It was deleted or purged.
    Deleted,
    /// It was restored.
    Restored,
}

impl ChangeCategory {
    fn includes(self, change: &ChangeRecord) -> bool {
        let kind = change.change_kind;
        match self {
            Self::Created => kind == ObjectChangeKind::Created,
            Self::Attributes => kind == ObjectChangeKind::Changed && !change.attributes.is_empty(),
            Self::Members => !change.members.is_empty(),
            Self::Credentials => {
                change.password != PasswordEffect::Kept || !change.tokens.is_empty()
            }
            Self::Deleted => matches!(kind, ObjectChangeKind::Deleted | ObjectChangeKind::Purged),
            Self::Restored => kind == ObjectChangeKind::Restored,
        }
    }
}

/// The conditions that a change must meet. One that is empty or `None` matches every change.
#[derive(Debug)]
pub struct ChangeFilter {
    /// Part of the object's name, in lower case.
    object: String,
    author: String,
    /// The account that `author` names.
    account: Option<ChangeAuthor>,
    subject: Option<ChangeSubject>,
    category: Option<ChangeCategory>,
}

impl ChangeFilter {
    /// Creates a filter. `object` is part of an object's name. `author` is the ID or username of an
    /// account, the name in an admin's certificate, or `the server`.
    pub fn new(
        reader: &Reader,
        object: &str,
        author: &str,
        subject: Option<ChangeSubject>,
        category: Option<ChangeCategory>,
    ) -> Result<Self, ServiceError> {
        let author = author.trim();
        // An ID is not looked up, so that it also finds the changes of a deleted account.
        let mut account = author.parse().ok();
        if account.is_none()
            && let Ok(name) = Username::parse(author)
        {
            let found = reader.find(&ObjectSelector::Username(name))?;
            account = found.map(|account| account.id);
        }
        Ok(Self {
            object: object.trim().to_lowercase(),
            author: author.to_owned(),
            account: account.map(ChangeAuthor::Account),
            subject,
            category,
        })
    }

    /// Whether a change meets all conditions.
    #[must_use]
    pub fn matches(&self, record: &HistoryRecord) -> bool {
        let change = record.object();
        let subject = change.map_or(ChangeSubject::Directory, |change| {
            ChangeSubject::Object(change.kind)
        });
        let has_name = |change: &ChangeRecord| change.name.to_lowercase().contains(&self.object);
        let is_in =
            |category: ChangeCategory| change.is_some_and(|change| category.includes(change));
        // A change of the whole directory has no object, so a filter by category or name drops it.
        (self.author.is_empty() || self.matches_author(record.stamp()))
            && self.subject.is_none_or(|wanted| wanted == subject)
            && self.category.is_none_or(is_in)
            && (self.object.is_empty() || change.is_some_and(has_name))
    }

    fn matches_author(&self, stamp: &ChangeMetadata) -> bool {
        if self.author == ChangeMetadata::SERVER_LABEL {
            return stamp.is_by_server();
        }
        matches!(&stamp.actor, ChangeAuthor::Admin(name) if name.as_str() == self.author)
            || Some(&stamp.actor) == self.account.as_ref()
    }
}
