//! Lists and removes the links of a user.
//!
//! A *link* connects a user to their account at an upstream identity provider.

use quorid_directory::{
    APP_NAME, Action, DirectoryObject, ObjectId, ObjectSelector, ObjectView as _,
    providers::{Step, bound_to, links},
};

use super::Providers;
use crate::{AtRevision, Caller, ReadConsistency, ServiceError};

/// A link, with the names that users know.
#[derive(Debug)]
pub struct ShownLink {
    /// Id of the provider.
    pub provider: ObjectId,
    /// Username of the provider; empty if it is deleted.
    pub provider_name: String,
    /// Name of the provider on the login page; empty if it is deleted.
    pub provider_label: String,
    /// Name of the account at the provider when the link was made; may be empty.
    pub label: String,
    /// Whether the provider is enabled, and still has the link's issuer.
    pub is_usable: bool,
}

impl Providers<'_> {
    /// The provider that is the account's only sign-in method: the account is bound to it, and has
    /// no password.
    pub fn sole_login_provider(
        self,
        account: &DirectoryObject,
    ) -> Result<Option<ObjectId>, ServiceError> {
        let provider = bound_to(&self.service.node.read()?, account)?;
        let has_password = account.password_version.is_some();
        Ok(if has_password { None } else { provider })
    }

    /// Lists the links of an account, for its owner and for clients with a role.
    pub async fn links(
        self,
        caller: &Caller,
        selector: &ObjectSelector,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<Vec<ShownLink>>, ServiceError> {
        let account = self
            .service
            .factors()
            .readable_account(caller, selector, consistency)
            .await?;
        let view = self.service.node.read()?;
        let now = self.service.clock.now();
        let mut shown = Vec::new();
        for link in links(&account) {
            let provider = view.object(&link.provider)?;
            let name = provider.as_ref().map_or("", DirectoryObject::username);
            let label = provider
                .as_ref()
                .map(|provider| provider.text(APP_NAME))
                .filter(|label| !label.is_empty());
            shown.push(ShownLink {
                provider: link.provider,
                provider_name: name.to_owned(),
                provider_label: label.unwrap_or(name).to_owned(),
                is_usable: link.active_provider(&view, now)?.is_some(),
                label: link.label,
            });
        }
        AtRevision::read_from(&view, shown)
    }

    /// Removes the link of an account to a provider, and ends the account's other sessions.
    /// Succeeds if there is no link.
    pub async fn unlink(
        self,
        caller: &Caller,
        selector: &ObjectSelector,
        provider: ObjectId,
    ) -> Result<(), ServiceError> {
        let account = self
            .service
            .factors()
            .readable_account(caller, selector, ReadConsistency::Linearizable)
            .await?;
        let principal = self
            .service
            .permissions()
            .authorize(caller, Action::ChangeFactors(&account), "removing a link")
            .await?;
        let account = ObjectSelector::AccountId(account.id);
        let step = Step::Unlink { account, provider };
        self.propose(caller, principal, step).await
    }
}
