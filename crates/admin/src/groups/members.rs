//! Changes any number of members, split into requests that fit the server's size limit.

use quorid_api::{ChangeMembers, Client, Error as ApiError, GroupName, MemberChanges, MemberName};

use crate::Result;

/// Maximum size of all member names in one request, in bytes. A server accepts requests of up to 64
/// KiB.
pub(crate) const NAMES_BYTES_MAX: usize = 48 << 10;

/// Adds and removes any number of members, in as many requests as their names need.
pub async fn change_members(
    client: &Client,
    group: &str,
    members: MemberChanges,
) -> Result<(), ApiError> {
    for MemberChanges { add, remove } in parts(members, NAMES_BYTES_MAX) {
        if !add.is_empty() || !remove.is_empty() {
            let request = ChangeMembers {
                group: GroupName::meant_by(group),
                etag: None,
                add,
                remove,
                request_id: None,
            };
            client.change_members(request).await?;
        }
    }
    Ok(())
}

/// Like [`change_members`], for additions only.
pub(crate) async fn add_members(
    client: &Client,
    group: &str,
    add: Vec<MemberName>,
) -> Result<(), ApiError> {
    let remove = Vec::new();
    change_members(client, group, MemberChanges { add, remove }).await
}

/// Splits changes of a group's members into batches with at most `bytes_max` bytes of names, but at
/// least one name each. Returns one empty batch if there are no changes.
pub fn parts(members: MemberChanges, bytes_max: usize) -> Vec<MemberChanges> {
    let mut parts = vec![MemberChanges::default()];
    let mut bytes = 0;
    let removed = members.remove.into_iter().map(|name| (false, name));
    for (is_added, member) in removed.chain(members.add.into_iter().map(|name| (true, name))) {
        // The 4 bytes allow for the encoding of each name in the request.
        let length = member.to_string().len() + 4;
        if bytes > 0 && bytes + length > bytes_max {
            parts.push(MemberChanges::default());
            bytes = 0;
        }
        bytes += length;
        let part = parts.last_mut().expect("there is at least one part");
        if is_added {
            part.add.push(member)
        } else {
            part.remove.push(member)
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use quorid_api::{AccountName, MemberName};

    use super::*;

    #[test]
    fn no_request_has_more_names_than_a_server_accepts() {
        let members = |from| {
            let names =
                (from..from + 2_500).map(|number| format!("a-rather-long-login-name-{number}"));
            names
                .map(|name| MemberName::Account(AccountName::Login(name)))
                .collect()
        };
        let changes = MemberChanges {
            add: members(0),
            remove: members(10_000),
        };
        let parts = parts(changes, NAMES_BYTES_MAX);
        let names = |part: &MemberChanges| [&part.remove[..], &part.add].concat();
        assert_eq!(parts.iter().flat_map(names).count(), 5_000);
        for part in &parts {
            let bytes: usize = names(part).iter().map(|name| name.to_string().len()).sum();
            assert!(bytes <= NAMES_BYTES_MAX);
        }
    }
}
