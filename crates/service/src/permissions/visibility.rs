//! The attributes and groups that a client may see. Every interface reads through these rules.
//!
//! A directory is *open* if anonymous clients may read it, and *closed* otherwise. *Staff* are the
//! accounts that have any role. Like in LDAP, a search condition can be *undefined*: then neither
//! it nor its negation matches.

mod reach;

use std::{borrow::Cow, collections::BTreeSet, sync::Arc};

use quorid_directory::{
    AttributeNumber, DirectoryObject, DirectorySetting, ObjectId, ObjectKind, ObjectSelector,
    ObjectView as _, ReadAccess, Rejection, Role, Schema, SearchFilter, Time, VisibleAttributes,
    delegation::owned_groups,
};
use quorid_state::ReadView;
use quorid_storage::Fault;

use crate::VisibleObject;

/// The part of the directory that a client may see. A client sees every attribute of its own
/// account.
#[derive(Debug, Clone)]
pub(crate) struct Visibility {
    schema: Schema,
    /// Whether the client may see the attributes that are visible only to accounts with a role.
    is_staff: bool,
    /// Whether the client may see the network addresses from which objects were changed.
    sees_addresses: bool,
    /// Whether the client may see path and query of webhook URLs.
    sees_secret_paths: bool,
    /// Attributes of other users that the client may see.
    user_attributes: VisibleAttributes,
    /// The only groups that the client may see; `None` if it sees all.
    groups: Option<Arc<BTreeSet<ObjectId>>>,
    /// Id of the client's account. `None` if it has none, or if it sees all attributes without one.
    own: Option<ObjectId>,
}

impl Visibility {
    /// All objects and attributes, as anybody sees them in an open directory: like staff, but
    /// without the path and query of webhook URLs.
    pub(crate) fn all(schema: &Schema) -> Self {
        Self {
            schema: schema.clone(),
            is_staff: true,
            sees_addresses: true,
            sees_secret_paths: false,
            user_attributes: VisibleAttributes::ALL,
            groups: None,
            own: None,
        }
    }

    /// The visibility of a client whose roles do not matter: it has an admin's certificate, or the
    /// directory is open.
    pub(crate) fn without_roles(schema: &Schema, has_certificate: bool) -> Self {
        Self {
            sees_secret_paths: has_certificate,
            ..Self::all(schema)
        }
    }

    /// The visibility of an account in a closed directory. The setting `visible_attributes`
    /// restricts only users without a role: a service reads the directory in order to log others
    /// in.
    pub(crate) fn of_account(
        view: &ReadView,
        own: Option<ObjectId>,
        roles: &BTreeSet<Role>,
        sees_secret_paths: bool,
    ) -> Result<Self, Fault> {
        let mut visibility = Self {
            is_staff: !roles.is_empty(),
            sees_addresses: roles.contains(&Role::Operator),
            sees_secret_paths,
            own,
            ..Self::all(view.schema())
        };
        if visibility.is_staff {
            return Ok(visibility);
        }
        let account = own.map(|id| view.object(&id)).transpose()?.flatten();
        if account.is_some_and(|account| account.kind == ObjectKind::Service) {
            return Ok(visibility);
        }
        visibility.user_attributes =
            VisibleAttributes(view.setting_in_effect(DirectorySetting::VisibleAttributes)?);
        if !visibility.user_attributes.includes_all_groups() {
            let groups = own.map(|id| known_groups(view, &id)).transpose()?;
            visibility.groups = Some(Arc::new(groups.into_iter().flatten().collect()));
        }
        Ok(visibility)
    }

    /// Returns the id of the client's account, if the client has one.
    pub(crate) fn own_id(&self) -> Option<ObjectId> {
        self.own
    }

    /// The only groups that the client may see; `None` if it sees all.
    pub(crate) fn groups(&self) -> Option<&BTreeSet<ObjectId>> {
        self.groups.as_deref()
    }

    /// Whether the client may know that this object exists.
    pub(crate) fn shows_object(&self, kind: ObjectKind, id: &ObjectId) -> bool {
        kind.is_account() || self.groups().is_none_or(|groups| groups.contains(id))
    }

    /// Whether the client may see this attribute of a visible object.
    pub(crate) fn shows_attribute(
        &self,
        object: &DirectoryObject,
        attribute: AttributeNumber,
    ) -> bool {
        self.own == Some(object.id) || self.shows_of_kind(object.kind, attribute)
    }

    /// Whether the client may see this attribute of every object of a kind, not only of its own
    /// account.
    pub(crate) fn shows_of_kind(&self, kind: ObjectKind, attribute: AttributeNumber) -> bool {
        self.is_staff
            || self.schema.by_number(attribute).is_some_and(|row| {
                row.read_by == ReadAccess::Everyone
                    && (kind != ObjectKind::User || self.user_attributes.includes(row))
            })
    }

    /// Whether the client may see every value of this attribute in the directory, so that a search
    /// may use its index.
    pub(crate) fn shows_all_values(&self, attribute: AttributeNumber) -> bool {
        let row = self.schema.by_number(attribute);
        let kinds = row.map_or(ObjectKind::ALL, |row| row.kinds);
        kinds.iter().all(|kind| {
            let shows_all_objects = kind.is_account() || self.groups.is_none();
            self.shows_of_kind(*kind, attribute) && shows_all_objects
        })
    }

    /// Returns the object without the attributes that the client may not see. Searches also compare
    /// only this reduced object, so that a filter cannot reveal hidden values.
    pub(crate) fn redact<'a>(&self, object: &'a DirectoryObject) -> Cow<'a, DirectoryObject> {
        let is_shown = |number: &AttributeNumber| self.shows_attribute(object, *number);
        let hides_path = !self.sees_secret_paths && object.has_secret_path();
        if !hides_path && object.attributes.keys().all(is_shown) {
            return Cow::Borrowed(object);
        }
        let mut redacted = object.clone();
        redacted.attributes.retain(|number, _| is_shown(number));
        if hides_path {
            redacted.hide_secret_path();
        }
        Cow::Owned(redacted)
    }

    /// Redacts an object for a response, and records whether the client may see the addresses from
    /// which it was changed.
    pub(crate) fn show(&self, object: DirectoryObject) -> VisibleObject {
        let addresses = self.sees_addresses || self.own == Some(object.id);
        let object = match self.redact(&object) {
            Cow::Borrowed(_) => object,
            Cow::Owned(redacted) => redacted,
        };
        VisibleObject {
            object,
            addresses,
            schema: self.schema.clone(),
            referenced: Vec::new(),
            actors: [None, None],
        }
    }

    /// Finds an object with all its attributes. A hidden group is not found, like one that does not
    /// exist.
    pub(crate) fn find(
        &self,
        view: &ReadView,
        selector: &ObjectSelector,
    ) -> Result<Result<DirectoryObject, Rejection>, Fault> {
        selector.find_with_aliases(view, |id| self.object(view, id))
    }

    /// Reads an object with all its attributes; `None` if it is hidden.
    pub(crate) fn object(
        &self,
        view: &ReadView,
        id: &ObjectId,
    ) -> Result<Option<DirectoryObject>, Fault> {
        let object = view.object(id)?;
        Ok(object.filter(|object| self.shows_object(object.kind, id)))
    }

    /// The visible groups that contain an object, directly or through other groups, with their
    /// names. The nearest groups are first.
    pub(crate) fn groups_of(
        &self,
        view: &ReadView,
        member: &ObjectId,
    ) -> Result<Vec<(ObjectId, String)>, Fault> {
        let mut groups = view.named_groups_of(member)?;
        groups.retain(|(id, _)| self.shows_object(ObjectKind::Group, id));
        Ok(groups)
    }

    /// The day of an account's last login. In a closed directory, only staff and the account itself
    /// see it.
    pub(crate) fn last_login(
        &self,
        view: &ReadView,
        account: &ObjectId,
    ) -> Result<Option<Time>, Fault> {
        if self.is_staff || self.own == Some(*account) {
            view.last_login(account)
        } else {
            Ok(None)
        }
    }

    /// Rewrites a search filter so that it matches as if hidden groups did not exist, and its
    /// conditions on hidden data are undefined.
    pub(crate) fn restrict(
        &self,
        view: &ReadView,
        filter: SearchFilter,
    ) -> Result<SearchFilter, Fault> {
        let restrict_each = |filters: Vec<SearchFilter>| -> Result<Vec<_>, Fault> {
            filters
                .into_iter()
                .map(|filter| self.restrict(view, filter))
                .collect()
        };
        let matches_nothing = SearchFilter::Or(Vec::new());
        // The arms with `Some(visible)` apply only if some groups are hidden from the client.
        Ok(match (filter, self.groups()) {
            (SearchFilter::And(filters), _) => SearchFilter::And(restrict_each(filters)?),
            (SearchFilter::Or(filters), _) => SearchFilter::Or(restrict_each(filters)?),
            (SearchFilter::Not(filter), _) => {
                SearchFilter::Not(Box::new(self.restrict(view, *filter)?))
            }
            (SearchFilter::LoggedInSince(_), _) if !self.is_staff => SearchFilter::Undefined,
            (SearchFilter::Kinds(kinds), Some(visible)) if kinds == ObjectKind::GROUPS => {
                SearchFilter::Ids(visible.clone())
            }
            (SearchFilter::MemberOf { group, .. }, Some(visible)) if !visible.contains(&group) => {
                matches_nothing
            }
            (SearchFilter::InAnyGroup, Some(visible)) => SearchFilter::InAnyOf(visible.clone()),
            (
                SearchFilter::HasMember {
                    member,
                    at_any_depth,
                },
                Some(visible),
            ) => {
                let mut groups = match self.object(view, &member)? {
                    // The member does not exist, or is itself a hidden group.
                    None => Vec::new(),
                    Some(member) if at_any_depth => view.all_groups_of(&member.id)?,
                    Some(member) => view.groups_of(&member.id)?,
                };
                groups.retain(|group| visible.contains(group));
                SearchFilter::Ids(groups.into_iter().collect())
            }
            (
                filter @ (SearchFilter::Equal { attribute, .. }
                | SearchFilter::Like { attribute, .. }
                | SearchFilter::Between { attribute, .. }
                | SearchFilter::Present { attribute }),
                _,
            ) if self.hides_by_setting(attribute) => self.undefined_for_other_users(filter),
            (filter, _) => filter,
        })
    }

    /// Whether the setting `visible_attributes` hides this attribute of other users from the
    /// client.
    fn hides_by_setting(&self, attribute: AttributeNumber) -> bool {
        self.schema.by_number(attribute).is_some_and(|row| {
            row.kinds.contains(&ObjectKind::User) && !self.user_attributes.includes(row)
        })
    }

    /// Makes a condition undefined for other users. If a hidden attribute counted as absent, a
    /// search for users who are not disabled would find the disabled ones too.
    fn undefined_for_other_users(&self, condition: SearchFilter) -> SearchFilter {
        let not = |filter| SearchFilter::Not(Box::new(filter));
        let other_users = SearchFilter::And(vec![
            SearchFilter::Kinds(ObjectKind::USERS),
            not(SearchFilter::Ids(self.own.into_iter().collect())),
        ]);
        SearchFilter::Or(vec![
            // For other users, the hidden attribute is redacted, so `condition` is false and the
            // second operand makes the result undefined. For all other objects, the second operand
            // is false, so `condition` decides.
            condition,
            SearchFilter::And(vec![other_users, SearchFilter::Undefined]),
        ])
    }
}

/// The groups that a user is in or owns, and the groups that are direct members of the owned ones.
fn known_groups(view: &ReadView, user: &ObjectId) -> Result<Vec<ObjectId>, Fault> {
    let mut groups = view.all_groups_of(user)?;
    for owned in owned_groups(view, user)? {
        groups.push(owned);
        groups.extend(view.nested_groups(&owned)?);
    }
    Ok(groups)
}
