//! Requirements that apps, groups and roles set for the logins of users.

use crate::{
    engine::view::ObjectView,
    model::{
        id::ObjectId,
        object::{DirectoryObject, ObjectKind, SearchKey},
        schema::{AttributeNumber, NEEDS_FRESH_LOGIN, NEEDS_SECOND_FACTOR, SECOND_FACTORS},
    },
    permissions::{has_role, is_member_of_any},
    site::settings::DirectorySetting,
};

/// Condition that an app, a group or all roles can set for logins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginRequirement {
    /// A password alone is not enough for a login.
    SecondFactor,
    /// Re-authentication: access to an app needs a recent login, for which remembered devices do
    /// not count.
    FreshLogin,
}

impl LoginRequirement {
    /// All requirements for logins.
    pub const ALL: [Self; 2] = [Self::SecondFactor, Self::FreshLogin];

    /// Whether this app or group sets the requirement.
    pub fn is_set_by(self, object: &DirectoryObject) -> bool {
        object.is_set(self.attribute())
    }

    /// Whether the requirement applies to an account: by the setting for everybody, through one of
    /// its groups, or because it has a role. Services have no second factors, so no requirement
    /// applies to them.
    pub fn applies_to<O: ObjectView>(
        self,
        objects: &O,
        account: &ObjectId,
    ) -> Result<bool, O::Error> {
        // This finds the apps that set the requirement too, but they have no members.
        let groups = objects.indexed(&SearchKey::for_text(self.attribute(), "true"))?;
        let is_for_everybody = match self.setting_for_everybody() {
            Some(setting) => objects.setting(setting)? != 0,
            None => false,
        };
        let is_required = is_for_everybody
            || (!groups.is_empty() && is_member_of_any(objects, account, groups)?)
            || self.applies_by_role(objects, account)?;
        let is_user = |object: DirectoryObject| object.kind == ObjectKind::User;
        Ok(is_required && objects.object(account)?.is_some_and(is_user))
    }

    fn applies_by_role<O: ObjectView>(
        self,
        objects: &O,
        account: &ObjectId,
    ) -> Result<bool, O::Error> {
        let setting = self.setting_for_roles();
        if objects.setting(setting)? == 0 || !has_role(objects, account)? {
            return Ok(false);
        }
        // Without single sign-on, nobody could meet the requirement, so the setting's default
        // does not count: only a value that an admin has stored does.
        Ok(objects.has_sso()? || objects.stored_setting(setting)?.is_some())
    }

    /// Whether the requirement holds when this user opens this app.
    pub fn applies_at_app<O: ObjectView>(
        self,
        objects: &O,
        account: &ObjectId,
        app: &DirectoryObject,
    ) -> Result<bool, O::Error> {
        Ok(self.is_set_by(app) || self.applies_to(objects, account)?)
    }

    /// The attribute by which an app or a group sets the requirement.
    pub const fn attribute(self) -> AttributeNumber {
        match self {
            Self::SecondFactor => NEEDS_SECOND_FACTOR,
            Self::FreshLogin => NEEDS_FRESH_LOGIN,
        }
    }

    /// The setting that applies the requirement to every user, if there is one.
    pub const fn setting_for_everybody(self) -> Option<DirectorySetting> {
        match self {
            Self::SecondFactor => Some(DirectorySetting::EverybodyNeedsSecondFactor),
            Self::FreshLogin => None,
        }
    }

    /// The setting that applies the requirement to every user with a role.
    pub const fn setting_for_roles(self) -> DirectorySetting {
        match self {
            Self::SecondFactor => DirectorySetting::RolesNeedSecondFactor,
            Self::FreshLogin => DirectorySetting::RolesNeedFreshLogin,
        }
    }
}

/// Whether an account has a passkey or an authenticator app. Then every login in a browser asks for
/// a second factor.
pub fn has_second_factor(account: &DirectoryObject) -> bool {
    account.has(SECOND_FACTORS)
}
