//! One difference between a file and the directory.

use quorid_api::HistoryOf;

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
    /// The properties of an existing object that change.
    pub changes: Vec<Change>,
    /// Number of members of a group that is deleted.
    pub members: usize,
    /// The objects whose histories are searched for the cause. Empty for settings.
    pub(super) sources: Vec<HistoryOf>,
}

impl Difference {
    /// Creates a difference without sources. `None` if the object exists and nothing changes.
    pub(super) fn new(
        kind: &'static str,
        name: &str,
        is_new: bool,
        changes: Vec<Change>,
    ) -> Option<Self> {
        (is_new || !changes.is_empty()).then(|| Self {
            kind,
            name: name.to_owned(),
            action: if is_new {
                Action::Create
            } else {
                Action::Change
            },
            changes: if is_new { Vec::new() } else { changes },
            members: 0,
            sources: Vec::new(),
        })
    }

    /// Creates the difference for something that exists only on one side.
    pub(super) fn one_sided(action: Action, kind: &'static str, name: &str) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            action,
            changes: Vec::new(),
            members: 0,
            sources: Vec::new(),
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
