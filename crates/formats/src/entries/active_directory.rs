//! How the entries of Active Directory differ from those of other LDAP servers.

use std::collections::{BTreeMap, HashMap};

use super::{IgnoredLdifItemCounts, LdifGroup, ParsedLdifEntry};

/// Relative ids of the built-in users `Guest` and `krbtgt` (MS-DTYP, 2.4.2.4).
const SYSTEM_USERS: [u32; 2] = [501, 502];
/// `sAMAccountType` of the account of a trusted domain (MS-SAMR, 2.2.1.9).
const TRUST_ACCOUNT: &str = "805306370";

/// Prefixes of attributes that only Windows, Exchange and their tools use, in lower case.
const WINDOWS_ONLY: [&str; 22] = [
    "homedrive",
    "homemdb",
    "homemta",
    "legacyexchangedn",
    "ms-ds-",
    "msds-",
    "msexch",
    "msmq",
    "msnp",
    "mspki",
    "msrtcsip-",
    "mssfu30",
    "msts",
    "profilepath",
    "protocolsettings",
    "scriptpath",
    "serviceprincipalname",
    "showinaddressbook",
    "showinadvancedviewonly",
    "sidhistory",
    "userparameters",
    // Back link of `manager`.
    "directreports",
];

/// Whether an attribute without a meaning in Quorid can be skipped without asking the admin.
pub(super) fn is_windows_only(attribute: &str) -> bool {
    WINDOWS_ONLY
        .iter()
        .any(|prefix| attribute.starts_with(prefix))
}

/// Whether an entry looks like a user, but is `Guest`, a Kerberos key or a domain trust.
pub(super) fn is_system_account(entry: &ParsedLdifEntry<'_>) -> bool {
    let rid = entry.first("objectsid").and_then(<[u8]>::last_chunk);
    rid.is_some_and(|rid| SYSTEM_USERS.contains(&u32::from_le_bytes(*rid)))
        // The `krbtgt` of a read-only domain controller.
        || entry.first("msds-secondarykrbtgtnumber").is_some()
        || entry.first("samaccounttype") == Some(TRUST_ACCOUNT.as_bytes())
}

/// Whether the server hides a user's disabled state from this client. Every user has
/// `userAccountControl`, so it is missing only if the client may not read it.
pub(super) fn hides_status(entry: &ParsedLdifEntry<'_>) -> bool {
    entry.has_class(&["user"]) && entry.first("useraccountcontrol").is_none()
}

/// Whether a user's entry is a partial copy, which has the replication metadata but not the expiry
/// date. The global catalog returns such entries.
pub(super) fn hides_expiry(entry: &ParsedLdifEntry<'_>) -> bool {
    entry.has_class(&["user"])
        && entry.first("usnchanged").is_some()
        && entry.first("accountexpires").is_none()
}

/// Memberships that only `primaryGroupID` records: the group's `member` does not list them.
#[derive(Default)]
pub(super) struct PrimaryGroups {
    /// Index of each group among the converter's groups, by SID.
    groups: HashMap<Vec<u8>, usize>,
    /// Usernames by the SID of their primary group.
    members: BTreeMap<Vec<u8>, Vec<String>>,
}

impl PrimaryGroups {
    pub(super) fn add_group(&mut self, entry: &ParsedLdifEntry<'_>, index: usize) {
        if let Some(sid) = entry.first("objectsid") {
            self.groups.insert(sid.to_vec(), index);
        }
    }

    pub(super) fn add_user(&mut self, entry: &ParsedLdifEntry<'_>, username: &str) {
        if let Some(sid) = primary_group_sid(entry) {
            let members = self.members.entry(sid).or_default();
            members.push(username.to_owned());
        }
    }

    /// Adds the users to their groups, and counts those whose group was not read.
    pub(super) fn resolve(self, groups: &mut [LdifGroup], ignored: &mut IgnoredLdifItemCounts) {
        for (sid, usernames) in self.members {
            if let Some(index) = self.groups.get(&sid) {
                groups[*index].line.members.extend(usernames);
            } else {
                ignored.add("primary groups outside --base or --groups", usernames.len());
            }
        }
    }
}

/// The user's own SID with `primaryGroupID` in place of its last part, the relative id.
fn primary_group_sid(user: &ParsedLdifEntry<'_>) -> Option<Vec<u8>> {
    let (domain, _) = user.first("objectsid")?.split_last_chunk::<4>()?;
    let rid: u32 = user.texts("primarygroupid").next()?.parse().ok()?;
    Some([domain, &rid.to_le_bytes()].concat())
}

#[cfg(test)]
mod tests;
