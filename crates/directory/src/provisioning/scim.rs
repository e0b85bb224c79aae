//! Computes the desired state of a SCIM target, and compares it with the stored [`RemoteCopy`]s.
//!
//! The target gets all users who have access to the app, and the groups assigned to it. Groups are
//! flat there: their members are the active users in them at any depth.
//!
//! An *item* is a user, a group or a membership, and its *copy* records what the target has of it.
//! To *adopt* an account at the target is to take it over instead of creating one. A *comparison*
//! checks all objects against their copies.

use sha2::{Digest as _, Sha256};

use super::{
    CopyState, Feature, Item, Options, ProvisioningTarget, RemoteCopy, UserName, has_left,
};
use crate::{
    apps::access::{self, Applicant, Refusal, Target},
    engine::{level::FeatureLevel, view::StateView},
    model::{
        Revision, Time,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::{FAMILY_NAME, GIVEN_NAME, LOCALE, MAIL, REAL_NAME, TITLE, ZONE},
    },
};

/// The users and groups of one app, in one state of the directory.
pub struct Scope<'v, V> {
    pub(super) view: &'v V,
    pub(super) app: &'v DirectoryObject,
    target: &'v ProvisioningTarget,
    user_name: UserName,
    /// Whether the target supports groups.
    has_groups: bool,
    /// Whether an existing account at the target is taken over if it has the user's username.
    adopts_by_name: bool,
    now: Time,
    /// The groups that are assigned to the app, in ascending order.
    pub(super) assigned_groups: Vec<ObjectId>,
}

/// The attributes of a user that a target gets. Missing ones are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "they have the meanings of RFC 7643")]
pub struct ScimUser {
    pub user_name: String,
    pub display_name: String,
    pub given_name: String,
    pub family_name: String,
    pub mail: String,
    pub title: String,
    pub language: String,
    pub zone: String,
}

/// The state that an item should have at the target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DesiredState {
    /// An active user.
    User(Box<ScimUser>),
    /// No active user.
    Inactive {
        /// The names by which the target may know the user: the username and the email addresses.
        names: Vec<String>,
        /// Whether the user would have access if they could log in. Only then may an account with
        /// their name be adopted.
        is_admitted: bool,
    },
    /// A group with this name.
    Group(String),
    /// A membership, by the target's ids of the group and the user. The user may not have one yet.
    Member(String, String),
    /// No membership.
    NoMember,
    /// The object can no longer be restored. The target deletes or deactivates it, and its copy is
    /// forgotten.
    Purged,
    /// The target gets no groups. The copy is forgotten without a request.
    Unmanaged,
}

/// An item with its copy, and the state that it should have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The user, group or membership.
    pub item: Item,
    /// The stored copy.
    pub copy: Option<RemoteCopy>,
    /// The state that follows from the directory.
    pub desired_state: DesiredState,
}

/// All items of one object, its own first. There are none for an object that does not concern the
/// target.
#[derive(Debug, Default)]
pub struct Plan {
    /// The items, whether they differ or not.
    pub steps: Vec<Step>,
    /// Whether the object is a user who can log in, but has no access to this app. One wrong
    /// change can cause this for many users, so the deletion threshold applies.
    pub lacks_access: bool,
    /// Whether the object is a user who has left, and who was never sent to the target. Only the
    /// deprovisioning status needs the step.
    pub is_for_checklist: bool,
    /// Revision after which the target must have shown that a user is deprovisioned; `None` if
    /// nothing has to be shown.
    pub evidence_after: Option<Revision>,
}

/// What the directory requires of the target for one user or group.
#[derive(Default)]
struct Assessment {
    /// `None` if the object does not concern the target.
    desired_state: Option<DesiredState>,
    /// The groups in which the target should list a user.
    groups: Vec<ObjectId>,
    /// See [`Plan::lacks_access`].
    lacks_access: bool,
    /// See [`Plan::is_for_checklist`].
    is_for_checklist: bool,
}

impl Plan {
    /// The step of the user or the group itself.
    pub fn own_step(&self) -> Option<&Step> {
        self.steps.first().filter(|step| step.item.group.is_none())
    }

    /// Whether the user must be deprovisioned, and no recent enough response confirms it.
    pub fn lacks_evidence(&self) -> bool {
        let copy = self.own_step().and_then(|step| step.copy.as_ref());
        let checked = copy.map_or(Revision(0), |copy| copy.check_revision);
        self.evidence_after.is_some_and(|after| checked <= after)
    }

    /// Whether the target would get an additional active user.
    pub fn activates(&self) -> bool {
        self.own_step().is_some_and(|step| {
            let is_inactive = |copy: &RemoteCopy| copy.state == CopyState::Inactive;
            matches!(step.desired_state, DesiredState::User(_))
                && step.copy.as_ref().is_none_or(is_inactive)
        })
    }
}

impl DesiredState {
    /// The state of the copy once the target has confirmed this.
    pub fn copy_state(&self) -> CopyState {
        let texts = match self {
            Self::Inactive { .. } | Self::NoMember | Self::Purged | Self::Unmanaged => {
                return CopyState::Inactive;
            }
            Self::Group(name) => vec![name],
            Self::Member(group, user) => vec![group, user],
            Self::User(user) => vec![
                &user.user_name,
                &user.display_name,
                &user.given_name,
                &user.family_name,
                &user.mail,
                &user.title,
                &user.language,
                &user.zone,
            ],
        };
        let hash = texts.iter().fold(Sha256::new(), |hash, text| {
            hash.chain_update(text).chain_update([0])
        });
        let digest = hash.finalize();
        // The lowest bit is set, so that no digest equals `CopyState::DIFFERENT`, which is 0.
        CopyState::Active(u64::from_be_bytes(std::array::from_fn(|at| digest[at])) | 1)
    }
}

impl Step {
    /// Whether the target has confirmed the desired state.
    pub fn is_confirmed(&self) -> bool {
        self.copy
            .as_ref()
            .is_some_and(|copy| copy.state == self.desired_state.copy_state())
    }

    /// Whether there is something to send or to forget at this time.
    pub fn is_needed(&self, now: Time) -> bool {
        let retry_at = self.copy.as_ref().and_then(|copy| copy.retry_at);
        // The copy of a purged object must be forgotten even if it is confirmed as inactive. Only a
        // scheduled retry delays that.
        let is_due = match retry_at {
            Some(time) => time <= now,
            None => self.desired_state == DesiredState::Purged,
        };
        !self.is_confirmed() || self.desired_state == DesiredState::Unmanaged || is_due
    }

    /// Whether the step revokes access that may still be active at the target.
    pub fn revokes(&self) -> bool {
        self.desired_state.copy_state() == CopyState::Inactive
            && self.copy.is_some()
            && !self.is_confirmed()
    }

    /// Whether the step deactivates a user whom the target has confirmed as active.
    pub fn deactivates(&self) -> bool {
        let is_active_user =
            |copy: &RemoteCopy| !copy.is_group && matches!(copy.state, CopyState::Active(_));
        self.item.group.is_none()
            && self.revokes()
            && self.copy.as_ref().is_some_and(is_active_user)
    }
}

impl<'v, V: StateView> Scope<'v, V> {
    /// Reads the scope of an app's SCIM target.
    pub fn read(
        view: &'v V,
        app: &'v DirectoryObject,
        target: &'v ProvisioningTarget,
        now: Time,
    ) -> Result<Self, V::Error> {
        let options = Options::for_app(app);
        let missing_features = options
            .missing_features
            .union(target.progress.missing_features);
        Ok(Self {
            view,
            app,
            target,
            user_name: options.user_name,
            adopts_by_name: options.adopts_existing && options.user_name == UserName::LoginName,
            has_groups: !missing_features.contains(Feature::Groups),
            now,
            assigned_groups: access::open_to(view, app)?.groups().to_vec(),
        })
    }

    /// The groups that the target gets, in order.
    pub fn groups(&self) -> &[ObjectId] {
        if self.has_groups {
            &self.assigned_groups
        } else {
            &[]
        }
    }

    /// Compares an object with its copies.
    pub fn plan(&self, id: &ObjectId) -> Result<Plan, V::Error> {
        let mut membership_copies = self.view.copies_of(self.target.added_revision, id)?;
        let own_copy = membership_copies.remove(&Item::from(*id));
        let assessment = self.assess(id, own_copy.as_ref())?;
        let mut plan = Plan {
            lacks_access: assessment.lacks_access,
            is_for_checklist: assessment.is_for_checklist,
            ..Plan::default()
        };
        // First, the step of the object itself.
        if let Some(DesiredState::Inactive { .. }) = assessment.desired_state {
            plan.evidence_after = self.evidence_after(id)?;
        }
        let remote_user_id = own_copy.as_ref().map_or("", |copy| &copy.id).to_owned();
        if let Some(desired_state) = assessment.desired_state {
            plan.steps.push(Step {
                item: Item::from(*id),
                copy: own_copy,
                desired_state,
            });
        }
        // Then a step for each membership that the user should have.
        for group in assessment.groups {
            let item = Item {
                object: *id,
                group: Some(group),
            };
            let group_copies = self.view.copies_of(self.target.added_revision, &group)?;
            // The copies of memberships are stored with the user, so a group has only its own.
            let remote = group_copies.into_values().next();
            // Skip a group that the target does not have yet. Its creation causes a comparison,
            // which adds its members.
            if let Some(remote) = remote.filter(|remote| !remote.id.is_empty()) {
                let desired_state = DesiredState::Member(remote.id, remote_user_id.clone());
                plan.steps.push(Step {
                    item,
                    copy: membership_copies.remove(&item),
                    desired_state,
                });
            }
        }
        // Last, the memberships that have a copy, but should no longer exist.
        let remaining = membership_copies.into_iter();
        plan.steps.extend(remaining.map(|(item, copy)| Step {
            item,
            copy: Some(copy),
            desired_state: if self.has_groups {
                DesiredState::NoMember
            } else {
                DesiredState::Unmanaged
            },
        }));
        Ok(plan)
    }

    /// Decides what the target should have of an object, which may have been deleted.
    fn assess(&self, id: &ObjectId, own_copy: Option<&RemoteCopy>) -> Result<Assessment, V::Error> {
        let desired_state = match self.view.object(id)? {
            _ if !self.has_groups && own_copy.is_some_and(|copy| copy.is_group) => {
                Some(DesiredState::Unmanaged)
            }
            Some(user) if user.kind == ObjectKind::User => return self.assess_user(user, own_copy),
            // A group that the target already has stays there, even if it is no longer assigned.
            Some(group) if own_copy.is_some() || self.groups().binary_search(id).is_ok() => {
                Some(DesiredState::Group(group.group_name().to_owned()))
            }
            Some(_) => None,
            // The object is deleted. It has a tombstone for as long as it can be restored.
            None => match self.view.tombstone(id)?.map(|tombstone| tombstone.object) {
                Some(user) if user.kind == ObjectKind::User => {
                    return Ok(self.assess_leaver(&user, own_copy));
                }
                _ if own_copy.is_none() => None,
                Some(group) => Some(DesiredState::Group(group.group_name().to_owned())),
                None => Some(DesiredState::Purged),
            },
        };
        Ok(Assessment {
            desired_state,
            ..Assessment::default()
        })
    }

    /// Assesses an existing user by their access to the app.
    fn assess_user(
        &self,
        user: DirectoryObject,
        own_copy: Option<&RemoteCopy>,
    ) -> Result<Assessment, V::Error> {
        let applicant = Applicant::without_grants(self.view, user, self.now)?;
        let user = &applicant.account;
        let was_sent = own_copy.is_some_and(|copy| !copy.is_only_observed());
        let target = if self.adopts_by_name && !was_sent {
            Target::Adoption(self.app)
        } else {
            Target::Provisioning(self.app)
        };
        let mut assessment = Assessment::default();
        match access::decide(self.view, &applicant, target, self.now)? {
            Ok(admission) => {
                if self.has_groups {
                    // Each path is a chain of nested groups that ends at one that is assigned to
                    // the app.
                    let assigned = admission.paths.iter().filter_map(|path| path.last());
                    assessment.groups.extend(assigned);
                }
                assessment.desired_state = Some(DesiredState::User(Box::new(self.scim_user(user))));
            }
            // The user passes all checks of access, but may not log in. Even if they were never
            // provisioned, they may already have an account at the target.
            Err(Refusal::Blocked(_)) => {
                assessment.desired_state = Some(self.inactive(user, /* is_admitted */ true));
            }
            Err(_) if has_left(user, self.now) => return Ok(self.assess_leaver(user, own_copy)),
            Err(refusal) => {
                // `Stranger` means that an unauthenticated client has created the account or set
                // its password.
                assessment.lacks_access = refusal != Refusal::Stranger && user.may_log_in(self.now);
                assessment.desired_state =
                    was_sent.then(|| self.inactive(user, /* is_admitted */ false));
            }
        }
        Ok(assessment)
    }

    /// Assesses a user who is disabled, has expired or was deleted. Even if they were never sent,
    /// their offboarding checklist needs to know whether the target has an account.
    fn assess_leaver(&self, user: &DirectoryObject, own_copy: Option<&RemoteCopy>) -> Assessment {
        Assessment {
            desired_state: Some(self.inactive(user, /* is_admitted */ false)),
            is_for_checklist: own_copy.is_none(),
            ..Assessment::default()
        }
    }

    /// The revision after which a response counts as evidence: the user's departure or the last
    /// restore of the cluster, whichever is later.
    fn evidence_after(&self, user: &ObjectId) -> Result<Option<Revision>, V::Error> {
        if self.view.level()? < FeatureLevel::EVIDENCE {
            return Ok(None);
        }
        let departure = self.view.checklist(user)?.and_then(|list| list.departure);
        let departed = departure.map_or(Revision(0), |departure| departure.revision);
        Ok(Some(departed.max(self.target.progress.restore_revision)))
    }

    fn scim_user(&self, user: &DirectoryObject) -> ScimUser {
        let text = |attribute| user.text(attribute).to_owned();
        ScimUser {
            user_name: match self.user_name {
                UserName::LoginName => user.username().to_owned(),
                UserName::Mail => text(MAIL),
            },
            display_name: text(REAL_NAME),
            given_name: text(GIVEN_NAME),
            family_name: text(FAMILY_NAME),
            mail: text(MAIL),
            title: text(TITLE),
            language: text(LOCALE),
            zone: text(ZONE),
        }
    }

    fn inactive(&self, user: &DirectoryObject, is_admitted: bool) -> DesiredState {
        let username = (self.user_name == UserName::LoginName).then(|| user.username());
        let mut names: Vec<_> = username
            .into_iter()
            .chain(user.texts(MAIL))
            .map(str::to_owned)
            .collect();
        names.dedup();
        DesiredState::Inactive { names, is_admitted }
    }
}
