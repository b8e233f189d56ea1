//! Decides whether a replica whose log is missing from its broker may begin with an empty log.
//! `replication/README.md` has the table.
//!
//! An empty log must never be elected in place of one that may come back: an empty directory may be
//! a disk that is not mounted. For example, broker 1 is the last member of an ISR and restarts
//! without that disk. If it led with an empty log, its followers would truncate to offset 0. So its
//! replica stays offline until the disk is back or an operator asks for an unclean election.

/// Why the broker has no log for the replica, as far as it can tell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The replica never had a log on this broker.
    New,
    /// It may be in a log directory that could not be used at start, or has moved to one that is not there.
    MayBeElsewhere,
    /// The log directory that the metadata names is not there, or the metadata marks the replica as
    /// lost.
    DirectoryGone,
    /// Its folder was removed from a log directory that is still there.
    Removed,
}

/// The replica's role in its partition, which decides what an empty log would cost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// There is no other replica.
    Only,
    /// Another replica leads, and the log can be copied from it.
    Follower,
    /// This replica has been elected.
    Leader,
    /// There is no leader, and this replica is in the ISR, an eligible leader replica, or a last
    /// known one.
    Electable,
    /// There is no leader, and only an unclean election would choose this replica.
    Behind,
}

/// What the broker does with a replica that has no log.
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

/// Decides whether a replica that is assigned to this broker but has no log here begins with an
/// empty one or stays offline. `cause` is why the log is missing. It stays offline if the log may
/// still turn up, or if an empty one could be elected and so lose records.
pub(crate) fn decide(cause: Cause, role: Role) -> Verdict {
    match (cause, role) {
        (Cause::New, _) => Verdict::Create,
        (Cause::MayBeElsewhere, _) => Verdict::WaitForDirectory,
        (_, Role::Follower) => Verdict::Copy,
        // An unclean election could take the empty log, and the other replicas would truncate to it.
        (_, Role::Behind) => Verdict::WaitForLeader,
        // Nothing can bring the records back, or an unclean election has given them up.
        (Cause::Removed, Role::Only | Role::Leader) => Verdict::BeginAnew,
        (_, Role::Electable) | (Cause::DirectoryGone, Role::Only | Role::Leader) => {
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
        for (role, if_removed, if_directory_gone) in [
            (Role::Follower, Copy, Copy),
            (Role::Behind, WaitForLeader, WaitForLeader),
            (Role::Electable, WaitForOperator, WaitForOperator),
            (Role::Leader, BeginAnew, WaitForOperator),
            (Role::Only, BeginAnew, WaitForOperator),
        ] {
            let causes = [
                Cause::New,
                Cause::MayBeElsewhere,
                Cause::Removed,
                Cause::DirectoryGone,
            ];
            assert_eq!(
                causes.map(|cause| decide(cause, role)),
                [Create, WaitForDirectory, if_removed, if_directory_gone],
                "{role:?}"
            );
        }
    }
}
