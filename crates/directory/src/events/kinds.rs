//! The kinds of events, the interfaces and methods of logins, and the reasons for their failure.
//!
//! The names are stored, so they must not change.

use crate::{LoginBlock, LoginMethod, SecondFactorKind, access::Refusal};

/// Defines an enum whose variants each have a machine-readable name and a human-readable label.
macro_rules! labelled {
    ($(#[$doc:meta])* $Name:ident { $($Variant:ident: $name:literal, $label:literal;)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $Name {
            $(#[doc = $label] $Variant,)*
        }

        impl $Name {
            /// All variants.
            pub const ALL: &[Self] = &[$(Self::$Variant),*];

            /// Name in the API and in stored events.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$Variant => $name,)*
                }
            }

            /// English text for people.
            #[must_use]
            pub const fn label(self) -> &'static str {
                match self {
                    $(Self::$Variant => $label,)*
                }
            }

            /// Finds a variant by its name.
            pub fn parse(name: &str) -> Option<Self> {
                match name {
                    $($name => Some(Self::$Variant),)*
                    _ => None,
                }
            }
        }
    };
}

labelled! {
    /// The kind of an event.
    EventKind {
        Login: "login", "login";
        AppLogin: "app_login", "app login";
        Token: "token", "token issued";
        Denial: "denial", "request denied";
        Change: "change", "change";
        AdminAction: "admin_action", "admin action";
        CheckFailed: "check_failed", "check failed";
        CheckRecovered: "check_recovered", "check recovered";
        AdminAdded: "admin_added", "new admin";
        Gap: "gap", "events omitted";
    }
}

impl EventKind {
    /// The kinds that make up the login history of an account.
    pub const LOGINS: [Self; 3] = [Self::Login, Self::AppLogin, Self::Token];

    /// Whether this is one of [`Self::LOGINS`].
    pub const fn is_login(self) -> bool {
        matches!(self, Self::Login | Self::AppLogin | Self::Token)
    }
}

labelled! {
    /// Interface by which a request arrives. `Web` is the console and single sign-on.
    Interface {
        Api: "api", "API";
        Ldap: "ldap", "LDAP";
        Scim: "scim", "SCIM";
        Web: "web", "web";
    }
}

labelled! {
    /// Sign-in method. `Session` means that an app was opened in the session of an earlier login.
    LoginWay {
        Password: "password", "password";
        Passkey: "passkey", "passkey";
        PasswordAndPasskey: "password_and_passkey", "password and passkey";
        PasswordAndCode: "password_and_code", "password and code";
        PasswordAndRecoveryCode: "password_and_recovery_code", "password and recovery code";
        RememberedDevice: "remembered_device", "password on a remembered device";
        Provider: "provider", "identity provider";
        ProviderAndFactor: "provider_and_factor", "identity provider and MFA";
        Token: "token", "token";
        ClientSecret: "client_secret", "client secret";
        Session: "session", "session";
    }
}

labelled! {
    /// Reason why a login failed. The client itself is told less.
    LoginFailure {
        WrongPassword: "wrong_password", "wrong password";
        UnknownUser: "unknown_user", "unknown user";
        PasswordExpired: "password_expired", "password expired or must be changed at the source";
        NoPassword: "no_password", "account has no password";
        Disabled: "disabled", "account disabled";
        Expired: "expired", "account expired";
        NotYetValid: "not_yet_valid", "account not valid yet";
        Locked: "locked", "account locked after wrong passwords";
        Throttled: "throttled", "not checked: too many failed attempts";
        SecondFactorNeeded: "second_factor_needed", "MFA required";
        WrongCode: "wrong_code", "wrong code";
        CodesLocked: "codes_locked", "too many wrong codes";
        FactorReused: "factor_reused", "code or signature used before";
        UnknownPasskey: "unknown_passkey", "unknown or removed passkey";
        PasskeyRefused: "passkey_refused", "invalid passkey response";
        WrongToken: "wrong_token", "wrong token";
        TokenExpired: "token_expired", "token expired";
        NotAdmitted: "not_admitted", "missing a claim that the identity provider requires";
        NotInGroup: "not_in_group", "not in a group with access to the app";
        NoMailAddress: "no_mail_address", "app requires an email address";
        NotVouched: "not_vouched", "account created or claimed without a login";
        NoApiAccess: "no_api_access", "no access to the app's API";
        NameUnconfirmed: "name_unconfirmed", "app requires a confirmed username";
        AppClosed: "app_closed", "app disabled, or flow not allowed";
    }
}

impl From<LoginMethod> for LoginWay {
    fn from(method: LoginMethod) -> Self {
        match method {
            LoginMethod::Password => Self::Password,
            LoginMethod::RememberedDevice => Self::RememberedDevice,
            LoginMethod::PasswordAnd(SecondFactorKind::Passkey) => Self::PasswordAndPasskey,
            LoginMethod::PasswordAnd(SecondFactorKind::Totp) => Self::PasswordAndCode,
            LoginMethod::PasswordAnd(SecondFactorKind::RecoveryCode) => {
                Self::PasswordAndRecoveryCode
            }
            LoginMethod::Passkey => Self::Passkey,
            LoginMethod::Provider(_) | LoginMethod::ProviderOnRememberedDevice => Self::Provider,
            LoginMethod::ProviderAnd(_) => Self::ProviderAndFactor,
        }
    }
}

impl From<LoginBlock> for LoginFailure {
    fn from(block: LoginBlock) -> Self {
        match block {
            LoginBlock::Disabled => Self::Disabled,
            LoginBlock::Expired => Self::Expired,
            LoginBlock::NotYetValid => Self::NotYetValid,
        }
    }
}

impl From<Refusal> for LoginFailure {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Blocked(block) => block.into(),
            Refusal::Stranger => Self::NotVouched,
            Refusal::NotInGroup => Self::NotInGroup,
            Refusal::NoSubject => Self::NoMailAddress,
            Refusal::UnconfirmedName => Self::NameUnconfirmed,
            Refusal::SecondFactor => Self::SecondFactorNeeded,
            Refusal::ClientDisabled | Refusal::Flow(_) => Self::AppClosed,
            Refusal::NotCalled | Refusal::ApiDisabled | Refusal::NoUser | Refusal::NoScope => {
                Self::NoApiAccess
            }
        }
    }
}
