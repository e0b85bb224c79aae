//! Names that users and other systems give to the columns of files with accounts.
//!
//! Known names map to account fields. For unknown ones, heuristics tell whether the column may say
//! who must not log in, so that an import does not silently ignore it.

/// Names of columns in the exports of Active Directory, Entra ID, Google Workspace, Keycloak and
/// others, by the field that they provide. They are written as [`loose_name`] returns them.
const ALIASES: [(&str, &[&str]); 13] = [
    (
        "login_name",
        &[
            "username",
            "samaccountname",
            "userprincipalname",
            "user.login",
        ],
    ),
    ("real_name", &["displayname", "fullname"]),
    ("given_name", &["firstname", "user.firstname"]),
    ("family_name", &["lastname", "surname", "user.lastname"]),
    ("mail", &["email", "emailaddress", "user.email"]),
    ("phone", &["telephonenumber", "workphone", "officephone"]),
    ("title", &["jobtitle", "employeetitle"]),
    ("employee_number", &["employeeid"]),
    ("manager", &["manageremail"]),
    (
        "disabled",
        &[
            "suspended",
            "issuspended",
            "inactive",
            "archived",
            "blocked",
            "banned",
            "isdisabled",
            "accountdisabled",
            "logindisabled",
            "blockcredential",
            "blocksignin(yes/no)",
            "signinblocked",
            "nsaccountlock",
            "dspwpaccountdisabled",
            "msdsuseraccountdisabled",
            "gesperrt",
            "deaktiviert",
        ],
    ),
    (
        "active",
        &[
            "enabled",
            "accountenabled",
            "isactive",
            "status",
            "accountstatus",
            "newstatus",
            "isenabled",
            "enableduser",
            "userenabled",
            "userstatus",
            "user.status",
            "accountstate",
            "inetuserstatus",
            "zimbraaccountstatus",
            "aktiv",
            "actif",
            "activo",
            "ativo",
        ],
    ),
    ("expires", &["accountexpirationdate"]),
    (
        "last_day",
        &[
            "lastdayofwork",
            "lastworkingday",
            "terminationdate",
            "exitdate",
            "austrittsdatum",
            "letzterarbeitstag",
        ],
    ),
];

/// Column of Google Workspace with the address that is also the username.
pub(super) const GOOGLE_LOGIN: &str = "Email Address [Required]";

/// Substrings of column names that suggest a status that blocks logins.
const STATUS_PARTS: [&str; 13] = [
    "accountcontrol",
    "activat",
    "active",
    "archiv",
    "delet",
    "deprovision",
    "disabl",
    "enabl",
    "expir",
    "lock",
    "status",
    "suspend",
    "terminat",
];

/// Columns of well-known exports that contain one of [`STATUS_PARTS`], but do not affect logins.
const HARMLESS: [&str; 7] = [
    "directorysyncenabled",
    "dirsyncenabled",
    "disableablecredentialtypes",
    "onpremisessyncenabled",
    "passwordneverexpires",
    "statuschanged",
    "suspensionreason",
];

/// Whole words in the names of columns that may hold the end of an employment.
const END_WORDS: [&str; 7] = ["end", "ended", "ends", "exit", "leaver", "leaving", "until"];
/// Substrings of the names of such columns, as [`loose_name`] returns them.
const END_PARTS: [&str; 30] = [
    "austritt",
    "befristet",
    "contractend",
    "datedefin",
    "datedesortie",
    "dateleft",
    "departure",
    "einddatum",
    "enddate",
    "enddatum",
    "fechadebaja",
    "fechadefin",
    "findecontrat",
    "gültigbis",
    "kündigungsdatum",
    "lastday",
    "lastwork",
    "leavedate",
    "leavingdate",
    "letzterarbeitstag",
    "offboard",
    "resignation",
    "retirementdate",
    "separation",
    "termdate",
    "uitdienst",
    "validthr",
    "validtill",
    "validto",
    "vertragsende",
];
/// Substrings that show that such a column is not an end date after all.
const NOT_END_PARTS: [&str; 8] = [
    "backend",
    "enduser",
    "frontend",
    "grund",
    "probation",
    "probezeit",
    "reason",
    "type",
];

/// Converts a column's name to lower case, without spaces, hyphens and underscores: `Login Name`
/// equals `login_name`.
pub(super) fn loose_name(name: &str) -> String {
    let kept = name
        .chars()
        .filter(|c| !c.is_whitespace() && !"-_".contains(*c));
    kept.flat_map(char::to_lowercase).collect()
}

/// Returns the name of the field that other systems mean by a column. A remark such as `[READ
/// ONLY]` is ignored.
pub(super) fn field_for_alias(column: &str) -> Option<&'static str> {
    let name = loose_name(column.split('[').next().unwrap_or_default());
    let found = ALIASES
        .iter()
        .find(|(_, names)| names.contains(&name.as_str()));
    found.map(|(field, _)| *field)
}

/// Whether the name of a column suggests that it says who must not log in. Ignoring such a column
/// could let in users who have left.
pub fn may_limit_logins(column: &str) -> bool {
    may_be_status(column) || may_be_end_date(column)
}

/// Whether the name of a column suggests the day on which a user leaves.
pub(super) fn may_be_end_date(column: &str) -> bool {
    let name = loose_name(column);
    let has_part = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
    let has_word = || {
        words(column)
            .split(' ')
            .any(|word| END_WORDS.contains(&word))
    };
    let is_end = field_for_alias(column) == Some("last_day") || has_part(&END_PARTS) || has_word();
    is_end && !has_part(&NOT_END_PARTS)
}

/// A column's name in lower case, with spaces between its words, also those in camel case.
fn words(column: &str) -> String {
    let mut words = String::new();
    let mut previous = ' ';
    for c in column.chars() {
        if !c.is_alphabetic() || (c.is_uppercase() && previous.is_lowercase()) {
            words.push(' ');
        }
        words.extend(c.to_lowercase().filter(|c| c.is_alphabetic()));
        previous = c;
    }
    words
}

/// Whether the name of a column suggests a status, a lock or an expiry.
pub(super) fn may_be_status(column: &str) -> bool {
    let name = loose_name(column);
    let has_status_part = STATUS_PARTS.iter().any(|part| name.contains(part));
    matches!(field_for_alias(column), Some("active" | "disabled"))
        || (has_status_part && !HARMLESS.contains(&name.as_str()))
}
