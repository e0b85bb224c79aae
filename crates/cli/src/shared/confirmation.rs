//! Confirmation of commands that cannot be undone: they stop a server for good, log everybody out, or prevent a
//! downgrade.

use clap::Args;
use quorid_api::Error;
use quorid_directory::DirectorySetting;

use crate::shared::{
    context::Context,
    errors::CommandResult,
    password::can_ask,
    terminal::{ask_interruptibly, require_confirmation},
};

/// The option `--yes` of a command that cannot be undone.
#[derive(Args, Debug)]
pub(crate) struct ConfirmationOption {
    /// Do not prompt for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
}

impl ConfirmationOption {
    /// Asks at the terminal, unless `--yes` is given. `consequence` is a clause that says what the command does.
    ///
    /// Without a terminal it only warns, or fails if an operator has set `confirmations`.
    pub(crate) async fn require(&self, consequence: &str, context: &Context) -> CommandResult {
        if self.yes {
            return Ok(());
        }
        let settings = match context.client.settings().await {
            Ok(settings) => settings,
            // The servers refuse this client the command too, with a reason that fits the command.
            Err(Error::Rejected(_)) => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        let refusal = format!("nothing was changed: {consequence}, so confirmation is required");
        if can_ask() {
            let question = format!("This cannot be undone: {consequence}. Continue?");
            return require_confirmation(ask_interruptibly(question).await?, &refusal);
        }
        let name = DirectorySetting::Confirmations.as_str();
        if settings.iter().any(|it| it.name == name && it.value == 1) {
            return require_confirmation(false, &refusal);
        }
        context.out.warn(&format!(
            "{consequence}; if you set {name}=1, this command requires --yes"
        ));
        Ok(())
    }
}
