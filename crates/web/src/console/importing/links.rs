//! References and memberships of imported accounts. They are set after all accounts exist, so that lines may refer to
//! each other in any order.

use std::{collections::HashSet, fmt::Display};

use quorid_directory::{
    AttributeEdit, AttributeNumber, AttributeSyntax, AttributeValue, EditAction, GroupName,
    LoginName, ObjectSelector, Schema,
};
use quorid_formats::account::{ParsedAccount, left_out};
use quorid_service::{ChangeRequest, Reader, ServiceError};

/// Reference of an imported account to another account, or its membership of a group.
pub(super) struct ImportedAccountLink {
    /// Name of the column, and the value as the file has it.
    column: String,
    value: String,
    account: ObjectSelector,
    /// Attribute and value of a reference. `None` for a membership.
    reference: Option<(AttributeNumber, AttributeValue)>,
    /// Request that creates the link. It changes nothing if the link exists, and replaces no other reference.
    pub(super) change: ChangeRequest,
}

/// A link of the file, compared with the directory.
pub(super) enum LinkState {
    Exists,
    Missing,
    /// The group of the membership does not exist.
    WithoutGroup,
    /// The referenced account is neither in the directory nor in the file.
    WithoutAccount,
}

impl ImportedAccountLink {
    /// Removes the references and groups from a line, and returns them. Invalid ones are recorded in the line as left
    /// out.
    pub(super) fn take_all(schema: &Schema, line: &mut ParsedAccount) -> Vec<Self> {
        let Ok(account) = LoginName::parse(&line.login_name).map(ObjectSelector::LoginName) else {
            return Vec::new();
        };
        let mut parsed = Vec::new();
        line.attributes.retain(|attribute| {
            let row = schema.by_name(&attribute.name).ok();
            let Some(row) = row.filter(|row| row.syntax == AttributeSyntax::Reference) else {
                return true;
            };
            for text in &attribute.values {
                let link = row.syntax.parse(text).map(|value| {
                    let action = EditAction::Add(vec![value.clone()]);
                    let edit = AttributeEdit {
                        attribute: row.number,
                        action,
                    };
                    (
                        Some((row.number, value)),
                        ChangeRequest::new(account.clone(), vec![edit]),
                    )
                });
                parsed.push((attribute.name.clone(), text.clone(), link));
            }
            false
        });
        for name in std::mem::take(&mut line.groups) {
            let group = GroupName::parse(&name).map(ObjectSelector::GroupName);
            let link =
                group.map(|group| (None, ChangeRequest::adding_member(group, account.clone())));
            parsed.push(("groups".to_owned(), name, link));
        }
        let mut links = Vec::new();
        for (column, value, link) in parsed {
            match link {
                Ok((reference, change)) => links.push(Self {
                    column,
                    value,
                    account: account.clone(),
                    reference,
                    change,
                }),
                Err(why) => line.left_out.push(left_out(&column, &value, why)),
            }
        }
        links
    }

    /// Name of the group, if the link is a membership.
    pub(super) fn group(&self) -> Option<&GroupName> {
        let ObjectSelector::GroupName(name) = &self.change.target else {
            return None;
        };
        Some(name)
    }

    /// Compares the link with the directory. `imported` are the login names of the import's accounts.
    pub(super) fn check(
        &self,
        reading: &Reader,
        imported: &HashSet<String>,
    ) -> Result<LinkState, ServiceError> {
        let account = reading.find(&self.account)?;
        let exists = if let Some((attribute, value)) = &self.reference {
            match reading.resolve_reference(value)? {
                Some(id) => account.is_some_and(|it| it.values(*attribute).contains(&id)),
                None if imported.contains(&value.to_string()) => false,
                None => return Ok(LinkState::WithoutAccount),
            }
        } else {
            let Some(group) = reading.find(&self.change.target)? else {
                return Ok(LinkState::WithoutGroup);
            };
            let groups = account.map(|it| reading.memberships(&it.id)).transpose()?;
            groups
                .iter()
                .flatten()
                .any(|it| it.id == group.id && it.is_direct)
        };
        Ok(if exists {
            LinkState::Exists
        } else {
            LinkState::Missing
        })
    }

    pub(super) fn left_out(&self, why: impl Display) -> String {
        left_out(&self.column, &self.value, why)
    }
}
