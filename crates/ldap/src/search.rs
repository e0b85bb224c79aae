//! LDAP searches (RFC 4511, 4.5) and comparisons (4.10).
//!
//! A *container* is the base entry or an organizational unit, and an *object* is an account or
//! group. Containers are computed for each search, and objects are read from the directory.

use std::time::Duration;

use ldap3_proto::{
    control::LdapControl,
    proto::{
        LdapCompareRequest, LdapFilter, LdapOp, LdapResult, LdapResultCode, LdapSearchRequest,
        LdapSearchResultEntry, LdapSearchScope,
    },
};
use quorid_directory::{DirectoryObject, ObjectId, ObjectKind, ObjectSelector, SearchFilter};
use quorid_formats::ldap::dn::{Dn, same_dn};
use quorid_service::{Reader, RunningDirectorySearch};
use tokio::time::Instant;

use super::{
    connection::LdapMessageStream,
    controls::{LdapPagedResultsControl, LdapRequestControls, next_page, sort_response},
    entry::{AttributeSelection, entry},
    filter::LdapFilterConverter,
    filter_limits::is_bounded,
    matched::is_equal,
    results::{LdapError, success},
    root,
    search_responder::LdapSearchResponder,
    session::{Failure, LdapServerSession},
    sorting::{LdapSortControl, LdapSortCursor, LdapSortError, SORTED_MAX},
    subschema,
    tree::{DnTarget, LdapTreeLayout, OrgUnit},
};

/// Maximum duration of an LDAP search. A client can only request a shorter one.
const TIME_MAX: Duration = Duration::from_secs(60);
/// Maximum number of entries that an LDAP search without paged results returns.
const ENTRIES_MAX: usize = 100_000;

/// Entries that an LDAP search covers.
struct EntriesInScope {
    /// The matching entries among the base and the organizational units.
    containers: Vec<LdapSearchResultEntry>,
    /// Filter for the accounts and groups. `None` if the scope includes none.
    objects: Option<SearchFilter>,
}

impl LdapServerSession {
    /// Runs an LDAP search and sends the matching entries. Returns the controls for the final
    /// message.
    pub(super) async fn search(
        &self,
        wire: &mut LdapMessageStream,
        id: i32,
        request: &LdapSearchRequest,
        request_controls: LdapRequestControls,
    ) -> Result<Vec<LdapControl>, Failure> {
        let service = &self.ldap.frontend.service;
        let selection = AttributeSelection::new(&service.objects().schema(), &request.attrs)
            .for_search(request.typesonly, request_controls.values);
        let tree = &self.ldap.settings.tree;
        let target = tree.entry_kind(&parse(&request.base)?);
        if !is_bounded(&request.filter) || !selection.is_bounded() {
            let why = "the search has too many conditions, or asks for too many attributes";
            return Err(LdapError::new(LdapResultCode::AdminLimitExceeded, why).into());
        }
        // Unauthenticated clients may read the root DSE and the LDAP schema, so the server answers
        // these searches before it checks the login.
        let metadata_entry = |selection: &AttributeSelection| match (&target, &request.scope) {
            (DnTarget::Root, LdapSearchScope::Base) => {
                Some(root::root(tree, selection, service.revision().0))
            }
            (DnTarget::Schema, LdapSearchScope::Base | LdapSearchScope::Subtree) => {
                let schema = service.objects().schema();
                Some(subschema::schema(&schema, selection, service.time()))
            }
            _ => None,
        };
        // Filters are evaluated on the entry with all attributes, but only the selected ones are
        // sent.
        if let Some(selected) = metadata_entry(&selection)
            && let Some(full_entry) = metadata_entry(&AttributeSelection::everything())
        {
            let is_match = |filter| root::entry_matches(&full_entry, filter) == Some(true);
            if !request_controls.assertion.as_ref().is_none_or(is_match) {
                return Err(assertion_failed().into());
            }
            if is_match(&request.filter) {
                wire.queue(id, LdapOp::SearchResultEntry(selected)).await?;
            }
            return Ok(Vec::new());
        }

        let reader = self.reading().await?;
        if let Some(assertion) = request_controls.assertion {
            assert(&reader, tree, &target, assertion).await?;
        }
        let scope = entries_in_scope(
            &reader,
            tree,
            &target,
            &request.scope,
            &request.filter,
            &selection,
        )?;
        let page = request_controls.page;
        if page.as_ref().is_some_and(|page| page.size == 0) {
            // A page size of 0 ends a paged LDAP search (RFC 2696).
            return Ok(vec![next_page(Vec::new())]);
        }
        let size_limit = match usize::try_from(request.sizelimit) {
            Ok(size_limit @ 1..) => size_limit.min(ENTRIES_MAX),
            Ok(0) | Err(_) => ENTRIES_MAX,
        };
        if !request_controls.derefs.is_empty() {
            wire.reserve_memory().await;
        }
        let responder = LdapSearchResponder {
            wire,
            id,
            reader,
            tree,
            selection,
            derefs: request_controls.derefs,
            needs_derefs: request_controls.needs_derefs,
            deadline: LdapSearchResponder::search_deadline(request.timelimit, TIME_MAX),
        };
        match request_controls.order {
            None => responder.send_in_id_order(scope, page, size_limit).await,
            Some(order) => responder.send_sorted(scope, &order, page, size_limit).await,
        }
    }

    pub(super) async fn compare(
        &self,
        request: LdapCompareRequest,
        request_controls: LdapRequestControls,
    ) -> Result<LdapResult, Failure> {
        let tree = &self.ldap.settings.tree;
        let target = tree.entry_kind(&parse(&request.dn)?);
        let reader = self.reading().await?;
        if let Some(assertion) = request_controls.assertion {
            assert(&reader, tree, &target, assertion).await?;
        }
        let selection =
            AttributeSelection::new(reader.schema(), std::slice::from_ref(&request.atype));
        // True for a group with too many members to load. Its entry then lacks the member list.
        let mut is_large = false;
        let found = match &target {
            DnTarget::Object(unit, selector) => {
                let object = find_object(&reader, tree, *unit, selector)?;
                let found = entry(&reader, tree, &object, &selection)?;
                is_large = !found.lists.is_empty();
                Some(found.entry)
            }
            DnTarget::Base | DnTarget::Unit(_) => root::containers()
                .map(|unit| root::container(&reader, tree, unit, &selection))
                .find(|container| same_dn(&container.dn, &request.dn)),
            DnTarget::Root => Some(root::root(tree, &selection, reader.revision().0)),
            DnTarget::Schema => Some(subschema::schema(reader.schema(), &selection, reader.now())),
            DnTarget::Nowhere { matched } => {
                return Err(LdapError::no_such_object(matched.clone()).into());
            }
        };
        let text = String::from_utf8_lossy(&request.val).into_owned();
        let is_match = if is_large {
            // The server searches a large group for the compared member instead of loading all
            // members.
            let condition = LdapFilter::Equality(request.atype, text);
            target_matches(&reader, tree, &target, condition).await?
        } else if let Some(attribute) = found.as_ref().and_then(|entry| entry.attributes.first()) {
            // A value that ends with the base DN is also compared as a DN.
            attribute.vals.iter().any(|value| {
                let value = String::from_utf8_lossy(value);
                is_equal(reader.schema(), &attribute.atype, &value, &text)
                    || (value.ends_with(tree.base()) && same_dn(&value, &text))
            })
        } else {
            let why = "the entry does not have this attribute";
            return Err(LdapError::new(LdapResultCode::NoSuchAttribute, why).into());
        };
        let code = if is_match {
            LdapResultCode::CompareTrue
        } else {
            LdapResultCode::CompareFalse
        };
        Ok(LdapResult { code, ..success() })
    }
}

impl LdapSearchResponder<'_> {
    /// Sends the matching entries of an LDAP search in the order of their ids, which needs less
    /// memory than sorting.
    async fn send_in_id_order(
        mut self,
        scope: EntriesInScope,
        page: Option<LdapPagedResultsControl>,
        size_limit: usize,
    ) -> Result<Vec<LdapControl>, Failure> {
        let limit = response_limit(page.as_ref(), size_limit);
        let (containers_sent, after) = resume_position(page.as_ref())?;
        // An empty cookie tells the client that this is the last page.
        let page_controls = |cookie: Vec<u8>| match page {
            Some(_) => vec![next_page(cookie)],
            None => Vec::new(),
        };
        // `sent` counts the entries of this response, beginning with the containers that are sent
        // next. If those exceed `limit`, `send_containers` returns a cookie, and the response ends
        // there.
        let mut sent = scope
            .containers
            .len()
            .saturating_sub(containers_sent.into());
        match self
            .send_containers(scope.containers, containers_sent, limit)
            .await?
        {
            Some(_) if page.is_none() => return Err(size_limit_error(limit).into()),
            Some(cookie) => return Ok(page_controls(cookie)),
            None => {}
        }
        let Some(filter) = scope.objects else {
            return Ok(page_controls(Vec::new()));
        };
        let mut search = self.start_search(filter, after).await?;
        while !search.has_ended() && (page.is_none() || sent < limit) {
            let room = limit.saturating_sub(sent);
            // Even if the size limit is reached, the server reads one more object, to find out
            // whether the LDAP search has more results.
            let found = self.reader.next(&mut search, room.max(1)).await?;
            let mut last_yield = Instant::now();
            for object in found {
                if sent >= limit {
                    return Err(size_limit_error(limit).into());
                }
                // Long searches pause regularly, so that short requests do not wait for them.
                if sent > 0 && self.reader.yield_after_long_work(&mut last_yield).await {
                    self.check_deadline()?;
                }
                self.send_object(&object).await?;
                sent += 1;
            }
            self.check_deadline()?;
        }
        let after = search.after().map(|id| id.as_bytes().to_vec());
        Ok(page_controls(after.unwrap_or_default()))
    }

    /// Sends up to `room` of the `containers`, without the first `skipped`. Returns the cookie for
    /// the rest, if any remain.
    async fn send_containers(
        &mut self,
        containers: Vec<LdapSearchResultEntry>,
        skipped: u8,
        room: usize,
    ) -> Result<Option<Vec<u8>>, Failure> {
        for (container, position) in containers.into_iter().zip(0_u8..).skip(skipped.into()) {
            if usize::from(position - skipped) == room {
                return Ok(Some(vec![position]));
            }
            self.send(container).await?;
        }
        Ok(None)
    }

    /// Starts a search of the directory for an LDAP client. A search that holds the ids of a large
    /// group's members first waits for a memory reservation.
    async fn start_search(
        &mut self,
        filter: SearchFilter,
        after: Option<ObjectId>,
    ) -> Result<RunningDirectorySearch, Failure> {
        let search = self.reader.search(filter, after).await?;
        if !search.is_long() {
            return Ok(search);
        }
        // While the search waits for memory, it does not hold the ids of the group's members.
        let filter = search.into_filter();
        self.wire.reserve_memory().await;
        Ok(self.reader.search(filter, after).await?)
    }

    /// Sends the entries of an LDAP search in the order that the client requested. If the server
    /// cannot sort them, the request fails if the sort control is critical; otherwise the entries
    /// are sent in the order of their ids.
    async fn send_sorted(
        mut self,
        mut scope: EntriesInScope,
        order: &LdapSortControl,
        page: Option<LdapPagedResultsControl>,
        size_limit: usize,
    ) -> Result<Vec<LdapControl>, Failure> {
        let outcome = match order.check(self.reader.schema()) {
            Ok(()) => {
                self.try_send_sorted(&mut scope, order, &page, size_limit)
                    .await?
            }
            Err(unsortable) => Err(unsortable),
        };
        let LdapSortError { code, attribute } = match outcome {
            Ok(controls) => return Ok(controls),
            Err(unsortable) => unsortable,
        };
        if order.is_critical {
            let why = format!(
                "the entries cannot be sorted: sort by known attributes, and use paged results for more than \
                 {SORTED_MAX} entries"
            );
            let refusal = LdapError::new(LdapResultCode::UnavailableCriticalExtension, why);
            return Err(Failure::Refused(LdapError {
                unsorted: Some(sort_response(code, attribute.as_deref())),
                ..refusal
            }));
        }
        let mut controls = self.send_in_id_order(scope, page, size_limit).await?;
        controls.push(sort_response(code, attribute.as_deref()));
        Ok(controls)
    }

    /// Sends the objects in the requested order, and then the containers. The inner error means
    /// that there are too many objects to sort. Nothing was sent then and `scope` is unchanged, so
    /// the caller can fall back to id order.
    async fn try_send_sorted(
        &mut self,
        scope: &mut EntriesInScope,
        order: &LdapSortControl,
        page: &Option<LdapPagedResultsControl>,
        size_limit: usize,
    ) -> Result<Result<Vec<LdapControl>, LdapSortError>, Failure> {
        let limit = response_limit(page.as_ref(), size_limit);
        // A cookie of one byte means that all objects were sent, and counts the containers that
        // were. A longer one is the sort position of the last object.
        let (containers_sent, after) = match page.as_ref().map(|page| page.cookie.as_slice()) {
            None | Some([]) => (0, None),
            Some([count]) => {
                scope.objects = None;
                (*count, None)
            }
            Some(cookie) => (
                0,
                Some(LdapSortCursor::from_cookie(cookie).ok_or_else(invalid_cookie_error)?),
            ),
        };
        self.wire.reserve_memory().await;
        let count = limit.min(SORTED_MAX);
        let (cursors, has_more) = match scope.objects.clone() {
            Some(filter) => {
                self.first_sorted(filter, order, after.as_ref(), count)
                    .await?
            }
            None => (Vec::new(), false),
        };
        // Without paging, the client cannot ask for the rest. If its size limit would allow more
        // than the `SORTED_MAX` entries that were sorted, sorting has failed.
        if has_more && page.is_none() && count < size_limit {
            return Ok(Err(LdapSortError {
                code: LdapResultCode::AdminLimitExceeded,
                attribute: None,
            }));
        }
        // `cookie` stays `None` if this response has all remaining entries.
        let mut cookie = if has_more {
            cursors.last().map(LdapSortCursor::cookie)
        } else {
            None
        };
        let ids: Vec<_> = cursors.into_iter().map(|cursor| cursor.id).collect();
        let mut last_yield = Instant::now();
        for id in &ids {
            if self.reader.yield_after_long_work(&mut last_yield).await {
                self.check_deadline()?;
            }
            if let Some(object) = self.reader.object(id)? {
                self.send_object(&object).await?;
            }
        }
        if !has_more {
            // The LDAP entries of the base and the organizational units have no sort attributes, so
            // they follow all other entries.
            let containers = std::mem::take(&mut scope.containers);
            cookie = self
                .send_containers(containers, containers_sent, limit - ids.len())
                .await?;
        }
        if cookie.is_some() && page.is_none() {
            return Err(size_limit_error(limit).into());
        }
        let mut controls = Vec::new();
        if page.is_some() {
            controls.push(next_page(cookie.unwrap_or_default()));
        }
        controls.push(sort_response(LdapResultCode::Success, None));
        Ok(Ok(controls))
    }
}

/// Returns the maximum number of entries in one response.
fn response_limit(page: Option<&LdapPagedResultsControl>, size_limit: usize) -> usize {
    page.map_or(size_limit, |page| page.size.min(size_limit))
}

/// Decodes the cookie of a search in id order, which sends the containers first. Returns the number
/// of containers to skip, and the id after which the objects start.
fn resume_position(
    page: Option<&LdapPagedResultsControl>,
) -> Result<(u8, Option<ObjectId>), LdapError> {
    const ALL_CONTAINERS: u8 = u8::MAX;
    // A paged search starts after id zero, which precedes all objects, so that a page can return a
    // cookie even if it has no objects.
    let zero = ObjectId::from_bytes([0; 16]);
    Ok(match page.map(|page| page.cookie.as_slice()) {
        None => (0, None),
        Some([]) => (0, Some(zero)),
        Some([containers_sent]) => (*containers_sent, Some(zero)),
        Some(last_id) => {
            let last_id = last_id.try_into().map_err(|_| invalid_cookie_error())?;
            (ALL_CONTAINERS, Some(ObjectId::from_bytes(last_id)))
        }
    })
}

fn size_limit_error(limit: usize) -> LdapError {
    let why = format!("there are more than {limit} entries: use paged results");
    LdapError::new(LdapResultCode::SizeLimitExceeded, why)
}

fn invalid_cookie_error() -> LdapError {
    let why = "the paged results cookie is invalid: start again from the first page";
    LdapError::new(LdapResultCode::UnwillingToPerform, why)
}

/// Whether the LDAP entry that a DN refers to matches a filter.
async fn target_matches(
    reader: &Reader,
    tree: &LdapTreeLayout,
    target: &DnTarget,
    filter: LdapFilter,
) -> Result<bool, LdapError> {
    let selection = AttributeSelection::default();
    let scope = entries_in_scope(
        reader,
        tree,
        target,
        &LdapSearchScope::Base,
        &filter,
        &selection,
    )?;
    let Some(condition) = scope.objects else {
        return Ok(!scope.containers.is_empty());
    };
    let mut search = reader.search(condition, None).await?;
    while !search.has_ended() {
        if !reader.next(&mut search, 1).await?.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Checks the assertion control of an LDAP request (RFC 4528). Fails with `assertionFailed` if the
/// entry does not match the control's filter.
pub(super) async fn assert(
    reader: &Reader,
    tree: &LdapTreeLayout,
    target: &DnTarget,
    condition: LdapFilter,
) -> Result<(), LdapError> {
    if target_matches(reader, tree, target, condition).await? {
        Ok(())
    } else {
        Err(assertion_failed())
    }
}

fn assertion_failed() -> LdapError {
    let why = "the entry does not match the filter of the assertion control";
    LdapError::new(LdapResultCode::AssertionFailed, why)
}

/// Parses a distinguished name in an LDAP request.
pub(super) fn parse(dn: &str) -> Result<Dn, LdapError> {
    Dn::parse(dn).map_err(|error| {
        let why = format!("invalid distinguished name: {error}");
        LdapError::new(LdapResultCode::InvalidDNSyntax, why)
    })
}

/// Looks up an account or group in an organizational unit. Fails with the LDAP result
/// `noSuchObject` if the object does not exist.
pub(super) fn find_object(
    reader: &Reader,
    tree: &LdapTreeLayout,
    unit: OrgUnit,
    selector: &ObjectSelector,
) -> Result<DirectoryObject, LdapError> {
    let found = reader
        .find(selector)?
        .filter(|object| object.kind == unit.kind());
    found.ok_or_else(|| LdapError::no_such_object(tree.unit(unit)))
}

/// Determines the entries that a search with the base `target` covers.
fn entries_in_scope(
    reader: &Reader,
    tree: &LdapTreeLayout,
    target: &DnTarget,
    scope: &LdapSearchScope,
    filter: &LdapFilter,
    selection: &AttributeSelection,
) -> Result<EntriesInScope, LdapError> {
    use LdapSearchScope::{Base, Children, OneLevel, Subtree};
    let find = |selector: &ObjectSelector| reader.find(selector);
    let filters = LdapFilterConverter {
        schema: reader.schema(),
        tree,
        find: &find,
        now: reader.now(),
        kinds: ObjectKind::ALL,
    };
    let objects_of = |kinds: &'static [ObjectKind]| -> Result<_, LdapError> {
        let condition = filters.for_kinds(kinds).condition(filter)?;
        Ok(SearchFilter::And(vec![
            SearchFilter::Kinds(kinds),
            condition,
        ]))
    };
    let objects = match (target, scope) {
        (DnTarget::Root | DnTarget::Base, Subtree | Children) => Some(objects_of(ObjectKind::ALL)?),
        (DnTarget::Unit(unit), OneLevel | Subtree | Children) => Some(objects_of(unit.kinds())?),
        (DnTarget::Object(unit, selector), _) => {
            let object = find_object(reader, tree, *unit, selector)?;
            let only = SearchFilter::Ids([object.id].into());
            match scope {
                Base | Subtree => Some(SearchFilter::And(vec![only, filters.condition(filter)?])),
                OneLevel | Children => None,
            }
        }
        (DnTarget::Nowhere { matched }, _) => {
            return Err(LdapError::no_such_object(matched.clone()));
        }
        (DnTarget::Root | DnTarget::Base, Base | OneLevel)
        | (DnTarget::Unit(_), Base)
        | (DnTarget::Schema, _) => None,
    };
    // A `container` of `None` is the base entry.
    let is_in_scope = |container: Option<OrgUnit>| match (target, scope) {
        (DnTarget::Root, OneLevel) | (DnTarget::Base, Base) => container.is_none(),
        (DnTarget::Base, OneLevel | Children) => container.is_some(),
        (DnTarget::Root, Subtree | Children) | (DnTarget::Base, Subtree) => true,
        (DnTarget::Unit(unit), Base | Subtree) => container == Some(*unit),
        (DnTarget::Root, Base)
        | (DnTarget::Unit(_), OneLevel | Children)
        | (DnTarget::Schema | DnTarget::Object(..) | DnTarget::Nowhere { .. }, _) => false,
    };
    let mut containers = Vec::new();
    for unit in root::containers().filter(|unit| is_in_scope(*unit)) {
        // The filter may test attributes that the client did not select.
        let full_entry = root::container(reader, tree, unit, &AttributeSelection::everything());
        if root::entry_matches(&full_entry, filter) == Some(true) {
            containers.push(root::container(reader, tree, unit, selection));
        }
    }
    Ok(EntriesInScope {
        containers,
        objects,
    })
}
