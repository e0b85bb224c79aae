//! Simulation of power cuts for the storage of one server. It runs thousands of cuts in seconds.
//! The server's state is on the simulated disk. The Raft log is the real implementation, with real
//! files.

mod app_logins;
mod assertions;
mod commands;
mod crash_images;
mod every_sync;
mod log_folder;
mod machine;
mod model;
mod page_cache;
mod second_factors;
mod staged_changes;
mod tail_damage;

use std::{
    any::Any,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
    process::ExitCode,
    sync::{Mutex, PoisonError},
};

use anyhow::ensure;
use quorid_history::report::{TestRunReport, shortened};

use self::machine::StorageSimulationHarness;
use crate::{
    mutant::{self, SimInjectedBug},
    sweep::{
        SimulationSeedRange, each_mutant, exit_code, for_each, planted, program_name, this_program,
        uptime_s,
    },
};

/// Number of power cuts for each seed. With more, the server's state would get large. With one, no
/// cut would affect storage that an earlier cut had damaged.
const CUTS_A_SEED: u64 = 5;
/// Number of power cuts from which a simulation fails unless each counted kind of command and fault
/// has occurred.
const CUTS_WITH_ALL_COUNTED_COMMANDS: u64 = 200;
/// One in this many seeds also runs [`every_sync`], beginning with the first.
const EVERY_SYNC_STEP: usize = 200;

/// Simulates at least `cuts` power cuts, from the seed `first` on, and prints a table of the
/// results.
pub(crate) fn storage(
    first: u64,
    cuts: u64,
    jobs: usize,
    mutant: Option<SimInjectedBug>,
    file: Option<&Path>,
) -> anyhow::Result<ExitCode> {
    if let Some(mutant) = mutant {
        let planted = mutant::OF_STORAGE.contains(&mutant);
        ensure!(
            planted,
            "the bug {mutant:?} cannot be planted in storage alone; `mutants` tests it"
        );
    }
    let begun = uptime_s()?;
    let last = first + cuts.div_ceil(CUTS_A_SEED).max(1) - 1;
    let seeds = SimulationSeedRange::new(first, last);
    let sum = Mutex::new(TestRunReport::default());
    for_each(seeds, jobs, |seed| {
        let cuts = CUTS_A_SEED.min(cuts - (seed - first) * CUTS_A_SEED);
        let report = run(seed, cuts);
        let mut sum = sum.lock().unwrap_or_else(PoisonError::into_inner);
        sum.merge(&report);
        for violation in &report.violations {
            println!("VIOLATION seed {seed}: {}", shortened(violation));
            println!("to repeat it: {}", command_line(seed, cuts, mutant));
            sum.violations.push(violation.clone());
        }
        Ok(true)
    })?;
    let mut sum = sum.into_inner().unwrap_or_else(PoisonError::into_inner);
    for seed in (first..=last).step_by(EVERY_SYNC_STEP) {
        if !sum.violations.is_empty() {
            break;
        }
        if let Err(error) = every_sync::run(seed, &mut sum) {
            let violation = format!("{error:#}");
            println!("VIOLATION seed {seed}: {}", shortened(&violation));
            println!("to repeat it: {}", command_line(seed, 1, mutant));
            sum.violations.push(violation);
        }
    }
    if mutant.is_none() && cuts >= CUTS_WITH_ALL_COUNTED_COMMANDS {
        let of_logins = second_factors::FIGURES
            .into_iter()
            .chain(assertions::FIGURES);
        for figure in of_logins.chain([
            app_logins::FIGURE,
            staged_changes::FIGURE,
            page_cache::FIGURE,
            tail_damage::FIGURE,
        ]) {
            if sum.figure(figure) == 0 {
                let why = format!("none of these: {figure}");
                println!("VIOLATION {why}");
                sum.violations.push(why);
            }
        }
    }
    print!("{}", sum.table());
    sum.save(file)?;
    let (seconds, done) = (uptime_s()? - begun, sum.figure("cuts"));
    let each_ms = seconds * 1000.0 / done.max(1) as f64;
    println!("\nin {seconds:.0} s, {each_ms:.2} ms for each power cut");
    Ok(exit_code(sum.violations.is_empty()))
}

/// Plants one storage bug at a time, each in its own process, and checks that simulated power cuts
/// find it.
pub(crate) fn storage_mutants(
    first: u64,
    cuts: u64,
    jobs: usize,
    file: Option<&Path>,
) -> anyhow::Result<ExitCode> {
    let (first, cuts) = (first.to_string(), cuts.to_string());
    let command = ["storage", "--seed", &first, "--cuts", &cuts].map(str::to_owned);
    each_mutant(&mutant::OF_STORAGE, jobs, file, |mutant| {
        let planted = planted(mutant);
        let report = this_program(&[&command[..], &planted[..]].concat())?;
        let found = report.violations.len();
        let why = report.violations.first();
        Ok(why.map(|why| format!("found {found} times in {cuts} cuts, first by {why}")))
    })
}

/// Simulates the power cuts of one seed. A panic counts as a violation.
fn run(seed: u64, cuts: u64) -> TestRunReport {
    let run = || StorageSimulationHarness::new(seed).map(|machine| machine.run(cuts));
    let violated = |what: String| TestRunReport {
        violations: vec![what],
        ..TestRunReport::default()
    };
    match catch_unwind(AssertUnwindSafe(run)) {
        Ok(Ok(report)) => report,
        Ok(Err(error)) => violated(format!("the simulated storage cannot be created: {error}")),
        Err(panic) => violated(format!("panicked: {}", text_of(&*panic))),
    }
}

fn text_of(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    text.unwrap_or("without a message")
}

/// Returns the command line that repeats a simulation of power cuts.
fn command_line(seed: u64, cuts: u64, mutant: Option<SimInjectedBug>) -> String {
    let line = format!(
        "{} storage --seed {seed} --cuts {cuts} --trace",
        program_name()
    );
    match mutant {
        Some(mutant) => format!("{line} {}", planted(mutant).join(" ")),
        None => line,
    }
}
