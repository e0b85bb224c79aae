//! Call `Validate` of the gRPC service `quorid.v1.Requests`: a dry run of a change.

use quorid_api::proto::{
    self, ValidateRequest, ValidateResponse, validate_request::Request as Change,
    validate_response::Result as Validated,
};

use crate::{
    call::{Call, CallResult},
    status::RequestError,
};

impl Call<'_> {
    pub(crate) async fn validate(self, request: ValidateRequest) -> CallResult<ValidateResponse> {
        let mut caller = self.caller.clone();
        caller.dry_run = true;
        let call = Call {
            caller: &caller,
            ..self
        };
        let Some(change) = request.request else {
            let what = "the request has no change that this server can validate";
            return Err(RequestError::Message(what.to_owned()).into());
        };
        let is_new = matches!(change, Change::CreateAccount(_) | Change::CreateGroup(_));
        // A dry run returns no etag, and for a new object no `name` or `id` either, because the
        // real change would get different ones.
        let clear = |etag: &mut String, ids: [&mut String; 2]| {
            etag.clear();
            if is_new {
                ids.into_iter().for_each(String::clear);
            }
        };
        let account = |mut account: proto::Account| {
            clear(&mut account.etag, [&mut account.name, &mut account.id]);
            Validated::Account(account)
        };
        let group = |mut group: proto::Group| {
            clear(&mut group.etag, [&mut group.name, &mut group.id]);
            Validated::Group(group)
        };
        let validated = match change {
            Change::CreateAccount(request) => call.create_account(request).await?.map(account),
            Change::UpdateAccount(request) => call.update_account(request).await?.map(account),
            Change::DeleteAccount(request) => {
                call.delete_account(request).await?.map(Validated::Deleted)
            }
            Change::CreateGroup(request) => call.create_group(request).await?.map(group),
            Change::UpdateGroup(request) => call.update_group(request).await?.map(group),
            Change::DeleteGroup(request) => {
                call.delete_group(request).await?.map(Validated::Deleted)
            }
            Change::ChangeMembers(request) => call.change_members(request).await?.map(group),
            Change::AddTimedMembers(request) => call.add_timed_members(request).await?.map(group),
            Change::SendInvitations(request) => call
                .send_invitations(request)
                .await?
                .map(Validated::Invitations),
            Change::CancelInvitations(request) => call
                .cancel_invitations(request)
                .await?
                .map(Validated::Invitations),
            Change::ResetFactors(request) => call
                .reset_factors(request)
                .await?
                .map(Validated::FactorsReset),
        };
        Ok(validated.map(|result| ValidateResponse {
            result: Some(result),
        }))
    }
}
