//! Confirmation of irreversible commands, which stop a server permanently, sign everyone out, or
//! prevent a downgrade.

use clap::Args;
use quorid_api::Error;

use crate::shared::{context::Context, errors::CommandResult, terminal::confirm};

/// The option `--yes` of a command that cannot be undone.
#[derive(Args, Debug)]
pub(crate) struct ConfirmationOption {
    /// Do not prompt for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
}

impl ConfirmationOption {
    /// Asks at the terminal, unless `--yes` is given. `consequence` is a clause that says what the
    /// command does.
    ///
    /// Without a terminal it fails.
    pub(crate) async fn require(&self, consequence: &str, context: &Context) -> CommandResult {
        if self.yes {
            return Ok(());
        }
        // Ask only if the cluster is reachable and accepts this client. The settings are not used.
        match context.client.settings().await {
            Ok(_) => {}
            // The servers will reject the command itself too, with a more specific reason.
            Err(Error::Rejected(_)) => return Ok(()),
            Err(error) => return Err(error.into()),
        }
        let refusal = format!("nothing was changed: {consequence}, so confirmation is required");
        let question = format!("This cannot be undone: {consequence}. Continue?");
        confirm(question, &refusal).await
    }
}
