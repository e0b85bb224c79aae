//! The ways in which a provider can differ from what a login expects.

use strum::{EnumString, IntoStaticStr};

/// A way in which a provider differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumString, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Quirk {
    /// Its userinfo endpoint refuses the access token.
    NoUserinfo,
    /// Its ID tokens have no `auth_time`.
    NoAuthTime,
    /// It refuses the scope `profile`.
    NoProfileScope,
    /// It refuses the scope `email`.
    NoEmailScope,
    /// It returns the authorization response only as a form post, not as a redirect.
    FormPost,
}

impl Quirk {
    /// All quirks.
    pub const ALL: [Self; 5] = [
        Self::NoUserinfo,
        Self::NoAuthTime,
        Self::NoProfileScope,
        Self::NoEmailScope,
        Self::FormPost,
    ];

    /// Name on the command line and in the API.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The effect, for admins.
    pub const fn effect(self) -> &'static str {
        match self {
            Self::NoUserinfo => {
                "Take all claims from the ID token, and never call the userinfo endpoint"
            }
            Self::NoAuthTime => {
                "Assume that the identity provider re-authenticated the user when asked to"
            }
            Self::NoProfileScope => "Do not request the profile scope",
            Self::NoEmailScope => "Do not request the email scope",
            Self::FormPost => "Request the response as a form post (response_mode=form_post)",
        }
    }
}
