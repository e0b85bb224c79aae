//! Mapping from LDAP attributes of other servers to account fields of an import.

use quorid_directory::{ObjectKind, Schema, SchemaAttribute};

use super::{Origin, active_directory::is_windows_only};
use crate::{
    column_names::field_for_alias,
    columns::{AccountField, ImportColumnRules},
    ldap::{LdapValueFormat, parse_time},
};

pub(super) const POSIX_NUMBER: &str = "posix_number";

/// Operational LDAP attributes, which servers maintain themselves, and attributes for password
/// aging. An import ignores them.
const SERVER_MANAGED: &[&str] = &[
    "objectclass",
    "structuralobjectclass",
    "subschemasubentry",
    "hassubordinates",
    "numsubordinates",
    "entrydn",
    "entryuuid",
    "entrycsn",
    "entryusn",
    "entryid",
    "parentid",
    "dsentrydn",
    "nsuniqueid",
    "contextcsn",
    "creatorsname",
    "createtimestamp",
    "modifiersname",
    "modifytimestamp",
    "internalcreatorsname",
    "internalmodifiersname",
    "memberof",
    "authtimestamp",
    "lastlogintime",
    "pwdchangedtime",
    "pwdfailuretime",
    "pwdgraceusetime",
    "pwdhistory",
    "pwdlastsuccess",
    "pwdpolicysubentry",
    "pwdreset",
    "pwdupdatetime",
    "pwduniqueattempts",
    "passwordexpirationtime",
    "passwordexpwarned",
    "passwordgraceusertime",
    "passwordhistory",
    "passwordretrycount",
    "passwordallowchangetime",
    "retrycountresettime",
    "accountunlocktime",
    "shadowlastchange",
    "shadowmin",
    "shadowmax",
    "shadowwarning",
    "shadowinactive",
    "shadowflag",
    "nsrole",
    "nsroledn",
    "nsaccountlocked",
    "aci",
    "copiedfrom",
    "copyingfrom",
    "uuid",
    // Active Directory maintains these.
    "admincount",
    "badpasswordtime",
    "badpwdcount",
    "codepage",
    "countrycode",
    "distinguishedname",
    "dscorepropagationdata",
    "grouptype",
    "instancetype",
    "iscriticalsystemobject",
    "lastlogoff",
    "lastlogon",
    "lastlogontimestamp",
    "lockouttime",
    "logoncount",
    "name",
    "objectcategory",
    "objectguid",
    "objectsid",
    "primarygroupid",
    "pwdlastset",
    "samaccounttype",
    "systemflags",
    "usnchanged",
    "usncreated",
    "whenchanged",
    "whencreated",
    // The LDAP server LLDAP exports these attributes in addition to the standard ones.
    "first_name",
    "last_name",
];

/// How an LDIF import treats an LDAP attribute.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum ImportTarget<'s> {
    /// The LDAP attribute provides these account fields.
    Fields(Vec<AccountField<'s>>),
    /// The LDAP attribute contains the number of the account's primary group.
    GroupNumber,
    /// The LDAP attribute contains a password or a password hash.
    Password,
    /// The LDAP attribute locks an account or ends its validity.
    Lock,
    /// The LDAP attribute is one that only Quorid's servers change, such as `second-factors`.
    ReadOnly,
    /// The LDAP attribute is well known, but has no counterpart. The report counts its values.
    Dropped,
    /// The LDAP attribute is skipped without a report.
    Nothing,
    /// The LDAP attribute exists in Quorid, but not for this kind of object.
    OfAnotherKind,
    /// Neither Quorid nor `--map` knows the LDAP attribute.
    Unknown,
}

/// Mapping from LDAP attribute names to account fields, with the import options `--map` and
/// `--ignore`.
pub(super) struct AttributeMapping<'s> {
    pub(super) schema: &'s Schema,
    pub(super) origin: Origin,
    columns: ImportColumnRules<'s>,
}

impl<'s> AttributeMapping<'s> {
    pub(super) fn new(columns: ImportColumnRules<'s>) -> Self {
        let schema = columns.schema;
        Self {
            schema,
            origin: Origin::File,
            columns,
        }
    }

    pub(super) fn is_active_directory(&self) -> bool {
        self.origin == Origin::ActiveDirectory
    }

    /// Whether an attribute is a Windows home folder that `--map` does not ask for.
    pub(super) fn is_windows_home(&self, name: &str, values: &[&[u8]]) -> bool {
        self.is_active_directory()
            && name == "homedirectory"
            && !values.iter().all(|path| path.starts_with(b"/"))
            && self.columns.mapped(name).is_empty()
    }

    /// Whether the server is Active Directory, and `--ignore` does not name the attribute.
    pub(super) fn reads_windows_attribute(&self, name: &str) -> bool {
        self.is_active_directory() && !self.columns.ignores(name)
    }

    /// How an import treats an LDAP attribute. `name` is in lower case.
    ///
    /// The first rule that applies wins: `--map`, [`Self::is_ignored`], the well-known attributes
    /// of other servers, the LDAP names in Quorid's schema, and aliases for an account's status.
    pub(super) fn meaning(&self, name: &str, kind: ObjectKind) -> ImportTarget<'s> {
        let mapped = self.columns.mapped(name);
        if !mapped.is_empty() {
            return ImportTarget::Fields(mapped);
        }
        if self.is_ignored(name) {
            return ImportTarget::Nothing;
        }
        match name {
            "useraccountcontrol" => ImportTarget::Fields(vec![AccountField::UserAccountControl]),
            "accountexpires" => ImportTarget::Fields(vec![AccountField::AccountExpires]),
            // A custom attribute takes precedence over the Active Directory attribute of the same
            // name.
            "samaccountname" | "userprincipalname" | "department"
                if self.attribute(name, kind).is_ok() =>
            {
                self.by_schema(name, kind)
            }
            // Active Directory usually has no `uid`. If an entry has both, `uid` is read first.
            "samaccountname" => self.by_schema("uid", kind),
            "userprincipalname" => ImportTarget::Dropped,
            "department" => self.by_schema("departmentnumber", kind),
            "userpassword" => ImportTarget::Password,
            "nsaccountlock" | "logindisabled" | "shadowexpire" | "pwdaccountlockedtime" => {
                ImportTarget::Lock
            }
            "gidnumber" => ImportTarget::GroupNumber,
            name if self.schema.by_ldap_name(name).next().is_some() => self.by_schema(name, kind),
            "unixhomedirectory" if self.is_active_directory() => {
                self.by_schema("homedirectory", kind)
            }
            name => match field_for_alias(name).unwrap_or(name) {
                "active" => ImportTarget::Fields(vec![AccountField::Active]),
                "disabled" => self.by_schema("disabled", kind),
                _ if self.is_active_directory() && is_windows_only(name) => ImportTarget::Nothing,
                _ => ImportTarget::Unknown,
            },
        }
    }

    /// How an import treats the attribute of Quorid's schema that has this LDAP name.
    fn by_schema(&self, name: &str, kind: ObjectKind) -> ImportTarget<'s> {
        match self.attribute(name, kind) {
            Ok(row) if row.is_read_only() => ImportTarget::ReadOnly,
            // If `--map` names another source for the attribute, only that is read.
            Ok(row) if self.columns.is_taken(AccountField::Attribute(row)) => ImportTarget::Nothing,
            Ok(row) => ImportTarget::Fields(vec![AccountField::Attribute(row)]),
            Err(meaning) => meaning,
        }
    }

    /// Whether the import knows the LDAP attribute for accounts, by its name or by `--map`. Such an
    /// attribute is not reported as unknown in a group's entry either.
    pub(super) fn is_account_attribute(&self, name: &str) -> bool {
        self.meaning(name, ObjectKind::User) != ImportTarget::Unknown
    }

    /// Whether `--ignore-others` skips this unknown attribute. If so, it is recorded for the
    /// report.
    pub(super) fn ignores_unknown(&self, name: &str) -> bool {
        self.columns.ignores_unknown(name)
    }

    /// Whether the import ignores the LDAP attribute, because of the option `--ignore` or because
    /// LDAP servers maintain it and Quorid's schema has no attribute with this LDAP name.
    pub(super) fn is_ignored(&self, name: &str) -> bool {
        self.columns.ignores(name)
            || (SERVER_MANAGED.contains(&name) && self.schema.by_ldap_name(name).next().is_none())
    }

    /// Returns the attribute of Quorid's schema with this LDAP name. The error is `OfAnotherKind`
    /// or `Unknown`.
    pub(super) fn attribute(
        &self,
        name: &str,
        kind: ObjectKind,
    ) -> Result<&'s SchemaAttribute, ImportTarget<'s>> {
        let mut rows = self.schema.by_ldap_name(name).peekable();
        if rows.peek().is_none() {
            return Err(ImportTarget::Unknown);
        }
        let row = rows.find(|row| row.kinds.contains(&kind));
        row.ok_or(ImportTarget::OfAnotherKind)
    }
}

/// Converts an LDAP attribute value to Quorid's format. Invalid values are returned unchanged, and
/// the server refuses them.
pub(super) fn value(row: &SchemaAttribute, text: &str) -> String {
    let time = match LdapValueFormat::for_syntax(row.syntax) {
        LdapValueFormat::Time => parse_time(text),
        LdapValueFormat::Text | LdapValueFormat::Flag | LdapValueFormat::Account => None,
    };
    time.map_or_else(|| text.to_owned(), |time| time.to_string())
}
