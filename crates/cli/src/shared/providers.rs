//! Finds the provider that an option names.

use quorid_api::Provider;

use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
};

/// Reads the provider with this name, which must exist.
pub(crate) async fn find(name: &str, context: &Context) -> CommandResult<Provider> {
    let found = context
        .client
        .providers(Some(name))
        .await?
        .pop()
        .filter(|_| !name.is_empty());
    found.ok_or_else(|| {
        CommandFailure::not_found(Cause::NoProvider, format!("there is no provider `{name}`"))
            .hint("quorid provider list")
    })
}
