//! An item of a plan: one difference between a file or a request and the directory.

use quorid_api::{HistoryOf, proto::PlanItem};

use crate::Change;

/// The effect of a plan on an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Only the file has it.
    Create,
    /// The directory has deleted it, and the file has it again.
    Restore,
    /// Some of its properties differ.
    Change,
    /// Only the directory has it.
    Delete,
}

impl Action {
    /// The name in output.
    #[must_use]
    pub fn verb(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Restore => "restore",
            Self::Change => "change",
            Self::Delete => "delete",
        }
    }
}

/// A part of the file that differs from the directory.
#[derive(Debug)]
pub struct Difference {
    /// The part of the file, such as `group`.
    pub kind: &'static str,
    /// Name of the object; empty for the settings and for single sign-on.
    pub name: String,
    /// The effect of the plan.
    pub action: Action,
    /// The properties that change, or that a new or restored object gets.
    pub changes: Vec<Change>,
    /// Number of members of a group that is deleted.
    pub members: usize,
    /// The objects whose histories are searched for the cause. Empty for settings.
    pub(crate) histories: Vec<HistoryOf>,
}

impl Difference {
    /// The creation or the change of an object. `None` if the object exists and nothing changes.
    pub(crate) fn new(
        kind: &'static str,
        name: &str,
        is_new: bool,
        changes: Vec<Change>,
    ) -> Option<Self> {
        if is_new {
            return Some(Self {
                changes,
                ..Self::one_sided(Action::Create, kind, name)
            });
        }
        Self::changed(kind, name, changes)
    }

    /// The change of an existing object. `None` if nothing changes.
    pub(crate) fn changed(kind: &'static str, name: &str, changes: Vec<Change>) -> Option<Self> {
        (!changes.is_empty()).then(|| Self {
            changes,
            ..Self::one_sided(Action::Change, kind, name)
        })
    }

    /// Adds an object whose history may show the cause.
    pub(crate) fn with_history(mut self, object: HistoryOf) -> Self {
        self.histories.push(object);
        self
    }

    /// Creates the difference for something that only the file or only the directory has.
    pub(crate) fn one_sided(action: Action, kind: &'static str, name: &str) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            action,
            changes: Vec::new(),
            members: 0,
            histories: Vec::new(),
        }
    }

    /// Names of the properties that change.
    #[must_use]
    pub fn fields(&self) -> Vec<&str> {
        self.changes
            .iter()
            .map(|change| change.name.as_str())
            .collect()
    }
}

impl From<&Difference> for PlanItem {
    fn from(difference: &Difference) -> Self {
        Self {
            action: difference.action.verb().to_owned(),
            kind: difference.kind.to_owned(),
            name: difference.name.clone(),
            changes: difference.changes.iter().cloned().map(Into::into).collect(),
            member_count: difference.members as u64,
            ..Self::default()
        }
    }
}
