//! `quorid check`: checks the data directory of a stopped server for damaged data.

use std::path::PathBuf;

use clap::Args;
use quorid_server::check::{DataDirectoryCheckReport, RaftLogPosition, check};
use serde_json::{Value, json};

use crate::shared::{
    errors::{Cause, CommandFailure, CommandResult},
    terminal::{CliOutputWriter, escape},
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid check /var/lib/quorid
  quorid check /var/lib/quorid --output json

Reads every record of the log and every row of the state, and changes nothing. The server must be stopped. To compare
running servers, use `quorid cluster verify`.";

#[derive(Debug, Args)]
pub(crate) struct CheckDataDirectoryArgs {
    /// Data directory of a server that is not running
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

pub(crate) fn run(args: &CheckDataDirectoryArgs, out: CliOutputWriter) -> CommandResult {
    let report = check(&args.directory)
        .map_err(|error| CommandFailure::usage(error.to_string()).hint(error.hint()))?;
    out.result(&to_json(&report), to_text(&report))?;
    match report.problems.first() {
        None => Ok(()),
        Some(first) => {
            let message = format!("the data directory is damaged: {}", first.what);
            Err(CommandFailure::check_failed(Cause::CheckFailed, message)
                .hint(first.remedy.clone()))
        }
    }
}

fn to_text(report: &DataDirectoryCheckReport) -> String {
    let mut lines = vec![match &report.identity {
        Some(identity) => format!(
            "identity  server {} ({}) of cluster {}, format version {}",
            identity.server_id,
            escape(&identity.name),
            escape(&identity.cluster_id),
            identity.format_version
        ),
        None => "identity  none: the server has never been a member of a cluster".to_owned(),
    }];
    if let Some(log) = &report.log {
        let index = |at: Option<RaftLogPosition>| at.map_or(0, |at| at.index);
        // `torn` is the length in bytes of an incomplete record at the end of the log.
        let torn = match log.torn {
            0 => String::new(),
            bytes => format!(
                "; the last {bytes} bytes are an incomplete write from a power failure, and will \
                 be set aside at the next start"
            ),
        };
        lines.push(format!(
            "log       after entry {} up to entry {}, {} bytes in {} files{torn}",
            index(log.purged),
            index(log.last),
            log.bytes,
            log.files
        ));
    }
    if let Some(state) = &report.state {
        lines.push(format!(
            "state     revision {}, {} accounts, {} groups, digest {}",
            state.applied.unwrap_or(0),
            state.accounts,
            state.groups,
            state.digest
        ));
    }
    for problem in &report.problems {
        lines.push(format!("PROBLEM   {}", escape(&problem.what)));
    }
    if report.problems.is_empty() {
        lines.push("all is intact".to_owned());
    }
    lines.join("\n")
}

fn to_json(report: &DataDirectoryCheckReport) -> Value {
    let index = |at: Option<RaftLogPosition>| at.map(|at| at.index);
    let identity = report.identity.as_ref().map(|identity| {
        json!({
            "server_id": identity.server_id,
            "name": identity.name,
            "cluster_id": identity.cluster_id,
            "format_version": identity.format_version,
        })
    });
    let log = report.log.as_ref().map(|log| {
        json!({
            "purged": index(log.purged),
            "last": index(log.last),
            "bytes": log.bytes,
            "files": log.files,
            "torn_bytes": log.torn,
        })
    });
    let state = report.state.as_ref().map(|state| {
        json!({
            "revision": state.applied,
            "accounts": state.accounts,
            "groups": state.groups,
            "digest": state.digest,
        })
    });
    json!({
        "whole": report.problems.is_empty(),
        "identity": identity,
        "log": log,
        "state": state,
        "problems": report.problems,
    })
}
