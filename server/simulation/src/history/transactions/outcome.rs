//! What is known of the end of one transaction.

use std::fmt;

use crate::history::answer::Answer;
use crate::history::partition::RecordId;
use crate::verdict::{Verdict, ensure, violated};

pub(super) const NO_DIRTY_READ: &str = "nothing open or aborted is read";
pub(super) const COMMITS_STAY: &str = "a committed transaction stays";
pub(super) const ATOMIC: &str = "no partial commit";
pub(super) const FENCED: &str = "no write after fencing";

/// Unique in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TransactionId(pub(crate) u64);

impl fmt::Display for TransactionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "T{}", self.0)
    }
}

/// An answer that shows an outcome.
#[derive(Debug, Clone, Copy)]
pub(super) enum Evidence {
    Confirmed,
    Refused,
    Shown(RecordId),
    Hidden(RecordId),
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Confirmed => f.write_str("confirmed the commit"),
            Self::Refused => f.write_str("refused the commit"),
            Self::Shown(id) => write!(f, "showed {id}"),
            Self::Hidden(id) => write!(f, "left out {id}"),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Outcome {
    /// While its producer had the right to.
    pub(super) is_commit_sent: bool,
    committed: Option<(Evidence, Answer)>,
    aborted: Option<(Evidence, Answer)>,
}

impl Outcome {
    pub(super) fn may_be_committed(&self) -> bool {
        self.is_commit_sent && self.aborted.is_none()
    }

    pub(super) fn learn(&mut self, evidence: Evidence, answer: Answer) -> Verdict {
        let (known, if_unasked) = match evidence {
            Evidence::Confirmed => (&mut self.committed, Some(FENCED)),
            Evidence::Shown(_) => (&mut self.committed, Some(NO_DIRTY_READ)),
            Evidence::Refused | Evidence::Hidden(_) => (&mut self.aborted, None),
        };
        known.get_or_insert((evidence, answer));
        if let Some(invariant) = if_unasked {
            ensure!(
                self.is_commit_sent,
                invariant,
                "{answer} {evidence}, but no valid commit was sent"
            );
        }
        let Some(((commit, one), (abort, other))) = self.committed.zip(self.aborted) else {
            return Ok(());
        };
        let invariant = match (commit, abort) {
            (Evidence::Confirmed, _) => COMMITS_STAY,
            (_, Evidence::Refused) => NO_DIRTY_READ,
            _ => ATOMIC,
        };
        violated!(invariant, "{one} {commit}, but {other} {abort}")
    }
}
