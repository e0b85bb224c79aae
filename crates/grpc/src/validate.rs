//! Call `Validate` of the gRPC service `quorid.v1.Requests`: a dry run of a change.

use quorid_api::proto::{
    self, ValidateRequest, ValidateResponse, validate_request::Request as Change,
    validate_response::Result as Validated,
};

use super::{
    RequestError,
    call::{GrpcCall, GrpcResult},
};

impl GrpcCall<'_> {
    pub(super) async fn validate(self, request: ValidateRequest) -> GrpcResult<ValidateResponse> {
        let mut caller = self.caller.clone();
        caller.dry_run = true;
        let call = GrpcCall {
            caller: &caller,
            ..self
        };
        let Some(change) = request.request else {
            let what = "the request has no change that this server can validate";
            return Err(RequestError::Message(what.to_owned()).into());
        };
        let is_new = matches!(change, Change::CreateAccount(_) | Change::CreateGroup(_));
        // A dry run returns no etag and no id for a new object, because the real change would get
        // different ones.
        let clear = |etag: &mut String, ids: [&mut String; 2]| {
            etag.clear();
            if is_new {
                ids.into_iter().for_each(String::clear);
            }
        };
        let account = |mut it: proto::Account| {
            clear(&mut it.etag, [&mut it.name, &mut it.id]);
            Validated::Account(it)
        };
        let group = |mut it: proto::Group| {
            clear(&mut it.etag, [&mut it.name, &mut it.id]);
            Validated::Group(it)
        };
        let validated = match change {
            Change::CreateAccount(it) => call.create_account(it).await?.map(account),
            Change::UpdateAccount(it) => call.update_account(it).await?.map(account),
            Change::DeleteAccount(it) => call.delete_account(it).await?.map(Validated::Deleted),
            Change::CreateGroup(it) => call.create_group(it).await?.map(group),
            Change::UpdateGroup(it) => call.update_group(it).await?.map(group),
            Change::DeleteGroup(it) => call.delete_group(it).await?.map(Validated::Deleted),
            Change::ChangeMembers(it) => call.change_members(it).await?.map(group),
            Change::AddTimedMembers(it) => call.add_timed_members(it).await?.map(group),
            Change::SendInvitations(it) => {
                call.send_invitations(it).await?.map(Validated::Invitations)
            }
            Change::CancelInvitations(it) => call
                .cancel_invitations(it)
                .await?
                .map(Validated::Invitations),
            Change::ResetFactors(it) => call.reset_factors(it).await?.map(Validated::FactorsReset),
        };
        Ok(validated.map(|result| ValidateResponse {
            result: Some(result),
        }))
    }
}
