//! The refresh token grant (RFC 6749, section 6).

use quorid_directory::{ObjectView as _, Operation, PresentedToken, Principal, TokenSecret};

use super::{ActiveGrant, is_accepted};
use crate::{Caller, ServiceError, sso::Sso};

impl Sso<'_> {
    /// Checks a refresh token of a grant, and returns the grant if it is right. With `next`, that secret replaces the
    /// presented one.
    pub async fn refresh_grant(
        self,
        caller: &Caller,
        presented: &PresentedToken,
        active: ActiveGrant,
        next: Option<&TokenSecret>,
    ) -> Result<Option<ActiveGrant>, ServiceError> {
        let Some(next) = next else {
            // The digest covers 256 random bits, so comparing it in variable time reveals nothing.
            if presented.digest != active.token.digest {
                return Ok(None);
            }
            self.grant_used(caller, &active)?;
            return Ok(Some(active));
        };
        let operation = Operation::ReplaceRefreshToken {
            grant: presented.id,
            presented: presented.digest,
            next: next.digest(),
        };
        let proposed =
            self.service
                .propose_any(caller, Principal::Unauthenticated, None, operation);
        if !is_accepted(proposed.await)? {
            return Ok(None);
        }
        let renewed = self.grant(&presented.id)?;
        let renewed = renewed.filter(|it| it.token.digest == next.digest());
        if let Some(active) = &renewed {
            self.grant_used(caller, active)?;
        }
        Ok(renewed)
    }
}
