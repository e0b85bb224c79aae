//! `quorid provisioning`: manages SCIM targets and webhooks, and shows their progress.
//!
//! A *target* is an app's SCIM server or webhook endpoint; the API calls it a `Receiver`.

mod add;
mod receipt;
mod show;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_admin::{json::Json, provisioning::describe_findings};
use quorid_api::{
    AccountName, Receiver,
    proto::{DeleteTargetRequest, control_receiver_request::Control},
};
use quorid_directory::provisioning::Protocol;

pub(crate) use self::receipt::Checklist;
use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    options::ConnectionOptions,
    run::{ClientArgs, NoArgs, client},
    terminal::escape_lines,
};

const CREATE_EXAMPLES: &str = "\
Examples:
  quorid provisioning create wiki --scim https://wiki.example.org/scim/v2 --secret-file token
  quorid provisioning create wiki --scim https://wiki.example.org/scim/v2 --secret-file token --adopt --paused
  quorid provisioning create chat --preset zulip --scim https://chat.example.org/scim/v2 --secret-file token
  quorid provisioning create audit --webhook https://audit.example.org/hook  prints the secret once
  quorid provisioning create siem --webhook https://siem.example.org/hook --event login --event app_login

A SCIM target receives all users who have access to the app, and the groups that grant that access. A webhook receives
every directory change, and the events that it subscribes to.";

const MODIFY_EXAMPLES: &str = "\
Examples:
  quorid provisioning modify wiki --user-name email --adopt=false
  quorid provisioning modify wiki --url https://docs.example.org/scim/v2 --secret-file token

Only the settings you specify are changed. A list is replaced, and '' clears a setting.";

const LIST_EXAMPLES: &str = "\
Examples:
  quorid provisioning list
  quorid provisioning list --output json | jq -r 'select(.state != \"current\").app'";

const SHOW_EXAMPLES: &str = "\
Examples:
  quorid provisioning show wiki                  with the last error and the failed objects";

const PLAN_EXAMPLES: &str = "\
Examples:
  quorid provisioning plan wiki                  a dry run, useful before `resume` or `approve`";

const EXISTING_EXAMPLES: &str = "\
Examples:
  quorid provisioning existing wiki              as of the last comparison";

const HEADER_EXAMPLES: &str = "\
Examples:
  quorid provisioning header audit --header-file header   the file has a line such as `Authorization: Bearer TOKEN`
  quorid provisioning header audit --remove";

const MARK_DONE_EXAMPLES: &str = "\
Examples:
  quorid provisioning mark-done ana gitea forum       after you have deactivated Ana's accounts in these apps
  quorid provisioning mark-done ana forum --undo";

const TEST_EXAMPLES: &str = "\
Examples:
  quorid provisioning test wiki                  works while the endpoint is paused";

const PAUSE_EXAMPLES: &str = "\
Examples:
  quorid provisioning pause wiki
  quorid provisioning resume wiki                also retries failed objects";

const COMPARE_EXAMPLES: &str = "\
Examples:
  quorid provisioning compare wiki               also runs automatically once a day";

const APPROVE_EXAMPLES: &str = "\
Examples:
  quorid provisioning approve wiki 140           the number that `quorid provisioning show` prints";

const REWIND_EXAMPLES: &str = "\
Examples:
  quorid provisioning rewind audit 1200          continues with the first change after revision 1200";

const SECRET_EXAMPLES: &str = "\
Examples:
  quorid provisioning secret wiki --secret-file token
  quorid provisioning secret audit               prints a new secret; old and new secrets both sign webhooks for a day";

const DELETE_EXAMPLES: &str = "\
Examples:
  quorid provisioning delete wiki                accounts in the app are left unchanged";

const STATUS_EXAMPLES: &str = "\
Examples:
  quorid provisioning status ana
  quorid provisioning status ana --wait         like `quorid user disable --wait`; also works after deletion
  quorid provisioning status ana --strict       also fails if manual steps remain";

#[derive(Debug, Subcommand)]
pub(crate) enum ProvisioningCommand {
    /// Adds a SCIM target or a webhook to an app
    #[command(after_help = CREATE_EXAMPLES)]
    Create(Box<ClientArgs<add::AddArgs>>),
    /// Changes the URL or the options of a SCIM target or a webhook
    #[command(after_help = MODIFY_EXAMPLES)]
    Modify(Box<ClientArgs<add::ModifyArgs>>),
    /// Lists all SCIM targets and webhooks with their state
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<NoArgs>),
    /// Shows an app's SCIM target and webhook
    #[command(after_help = SHOW_EXAMPLES)]
    Show(ClientArgs<Selection>),
    /// Previews what would be sent to an endpoint next
    #[command(after_help = PLAN_EXAMPLES)]
    Plan(ClientArgs<Selection>),
    /// Lists users whose account in the app is not managed by Quorid
    #[command(after_help = EXISTING_EXAMPLES)]
    Existing(ClientArgs<AppArgs>),
    /// Tests an endpoint with reads and no-op PATCHes, and lists unsupported features
    #[command(after_help = TEST_EXAMPLES)]
    Test(ClientArgs<Selection>),
    /// Pauses provisioning to an app
    #[command(after_help = PAUSE_EXAMPLES)]
    Pause(ClientArgs<Selection>),
    /// Resumes provisioning to an app
    #[command(after_help = PAUSE_EXAMPLES)]
    Resume(ClientArgs<Selection>),
    /// Compares a SCIM target's users and groups, and repairs drift
    #[command(after_help = COMPARE_EXAMPLES)]
    Compare(ClientArgs<AppArgs>),
    /// Approves changes held back by the deletion threshold
    #[command(after_help = APPROVE_EXAMPLES)]
    Approve(ClientArgs<ApproveArgs>),
    /// Rewinds or fast-forwards webhooks to a given revision
    #[command(after_help = REWIND_EXAMPLES)]
    Rewind(ClientArgs<RewindArgs>),
    /// Replaces an endpoint's secret
    #[command(after_help = SECRET_EXAMPLES)]
    Secret(ClientArgs<add::SecretArgs>),
    /// Sets the authentication header that is sent with webhooks
    #[command(after_help = HEADER_EXAMPLES)]
    Header(ClientArgs<add::HeaderArgs>),
    /// Removes an app's SCIM target or webhook
    #[command(after_help = DELETE_EXAMPLES)]
    Delete(ClientArgs<Selection>),
    /// Shows which apps have confirmed an account's current state
    #[command(name = "status", after_help = STATUS_EXAMPLES)]
    Status(ClientArgs<receipt::StatusArgs>),
    /// Marks apps as done on a user's offboarding checklist
    #[command(name = "mark-done", after_help = MARK_DONE_EXAMPLES)]
    MarkDone(ClientArgs<receipt::MarkDoneArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct AppArgs {
    /// Client ID or UUID of the app
    app: String,
}

/// An app's SCIM target and webhook, or one of them.
#[derive(Args, Debug)]
pub(crate) struct Selection {
    #[command(flatten)]
    app: AppArgs,
    /// Protocol of the endpoint to select, if the app has both a SCIM target and a webhook
    #[arg(long, value_parser = ["scim", "webhook"])]
    protocol: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct ApproveArgs {
    #[command(flatten)]
    app: AppArgs,
    /// Maximum number of deactivations and creations to approve
    count: u64,
}

#[derive(Args, Debug)]
pub(crate) struct RewindArgs {
    #[command(flatten)]
    app: AppArgs,
    /// Revision to resume from: webhooks are sent for all changes after this revision
    revision: u64,
}

impl ProvisioningCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Create(c) => client(outer, *c, add::add),
            Self::Modify(c) => client(outer, *c, add::modify),
            Self::List(c) => client(outer, c, show::list),
            Self::Show(c) => client(outer, c, show::show),
            Self::Plan(c) => client(outer, c, show::plan),
            Self::Test(c) => client(outer, c, test),
            Self::Pause(c) => client(outer, c, async |args, context| {
                control(args, Control::Pause(()), context).await
            }),
            Self::Resume(c) => client(outer, c, async |args, context| {
                control(args, Control::Resume(()), context).await
            }),
            Self::Compare(c) => client(outer, c, async |args, context| {
                let selection = args.into_selection(Protocol::Scim);
                control(selection, Control::Compare(()), context).await
            }),
            Self::Approve(c) => client(outer, c, approve),
            Self::Rewind(c) => client(outer, c, async |args, context| {
                let selection = args.app.into_selection(Protocol::Webhook);
                control(selection, Control::Rewind(args.revision), context).await
            }),
            Self::Secret(c) => client(outer, c, add::replace_secret),
            Self::Delete(c) => client(outer, c, remove),
            Self::Status(c) => client(outer, c, receipt::show),
            Self::MarkDone(c) => client(outer, c, receipt::mark_done),
            Self::Header(c) => client(outer, c, add::replace_header),
            Self::Existing(c) => client(outer, c, show::existing),
        }
    }
}

impl AppArgs {
    fn name(&self) -> AccountName {
        AccountName::meant_by(&self.app)
    }

    fn into_selection(self, protocol: Protocol) -> Selection {
        Selection {
            app: self,
            protocol: Some(protocol.to_string()),
        }
    }
}

impl Selection {
    /// Reads the selected target. Fails unless there is exactly one.
    async fn target(&self, context: &Context) -> CommandResult<Receiver> {
        let mut targets = self.targets(context).await?;
        if targets.len() > 1 {
            return Err(
                CommandFailure::usage("the app has both a SCIM target and a webhook")
                    .hint("--protocol scim, or --protocol webhook"),
            );
        }
        Ok(targets.remove(0))
    }

    /// Reads the selected targets. Fails if there are none.
    async fn targets(&self, context: &Context) -> CommandResult<Vec<Receiver>> {
        let mut targets = context.client.receivers(Some(&self.app.name())).await?;
        let mut kind = String::new();
        if let Some(protocol) = &self.protocol {
            targets.retain(|target| target.protocol == *protocol);
            kind = format!("{protocol} ");
        }
        if targets.is_empty() {
            let message = format!("{} has no {kind}endpoint", self.app.app);
            return Err(CommandFailure::not_found(Cause::NoReceiver, message)
                .hint("quorid provisioning list"));
        }
        Ok(targets)
    }
}

/// Sends a request such as pause or resume for each selected target, and prints its new state.
async fn control(selection: Selection, control: Control, context: &Context) -> CommandResult {
    let client = &context.client;
    let app = selection.app.name();
    for target in selection.targets(context).await? {
        let changed = client.control_receiver(&app, &target.protocol, control.clone());
        show::summary(&changed.await?, context)?;
    }
    Ok(())
}

async fn approve(args: ApproveArgs, context: &Context) -> CommandResult {
    let selection = args.app.into_selection(Protocol::Scim);
    let target = selection.targets(context).await?.remove(0);
    // `held` counts the deactivations that await approval, and `held_creations` the creations.
    let held = target.held + target.held_creations;
    if held == 0 || held > args.count {
        let what = if target.held_creations > 0 {
            "creations and deactivations"
        } else {
            "deactivations"
        };
        let hint = format!("quorid provisioning plan {}", selection.app.app);
        let why = format!("{held} {what} are awaiting approval, not {}", args.count);
        return Err(CommandFailure::usage(why).hint(hint));
    }
    control(selection, Control::Approve(args.count), context).await
}

async fn test(selection: Selection, context: &Context) -> CommandResult {
    for Receiver { app, protocol, .. } in selection.targets(context).await? {
        let name = selection.app.name();
        let findings = context.client.examine_receiver(&name, &protocol).await?;
        let target = format!("{app} ({protocol})");
        if !findings.error.is_empty() {
            let why = format!("{target}: {}", findings.error);
            return Err(CommandFailure::check_failed(Cause::NotDelivered, why));
        }
        let mut lines = vec![format!("{target}: the endpoint accepted the test")];
        for finding in describe_findings(&findings) {
            lines.push(format!("  {finding}"));
        }
        context.show(&Json(&findings), escape_lines(&lines))?;
    }
    Ok(())
}

async fn remove(selection: Selection, context: &Context) -> CommandResult {
    let mut app = String::new();
    for target in selection.targets(context).await? {
        let request = DeleteTargetRequest {
            app: selection.app.name().to_string(),
            protocol: target.protocol,
            ..DeleteTargetRequest::default()
        };
        context.client.call(request).await?;
        app = target.app;
    }
    context.report("removed", &app, format!("stopped provisioning to {app}"))
}
