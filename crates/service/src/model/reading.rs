//! Read access to the directory for interfaces with their own search languages, such as LDAP and
//! SCIM.
//!
//! A search runs in short *steps*. Before a step, it usually waits for its *turn* in the queue
//! `SEARCHES`: each thread runs one step at a time, and serves small requests in between.

mod list_positions;
mod members;
mod slow_searches;

use std::{borrow::Cow, sync::Arc, time::Duration};

use quorid_directory::{
    AttributeNumber, AttributeValue, ChangeAuthor, ClientAddress, DirectoryObject, FeatureLevel,
    GROUP_NAME, LOGIN_NAME, ObjectId, ObjectKind, ObjectSelector, ObjectView as _, Revision,
    Schema, SearchFilter, StateView as _, Time, referenced_account,
};
use quorid_runtime::{
    source::SourceAddress,
    turns::{PAGES, SEARCHES, turn},
};
use quorid_state::{ReadView, SearchCandidateSource, SearchPageLimits};
use quorid_storage::Fault;
use tokio::time::Instant;

pub use self::members::GroupMemberCursor;
use self::slow_searches::MISSES_MAX;
pub(crate) use self::{list_positions::RecentListPositions, slow_searches::SlowSearches};
use crate::{
    AtRevision, Caller, ListPage, Objects, ReadConsistency, SCAN_STEP_MAX, ServiceError,
    VisibleObject, permissions::visibility::Visibility,
};

/// Maximum size of the objects that one step of a search returns, in bytes as stored. These objects
/// are kept in memory until the client has read them.
const FOUND_BYTES_MAX: usize = 32 * 1024;
/// Maximum number of objects that one step of a search returns. After the step, each object is
/// converted for the client.
const FOUND_MAX: usize = 32;
/// Number of objects that a search reads in its first step. If the search can use an index, this
/// step does not wait for other searches.
const FIRST_STEP_OBJECTS: usize = 16;
/// Number of accounts that a search in the order of usernames reads in one step.
const NAMES_AT_ONCE: usize = 64;
/// Target duration of one step of a search. A concurrent look-up of a single object may be delayed
/// by two such steps: one when its request arrives, and one after its read barrier.
const STEP_DURATION: Duration = Duration::from_micros(250);
/// Maximum duration of processing search results before the thread is yielded to other tasks.
const YIELD_AFTER: Duration = Duration::from_micros(100);

/// Maximum size of the objects that a search reads in one step, in bytes as stored.
const SCAN_BYTES_MAX: usize = 512 * 1024;
/// Maximum number of search steps for one page of accounts. Together they return at most 1 MiB as
/// stored, which fits into one message.
const PAGE_STEPS_MAX: usize = 32;

/// Maximum number of objects that a search by a prefix compares with its filter.
const PREFIX_CANDIDATES_MAX: usize = 512;

/// Number of object ids above which a search counts as long, because it needs much memory.
const IDS_MAX: usize = 1_000;

/// Read transaction at one revision of the directory, reduced to the data that the client may see.
#[derive(Clone)]
pub struct Reader {
    pub(crate) view: ReadView,
    pub(crate) visibility: Visibility,
    revision: Revision,
    now: Time,
    /// Network address of the client, by which clients take turns.
    source: Option<SourceAddress>,
    address: ClientAddress,
    positions: Arc<RecentListPositions>,
    slow_searches: Arc<SlowSearches>,
}

/// Group that contains a given account or group.
#[derive(Debug)]
pub struct ParentGroup {
    /// Object id of the group that contains the member.
    pub id: ObjectId,
    /// Name of the group that contains the member.
    pub name: String,
    /// Whether the group contains the member directly, not only through another group.
    pub is_direct: bool,
}

/// Position in a list of accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AccountCursor {
    /// Id after which the next page starts.
    pub after: ObjectId,
    /// Whether the filter can match other users only by an attribute that is hidden from the
    /// client, and no page has had an account so far. If that still holds on the last page, the
    /// client gets an error instead of an empty result.
    pub is_blind: bool,
}

/// Running search of the directory. It returns objects sorted by id.
#[derive(Debug)]
pub struct RunningDirectorySearch {
    filter: SearchFilter,
    /// The candidates: objects that the search reads and compares with `filter`.
    source: SearchCandidateSource,
    /// Id after which the next step continues.
    after: Option<ObjectId>,
    /// Number of objects that the search reads in the next step. The number is adjusted so that a
    /// step takes about [`STEP_DURATION`], however expensive the filter is.
    step_size: usize,
    examined: usize,
    /// Number of examined objects that did not match.
    misses: usize,
    has_begun: bool,
    has_ended: bool,
}

impl Objects<'_> {
    /// Returns read access to the directory for a client, after authorizing the client.
    pub async fn reader(
        self,
        caller: &Caller,
        consistency: ReadConsistency,
    ) -> Result<Reader, ServiceError> {
        let (view, visibility) = self.service.authorize_reader(caller, consistency).await?;
        let revision = view.revision()?;
        Ok(Reader {
            view,
            visibility,
            revision,
            now: self.service.clock.now(),
            source: caller.source(),
            address: caller.address.clone(),
            positions: Arc::clone(&self.state.list_positions),
            slow_searches: Arc::clone(&self.state.slow_searches),
        })
    }

    /// Returns a page of accounts that follow `cursor`, with at most `limit` accounts.
    ///
    /// The page has only accounts of the given kinds that match the filter. It may have fewer
    /// accounts than `limit` although more follow. `convert` converts each account for the client,
    /// while other searches wait.
    ///
    /// A search that needs a hidden attribute fails on its last page if no page had an account.
    pub async fn list<A>(
        self,
        caller: &Caller,
        (cursor, limit): (Option<AccountCursor>, usize),
        kinds: &'static [ObjectKind],
        filter: Option<SearchFilter>,
        consistency: ReadConsistency,
        convert: impl Fn(&VisibleObject) -> A,
    ) -> Result<AtRevision<ListPage<A, AccountCursor>>, ServiceError> {
        let reader = self.reader(caller, consistency).await?;
        let mut conditions = vec![SearchFilter::Kinds(kinds)];
        conditions.extend(filter);
        let filter = SearchFilter::And(conditions);
        // `denial` is set if the filter needs an attribute that is hidden from the client. It is
        // returned only if the whole search finds nothing.
        let denial = reader.visibility.denial(&reader.view, &filter)?;
        let after = cursor.map(|cursor| cursor.after);
        let mut search = reader.search(filter, after).await?;
        // A page needs much memory, so each thread builds only one expensive page at a time: the
        // one that holds the permit of `page_queue`. A page turns out to be expensive either here
        // or at its second step. Admins skip this queue.
        let page_queue = PAGES.with(Arc::clone);
        let is_admin = caller.admin.is_some();
        let mut page_permit = None;
        if search.is_long() && !is_admin {
            // While this request waits for the searches of other clients, it does not hold the
            // object ids of its own search, to save memory.
            let filter = search.into_filter();
            page_permit = Some(page_queue.turn(reader.source).await);
            search = reader.search(filter, after).await?;
        }
        let mut accounts = Vec::new();
        for step in 0..PAGE_STEPS_MAX {
            if search.has_ended() || accounts.len() == limit {
                break;
            }
            // A page of only a few accounts stays cheap, however many steps it takes.
            let is_expensive = step == 1 && limit > FIRST_STEP_OBJECTS;
            if is_expensive && !is_admin && page_permit.is_none() {
                page_permit = Some(page_queue.turn(reader.source).await);
            }
            let found = reader.next(&mut search, limit - accounts.len()).await?;
            let mut resumed_at = Instant::now();
            for account in found {
                let account = reader.visibility.show(account);
                accounts.push(convert(&account.with_references(&reader.view)?));
                reader.yield_after_long_work(&mut resumed_at).await;
            }
        }
        // A first page that is not full suggests a scan that rarely matches.
        if cursor.is_none() && accounts.len() < limit {
            reader.report_if_pages_are_slow(&search)?;
        }
        if accounts.len() > FIRST_STEP_OBJECTS {
            // Encoding a page of accounts takes about as long as a search step, so the request
            // waits in the queue of searches again.
            reader.wait_for_turn().await;
        }
        // `is_blind` carries over from page to page that the search needs a hidden attribute and
        // has found nothing so far.
        let was_blind = cursor.is_none_or(|cursor| cursor.is_blind);
        let is_blind = denial.is_some() && was_blind && accounts.is_empty();
        if let Some(denial) = denial
            && is_blind
            && search.has_ended()
        {
            return Err(denial.into());
        }
        let next = match search.after() {
            Some(after) if !search.has_ended() => Some(AccountCursor { after, is_blind }),
            _ => None,
        };
        Ok(AtRevision {
            value: ListPage {
                items: accounts,
                next,
            },
            revision: reader.revision,
        })
    }
}

impl Reader {
    /// Returns the revision of the directory that this transaction reads.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Returns the time by which the transaction decides whether an account may log in.
    #[must_use]
    pub fn now(&self) -> Time {
        self.now
    }

    /// Returns the attribute definitions of the directory.
    #[must_use]
    pub fn schema(&self) -> &Schema {
        self.view.schema()
    }

    /// Returns the feature level of the directory.
    pub fn level(&self) -> Result<FeatureLevel, ServiceError> {
        Ok(self.view.level()?)
    }

    /// Whether the account may log in now: it is not disabled, and the current time is within its
    /// period of validity.
    #[must_use]
    pub fn may_log_in(&self, account: &DirectoryObject) -> bool {
        account.may_log_in(self.now)
    }

    /// Whether the client may see this attribute of an object. If not, a missing value means
    /// nothing.
    #[must_use]
    pub fn shows(&self, object: &DirectoryObject, attribute: AttributeNumber) -> bool {
        self.visibility.shows_attribute(object, attribute)
    }

    /// Whether the client may see this attribute of all users.
    #[must_use]
    pub fn shows_of_users(&self, attribute: AttributeNumber) -> bool {
        self.visibility.shows_of_kind(ObjectKind::User, attribute)
    }

    /// Returns the day of an account's last login, if one is recorded and the client may see it.
    pub fn last_login(&self, account: &ObjectId) -> Result<Option<Time>, ServiceError> {
        Ok(self.visibility.last_login(&self.view, account)?)
    }

    /// Returns the id of the client's account, if hidden attributes depend on it.
    #[must_use]
    pub fn own_id(&self) -> Option<ObjectId> {
        self.visibility.own_id()
    }

    /// Whether the client may see groups that it is not in.
    #[must_use]
    pub fn shows_all_groups(&self) -> bool {
        self.visibility.groups().is_none()
    }

    /// Returns an account or group by its id or name, if it exists.
    pub fn find(&self, selector: &ObjectSelector) -> Result<Option<DirectoryObject>, ServiceError> {
        let found = self.visibility.find(&self.view, selector)?.ok();
        Ok(found.map(|object| self.visibility.redact(&object).into_owned()))
    }

    /// Returns a reference as it is stored: the id of the account that it names by username or id.
    /// `None` if there is no such account.
    pub fn resolve_reference(
        &self,
        value: &AttributeValue,
    ) -> Result<Option<AttributeValue>, ServiceError> {
        Ok(referenced_account(&self.view, value)?)
    }

    /// Returns the account or group with this id, if it exists.
    pub fn object(&self, id: &ObjectId) -> Result<Option<DirectoryObject>, ServiceError> {
        let found = self.visibility.object(&self.view, id)?;
        Ok(found.map(|object| self.visibility.redact(&object).into_owned()))
    }

    /// Starts a search that returns the objects after the id `after`. If the filter has a condition
    /// on group membership, the search first waits for its turn, because the group may have many
    /// members.
    pub async fn search(
        &self,
        filter: SearchFilter,
        after: Option<ObjectId>,
    ) -> Result<RunningDirectorySearch, ServiceError> {
        if has_member_condition(&filter) {
            self.wait_for_turn().await;
        }
        let mut filter = self
            .visibility
            .restrict(&self.view, filter)?
            .resolved(&self.view)?;
        let is_visible = |attribute| self.visibility.shows_all_values(attribute);
        Ok(RunningDirectorySearch {
            source: self.view.plan_search(&mut filter, &is_visible)?,
            filter,
            after,
            step_size: FIRST_STEP_OBJECTS,
            examined: 0,
            misses: 0,
            has_begun: false,
            has_ended: false,
        })
    }

    /// Returns the next results of a search, at most `limit`.
    ///
    /// The returned list may be empty although more results follow, until the search [has
    /// ended](RunningDirectorySearch::has_ended). Searches that read many objects take turns with
    /// each other.
    pub async fn next(
        &self,
        search: &mut RunningDirectorySearch,
        limit: usize,
    ) -> Result<Vec<DirectoryObject>, ServiceError> {
        // Only the first step of an indexed search runs without waiting for a turn.
        if search.has_begun || search.is_scan() {
            self.wait_for_turn().await;
        }
        search.has_begun = true;
        let started = Instant::now();
        let limits = SearchPageLimits {
            objects: limit.min(FOUND_MAX),
            bytes: FOUND_BYTES_MAX,
            objects_read: search.step_size,
            bytes_read: SCAN_BYTES_MAX,
        };
        let was_slow = search.misses >= MISSES_MAX;
        let count_and_match = |object: &DirectoryObject| {
            search.examined += 1;
            let is_match = self.matches(&search.filter, object)?;
            if !is_match {
                search.misses += 1;
            }
            Ok(is_match)
        };
        let found = self
            .view
            .objects(&search.source, search.after, limits, count_and_match);
        let (mut found, next) = found?;
        search.has_ended = next.is_none();
        search.after = next;
        // Report a slow search once, in the step in which it reaches the limit.
        if !was_slow && search.misses >= MISSES_MAX {
            self.report_slow(&search.filter)?;
        }
        search.adjust_step_size(started.elapsed());
        // `redact` returns a copy only if it has something to hide.
        for object in &mut found {
            if let Cow::Owned(redacted) = self.visibility.redact(object) {
                *object = redacted;
            }
        }
        Ok(found)
    }

    /// Like [`next`](Self::next) for accounts in the order of their usernames. `after` is the last
    /// name that was examined, and is updated.
    pub async fn next_by_username(
        &self,
        search: &mut RunningDirectorySearch,
        after: &mut String,
    ) -> Result<Vec<DirectoryObject>, ServiceError> {
        self.wait_for_turn().await;
        let names = self.view.usernames(after, NAMES_AT_ONCE)?;
        search.has_ended = names.len() < NAMES_AT_ONCE;
        search.examined += names.len();
        let mut found = Vec::new();
        for (name, id) in names {
            if let Some(account) = self.object(&id)?
                // The index may also list a former username, which must not list the account twice.
                && account.username() == name
                && search.filter.matches(&self.view, &account)?
            {
                found.push(account);
            }
            *after = name;
        }
        Ok(found)
    }

    /// Whether an object is visible, and its visible attributes match a resolved filter.
    fn matches(&self, filter: &SearchFilter, object: &DirectoryObject) -> Result<bool, Fault> {
        Ok(self.visibility.shows_object(object.kind, &object.id)
            && filter.matches(&self.view, &self.visibility.redact(object))?)
    }

    /// Lets other tasks run if processing search results has taken long. `resumed_at` is the time
    /// at which the processing started or was last resumed, and is updated. Returns true if other
    /// tasks could run.
    pub async fn yield_after_long_work(&self, resumed_at: &mut Instant) -> bool {
        let is_long = resumed_at.elapsed() > YIELD_AFTER;
        if is_long {
            self.wait_for_turn().await;
            *resumed_at = Instant::now();
        }
        is_long
    }

    /// Waits until it is this client's turn to search the directory. After that, the caller should
    /// read for a millisecond at most before it waits again.
    pub async fn wait_for_turn(&self) {
        turn(&SEARCHES, self.source).await;
    }

    /// Returns up to `limit` search results whose value of a unique or indexed attribute starts
    /// with a prefix. Uses the index, so the duration does not depend on the size of the directory.
    /// Finds nothing by an attribute that has hidden values. Only the filter of `search` is used.
    pub fn find_by_prefix(
        &self,
        search: &RunningDirectorySearch,
        attribute: AttributeNumber,
        prefix: &str,
        limit: usize,
    ) -> Result<Vec<DirectoryObject>, ServiceError> {
        let mut found: Vec<DirectoryObject> = Vec::new();
        if !self.visibility.shows_all_values(attribute) {
            return Ok(found);
        }
        for id in self
            .view
            .holders_with_prefix(attribute, prefix, PREFIX_CANDIDATES_MAX)?
        {
            if found.len() == limit {
                break;
            }
            // The index of unique values may lead to an object that was deleted or has another
            // value now.
            if let Some(object) = self.object(&id)?
                && found.iter().all(|earlier| earlier.id != object.id)
                && search.filter.matches(&self.view, &object)?
            {
                found.push(object);
            }
        }
        Ok(found)
    }

    /// Returns the expiry of a direct membership that the client has read; `None` if it is
    /// permanent.
    pub fn membership_end(
        &self,
        group: &ObjectId,
        member: &ObjectId,
    ) -> Result<Option<Time>, ServiceError> {
        Ok(self.view.membership_end(group, member)?)
    }

    /// Returns why a direct member is in a group; nothing unless the client has a role.
    pub fn origins(
        &self,
        group: &ObjectId,
        kind: ObjectKind,
        member: &ObjectId,
    ) -> Result<Vec<quorid_directory::Origin>, ServiceError> {
        // Origins are visible to the clients that may see the group's membership rule.
        let rule = quorid_directory::MEMBER_RULE;
        Ok(match self.view.object(group)? {
            Some(group) if self.shows(&group, rule) => {
                quorid_directory::origins_of(&self.view, &group, kind, member)?
            }
            Some(_) | None => Vec::new(),
        })
    }

    /// Returns the username of an account, or the group name of a group.
    pub fn name_of(&self, kind: ObjectKind, id: &ObjectId) -> Result<Option<String>, ServiceError> {
        let attribute = match kind {
            ObjectKind::User | ObjectKind::Service => LOGIN_NAME,
            ObjectKind::Group => GROUP_NAME,
        };
        Ok(self.view.text_of(id, attribute)?)
    }

    /// Returns the kind and username of the account that made a change, if the account still
    /// exists.
    pub fn actor(
        &self,
        actor: &ChangeAuthor,
    ) -> Result<Option<(ObjectKind, String)>, ServiceError> {
        let ChangeAuthor::Account(id) = actor else {
            return Ok(None);
        };
        let account = self.view.object(id)?;
        Ok(account.map(|account| (account.kind, account.username().to_owned())))
    }

    /// Returns the names of all groups that contain an account or group, directly or through other
    /// groups.
    pub fn groups_of(&self, member: &ObjectId) -> Result<Vec<String>, ServiceError> {
        let groups = self.visibility.groups_of(&self.view, member)?;
        Ok(groups.into_iter().map(|(_, name)| name).collect())
    }

    /// Returns all groups that contain an account or group, directly or through other groups.
    pub fn memberships(&self, member: &ObjectId) -> Result<Vec<ParentGroup>, ServiceError> {
        let direct = self.view.groups_of(member)?;
        let groups = self.visibility.groups_of(&self.view, member)?.into_iter();
        let groups = groups.map(|(id, name)| ParentGroup {
            id,
            name,
            is_direct: direct.contains(&id),
        });
        Ok(groups.collect())
    }

    /// Returns the username of the account with which the client reads the directory. Returns
    /// none if the client has no account, or if no login was checked because unauthenticated
    /// clients may read the directory.
    pub fn own_username(&self) -> Result<Option<String>, ServiceError> {
        match self.visibility.own_id() {
            Some(id) => self.name_of(ObjectKind::User, &id),
            None => Ok(None),
        }
    }
}

fn has_member_condition(filter: &SearchFilter) -> bool {
    if let SearchFilter::And(all) | SearchFilter::Or(all) = filter {
        return all.iter().any(has_member_condition);
    }
    if let SearchFilter::Not(inner) = filter {
        return has_member_condition(inner);
    }
    matches!(filter, SearchFilter::MemberOf { .. })
}

impl RunningDirectorySearch {
    /// Halves or doubles the step size, so that a step takes about [`STEP_DURATION`].
    fn adjust_step_size(&mut self, last_step: Duration) {
        if last_step > STEP_DURATION {
            self.step_size = (self.step_size / 2).max(1);
        } else if last_step < STEP_DURATION / 2 {
            self.step_size = (self.step_size * 2).min(SCAN_STEP_MAX);
        }
    }

    /// Whether the search holds so many object ids that it needs much memory.
    #[must_use]
    pub fn is_long(&self) -> bool {
        match &self.source {
            SearchCandidateSource::Ids(ids) => ids.len() > IDS_MAX,
            SearchCandidateSource::Prefiltered(prefilter) => prefilter.id_count() > IDS_MAX,
            SearchCandidateSource::All | SearchCandidateSource::Indexed(_) => false,
        }
    }

    /// Returns the filter of the search, with which the search can be started again later.
    #[must_use]
    pub fn into_filter(self) -> SearchFilter {
        self.filter
    }

    /// Whether the search passes over the whole directory or search index, so that any object may
    /// match.
    #[must_use]
    pub fn is_scan(&self) -> bool {
        match &self.source {
            SearchCandidateSource::All => true,
            SearchCandidateSource::Prefiltered(prefilter) => prefilter.id_count() == 0,
            SearchCandidateSource::Indexed(_) | SearchCandidateSource::Ids(_) => false,
        }
    }

    /// Number of objects that the search has compared with its filter.
    #[must_use]
    pub fn examined(&self) -> usize {
        self.examined
    }

    /// Whether all results of the search were returned.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// Returns the id of the last object that the search has read.
    #[must_use]
    pub fn after(&self) -> Option<ObjectId> {
        self.after
    }
}
