//! One difference between a file and the directory, and its output.

use quorid_api::{Change, HistoryOf};
use serde_json::{Value, json};

use crate::{
    commands::changes,
    shared::{context::Context, errors::CommandResult, record::time, terminal::escape},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Create,
    Change,
    Delete,
}

#[derive(Debug)]
pub(crate) struct Difference {
    /// The part of the file, such as `group`.
    pub(super) kind: &'static str,
    pub(super) name: String,
    pub(super) action: Action,
    /// Names of the properties that change.
    pub(super) fields: Vec<String>,
    /// The objects in whose histories its cause is. There are none for settings.
    pub(super) sources: Vec<HistoryOf>,
}

impl Difference {
    /// A difference of something that is no object; `None` if it exists and no field differs.
    pub(super) fn of(
        kind: &'static str,
        name: &str,
        is_new: bool,
        fields: Vec<String>,
    ) -> Option<Self> {
        let action = if is_new {
            Action::Create
        } else {
            Action::Change
        };
        (is_new || !fields.is_empty()).then(|| Self {
            kind,
            name: name.to_owned(),
            action,
            fields: if is_new { Vec::new() } else { fields },
            sources: Vec::new(),
        })
    }

    /// Prints it as done or as planned. `secret` is empty unless the servers have generated one.
    pub(super) fn show(&self, is_done: bool, secret: &str, context: &Context) -> CommandResult {
        let verb = self.verb();
        let mut json = self.json();
        json["dry_run"] = json!(!is_done);
        let mut text = self.text(&if is_done {
            format!("{verb}d")
        } else {
            format!("would {verb}")
        });
        if !secret.is_empty() {
            json["client_secret"] = json!(secret);
            text += &format!("\n  client secret  {secret}");
        }
        context.out.result(&json, text)?;
        context.out.flush()
    }

    /// Prints it with the change that has made it.
    pub(super) fn show_found(&self, change: Option<&Change>, context: &Context) -> CommandResult {
        let mut json = self.json();
        json["last_change"] = json!(change.map(|it| json!({
            "revision": it.revision, "time": time(it.time), "actor": it.actor, "actor_login_name": it.actor_login_name,
        })));
        let state = match self.action {
            Action::Create => "missing",
            Action::Change => "different",
            Action::Delete => "surplus",
        };
        let author = match change {
            Some(it) => format!(
                "last changed by {} at {}, revision {}",
                escape(&changes::by(it)),
                time(it.time),
                it.revision
            ),
            None => "the history has no such change, so the file has changed".to_owned(),
        };
        context.out.result(
            &json,
            format!("{}\n  {author}", self.text(&format!("{state}:"))),
        )
    }

    fn verb(&self) -> &'static str {
        match self.action {
            Action::Create => "create",
            Action::Change => "change",
            Action::Delete => "delete",
        }
    }

    fn json(&self) -> Value {
        json!({"kind": self.kind, "name": self.name, "action": self.verb(), "fields": self.fields})
    }

    fn text(&self, beginning: &str) -> String {
        let text = format!("{beginning} the {} {}", self.kind, self.name);
        let fields = if self.fields.is_empty() {
            String::new()
        } else {
            format!(": {}", self.fields.join(", "))
        };
        escape(&format!("{}{fields}", text.trim_end())).into_owned()
    }
}
