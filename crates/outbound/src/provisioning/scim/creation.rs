//! Creates users and groups without taking over an existing account.
//!
//! Some targets answer a `POST` by updating the user who has that name or address. So none is sent
//! while an account is known to have either.
//!
//! A user's or group's *copy* is the stored record of what the target has for it. A *holder* is a
//! resource at the target that has the name or the address now. A *predecessor* is another user's
//! account that was last sent one of them. A *claim* is the name stored in the copy before a
//! `POST`, by which the new resource is recognized if the response is lost.

use std::collections::{BTreeSet, HashSet};

use http::StatusCode;
use quorid_directory::{
    ObjectId,
    provisioning::{CopyState, Feature, Observation, RemoteCopy, SentNames, Step},
};
use quorid_runtime::turns::{SEARCHES, turn};
use tokio::time::Instant;

use super::{
    PAGE,
    identity::{Desired, Error, bits, link_resource},
    lists::copy_change,
    remote::{Kind, invalid_response},
    resource::{Attribute, Edit, Resource, compose, digest, digests},
    round::Sender,
    search::{Filter, Listing, Lookup},
};
use crate::provisioning::{failure::Failure, worker::Stop};

/// Maximum number of users whose addresses are read, at a target that cannot search by address.
const INDEXED_MAX: usize = 10_000;
/// The address index is reused for this multiple of the time that it took to read.
const INDEX_LIFETIME: u32 = 10;

/// What a sender remembers in order to find the holder of a name or an address.
#[derive(Default)]
pub(super) struct Creations {
    /// Digests of the usernames and addresses that were sent, each with its user. `None` until the
    /// first creation.
    sent: Option<BTreeSet<(u64, ObjectId)>>,
    /// The email addresses in the target's list. `None` until that list is needed.
    listed: Option<AddressIndex>,
    /// Whether a new user was fetched again, to learn whether the target supports reads by id.
    has_read_back: bool,
}

/// The email addresses at a target that cannot search by address.
struct AddressIndex {
    digests: HashSet<u64>,
    expires_at: Instant,
}

/// Another user's account that was last sent the username or the address of a new user.
#[derive(PartialEq, Eq)]
struct Predecessor {
    /// The target's id of the account.
    id: String,
    /// Whether the account should be inactive.
    is_inactive: bool,
}

impl Creations {
    /// Records the username and email address that were sent for a user.
    pub(super) fn note(&mut self, user: ObjectId, copy: &RemoteCopy) {
        if let Some(sent) = &mut self.sent {
            sent.extend(sent_names(copy).map(|name| (name, user)));
        }
    }
}

impl Sender<'_> {
    /// Updates a resource with the same name if Quorid created it or may adopt it, and otherwise
    /// creates a new one.
    pub(super) async fn create_or_adopt(
        &mut self,
        desired: Desired<'_>,
        step: &Step,
        copy: &mut RemoteCopy,
    ) -> Result<(), Error> {
        let Desired { kind, name, .. } = desired;
        let names = desired.local_user.map(|local_user| SentNames {
            user_name: local_user.user_name.clone(),
            mail: local_user.mail.clone(),
        });
        // Search for an existing resource: under the name of an earlier claim, under the current
        // name, and by address.
        let mut namesakes = Vec::new();
        if !copy.claimed_name.is_empty() && copy.claimed_name != name {
            namesakes = self.remote.find_by_name(kind, &copy.claimed_name).await?;
        }
        let mut holders = self.remote.find_by_name(kind, name).await?;
        let mut predecessors = Vec::new();
        if let Some(names) = &names {
            if !names.mail.is_empty() && !names.mail.eq_ignore_ascii_case(name) {
                holders.extend(self.holders_of_address(&names.mail).await?);
            }
            predecessors = self.predecessors(desired.object, names).await?;
        }
        namesakes.extend(holders.iter().cloned());
        let is_name_free = namesakes.is_empty();
        // Use one of them if possible. Otherwise a user is not created while the `POST` could
        // overwrite a holder or a predecessor.
        if let Some(own) = self.own_or_adoptable(desired, namesakes, copy)? {
            let id = own.id.clone();
            return Ok(self.update_resource(desired, &id, Some(own), copy).await?);
        }
        if let Some(names) = &names {
            self.check_holders(desired.object, &holders, copy)?;
            self.check_predecessors(names, &predecessors, copy).await?;
        }
        // Store the claim before the `POST`, so that it survives a lost response or a failover.
        let had_claim = copy.claimed_name == name;
        self.claim(desired, is_name_free, step, copy).await?;
        let failure = match self.create(desired).await {
            // The target has returned an existing account instead of creating one.
            Ok((created, _))
                if predecessors.iter().any(|account| account.id == created.id)
                    || copy.other_ids.contains(&created.id) =>
            {
                let failure = self.undo_takeover(created, &predecessors, copy).await;
                return Err(failure.into());
            }
            Ok((created, values)) => {
                if let Some(names) = &names {
                    copy.record(Observation::Created(names));
                }
                return Ok(self.record_created(desired, created, &values, copy).await?);
            }
            Err(failure) => failure,
        };
        // Keep the claim after a conflict: it may be caused by our own earlier request that arrived
        // late.
        let may_be_own_conflict = had_claim && failure.is(StatusCode::CONFLICT);
        if failure.is_refusal() && !may_be_own_conflict {
            copy.claimed_name.clear();
        }
        if !failure.is(StatusCode::CONFLICT) {
            return Err(failure.into());
        }
        self.resolve_conflict(desired, names, failure, copy).await
    }

    /// Handles a 409 to a `POST`. For a user, whose `names` were sent, it searches again and
    /// updates an account that is the user's own or may be adopted. Otherwise returns `failure`.
    async fn resolve_conflict(
        &mut self,
        desired: Desired<'_>,
        names: Option<SentNames>,
        mut failure: Failure,
        copy: &mut RemoteCopy,
    ) -> Result<(), Error> {
        if let Some(names) = &names {
            copy.record(Observation::Conflict(names));
            let names: Vec<_> = names.iter().map(str::to_owned).collect();
            // The account may be newer than the searches before the `POST`. The last two arguments
            // say that no username is skipped, and that no match was seen before.
            let found = self.find_by_names(&names, "", false).await?;
            if let Some(user) = self.own_or_adoptable(desired, found.clone(), copy)? {
                let id = user.id.clone();
                return Ok(self.update_resource(desired, &id, Some(user), copy).await?);
            }
            self.record_holders(desired.object, &found, copy)?;
        }
        failure.text += self.advice();
        Err(failure.into())
    }

    /// Stores the claim in the replicated state, unless the name is in use or `externalId` will
    /// identify the resource.
    async fn claim(
        &mut self,
        desired: Desired<'_>,
        is_name_free: bool,
        step: &Step,
        copy: &mut RemoteCopy,
    ) -> Result<(), Stop> {
        let is_found_by_external_id = desired.kind == Kind::User
            && self.remote.keeps_external_id
            && !self.remote.is_lacking(Feature::ExternalIdFilter);
        // A name that is in use is not claimed: its holder would later be mistaken for the resource
        // that this request creates.
        if !is_name_free || is_found_by_external_id {
            copy.claimed_name.clear();
        } else if copy.claimed_name != desired.name {
            desired.name.clone_into(&mut copy.claimed_name);
            let unknown = RemoteCopy {
                state: CopyState::Unknown,
                retry_at: Some(self.worker.now()),
                ..copy.clone()
            };
            let change = copy_change(step.item, unknown);
            self.worker.report(vec![change]).await?;
        }
        Ok(())
    }

    /// Returns the new resource, and the values that it was sent with.
    async fn create(&mut self, desired: Desired<'_>) -> Result<(Resource, Vec<Edit>), Failure> {
        let kind = desired.kind;
        let mut values = desired.values(None);
        values.push(Attribute::ExternalId.to(desired.object));
        let mut created = self.remote.post(kind, compose(kind, &values)).await;
        if let Some(completed) = desired.with_family_name(&values, &created) {
            values = completed;
            created = self.remote.post(kind, compose(kind, &values)).await;
        }
        let created =
            Resource::new(created?).ok_or_else(|| invalid_response("has no usable id"))?;
        Ok((created, values))
    }

    /// Stores a resource that was just created.
    async fn record_created(
        &mut self,
        desired: Desired<'_>,
        created: Resource,
        values: &[Edit],
        copy: &mut RemoteCopy,
    ) -> Result<(), Failure> {
        link_resource(copy, &created.id, /* is_created */ true);
        let is_ignored = |edit: &&Edit| edit.value.is_empty() || created.contradicts(edit);
        copy.unmanaged_bits = bits(values.iter().filter(is_ignored));
        if desired.kind == Kind::Group {
            return Ok(());
        }
        copy.sent_digests = digests(values);
        self.remote.keeps_external_id |= created.belongs_to(desired.object);
        if let Some(index) = &mut self.creations.listed {
            index
                .digests
                .extend(created.addresses().map(|address| digest(&address)));
        }
        // Read one new user back, to learn whether the target supports reads by id. Otherwise a
        // later 404 would not prove that a user is gone.
        if !self.remote.shows_by_id && !self.creations.has_read_back {
            let filters = desired.filters();
            let read = self.remote.lookup(Kind::User, &created.id, &filters).await;
            self.creations.has_read_back = read.is_ok();
        }
        // Some targets return a user that they had deactivated earlier.
        if !created.is_active() {
            self.update_resource(desired, &created.id.clone(), Some(created), copy)
                .await?;
        }
        Ok(())
    }

    /// The target's users who have an email address. If the target cannot filter by address, its
    /// list of users is read once and cached for many creations.
    async fn holders_of_address(&mut self, address: &str) -> Result<Vec<Resource>, Failure> {
        let filter = Filter::Address(address);
        let is_fresh = |index: &AddressIndex| Instant::now() < index.expires_at;
        if !self.creations.listed.as_ref().is_some_and(is_fresh) {
            if let Some(found) = self.remote.search(Kind::User, filter).await? {
                return Ok(found);
            }
            // The target cannot search by address, so build the index from its list of users.
            let started = Instant::now();
            let mut listing = Listing::new(Kind::User);
            let mut addresses = HashSet::new();
            let mut count = 0;
            while !listing.is_done && count < INDEXED_MAX {
                let page = listing.next(&mut self.remote).await?;
                count += page.len();
                let new_addresses = page.iter().flat_map(Resource::addresses);
                addresses.extend(new_addresses.map(|address| digest(&address)));
            }
            let expires_at = Instant::now() + started.elapsed() * INDEX_LIFETIME;
            self.creations.listed = Some(AddressIndex {
                digests: addresses,
                expires_at,
            });
        }
        // The index has only digests, so on a match the list is read again to get the users.
        let index = self.creations.listed.as_ref();
        if index.is_some_and(|index| index.digests.contains(&digest(address))) {
            self.remote.filter_list(&[filter]).await
        } else {
            Ok(Vec::new())
        }
    }

    /// Fails if accounts have the user's name or address. They are recorded in `copy`, so that a
    /// later deprovisioning does not overlook them.
    fn check_holders(
        &self,
        user: ObjectId,
        holders: &[Resource],
        copy: &mut RemoteCopy,
    ) -> Result<(), Error> {
        self.record_holders(user, holders, copy)?;
        let Some(holder) = holders.first() else {
            return Ok(());
        };
        let why = format!(
            "its user `{}` already has this username or email address{}",
            holder.label(),
            self.advice()
        );
        Err(Failure::object(why).into())
    }

    /// Records in `copy` the names of all holders, and the state of those that do not belong to
    /// another local user.
    fn record_holders(
        &self,
        user: ObjectId,
        holders: &[Resource],
        copy: &mut RemoteCopy,
    ) -> Result<(), Stop> {
        for holder in holders {
            copy.record(Observation::Names(&holder.names()));
            if !self.belongs_to_other(user, holder)? {
                copy.record(holder.observation());
            }
        }
        Ok(())
    }

    /// Other users' accounts that were last sent one of these names. They are found in the stored
    /// copies, because a target may hide them from searches.
    async fn predecessors(
        &mut self,
        user: ObjectId,
        names: &SentNames,
    ) -> Result<Vec<Predecessor>, Stop> {
        let sent = match self.creations.sent.take() {
            Some(sent) => sent,
            None => self.read_sent_names().await?,
        };
        let sent = self.creations.sent.insert(sent);
        let view = self.worker.view()?;
        let mut accounts = Vec::new();
        for name in names.iter().map(digest) {
            // `sent` is ordered by digest, and still has names that a user no longer uses. So each
            // match is checked against the user's copy.
            let from_name = sent.range((name, ObjectId::from_bytes([0; 16]))..);
            for (_, other) in from_name.take_while(|(other_name, _)| *other_name == name) {
                let copy = view.copy(other)?.filter(|copy| {
                    *other != user
                        && !copy.id.is_empty()
                        && sent_names(copy).any(|last_sent| last_sent == name)
                });
                accounts.extend(copy.map(|copy| Predecessor {
                    is_inactive: copy.state == CopyState::Inactive,
                    id: copy.id,
                }));
            }
        }
        accounts.dedup();
        Ok(accounts)
    }

    async fn read_sent_names(&self) -> Result<BTreeSet<(u64, ObjectId)>, Stop> {
        let mut sent = BTreeSet::new();
        let mut after = None;
        loop {
            turn(&SEARCHES, None).await;
            let view = self.worker.view()?;
            let users = view.objects(/* includes_uncopied */ false, after, PAGE)?;
            for user in &users {
                let copy = view.copy(user)?.unwrap_or_default();
                sent.extend(sent_names(&copy).map(|name| (name, *user)));
            }
            after = users.last().copied();
            if after.is_none() {
                return Ok(sent);
            }
        }
    }

    /// Fails unless each predecessor is gone, or is seen to have other names by now.
    async fn check_predecessors(
        &mut self,
        names: &SentNames,
        predecessors: &[Predecessor],
        copy: &RemoteCopy,
    ) -> Result<(), Failure> {
        for Predecessor { id, .. } in predecessors {
            let has_names = match self.remote.locate(id, &[]).await? {
                Lookup::Found(user) => names
                    .iter()
                    .any(|name| Filter::Name(name).matches(Kind::User, &user)),
                // An earlier create request has reactivated this account.
                Lookup::Absent => copy.other_ids.contains(id),
                // Without proof, assume that it still has the name.
                Lookup::Unreadable => true,
            };
            if has_names {
                let why = "another user's account in the app has this username or email address; change or delete \
                    that account, or purge that user";
                return Err(Failure::object(why));
            }
        }
        Ok(())
    }

    /// Deactivates the account that a create request has reactivated, unless it belongs to an
    /// active user. Returns the failure to report.
    async fn undo_takeover(
        &mut self,
        account: Resource,
        predecessors: &[Predecessor],
        copy: &mut RemoteCopy,
    ) -> Failure {
        let id = account.id.clone();
        copy.claimed_name.clear();
        copy.record(Observation::Unlisted(&id));
        let has_active_owner = predecessors
            .iter()
            .any(|other| other.id == id && !other.is_inactive);
        if !has_active_owner && let Err(failure) = self.deactivate(&id, Some(account), &[]).await {
            return failure;
        }
        let why = "it responded to the create request with another user's account; check that account in the app";
        Failure::object(why)
    }

    /// A hint on how to resolve a conflict of names, to append to the failure's text.
    fn advice(&self) -> &'static str {
        if self.remote.options.adopts_existing {
            "; a match that is inactive or belongs to someone else is not adopted, so rename or delete it in the app"
        } else {
            "; to adopt the existing entry with this name, set scim_adopts; this works only if a search in the app \
             finds the entry"
        }
    }
}

/// The digests of the username and the address that a user's account was last sent.
fn sent_names(copy: &RemoteCopy) -> impl Iterator<Item = u64> {
    let names = [Attribute::UserName, Attribute::Email].into_iter();
    let names = names.filter_map(|attribute| copy.sent_digests.get(attribute as usize).copied());
    names.filter(|name| *name != 0)
}
