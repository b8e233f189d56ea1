//! Runs one case: the damage, its event, and then all that the oracle asks of the replicas.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock::now_ms;
use highwater_replication::runtime::partition::Partition;
use highwater_replication::runtime::read::{OffsetQuery, ReadIsolation};
use highwater_replication::state::commit::Acks;
use highwater_storage::BrokerId;
use highwater_storage::record_batch::RecordBatchBuilder;

use crate::case::{Case, Event, Place};
use crate::cluster::{B1, B2, B3, Cluster, finish_blocking_work};
use crate::damage::Damage;
use crate::excuses::Excuse;
use crate::files::Files;
use crate::logs::records;
use crate::machine::Machine;
use crate::oracle::{Failure, Oracle, Refusal, Violation};

/// After this, no batch counts as just written or checked.
const FRESH_FOR: Duration = Duration::from_secs(11);
/// Enough for a fetch, a heartbeat and the first attempt of a repair.
const MOMENT: Duration = Duration::from_millis(20);
/// A repair may uncover more damage, so a replica is read up to this often.
const READINGS: usize = 4;

/// With an `excuse`, the oracle leaves out its offsets.
pub(crate) fn run(case: &Case<'_>, excuse: Option<(Excuse, Range<i64>)>) -> Result<(), Failure> {
    Machine::run(&case.to_string(), async |machine| {
        machine.pass(Duration::from_secs(60));
        let cluster = Cluster::new(machine, case.place.brokers(), case.log.next_leader_epoch);
        (cluster.controller()).configure("cleanup.policy", case.log.kind.cleanup_policy());
        let mut run = Run {
            case,
            damaged: case.place.damaged_broker(),
            oracle: case.log.oracle.clone(),
            cluster,
        };
        run.oracle.may_withhold = case.may_withhold();
        // Only a snapshot of the producers would show that a transaction goes on behind a hole.
        run.oracle.may_abort_across =
            matches!(excuse, Some((Excuse::Hole, _))) && case.event.is_power_cut();
        run.oracle.unjudged = excuse.map_or(0..0, |(_, offsets)| offsets);
        run.install();
        run.damage_and_event().await?;
        run.judge().await
    })
}

struct Run<'a> {
    case: &'a Case<'a>,
    damaged: BrokerId,
    oracle: Oracle,
    cluster: Cluster,
}

impl Run<'_> {
    fn is_alone(&self) -> bool {
        self.case.place == Place::Alone
    }

    fn sound_brokers(&self) -> Vec<BrokerId> {
        let all = self.cluster.ids.iter().copied();
        all.filter(|id| *id != self.damaged).collect()
    }

    fn install(&self) {
        let Case { log, event, .. } = self.case;
        (self.cluster).install(self.damaged, event.files_of(&log.suspect));
        let of_others = if *event == Event::Kill {
            Event::Stop
        } else {
            *event
        };
        for id in self.sound_brokers() {
            self.cluster.install(id, of_others.files_of(&log.sound));
        }
    }

    async fn damage_and_event(&mut self) -> Result<(), Failure> {
        let event = self.case.event;
        if event.is_start() {
            self.damage();
            return self.restart().await;
        }
        for id in self.cluster.ids.clone() {
            self.cluster.resume(id).expect("a sound log");
        }
        if event == Event::Truncation {
            self.write_uncommitted().await;
        }
        self.cluster.machine.pass(FRESH_FOR);
        self.damage();
        match event {
            Event::Search => drop(self.oracle.judge_searches(&*self.replica(self.damaged)?)?),
            Event::Truncation => self.truncate().await?,
            Event::Compaction => self.compact()?,
            Event::Election => self.elect().await?,
            _ => {}
        }
        if matches!(self.case.damage, Damage::Cut(..)) {
            // A file that is shortened under a broker takes its log offline until a restart.
            self.glance().await?;
            self.stop_and_start().await?;
        }
        Ok(())
    }

    fn damage(&self) {
        let Case { log, damage, .. } = self.case;
        tracing::info!("the damage: {damage}, on broker {}", self.damaged);
        damage.inflict(
            log,
            &self.cluster.dir(self.damaged),
            &self.cluster.machine.bad_blocks,
        );
    }

    fn start(&mut self, id: BrokerId) -> Result<(), Failure> {
        let started = self.cluster.start(id);
        started.map_err(|error| Failure(Violation::NoStart, error.to_string()))
    }

    async fn restart(&mut self) -> Result<(), Failure> {
        let Case { event, place, .. } = *self.case;
        let are_all_down = event.is_power_cut() || (event, place) == (Event::Stop, Place::Leader);
        for id in self.sound_brokers().into_iter().rev() {
            if are_all_down {
                self.cluster.controller().fence(id);
            } else {
                self.cluster.resume(id).expect("a sound log");
            }
        }
        if !self.is_alone() {
            self.cluster.controller().fence(self.damaged);
        }
        self.start(self.damaged)?;
        if are_all_down && !self.is_alone() {
            self.cluster.work_for(MOMENT).await;
            self.glance().await?;
            for id in self.sound_brokers() {
                self.start(id)?;
            }
        }
        Ok(())
    }

    async fn stop_and_start(&mut self) -> Result<(), Failure> {
        if !self.is_alone() {
            self.cluster.controller().fence(self.damaged);
        }
        self.cluster.stop(self.damaged).await;
        self.start(self.damaged)
    }

    /// Appends batches that reach the damaged replica, but not broker 2.
    async fn write_uncommitted(&mut self) {
        let cut_off: &[_] = if self.damaged == B3 { &[B2] } else { &[B2, B3] };
        self.cluster.isolate(cut_off);
        let end = self.oracle.end();
        for offset in end..end + 3 {
            let batch = records(RecordBatchBuilder::new(), offset, &["uncommitted"], b'n');
            let batch = batch.build().expect("a batch");
            self.cluster.append(&batch, Acks::Leader).expect("appended");
        }
        let replica = self.cluster.replica(self.damaged).expect("a sound log");
        let has_them = || replica.log().log_end_offset() == end + 3;
        assert!(self.cluster.work_until(has_them).await);
    }

    async fn truncate(&mut self) -> Result<(), Failure> {
        if !self.is_alone() {
            self.cluster.controller().fence(B1);
            self.cluster.isolate(&[]);
            self.cluster.controller().unfence(B1);
            self.cluster.work_for(MOMENT).await;
            return Ok(());
        }
        if matches!(self.case.damage, Damage::Cut(..)) {
            self.stop_and_start().await?;
        }
        // Only a follower truncates, so this is what it does before it has heard from its leader again.
        let (replica, end) = (self.replica(B1)?, self.oracle.end());
        if let Err(error) = replica.log().truncate_to(end) {
            return Err(Failure(Violation::TruncationFailed, error.to_string()));
        }
        // It may also remove damaged batches right before that offset, since it would fetch them again.
        let (left, withheld) = (replica.log().log_end_offset(), &self.oracle.may_withhold);
        if withheld.end >= end && withheld.contains(&left) {
            self.oracle.unjudged = left..i64::MAX;
        }
        self.stop_and_start().await
    }

    /// Compacts all that the damaged replica has, as far as the damage lets it.
    fn compact(&mut self) -> Result<(), Failure> {
        (self.cluster.controller()).configure("cleanup.policy", "compact");
        self.oracle.on_compacted();
        let replica = self.replica(self.damaged)?;
        let rolled = replica.log().roll_now(now_ms());
        let logs = self.cluster.logs(self.damaged);
        let compacted = logs.compact_now(replica.log(), now_ms());
        tracing::info!(?rolled, ?compacted, "the compaction has ended");
        Ok(())
    }

    async fn elect(&mut self) -> Result<(), Failure> {
        let gone: &[_] = if self.damaged == B3 { &[B1, B2] } else { &[B1] };
        for &id in gone {
            self.cluster.controller().fence(id);
        }
        self.cluster.work_for(MOMENT).await;
        self.glance().await?;
        for &id in gone {
            self.cluster.controller().unfence(id);
        }
        Ok(())
    }

    fn replica(&self, id: BrokerId) -> Result<Arc<Partition>, Failure> {
        let replica = self.cluster.replica(id).map_err(|error| error.to_string());
        let replica = replica.and_then(|it| match it.log().failure() {
            Some(error) => Err(error.to_string()),
            None => Ok(it),
        });
        replica.map_err(|error| Failure(Violation::Offline, format!("broker {id}: {error}")))
    }

    /// Asks the damaged replica everything, and the leader for its end. Any answer has to be right.
    async fn examine(&self) -> Result<Refusal, Failure> {
        finish_blocking_work().await;
        let replica = self.replica(self.damaged)?;
        let refusal = self.oracle.judge_reads(&replica)?;
        let refusal = refusal.or(self.oracle.judge_searches(&replica)?);
        if let Some(Ok(leader)) = self.cluster.leader().map(|id| self.cluster.replica(id)) {
            let isolation = ReadIsolation::HighWatermark;
            if let Ok(Some(end)) = leader.list_offset(OffsetQuery::Latest, isolation, None, true) {
                self.oracle.judge_end(end.offset)?;
            }
        }
        Ok(refusal)
    }

    /// [Examines](Self::examine) a replica that need not answer yet.
    async fn glance(&self) -> Result<(), Failure> {
        match self.examine().await {
            Ok(_) | Err(Failure(Violation::Offline, _)) => Ok(()),
            Err(failure) => Err(failure),
        }
    }

    /// Waits until the replicas are in sync, and have repaired the damage that they know of and can repair.
    async fn settle(&self) -> Result<(), Failure> {
        let is_repaired = || {
            let replica = self.cluster.replica(self.damaged);
            self.is_alone() || replica.is_ok_and(|it| it.log().damage().is_empty())
        };
        self.cluster.work_for(MOMENT).await;
        let is_settled = || self.cluster.is_in_sync() && is_repaired();
        if self.cluster.work_until(is_settled).await {
            return Ok(());
        }
        self.replica(self.damaged)?;
        let violation = if self.cluster.is_in_sync() {
            Violation::Withheld
        } else {
            Violation::NotInSync
        };
        Err(Failure(violation, self.cluster.describe()))
    }

    async fn judge(&mut self) -> Result<(), Failure> {
        self.glance().await?;
        self.read_all().await?;
        if self.case.event == Event::Compaction && !self.is_alone() {
            let (logs, replica) = (self.cluster.logs(self.damaged), self.replica(self.damaged)?);
            let compacted = logs.compact_now(replica.log(), now_ms());
            compacted.map_err(|error| Failure(Violation::CompactionFailed, error))?;
        }
        self.write_next().await?;
        if !self.is_alone() {
            return self.judge_files();
        }
        // The damage is still there, and has to do no more harm at the next start.
        self.cluster.sweep(self.damaged);
        self.stop_and_start().await?;
        self.read_all().await
    }

    /// Reads the damaged replica until it refuses nothing but what it may.
    async fn read_all(&self) -> Result<(), Failure> {
        let mut refusal = String::new();
        for _ in 0..READINGS {
            self.settle().await?;
            match self.examine().await? {
                Some(text) => refusal = text,
                None => return Ok(()),
            }
            self.cluster.sweep(self.damaged);
        }
        Err(Failure(Violation::Withheld, refusal))
    }

    /// Writes one more record, which has to get the next offset and be readable there.
    async fn write_next(&mut self) -> Result<(), Failure> {
        let batch = records(
            RecordBatchBuilder::new(),
            self.oracle.end(),
            &["next"],
            b'v',
        );
        let batch = batch.build().expect("a batch");
        let offset = self.cluster.append(&batch, Acks::All);
        let offset = offset.map_err(|error| Failure(Violation::NotInSync, error.to_string()))?;
        self.oracle.judge_end(offset)?;
        self.settle().await?;
        if offset != self.oracle.end() {
            return Ok(());
        }
        let leader_epoch = self.cluster.controller().partition().leader_epoch;
        self.oracle.acknowledge(offset, leader_epoch, &batch);
        let replica = self.replica(self.damaged)?;
        let refusal = (self.oracle).judge_read(&replica, offset, ReadIsolation::HighWatermark)?;
        refusal.map_or(Ok(()), |text| Err(Failure(Violation::Withheld, text)))
    }

    /// Checks that all three replicas are sound on disk, and that those which were have only grown.
    fn judge_files(&self) -> Result<(), Failure> {
        let segments_of = |id| Ok(Files::read_segments(&self.replica(id)?.log().dir()));
        let before = self.case.log.sound.stopped.log();
        for id in self.sound_brokers() {
            let changed = |text| Failure(Violation::SoundReplicaChanged, format!("{id}: {text}"));
            let log = segments_of(id)?.log();
            (self.oracle.judge_log(&log)).map_err(|Failure(_, text)| changed(text))?;
            if !log.starts_with(&before) {
                return Err(changed("it has other batches".to_owned()));
            }
        }
        let (segments, folder) = (
            segments_of(self.damaged)?,
            self.replica(self.damaged)?.log().dir(),
        );
        let bad_blocks = &self.cluster.machine.bad_blocks;
        for (name, _) in segments.segments() {
            if bad_blocks.has_any(&folder.join(name)).expect("a file") {
                return Err(Failure(
                    Violation::NotWhole,
                    format!("{name:?} cannot be read"),
                ));
            }
        }
        let judged = self.oracle.judge_log(&segments.log());
        judged.map_err(|Failure(_, text)| Failure(Violation::NotWhole, text))
    }
}
