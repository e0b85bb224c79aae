//! Origins: the writers that have added a member to a group. A writer is a client, the group's
//! rule, an identity provider, or a *source*: a sync, such as that of an HR file.
//!
//! **Invariant:** a membership lasts while it has an origin. A source removes only its own origin,
//! and so does the undo of a rule. Any other removal ends the membership, whatever its origins.
//!
//! A membership without stored origins is manual. That includes all memberships from below feature
//! level 15. Origins survive the deletion of the group or the member for as long as it can be
//! restored.

use std::{collections::BTreeMap, fmt};

use crate::{
    engine::{
        command::{GroupMemberEdits, ObjectSelector},
        event::StateChangeEvent,
        execute::{ObjectEdits, OperationExecution, RuleResult, check_version, find},
        level::FeatureLevel,
        view::StateView,
    },
    groups::members::GroupMembership,
    model::{
        Revision,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::MEMBER_RULE,
        syntax::{AttributeSyntax, ValueError},
    },
    permissions::Action,
};

/// Maximum number of origins that a membership stores. Further writers count as manual.
const ORIGINS_MAX: usize = 8;

/// A reason why a member is in a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// A request that named the member: of an admin, an owner, a configuration file or a SCIM
    /// client.
    Manual,
    /// The group's rule.
    Rule,
    /// A claim of the identity provider with this name.
    Provider(String),
    /// A source or a script. It is named as in `managed_by`, such as `import:hr`.
    Source(String),
}

impl Origin {
    /// Parses the text that [`Display`](fmt::Display) writes.
    pub fn parse(text: &str) -> Self {
        match (text, text.strip_prefix("provider:")) {
            ("manual", _) => Self::Manual,
            ("rule", _) => Self::Rule,
            (_, Some(provider)) => Self::Provider(provider.to_owned()),
            (_, None) => Self::Source(text.to_owned()),
        }
    }

    /// Checks the name of a source. `None` if it is the name of another kind of origin.
    pub fn parse_source(text: &str) -> Result<Option<String>, ValueError> {
        let name = AttributeSyntax::Line { bytes_max: 128 }.parse(text)?;
        Ok(match Self::parse(&name.to_string()) {
            Self::Source(name) => Some(name),
            Self::Manual | Self::Rule | Self::Provider(_) => None,
        })
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Manual => f.write_str("manual"),
            Self::Rule => f.write_str("rule"),
            Self::Provider(provider) => write!(f, "provider:{provider}"),
            Self::Source(source) => f.write_str(source),
        }
    }
}

/// A source's change of a group's members. A removed member stays if it has another origin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceMembers {
    /// The group to change.
    pub group: ObjectSelector,
    /// Reject the change unless the group has this version; `None` accepts any version.
    pub expected_version: Option<Revision>,
    /// Name of the source, from [`Origin::parse_source`].
    pub source: String,
    /// The members that get and lose this origin.
    pub members: GroupMemberEdits,
}

impl<V: StateView> OperationExecution<'_, V> {
    pub(crate) fn change_source_members(self, request: &SourceMembers) -> RuleResult<V> {
        let group = find(self.view, &request.group)?;
        self.check_permissions(Action::ChangeMembers(&group))?;
        check_version(&group, request.expected_version)?;
        let changes = ObjectEdits {
            members: Some(&request.members),
            origin: &Origin::Source(request.source.clone()),
            ..ObjectEdits::attributes(&[])
        };
        self.change(group, &changes)
    }
}

/// Why a direct member is in a group, for display. The result is never empty.
pub fn origins_of<V: StateView>(
    view: &V,
    group: &DirectoryObject,
    kind: ObjectKind,
    member: &ObjectId,
) -> Result<Vec<Origin>, V::Error> {
    let has_rule = kind == ObjectKind::User && group.has(MEMBER_RULE);
    let stored = view.stored_origins(&group.id, member)?;
    // Clearing a rule keeps the members that it added, which then count as manual.
    let has_cleared_rule = stored.contains(&Origin::Rule) && !has_rule;
    let is_manual = stored.is_empty() || stored.contains(&Origin::Manual) || has_cleared_rule;
    let providers_and_sources = stored
        .into_iter()
        .filter(|origin| !matches!(origin, Origin::Manual | Origin::Rule));
    let mut origins = Vec::new();
    // A rule decides on all users of its group, so it is listed even if it is not stored.
    if has_rule {
        origins.push(Origin::Rule);
    }
    origins.extend(providers_and_sources);
    if is_manual {
        origins.push(Origin::Manual);
    }
    Ok(origins)
}

/// The origins of one membership, while a command changes them.
pub(crate) struct Origins {
    membership: GroupMembership,
    /// The origins that the state has; empty for a membership that is only manual.
    stored: Vec<Origin>,
    /// The origins with the changes so far. Empty if there is no membership.
    current: Vec<Origin>,
    /// Whether the directory's feature level has origins. If not, no event is written.
    level_stores_origins: bool,
}

impl Origins {
    /// Reads the origins of a membership. Unless `is_member`, it starts without any, so that
    /// [`Self::into_event`] replaces whatever is still stored.
    pub(crate) fn read<V: StateView>(
        view: &V,
        membership: GroupMembership,
        is_member: bool,
    ) -> Result<Self, V::Error> {
        let stored = view.stored_origins(&membership.group, &membership.member)?;
        let current = match (is_member, stored.is_empty()) {
            (false, _) => Vec::new(),
            (true, true) => vec![Origin::Manual],
            (true, false) => stored.clone(),
        };
        Ok(Self {
            membership,
            stored,
            current,
            level_stores_origins: view.level()? >= FeatureLevel::ORIGINS,
        })
    }

    pub(crate) fn is_member(&self) -> bool {
        !self.current.is_empty()
    }

    /// Applies a writer's request to add the member. If `rule_applies`, the group's rule decides on
    /// this member, so a new membership is credited to the rule and an existing one is left as is.
    pub(crate) fn request_addition(&mut self, writer: &Origin, rule_applies: bool) {
        if !rule_applies {
            self.add(writer);
        } else if !self.is_member() {
            self.add(&Origin::Rule);
        }
    }

    /// Applies a writer's request to remove the member. A source removes only its own origin; any
    /// other writer ends the membership. `rule_applies` if the group's rule decides on this member.
    pub(crate) fn request_removal(&mut self, writer: &Origin, rule_applies: bool) {
        if !matches!(writer, Origin::Source(_)) {
            self.current.clear();
        } else if rule_applies && self.current == [writer.clone()] {
            // The rule takes over from the last source.
            self.current = vec![Origin::Rule];
        } else {
            self.remove(writer);
        }
    }

    /// Adds an origin. The last of the `ORIGINS_MAX` places is kept for [`Origin::Manual`], which
    /// stands in for the origins that do not fit.
    pub(crate) fn add(&mut self, origin: &Origin) {
        let is_full = self.current.len() >= ORIGINS_MAX - 1 && !self.current.contains(origin);
        let origin = if is_full { &Origin::Manual } else { origin };
        if !self.current.contains(origin) {
            self.current.push(origin.clone());
        }
    }

    pub(crate) fn remove(&mut self, origin: &Origin) {
        self.current.retain(|other| other != origin);
    }

    /// The event that stores the origins, if they have changed.
    pub(crate) fn into_event(mut self) -> Option<StateChangeEvent> {
        // A membership that is only manual stores no origins.
        if self.current == [Origin::Manual] {
            self.current.clear();
        }
        (self.level_stores_origins && self.current != self.stored).then_some(
            StateChangeEvent::OriginsSet {
                membership: self.membership,
                origins: self.current,
            },
        )
    }
}

/// The events that remove the origins of the memberships that `events` remove permanently. A
/// *former membership*, which the restore of a deleted object would bring back, keeps its origins.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "other events do not concern memberships"
)]
pub(crate) fn forget_origins<V: StateView>(
    view: &V,
    events: &[StateChangeEvent],
) -> Result<Vec<StateChangeEvent>, V::Error> {
    #[derive(Default)]
    struct FinalState {
        is_member: bool,
        is_restorable: bool,
    }
    // A later event overrides an earlier one, so first determine what is left of each membership.
    let mut final_states = BTreeMap::<_, FinalState>::new();
    for event in events {
        match *event {
            StateChangeEvent::MemberAdded(membership) => {
                final_states.entry(membership).or_default().is_member = true;
            }
            StateChangeEvent::MemberRemoved(membership) => {
                final_states.entry(membership).or_default().is_member = false;
            }
            StateChangeEvent::FormerMembershipStored { membership, .. } => {
                final_states.entry(membership).or_default().is_restorable = true;
            }
            StateChangeEvent::FormerMembershipRemoved { membership, .. } => {
                final_states.entry(membership).or_default().is_restorable = false;
            }
            _ => {}
        }
    }
    let mut removals = Vec::new();
    for (membership, state) in final_states {
        if !state.is_member && !state.is_restorable {
            let no_origins = Origins::read(view, membership, false)?;
            removals.extend(no_origins.into_event());
        }
    }
    Ok(removals)
}
