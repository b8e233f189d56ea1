//! A broker that follows: it asks the product's `next_step`, and carries out what that decides.

use highwater_replication::state::batches::BatchSpan;
use highwater_replication::state::follower::{
    FollowerState, LeaderAnswer, LeaderError, follower_high_watermark, follower_log_start_offset,
};
use highwater_replication::state::following::{Replica, next_step};
use highwater_replication::state::replica_progress::{FollowerFetch, UNSPECIFIED_BROKER_EPOCH};
use highwater_replication::state::steps::{Append, FollowerStep, LogChange, Question};
use highwater_replication::state::truncation::FollowerLog;
use highwater_storage::LeaderEpoch;
use highwater_storage::log::Damage;

use super::around::Around;
use super::broker::{Broker, Disk};
use super::log::Record;
use super::message::{Body, Channel, LogEnd, Node, Purpose};
use super::rules::Rule;

/// The rules ask it only about a whole copy, for which no log of the model gives a reason.
struct NeverCopiesAnew;

impl Replica for NeverCopiesAnew {
    fn is_in_isr(&self) -> bool {
        unreachable!()
    }

    fn is_eligible(&self) -> bool {
        unreachable!()
    }

    fn can_be_spared(&self) -> bool {
        unreachable!()
    }

    fn is_short_of_space(&self, _: u64) -> bool {
        unreachable!()
    }

    fn needs_whole_log(&self, _: &Damage) -> bool {
        unreachable!()
    }

    fn has_checked_restored(&self, _: i64) -> bool {
        unreachable!()
    }
}

impl Broker {
    /// Begins to follow in a leader epoch.
    pub(crate) fn begin_to_follow(&mut self, leader_epoch: LeaderEpoch, around: &mut Around<'_>) {
        let (follower, truncate_to) = FollowerState::on_become_follower(leader_epoch, &self.log);
        let id = self.id;
        if let Some(offset) = truncate_to {
            around
                .notes
                .add(|| format!("{id}: knows no epochs, truncates to {offset}"));
            self.log.truncate_to(offset);
        }
        let leader = self.run.as_ref().and_then(|run| run.replica.leader());
        let Some(run) = &mut self.run else { return };
        run.follower = Some(follower);
        run.is_blocked = false;
        run.question = None;
        if run
            .fetch_connection
            .is_some_and(|channel| leader.is_none_or(|leader| channel.to != Node::Broker(leader)))
        {
            run.fetch_connection = None;
            run.awaits_leader = false;
        }
    }

    /// Sends the follower's next request to its leader, if it may and none is on its way.
    pub(crate) fn send_fetch(&mut self, around: &mut Around<'_>) -> bool {
        let id = self.id;
        let now_ms = around.now_ms;
        let log_start_offset = self.log.start_offset();
        let synced_offset = self.synced_offset_if_owing();
        let Some(run) = &mut self.run else {
            return false;
        };
        let (Some(leader), Some(follower)) = (run.replica.leader(), &run.follower) else {
            return false;
        };
        if run.awaits_leader || leader == id || !follower.is_ready(now_ms) {
            return false;
        }
        let position = follower.position();
        let leader_epoch = position.leader_epoch;
        let body = match run.question {
            None => Body::Fetch {
                position,
                fetch: FollowerFetch {
                    replica: id,
                    broker_epoch: if around.is_off(Rule::BrokerEpoch) {
                        UNSPECIFIED_BROKER_EPOCH
                    } else {
                        run.epoch.unwrap_or(UNSPECIFIED_BROKER_EPOCH)
                    },
                    fetch_offset: position.fetch_offset,
                    log_start_offset,
                    can_append: !run.is_blocked,
                    synced_offset: synced_offset.filter(|_| !around.is_off(Rule::FollowerSync)),
                },
                is_disk_full: self.disk != Disk::Roomy,
                is_disk_slow: self.syncing.is_slow,
                answered_ms: run.fetch_connection.and(run.answered_ms),
            },
            Some(Question::LogEnd) => Body::ListOffset {
                leader_epoch,
                end: LogEnd::End,
            },
            Some(Question::LogStart) => Body::ListOffset {
                leader_epoch,
                end: LogEnd::Start,
            },
            Some(Question::EpochEnd(epoch)) => Body::EpochEnd {
                leader_epoch,
                epoch,
            },
        };
        let to = Node::Broker(leader);
        let network = &mut around.network;
        let channel = run
            .fetch_connection
            .filter(|channel| channel.to == to)
            .unwrap_or_else(|| network.connect(Purpose::Fetch, Node::Broker(id), to));
        run.fetch_connection = Some(channel);
        run.answered_ms = None;
        run.awaits_leader = true;
        network.send(channel, body);
        true
    }

    /// The leader answered. An answer on a connection that was given up is looked at, too: it must not matter.
    pub(crate) fn on_leader_reply(
        &mut self,
        channel: Channel,
        body: Body,
        around: &mut Around<'_>,
    ) {
        let now_ms = around.now_ms;
        let Some(run) = &mut self.run else { return };
        if run.fetch_connection == Some(channel.back()) {
            run.awaits_leader = false;
            if let Body::Fetched { answered_ms, .. } = body {
                run.answered_ms = answered_ms;
            }
        }
        let Some(follower) = &run.follower else {
            return;
        };
        let present = follower.position().leader_epoch;
        match body {
            Body::Fetched {
                sent,
                answer,
                leader_high_watermark,
                records,
                syncs,
                ..
            } => {
                let is_expected = follower.expects(sent, now_ms)
                    || (around.is_off(Rule::StaleAnswer) && follower.is_ready(now_ms));
                if !is_expected {
                    let id = self.id;
                    return around.notes.add(|| format!("{id}: drops the answer"));
                }
                if let LeaderAnswer::Records(_) = answer {
                    run.validated_epoch = Some(present);
                }
                let end_offset = self.log.end_offset();
                self.on_answer(answer, records, around);
                if matches!(answer, LeaderAnswer::Diverging(_))
                    && around.is_off(Rule::DivergingHighWatermark)
                {
                    (self.log).set_high_watermark(leader_high_watermark.min(self.log.end_offset()));
                }
                if self.log.end_offset() > end_offset {
                    self.on_copied(syncs, around);
                }
            }
            Body::ListedOffset {
                leader_epoch,
                end,
                offset,
            } if leader_epoch == present => match (end, run.question) {
                (LogEnd::End, Some(Question::LogEnd)) => {
                    self.on_look_up(offset.map(LeaderAnswer::LogEnd), around)
                }
                (LogEnd::Start, Some(Question::LogStart)) => {
                    self.on_look_up(offset.map(LeaderAnswer::LogStart), around)
                }
                _ => {}
            },
            Body::EpochEnded { leader_epoch, end } if leader_epoch == present => {
                if let Some(Question::EpochEnd(_)) = run.question {
                    self.on_look_up(end.map(LeaderAnswer::EpochEnd), around);
                }
            }
            _ => {}
        }
    }

    fn on_look_up(&mut self, answer: Result<LeaderAnswer, LeaderError>, around: &mut Around<'_>) {
        self.on_answer(
            answer.unwrap_or_else(LeaderAnswer::Error),
            Vec::new(),
            around,
        );
    }

    /// Acts on an answer that counts.
    fn on_answer(&mut self, answer: LeaderAnswer, records: Vec<Record>, around: &mut Around<'_>) {
        let Some(run) = &mut self.run else { return };
        let Some(follower) = &run.follower else {
            return;
        };
        let sent = follower.position();
        let span = |(offset, record): (i64, &Record)| BatchSpan {
            offsets: offset..offset + 1,
            epoch: record.epoch,
        };
        let batches = Vec::from_iter((sent.fetch_offset..).zip(&records).map(span));
        run.question = None;
        match next_step(sent, answer, &batches, &self.log, &NeverCopiesAnew) {
            FollowerStep::Append(append) => {
                self.change_log(&append.changes, around);
                self.follow_log_start(append.log_start_offset, around);
                self.append_as_follower(&append, records, around);
                self.take_over(&append, around);
            }
            FollowerStep::Prepare(changes) | FollowerStep::Reposition(changes) => {
                self.change_log(&changes, around);
                self.on_log_changed();
            }
            FollowerStep::DeleteOutdatedLog => unreachable!("no log is copied anew"),
            FollowerStep::Ask(question) => run.question = Some(question),
            step @ (FollowerStep::BackOff | FollowerStep::Fail) => self.rest(&step, around),
        }
    }

    fn change_log(&mut self, changes: &[LogChange], around: &mut Around<'_>) {
        let id = self.id;
        for change in changes {
            match *change {
                LogChange::Truncate(cut) => {
                    let more = if cut.is_complete {
                        ""
                    } else {
                        ", and asks again"
                    };
                    (around.notes).add(|| format!("{id}: truncates to {}{more}", cut.offset));
                    self.log.truncate_to(cut.offset);
                }
                LogChange::RestartAt { offset, .. } => {
                    (around.notes).add(|| format!("{id}: drops its log, begins at {offset}"));
                    self.log.restart_at(offset);
                }
                ref other => unreachable!("{other:?} is for a log that is compacted or has a hole"),
            }
        }
    }

    fn append_as_follower(
        &mut self,
        append: &Append,
        records: Vec<Record>,
        around: &mut Around<'_>,
    ) {
        let id = self.id;
        let first = self.log.end_offset();
        let up_to_epoch = if around.is_off(Rule::LaterEpochs) {
            LeaderEpoch(i32::MAX)
        } else {
            append.up_to_epoch
        };
        if let Some(run) = self.run.as_mut().filter(|_| !records.is_empty()) {
            run.is_blocked = self.disk == Disk::Full;
            if run.is_blocked {
                return around.notes.add(|| format!("{id}: cannot append"));
            }
        }
        for record in records
            .into_iter()
            .take_while(|record| record.epoch <= up_to_epoch)
        {
            self.log.append(record);
        }
        let end = self.log.end_offset();
        if end > first {
            around
                .notes
                .add(|| format!("{id}: appends {first}..{}", end - 1));
        }
    }

    /// Takes over the leader's high watermark and log start after an append.
    fn take_over(&mut self, append: &Append, around: &mut Around<'_>) {
        let (id, leader_high_watermark) = (self.id, append.high_watermark);
        let before = self.log.offsets();
        let high_watermark = follower_high_watermark(leader_high_watermark, before);
        if high_watermark != before.high_watermark {
            let from = before.high_watermark;
            around
                .notes
                .add(|| format!("{id}: high watermark {from} -> {high_watermark}"));
            self.log.set_high_watermark(high_watermark);
        }
        self.follow_log_start(append.log_start_offset, around);
        let log = &self.log;
        let latest_epoch = log.get(log.end_offset() - 1).map(|record| record.epoch);
        if let Some(follower) = self.run.as_mut().and_then(|run| run.follower.as_mut()) {
            follower.on_appended(log.end_offset(), latest_epoch, leader_high_watermark);
        }
    }

    fn follow_log_start(&mut self, leader_log_start_offset: i64, around: &mut Around<'_>) {
        let id = self.id;
        if let Some(offset) = follower_log_start_offset(leader_log_start_offset, self.log.offsets())
        {
            around.notes.add(|| format!("{id}: log begins at {offset}"));
            self.log.advance_start(offset);
        }
    }

    fn rest(&mut self, step: &FollowerStep, around: &mut Around<'_>) {
        let id = self.id;
        let now_ms = around.now_ms;
        let Some(follower) = self.run.as_mut().and_then(|run| run.follower.as_mut()) else {
            return;
        };
        match step {
            FollowerStep::Fail => {
                around
                    .notes
                    .add(|| format!("{id}: fetches no more in this leader epoch"));
                follower.on_failed();
            }
            _ if around.setup.back_off_ms == 0 => {}
            _ => {
                around.notes.add(|| format!("{id}: backs off"));
                follower.on_back_off(now_ms + around.setup.back_off_ms);
            }
        }
    }

    fn on_log_changed(&mut self) {
        let log = &self.log;
        self.syncing.owed_offset = self.syncing.owed_offset.min(log.end_offset());
        if let Some(follower) = self.run.as_mut().and_then(|run| run.follower.as_mut()) {
            follower.on_log_changed(log);
        }
    }
}
