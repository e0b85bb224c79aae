//! Controls of LDAP change requests: assertion (RFC 4528), pre-read and post-read (RFC 4527).

use ldap3_proto::{
    control::LdapControl,
    proto::{LdapOp, LdapResultCode},
};
use quorid_directory::{DirectoryObject, ObjectSelector, Revision};
use quorid_service::Reader;

use super::{
    controls::{LdapRequestControls, POST_READ, PRE_READ, response_control},
    entry::{AttributeSelection, entry},
    results::LdapError,
    search::{assert, find_object},
    session::{Failure, LdapServerSession},
    tree::{DnTarget, OrgUnit},
};

/// Version of an LDAP entry before its change, and the controls for the response to the change
/// request.
#[derive(Default)]
pub(super) struct ReadControlState {
    /// Version of the LDAP entry for which the request's controls were evaluated. The change is
    /// refused if the entry has another version by then. `None` if the request has no controls that
    /// need the version.
    pub(super) version: Option<Revision>,
    /// The pre-read control for the response, if the client requested it.
    controls: Vec<LdapControl>,
    /// Attributes that the post-read control returns, if the client requested it.
    after: Option<AttributeSelection>,
}

impl ReadControlState {
    /// Creates the state for an LDAP add request, whose entry does not exist yet.
    pub(super) fn new_entry(request_controls: LdapRequestControls) -> Self {
        Self {
            after: request_controls.after,
            ..Self::default()
        }
    }
}

impl LdapServerSession {
    /// Evaluates the assertion, pre-read and post-read controls of an LDAP request before the
    /// change. Reads the entry only if the request has one of these controls.
    pub(super) async fn evaluate_controls(
        &self,
        unit: OrgUnit,
        selector: &ObjectSelector,
        request_controls: &LdapRequestControls,
    ) -> Result<ReadControlState, Failure> {
        let LdapRequestControls { before, after, .. } = request_controls;
        if request_controls.assertion.is_none() && before.is_none() && after.is_none() {
            return Ok(ReadControlState::default());
        }
        let reader = self.reading().await?;
        let tree = &self.ldap.settings.tree;
        let object = find_object(&reader, tree, unit, selector)?;
        if let Some(condition) = &request_controls.assertion {
            let target = DnTarget::Object(unit, selector.clone());
            assert(&reader, tree, &target, condition.clone()).await?;
        }
        let mut controls = Vec::new();
        for (oid, selection) in [(PRE_READ, before), (POST_READ, after)] {
            let Some(selection) = selection else { continue };
            // The post-read control is built here only as a trial: if the entry is too large for
            // it, the request must fail before the change is made.
            let control = self.entry_control(&reader, &object, selection, oid)?;
            let control = control.ok_or_else(|| {
                let why =
                    "the group has too many members for a pre-read or post-read control: use a search instead";
                LdapError::new(LdapResultCode::AdminLimitExceeded, why)
            })?;
            if oid == PRE_READ {
                controls.push(control);
            }
        }
        Ok(ReadControlState {
            version: Some(object.version),
            controls,
            after: after.clone(),
        })
    }

    /// Returns the response controls after a successful LDAP change. If the changed entry cannot be
    /// read, only the post-read control is missing.
    pub(super) async fn response_controls(
        &self,
        before: ReadControlState,
        object: &DirectoryObject,
    ) -> Vec<LdapControl> {
        let mut controls = before.controls;
        if let Some(selection) = before.after
            && let Ok(reader) = self.reading().await
            && let Ok(control) = self.entry_control(&reader, object, &selection, POST_READ)
        {
            controls.extend(control);
        }
        controls
    }

    /// Creates the LDAP pre-read or post-read control with an entry. `None` if the entry is a group
    /// with too many members.
    fn entry_control(
        &self,
        reader: &Reader,
        object: &DirectoryObject,
        selection: &AttributeSelection,
        oid: &str,
    ) -> Result<Option<LdapControl>, Failure> {
        let found = entry(reader, &self.ldap.settings.tree, object, selection)?;
        let entry = LdapOp::SearchResultEntry(found.entry).into();
        let is_complete = found.lists.is_empty();
        Ok(is_complete.then(|| response_control(oid, entry)))
    }
}
