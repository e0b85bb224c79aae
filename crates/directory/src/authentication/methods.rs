//! The login and recovery methods that work for a user, as opposed to the credentials that are
//! stored. Warnings, `quorid doctor` and the login page all ask [`WorkingMethods::read`].

use super::{
    factor::{SecondFactorKind, has_second_factor},
    token::TokenPurpose,
};
use crate::{
    engine::{command::Principal, level::FeatureLevel, view::StateView},
    model::{Time, object::DirectoryObject},
    permissions::{Action, authorize},
    providers::{bound_to, has_usable_link, links},
    sources::{PasswordSource, has_matchable_password},
};

/// The login features that a server offers to all users. They are not part of the state.
#[derive(Debug, Clone, Copy)]
pub struct LoginSupport<'a> {
    /// The host at which passkeys are used; `None` if the site cannot use passkeys.
    pub passkey_host: Option<&'a str>,
    /// Whether users can request a password reset email.
    pub sends_email: bool,
}

/// The methods with which a user can log in, or get back in without an admin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WorkingMethods {
    /// Whether the user has a password, here or at an LDAP source.
    pub password: bool,
    /// Whether an active identity provider can log the user in.
    pub provider: bool,
    /// Whether the user can get a password reset email. Its link can also set a first password, but
    /// does not bypass MFA. If an LDAP source checks the password, the link only confirms MFA
    /// methods.
    pub reset_email: bool,
    /// Number of passkeys that work at the present host.
    pub passkeys: usize,
    /// Whether the user has an authenticator app, and can reach the step that asks for its code.
    pub totp: bool,
    /// Whether the user has unused recovery codes, and can reach the step that asks for one.
    pub recovery_codes: bool,
    /// Why losing one credential would lock the user out; `None` if a recovery method works.
    pub gap: Option<RecoveryGap>,
}

/// The reason why a user has no working recovery method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecoveryGap {
    /// The only passkey or authenticator app has no fallback. Recovery codes would be one.
    SingleFactor,
    /// The only passkey has no fallback. Recovery codes would not help, because they require a
    /// password.
    NoPassword,
    /// The user has no MFA, and only an admin can replace a forgotten password.
    NoReset,
}

impl WorkingMethods {
    /// Computes the methods of an active user.
    pub fn read<V: StateView>(
        view: &V,
        now: Time,
        user: &DirectoryObject,
        support: LoginSupport<'_>,
    ) -> Result<Self, V::Error> {
        let has_password_source = PasswordSource::find(view, user)?.is_some();
        let password = has_password_source || has_matchable_password(view, user)?;
        // A user who is bound to an identity provider and has no password must log in through it.
        let sole_provider = match bound_to(view, user)? {
            Some(provider) if user.password_version.is_none() => Some(provider),
            _ => None,
        };
        // Each link is an account of the user at an identity provider.
        let allowed = links(user).filter(|link| sole_provider.is_none_or(|id| id == link.provider));
        let provider = has_usable_link(view, now, allowed)?;

        // Ask the rules whether an unauthenticated client may request a password reset link. Below
        // `SAFE_DEFAULTS`, they create none for a user whose password an LDAP source checks.
        let request = Action::CreateToken(user, TokenPurpose::PasswordLink);
        let reset_email = support.sends_email
            && (!has_password_source || view.level()? >= FeatureLevel::SAFE_DEFAULTS)
            && authorize(view, now, &Principal::Unauthenticated, request)?.is_ok();
        // Codes are only a second step, so they are useless unless one of these comes first.
        let has_first_step = password || provider || reset_email;

        let tokens = view.tokens_at(&user.id, None)?;
        let stored = |kind| {
            tokens
                .iter()
                .filter(move |token| token.second_factor() == Some(kind))
        };
        let totp = has_first_step && stored(SecondFactorKind::Totp).count() > 0;
        let recovery_codes = has_first_step && stored(SecondFactorKind::RecoveryCode).count() > 0;
        let mut passkeys = 0;
        // A user who is bound to a provider can use a passkey only after that provider.
        if let Some(host) = support.passkey_host
            && (provider || sole_provider.is_none())
        {
            let site = view
                .sso_configuration()?
                .map(|sso| sso.site)
                .unwrap_or_default();
            // A passkey works only at the host at which it was created. `former_host_at` is `None`
            // if the host has not changed since.
            passkeys = stored(SecondFactorKind::Passkey)
                .filter(|passkey| {
                    site.former_host_at(passkey.created.time)
                        .is_none_or(|former| former == host)
                })
                .count();
        }

        let gap = if !has_second_factor(user) {
            // An LDAP source or an identity provider has its own way to recover an account.
            (!reset_email && !has_password_source && !provider).then_some(RecoveryGap::NoReset)
        } else if recovery_codes || passkeys + usize::from(totp) > 1 {
            // If one MFA method is lost, another one or a recovery code remains.
            None
        } else if has_first_step {
            Some(RecoveryGap::SingleFactor)
        } else {
            Some(RecoveryGap::NoPassword)
        };
        Ok(Self {
            password,
            provider,
            reset_email,
            passkeys,
            totp,
            recovery_codes,
            gap,
        })
    }
}
