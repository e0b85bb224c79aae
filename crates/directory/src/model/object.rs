//! Objects of the directory: accounts and groups, with their attributes.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use crate::{
    apps::{claim::check_claims, client::check_removed_flows},
    engine::level::FeatureLevel,
    model::{
        ChangeMetadata, Revision, Time,
        edit::{AttributeEdit, EditAction},
        filter::MemberRule,
        id::ObjectId,
        schema::{
            AttributeLabel, AttributeNumber, DEFAULT_HOME_PREFIX, DISABLED, EXPIRES, GROUP_NAME,
            HOLDS, HOME, LOCKED_UNTIL, LOGIN_NAME, MAIL, POSIX_NUMBER, Schema, SchemaAttribute,
            VALID_FROM,
        },
        syntax::{AttributeSyntax, referenced},
        value::{AttributeValue, is_true},
    },
};

/// Kind of an object: the account of a user, a service account, or a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::Display)]
pub enum ObjectKind {
    /// An account of a user.
    #[strum(to_string = "account")]
    User,
    /// A group of accounts and other groups.
    #[strum(to_string = "group")]
    Group,
    /// A service account, used by an application.
    #[strum(to_string = "service account")]
    Service,
}

impl ObjectKind {
    /// All kinds of objects: user, group and service.
    pub const ALL: &[Self] = &[Self::User, Self::Group, Self::Service];
    /// The kinds of objects that can log in: users and services.
    pub const ACCOUNTS: &[Self] = &[Self::User, Self::Service];
    /// List of object kinds that contains only `User`.
    pub const USERS: &[Self] = &[Self::User];
    /// List of object kinds that contains only `Group`.
    pub const GROUPS: &[Self] = &[Self::Group];
    /// List of object kinds that contains only `Service`.
    pub const SERVICES: &[Self] = &[Self::Service];

    /// Whether objects of this kind can log in. Users and services share one set of usernames.
    pub fn is_account(self) -> bool {
        Self::ACCOUNTS.contains(&self)
    }

    /// Code of this object kind in stored keys and in fingerprints. A code is never reused for
    /// another kind.
    pub fn byte(self) -> u8 {
        match self {
            Self::User => 1,
            Self::Group => 2,
            Self::Service => 3,
        }
    }

    /// The object kind that has this code.
    pub fn from_byte(byte: u8) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.byte() == byte)
    }
}

/// An account or a group in the state that it has at one revision.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct DirectoryObject {
    /// Id of the object. It never changes.
    pub id: ObjectId,
    /// Kind of the object: user, service or group. It never changes.
    pub kind: ObjectKind,
    /// Time, author and client address of the object's creation.
    pub created: ChangeMetadata,
    /// Time, author and client address of the object's last change; those of its creation if it
    /// never changed.
    pub changed: ChangeMetadata,
    /// Revision of the object's last change.
    pub version: Revision,
    /// Revision that set the account's password; `None` if the object has no password.
    pub password_version: Option<Revision>,
    /// Whether the account is known to belong to its user. `Some(false)` if an unauthenticated
    /// client has created the account or set its password. `Some(true)` once a manager has replaced
    /// that password. `None` if neither is recorded.
    pub is_vouched: Option<bool>,
    /// The object's values by attribute, in the order in which they were added. Attributes that
    /// this program version does not know are kept unchanged.
    pub attributes: BTreeMap<AttributeNumber, Vec<AttributeValue>>,
}

/// Index key of an attribute value that only one object may have, such as a username.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UniqueValueKey {
    /// The attribute to which the unique value belongs.
    pub attribute: AttributeNumber,
    /// The unique value in the form that comparisons use, from
    /// [`AttributeSyntax::key`](crate::AttributeSyntax::key).
    pub key: Vec<u8>,
}

impl UniqueValueKey {
    /// The unique index key of a username.
    pub fn username(name: &crate::Username) -> Self {
        Self {
            attribute: LOGIN_NAME,
            key: name.as_str().as_bytes().to_vec(),
        }
    }

    /// The key of the same attribute with another text.
    pub(crate) fn with(&self, text: &str) -> Self {
        Self {
            attribute: self.attribute,
            key: text.into(),
        }
    }

    /// Whether the unique value stays assigned to its last owner forever. This applies to POSIX
    /// numbers, so that no number is assigned twice.
    pub fn is_never_reused(&self, schema: &Schema) -> bool {
        let attribute = schema.by_number(self.attribute);
        attribute.is_some_and(|attribute| attribute.never_reused)
    }

    /// The unique index key of a group name.
    pub fn group_name(name: &crate::GroupName) -> Self {
        Self {
            attribute: GROUP_NAME,
            key: AttributeSyntax::GroupName.key(&AttributeValue::Text(name.as_str().to_owned())),
        }
    }
}

/// Index key of an attribute value by which searches find objects. Several objects may have the
/// same value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SearchKey {
    /// The attribute to which the indexed value belongs.
    pub attribute: AttributeNumber,
    /// Text of the indexed value, with ASCII letters in lower case. Other letters are unchanged,
    /// because servers with different Unicode tables would map them differently.
    pub key: Vec<u8>,
}

impl SearchKey {
    /// The index key of a value.
    pub fn new(attribute: AttributeNumber, value: &AttributeValue) -> Self {
        Self::for_text(attribute, value)
    }

    /// The index key of the value that is written like this, such as an id or `true`.
    pub(crate) fn for_text(attribute: AttributeNumber, text: impl fmt::Display) -> Self {
        let key = text.to_string().to_ascii_lowercase().into_bytes();
        Self { attribute, key }
    }
}

/// Reason why the schema forbids an edit of an object.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SchemaViolation {
    /// The edit names an attribute that a newer program version added.
    #[error("this server does not support it; upgrade the servers first")]
    Unknown,
    /// Objects of this kind cannot have the edited attribute.
    #[error("objects of this kind do not have it")]
    Kind,
    /// The edit would remove the last value of a required attribute.
    #[error("it must have a value")]
    Required,
    /// The edit would give an attribute too many values.
    #[error("it can have at most {values_max} values")]
    TooMany {
        /// Maximum number of values that the attribute can have.
        values_max: usize,
    },
    /// An attribute value in the edit has the wrong type or is too long.
    #[error("a value has the wrong type or length")]
    Value,
    /// The object has a POSIX number, but its name is not valid on POSIX systems.
    #[error(
        "an object with a POSIX number needs a name of up to 32 characters that begins with a letter or `_` and \
         contains only a-z, 0-9, `_` and `-` (also `.` from feature level 13)"
    )]
    PosixName,
    /// The group to delete is the only one with access to an app.
    #[error(
        "this is the only group with access to an app; give another group access first, or remove the app"
    )]
    OnlyGroupOfApp,
    /// No client can change the edited attribute.
    #[error("it is read-only, because the servers maintain it")]
    ReadOnly,
    /// A claim names an attribute that accounts do not have.
    #[error("the name after `=` is invalid: accounts have no attribute with that name")]
    ClaimWithoutSource,
    /// A claim would reveal an attribute that only staff (admins and accounts with a role) and the
    /// account itself can read.
    #[error("only staff can read that attribute; to include it in tokens anyway, use staff_claim")]
    ClaimForStaff,
    /// A reference names a group that does not exist.
    #[error("no group has that name or ID")]
    NoSuchGroup,
    /// An identity provider's claim would decide who has a role.
    #[error(
        "the group grants a role, directly or indirectly, so identity providers cannot change its members"
    )]
    PrivilegedGroup,
    /// Groups and workloads that name the provider would silently lose it.
    #[error(
        "an identity provider cannot be renamed, because its redirect URI, groups and workloads refer to its name"
    )]
    ProviderRenamed,
    /// A service would be a provider and a client at once.
    #[error(
        "an identity provider cannot also be an app, an API or an M2M app; use a different name for one of them"
    )]
    ProviderAndClient,
    /// Removing a flow would leave an empty list, which means the default flows.
    #[error(
        "an empty list would restore the default flows; set the flows that the client needs, or disable the client"
    )]
    NoFlowLeft,
    /// A new URL has the scheme `http`, and is not a loopback URL.
    #[error(
        "the URL must use https unless its host is loopback; for a private network, first set \
         allows_plain_http=true on the app, or pass --plain-http to `quorid app create`"
    )]
    PlainHttp,
    /// An edit would add a contradiction to the options of an app.
    #[error("{reason}")]
    ConflictingOption {
        /// Description of the contradiction.
        reason: String,
    },
    /// A group would own itself, or have too many direct and indirect owning groups.
    #[error(
        "the group would own itself or have more than 1,000 owning groups, directly or through \
         other groups; choose other owners"
    )]
    OwnerCycle,
    /// The text is not a valid rule. The cause is not stored, because it depends on the attributes
    /// that a server's version knows.
    #[error(
        "a rule must be a filter, such as department=Sales, and can refer only to attributes \
         that no one but managers can set"
    )]
    InvalidRule,
    /// A group would have a rule and another source of members.
    #[error(
        "a group with a rule cannot have follows_claim, may_join, takes_requests or review_period; make it a member of another group instead"
    )]
    RuleAndOtherSource,
    /// A change of members contradicts the group's rule.
    #[error(
        "the group's rule decides which users are members, and for how long; change the user or the rule, or add a \
         group for exceptions"
    )]
    AgainstRule,
    /// Somebody other than an admin would make a user match the rule of a privileged group.
    #[error(
        "the user would match the rule of a group that grants a role, directly or indirectly; only an admin can make \
         this change"
    )]
    RulePromotes,
    /// An automatic writer would disable the last admin.
    #[error("this user is the last admin who can log in; make another user an admin first")]
    LastAdmin,
    /// An LDAP source checks the user's password.
    #[error("the password is managed by an external directory; change it there")]
    PasswordAtSource,
    /// A reset link would be unusable until the user is enabled.
    #[error("the user is disabled or has expired; enable the user before you create a reset link")]
    LinkWhileDisabled,
}

impl SchemaViolation {
    /// The message of a rejection. Some violations omit the attribute, because they also reject
    /// changes that do not edit it.
    pub(crate) fn describe(&self, attribute: &AttributeLabel) -> String {
        if matches!(
            self,
            Self::AgainstRule
                | Self::RulePromotes
                | Self::RuleAndOtherSource
                | Self::LastAdmin
                | Self::PasswordAtSource
                | Self::LinkWhileDisabled
        ) {
            self.to_string()
        } else {
            format!("{attribute} cannot be changed like that: {self}")
        }
    }
}

/// State of an account that prevents all its logins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginBlock {
    /// The attribute `disabled` is set.
    Disabled,
    /// The time in `expires` has passed.
    Expired,
    /// The time in `valid_from` is in the future.
    NotYetValid,
}

impl LoginBlock {
    /// Returns the reason why an account cannot log in, if any. `text` returns the value of an
    /// attribute, or an empty string if it has none.
    pub fn evaluate<'a>(text: impl Fn(AttributeNumber) -> &'a str, now: Time) -> Option<Self> {
        // A time that cannot be parsed gives `None`, which blocks the login in both checks below.
        let time_or = |attribute, default| match text(attribute) {
            "" => Some(default),
            text => unix_ms(text),
        };
        let has_started = time_or(VALID_FROM, 0).is_some_and(|from| from <= now.0);
        let has_expired = time_or(EXPIRES, u64::MAX).is_none_or(|expires| expires <= now.0);
        if is_true(text(DISABLED)) {
            Some(Self::Disabled)
        } else if has_expired {
            Some(Self::Expired)
        } else {
            (!has_started).then_some(Self::NotYetValid)
        }
    }
}

impl DirectoryObject {
    /// An object without attributes or a password, created and last changed at `stamp`.
    pub(crate) fn empty(
        id: ObjectId,
        kind: ObjectKind,
        version: Revision,
        stamp: ChangeMetadata,
    ) -> Self {
        Self {
            id,
            kind,
            created: stamp.clone(),
            changed: stamp,
            version,
            password_version: None,
            is_vouched: None,
            attributes: BTreeMap::new(),
        }
    }

    /// Sets the version, and the time, author and client address of the last change.
    pub(crate) fn set_version(&mut self, revision: Revision, stamp: ChangeMetadata) {
        self.version = revision;
        self.changed = stamp;
    }

    /// Whether this is one of the object's email addresses, in any case and spelling.
    pub fn has_address(&self, address: &AttributeValue) -> bool {
        let key = |value| AttributeSyntax::Mail.folded_key(value);
        self.values(MAIL)
            .iter()
            .any(|value| key(value) == key(address))
    }

    /// The object's values of an attribute; empty if the object does not have the attribute.
    pub fn values(&self, attribute: AttributeNumber) -> &[AttributeValue] {
        self.attributes.get(&attribute).map_or(&[], Vec::as_slice)
    }

    /// Whether the object has a value of this attribute. For flags, see [`is_set`](Self::is_set).
    pub(crate) fn has(&self, attribute: AttributeNumber) -> bool {
        !self.values(attribute).is_empty()
    }

    /// The ids in a reference attribute. Their objects may have been deleted.
    pub(crate) fn referenced_ids(
        &self,
        attribute: AttributeNumber,
    ) -> impl Iterator<Item = ObjectId> {
        self.values(attribute).iter().filter_map(referenced)
    }

    /// Replaces the values of an attribute without checking the schema. An empty list removes it.
    pub(crate) fn set_values(&mut self, attribute: AttributeNumber, values: Vec<AttributeValue>) {
        if values.is_empty() {
            self.attributes.remove(&attribute);
        } else {
            self.attributes.insert(attribute, values);
        }
    }

    /// The text of a single-valued attribute; empty if the object does not have the attribute.
    pub fn text(&self, attribute: AttributeNumber) -> &str {
        let value = self.values(attribute).first();
        value.and_then(AttributeValue::as_text).unwrap_or_default()
    }

    /// Whether a boolean attribute is set. An absent attribute is not.
    pub fn is_set(&self, attribute: AttributeNumber) -> bool {
        is_true(self.text(attribute))
    }

    /// The texts of an attribute.
    pub fn texts(&self, attribute: AttributeNumber) -> impl Iterator<Item = &str> {
        self.values(attribute)
            .iter()
            .filter_map(AttributeValue::as_text)
    }

    /// Username of the account; empty for a group.
    pub fn username(&self) -> &str {
        self.text(LOGIN_NAME)
    }

    /// Name of the group; empty for an account.
    pub fn group_name(&self) -> &str {
        self.text(GROUP_NAME)
    }

    /// Whether the account may log in at this time: it is not disabled, and the time is between the
    /// attributes `valid_from` and `expires`. If one of these cannot be parsed, the account may not
    /// log in.
    pub fn may_log_in(&self, now: Time) -> bool {
        self.login_block(now).is_none()
    }

    /// The reason why the account [may not log in](Self::may_log_in) at this time, if there is one.
    pub fn login_block(&self, now: Time) -> Option<LoginBlock> {
        LoginBlock::evaluate(|attribute| self.text(attribute), now)
    }

    /// The time in `expires`, or [`Time::NEVER`].
    pub fn expires(&self) -> Time {
        self.texts(EXPIRES)
            .find_map(unix_ms)
            .map_or(Time::NEVER, Time)
    }

    /// Whether the account is locked at this time because of too many wrong passwords. A locked
    /// account still accepts logins from addresses with an earlier successful login, unlike an
    /// account that [may not log in](Self::may_log_in). A time that cannot be parsed counts as
    /// locked.
    pub fn is_locked(&self, now: Time) -> bool {
        match self.text(LOCKED_UNTIL) {
            "" => false,
            text => unix_ms(text).is_none_or(|until| now.0 < until),
        }
    }

    /// The edit that stores the default home directory of this account, if `edits` rename it to
    /// `after`. The default follows the username, but the files stay where they are. `None` if the
    /// edits set the home directory themselves, as the revert of a rename does.
    pub(crate) fn preserve_home(
        &self,
        after: &Self,
        edits: &[AttributeEdit],
    ) -> Option<AttributeEdit> {
        let uses_default_home = self.has(POSIX_NUMBER) && !self.has(HOME);
        let is_renamed = self.username() != after.username();
        if !uses_default_home || !is_renamed || edits.iter().any(|edit| edit.attribute == HOME) {
            return None;
        }
        let home = format!("{DEFAULT_HOME_PREFIX}{}", self.username());
        Some(AttributeEdit::set(HOME, AttributeValue::Text(home)))
    }

    /// The object's values of unique attributes, each with its index key.
    pub fn unique_keys<'a>(
        &'a self,
        schema: &'a Schema,
    ) -> impl Iterator<Item = (UniqueValueKey, &'a AttributeValue)> {
        let unique = self.attributes.iter().filter_map(|(number, values)| {
            let attribute = schema.by_number(*number).filter(|row| row.unique)?;
            Some((attribute, values))
        });
        unique.flat_map(|(attribute, values)| {
            values.iter().map(|value| {
                let key = UniqueValueKey {
                    attribute: attribute.number,
                    key: attribute.syntax.key(value),
                };
                (key, value)
            })
        })
    }

    /// The object's values of indexed attributes. Unique attributes are not included, because they
    /// have their own index. A group with a member rule also has the key under which all such
    /// groups are listed.
    pub fn index_keys(&self, schema: &Schema) -> BTreeSet<SearchKey> {
        let indexed = self.attributes.iter().filter(|(number, _)| {
            let row = schema.by_number(**number);
            row.is_some_and(SchemaAttribute::has_index_rows)
        });
        let keys = indexed.flat_map(|(number, values)| {
            let key = |value| SearchKey::new(*number, value);
            values.iter().map(key)
        });
        let has_rule = self.attributes.contains_key(&crate::MEMBER_RULE);
        keys.chain(has_rule.then(MemberRule::index_key)).collect()
    }

    /// The objects to which attributes of this one such as `manager` refer. They may have been
    /// deleted since.
    pub fn references<'a>(
        &'a self,
        schema: &'a Schema,
    ) -> impl Iterator<Item = (AttributeNumber, ObjectId)> {
        let values = self.attributes.iter().filter(|(number, _)| {
            let row = schema.by_number(**number);
            row.is_some_and(|row| row.syntax.is_reference())
        });
        values.flat_map(|(number, values)| {
            let ids = values.iter().filter_map(referenced);
            ids.map(|id| (*number, id))
        })
    }

    /// Approximate size of the object's attributes, in bytes. All servers must compute the same
    /// number, because the size limit of objects depends on it.
    pub(crate) fn attribute_bytes(&self) -> usize {
        const OVERHEAD_BYTES: usize = 8;
        let bytes = |value: &AttributeValue| match value {
            AttributeValue::Text(text) => text.len(),
            AttributeValue::Number(_) => size_of::<u64>(),
        };
        let values = self.attributes.values().flatten();
        values.map(|value| bytes(value) + OVERHEAD_BYTES).sum()
    }

    /// The first violation of the schema in this object. Edits never cause one. The check is for
    /// objects that were read from a file or a snapshot.
    pub fn violation(&self, schema: &Schema) -> Option<(AttributeNumber, SchemaViolation)> {
        for (number, values) in &self.attributes {
            let violation = match schema.by_number(*number) {
                // An attribute that this version does not know may have any values, but needs one.
                None => values.is_empty().then_some(SchemaViolation::Value),
                Some(attribute) => self.attribute_violation(attribute, values),
            };
            if let Some(violation) = violation {
                return Some((*number, violation));
            }
        }
        self.combination_violation(schema, FeatureLevel::SUPPORTED)
    }

    fn attribute_violation(
        &self,
        attribute: &SchemaAttribute,
        values: &[AttributeValue],
    ) -> Option<SchemaViolation> {
        let values_max = attribute.values_max;
        if !attribute.kinds.contains(&self.kind) {
            return Some(SchemaViolation::Kind);
        }
        if values.len() > values_max {
            return Some(SchemaViolation::TooMany { values_max });
        }
        let is_valid = |value| attribute.syntax.can_store(value);
        (values.is_empty() || !values.iter().all(is_valid)).then_some(SchemaViolation::Value)
    }

    /// The first violation of a rule that concerns several attributes: required attributes, and the
    /// name of an object with a POSIX number.
    fn combination_violation(
        &self,
        schema: &Schema,
        level: FeatureLevel,
    ) -> Option<(AttributeNumber, SchemaViolation)> {
        let is_missing = |row: &&SchemaAttribute| {
            row.required
                && row.kinds.contains(&self.kind)
                && !self.attributes.contains_key(&row.number)
        };
        if let Some(row) = schema.rows().iter().find(is_missing) {
            return Some((row.number, SchemaViolation::Required));
        }
        let name_attribute = match self.kind {
            ObjectKind::User | ObjectKind::Service => LOGIN_NAME,
            ObjectKind::Group => GROUP_NAME,
        };
        let is_invalid = self.has(POSIX_NUMBER) && !is_posix_name(self.text(name_attribute), level);
        is_invalid.then_some((name_attribute, SchemaViolation::PosixName))
    }

    /// Applies edits to the object in their order. `next_posix_number` is the POSIX number for an
    /// edit that assigns one. After an error, the object is partly edited and must be discarded.
    pub(crate) fn edit(
        &mut self,
        schema: &Schema,
        level: FeatureLevel,
        edits: &[AttributeEdit],
        next_posix_number: Option<&AttributeValue>,
    ) -> Result<(), (AttributeNumber, SchemaViolation)> {
        for edit in edits {
            let attribute = self
                .check_editable(schema, edit)
                .map_err(|violation| (edit.attribute, violation))?;
            // `holds` lists the reasons why an account is `disabled`. After an edit of either
            // attribute, `settle_holds` makes the two agree again.
            let holds_before = [DISABLED, HOLDS]
                .contains(&edit.attribute)
                .then(|| self.holds());
            let mut values = self.attributes.remove(&edit.attribute).unwrap_or_default();
            apply(attribute, &mut values, &edit.action, next_posix_number);
            if values.len() > attribute.values_max {
                let values_max = attribute.values_max;
                return Err((edit.attribute, SchemaViolation::TooMany { values_max }));
            }
            self.set_values(edit.attribute, values);
            if let Some(holds_before) = holds_before {
                self.settle_holds(holds_before, edit)
                    .map_err(|violation| (HOLDS, violation))?;
            }
        }
        check_removed_flows(self, edits)?;
        self.combination_violation(schema, level)
            .map_or(Ok(()), Err)
    }

    fn check_editable<'s>(
        &self,
        schema: &'s Schema,
        edit: &AttributeEdit,
    ) -> Result<&'s SchemaAttribute, SchemaViolation> {
        let attribute = schema.by_number(edit.attribute);
        let attribute = attribute.ok_or(SchemaViolation::Unknown)?;
        if !attribute.kinds.contains(&self.kind) {
            return Err(SchemaViolation::Kind);
        }
        // Only POSIX numbers can be assigned, and only their attribute is `never_reused`.
        if edit.action == EditAction::Assign && !attribute.never_reused {
            return Err(SchemaViolation::Value);
        }
        check_claims(schema, edit)?;
        let is_valid = |value| attribute.syntax.accepts(value);
        if edit.action.values().iter().all(is_valid) {
            Ok(attribute)
        } else {
            Err(SchemaViolation::Value)
        }
    }
}

/// Applies an edit to the values of one attribute. The values are an ordered set: adding an
/// existing value changes nothing, nor does removing a missing one.
fn apply(
    attribute: &SchemaAttribute,
    values: &mut Vec<AttributeValue>,
    action: &EditAction,
    next_posix_number: Option<&AttributeValue>,
) {
    let is_same =
        |a: &AttributeValue, b: &AttributeValue| attribute.syntax.key(a) == attribute.syntax.key(b);
    let add = |values: &mut Vec<AttributeValue>, added: &[AttributeValue]| {
        for value in added {
            if !values.iter().any(|existing| is_same(existing, value)) {
                values.push(value.clone());
            }
        }
    };
    match action {
        EditAction::Add(added) => add(values, added),
        EditAction::Remove(removed) => {
            values.retain(|existing| !removed.iter().any(|value| is_same(existing, value)));
        }
        EditAction::Replace(replacements) => {
            values.clear();
            add(values, replacements);
        }
        EditAction::Clear => values.clear(),
        EditAction::Assign => {
            if values.is_empty() {
                values.extend(next_posix_number.cloned());
            }
        }
    }
}

/// Parses an RFC 3339 time to Unix milliseconds.
pub(crate) fn unix_ms(text: &str) -> Option<u64> {
    let time = humantime::parse_rfc3339(text).ok()?;
    let since_epoch = time.duration_since(std::time::UNIX_EPOCH).ok()?;
    u64::try_from(since_epoch.as_millis()).ok()
}

/// Converts a time to an attribute value, rounded up to whole seconds.
pub(crate) fn time_value(time: Time) -> AttributeValue {
    /// Last second of the year 9999 in Unix time. RFC 3339 has no later years.
    const LAST: u64 = 253_402_300_799;
    let seconds = time.0.div_ceil(1_000).min(LAST);
    let at = std::time::UNIX_EPOCH + std::time::Duration::from_secs(seconds);
    AttributeValue::Text(humantime::format_rfc3339_seconds(at).to_string())
}

/// Whether an account or a group with this name can have a POSIX number.
///
/// The rule for the first character excludes `.` and `..`, whose default home directories would be
/// `/home` and `/`.
pub fn is_posix_name(name: &str, level: FeatureLevel) -> bool {
    let punctuation = if level >= FeatureLevel::POSIX_DOTS {
        "_-."
    } else {
        "_-"
    };
    let mut characters = name.chars();
    let first = characters.next();
    first.is_some_and(|c| c.is_ascii_lowercase() || c == '_')
        && characters
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || punctuation.contains(c))
        && name.len() <= 32
}
