//! Built-in attributes that need care in files: names that other systems use for other things, and
//! the column order of exports.

use quorid_directory::{AttributeNumber, SchemaAttribute};

/// Last built-in attribute whose column has a fixed position in a CSV export.
const LAST_IN_PLACE: AttributeNumber = AttributeNumber(73);
/// Built-in attributes whose names may mean something else in HR and directory exports.
const AMBIGUOUS: [&str; 14] = [
    "claim",
    "group_path",
    "holds",
    "login_alias",
    "managed_by",
    "member_rule",
    "open_to",
    "owned_by",
    "owned_by_group",
    "password_source",
    "review_period",
    "source_id",
    "subject",
    "workload",
];

/// Author of an import file, as far as its columns or keys tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// `quorid export` or `quorid group export`.
    Export,
    Other,
}

impl Origin {
    /// Recognises an export by names that every version writes, and that other programs do not combine.
    pub(crate) fn detect(has_column: impl Fn(&str) -> bool) -> Self {
        let has_accounts = has_column("has_password") && has_column("etag");
        let has_groups = has_column("member_groups") && has_column("id");
        if has_accounts || has_groups {
            Self::Export
        } else {
            Self::Other
        }
    }
}

/// Whether a column of this attribute's name may mean something else. `--ignore-others` skips it.
pub(crate) fn is_ambiguous(attribute: &SchemaAttribute) -> bool {
    !attribute.number.is_site_attribute() && AMBIGUOUS.contains(&&*attribute.name)
}

/// Whether the attribute's column follows all others in a CSV export, so that these keep their positions.
pub fn is_appended(attribute: &SchemaAttribute) -> bool {
    attribute.number > LAST_IN_PLACE && !attribute.number.is_site_attribute()
}
