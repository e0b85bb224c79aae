//! Makes the configuration of the directory equal to a set of documents, or only compares them.
//!
//! The setting `whole` declares a file complete, so that what it omits is removed. A *foreign* file
//! is a whole export of another cluster; what it omits is kept instead. *Leftovers* are differences
//! that applying never removes, such as an account that was disabled manually.

use std::time::SystemTime;

use quorid_api::{Change, Client, Draft};

use super::{
    authors,
    difference::Difference,
    file::Document,
    load::load,
    plan::{self, Plan, Progress},
};
use crate::{Error, Files, Result};

const FOREIGN_FILE_WARNING: &str = "was exported from another cluster, so anything not listed in the file is \
    kept; to remove unlisted items, delete the file's exported_from line";

/// Options of a run.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// The run's handling of the differences.
    pub mode: Mode<'a>,
    /// Whether owned objects are deleted if no document has them.
    pub prunes: bool,
    /// Whether a whole file may cause mass removals and lock out admins.
    pub forces: bool,
    /// The authenticated username; `None` for a certificate.
    pub caller: Option<&'a str>,
    /// The current time.
    pub now: SystemTime,
}

/// A run's handling of the differences.
#[derive(Clone, Copy)]
pub enum Mode<'a> {
    /// Removes them.
    Apply,
    /// Validates the changes, and adds them to a draft for the preview of their effects on access.
    DryRun(&'a Draft),
    /// Finds their causes in the history.
    Check,
}

/// Receives what a run finds, in addition to what it changes.
pub trait Report: Progress {
    /// Receives a finding. An error stops the run.
    fn found(&mut self, finding: Finding<'_>) -> Result<(), Self::Error>;
}

/// A result of the comparison.
pub enum Finding<'a> {
    /// A change that a dry run would make.
    Planned(&'a Difference),
    /// A leftover, except in a check.
    Kept(&'a Difference),
    /// A difference in a check.
    Drift {
        /// The object and its properties.
        difference: &'a Difference,
        /// The latest change that can have caused it.
        cause: Option<Box<Change>>,
        /// Whether applying the file would leave it.
        is_leftover: bool,
    },
    /// The draft of a dry run is incomplete.
    UnknownEffects(Error),
}

/// How a run has ended.
#[must_use]
pub enum Outcome<E> {
    /// All changes were made, or validated in a dry run.
    Done,
    /// There is nothing to apply.
    Unchanged {
        /// Whether the directory differs nevertheless.
        has_leftovers: bool,
    },
    /// A check is complete.
    Checked(Check),
    /// Nothing was changed, because of the dangers in this message.
    NeedsForce(String),
    /// A step has failed. Earlier changes stay, and the next run continues with the rest.
    Stopped(E),
}

/// The summary of a check.
pub struct Check {
    /// Number of differences that applying would remove.
    pub differences: usize,
    /// Number of other differences.
    pub leftovers: usize,
    /// Whether the file has `whole`.
    pub is_whole: bool,
    /// Whether a file is foreign.
    pub is_foreign: bool,
}

impl Check {
    /// The error message, if anything differs.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        let count = self.differences + self.leftovers;
        (count > 0).then(|| format!("the directory differs from the file; differences: {count}"))
    }
}

/// Merges the documents, each with its name for messages, and applies them. Nothing was changed if
/// this returns an error.
pub async fn run<R: Report>(
    documents: Vec<(String, Document)>,
    options: Options<'_>,
    client: &Client,
    files: &dyn Files,
    report: &mut R,
) -> Result<Outcome<R::Error>, R::Error> {
    let is_check = matches!(options.mode, Mode::Check);
    let (mut document, is_foreign) = merge(documents, is_check, client, report).await?;
    if options.prunes && document.managed_by.is_none() {
        let why = "pruning deletes only objects that the file owns, but this file has no managed_by \
            line, so it owns nothing";
        let hint = "add managed_by = \"git\" as the file's first line";
        return Err(Error::invalid(why).hint(hint).into());
    }
    load(&mut document, files)?;
    let plan_options = plan::Options {
        prunes: options.prunes,
        now: options.now,
    };
    let plan = Plan::new(&document, plan_options, client, files).await?;
    for name in plan.absent_users() {
        report.warn(&format!(
            "the file lists the user `{name}`, who does not exist"
        ));
    }
    if is_check || document.managed_by.is_some() {
        for remark in plan.uncompared() {
            report.warn(remark);
        }
    }
    if is_check {
        report_drift(&plan, client, report).await?;
        return Ok(Outcome::Checked(Check {
            differences: plan.differences().count(),
            leftovers: plan.leftovers().len(),
            is_whole: document.whole.is_some(),
            is_foreign,
        }));
    }

    plan.validate(client).await?;
    for warning in plan.warnings() {
        report.warn(warning);
    }
    for leftover in plan.leftovers() {
        report.found(Finding::Kept(leftover))?;
    }
    if plan.differences().next().is_none() {
        let has_leftovers = !plan.leftovers().is_empty();
        return Ok(Outcome::Unchanged { has_leftovers });
    }
    if let Mode::DryRun(draft) = options.mode {
        for difference in plan.differences() {
            report.found(Finding::Planned(difference))?;
        }
        if let Err(error) = plan.draft(client, draft).await {
            report.found(Finding::UnknownEffects(error))?;
        }
    }

    // A dry run also checks for mass removals and lockouts, so that it fails as the real run would.
    let dangers = plan.dangers(options.caller, client).await?;
    if document.declares_whole() && !options.forces && !dangers.is_empty() {
        let why = format!("nothing was changed: {}", dangers.join("; "));
        return Ok(Outcome::NeedsForce(why));
    }
    for danger in &dangers {
        report.warn(danger);
    }
    if matches!(options.mode, Mode::Apply)
        && let Err(error) = plan.execute(client, report).await
    {
        return Ok(Outcome::Stopped(error));
    }
    Ok(Outcome::Done)
}

/// Returns the merged document, and whether any part is foreign.
async fn merge(
    parts: Vec<(String, Document)>,
    is_check: bool,
    client: &Client,
    report: &mut impl Report,
) -> Result<(Document, bool)> {
    let mut document = Document::default();
    let mut is_foreign = false;
    for (name, mut part) in parts {
        if part.is_foreign(client).await? {
            report.warn(&format!("{name} {FOREIGN_FILE_WARNING}"));
            is_foreign = true;
            // A check removes nothing, so it still compares what the file omits. It must find
            // drift even after a restore, which gives the cluster a new ID.
            if !is_check {
                part.keep_omitted();
            }
            // Drop the app options that only the exporting cluster would accept. Despite the
            // method's name, they are not the leftovers of a plan.
            part.drop_leftovers();
        }
        // Only for an earlier or foreign export: allow the plain HTTP URLs that it contains.
        part.allow_plain_http(client).await?;
        document = document.merge(part, &name)?;
    }
    Ok((document, is_foreign))
}

async fn report_drift<R: Report>(
    plan: &Plan<'_>,
    client: &Client,
    report: &mut R,
) -> Result<(), R::Error> {
    let differences: Vec<_> = plan.differences().collect();
    let leftovers = plan.leftovers().iter().collect();
    for (list, is_leftover) in [(differences, false), (leftovers, true)] {
        for difference in list {
            let cause = authors::last_change(difference, client)
                .await?
                .map(Box::new);
            report.found(Finding::Drift {
                difference,
                cause,
                is_leftover,
            })?;
        }
    }
    Ok(())
}
