//! The scenarios. Each is one fault, in the steps that `steps` performs, with the usual reason for failing it.

use crate::verdict::{Allowance, Verdict};

/// The request that a fault waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target {
    /// A Produce to an output topic.
    Write,
    /// An OffsetCommit, or the TxnOffsetCommit of an application that uses those.
    Commit,
    EndOfTransaction,
    /// A request that shows work in hand: a write, or the response to a commit if there is no output topic.
    Work,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// Executes the request, and closes the connection.
    LoseResponse,
    /// Answers with an error that clients do not retry.
    Refuse,
    HoldOne,
    /// Holds this request and all later ones. They are dropped if the application exits.
    HoldAll,
}

/// The application starts when it first gets input. After the last step, it gets the rest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// Lets the application finish the first part of the input.
    WarmUp,
    /// Writes parts of the input until a request has met the fault.
    Strike(Target, Fault),
    /// Writes the next part of the input.
    Feed,
    /// Writes the next part of the input, and performs this step when the application has just fetched it.
    Deliver(&'static Step),
    /// Holds a heartbeat, whose response can then tell the consumer of a fault without delay.
    HoldHeartbeat,
    /// Gives the application the chance to send further writes behind a held one.
    AllowWrites,
    /// Gives the application the chance to commit although its write is held.
    AllowCommit,
    Release,
    /// Answers the held request with this error, and serves those behind it.
    Fail(&'static str),
    Kill,
    Terminate,
    Rebalance,
    Evict,
    AbortTransaction,
    AddPartition,
    /// Gives one broker the application's partitions, and another one the coordinators.
    PlaceLeaders,
    KillLeader,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Advice {
    pub(crate) cause: &'static str,
    pub(crate) remedy: &'static str,
}

#[derive(Debug)]
pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    pub(crate) fault: &'static str,
    pub(crate) steps: &'static [Step],
    if_lost: Advice,
    if_doubled: Advice,
}

impl Scenario {
    pub(crate) fn advice(&self, verdict: Verdict) -> Option<Advice> {
        match verdict {
            Verdict::Lost => Some(self.if_lost),
            Verdict::Doubled => Some(self.if_doubled),
            Verdict::CheckFailed => Some(WRONG_RESULT),
            Verdict::Reordered => Some(OVERTAKEN),
            Verdict::Stuck if !self.steps.is_empty() => Some(STALLED),
            Verdict::Stuck | Verdict::NotJudged | Verdict::Passed | Verdict::FaultNotReached => {
                None
            }
        }
    }

    /// The same fault right after a fetch, if it is one that needs work in hand.
    pub(crate) fn steps_after_fetch(&self) -> Option<&'static [Step]> {
        use Step::{Deliver, Evict, HoldHeartbeat, Kill, Rebalance, Strike, Terminate, WarmUp};
        match self.steps {
            [.., Rebalance] => Some(&[WarmUp, HoldHeartbeat, Deliver(&Rebalance)]),
            [.., Evict] => Some(&[WarmUp, HoldHeartbeat, Deliver(&Evict)]),
            [.., Terminate] => Some(&[WarmUp, Deliver(&Terminate)]),
            [_, Strike(Target::Work, _), .., Kill] => Some(&[WarmUp, Deliver(&Kill)]),
            _ => None,
        }
    }

    /// Whether the application may still commit once it knows of the fault. One that waits for each write has emptied
    /// its buffer by the time a held write lets it react, so such a fault also has to strike after a fetch.
    pub(crate) fn is_orderly(&self) -> bool {
        matches!(self.steps, [.., Step::Rebalance | Step::Terminate])
    }

    pub(crate) fn allowance(&self) -> Option<Allowance> {
        self.steps.iter().find_map(|step| match step {
            Step::Strike(Target::Write, Fault::Refuse) => Some(Allowance::ReplayedOrder),
            Step::AddPartition => Some(Allowance::MovedRecords),
            _ => None,
        })
    }
}

const UNCHECKED: Advice = Advice {
    cause: "The application commits without checking that each write succeeded. flush() also returns after a failure.",
    remedy: "Check every delivery report or future. After a failure, exit, or seek back to the committed offsets.",
};
const NO_RETRY: Advice = Advice {
    cause: "The producer does not retry, or has acks=0, and the application commits although the write failed.",
    remedy: "Set acks=all, leave retries on, and check every delivery before the commit.",
};
const AHEAD: Advice = Advice {
    cause: "Offsets are committed before the work is done, often by auto-commit.",
    remedy: "Turn auto-commit off, or store offsets yourself, and commit only what the broker has acknowledged.",
};
const HASTY_SHUTDOWN: Advice = Advice {
    cause: "Closing the consumer commits its position, while records are still in a queue or in the producer.",
    remedy: "On shutdown, finish the work, flush the producer and check the deliveries. Close the consumer last.",
};
const NO_REWIND: Advice = Advice {
    cause: "After a failed commit or an abort, the application drops the batch and reads on.",
    remedy: "Seek back to the committed offsets, or exit.",
};
const NO_FIRST_OFFSET: Advice = Advice {
    cause: "With no committed offset to go back to, the application reads on, or starts again at the end.",
    remedy: "Set auto.offset.reset=earliest, and rewind a partition that has no committed offset to its beginning.",
};
const REVOKED: Advice = Advice {
    cause: "When it loses its partitions, the application drops the records in hand, but their offsets are committed.",
    remedy: "In the rebalance callback, finish the work before you commit, or drop both the work and its offsets.",
};
const LATEST: Advice = Advice {
    cause: "With auto.offset.reset=latest, a consumer skips what a new partition got before the consumer noticed it.",
    remedy: "Set auto.offset.reset=earliest.",
};
const UNREPLICATED: Advice = Advice {
    cause: "With acks=1 or acks=0, a write counts as done before a follower has it.",
    remedy: "Set acks=all, and check every delivery before the commit.",
};
const RESENT: Advice = Advice {
    cause: "A write was sent again although the broker had it.",
    remedy: "Set enable.idempotence=true, and leave retries to the producer.",
};
const REPLAYED: Advice = Advice {
    cause: "The output and the offsets are not committed together, so the input is processed again.",
    remedy: "Write both in one transaction, and discard the records in hand when it aborts or partitions are revoked.",
};
const OVERTAKEN: Advice = Advice {
    cause: "A later write overtook one that was retried, or that another thread had in hand.",
    remedy: "Set enable.idempotence=true, replay from a failed write on instead of resending it, and keep a key on one thread.",
};
const WRONG_RESULT: Advice = Advice {
    cause: "Offsets are committed before the result is stored, or a record that is read again is stored twice.",
    remedy: "Commit after storing, and store by a unique key, or store the offsets in the same database transaction.",
};
const STALLED: Advice = Advice {
    cause: "The application backs off, keeps using a client that has failed, or skipped records without a commit.",
    remedy: "If it only waits, raise --timeout above its longest pause. Otherwise let it exit on a fatal error.",
};

/// Stands for the runs without faults in a report, if even they break the promise.
pub(crate) static NO_FAULT: Scenario = Scenario {
    name: "no-fault",
    fault: "None.",
    steps: &[],
    if_lost: AHEAD,
    if_doubled: REPLAYED,
};

pub(crate) static SCENARIOS: [Scenario; 13] = {
    use Fault::{HoldAll, HoldOne, LoseResponse, Refuse};
    use Step::*;
    use Target::{Commit, EndOfTransaction, Work, Write};
    [
        Scenario {
            name: "lost-ack",
            fault: "The broker stores a write, and closes the connection without acknowledging it.",
            steps: &[WarmUp, Strike(Write, LoseResponse)],
            if_lost: UNCHECKED,
            if_doubled: RESENT,
        },
        Scenario {
            name: "retriable-error",
            fault: "A write fails with NOT_ENOUGH_REPLICAS, and the writes behind it succeed.",
            steps: &[
                WarmUp,
                Strike(Write, HoldOne),
                Feed,
                AllowWrites,
                Fail("NOT_ENOUGH_REPLICAS"),
            ],
            if_lost: NO_RETRY,
            if_doubled: REPLAYED,
        },
        Scenario {
            name: "final-error",
            fault: "A write fails with INVALID_RECORD, which clients do not retry.",
            steps: &[WarmUp, Strike(Write, Refuse)],
            if_lost: UNCHECKED,
            if_doubled: REPLAYED,
        },
        Scenario {
            name: "refused-commit",
            fault: "An offset commit is refused, as during a rebalance.",
            steps: &[WarmUp, Strike(Commit, Refuse)],
            if_lost: NO_REWIND,
            if_doubled: REPLAYED,
        },
        Scenario {
            name: "refused-first-commit",
            fault: "The group's first offset commit is refused.",
            steps: &[Strike(Commit, Refuse)],
            if_lost: NO_FIRST_OFFSET,
            if_doubled: REPLAYED,
        },
        Scenario {
            name: "aborted-transaction",
            fault: "A transaction times out just before its commit.",
            steps: &[
                WarmUp,
                Strike(EndOfTransaction, HoldOne),
                AbortTransaction,
                Release,
            ],
            if_lost: NO_REWIND,
            if_doubled: REPLAYED,
        },
        Scenario {
            name: "rebalance",
            fault: "The group rebalances in the middle of a batch.",
            steps: &[WarmUp, Strike(Work, HoldAll), Feed, Rebalance],
            if_lost: REVOKED,
            if_doubled: REPLAYED,
        },
        Scenario {
            name: "eviction",
            fault: "The consumer's session expires in the middle of a batch.",
            steps: &[WarmUp, Strike(Work, HoldAll), Feed, Evict],
            if_lost: REVOKED,
            if_doubled: REPLAYED,
        },
        Scenario {
            name: "sigkill",
            fault: "The application is killed with work in hand.",
            steps: &[WarmUp, Strike(Work, HoldAll), Feed, AllowCommit, Kill],
            if_lost: AHEAD,
            if_doubled: REPLAYED,
        },
        Scenario {
            name: "sigkill-before-commit",
            fault: "The application is killed after its work, and before the commit.",
            steps: &[WarmUp, Strike(Commit, HoldAll), Kill],
            if_lost: AHEAD,
            if_doubled: REPLAYED,
        },
        Scenario {
            name: "sigterm",
            fault: "The application is told to shut down with work in hand.",
            steps: &[WarmUp, Strike(Work, HoldAll), Feed, AllowWrites, Terminate],
            if_lost: HASTY_SHUTDOWN,
            if_doubled: REPLAYED,
        },
        Scenario {
            name: "new-partition",
            fault: "The input gets a new partition, which has records before the consumer notices it.",
            steps: &[WarmUp, AddPartition],
            if_lost: LATEST,
            if_doubled: REPLAYED,
        },
        Scenario {
            name: "killed-leader",
            fault: "The leader is killed with a write that no follower has yet.",
            steps: &[PlaceLeaders, WarmUp, Strike(Work, HoldAll), KillLeader],
            if_lost: UNREPLICATED,
            if_doubled: RESENT,
        },
    ]
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_lists_every_scenario_with_its_fault() {
        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/drill.md");
        let page = std::fs::read_to_string(page).unwrap();
        for Scenario { name, fault, .. } in &SCENARIOS {
            let row = format!("| `{name}` | {fault} |");
            assert!(page.contains(&row), "docs/drill.md lacks: {row}");
        }
    }
}
