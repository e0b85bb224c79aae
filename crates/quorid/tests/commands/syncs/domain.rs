//! The users and groups of a source, and the untidy changes that admins make to them.

use std::collections::{BTreeMap, BTreeSet};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use ldap3_proto::proto::{LdapPartialAttribute, LdapSearchResultEntry};
use rand::{
    RngExt as _, SeedableRng as _,
    rngs::StdRng,
    seq::{IndexedRandom as _, IteratorRandom as _, SliceRandom as _},
};
use uuid::Uuid;

use super::controller::entry;

pub(super) const BASE: &str = "DC=corp";

/// Users and groups by their numbers, from which their GUIDs and employee numbers follow.
#[derive(Clone, Default)]
pub(super) struct Domain {
    pub(super) users: BTreeMap<u32, User>,
    pub(super) groups: BTreeMap<u32, Group>,
    /// The names and POSIX numbers that two entries have had at the same time.
    pub(super) disputed: BTreeSet<String>,
    /// Seed for the order of the entries.
    pub(super) order: u64,
    last_number: u32,
}

#[derive(Clone, Default)]
pub(super) struct User {
    pub(super) name: String,
    pub(super) unit: u32,
    pub(super) is_disabled: bool,
    /// Whether a sync has seen the user enabled, and with this name.
    pub(super) is_synced: bool,
    pub(super) manager: Option<u32>,
    /// Values by the names of Quorid's attributes.
    pub(super) values: BTreeMap<&'static str, Vec<String>>,
}

#[derive(Clone, Default)]
pub(super) struct Group {
    pub(super) name: String,
    pub(super) description: Option<String>,
    pub(super) posix_number: Option<String>,
    pub(super) members: BTreeSet<u32>,
}

/// The attributes of users, with their LDAP names.
pub(super) const ATTRIBUTES: [(&str, &str); 7] = [
    ("mail", "mail"),
    ("ssh_public_key", "sshPublicKey"),
    ("department", "department"),
    ("family_name", "sn"),
    ("phone", "telephoneNumber"),
    ("shell", "loginShell"),
    ("posix_number", "uidNumber"),
];

pub(super) fn ssh_key(number: u32) -> String {
    let key = [
        &b"\0\0\0\x0bssh-ed25519\0\0\0\x20"[..],
        &[7; 28],
        &number.to_be_bytes(),
    ]
    .concat();
    format!("ssh-ed25519 {}", STANDARD.encode(key))
}

impl User {
    pub(super) fn get(&self, attribute: &str) -> &[String] {
        self.values.get(attribute).map_or(&[], Vec::as_slice)
    }

    pub(super) fn set(&mut self, attribute: &'static str, value: &str) {
        self.values.insert(attribute, vec![value.to_owned()]);
    }
}

impl Domain {
    pub(super) fn hire(&mut self, name: &str) -> u32 {
        let number = self.number();
        let user = User {
            name: name.to_owned(),
            ..User::default()
        };
        self.users.insert(number, user);
        number
    }

    pub(super) fn add_group(&mut self, name: &str, members: &[u32]) -> u32 {
        let number = self.number();
        let group = Group {
            name: name.to_owned(),
            members: members.iter().copied().collect(),
            ..Group::default()
        };
        self.groups.insert(number, group);
        number
    }

    pub(super) fn user(&mut self, number: u32) -> &mut User {
        self.users.get_mut(&number).expect("a user")
    }

    pub(super) fn group(&mut self, number: u32) -> &mut Group {
        self.groups.get_mut(&number).expect("a group")
    }

    fn number(&mut self) -> u32 {
        self.last_number += 1;
        self.last_number
    }

    /// Makes a number of random changes.
    pub(super) fn change(&mut self, rng: &mut StdRng, changes: usize) {
        self.order = rng.random();
        while self.users.len() < 16 || self.groups.len() < 5 {
            self.add_random(rng);
        }
        for _ in 0..changes {
            match rng.random_range(0..10) {
                0 => self.add_random(rng),
                1..=4 => self.change_value(rng),
                5..=6 => self.change_user(rng),
                _ => self.change_group(rng),
            }
        }
        // A name passes to another user only in a swap, because any other stays reserved.
        let mut synced: Vec<_> = self
            .users
            .iter()
            .filter(|(_, user)| user.is_synced && !self.disputed.contains(&user.name))
            .map(|(number, _)| *number)
            .collect();
        synced.shuffle(rng);
        if let [one, other, third, ..] = synced[..] {
            let name = self.user(one).name.clone();
            self.user(one).name = std::mem::replace(&mut self.user(other).name, name);
            self.user(third).name = format!("renamed{}", self.number());
        }
        for user in self.users.values_mut() {
            user.is_synced |= !user.is_disabled;
        }
    }

    fn add_random(&mut self, rng: &mut StdRng) {
        let name = self.last_number + 1;
        if self.groups.len() < 5 || rng.random_bool(0.25) {
            let members = self.users.keys().copied().sample(rng, 4);
            let group = self.add_group(&format!("group{name}"), &members);
            self.group(group).posix_number = Some(self.posix_number(rng));
            if let Some(other) = self
                .groups
                .values()
                .choose(rng)
                .filter(|_| rng.random_bool(0.3))
            {
                let name = other.name.clone();
                self.group(group).name.clone_from(&name);
                self.disputed.insert(name);
            }
            return;
        }
        let namesake = self
            .users
            .values()
            .choose(rng)
            .filter(|_| rng.random_bool(0.15));
        let namesake = namesake.map(|user| user.name.clone());
        self.disputed.extend(namesake.clone());
        let user = self.hire(&namesake.unwrap_or(format!("user{name}")));
        for (attribute, _) in ATTRIBUTES {
            let values = self.values(rng, attribute);
            self.user(user).values.insert(attribute, values);
        }
    }

    /// A new number, or one that a user or a group has.
    fn posix_number(&mut self, rng: &mut StdRng) -> String {
        let of_users = self
            .users
            .values()
            .flat_map(|user| user.get("posix_number"));
        let of_groups = self.groups.values().flat_map(|group| &group.posix_number);
        let taken = of_users
            .chain(of_groups)
            .choose(rng)
            .filter(|_| rng.random_bool(0.25))
            .cloned();
        self.disputed.extend(taken.clone());
        taken.unwrap_or_else(|| (10_000 + self.number()).to_string())
    }

    /// Random values of an attribute. Some are invalid, or another user's.
    fn values(&mut self, rng: &mut StdRng, attribute: &str) -> Vec<String> {
        let number = self.number();
        let choices = match attribute {
            "mail" => {
                let taken = self
                    .users
                    .values()
                    .flat_map(|user| user.get("mail"))
                    .choose(rng)
                    .cloned();
                let [new, second] =
                    ["a", "b"].map(|mailbox| format!("{mailbox}{number}@example.org"));
                return match rng.random_range(0..6) {
                    0 => vec!["no address".to_owned()],
                    1 => taken.into_iter().collect(),
                    2 => taken.into_iter().chain([new]).collect(),
                    3 => vec![second, new],
                    _ => vec![new],
                };
            }
            "posix_number" => return vec![self.posix_number(rng)],
            "ssh_public_key" => [
                ssh_key(number),
                ssh_key(number),
                "ssh-rsa broken".to_owned(),
            ],
            "department" => ["Sales", "SALES", "Support"].map(str::to_owned),
            "family_name" => ["Lima", "Okri", "okri"].map(str::to_owned),
            "phone" => ["+49 30 1234", "+1 555 0100", "ask me"].map(str::to_owned),
            _ => ["/bin/sh", "/bin/zsh", "bash"].map(str::to_owned),
        };
        choices.choose(rng).cloned().into_iter().collect()
    }

    fn change_value(&mut self, rng: &mut StdRng) {
        let [one, other] = [(); 2].map(|()| *self.users.keys().choose(rng).expect("a user"));
        let (attribute, _) = *ATTRIBUTES.choose(rng).expect("an attribute");
        match rng.random_range(0..4) {
            0 => drop(self.user(one).values.remove(attribute)),
            1 => {
                let attribute = if rng.random_bool(0.7) {
                    "mail"
                } else {
                    "posix_number"
                };
                let mine = self.user(one).get(attribute).to_vec();
                let theirs = self.user(other).values.insert(attribute, mine);
                self.user(one)
                    .values
                    .insert(attribute, theirs.unwrap_or_default());
            }
            _ => {
                let values = self.values(rng, attribute);
                self.user(one).values.insert(attribute, values);
            }
        }
    }

    fn change_user(&mut self, rng: &mut StdRng) {
        let [one, other] = [(); 2].map(|()| *self.users.keys().choose(rng).expect("a user"));
        match rng.random_range(0..6) {
            0 => {
                // A successor gets the address of the leaver.
                let leaver = self.users.remove(&one).expect("a user");
                let successor = self.hire(&format!("user{}", self.last_number + 1));
                self.user(successor)
                    .values
                    .insert("mail", leaver.get("mail").to_vec());
            }
            1 | 2 => self.user(one).is_disabled ^= true,
            3 => self.user(one).unit += 1,
            _ => self.user(one).manager = (one != other).then_some(other),
        }
    }

    fn change_group(&mut self, rng: &mut StdRng) {
        let [one, other] = [(); 2].map(|()| *self.groups.keys().choose(rng).expect("a group"));
        let user = *self.users.keys().choose(rng).expect("a user");
        let number = self.number();
        match rng.random_range(0..12) {
            0 if self.groups.len() > 5 => {
                let group = self.groups.remove(&one).expect("a group");
                // The group stays in Quorid, and keeps its name.
                self.disputed.insert(group.name);
            }
            1 => self.group(one).name = format!("Team {number}, EMEA"),
            2 if [one, other]
                .iter()
                .all(|group| !self.disputed.contains(&self.groups[group].name)) =>
            {
                let name = self.group(one).name.clone();
                self.group(one).name = std::mem::replace(&mut self.group(other).name, name);
            }
            3 => {
                let number = self.group(one).posix_number.clone();
                self.group(one).posix_number =
                    std::mem::replace(&mut self.group(other).posix_number, number);
            }
            4 => {
                self.group(one).description =
                    rng.random_bool(0.5).then(|| format!("Since {number}"))
            }
            5..=7 => {
                let members = &mut self.group(one).members;
                let leaver = members.iter().copied().choose(rng);
                members.retain(|member| Some(*member) != leaver);
            }
            8 | 9 => drop(self.group(one).members.insert(other)),
            _ => drop(self.group(one).members.insert(user)),
        }
    }

    /// Whether a group contains another one, at any depth.
    pub(super) fn contains(&self, outer: u32, inner: u32) -> bool {
        let mut seen = BTreeSet::new();
        let mut open = vec![outer];
        while let Some(group) = open.pop() {
            let members = self
                .groups
                .get(&group)
                .into_iter()
                .flat_map(|group| &group.members);
            open.extend(members.filter(|member| seen.insert(**member)));
        }
        seen.contains(&inner)
    }

    fn dn(&self, number: u32) -> Option<String> {
        let (name, unit) = match self.users.get(&number) {
            Some(user) => (format!("User {number}"), user.unit),
            None => (self.groups.get(&number)?.name.replace(',', r"\,"), number),
        };
        Some(format!("CN={name},OU=Unit {unit},{BASE}"))
    }

    pub(super) fn to_entries(&self) -> Vec<LdapSearchResultEntry> {
        let mut entries = Vec::new();
        let mut add = |number: u32, attributes: Vec<(&str, Vec<String>)>| {
            let mut entry = entry(self.dn(number).expect("an entry"), attributes);
            entry.attributes.push(LdapPartialAttribute {
                atype: "objectGUID".to_owned(),
                vals: vec![Uuid::from_u128(number.into()).to_bytes_le().to_vec()],
            });
            entries.push(entry);
        };
        let one = |text: &str| vec![text.to_owned()];
        for (&number, user) in &self.users {
            let mut attributes = vec![
                ("objectClass", vec!["person".to_owned(), "user".to_owned()]),
                ("sAMAccountName", one(&user.name)),
                ("employeeNumber", one(&number.to_string())),
                (
                    "userAccountControl",
                    one(if user.is_disabled { "514" } else { "512" }),
                ),
                ("accountExpires", one("0")),
                (
                    "manager",
                    user.manager
                        .and_then(|manager| self.dn(manager))
                        .into_iter()
                        .collect(),
                ),
            ];
            attributes.extend(ATTRIBUTES.map(|(own, ldap)| (ldap, user.get(own).to_vec())));
            add(number, attributes);
        }
        for (&number, group) in &self.groups {
            let attributes = vec![
                ("objectClass", one("group")),
                ("sAMAccountName", one(&format!("unit{number}"))),
                ("description", group.description.iter().cloned().collect()),
                ("gidNumber", group.posix_number.iter().cloned().collect()),
                (
                    "member",
                    group
                        .members
                        .iter()
                        .filter_map(|member| self.dn(*member))
                        .collect(),
                ),
            ];
            add(number, attributes);
        }
        entries.shuffle(&mut StdRng::seed_from_u64(self.order));
        entries
    }

    /// The users as an HR file. It names each group by its number.
    pub(super) fn to_csv(&self) -> String {
        let rows = self.users.iter().map(|(number, user)| {
            let groups = self
                .groups
                .iter()
                .filter(|(_, group)| group.members.contains(number));
            let groups: Vec<_> = groups.map(|(group, _)| format!("unit{group}")).collect();
            let manager = user
                .manager
                .filter(|manager| self.users.contains_key(manager));
            let manager = manager
                .map(|manager| manager.to_string())
                .unwrap_or_default();
            let values = ATTRIBUTES.map(|(name, _)| format!("\"{}\"", user.get(name).join("\n")));
            let (name, is_active) = (&user.name, !user.is_disabled);
            format!(
                "{name},User {number},{number},{is_active},{},{manager},{}\n",
                groups.join(";"),
                values.join(",")
            )
        });
        let mut rows: Vec<_> = rows.collect();
        rows.shuffle(&mut StdRng::seed_from_u64(self.order));
        let attributes = ATTRIBUTES.map(|(name, _)| name).join(",");
        format!(
            "login_name,real_name,employee_number,active,groups,manager_number,{attributes}\n{}",
            rows.concat()
        )
    }
}
