//! Whether a replica that has no log on its broker begins with an empty one. `docs/troubleshooting.md` has the table.
//!
//! An empty log must never be elected in place of one that may come back: an empty directory may be a disk that is not
//! mounted.

/// What the broker knows of the log that the replica had.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It never had one here.
    New,
    /// It may be in a log directory that could not be used at start, or has moved to one that is not there.
    MayBeElsewhere,
    /// The log directory that the metadata name is not there, or they call the replica lost.
    DirectoryGone,
    /// Its folder was removed from a log directory that is still there.
    Removed,
}

/// Where the replica stands in its partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    /// There is no other replica.
    Only,
    /// As [`Self::Only`], of `__consumer_offsets` in a cluster of several brokers.
    OnlyOfGroups,
    /// Another replica leads.
    Follower,
    /// It has been elected.
    Leader,
    /// Nobody leads, and it can be elected as it is.
    Electable,
    /// Nobody leads, and only an unclean election would take it.
    Behind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// An empty log loses nothing.
    Create,
    /// It begins empty and copies the leader.
    Copy,
    /// It begins empty, and the records are lost.
    BeginAnew,
    /// It stays offline until another replica leads.
    WaitForLeader,
    /// It stays offline until its log is back, another replica leads, or an unclean election does without the log.
    WaitForOperator,
    /// It stays offline until the log directory is back.
    WaitForDirectory,
}

pub(crate) fn decide(fate: Fate, standing: Standing) -> Verdict {
    match (fate, standing) {
        (Fate::New, _) => Verdict::Create,
        (Fate::MayBeElsewhere, _) => Verdict::WaitForDirectory,
        (_, Standing::Follower) => Verdict::Copy,
        // An unclean election could take the empty log, and the other replicas would truncate to it.
        (_, Standing::Behind) => Verdict::WaitForLeader,
        // The groups of a cluster go on without their offsets, as in Kafka, rather than stand still.
        (_, Standing::OnlyOfGroups)
        // Nothing can bring the records back, or an unclean election has done without them.
        | (Fate::Removed, Standing::Only | Standing::Leader) => Verdict::BeginAnew,
        (_, Standing::Electable) | (Fate::DirectoryGone, Standing::Only | Standing::Leader) => {
            Verdict::WaitForOperator
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict::{
        BeginAnew, Copy, Create, WaitForDirectory, WaitForLeader, WaitForOperator,
    };
    use super::*;

    #[test]
    fn every_case_is_as_the_manual_says() {
        for (standing, if_removed, if_directory_gone) in [
            (Standing::Follower, Copy, Copy),
            (Standing::Behind, WaitForLeader, WaitForLeader),
            (Standing::Electable, WaitForOperator, WaitForOperator),
            (Standing::Leader, BeginAnew, WaitForOperator),
            (Standing::Only, BeginAnew, WaitForOperator),
            (Standing::OnlyOfGroups, BeginAnew, BeginAnew),
        ] {
            let fates = [
                Fate::New,
                Fate::MayBeElsewhere,
                Fate::Removed,
                Fate::DirectoryGone,
            ];
            assert_eq!(
                fates.map(|fate| decide(fate, standing)),
                [Create, WaitForDirectory, if_removed, if_directory_gone],
                "{standing:?}"
            );
        }
    }
}
