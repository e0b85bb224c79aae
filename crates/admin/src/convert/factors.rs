//! Conversion of MFA methods to gRPC messages, without their digests, keys and seeds.

use quorid_api::proto::{
    ListFactorsResponse, RememberedDevice, ResetFactorsResponse, SecondFactor,
};
use quorid_directory::{AccountToken, SecondFactorKind};
use quorid_service::{AccountSecondFactors, Issuer, SecondFactorReset};

use super::timestamp;
use crate::authentication::factor_reset::FactorResetEmailOutcome;

/// Converts the MFA methods of an account to a gRPC response. Recovery codes are only counted.
pub(crate) fn factor_list(
    listed: AccountSecondFactors,
    issuer: Option<&Issuer>,
) -> ListFactorsResponse {
    let is_recovery_code =
        |token: &&AccountToken| token.second_factor() == Some(SecondFactorKind::RecoveryCode);
    let (codes, factors): (Vec<_>, Vec<_>) = listed.factors.iter().partition(is_recovery_code);
    let factors = factors.into_iter().map(|token| SecondFactor {
        id: token.id.to_string(),
        host: match issuer {
            Some(issuer) if token.second_factor() == Some(SecondFactorKind::Passkey) => {
                issuer.passkey_host(token.created.time).to_owned()
            }
            Some(_) | None => String::new(),
        },
        kind: token.purpose.as_str().to_owned(),
        label: token.label.as_str().to_owned(),
        create_time: Some(timestamp(token.created.time)),
        last_use_time: token.used_at.map(timestamp),
    });
    let devices = listed.devices.iter().map(|token| RememberedDevice {
        id: token.id.to_string(),
        label: token.label.as_str().to_owned(),
        create_time: Some(timestamp(token.created.time)),
        last_use_time: token.used_at.map(timestamp),
    });
    ListFactorsResponse {
        login_name: listed.login_name,
        factors: factors.collect(),
        recovery_codes_left: u32::try_from(codes.len()).unwrap_or(u32::MAX),
        devices: devices.collect(),
        required: listed.is_required,
        codes_unlock_time: listed.codes_locked_until.map(timestamp),
    }
}

/// Converts the result of a reset of MFA methods, and of the email about it, to a gRPC response.
pub(crate) fn factor_reset(
    reset: SecondFactorReset,
    email: FactorResetEmailOutcome,
) -> ResetFactorsResponse {
    ResetFactorsResponse {
        login_name: reset.owner.login_name,
        had_factors: reset.had_factors,
        mail_address: reset.owner.address,
        mail_sent: email == FactorResetEmailOutcome::Sent,
        mail_error: match email {
            FactorResetEmailOutcome::NotSent(why) => why,
            FactorResetEmailOutcome::Sent | FactorResetEmailOutcome::NotNeeded => String::new(),
        },
    }
}
