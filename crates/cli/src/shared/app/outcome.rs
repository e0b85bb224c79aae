//! Reports the effect of a command on an app.

use quorid_admin::{Change, Effect};
use quorid_api::proto::{App, AppKind};
use quorid_directory::app::Kind;
use serde_json::json;

use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    terminal::escape,
};

/// The effect of a command on one app.
pub(crate) struct Outcome<'a> {
    pub(crate) name: &'a str,
    pub(crate) kind: Kind,
    pub(crate) effect: Effect,
    pub(crate) changes: &'a [Change],
    /// The result of [`assigned_to`].
    pub(crate) assigned_to: String,
    /// Hosts of the redirect URIs, if they come from a metadata document.
    pub(crate) redirect_hosts: &'a [String],
}

impl Outcome<'_> {
    /// The value of `outcome` in JSON.
    pub(crate) fn as_str(&self) -> &'static str {
        match self.effect {
            Effect::Created => "created",
            Effect::Updated => "changed",
            Effect::Unchanged => "unchanged",
        }
    }

    /// Names of the changed properties of an app that existed already.
    pub(crate) fn changed(&self) -> Vec<&str> {
        if self.effect == Effect::Created {
            return Vec::new();
        }
        let changes = self.changes.iter();
        changes.map(|change| change.name.as_str()).collect()
    }

    /// Describes in one line what was done, and who has access to the app.
    pub(crate) fn to_text(&self) -> String {
        self.summary("created", "changed")
    }

    /// Describes what would be done, with a line for each change.
    pub(crate) fn to_dry_run_text(&self) -> String {
        self.summary("would create", "would change") + &change_lines(self.changes)
    }

    fn summary(&self, created: &str, changed: &str) -> String {
        let app = format!("the {} {}", self.kind.name(), self.name);
        let mut line = match self.effect {
            Effect::Created => format!("{created} {app}"),
            Effect::Updated => format!("{changed} {app}: {}", self.changed().join(", ")),
            Effect::Unchanged => format!("{app} already exists"),
        };
        if self.kind != Kind::Machine {
            line += &format!("; assigned to {}", self.assigned_to);
        }
        if !self.redirect_hosts.is_empty() {
            line += &format!("; logins redirect to {}", self.redirect_hosts.join(", "));
        }
        escape(&line).into_owned()
    }
}

/// Describes who has access to an app.
pub(crate) fn assigned_to(app: &App) -> String {
    if app.redirect_uris.is_empty() && !app.redirect_patterns.is_empty() {
        return "nobody: it has no redirect URI yet".to_owned();
    }
    if app.kind() == AppKind::M2m {
        return "nobody: an M2M app".to_owned();
    }
    let needs_scope = app.kind() == AppKind::Api && !app.scopes.is_empty();
    describe_access(app.everybody(), &app.groups, needs_scope)
}

/// Describes who has access to an app with these groups. `needs_scope` is for an API with scopes.
pub(crate) fn describe_access(everybody: bool, groups: &[String], needs_scope: bool) -> String {
    if everybody && needs_scope {
        "everybody with a scope".to_owned()
    } else if everybody {
        "everybody".to_owned()
    } else if groups.is_empty() {
        "nobody: no group is assigned".to_owned()
    } else {
        groups.join(", ")
    }
}

/// An indented line for each change, with its old and new values.
pub(crate) fn change_lines(changes: &[Change]) -> String {
    let lines = changes
        .iter()
        .map(|change| format!("\n  {}", escape(&change.to_string())));
    lines.collect()
}

/// Prints the failure of one app of a file.
pub(crate) fn report_failure(
    name: &str,
    error: quorid_admin::Error,
    context: &Context,
) -> CommandResult {
    let failure = CommandFailure::from(error);
    if context.out.is_json() {
        let error = json!({"name": name, "outcome": "failed", "error": failure.to_json()});
        return context.out.json(&error);
    }
    let warning = format!("app `{name}`: {}", failure.message);
    context.out.warn(&warning);
    Ok(())
}
