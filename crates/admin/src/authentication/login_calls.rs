//! gRPC service `quorid.v1.Logins`: lists and counts recent logins.

use quorid_api::proto::{
    self, CountLoginsRequest, CountLoginsResponse, ListAllLoginsRequest, ListAllLoginsResponse,
    ListLoginsRequest, ListLoginsResponse, LoginHour,
};
use quorid_service::{LoginCounts, LoginEntry, LoginFailure};

use crate::{
    call::{Call, CallResult},
    convert::{self, pages, timestamp},
};

impl Call<'_> {
    pub(crate) async fn list_logins(
        self,
        request: ListLoginsRequest,
    ) -> CallResult<ListLoginsResponse> {
        let account = convert::account_name(&request.account)?;
        let consistency = convert::consistency(request.read)?;
        let logins = self.service.logins();
        let recent = logins.recent(self.caller, &account, consistency).await?;
        Ok(recent.map(|recent| ListLoginsResponse {
            login_name: recent.login_name,
            logins: recent.entries.into_iter().map(entry).collect(),
            missing_servers: recent.missing_servers,
        }))
    }

    pub(crate) async fn list_all_logins(
        self,
        request: ListAllLoginsRequest,
    ) -> CallResult<ListAllLoginsResponse> {
        let size = convert::page_size(request.page_size)?;
        let before = pages::LOGINS.start(&request.page_token)?;
        let page = self
            .service
            .logins()
            .all(self.caller, before, request.only_failed, size)
            .await?;
        Ok(page.map(|page| {
            let logins =
                page.entries
                    .into_iter()
                    .map(|(id, username, logins)| proto::AccountLogins {
                        account_id: id.to_string(),
                        login_name: username,
                        entry: Some(entry(logins)),
                    });
            ListAllLoginsResponse {
                logins: logins.collect(),
                missing_servers: page.missing_servers,
                next_page_token: pages::LOGINS.token(page.next),
            }
        }))
    }

    pub(crate) async fn count_logins(
        self,
        _: CountLoginsRequest,
    ) -> CallResult<CountLoginsResponse> {
        let hourly = self.service.logins().hourly(self.caller, 24).await?;
        Ok(hourly.map(|hourly| CountLoginsResponse {
            hours: hourly.hours.into_iter().map(hour).collect(),
            missing_servers: hourly.missing_servers,
        }))
    }
}

fn entry(entry: LoginEntry) -> proto::LoginEntry {
    proto::LoginEntry {
        first_time: Some(timestamp(entry.first_time)),
        last_time: Some(timestamp(entry.time)),
        count: entry.count,
        address: entry
            .address
            .map_or_else(String::new, |address| address.to_string()),
        way: entry.way.as_str().to_owned(),
        interface: entry.interface.as_str().to_owned(),
        app: entry.app.unwrap_or_default(),
        failure: entry.failure.map_or("", LoginFailure::as_str).to_owned(),
        failure_text: entry.failure.map_or("", LoginFailure::label).to_owned(),
    }
}

fn hour(counts: LoginCounts) -> LoginHour {
    LoginHour {
        start_time: Some(timestamp(counts.start)),
        succeeded: counts.succeeded,
        failed: counts.failed,
    }
}
