//! The one rule for lag, which the findings and the table of partitions both show.
//!
//! As in LinkedIn's Burrow, no number of records is too much. The samples of a log's end tell how long a record has
//! waited, and those of the commit tell the group's *rhythm*: how long records have lately waited for its next commit.
//! Time without a waiting record does not count, so a quiet topic makes no group look stalled.

mod reader;
mod series;

use std::collections::BTreeSet;

use highwater_diagnosis::groups::{Commit, GroupDetails, GroupReport, Member};
use highwater_diagnosis::samples::DENSE;
use highwater_diagnosis::stored::Content;
use highwater_diagnosis::traffic::{LogRange, Repetition};

pub(crate) use self::reader::Reader;
use self::series::Series;
use crate::cluster::{Cluster, commit, delivered_ms, owner, topics_of};
use crate::groups::waits::is_silent;
use crate::times::{LASTING_MS, RECENT_MS, SETTLE_MS};

/// A consumer that keeps a steady distance is not falling behind, so arrivals must exceed commits by this factor.
const GROWTH: f64 = 1.1;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Status {
    /// Neither a record nor the next fetch has waited for longer than the group usually takes.
    CaughtUp,
    /// It works off a backlog, or it is too early to say.
    Behind,
    FallingBehind(Rates),
    Stalled(Stall),
    /// Records wait, and nobody has the partition or commits for it.
    NoMembers,
}

/// Records a minute, in all partitions of a member.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Rates {
    pub(crate) written: f64,
    pub(crate) committed: f64,
}

/// What the reader of a stalled partition does.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Stall {
    GoesBack(Repetition),
    DoesNotFetch,
    DoesNotCommit,
}

impl Status {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::CaughtUp => "caught up",
            Self::Behind => "behind",
            Self::FallingBehind(_) => "falling behind",
            Self::Stalled(_) => "stalled",
            Self::NoMembers => "no members",
        }
    }

    /// The worst is the lowest.
    pub(crate) fn rank(self) -> u8 {
        match self {
            Self::Stalled(_) => 0,
            Self::FallingBehind(_) => 1,
            Self::Behind | Self::NoMembers => 2,
            Self::CaughtUp => 3,
        }
    }
}

/// A group in one partition.
pub(crate) struct Lag<'a> {
    pub(crate) group: &'a GroupReport,
    details: &'a GroupDetails,
    pub(crate) topic: &'a str,
    pub(crate) log: &'a LogRange,
    pub(crate) commit: Option<&'a Commit>,
    pub(crate) member: Option<&'a Member>,
    pub(crate) reader: Reader<'a>,
    /// The next offset to process: the commit, or else the reader's.
    pub(crate) offset: i64,
    pub(crate) next: Option<&'a Content>,
    commits: Series,
    ends: Series,
    pub(crate) status: Status,
}

/// The partitions of the group's topics whose commit, or lack of one, is known.
pub(crate) fn of_group<'a>(cluster: &Cluster<'a>, group: &'a GroupReport) -> Vec<Lag<'a>> {
    let mut lags = Vec::new();
    for topic in BTreeSet::from_iter(topics_of(group)) {
        let logs = cluster.topic(topic).logs.values();
        lags.extend(logs.filter_map(|log| Lag::new(cluster, group, topic, log)));
    }
    // A member may work off one partition after the other, so its partitions are judged together.
    let member_of = |lag: &Lag<'_>| lag.member.map(std::ptr::from_ref);
    lags.sort_by_key(member_of);
    for own in lags.chunk_by_mut(|one, other| member_of(one) == member_of(other)) {
        let (rates, busy_age_ms) = (growth(own), busy_age_ms(own));
        for lag in own {
            lag.status = lag.judge(rates, busy_age_ms);
        }
    }
    lags.sort_by_key(|lag| (lag.topic, lag.log.partition));
    lags
}

/// How long ago a member last committed in a partition that still has a backlog, or that the reports do not show.
fn busy_age_ms(own: &[Lag<'_>]) -> Option<u64> {
    let (first, member) = (own.first()?, own.first()?.member?);
    if first.group.hides_topics || own.len() < member.partitions {
        return Some(member.standstill_ms);
    }
    let busy = own.iter().filter(|lag| lag.waited_ms() >= SETTLE_MS);
    busy.filter_map(|lag| Some(lag.commit?.unchanged_ms)).min()
}

/// The rates of a member whose lag has grown in two successive spans before its last commit, which left records from
/// before both. Measuring at a commit ignores the sawtooth of batches, and two spans ignore a burst.
fn growth(own: &[Lag<'_>]) -> Option<Rates> {
    let moved = own
        .iter()
        .filter_map(|lag| Some((lag.commit?.unchanged_ms, lag)));
    let (age_ms, latest) = moved.min_by_key(|(age_ms, _)| *age_ms)?;
    let span_ms = latest.rhythm_ms()?.max(LASTING_MS / 2);
    let first_ms = age_ms.saturating_add(span_ms.saturating_mul(2));
    let rates = [age_ms, age_ms.saturating_add(span_ms)].map(|age_ms| {
        let rate = |series: &Series| series.rise(age_ms, span_ms) * 60_000.0 / span_ms as f64;
        let read = own
            .iter()
            .filter(|lag| lag.member.is_some() || lag.commit.is_some());
        Rates {
            written: read.clone().map(|lag| rate(&lag.ends)).sum(),
            committed: read.map(|lag| rate(&lag.commits)).sum(),
        }
    });
    let grows = age_ms < latest.patience_ms()
        && own.iter().any(|lag| lag.commits.reaches_back(first_ms))
        && own.iter().any(|lag| lag.waited_ms() >= first_ms)
        && rates
            .iter()
            .all(|rates| rates.written > GROWTH * rates.committed);
    grows.then_some(rates[0])
}

impl<'a> Lag<'a> {
    fn new(
        cluster: &Cluster<'a>,
        group: &'a GroupReport,
        topic: &'a str,
        log: &'a LogRange,
    ) -> Option<Self> {
        let details = group.details.as_ref()?;
        let commit = commit(group, topic, log.partition);
        if commit.is_none() && !(details.has_all_commits && details.has_plain_consumers) {
            return None;
        }
        let member = owner(group, topic, log.partition);
        let reader = member.map_or(Reader::Unknown, |member| {
            Reader::of(cluster, group, member, topic, log.partition)
        });
        let position = reader.cursor().map(|cursor| cursor.position);
        let offset = commit
            .map(|commit| commit.offset)
            .or(position)
            .unwrap_or(0)
            .max(log.start);
        Some(Self {
            group,
            details,
            topic,
            log,
            commit,
            member,
            reader,
            offset,
            next: cluster.stored(topic, log.partition, offset),
            commits: commit.map(Series::of_commit).unwrap_or_default(),
            ends: Series::of_end(log),
            status: Status::Behind,
        })
    }

    /// The offsets that a consumer can still get. Many clients never commit past the marker of the last transaction.
    pub(crate) fn waiting(&self) -> i64 {
        let has_marker = self
            .next
            .map_or(self.log.has_markers, |next| *next == Content::Marker);
        (self.log.stable_end.saturating_sub(self.offset) - i64::from(has_marker)).max(0)
    }

    /// For at least how long the next record has been there.
    pub(crate) fn waited_ms(&self) -> u64 {
        if self.waiting() == 0 {
            return 0;
        }
        let offset = self.log.stable_end - self.waiting();
        let delivered = self
            .reader
            .cursor()
            .and_then(|cursor| delivered_ms(cursor, offset));
        self.ends
            .least_beyond_ms(offset)
            .max(delivered.unwrap_or(0))
    }

    /// `None` until the commit has been seen to move.
    fn rhythm_ms(&self) -> Option<u64> {
        let waits = self.commits.0.windows(2).map(|pair| {
            let (newer, older) = (pair[0], pair[1]);
            older
                .age_ms
                .min(self.ends.most_beyond_ms(older.offset))
                .saturating_sub(newer.age_ms)
        });
        waits.max()
    }

    /// How long the commit may stand while records wait. A few commits make no rhythm to rely on.
    pub(crate) fn patience_ms(&self) -> u64 {
        let least_ms = if self.commits.0.len() >= DENSE / 2 {
            LASTING_MS
        } else {
            RECENT_MS
        };
        self.rhythm_ms()
            .unwrap_or(0)
            .saturating_mul(2)
            .max(least_ms)
    }

    /// For how long the present members have left the commit where it is.
    pub(crate) fn still_ms(&self) -> u64 {
        let stable_ms = self.details.state_age_ms;
        self.commit
            .map_or(stable_ms, |commit| commit.unchanged_ms.min(stable_ms))
    }

    /// For how long the member is known not to have fetched the partition from its leader.
    fn stopped_ms(&self) -> u64 {
        match self.reader {
            Reader::Absent => self.still_ms(),
            reader => reader.cursor().map_or(0, |cursor| cursor.fetch_age_ms),
        }
    }

    fn judge(&self, rates: Option<Rates>, busy_age_ms: Option<u64>) -> Status {
        let usual_ms = self.rhythm_ms().unwrap_or(0).saturating_add(SETTLE_MS);
        // After assign(), a consumer commits without being a member.
        let commits_alone = self.group.rebalances.is_empty()
            && self.rhythm_ms().is_some()
            && self.commit.is_some_and(|commit| commit.age_ms < usual_ms);
        if self.waiting() == 0 {
            Status::CaughtUp
        } else if self.group.members == 0 && !commits_alone {
            Status::NoMembers
        } else if let Some(stall) = self.stall(busy_age_ms) {
            Status::Stalled(stall)
        } else if self.waited_ms().max(self.stopped_ms()) < usual_ms {
            Status::CaughtUp
        } else {
            rates.map_or(Status::Behind, Status::FallingBehind)
        }
    }

    fn stall(&self, busy_age_ms: Option<u64>) -> Option<Stall> {
        // Kafka Streams pauses partitions while it restores state. A member that is gone has a rule of its own.
        let is_judged = self.details.is_stable && self.details.has_plain_consumers;
        let member = self
            .member
            .filter(|member| is_judged && !is_silent(member))?;
        if let Some(again) = self.lasting_repetition() {
            return Some(Stall::GoesBack(again));
        }
        let waited_ms = match self.waited_ms() {
            least_ms @ ..LASTING_MS => least_ms,
            // Older samples are sparse, so by the least time a stall would be found late, and then come and go.
            least_ms => self
                .ends
                .most_beyond_ms(self.offset)
                .clamp(least_ms, least_ms.saturating_mul(3)),
        };
        let (stalled_ms, patience_ms) = (self.still_ms().min(waited_ms), self.patience_ms());
        if stalled_ms < patience_ms || busy_age_ms.is_some_and(|age_ms| age_ms < patience_ms) {
            return None;
        }
        // A consumer that has the records may be filling a batch, or working one off until its next poll is due.
        let is_poll_due = stalled_ms > member.rebalance_timeout_ms;
        let is_batch_full = self
            .commit
            .is_some_and(|commit| self.waiting() > commit.step.max(1));
        let has_rhythm = self.rhythm_ms().is_some() && !self.began_with_burst(stalled_ms);
        let is_overdue = is_batch_full && (has_rhythm || is_poll_due);
        if self.stopped_ms() < patience_ms {
            // Aborted records need no commit.
            let may_be_aborted =
                self.log.has_aborts && !matches!(self.next, Some(Content::Data(_)));
            return (is_overdue && !may_be_aborted).then_some(Stall::DoesNotCommit);
        }
        let has_records = self.reader.cursor().is_some_and(|cursor| {
            cursor.position <= self.offset && delivered_ms(cursor, cursor.position).is_some()
        });
        // Java's classic consumer commits within poll(), so one that repeats its commit is not at work.
        let polls =
            member.is_classic && self.commit.is_some_and(|commit| commit.age_ms < SETTLE_MS);
        (!has_records || polls || is_overdue || is_poll_due).then_some(Stall::DoesNotFetch)
    }

    /// Whether records came much faster around the start of the stall than before and since. One poll may have taken
    /// them all, and the earlier rhythm does not tell how long that takes.
    fn began_with_burst(&self, stalled_ms: u64) -> bool {
        let before = self.commits.rise(stalled_ms, stalled_ms);
        let lately = self.ends.rise(0, stalled_ms / 2);
        // A broker that has started since has no samples of that time.
        let unchanged_ms = self.commit.map_or(0, |commit| commit.unchanged_ms);
        let around = if self.ends.reaches_back(unchanged_ms) {
            self.ends.rise(stalled_ms / 2, stalled_ms)
        } else {
            self.waiting() as f64 - lately
        };
        self.commits
            .reaches_back(stalled_ms.saturating_add(SETTLE_MS))
            && around > 2.0 * before.max(2.0 * lately)
    }

    fn lasting_repetition(&self) -> Option<Repetition> {
        let again = self.reader.cursor()?.repetition?;
        let span_ms = again
            .first_age_ms
            .min(self.still_ms())
            .saturating_sub(again.age_ms);
        // An error handler may wait ever longer. Without a commit, which would show a success, only a recent attempt counts.
        let backoff_ms = self.commit.map_or(0, |_| span_ms);
        // librdkafka's automatic commit includes the record that the application has failed on.
        let is_at_commit = self.commit.is_none() || again.offset >= self.offset - 1;
        (is_at_commit
            && span_ms >= LASTING_MS
            && again.age_ms < LASTING_MS.saturating_add(backoff_ms))
        .then_some(again)
    }
}
