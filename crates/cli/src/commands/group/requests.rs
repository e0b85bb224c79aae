//! `quorid group request`, `withdraw`, `requests`, `approve` and `deny`.

use clap::Args;
use quorid_admin::json::Json;
use quorid_api::{
    GroupName,
    proto::{
        AnswerRequestRequest, ListMembershipRequestsRequest, RequestMembershipRequest,
        WithdrawRequestRequest,
    },
};
use quorid_lab::table::TextTable;

use crate::shared::{
    consistency::ConsistencyOptions, context::Context, errors::CommandResult, record::time,
};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorid group modify payroll --set owned_by=olga --set takes_requests=true
  quorid group request payroll --reason 'Quarter-end close' --user ana
  quorid group withdraw payroll --user ana
  quorid group requests --user olga
  quorid group approve payroll ana --user olga
  quorid group deny payroll ben --user olga";

#[derive(Args, Debug)]
pub(crate) struct RequestArgs {
    /// The group's name or UUID
    group_name: String,
    /// One-line reason, shown to the group's owners
    #[arg(long, value_name = "TEXT")]
    reason: String,
}

#[derive(Args, Debug)]
pub(crate) struct WithdrawArgs {
    /// The group's name or UUID
    group_name: String,
}

#[derive(Args, Debug)]
pub(crate) struct AnswerArgs {
    /// The group's name or UUID
    group_name: String,
    /// Username, email address or UUID of the requester
    #[arg(value_name = "USERNAME")]
    login_name: String,
}

pub(super) async fn request(args: RequestArgs, context: &Context) -> CommandResult {
    let name = &args.group_name;
    let request = RequestMembershipRequest {
        name: GroupName::meant_by(name).to_string(),
        reason: args.reason,
        ..RequestMembershipRequest::default()
    };
    context.client.call(request).await?;
    context.report("requested", name, format!("requested membership in {name}"))
}

pub(super) async fn withdraw(args: WithdrawArgs, context: &Context) -> CommandResult {
    let name = &args.group_name;
    let request = WithdrawRequestRequest {
        name: GroupName::meant_by(name).to_string(),
        ..WithdrawRequestRequest::default()
    };
    context.client.call(request).await?;
    let text = format!("withdrew the request for {name}");
    context.report("withdrawn", name, text)
}

pub(super) async fn approve(args: AnswerArgs, context: &Context) -> CommandResult {
    let name = &args.login_name;
    answer(&args, true, context).await?;
    let text = format!("{name} is a member of {}", args.group_name);
    context.report("approved", name, text)
}

pub(super) async fn deny(args: AnswerArgs, context: &Context) -> CommandResult {
    let name = &args.login_name;
    answer(&args, false, context).await?;
    context.report("denied", name, format!("denied the request from {name}"))
}

async fn answer(args: &AnswerArgs, approve: bool, context: &Context) -> CommandResult {
    let request = AnswerRequestRequest {
        name: GroupName::meant_by(&args.group_name).to_string(),
        account: context.user(&args.login_name).await?.to_string(),
        approve,
        ..AnswerRequestRequest::default()
    };
    Ok(context.client.call(request).await?)
}

pub(super) async fn list(read: ConsistencyOptions, context: &Context) -> CommandResult {
    let read = Some(context.client.read_options(read.read(context)?));
    let request = ListMembershipRequestsRequest { read };
    let listed = context.client.call(request).await?;
    if listed.has_more {
        let warning = "only the oldest requests are shown; approve or deny them to see the rest";
        context.out.warn(warning);
    }
    let mut table = TextTable::new(&["group", "user", "state", "since", "reason"]);
    for request in &listed.requests {
        let since = time(request.update_time);
        table.row([
            request.group_name.as_str(),
            &request.login_name,
            &request.state,
            &since,
            &request.reason,
        ]);
    }
    let text = if listed.requests.is_empty() {
        "no requests".to_owned()
    } else {
        table.to_string()
    };
    context.show(&Json(&listed), text)
}
