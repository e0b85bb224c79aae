//! Conversion of an LDIF entry to an account.
//!
//! An account's *primary group* is the one that its `gidNumber` names. A *lock* is an attribute
//! that disables the account or limits when it can log in.

use std::collections::BTreeMap;

use quorid_directory::{LOGIN_NAME, ObjectKind, Time};
use quorid_passwords::{has_hash_scheme, is_hash};

use super::{
    LdifImportConverter, ObjectNamedByDn, Origin, ParsedLdifEntry, PrimaryGroupMembership,
    active_directory::{hides_expiry, hides_status},
    extra_values_label,
    names::{self, ImportTarget, POSIX_NUMBER},
    private_group_key, tracking,
};
use crate::{
    FilePosition,
    account::{ParsedAccount, left_out},
    columns::AccountField,
    ldap::PERMANENT_LOCK,
    lines::InvalidImportLine,
};

const DAY_MS: u64 = 24 * 3_600 * 1_000;
/// LDAP names of the attributes of Quorid that decide whether an account may log in.
const LOCK_ATTRIBUTES: [&str; 4] = ["disabled", "valid-from", "expires", "locked-until"];

/// Account of an LDIF file of which some attributes have been read.
#[derive(Default)]
struct AccountBuilder<'s> {
    line: ParsedAccount,
    /// Values of account fields that can have only one value, by field name.
    single_values: BTreeMap<&'s str, String>,
    /// The `gidNumber` of the entry.
    primary_group: Option<String>,
    /// Whether an attribute of another LDAP server, such as `nsAccountLock`, disables the account.
    disabled: bool,
    /// The expiry that `shadowExpire` sets.
    expires: Option<String>,
    /// Whether the entry has one of the `LOCK_ATTRIBUTES`.
    has_quorid_lock: bool,
}

impl<'s> LdifImportConverter<'s> {
    /// Whether the LDIF entry has an attribute that provides the username.
    pub(super) fn has_username(&self, parsed: &ParsedLdifEntry<'_>) -> bool {
        let rdn_name = parsed.rdn.iter().map(|rdn| &rdn.attribute);
        let mut names = rdn_name.chain(parsed.values.iter().map(|(name, _)| name));
        names.any(|name| {
            let fields = match self.names.meaning(name, ObjectKind::User) {
                ImportTarget::Fields(fields) => fields,
                ImportTarget::GroupNumber
                | ImportTarget::Password
                | ImportTarget::Lock
                | ImportTarget::ReadOnly
                | ImportTarget::Dropped
                | ImportTarget::Nothing
                | ImportTarget::OfAnotherKind
                | ImportTarget::Unknown => Vec::new(),
            };
            let is_username =
                |field: &AccountField<'_>| matches!(field, AccountField::Attribute(row) if row.number == LOGIN_NAME);
            fields.iter().any(is_username)
        })
    }

    /// Converts an entry to an account, and registers its DN and POSIX numbers so that groups can
    /// refer to it.
    pub(super) fn read_account(
        &mut self,
        position: FilePosition,
        parsed: &ParsedLdifEntry<'_>,
        kind: ObjectKind,
    ) -> Result<ParsedAccount, InvalidImportLine> {
        let mut builder = AccountBuilder::default();
        builder.line.service = Some(kind == ObjectKind::Service);
        for (name, values) in attributes_by_precedence(parsed) {
            let added = self.add_attribute(&mut builder, name, &values, kind);
            added.map_err(|why| InvalidImportLine::new(&builder.line.login_name, why))?;
        }
        let primary_group = builder.primary_group.take();
        let mut line = builder.finish();
        // Reject an Active Directory entry whose status or expiry cannot be read. Importing it
        // could let a disabled user log in.
        if self.names.reads_windows_attribute("useraccountcontrol") && hides_status(parsed) {
            let why = "its userAccountControl is not readable, so the account may be disabled; give the --bind user \
                read access, or add --ignore userAccountControl";
            return Err(InvalidImportLine::new(&line.login_name, why));
        }
        if self.names.reads_windows_attribute("accountexpires") && hides_expiry(parsed) {
            let why = "its accountExpires is not readable, so the account may have expired; use port \
                636 or 389 of a domain controller instead of the global catalog";
            return Err(InvalidImportLine::new(&line.login_name, why));
        }
        // Groups refer to the account by `handle`: its username, or a unique substitute if an
        // earlier entry has the same username.
        let object = ObjectNamedByDn::Account(line.login_name.clone());
        let claimed = self.claim(position.line, parsed, object);
        let handle = claimed.map_err(|why| InvalidImportLine::new(&line.login_name, why))?;
        self.remember_numbers(position, &line, &handle, primary_group);
        if self.names.reads_windows_attribute("primarygroupid") {
            self.windows_groups.add_user(parsed, &handle);
        }
        // `maintained` is set only for a live server. Its accounts get a key and the time of their
        // password, so that the next run can find them and see what has changed.
        if let Some(maintained) = &mut self.maintained {
            maintained.add(self.names.schema, &line);
            line.attributes
                .extend(tracking::key(parsed, self.names.schema));
            line.attributes
                .push(tracking::password_time(parsed, self.names.schema));
        }
        Ok(line)
    }

    /// Adds the values of an LDAP attribute to an imported account.
    fn add_attribute(
        &mut self,
        builder: &mut AccountBuilder<'s>,
        name: &str,
        values: &[&[u8]],
        kind: ObjectKind,
    ) -> Result<(), String> {
        let texts = || {
            let texts = values.iter().map(|value| str::from_utf8(value));
            let texts: Result<Vec<_>, _> = texts.collect();
            texts.map_err(|_| format!("a value of {name} is not valid UTF-8"))
        };
        match self.names.meaning(name, kind) {
            ImportTarget::Fields(_) if self.names.is_windows_home(name, values) => {
                self.ignored.count_value("Windows home folders");
            }
            ImportTarget::Fields(fields) => {
                // When reading from a server, invalid UTF-8 in an optional field drops only that
                // value. Otherwise it makes the entry invalid.
                let is_from_server = self.names.origin != Origin::File;
                let texts = match texts() {
                    Err(_) if is_from_server && fields.iter().all(is_optional) => {
                        let message = left_out(name, "?", "it is not valid UTF-8");
                        builder.line.left_out.push(message);
                        let texts = values.iter().map(|value| str::from_utf8(value));
                        texts.flatten().collect()
                    }
                    texts => texts?,
                };
                builder.has_quorid_lock |=
                    LOCK_ATTRIBUTES.contains(&name) && texts.iter().any(|text| !text.is_empty());
                for field in fields {
                    let kept_all_values = builder.put(field, &texts)?;
                    if !kept_all_values {
                        self.ignored.count_value(extra_values_label(name));
                    }
                }
            }
            ImportTarget::GroupNumber => {
                builder.primary_group = texts()?.first().map(|text| (*text).to_owned());
            }
            ImportTarget::Password => {
                let texts = texts()?;
                builder.put_password(texts.first().copied().unwrap_or_default());
                if texts.len() > 1 {
                    self.ignored.count_value(extra_values_label(name));
                }
            }
            ImportTarget::Lock => {
                builder.put_lock(name, texts()?.first().copied().unwrap_or_default());
            }
            ImportTarget::ReadOnly => {
                let what = format!("{name}, which only a backup restores");
                self.ignored.count_value(what);
            }
            ImportTarget::Dropped => self.ignored.count_value(name),
            ImportTarget::Unknown => self.record_unknown(name),
            // The LDAP attribute `cn` of a service account is ignored without a message, because
            // the object class requires one.
            ImportTarget::OfAnotherKind if name != "cn" => {
                self.ignored.count_value(format!("{name} of services"));
            }
            ImportTarget::OfAnotherKind | ImportTarget::Nothing => {}
        }
        Ok(())
    }

    /// Records what is needed to resolve POSIX groups later: the key of the account's private group
    /// (one with the account's name and number), and its primary group if that has another number.
    fn remember_numbers(
        &mut self,
        position: FilePosition,
        line: &ParsedAccount,
        handle: &str,
        primary_group: Option<String>,
    ) {
        let name = &line.login_name;
        let attribute = line.attribute(POSIX_NUMBER);
        let user_number = attribute.and_then(|attribute| attribute.values.first());
        if let Some(number) = user_number {
            self.private_groups.insert(private_group_key(name, number));
        }
        if let Some(group) = primary_group.filter(|group| Some(group) != user_number) {
            self.primary_groups.push(PrimaryGroupMembership {
                position,
                number: group,
                login_name: handle.to_owned(),
            });
        }
    }
}

/// The names and values of an entry's attributes, in the order in which they must be read.
///
/// A single-valued field keeps its first value, so the preferred source goes first: `displayName`
/// for the full name, `unixHomeDirectory` before `homeDirectory`, and `uid` before
/// `sAMAccountName`. Otherwise the value in the DN precedes those in the body.
fn attributes_by_precedence<'p>(parsed: &'p ParsedLdifEntry<'_>) -> Vec<(&'p str, Vec<&'p [u8]>)> {
    let from_rdn = parsed.rdn.iter();
    let from_rdn = from_rdn.map(|rdn| (rdn.attribute.as_str(), vec![rdn.value.as_bytes()]));
    let from_body = parsed.values.iter();
    let from_body = from_body.map(|(name, values)| (name.as_str(), values.clone()));
    let mut attributes: Vec<_> = from_rdn.chain(from_body).collect();
    attributes.sort_by_key(|(name, _)| {
        let is_preferred = ["displayname", "unixhomedirectory"].contains(name);
        let is_fallback = *name == "samaccountname";
        (!is_preferred, is_fallback)
    });
    attributes
}

/// Whether a user can be synced without this field: it neither names nor locks the account.
fn is_optional(field: &AccountField<'_>) -> bool {
    let AccountField::Attribute(row) = field else {
        return false;
    };
    row.number != LOGIN_NAME && !LOCK_ATTRIBUTES.contains(&row.name.replace('_', "-").as_str())
}

impl<'s> AccountBuilder<'s> {
    /// Adds values to an account field. Returns false if the field can have only one value and a
    /// different second value was ignored.
    fn put(&mut self, field: AccountField<'s>, texts: &[&str]) -> Result<bool, String> {
        let texts = texts.iter().filter(|text| !text.is_empty());
        let mut values = texts.map(|text| {
            if let AccountField::Attribute(row) = field {
                return names::value(row, text);
            }
            (*text).to_owned()
        });
        // `has_one_column` is false for fields with several values, and for `disabled` and
        // `expires`, of which `ParsedAccount::put` keeps the strictest. These take all values.
        if !field.has_one_column() {
            values.try_for_each(|value| self.line.put(field, vec![value]))?;
            return Ok(true);
        }
        if !self.single_values.contains_key(field.name())
            && let Some(value) = values.next()
        {
            self.single_values.insert(field.name(), value.clone());
            self.line.put(field, vec![value])?;
        }
        let stored = self.single_values.get(field.name());
        Ok(values.all(|value| stored.is_some_and(|stored| stored.eq_ignore_ascii_case(&value))))
    }

    /// Adds a value of the LDAP attribute `userPassword`: a clear-text password, or a hash with its
    /// scheme, such as `{SSHA}`.
    fn put_password(&mut self, text: &str) {
        let scheme = text.strip_prefix('{').and_then(|text| text.split_once('}'));
        // In password hashes from `/etc/shadow`, these values mean that the account has no
        // password.
        let means_no_password =
            |hash: &str| ["", "x"].contains(&hash) || hash.starts_with(['*', '!']);
        if let Some((scheme, hash)) = scheme
            && scheme.eq_ignore_ascii_case("crypt")
            && means_no_password(hash)
        {
            return;
        }
        if has_hash_scheme(text) || text.starts_with('$') || is_hash(text) {
            self.line.password_hash = Some(text.to_owned());
        } else if !text.is_empty() {
            self.line.password = Some(text.to_owned());
        }
    }

    /// Reads an attribute by which another LDAP server disables an account or sets its expiry.
    fn put_lock(&mut self, name: &str, value: &str) {
        match (name, value.parse::<u64>()) {
            // Administrators set the LDAP attribute `shadowExpire` to 0 or 1, the first days of
            // 1970, to disable an account.
            ("shadowexpire", Ok(0 | 1)) => self.disabled = true,
            ("shadowexpire", Ok(day)) => {
                self.expires = Some(Time(day.saturating_mul(DAY_MS)).to_string());
            }
            ("pwdaccountlockedtime", _) => self.disabled |= value == PERMANENT_LOCK,
            ("nsaccountlock" | "logindisabled", _) => {
                self.disabled |= value.eq_ignore_ascii_case("true")
            }
            _ => {}
        }
    }

    fn finish(self) -> ParsedAccount {
        let mut line = self.line;
        // LDIF exports of Quorid contain both Quorid's own attributes and the equivalent ones of
        // other LDAP servers. Quorid's attributes take precedence.
        if self.has_quorid_lock {
            return line;
        }
        if self.disabled {
            line.limit_logins("disabled", true.to_string());
        }
        if let Some(expires) = self.expires {
            line.limit_logins("expires", expires);
        }
        line
    }
}
