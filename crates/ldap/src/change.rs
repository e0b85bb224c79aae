//! LDAP requests that change entries: add, modify, modify DN, delete and password modify.
//!
//! An account's *primary group* is the group that its `gidNumber` names in the request that gives
//! the account its POSIX number. The account then joins that group.

use ldap3_proto::{
    control::LdapControl,
    proto::{
        LdapAddRequest, LdapExtendedRequest, LdapModifyDNRequest, LdapModifyRequest,
        LdapPasswordModifyRequest, LdapResult, LdapResultCode,
    },
};
use quorid_directory::{
    AttributeEdit, AttributeValue, DirectoryObject, GroupMemberEdits, ObjectKind, ObjectSelector,
    POSIX_NUMBER, Rejection, SearchFilter, Username,
};
use quorid_formats::ldap::dn::eq_normalized;
use quorid_service::{
    ChangeRequest, CreateRequest, DeleteRequest, PasswordChange, ServiceError, VisibleObject,
};

use super::{
    controls::LdapRequestControls,
    member_changes::{LdapMembersDraft, named_members},
    modifications::{
        LdapAttributeModification, LdapEntryChanges, LdapEntryDraft, LdapModificationKind, invalid,
        parse_attribute, password,
    },
    read_controls::ReadControlState,
    results::{LdapError, success},
    search::{find_object, parse},
    session::{Failure, LdapServerSession, Response},
    tree::{DnTarget, OrgUnit},
};

/// Number of attempts at a modification if other changes of the entry intervene. Each failed
/// attempt means that another change succeeded.
const ATTEMPTS_MAX: usize = 64;

impl LdapServerSession {
    /// Creates an account or group for an LDAP add request. The result names the values that were
    /// left out.
    pub(super) async fn add(
        &self,
        request: LdapAddRequest,
        request_controls: LdapRequestControls,
    ) -> Result<Response, Failure> {
        let tree = &self.ldap.settings.tree;
        let service = &self.ldap.frontend.service;
        let (unit, selector, changes) = self.new_entry(request)?;
        let entry_changes =
            LdapEntryDraft::new(&self.reading().await?, tree, unit.kind()).apply_all(&changes)?;
        let mut new = CreateRequest::new(unit.kind(), entry_changes.edits);
        for change in &entry_changes.members {
            let members = named_members(tree, change)?.into_iter();
            // Some clients make an empty group its own member. That member is left out.
            new.members
                .extend(members.filter(|member| *member != selector));
        }
        // A password in an LDAP add request for a group is ignored, although some schemas allow one
        // (RFC 2307, 2.2).
        if unit != OrgUnit::Groups {
            match entry_changes.password {
                Some(PasswordChange::Set(password)) => new.password = Some(password),
                Some(PasswordChange::SetVerifier(verifier)) => new.verifier = Some(verifier),
                Some(PasswordChange::Keep | PasswordChange::Remove) | None => {}
            }
        }
        let group = self.primary_group(entry_changes.primary_group).await?;
        let created = service.objects().create(&self.caller()?, new).await?.value;
        self.join_primary_group(group, &created.object).await?;
        let result = success_with_warnings(&entry_changes.left_out);
        let control_state = ReadControlState::new_entry(request_controls);
        let controls = self.response_controls(control_state, &created.object).await;
        Ok(Response::new(result, controls))
    }

    /// Returns the organizational unit, the name and the attributes of the entry in an add request.
    /// The value in the DN comes first among the values of its attribute.
    fn new_entry(
        &self,
        request: LdapAddRequest,
    ) -> Result<(OrgUnit, ObjectSelector, Vec<LdapAttributeModification>), LdapError> {
        let tree = &self.ldap.settings.tree;
        let dn = parse(&request.dn)?;
        let (DnTarget::Object(unit, selector), [rdn, ..]) = (tree.entry_kind(&dn), dn.parts())
        else {
            // No account or group can have this DN. The error says whether its parent is at fault.
            return Err(match tree.entry_kind(&dn.parent()) {
                DnTarget::Nowhere { matched } => LdapError::no_such_object(matched),
                DnTarget::Root
                | DnTarget::Schema
                | DnTarget::Base
                | DnTarget::Unit(_)
                | DnTarget::Object(..) => tree.misplaced_error(),
            });
        };
        let schema = self.ldap.frontend.service.objects().schema();
        let changes = request
            .attributes
            .into_iter()
            .map(|attribute| parse_attribute(&schema, attribute));
        let (rdn_changes, mut changes): (Vec<_>, Vec<_>) = changes
            .collect::<Result<Vec<_>, _>>()?
            .into_iter()
            .partition(|change| change.name == rdn.attribute);
        let values = naming_values(&rdn.attribute, &rdn.value, rdn_changes)?;
        changes.push(LdapAttributeModification {
            name: rdn.attribute.clone(),
            action: LdapModificationKind::Add,
            values,
        });
        Ok((unit, selector, changes))
    }

    /// Finds the group whose number a request gives as the `gidNumber` of an account.
    async fn primary_group(
        &self,
        number: Option<AttributeValue>,
    ) -> Result<Option<DirectoryObject>, Failure> {
        let Some(number) = number else {
            return Ok(None);
        };
        let message = format!(
            "no group has the gidNumber {number}; use a group's gidNumber, or the account's uidNumber"
        );
        let reader = self.reading().await?;
        let filter = vec![
            SearchFilter::Kinds(ObjectKind::GROUPS),
            SearchFilter::equal(POSIX_NUMBER, number),
        ];
        let mut search = reader.search(SearchFilter::And(filter), None).await?;
        match reader.next(&mut search, 1).await?.pop() {
            Some(group) => Ok(Some(group)),
            None => Err(LdapError::new(LdapResultCode::ConstraintViolation, message).into()),
        }
    }

    /// Makes an account a member of its primary group. This is a second change, because it modifies
    /// the group.
    async fn join_primary_group(
        &self,
        group: Option<DirectoryObject>,
        account: &DirectoryObject,
    ) -> Result<(), Failure> {
        let Some(group) = group else {
            return Ok(());
        };
        let change = ChangeRequest::adding_member(
            ObjectSelector::GroupId(group.id),
            ObjectSelector::AccountId(account.id),
        );
        let objects = self.ldap.frontend.service.objects();
        let joined = objects.modify(&self.caller()?, change).await;
        joined.map(drop).map_err(|error| {
            let mut error = LdapError::from(error);
            let group = group.group_name();
            error.message = format!(
                "the account was stored, but could not be added to the group `{group}`: {}",
                error.message
            );
            error.into()
        })
    }

    /// Executes a modify request: reads the entry, computes the edits and proposes them. Returns
    /// the response controls.
    pub(super) async fn modify(
        &mut self,
        request: LdapModifyRequest,
        request_controls: LdapRequestControls,
    ) -> Result<Vec<LdapControl>, Failure> {
        let (unit, selector) = self.parse_object_dn(&request.dn)?;
        let schema = self.ldap.frontend.service.objects().schema();
        let changes = request.changes.into_iter().map(|modify| {
            let action = modify.operation.try_into()?;
            parse_attribute(&schema, modify.modification)
                .map(|change| LdapAttributeModification { action, ..change })
        });
        let changes = changes.collect::<Result<Vec<_>, _>>()?;
        let mut attempts = 1;
        loop {
            let control_state = self
                .evaluate_controls(unit, &selector, &request_controls)
                .await?;
            let (mut change, gid_number) = self
                .plan_change(unit, &selector, &changes, request_controls.is_permissive)
                .await?;
            change.expected_version = control_state.version.or(change.expected_version);
            let group = self.primary_group(gid_number).await?;
            // An assertion, pre-read or post-read control ties the request to the version that it
            // saw. After a conflict such a request fails, and its client decides what to do.
            let may_retry = control_state.version.is_none() && attempts < ATTEMPTS_MAX;
            match self.change_object(change).await {
                // Another change intervened: apply the modifications to the entry as it is now.
                Err(ServiceError::Rejected {
                    rejection: Rejection::VersionMismatch { .. },
                    ..
                }) if may_retry => attempts += 1,
                changed => {
                    let changed = changed?;
                    self.join_primary_group(group, &changed.object).await?;
                    return Ok(self.response_controls(control_state, &changed.object).await);
                }
            }
        }
    }

    /// Applies modifications to the stored entry. Returns the request for the differences, and the
    /// number of a primary group that the account is to join.
    async fn plan_change(
        &self,
        unit: OrgUnit,
        selector: &ObjectSelector,
        changes: &[LdapAttributeModification],
        is_permissive: bool,
    ) -> Result<(ChangeRequest, Option<AttributeValue>), Failure> {
        let reader = self.reading().await?;
        let tree = &self.ldap.settings.tree;
        let object = find_object(&reader, tree, unit, selector)?;
        let mut entry_changes = LdapEntryDraft::for_existing(&reader, tree, &object, is_permissive)
            .apply_all(changes)?;
        let mut members: Option<GroupMemberEdits> = None;
        if !entry_changes.members.is_empty() {
            let draft = LdapMembersDraft::new(&reader, object.id, is_permissive);
            members = Some(draft.apply_all(tree, &entry_changes.members).await?);
        }
        // Replacing or deleting all members depends on the version that was read. Adding and
        // deleting single members does not, so that such requests do not conflict.
        let affects_all_members = |change: &LdapAttributeModification| {
            change.action == LdapModificationKind::Replace || change.values.is_empty()
        };
        // `expected_version` makes the change fail if the entry has changed since it was read here.
        let needs_version = entry_changes.depends_on_version
            || entry_changes.members.iter().any(affects_all_members);
        let gid_number = entry_changes.primary_group.take();
        let change = ChangeRequest {
            expected_version: needs_version.then_some(object.version),
            members,
            ..entry_changes.into_request(selector.clone())
        };
        Ok((change, gid_number))
    }

    /// Executes a modify DN request. It can change only the value of the naming attribute: an entry
    /// cannot move to another parent.
    pub(super) async fn rename(
        &mut self,
        request: LdapModifyDNRequest,
        request_controls: LdapRequestControls,
    ) -> Result<Vec<LdapControl>, Failure> {
        let (unit, selector) = self.resolve_dn(&request.dn).await?;
        let tree = &self.ldap.settings.tree;
        let new_parent = request.new_superior.as_deref().map(parse).transpose()?;
        let keeps_parent = new_parent
            .is_none_or(|new_parent| tree.entry_kind(&new_parent) == DnTarget::Unit(unit));
        let new_rdn = parse(&request.newrdn)?;
        let schema = self.ldap.frontend.service.objects().schema();
        let definition = schema
            .by_ldap_name(unit.naming_attribute())
            .find(|definition| definition.kinds.contains(&unit.kind()));
        let is_naming = |attribute: &str| attribute == unit.naming_attribute();
        let edit = match (new_rdn.parts(), definition) {
            ([part], Some(definition)) if keeps_parent && is_naming(&part.attribute) => {
                let name = definition.syntax.parse(&part.value);
                let name = name.map_err(|error| invalid(&part.attribute, &error))?;
                AttributeEdit::set(definition.number, name)
            }
            _ => return Err(tree.misplaced_error().into()),
        };
        let control_state = self
            .evaluate_controls(unit, &selector, &request_controls)
            .await?;
        let change = ChangeRequest {
            expected_version: control_state.version,
            ..ChangeRequest::new(selector, vec![edit])
        };
        let changed = self.change_object(change).await?;
        Ok(self.response_controls(control_state, &changed.object).await)
    }

    pub(super) async fn delete(
        &self,
        dn: &str,
        request_controls: LdapRequestControls,
    ) -> Result<Vec<LdapControl>, Failure> {
        let (unit, selector) = self.resolve_dn(dn).await?;
        let control_state = self
            .evaluate_controls(unit, &selector, &request_controls)
            .await?;
        let removal = DeleteRequest {
            target: selector,
            expected_version: control_state.version,
            current_password: None,
            request: None,
        };
        let service = &self.ldap.frontend.service;
        let deleted = service.objects().delete(&self.caller()?, removal).await?;
        Ok(self
            .response_controls(control_state, &deleted.value.object)
            .await)
    }

    /// Changes a password by the extended operation Password Modify (RFC 3062).
    pub(super) async fn change_password(
        &mut self,
        request: &LdapExtendedRequest,
    ) -> Result<(), Failure> {
        let without_password = || {
            let message = "this server does not generate passwords: send the new one";
            LdapError::new(LdapResultCode::UnwillingToPerform, message)
        };
        // A request without any field may have no value (RFC 3062, 2).
        request.value.as_ref().ok_or_else(without_password)?;
        let Ok(request) = LdapPasswordModifyRequest::try_from(request) else {
            let message = "the password modify request is malformed";
            return Err(LdapError::new(LdapResultCode::ProtocolError, message).into());
        };
        let new = request.new_password.ok_or_else(without_password)?;
        let selector = self.password_owner(request.user_identity.as_deref())?;
        let change = LdapEntryChanges {
            password: Some(PasswordChange::Set(password(&new)?)),
            current_password: request.old_password.as_deref().map(password).transpose()?,
            ..LdapEntryChanges::default()
        };
        self.change_object(change.into_request(selector)).await?;
        Ok(())
    }

    /// The account whose password a Password Modify request changes. `identity` is a username or a
    /// DN, with or without the prefix `u:` or `dn:`. Without one, it is the bound account.
    fn password_owner(&self, identity: Option<&str>) -> Result<ObjectSelector, LdapError> {
        let Some(identity) = identity.filter(|identity| !identity.is_empty()) else {
            let message = "specify the account whose password to change, or bind as that account";
            let unbound = || LdapError::new(LdapResultCode::UnwillingToPerform, message);
            let account = self.own_account().ok_or_else(unbound)?;
            return Ok(ObjectSelector::AccountId(account));
        };
        if let Ok(name) = Username::parse(identity.trim_start_matches("u:")) {
            return Ok(ObjectSelector::Username(name));
        }
        let (_unit, selector) = self.parse_object_dn(identity.trim_start_matches("dn:"))?;
        Ok(selector)
    }

    /// Executes a change. If it sets the password of the bound account, the connection stays bound.
    async fn change_object(
        &mut self,
        change: ChangeRequest,
    ) -> Result<VisibleObject, ServiceError> {
        let sets_password = matches!(change.password, PasswordChange::Set(_));
        let service = &self.ldap.frontend.service;
        let changed = service.objects().modify(&self.caller()?, change).await?;
        if sets_password {
            self.update_own_password(&changed.value.object);
        }
        Ok(changed.value)
    }

    /// Returns the organizational unit and name of the account or group to which a DN refers. The
    /// object need not exist.
    fn parse_object_dn(&self, dn: &str) -> Result<(OrgUnit, ObjectSelector), LdapError> {
        let tree = &self.ldap.settings.tree;
        tree.object(tree.entry_kind(&parse(dn)?))
    }

    /// Returns the account or group to which a DN refers. Fails if a DN below `ou=people` has the
    /// username of a service, or one below `ou=services` that of a user, because users and services
    /// share one set of usernames.
    async fn resolve_dn(&self, dn: &str) -> Result<(OrgUnit, ObjectSelector), Failure> {
        let (unit, selector) = self.parse_object_dn(dn)?;
        if unit != OrgUnit::Groups {
            let found = self.reading().await?.find(&selector)?;
            if found.is_some_and(|object| object.kind != unit.kind()) {
                let matched_dn = self.ldap.settings.tree.unit(unit);
                return Err(LdapError::no_such_object(matched_dn).into());
            }
        }
        Ok((unit, selector))
    }
}

/// Returns the values of the attribute that names a new entry: `dn_value` from its DN, then the
/// other values in `changes`. A request may omit the attribute, but if it lists values, `dn_value`
/// must be among them. It is then kept once, in the spelling of that list.
fn naming_values(
    attribute: &str,
    dn_value: &str,
    changes: Vec<LdapAttributeModification>,
) -> Result<Vec<String>, LdapError> {
    let listed = changes.into_iter().flat_map(|change| change.values);
    let (matching, others): (Vec<_>, Vec<_>) =
        listed.partition(|value| eq_normalized(value, dn_value));
    let first = match matching.into_iter().next() {
        Some(value) => value,
        None if others.is_empty() => dn_value.to_owned(),
        None => {
            let message = format!("{attribute} does not match the value in the DN");
            return Err(LdapError::new(LdapResultCode::NamingViolation, message));
        }
    };
    Ok([first].into_iter().chain(others).collect())
}

/// Result of a successful change. Its diagnostic message names the values that were left out.
fn success_with_warnings(left_out: &[String]) -> LdapResult {
    if left_out.is_empty() {
        return success();
    }
    LdapResult {
        message: format!("some values were not stored: {}", left_out.join("; ")),
        ..success()
    }
}
