//! Calls about mail and scheduled backups as settings of all servers.

use crate::{
    Client, Error, Read,
    proto::{ChangeSiteRequest, GetSiteRequest, SiteSettings},
    retries::{CallTargetServers, FailedCallTries},
};

impl Client {
    /// Returns the settings for mail and backups, and the state of the backups. Only for operators.
    pub async fn site(&self) -> Result<SiteSettings, Error> {
        self.read(Read::Linearizable, GetSiteRequest {}).await
    }

    /// Changes the settings for mail or backups, and returns the new ones. Only for operators.
    pub async fn change_site(&self, change: ChangeSiteRequest) -> Result<SiteSettings, Error> {
        // The server first tries the mail server or the bucket.
        let plan = self.long_call_plan(CallTargetServers::Leader, true);
        let mut trail = FailedCallTries::default();
        self.call(&plan, change, &mut trail).await
    }
}
