//! Decides who gets a username or an email address that several users have.
//!
//! Both are stored as 64-bit hashes. At worst, a collision rejects a username or drops an email
//! address.
//!
//! A *row* is a user of the Keycloak export. The *snapshot* has the accounts that were in the
//! directory before the run.
//!
//! A *line* is the record that the run writes for a user, and a *subject* is a user's ID in
//! Keycloak. A *predecessor* is an account that the run deletes, and whose username or email
//! address another user takes over.

use std::collections::{HashMap, HashSet};

use quorid_api::{Account, AttributeEdit};
use quorid_directory::AttributeSyntax;
use quorid_formats::{account::ParsedAccount, entries::stored_username, keycloak::TranslatedUser};

use crate::{
    import::{
        ledger::content_hash,
        refusal::belongs_to,
        sync::{Planner, planner::Action, withdrawals::Withdrawals},
    },
    model::names::values,
};

const EMAIL: &str = "mail";

/// Collects the users whose username or email address is taken, and resolves them after the last.
pub(super) struct Conflicts {
    /// Who has each username and email address, by its hash. Accounts come first, then rows in the
    /// order of the export.
    holders: HashMap<u64, Holder>,
    unresolved: Vec<Conflict>,
    /// The stored email addresses that their accounts no longer have in Keycloak, by their hashes.
    /// Other users can take them.
    freed_emails: HashMap<u64, String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Holder {
    /// The account with this index in the snapshot.
    Account(usize),
    /// The user in this row, who has no account with the value yet.
    Row(usize),
}

/// The username and the email address that a user has in Keycloak.
pub(super) struct Claim {
    subject: String,
    username: String,
    email_key: Option<u64>,
}

/// A user of the export, and the others who have their username or email address.
struct Conflict {
    row: usize,
    claim: Claim,
    name_holder: Option<Holder>,
    email_holder: Option<Holder>,
}

/// The outcome of a conflict. If both fields are `None`, the user takes over the values of an
/// account that the run deletes.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Resolution {
    /// Why the user does not get the username.
    pub(super) username_error: Option<String>,
    /// Why the user does not get the email address.
    pub(super) email_error: Option<String>,
}

impl Claim {
    /// The email addresses of an account that its line replaces or removes.
    pub(super) fn freed_emails(&self, account: &Account, line: &ParsedAccount) -> Vec<String> {
        let is_replaced = !values(&line.attributes, EMAIL).is_empty()
            || line.cleared.iter().any(|name| name == EMAIL);
        if !is_replaced {
            return Vec::new();
        }
        let mut addresses = values(&account.attributes, EMAIL).to_vec();
        addresses.retain(|address| Some(email_key(address)) != self.email_key);
        addresses
    }
}

impl Conflicts {
    /// Starts with the usernames and email addresses of the existing accounts.
    pub(super) fn new(planner: &Planner) -> Self {
        let mut holders = HashMap::new();
        for index in 0..planner.snapshot.entries.len() {
            let account = planner.snapshot.account(index);
            let addresses = values(&account.attributes, EMAIL).iter();
            let keys = addresses.map(|address| email_key(address));
            let keys = keys.chain([name_key(&account.login_name)]);
            holders.extend(keys.map(|key| (key, Holder::Account(index))));
        }
        Self {
            holders,
            unresolved: Vec::new(),
            freed_emails: HashMap::new(),
        }
    }

    pub(super) fn claim(user: &TranslatedUser) -> Claim {
        Claim {
            subject: user.subject.clone(),
            username: user.account.login_name.clone(),
            email_key: user.email().map(email_key),
        }
    }

    /// Records the claim of a row. `account` is the index of its account in the snapshot.
    pub(super) fn add(
        &mut self,
        row: usize,
        account: Option<usize>,
        claim: Claim,
        freed_emails: Vec<String>,
    ) {
        for address in freed_emails {
            self.freed_emails.insert(email_key(&address), address);
        }
        let claimant = account.map_or(Holder::Row(row), Holder::Account);
        // Takes a value if it is free. Otherwise returns who else has it.
        let mut take_if_free = |key| {
            let holder = *self.holders.entry(key).or_insert(claimant);
            (holder != claimant).then_some(holder)
        };
        let name_holder = take_if_free(name_key(&claim.username));
        let email_holder = claim.email_key.and_then(take_if_free);
        if name_holder.is_some() || email_holder.is_some() {
            self.unresolved.push(Conflict {
                row,
                claim,
                name_holder,
                email_holder,
            });
        }
    }

    /// Rejects the new users whose usernames are taken. Returns the outcomes of the other
    /// conflicts by row, and the indexes of the deleted accounts that give up their values.
    pub(super) fn resolve(
        mut self,
        planner: &mut Planner,
        withdrawals: &mut Withdrawals,
    ) -> (HashMap<usize, Resolution>, HashSet<usize>) {
        let mut resolutions = HashMap::new();
        let mut predecessors = HashSet::new();
        for mut conflict in self.unresolved {
            // An address that its account no longer has goes to the first user who claims it.
            if let (Some(Holder::Account(index)), Some(key)) =
                (conflict.email_holder, conflict.claim.email_key)
            {
                if let Some(address) = self.freed_emails.remove(&key) {
                    withdrawals.release(planner, index, AttributeEdit::remove(EMAIL, [address]));
                    self.holders.insert(key, Holder::Row(conflict.row));
                }
                // The conflict remains unless this row now holds the address.
                let holder = self.holders[&key];
                conflict.email_holder = (holder != Holder::Row(conflict.row)).then_some(holder);
            }
            if conflict.name_holder.is_none() && conflict.email_holder.is_none() {
                continue;
            }
            // If this run deletes the holder, the user takes the value over, and the holder becomes
            // a predecessor. If anybody else has the value, returns a message that names them.
            let mut take_over_or_explain = |holder: Option<Holder>| {
                if planner.deletes_missing
                    && let Some(leaver) = missing_holder(planner, holder)
                {
                    predecessors.insert(leaver);
                    return None;
                }
                Some(belongs_to(&match holder? {
                    Holder::Account(index) => planner.snapshot.account(index).login_name,
                    Holder::Row(row) => planner.rows[row].name.clone(),
                }))
            };
            let resolution = Resolution {
                username_error: take_over_or_explain(conflict.name_holder),
                email_error: take_over_or_explain(conflict.email_holder),
            };
            // A new user cannot be created without the username. An existing one keeps their old
            // username.
            if resolution.username_error.is_some() && planner.rows[conflict.row].account.is_none() {
                planner.rows[conflict.row].action =
                    Action::Reject(name_taken_message(planner, &conflict));
            } else {
                resolutions.insert(conflict.row, resolution);
            }
        }
        (resolutions, predecessors)
    }
}

/// The index of a holder whom an earlier run imported, and whom the export no longer has.
fn missing_holder(planner: &Planner, holder: Option<Holder>) -> Option<usize> {
    let Holder::Account(index) = holder? else {
        return None;
    };
    (planner.snapshot.entries[index].is_claimed && planner.row_of[index].is_none()).then_some(index)
}

fn name_taken_message(planner: &Planner, conflict: &Conflict) -> String {
    if missing_holder(planner, conflict.name_holder).is_some() {
        return "its name is taken by a user who no longer exists in Keycloak; a run with the \
            delete option replaces that account"
            .to_owned();
    }
    let Claim {
        subject, username, ..
    } = &conflict.claim;
    format!(
        "its name is taken; rename one of them, or delete the account here and free its name. Only if they are the \
         same user, set the former_subject attribute of '{username}' to '{subject}'"
    )
}

fn name_key(username: &str) -> u64 {
    let folded = AttributeSyntax::LoginName.fold(&stored_username(username));
    content_hash(("name", folded))
}

fn email_key(address: &str) -> u64 {
    let address = AttributeSyntax::Mail.parse(address);
    let key = address.map(|address| AttributeSyntax::Mail.folded_key(&address));
    content_hash(("mail", key.unwrap_or_default()))
}
