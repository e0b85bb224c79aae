//! Sets a group's rule: previews who joins and leaves, and requires approval for mass removals.
//!
//! A *rule* is a filter on attributes. The users who match it are the group's members.

use std::{
    collections::{BTreeMap, HashSet},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{
    AccountName, Attribute, AttributeEdit, Client, Draft, GroupName, MemberChanges, MemberName,
    Read, UpdateGroup,
};
use quorid_directory::{
    AttributeNumber, AttributeValue, MEMBER_RULE, MemberRule, Schema,
    provisioning::exceeds_threshold,
};
use quorid_formats::SERVICE;

use crate::{
    Error, Result,
    groups::members::change_members,
    model::{names::values, requests::group_update, schema},
};

/// The effect of a rule on the current members of a group.
#[derive(Debug)]
pub struct Plan {
    /// Usernames of the users who join, in ascending order.
    pub joining: Vec<String>,
    /// Usernames of the users who leave, in ascending order.
    pub leaving: Vec<String>,
    /// Number of users who stay.
    pub staying: usize,
    /// A consequence of the rule that its author may not expect.
    pub warning: Option<&'static str>,
    group_id: String,
    pub(super) change: UpdateGroup,
}

impl Plan {
    /// Compares all users with a rule. `None` removes the group's rule, and keeps its members.
    pub async fn new(client: &Client, group: GroupName, rule: Option<&str>) -> Result<Self> {
        let schema = schema::read(client, Read::Linearizable).await?;
        let attribute = schema.name(MEMBER_RULE).name;
        let edit = match rule {
            Some(text) => {
                // Parse locally first, because the server's error does not give the position.
                parse(&schema, text)?;
                AttributeEdit::replace(&attribute, [text.to_owned()])
            }
            None => AttributeEdit::clear(&attribute),
        };
        let mut change = group_update(group, vec![edit]);
        // The dry run validates the change, and returns the group's id and the rule as it would be
        // stored.
        let changed = client.dry_run().update_group(change.clone()).await?;
        change.group = GroupName::meant_by(&changed.id);
        let rule = stored(&schema, &changed.attributes)?;
        let members = client.members(change.group.clone(), Read::Linearizable);
        let members: HashSet<_> = members.map_ok(|member| member.id).try_collect().await?;
        let mut plan = Self {
            joining: Vec::new(),
            leaving: Vec::new(),
            staying: 0,
            warning: rule.as_ref().and_then(warning),
            group_id: changed.id,
            change,
        };
        let mut accounts = pin!(client.accounts(Read::Linearizable));
        while let Some(account) = accounts.try_next().await? {
            if account.kind == SERVICE {
                continue;
            }
            let is_member = members.contains(&account.id);
            // Without a rule, nobody joins or leaves.
            let matches = rule.as_ref().map_or(is_member, |rule| {
                rule.matches(&numbered(&schema, &account.attributes))
            });
            match (is_member, matches) {
                (true, true) => plan.staying += 1,
                (true, false) => plan.leaving.push(account.login_name),
                (false, true) => plan.joining.push(account.login_name),
                (false, false) => {}
            }
        }
        plan.joining.sort();
        plan.leaving.sort();
        Ok(plan)
    }

    /// Rejects a plan that removes more than ten users and more than a fifth of the group, unless
    /// that many are approved.
    pub fn check_threshold(&self, approved: usize) -> Result {
        let count = self.leaving.len();
        let members = count + self.staying;
        if count <= approved || !exceeds_threshold(count as u64, members as u64) {
            return Ok(());
        }
        Err(Error::input(format!(
            "nothing was changed: {count} of {members} users would leave the group"
        ))
        .hint(format!(
            "review the list from --dry-run, then add --approve {count}"
        )))
    }

    /// Adds the rule to the draft that collects the changes of a dry run. The drafting client notes
    /// the request. It sends nothing, except to validate it if `client` makes dry runs.
    pub async fn draft(&self, client: &Client, draft: &Draft) -> Result {
        client
            .drafting(draft)
            .update_group(self.change.clone())
            .await?;
        Ok(())
    }

    /// Stores the rule. The leader would apply it soon; the members are sent too, so that the group
    /// is complete on return.
    pub async fn run(&self, client: &Client) -> Result {
        client.update_group(self.change.clone()).await?;
        self.update_members(client).await
    }

    /// Adds and removes the members, after the rule was stored.
    pub(super) async fn update_members(&self, client: &Client) -> Result {
        let member = |name: &String| MemberName::Account(AccountName::Login(name.clone()));
        let members = MemberChanges {
            add: self.joining.iter().map(member).collect(),
            remove: self.leaving.iter().map(member).collect(),
        };
        change_members(client, &self.group_id, members)
            .await
            .map_err(|error| {
                Error::from(error).context(
                    "the rule is saved and the servers apply it, but updating the members failed",
                )
            })
    }
}

/// Warns about a rule such as `not title=Contractor*`, which admits every user without attributes.
pub(crate) fn warning(rule: &MemberRule) -> Option<&'static str> {
    rule.matches(&BTreeMap::new()).then_some(
        "the rule also matches users without any attributes, such as users created by an identity \
         provider; add a condition such as `department=*`",
    )
}

/// The rule among the attributes of a group.
pub(crate) fn stored(schema: &Schema, group: &[Attribute]) -> Result<Option<MemberRule>> {
    let text = values(group, &schema.name(MEMBER_RULE).name).first();
    text.map(|text| parse(schema, text)).transpose()
}

/// The attributes of a user in the form that `MemberRule::matches` takes: parsed, and keyed by
/// attribute number. Omits those that a rule cannot refer to.
pub(crate) fn numbered(
    schema: &Schema,
    user: &[Attribute],
) -> BTreeMap<AttributeNumber, Vec<AttributeValue>> {
    let known = user.iter().filter_map(|attribute| {
        let row = schema
            .by_name(&attribute.name)
            .ok()
            .filter(|row| MemberRule::may_name(row))?;
        let normal = |text: &String| {
            row.syntax
                .parse(text)
                .unwrap_or_else(|_| AttributeValue::Text(text.clone()))
        };
        Some((row.number, attribute.values.iter().map(normal).collect()))
    });
    known.collect()
}

pub(crate) fn parse(schema: &Schema, text: &str) -> Result<MemberRule> {
    MemberRule::parse(schema, text).map_err(|why| Error::invalid(why.to_string()))
}
