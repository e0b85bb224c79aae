//! `quorid-sim` runs Quorid's servers in a simulated environment with faults. README.md describes
//! what is simulated and what is not.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "the simulator prints its reports"
)]

mod backups;
mod certificates;
mod client_credentials;
mod clients;
mod disk;
mod event_log;
mod followers;
mod http;
mod judge;
mod machine;
mod member_changes;
mod middlebox;
mod mutant;
mod nemesis;
mod observer;
mod one_time_codes;
mod plan;
mod provisioning;
mod read_leases;
mod run;
mod seams;
mod settings;
mod sso;
mod storage;
mod sweep;
mod trace;

use std::{
    panic,
    path::PathBuf,
    process::{self, ExitCode},
};

use clap::{Args, Parser, Subcommand};
use rand::{SeedableRng as _, rngs::StdRng};

use self::{
    mutant::SimInjectedBug,
    sweep::{
        Scenario, SeedSweepCoverageRequirements, SimulationSeedAndFaultSelection,
        SimulationSeedRange,
    },
};

/// Simulate clusters of Quorid with faults, and check all answers to clients
#[derive(Parser)]
struct SimulatorArguments {
    #[command(subcommand)]
    command: SimulatorCommand,
}

#[derive(Subcommand)]
enum SimulatorCommand {
    /// Run the simulation with one seed
    Run {
        /// Seed, which determines all faults, requests and timing
        #[arg(long)]
        seed: u64,
        /// Print the events of the simulation to standard error
        #[arg(long)]
        trace: bool,
        /// Filter for the servers' log lines in the trace, in the syntax of RUST_LOG
        #[arg(long, default_value = "quorid=info,turmoil::sim=info")]
        log: String,
        /// Plant a bug in the simulated cluster, which the checks have to find
        #[arg(long)]
        mutant: Option<SimInjectedBug>,
        /// Numbers of the planned faults to inject, such as 0,4 [default: all]
        #[arg(long, value_delimiter = ',', num_args = 0..)]
        only: Option<Vec<usize>>,
        #[command(flatten)]
        scenario: Scenario,
    },
    /// Run a seed whose simulation fails, and search for the fewest faults with which it still
    /// fails
    Shrink {
        /// Seed whose simulation fails
        #[arg(long)]
        seed: u64,
        /// Plant a bug, with which the simulation fails
        #[arg(long)]
        mutant: Option<SimInjectedBug>,
        #[command(flatten)]
        scenario: Scenario,
    },
    /// Run simulations with many seeds, each in its own process, and print a table of the results
    Sweep {
        #[command(flatten)]
        many: SimSeedSweepCliOptions,
        /// Stop after this number of leader changes, and fail if there are fewer
        #[arg(long)]
        failovers: Option<u64>,
        /// Fail if a kind of fault never occurs in the simulations
        #[arg(long)]
        all_kinds: bool,
        /// Also write the table of results to this file
        #[arg(long)]
        report: Option<PathBuf>,
    },
    /// Plant one bug at a time, and check that the simulation of one of the seeds finds it
    Mutants {
        #[command(flatten)]
        many: SimSeedSweepCliOptions,
        /// Write the number of planted bugs, and of those that were not found, to this file
        #[arg(long)]
        report: Option<PathBuf>,
    },
    /// Simulate power cuts for the storage of one server, and check Raft log and state afterwards
    Storage {
        /// First seed to simulate; more follow until there are enough power cuts
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// Number of power cuts to simulate
        #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
        cuts: u64,
        /// Number of threads that simulate power cuts
        #[arg(long, default_value_t = 1)]
        jobs: usize,
        /// Print the events of the simulation to standard error
        #[arg(long)]
        trace: bool,
        /// Plant a bug in the simulated storage, which the checks have to find
        #[arg(long)]
        mutant: Option<SimInjectedBug>,
        /// Also write the table of results to this file
        #[arg(long)]
        report: Option<PathBuf>,
    },
    /// Plant one storage bug at a time, and check that simulated power cuts find it
    StorageMutants {
        /// First seed to simulate for each bug
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// Number of power cuts to simulate for each bug
        #[arg(long, default_value_t = 1000)]
        cuts: u64,
        /// Number of processes that run simulations at the same time
        #[arg(long, default_value_t = 1)]
        jobs: usize,
        /// Write the number of planted bugs, and of those that were not found, to this file
        #[arg(long)]
        report: Option<PathBuf>,
    },
    /// Run the simulation of each seed twice, and check that both traces are equal, byte for byte
    CheckDeterminism {
        #[command(flatten)]
        many: SimSeedSweepCliOptions,
    },
}

#[derive(Args, Clone, Copy)]
struct SimSeedSweepCliOptions {
    /// First and last seed to simulate, such as 1..200
    #[arg(long)]
    seeds: SimulationSeedRange,
    #[command(flatten)]
    scenario: Scenario,
    /// Number of processes that run simulations at the same time
    #[arg(long, default_value_t = 1)]
    jobs: usize,
}

fn main() -> anyhow::Result<ExitCode> {
    match SimulatorArguments::parse().command {
        SimulatorCommand::Run {
            seed,
            trace,
            log,
            mutant,
            only,
            scenario,
        } => {
            mutant::plant(mutant);
            quorid_directory::use_small_steps();
            exit_on_panic();
            // Tokio's own random choices, such as those of `select!`, come from this generator too.
            mad_turmoil::rand::set_rng(StdRng::seed_from_u64(seed));
            let clocks = mad_turmoil::time::SimClocksGuard::init();
            trace::begin(trace, &log);
            let report = if scenario.backups {
                backups::run(seed, only.as_deref())?
            } else {
                run::run(seed, scenario.seconds * 1000, only.as_deref())?
            };
            drop(clocks);
            print!("{report}");
            if report.violations.is_empty() {
                return Ok(ExitCode::SUCCESS);
            }
            let case = SimulationSeedAndFaultSelection {
                seed,
                scenario,
                only,
                mutant,
            };
            println!("to repeat it: {}", case.command_line());
            Ok(ExitCode::FAILURE)
        }
        SimulatorCommand::Sweep {
            many,
            failovers,
            all_kinds,
            report,
        } => {
            let demand = SeedSweepCoverageRequirements {
                failovers,
                all_kinds,
            };
            sweep::sweep(
                many.seeds,
                many.scenario,
                many.jobs,
                demand,
                report.as_deref(),
            )
        }
        SimulatorCommand::Shrink {
            seed,
            mutant,
            scenario,
        } => sweep::shrink(&SimulationSeedAndFaultSelection::new(
            seed, scenario, mutant,
        )),
        SimulatorCommand::Mutants { many, report } => {
            sweep::mutants(many.seeds, many.scenario, many.jobs, report.as_deref())
        }
        SimulatorCommand::Storage {
            seed,
            cuts,
            jobs,
            trace,
            mutant,
            report,
        } => {
            mutant::plant(mutant);
            quorid_directory::use_small_steps();
            if trace {
                trace::begin(trace, "quorid=info");
            }
            storage::storage(seed, cuts, jobs, mutant, report.as_deref())
        }
        SimulatorCommand::StorageMutants {
            seed,
            cuts,
            jobs,
            report,
        } => storage::storage_mutants(seed, cuts, jobs, report.as_deref()),
        SimulatorCommand::CheckDeterminism { many } => {
            sweep::check_determinism(many.seeds, many.scenario, many.jobs)
        }
    }
}

/// Makes a panic in any task fail the run. Tokio would only end that task.
fn exit_on_panic() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        print(panic);
        process::exit(101);
    }));
}
