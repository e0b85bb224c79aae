//! Collects the results of the leader's sync for [`SourceRun`].

use std::{collections::HashSet, mem::take};

use quorid_directory::SourceRun;
use quorid_formats::{FilePosition, entries::IgnoredLdifItemCounts};

use crate::{
    Error, Result,
    import::report::{Effect, GROUP, Gain, ImportResult, Loss, Rejection, Report},
};

#[derive(Default)]
pub(super) struct RunReport {
    created: u32,
    updated: u32,
    unchanged: u32,
    /// Number of users who are disabled or leave a group.
    pub(super) losses: u32,
    /// Users and groups whose gains need approval too.
    pub(super) held_back: usize,
    rejected: u32,
    /// Losses and gains. They come first, because the list may be truncated.
    notable: Vec<String>,
    rejections: Vec<String>,
    pub(super) warnings: Vec<String>,
    /// Messages about invalid values that were dropped from accepted entries.
    left_out: Vec<String>,
    /// Creations and updates.
    routine: Vec<String>,
}

impl RunReport {
    /// Adds the changes of a second pass over the same entries, whose rejections replace these.
    pub(super) fn append(&mut self, next: Self) {
        let repeated: HashSet<_> = next.warnings.iter().collect();
        self.warnings.retain(|line| !repeated.contains(line));
        *self = Self {
            created: self.created + next.created,
            updated: self.updated + next.updated,
            // The second pass sees the users whom the first has written as unchanged.
            unchanged: next.unchanged.saturating_sub(self.created + self.updated),
            losses: self.losses + next.losses,
            notable: [take(&mut self.notable), next.notable].concat(),
            routine: [take(&mut self.routine), next.routine].concat(),
            warnings: [take(&mut self.warnings), next.warnings].concat(),
            ..next
        };
    }

    /// Builds the stored result. `error` is empty if the sync has succeeded.
    pub(super) fn finish(mut self, error: String) -> SourceRun {
        let left_out = match self.left_out.len() {
            0 => String::new(),
            count => format!("; values left out: {count}"),
        };
        self.notable.append(&mut self.rejections);
        self.notable.append(&mut self.warnings);
        self.notable.append(&mut self.left_out);
        self.notable.append(&mut self.routine);
        SourceRun {
            error,
            summary: format!(
                "users: {} created, {} updated, {} unchanged, {} losing access; rejected entries: {}{left_out}",
                self.created, self.updated, self.unchanged, self.losses, self.rejected
            ),
            // Include the gains that were held back, because an approval must cover both.
            losses: self.losses.saturating_add(self.held_back.try_into().unwrap_or(u32::MAX)),
            rejected: self.rejected,
            details: self.notable,
            ..SourceRun::default()
        }
        .shortened()
    }
}

impl Report for &mut RunReport {
    type Error = Error;

    fn done(&mut self, _: FilePosition, object: ImportResult) -> Result {
        let ImportResult { name, fields, .. } = &object;
        match (object.effect, name.strip_prefix(GROUP)) {
            (Effect::Unchanged, Some(_)) => {}
            (Effect::Created, Some(group)) => self.routine.push(format!("create group {group}")),
            (Effect::Updated, Some(group)) => {
                self.routine
                    .push(format!("update group {group}: {}", fields.join(", ")));
            }
            (Effect::Unchanged, None) => self.unchanged += 1,
            (Effect::Created, None) => {
                self.created += 1;
                self.routine.push(format!("create {name}"));
            }
            (Effect::Updated, None) => {
                self.updated += 1;
                self.routine
                    .push(format!("update {name}: {}", fields.join(", ")));
            }
        }
        Ok(())
    }

    fn rejected(&mut self, _: FilePosition, line: Rejection) -> Result {
        let name = match line.login_name.as_str() {
            "" => "an entry".to_owned(),
            name => display_name(name),
        };
        self.rejected += 1;
        self.rejections
            .push(format!("rejected {name}: {}", line.error));
        Ok(())
    }

    fn left_out(&mut self, _: FilePosition, name: &str, message: String) -> Result {
        self.left_out
            .push(format!("warning for {}: {message}", display_name(name)));
        Ok(())
    }

    fn warn(&mut self, _: FilePosition, name: &str, text: &str) {
        self.warnings.push(format!("warning for {name}: {text}"));
    }

    fn report_ignored_items(&mut self, _: IgnoredLdifItemCounts) {}

    fn loses(&mut self, name: &str, loss: &Loss) -> Result {
        self.losses += 1;
        if loss.is_disabled {
            self.notable.push(format!("disable {name}"));
        }
        if !loss.groups.is_empty() {
            let groups: Vec<_> = loss.groups.iter().map(String::as_str).collect();
            self.notable
                .push(format!("remove {name} from {}", groups.join(", ")));
        }
        Ok(())
    }

    fn gains(&mut self, name: &str, gain: Gain) -> Result {
        for (applies, verb) in [(gain.is_adopted, "adopt"), (gain.is_enabled, "enable")] {
            if applies {
                self.notable.push(format!("{verb} {}", display_name(name)));
            }
        }
        Ok(())
    }

    fn nests(&mut self, inner: &str, outer: &str, is_added: bool) {
        self.notable.push(if is_added {
            format!("add group {inner} to {outer}")
        } else {
            format!("remove group {inner} from {outer}")
        });
    }
}

/// A username, or `group` and the name of a group.
fn display_name(name: &str) -> String {
    let group = name.strip_prefix(GROUP);
    group.map_or_else(|| name.to_owned(), |group| format!("group {group}"))
}
