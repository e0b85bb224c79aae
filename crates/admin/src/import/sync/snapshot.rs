//! The accounts of the directory at the start of a run, indexed for matching.

use std::{
    collections::{HashMap, HashSet},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use prost::Message as _;
use quorid_api::{
    Account, Client, Read,
    proto::{ListDeletedRequest, deleted_object::Object},
};
use quorid_directory::{
    AttributeNumber, DISABLED, FORMER_SUBJECT, HOLDS, MAIL, MANAGED_BY, MIGRATED_STATE,
};
use quorid_formats::SERVICE;
use uuid::Uuid;

use super::{Mode, Writer, realm::DELETED_STATE, status, text};
use crate::{Result, accounts::confirmation};

/// The attributes that the plan of a realm reads.
const REALM_ATTRIBUTES: [AttributeNumber; 5] = [DISABLED, HOLDS, MAIL, MANAGED_BY, MIGRATED_STATE];

/// Accounts, and maps to their indexes in `entries`.
#[derive(Default)]
pub(super) struct Snapshot {
    pub(super) entries: Vec<Entry>,
    pub(super) by_id: HashMap<Uuid, usize>,
    /// By the immutable key that the source identifies a user with, such as the employee number.
    pub(super) by_key: HashMap<Box<str>, usize>,
    pub(super) by_name: HashMap<Box<str>, usize>,
    /// By `former_subject`, which is the user's ID at the previous identity server.
    pub(super) by_subject: HashMap<Box<str>, usize>,
    /// Keys of the deleted accounts that can be restored.
    pub(super) deleted_keys: HashSet<String>,
    /// Ids of the deleted accounts that can be restored, by username.
    pub(super) deleted_names: HashMap<String, String>,
    /// Indexes of the accounts that a Keycloak migration has deleted. Unlike other deleted
    /// accounts, they are in `entries`.
    pub(super) restorable: HashSet<usize>,
    /// Ids of the identity providers.
    pub(super) providers: Vec<String>,
    /// Whether any entry [is claimed](Entry::is_claimed), which shows that this is no first run.
    pub(super) has_run: bool,
}

pub(super) struct Entry {
    /// The encoded [`Account`], which takes about a fifth of the memory of a decoded one.
    packed: Box<[u8]>,
    pub(super) id: Uuid,
    /// Whether the source has claimed this user, which means that an earlier run has created or
    /// adopted the account.
    pub(super) is_claimed: bool,
    /// Whether the account can log in now.
    pub(super) is_active: bool,
    /// The hashes of its unique values, so that conflicts are found without unpacking each account.
    pub(super) claim_keys: Box<[u64]>,
}

impl Snapshot {
    pub(super) async fn read(client: &Client, writer: &Writer) -> Result<Self> {
        let Writer { schema, source, .. } = writer;
        let mut snapshot = Self::default();
        let mut accounts = pin!(client.accounts(Read::Linearizable));
        while let Some(account) = accounts.try_next().await? {
            snapshot.insert(writer, account);
        }
        let request = ListDeletedRequest {
            read: Some(client.read_options(Read::Linearizable)),
            ..ListDeletedRequest::default()
        };
        let mut deleted = pin!(client.list(request));
        while let Some(deleted) = deleted.try_next().await? {
            let Some(Object::Account(account)) = deleted.object else {
                continue;
            };
            // Only a Keycloak migration restores accounts, and only those that a migration has
            // deleted. For other sources, the keys and names of deleted accounts are enough.
            if source.mode != Mode::Realm {
                let key = source.key(schema, &account.attributes);
                snapshot.deleted_keys.extend(key);
                snapshot
                    .deleted_names
                    .insert(account.login_name, account.id);
            } else if text(schema, &account.attributes, MIGRATED_STATE) == DELETED_STATE {
                snapshot.restorable.insert(snapshot.entries.len());
                snapshot.insert(writer, account);
            }
        }
        Ok(snapshot)
    }

    pub(super) fn insert(&mut self, writer: &Writer, mut account: Account) {
        let Writer { schema, source, .. } = writer;
        let index = self.entries.len();
        let id = Uuid::try_parse(&account.id).expect("the id of an account is a UUID");
        self.by_id.insert(id, index);
        self.by_name
            .insert(account.login_name.as_str().into(), index);
        if let Some(key) = source.key(schema, &account.attributes) {
            self.by_key.insert(key.into(), index);
        }
        let subject = text(schema, &account.attributes, FORMER_SUBJECT);
        if !subject.is_empty() {
            self.by_subject.insert(subject.into(), index);
        }
        if confirmation::is_provider(schema, &account) {
            self.providers.push(account.id.clone());
        }
        let is_claimed = account.kind != SERVICE && source.has_claimed(schema, &account.attributes);
        self.has_run |= is_claimed;
        // A realm can have millions of users, so keep few attributes. The others are compared
        // through the digests in `migrated_state`.
        if source.mode == Mode::Realm {
            let names = REALM_ATTRIBUTES.map(|number| schema.name(number).name);
            let attributes = &mut account.attributes;
            attributes.retain(|attribute| names.iter().any(|name| *name == attribute.name));
            account.real_name.clear();
            account.create_actor.clear();
        }
        // A realm resolves its conflicts itself.
        let claim_keys = if source.mode == Mode::Realm {
            Box::default()
        } else {
            let unique_values = writer.unique_values(&account.attributes);
            unique_values.map(|(key, ..)| key).collect()
        };
        self.entries.push(Entry {
            claim_keys,
            id,
            is_claimed,
            is_active: status::login_block(schema, &account.attributes).is_none(),
            packed: pack(account),
        });
    }

    /// An account with the fields that a plan compares.
    pub(super) fn account(&self, index: usize) -> Account {
        let entry = &self.entries[index];
        let mut account = Account::decode(&*entry.packed).expect("`pack` encoded an account");
        account.id = entry.id.to_string();
        account
    }
}

/// Encodes the fields of an account that a plan compares.
fn pack(account: Account) -> Box<[u8]> {
    let compared = Account {
        login_name: account.login_name,
        real_name: account.real_name,
        kind: account.kind,
        create_actor: account.create_actor,
        has_password: account.has_password,
        attributes: account.attributes,
        referenced: account.referenced,
        ..Account::default()
    };
    compared.encode_to_vec().into()
}
