//! Read transactions on the directory's state.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use data_encoding::HEXLOWER;
use quorid_directory::{
    AccountToken, AttributeNumber, AttributeValue, BackchannelLogout, ChangeRecord,
    DirectoryHistoryReader as _, DirectoryObject, DirectorySetting, FeatureLevel, GROUP_NAME,
    GroupMembership, HistoryRecord, HolderName, ObjectChangeSummary, ObjectId, ObjectKind,
    ObjectSelector, ObjectView as _, Rejection, Restore, Revision, Schema, SearchKey, Time,
    TokenId, Tombstone, UniqueValueKey, all_groups_of, last_record_of_deleted,
    object_in_first_answer,
};
use quorid_storage::{Fault, StatePosition, StateReadView, StateTableReader};

use super::single_values::{self, CHANGES_BYTES, CHANGES_FLOOR, CLOCK, SERVER_ID_MAX};
use crate::{
    apps::sso,
    authentication::{revocation, token},
    groups::{
        group_cache::GroupCache,
        member::{self, GroupMembersStep},
        rule_cache::RuleCache,
    },
    history::{change, tombstone},
    model::{
        counts, index,
        object::{self, SearchPageLimits},
        search_index::SearchIndex,
        search_source::SearchCandidateSource,
        unique,
    },
    provisioning::touched::Touched,
};

/// A read transaction on the directory's state. Shows the accounts, groups and other records as
/// they were at one revision.
#[derive(Clone)]
pub struct ReadView {
    pub(crate) rows: Arc<StateReadView>,
    pub(crate) schema: Schema,
    pub(crate) rule_cache: RuleCache,
    pub(crate) group_cache: Arc<GroupCache>,
    pub(crate) search_index: Arc<SearchIndex>,
    /// The objects whose deprovisioning status may have changed recently.
    pub(crate) touched: Arc<Touched>,
}

/// Position in the list of all API tokens: the account and the id of a token.
pub type ApiTokenCursor = (ObjectId, TokenId);

/// Position in the history of an account or group, from which the next page begins. The history
/// merges two lists: the object's own changes, and its *mentions*, which are changes of other
/// objects that concern it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObjectHistoryCursor {
    /// Revision of the next change of the object itself that the history page will list; none if
    /// there are no more.
    pub own: Option<Revision>,
    /// Revision of the next change of another object that concerns this object; none if there are
    /// no more.
    pub mention: Option<Revision>,
}

/// A page of the history of an account or group.
#[derive(Debug)]
pub struct ObjectHistoryPage {
    /// The changes in this page of the history, with their revisions. The newest change is first.
    pub changes: Vec<(Revision, ChangeRecord)>,
    /// The position at which the next page of the history begins; none if this page is the last
    /// one.
    pub next: Option<ObjectHistoryCursor>,
    /// True if older changes of the object existed and their records were deleted.
    pub is_truncated: bool,
}

impl ReadView {
    /// The revision of this read transaction: the index of the last log entry that it includes.
    pub fn revision(&self) -> Result<Revision, Fault> {
        single_values::applied_revision(self.rows())
    }

    /// The duration of read leases, during which a server may answer reads without asking the
    /// leader. `None` if the setting has never been stored.
    pub fn read_lease(&self) -> Result<Option<Duration>, Fault> {
        single_values::read_lease(self.rows())
    }

    /// One page of the API tokens for which `matches` returns true, in the order of account and
    /// id, after the position `after`. The page has at most `limit` tokens, and at most
    /// `scan_limit` tokens are read for it. Also returns the position after which the next page
    /// begins, if there may be more tokens.
    pub fn tokens(
        &self,
        after: Option<ApiTokenCursor>,
        limit: usize,
        scan_limit: usize,
        matches: impl Fn(&AccountToken) -> bool,
    ) -> Result<(Vec<AccountToken>, Option<ApiTokenCursor>), Fault> {
        let mut page = Vec::new();
        let mut scanned = 0;
        let mut last_scanned = after;
        let mut has_more = false;
        token::scan(&*self.rows, after, |token| {
            has_more = page.len() == limit || scanned == scan_limit;
            if has_more {
                return Ok(false);
            }
            scanned += 1;
            last_scanned = Some((token.account, token.id));
            if matches(&token) {
                page.push(token);
            }
            Ok(true)
        })?;
        Ok((page, if has_more { last_scanned } else { None }))
    }

    /// Returns an account or group as it was right after a change, for the response to a retried
    /// request. If records of later changes were deleted, returns the object as it is now.
    pub fn object_after_change(
        &self,
        change: &ObjectChangeSummary,
    ) -> Result<DirectoryObject, Fault> {
        object_in_first_answer(self, change)
    }

    /// Calls `row` for each change in the history after the revision `after`, in the order of
    /// revisions, until `row` returns false.
    pub fn changes(
        &self,
        after: Revision,
        row: impl FnMut(Revision, HistoryRecord) -> Result<bool, Fault>,
    ) -> Result<(), Fault> {
        change::scan(&*self.rows, after, row)
    }

    /// The revision of the last change in the history at or before the revision `until`. Not every
    /// revision has a change.
    pub fn last_change_until(&self, until: Revision) -> Result<Option<Revision>, Fault> {
        change::last_until(&*self.rows, until)
    }

    /// One page of the changes of an account or group, the newest first. The page ends after
    /// `limit` changes, or once their stored size exceeds `bytes_max`. `from` is the end of the
    /// previous page, or `None` for the newest changes. Also works for a deleted object, as long as
    /// its last change is stored.
    pub fn history(
        &self,
        id: &ObjectId,
        from: Option<ObjectHistoryCursor>,
        limit: usize,
        bytes_max: u64,
    ) -> Result<ObjectHistoryPage, Fault> {
        let mut cursor = match from {
            Some(from) => from,
            None => self.first_history_cursor(id)?,
        };
        let mut changes = Vec::new();
        let mut bytes = 0;
        let mut is_truncated = false;
        // Merge the two lists, newest first. Each round takes the newer of the cursor's revisions,
        // and advances every list that has it. `None` sorts before every revision, so `max` ignores
        // a list that has ended.
        while changes.len() < limit
            && bytes <= bytes_max
            && let Some(revision) = cursor.own.max(cursor.mention)
        {
            let record = self.change(revision)?;
            if cursor.own == Some(revision) {
                // Only the record links to the object's previous change, so the list ends at a
                // record that was deleted.
                is_truncated = record.is_none();
                cursor.own = record
                    .as_ref()
                    .and_then(|record| record.previous_version(id));
            }
            if cursor.mention == Some(revision) {
                cursor.mention = self.mentions(id, Some(revision), 1)?.pop();
            }
            bytes += record.as_ref().map_or(0, ChangeRecord::bytes);
            changes.extend(record.map(|record| (revision, record)));
        }
        let has_more = cursor.own.is_some() || cursor.mention.is_some();
        Ok(ObjectHistoryPage {
            changes,
            next: has_more.then_some(cursor),
            is_truncated,
        })
    }

    /// The position of an object's newest change and of its newest mention.
    fn first_history_cursor(&self, id: &ObjectId) -> Result<ObjectHistoryCursor, Fault> {
        // An object's version is the revision of its last change.
        let own = match self.object(id)? {
            Some(object) => Some(object.version),
            None => last_record_of_deleted(self, id)?.map(|(revision, _)| revision),
        };
        let mention = self.mentions(id, None, 1)?.pop();
        Ok(ObjectHistoryCursor { own, mention })
    }

    /// The revision up to which all records of changes were deleted; 0 if no records were deleted.
    pub fn changes_floor(&self) -> Result<Revision, Fault> {
        Ok(Revision(self.rows.number(CHANGES_FLOOR)?))
    }

    /// Number of stored records of changes, and their total size in bytes.
    pub fn count_changes(&self) -> Result<(u64, u64), Fault> {
        let changes = self.rows.count(&change::TABLE.raw)?;
        Ok((changes, self.rows.number(CHANGES_BYTES)?))
    }

    /// The account or group that the selector names. Returns a rejection if it does not exist or is
    /// of the other kind.
    pub fn find(
        &self,
        selector: &ObjectSelector,
    ) -> Result<Result<DirectoryObject, Rejection>, Fault> {
        selector.find_with_aliases(self, |id| self.object(id))
    }

    /// The object that has this text as the value of a unique attribute.
    pub fn holder_of(
        &self,
        attribute: AttributeNumber,
        text: &str,
    ) -> Result<Option<DirectoryObject>, Fault> {
        let Some(definition) = self.schema.by_number(attribute) else {
            return Ok(None);
        };
        let value = AttributeValue::Text(text.to_owned());
        let key = definition.syntax.key(&value);
        let holder = self.unique_value_owner(&UniqueValueKey { attribute, key })?;
        holder.map_or(Ok(None), |id| self.object(&id))
    }

    /// The deleted account or group that the selector names. Returns a rejection if it cannot be
    /// restored or is of the other kind.
    pub fn find_deleted(
        &self,
        selector: &ObjectSelector,
    ) -> Result<Result<Tombstone, Rejection>, Fault> {
        selector.find_deleted(self)
    }

    /// One page of the deleted accounts and groups that can be restored, in the order of their ids,
    /// after the id `after`; and whether there are more objects. The page ends after `limit`
    /// objects, or once their stored size exceeds `bytes_max`.
    pub fn deleted(
        &self,
        after: Option<&ObjectId>,
        limit: usize,
        bytes_max: usize,
    ) -> Result<(Vec<Tombstone>, bool), Fault> {
        let mut page = Vec::new();
        let mut bytes = 0;
        let mut has_more = false;
        tombstone::scan(&*self.rows, after, |tombstone, size| {
            has_more = page.len() == limit || (bytes > bytes_max && !page.is_empty());
            if has_more {
                return Ok(false);
            }
            bytes += size;
            page.push(tombstone);
            Ok(true)
        })?;
        Ok((page, has_more))
    }

    /// Number of deleted accounts and groups that can be restored.
    pub fn count_deleted(&self) -> Result<u64, Fault> {
        self.rows.count(&tombstone::TABLE.raw)
    }

    /// One page of the objects of `source` for which `matches` returns true, in the order of their
    /// ids, after the id `after`. Also returns the id after which the next page begins, if there
    /// may be more objects.
    pub fn objects(
        &self,
        source: &SearchCandidateSource,
        after: Option<ObjectId>,
        limits: SearchPageLimits,
        matches: impl FnMut(&DirectoryObject) -> Result<bool, Fault>,
    ) -> Result<(Vec<DirectoryObject>, Option<ObjectId>), Fault> {
        // The search index proposes candidates for one range of ids, which ends at `step.until`. If
        // the index cannot serve this view, there is no step, and `object::list` scans all objects.
        if let SearchCandidateSource::Prefiltered(prefilter) = source
            && let Some(step) =
                self.search_index
                    .step(self, prefilter, after, limits.objects_read)?
        {
            let ids = SearchCandidateSource::Ids(step.ids);
            let (page, next) = object::list(&*self.rows, &ids, after, limits, matches)?;
            // If the page had room for all candidates, the next page begins after the range.
            return Ok((page, next.or(step.until)));
        }
        object::list(&*self.rows, source, after, limits, matches)
    }

    /// Objects that have a value with this prefix, at most `limit`. The attribute must be unique or
    /// indexed, and the case of ASCII letters is ignored. An object may occur twice. For a unique
    /// attribute, the result may include deleted objects and former owners of a value.
    pub fn holders_with_prefix(
        &self,
        attribute: AttributeNumber,
        prefix: &str,
        limit: usize,
    ) -> Result<Vec<ObjectId>, Fault> {
        let rows = self.rows();
        let key = prefix.to_ascii_lowercase().into_bytes();
        if self.is_unique(attribute) {
            unique::holders_with_prefix(rows, &UniqueValueKey { attribute, key }, limit)
        } else {
            index::holders_with_prefix(rows, &SearchKey { attribute, key }, limit)
        }
    }

    pub(crate) fn is_unique(&self, attribute: AttributeNumber) -> bool {
        let definition = self.schema.by_number(attribute);
        definition.is_some_and(|definition| definition.unique)
    }

    pub(crate) fn rows(&self) -> &StateReadView {
        &self.rows
    }

    /// One page of the groups for which `matches` returns true, in the order of their names,
    /// after the name `after`, and whether there are more. The page ends after `limit` groups, or
    /// once their stored size exceeds `bytes_max`.
    pub fn groups(
        &self,
        after: Option<&UniqueValueKey>,
        limit: usize,
        bytes_max: usize,
        matches: impl Fn(&ObjectId) -> bool,
    ) -> Result<(Vec<DirectoryObject>, bool), Fault> {
        let mut groups = Vec::new();
        let mut bytes = 0;
        let mut has_more = false;
        unique::scan(&*self.rows, GROUP_NAME, after, |id| {
            if !matches(&id) {
                return Ok(true);
            }
            has_more = groups.len() == limit || (bytes > bytes_max && !groups.is_empty());
            if has_more {
                return Ok(false);
            }
            if let Some(group) = self.object(&id)? {
                bytes += object::encode(&group).len();
                groups.push(group);
            }
            Ok(true)
        })?;
        Ok((groups, has_more))
    }

    /// All groups of which the object is a member, directly or through other groups. The nearest
    /// groups are first.
    pub fn all_groups_of(&self, member: &ObjectId) -> Result<Vec<ObjectId>, Fault> {
        all_groups_of(member, |id| self.groups_of(id))
    }

    /// The username of an account or the name of a group; `None` if there is no such object.
    pub fn name_of(&self, id: &ObjectId) -> Result<Option<String>, Fault> {
        object::name_of(&*self.rows, id)
    }

    /// The text of a required attribute of an object; `None` if there is no such object.
    pub fn text_of(
        &self,
        id: &ObjectId,
        attribute: AttributeNumber,
    ) -> Result<Option<String>, Fault> {
        object::text_of(&*self.rows, id, attribute)
    }

    /// The ids of all accounts and groups that are members of a group, directly or through other
    /// groups, in order. `None` if that takes reading more than `limit` memberships.
    pub(crate) fn members_at_any_depth(
        &self,
        group: &ObjectId,
        limit: usize,
    ) -> Result<Option<Vec<ObjectId>>, Fault> {
        let mut ids = Vec::new();
        let mut seen_groups = BTreeSet::new();
        // A deleted group may still have membership rows, so the walk begins only if the group
        // exists.
        let mut unread_groups = self
            .object(group)?
            .map_or_else(Vec::new, |group| vec![group.id]);
        while let Some(group) = unread_groups.pop() {
            let remaining = limit - ids.len();
            // `members_step` needs a limit above 0, so it may return one member too many.
            let step = self.members_step(&group, None, remaining.max(1))?;
            if step.next.is_some() || step.members.len() > remaining {
                return Ok(None);
            }
            for GroupMembership { member, kind, .. } in step.members {
                ids.push(member);
                if kind == ObjectKind::Group && seen_groups.insert(member) {
                    unread_groups.push(member);
                }
            }
        }
        // The members of each group are already sorted, which makes this stable sort fast.
        ids.sort();
        ids.dedup();
        Ok(Some(ids))
    }

    /// Reads at most `limit` direct members of a group that follow `after`. The limit must not
    /// be 0.
    pub fn members_step(
        &self,
        group: &ObjectId,
        after: Option<&GroupMembership>,
        limit: usize,
    ) -> Result<GroupMembersStep, Fault> {
        member::step(&*self.rows, group, after, limit)
    }

    /// Number of accounts in the directory.
    pub fn count_accounts(&self) -> Result<u64, Fault> {
        Ok(self.count_accounts_and_groups()?.0)
    }

    /// Number of accounts and number of groups in the directory. Below feature level 14, reads each
    /// group.
    pub fn count_accounts_and_groups(&self) -> Result<(u64, u64), Fault> {
        counts::accounts_and_groups(&*self.rows)
    }

    /// If the revision is in a range that was skipped when the directory was restored from a copy,
    /// returns the first revision after that range.
    pub fn first_after_skipped(&self, revision: Revision) -> Result<Option<Revision>, Fault> {
        let mut ranges = single_values::skipped_revisions(self.rows())?.into_iter();
        // Each range excludes both of its bounds.
        let range = ranges.find(|&(after, before)| after < revision && revision < before);
        Ok(range.map(|(_, before)| before))
    }

    /// The restores from a backup, the oldest first.
    pub fn restores(&self) -> Result<Vec<Restore>, Fault> {
        single_values::restores(&*self.rows)
    }

    /// The time of the last executed command, by the clock of the leader at that time.
    pub fn last_time(&self) -> Result<Time, Fault> {
        Ok(Time(self.rows.number(CLOCK)?))
    }

    /// Revoked certificates: for each holder, the time up to which all issued certificates are
    /// revoked.
    pub fn revoked(&self) -> Result<BTreeMap<HolderName, Time>, Fault> {
        revocation::all(&*self.rows)
    }

    /// Revision of the last change of the configuration of single sign-on; `None` if it was never
    /// set up.
    pub fn sso_version(&self) -> Result<Option<Revision>, Fault> {
        sso::version(&*self.rows)
    }

    /// Up to `limit` pending back-channel logouts that follow the session and app `after`.
    pub fn backchannel_logouts(
        &self,
        after: Option<(TokenId, ObjectId)>,
        limit: usize,
    ) -> Result<Vec<BackchannelLogout>, Fault> {
        sso::notices(&*self.rows, after, limit)
    }

    /// The feature level of the directory, which determines the commands that its servers accept.
    pub fn level(&self) -> Result<FeatureLevel, Fault> {
        single_values::level(&*self.rows)
    }

    /// The value of a setting that applies now. Below the setting's feature level, that need not be
    /// its default.
    pub fn setting_in_effect(&self, setting: DirectorySetting) -> Result<u64, Fault> {
        Ok(setting.value_at(self.level()?, self.stored_setting(setting)?))
    }

    /// The highest server id that any cluster member has or had. A new server gets a higher id.
    pub fn server_id_max(&self) -> Result<u64, Fault> {
        self.rows.number(SERVER_ID_MAX)
    }

    /// SHA-256 of all replicated rows: objects, indexes, password hashes, memberships, deleted
    /// objects, reservations, outcomes, changes, settings, revoked certificates, tokens, schema,
    /// clock, next POSIX number and feature level. Two servers have the same digest at the same
    /// revision. Reads the whole state.
    pub fn digest(&self) -> Result<[u8; 32], Fault> {
        self.rows.digest()
    }

    /// SHA-256 digest of the directory's state, in hexadecimal.
    pub fn digest_text(&self) -> Result<String, Fault> {
        Ok(HEXLOWER.encode(&self.digest()?))
    }

    /// Checks that the tables of the directory's state are consistent with each other. Reads the
    /// whole state.
    pub fn check(&self) -> Result<(), Fault> {
        self.rows.check()
    }

    /// The log position and the cluster membership at this read transaction.
    pub fn position(&self) -> Result<StatePosition, Fault> {
        self.rows.position()
    }
}
