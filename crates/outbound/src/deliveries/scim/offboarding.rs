//! Deactivates the users of a person who has left, and deletes the resources of what was purged.

use http::{Method, StatusCode};
use quorid_directory::{
    ObjectId,
    provisioning::{CopyState, Feature, RemoteCopy},
};

use super::{
    forms::Update,
    identity::{Error, is_claimed, take_over},
    remote::Kind,
    resource::{Attribute, Resource},
    round::Sender,
    search::{Filter, Lookup},
};
use crate::deliveries::failure::{Blame, Failure};

impl Sender<'_> {
    /// Deactivates a person's users, and succeeds only if the receiver shows no active one with her id, name or address.
    pub(super) async fn shut_out(
        &mut self,
        object: ObjectId,
        names: &[String],
        adopts: bool,
        copy: &mut RemoteCopy,
        is_repetition: bool,
    ) -> Result<(), Error> {
        let mut filters = vec![Filter::ExternalId(object)];
        filters.extend(names.iter().map(|name| Filter::Name(name)));
        let own_name = self.deactivate_stored(object, copy, &filters).await?;
        let mut found = Vec::new();
        if own_name.is_none() || is_repetition {
            found = self.marked(Kind::User, object).await?;
        }
        if !copy.claim.is_empty() {
            found.extend(self.remote.named(Kind::User, &copy.claim).await?);
        }
        let is_deactivated = own_name.is_some();
        let has_namesake = !copy.namesake.is_empty();
        found.extend(
            self.by_names(names, &own_name.unwrap_or_default(), has_namesake)
                .await?,
        );
        if has_namesake
            && let Lookup::Found(user) = self
                .remote
                .lookup(Kind::User, &copy.namesake, &filters)
                .await?
            && filters
                .iter()
                .any(|filter| filter.matches(Kind::User, &user))
        {
            found.push(user);
        }
        if copy.has_conflict && found.is_empty() {
            found = self.remote.scan(Kind::User, &filters).await?;
        }
        found.sort_by(|one, other| one.id.cmp(&other.id));
        found.dedup_by(|one, other| one.id == other.id);
        found.retain(|user| user.id != copy.id || !is_deactivated);
        let mut remaining = None;
        for user in found {
            if self.is_of_other(object, &user)? {
                continue;
            }
            let has_her_name = names.iter().any(|name| user.has_name(Kind::User, name));
            let is_adopted = adopts && user.is_active() && has_her_name;
            let is_created = user.id == copy.id
                || user.is_of(object)
                || is_claimed(Kind::User, &user, copy)
                    && user
                        .addresses()
                        .all(|shown| names.iter().any(|name| name.eq_ignore_ascii_case(&shown)));
            if is_created || is_adopted {
                if copy.id.is_empty() {
                    take_over(copy, &user.id, is_created);
                }
                self.deactivate(&user.id.clone(), Some(user), &filters)
                    .await?;
            } else if user.is_active() {
                remaining = Some((user, has_her_name));
            }
        }
        let Some((user, has_her_name)) = remaining else {
            copy.has_conflict = false;
            copy.namesake.clear();
            return Ok(());
        };
        let why = if has_her_name {
            "it has an active user of this name that it did not get from here; deactivate that one there".to_owned()
        } else {
            let name = String::from_iter(
                crate::one_line(&user.get(Attribute::UserName))
                    .chars()
                    .take(64),
            );
            format!(
                "it has an active user `{name}` with this address that it did not get from here; deactivate that one there"
            )
        };
        copy.namesake = user.id;
        Err(Failure::new(Blame::Object, why).into())
    }

    /// Deactivates the user with the stored id. Returns its user name, which may be unknown, or `None` if there is no such user.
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
                copy.id.clear();
                return Ok(None);
            }
            Ok(Lookup::Found(user)) => Some(user),
            Ok(Lookup::Unreadable) => None,
            // That the user cannot be read must not keep it active.
            Err(failure) if failure.status.is_some() && failure.blame != Blame::Receiver => None,
            Err(failure) => return Err(failure.into()),
        };
        let name = current.as_ref().map(|user| user.get(Attribute::UserName));
        match self.deactivate(&copy.id, current, filters).await {
            // A receiver that cannot show a user by its id can only say this way that it has none.
            Err(failure)
                if failure.is(StatusCode::NOT_FOUND)
                    && name.is_none()
                    && !self.remote.proven.contains(Feature::Read) =>
            {
                self.remote.probe(Kind::User).await?;
                Ok(None)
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
            unowned: 0,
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
        let mut ids = vec![copy.id.clone()];
        if copy.id.is_empty() || copy.state == CopyState::Unknown || copy.due.is_some() {
            ids.extend(
                self.marked(kind, object)
                    .await?
                    .into_iter()
                    .map(|resource| resource.id),
            );
            ids.dedup();
        }
        for id in ids.iter().filter(|id| !id.is_empty()) {
            if let Lookup::Found(resource) = self.remote.lookup(kind, id, &[]).await?
                && self.is_reassigned(kind, object, &resource)?
            {
                continue;
            }
            if let Err(failure) = self
                .remote
                .request(Method::DELETE, &kind.location(id), None)
                .await
                && (!failure.is(StatusCode::NOT_FOUND)
                    || matches!(
                        self.remote
                            .lookup(kind, id, &[Filter::ExternalId(object)])
                            .await?,
                        Lookup::Found(_)
                    ))
            {
                return Err(failure.into());
            }
        }
        Ok(())
    }
}
