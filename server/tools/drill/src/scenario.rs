//! The scenarios. Each is one fault, in the steps that `steps` performs.

use crate::verdict::Allowance;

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
    /// Answers a write with an error that clients do not retry.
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
    /// Answers the held write with an error that clients retry, and serves those behind it.
    FailWrite,
    /// Holds a commit, and brings about a state in which the broker refuses it.
    RefuseCommit,
    Kill,
    /// Kills the application at several commits that arrive while input flows. `spread` multiplies the length of each
    /// flow, and the number of its records.
    KillAtCommits {
        spread: u8,
    },
    Terminate,
    Rebalance,
    Evict,
    AbortTransaction,
    AddPartition,
    /// Gives one broker the application's partitions, and another one the coordinators.
    PlaceLeaders,
    KillLeader,
}

impl Step {
    /// Whether the step disturbs the application as soon as it begins.
    pub(crate) fn is_fault(self) -> bool {
        use Step::{
            AbortTransaction, AddPartition, Evict, FailWrite, Kill, KillLeader, Rebalance,
            Terminate,
        };
        matches!(
            self,
            FailWrite
                | Kill
                | Terminate
                | Rebalance
                | Evict
                | AbortTransaction
                | AddPartition
                | KillLeader
        )
    }
}

#[derive(Debug)]
pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    pub(crate) fault: &'static str,
    pub(crate) steps: &'static [Step],
}

impl Scenario {
    /// The steps that take the place of the usual ones if there is no write to hold, because there is no output topic.
    /// A rare commit is no sign of work in hand, as a timer may send it.
    pub(crate) fn steps_without_output(&self, commits_rarely: bool) -> Option<&'static [Step]> {
        use Step::{Deliver, Kill, KillAtCommits, KillLeader, PlaceLeaders, Strike, WarmUp};
        match self.steps {
            [_, Strike(Target::Work, _), .., Kill] => Some(&[KillAtCommits { spread: 1 }]),
            _ if !commits_rarely => None,
            [.., KillLeader] => Some(&[PlaceLeaders, WarmUp, Deliver(&KillLeader)]),
            _ => self.steps_after_fetch(),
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

/// Stands for the runs without faults in a report, if even they break the promise.
pub(crate) static NO_FAULT: Scenario = Scenario {
    name: "no-fault",
    fault: "None.",
    steps: &[],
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
        },
        Scenario {
            name: "retriable-error",
            fault: "A write fails with an error that clients retry, and the writes behind it succeed.",
            steps: &[WarmUp, Strike(Write, HoldOne), Feed, AllowWrites, FailWrite],
        },
        Scenario {
            name: "final-error",
            fault: "A write fails with INVALID_RECORD, which clients do not retry.",
            steps: &[WarmUp, Strike(Write, Refuse)],
        },
        Scenario {
            name: "refused-commit",
            fault: "An offset commit is refused, as after a session timeout.",
            steps: &[WarmUp, RefuseCommit],
        },
        Scenario {
            name: "refused-first-commit",
            fault: "The group's first offset commit is refused.",
            steps: &[RefuseCommit],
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
        },
        Scenario {
            name: "rebalance",
            fault: "The group rebalances in the middle of a batch.",
            steps: &[WarmUp, Strike(Work, HoldAll), Feed, Rebalance],
        },
        Scenario {
            name: "eviction",
            fault: "The consumer's session expires in the middle of a batch.",
            steps: &[WarmUp, Strike(Work, HoldAll), Feed, Evict],
        },
        Scenario {
            name: "sigkill",
            fault: "The application is killed with work in hand.",
            steps: &[WarmUp, Strike(Work, HoldAll), Feed, AllowCommit, Kill],
        },
        Scenario {
            name: "sigkill-before-commit",
            fault: "The application is killed after its work, and before the commit.",
            steps: &[WarmUp, Strike(Commit, HoldAll), Kill],
        },
        Scenario {
            name: "sigterm",
            fault: "The application is told to shut down with work in hand.",
            steps: &[WarmUp, Strike(Work, HoldAll), Feed, AllowWrites, Terminate],
        },
        Scenario {
            name: "new-partition",
            fault: "The input gets a new partition, which has records before the consumer notices it.",
            steps: &[WarmUp, AddPartition],
        },
        Scenario {
            name: "killed-leader",
            fault: "The leader is killed with a write that no follower has yet.",
            steps: &[PlaceLeaders, WarmUp, Strike(Work, HoldAll), KillLeader],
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
