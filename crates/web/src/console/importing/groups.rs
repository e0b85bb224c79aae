//! The groups that an import file names and the directory does not have yet.

use std::collections::BTreeMap;

use quorid_directory::{
    AttributeEdit, AttributeSyntax, AttributeValue, GroupName, ObjectKind, Rejection,
};
use quorid_service::{Caller, CreateRequest, DirectoryService, ServiceError};

/// Group that an import file names, but that does not exist.
#[derive(Clone)]
pub(super) struct NewGroup {
    /// The name as the first line with the group writes it.
    pub(super) name: GroupName,
    pub(super) first_line: u64,
    pub(super) members: usize,
}

/// The new groups of an import. Spellings that the directory takes for one name are one group.
#[derive(Default, Clone)]
pub(super) struct NewGroups(BTreeMap<Vec<u8>, NewGroup>);

impl NewGroups {
    pub(super) fn add_member(&mut self, name: &GroupName, line: u64) {
        let group = self.0.entry(key(name)).or_insert_with(|| NewGroup {
            name: name.clone(),
            first_line: line,
            members: 0,
        });
        group.members += 1;
    }

    pub(super) fn contains(&self, name: &GroupName) -> bool {
        self.0.contains_key(&key(name))
    }

    pub(super) fn remove(&mut self, name: &GroupName) {
        self.0.remove(&key(name));
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = &NewGroup> {
        self.0.values()
    }
}

impl NewGroup {
    /// Creates the group, unless somebody else has done so since the preview.
    pub(super) async fn create(
        &self,
        service: &DirectoryService,
        caller: &Caller,
    ) -> Result<(), ServiceError> {
        let new = CreateRequest::new(
            ObjectKind::Group,
            vec![AttributeEdit::group_name(&self.name)],
        );
        match service.create(caller, new).await {
            Ok(_)
            | Err(ServiceError::Rejected {
                rejection: Rejection::ValueTaken { .. },
                ..
            }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Remark on all memberships of a group that was not created.
    pub(super) fn left_out(&self, why: &str) -> String {
        format!(
            "the group \"{}\" was left out, with its members ({}): {why}",
            self.name, self.members
        )
    }
}

fn key(name: &GroupName) -> Vec<u8> {
    AttributeSyntax::GroupName.folded_key(&AttributeValue::Text(name.as_str().to_owned()))
}
