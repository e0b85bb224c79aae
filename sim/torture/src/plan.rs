//! Plan of the faults for real servers: either a fixed number of each kind in an order that the
//! seed determines, or random faults until a deadline.

use std::{fmt, time::Duration};

use quorid_history::chance::SeededRandomGenerator;
use quorid_lab::testbed::PartitionKind;
use tokio::time::Instant;

use crate::kind::TortureFaultKind;

/// Shortest and longest time for which a leader process is stopped by SIGSTOP, in ms.
const STOP_MS: (u64, u64) = (100, 10_000);
/// Smallest and largest delay of a slow disk sync, in ms.
const SLOW_SYNC_MS: (u64, u64) = (50, 2000);

/// Role of the server that a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FaultTargetRaftRole {
    Leader,
    Follower,
}

/// A fault with its random parameters, and the pause before it.
#[derive(Debug, Clone)]
pub(crate) struct ScheduledTortureFault {
    /// Pause before the fault, while the cluster works normally.
    pub(crate) pause: Duration,
    pub(crate) strike: TortureFault,
}

/// A fault that the test injects into real servers.
#[derive(Debug, Clone)]
pub(crate) enum TortureFault {
    Kill {
        /// Time from the kill of a server until its restart.
        away: Duration,
        /// If true, the test may inject the fault while servers still catch up after the previous
        /// one.
        early: bool,
    },
    AllKilled {
        /// Pause between the restarts of two servers.
        apart: Duration,
    },
    Stop {
        lasts: Duration,
    },
    SyncError {
        target: FaultTargetRaftRole,
        /// Number of disk syncs of each thread that succeed before the first one fails.
        after: u64,
        /// If true, only one disk sync fails. A server that retried it would see a success,
        /// although data is lost.
        once: bool,
        away: Duration,
    },
    SlowSync {
        target: FaultTargetRaftRole,
        delay: Duration,
        lasts: Duration,
    },
    FullDisk {
        target: FaultTargetRaftRole,
        lasts: Duration,
        /// If true, the server is restarted once while the disk is still full, which must fail.
        start_full: bool,
    },
    NetworkCut {
        cut: PartitionKind,
        lasts: Duration,
    },
}

impl TortureFault {
    pub(crate) fn kind(&self) -> TortureFaultKind {
        match self {
            Self::Kill { .. } => TortureFaultKind::Kill,
            Self::AllKilled { .. } => TortureFaultKind::AllKilled,
            Self::Stop { .. } => TortureFaultKind::Stop,
            Self::SyncError { .. } => TortureFaultKind::SyncError,
            Self::SlowSync { .. } => TortureFaultKind::SlowSync,
            Self::FullDisk { .. } => TortureFaultKind::FullDisk,
            Self::NetworkCut { .. } => TortureFaultKind::Cut,
        }
    }
}

impl fmt::Display for TortureFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = self.kind();
        match self {
            Self::Kill { away, early } => {
                let early = if *early { ", early" } else { "" };
                write!(f, "{kind}, back after {away:?}{early}")
            }
            Self::AllKilled { apart } => write!(f, "{kind}, started {apart:?} apart"),
            Self::Stop { lasts } => write!(f, "{kind} for {lasts:?}"),
            Self::SyncError {
                target,
                after,
                once,
                ..
            } => {
                let times = if *once { "one" } else { "all" };
                write!(
                    f,
                    "{kind}: {target:?}, {times} after {after} successful ones"
                )
            }
            Self::SlowSync { target, delay, .. } => write!(f, "{kind}: {target:?}, by {delay:?}"),
            Self::FullDisk {
                target, start_full, ..
            } => {
                let start = if *start_full {
                    ", restarted while it is full"
                } else {
                    ""
                };
                write!(f, "{kind}: {target:?}{start}")
            }
            Self::NetworkCut { cut, lasts } => write!(f, "{kind} ({}) for {lasts:?}", cut.as_str()),
        }
    }
}

/// Faults that the user requests: a number of each kind, or random faults of some kinds until a
/// deadline.
#[derive(Debug, Clone)]
pub(crate) enum TortureFaultSelection {
    Counts(Vec<(TortureFaultKind, u64)>),
    Until(Instant, Vec<TortureFaultKind>),
}

/// The remaining faults of a test run.
pub(crate) struct TortureFaultPlan {
    chance: SeededRandomGenerator,
    /// Planned faults in reverse order, so that the next one is the last element.
    counted: Vec<ScheduledTortureFault>,
    until: Option<(Instant, Vec<TortureFaultKind>)>,
}

impl TortureFaultPlan {
    pub(crate) fn new(seed: u64, wanted: TortureFaultSelection) -> Self {
        let mut plan = Self {
            chance: SeededRandomGenerator::new(seed, "plan"),
            counted: Vec::new(),
            until: None,
        };
        match wanted {
            TortureFaultSelection::Until(end, kinds) => plan.until = Some((end, kinds)),
            TortureFaultSelection::Counts(counts) => {
                for (kind, count) in counts {
                    for number in 0..count {
                        let planned = plan.draw(kind, (number, count));
                        plan.counted.push(planned);
                    }
                }
                for last in (1..plan.counted.len()).rev() {
                    let other = plan.chance.in_range(0..=last as u64);
                    let other = usize::try_from(other).expect("an index of a vector fits");
                    plan.counted.swap(last, other);
                }
            }
        }
        plan
    }

    /// Returns whether all planned faults were injected, or the time for faults is over.
    pub(crate) fn is_over(&self) -> bool {
        match &self.until {
            Some((end, kinds)) => kinds.is_empty() || Instant::now() >= *end,
            None => self.counted.is_empty(),
        }
    }

    /// Returns the next fault to inject, or `None` at the end of the plan.
    pub(crate) fn next(&mut self) -> Option<ScheduledTortureFault> {
        if self.is_over() {
            return None;
        }
        match &self.until {
            Some((_, kinds)) => {
                let kind = *self.chance.choose(kinds);
                Some(self.draw(kind, (0, 1)))
            }
            None => self.counted.pop(),
        }
    }

    /// Draws a fault with random parameters. `share` is the index of this fault among the faults of
    /// its kind, and their total number. It spreads their durations evenly over the whole range, so
    /// that runs take about the same time with every seed.
    fn draw(&mut self, kind: TortureFaultKind, share: (u64, u64)) -> ScheduledTortureFault {
        let pause = self.ms(0, 300);
        let target = if self.chance.percent(60) {
            FaultTargetRaftRole::Leader
        } else {
            FaultTargetRaftRole::Follower
        };
        let strike = match kind {
            TortureFaultKind::Kill => TortureFault::Kill {
                away: match self.chance.in_range(0..=9) {
                    0..=3 => Duration::ZERO,
                    4..=6 => self.ms(50, 1000),
                    _ => self.ms(1000, 4000),
                },
                early: self.chance.percent(30),
            },
            TortureFaultKind::AllKilled => TortureFault::AllKilled {
                apart: self.ms(0, 500),
            },
            TortureFaultKind::Stop => TortureFault::Stop {
                lasts: self.log_uniform(STOP_MS, share),
            },
            TortureFaultKind::SyncError => TortureFault::SyncError {
                target,
                after: self.chance.in_range(0..=8),
                once: self.chance.percent(50),
                away: self.ms(0, 1500),
            },
            TortureFaultKind::SlowSync => TortureFault::SlowSync {
                target,
                delay: self.log_uniform(SLOW_SYNC_MS, share),
                lasts: self.ms(1000, 4000),
            },
            TortureFaultKind::FullDisk => TortureFault::FullDisk {
                target,
                lasts: self.ms(500, 2500),
                start_full: self.chance.percent(50),
            },
            TortureFaultKind::Cut => TortureFault::NetworkCut {
                cut: if self.chance.percent(50) {
                    PartitionKind::All
                } else {
                    PartitionKind::Peers
                },
                lasts: self.ms(500, 5000),
            },
        };
        ScheduledTortureFault { pause, strike }
    }

    fn ms(&mut self, from: u64, to: u64) -> Duration {
        Duration::from_millis(self.chance.in_range(from..=to))
    }

    /// Returns a duration that is distributed evenly on a logarithmic scale: one between 0.1 and 1
    /// s is as likely as one between 1 and 10 s.
    fn log_uniform(&mut self, (from, to): (u64, u64), (number, count): (u64, u64)) -> Duration {
        let within = self.chance.in_range(0..=999) as f64 / 1000.0;
        let share = (number as f64 + within) / count as f64;
        let factor = (to as f64 / from as f64).powf(share);
        Duration::from_millis(from).mul_f64(factor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(seed: u64, counts: &[(TortureFaultKind, u64)]) -> Vec<ScheduledTortureFault> {
        let mut plan = TortureFaultPlan::new(seed, TortureFaultSelection::Counts(counts.to_vec()));
        std::iter::from_fn(|| plan.next()).collect()
    }

    #[test]
    fn a_plan_has_what_was_wanted_and_a_seed_decides_its_order() {
        let wanted = [
            (TortureFaultKind::Kill, 20),
            (TortureFaultKind::Stop, 10),
            (TortureFaultKind::FullDisk, 3),
        ];
        let planned = all(7, &wanted);
        for (kind, count) in wanted {
            let of_kind = planned.iter().filter(|each| each.strike.kind() == kind);
            assert_eq!(of_kind.count() as u64, count);
        }
        let told = |seed| format!("{:?}", all(seed, &wanted));
        assert_eq!(told(7), told(7));
        assert_ne!(told(7), told(8));
    }

    #[test]
    fn stops_cover_their_range_and_their_sum_is_bounded() {
        for seed in 0..50 {
            let mut lengths: Vec<Duration> = all(seed, &[(TortureFaultKind::Stop, 10)])
                .iter()
                .map(|planned| {
                    let TortureFault::Stop { lasts } = planned.strike else {
                        panic!("only stops were wanted");
                    };
                    lasts
                })
                .collect();
            lengths.sort_unstable();
            assert!(lengths[0] >= Duration::from_millis(100) && lengths[0] < lengths[9]);
            assert!(lengths[0] < Duration::from_millis(160), "{lengths:?}");
            assert!(lengths[9] > Duration::from_secs(6), "{lengths:?}");
            let sum: Duration = lengths.iter().sum();
            assert!(sum < Duration::from_secs(28), "{sum:?}");
        }
    }

    #[test]
    fn when_the_time_is_over_nothing_is_left() {
        let over = TortureFaultSelection::Until(Instant::now(), vec![TortureFaultKind::Kill]);
        assert!(TortureFaultPlan::new(1, over).next().is_none());
        let nothing =
            TortureFaultSelection::Until(Instant::now() + Duration::from_secs(60), Vec::new());
        assert!(TortureFaultPlan::new(1, nothing).is_over());
    }
}
