//! Reads all users and groups of an LDAP server.

use std::collections::BTreeSet;

use ldap3_proto::LdapFilter;
use quorid_formats::{
    FilePosition,
    entries::{ID_ATTRIBUTES, LdifContent, LdifImportConverter},
    ldap::RootDse,
    ldif::LdifEntry,
};

use super::{aliases::Aliases, connection::LdapConnection, filter};
use crate::{Error, Result};

/// The default filter for users.
pub const USERS: &str = "(|(objectClass=person)(objectClass=posixAccount)(objectClass=account))";
/// The default filter for groups.
pub const GROUPS: &str = "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=posixGroup)(objectClass=group))";

/// LDAP attributes to request for each entry. `*` does not include the operational attributes for
/// locks, password changes and ids, so they are named.
const REQUESTED_ATTRIBUTES: [&str; 6] = [
    "*",
    "pwdChangedTime",
    "nsAccountLock",
    "pwdAccountLockedTime",
    "entryUUID",
    "nsUniqueId",
];

/// Where the users and groups are.
pub struct Query {
    /// `None` for the base that the server reports.
    pub base: Option<String>,
    pub(super) users: LdapFilter,
    groups: LdapFilter,
    /// The Windows login names to add to each user. Only the sync of a stored source sets these.
    pub(super) aliases: Aliases,
}

/// The entries read from a server.
pub struct Entries {
    /// The users and groups.
    pub content: LdifContent,
    /// The base that was searched.
    pub base: String,
    /// A warning for each referral that may hide users.
    pub referrals: Vec<String>,
}

impl Query {
    /// Parses the filters for users and groups.
    pub fn new(base: Option<String>, users: &str, groups: &str) -> Result<Self> {
        filter::reject_quotes(users)?;
        filter::reject_quotes(groups)?;
        Self::stored(base, users, groups)
    }

    /// Like [`new`](Self::new), for a stored source, whose filters may have quoted values.
    pub(super) fn stored(base: Option<String>, users: &str, groups: &str) -> Result<Self> {
        Ok(Self {
            base,
            users: parse_filter(users)?,
            groups: parse_filter(groups)?,
            aliases: Aliases::default(),
        })
    }

    /// Reads all entries. Finding none is an error.
    ///
    /// The searches do not share a snapshot. If an entry moves between two of them, a group can
    /// name it by a DN other than the one under which it was read. So the immutable IDs and the DNs
    /// are also listed before and after the main searches, and all DNs of an ID refer to one entry.
    pub async fn read(
        self,
        server: &mut LdapConnection,
        converter: LdifImportConverter<'_>,
    ) -> Result<Entries> {
        let name = server.name().to_owned();
        let root = server.root_dse().await?;
        let base = self.base(&root, &name)?;
        let mut converter = converter.for_server(&root);
        let mut entry_count = 0;
        let mut referral_urls = BTreeSet::new();
        let mut add = |converter: &mut LdifImportConverter<'_>, mut entry| {
            self.aliases.add_to(&mut entry);
            entry_count += 1;
            // The converter is made for files. The number of the entry stands in for its line.
            let position = FilePosition {
                line: entry_count,
                bytes: 0,
            };
            converter.add(position, Ok(entry));
        };

        // 1. List the DNs that the groups have before the main searches.
        let mut groups_before: Vec<LdifEntry> = Vec::new();
        let list = |entry| groups_before.push(entry);
        server
            .search(&base, self.groups.clone(), &ID_ATTRIBUTES, list)
            .await?;

        // 2. Read the users, and then the groups, with all their attributes.
        let filters = [self.users, self.groups];
        for filter in filters.clone() {
            let on_entry = |entry| add(&mut converter, entry);
            referral_urls.extend(
                server
                    .search(&base, filter, &REQUESTED_ATTRIBUTES, on_entry)
                    .await?,
            );
        }

        // 3. Catch up with the entries that have moved during step 2.
        let missed = locate_moved(server, &base, filters, &mut converter).await?;
        for dn in missed {
            if let Some(entry) = server.read_entry(&dn, &REQUESTED_ATTRIBUTES).await? {
                add(&mut converter, entry);
            }
        }

        // 4. Make the DNs of step 1 refer to their groups too, now that these have been read.
        for entry in groups_before {
            converter.locate(&entry);
        }

        referral_urls.retain(|url| root.may_hide_users(url));
        let referrals: Vec<_> = referral_urls
            .iter()
            .map(|url| {
                format!(
                    "{name} returned a referral to {}, whose entries are not read",
                    url.escape_debug()
                )
            })
            .collect();
        if entry_count == 0 {
            let why = format!("{name} returned no users or groups under `{base}`");
            let why = [&referrals[..], &[why]].concat().join("; ");
            return Err(Error::invalid(why)
                .hint("--bind with a user who can read them; or a different --base"));
        }
        let content = converter.finish();
        Ok(Entries {
            content: content.map_err(|why| Error::invalid(why).context(&name))?,
            base,
            referrals,
        })
    }

    /// The given base, or else the only one that the server reports.
    pub(super) fn base(&self, root: &RootDse, server: &str) -> Result<String> {
        match (&self.base, root.bases.as_slice()) {
            (Some(base), _) | (None, [base]) => Ok(base.clone()),
            (None, []) => {
                let why = format!("{server} does not report a base DN");
                Err(Error::invalid(why).hint("--base dc=example,dc=org"))
            }
            (None, bases) => {
                let why = format!("{server} reports several base DNs");
                let bases = bases.iter().map(|base| format!("--base '{base}'"));
                Err(Error::invalid(why).hints(bases))
            }
        }
    }
}

/// Lists the current ID and DN of each entry, and makes a new DN refer to the entry that was read
/// under the old one. Returns the DNs of the entries that have not been read at all: a search can
/// miss an entry that moves between two of its pages.
async fn locate_moved(
    server: &mut LdapConnection,
    base: &str,
    filters: [LdapFilter; 2],
    converter: &mut LdifImportConverter<'_>,
) -> Result<Vec<String>> {
    let mut missed = Vec::new();
    for filter in filters {
        let locate = |entry: LdifEntry| {
            if !converter.locate(&entry) {
                missed.push(entry.dn);
            }
        };
        server.search(base, filter, &ID_ATTRIBUTES, locate).await?;
    }
    Ok(missed)
}

pub(super) fn parse_filter(text: &str) -> Result<LdapFilter> {
    filter::parse(text).ok_or_else(|| {
        Error::invalid(format!("`{text}` is not a valid LDAP filter")).hint(
            r"a filter in parentheses, such as (objectClass=person); in a value, write ( ) * \ as \28 \29 \2a \5c",
        )
    })
}
