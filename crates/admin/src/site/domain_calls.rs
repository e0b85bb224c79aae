//! gRPC service `quorid.v1.Sso`: the public URL, and the users whom its change locks out.

use quorid_api::proto::{
    ChangeSsoRequest, DomainImpact, GetDomainImpactRequest, GetSsoRequest, IssuerChange,
    Reinvitation, ReinviteRequest, ReinviteResponse, SetIssuerRequest,
};
use quorid_directory::ChangeAuthor;
use quorid_oidc::OidcIssuerUrl;
use quorid_service::SsoUpdateError;

use super::domain::StrandedUsers;
use crate::{
    call::{Call, CallResult},
    status::{CallError, RequestError},
};

/// Maximum number of locked-out users that one call reinvites. Each takes several commands.
const REINVITED_MAX: usize = 100;

impl Call<'_> {
    pub(crate) async fn set_issuer(self, request: SetIssuerRequest) -> CallResult<IssuerChange> {
        let current = self.get_sso(GetSsoRequest {}).await?.value.issuer;
        let new = OidcIssuerUrl::normalize(&request.issuer).map_err(RequestError::from)?;
        let former = OidcIssuerUrl::normalize(&request.former_issuer);
        let is_confirmed = former.is_ok_and(|former| former.as_str() == current);
        let mut result = IssuerChange {
            issuer: new.as_str().to_owned(),
            impact: Some(DomainImpact::default()),
            warnings: Vec::new(),
        };
        if !current.is_empty() && current != result.issuer {
            if !is_confirmed {
                let why =
                    format!("the issuer is {current}; to replace it, send it as `former_issuer`");
                return Err(SsoUpdateError::Invalid {
                    setting: "former_issuer",
                    why,
                }
                .into());
            }
            let stranded = Box::pin(StrandedUsers::find(&result.issuer, &self.client())).await?;
            result.warnings = stranded.warnings();
            result.impact = Some(impact(stranded));
        }
        let change = ChangeSsoRequest {
            issuer: request.issuer,
            replace_issuer: is_confirmed,
            ..ChangeSsoRequest::default()
        };
        Ok(self.change_sso(change).await?.map(|_| result))
    }

    pub(crate) async fn get_domain_impact(
        self,
        _: GetDomainImpactRequest,
    ) -> CallResult<DomainImpact> {
        let stranded = self.stranded_users().await?;
        self.at_current_revision(impact(stranded))
    }

    pub(crate) async fn reinvite(self, _: ReinviteRequest) -> CallResult<ReinviteResponse> {
        let permissions = self.service.permissions();
        let admin = permissions
            .authorize_admin(self.caller, "reinviting users")
            .await?
            .actor();
        let stranded = self.stranded_users().await?;
        let client = self.client();
        let mut users = Vec::new();
        for resent in stranded.resend_invitations(&client).await? {
            users.push(Reinvitation {
                login_name: resent.login_name,
                error: if resent.skipped.is_empty() {
                    String::new()
                } else {
                    resent.message
                },
            });
        }
        let mut invited = 0;
        let mut remaining = stranded.locked_out.into_iter();
        while invited < REINVITED_MAX
            && let Some(user) = remaining.next()
        {
            let is_caller = user
                .id
                .parse()
                .is_ok_and(|id| admin == ChangeAuthor::Account(id));
            // The reset would revoke the caller's credential before the invitation is sent.
            let error = if is_caller {
                "another admin must reinvite this user".to_owned()
            } else if let Err(why) = Box::pin(user.invite_again(&client)).await? {
                why.to_string()
            } else {
                invited += 1;
                String::new()
            };
            users.push(Reinvitation {
                login_name: user.login_name,
                error,
            });
        }
        let remaining = remaining.len() as u64;
        self.at_current_revision(ReinviteResponse { users, remaining })
    }

    /// Finds the stranded users at the current issuer, for an admin.
    async fn stranded_users(self) -> Result<StrandedUsers, CallError> {
        let issuer = self.get_sso(GetSsoRequest {}).await?.value.issuer;
        if issuer.is_empty() {
            return Err(SsoUpdateError::NoIssuer.into());
        }
        Ok(Box::pin(StrandedUsers::find(&issuer, &self.client())).await?)
    }
}

fn impact(stranded: StrandedUsers) -> DomainImpact {
    let locked_out = stranded.locked_out.into_iter();
    let invitations = stranded.invitations.into_iter();
    DomainImpact {
        locked_out: locked_out.map(|user| user.login_name).collect(),
        with_other_mfa: stranded.others as u64,
        without_password: stranded.without_password,
        invited: invitations
            .map(|invitation| invitation.login_name)
            .collect(),
    }
}
