//! Compares accounts with the lines of an import file.
//!
//! A *line* is the record of one account in the file. A *reference* is an attribute that names
//! another account, such as `manager`. A `row` is the schema's definition of an attribute.

use quorid_api::{
    Account, AccountName, Attribute, AttributeEdit, Password, PasswordChange, UpdateAccount,
};
use quorid_directory::{
    AttributeSyntax, DISABLED, HOLDS, SECOND_FACTORS, Schema, SchemaAttribute, is_true,
};
use quorid_formats::{
    SERVICE,
    account::{POSIX_NUMBER_NAME, ParsedAccount},
};

use crate::{
    model::names::{has_attribute, values},
    reconcile::{Equality, Spec},
};

/// Changes that give an account the values of its line in an import file.
#[derive(Debug, Default)]
pub(super) struct AccountDiff {
    pub(super) login_name: Option<String>,
    pub(super) real_name: Option<String>,
    pub(super) edits: Vec<AttributeEdit>,
    password: PasswordChange,
}

impl AccountDiff {
    /// Compares an account with the line of the import file that updates it. Fields that the line
    /// omits are kept. So is an existing password, because it cannot be compared and the user may
    /// have changed it, and a user who has set up a passkey instead gets no password.
    /// `replaces_password` overrides both.
    pub(super) fn new(schema: &Schema, account: &Account, line: &ParsedAccount) -> Self {
        Self::compare(schema, Equality::Key, account, line, &line.cleared)
    }

    /// Like [`new`](Self::new), but clears `cleared` instead of what the line clears.
    pub(super) fn compare(
        schema: &Schema,
        equality: Equality,
        account: &Account,
        line: &ParsedAccount,
        cleared: &[String],
    ) -> Self {
        let mut spec = Spec::new(schema, equality, &line.attributes);
        spec.cleared = cleared;
        spec.assigns_posix_number = line.assign_posix_number;
        Self {
            login_name: Some(&line.login_name)
                .filter(|name| !name.is_empty() && !is_username(account, name))
                .cloned(),
            real_name: line
                .real_name
                .clone()
                .or_else(|| derived_full_name(account, line, cleared))
                .filter(|name| !is_full_name(account, name)),
            edits: spec.edits(&account.attributes, &account.referenced),
            password: password_change(schema, account, line, cleared),
        }
    }

    /// Drops the edits that would lift a hold or enable the account. A *hold* keeps an account
    /// disabled on behalf of whoever set it. A plain import owns no holds, and its file may be
    /// outdated.
    pub(super) fn preserving_holds(mut self, schema: &Schema, account: &Account) -> Self {
        let disabled = schema.name(DISABLED).name;
        let holds = schema.name(HOLDS).name;
        let is_disabled = values(&account.attributes, &disabled)
            .iter()
            .any(|flag| is_true(flag));
        if !is_disabled {
            return self;
        }
        let stored = values(&account.attributes, &holds);
        self.edits.retain_mut(|edit| {
            // Turn an edit of the holds into one that only adds the new ones.
            if edit.attribute == holds {
                edit.values.retain(|hold| !stored.contains(hold));
                *edit = AttributeEdit::add(&holds, edit.values.clone());
                return !edit.values.is_empty();
            }
            // Drop an edit of `disabled`, unless its value is invalid: the server must reject that.
            let is_invalid = |flag: &String| AttributeSyntax::Flag.parse(flag).is_err();
            edit.attribute != disabled || edit.values.iter().any(is_invalid)
        });
        self
    }

    /// Names of the account's fields that the import changes. Empty if the account has all values
    /// of its line already.
    pub(super) fn fields(&self) -> Vec<String> {
        let named = |name: &str, changes: bool| changes.then(|| name.to_owned());
        let edited = self.edits.iter().map(|edit| edit.attribute.clone());
        named("login_name", self.login_name.is_some())
            .into_iter()
            .chain(named("real_name", self.real_name.is_some()))
            .chain(edited)
            .chain(named("password", self.password != PasswordChange::Keep))
            .collect()
    }

    /// Request that changes the account. It fails if the account was changed after it was read.
    pub(super) fn change(self, account: &Account) -> UpdateAccount {
        UpdateAccount {
            etag: Some(account.etag.clone()),
            login_name: self.login_name,
            real_name: self.real_name,
            edits: self.edits,
            password: self.password,
            ..UpdateAccount::of(AccountName::Login(account.login_name.clone()))
        }
    }
}

/// What a line does to an account's password. See [`AccountDiff::new`] for the reasons.
fn password_change(
    schema: &Schema,
    account: &Account,
    line: &ParsedAccount,
    cleared: &[String],
) -> PasswordChange {
    let has_credentials = account.has_password || has_factor(schema, account);
    if has_credentials && !line.replaces_password {
        PasswordChange::Keep
    } else if let Some(password) = &line.password {
        PasswordChange::Set(Password::from(password.as_str()))
    } else if let Some(hash) = &line.password_hash {
        PasswordChange::SetHash(Password::from(hash.as_str()))
    } else if account.has_password && cleared.iter().any(|name| name == "password") {
        PasswordChange::Remove
    } else {
        PasswordChange::Keep
    }
}

/// Whether an existing account has the full name, the kind and the attributes that the line of the
/// import file would give to a new account. References, which an import sets last, may be missing.
pub(super) fn matches_new_account(
    schema: &Schema,
    account: &Account,
    line: &ParsedAccount,
) -> bool {
    line.is_new_service() == (account.kind == SERVICE)
        && is_username(account, &line.login_name)
        && is_full_name(account, &line.new_full_name())
        && line.attributes.iter().all(|requested| {
            account_has(schema, account, requested)
                || is_missing_reference(schema, account, requested)
        })
        && (!line.assign_posix_number || has_posix_number(account))
}

pub(super) fn has_factor(schema: &Schema, account: &Account) -> bool {
    has_attribute(&account.attributes, &schema.name(SECOND_FACTORS).name)
}

pub(super) fn is_reference(schema: &Schema, attribute: &Attribute) -> bool {
    let row = schema.by_name(&attribute.name);
    row.is_ok_and(|row| row.syntax == AttributeSyntax::Reference)
}

/// Whether an attribute of a line is a reference, and the account has no value of it.
pub(super) fn is_missing_reference(
    schema: &Schema,
    account: &Account,
    requested: &Attribute,
) -> bool {
    is_reference(schema, requested) && !has_attribute(&account.attributes, &requested.name)
}

/// The new full name, built from the line's given and family name. `None` unless the account's
/// current full name was built the same way.
fn derived_full_name(
    account: &Account,
    line: &ParsedAccount,
    cleared: &[String],
) -> Option<String> {
    const PARTS: [&str; 2] = ["given_name", "family_name"];
    let stored = |name| values(&account.attributes, name).first();
    let join = |parts: [Option<&String>; 2]| {
        let parts: Vec<_> = parts.into_iter().flatten().map(String::as_str).collect();
        (!parts.is_empty()).then(|| parts.join(" "))
    };
    if !is_full_name(account, &join(PARTS.map(stored))?) {
        return None;
    }
    // Take each part from the line, or else from the account unless the line clears it. If no part
    // is left, the username is the full name.
    let new_parts = PARTS.map(|name| match values(&line.attributes, name).first() {
        None if cleared.iter().any(|cleared| cleared == name) => None,
        stated => stated.or(stored(name)),
    });
    join(new_parts).or_else(|| Some(line.login_name.clone()).filter(|name| !name.is_empty()))
}

fn has_posix_number(account: &Account) -> bool {
    has_attribute(&account.attributes, POSIX_NUMBER_NAME)
}

fn is_username(account: &Account, name: &str) -> bool {
    equals_normalized(AttributeSyntax::LoginName, name, &account.login_name)
}

pub(super) fn is_full_name(account: &Account, name: &str) -> bool {
    if name.is_empty() {
        return account.real_name.is_empty();
    }
    equals_normalized(AttributeSyntax::RealName, name, &account.real_name)
}

/// Whether a text of the import file, in its normal form, equals the stored value of the account.
fn equals_normalized(syntax: AttributeSyntax, text: &str, stored: &str) -> bool {
    let value = syntax.parse(text);
    value.is_ok_and(|value| value.as_text() == Some(stored))
}

/// Whether an account has the requested values of an attribute, in any order and spelling.
pub(super) fn account_has(schema: &Schema, account: &Account, requested: &Attribute) -> bool {
    let stored = values(&account.attributes, &requested.name);
    Equality::Key.holds(schema, requested, stored, &account.referenced)
}

/// The key under which all spellings of a value are equal. `None` if the value is invalid.
pub(super) fn value_key(row: &SchemaAttribute, text: &str) -> Option<Vec<u8>> {
    Some(row.syntax.folded_key(&row.syntax.parse(text).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_replaced_only_where_the_line_says_so() {
        for (has_password, replaces_password, changes) in [
            (false, false, true),
            (true, false, false),
            (true, true, true),
        ] {
            let account = Account {
                has_password,
                ..Account::default()
            };
            let line = ParsedAccount {
                password_hash: Some("$6$".to_owned()),
                replaces_password,
                ..ParsedAccount::default()
            };
            let fields = AccountDiff::new(Schema::builtin(), &account, &line).fields();
            assert_eq!(fields.contains(&"password".to_owned()), changes);
        }
    }

    #[test]
    fn a_user_with_only_a_passkey_gets_no_password() {
        let account = Account {
            has_password: false,
            attributes: vec![Attribute {
                name: "second_factors".to_owned(),
                values: vec!["passkey".to_owned()],
            }],
            ..Account::default()
        };
        let line = ParsedAccount {
            password: Some("from the old file".to_owned()),
            ..ParsedAccount::default()
        };
        let fields = AccountDiff::new(Schema::builtin(), &account, &line).fields();
        assert_eq!(fields, [""; 0]);
    }
}
