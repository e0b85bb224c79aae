//! Errors for texts that are not valid usernames or full names.

/// Whether a name is a username or a full name. The kind determines the maximum length.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
pub enum NameKind {
    /// The name is a [`Username`](crate::Username).
    #[strum(to_string = "username")]
    Login,
    /// The name is a [`FullName`](crate::FullName).
    #[strum(to_string = "full name")]
    Real,
}

impl NameKind {
    /// Maximum number of characters in a normalised name.
    pub const fn chars_max(self) -> usize {
        match self {
            Self::Login => 64,
            Self::Real => 128,
        }
    }

    /// Maximum number of bytes in a normalised name: four for each character.
    pub const fn bytes_max(self) -> usize {
        self.chars_max() * 4
    }

    /// Maximum number of bytes in a name before it is normalised. Normalising may shorten a name: a
    /// Hangul syllable that is written as three letters has nine bytes before and three after.
    pub const fn input_bytes_max(self) -> usize {
        self.chars_max() * 16
    }
}

/// Reason why a character is not allowed in a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
pub enum CharacterError {
    /// The character is a space, which usernames cannot contain.
    #[strum(to_string = "a space")]
    Space,
    /// The character is a control character, such as a line break or a tab.
    #[strum(to_string = "a control character")]
    Control,
    /// Addresses, files or searches with usernames use the character as a separator.
    #[strum(to_string = "reserved: it has a special meaning in addresses, files or searches")]
    Reserved,
    /// The character is allowed only next to certain letters, and the name has it elsewhere.
    #[strum(to_string = "allowed only next to certain letters")]
    Context,
    /// The Unicode version of the PRECIS tables does not contain the character.
    #[strum(to_string = "not assigned in the Unicode version of the PRECIS tables")]
    Unknown,
    /// The character is a symbol, an invisible character, or a compatibility form of an ordinary
    /// character.
    #[strum(to_string = "a symbol, an invisible character or a compatibility form")]
    Class,
}

/// Reason why a text is not a valid name. The error messages never contain the text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidNameReason {
    /// The name is empty or has only spaces.
    #[error("the {kind} is empty; it must be 1 to {} characters long", .kind.chars_max())]
    Empty {
        /// Whether the text was parsed as a username or as a full name.
        kind: NameKind,
    },
    /// The text is too long to be normalised to a name.
    #[error(
        "the {kind} is {bytes} bytes long; the maximum is {} characters",
        .kind.chars_max()
    )]
    Oversized {
        /// Whether the text was parsed as a username or as a full name.
        kind: NameKind,
        /// Length of the text in bytes before it is normalised.
        bytes: usize,
    },
    /// The normalised name has too many characters.
    #[error(
        "the {kind} has {chars} characters; the maximum is {}",
        .kind.chars_max()
    )]
    TooLong {
        /// Whether the text was parsed as a username or as a full name.
        kind: NameKind,
        /// Number of characters in the normalised name.
        chars: usize,
    },
    /// The name contains a character that is not allowed.
    #[error(
        "the {kind} has U+{code_point:04X} at position {position}, which is {fault}; {}",
        remedy(*.kind)
    )]
    Character {
        /// Whether the text was parsed as a username or as a full name.
        kind: NameKind,
        /// Unicode code point of the character that is not allowed.
        code_point: u32,
        /// Position of the invalid character in the name, counted from 1.
        position: usize,
        /// Reason why the character is not allowed in the name.
        fault: CharacterError,
    },
    /// The name mixes right-to-left and left-to-right letters (RFC 5893, section 2).
    #[error(
        "the {kind} mixes writing directions: a name with right-to-left letters must begin with one and end with a \
         letter or digit, and cannot contain left-to-right letters or two kinds of digits; use one script"
    )]
    Direction {
        /// Whether the text was parsed as a username or as a full name.
        kind: NameKind,
    },
    /// The username has the form of a UUID, so it could be confused with an account id.
    #[error(
        "the username looks like an account ID (a UUID) and would be mistaken for one; choose another one"
    )]
    ObjectId,
    /// The name changes each time it is normalised (RFC 8264, section 7).
    #[error("the {kind} has no stable Unicode normalization; use fewer unusual characters")]
    Unstable {
        /// Whether the text was parsed as a username or as a full name.
        kind: NameKind,
    },
}

fn remedy(kind: NameKind) -> &'static str {
    match kind {
        NameKind::Login => "use letters, digits, and `.`, `_`, `-`, `'` or `@`",
        NameKind::Real => "use letters, digits, spaces and visible marks",
    }
}
