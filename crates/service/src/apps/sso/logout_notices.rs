//! OpenID Connect back-channel logouts, which tell apps that a session has ended.

use quorid_directory::{
    BackchannelLogout, LOGOUT_NOTICE_ADDRESS, NoticeSubject, ObjectId, ObjectView as _, Operation,
    Subject, TokenId, client::primary_id,
};
use quorid_oidc::{LOGOUT_TOKEN_TYPE, logout_token_claims};

use super::{CurrentIssuer, Sso, apps::signing_algorithm};
use crate::ServiceError;

/// Back-channel logout, signed and ready for sending. It tells an app that a user's session has
/// ended.
#[derive(Debug)]
pub struct SignedBackchannelLogout {
    /// The back-channel logout as the directory stores it.
    pub notice: BackchannelLogout,
    /// OAuth client id of the app that receives the back-channel logout.
    pub client_id: String,
    /// Back-channel logout URL of the app, to which the notice is sent.
    pub address: String,
    /// Signed OpenID Connect logout token (a JWT) that is sent to the app.
    pub token: String,
}

impl Sso<'_> {
    /// Returns up to `limit` pending back-channel logouts that follow the session and app `after`.
    /// Fails unless this server is the Raft leader, which alone sends them.
    pub fn backchannel_logouts(
        self,
        after: Option<(TokenId, ObjectId)>,
        limit: usize,
    ) -> Result<Vec<BackchannelLogout>, ServiceError> {
        self.service.node.check_leader()?;
        let view = self.service.node.read()?;
        Ok(view.backchannel_logouts(after, limit)?)
    }

    /// Signs a back-channel logout.
    pub async fn signed_backchannel_logout(
        self,
        issuer: &CurrentIssuer,
        notice: BackchannelLogout,
    ) -> Result<SignedBackchannelLogout, ServiceError> {
        // If the app was deleted or no longer has a logout URL, the notice gets an empty URL, so
        // its delivery fails.
        let view = self.service.node.read()?;
        let app = view.object(&notice.app)?;
        let client_id = app.as_ref().map(primary_id).unwrap_or_default().to_owned();
        let subject_format = app.as_ref().map(Subject::chosen_by).unwrap_or_default();
        let subject = match &notice.subject {
            NoticeSubject::Known(subject) => Some(subject.clone()),
            // The app got several subjects in this session, so the token names only the session.
            NoticeSubject::Several => None,
            // A notice from before feature level 14 has no subject, so compute it now.
            NoticeSubject::Unrecorded if subject_format == Subject::Id => {
                Some(notice.account.to_string())
            }
            NoticeSubject::Unrecorded => view
                .object(&notice.account)?
                .and_then(|account| subject_format.value_for(&account)),
        };
        drop(view);
        let claims = logout_token_claims(
            &issuer.url,
            &client_id,
            subject.as_deref(),
            &notice.session.to_string(),
            &self.new_token_id(),
            self.service.clock.now().0,
        );
        let algorithm = app.as_ref().map(signing_algorithm).unwrap_or_default();
        let key = issuer.signing_key(algorithm);
        let token = self
            .service
            .signer
            .sign_token(None, key, LOGOUT_TOKEN_TYPE, claims.into())
            .await?;
        Ok(SignedBackchannelLogout {
            address: app
                .map(|app| app.text(LOGOUT_NOTICE_ADDRESS).to_owned())
                .unwrap_or_default(),
            token,
            client_id,
            notice,
        })
    }

    /// Removes back-channel logouts that were delivered to their apps or cannot be delivered.
    pub async fn forget_backchannel_logouts(
        self,
        notices: Vec<(TokenId, ObjectId)>,
    ) -> Result<(), ServiceError> {
        self.service
            .propose_own(Operation::ForgetBackchannelLogouts(notices))
            .await
    }
}
