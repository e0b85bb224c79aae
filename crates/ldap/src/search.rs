//! LDAP searches (RFC 4511, 4.5) and comparisons (4.10).

use std::time::Duration;

use ldap3_proto::{
    control::LdapControl,
    proto::{
        LdapCompareRequest, LdapDerefAliases, LdapFilter, LdapOp, LdapResult, LdapResultCode,
        LdapSearchRequest, LdapSearchResultEntry, LdapSearchScope,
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
struct LdapEntriesInSearchScope {
    /// Matching LDAP entries that are neither accounts nor groups, such as the base and the
    /// organizational units.
    others: Vec<LdapSearchResultEntry>,
    objects: Option<SearchFilter>,
}

impl LdapServerSession {
    /// Runs an LDAP search and sends the matching entries. Returns the controls for the final
    /// message.
    pub(super) async fn search(
        &self,
        wire: &mut LdapMessageStream,
        id: i32,
        asked: &LdapSearchRequest,
        request_controls: LdapRequestControls,
    ) -> Result<Vec<LdapControl>, Failure> {
        let wanted = AttributeSelection::new(
            &self.ldap.frontend.service.objects().schema(),
            &asked.attrs,
            asked.typesonly,
        )
        .with_values(request_controls.values);
        let tree = &self.ldap.settings.tree;
        let place = tree.entry_kind(&parse(&asked.base)?);
        if !is_bounded(&asked.filter) || !wanted.is_bounded() {
            let why = "the search has too many conditions, or asks for too many attributes";
            return Err(LdapError::new(LdapResultCode::AdminLimitExceeded, why).into());
        }
        // Unauthenticated clients may read the root DSE and the LDAP schema, so the server answers
        // these searches before it checks the login.
        let service = &self.ldap.frontend.service;
        let about = |wanted: &AttributeSelection| match (&place, &asked.scope) {
            (DnTarget::Root, LdapSearchScope::Base) => {
                root::root(tree, wanted, service.revision().0).map(Some)
            }
            (DnTarget::Schema, LdapSearchScope::Base | LdapSearchScope::Subtree) => {
                subschema::schema(&service.objects().schema(), wanted, service.time()).map(Some)
            }
            _ => Ok(None),
        };
        if let Some(shown) = about(&wanted)?
            && let Some(whole) = about(&AttributeSelection::everything())?
        {
            let fits = |filter| root::entry_matches(&whole, filter) == Some(true);
            if !request_controls.assertion.as_ref().is_none_or(fits) {
                return Err(assertion_failed().into());
            }
            if fits(&asked.filter) {
                wire.queue(id, LdapOp::SearchResultEntry(shown)).await?;
            }
            return Ok(Vec::new());
        }

        let reading = self.reading().await?;
        if let Some(assertion) = request_controls.assertion {
            assert(&reading, tree, &place, assertion).await?;
        }
        let scope = scope(&reading, tree, &place, asked, &wanted)?;
        if request_controls
            .page
            .as_ref()
            .is_some_and(|page| page.size == 0)
        {
            // A page size of 0 ends a paged LDAP search (RFC 2696).
            return Ok(vec![next_page(Vec::new())]);
        }
        let most = match usize::try_from(asked.sizelimit) {
            Ok(most @ 1..) => most.min(ENTRIES_MAX),
            Ok(0) | Err(_) => ENTRIES_MAX,
        };
        if !request_controls.derefs.is_empty() {
            wire.reserve_memory().await;
        }
        let answering = LdapSearchResponder {
            wire,
            id,
            reading,
            tree,
            wanted,
            derefs: request_controls.derefs,
            needs_derefs: request_controls.needs_derefs,
            deadline: LdapSearchResponder::search_deadline(asked.timelimit, TIME_MAX),
        };
        match request_controls.order {
            None => answering.by_ids(scope, request_controls.page, most).await,
            Some(order) => {
                answering
                    .in_order(scope, &order, request_controls.page, most)
                    .await
            }
        }
    }

    pub(super) async fn compare(
        &self,
        asked: LdapCompareRequest,
        request_controls: LdapRequestControls,
    ) -> Result<LdapResult, Failure> {
        let tree = &self.ldap.settings.tree;
        let place = tree.entry_kind(&parse(&asked.dn)?);
        let reading = self.reading().await?;
        if let Some(assertion) = request_controls.assertion {
            assert(&reading, tree, &place, assertion).await?;
        }
        let wanted =
            AttributeSelection::new(reading.schema(), std::slice::from_ref(&asked.atype), false);
        let (found, is_large) = match &place {
            DnTarget::Object(unit, named) => {
                let object = find_object(&reading, tree, *unit, named)?;
                let found = entry(&reading, tree, &object, &wanted)?;
                (Some(found.entry), !found.lists.is_empty())
            }
            DnTarget::Base | DnTarget::Unit(_) => {
                let mut units = root::units(&reading, tree, root::UNITS, &wanted)?.into_iter();
                (units.find(|unit| same_dn(&unit.dn, &asked.dn)), false)
            }
            DnTarget::Root => (
                Some(root::root(tree, &wanted, reading.revision().0)?),
                false,
            ),
            DnTarget::Schema => (
                Some(subschema::schema(reading.schema(), &wanted, reading.now())?),
                false,
            ),
            DnTarget::Nowhere { matched } => {
                return Err(LdapError::no_such_object(matched.clone()).into());
            }
        };
        let text = String::from_utf8_lossy(&asked.val).into_owned();
        let has_it = if is_large {
            // The server searches a large group for the compared member instead of loading all
            // members.
            let condition = LdapFilter::Equality(asked.atype, text);
            target_matches(&reading, tree, &place, condition).await?
        } else if let Some(attribute) = found.as_ref().and_then(|entry| entry.attributes.first()) {
            let mut values = attribute
                .vals
                .iter()
                .map(|value| String::from_utf8_lossy(value));
            values.any(|value| {
                is_equal(reading.schema(), &attribute.atype, &value, &text)
                    || value.ends_with(tree.base()) && same_dn(&value, &text)
            })
        } else {
            let why = "the entry does not have this attribute";
            return Err(LdapError::new(LdapResultCode::NoSuchAttribute, why).into());
        };
        let code = if has_it {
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
    async fn by_ids(
        mut self,
        scope: LdapEntriesInSearchScope,
        page: Option<LdapPagedResultsControl>,
        most: usize,
    ) -> Result<Vec<LdapControl>, Failure> {
        let limit = page.as_ref().map_or(most, |page| page.size.min(most));
        // The base and the organizational units come first. A cookie of one byte counts those that
        // were sent, and a longer one is the id of the last object. At id zero the search is before
        // the first object, so a page can return a cookie even if it has no objects.
        let (others_sent, after) = match page.as_ref().map(|page| page.cookie.as_slice()) {
            None => (0, None),
            Some([]) => (0, Some([0; 16])),
            Some([count]) => (*count, Some([0; 16])),
            Some(id) => (u8::MAX, Some(id.try_into().map_err(|_| no_cookie())?)),
        };
        let paged = |cookie: Vec<u8>| match page {
            Some(_) => vec![next_page(cookie)],
            None => Vec::new(),
        };
        let mut sent = scope.others.len().saturating_sub(others_sent.into());
        match self.send_others(scope.others, others_sent, limit).await? {
            Some(_) if page.is_none() => return Err(more_than(limit).into()),
            Some(cookie) => return Ok(paged(cookie)),
            None => {}
        }
        let Some(filter) = scope.objects else {
            return Ok(paged(Vec::new()));
        };
        let after = after.map(ObjectId::from_bytes);
        let mut search = self.begin(filter, after).await?;
        while !search.has_ended() && (page.is_none() || sent < limit) {
            let room = limit.saturating_sub(sent);
            // Even if the size limit is reached, the server reads one more object, to find out
            // whether the LDAP search has more results.
            let found = self.reading.next(&mut search, room.max(1)).await?;
            let mut since = Instant::now();
            for object in found {
                if sent >= limit {
                    return Err(more_than(limit).into());
                }
                // Long searches pause regularly, so that short requests do not wait for them.
                if sent > 0 && self.reading.yield_after_long_work(&mut since).await {
                    self.check_deadline()?;
                }
                self.send_object(&object).await?;
                sent += 1;
            }
            self.check_deadline()?;
        }
        let after = search.after().map(|id| id.as_bytes().to_vec());
        Ok(paged(after.unwrap_or_default()))
    }

    /// Sends up to `room` entries that are neither accounts nor groups, without the first
    /// `skipped`. Returns the cookie for the rest, if there is one.
    async fn send_others(
        &mut self,
        others: Vec<LdapSearchResultEntry>,
        skipped: u8,
        room: usize,
    ) -> Result<Option<Vec<u8>>, Failure> {
        for (other, position) in others.into_iter().zip(0_u8..).skip(skipped.into()) {
            if usize::from(position - skipped) == room {
                return Ok(Some(vec![position]));
            }
            self.send(other).await?;
        }
        Ok(None)
    }

    /// Starts a search of the directory for an LDAP client. A search that holds the ids of a large
    /// group's members first waits for a memory reservation.
    async fn begin(
        &mut self,
        filter: SearchFilter,
        after: Option<ObjectId>,
    ) -> Result<RunningDirectorySearch, Failure> {
        let search = self.reading.search(filter, after).await?;
        if !search.is_long() {
            return Ok(search);
        }
        // While the search waits for memory, it does not hold the ids of the group's members.
        let filter = search.into_filter();
        self.wire.reserve_memory().await;
        Ok(self.reading.search(filter, after).await?)
    }

    /// Sends the entries of an LDAP search in the order that the client requested. If the server
    /// cannot sort them, the request fails if the sort control is critical; otherwise the entries
    /// are sent in the order of their ids.
    async fn in_order(
        mut self,
        mut scope: LdapEntriesInSearchScope,
        order: &LdapSortControl,
        page: Option<LdapPagedResultsControl>,
        most: usize,
    ) -> Result<Vec<LdapControl>, Failure> {
        let sortable = match order.check(self.reading.schema()) {
            Ok(()) => self.try_in_order(&mut scope, order, &page, most).await?,
            Err(unsortable) => Err(unsortable),
        };
        let LdapSortError(code, attribute) = match sortable {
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
        let mut controls = self.by_ids(scope, page, most).await?;
        controls.push(sort_response(code, attribute.as_deref()));
        Ok(controls)
    }

    async fn try_in_order(
        &mut self,
        scope: &mut LdapEntriesInSearchScope,
        order: &LdapSortControl,
        page: &Option<LdapPagedResultsControl>,
        most: usize,
    ) -> Result<Result<Vec<LdapControl>, LdapSortError>, Failure> {
        let limit = page.as_ref().map_or(most, |page| page.size.min(most));
        let (others_sent, after) = match page.as_ref().map(|page| page.cookie.as_slice()) {
            None | Some([]) => (0, None),
            Some([count]) => {
                scope.objects = None;
                (*count, None)
            }
            Some(cookie) => (
                0,
                Some(LdapSortCursor::of_cookie(cookie).ok_or_else(no_cookie)?),
            ),
        };
        self.wire.reserve_memory().await;
        let count = limit.min(SORTED_MAX);
        let (spots, more) = match scope.objects.clone() {
            Some(filter) => self.first(filter, order, after.as_ref(), count).await?,
            None => (Vec::new(), false),
        };
        if more && page.is_none() && count < most {
            return Ok(Err(LdapSortError(LdapResultCode::AdminLimitExceeded, None)));
        }
        let mut cookie = if more {
            spots.last().map(LdapSortCursor::cookie)
        } else {
            None
        };
        let ids: Vec<_> = spots.into_iter().map(|spot| spot.id).collect();
        let mut since = Instant::now();
        for id in &ids {
            if self.reading.yield_after_long_work(&mut since).await {
                self.check_deadline()?;
            }
            if let Some(object) = self.reading.object(id)? {
                self.send_object(&object).await?;
            }
        }
        if !more {
            // The LDAP entries of the base and the organizational units have no sort attributes, so
            // they follow all other entries.
            let others = std::mem::take(&mut scope.others);
            cookie = self
                .send_others(others, others_sent, limit - ids.len())
                .await?;
        }
        if cookie.is_some() && page.is_none() {
            return Err(more_than(limit).into());
        }
        let page = page
            .iter()
            .map(|_| next_page(cookie.clone().unwrap_or_default()));
        let sorted = sort_response(LdapResultCode::Success, None);
        Ok(Ok(page.chain([sorted]).collect()))
    }
}

fn more_than(limit: usize) -> LdapError {
    let why = format!("there are more than {limit} entries: use paged results");
    LdapError::new(LdapResultCode::SizeLimitExceeded, why)
}

fn no_cookie() -> LdapError {
    let why = "the paged results cookie is invalid: start again from the first page";
    LdapError::new(LdapResultCode::UnwillingToPerform, why)
}

/// Whether the LDAP entry that a DN refers to matches a filter.
async fn target_matches(
    reading: &Reader,
    tree: &LdapTreeLayout,
    place: &DnTarget,
    filter: LdapFilter,
) -> Result<bool, LdapError> {
    let asked = LdapSearchRequest {
        base: String::new(),
        scope: LdapSearchScope::Base,
        aliases: LdapDerefAliases::Never,
        sizelimit: 0,
        timelimit: 0,
        typesonly: false,
        filter,
        attrs: Vec::new(),
    };
    let scope = scope(reading, tree, place, &asked, &AttributeSelection::default())?;
    let Some(condition) = scope.objects else {
        return Ok(!scope.others.is_empty());
    };
    let mut search = reading.search(condition, None).await?;
    while !search.has_ended() {
        if !reading.next(&mut search, 1).await?.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Checks the assertion control of an LDAP request (RFC 4528). Fails with `assertionFailed` if the
/// entry does not match the control's filter.
pub(super) async fn assert(
    reading: &Reader,
    tree: &LdapTreeLayout,
    place: &DnTarget,
    condition: LdapFilter,
) -> Result<(), LdapError> {
    if target_matches(reading, tree, place, condition).await? {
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
    reading: &Reader,
    tree: &LdapTreeLayout,
    unit: OrgUnit,
    named: &ObjectSelector,
) -> Result<DirectoryObject, LdapError> {
    let found = reading
        .find(named)?
        .filter(|object| object.kind == unit.kind());
    found.ok_or_else(|| LdapError::no_such_object(tree.unit(unit)))
}

fn scope(
    reading: &Reader,
    tree: &LdapTreeLayout,
    place: &DnTarget,
    asked: &LdapSearchRequest,
    wanted: &AttributeSelection,
) -> Result<LdapEntriesInSearchScope, LdapError> {
    use LdapSearchScope::{Base, Children, OneLevel, Subtree};
    let others = |range: std::ops::Range<usize>| -> Result<Vec<_>, LdapError> {
        let whole = root::units(
            reading,
            tree,
            range.clone(),
            &AttributeSelection::everything(),
        )?;
        let mut shown = Vec::new();
        for (position, whole) in range.zip(whole) {
            if root::entry_matches(&whole, &asked.filter) == Some(true) {
                shown.extend(root::units(reading, tree, position..position + 1, wanted)?);
            }
        }
        Ok(shown)
    };
    let all = root::UNITS;
    let find = |named: &ObjectSelector| reading.find(named);
    let filters = LdapFilterConverter {
        schema: reading.schema(),
        tree,
        find: &find,
        now: reading.now(),
        kinds: ObjectKind::ALL,
    };
    let objects = |kinds: &'static [ObjectKind]| -> Result<_, LdapError> {
        let condition = filters.for_kinds(kinds).condition(&asked.filter)?;
        Ok(Some(SearchFilter::And(vec![
            SearchFilter::Kinds(kinds),
            condition,
        ])))
    };
    Ok(match (place, &asked.scope) {
        (DnTarget::Base, Base) => LdapEntriesInSearchScope {
            others: others(0..1)?,
            objects: None,
        },
        (DnTarget::Root | DnTarget::Base, OneLevel) => LdapEntriesInSearchScope {
            others: others(1..all.end)?,
            objects: None,
        },
        (DnTarget::Root | DnTarget::Base, Subtree) => LdapEntriesInSearchScope {
            others: others(all)?,
            objects: objects(ObjectKind::ALL)?,
        },
        (DnTarget::Root | DnTarget::Base, Children) => LdapEntriesInSearchScope {
            others: others(1..all.end)?,
            objects: objects(ObjectKind::ALL)?,
        },
        (DnTarget::Unit(unit), scope) => {
            let index = OrgUnit::ALL
                .iter()
                .position(|other| other == unit)
                .unwrap_or(0)
                + 1;
            LdapEntriesInSearchScope {
                others: match scope {
                    Base | Subtree => others(index..index + 1)?,
                    OneLevel | Children => Vec::new(),
                },
                objects: match scope {
                    Base => None,
                    OneLevel | Subtree | Children => objects(unit.kinds())?,
                },
            }
        }
        (DnTarget::Object(unit, named), scope) => {
            let object = find_object(reading, tree, *unit, named)?;
            let condition = || filters.condition(&asked.filter);
            let only = SearchFilter::Ids([object.id].into());
            LdapEntriesInSearchScope {
                others: Vec::new(),
                objects: match scope {
                    Base | Subtree => Some(SearchFilter::And(vec![only, condition()?])),
                    OneLevel | Children => None,
                },
            }
        }
        (DnTarget::Nowhere { matched }, _) => {
            return Err(LdapError::no_such_object(matched.clone()));
        }
        (DnTarget::Root | DnTarget::Schema, _) => LdapEntriesInSearchScope {
            others: Vec::new(),
            objects: None,
        },
    })
}
