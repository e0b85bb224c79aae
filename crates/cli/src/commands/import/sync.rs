//! `quorid import --sync`: the options, and the list of those who lose access.

use std::{io::BufRead, panic::resume_unwind};

use clap::Args;
use quorid_plans::import::{
    Import,
    report::Recorder,
    sync::{Plan, Source},
};
use tokio::sync::oneshot;

use super::{AccountImportFileReader, report::ImportProgressReporter, source::GUESSED_ENCODING};
use crate::shared::{errors::CommandResult, terminal::CliOutputWriter};

const NAME_BYTES_MAX: usize = 64;

#[derive(Args, Debug, Default)]
pub(crate) struct SyncOptions {
    /// Like --update, and disable those whom earlier files of this source had and this one lacks; SOURCE is a name such as hr
    #[arg(long, value_name = "SOURCE", value_parser = source_name)]
    pub(super) sync: Option<String>,
    /// With --sync, let up to this many persons be disabled or leave a group. Needed for more than two and more than a tenth,
    /// and if anybody loses a role
    #[arg(long, value_name = "NUMBER", requires = "sync")]
    pub(super) approve: Option<usize>,
}

fn source_name(text: &str) -> Result<String, String> {
    let is_plain = text
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if is_plain && (1..=NAME_BYTES_MAX).contains(&text.len()) {
        Ok(text.to_ascii_lowercase())
    } else {
        Err(format!(
            "name the source by up to {NAME_BYTES_MAX} letters, digits and hyphens, as in: quorid import people.csv --sync hr"
        ))
    }
}

pub(super) async fn run(
    name: String,
    approved: usize,
    mut lines: AccountImportFileReader<'static, Box<dyn BufRead + Send>>,
    import: &Import,
    report: &mut Recorder<ImportProgressReporter>,
    out: CliOutputWriter,
) -> CommandResult {
    // A thread of its own, so that an interrupted program does not wait for standard input.
    let (running, ended) = oneshot::channel::<()>();
    let reader = std::thread::spawn(move || {
        let _running = running;
        let source = Source::read(&name, &mut lines);
        if lines.has_guessed_encoding() {
            out.note(GUESSED_ENCODING);
        }
        source
    });
    let _ = ended.await;
    let source = reader.join().unwrap_or_else(|panic| resume_unwind(panic))?;
    let plan = Plan::new(import, source).await?;
    let brake = plan.check_brake(approved);
    if brake.is_ok() || import.client.is_dry_run() {
        report.losses(&plan.losses)?;
    }
    brake?;
    plan.run(import, report).await
}
