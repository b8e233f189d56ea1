//! Decides how much the kills at commits have shown if they lost nothing, and whether to repeat them. Times are in ms.
//!
//! An application that commits ahead of its work loses a record only if the kill comes before that record is stored.
//! Nothing shows how far it had got, so any one kill may miss, and a late one probably does.

/// The chance that even a prompt kill misses, because the record was nearly stored at the commit.
const LEAST_CHANCE_TO_MISS: f64 = 0.25;
/// A pass needs as much evidence as this many prompt kills give.
pub(crate) const KILLS_FOR_PASS: u8 = 2;
/// Writing a batch takes two calls, each of which has a request and a response.
const MESSAGES_PER_BATCH: i64 = 4;
/// How often the kills at commits are repeated if they have shown too little.
const FURTHER_KILL_RUNS: usize = 3;
/// The limit up to which [`Repeats`] doubles the spread. A longer flow meets fewer commits, but needs less precision.
const WIDEST_SPREAD: u8 = 4;

/// A kill at a commit that met work.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Kill {
    /// From the commit's arrival at the broker to the kill.
    pub(crate) delay: i64,
    /// How long it took to write one batch of input. On a busy machine the commit is slow too, before anything shows it.
    pub(crate) batch_latency: i64,
    /// For how long after a commit's arrival the application may have the same record in hand.
    pub(crate) time_in_hand: i64,
}

impl Kill {
    fn chance_to_miss(self) -> f64 {
        let delay = self.delay.max(self.batch_latency / MESSAGES_PER_BATCH);
        (delay as f64 / self.time_in_hand as f64).clamp(LEAST_CHANCE_TO_MISS, 1.0)
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct KillEvidence {
    /// The number of prompt kills that are as likely to miss a loss as all the real ones together.
    pub(crate) prompt_kills: f64,
    pub(crate) kills: u32,
    /// Whether the input has been written too slowly to meet a commit.
    pub(crate) has_slow_writes: bool,
}

impl KillEvidence {
    pub(crate) fn with(self, kill: Kill) -> Self {
        Self {
            prompt_kills: self.prompt_kills + kill.chance_to_miss().log(LEAST_CHANCE_TO_MISS),
            kills: self.kills + 1,
            ..self
        }
    }

    pub(crate) fn is_worth(self, prompt_kills: u8) -> bool {
        self.prompt_kills >= f64::from(prompt_kills)
    }

    /// Whether delays have prevented all kills, or have cost them more than half of their worth.
    pub(crate) fn is_late(self) -> bool {
        match self.kills {
            0 => self.has_slow_writes,
            kills => 2.0 * self.prompt_kills < f64::from(kills),
        }
    }
}

/// The further runs of a scenario whose kills have shown too little. The first run has a spread of 1.
pub(crate) struct Repeats {
    /// Whether the application commits before it is shut down. If not, a longer flow meets no commit either.
    has_timely_commit: bool,
    count: usize,
    /// The spread of the latest run, and the evidence before it.
    spread: u8,
    earlier: KillEvidence,
}

impl Repeats {
    pub(crate) fn new(has_timely_commit: bool) -> Self {
        Self {
            has_timely_commit,
            count: 0,
            spread: 1,
            earlier: KillEvidence::default(),
        }
    }

    /// The spread of the next run, given the `evidence` of all runs so far; `None` if no further run is worth making.
    pub(crate) fn next_spread(&mut self, evidence: KillEvidence) -> Option<u8> {
        let has_met_work = evidence.kills > self.earlier.kills;
        let may_widen = self.has_timely_commit && self.spread < WIDEST_SPREAD;
        if self.count == FURTHER_KILL_RUNS || !(has_met_work || may_widen) {
            return None;
        }
        if may_widen && evidence.prompt_kills <= self.earlier.prompt_kills {
            self.spread *= 2;
        }
        self.count += 1;
        self.earlier = evidence;
        Some(self.spread)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many equal kills it takes to pass, unless a hundred are too few.
    fn kills_for_pass(delay: i64, batch_latency: i64, time_in_hand: i64) -> Option<usize> {
        let kill = Kill {
            delay,
            batch_latency,
            time_in_hand,
        };
        let mut evidence = KillEvidence::default();
        (1..=100).find(|_| {
            evidence = evidence.with(kill);
            evidence.is_worth(KILLS_FOR_PASS)
        })
    }

    /// The spreads of the further runs, if the runs make kills with these delays, one each, and then miss.
    fn spreads(has_timely_commit: bool, delays: &[i64]) -> Vec<u8> {
        let mut kills = delays.iter().map(|&delay| Kill {
            delay,
            batch_latency: 0,
            time_in_hand: 25,
        });
        let (mut repeats, mut evidence) =
            (Repeats::new(has_timely_commit), KillEvidence::default());
        Vec::from_iter(std::iter::from_fn(|| {
            evidence = kills.next().map_or(evidence, |kill| evidence.with(kill));
            repeats.next_spread(evidence)
        }))
    }

    #[test]
    fn the_spread_doubles_only_after_a_run_that_adds_no_evidence() {
        assert_eq!(spreads(true, &[]), [2, 4]);
        assert_eq!(spreads(true, &[2]), [1, 2, 4]);
        assert_eq!(spreads(true, &[30; 9]), [2, 4, 4]);
        assert_eq!(spreads(true, &[20; 9]), [1, 1, 1]);
    }

    #[test]
    fn without_timely_commits_only_a_run_that_met_work_is_repeated() {
        assert!(spreads(false, &[]).is_empty());
        assert_eq!(spreads(false, &[2]), [1]);
        assert_eq!(spreads(false, &[30; 9]), [1, 1, 1]);
    }

    #[test]
    fn one_kill_is_no_pass_and_later_kills_take_more() {
        let needed = [0, 6, 12, 18, 25, 49].map(|delay| kills_for_pass(delay, 0, 25));
        assert_eq!(needed, [Some(2), Some(2), Some(4), Some(9), None, None]);
    }

    #[test]
    fn a_kill_that_only_seems_prompt_on_a_busy_machine_shows_nothing() {
        assert_eq!(kills_for_pass(3, 20, 25), Some(2));
        assert_eq!(kills_for_pass(3, 320, 25), None);
    }

    #[test]
    fn a_slight_delay_is_not_blamed_for_too_few_kills() {
        let is_late = |delays: &[i64]| {
            let kills = delays.iter().map(|&delay| Kill {
                delay,
                batch_latency: 0,
                time_in_hand: 25,
            });
            kills
                .fold(KillEvidence::default(), KillEvidence::with)
                .is_late()
        };
        assert!(!is_late(&[]) && !is_late(&[7]) && !is_late(&[7, 24, 4]));
        assert!(is_late(&[20]) && is_late(&[4, 30, 30]));
    }

    #[test]
    fn slow_writes_are_blamed_only_while_no_kill_has_met_work() {
        let missed = KillEvidence {
            has_slow_writes: true,
            ..KillEvidence::default()
        };
        let prompt = Kill {
            delay: 2,
            batch_latency: 8,
            time_in_hand: 25,
        };
        assert!(missed.is_late() && !missed.with(prompt).is_late());
    }

    #[test]
    fn a_slow_application_can_pass_on_a_busy_machine() {
        assert_eq!(kills_for_pass(50, 200, 200), Some(2));
        assert_eq!(kills_for_pass(90, 320, 200), Some(4));
    }
}
