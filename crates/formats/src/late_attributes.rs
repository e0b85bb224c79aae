//! Rules that keep a new built-in attribute from changing the meaning of existing files and
//! scripts.
//!
//! A built-in attribute is *late* if it was added after version 0.2.0. That version skipped a
//! column of the same name under `--ignore-others`, so existing files may use the name for
//! something else.

use quorid_directory::{
    AttributeNumber, CLAIM, FORMER_SUBJECT, MANAGED_BY, SUBJECT, SchemaAttribute, WORKLOAD,
};

/// Last built-in attribute of version 0.2.0, which introduced `--ignore-others`.
const LAST_ALWAYS_READ: AttributeNumber = AttributeNumber(38);
/// Last built-in attribute of version 0.3.0, whose exports fix the positions of columns.
const LAST_IN_PLACE: AttributeNumber = AttributeNumber(73);
/// Attributes of version 0.3.0 whose names mean something else in HR and directory exports.
const COMMON_WORDS: [AttributeNumber; 4] = [CLAIM, MANAGED_BY, SUBJECT, WORKLOAD];

/// Author of an import file, as far as its columns or keys tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// `quorid export` or `quorid group export`.
    Export,
    Other,
}

impl Origin {
    /// Recognises an export by names that every version writes, and that other systems do not
    /// combine.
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

/// Whether the attribute is late. `former_subject` is exempt, because it exists only for imports.
pub(crate) fn is_late(attribute: &SchemaAttribute) -> bool {
    let number = attribute.number;
    number > LAST_ALWAYS_READ && number != FORMER_SUBJECT && !number.is_custom()
}

/// Whether `--ignore-others` skips the attribute's column. Scripts for 0.2.0 rely on skipping the
/// common words, and scripts for 0.3.0 on reading that version's other attributes.
pub(crate) fn is_skipped(attribute: &SchemaAttribute) -> bool {
    is_appended(attribute) || COMMON_WORDS.contains(&attribute.number)
}

/// Whether the attribute's column follows all others in a CSV export, so that these keep their
/// positions.
pub fn is_appended(attribute: &SchemaAttribute) -> bool {
    attribute.number > LAST_IN_PLACE && !attribute.number.is_custom()
}
