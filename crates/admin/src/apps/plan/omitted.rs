//! The stored properties of an app that its entry in a file leaves out.

use quorid_api::Account;

use super::{Mode, attributes::StoredApp};
use crate::apps::{
    attribute::{
        API_SCOPE, APP_NAME, CLIENT_KEYS_ADDRESS, KEYED_ATTRIBUTES, OPEN_TO, PUBLIC_CLIENT,
        REDIRECT_URI, SAML_ENTITY, SAML_STRICT,
    },
    groups::{AppGroups, Grants},
    spec::CheckedSpec,
    stored::values,
};

/// Attributes that are copied once from a client ID metadata document. An entry that has such a
/// document does not list them.
const COPIED: [&str; 4] = [REDIRECT_URI, APP_NAME, CLIENT_KEYS_ADDRESS, PUBLIC_CLIENT];

impl StoredApp<'_> {
    /// Returns the names of the stored properties that the spec omits and that stay as they are.
    /// With `Mode::Whole` there are none: it adds their defaults to the spec, which resets them.
    pub(super) fn handle_omitted(
        self,
        spec: &mut CheckedSpec,
        access: &AppGroups,
    ) -> Vec<&'static str> {
        // The values that a new app with this spec would get.
        let mut defaults = spec.clone();
        let account = &Account::default();
        StoredApp { account, ..self }.add_defaults(&mut defaults);
        if spec.requested(SAML_ENTITY).is_some() {
            defaults.set_default(SAML_STRICT, Some("true"));
        }
        // These are the attributes for which an entry has a key of its own.
        let mut omitted = KEYED_ATTRIBUTES.to_vec();
        omitted.retain(|attribute| self.is_omitted(attribute, spec, &defaults));
        let omits_roles =
            spec.roles.is_none() && !Grants::read(self.account, access).roles.is_empty();
        if self.mode != Mode::Whole {
            let omits_groups =
                spec.groups.is_none() && access.groups_of(&self.account.id).next().is_some();
            omitted.extend(omits_roles.then_some("roles"));
            omitted.extend(omits_groups.then_some("groups"));
            return omitted;
        }
        // Groups are not reset: `access::resolve` requires such a file to say who has access.
        if omits_roles {
            spec.roles = Some(Vec::new());
        }
        if omitted.contains(&API_SCOPE) {
            spec.scopes = Some(Vec::new());
        }
        for attribute in omitted {
            spec.set(attribute, defaults.values(attribute).to_vec());
        }
        Vec::new()
    }

    /// Whether the spec says nothing about an attribute whose stored value is not the default.
    fn is_omitted(self, attribute: &str, spec: &CheckedSpec, defaults: &CheckedSpec) -> bool {
        let is_copied = spec.document.is_some() && COPIED.contains(&attribute);
        // `open_to` follows from `groups` and `everybody`.
        let is_specified = spec.requested(attribute).is_some() || is_copied || attribute == OPEN_TO;
        let stored = values(self.account, attribute);
        let is_unset = stored.is_empty() || stored == ["false"];
        !is_specified && !is_unset && stored != defaults.values(attribute)
    }
}
