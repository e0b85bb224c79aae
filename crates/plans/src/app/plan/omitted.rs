//! The stored properties of an app that its entry in a file leaves out.

use quorid_api::Account;

use super::{Mode, attributes::StoredApp};
use crate::app::{
    attribute::{
        API_SCOPE, APP_NAME, CLIENT_KEYS_ADDRESS, KEYED_ATTRIBUTES, OPEN_TO, PUBLIC_CLIENT,
        REDIRECT_URI, SAML_ENTITY, SAML_STRICT,
    },
    groups::{AppGroups, Grants},
    spec::CheckedSpec,
    stored::values,
};

/// Attributes that are copied from a metadata document once.
const COPIED: [&str; 4] = [REDIRECT_URI, APP_NAME, CLIENT_KEYS_ADDRESS, PUBLIC_CLIENT];

impl StoredApp<'_> {
    /// With `Mode::Whole`, resets every property that the spec omits to the default of a new app.
    /// Otherwise returns the names of the omitted properties.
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
        let is_omitted = |attribute: &&str| {
            let stored = values(self.account, attribute);
            let is_copied = spec.document.is_some() && COPIED.contains(attribute);
            spec.requested(attribute).is_none()
                && !is_copied
                && *attribute != OPEN_TO
                && !stored.is_empty()
                && stored != ["false"]
                && stored != defaults.values(attribute)
        };
        let mut omitted: Vec<_> = KEYED_ATTRIBUTES
            .iter()
            .copied()
            .filter(is_omitted)
            .collect();
        let omits_roles =
            spec.roles.is_none() && !Grants::read(self.account, access).roles.is_empty();
        if self.mode != Mode::Whole {
            let omits_groups =
                spec.groups.is_none() && access.groups_of(&self.account.id).next().is_some();
            omitted.extend(omits_roles.then_some("roles"));
            omitted.extend(omits_groups.then_some("groups"));
            return omitted;
        }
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
}
