//! The columns of the lists of accounts and groups: their texts, and the keys by which they sort.

use quorid_directory::{
    AttributeNumber, DEPARTMENT, DESCRIPTION, DISABLED, DirectoryObject, MAIL, OPENS_APP,
    REAL_NAME, ROLE, Role, SECOND_FACTORS, has_credential, has_second_factor,
};
use quorid_languages::Language;
use quorid_service::{Reader, ServiceError};
use strum::IntoStaticStr;
use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};

use super::ListKind;
use crate::{
    console::{apps, model::fields::role_labels, visit::Visit},
    html::page::{Badge, HtmlTableCell, Tone, day, non_empty, shortened},
};

/// Maximum length of a text in a list, and of a sort key, in characters.
const CHARS_MAX: usize = 100;
/// Maximum number of values in a cell of a list.
const VALUES_MAX: usize = 4;
/// Maximum number of members that a list counts for a group.
const MEMBERS_MAX: usize = 1_000;

/// Column of a list of accounts or groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ListColumn {
    Username,
    FullName,
    Email,
    Department,
    State,
    Mfa,
    LastLogin,
    GroupName,
    Description,
    Members,
    Apps,
    Roles,
}

impl ListColumn {
    const ACCOUNT_COLUMNS: [Self; 7] = [
        Self::Username,
        Self::FullName,
        Self::Email,
        Self::Department,
        Self::State,
        Self::Mfa,
        Self::LastLogin,
    ];
    const GROUP_COLUMNS: [Self; 5] = [
        Self::GroupName,
        Self::Description,
        Self::Members,
        Self::Apps,
        Self::Roles,
    ];

    /// The columns of a list whose values the visitor may see.
    pub(super) fn visible(
        visit: &Visit,
        reader: &Reader,
        kind: ListKind,
    ) -> Result<Vec<Self>, ServiceError> {
        if kind == ListKind::Groups {
            let is_visible =
                |column: &Self| visit.is_staff() || !matches!(column, Self::Members | Self::Apps);
            return Ok(Self::GROUP_COLUMNS.into_iter().filter(is_visible).collect());
        }
        let has_any_role = Role::ALL.into_iter().any(|role| visit.has(role));
        // `shows_of_users` tells whether the visitor may see an attribute of all users.
        let is_visible = |column: &Self| match (column, column.attribute()) {
            (Self::FullName | Self::Department | Self::Mfa, _) if kind != ListKind::Users => false,
            (_, Some(attribute)) => reader.shows_of_users(attribute),
            (Self::LastLogin, _) => has_any_role,
            (Self::State, _) => reader.shows_of_users(DISABLED),
            (Self::Mfa, _) => reader.shows_of_users(SECOND_FACTORS),
            _ => true,
        };
        Ok(Self::ACCOUNT_COLUMNS
            .into_iter()
            .filter(is_visible)
            .collect())
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        Self::ACCOUNT_COLUMNS
            .into_iter()
            .chain(Self::GROUP_COLUMNS)
            .find(|column| column.as_str() == text && column.is_sortable())
    }

    /// Members and apps are not sortable, because they need additional reads for each row.
    pub(super) fn is_sortable(self) -> bool {
        !matches!(self, Self::Members | Self::Apps)
    }

    /// Value of the parameter `sort`.
    pub(super) fn as_str(self) -> &'static str {
        let (parameter, _) = self.parameter_and_message();
        parameter
    }

    pub(super) fn heading(self, language: Language) -> &'static str {
        let (_, message_id) = self.parameter_and_message();
        language.text(message_id)
    }

    fn parameter_and_message(self) -> (&'static str, &'static str) {
        match self {
            Self::Username => ("login_name", "profile-login-name"),
            Self::FullName => ("real_name", "desk-name"),
            Self::Email => ("mail", "desk-mail"),
            Self::Department => ("department", "profile-department"),
            Self::State => ("state", "desk-state"),
            Self::Mfa => ("mfa", "desk-mfa"),
            Self::Members => ("members", "desk-members"),
            Self::Apps => ("apps", "frame-applications"),
            Self::LastLogin => ("last_login", "desk-last-login"),
            Self::GroupName => ("group_name", "desk-name"),
            Self::Description => ("description", "profile-description"),
            Self::Roles => ("role", "desk-roles"),
        }
    }

    /// The attribute whose values the column lists. `None` for names and for computed columns.
    fn attribute(self) -> Option<AttributeNumber> {
        match self {
            Self::FullName => Some(REAL_NAME),
            Self::Email => Some(MAIL),
            Self::Department => Some(DEPARTMENT),
            Self::Description => Some(DESCRIPTION),
            Self::Roles => Some(ROLE),
            Self::Username
            | Self::GroupName
            | Self::State
            | Self::Mfa
            | Self::LastLogin
            | Self::Members
            | Self::Apps => None,
        }
    }

    pub(super) fn cell(
        self,
        language: Language,
        reader: &Reader,
        object: &DirectoryObject,
    ) -> Result<HtmlTableCell, ServiceError> {
        Ok(match (self, AccountState::for_account(reader, object)) {
            (Self::State, Some(state)) => HtmlTableCell::badge(state.badge(language)),
            (Self::Mfa, _) if has_second_factor(object) => {
                HtmlTableCell::badge(Tone::Good.badge(language.text("desk-on")))
            }
            (Self::Roles, _) => HtmlTableCell::lines(role_labels(language, object)),
            _ => HtmlTableCell {
                is_clipped: self == Self::Email,
                ..HtmlTableCell::lines(self.lines(reader, object)?)
            },
        })
    }

    /// The texts of an object's cell in this column. The first is also the sort key, so they are in
    /// English; `cell` translates those that need it.
    fn lines(self, reader: &Reader, object: &DirectoryObject) -> Result<Vec<String>, ServiceError> {
        Ok(match (self, self.attribute()) {
            (_, Some(attribute)) => {
                let values = object.values(attribute).iter().take(VALUES_MAX);
                values
                    .map(|value| shortened(&value.to_string(), CHARS_MAX))
                    .collect()
            }
            (Self::State, _) => AccountState::for_account(reader, object)
                .map(|state| state.label(Language::ENGLISH).to_owned())
                .into_iter()
                .collect(),
            (Self::LastLogin, _) => reader
                .last_login(&object.id)?
                .map(day)
                .into_iter()
                .collect(),
            (Self::Mfa, _) => has_second_factor(object)
                .then(|| "on".to_owned())
                .into_iter()
                .collect(),
            (Self::Members, _) => {
                let step = reader.members_step(&object.id, None, MEMBERS_MAX)?;
                let more = if step.next.is_some() { "+" } else { "" };
                vec![format!("{}{more}", step.members.len())]
            }
            (Self::Apps, _) => non_empty(app_names(reader, object)?).into_iter().collect(),
            // `Username` and `GroupName`
            _ => vec![object.name().to_owned()],
        })
    }

    /// The text by which an object is sorted. Objects with the same value are in the order of their
    /// names. Case and accents make no difference, except in usernames, which are in the order of
    /// their index.
    pub(super) fn key(
        self,
        reader: &Reader,
        object: &DirectoryObject,
    ) -> Result<String, ServiceError> {
        if self == Self::Username {
            return Ok(object.name().to_ascii_lowercase());
        }
        let mut key = match self.lines(reader, object)?.into_iter().next() {
            Some(first) => first,
            // A missing last login sorts first, as the oldest. Other empty cells sort last.
            None if self == Self::LastLogin => String::new(),
            None => char::MAX.to_string(),
        };
        // The name breaks ties. With two spaces before it, `Ann` sorts before `Ann Lee` whatever
        // the names are.
        key.extend(["  ", object.name()]);
        if key.is_ascii() {
            key.make_ascii_lowercase();
            return Ok(key);
        }
        // Decomposition splits a letter from its accents, which are then dropped.
        let letters = key.nfkd().filter(|c| !is_combining_mark(*c));
        Ok(letters.flat_map(char::to_lowercase).collect())
    }
}

/// Lists the first apps to which a group gives access, on one line.
fn app_names(reader: &Reader, group: &DirectoryObject) -> Result<String, ServiceError> {
    let ids = group.values(OPENS_APP);
    let mut names = Vec::new();
    for value in ids {
        if names.len() >= VALUES_MAX {
            break;
        }
        if let Ok(id) = value.to_string().parse()
            && let Some(app) = reader.object(&id)?
        {
            names.push(apps::display_name(&app).to_owned());
        }
    }
    let mut line = names.join(", ");
    if ids.len() > VALUES_MAX {
        line += ", \u{2026}";
    }
    Ok(line)
}

/// Whether an account can log in, and if not, why.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum AccountState {
    Active,
    Disabled,
    #[strum(serialize = "expired")]
    OutsideValidity,
    Locked,
    #[strum(serialize = "no-password")]
    WithoutPassword,
}

impl AccountState {
    pub(super) const ALL: [Self; 5] = [
        Self::Active,
        Self::Disabled,
        Self::OutsideValidity,
        Self::Locked,
        Self::WithoutPassword,
    ];

    /// The state of an account. `None` for a group, and if the visitor may not see it.
    pub(crate) fn for_account(reader: &Reader, object: &DirectoryObject) -> Option<Self> {
        let is_visible = object.kind.is_account() && reader.shows(object, DISABLED);
        is_visible.then(|| {
            if object.is_set(DISABLED) {
                Self::Disabled
            } else if !reader.may_log_in(object) {
                Self::OutsideValidity
            } else if object.is_locked(reader.now()) {
                Self::Locked
            } else if has_credential(object) {
                Self::Active
            } else {
                Self::WithoutPassword
            }
        })
    }

    pub(crate) fn badge(self, language: Language) -> Badge {
        let tone = match self {
            Self::Active => Tone::Good,
            Self::WithoutPassword => Tone::Plain,
            Self::Locked => Tone::Warning,
            Self::Disabled | Self::OutsideValidity => Tone::Bad,
        };
        tone.badge(self.label(language))
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|state| state.as_str() == text)
    }

    /// Value of the parameter `state`.
    pub(super) fn as_str(self) -> &'static str {
        self.into()
    }

    pub(crate) fn label(self, language: Language) -> &'static str {
        language.text(match self {
            Self::Active => "desk-active",
            Self::Disabled => "desk-disabled",
            Self::OutsideValidity => "desk-outside-validity",
            Self::Locked => "desk-locked",
            Self::WithoutPassword => "desk-without-password",
        })
    }
}
