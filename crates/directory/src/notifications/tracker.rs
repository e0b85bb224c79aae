//! Decides when a problem is reported, and when its end is.
//!
//! It counts rounds of checks instead of measuring time, so no clock can cause a notification.

use std::collections::BTreeMap;

use super::{News, Problem};

/// Numbers of rounds after which a change is reported.
#[derive(Debug, Clone, Copy)]
pub struct Thresholds {
    /// Failed rounds that make a problem. They add up until `passes` rounds in a row have passed.
    pub failures: u32,
    /// Consecutive passed rounds that end a problem.
    pub passes: u32,
    /// Replaces `passes` for a problem that has come back, so that it does not flap.
    pub passes_after_relapse: u32,
    /// Consecutive passed rounds after which a problem that comes back counts as a new one.
    pub passes_to_forget: u32,
}

/// The recent results of checks. They are not replicated: a new leader counts from zero.
#[derive(Debug)]
pub struct Tracker {
    thresholds: Thresholds,
    /// The key is the problem's check and its subject.
    streaks: BTreeMap<(String, String), Streak>,
}

#[derive(Debug, Default)]
struct Streak {
    failures: u32,
    passes: u32,
    has_recovered: bool,
    is_relapse: bool,
}

impl Tracker {
    /// Creates a tracker that has seen no round.
    pub const fn new(thresholds: Thresholds) -> Self {
        let streaks = BTreeMap::new();
        Self {
            thresholds,
            streaks,
        }
    }

    /// Counts a round that has `found` these problems. Returns the news that is due, and does so in
    /// each round until `reported` reflects it.
    ///
    /// `was_checked` gets a check and a subject. If it returns false, the round could not have
    /// found that problem, and counts neither for nor against it.
    pub fn observe(
        &mut self,
        reported: &[Problem],
        found: &[Problem],
        was_checked: impl Fn(&str, &str) -> bool,
    ) -> Vec<News> {
        let thresholds = self.thresholds;
        for problem in reported.iter().chain(found) {
            let key = (problem.check.clone(), problem.subject.clone());
            self.streaks.entry(key).or_default();
        }
        let mut news = Vec::new();
        for ((check, subject), streak) in &mut self.streaks {
            if was_checked(check, subject) {
                let matches =
                    |problem: &&Problem| problem.check == *check && problem.subject == *subject;
                let reported = reported.iter().find(matches);
                news.extend(match found.iter().find(matches) {
                    Some(problem) => streak.fail(thresholds, problem, reported.is_some()),
                    None => streak.pass(thresholds, reported),
                });
            }
        }
        self.streaks
            .retain(|_, streak| streak.passes < thresholds.passes_to_forget);
        news
    }
}

impl Streak {
    fn fail(&mut self, thresholds: Thresholds, found: &Problem, is_reported: bool) -> Option<News> {
        self.failures = self.failures.saturating_add(1);
        self.passes = 0;
        if is_reported || self.failures < thresholds.failures {
            return None;
        }
        self.is_relapse = self.has_recovered;
        Some(News::Failed(found.clone()))
    }

    fn pass(&mut self, thresholds: Thresholds, reported: Option<&Problem>) -> Option<News> {
        self.passes += 1;
        if self.passes >= thresholds.passes {
            self.failures = 0;
        }
        let problem = reported?;
        let needed = if self.is_relapse {
            thresholds.passes_after_relapse
        } else {
            thresholds.passes
        };
        if self.passes < needed {
            return None;
        }
        self.has_recovered = true;
        Some(News::Recovered(problem.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const THRESHOLDS: Thresholds = Thresholds {
        failures: 3,
        passes: 2,
        passes_after_relapse: 4,
        passes_to_forget: 6,
    };

    fn lost(server: &str) -> Problem {
        Problem {
            check: "quorum".to_owned(),
            subject: server.to_owned(),
            summary: String::new(),
            fix: String::new(),
        }
    }

    /// A round is `x` if it fails, `.` if it passes, and `?` if it cannot tell. `|` is a new
    /// leader. The result has `F` or `R` for each round with a failure or a recovery.
    fn run(rounds: &str) -> String {
        let mut tracker = Tracker::new(THRESHOLDS);
        let mut reported = Vec::new();
        let mut result = String::new();
        for round in rounds.chars() {
            if round == '|' {
                tracker = Tracker::new(THRESHOLDS);
            }
            let found: Vec<_> = (round == 'x').then(|| lost("s1")).into_iter().collect();
            let news = tracker.observe(&reported, &found, |_, _| matches!(round, 'x' | '.'));
            result.push(match news.as_slice() {
                [] => ' ',
                [News::Failed(_)] => 'F',
                [News::Recovered(_)] => 'R',
                other => panic!("{other:?}"),
            });
            for news in news {
                news.apply_to(&mut reported);
            }
        }
        result.trim_end().to_owned()
    }

    #[test]
    fn a_problem_and_its_end_are_each_reported_once() {
        for (what, rounds, expected) in [
            ("an outage", "xxxxx....", "  F   R"),
            ("restarts", "xx..xx..xx", ""),
            ("alternation", "x.x.x.x.x..", "    F     R"),
            ("no verdict", "xxx????..", "  F     R"),
            ("failovers", "xxx|xxx|..|..", "  F      R"),
            (
                "relapses",
                "xxx..xxx..xxx..xxx....",
                "  F R  F             R",
            ),
            ("a later outage", "xxx......xxx..", "  F R      F R"),
        ] {
            assert_eq!(run(rounds), expected, "{what}");
        }
    }

    #[test]
    fn a_second_lost_server_is_news_until_it_is_stored() {
        let mut tracker = Tracker::new(THRESHOLDS);
        let both = [lost("s1"), lost("s2")];
        let rounds = [(); 4].map(|()| tracker.observe(&both[..1], &both, |_, _| true));
        let news = vec![News::Failed(lost("s2"))];
        assert_eq!(rounds, [Vec::new(), Vec::new(), news.clone(), news]);
    }
}
