//! Deactivates the accounts of a user who has left, and deletes the resources of purged objects.
//!
//! `copy` is Quorid's stored record of the object at the target, including all accounts that were
//! ever found for a user.

use http::{Method, StatusCode};
use quorid_directory::{
    ObjectId,
    provisioning::{CopyState, Observation, RemoteCopy, SentNames},
};

use super::{
    forms::Update,
    identity::{Error, is_claimed, link_resource},
    remote::Kind,
    resource::{Attribute, Resource},
    round::Sender,
    search::{Filter, Lookup},
};
use crate::provisioning::failure::{Blame, Failure};

impl Sender<'_> {
    /// Deactivates the accounts that Quorid created for a user, and records the user's other
    /// accounts in `copy`. Fails while one of the others is active, or cannot be seen. With
    /// `adopts`, an active account with one of `names` is deactivated too. `is_repetition` means
    /// that the item is sent again, in case an earlier request arrived late.
    pub(super) async fn deprovision(
        &mut self,
        object: ObjectId,
        names: &[String],
        adopts: bool,
        copy: &mut RemoteCopy,
        is_repetition: bool,
    ) -> Result<(), Error> {
        // Also search for the names under which a creation was rejected as a conflict.
        let mut search_names = names.to_vec();
        for name in copy.conflicts.iter().flat_map(SentNames::iter) {
            if !search_names.iter().any(|known| known == name) {
                search_names.push(name.to_owned());
            }
        }
        let mut filters = vec![Filter::ExternalId(object)];
        filters.extend(search_names.iter().map(|name| Filter::Name(name)));
        // Deactivate the known account first, so that a failing search cannot delay that.
        let stored_user_name = self.deactivate_stored(object, copy, &filters).await?;
        let is_stored_deactivated = stored_user_name.is_some();
        // Search for other accounts: by `externalId`, by the name in a creation whose outcome is
        // unknown (`claimed_name`), and by the user's names.
        let mut found = Vec::new();
        if !is_stored_deactivated || is_repetition {
            found = self.find_by_external_id(Kind::User, object).await?;
        }
        if !copy.claimed_name.is_empty() {
            found.extend(
                self.remote
                    .find_by_name(Kind::User, &copy.claimed_name)
                    .await?,
            );
        }
        let known_ids = copy.other_accounts();
        let stored_user_name = stored_user_name.unwrap_or_default();
        let is_expected = !known_ids.is_empty();
        let namesakes = self.find_by_names(&search_names, &stored_user_name, is_expected);
        found.extend(namesakes.await?);
        // The target has reported a conflict without showing the account, so read its whole list.
        if copy.has_conflict {
            found.extend(self.remote.filter_list(&filters).await?);
        }
        // An account that was found earlier, but not now, must be proved to be gone.
        let mut has_unreadable_account = false;
        for id in &known_ids {
            if found.iter().any(|user| user.id == *id) {
                continue;
            }
            match self.remote.locate(id, &filters).await? {
                Lookup::Found(user) => found.push(user),
                Lookup::Absent => copy.record(Observation::Closed(id)),
                Lookup::Unreadable => has_unreadable_account = true,
            }
        }
        found.sort_by(|one, other| one.id.cmp(&other.id));
        found.dedup_by(|one, other| one.id == other.id);
        // The account with the stored id needs no second deactivation.
        found.retain(|user| user.id != copy.id || !is_stored_deactivated);
        // Deactivate the accounts that Quorid created or may adopt, and only record the others.
        let mut still_active = None;
        for user in found {
            copy.record(Observation::Names(&user.names()));
            if self.belongs_to_other(object, &user)? {
                copy.record(Observation::Reassigned(&user.id));
                continue;
            }
            let has_same_name = names.iter().any(|name| user.has_name(Kind::User, name));
            let is_adopted = adopts && user.is_active() && has_same_name;
            let is_created =
                user.id == copy.id || user.belongs_to(object) || matches_claim(&user, names, copy);
            if is_created || is_adopted {
                let id = user.id.clone();
                if copy.id.is_empty() {
                    link_resource(copy, &id, is_created);
                }
                self.deactivate(&id, Some(user), &filters).await?;
                copy.record(Observation::Closed(&id));
            } else {
                copy.record(user.observation());
                if user.is_active() {
                    still_active = Some(user);
                }
            }
        }
        match still_active {
            Some(user) => Err(still_active_error(&user, names).into()),
            None if has_unreadable_account => Err(unconfirmed_error().into()),
            None => Ok(()),
        }
    }

    /// Deactivates the user with the stored id. Returns its username, which is empty if the user
    /// cannot be read, or `None` if there is no such user.
    async fn deactivate_stored(
        &mut self,
        object: ObjectId,
        copy: &mut RemoteCopy,
        filters: &[Filter<'_>],
    ) -> Result<Option<String>, Error> {
        if copy.id.is_empty() {
            return Ok(None);
        }
        let current = match self.remote.lookup(Kind::User, &copy.id, filters).await {
            Ok(Lookup::Absent) => return Ok(None),
            Ok(Lookup::Found(user)) if self.is_reassigned(Kind::User, object, &user)? => {
                copy.record(Observation::Reassigned(&user.id));
                return Ok(None);
            }
            Ok(Lookup::Found(user)) => Some(user),
            Ok(Lookup::Unreadable) => None,
            // Deactivate the user even if reading it failed.
            Err(failure) if failure.status.is_some() && failure.blame != Blame::Target => None,
            Err(failure) => return Err(failure.into()),
        };
        let name = current.as_ref().map(|user| user.get(Attribute::UserName));
        match self.deactivate(&copy.id, current, filters).await {
            // The 404 may be about the method, so only the list can prove that the user is gone.
            Err(failure) if failure.is(StatusCode::NOT_FOUND) && name.is_none() => {
                match self.remote.find_in_list(&copy.id).await? {
                    Lookup::Absent => Ok(None),
                    Lookup::Found(_) => Err(failure.into()),
                    Lookup::Unreadable => Err(unconfirmed_error().into()),
                }
            }
            deactivated => Ok(deactivated.map(|()| Some(name.unwrap_or_default()))?),
        }
    }

    pub(super) async fn deactivate(
        &mut self,
        id: &str,
        current: Option<Resource>,
        filters: &[Filter<'_>],
    ) -> Result<(), Failure> {
        let update = Update {
            kind: Kind::User,
            id,
            current,
            values: &[Attribute::Active.to(false)],
            unmanaged_bits: 0,
            filters,
        };
        self.remote.update(update).await.map(drop)
    }

    /// Deletes the resources of an object that was purged.
    pub(super) async fn delete(
        &mut self,
        object: ObjectId,
        copy: &RemoteCopy,
    ) -> Result<(), Error> {
        let kind = if copy.is_group {
            Kind::Group
        } else {
            Kind::User
        };
        // Unless the copy is confirmed, the target may have a resource whose id was never stored.
        let mut ids = vec![copy.id.clone()];
        if copy.id.is_empty() || copy.state == CopyState::Unknown || copy.retry_at.is_some() {
            let by_external_id = self.find_by_external_id(kind, object).await?;
            ids.extend(by_external_id.into_iter().map(|resource| resource.id));
            ids.dedup();
        }
        for id in ids.iter().filter(|id| !id.is_empty()) {
            if let Lookup::Found(resource) = self.remote.lookup(kind, id, &[]).await?
                && self.is_reassigned(kind, object, &resource)?
            {
                continue;
            }
            let path = kind.location(id);
            let Err(failure) = self.remote.request(Method::DELETE, &path, None).await else {
                continue;
            };
            if !failure.is(StatusCode::NOT_FOUND) {
                return Err(failure.into());
            }
            // A 404 may be about the method, so it is success only if the resource is not found.
            let filters = [Filter::ExternalId(object)];
            if let Lookup::Found(_) = self.remote.lookup(kind, id, &filters).await? {
                return Err(failure.into());
            }
        }
        Ok(())
    }
}

/// Whether `user` looks like the result of a creation whose outcome is unknown: it has the claimed
/// name, and no email address that is not among the local user's `names`.
fn matches_claim(user: &Resource, names: &[String], copy: &RemoteCopy) -> bool {
    let is_own = |address: String| names.iter().any(|name| name.eq_ignore_ascii_case(&address));
    is_claimed(Kind::User, user, copy) && user.addresses().all(is_own)
}

fn still_active_error(user: &Resource, names: &[String]) -> Failure {
    let description = if names.iter().any(|name| user.has_name(Kind::User, name)) {
        "with this name".to_owned()
    } else if names.iter().any(|name| user.has_address(name)) {
        format!("`{}` with this email address", user.label())
    } else {
        format!(
            "`{}`, found under a previous name or email address,",
            user.label()
        )
    };
    let why = format!(
        "it has an active user {description} that Quorid did not provision; deactivate that user in the app"
    );
    Failure::object(why)
}

fn unconfirmed_error() -> Failure {
    let why = "it had an account for this user, but neither shows the account nor confirms that it is gone; check in \
        the app";
    Failure::object(why)
}
