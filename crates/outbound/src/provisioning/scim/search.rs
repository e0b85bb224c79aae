//! Reads users and groups: by id, by a filter, or from the whole list.
//!
//! The *target* is the app's SCIM server. A feature is *proven* once a request that needs it has
//! worked. It is *lacking* if an admin has declared it unsupported (`missing_features`), or if it
//! has seemed so (`lacks`).

use http::StatusCode;
use quorid_directory::{ObjectId, provisioning::Feature};
use serde_json::json;

use super::{
    remote::{Kind, Remote, encode, invalid_response},
    resource::{Resource, entries, text},
};
use crate::provisioning::failure::{Blame, Failure};

/// Number of resources that are asked for at once.
const PAGE: usize = 100;
/// Maximum number of resources that are read from a list.
const LISTED_MAX: u64 = 10_000_000;
/// Number of users that are read in place of a search by address.
const SAMPLED_MAX: u64 = 500;
/// A value that no resource has.
pub(super) const NOBODY: &str = "00000000-0000-0000-0000-000000000000";

/// The result of reading a resource by its id.
pub(super) enum Lookup {
    Found(Resource),
    /// The target works, and does not have it.
    Absent,
    /// The target cannot show it.
    Unreadable,
}

/// A search for one value.
#[derive(Clone, Copy)]
pub(super) enum Filter<'a> {
    ExternalId(ObjectId),
    Name(&'a str),
    Address(&'a str),
}

/// A paginated listing of all users or groups.
pub(super) struct Listing {
    kind: Kind,
    /// Number of resources that were read so far.
    count: u64,
    /// Id of the first resource on the previous page.
    previous_first_id: Option<String>,
    /// Position for a server that pages by cursors (RFC 9865). An empty one asks for the first
    /// page. With `None`, pages are requested by `startIndex`.
    cursor: Option<String>,
    /// Whether no more pages are to be read.
    pub(super) is_done: bool,
    /// Whether the pages had all resources. A listing can be done without being whole.
    pub(super) is_whole: bool,
}

/// A list response.
struct Page {
    resources: Vec<Resource>,
    total: Option<u64>,
    next_cursor: Option<String>,
}

impl Page {
    /// The resources that match; `None` if the target has ignored the filter, so that some may be
    /// missing. An ignored filter is harmless if this page is the whole list.
    fn into_matches(mut self, kind: Kind, filter: Filter<'_>) -> Option<Vec<Resource>> {
        let returned = self.resources.len();
        let is_whole_list =
            returned < PAGE && self.total.is_some_and(|total| total <= returned as u64);
        self.resources
            .retain(|resource| filter.matches(kind, resource));
        let is_filtered = self.resources.len() == returned;
        (is_filtered || is_whole_list).then_some(self.resources)
    }
}

impl Filter<'_> {
    pub(super) fn feature(self) -> Feature {
        match self {
            Self::ExternalId(_) => Feature::ExternalIdFilter,
            Self::Name(_) => Feature::NameFilter,
            Self::Address(_) => Feature::MailFilter,
        }
    }

    fn query(self, kind: Kind) -> String {
        let (attribute, value) = match self {
            Self::ExternalId(id) => ("externalId", id.to_string()),
            Self::Name(name) => (kind.name_attribute(), name.to_owned()),
            Self::Address(address) => ("emails.value", address.to_owned()),
        };
        let filter = encode(&format!("{attribute} eq {}", json!(value)));
        format!("{}?filter={filter}", kind.path())
    }

    /// Some servers also match email addresses in a search by name.
    pub(super) fn matches(self, kind: Kind, resource: &Resource) -> bool {
        match self {
            Self::ExternalId(id) => resource.belongs_to(id),
            Self::Name(name) => resource.has_name(kind, name) || resource.has_address(name),
            Self::Address(address) => resource.has_address(address),
        }
    }
}

impl Remote {
    /// Checks that the target works, by a search that finds nothing.
    pub(super) async fn probe(&mut self, kind: Kind) -> Result<(), Failure> {
        match self.page(&Filter::Name(NOBODY).query(kind)).await {
            Err(failure) if self.may_lack(Feature::NameFilter, &failure) => {
                let listed = self
                    .page(&format!("{}?startIndex=1&count=1", kind.path()))
                    .await;
                listed.map(drop).map_err(|_| failure)
            }
            result => result.map(drop),
        }
    }

    /// Whether the target has users, but answers as if groups did not exist.
    pub(super) async fn has_no_groups(&mut self) -> Result<bool, Failure> {
        let is_unsupported = |failure: &Failure| {
            matches!(failure.status.map(u16::from), Some(400 | 404 | 405 | 501))
        };
        // A proxy also answers 404 while the app restarts. So groups must fail twice, and users
        // must work after each failure.
        for _ in 0..2 {
            match self.probe(Kind::Group).await {
                Ok(()) => return Ok(false),
                Err(failure) if is_unsupported(&failure) => self.probe(Kind::User).await?,
                Err(failure) => return Err(failure),
            }
        }
        Ok(true)
    }

    /// Reads a resource. Falls back to `filters` if `GET` does not return it. A 404 is trusted only
    /// if it repeats after a successful search and, for a user, only if the target has returned
    /// another user by id.
    pub(super) async fn lookup(
        &mut self,
        kind: Kind,
        id: &str,
        filters: &[Filter<'_>],
    ) -> Result<Lookup, Failure> {
        let path = kind.location(id);
        let mut got_not_found = false;
        if !self.options.missing_features.contains(Feature::Read) {
            match self.get(&path).await.map(Resource::new) {
                Ok(Some(resource)) => {
                    self.prove(Feature::Read);
                    self.shows_by_id |= kind == Kind::User;
                    return Ok(Lookup::Found(resource));
                }
                Ok(None) => return Ok(Lookup::Unreadable),
                Err(failure) if failure.is(StatusCode::NOT_FOUND) => got_not_found = true,
                Err(failure) if failure.is_refusal() && self.may_lack(Feature::Read, &failure) => {}
                Err(failure) => return Err(failure),
            }
        }
        // If a search finds what `GET` did not, the target cannot read by id.
        for filter in filters {
            let resources = self.search(kind, *filter).await?.unwrap_or_default();
            if let Some(resource) = resources.into_iter().find(|resource| resource.id == id) {
                self.note_refused(Feature::Read);
                return Ok(Lookup::Found(resource));
            }
        }
        if !got_not_found {
            return Ok(Lookup::Unreadable);
        }
        // Confirm the 404: the target must answer a search, and then return 404 again.
        self.probe(kind).await?;
        match self.get(&path).await.map(Resource::new) {
            Ok(resource) => Ok(resource.map_or(Lookup::Unreadable, Lookup::Found)),
            Err(failure) if !failure.is(StatusCode::NOT_FOUND) => Err(failure),
            Err(_) if self.is_lacking(Feature::Read) => Ok(Lookup::Unreadable),
            Err(_) if kind == Kind::User && !self.reads_users_by_id().await? => {
                Ok(Lookup::Unreadable)
            }
            Err(_) => Ok(Lookup::Absent),
        }
    }

    /// Whether the target can show a user by id. Some answer 404 for every user. Unless this is
    /// known, tries it with the first user of the list.
    async fn reads_users_by_id(&mut self) -> Result<bool, Failure> {
        if !self.shows_by_id
            && let Some(user) = Listing::new(Kind::User).next(self).await?.first()
        {
            match self.get(&Kind::User.location(&user.id)).await {
                Ok(returned) => self.shows_by_id = Resource::new(returned).is_some(),
                Err(failure) if failure.is_refusal() && failure.blame != Blame::Target => {}
                Err(failure) => return Err(failure),
            }
        }
        Ok(self.shows_by_id)
    }

    /// Reads a user by id, or else from the whole list.
    pub(super) async fn locate(
        &mut self,
        id: &str,
        filters: &[Filter<'_>],
    ) -> Result<Lookup, Failure> {
        match self.lookup(Kind::User, id, filters).await? {
            Lookup::Unreadable => self.find_in_list(id).await,
            read @ (Lookup::Found(_) | Lookup::Absent) => Ok(read),
        }
    }

    /// Looks for a user in the whole list, at a target that cannot show it by id.
    pub(super) async fn find_in_list(&mut self, id: &str) -> Result<Lookup, Failure> {
        let mut listing = Listing::new(Kind::User);
        while !listing.is_done {
            let mut page = listing.next(self).await?.into_iter();
            if let Some(user) = page.find(|user| user.id == id) {
                return Ok(Lookup::Found(user));
            }
        }
        Ok(if listing.is_whole && self.shows_in_lists {
            Lookup::Absent
        } else {
            Lookup::Unreadable
        })
    }

    /// The users that match one of the filters, in as much of the list as the target shows.
    pub(super) async fn filter_list(
        &mut self,
        filters: &[Filter<'_>],
    ) -> Result<Vec<Resource>, Failure> {
        let mut listing = Listing::new(Kind::User);
        listing.matching(self, filters, LISTED_MAX).await
    }

    /// The resources with a value; `None` if the target refuses the filter or ignores it.
    pub(super) async fn search(
        &mut self,
        kind: Kind,
        filter: Filter<'_>,
    ) -> Result<Option<Vec<Resource>>, Failure> {
        let feature = filter.feature();
        // Groups often have fewer filters than users, so only those of users are remembered.
        let is_user = kind == Kind::User;
        let is_known_missing = is_user && self.is_lacking(feature);
        // A filter that only seems unsupported is tried again, except that for `externalId`: a
        // search by name follows it, so skipping it wrongly is harmless.
        let is_dispensable = feature == Feature::ExternalIdFilter;
        if self.options.missing_features.contains(feature) || (is_known_missing && is_dispensable) {
            return Ok(None);
        }
        let query = filter.query(kind);
        let mut result = if is_user {
            self.page(&query).await
        } else {
            self.page(&format!("{query}&excludedAttributes=members"))
                .await
        };
        // Retry once: the failure may be transient, or caused by `excludedAttributes` for groups.
        if let Err(failure) = &result
            && !is_known_missing
            && self.may_lack_filter(kind, feature, failure)
        {
            result = self.page(&query).await;
        }
        match result {
            Ok(page) => {
                if let Some(resources) = page.into_matches(kind, filter) {
                    if is_user {
                        self.prove(feature);
                    }
                    return Ok(Some(resources));
                }
            }
            // This filter has worked before, so its rejection must not count as evidence that
            // nothing matches.
            Err(failure) if is_user && self.proven.contains(feature) && !is_dispensable => {
                return Err(failure);
            }
            Err(failure) if !self.may_lack_filter(kind, feature, &failure) => return Err(failure),
            // The filter counts as unsupported if that is known, or if the target otherwise works.
            Err(_) if is_known_missing => {}
            Err(_) => self.probe(kind).await?,
        }
        // The target has ignored the filter, or does not support it.
        if is_user {
            self.lacks.insert(feature);
        }
        Ok(None)
    }

    /// Like `may_lack`, but a 500 for groups counts even if the filter has worked for users.
    fn may_lack_filter(&self, kind: Kind, feature: Feature, failure: &Failure) -> bool {
        self.may_lack(feature, failure)
            || (kind == Kind::Group && failure.is(StatusCode::INTERNAL_SERVER_ERROR))
    }

    /// The resources with a name, from the whole list if the target cannot filter by name.
    pub(super) async fn find_by_name(
        &mut self,
        kind: Kind,
        name: &str,
    ) -> Result<Vec<Resource>, Failure> {
        match self.search(kind, Filter::Name(name)).await? {
            Some(found) => Ok(found),
            None => self.scan(kind, &[Filter::Name(name)]).await,
        }
    }

    /// The resources of the whole list that match one of the filters. Unlike `filter_list`, fails
    /// if the target does not show all of the list.
    pub(super) async fn scan(
        &mut self,
        kind: Kind,
        filters: &[Filter<'_>],
    ) -> Result<Vec<Resource>, Failure> {
        let mut listing = Listing::new(kind);
        let found = listing.matching(self, filters, LISTED_MAX).await?;
        if !listing.is_whole {
            return Err(Failure::object(
                "it cannot be searched for this name, and it does not return a complete list",
            ));
        }
        Ok(found)
    }

    /// The users with an email address. If the target cannot filter by address, reads the whole
    /// list if a match `is_expected`. Otherwise reads only its start, because the rejection may be
    /// transient, or nothing if the admin has declared the filter unsupported.
    pub(super) async fn find_by_address(
        &mut self,
        address: &str,
        is_expected: bool,
    ) -> Result<Vec<Resource>, Failure> {
        let filter = Filter::Address(address);
        match self.search(Kind::User, filter).await? {
            Some(found) => Ok(found),
            None if is_expected => self.filter_list(&[filter]).await,
            None if self.options.missing_features.contains(Feature::MailFilter) => Ok(Vec::new()),
            None => {
                Listing::new(Kind::User)
                    .matching(self, &[filter], SAMPLED_MAX)
                    .await
            }
        }
    }

    async fn page(&mut self, path: &str) -> Result<Page, Failure> {
        let list = self.get(path).await?;
        let total = list["totalResults"].as_u64();
        // Attribute names are case-insensitive (RFC 7643, section 2.1), and Google's documentation
        // relies on that.
        let listed = list.get("Resources").unwrap_or(&list["resources"]);
        if total.is_none() && !listed.is_array() {
            return Err(invalid_response("has no totalResults"));
        }
        let resources: Vec<_> = entries(listed)
            .iter()
            .cloned()
            .filter_map(Resource::new)
            .collect();
        let reports_matches = path.contains("?filter=") && total.is_some_and(|total| total > 0);
        if reports_matches && resources.is_empty() {
            return Err(invalid_response(
                "reports matching resources, but contains none with an id",
            ));
        }
        self.shows_in_lists |= !resources.is_empty() && path.starts_with(Kind::User.path());
        Ok(Page {
            resources,
            total,
            next_cursor: Some(text(&list["nextCursor"])).filter(|cursor| !cursor.is_empty()),
        })
    }
}

impl Listing {
    pub(super) fn new(kind: Kind) -> Self {
        Self {
            kind,
            count: 0,
            previous_first_id: None,
            cursor: None,
            is_done: false,
            is_whole: false,
        }
    }

    /// The resources that match one of the filters, among the first `limit`.
    async fn matching(
        &mut self,
        remote: &mut Remote,
        filters: &[Filter<'_>],
        limit: u64,
    ) -> Result<Vec<Resource>, Failure> {
        let mut found = Vec::new();
        while !self.is_done && self.count < limit {
            let page = self.next(remote).await?.into_iter();
            found.extend(page.filter(|resource| {
                filters
                    .iter()
                    .any(|filter| filter.matches(self.kind, resource))
            }));
        }
        Ok(found)
    }

    /// Reads the next page. A resource may come twice.
    pub(super) async fn next(&mut self, remote: &mut Remote) -> Result<Vec<Resource>, Failure> {
        let position = match &self.cursor {
            Some(cursor) => format!("cursor={}", encode(cursor)),
            None => format!("startIndex={}", self.count + 1),
        };
        let path = format!("{}?{position}&count={PAGE}", self.kind.path());
        let page = match remote.page(&path).await {
            Ok(page) => page,
            // The target has no list without a filter.
            Err(failure) if failure.blame == Blame::Object => {
                self.is_done = true;
                return Ok(Vec::new());
            }
            Err(failure) => return Err(failure),
        };
        let first_id = page.resources.first().map(|resource| resource.id.clone());
        // A server that ignores the position repeats its first page. Start over with cursors, or
        // give up if they were already in use.
        if first_id.is_some() && first_id == self.previous_first_id {
            let is_done = self.cursor.is_some();
            *self = Self {
                cursor: Some(String::new()),
                is_done,
                ..Self::new(self.kind)
            };
            return Ok(Vec::new());
        }
        self.previous_first_id = first_id;
        self.count += page.resources.len() as u64;
        let has_all = page.total.is_none_or(|total| self.count >= total);
        // Some servers give the size of a full page as the total.
        let may_have_more = page.resources.len() == PAGE || page.total.is_none();
        let is_past_end = page.resources.is_empty();
        if page.next_cursor.is_some() {
            // Stop at an empty page, or a server that returns only cursors would be asked forever.
            self.is_done = is_past_end;
            self.cursor = page.next_cursor;
        } else if self.cursor.is_some() || is_past_end || (has_all && !may_have_more) {
            // With cursors, the last page is the one without a next cursor.
            self.is_done = true;
            self.is_whole = has_all;
        }
        self.is_done |= self.count >= LISTED_MAX;
        Ok(page.resources)
    }
}
