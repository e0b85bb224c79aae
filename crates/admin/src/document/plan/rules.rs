//! The effects of a file that sets or removes a group's rule.

use futures_util::TryStreamExt as _;
use quorid_api::{AccountName, Client, GroupName, MemberChanges, MemberName, Read};
use quorid_directory::{MEMBER_RULE, Origin};

use super::Plan;
use crate::{
    Result,
    document::{directory::Kind, object::Object},
    groups::rule,
};

impl Plan<'_> {
    /// Warns about a group's new membership rule. If the file removes the rule, adds the users whom
    /// only the rule has added to the removals in `members`.
    pub(super) async fn follow_rule(
        &mut self,
        client: &Client,
        group: &Object,
        members: &mut MemberChanges,
    ) -> Result {
        let stored = group.stored(&self.directory);
        let attribute = self.schema.name(MEMBER_RULE).name;
        let mut edits = group.edits(&self.schema, stored).into_iter();
        let Some(edit) = edits.find(|edit| edit.attribute == attribute) else {
            return Ok(());
        };
        let name = &group.name;
        if let Some(text) = edit.values.first() {
            // The servers reject an invalid rule later, with its place in the file.
            let new = rule::parse(&self.schema, text).ok();
            let warning = new.as_ref().and_then(rule::warning);
            self.warnings
                .extend(warning.map(|why| format!("group `{name}`: {why}")));
            return Ok(());
        }
        let Some(stored) = stored else {
            return Ok(());
        };
        // The rule is removed. If the file lists the group's users, that list decides who stays.
        if group.members.users.is_some() {
            return Ok(());
        }
        let users = client.members(GroupName::meant_by(&stored.id), Read::Linearizable);
        let mut users: Vec<_> = users.try_collect().await?;
        let rule_origin = Origin::Rule.to_string();
        users.retain(|member| {
            member.group_name.is_empty()
                && self
                    .directory
                    .get(Kind::Service, &member.login_name)
                    .is_none()
        });
        let (leaving, staying): (Vec<_>, Vec<_>) = users
            .into_iter()
            .partition(|user| user.origins == [rule_origin.as_str()]);
        if !staying.is_empty() {
            self.warnings.push(format!(
                "group `{name}` loses its rule, but {} of its users stay, because they may not \
                 have been added by the rule; to remove them, specify the group's `members`",
                staying.len()
            ));
        }
        self.compared_members += leaving.len() + staying.len();
        let leaving = leaving
            .into_iter()
            .map(|user| AccountName::Login(user.login_name));
        members.remove.extend(leaving.map(MemberName::Account));
        Ok(())
    }
}
