//! Determines the principal of a requesting client, and the attributes that the client may see. No
//! other module does this.

use std::borrow::Cow;

use quorid_directory::{
    AttributeNumber, AttributeReadAccessLevel, AuthorizationAction, DirectoryObject,
    DirectoryObjectReader as _, ObjectId, Principal, Role, Schema, authorize, roles_of,
};

use super::{ClientViewOfObject, DirectoryService, RequestingClient, ServiceError, audit::refused};
use crate::{access::AccessDenied, state::DirectoryReadView};

impl DirectoryService {
    /// Makes sure that this server knows the current rights of the client's account, if the client
    /// has one.
    pub(super) async fn update_rights(
        &self,
        caller: &RequestingClient,
    ) -> Result<(), ServiceError> {
        match caller.has_login() {
            true => self.read_barrier(caller).await,
            false => Ok(()),
        }
    }

    /// Checks that the client is an operator, using the newest state of the directory.
    pub(super) async fn operator(
        &self,
        caller: &RequestingClient,
        what: &'static str,
    ) -> Result<Principal, ServiceError> {
        self.update_rights(caller).await?;
        self.authorize(caller, AuthorizationAction::Operate, what)
            .await
    }

    /// Authorizes an action that unauthenticated clients may not execute, using this server's own state, which may be
    /// stale. `what` describes the action in errors, as in `creating an account`.
    pub(super) async fn authorize(
        &self,
        caller: &RequestingClient,
        action: AuthorizationAction<'_>,
        what: &'static str,
    ) -> Result<Principal, ServiceError> {
        self.authorize_or_anonymous(caller, action, what, false)
            .await
    }

    /// Like [`authorize`](Self::authorize). If `is_open`, unauthenticated clients may execute the action too, and an
    /// account without the right is treated like one of them.
    pub(super) async fn authorize_or_anonymous(
        &self,
        caller: &RequestingClient,
        action: AuthorizationAction<'_>,
        what: &'static str,
        is_open: bool,
    ) -> Result<Principal, ServiceError> {
        let principal = match (&caller.operator, &caller.login) {
            (Some(name), _) => Ok(Principal::Operator(name.clone())),
            (None, None) if is_open => Ok(Principal::Unauthenticated),
            (None, None) => Err(AccessDenied::OperatorNeeded { what }.into()),
            (None, Some(_)) => self.authenticate(caller).await.and_then(|principal| {
                match self.check_right(&self.node.read()?, &principal, action) {
                    Ok(()) => Ok(principal),
                    Err(refused) if refused.is_out_of_scope() => Err(refused),
                    Err(ServiceError::Rejected { .. }) if is_open => Ok(Principal::Unauthenticated),
                    Err(refused) => Err(refused),
                }
            }),
        };
        self.audit_refusal(caller, || refused(action, what), principal)
    }

    /// Returns an error if the principal may not execute the action in this state of the directory.
    /// The state machine checks the right again when it applies the command, and only that check is
    /// decisive.
    pub(super) fn check_right(
        &self,
        view: &DirectoryReadView,
        principal: &Principal,
        action: AuthorizationAction<'_>,
    ) -> Result<(), ServiceError> {
        let revision = view.revision()?;
        authorize(view, self.clock.now(), principal, action)?
            .map_err(|rejection| ServiceError::rejected(rejection, revision))
    }

    /// Whether an account may change its own login name. Accounts with the operator role always
    /// may. For accounts without a role, the configuration decides. Accounts with only other roles
    /// never may.
    pub(super) fn renames_itself(
        &self,
        view: &DirectoryReadView,
        id: &ObjectId,
    ) -> Result<bool, ServiceError> {
        let roles = roles_of(view, id)?;
        Ok(match roles.is_empty() {
            true => self.self_rename || self.access.owners_rename(),
            false => roles.contains(&Role::Operator),
        })
    }

    /// Whether the principal may see every attribute, whatever roles it has.
    pub(super) fn sees_all(&self, principal: &Principal) -> bool {
        self.access.anonymous_can_read() || matches!(principal, Principal::Operator(_))
    }

    /// Returns the attributes that the principal may see.
    pub(super) fn sight(
        &self,
        view: &DirectoryReadView,
        principal: &Principal,
    ) -> Result<AttributeVisibility, ServiceError> {
        Ok(match principal {
            _ if self.sees_all(principal) => AttributeVisibility::all(view.schema()),
            Principal::Unauthenticated | Principal::Operator(_) => {
                AttributeVisibility::basic(view.schema())
            }
            Principal::Account { id, .. } | Principal::Token { account: id, .. } => {
                let roles = roles_of(view, id)?;
                AttributeVisibility {
                    schema: view.schema().clone(),
                    attributes: !roles.is_empty(),
                    addresses: roles.contains(&Role::Operator),
                    own: Some(*id),
                }
            }
        })
    }
}

/// Attributes that a client may see. A client always sees all attributes of its own account.
#[derive(Debug, Clone)]
pub(super) struct AttributeVisibility {
    schema: Schema,
    /// Whether the client may see attributes that are visible only to accounts with a role.
    attributes: bool,
    /// Whether the client may see the network addresses from which objects were changed.
    addresses: bool,
    own: Option<ObjectId>,
}

impl AttributeVisibility {
    pub(super) fn all(schema: &Schema) -> Self {
        Self {
            attributes: true,
            addresses: true,
            ..Self::basic(schema)
        }
    }

    /// Returns the visibility of a client that may see only the attributes that are visible to all
    /// readers of the directory.
    fn basic(schema: &Schema) -> Self {
        Self {
            schema: schema.clone(),
            attributes: false,
            addresses: false,
            own: None,
        }
    }

    /// Returns the id of the client's account, if the client has one.
    pub(super) fn own(&self) -> Option<ObjectId> {
        self.own
    }

    /// Whether the client may see this attribute in all objects.
    pub(super) fn shows_of_all(&self, attribute: AttributeNumber) -> bool {
        let read_by = || self.schema.by_number(attribute).map(|row| row.read_by);
        self.attributes || read_by() == Some(AttributeReadAccessLevel::Everyone)
    }

    /// Returns the object without the attributes that the client may not see. Searches also compare
    /// only this reduced object, so that a filter cannot reveal hidden values.
    pub(super) fn of<'a>(&self, object: &'a DirectoryObject) -> Cow<'a, DirectoryObject> {
        let shows_all = object.attributes.keys().all(|it| self.shows_of_all(*it));
        if shows_all || self.own == Some(object.id) {
            return Cow::Borrowed(object);
        }
        let mut seen = object.clone();
        seen.attributes
            .retain(|number, _| self.shows_of_all(*number));
        Cow::Owned(seen)
    }

    pub(super) fn show(&self, object: DirectoryObject) -> ClientViewOfObject {
        let addresses = self.addresses || self.own == Some(object.id);
        let object = match self.of(&object) {
            Cow::Borrowed(_) => object,
            Cow::Owned(seen) => seen,
        };
        ClientViewOfObject {
            object,
            addresses,
            schema: self.schema.clone(),
            referenced: Vec::new(),
        }
    }
}
