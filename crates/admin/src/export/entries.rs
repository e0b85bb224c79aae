//! Writes accounts and groups as LDIF entries that other LDAP servers can load.

use std::{
    collections::{HashMap, HashSet},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{Account, AccountKinds, AccountName, Client, Error as ApiError, Read, Reason};
use quorid_directory::{AttributeSyntax, ObjectKind, POSIX_NUMBER, Schema, SchemaAttribute};
use quorid_formats::{
    SERVICE,
    groups::ParsedGroup,
    ldap::{LdapValueFormat, dn::Dn},
    ldif::LdifWriter,
};
use quorid_ldap::LdapTreeLayout;

use super::{
    Counts, Sink,
    groups::{self, Names},
};
use crate::{Error, Result};

/// LDAP attribute that OpenLDAP knows only with an additional schema.
const NEEDS_EXTRA_SCHEMA: &str = "sshPublicKey";
/// LDAP attributes for which other LDAP servers accept only ASCII values.
const ASCII_ONLY: [&str; 3] = ["mail", "homeDirectory", "loginShell"];
/// LDAP attributes of the object class `posixAccount`. An account without a number for POSIX
/// systems has the class `extensibleObject` instead, which allows them.
const POSIX_ATTRIBUTES: [&str; 3] = ["homeDirectory", "loginShell", "gecos"];

/// Writes accounts and groups as LDIF entries below a base DN.
pub(super) struct LdifExporter<'a> {
    client: &'a Client,
    read: Read,
    schema: &'a Schema,
    tree: LdapTreeLayout,
    /// Buffer for the LDIF text that has not been passed to the sink yet.
    text: LdifWriter,
    /// DN of each account that another LDAP entry refers to, by account id. None if the account
    /// does not exist.
    referenced: HashMap<String, Option<String>>,
    /// Usernames of all service accounts, which are needed for the DNs of group members and
    /// references. A directory has few service accounts.
    services: HashSet<String>,
}

/// Name and value of an LDAP attribute.
type AttributeLine = (String, String);

impl<'a> LdifExporter<'a> {
    pub(super) fn new(
        client: &'a Client,
        read: Read,
        schema: &'a Schema,
        base: &str,
    ) -> Result<Self> {
        let tree = LdapTreeLayout::new(base).map_err(|why| {
            let why = format!("`{base}` is not a distinguished name: {why}");
            Error::invalid(why).hint("--base dc=example,dc=org")
        })?;
        let mut exporter = Self {
            client,
            read,
            schema,
            tree,
            text: LdifWriter::file(),
            referenced: HashMap::new(),
            services: HashSet::new(),
        };
        exporter.write_parent_entries(base)?;
        Ok(exporter)
    }

    /// Writes all accounts and then all groups as LDIF.
    pub(super) async fn write<S: Sink>(mut self, sink: &mut S) -> Result<Counts, S::Error> {
        let mut account_count = 0;
        let mut group_count = 0;
        let groups = groups::read_all(self.read, self.client).await?;
        let mut names = Names::new(&groups);
        let mut services = pin!(
            self.client
                .accounts_of(AccountKinds::Services, "", self.read)
        );
        while let Some(service) = services.try_next().await? {
            self.services.insert(service.login_name);
        }
        let mut accounts = pin!(self.client.accounts(self.read));
        while let Some(account) = accounts.try_next().await? {
            self.write_account(&account).await?;
            sink.add(&self.text.take())?;
            names.insert(&account.id, account.login_name);
            account_count += 1;
        }
        for group in groups {
            let line = group.into_line(&names, sink);
            self.write_group(&line).await?;
            sink.add(&self.text.take())?;
            group_count += 1;
        }
        sink.add(&self.text.take())?;
        Ok(Counts {
            accounts: account_count,
            groups: group_count,
        })
    }

    /// Writes the LDIF entries of the base DN and of the organizational units, which LDAP servers
    /// need before the entries below them.
    fn write_parent_entries(&mut self, base: &str) -> Result {
        // The first component of the base DN decides the object class of its entry.
        let dn = Dn::parse(base).ok();
        let rdn = dn.as_ref().and_then(|dn| dn.parts().first());
        let class = rdn.and_then(|rdn| match rdn.attribute.as_str() {
            "dc" => Some("domain"),
            "o" => Some("organization"),
            "ou" => Some("organizationalUnit"),
            _ => None,
        });
        let (Some(class), Some(rdn)) = (class, rdn) else {
            let why = format!("`{base}` does not begin with dc=, o= or ou=");
            return Err(Error::invalid(why).hint("--base dc=example,dc=org"));
        };
        self.begin_entry(&self.tree.to_string(), &[class]);
        self.text.attribute(&rdn.attribute, &rdn.value);
        self.text.end();
        for unit in ["people", "services", "groups"] {
            self.begin_entry(&format!("ou={unit},{}", self.tree), &["organizationalUnit"]);
            self.text.attribute("ou", unit);
            self.text.end();
        }
        Ok(())
    }

    fn begin_entry(&mut self, dn: &str, classes: &[&str]) {
        self.text.entry(dn);
        for class in classes {
            self.text.attribute("objectClass", class);
        }
    }

    async fn write_account(&mut self, account: &Account) -> Result {
        let is_service = account.kind == SERVICE;
        let kind = account_kind(is_service);
        self.remember_references(account);
        let attributes = account.attributes.iter();
        let attributes =
            attributes.map(|attribute| (attribute.name.as_str(), attribute.values.as_slice()));
        let (standard, custom) = self.ldap_attributes(kind, attributes).await?;
        let has = |name: &str| standard.iter().any(|(attribute, _)| attribute == name);
        let is_posix = has("uidNumber");
        let classes = account_classes(is_service, has);
        let username = &account.login_name;
        // Make up values for the attributes that the object classes require and the account lacks:
        // `inetOrgPerson` requires `sn`, and `posixAccount` requires `cn` and `homeDirectory`.
        let mut placeholders = Vec::new();
        if !is_service && !has("sn") {
            let last = account.real_name.split_whitespace().last();
            placeholders.push(("sn", last.unwrap_or(username).to_owned()));
        }
        if is_service && is_posix {
            placeholders.push(("cn", username.clone()));
        }
        if is_posix && !has("homeDirectory") {
            placeholders.push(("homeDirectory", format!("/home/{username}")));
        }
        self.begin_entry(&self.tree.entry(kind, username), &classes);
        self.text.attribute("uid", username);
        if !is_service {
            self.text.attribute("cn", &account.real_name);
        }
        self.finish_entry(&standard, &custom, &placeholders);
        Ok(())
    }

    async fn write_group(&mut self, group: &ParsedGroup) -> Result {
        let attributes = group.attributes.iter();
        let attributes = attributes.map(|(name, values)| (name.as_str(), values.as_slice()));
        let (mut standard, custom) = self.ldap_attributes(ObjectKind::Group, attributes).await?;
        let is_posix = standard.iter().any(|(name, _)| name == "gidNumber");
        let has_members = !group.members.is_empty() || !group.member_groups.is_empty();
        for name in &group.members {
            let kind = account_kind(self.services.contains(name));
            standard.push(("member".to_owned(), self.tree.entry(kind, name)));
        }
        for name in &group.member_groups {
            let dn = self.tree.entry(ObjectKind::Group, name);
            standard.push(("member".to_owned(), dn));
        }
        let mut placeholders = Vec::new();
        // OpenLDAP does not accept the object classes `posixGroup` and `groupOfNames` in one entry.
        // A POSIX group therefore needs `extensibleObject` to have `member` attributes.
        let classes = match (is_posix, has_members) {
            (true, true) => &["posixGroup", "extensibleObject"][..],
            (true, false) => &["posixGroup"],
            (false, _) => &["groupOfNames"],
        };
        if is_posix {
            // The syntax of `memberUid` allows only ASCII.
            let names = group.members.iter().filter(|name| name.is_ascii());
            standard.extend(names.map(|name| ("memberUid".to_owned(), name.clone())));
        } else if !has_members {
            // `groupOfNames` requires at least one `member`.
            placeholders.push(("member", String::new()));
        }
        let dn = self.tree.entry(ObjectKind::Group, &group.group_name);
        self.begin_entry(&dn, classes);
        self.text.attribute("cn", &group.group_name);
        self.finish_entry(&standard, &custom, &placeholders);
        Ok(())
    }

    /// Writes the attributes of an entry and ends it. `placeholders` are marked so that `quorid
    /// import` ignores them. `custom` attributes become comments, which only `quorid import` reads.
    fn finish_entry(
        &mut self,
        standard: &[AttributeLine],
        custom: &[AttributeLine],
        placeholders: &[(&str, String)],
    ) {
        for (name, value) in standard {
            self.text.attribute(name, value);
        }
        for (name, value) in placeholders {
            self.text.placeholder(name, value);
        }
        for (name, value) in custom {
            self.text.quorid_attribute(name, value);
        }
        self.text.end();
    }

    /// Converts attributes of an account or group to LDAP attributes. Returns the standard ones,
    /// which other LDAP servers accept, then the custom ones, whose name or value they may reject.
    async fn ldap_attributes<'v>(
        &mut self,
        kind: ObjectKind,
        attributes: impl Iterator<Item = (&'v str, &'v [String])>,
    ) -> Result<(Vec<AttributeLine>, Vec<AttributeLine>)> {
        let mut standard = Vec::new();
        let mut custom = Vec::new();
        for (name, values) in attributes {
            // An attribute that only newer servers know has no syntax in this program's schema, so
            // the LDIF export leaves it out.
            let Ok(definition) = self.schema.by_name(name) else {
                continue;
            };
            if definition.is_read_only() {
                continue;
            }
            let mut names: Vec<_> = definition.ldap_names().collect();
            // Use only the preferred LDAP name. The exception is an account's POSIX number, because
            // `posixAccount` requires both `uidNumber` and `gidNumber`.
            let is_account = matches!(kind, ObjectKind::User | ObjectKind::Service);
            let needs_all_names = is_account && definition.number == POSIX_NUMBER;
            if !needs_all_names {
                names.truncate(1);
            }
            for value in values {
                let Some(value) = self.ldap_value(definition, value).await? else {
                    continue;
                };
                for name in &names {
                    let is_known = !definition.ldap.is_empty() && name != NEEDS_EXTRA_SCHEMA;
                    let is_accepted = value.is_ascii() || !ASCII_ONLY.contains(&name.as_ref());
                    let target = if is_known && is_accepted {
                        &mut standard
                    } else {
                        &mut custom
                    };
                    target.push((name.to_string(), value.clone()));
                }
            }
        }
        Ok((standard, custom))
    }

    /// Converts an attribute value to its form in LDAP. None if the value refers to an account that
    /// no longer exists.
    async fn ldap_value(
        &mut self,
        definition: &SchemaAttribute,
        value: &str,
    ) -> Result<Option<String>> {
        Ok(match LdapValueFormat::for_syntax(definition.syntax) {
            LdapValueFormat::Flag => Some(value.to_uppercase()),
            // Converts RFC 3339 to LDAP's GeneralizedTime, such as `20270104093000Z`.
            LdapValueFormat::Time => Some(value.replace(['-', ':', 'T'], "")),
            LdapValueFormat::Account => self.referenced_dn(value).await?,
            LdapValueFormat::Text => Some(value.to_owned()),
        })
    }

    /// Remembers the DNs of the accounts that `account` refers to, which saves a request for each.
    fn remember_references(&mut self, account: &Account) {
        for target in &account.referenced {
            let definition = self.schema.by_name(&target.attribute);
            if definition.is_ok_and(|definition| definition.syntax == AttributeSyntax::Reference) {
                let kind = account_kind(self.services.contains(&target.login_name));
                let dn = self.tree.entry(kind, &target.login_name);
                self.referenced.insert(target.id.clone(), Some(dn));
            }
        }
    }

    async fn referenced_dn(&mut self, id: &str) -> Result<Option<String>> {
        if let Some(known) = self.referenced.get(id) {
            return Ok(known.clone());
        }
        let name = AccountName::meant_by(id);
        let dn = match self.client.get_account(&name, self.read).await {
            Ok(account) => {
                let kind = account_kind(account.kind == SERVICE);
                Some(self.tree.entry(kind, &account.login_name))
            }
            Err(ApiError::Rejected(why)) if why.reason == Reason::AccountNotFound => None,
            Err(error) => return Err(error.into()),
        };
        self.referenced.insert(id.to_owned(), dn.clone());
        Ok(dn)
    }
}

/// The object classes of an account's entry. `has` tells whether the entry has an LDAP attribute.
fn account_classes(is_service: bool, has: impl Fn(&str) -> bool) -> Vec<&'static str> {
    let is_posix = has("uidNumber");
    // `extensibleObject` allows attributes that the other classes do not: `account` has no `mail`
    // or `manager`, and only `posixAccount` has the `POSIX_ATTRIBUTES`.
    let needs_extensible_object = (is_service && (has("mail") || has("manager")))
        || (!is_posix && POSIX_ATTRIBUTES.into_iter().any(has));
    let mut classes = if is_service {
        vec!["account"]
    } else {
        vec!["inetOrgPerson"]
    };
    classes.extend(is_posix.then_some("posixAccount"));
    classes.extend(needs_extensible_object.then_some("extensibleObject"));
    classes
}

fn account_kind(is_service: bool) -> ObjectKind {
    if is_service {
        ObjectKind::Service
    } else {
        ObjectKind::User
    }
}
