//! Mapping from the columns of a CSV import file, or the keys of JSON objects, to account fields.
//!
//! The first of these rules that applies to a column decides:
//!
//! 1. `--map` assigns fields to it.
//! 2. `--ignore` or the preset for an HR system skips it.
//! 3. The preset assigns fields to it.
//! 4. It has the name of a field, or of a value that the server manages and the import skips.
//! 5. It has an alias: another spelling of a field's name, or a name that another system uses.
//!
//! `named_fields` applies rules 1, 2 and 4, and `alias_fields` rules 3 and 5. Any other column is
//! unknown, which is an error unless `--ignore-others` or a preset allows ignoring it.
//!
//! A *late* field is one that was added after version 0.2.0. Existing files may use its name for
//! something else, so a column provides it only under the conditions in `may_provide` and
//! `alias_fields`. `Origin` says whether a file is an export of Quorid.

use std::{collections::BTreeSet, sync::Arc};

use parking_lot::Mutex;
use quorid_directory::{ObjectKind, Schema, SchemaAttribute};

use super::{
    COMPUTED_COLUMNS, EXPIRING_GROUPS, KIND, LAST_LOGIN_DAY, ReadOptions,
    account::ParsedAccount,
    attributes,
    column_names::{
        GOOGLE_LOGIN, field_for_alias, loose_name, may_be_end_date, may_be_status, may_limit_logins,
    },
    is_read_only_attribute, json,
    late_attributes::{Origin, is_late, is_skipped},
    lines::{
        ACCOUNT_LINE, CsvHeader, ImportLineLengthLimit, ImportLineParser, InvalidImportLine,
        Verdict, split_cell,
    },
    presets::{Layout, Preset},
    row::{Conventions, Row},
    username::Template,
};

/// Account field that a column of an import file provides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccountField<'s> {
    /// Account field that is an attribute of the schema, such as the username.
    Attribute(&'s SchemaAttribute),
    /// Password in clear text.
    Password,
    /// Password hash computed by another system.
    PasswordHash,
    /// Seed of an authenticator app, in base32.
    TotpSeed,
    /// Id of an existing account that the import updates.
    Id,
    /// Whether the account belongs to a user or a service.
    Kind,
    /// Names of groups that get the account as a member.
    Groups,
    /// Whether the account may log in: the opposite of the attribute `disabled`.
    Active,
    /// Flags of Active Directory, of which one disables the account.
    UserAccountControl,
    /// Time at which the account expires, as Active Directory counts it.
    AccountExpires,
    /// Last day on which the user can log in. The account expires when it ends.
    LastDay,
    /// Employee number of the user's manager.
    ManagerNumber,
}

impl<'s> AccountField<'s> {
    /// Account fields that are not attributes of the schema.
    const OTHERS: [Self; 11] = [
        Self::Password,
        Self::PasswordHash,
        Self::TotpSeed,
        Self::Id,
        Self::Kind,
        Self::Groups,
        Self::Active,
        Self::UserAccountControl,
        Self::AccountExpires,
        Self::LastDay,
        Self::ManagerNumber,
    ];

    /// Account fields whose values nobody may read.
    const SECRETS: [Self; 3] = [Self::Password, Self::PasswordHash, Self::TotpSeed];

    /// All account fields that an import accepts.
    pub fn all(schema: &'s Schema) -> impl Iterator<Item = Self> {
        attributes(schema).map(Self::Attribute).chain(Self::OTHERS)
    }

    /// The fields that users can have, for lists from which somebody chooses.
    pub fn for_users(schema: &'s Schema) -> impl Iterator<Item = Self> {
        Self::all(schema).filter(|field| {
            let Self::Attribute(attribute) = field else {
                return true;
            };
            attribute.kinds.contains(&ObjectKind::User)
        })
    }

    /// Column name of the account field in import files.
    pub fn name(self) -> &'s str {
        match self {
            Self::Attribute(attribute) => &attribute.name,
            Self::Password => "password",
            Self::PasswordHash => "password_hash",
            Self::TotpSeed => "totp_seed",
            Self::Id => "id",
            Self::Kind => KIND,
            Self::Groups => "groups",
            Self::Active => "active",
            Self::UserAccountControl => "userAccountControl",
            Self::AccountExpires => "accountExpires",
            Self::LastDay => "last_day",
            Self::ManagerNumber => "manager_number",
        }
    }

    /// Whether the account field has at most one value.
    pub fn is_single(self) -> bool {
        match self {
            Self::Attribute(attribute) => attribute.values_max == 1,
            Self::Password
            | Self::PasswordHash
            | Self::TotpSeed
            | Self::Id
            | Self::Kind
            | Self::UserAccountControl
            | Self::AccountExpires
            | Self::LastDay
            | Self::ManagerNumber => true,
            Self::Groups | Self::Active => false,
        }
    }

    /// Whether only one column may provide the field. Several columns may limit logins; the
    /// strictest one wins.
    pub(super) fn has_one_column(self) -> bool {
        self.is_single() && !["disabled", "expires"].contains(&self.name()) && self != Self::LastDay
    }

    /// Whether the field is so new that a column of its name may mean something else in existing
    /// files: released versions skipped that column under `--ignore-others`.
    fn is_late(self) -> bool {
        matches!(self, Self::Attribute(attribute) if is_late(attribute))
            || matches!(self, Self::LastDay | Self::ManagerNumber)
    }

    fn named(schema: &'s Schema, name: &str) -> Option<Self> {
        Self::all(schema).find(|field| field.name() == name)
    }
}

/// Names of the fields of users, separated by commas, for error messages.
fn names(schema: &Schema) -> String {
    let names: Vec<_> = AccountField::for_users(schema)
        .map(|field| schema.shown_name(field.name()))
        .collect();
    names.join(", ")
}

/// Import option `--map column=field`: a column of the file and the account field that the column
/// provides.
#[derive(Clone, Debug)]
pub struct ImportColumnMapping {
    /// Name of the column in the import file, without surrounding white space.
    column: String,
    /// Name of the account field that the column provides.
    name: String,
}

/// Parses `column=field`, the value of the import option `--map`. The last equals sign separates
/// column and field, because field names contain none.
pub fn mapping(text: &str) -> Result<ImportColumnMapping, String> {
    let (column, name) = text
        .rsplit_once('=')
        .ok_or("missing `=`; write column=field, such as E-mail=email")?;
    let column = column.trim();
    let name = name.trim();
    if column.is_empty() {
        return Err(
            "no column before the `=`; write column=field, such as E-mail=email".to_owned(),
        );
    }
    Ok(ImportColumnMapping {
        column: column.to_owned(),
        name: name.to_owned(),
    })
}

/// Column of an import file, and the account field of the schema to which the column is mapped.
#[derive(Clone, Debug)]
struct MappedColumn<'s> {
    column: String,
    field: AccountField<'s>,
}

impl ImportColumnMapping {
    /// Looks up the account field of a column mapping in the schema. The name of the field may have
    /// hyphens instead of underscores.
    fn resolve(self, schema: &Schema) -> Result<MappedColumn<'_>, String> {
        let Self { column, name } = self;
        let named = |name: &str| AccountField::named(schema, schema.stored_name(name));
        let field = named(&name.replace('-', "_")).or_else(|| named(&name));
        let field = field.ok_or_else(|| {
            let name = name.escape_debug();
            let names = names(schema);
            format!("a column cannot be read as `{name}`; valid fields: {names}")
        })?;
        let loose = loose_name(&column);
        let meaning = field_for_alias(&column).unwrap_or(&loose);
        let name = field.name();
        let is_opposite = matches!(
            (meaning, name),
            ("active", "disabled") | ("disabled", "active")
        );
        // A name with `stat`, as in `status` or `state`, can have either meaning, so `--map` may
        // choose.
        if is_opposite && !loose.contains("stat") {
            return Err(format!(
                "the column `{column}` has the opposite meaning of {name}; it is read correctly without --map"
            ));
        }
        Ok(MappedColumn { column, field })
    }
}

/// Rules for the columns of an import file: the schema and the options `--map` and `--ignore`.
#[derive(Clone, Debug)]
pub struct ImportColumnRules<'s> {
    /// Schema of the directory that the file is imported to.
    pub schema: &'s Schema,
    mappings: Vec<MappedColumn<'s>>,
    /// The columns that `--ignore` names.
    ignored: Vec<String>,
    /// Unknown columns that the import has ignored so far. `None` without `--ignore-others`, when
    /// an unknown column is an error.
    ignored_unknown: Option<Arc<Mutex<BTreeSet<String>>>>,
    /// Whether the import updates existing accounts. If so, the file may have account ids, and
    /// needs no full names.
    pub update: bool,
    /// The columns of the HR system whose preset was chosen.
    preset: Option<Arc<Layout>>,
    /// How the file writes its values, and how usernames are derived.
    conventions: Arc<Conventions>,
}

impl<'s> ImportColumnRules<'s> {
    /// Checks the import options `--map` and `--ignore`. The error says which options contradict
    /// each other.
    pub fn new(
        schema: &'s Schema,
        mappings: Vec<ImportColumnMapping>,
        ignored: Vec<String>,
        update: bool,
    ) -> Result<Self, String> {
        let mappings = mappings.into_iter().map(|mapping| mapping.resolve(schema));
        let mappings = mappings.collect::<Result<Vec<_>, _>>()?;
        for (index, mapping) in mappings.iter().enumerate() {
            let column = &mapping.column;
            if ignored.iter().any(|ignored| same_column(ignored, column)) {
                return Err(format!(
                    "--map and --ignore both name the column `{column}`"
                ));
            }
            if mapping.field == AccountField::Id && !update {
                return Err(format!(
                    "the column `{column}` is read as the account ID, which is used only with \
                     --update"
                ));
            }
            let mut before = mappings[..index].iter();
            if let Some(other) = before.find(|other| other.field == mapping.field)
                && mapping.field.has_one_column()
            {
                return Err(duplicate_field_error(&other.column, column, mapping.field));
            }
        }
        Ok(Self {
            schema,
            mappings,
            ignored,
            ignored_unknown: None,
            update,
            preset: None,
            conventions: Arc::default(),
        })
    }

    /// Validates the options of an import. The error names the option at fault.
    pub fn with_options(
        schema: &'s Schema,
        options: &ReadOptions,
        update: bool,
    ) -> Result<Self, String> {
        let mappings = options.map.iter().map(|text| mapping(text));
        let mappings = mappings.collect::<Result<_, _>>()?;
        let preset = options.preset.map(Preset::layout);
        let rules = Self {
            conventions: Arc::new(Conventions::new(options, preset.as_ref())?),
            preset: preset.map(Arc::new),
            ..Self::new(schema, mappings, options.ignore.clone(), update)?
        };
        Ok(rules.ignoring_others(options.ignore_others || options.preset.is_some()))
    }

    /// Sets whether unknown columns are ignored, as the option `--ignore-others` asks.
    #[must_use]
    pub fn ignoring_others(self, ignores: bool) -> Self {
        Self {
            ignored_unknown: ignores.then(Arc::default),
            ..self
        }
    }

    /// Names of the unknown columns that these rules and their clones have ignored.
    #[must_use]
    pub fn ignored_others(&self) -> Vec<String> {
        let others = self
            .ignored_unknown
            .iter()
            .map(|others| others.lock().clone());
        others.flatten().collect()
    }

    /// Warnings for the columns that `--ignore` names although they may limit logins.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let columns = self
            .ignored
            .iter()
            .filter(|column| may_limit_logins(column));
        columns.map(|column| {
            format!("`{column}` is ignored; if it marks users who must not log in, those users can still log in")
        })
    }

    /// Whether an unknown column is ignored, in which case it is recorded for the report. One that
    /// may limit logins must be named by `--ignore`.
    pub(super) fn ignores_unknown(&self, column: &str) -> bool {
        !may_be_end_date(column) && self.ignores_unless_status(column)
    }

    /// Like [`Self::ignores_unknown`], for groups, which have no end dates. It also records the
    /// column.
    pub(super) fn ignores_unless_status(&self, column: &str) -> bool {
        let Some(others) = &self.ignored_unknown else {
            return false;
        };
        if may_be_status(column) {
            return false;
        }
        let mut others = others.lock();
        if others.len() < OTHERS_LISTED_MAX {
            others.insert(column.to_owned());
        }
        true
    }

    /// Whether `--ignore-others` applies. A preset implies it.
    fn may_ignore_unknown(&self) -> bool {
        self.ignored_unknown.is_some()
    }

    /// Whether a column may provide the attribute of the same name.
    ///
    /// Older versions skipped the columns of newer attributes ([`is_skipped`]) under
    /// `--ignore-others`, and scripts rely on that. So with that option, such an attribute is read
    /// only from a Quorid export, or from a column that may be a status, which was never skipped.
    pub(super) fn may_provide(
        &self,
        column: &str,
        attribute: &SchemaAttribute,
        origin: Origin,
    ) -> bool {
        !self.may_ignore_unknown()
            || !is_skipped(attribute)
            || may_be_status(column)
            || (origin == Origin::Export && column == attribute.name)
    }

    /// Like [`Self::may_provide`], but also for fields that are not attributes.
    fn may_provide_field(&self, column: &str, field: AccountField<'_>, origin: Origin) -> bool {
        let AccountField::Attribute(attribute) = field else {
            // Scripts for 0.4 rely on `--ignore-others` to skip a column of this name.
            return field != AccountField::ManagerNumber || !self.may_ignore_unknown();
        };
        self.may_provide(column, attribute, origin)
    }

    /// Account fields to which the option `--map` assigns this column of an import file.
    pub fn mapped(&self, column: &str) -> Vec<AccountField<'s>> {
        let of_column = self
            .mappings
            .iter()
            .filter(|mapping| same_column(&mapping.column, column));
        of_column.map(|mapping| mapping.field).collect()
    }

    /// Whether only one column may provide this field, and the option `--map` names that column.
    pub(super) fn is_taken(&self, field: AccountField<'_>) -> bool {
        field.has_one_column() && self.mappings.iter().any(|mapping| mapping.field == field)
    }

    /// Whether the option `--ignore` names this column.
    pub fn ignores(&self, column: &str) -> bool {
        self.ignored
            .iter()
            .any(|ignored| same_column(ignored, column))
    }

    /// Account fields that a column of an import file provides. Empty for a column that is ignored,
    /// `None` for an unknown column. The file counts as an export of Quorid, which may provide the
    /// most fields.
    pub fn fields(&self, column: &str) -> Option<Vec<AccountField<'s>>> {
        self.fields_in(column, Origin::Export)
    }

    /// Like [`Self::fields`], for a file whose origin is known.
    pub(super) fn fields_in(&self, column: &str, origin: Origin) -> Option<Vec<AccountField<'s>>> {
        self.named_fields(column, origin)
            .or_else(|| self.alias_fields(column, origin))
    }

    /// Account fields that users and other systems mean by a column, unless `--map` names another
    /// column for them.
    fn alias_fields(&self, column: &str, origin: Origin) -> Option<Vec<AccountField<'s>>> {
        if let Some(mut fields) = self.preset_fields(column) {
            fields.retain(|field| !self.is_taken(*field));
            return (!fields.is_empty()).then_some(fields);
        }
        let aliased_field = field_for_alias(column);
        let loose = loose_name(column);
        let is_match = |field: &AccountField<'s>| {
            let name = field.name();
            // This column of Google Workspace provides the username besides the email address.
            let is_login = name == "login_name" && same_column(column, GOOGLE_LOGIN);
            let has_name = Some(name) == aliased_field || loose_name(name) == loose || is_login;
            has_name
                && *field != AccountField::Id
                && !self.is_taken(*field)
                && self.may_provide_field(column, *field, origin)
        };
        let mut fields: Vec<_> = AccountField::all(self.schema).filter(is_match).collect();
        // If both a late field and another one match, such as a custom attribute of a similar name,
        // the other one keeps the column that it had before the late field existed.
        if fields.iter().any(|field| !field.is_late()) {
            fields.retain(|field| !field.is_late());
        }
        (!fields.is_empty()).then_some(fields)
    }

    /// Like [`Self::alias_fields`], for a CSV header. If only one column may provide a field, an
    /// alias yields to any column that provides it by name, and to any `earlier` column.
    fn free_alias_fields(
        &self,
        column: &str,
        origin: Origin,
        provided_by_name: &[AccountField<'s>],
        earlier: &[(AccountField<'s>, usize)],
    ) -> Option<Vec<AccountField<'s>>> {
        let is_provided = |field: &AccountField<'s>| {
            provided_by_name.contains(field) || earlier.iter().any(|(other, _)| other == field)
        };
        let mut fields = self.alias_fields(column, origin)?;
        fields.retain(|field| !field.has_one_column() || !is_provided(field));
        (!fields.is_empty()).then_some(fields)
    }

    /// Account fields that the preset assigns to a column. `None` if it does not list the column.
    fn preset_fields(&self, column: &str) -> Option<Vec<AccountField<'s>>> {
        // The last field of a name is the built-in one, even if a custom attribute shares it.
        let field = |name| {
            AccountField::all(self.schema)
                .filter(|field| field.name() == name)
                .last()
        };
        let fields: Vec<_> = self
            .preset
            .as_ref()?
            .fields(column)
            .filter_map(field)
            .collect();
        (!fields.is_empty()).then_some(fields)
    }

    /// Whether `--ignore` or the preset skips a column.
    pub(super) fn skips(&self, column: &str) -> bool {
        self.ignores(column) || self.preset.iter().any(|preset| preset.ignores(column))
    }

    /// Whether nested JSON objects are read, by keys such as `work.title`.
    pub(super) fn reads_nested(&self) -> bool {
        self.preset.is_some()
    }

    /// Returns the account of a row, with a derived username if it needs one. With
    /// `defaults_to_email`, that is the email address even without a template.
    pub(super) fn finish(
        &self,
        row: Row,
        defaults_to_email: bool,
    ) -> Result<ParsedAccount, String> {
        let mut account = row.finish()?;
        if !account.login_name.is_empty() || account.id.is_some() {
            return Ok(account);
        }
        let derived = match &self.conventions.username {
            Some(template) => template.render(&account),
            None if defaults_to_email => Template::email().render(&account),
            None => return Ok(account),
        };
        match derived {
            // `name` is `None` if the row is missing a value that the template needs. `review`
            // recognizes that by `has_derived_name` with an empty `login_name`, and then skips,
            // rejects or warns about the row.
            Ok(name) => {
                account.login_name = name.unwrap_or_default();
                account.has_derived_name = true;
            }
            // The derived name is invalid, but the row can still update an existing user.
            Err(_) if self.can_match(&account) => {}
            Err(why) => return Err(why),
        }
        Ok(account)
    }

    /// Whether a row can find its existing user by employee number. Such a row is kept without a
    /// username, because it may be a termination that a sync must apply.
    fn can_match(&self, account: &ParsedAccount) -> bool {
        self.update && account.value("employee_number").is_some()
    }

    /// Checks that the `fields` of a CSV header suffice to identify an account and to give it a
    /// full name. `has_skipped` says whether an unknown column was ignored.
    fn check_name_columns(
        &self,
        fields: &[(AccountField<'s>, usize)],
        has_skipped: bool,
    ) -> Result<(), String> {
        let has = |name: &str| fields.iter().any(|(field, _)| field.name() == name);
        if !has("login_name") && !has("id") {
            self.check_derivable(has, has_skipped)?;
        }
        // New users would get their username as full name, although an ignored column may have
        // the real one.
        if !self.update
            && !self.ignored_others().is_empty()
            && !FULL_NAME_FIELDS.into_iter().any(has)
        {
            return Err(missing_column("full_name"));
        }
        Ok(())
    }

    /// Checks that a file without usernames has the columns to derive them from. `has` says whether
    /// a column provides a field, and `has_skipped` whether an unknown column was ignored.
    fn check_derivable(&self, has: impl Fn(&str) -> bool, has_skipped: bool) -> Result<(), String> {
        match &self.conventions.username {
            Some(template) => match template
                .attributes()
                .find(|name| !has(name))
                .map(Schema::standard_name)
            {
                Some(name) => Err(format!(
                    "the file has no usernames, and no column for {name} to derive them from; map one with --map \
                     COLUMN={name}, or use a different --username"
                )),
                None => Ok(()),
            },
            None if defaults_to_email(has, has_skipped) => Ok(()),
            None => Err(format!("{}, and {DERIVE}", missing_column("username"))),
        }
    }

    /// Account fields that a column provides by `--map` or by having their name. Empty for a column
    /// that is skipped or that the server manages; `None` leaves the column to `alias_fields`.
    fn named_fields(&self, column: &str, origin: Origin) -> Option<Vec<AccountField<'s>>> {
        let mapped = self.mapped(column);
        if !mapped.is_empty() {
            return Some(mapped);
        }
        if self.skips(column) {
            return Some(Vec::new());
        }
        // The preset's meaning of a column wins over its name, and `alias_fields` applies it.
        if self.preset_fields(column).is_some() {
            return None;
        }
        let is_allowed = |field: &AccountField<'s>| self.update || *field != AccountField::Id;
        let mut fields = AccountField::all(self.schema).filter(is_allowed);
        let named = fields.find(|field| {
            same_column(field.name(), column) && self.may_provide_field(column, *field, origin)
        });
        let mut computed = COMPUTED_COLUMNS
            .iter()
            .chain(&[LAST_LOGIN_DAY, EXPIRING_GROUPS]);
        let is_server_managed = computed.any(|name| same_column(name, column))
            || is_read_only_attribute(self.schema, column);
        match named {
            Some(field) => Some(vec![field]),
            None => is_server_managed.then(Vec::new),
        }
    }
}

impl<'s> ImportLineParser for ImportColumnRules<'s> {
    type Line = ParsedAccount;
    type Draft = Row;
    type Field = AccountField<'s>;
    const LIMIT: ImportLineLengthLimit = ACCOUNT_LINE;
    const ARRAY_KEYS: &'static [&'static str] = &[
        "accounts",
        "data",
        "employees",
        "items",
        "people",
        "records",
        "report_entry",
        "users",
        "value",
        "workers",
    ];
    const SKIPS_TOTALS: bool = true;

    fn knows(&self, column: &str) -> bool {
        self.fields(column).is_some()
    }

    fn limits_logins(field: AccountField<'s>) -> bool {
        [
            "accountExpires",
            "active",
            "disabled",
            "expires",
            "last_day",
            "userAccountControl",
            "valid_from",
        ]
        .contains(&field.name())
    }

    fn is_secret(&self, column: &str) -> bool {
        let fields = self.fields(column).unwrap_or_default();
        let loose = loose_name(column);
        // An ignored column provides no field, so only its name shows what it has.
        AccountField::SECRETS
            .iter()
            .any(|secret| fields.contains(secret) || loose_name(secret.name()) == loose)
    }

    fn stored_field(&self, field: AccountField<'s>) -> AccountField<'s> {
        let name = if field == AccountField::LastDay {
            "expires"
        } else if field == AccountField::ManagerNumber {
            "manager"
        } else {
            return field;
        };
        AccountField::named(self.schema, name).unwrap_or(field)
    }

    fn values_in(field: AccountField<'s>, cell: &str) -> Vec<String> {
        // Remove the mark by which a spreadsheet keeps a cell as text, as in `'=1+1`. Other fields,
        // such as passwords, keep the cell as it is.
        let cell = if matches!(
            field,
            AccountField::Attribute(_)
                | AccountField::Groups
                | AccountField::LastDay
                | AccountField::ManagerNumber
        ) {
            super::values::without_text_mark(cell.trim())
        } else {
            cell
        };
        let separators: &[char] = if field == AccountField::Groups {
            &['\n', ';']
        } else if field.is_single() {
            return vec![cell.to_owned()];
        } else if ["mail", "phone"].contains(&field.name()) && !cell.contains(";ext=") {
            // Users separate these by semicolons, which a valid value has only before the
            // extension of a phone number.
            &['\n', ';']
        } else {
            &['\n']
        };
        split_cell(cell, separators)
    }

    fn put(
        &self,
        row: &mut Row,
        field: AccountField<'s>,
        values: Vec<String>,
    ) -> Result<(), String> {
        self.conventions.put(row, field, values)
    }

    fn finish_line(&self, row: Row, has_name_column: bool) -> Result<ParsedAccount, String> {
        self.finish(row, !has_name_column)
    }

    fn review(
        &self,
        account: &mut ParsedAccount,
        columns: &[(AccountField<'s>, String)],
    ) -> Option<Verdict> {
        // Only a row for which `finish` could not derive a username needs a verdict.
        if !account.has_derived_name || !account.login_name.is_empty() {
            return None;
        }
        account.has_derived_name = false;
        let template = self
            .conventions
            .username
            .clone()
            .unwrap_or_else(Template::email);
        let attribute = template.missing(account)?;
        let column = columns.iter().find(|(field, _)| field.name() == attribute);
        let value = match column {
            Some((_, name)) => format!("the column `{name}`"),
            None if attribute == "mail" => "the email address".to_owned(),
            None => format!("`{attribute}`"),
        };
        let cause = format!("{value} is empty or invalid, so no username can be derived");
        let advice = "fill it in, or skip such rows with --skip-without-username";
        Some(if self.conventions.skips_without_username {
            Verdict::Skip(format!("skipped: {cause}"))
        } else if self.can_match(account) {
            Verdict::Warn(format!("{cause} for a new user; {advice}"))
        } else {
            Verdict::Reject(format!("{cause}; {advice}"))
        })
    }

    fn of_json(&self, text: &[u8]) -> serde_json::Result<Result<ParsedAccount, InvalidImportLine>> {
        json::parse(text).map(|members| json::line(members, self))
    }

    fn of_header(&self, cells: &[String]) -> Result<CsvHeader<AccountField<'s>>, String> {
        let has_column = |column: &str| cells.iter().any(|cell| same_column(cell, column));
        let origin = Origin::detect(has_column);
        let mut maps = self.mappings.iter();
        if let Some(mapping) = maps.find(|mapping| !has_column(&mapping.column)) {
            return Err(format!(
                "the file has no column `{}`, which --map names; its columns are `{}`",
                mapping.column,
                cells.join("`, `")
            ));
        }
        // Assign fields to each column. `fields` pairs them with the column's index.
        let mut fields: Vec<(AccountField<'s>, usize)> = Vec::new();
        let mut unnamed = Vec::new();
        let mut unknown = Vec::new();
        let mut has_skipped = false;
        let provided_by_name: Vec<_> = cells
            .iter()
            .filter_map(|cell| self.named_fields(cell, origin))
            .flatten()
            .collect();
        for (index, cell) in cells.iter().enumerate() {
            if cell.is_empty() && !self.ignores(cell) {
                unnamed.push(index);
                continue;
            }
            let by_alias = || self.free_alias_fields(cell, origin, &provided_by_name, &fields);
            let Some(read_as) = self.named_fields(cell, origin).or_else(by_alias) else {
                if !self.ignores_unknown(cell) {
                    unknown.push(cell.as_str());
                }
                has_skipped = true;
                continue;
            };
            let is_repeated = || cells[..index].iter().any(|other| same_column(other, cell));
            if !self.skips(cell) && is_repeated() {
                return Err(format!("the column `{cell}` appears twice"));
            }
            for field in read_as {
                let mut before = fields.iter();
                if let Some((_, other)) = before.find(|(other, _)| *other == field)
                    && field.has_one_column()
                {
                    return Err(duplicate_field_error(&cells[*other], cell, field));
                }
                fields.push((field, index));
            }
        }
        if !unknown.is_empty() {
            let advice = if has_column("user_id") && has_column("email_verified") {
                AUTH0
            } else {
                ""
            };
            return Err(format!("{advice}{}", unknown_names("column", &unknown)));
        }
        self.check_name_columns(&fields, has_skipped)?;
        let username = fields
            .iter()
            .find(|(field, _)| field.name() == "login_name")
            .map(|(_, index)| *index);
        Ok(CsvHeader {
            count: cells.len(),
            fields,
            unnamed,
            name: username,
        })
    }
}

const FULL_NAME_FIELDS: [&str; 3] = ["real_name", "given_name", "family_name"];
pub(super) const DERIVE: &str = "--username derives usernames, as in --username '{email}'";

/// Whether email addresses serve as the missing usernames. A column that `--ignore-others` has
/// skipped may hold the real ones.
pub(super) fn defaults_to_email(has: impl Fn(&str) -> bool, has_skipped: bool) -> bool {
    !has_skipped && has("mail") && FULL_NAME_FIELDS.into_iter().any(has)
}

const AUTH0: &str =
    "this looks like an Auth0 CSV export, but only Auth0 JSON exports can be imported as is; ";
const HEADER: &str = "the first line must name the columns, as in username,full_name,password; use --map for \
    columns with other names";

/// Maximum number of ignored columns whose names are kept for the report.
const OTHERS_LISTED_MAX: usize = 100;

/// Error message for unknown columns, keys or LDAP attributes. It suggests ignoring a column only
/// if that cannot grant access.
pub(super) fn unknown_names(what: &str, unknown: &[&str]) -> String {
    let names = not_recognised(what, unknown);
    let Some(name) = unknown.iter().find(|column| may_limit_logins(column)) else {
        // The advice has no backticks and no name from the file, because the API hides quoted text
        // for a file with passwords.
        return format!(
            "{names}; map them (--map 'NAME=FIELD', with a field from 'quorid schema list') or ignore them \
             (--ignore, --ignore-others)"
        );
    };
    if may_be_end_date(name) {
        return format!(
            "{names}; `{name}` may mark users who must not log in: add --map '{name}=last_day' if it is the last day \
             of work, or --ignore '{name}' if it is not"
        );
    }
    format!(
        "{names}; `{name}` may mark users who must not log in: add --map '{name}=disabled' if the \
         value `true` blocks a user, --map '{name}=active' if `true` allows login or the values \
         are words such as Suspended, or --map '{name}=expires' if the values are dates; if it \
         means something else, see `quorid import --help`"
    )
}

/// Begins an error message about unknown names, such as "columns not recognized: `a`, `b`".
pub(super) fn not_recognised(what: &str, names: &[&str]) -> String {
    let plural = if names.len() == 1 { "" } else { "s" };
    format!("{what}{plural} not recognized: `{}`", names.join("`, `"))
}

fn missing_column(name: &str) -> String {
    format!("the column `{name}` is missing; {HEADER}")
}

fn duplicate_field_error(one: &str, other: &str, field: AccountField<'_>) -> String {
    let name = Schema::standard_name(field.name());
    format!("both columns `{one}` and `{other}` are read as {name}, which takes only one value")
}

/// Whether two column names of import files are equal, ignoring case and surrounding white space.
fn same_column(one: &str, other: &str) -> bool {
    let folded = |text: &str| text.trim().to_lowercase();
    folded(one) == folded(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn columns(maps: &[&str]) -> Result<ImportColumnRules<'static>, String> {
        let maps = maps.iter().map(|text| mapping(text).expect("a mapping"));
        ImportColumnRules::new(
            Schema::builtin(),
            maps.collect(),
            vec!["floor".to_owned()],
            false,
        )
    }

    fn header(maps: &[&str], text: &str) -> Result<Vec<(&'static str, usize)>, String> {
        let cells: Vec<_> = text.split(',').map(String::from).collect();
        let header = columns(maps)?.of_header(&cells)?;
        let fields = header.fields.iter();
        Ok(fields
            .map(|(field, index)| (field.name(), *index))
            .collect())
    }

    #[test]
    fn columns_are_mapped_ignoring_case() {
        for (maps, text, expected) in [
            (
                &["username = login-name", "Full=real_name", "E=mail=mail"][..],
                "full, UserName ,E=MAIL",
                &[("real_name", 0), ("login_name", 1), ("mail", 2)][..],
            ),
            (
                &["work=mail", "home=mail"],
                "work,login_name,home,Real_Name,Floor",
                &[
                    ("mail", 0),
                    ("login_name", 1),
                    ("mail", 2),
                    ("real_name", 3),
                ],
            ),
            // One column of an import file can provide two account fields. The option `--map` can
            // also assign a column to another field than the one with the column's name.
            (
                &[
                    "login_name=login_name",
                    "login_name=mail",
                    "title=real_name",
                ],
                "login_name,title",
                &[("login_name", 0), ("mail", 0), ("real_name", 1)],
            ),
        ] {
            assert_eq!(header(maps, text).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn an_update_needs_an_id_or_a_username_and_no_full_name() {
        let columns = ImportColumnRules::new(Schema::builtin(), Vec::new(), Vec::new(), true)
            .expect("no options");
        for (text, expected) in [
            ("id,mail", Ok(vec!["id", "mail"])),
            ("login_name,etag,title", Ok(vec!["login_name", "title"])),
            ("mail,title", Err(())),
        ] {
            let cells: Vec<_> = text.split(',').map(String::from).collect();
            let header = columns.of_header(&cells).map_err(drop);
            let names = header.map(|header| {
                header
                    .fields
                    .iter()
                    .map(|(field, _)| field.name())
                    .collect()
            });
            assert_eq!(names, expected, "{text}");
        }
    }

    #[test]
    fn contradictory_column_options_are_refused() {
        for (maps, text, part) in [
            (
                &["E-mail=email"][..],
                "login_name,real_name",
                "no column `E-mail`",
            ),
            (
                &["a=title", "b=title"],
                "login_name,real_name,a,b",
                "`a` and `b` are read as title",
            ),
            (
                &["a=title"],
                "login_name,real_name,title,a",
                "`title` and `a` are read as title",
            ),
            (&["floor=title"], "login_name,floor", "both name"),
            (&["a=real_name"], "a", "`username` is missing"),
            (&["a=id"], "a,login_name,real_name", "only with --update"),
            (
                &["E-mail=e-mail"],
                "E-mail",
                "`e-mail`; valid fields: username, full_name",
            ),
            (&["x=group_name"], "x", "`group_name`"),
            (
                &["accountEnabled=disabled"],
                "accountEnabled",
                "opposite meaning",
            ),
            (
                &["username=login_name"],
                "username,nick name,real_name,city",
                "columns not recognized: `nick name`, `city`;",
            ),
        ] {
            let error = header(maps, text).expect_err(text);
            assert!(error.contains(part), "{text}: {error}");
        }
        for (text, part) in [("mail", "E-mail=email"), ("=mail", "no column")] {
            let error = mapping(text).expect_err(text);
            assert!(error.contains(part), "{text}: {error}");
        }
    }
}
