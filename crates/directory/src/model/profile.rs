//! Normalises names by PRECIS (RFC 8264), the standard for comparing Unicode identifiers. Usernames
//! follow its profile UsernameCaseMapped (RFC 8265), and full names its profile Nickname
//! (RFC 8266). To *enforce* a profile means to map a text to its normal form, or to reject it.
//!
//! The crate `precis-profiles` provides the steps. This module runs them one by one, in order to
//! correct these cases:
//!
//! - Greek: the crate maps every capital sigma to σ, so ΣΟΦΟΣ and σοφος would be two names. Here, a
//!   sigma becomes ς at the end of a word.
//! - Cherokee: the crate maps capital letters to small ones that its tables (Unicode 6.3) do not
//!   have. Here, names keep the capital letters, as in Unicode's case folding.
//! - The crate checks a name before it maps its case. It would reject `L·L` but allow `l·l`, and
//!   reject the Kelvin sign but allow `k`. Here, the mapped name is checked.
//! - The crate's bidi rule rejects vocalised Hebrew and Arabic, because a vowel mark ends the name.
//!   Here, such marks are ignored, as RFC 5893 requires.
//! - The crate rejects Hangul in separate letters, as macOS writes it in file names. Here, the
//!   letters are composed first.
//! - The crate does not repeat UsernameCaseMapped until the result is stable (RFC 8264, section 7).
//!   Here, it is repeated.
//! - The profile Nickname has Unicode form KC, which turns `Mª` into `Ma`. Full names are only
//!   shown, so they get form C.

use std::borrow::Cow;

use precis_core::profile::{PrecisFastInvocation, Rules};
use precis_core::{
    CodepointInfo, DerivedPropertyValue, Error, FreeformClass, IdentifierClass, StringClass,
    UnexpectedError,
};
use precis_profiles::{Nickname, UsernameCaseMapped};
use unicode_normalization::UnicodeNormalization as _;
use uuid::Uuid;

use crate::model::{
    invalid_name::{CharacterError, InvalidNameReason, NameKind},
    name::Username,
};

/// Marker in the names of the guests of Microsoft Entra ID:
/// `ana_example.com#EXT#@example.onmicrosoft.com`.
const GUEST_MARKER: &str = "#ext#";
/// Stands for [`GUEST_MARKER`], whose `#` is reserved, while the rest of a name is checked.
const GUEST_PLACEHOLDER: &str = "_ext_";

/// Normalises a username.
pub(crate) fn username(text: &str) -> Result<String, InvalidNameReason> {
    const KIND: NameKind = NameKind::Login;
    within_input_bounds(KIND, text)?;
    let with_placeholder = replace_before_domain(text, GUEST_MARKER, GUEST_PLACEHOLDER);
    let text = with_placeholder.as_deref().unwrap_or(text);
    let mut normalized = match ascii_username(text) {
        Some(normalized) => normalized,
        None => until_stable(text, enforce_username)?
            .ok_or(InvalidNameReason::Unstable { kind: KIND })?,
    };
    if with_placeholder.is_some() {
        normalized = replace_before_domain(&normalized, GUEST_PLACEHOLDER, GUEST_MARKER)
            .ok_or(InvalidNameReason::Unstable { kind: KIND })?;
    }
    within_bounds(KIND, &normalized)?;
    // Requests name an account by its username or its id, so the two must not look alike.
    if Uuid::try_parse(&normalized).is_ok() {
        return Err(InvalidNameReason::ObjectId);
    }
    Ok(normalized)
}

/// Replaces `old` by `new` directly before the last `@` of a name. `None` if `old` is not there (in
/// upper or lower case), or if nothing precedes it.
fn replace_before_domain(name: &str, old: &str, new: &str) -> Option<String> {
    let (local, domain) = name.rsplit_once('@')?;
    let (stem, end) = local.split_at_checked(local.len().checked_sub(old.len())?)?;
    (end.eq_ignore_ascii_case(old) && !stem.is_empty()).then(|| format!("{stem}{new}@{domain}"))
}

/// Normalises a full name.
pub(crate) fn full_name(text: &str) -> Result<String, InvalidNameReason> {
    const KIND: NameKind = NameKind::Real;
    within_input_bounds(KIND, text)?;
    let normalized = match ascii_full_name(text) {
        Some(normalized) => normalized,
        None => until_stable(text, enforce_full_name)?
            .ok_or(InvalidNameReason::Unstable { kind: KIND })?,
    };
    within_bounds(KIND, &normalized)?;
    Ok(normalized)
}

/// Checks the length of a normalised name.
pub(crate) fn within_bounds(kind: NameKind, normalized: &str) -> Result<(), InvalidNameReason> {
    if normalized.is_empty() {
        return Err(InvalidNameReason::Empty { kind });
    }
    let chars = normalized.chars().count();
    if chars > kind.chars_max() {
        return Err(InvalidNameReason::TooLong { kind, chars });
    }
    Ok(())
}

/// Checks the length of a name before it is normalised, because normalising a long text would be
/// slow.
fn within_input_bounds(kind: NameKind, text: &str) -> Result<(), InvalidNameReason> {
    if text.len() > kind.input_bytes_max() {
        let bytes = text.len();
        return Err(InvalidNameReason::Oversized { kind, bytes });
    }
    Ok(())
}

/// Applies a PRECIS profile repeatedly until the text no longer changes, at most four times (RFC
/// 8264, section 7). Returns `None` if the fourth result still differs.
pub(crate) fn until_stable<E>(
    text: &str,
    apply: impl Fn(&str) -> Result<String, E>,
) -> Result<Option<String>, E> {
    let mut before = apply(text)?;
    for _ in 0..3 {
        let after = apply(&before)?;
        if after == before {
            return Ok(Some(after));
        }
        before = after;
    }
    Ok(None)
}

/// Normalises usernames of visible ASCII only. A fast path with the same result as
/// [`enforce_username`].
fn ascii_username(text: &str) -> Option<String> {
    let plain = |byte: u8| byte.is_ascii_graphic() && !is_reserved(char::from(byte));
    (!text.is_empty() && text.bytes().all(plain)).then(|| text.to_ascii_lowercase())
}

/// Normalises full names of ASCII words with single spaces between them. A fast path with the same
/// result as [`enforce_full_name`].
fn ascii_full_name(text: &str) -> Option<String> {
    let word = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_graphic());
    text.split(' ').all(word).then(|| text.to_owned())
}

fn is_reserved(character: char) -> bool {
    Username::RESERVED.contains(character)
}

fn enforce_username(text: &str) -> Result<String, InvalidNameReason> {
    const KIND: NameKind = NameKind::Login;
    let profile = UsernameCaseMapped::new();
    let class = IdentifierClass::default();

    let composed = compose_hangul(text);
    let width_mapped = profile
        .width_mapping_rule(composed.as_ref())
        .map_err(|error| to_name_error(KIND, &composed, error))?;
    if width_mapped.is_empty() {
        return Err(InvalidNameReason::Empty { kind: KIND });
    }
    check_unreserved(&width_mapped)?;
    let lower = lower_case(&width_mapped);
    if let Err(error) = class.allows(&lower) {
        // If the name is invalid before the case mapping too, the error names the original
        // character, not its lower case.
        class
            .allows(&width_mapped)
            .map_err(|error| to_name_error(KIND, &width_mapped, error))?;
        return Err(to_name_error(KIND, &lower, error));
    }
    let normalized = profile
        .normalization_rule(lower.as_str())
        .map_err(|error| to_name_error(KIND, &lower, error))?;
    if !satisfies_bidi_rule(&profile, &normalized) {
        return Err(InvalidNameReason::Direction { kind: KIND });
    }
    Ok(normalized.into_owned())
}

/// Rejects a username that has one of [`Username::RESERVED`].
fn check_unreserved(name: &str) -> Result<(), InvalidNameReason> {
    match name.chars().enumerate().find(|(_, c)| is_reserved(*c)) {
        None => Ok(()),
        Some((index, reserved)) => Err(InvalidNameReason::Character {
            kind: NameKind::Login,
            code_point: reserved.into(),
            position: index + 1,
            fault: CharacterError::Reserved,
        }),
    }
}

fn enforce_full_name(text: &str) -> Result<String, InvalidNameReason> {
    const KIND: NameKind = NameKind::Real;
    let composed = compose_hangul(text);
    // `prepare` checks the characters. The additional mapping trims the name, and leaves a single
    // ASCII space between its words.
    let prepared = Nickname::prepare(composed.as_ref());
    match prepared.and_then(|text| Nickname::new().additional_mapping_rule(text)) {
        Ok(spaced) if !spaced.is_empty() => Ok(spaced.nfc().collect()),
        Ok(_) | Err(Error::Invalid) => Err(InvalidNameReason::Empty { kind: KIND }),
        Err(error) => Err(to_name_error(KIND, &composed, error)),
    }
}

/// Composes separate Hangul letters into syllables. Other text is unchanged.
pub(crate) fn compose_hangul(text: &str) -> Cow<'_, str> {
    let conjoining = |character: char| matches!(character, '\u{1100}'..='\u{11FF}');
    if !text.contains(conjoining) {
        return Cow::Borrowed(text);
    }
    UsernameCaseMapped::new()
        .normalization_rule(text)
        .unwrap_or(Cow::Borrowed(text))
}

/// Converts a name to lower case. Cherokee letters become capitals, and a sigma at the end of a
/// word becomes ς.
fn lower_case(text: &str) -> String {
    let mut lower = String::with_capacity(text.len());
    let mut has_sigma = false;
    for character in text.chars() {
        if matches!(character, 'Σ' | 'σ' | 'ς') {
            has_sigma = true;
            // Keep a capital for now: its lower case depends on its place, which `place_sigmas`
            // finds.
            lower.push('Σ');
        } else if matches!(character, '\u{13A0}'..='\u{13FD}' | '\u{AB70}'..='\u{ABBF}') {
            lower.extend(character.to_uppercase());
        } else {
            lower.extend(character.to_lowercase());
        }
    }
    if has_sigma {
        place_sigmas(&lower)
    } else {
        lower
    }
}

/// Replaces each capital sigma in a name by ς at the end of a word, and by σ elsewhere.
fn place_sigmas(text: &str) -> String {
    // `str::to_lowercase` chooses the right sigma, but would also undo the Cherokee capitals. So
    // only the sigmas are taken from its result.
    let placed = text.to_lowercase();
    let mut sigmas = placed.chars().filter(|c| matches!(c, 'σ' | 'ς'));
    text.chars()
        .map(|character| match character {
            'Σ' => sigmas.next().expect("each capital sigma gives a small one"),
            other => other,
        })
        .collect()
}

/// Checks the bidi rule for usernames (RFC 5893, section 2). Nonspacing marks are ignored, except
/// at the beginning of the name.
fn satisfies_bidi_rule(profile: &UsernameCaseMapped, name: &str) -> bool {
    if profile.directionality_rule(name).is_ok() {
        return true;
    }
    let without_marks: String = name
        .char_indices()
        .filter(|&(index, character)| index == 0 || !is_nonspacing_mark(profile, character))
        .map(|(_, character)| character)
        .collect();
    profile.directionality_rule(without_marks).is_ok()
}

/// Whether the character has the bidi class NSM (nonspacing mark). The table of the crate
/// `precis-profiles` is private, so this function derives the class from the crate's bidi rule:
/// after a right-to-left letter, the rule allows right-to-left letters, digits and marks, but
/// before one only letters. So a mark is allowed after one, not before one, and is not a digit.
fn is_nonspacing_mark(profile: &UsernameCaseMapped, character: char) -> bool {
    const ALEF: char = '\u{5D0}';
    let is_allowed = |pair: [char; 2]| {
        profile
            .directionality_rule(pair.into_iter().collect::<String>())
            .is_ok()
    };
    is_allowed([ALEF, character]) && !is_allowed([character, ALEF]) && !character.is_numeric()
}

/// Converts an error of the crate `precis-core` to the reason why a name is invalid.
fn to_name_error(kind: NameKind, text: &str, error: Error) -> InvalidNameReason {
    let Some(info) = rejected_character(text, error) else {
        return InvalidNameReason::Unstable { kind };
    };
    InvalidNameReason::Character {
        kind,
        code_point: info.cp,
        position: info.position + 1,
        fault: fault(&info),
    }
}

/// The character of `text` that caused an error of the crate `precis-core`. `None` if the error
/// concerns the text as a whole.
pub(crate) fn rejected_character(text: &str, error: Error) -> Option<CodepointInfo> {
    match error {
        Error::BadCodepoint(info)
        | Error::Unexpected(
            UnexpectedError::ContextRuleNotApplicable(info)
            | UnexpectedError::MissingContextRule(info),
        ) => Some(info),
        // The crate reports no position for a contextual character at the start or the end of the
        // text. Report the first contextual character, or else the first character.
        Error::Unexpected(
            UnexpectedError::Undefined | UnexpectedError::ProfileRuleNotApplicable,
        ) => {
            let index = text.chars().position(is_contextual).unwrap_or(0);
            let code_point = text.chars().nth(index).map_or(0, u32::from);
            let property = DerivedPropertyValue::ContextJ;
            Some(CodepointInfo::new(code_point, index, property))
        }
        Error::Invalid => None,
    }
}

/// Classifies why PRECIS has rejected a character.
fn fault(info: &CodepointInfo) -> CharacterError {
    let character = char::from_u32(info.cp);
    if character.is_some_and(char::is_control) {
        return CharacterError::Control;
    }
    if character.is_some_and(char::is_whitespace) {
        return CharacterError::Space;
    }
    match info.property {
        DerivedPropertyValue::Unassigned => CharacterError::Unknown,
        DerivedPropertyValue::ContextJ | DerivedPropertyValue::ContextO => CharacterError::Context,
        DerivedPropertyValue::PValid
        | DerivedPropertyValue::SpecClassPval
        | DerivedPropertyValue::SpecClassDis
        | DerivedPropertyValue::Disallowed => CharacterError::Class,
    }
}

/// Whether PRECIS allows a character only in some contexts.
fn is_contextual(character: char) -> bool {
    matches!(
        FreeformClass::default().get_value_from_char(character),
        DerivedPropertyValue::ContextJ | DerivedPropertyValue::ContextO
    )
}

#[cfg(test)]
mod tests;

#[cfg(test)]
mod properties;
