//! Runs simulations with many seeds, each in its own process. In one process, static variables of
//! the libraries would keep their values from one run to the next.

use std::{
    fs,
    io::{Read as _, Write as _},
    path::Path,
    process::{Command, ExitCode, Stdio},
    str::FromStr,
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::Duration,
};

use anyhow::{Context as _, anyhow};
use clap::ValueEnum as _;
use quorid_history::report::{TestRunReport, shortened};

use crate::{
    backups, client_credentials, event_log, member_changes,
    mutant::{OF_BACKUPS, SimInjectedBug},
    one_time_codes,
    plan::KINDS,
    provisioning, read_leases,
    run::LARGE_GROUPS_DELETED,
    settings::SimulationSettings,
    sso,
};

/// Maximum processor time of a simulation run, in seconds. A run normally takes a few seconds, so a
/// longer one has failed. Waiting for a processor does not count, because the machine may be busy.
const PROCESSOR_TIME_MAX_S: f64 = 300.0;
/// Maximum duration of a simulation run in real seconds. It ends a run that hangs without using a
/// processor.
const REAL_TIME_MAX_S: f64 = 1_800.0;
/// Interval at which the program checks whether a simulation run in another process has ended.
const LOOK: Duration = Duration::from_millis(10);

/// An inclusive range of simulation seeds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SimulationSeedRange {
    first: u64,
    last: u64,
}

impl SimulationSeedRange {
    pub(crate) fn new(first: u64, last: u64) -> Self {
        Self { first, last }
    }
}

impl FromStr for SimulationSeedRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = |text: &str| text.parse::<u64>().map_err(|error| error.to_string());
        let (first, last) = text.split_once("..").ok_or("write first..last")?;
        let (first, last) = (number(first)?, number(last)?);
        if first > last {
            return Err(format!("{first} is more than {last}"));
        }
        Ok(Self { first, last })
    }
}

/// What a run simulates.
#[derive(Debug, Clone, Copy, clap::Args)]
pub(crate) struct Scenario {
    /// Time during which faults are injected, in simulated seconds
    #[arg(long, default_value_t = 20)]
    pub(crate) seconds: u64,
    /// Simulate backups and restores, with faults of their own
    #[arg(long, conflicts_with = "seconds")]
    pub(crate) backups: bool,
}

/// Parameters of one simulation run: its seed, its scenario, and which faults to inject.
#[derive(Debug, Clone)]
pub(crate) struct SimulationSeedAndFaultSelection {
    pub(crate) seed: u64,
    pub(crate) scenario: Scenario,
    /// Numbers of the planned faults to inject. `None` for all of them.
    pub(crate) only: Option<Vec<usize>>,
    pub(crate) mutant: Option<SimInjectedBug>,
}

impl SimulationSeedAndFaultSelection {
    /// Returns the parameters of a simulation run with all planned faults of the seed.
    pub(crate) fn new(seed: u64, scenario: Scenario, mutant: Option<SimInjectedBug>) -> Self {
        Self {
            seed,
            scenario,
            only: None,
            mutant,
        }
    }

    /// Returns the command line that repeats the simulation run.
    pub(crate) fn command_line(&self) -> String {
        format!("{} {} --trace", program_name(), self.arguments().join(" "))
    }

    fn arguments(&self) -> Vec<String> {
        let mut arguments: Vec<String> = ["run", "--seed"].map(str::to_owned).into();
        arguments.push(self.seed.to_string());
        if self.scenario.backups {
            arguments.push("--backups".to_owned());
        } else {
            arguments.extend(["--seconds".to_owned(), self.scenario.seconds.to_string()]);
        }
        if let Some(only) = &self.only {
            let only: Vec<String> = only.iter().map(usize::to_string).collect();
            arguments.extend(["--only".to_owned(), only.join(",")]);
        }
        arguments.extend(self.mutant.into_iter().flat_map(planted));
        arguments
    }

    /// Runs the simulation with these parameters in another process.
    fn run(&self) -> anyhow::Result<TestRunReport> {
        this_program(&self.arguments())
    }

    /// Searches for a smaller set of faults with which the simulation still fails. It first leaves
    /// out large parts of the fault plan, then smaller and smaller ones.
    fn shrink(&self, planned: usize) -> anyhow::Result<Self> {
        let mut smallest = self.clone();
        let mut kept: Vec<usize> = self.only.clone().unwrap_or_else(|| (0..planned).collect());
        let mut part = kept.len().div_ceil(2).max(1);
        loop {
            let mut from = 0;
            while from < kept.len() {
                let to = (from + part).min(kept.len());
                let fewer = Self {
                    only: Some([&kept[..from], &kept[to..]].concat()),
                    ..self.clone()
                };
                if fewer.run()?.violations.is_empty() {
                    from = to;
                } else {
                    kept.drain(from..to);
                    smallest = fewer;
                }
            }
            if part == 1 {
                return Ok(smallest);
            }
            part = part.div_ceil(2);
        }
    }
}

/// Path of the simulator as it was started, for command lines that repeat a run.
pub(crate) fn program_name() -> String {
    std::env::args().next().unwrap_or_default()
}

/// Returns the command-line options with which the simulator plants a bug.
pub(crate) fn planted(mutant: SimInjectedBug) -> [String; 2] {
    let value = mutant.to_possible_value();
    let name = value.map_or_else(String::new, |value| value.get_name().to_owned());
    ["--mutant".to_owned(), name]
}

/// Runs the simulator in another process, and returns its report. A crash or a time-out counts as a
/// violation.
pub(crate) fn this_program(arguments: &[String]) -> anyhow::Result<TestRunReport> {
    let program = std::env::current_exe().context("finding this program")?;
    let mut child = Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .context("running this program")?;
    let begun = uptime_s()?;
    let (mut out, mut err) = (child.stdout.take(), child.stderr.take());
    let (mut said, mut complained) = (Vec::new(), Vec::new());
    let status = thread::scope(|scope| {
        scope.spawn(|| out.as_mut().map(|out| out.read_to_end(&mut said)));
        scope.spawn(|| err.as_mut().map(|err| err.read_to_end(&mut complained)));
        loop {
            if let Some(status) = child.try_wait().context("waiting for a run")? {
                return anyhow::Ok(Some(status));
            }
            if processor_time_s(child.id())? > PROCESSOR_TIME_MAX_S
                || uptime_s()? - begun > REAL_TIME_MAX_S
            {
                child.kill().context("ending a run")?;
                child.wait().context("waiting for a run")?;
                return Ok(None);
            }
            thread::sleep(LOOK);
        }
    })?;
    let mut report = TestRunReport::parse(&String::from_utf8_lossy(&said));
    match status {
        None => {
            let why = format!(
                "time-out: the run did not finish within {PROCESSOR_TIME_MAX_S} s of processor time, or {REAL_TIME_MAX_S} s in all"
            );
            report.violations.push(why);
        }
        Some(status) if !status.success() && report.violations.is_empty() => {
            let complained = String::from_utf8_lossy(&complained);
            let why = format!("the process ended with {status}: {complained}");
            report.violations.push(why);
        }
        Some(_) => {}
    }
    Ok(report)
}

/// Processor time that a child process has used, in seconds.
fn processor_time_s(process: u32) -> anyhow::Result<f64> {
    /// Unit of the times in `/proc`.
    const TICKS_PER_SECOND: f64 = 100.0;
    let status = fs::read_to_string(format!("/proc/{process}/stat"))
        .context("reading the status of a run")?;
    // The program's name may contain spaces. After it, the times in user and kernel mode are the
    // 12th and 13th fields.
    let (_, fields) = status
        .rsplit_once(')')
        .context("finding the processor time of a run")?;
    let times = fields
        .split_whitespace()
        .skip(11)
        .take(2)
        .map(str::parse::<f64>);
    Ok(times.sum::<Result<f64, _>>()? / TICKS_PER_SECOND)
}

/// Requirements for a sweep, which simulates many seeds. If one is not met, the sweep fails.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SeedSweepCoverageRequirements {
    /// Number of leader changes that the simulations of all seeds must reach together. No further
    /// seed is simulated then.
    pub(crate) failovers: Option<u64>,
    /// Whether each kind of fault must occur at least once in the simulations of all seeds.
    pub(crate) all_kinds: bool,
}

/// Simulates a range of seeds, and prints the sums of their counters and all violations.
pub(crate) fn sweep(
    seeds: SimulationSeedRange,
    scenario: Scenario,
    jobs: usize,
    demand: SeedSweepCoverageRequirements,
    file: Option<&Path>,
) -> anyhow::Result<ExitCode> {
    let begun = uptime_s()?;
    let all = Mutex::new(TestRunReport::default());
    for_each(seeds, jobs, |seed| {
        let case = SimulationSeedAndFaultSelection::new(seed, scenario, None);
        let report = case.run()?;
        let enough = {
            let mut all = all.lock().unwrap_or_else(PoisonError::into_inner);
            all.merge(&report);
            for violation in &report.violations {
                let violation = shortened(violation);
                all.violations.push(format!("seed {seed}: {violation}"));
            }
            let failovers = all.figure("failovers");
            demand.failovers.is_some_and(|enough| failovers >= enough)
        };
        if !report.violations.is_empty() {
            tell_failure(&case, &report)?;
        }
        Ok(!enough)
    })?;
    let mut sum = all.into_inner().unwrap_or_else(PoisonError::into_inner);
    if let Some(wanted) = demand.failovers
        && sum.figure("failovers") < wanted
    {
        let why = format!("fewer than {wanted} failovers: more seeds are needed");
        sum.violations.push(why);
    }
    if scenario.backups {
        for figure in backups::FIGURES {
            if demand.all_kinds && sum.figure(figure) == 0 {
                sum.violations.push(format!("none of these: {figure}"));
            }
        }
    } else {
        sum.require_changes();
    }
    if demand.all_kinds && !scenario.backups {
        for kind in KINDS {
            if sum.figure(&format!("fault: {kind}")) == 0 {
                sum.violations
                    .push(format!("no fault of the kind `{kind}` was injected"));
            }
        }
        let of_logins = sso::FIGURES.into_iter().chain(one_time_codes::FIGURES);
        let of_logins = of_logins
            .chain(client_credentials::FIGURES)
            .chain(event_log::FIGURES)
            .chain(read_leases::FIGURES)
            .chain(provisioning::FIGURES);
        for figure in of_logins.chain([member_changes::FIGURE, LARGE_GROUPS_DELETED]) {
            if sum.figure(figure) == 0 {
                sum.violations.push(format!("none of these: {figure}"));
            }
        }
    }
    print!("{}", sum.table());
    sum.save(file)?;
    println!("\nin {:.0} s", uptime_s()? - begun);
    for violation in &sum.violations {
        println!("VIOLATION {violation}");
    }
    Ok(exit_code(sum.violations.is_empty()))
}

/// Prints the violations of a failed simulation, the command line that repeats it, and a command
/// line with fewer faults.
fn tell_failure(
    case: &SimulationSeedAndFaultSelection,
    report: &TestRunReport,
) -> anyhow::Result<()> {
    println!(
        "seed {} fails; to repeat it: {}",
        case.seed,
        case.command_line()
    );
    for violation in &report.violations {
        println!("  {}", shortened(violation));
    }
    let planned = report.figure("faults planned");
    let planned = usize::try_from(planned).context("few faults")?;
    if planned > 0 {
        let smallest = case.shrink(planned)?;
        println!("it fails with fewer faults: {}", smallest.command_line());
    }
    Ok(())
}

/// Runs one simulation. If it fails, searches for the fewest faults with which it still fails.
pub(crate) fn shrink(case: &SimulationSeedAndFaultSelection) -> anyhow::Result<ExitCode> {
    let report = case.run()?;
    if report.violations.is_empty() {
        println!("seed {} does not fail", case.seed);
        return Ok(ExitCode::FAILURE);
    }
    tell_failure(case, &report)?;
    Ok(ExitCode::SUCCESS)
}

/// Runs the simulation of each seed twice at the same time, and compares the traces. The two runs
/// share the machine, which must not influence them.
pub(crate) fn check_determinism(
    seeds: SimulationSeedRange,
    scenario: Scenario,
    jobs: usize,
) -> anyhow::Result<ExitCode> {
    let (same, differ) = (AtomicU64::new(0), AtomicU64::new(0));
    for_each(seeds, jobs, |seed| {
        let case = SimulationSeedAndFaultSelection::new(seed, scenario, None);
        let (first, second) = thread::scope(|scope| {
            let other = scope.spawn(|| case.run());
            (case.run(), other.join())
        });
        let second = second.map_err(|_| anyhow!("a thread panicked"))?;
        let (first, second) = (first?, second?);
        if first.hash == second.hash && !first.hash.is_empty() {
            same.fetch_add(1, Ordering::Relaxed);
        } else {
            differ.fetch_add(1, Ordering::Relaxed);
            println!(
                "seed {seed} gave two different traces: {} and {}",
                first.hash, second.hash
            );
        }
        Ok(true)
    })?;
    let differ = differ.into_inner();
    println!("{:>10}  seeds with the same trace twice", same.into_inner());
    println!("{differ:>10}  seeds with different traces");
    Ok(exit_code(differ == 0))
}

/// Plants one bug at a time, and runs simulations until one of them finds it.
pub(crate) fn mutants(
    seeds: SimulationSeedRange,
    scenario: Scenario,
    jobs: usize,
    file: Option<&Path>,
) -> anyhow::Result<ExitCode> {
    // A simulated cluster does not find the bugs that lose an installed snapshot, because the
    // server fetches it from another server again. Its checkpoints take no time, and its clients do
    // not read the groups of an account. Its log has no files. `storage-mutants` finds these bugs.
    let elsewhere = [
        SimInjectedBug::SnapshotNameNotSynced,
        SimInjectedBug::SnapshotSwapNotSynced,
        SimInjectedBug::WriteOvertakesCheckpoint,
        SimInjectedBug::PageCacheTrusted,
        SimInjectedBug::SyncMarkIgnored,
        SimInjectedBug::HeadOvertakesBlocks,
        SimInjectedBug::RenamedBeforeSync,
        SimInjectedBug::SuspendedMembershipCounts,
    ];
    let found_here = |mutant: &SimInjectedBug| {
        !elsewhere.contains(mutant) && (!scenario.backups || OF_BACKUPS.contains(mutant))
    };
    let mutants: Vec<SimInjectedBug> = SimInjectedBug::value_variants()
        .iter()
        .copied()
        .filter(found_here)
        .collect();
    each_mutant(&mutants, jobs, file, |mutant| {
        let scenario = Scenario {
            backups: OF_BACKUPS.contains(&mutant),
            ..scenario
        };
        for seed in seeds.first..=seeds.last {
            if !mutant.applies_to(&SimulationSettings::from_seed(
                seed,
                scenario.seconds * 1000,
            )) {
                continue;
            }
            let case = SimulationSeedAndFaultSelection::new(seed, scenario, Some(mutant));
            if let Some(why) = case.run()?.violations.first() {
                return Ok(Some(format!("found by seed {seed}: {}", shortened(why))));
            }
        }
        Ok(None)
    })
}

/// Prints for each planted bug how the checks found it. Fails if they did not find one.
pub(crate) fn each_mutant(
    mutants: &[SimInjectedBug],
    jobs: usize,
    file: Option<&Path>,
    find: impl Fn(SimInjectedBug) -> anyhow::Result<Option<String>> + Sync,
) -> anyhow::Result<ExitCode> {
    let missed = AtomicU64::new(0);
    let all = SimulationSeedRange::new(1, mutants.len() as u64);
    for_each(all, jobs, |number| {
        let mutant = mutants[usize::try_from(number - 1).context("few mutants")?];
        match find(mutant)? {
            Some(how) => println!("{mutant:?}: {how}"),
            None => {
                println!("{mutant:?}: NOT FOUND");
                missed.fetch_add(1, Ordering::Relaxed);
            }
        }
        Ok(true)
    })?;
    let missed = missed.into_inner();
    println!("{} planted bugs, {missed} of them not found", mutants.len());
    let mut report = TestRunReport::default();
    report.add("planted bugs", mutants.len() as u64);
    report.add("planted bugs not found", missed);
    report.save(file)?;
    Ok(exit_code(missed == 0))
}

pub(crate) fn exit_code(well: bool) -> ExitCode {
    if well {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Calls `work` for each seed, in `jobs` threads, until a call returns false.
pub(crate) fn for_each(
    seeds: SimulationSeedRange,
    jobs: usize,
    work: impl Fn(u64) -> anyhow::Result<bool> + Sync,
) -> anyhow::Result<()> {
    let next = AtomicU64::new(seeds.first);
    thread::scope(|scope| {
        let workers: Vec<_> = (0..jobs.max(1))
            .map(|_| {
                scope.spawn(|| {
                    loop {
                        let seed = next.fetch_add(1, Ordering::Relaxed);
                        if seed > seeds.last || seed < seeds.first {
                            return Ok(());
                        }
                        if !work(seed)? {
                            next.store(u64::MAX, Ordering::Relaxed);
                        }
                        // Errors of the flush are ignored: if standard output is closed, the next
                        // `println!` reports it.
                        let _ = std::io::stdout().flush();
                    }
                })
            })
            .collect();
        workers.into_iter().try_for_each(|worker| {
            let ended: anyhow::Result<()> =
                worker.join().map_err(|_| anyhow!("a thread panicked"))?;
            ended
        })
    })
}

/// Returns the seconds since the machine started. The clocks of the C library cannot be used,
/// because this program replaces them by simulated ones.
pub(crate) fn uptime_s() -> anyhow::Result<f64> {
    let text = fs::read_to_string("/proc/uptime").context("reading /proc/uptime")?;
    let first = text
        .split_whitespace()
        .next()
        .context("/proc/uptime is empty")?;
    first.parse().context("reading /proc/uptime")
}
